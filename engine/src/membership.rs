//! A replica's own thread and the list: it checks an order before the control core gets it, and has all that lies
//! outside the cores follow a new list.

use std::collections::BTreeMap;
use std::net::IpAddr;

use assize_http::{Bulletin, MembersProblem, Problem, Wanted};
use assize_node::{ListChange, ListEnd, ListOrder, ListRefused, ParameterChange};
use assize_wire::manifest::ChosenList;
use assize_wire::members::Address;
use assize_wire::{List, ReplicaId, StreamTime};

use crate::alarms::founders;
use crate::boot::{self, Replica};
use crate::config::{Agreed, Config, ConfigFile, default_copies, show_duration_ns};
use crate::faces::reachable;

/// List 0, with the addresses that this replica is configured with.
pub(crate) fn first_list(config: &Config, agreed: &Agreed) -> List {
    let mut addresses: Vec<Address> =
        config.federation.addresses(None).into_values().map(|mut of| of.swap_remove(0).into()).collect();
    if addresses.is_empty() {
        let mut own: Address = config.listen.federation.clone().into();
        if own.host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified()) {
            let machine: String = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
            own.host = Some(machine.trim()).filter(|name| !name.is_empty()).unwrap_or("localhost").to_owned();
        }
        addresses.push(own);
    }
    agreed.first_list(addresses)
}

/// Makes an order of what an operator wants, unless this host or its configuration stands against that.
pub(crate) fn order(file: &ConfigFile, replica: &mut Replica, wanted: Wanted) -> Result<ListOrder, Problem> {
    let Wanted { change, seen, confirmed, files_follow } = wanted;
    let first: List = first_list(&file.config, &replica.agreed);
    let list: List = replica.list.as_deref().unwrap_or(&first).clone();
    if matches!(change, ListChange::Remove(_) | ListChange::Replace(..))
        && !confirmed
        && kafka_lags(replica, &list)
    {
        let why = "Kafka lacks outcomes that are older than the TTL, and a newer member does not have those: let \
                   assize-kafka catch up first";
        return Err(Problem::members(MembersProblem::Unconfirmed, why.to_owned()));
    }
    let mut prepare = |addresses: &[Address]| -> Result<u64, String> {
        make_room(file, replica, &list, addresses)?;
        if !files_follow {
            check_file_names(&founders::present_config(file), &list, addresses)?;
        }
        Ok(0)
    };
    let memory: Result<u64, String> = match &change {
        ListChange::Add { addresses, .. } => prepare(addresses),
        ListChange::Replace(_, address) => prepare(std::slice::from_ref(address)),
        ListChange::Set(change) => memory_for(replica, change),
        ListChange::Remove(_) | ListChange::Move(..) => Ok(0),
    };
    let memory: u64 = memory.map_err(|why| Problem::members(MembersProblem::Refused, why))?;
    if let ListChange::Set(set) = &change
        && !confirmed
        && let Some(why) = weakening(set, &list)
    {
        return Err(Problem::members(MembersProblem::Unconfirmed, why));
    }
    Ok(ListOrder { change, seen, confirmed, first, memory })
}

/// M12: what the cluster would promise less.
fn weakening(change: &ParameterChange, list: &List) -> Option<String> {
    let members = list.summary();
    let copies = change.copies.map(|copies| copies.unwrap_or(default_copies(members.voters.count() as u8)));
    let fewer = copies.filter(|copies| (1..members.copies).contains(copies));
    let shorter = change.ttl_ns.filter(|ttl_ns| *ttl_ns < list.parameters.ttl_ns);
    let reasons = [
        fewer
            .map(|copies| format!("with copies = {copies}, so many faulty replicas can give a wrong answer")),
        shorter.map(|ns| {
            format!("with that TTL, a retry after more than {} is applied again", show_duration_ns(ns))
        }),
    ];
    reasons.into_iter().flatten().reduce(|one, other| format!("{one}; {other}"))
}

/// F13. One member's file is enough, because founders must agree. The others have an alarm once the list has changed.
fn check_file_names(config: &Config, list: &List, addresses: &[Address]) -> Result<(), String> {
    let new =
        addresses.iter().filter(|address| list.members.iter().all(|member| member.address != **address));
    let new: Vec<(ReplicaId, &Address)> = (list.next_id..u8::MAX).map(ReplicaId).zip(new).collect();
    if !new.iter().any(|(id, _)| config.could_found().leave_out(*id)) {
        return Ok(());
    }
    let all = list.members.iter().map(|member| (member.id, &member.address)).chain(new);
    let entries: Vec<String> = all.map(|(id, address)| format!("\"{id}={address}\"")).collect();
    Err(format!(
        "the file of member {} lacks the new members, so with an empty disk it could found another cluster. On each \
         member, first name all members in [federation] replicas = [{}]. That needs no restart",
        config.replica,
        entries.join(", ")
    ))
}

/// M12, K22.
fn kafka_lags(replica: &Replica, list: &List) -> bool {
    let by_ttl: u64 = replica.board.read().stream_time_ns().saturating_sub(list.parameters.ttl_ns);
    replica.outcomes_held_after() < StreamTime(by_ttl.saturating_sub(KAFKA_REPORTS_WITHIN_NS))
}

/// Checks that this replica could serve beside members at these addresses. If it is alone, it opens its ports (M15).
fn make_room(
    file: &ConfigFile,
    replica: &mut Replica,
    list: &List,
    addresses: &[Address],
) -> Result<(), String> {
    let new =
        addresses.iter().filter(|address| list.members.iter().all(|member| member.address != **address));
    let (names, ids): (usize, usize) = (file.config.tls.names.len(), usize::from(list.next_id) + new.count());
    if (1..ids).contains(&names) {
        return Err(format!(
            "[tls] names has {names} names, and the new members need {ids}: add theirs on every replica, and restart \
             one after the other"
        ));
    }
    let [own] = &list.members[..] else { return Ok(()) };
    if let Some(far) = addresses.iter().find(|address| !is_loopback(address)) {
        let listens: Address = file.config.listen.federation.clone().into();
        if is_loopback(&listens) {
            return Err(format!(
                "listen.federation is {listens}, which {far} cannot reach: change it, and restart"
            ));
        }
        if is_loopback(&own.address) {
            let (id, at) = (own.id, &own.address);
            return Err(format!(
                "{far} cannot reach member {id} at {at}: `assizectl members move {id} HOST:PORT`"
            ));
        }
    }
    replica.open_to_peers(file, list).map_err(|error| format!("this replica cannot have peers: {error}"))
}

pub(crate) fn is_loopback(address: &Address) -> bool {
    boot::resolve(&address.clone().into()).is_ok_and(|at| at.ip().to_canonical().is_loopback())
}

/// The least bytes that full tables take if a capacity changes, and else 0. Each member has its own `[memory]`.
fn memory_for(replica: &Replica, change: &ParameterChange) -> Result<u64, String> {
    let now: Agreed = replica.agreed.under(replica.list.as_deref());
    let then = Agreed {
        warden_ttl_ns: change.ttl_ns.unwrap_or(now.warden_ttl_ns),
        warden_capacity: change.warden_capacity.map_or(now.warden_capacity, u64::from),
        entity_capacity: change.entity_capacity.map_or(now.entity_capacity, u64::from),
        ..now.clone()
    };
    then.check().map_err(|error| error.to_string())?;
    let grows: bool =
        then.warden_capacity > now.warden_capacity || then.entity_capacity > now.entity_capacity;
    Ok(if grows {
        assize_setup::full_bytes(
            &then,
            &assize_setup::config::Memory::LEAST,
            replica.domains.state_bytes_max(),
        )
    } else {
        0
    })
}

/// What the operator hears of an order.
pub(crate) fn answer(end: &ListEnd) -> Result<(), Problem> {
    let kind: MembersProblem = match end {
        ListEnd::Listed(_) => return Ok(()),
        ListEnd::NotLeading(leader) => MembersProblem::NotLeading { leader: leader.map(|leader| leader.0) },
        ListEnd::Refused(ListRefused::Changed(_)) => MembersProblem::Changed,
        ListEnd::Refused(refused) if refused.wants_confirmation() => MembersProblem::Unconfirmed,
        ListEnd::Refused(_) => MembersProblem::Refused,
        ListEnd::Lost => MembersProblem::Undecided,
    };
    Err(Problem::members(kind, end.to_string()))
}

/// The cores go by a newer list.
pub(crate) fn follow(file: &ConfigFile, replica: &mut Replica, bulletin: &Bulletin, list: ChosenList) {
    let (members, parameters) = (list.summary(), list.parameters);
    tracing::info!(
        list = list.number,
        voters = %members.voters,
        members = %members.all,
        copies = members.copies,
        ttl_s = parameters.ttl_ns / 1_000_000_000,
        keys = parameters.warden_capacity,
        entities = parameters.entity_capacity,
        "the list of members has changed"
    );
    founders::check_file(file, Some(&list), bulletin);
    if let Err(error) = replica.handle_list(file, list) {
        tracing::error!(code = %"members-unreached", %error, "this replica cannot reach all members of the new list");
    }
    bulletin.set_members(hosts(&file.config, replica), replica.list.clone());
}

/// Where callers reach the members: this one as it listens, the others on the hosts at which it dials them.
pub(crate) fn hosts(config: &Config, replica: &Replica) -> BTreeMap<u8, String> {
    let addresses = config.federation.addresses(replica.list.as_deref());
    let mut hosts: BTreeMap<u8, String> =
        addresses.iter().map(|(id, of)| (id.0, of[0].host.clone())).collect();
    let listens = replica.addresses[0];
    let own: String = match (config.tls(), hosts.remove(&config.replica)) {
        // With TLS a caller needs a name that the certificate has.
        (Some(_), Some(named)) if listens.ip().is_unspecified() => named,
        (Some(_), _) if !listens.ip().is_unspecified() => config.listen.client.host.clone(),
        _ => reachable(listens).ip().to_string(),
    };
    if replica.agreed.members(replica.list.as_deref()).all.has(config.replica_id()) {
        hosts.insert(config.replica, own);
    }
    hosts
}

/// The connector reports every second. A cluster that was idle may have moved on just now.
const KAFKA_REPORTS_WITHIN_NS: u64 = 60_000_000_000;
