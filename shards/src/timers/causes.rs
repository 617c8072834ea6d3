//! Why the events of stuck timers fail. Only the leader that fires them knows, and it forgets that with the timer.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;

use assize_wire::failed::CAUSE_BYTES_MAX;
use assize_wire::outcome::Status;
use assize_wire::stripe::Stripe;

use super::{DueEvent, LISTED_MAX};
use crate::Published;
use crate::arbiter::Rules;

/// The events that were fired more than once, by their entities' records.
#[derive(Default)]
pub(crate) struct Causes(BTreeMap<u32, Repeated>);

struct Repeated {
    event: DueEvent,
    cause: Option<String>,
}

impl Causes {
    pub(super) fn watch(&mut self, record: u32, event: DueEvent) {
        if self.0.len() < LISTED_MAX || self.0.contains_key(&record) {
            let cause = self.0.remove(&record).and_then(|before| before.cause);
            self.0.insert(record, Repeated { event, cause });
        }
    }

    pub(super) fn forget(&mut self, record: u32) {
        self.0.remove(&record);
    }

    pub(super) fn of(&self, record: u32) -> Option<String> {
        self.0.get(&record)?.cause.clone()
    }

    /// A stripe of this shard is composed.
    #[inline]
    pub(crate) fn handle_stripe(&mut self, bytes: &[u8], published: &Published, rules: &Rules) {
        if !self.0.is_empty() && published.outcomes.iter().any(|it| rules.routing.is_timer_key(it.key)) {
            self.note(bytes, published, rules);
        }
    }

    #[cold]
    fn note(&mut self, bytes: &[u8], published: &Published, rules: &Rules) {
        let Ok(stripe) = Stripe::parse(bytes) else { return };
        for (event, outcome) in stripe.events().map_while(Result::ok).zip(published.outcomes.iter()) {
            if outcome.status == Status::Applied || !rules.routing.is_timer_key(outcome.key) {
                continue;
            }
            let is_it = |it: &&mut Repeated| {
                it.event.domain == event.domain() && it.event.payload.bytes == event.payload()
            };
            let Some(repeated) = self.0.values_mut().find(is_it) else { continue };
            let why = match outcome.status {
                Status::Fault => rules.guard.take_cause(published.slot, event.unique_key()),
                _ => {
                    rules.domains.explain(event.domain(), outcome.reason, outcome.response).map(String::from)
                }
            };
            let why = why.as_deref().unwrap_or("-");
            repeated.cause =
                Some(format!("{}: {}", outcome.status, &why[..why.floor_char_boundary(CAUSE_BYTES_MAX)]));
        }
    }
}
