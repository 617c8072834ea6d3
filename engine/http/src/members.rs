//! `/v1/members`: the list of members, and orders to change it. An order records a wish, and whoever leads works
//! towards that.

use assize_api::{Members, Role};
use assize_domain::notation::moment;
use assize_node::{ListChange, ParameterChange, survives};
use assize_wire::limits::HOST_BYTES_MAX;
use assize_wire::manifest::ChosenList;
use assize_wire::members::{Address, Member, Wish};
use assize_wire::{List, ReplicaId};
use axum::Json;
use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::timeout;

use crate::asking::Asking;
use crate::order_problems::MembersProblem;
use crate::status::leader_of;
use crate::whole::{Named, Whole, number, perhaps_number, read};
use crate::{Faces, Problem};

/// Where an order goes. The answer says only that the newest list has it.
pub type Changing = Asking<Wanted, ()>;

/// What an operator orders.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wanted {
    /// The change.
    pub change: ListChange,
    /// The number of the list that the operator saw.
    pub seen: Option<u32>,
    /// The operator accepts that the cluster survives less.
    pub confirmed: bool,
    /// The members' files name the newcomers only after this order. Those wait for that (F13).
    pub files_follow: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Order {
    add: Option<Vec<String>>,
    #[serde(default)]
    learner: bool,
    replace: Option<Whole<Placed>>,
    remove: Option<Vec<u8>>,
    #[serde(rename = "move")]
    moved: Option<Whole<Placed>>,
    set: Option<Whole<Set>>,
    #[serde(default, deserialize_with = "perhaps_number")]
    seen: Option<u32>,
    #[serde(default)]
    confirmed: bool,
    #[serde(default)]
    files_follow: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Placed {
    #[serde(deserialize_with = "number")]
    member: u8,
    address: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Set {
    copies: Option<Value>,
    #[serde(default, deserialize_with = "perhaps_number")]
    keys_live_ms: Option<u64>,
    #[serde(default, deserialize_with = "perhaps_number")]
    warden_capacity: Option<u32>,
    #[serde(default, deserialize_with = "perhaps_number")]
    entity_capacity: Option<u32>,
}

pub(crate) fn is_order(body: &Value) -> bool {
    body.is_object() && Order::deserialize(body).is_ok()
}

impl Named for Order {
    const NAME: &'static str = "an object, such as {\"add\": [\"d:7500\", \"e:7500\"]}";
}

impl Named for Placed {
    const NAME: &'static str = "an object, such as {\"member\": 1, \"address\": \"f:7500\"}";
}

impl Named for Set {
    const NAME: &'static str = "an object, such as {\"entity_capacity\": 20000000}";
}

impl Order {
    fn wanted(self) -> Result<Wanted, String> {
        let mut changes: Vec<ListChange> = Vec::new();
        if let Some(addresses) = self.add.filter(|addresses| !addresses.is_empty()) {
            let addresses = addresses.iter().map(|text| address(text)).collect::<Result<_, _>>()?;
            changes.push(ListChange::Add { addresses, vote: !self.learner });
        }
        if let Some(Whole(placed)) = self.replace {
            changes.push(ListChange::Replace(ReplicaId(placed.member), address(&placed.address)?));
        }
        if let Some(Whole(placed)) = self.moved {
            changes.push(ListChange::Move(ReplicaId(placed.member), address(&placed.address)?));
        }
        let removed = self.remove.filter(|ids| !ids.is_empty());
        changes.extend(removed.map(|ids| ListChange::Remove(ids.into_iter().map(ReplicaId).collect())));
        changes.extend(self.set.map(|Whole(set)| set.change()).transpose()?);
        match <[ListChange; 1]>::try_from(changes) {
            Ok([change]) => Ok(Wanted {
                change,
                seen: self.seen,
                confirmed: self.confirmed,
                files_follow: self.files_follow,
            }),
            Err(_) => Err("an order has exactly one of add, replace, remove, move and set".to_owned()),
        }
    }
}

impl Set {
    fn change(self) -> Result<ListChange, String> {
        let copies =
            self.copies.map(|copies| match copies.as_u64().and_then(|copies| u8::try_from(copies).ok()) {
                Some(copies) => Ok(Some(copies)),
                None if copies == "majority" => Ok(None),
                None => Err(format!("copies is a number or \"majority\", and not {copies}")),
            });
        Ok(ListChange::Set(ParameterChange {
            copies: copies.transpose()?,
            ttl_ns: self.keys_live_ms.map(|ms| ms.saturating_mul(1_000_000)),
            warden_capacity: self.warden_capacity,
            entity_capacity: self.entity_capacity,
        }))
    }
}

/// An address that peers can dial.
fn address(text: &str) -> Result<Address, String> {
    let parsed = text.parse::<assize_setup::config::Address>().ok().filter(|address| {
        let is_anywhere = address.host.parse().is_ok_and(|ip: std::net::IpAddr| ip.is_unspecified());
        address.port > 0 && address.host.len() <= HOST_BYTES_MAX && !is_anywhere
    });
    let expected = "expected HOST:PORT where the other replicas reach its listen.federation, such as d:7500";
    parsed.map(Address::from).ok_or_else(|| format!("{text:.300}: {expected}"))
}

pub(crate) async fn list(State(faces): State<Faces>) -> Json<Members> {
    Json(shown(&faces))
}

pub(crate) async fn change(
    State(faces): State<Faces>,
    body: Result<Json<Whole<Order>>, JsonRejection>,
) -> Result<Json<Members>, Problem> {
    let wanted: Wanted = read(body)?.wanted().map_err(Problem::malformed)?;
    let under_way =
        || Problem::members(MembersProblem::Refused, assize_node::ListRefused::UnderWay.to_string());
    let answer = faces.changing.ask(wanted).ok_or_else(under_way)?;
    match timeout(faces.limits.request_timeout, answer).await {
        Ok(Ok(answer)) => answer.map(|()| Json(shown(&faces))),
        Ok(Err(_)) | Err(_) => {
            let detail = "the replica does not say how it ended: order it again";
            Err(Problem::members(MembersProblem::Undecided, detail.to_owned()))
        }
    }
}

/// This replica's newest list.
fn shown(faces: &Faces) -> Members {
    let (news, control) = (faces.bulletin.read(), faces.board.read().control);
    let list: &List = news.list.as_deref().unwrap_or(&faces.first_list);
    let (members, parameters) = (list.summary(), list.parameters);
    Members {
        cluster: faces.about.cluster.clone(),
        seen_by: faces.about.replica,
        leader: leader_of(&control),
        list: list.number,
        members: list.members.iter().map(member).collect(),
        copies: members.copies,
        copies_follow_voters: parameters.copies.is_none(),
        survives: survives(members.voters.count(), members.copies),
        keys_live_ms: parameters.ttl_ns / 1_000_000,
        warden_capacity: parameters.warden_capacity,
        entity_capacity: parameters.entity_capacity,
        manifest: news.list.as_ref().map(ChosenList::to_hex),
        waits: news.waits,
    }
}

/// The members that do not have the role yet that is wished for them.
pub(crate) fn unfulfilled(list: &List) -> Vec<assize_api::Member> {
    list.members
        .iter()
        .filter(|of| of.wish != if of.votes { Wish::Vote } else { Wish::Learn })
        .map(member)
        .collect()
}

fn member(member: &Member) -> assize_api::Member {
    assize_api::Member {
        id: member.id.0,
        address: member.address.to_string(),
        role: if member.votes { Role::Voter } else { Role::Learner },
        wish: match member.wish {
            Wish::Vote => assize_api::Wish::Vote,
            Wish::Learn => assize_api::Wish::Learn,
            Wish::Go => assize_api::Wish::Go,
        },
        joined: (member.joined.0 > 0).then(|| moment::to_text(member.joined.0)),
    }
}
