//! The list and its members, as the leader sees them. Only the leader knows why a wish waits.

use assize_api::{ClusterStatus, Member, Members, Received, Role, Status, Wish};
use assize_setup::config::show_duration_ns;
use serde_json::Value;

use crate::cli::Where;
use crate::exit::Ended;
use crate::print::Table;
use crate::remote::Cluster;
use crate::remote::leader::address_of_leader;

/// Asks a cluster, and keeps the address of every member that it hears of: those that it was given may all go.
pub(super) struct Viewer(Cluster);

/// One look.
pub(super) struct View {
    /// As `/v1/members` has it.
    pub(super) list: Received<Members>,
    /// As `/v1/cluster` has it.
    seen: ClusterStatus,
    /// Where that was asked.
    pub(super) asked: String,
}

impl Viewer {
    pub(super) fn at(at: &Where) -> Result<Viewer, Ended> {
        Cluster::at(at).map(Viewer)
    }

    pub(super) fn cluster(&self) -> &Cluster {
        &self.0
    }

    pub(super) fn look(&mut self) -> Result<View, Ended> {
        let seen: Value = self.0.ask(|address| {
            self.0.check_that_it_answers(address)?;
            self.0.document_of(address, "/v1/cluster", self.0.within)
        })?;
        let asked: String = self.0.answered().to_owned();
        let seen: ClusterStatus = self.0.typed(&seen)?;
        let others = seen.replicas.iter().filter(|of| of.replica != seen.seen_by && of.reached);
        for address in others.filter_map(|of| of.http.as_deref()) {
            if self.0.addresses.iter().all(|known| known != address) {
                self.0.addresses.push(address.to_owned());
            }
        }
        let leader =
            address_of_leader(&seen).filter(|leader| self.0.addresses.iter().any(|known| known == leader));
        let list: Value = match leader.map(|leader| self.0.document_of(leader, "/v1/members", self.0.within)) {
            Some(Ok(list)) => list,
            _ => self.0.document("/v1/members").map_err(|ended| match ended {
                Ended::Problem { status: 404, .. } => Ended::No(format!(
                    "the replica at {asked} runs a release that cannot change its members: run this release on all \
                     replicas, then `assizectl upgrade`"
                )),
                ended => ended,
            })?,
        };
        Ok(View { list: self.0.typed(&list)?, seen, asked })
    }

    /// What the members said before an order lacks their warnings about the new list. The order stands even if nobody
    /// answers now.
    pub(super) fn renew_statuses(&mut self, view: &mut View) {
        if let Ok(View { seen, asked, .. }) = self.look() {
            (view.seen, view.asked) = (seen, asked);
        }
    }
}

impl View {
    pub(super) fn number(&self) -> u32 {
        self.list.list
    }

    pub(super) fn members(&self) -> impl Iterator<Item = &Member> {
        self.list.members.iter()
    }

    /// None if it does not answer.
    pub(super) fn status_of(&self, member: &Member) -> Option<&Status> {
        self.seen.replica(member.id)?.current()
    }

    /// Whether every member has the role that is wished for it.
    pub(super) fn is_fulfilled(&self) -> bool {
        self.members().all(has_its_role)
    }

    /// Whether this member has its role, and is ready.
    pub(super) fn has_settled(&self, id: u8) -> bool {
        let is_ready = |member: &Member| self.status_of(member).is_some_and(|status| status.ready);
        self.members().any(|member| member.id == id && has_its_role(member) && is_ready(member))
    }

    /// Whether the wishes cannot be fulfilled without a further order.
    pub(super) fn is_even(&self) -> bool {
        self.members().filter(|member| member.wish == Wish::Vote).count().is_multiple_of(2)
            && self.members().all(|member| member.role == Role::Voter || member.wish != Wish::Go)
    }

    /// What the wishes wait for, in words.
    pub(super) fn waits(&self) -> String {
        match (self.list.waits.as_deref(), self.list.leader.is_none()) {
            (Some(why), _) => why.to_owned(),
            (None, _) if self.is_even() => {
                let voters: usize = self.members().filter(|member| member.wish == Wish::Vote).count();
                assize_node::ListWaits::Even(voters).to_string()
            }
            (None, true) => "nobody leads just now".to_owned(),
            (None, false) => "the members catch up".to_owned(),
        }
    }

    pub(super) fn text(&self) -> String {
        let list: &Members = &self.list;
        let published = |member: &Member| Some(self.status_of(member)?.slots.published);
        let furthest: u64 = self.members().filter_map(published).max().unwrap_or_default();
        let mut table = Table::new(&["id", "address", "role", "wish", "slots behind", "since"]);
        for member in self.members() {
            table.row(vec![
                member.id.to_string(),
                member.address.clone(),
                if Some(member.id) == list.leader { "leader".to_owned() } else { member.role.to_string() },
                if has_its_role(member) { "-".to_owned() } else { member.wish.to_string() },
                published(member).map_or("not reached".to_owned(), |own| (furthest - own).to_string()),
                member.joined.as_ref().map_or("the beginning".to_owned(), |time| format!("{time:.19}Z")),
            ]);
        }
        let warnings_of = |member: &Member| -> Vec<String> {
            let warnings = self.status_of(member).into_iter().flat_map(|status| &status.warnings);
            warnings.map(|warning| format!("\nmember {}: {warning}", member.id)).collect()
        };
        let warnings: String = self.members().flat_map(warnings_of).collect();
        let ttl: String = show_duration_ns(list.keys_live_ms * 1_000_000);
        let waits: String =
            if self.is_fulfilled() { String::new() } else { format!("\nwaiting: {}", self.waits()) };
        format!(
            "membership version {}: copies {}, survives the loss of {} voter(s); a shard holds {} entities, and {} \
             keys that live for {ttl}\n{}{warnings}{waits}",
            list.list,
            list.copies,
            list.survives,
            list.entity_capacity,
            list.warden_capacity,
            table.text()
        )
    }
}

/// Whether operators have asked the same of both lists. The steps towards a wish change nothing in that.
pub(super) fn has_same_wishes(one: &Members, other: &Members) -> bool {
    let wishes = |list: &Members| {
        let staying = list.members.iter().filter(|member| member.wish != Wish::Go);
        let staying: Vec<(u8, String, Wish)> =
            staying.map(|of| (of.id, of.address.clone(), of.wish)).collect();
        let copies: Option<u8> = (!list.copies_follow_voters).then_some(list.copies);
        (staying, copies, list.keys_live_ms, list.warden_capacity, list.entity_capacity)
    };
    wishes(one) == wishes(other)
}

fn has_its_role(member: &Member) -> bool {
    matches!((member.role, member.wish), (Role::Voter, Wish::Vote) | (Role::Learner, Wish::Learn))
}
