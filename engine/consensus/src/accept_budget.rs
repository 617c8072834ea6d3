//! The accept budget: how many accept records the log surely still takes. A replica accepts no more than that. Whether
//! it lets others lead when its logs are full is decided in `election.rs` ([`Docket::stands_for_election`]).

use crate::docket::Docket;
use crate::effect::Effect;

impl Docket {
    /// The log surely takes `records` more accept records, beside those that were asked for before. What does not
    /// fit waits: a follower whose log is full accepts nothing until a checkpoint has made room, and a leader keeps
    /// room for what it forms. `to_come` says whether the log gets more room by itself: then the replica may lead with
    /// none.
    pub fn handle_accept_budget(&mut self, records: u64, to_come: bool) {
        assert!(!self.has_accepts_to_write(), "the budget is told while accepts wait: {:?}", self.effects);
        let waited = self.accept_budget == 0;
        (self.accept_budget, self.budget_to_come) = (records, to_come);
        if waited && records > 0 {
            self.drain_intake();
            self.advance();
        }
    }

    /// Whether effects that were not polled yet ask for accept records.
    #[must_use]
    pub fn has_accepts_to_write(&self) -> bool {
        self.effects.iter().any(is_accept)
    }

    /// The accept records that the log must still take until the next budget is told: those asked for in effects that
    /// were not polled yet, and those that may be asked for. None before the first budget.
    #[must_use]
    pub fn accepts_to_take(&self) -> Option<u64> {
        let asked_for = self.effects.iter().filter(|effect| is_accept(effect)).count();
        (self.accept_budget < u64::MAX).then(|| self.accept_budget + asked_for as u64)
    }

    /// Whether the logs lack room for stripes that are proposed.
    pub fn handle_short_of_room(&mut self, short: bool) {
        self.short_of_room = short;
    }

    /// Whether it could accept what it would propose, and anybody could count that.
    pub(crate) fn can_lead(&self) -> bool {
        (self.accept_budget > 0 || self.budget_to_come) && self.has_vote() && self.has_log_through_list()
    }
}

fn is_accept(effect: &Effect) -> bool {
    matches!(effect, Effect::WriteAccept(_))
}
