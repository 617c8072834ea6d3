//! The failed events that the log leaves (I10 to I13). No run reaches their bound.

use std::collections::BTreeMap;

use assize_domain::{EngineReason, Event, StreamTime};
use assize_wire::failed::{FailedEvent, Order};
use assize_wire::outcome::Status;
use assize_wire::routing::{Routing, hash_of_body};
use assize_wire::source::SourceId;
use assize_wire::submitters::Submitter;
use assize_wire::transaction::Summary;
use assize_wire::{Position, Slot};

use crate::checkers::hold;
use crate::model::Ended;
use crate::shape::BODY_SEED;

/// By id.
pub(crate) type Kept = BTreeMap<u64, FailedEvent>;

#[derive(Default)]
pub(crate) struct ModelFailed {
    kept: Kept,
    /// What each slot has done to them: an event that is kept from then on, or none.
    history: Vec<(Slot, u64, Option<FailedEvent>)>,
    /// Reruns and drops that the log has decided.
    pub(crate) settled: u64,
}

/// An event, or a head and its members, at its place in the log.
pub(crate) struct Logged<'a> {
    pub(crate) events: &'a [Event<'a>],
    pub(crate) by: Submitter,
    pub(crate) position: Position,
    pub(crate) time: u64,
}

impl ModelFailed {
    pub(crate) fn note(&mut self, logged: &Logged<'_>, ended: &Ended, routing: Routing) {
        let Logged { events, by, position, time } = *logged;
        let head = &events[0];
        if !ended.status.is_recorded() {
            return;
        }
        if let Some(Order::Cause { id, text }) = Order::of(head)
            && let Some(kept) = self.kept.get(&id).filter(|kept| kept.cause.is_empty())
        {
            self.set(position.slot, id, Some(FailedEvent { cause: text.into(), ..kept.clone() }));
        }
        let before = routing.rerun_id(head.key()).map(|id| {
            hold!("failed", self.kept.contains_key(&id), "I13: {id:x} is settled once more at {position:?}");
            self.settled += 1;
            self.set(position.slot, id, None).expect("it was kept")
        });
        let is_own = routing.is_timer_key(head.key())
            || head.number().is_some() && SourceId::in_key(head.key()).0.is_of_sweep();
        let lacks_room = before.is_some() && ended.reason == EngineReason::NoRoom.number();
        if ended.status != Status::Fault && !lacks_room || is_own {
            return;
        }
        let bytes: Vec<u8> = events.iter().flat_map(Event::bytes).copied().collect();
        let mut id = hash_of_body(&bytes, BODY_SEED);
        while routing.shard_of_key(routing.rerun_key(id)) != position.shard {
            id = id.wrapping_add(1);
        }
        let member = Summary::parse(&ended.response).filter(|_| head.is_head()).and_then(|it| it.failed);
        let by = by.with_private_keys(false);
        let time = StreamTime(time);
        let new = FailedEvent { id, position, time, by, member, reruns: 0, cause: String::new(), bytes };
        let again = |old: FailedEvent| FailedEvent {
            id,
            member,
            reruns: old.reruns + 1,
            cause: String::new(),
            ..old
        };
        self.set(position.slot, id, Some(before.map_or(new, again)));
    }

    pub(crate) fn kept_after(&self, slot: Slot) -> Kept {
        let mut kept = Kept::new();
        for (_, id, event) in self.history.iter().take_while(|(of, ..)| *of <= slot) {
            set_in(&mut kept, *id, event.clone());
        }
        kept
    }

    pub(crate) fn kept(&self) -> &Kept {
        &self.kept
    }

    fn set(&mut self, slot: Slot, id: u64, event: Option<FailedEvent>) -> Option<FailedEvent> {
        self.history.push((slot, id, event.clone()));
        set_in(&mut self.kept, id, event)
    }
}

fn set_in(kept: &mut Kept, id: u64, event: Option<FailedEvent>) -> Option<FailedEvent> {
    match event {
        Some(event) => kept.insert(id, event),
        None => kept.remove(&id),
    }
}
