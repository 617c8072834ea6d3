//! From one list to the next (M1, M8, V10, V12). An order records what the operator wishes, and whoever leads takes the
//! steps towards it. An order that the list has already changes nothing, so any order may be repeated.

use assize_wire::canary::{self, Canary};
use assize_wire::limits::{LISTS_MAX, MEMBERS_MAX, REPLICAS_MAX};
use assize_wire::members::{Address, Member, Wish};
use assize_wire::peer::{Generation, Generations};
use assize_wire::{List, ReplicaId, StreamTime};

use crate::list_order::{ListChange, ListOrder, ParameterChange};
use crate::notices::{ListRefused, ListWaits};

/// The list that records an order, in a slot of time `now`. None if `list` has it already.
pub(super) fn record(list: &List, order: &ListOrder, now: StreamTime) -> Result<Option<List>, ListRefused> {
    let mut next = list.clone();
    match &order.change {
        ListChange::Add { addresses, vote } => {
            let wish = if *vote { Wish::Vote } else { Wish::Learn };
            addresses.iter().try_for_each(|address| add(&mut next, address, wish, now))?;
        }
        ListChange::Replace(id, address) => replace(&mut next, *id, address, now)?,
        ListChange::Remove(ids) => remove(&mut next, ids)?,
        ListChange::Move(id, address) => {
            check_free(&next, address, |other| other.id != *id)?;
            member(&mut next, *id)?.ok_or(ListRefused::NoSuchMember(*id))?.address = address.clone();
        }
        ListChange::Set(change) => set(&mut next, change, now)?,
    }
    if next == *list {
        return Ok(None);
    }
    check(list, &next, order)?;
    next.number += 1;
    Ok(Some(next))
}

/// The next list on the way to the wishes; none if they are fulfilled. `disks` are those that the leader knows.
pub(super) fn promote_or_remove(list: &List, disks: &Generations) -> Result<Option<List>, ListWaits> {
    let mut next = List { number: list.number + 1, ..list.clone() };
    let wishing = list.those(|member| member.wish == Wish::Vote);
    // Only a learner is dropped. So the voters that follow a member have chosen a slot, and have the log below it (M8).
    next.members.retain(|member| member.votes || member.wish != Wish::Go);
    if next.members.len() < list.members.len() {
        return Ok(Some(next));
    }
    if wishing == list.summary().voters {
        return Ok(None);
    }
    if wishing.count().is_multiple_of(2) {
        return Err(ListWaits::Even(wishing.count()));
    }
    for member in next.members.iter_mut().filter(|member| member.votes != wishing.has(member.id)) {
        member.votes = !member.votes;
        member.disk = if member.votes { disks.of(member.id) } else { Generation::NONE };
    }
    if canary::armed(Canary::VoterDroppedAtOnce) {
        next.members.retain(|member| member.wish != Wish::Go);
    }
    Ok(Some(next))
}

/// Panics unless `next` may follow `list` (M1, V10). A list that is chosen can never be taken back.
pub(super) fn assert_follows(list: &List, next: &List) {
    assert_eq!(next.number, list.number + 1, "lists are numbered without a gap");
    assert!(next.next_id >= list.next_id, "list {} would give an id out twice", next.number);
    for new in next.members.iter().filter(|member| list.member(member.id).is_none()) {
        assert!((list.next_id..next.next_id).contains(&new.id.0), "replica {} has no new id", new.id);
        assert!(!new.votes, "replica {} votes before it has learned", new.id);
    }
    let (before, after) = (&list.parameters, &next.parameters);
    assert!(
        after.warden_capacity >= before.warden_capacity && after.entity_capacity >= before.entity_capacity,
        "a capacity falls"
    );
    assert!(next.summary().voters.count() > 0, "list {} has no voter", next.number);
}

/// How many of so many voters may be lost while the others go on publishing.
#[must_use]
pub fn survives(voters: usize, copies: u8) -> usize {
    voters.saturating_sub(usize::from(copies).max(voters / 2 + 1))
}

fn check(list: &List, next: &List, order: &ListOrder) -> Result<(), ListRefused> {
    let wishing = |list: &List| list.those(|member| member.wish == Wish::Vote).count();
    let (copies, voters) = (next.parameters.copies, wishing(next).min(list.summary().voters.count()));
    let once_fulfilled = |list: &List| survives(wishing(list), list.parameters.copies_of(wishing(list)));
    let (before, after) = (once_fulfilled(list), once_fulfilled(next));
    match () {
        () if order.seen.is_some_and(|seen| seen != list.number) => Err(ListRefused::Changed(list.number)),
        // The wishes take further lists.
        () if list.number >= LISTS_MAX - 3 => Err(ListRefused::UsedUp),
        () if next.members.len() > MEMBERS_MAX => Err(ListRefused::TooManyMembers),
        () if !(1..=REPLICAS_MAX).contains(&wishing(next)) => Err(ListRefused::Voters(wishing(next))),
        () if copies.is_some_and(|copies| !(1..=voters).contains(&copies.into())) => {
            Err(ListRefused::Copies { copies: copies.unwrap_or_default(), voters })
        }
        () if after < before && !order.confirmed => Err(ListRefused::Weaker { before, after }),
        () => Ok(()),
    }
}

/// None if it was dropped.
fn member(list: &mut List, id: ReplicaId) -> Result<Option<&mut Member>, ListRefused> {
    if id.0 >= list.next_id {
        return Err(ListRefused::NoSuchMember(id));
    }
    Ok(list.members.iter_mut().find(|member| member.id == id))
}

fn check_free(list: &List, address: &Address, counts: impl Fn(&Member) -> bool) -> Result<(), ListRefused> {
    let taken = list.members.iter().find(|member| is_at(member, address) && counts(member));
    taken.map_or(Ok(()), |member| Err(ListRefused::AddressTaken(member.id, address.clone())))
}

fn is_at(member: &Member, address: &Address) -> bool {
    member.address.port == address.port && member.address.host.eq_ignore_ascii_case(&address.host)
}

fn add(list: &mut List, address: &Address, wish: Wish, joined: StreamTime) -> Result<(), ListRefused> {
    if let Some(member) = list.members.iter_mut().find(|member| is_at(member, address)) {
        member.wish = wish;
        return Ok(());
    }
    let id = ReplicaId(list.next_id);
    list.next_id = list.next_id.checked_add(1).ok_or(ListRefused::UsedUp)?;
    list.members.push(Member {
        id,
        votes: false,
        wish,
        address: address.clone(),
        joined,
        disk: Generation::NONE,
    });
    Ok(())
}

fn replace(list: &mut List, id: ReplicaId, address: &Address, now: StreamTime) -> Result<(), ListRefused> {
    let has_successor = list.members.iter().any(|member| is_at(member, address) && member.id != id);
    let staying = member(list, id)?.map(|old| (old.wish, old.votes));
    let wish = match staying {
        None | Some((Wish::Go, _)) if has_successor => return Ok(()),
        None => return Err(ListRefused::NoSuchMember(id)),
        Some((Wish::Go, true)) => Wish::Vote,
        Some((Wish::Go, false)) => Wish::Learn,
        Some((wish, _)) => wish,
    };
    // A learner that is there already may take the place.
    check_free(list, address, |other| other.id == id || other.wish == Wish::Vote)?;
    member(list, id)?.into_iter().for_each(|old| old.wish = Wish::Go);
    add(list, address, wish, now)
}

/// Removing a successor that never voted takes its replacement back, if it is clear whom it was to replace (U3).
fn remove(list: &mut List, ids: &[ReplicaId]) -> Result<(), ListRefused> {
    let successors =
        list.those(|member| ids.contains(&member.id) && !member.votes && member.wish == Wish::Vote);
    let replaced = list.those(|member| !ids.contains(&member.id) && member.votes && member.wish == Wish::Go);
    for id in ids {
        member(list, *id)?.into_iter().for_each(|member| member.wish = Wish::Go);
    }
    if successors.count() == replaced.count() {
        list.members
            .iter_mut()
            .filter(|member| replaced.has(member.id))
            .for_each(|member| member.wish = Wish::Vote);
    }
    Ok(())
}

fn set(list: &mut List, change: &ParameterChange, now: StreamTime) -> Result<(), ListRefused> {
    let parameters = &mut list.parameters;
    for (wanted, capacity) in [
        (change.warden_capacity, &mut parameters.warden_capacity),
        (change.entity_capacity, &mut parameters.entity_capacity),
    ] {
        if wanted.is_some_and(|wanted| wanted < *capacity) {
            return Err(ListRefused::CapacityFalls(*capacity));
        }
        *capacity = wanted.unwrap_or(*capacity);
    }
    if change.ttl_ns.is_some_and(|ttl_ns| ttl_ns > parameters.ttl_ns) {
        list.keys_known_from = list.keys_known_from.max(StreamTime(now.0.saturating_sub(parameters.ttl_ns)));
    }
    parameters.ttl_ns = change.ttl_ns.unwrap_or(parameters.ttl_ns);
    parameters.copies = change.copies.unwrap_or(parameters.copies);
    Ok(())
}
