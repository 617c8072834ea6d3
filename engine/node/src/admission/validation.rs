//! Whether an event or a transaction may get a place, and which homes it touches (X6, O9).

use alloc::vec::Vec;

use assize_domain::{Domain, DomainId, DomainRegistry, EngineReason, Entities, TransactionReason};
use assize_shards::PanicGuard;
use assize_wire::event::Event;
use assize_wire::limits::{TRANSACTION_BYTES_MAX, TRANSACTION_EVENTS_MAX, TRANSACTION_USES_MAX};
use assize_wire::outcome::Status;
use assize_wire::routing::Routing;
use assize_wire::source::Command;
use assize_wire::stripe::STRIPE_HEADER_BYTES;
use assize_wire::transaction::Transaction;
use assize_wire::version::ENGINE;
use assize_wire::{EngineVersion, LogicVersion, LogicVersions};

use super::submit::Turned;
use crate::limits::{OUTCOME_BYTES_MAX, UsherLimits};

/// The parts of an Usher that look at events.
pub(super) struct Validator<'a> {
    pub(super) domains: &'a DomainRegistry,
    pub(super) logic: &'a LogicVersions,
    pub(super) guard: &'a dyn PanicGuard,
    pub(super) limits: &'a UsherLimits,
    pub(super) routing: Routing,
    pub(super) entities: &'a mut Entities,
    /// The most entities that an event has named.
    pub(super) widest: usize,
    /// The domain of the event before.
    pub(super) last: Option<(DomainId, &'a dyn Domain)>,
}

impl Validator<'_> {
    /// Whether the event is one that its domain can read; adds the homes of its entities to `mask`.
    #[inline(always)]
    pub(super) fn event(&mut self, event: &Event<'_>, mask: &mut u64) -> Result<(), u16> {
        let Validator { domains, logic, guard, limits, routing, entities, last, widest } = self;
        let domain = event.domain();
        if domain == ENGINE && event.number().is_some() {
            // Small stripes must hold it, too.
            let fits = STRIPE_HEADER_BYTES + event.bytes().len() <= limits.stripe_bytes;
            return Command::parse(event.payload())
                .filter(|_| fits)
                .map(drop)
                .ok_or(EngineReason::Unreadable as u16);
        }
        if last.is_none_or(|(last, _)| last != domain) {
            let found = logic.get(domain).and_then(|version| domains.get(LogicVersion { domain, version }));
            *last = found.map(|found| (domain, found));
        }
        let (_, domain) = last.ok_or(EngineReason::UnknownDomain as u16)?;
        entities.clear();
        let mut named = Ok(());
        if !guard.run(&mut || named = domain.entities(event, entities)) {
            // D4: it is the log that makes a domain's panic the outcome `fault`, and records it.
            entities.clear();
            return Ok(());
        }
        named.map_err(|invalid| invalid.reason)?;
        // Here the list ends at 16. So a cluster that agreed on that many takes what a wide domain allows (D6).
        let too_large = event.payload().len() > limits.event_payload_bytes_max
            || entities.as_slice().len() > limits.event_entities_max;
        if too_large || !entities.is_valid_for(domain) {
            return Err(EngineReason::BadEntities as u16);
        }
        *widest = entities.as_slice().len().max(*widest);
        // The mask is a superset: once it names every home there is nothing to add (X6).
        if *mask != u64::MAX >> (64 - u32::from(routing.shards)) {
            for entity in entities.as_slice() {
                *mask |= 1 << routing.home_of(event.domain(), *entity).0;
            }
        }
        Ok(())
    }

    /// The same for a transaction. If it is invalid, `turned` gets its head, which has this index in the request, and
    /// all its members.
    #[inline(never)]
    pub(super) fn transaction(
        &mut self,
        transaction: &Transaction<'_>,
        index: u32,
        mask: &mut u64,
        turned: &mut Vec<Turned>,
    ) -> bool {
        let Err((reason, failed)) = self.members(transaction, mask) else { return true };
        turned.push(Turned { index, status: Status::Invalid, reason });
        turned.extend((0..u32::from(transaction.count())).map(|member| Turned {
            index: index + 1 + member,
            status: Status::Invalid,
            reason: match failed {
                Some(failed) if failed != member => TransactionReason::AnotherFailed.number(),
                _ => reason,
            },
        }));
        false
    }

    /// The error is a reason, and the member that it is about.
    fn members(&mut self, transaction: &Transaction<'_>, mask: &mut u64) -> Result<(), (u16, Option<u32>)> {
        const TOO_LARGE: (u16, Option<u32>) = (TransactionReason::TooLarge.number(), None);
        if self.logic.engine() < EngineVersion::V7 {
            return Err((TransactionReason::NotYet.number(), None));
        }
        if !fits(self.limits, transaction) {
            return Err(TOO_LARGE);
        }
        let mut uses: usize = 0;
        for (member, event) in (0..).zip(transaction.members()) {
            self.event(&event, mask).map_err(|reason| (reason, Some(member)))?;
            uses += self.entities.as_slice().len();
        }
        if uses > TRANSACTION_USES_MAX { Err(TOO_LARGE) } else { Ok(()) }
    }
}

/// Only agreed limits refuse, or a new leader could call a transaction invalid that was applied. It takes at most half
/// of the agreed stripe, and so do its outcomes: every replica's segments hold that.
fn fits(limits: &UsherLimits, transaction: &Transaction<'_>) -> bool {
    let (half, events) = (limits.agreed_stripe_bytes / 2, u64::from(transaction.count()) + 1);
    usize::from(transaction.count()) <= TRANSACTION_EVENTS_MAX
        && events <= u64::from(limits.agreed_stripe_events).min(half / OUTCOME_BYTES_MAX)
        && transaction.bytes().len() as u64 <= half.min(TRANSACTION_BYTES_MAX as u64)
}
