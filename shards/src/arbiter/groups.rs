//! When the events of a stripe run that has borrowed its entities (X10, X11).
//!
//! A stripe runs whole, by index, once no row is late. While it waits for that, a core that has nothing else to do
//! divides it into the Partitioner's groups. Then groups run in waves as they get their own rows, and a row goes back
//! after its last use. But if one waiting group has most of the events, later stripes wait for that group. It then runs
//! with all that still waits, without any bookkeeping.

use alloc::vec::Vec;

use assize_wire::ShardId;
use assize_wire::canary::{self, Canary};

use super::evaluate::{Bench, Piece};
use super::loans::Loans;
use super::plan::{Decision, Step};
use super::{Arbiter, Composer, Plan, Rules, Sheet, Way};
use crate::exchange::Columns;
use crate::partitioner::Partitioner;
use crate::prefetch::{prefetch, prefetch_stream};
use crate::shard::Work;
use crate::sources::Sources;

/// How far one stripe has run.
#[derive(Default)]
pub(crate) struct Groups {
    stage: Stage,
    partitioner: Partitioner,
    /// By row.
    members: Vec<Member>,
    /// By event, the next one of its group.
    next: Vec<u32>,
    /// By use, whether it is the last one of its row.
    is_last: Vec<bool>,
    /// Events whose groups have all their rows, the next one last.
    ready: Vec<u32>,
    /// Events that wait for all rows, likewise.
    rest: Vec<u32>,
    /// Events of groups that are not ready.
    waiting: u32,
    /// Some of the ready events have run, and others have not.
    is_in_wave: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Waiting,
    /// So many events are united.
    Uniting(usize),
    /// So many have run, by index.
    Whole(usize),
    /// Each group runs by itself.
    Divided,
    /// The groups that were ready at once run by themselves, and the others together.
    DividedOnce,
    /// Everything has run; by index or not.
    Run { in_order: bool },
}

#[derive(Clone, Copy)]
struct Member {
    /// Of a root: the first event of its group, and how many it has.
    first: u32,
    events: u16,
    is_used: bool,
}

impl Groups {
    pub(super) fn clear(&mut self) {
        self.stage = Stage::Waiting;
    }

    /// Whether enough events are ready to be worth a step and its messages. Each group by itself would cause returns
    /// of a row or two, and those grants of as few: all cores would do little else. A wave runs to its end.
    fn is_wave_due(&self) -> bool {
        !self.ready.is_empty() && (self.is_in_wave || 3 * self.ready.len() > self.waiting as usize)
    }

    fn arrive(&mut self, row: u32) {
        let Some(root) = self.partitioner.arrive(row).filter(|_| self.stage == Stage::Divided) else {
            return;
        };
        let (from, first) = (self.ready.len(), self.members[root as usize].first);
        let following = |event: &u32| Some(self.next[*event as usize]).filter(|next| *next != NONE);
        self.ready.extend(core::iter::successors(Some(first), following));
        self.waiting -= (self.ready.len() - from) as u32;
        if !canary::armed(Canary::SkipUseOrder) {
            self.ready[from..].reverse();
        }
    }
}

impl Sheet {
    /// Rows have come from a home.
    pub(crate) fn take_grant(&mut self, from: ShardId, grant: &Columns<'_>) {
        let Sheet { loans, places, groups, names, .. } = self;
        places.resize(names.len(), 0);
        match groups.stage {
            Stage::Uniting(_) | Stage::Divided => {
                loans.take_grant(from, grant, places, |row| groups.arrive(row))
            }
            _ => loans.take_grant(from, grant, places, |_| {}),
        }
    }

    /// What can be done for an examined stripe until all has run.
    pub(crate) fn due(&self) -> Option<Work> {
        let (groups, has_all) = (&self.groups, self.loans.late() == 0);
        match groups.stage {
            _ if self.way != Way::Borrows || !self.loans.has_all_rows() => None,
            _ if self.asks.is_serial && !has_all => None,
            Stage::Waiting | Stage::Uniting(_) if !has_all => (!self.is_dense()).then_some(Work::Divide),
            Stage::Run { .. } => None,
            _ => (has_all || groups.is_wave_due()).then_some(Work::Run),
        }
    }

    /// Whether its events link its rows so often that one group surely has most of them.
    fn is_dense(&self) -> bool {
        self.names.len().saturating_sub(self.steps.len()) * 5 >= self.loans.here().len() * 4
    }

    /// Whether all its events have run and, if so, whether each left its piece behind that of the one before.
    pub(crate) fn has_run(&self) -> Option<bool> {
        let Stage::Run { in_order } = self.groups.stage else {
            return matches!(self.way, Way::Ships(0) | Way::Holds(0, true)).then_some(false);
        };
        Some(in_order)
    }

    /// So many events have run, by index.
    fn note_run(&mut self, through: usize) {
        self.groups.stage = Stage::Whole(through);
        if through == self.steps.len() {
            self.loans.give_all_back();
            self.groups.stage = Stage::Run { in_order: self.steps.iter().all(Step::runs) };
        }
    }

    /// One step of dividing: unites so many events, or sorts all into their groups. Says how many it looked at.
    pub(crate) fn divide(&mut self, events: usize) -> usize {
        let Sheet { steps, places, loans, groups, .. } = self;
        let from = match groups.stage {
            Stage::Uniting(united) if united == steps.len() => return self.sort(),
            Stage::Uniting(united) => united,
            _ => {
                groups.partitioner.clear();
                loans.here().for_each(|is_here| groups.partitioner.add(is_here));
                0
            }
        };
        let through = steps.len().min(from + events);
        steps[from..through].iter().for_each(|step| groups.partitioner.unite(&places[step.uses()]));
        groups.stage = Stage::Uniting(through);
        through - from
    }

    /// In one step, so that no group becomes ready in the middle of it.
    fn sort(&mut self) -> usize {
        let Sheet { steps, places, loans, groups, .. } = self;
        let Groups { partitioner, members, next, is_last, ready, rest, .. } = groups;
        members.clear();
        members.resize(loans.here().len(), Member { first: NONE, events: 0, is_used: false });
        next.resize(steps.len(), NONE);
        is_last.resize(places.len(), false);
        let mut largest = 0;
        for (event, step) in steps.iter().enumerate().rev().filter(|(_, step)| step.entities > 0) {
            for at in step.uses() {
                is_last[at] = !core::mem::replace(&mut members[places[at] as usize].is_used, true);
            }
            let root = partitioner.root(places[step.entities_from as usize]);
            if !partitioner.is_held(root) {
                ready.push(event as u32);
                continue;
            }
            let group = &mut members[root as usize];
            next[event] = core::mem::replace(&mut group.first, event as u32);
            group.events += 1;
            largest = largest.max(group.events);
            rest.push(event as u32);
        }
        if canary::armed(Canary::SkipUseOrder) {
            ready.reverse();
            rest.reverse();
        }
        if canary::armed(Canary::ReturnTooEarly) {
            is_last.fill(true);
        }
        groups.waiting = rest.len() as u32;
        groups.stage =
            if 2 * usize::from(largest) > steps.len() { Stage::DividedOnce } else { Stage::Divided };
        if groups.stage == Stage::Divided {
            rest.clear();
        }
        steps.len()
    }
}

impl Plan {
    /// Runs at most so many events that may run, and says how many it looked at.
    pub(crate) fn run(
        &mut self,
        events: usize,
        rules: &Rules,
        arbiter: &mut Arbiter,
        sources: &mut Sources,
    ) -> usize {
        if self.sheet.pieces.is_empty() {
            self.sheet.pieces.resize(self.sheet.steps.len(), Piece::NONE);
            let mut ran = core::mem::take(&mut self.sheet.ran);
            Composer::write_head(rules, self, &mut ran);
            self.sheet.ran = ran;
        }
        let from = match self.sheet.groups.stage {
            Stage::Waiting | Stage::Uniting(_) => Some(0),
            Stage::Whole(from) => Some(from),
            _ => None,
        };
        if let Some(from) = from.filter(|_| self.sheet.asks.is_serial) {
            let through = self.sheet.steps.len().min(from + events.div_ceil(4));
            self.run_serially(from..through, rules, arbiter, sources);
            self.sheet.note_run(through);
            return through - from;
        }
        let Plan { ordered, bytes, logic, sheet, .. } = self;
        let Sheet { steps, names, places, loans, groups, ran, pieces, .. } = sheet;
        let mut bench = arbiter.bench(rules, (ordered, (**bytes).as_ref(), logic), (names, places));
        if let Some(from) = from {
            let through = steps.len().min(from + events);
            for (event, step) in (from..).zip(&steps[from..through]).filter(|(_, step)| step.entities > 0) {
                prefetch_stream(steps, event);
                prefetch_stream(names, step.entities_from as usize);
                steps.get(event + EVENTS_AHEAD).into_iter().for_each(|later| bench.prefetch(later, loans));
                run_step(&mut bench, (steps, event), loans, ran, pieces);
            }
            sheet.note_run(through);
            return through - from;
        }
        let is_rest = groups.ready.is_empty();
        let list = if is_rest { &mut groups.rest } else { &mut groups.ready };
        let count = events.min(list.len());
        for _ in 0..count {
            let ahead = |events: usize| {
                list.get(list.len().wrapping_sub(events)).map(|later| &steps[*later as usize])
            };
            ahead(2 * EVENTS_AHEAD).into_iter().for_each(prefetch);
            ahead(EVENTS_AHEAD).into_iter().for_each(|later| bench.prefetch(later, loans));
            let event = list.pop().expect("there are so many");
            let step = &steps[event as usize];
            run_step(&mut bench, (steps, event as usize), loans, ran, pieces);
            step.uses()
                .filter(|at| !is_rest && groups.is_last[*at])
                .for_each(|at| loans.give_back(places[at]));
        }
        groups.is_in_wave = !groups.ready.is_empty();
        groups.waiting -= if is_rest { count as u32 } else { 0 };
        if groups.waiting == 0 && groups.ready.is_empty() {
            if is_rest {
                loans.give_all_back();
            }
            groups.stage = Stage::Run { in_order: false };
        }
        count
    }
}

/// Runs an event, or a head with its members: for groups they are one event with the entities of all (O14).
#[inline(always)]
pub(super) fn run_step(
    bench: &mut Bench<'_>,
    (steps, event): (&[Step], usize),
    loans: &mut Loans,
    ran: &mut Vec<u8>,
    pieces: &mut [Piece],
) {
    match steps[event].decision {
        Decision::Begin { .. } => {
            bench.run_transaction((&steps[event..], event as u32), loans, ran, &mut pieces[event..])
        }
        _ => pieces[event] = bench.run(&steps[event], event as u32, loans, ran),
    }
}

const NONE: u32 = u32::MAX;

/// By how many events the bytes and rows of an event are asked for ahead.
const EVENTS_AHEAD: usize = 12;
