//! Whether a transaction lies within its limits, and which one it passes if not (O9, A9, A15).
//!
//! Only agreed limits refuse, or a new leader could call a transaction invalid that was applied. For the same reason a
//! later version of the engine takes every transaction that an earlier one takes.

use assize_domain::reach::{Excess, Limit};
use assize_wire::limits::{
    RESPONSE_BYTES_MAX, TRANSACTION_BYTES_MAX, TRANSACTION_EVENTS_MAX, TRANSACTION_USES_MAX,
};
use assize_wire::transaction::Transaction;

use crate::limits::{OUTCOME_BYTES_MAX, TRANSACTION_OUTCOME_BYTES_MAX, UsherLimits};

/// The most that an event which reaches may return and change.
#[derive(Clone, Copy)]
pub(super) struct Reached {
    pub(super) response_bytes: usize,
    pub(super) changed_bytes: usize,
}

/// A transaction, as far as its members were added.
#[derive(Default)]
pub(super) struct TransactionSize {
    events: usize,
    bytes: usize,
    /// The entities that its members name, and of those the ones that members name which do not reach.
    uses: usize,
    plain_uses: usize,
    /// What the members that reach may return beyond the usual response, and what they may change.
    response_bytes: usize,
    changed_bytes: usize,
}

impl TransactionSize {
    pub(super) fn of(transaction: &Transaction<'_>) -> TransactionSize {
        let events = transaction.count().into();
        TransactionSize { events, bytes: transaction.bytes().len(), ..TransactionSize::default() }
    }

    /// The next member names so many entities.
    pub(super) fn add(&mut self, uses: usize, reached: Option<Reached>) {
        self.uses += uses;
        match reached {
            None => self.plain_uses += uses,
            Some(reached) => {
                self.response_bytes += reached.response_bytes.saturating_sub(RESPONSE_BYTES_MAX);
                self.changed_bytes += reached.changed_bytes;
            }
        }
    }

    pub(super) fn uses(&self) -> usize {
        self.uses
    }

    /// It takes at most half of the agreed stripe, and so do its outcomes: every replica's segments hold that.
    pub(super) fn check(&self, limits: &UsherLimits) -> Result<(), Excess> {
        let half = limits.agreed_stripe_bytes as usize / 2;
        let places = (limits.agreed_stripe_events as usize).min(half / OUTCOME_BYTES);
        // The head takes a place, and large responses take further ones.
        let events_max = places.saturating_sub(1 + self.response_bytes.div_ceil(OUTCOME_BYTES));
        let excess =
            Excess::over(Limit::TransactionEvents, events_max.min(TRANSACTION_EVENTS_MAX), self.events)
                .or(Excess::over(Limit::TransactionBytes, half.min(TRANSACTION_BYTES_MAX), self.bytes))
                .or(Excess::over(Limit::TransactionUses, TRANSACTION_USES_MAX, self.uses))
                .or(self.excess_of_outcomes());
        excess.map_or(Ok(()), Err)
    }

    fn excess_of_outcomes(&self) -> Option<Excess> {
        let reached_bytes = self.response_bytes + self.changed_bytes;
        let needed = (1 + self.events) * OUTCOME_BYTES + self.plain_uses * USE_BYTES + reached_bytes;
        Excess::over(Limit::TransactionRoom, ROOM_BYTES, needed)
    }
}

const OUTCOME_BYTES: usize = OUTCOME_BYTES_MAX as usize;

/// What one use of an entity may add to the outcomes of a transaction.
const USE_BYTES: usize = 256;

/// For the outcomes of a transaction, and its changes.
const ROOM_BYTES: usize = 2657 << 10;

const _: () = assert!(
    (1 + TRANSACTION_EVENTS_MAX) * OUTCOME_BYTES + (TRANSACTION_USES_MAX + 1) * USE_BYTES <= ROOM_BYTES,
    "the room holds every transaction of plain events"
);
const _: () = assert!(
    ROOM_BYTES + (1 + TRANSACTION_EVENTS_MAX) * 64 <= TRANSACTION_OUTCOME_BYTES_MAX as usize,
    "the outcome stream also has each event's first entity, its tag and its padding"
);
