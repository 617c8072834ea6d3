//! A chosen stripe, and how its events are read while they run.
//!
//! Nobody writes a sealed stripe. So every home reads the events where they lie, and no message copies one.

use alloc::sync::Arc;

use assize_wire::event::Event;
use assize_wire::limits::STRIPE_BYTES_MAX;
use assize_wire::outcome::{Origin, Outcome, Status};
use assize_wire::stripe::{STRIPE_HEADER_BYTES, Stripe};
use assize_wire::submitters::CallerName;
use assize_wire::{EventKey, LogicVersions, Slot, StreamTime};

use super::sheet::Step;
use crate::{Name, OrderedSlot, StripeBytes};

/// A stripe, with all that the log says about it.
#[derive(Clone)]
pub(crate) struct ChosenStripe {
    pub(crate) ordered: Arc<OrderedSlot>,
    pub(crate) bytes: StripeBytes,
    /// What evaluates it, whatever is in force when it runs (P12).
    pub(crate) versions: LogicVersions,
    /// How many events the manifest counts.
    pub(crate) events: u32,
    /// A bit for each home that its events may touch (X6).
    pub(crate) mask: u64,
}

/// The two parts of a stripe behind its header.
#[derive(Default)]
pub(crate) struct Contents<'a> {
    pub(crate) events: &'a [u8],
    /// Who has submitted them (S7).
    pub(super) submitters: &'a [u8],
}

impl ChosenStripe {
    pub(crate) fn slot(&self) -> Slot {
        self.ordered.manifest.slot
    }

    pub(super) fn time(&self) -> StreamTime {
        self.ordered.manifest.time
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        (*self.bytes).as_ref()
    }

    /// The parts of a stripe of which the manifest says that it has so many events. Bytes that say otherwise are not
    /// the stripe that was ordered. They have no events, so every replica finds that many unreadable ones.
    pub(crate) fn contents_of(bytes: &[u8], events: u32) -> Contents<'_> {
        match Stripe::parse(bytes) {
            Ok(stripe) if stripe.head.events == events => Contents {
                events: &bytes[STRIPE_HEADER_BYTES..][..stripe.head.events_bytes as usize],
                submitters: stripe.submitters,
            },
            _ => Contents::default(),
        }
    }

    /// The script for these steps, which are all of its events or those of one parcel.
    pub(super) fn script<'a>(&'a self, steps: &'a [Step], names: &'a [Name]) -> Script<'a> {
        Script {
            slot: self.slot(),
            time: self.time(),
            versions: &self.versions,
            bytes: self.bytes(),
            steps,
            names,
        }
    }
}

/// Some examined events of a stripe, and all that running them reads.
#[derive(Clone, Copy)]
pub(super) struct Script<'a> {
    pub(super) slot: Slot,
    pub(super) time: StreamTime,
    pub(super) versions: &'a LogicVersions,
    /// The whole stripe.
    pub(super) bytes: &'a [u8],
    pub(super) steps: &'a [Step],
    /// The entity of each use of those steps.
    pub(super) names: &'a [Name],
}

impl<'a> Script<'a> {
    /// The event of a step that is not unreadable.
    #[inline(always)]
    pub(super) fn event(&self, step: &Step) -> Event<'a> {
        event_at(self.bytes, step)
    }

    /// The task of running that event under a key.
    #[inline(always)]
    pub(super) fn task<'e>(&self, step: &Step, event: &'e Event<'e>, key: EventKey) -> Task<'e>
    where
        'a: 'e,
    {
        Task {
            event,
            key,
            caller: step.caller.name_in(self.bytes),
            slot: self.slot,
            time: self.time,
            index: step.index.into(),
        }
    }
}

/// Where the name of an event's submitter lies in its stripe: its offset, above a byte for its length.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CallerAt(u32);

const _: () = assert!(STRIPE_BYTES_MAX <= 1 << 24, "an offset leaves a byte free");

impl CallerAt {
    pub(super) fn new(offset: usize, length: usize) -> CallerAt {
        CallerAt(if length == 0 { 0 } else { (offset << 8 | length) as u32 })
    }

    #[inline(always)]
    fn name_in(self, stripe: &[u8]) -> CallerName<'_> {
        let offset = (self.0 >> 8) as usize;
        CallerName(&stripe[offset..offset + usize::from(self.0 as u8)])
    }
}

/// One event that is about to run, and its place in the log.
#[derive(Clone, Copy)]
pub(super) struct Task<'a> {
    pub(super) event: &'a Event<'a>,
    /// The event's own key, or that of its transaction.
    pub(super) key: EventKey,
    pub(super) caller: CallerName<'a>,
    pub(super) slot: Slot,
    pub(super) time: StreamTime,
    pub(super) index: u32,
}

impl Task<'_> {
    /// What names the event if it ends the process (D4). The events of one source share their key.
    #[inline(always)]
    pub(super) fn unique_key(self) -> EventKey {
        EventKey(self.key.0 ^ u128::from(self.event.number().unwrap_or(0)))
    }

    /// The event's outcome, if it is no duplicate.
    #[inline(always)]
    pub(super) fn outcome(self, status: Status, reason: u16, response: &[u8]) -> Outcome<'_> {
        Outcome {
            key: self.key,
            domain: self.event.domain(),
            status,
            first_status: status,
            reason,
            index: self.index,
            original_slot: self.slot,
            original_index: self.index,
            origin: Origin::HERE,
            number: self.event.number().unwrap_or(0),
            response,
        }
    }
}

/// The event of a step in the bytes of its stripe.
#[inline(always)]
pub(super) fn event_at<'a>(stripe: &'a [u8], step: &Step) -> Event<'a> {
    let (event, _) = Event::parse(&stripe[step.offset as usize..]).expect("the examination has read it");
    event
}

/// The shards that a mask names, ascending. Bits from `shards` on do not count.
#[inline]
pub(crate) fn shards_in(mask: u64, shards: u16) -> impl Iterator<Item = usize> {
    let mut rest = mask & u64::MAX.unbounded_shr(64 - u32::from(shards));
    core::iter::from_fn(move || {
        if rest == 0 {
            return None;
        }
        let shard = rest.trailing_zeros() as usize;
        rest &= rest - 1;
        Some(shard)
    })
}
