//! What composing reads and changes beside the outcomes: the entries of the stripe's keys, and the shard's counters.
//!
//! Events are composed by index, so the entry of a key has its first outcome before a duplicate asks for it (W2).

use assize_wire::canary::{self, Canary};
use assize_wire::outcome::{Origin, Status};
use assize_wire::{ShardId, StreamTime};

use super::asks::Asks;
use super::rules::Rules;
use super::sheet::Sheet;
use super::stripe::{ChosenStripe, Script};
use crate::counters::Counters;
use crate::warden::{Entry, First, Seen, Warden};

/// The parts of a shard that composing needs.
pub(crate) struct Books<'a> {
    pub(crate) rules: &'a Rules,
    pub(crate) warden: &'a mut Warden,
    pub(crate) counters: &'a mut Counters,
}

/// Those books, opened for one stripe.
pub(super) struct StripeBooks<'a> {
    pub(super) rules: &'a Rules,
    pub(super) script: Script<'a>,
    pub(super) sheet: &'a Sheet,
    pub(super) counters: &'a mut Counters,
    keys: Keys<'a>,
    /// Whether the digest covers the first responses of duplicates (C2).
    pub(super) checks_responses: bool,
}

/// Where the entries of a stripe's keys lie.
enum Keys<'a> {
    Own(&'a mut Warden),
    Asked(&'a mut Asks),
}

impl<'a> Books<'a> {
    pub(super) fn open(
        self,
        stripe: &'a ChosenStripe,
        sheet: &'a Sheet,
        asks: Option<&'a mut Asks>,
    ) -> StripeBooks<'a> {
        StripeBooks {
            rules: self.rules,
            script: stripe.script(&sheet.steps, &sheet.names),
            sheet,
            counters: self.counters,
            keys: asks.map_or(Keys::Own(self.warden), Keys::Asked),
            checks_responses: stripe.versions.engine().checks_responses(),
        }
    }
}

impl StripeBooks<'_> {
    /// Notes in the entry of a new key how its event has ended.
    #[inline(always)]
    pub(super) fn record_ending(&mut self, seen: Seen, status: Status, reason: u16, response: &[u8]) {
        let is_checked = self.checks_responses;
        match &mut self.keys {
            Keys::Own(warden) => warden.decide(seen, status, reason, response, is_checked),
            Keys::Asked(asks) => {
                let (question, _) = asks.question(seen);
                Entry::decide(question.entry.words_mut(), status, reason, response, is_checked);
            }
        }
    }

    /// Asks for the entry of a key whose ending is recorded some events after that of this one.
    #[inline(always)]
    pub(super) fn prefetch_behind(&self, seen: Seen) {
        if let Keys::Own(warden) = &self.keys {
            warden.prefetch_behind(seen);
        }
    }

    /// What a duplicate with this deadline is answered with, and on which shard its first submission lies.
    pub(super) fn first_submission(&mut self, seen: Seen, deadline: StreamTime) -> (First, Origin) {
        let own = self.rules.shard;
        let (entry, owner): (Entry, ShardId) = match &mut self.keys {
            Keys::Own(warden) => (warden.entry(seen.0), own),
            Keys::Asked(asks) => {
                let (question, slice) = asks.question(seen);
                (question.entry, slice)
            }
        };
        let first_shard =
            if canary::armed(Canary::FirstShardForgotten) { own } else { entry.mark().unwrap_or(owner) };
        (entry.first(), Origin::new(own, first_shard, entry.had_another(deadline)))
    }
}
