//! A shard as the *home* of its entities: it gives each stripe its *turn*, and serves reads and queries between
//! two slots.
//!
//! Each stripe whose mask has this home sends one *demand*: a claim or a parcel. Turns begin in (slot, shard) order,
//! whenever the demands come (X1). What a turn then does depends on its demand:
//!
//! | demand | its turn | it ends |
//! |---|---|---|
//! | an empty claim | does nothing | at once |
//! | a claim | gets a row for each entity, and grants them as they come free | with the last return |
//! | a parcel | gets a row for each entity, and runs once it has them all | when it has run |
//! | a parcel that reaches | is held: it runs after all earlier turns, and no later one begins | with its final round |
//!
//! Invariants:
//! * the demands of each shard wait in the order of their slots, and the visits in the order of their turns;
//! * a visit waits for all earlier turns exactly if it is that of the held turn (A2).

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use assize_wire::canary::{self, Canary};
use assize_wire::{LogicVersions, ShardId, Slot, StreamTime};

use super::reads::Reads;
use super::window::Window;
use crate::Name;
use crate::arbiter::{
    AskedQuery, BetweenSlots, HeldTurn, Hosting, Needs, Parcel, Queries, Records, Rules, Scratch, Share,
    Visit, WaitsFor,
};
use crate::counters::Counters;
use crate::exchange::{Claim, Columns, Exchange, Outbox, Rows};
use crate::lsm::memtable::Entities;
use crate::registrar::{ReadAnswer, ReadRequest, TurnId, Turns};
use crate::work::Work;

/// The turns, reads and queries of one home.
pub(super) struct Home {
    shard: ShardId,
    /// By shard, the demands that have come before their turns.
    demands: Vec<VecDeque<Demand>>,
    gate: Gate,
    /// The turns that have rows.
    turns: Turns,
    /// The parcels whose turns have begun.
    visits: Vec<Visit>,
    held: HeldTurn,
    /// The slot of the last turn: what a read or a query shows.
    last_turn: Slot,
    /// That slot has a further turn here. A read would name it, and show only a part of it (C9).
    is_in_slot: bool,
    reads: Reads,
    queries: Queries,
}

/// What a stripe wants of this home.
#[derive(Clone)]
pub(super) enum Demand {
    Claim(Claim),
    Parcel(Box<Parcel>),
}

/// Whether the next turn may begin.
enum Gate {
    Free,
    /// The last turn does not have all its rows yet.
    Opening(Opening),
    /// This stripe holds its turn.
    Held {
        slot: Slot,
        claimant: ShardId,
    },
}

/// A turn that has the rows of some of its names.
struct Opening {
    turn: TurnId,
    claimant: ShardId,
    demand: Demand,
    /// So many names have their rows.
    joined: usize,
    /// Its rows below this one are known to be in memory.
    loaded: usize,
}

/// The other parts of the shard that a visit runs with.
pub(super) struct ShardParts<'a> {
    pub(super) rules: &'a Rules,
    pub(super) window: &'a mut Window,
    pub(super) entities: &'a mut Entities,
    pub(super) scratch: &'a mut Scratch,
    pub(super) outbox: &'a mut Outbox,
    pub(super) counters: &'a mut Counters,
}

impl Home {
    /// That of a shard among so many, after this slot.
    pub(super) fn new(shard: ShardId, shards: u16, executed: Slot) -> Home {
        Home {
            shard,
            demands: vec![VecDeque::new(); shards.into()],
            gate: Gate::Free,
            turns: Turns::default(),
            visits: Vec::new(),
            held: HeldTurn::default(),
            last_turn: executed,
            is_in_slot: false,
            reads: Reads::default(),
            queries: Queries::default(),
        }
    }

    /// What can be done for a turn now.
    pub(super) fn due(&self, entities: &Entities) -> Option<Work> {
        if self.ready_visit(entities).is_some() {
            return Some(Work::Run);
        }
        let waits_in_vain = canary::armed(Canary::WaitsForRoomInVain) && entities.is_full();
        matches!(&self.gate, Gate::Opening(opening) if !opening.is_joined() && !waits_in_vain)
            .then_some(Work::Turn)
    }

    pub(super) fn has_held_turn(&self) -> bool {
        matches!(self.gate, Gate::Held { .. })
    }

    /// Whether a turn may wait for what the disk reads (E15).
    pub(super) fn waits_for_disk(&self, entities: &Entities) -> bool {
        matches!(self.gate, Gate::Opening(_)) || self.held.waits_for_disk(entities)
    }

    /// Whether no turn and no read has a row.
    pub(super) fn has_lent_nothing(&self) -> bool {
        self.turns.under_way() == 0
    }

    /// Panics when a promise at the head of this file, or of a part of the home, is broken.
    pub(super) fn check_invariants(&self, entities: &Entities) {
        for (shard, demands) in self.demands.iter().enumerate() {
            let is_in_order = demands.iter().map(Demand::slot).is_sorted_by(|slot, next| slot < next);
            assert!(is_in_order, "X1: the demands of shard {shard} are out of order");
        }
        let turns = self.visits.iter().map(|visit| (visit.slot(), visit.claimant));
        assert!(turns.is_sorted_by(|turn, next| turn < next), "X1: the visits are out of order");
        let mut has_held_visit = false;
        for visit in &self.visits {
            let is_held = visit.waits_for == WaitsFor::EarlierTurns;
            assert_eq!(
                is_held,
                self.is_held_by(visit.slot(), visit.claimant),
                "A2: whether {:?} is held",
                visit.parcel
            );
            visit.check_invariants(self.shard, &self.held);
            has_held_visit |= is_held;
        }
        if !has_held_visit {
            self.held.check_invariants(None);
        }
        self.queries.check_invariants();
        self.turns.check_invariants(entities);
    }

    fn is_held_by(&self, by_slot: Slot, by_claimant: ShardId) -> bool {
        matches!(self.gate, Gate::Held { slot, claimant } if slot == by_slot && claimant == by_claimant)
    }
}

/// Turns begin.
impl Home {
    /// A demand waits until its turn comes. The next round of the held turn has that turn already.
    pub(super) fn take_demand(
        &mut self,
        from: ShardId,
        demand: Demand,
        window: &mut Window,
        outbox: &mut Outbox,
    ) {
        let slot = demand.slot();
        let waiting = match demand {
            Demand::Parcel(parcel) if self.is_held_by(slot, from) => {
                return self.begin_held_visit(from, parcel);
            }
            _ if canary::armed(Canary::GrantOutOfOrder)
                && slot <= window.chosen()
                && matches!(self.gate, Gate::Free) =>
            {
                self.begin_turn(from, demand, window, outbox);
                Demand::Claim(outbox.empty_claim(slot))
            }
            _ => demand,
        };
        self.demands[usize::from(from.0)].push_back(waiting);
    }

    /// Whether every earlier turn lets the next one begin, and no query goes first. `is_slot_over`: the slot has no
    /// further turn, so a checkpoint may begin in its place.
    pub(super) fn lets_turn_begin(&self, is_slot_over: bool, entities: &Entities) -> bool {
        let is_free = match self.gate {
            Gate::Free => true,
            Gate::Opening(_) => false,
            Gate::Held { .. } => is_slot_over && canary::armed(Canary::CheckpointInHeldTurn),
        };
        let query_goes_first =
            !self.is_in_slot && self.queries.has_allowance() && self.queries.is_ready(entities);
        is_free && !query_goes_first
    }

    /// Begins the turn of this stripe. False if its demand has not come.
    pub(super) fn begin_turn_of(
        &mut self,
        slot: Slot,
        claimant: ShardId,
        window: &mut Window,
        outbox: &mut Outbox,
    ) -> bool {
        let Some(demand) = self.demands[usize::from(claimant.0)].pop_front() else { return false };
        assert!(
            demand.slot() == slot,
            "shard {claimant} claims for slot {}; slot {slot} is its next",
            demand.slot()
        );
        self.last_turn = slot;
        let work = window.work_of(slot);
        let mut later = work.ordered.manifest.stripes[work.next_stripe + 1..].iter();
        self.is_in_slot = later.any(|stripe| stripe.home_mask >> self.shard.0 & 1 == 1)
            && !canary::armed(Canary::ReadInMidSlot);
        self.queries.renew_allowance(work.events.end - work.events.start);
        self.begin_turn(claimant, demand, window, outbox);
        true
    }

    /// Reads and queries show this slot from now on, although no turn has begun.
    pub(super) fn pass_to(&mut self, slot: Slot) {
        self.last_turn = slot;
    }

    fn begin_turn(&mut self, claimant: ShardId, demand: Demand, window: &mut Window, outbox: &mut Outbox) {
        let slot = demand.slot();
        self.gate = match demand {
            Demand::Claim(claim) if claim.names().is_empty() => return outbox.buffers.give_claim(claim),
            Demand::Parcel(parcel) if parcel.needs != Needs::Rows => {
                self.begin_held_visit(claimant, parcel);
                Gate::Held { slot, claimant }
            }
            _ => Gate::Opening(Opening {
                turn: self.turns.begin(slot, claimant),
                claimant,
                demand,
                joined: 0,
                loaded: 0,
            }),
        };
        window.work_of(slot).unfinished += 1;
    }

    fn begin_held_visit(&mut self, claimant: ShardId, parcel: Box<Parcel>) {
        let is_only = self.visits.iter().all(|visit| visit.waits_for != WaitsFor::EarlierTurns);
        assert!(is_only, "A2: {parcel:?} comes while another parcel holds the turn");
        self.held.begin_parcel();
        self.visits.push(Visit::in_held_turn(claimant, parcel));
    }

    /// Finds the rows of about so many names of the turn that is being opened, and says how many they were.
    pub(super) fn join(&mut self, names: usize, entities: &mut Entities) -> usize {
        let Gate::Opening(opening) = &mut self.gate else { panic!("no turn is being opened") };
        let rest = &opening.demand.names()[opening.joined..];
        // A miss costs several times what a hit does.
        let count = rest.len().min(if entities.cache.is_on { names.div_ceil(4) } else { names });
        self.turns.join(opening.turn, &rest[..count], entities);
        opening.joined += count;
        count
    }

    /// Ends the opening of a turn, once it has all its rows and those are loaded (G10). A claim then gets its first
    /// grant, and a parcel becomes a visit.
    pub(super) fn end_opening(&mut self, entities: &Entities, outbox: &mut Outbox, counters: &mut Counters) {
        let Gate::Opening(opening) = &mut self.gate else { return };
        let is_resident = !entities.cache.is_on || canary::armed(Canary::LoadNotAwaited);
        if !opening.is_joined()
            || !is_resident && !self.turns.is_loaded(opening.turn, &mut opening.loaded, entities)
        {
            return;
        }
        let Gate::Opening(Opening { turn, claimant, demand, .. }) =
            core::mem::replace(&mut self.gate, Gate::Free)
        else {
            unreachable!("it was being opened")
        };
        match demand {
            Demand::Claim(claim) => {
                let rows = self.turns.opened(turn);
                if claimant != self.shard {
                    counters.entities_lent += u64::from(rows);
                }
                outbox.buffers.give_claim(claim);
            }
            Demand::Parcel(parcel) => {
                self.visits.push(Visit::on_rows(claimant, parcel, turn, self.turns.records(turn)))
            }
        }
    }
}

/// Turns of claims.
impl Home {
    /// The next grant, and whose it is.
    pub(super) fn poll_grant(
        &mut self,
        window: &Window,
        entities: &Entities,
        outbox: &mut Outbox,
    ) -> Option<(ShardId, Rows)> {
        let has_room = window.has_room_in(self.turns.granting()?, entities);
        Some(self.turns.grant(has_room, entities, &mut outbox.buffers))
    }

    /// A stripe has had its last use of some entities. Whoever is next has them.
    pub(super) fn take_return(
        &mut self,
        from: ShardId,
        returned: &Columns<'_>,
        window: &mut Window,
        entities: &mut Entities,
    ) {
        let (change, is_over) = self.turns.take_return(from, returned, entities);
        let work = window.work_of(returned.slot);
        work.entities_change += change;
        work.unfinished -= u32::from(is_over);
    }
}

/// Turns of parcels.
impl Home {
    pub(super) fn take_share(&mut self, share: Share) {
        self.held.take_share(share);
    }

    /// The oldest visit that waits for nothing.
    pub(super) fn ready_visit(&self, entities: &Entities) -> Option<usize> {
        self.visits.iter().position(|visit| match visit.waits_for {
            WaitsFor::Rows(turn) => self.turns.has_all(turn),
            WaitsFor::EarlierTurns => self.has_lent_nothing() && !self.held.waits(entities),
        })
    }

    /// Runs a visit that is ready for about the work of so many plain events, and says how much it was. After its last
    /// event its pieces go back.
    pub(super) fn run_visit(&mut self, at: usize, work: usize, parts: ShardParts<'_>) -> usize {
        let ShardParts { rules, window, entities, scratch, outbox, counters } = parts;
        let visit = &mut self.visits[at];
        let slot = visit.slot();
        let has_room = window.has_room_in(slot, entities);
        let events_before = visit.events_run();
        let entities_before = entities.present();
        let loads_before = entities.cache.wanted.len();
        let records = Records { entities, has_room };
        let done = visit.run(work, Hosting { rules, records, scratch, held: &mut self.held, outbox });
        if visit.waits_for == WaitsFor::EarlierTurns {
            entities.cache.counts.held_work += done as u64;
        }
        counters.events_hosted += (visit.events_run() - events_before) as u64;
        // An event that creates an entity ends the load that a hint began for it, so fewer may be wanted now.
        let new_loads = entities.cache.wanted.len().saturating_sub(loads_before);
        entities.claim_loads(new_loads);
        window.work_of(slot).entities_change += entities.present() as i64 - entities_before as i64;
        if visit.has_run() {
            let visit = self.visits.remove(at);
            window.work_of(slot).unfinished -= u32::from(self.end_turn_of(&visit, entities));
            outbox.push(visit.claimant, Exchange::Pieces(visit.end(has_room)));
        }
        done
    }

    /// A visit has run, and its entities pass on. False if its stripe keeps the turn for another round.
    fn end_turn_of(&mut self, visit: &Visit, entities: &mut Entities) -> bool {
        match visit.waits_for {
            WaitsFor::Rows(turn) => self.turns.release(turn, entities),
            WaitsFor::EarlierTurns if visit.parcel.needs == (Needs::HeldTurn { is_final_round: false }) => {
                return false;
            }
            WaitsFor::EarlierTurns => self.gate = Gate::Free,
        }
        true
    }

    /// Commits a canary's fault: a visit runs under these versions, and not under those of its stripe.
    pub(super) fn replace_versions(&mut self, at: usize, versions: LogicVersions) {
        self.visits[at].parcel.replace_versions(versions);
    }
}

/// Reads and queries. `is_running_alone`: a stripe that takes no turn has run in part.
impl Home {
    pub(super) fn push_read(&mut self, read: ReadRequest) {
        self.reads.new.push_back(read);
    }

    pub(super) fn has_reads(&self) -> bool {
        !self.reads.is_empty()
    }

    /// Begins the loads of reads, and serves those that see no half of a slot (C8, C9).
    pub(super) fn serve_reads(&mut self, is_running_alone: bool, entities: &mut Entities) {
        let last_turn = self.is_between_slots(is_running_alone).then_some(self.last_turn);
        self.reads.serve(last_turn, &mut self.turns, entities);
    }

    pub(super) fn push_query(&mut self, read: &ReadRequest, query: AskedQuery, now: StreamTime) {
        self.queries.push(read, query, now);
    }

    pub(super) fn drop_queries(
        &mut self,
        is_dropped: impl Fn(u64) -> bool,
        entities: &mut Entities,
    ) -> Vec<u64> {
        self.queries.drop_where(is_dropped, entities)
    }

    /// How urgent a query is, if one can run. It uses the records themselves, so it waits until every turn has ended
    /// (A6). Beyond their allowance, queries come after all else.
    pub(super) fn query_due(&self, is_running_alone: bool, entities: &Entities) -> Option<Work> {
        if !self.queries.is_ready(entities)
            || !self.is_between_slots(is_running_alone)
            || !self.has_lent_nothing()
        {
            return None;
        }
        Some(if self.queries.has_allowance() { Work::Query } else { Work::LateQuery })
    }

    /// Runs the query that is due, and says how much work that was.
    pub(super) fn run_query(
        &mut self,
        rules: &Rules,
        versions: &LogicVersions,
        entities: &mut Entities,
    ) -> usize {
        self.queries.run(BetweenSlots { rules, versions, slot: self.last_turn }, entities)
    }

    /// The next read or query that is answered.
    pub(super) fn poll_answer(&mut self) -> Option<ReadAnswer> {
        self.turns.poll_answer().or_else(|| self.queries.poll_answer())
    }

    fn is_between_slots(&self, is_running_alone: bool) -> bool {
        matches!(self.gate, Gate::Free) && !self.is_in_slot && !is_running_alone
    }
}

impl Demand {
    fn slot(&self) -> Slot {
        match self {
            Demand::Claim(claim) => claim.slot(),
            Demand::Parcel(parcel) => parcel.slot(),
        }
    }

    fn names(&self) -> &[Name] {
        match self {
            Demand::Claim(claim) => claim.names(),
            Demand::Parcel(parcel) => parcel.names(),
        }
    }
}

impl Opening {
    /// Whether it has all its rows, and only waits for loads.
    fn is_joined(&self) -> bool {
        self.joined == self.demand.names().len()
    }
}
