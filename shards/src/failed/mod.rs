//! The failed events of one shard (I10 to I15). The table changes when a stripe is composed, by that stripe's events
//! and outcomes alone. No outcome depends on it.
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | what a stripe adds and removes |
//! | `saving.rs` | the table in a checkpoint |

mod saving;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_domain::calls::is_step;
use assize_domain::{EngineReason, Event};
use assize_wire::canary::{self, Canary};
use assize_wire::failed::{CAUSE_BYTES_MAX, FAILED_BYTES_MAX, FAILED_EVENTS_MAX, FailedEvent, Order};
use assize_wire::outcome::{Outcome, Status};
use assize_wire::routing::hash_of_body;
use assize_wire::source::{SourceId, carried};
use assize_wire::stripe::{STRIPE_HEADER_BYTES, Stripe};
use assize_wire::submitters::{self, Submitter};
use assize_wire::transaction::{Summary, Transaction, events_in};
use assize_wire::version::ENGINE;
use assize_wire::{LogicVersion, LogicVersions, Position, Slot, StreamTime};

use crate::arbiter::{ChosenStripe, Rules};
use crate::{Published, TimerTrouble};
pub(crate) use saving::id_in;

/// The table.
#[derive(Debug, Default)]
pub struct FailedEvents {
    events: BTreeMap<u64, Arc<FailedEvent>>,
    /// Of their events.
    bytes: usize,
    /// The causes that this replica has seen, and that the log does not have yet. No checkpoint has these.
    unlogged: BTreeMap<u64, String>,
    /// The pieces of the event that a start is reading.
    restoring: Vec<u8>,
    /// The faults that the shard had counted when the table saw its last stripe.
    faults_seen: u64,
    not_kept: u64,
}

/// What one shard has for an operator.
#[derive(Clone, Debug)]
pub struct FailedWork {
    /// All slots through this one count.
    pub slot: Slot,
    /// A rerun or a drop that is made of this answer must have no later deadline. The key of any earlier one that this
    /// answer lacks then still lives (I13).
    pub deadline: StreamTime,
    /// By id.
    pub events: Vec<Arc<FailedEvent>>,
    /// By id, the causes that those still lack.
    pub causes: BTreeMap<u64, String>,
    /// Only a leader knows any.
    pub stuck_timers: Vec<(StreamTime, TimerTrouble)>,
}

/// An event or a transaction of a stripe, and how it has ended.
struct Ended<'a> {
    /// The event itself, the one in its carrier, or the head.
    head: Event<'a>,
    bytes: &'a [u8],
    by: Submitter,
    outcome: Outcome<'a>,
}

impl FailedEvents {
    /// How many it has.
    #[must_use]
    pub fn count(&self) -> usize {
        self.events.len()
    }

    /// The events that have found no room since this start (I11).
    #[must_use]
    pub fn not_kept(&self) -> u64 {
        self.not_kept
    }

    /// Whether it takes no more.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.events.len() >= FAILED_EVENTS_MAX || self.bytes >= FAILED_BYTES_MAX
    }

    /// The orders that a leader still has to log (I12).
    pub fn unlogged_causes(&self) -> impl ExactSizeIterator<Item = Order<'_>> {
        self.unlogged.iter().map(|(id, text)| Order::Cause { id: *id, text })
    }

    /// All events or one, and their unlogged causes.
    pub(crate) fn find(&self, only: Option<u64>) -> (Vec<Arc<FailedEvent>>, BTreeMap<u64, String>) {
        let ids = only.unwrap_or(0)..=only.unwrap_or(u64::MAX);
        let causes = self.unlogged.range(ids.clone()).map(|(id, text)| (*id, text.clone()));
        (self.events.range(ids).map(|(_, event)| Arc::clone(event)).collect(), causes.collect())
    }

    /// Whether a composed stripe may change the table. `faults` counts those of the shard, with that stripe's.
    #[inline]
    pub(crate) fn is_changed_by(&mut self, published: &Published, faults: u64, rules: &Rules) -> bool {
        let is_order =
            |outcome: Outcome<'_>| outcome.domain == ENGINE || rules.routing.rerun_id(outcome.key).is_some();
        core::mem::replace(&mut self.faults_seen, faults) != faults
            || !self.events.is_empty() && published.outcomes.iter().any(is_order)
    }

    /// Such a stripe is composed.
    #[cold]
    pub(crate) fn handle_stripe(&mut self, stripe: &ChosenStripe, published: &Published, rules: &Rules) {
        for ended in ended_in(stripe.bytes(), published) {
            let Ended { head, outcome, .. } = ended;
            if !outcome.first_status.is_recorded() {
                continue;
            }
            let order = Order::of(&head);
            let id = rules.routing.rerun_id(head.key()).filter(|_| head.number().is_none());
            let settles = |kept: &FailedEvent| order == Some(Order::Drop) || is_rerun(&ended, kept);
            let before = id.and_then(|id| self.take_if(id, settles));
            if let Some(Order::Cause { id, text }) = order {
                self.store_cause(id, text);
            }
            // A full table of entities says nothing about the event itself.
            let lacks_room = before.is_some() && outcome.reason == EngineReason::NoRoom.number();
            if outcome.status == Status::Fault || lacks_room {
                let cause = match lacks_room {
                    true => Some(EngineReason::NoRoom.words().into()),
                    false => rules.guard.take_cause(published.slot, head.unique_key()),
                };
                if is_kept(&ended, &stripe.versions, rules) {
                    self.keep(failed_event(&ended, before, published, rules), cause);
                }
            }
        }
    }

    fn take_if(&mut self, id: u64, settles: impl Fn(&FailedEvent) -> bool) -> Option<Arc<FailedEvent>> {
        let kept = self.events.get(&id).filter(|kept| settles(kept)).cloned()?;
        if !canary::armed(Canary::RerunStaysKept) {
            self.events.remove(&id);
            self.bytes -= kept.bytes.len();
        }
        self.unlogged.remove(&id);
        Some(kept)
    }

    fn store_cause(&mut self, id: u64, text: &str) {
        if let Some(kept) = self.events.get_mut(&id).filter(|kept| kept.cause.is_empty()) {
            Arc::make_mut(kept).cause = text.into();
        }
        self.unlogged.remove(&id);
    }

    fn keep(&mut self, event: FailedEvent, cause: Option<String>) {
        // A rerun keeps its place, also where a restore on fewer shards has passed the bound.
        if self.is_full() && event.reruns == 0 {
            self.not_kept += 1;
            return;
        }
        let id = event.id;
        if self.insert(event)
            && let Some(mut cause) = cause
        {
            cause.truncate(cause.floor_char_boundary(CAUSE_BYTES_MAX));
            self.unlogged.insert(id, cause);
        }
    }

    /// False if it has that id already.
    fn insert(&mut self, event: FailedEvent) -> bool {
        let is_new = !self.events.contains_key(&event.id);
        if is_new {
            self.bytes += event.bytes.len();
            self.events.insert(event.id, Arc::new(event));
        }
        is_new
    }
}

/// The events and transactions of a stripe, as far as they can be read.
fn ended_in<'a>(bytes: &'a [u8], published: &'a Published) -> impl Iterator<Item = Ended<'a>> {
    let stripe = Stripe::parse(bytes).ok();
    let mut rest =
        stripe.map_or(&[][..], |stripe| &bytes[STRIPE_HEADER_BYTES..][..stripe.head.events_bytes as usize]);
    let mut outcomes = published.outcomes.iter().zip(submitters::each(&published.submitters));
    core::iter::from_fn(move || {
        let (outcome, by) = outcomes.next()?;
        if let Some(summary) = Summary::of(&outcome) {
            let transaction;
            (transaction, rest) = Transaction::parse(rest, summary.count.into()).ok()?;
            outcomes.by_ref().take(summary.count.into()).for_each(drop);
            return Some(Ended { head: transaction.head(), bytes: transaction.bytes(), by, outcome });
        }
        let outer;
        (outer, rest) = Event::parse(rest).ok()?;
        let head = carried(&outer).unwrap_or(outer);
        Some(Ended { head, bytes: head.bytes(), by, outcome })
    })
}

/// Whoever guesses the key of a rerun must not remove the event with another one.
fn is_rerun(ended: &Ended<'_>, kept: &FailedEvent) -> bool {
    let parts = |event: Event<'_>| (event.domain(), event.version(), event.payload().to_vec());
    events_in(ended.bytes).map(parts).eq(events_in(&kept.bytes).map(parts))
}

/// The engine sends the events of timers, hooks and sweeps again by itself, and a query has no effect to lose (I10).
fn is_kept(ended: &Ended<'_>, versions: &LogicVersions, rules: &Rules) -> bool {
    let key = ended.head.key();
    let is_own = match ended.head.number() {
        Some(_) => SourceId::in_key(key).0.is_of_sweep(),
        None => rules.routing.is_timer_key(key),
    };
    let is_work = |event: Event<'_>| {
        let logic =
            versions.get(event.domain()).map(|version| LogicVersion { domain: event.domain(), version });
        let domain = logic.and_then(|logic| rules.domains.get(logic));
        let is_query = domain.and_then(|it| it.reach()).is_some_and(|it| it.scope(event.payload()).is_query);
        !event.is_head() && !is_query && !is_step(event.payload(), || domain)
    };
    !is_own && events_in(ended.bytes).any(is_work)
}

/// `before` is the failed event that it is a rerun of.
fn failed_event(
    ended: &Ended<'_>,
    before: Option<Arc<FailedEvent>>,
    published: &Published,
    rules: &Rules,
) -> FailedEvent {
    // The bytes have the key and the deadline, and an undo that moves the event to another slot keeps those.
    let first = hash_of_body(ended.bytes, rules.body_seed);
    let is_own = |id: &u64| rules.routing.shard_of_key(rules.routing.rerun_key(*id)) == rules.shard;
    let id = (0..=u64::MAX).map(|step| first.wrapping_add(step)).find(is_own).expect("each shard has keys");
    let member = Summary::of(&ended.outcome).and_then(|summary| summary.failed);
    match before.map(Arc::unwrap_or_clone) {
        Some(before) => FailedEvent {
            id,
            member,
            reruns: before.reruns.saturating_add(1),
            cause: String::new(),
            ..before
        },
        None => FailedEvent {
            id,
            position: Position { slot: published.slot, shard: published.shard, index: ended.outcome.index },
            time: published.time,
            by: ended.by.with_private_keys(false),
            member,
            reruns: 0,
            cause: String::new(),
            bytes: ended.bytes.into(),
        },
    }
}
