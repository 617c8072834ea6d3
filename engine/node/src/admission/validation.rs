//! Whether an event or a transaction may get a place, and which homes it touches (X6, O9).

use alloc::vec::Vec;

use assize_domain::reach::{Excess, Reach as Reaching, ReachReason, Scope};
use assize_domain::{
    Domain, DomainId, DomainRegistry, EngineReason, Entities, Homes, TransactionReason, is_internal,
};
use assize_shards::{DomainCall, PanicGuard, Purpose};
use assize_wire::event::Event;
use assize_wire::failed::Order;
use assize_wire::large::LARGE_RESPONSE_BYTES_MAX;
use assize_wire::limits::EVENT_ENTITIES_MAX;
use assize_wire::outcome::Status;
use assize_wire::routing::Routing;
use assize_wire::source::{Command, SWEEP_CARRIER_VERSION, SourceId, carried};
use assize_wire::stripe::STRIPE_HEADER_BYTES;
use assize_wire::submitters::RUN_BYTES_MAX;
use assize_wire::transaction::Transaction;
use assize_wire::version::ENGINE;
use assize_wire::{LogicVersion, LogicVersions, ShardId};

use super::submit::{Piece, Turned};
use super::transaction_size::{Reached, TransactionSize};
use super::{Batch, Usher};
use crate::limits::{SCAN_WIDTH, UsherLimits, width_of};
use crate::messages::{Reach, Widest};

/// The parts of an Usher that look at events.
pub(super) struct Validator<'a> {
    pub(super) domains: &'a DomainRegistry,
    pub(super) logic: &'a LogicVersions,
    pub(super) guard: &'a dyn PanicGuard,
    pub(super) limits: &'a UsherLimits,
    pub(super) routing: Routing,
    pub(super) entities: &'a mut Entities,
    /// The most entities that an event has named.
    pub(super) widest: Widest,
    /// The domain of the event before.
    pub(super) last: Option<(DomainId, &'a dyn Domain)>,
    pub(super) homes: Homes<'a>,
    /// Whether the version in force of that domain reaches, or a later one does.
    may_reach: bool,
    /// Whether the program has a later version of it.
    has_later_version: bool,
    needs: Needs,
    /// The events of the domain that the sender may not send.
    internal: &'a [u8],
    sender: Sender,
    /// Of the last event, if it reaches.
    reached: Option<Reached>,
}

/// Where the events come from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sender {
    /// This replica's timers, or its publisher.
    Core,
    /// A connection that may do everything. A sweeper has such a one.
    Trusted,
    /// An identity of the access list.
    Listed,
}

/// What the caller takes from the list of an event's entities.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Needs {
    /// A single event needs only their homes (A31).
    Homes,
    /// A transaction also counts them (A26).
    Outline,
    /// A query reads them.
    Names,
}

impl<'a> Validator<'a> {
    /// Also gives the Usher's batches, which the caller fills meanwhile.
    pub(super) fn of(usher: &'a mut Usher) -> (Validator<'a>, &'a mut [Batch]) {
        let Usher { domains, logic, guard, limits, routing, entities, batches, .. } = usher;
        let (guard, routing, homes) = (&**guard, *routing, Homes::NONE);
        (
            Validator {
                domains,
                logic,
                guard,
                limits,
                routing,
                entities,
                last: None,
                widest: Widest::default(),
                homes,
                may_reach: false,
                has_later_version: false,
                needs: Needs::Homes,
                internal: &[],
                sender: Sender::Listed,
                reached: None,
            },
            batches,
        )
    }

    /// The events that follow are those of this piece.
    pub(super) fn note_sender(&mut self, piece: &Piece<'_>) {
        self.sender = match piece.by.as_caller().get() {
            _ if piece.is_own => Sender::Core,
            None => Sender::Trusted,
            Some(_) => Sender::Listed,
        };
    }

    /// Whether the event is one that its domain can read; adds what it needs to `reach`. It may leave out the homes
    /// that are `known`.
    #[inline(always)]
    pub(super) fn event(&mut self, event: &Event<'_>, known: u64, reach: &mut Reach) -> Result<(), u16> {
        if event.domain() == ENGINE && event.number().is_some() {
            return self.command(event, known).map(|needed| *reach = needed);
        }
        if event.domain() == ENGINE && self.is_order(event) {
            return Ok(());
        }
        self.of_domain(event, known, reach)?;
        if is_internal(self.internal, event.payload()) {
            Err(EngineReason::Internal.number())
        } else {
            Ok(())
        }
    }

    /// The same for any event of a domain, whoever may send it.
    #[inline(always)]
    fn of_domain(&mut self, event: &Event<'_>, known: u64, reach: &mut Reach) -> Result<(), u16> {
        let domain = event.domain();
        let Validator {
            domains,
            logic,
            guard,
            limits,
            routing,
            entities,
            last,
            widest,
            homes,
            may_reach,
            ..
        } = self;
        if last.is_none_or(|(last, _)| last != domain) {
            let found = logic.get(domain).and_then(|version| domains.get(LogicVersion { domain, version }));
            *last = found
                .filter(|_| self.sender == Sender::Core || !domains.is_catalog(domain))
                .map(|found| (domain, found));
            self.internal =
                found.filter(|_| self.sender != Sender::Core).map_or(&[], Domain::internal_events);
            let newest = domains.newest_of(domain);
            *may_reach = newest.is_some_and(|newest| newest.reach().is_some());
            self.has_later_version = newest.map(Domain::version) > logic.get(domain);
            *homes = domains.homes(LogicVersion { domain, version: logic.get(domain).unwrap_or(0) });
        }
        let (_, domain) = last.ok_or(EngineReason::UnknownDomain as u16)?;
        entities.clear();
        let mut named = Ok(());
        let call = DomainCall::outside_log(Purpose::Entities, event.domain(), event.payload());
        let in_force = if *may_reach { domain.reach().filter(|_| self.needs != Needs::Names) } else { None };
        let mut name = || {
            let ids_max = limits.event_entities_max.min(EVENT_ENTITIES_MAX);
            let for_homes = in_force.filter(|_| self.needs == Needs::Homes);
            if let Some(stand_in) =
                for_homes.and_then(|reach| reach.stand_in_for_all(event.payload(), ids_max))
            {
                entities.push(stand_in);
            } else if !in_force.is_some_and(|reach| reach.outline(event.payload(), entities, &mut |_, _| {}))
            {
                entities.clear();
                named = domain.entities(event, entities);
            }
        };
        if !guard.call(&call, &mut name) {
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
        widest.entities = entities.as_slice().len().max(widest.entities);
        if *may_reach {
            return self.reaching(event, domain, reach);
        }
        // The mask is a superset: once it names every home there is nothing to add (X6).
        if known != u64::MAX >> (64 - u32::from(routing.shards)) || homes.are_partitioned() {
            entities.as_slice().iter().for_each(|entity| reach.homes |= 1 << homes.of(routing, *entity).0);
            reach.is_cross = reach.homes & reach.homes.wrapping_sub(1) != 0;
        } else {
            // Hashes mostly part two entities. A wrong guess only costs time.
            reach.is_cross = entities.as_slice().len() > 1 && routing.shards > 1;
        }
        Ok(())
    }

    /// The homes of such an event, and the room for its outcome (A1, A9).
    #[inline(never)]
    fn reaching(&mut self, event: &Event<'_>, in_force: &dyn Domain, reach: &mut Reach) -> Result<(), u16> {
        let own = in_force.reach();
        if own.is_some() && !self.logic.engine().has_reach() {
            return Err(ReachReason::NeedsUpgrade.number());
        }
        if self.routing.shards == 1 {
            reach.homes = 1;
        } else {
            for entity in self.entities.as_slice() {
                reach.homes |= 1 << self.homes.of(&self.routing, *entity).0;
            }
        }
        if let Some(own) = own {
            let changed_bytes = self.allow_for(own, event, reach).changed_bytes;
            // Only a transaction adds these up.
            if self.needs == Needs::Outline {
                self.reached =
                    Some(Reached { response_bytes: Self::response_bytes(own, event), changed_bytes });
            }
        }
        // A later version may be in force by the time that it runs.
        if self.has_later_version {
            let is_later = |it: &&dyn Domain| it.id() == in_force.id() && it.version() > in_force.version();
            for later in self.domains.iter().filter(is_later).filter_map(Domain::reach) {
                self.allow_for(later, event, reach);
            }
        }
        reach.is_cross = reach.homes.count_ones() > 1;
        reach.holds_homes = reach.is_cross && own.is_some() && self.homes.are_partitioned();
        Ok(())
    }

    /// Adds the room and the homes that an event needs under one version of its domain.
    #[inline(always)]
    fn allow_for(&mut self, version: &dyn Reaching, event: &Event<'_>, reach: &mut Reach) -> Scope {
        let scope = version.scope(event.payload());
        let is_scan = version.is_scan(event.payload());
        let width = if is_scan { SCAN_WIDTH } else { width_of(version, scope.changed_bytes) };
        self.widest.width = self.widest.width.max(width);
        self.widest.has_scan |= is_scan;
        if self.routing.shards > 1 && scope.is_everywhere(&self.homes, self.entities.as_slice()) {
            reach.homes = u64::MAX >> (64 - self.routing.shards);
        }
        scope
    }

    /// The most that an event returns.
    fn response_bytes(own: &dyn Reaching, event: &Event<'_>) -> usize {
        if own.is_scan(event.payload()) {
            LARGE_RESPONSE_BYTES_MAX
        } else {
            own.response_bytes_of(event.payload())
        }
    }

    /// The one home of a query (A6).
    pub(super) fn query(&mut self, event: &Event<'_>) -> Result<ShardId, u16> {
        let mut reach = Reach::default();
        self.needs = Needs::Names;
        self.event(event, 0, &mut reach)?;
        let logic = self
            .last
            .filter(|(_, domain)| domain.reads(event.version()))
            .and_then(|(_, domain)| domain.reach());
        match reach.homes.count_ones() {
            _ if !logic.is_some_and(|logic| logic.scope(event.payload()).is_query) => {
                Err(ReachReason::NoQuery.number())
            }
            1 => Ok(ShardId(reach.homes.trailing_zeros() as u16)),
            _ => Err(ReachReason::SeveralHomes.number()),
        }
    }

    /// Whether it is an order about a failed event, stands alone, and fits a stripe.
    #[cold]
    fn is_order(&self, event: &Event<'_>) -> bool {
        let fits = STRIPE_HEADER_BYTES + event.bytes().len() + RUN_BYTES_MAX <= self.limits.stripe_bytes;
        self.logic.engine().keeps_failed_events()
            && self.needs == Needs::Homes
            && Order::of(event).is_some()
            && fits
    }

    /// The same for a source's command, or a carrier.
    #[inline(never)]
    fn command(&mut self, event: &Event<'_>, known: u64) -> Result<Reach, u16> {
        // Small stripes must hold it, too.
        let fits: bool = STRIPE_HEADER_BYTES
            + event.bytes().len()
            + 2 * RUN_BYTES_MAX * usize::from(carried(event).is_some())
            <= self.limits.stripe_bytes;
        let is_spoken = event.version() != SWEEP_CARRIER_VERSION
            || self.logic.engine().carries_sweeps() && SourceId::in_key(event.key()).0.is_of_sweep();
        let Some(inner) = carried(event).filter(|_| is_spoken) else {
            return Command::parse(event.payload())
                .filter(|_| fits)
                .map(|_| Reach::default())
                .ok_or(EngineReason::Unreadable as u16);
        };
        let mut reach = Reach { slices: 1 << self.routing.shard_of_key(inner.key()).0, ..Reach::default() };
        if event.version() == SWEEP_CARRIER_VERSION && self.sender == Sender::Trusted {
            self.of_domain(&inner, known, &mut reach)?;
        } else {
            self.event(&inner, known, &mut reach)?;
        }
        fits.then_some(reach).ok_or(EngineReason::BadEntities as u16)
    }

    /// The same for a transaction. If it is invalid, `turned` gets its head, which has this index in the request, and
    /// all its members.
    #[inline(never)]
    pub(super) fn transaction(
        &mut self,
        transaction: &Transaction<'_>,
        index: u32,
        (known, reach): (u64, &mut Reach),
        turned: &mut Vec<Turned>,
    ) -> bool {
        self.needs = Needs::Outline;
        let checked = self.members(transaction, known, reach);
        self.needs = Needs::Homes;
        let Err(Invalid { reason, failed, excess }) = checked else { return true };
        turned.push(Turned { index, status: Status::Invalid, reason, excess });
        turned.extend((0..u32::from(transaction.count())).map(|member| Turned {
            index: index + 1 + member,
            status: Status::Invalid,
            reason: match failed {
                Some(failed) if failed != member => TransactionReason::AnotherFailed.number(),
                _ => reason,
            },
            excess,
        }));
        false
    }

    fn members(
        &mut self,
        transaction: &Transaction<'_>,
        known: u64,
        reach: &mut Reach,
    ) -> Result<(), Invalid> {
        let too_large = |excess: Excess| Invalid {
            reason: TransactionReason::TooLarge.number(),
            failed: None,
            excess: Some(excess),
        };
        let mut size = TransactionSize::of(transaction);
        size.check(self.limits).map_err(too_large)?;
        for (member, event) in (0..).zip(transaction.members()) {
            self.reached = None;
            self.event(&event, known, reach).map_err(|reason| Invalid {
                reason,
                failed: Some(member),
                excess: None,
            })?;
            size.add(self.entities.as_slice().len(), self.reached);
        }
        reach.is_cross |= size.uses() > 1 && self.routing.shards > 1 && !self.homes.are_partitioned();
        size.check(self.limits).map_err(too_large)
    }
}

/// Why a transaction gets no place.
struct Invalid {
    reason: u16,
    /// The member that it is about.
    failed: Option<u32>,
    excess: Option<Excess>,
}
