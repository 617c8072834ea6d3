//! A slot that an undo makes. It has what remains of one slot of the log, or one event that the undo adds.

use std::sync::Arc;

use assize_node::ReplayedSlot;
use assize_node::retrace::Retrace;
use assize_shards::{Dictated, Published, StripeBytes};
use assize_wire::manifest::{Manifest, Ordered, StripeRef};
use assize_wire::outcome::{Outcome, Status};
use assize_wire::routing::Routing;
use assize_wire::source::carried;
use assize_wire::stripe::StripeHead;
use assize_wire::submitters::SubmitterList;
use assize_wire::transaction::{Summary, events_in};
use assize_wire::{Ballot, Control, Hash, ShardId, Slot, StreamTime, StripeId};

use crate::backup::logged::Logged;
use crate::exit::Ended;

#[derive(Default)]
pub(in crate::backup) struct NextSlot {
    /// None while there is nothing to evaluate.
    time: Option<StreamTime>,
    /// The events of each stripe, by shard ascending.
    stripes: Vec<Vec<Logged>>,
    controls: Vec<Control>,
}

impl NextSlot {
    pub(in crate::backup) fn without_events(time: StreamTime, controls: Vec<Control>) -> NextSlot {
        NextSlot { time: Some(time), stripes: Vec::new(), controls }
    }

    pub(super) fn time(&self) -> Option<StreamTime> {
        self.time
    }

    /// An added event goes alone, so no stripe outgrows the one that it was.
    pub(super) fn takes(&self, event: &Logged) -> bool {
        self.stripes.first().is_none_or(|stripe| {
            let other: &Logged = &stripe[0];
            other.position.slot == event.position.slot
                && !other.outcomes.is_empty()
                && !event.outcomes.is_empty()
        })
    }

    pub(in crate::backup) fn add(&mut self, event: Logged) {
        self.time = Some(event.time);
        match self.stripes.last_mut() {
            Some(stripe) if stripe[0].position.shard == event.position.shard => stripe.push(event),
            _ => self.stripes.push(vec![event]),
        }
    }

    /// What has come of each stripe, and its events.
    pub(in crate::backup) fn evaluate(
        self,
        states: &mut Retrace,
        routing: Routing,
    ) -> Result<Vec<(Published, Vec<Logged>)>, Ended> {
        let Some(time) = self.time else { return Ok(Vec::new()) };
        let mut manifest = Manifest {
            slot: states.slot().next(),
            time,
            previous: states.tip().hash,
            checkpoint: false,
            stripes: Vec::new(),
            controls: self.controls,
        };
        let mut stripes: Vec<(ShardId, StripeBytes)> = Vec::new();
        let mut dictated = Dictated::default();
        for events in &self.stripes {
            let (named, bytes) = seal(events, manifest.slot, routing, &mut dictated);
            manifest.stripes.push(named);
            stripes.push((named.id.shard, Arc::new(bytes)));
        }
        // An event runs at the home of its entities, which may be any shard.
        for shard in states.shards_mut() {
            shard.dictate(dictated.clone());
        }
        let ordered = Ordered { hash: Hash::of(&manifest.encode()), manifest };
        let published: Vec<Published> =
            states.evaluate(ReplayedSlot { ordered, stripes, digests: Vec::new() })?;
        assert_eq!(published.len(), self.stripes.len(), "each stripe is published");
        Ok(published.into_iter().zip(self.stripes).collect())
    }
}

/// The stripe of these events. Those that have failed get their outcomes dictated.
fn seal(events: &[Logged], slot: Slot, routing: Routing, dictated: &mut Dictated) -> (StripeRef, Vec<u8>) {
    let shard: ShardId = events[0].position.shard;
    let mut body: Vec<u8> = Vec::new();
    let mut submitters = SubmitterList::default();
    let mut count: u32 = 0;
    let mut slices: u64 = 0;
    for event in events {
        let weight: usize = events_in(&event.events).count();
        keep_failure(event, count, dictated);
        body.extend_from_slice(&event.events);
        submitters.push(event.by, weight as u16);
        count += weight as u32;
        // W9, K34: a stripe asks about keys that other shards own, and about those of carriers.
        let slice: ShardId = routing.shard_of_key(event.key());
        if slice != shard || carried(&event.head()).is_some() {
            slices |= 1 << slice.0 | 1 << shard.0;
        }
    }
    let submitters: Vec<u8> = submitters.finish();
    let home_mask: u64 = u64::MAX >> (64 - routing.shards);
    let head = StripeHead {
        shard,
        ballot: Ballot::NONE,
        counter: slot.0,
        home_mask,
        events: count,
        events_bytes: body.len() as u32,
    };
    let bytes: Vec<u8> = [&head.encode_with_submitters(submitters.len())[..], &body, &submitters].concat();
    let id = StripeId { shard, hash: Hash::of(&bytes) };
    (StripeRef { id, home_mask, slices, events: count, bytes: bytes.len() as u32 }, bytes)
}

/// Y21: an event that was rejected, or was a fault, ends so again. It now has this index.
fn keep_failure(event: &Logged, index: u32, dictated: &mut Dictated) {
    let Some(first) = event.outcomes().next() else { return };
    if !matches!(first.status, Status::Rejected | Status::Fault) {
        return;
    }
    let Some(summary) = Summary::of(&first) else { return dictated.add(&Outcome { index, ..first }) };
    // A transaction ends at the first member that fails. So those before the one that did must pass.
    let failed: u32 = summary.failed.unwrap_or(0).into();
    for (member, outcome) in (0..=failed).zip(event.outcomes_of_members()) {
        let outcome: Outcome<'_> = match member == failed {
            true => Outcome { status: first.status, reason: first.reason, ..outcome },
            false => Outcome { status: Status::Applied, reason: 0, ..outcome },
        };
        dictated.add(&Outcome { index: index + 1 + member, ..outcome });
    }
}
