//! The entities that one stripe borrows: claimed, granted, changed, given back. Its own shard lends like any other
//! (X7).
//!
//! Each entity has a *row*. The rows of all homes lie in one array, each home's together, in the order in which the
//! first grants came. A row is *late* while an earlier stripe has its entity.
//!
//! Invariants:
//! * each row belongs to one home, comes once and goes back once;
//! * `late` counts the late rows;
//! * a home is awaited exactly if it has uses without a row;
//! * a home is in `returning` exactly if it has rows to get back. Those have come, and have not gone back.

use alloc::vec::Vec;
use core::ops::Range;

use assize_wire::canary::{self, Canary};
use assize_wire::limits::{WIDE_EVENT_ENTITIES_MAX, WIDE_STATE_BYTES_MAX};
use assize_wire::{ShardId, Slot};

use super::stock::Stock;
use super::stripe::shards_in;
use crate::Name;
use crate::exchange::{Buffers, Claim, ClaimWriter, Columns, Head, Rows, RowsWriter};
use crate::prefetch::{AHEAD, prefetch};
use crate::state::{ABSENT, SHORT_BYTES, State};

/// What one stripe borrows.
#[derive(Default)]
pub(super) struct Loans {
    /// By shard.
    lenders: Vec<Lender>,
    rows: Vec<Row>,
    /// The states that are not short. A row that has had one keeps its place here.
    long: Vec<[u8; WIDE_STATE_BYTES_MAX]>,
    /// A bit for each home whose first grant has not come.
    awaited: u64,
    late: u32,
    /// A bit for each home that has rows to get back.
    returning: u64,
}

/// What the stripe has of one home.
#[derive(Default)]
struct Lender {
    claim: ClaimWriter,
    /// Until the first grant: for each name of the claim, which of the stripe's uses it is.
    uses: Vec<u32>,
    /// Its rows among all.
    rows: Range<u32>,
    /// Rows that go back with the next return.
    returning: Vec<u32>,
}

#[derive(Clone, Copy)]
struct Row {
    short: [u8; SHORT_BYTES],
    /// Its place in `long`, or [`NONE`].
    long: u32,
    mark: u8,
    home: u8,
    /// Whether its home has room for new entities (D5).
    has_room: bool,
    stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Late,
    Here,
    Changed,
    Back,
}

/// Claims.
impl Loans {
    /// Begins a claim on each home of this mask.
    pub(super) fn begin(&mut self, mask: u64, shards: u16, buffers: &mut Buffers) {
        self.lenders.resize_with(shards.into(), Lender::default);
        for home in shards_in(mask, shards) {
            self.lenders[home].claim = ClaimWriter::new(buffers);
        }
    }

    /// The stripe's use of this number is of this entity.
    #[inline]
    pub(super) fn need(&mut self, home: u8, name: &Name, number: u32) {
        let lender = &mut self.lenders[usize::from(home)];
        lender.claim.push(name);
        lender.uses.push(number);
    }

    /// The claim on a home of the mask, once all uses are known. It may be empty.
    pub(super) fn finish_claim(&mut self, home: usize, slot: Slot) -> Claim {
        let lender = &mut self.lenders[home];
        self.awaited |= u64::from(!lender.uses.is_empty()) << home;
        core::mem::take(&mut lender.claim).finish(slot)
    }
}

/// Grants.
impl Loans {
    /// Rows have come from a home. A first grant also says in `places` which row each use has. `arrived` hears of each
    /// row.
    pub(super) fn take_grant(
        &mut self,
        from: ShardId,
        grant: &Columns<'_>,
        places: &mut [u32],
        mut arrived: impl FnMut(u32),
    ) {
        if self.awaited >> from.0 & 1 == 1 {
            self.add_rows(from, grant, places);
        }
        let first = self.lenders[usize::from(from.0)].rows.start;
        for (at, (number, state)) in grant.states().enumerate() {
            if let Some(later) = grant.row(at + AHEAD) {
                self.prefetch_row(first + later);
            }
            let row = first + number;
            assert!(self.rows[row as usize].stage == Stage::Late, "shard {from} grants row {number} twice");
            self.put(row, state.expect("a grant has states"), Stage::Here);
            arrived(row);
        }
        self.late -= grant.states().len() as u32;
    }

    /// The first grant of a home numbers the entities that were claimed. Each is late until its state has come.
    fn add_rows(&mut self, from: ShardId, grant: &Columns<'_>, places: &mut [u32]) {
        let lender = &mut self.lenders[usize::from(from.0)];
        assert_eq!(grant.uses().len(), lender.uses.len(), "uses in the first grant of shard {from}");
        self.awaited ^= 1 << from.0;
        let first = self.rows.len() as u32;
        lender.rows = first..first + grant.claimed;
        for (of_stripe, number) in lender.uses.drain(..).zip(grant.uses()) {
            places[of_stripe as usize] = first + number;
        }
        let late = Row {
            short: [0; SHORT_BYTES],
            long: NONE,
            mark: ABSENT,
            home: from.0 as u8,
            has_room: grant.room,
            stage: Stage::Late,
        };
        self.rows.resize(lender.rows.end as usize, late);
        self.late += grant.claimed;
    }

    /// Whether every use has its row, late or not.
    pub(super) fn has_first_grants(&self) -> bool {
        self.awaited == 0
    }

    pub(super) fn has_late_rows(&self) -> bool {
        self.late > 0
    }

    /// Of each row, whether it has come.
    pub(super) fn rows_here(&self) -> impl ExactSizeIterator<Item = bool> {
        self.rows.iter().map(|row| row.stage != Stage::Late)
    }

    #[inline]
    fn prefetch_row(&self, row: u32) {
        let row = &self.rows[row as usize];
        prefetch(&row.short[0]);
        prefetch(&row.mark);
    }

    #[inline(always)]
    fn put(&mut self, row: u32, state: State<'_>, stage: Stage) {
        let row = &mut self.rows[row as usize];
        row.mark = state.mark;
        row.stage = stage;
        if state.len() <= SHORT_BYTES {
            return state.copy_to(&mut row.short);
        }
        if row.long == NONE {
            row.long = self.long.len() as u32;
            self.long.push([0; WIDE_STATE_BYTES_MAX]);
        }
        state.copy_to(&mut self.long[row.long as usize]);
    }
}

/// Returns.
impl Loans {
    /// A row has had its last use, and goes back with the next return.
    #[inline]
    pub(super) fn give_back(&mut self, row: u32) {
        let home = self.rows[row as usize].home;
        self.lenders[usize::from(home)].returning.push(row);
        self.returning |= 1 << home;
    }

    /// Likewise all rows that have not gone back.
    pub(super) fn give_all_back(&mut self) {
        for (home, lender) in self.lenders.iter_mut().enumerate() {
            let kept = lender.rows.clone().filter(|row| self.rows[*row as usize].stage != Stage::Back);
            lender.returning.clear();
            lender.returning.extend(kept);
            self.returning |= u64::from(!lender.returning.is_empty()) << home;
        }
    }

    /// The next return, and its home. It has the states of the rows that have changed.
    pub(super) fn poll_return(&mut self, slot: Slot, buffers: &mut Buffers) -> Option<(ShardId, Rows)> {
        let home = shards_in(self.returning, self.lenders.len() as u16).next()?;
        self.returning ^= 1 << home;
        let first = self.lenders[home].rows.start;
        let mut returning = core::mem::take(&mut self.lenders[home].returning);
        let mut writer = RowsWriter::new(buffers, returning.len());
        for row in returning.drain(..) {
            let stage = core::mem::replace(&mut self.rows[row as usize].stage, Stage::Back);
            assert!(matches!(stage, Stage::Here | Stage::Changed), "row {row} goes back, and is {stage:?}");
            let is_changed = stage == Stage::Changed && !canary::armed(Canary::LoseChange);
            writer.push(row - first, is_changed.then(|| self.load(row)));
        }
        self.lenders[home].returning = returning;
        Some((ShardId(home as u16), writer.finish(slot, Head::default())))
    }

    /// Forgets the stripe, which has given everything back.
    pub(super) fn end(&mut self) {
        assert!(self.awaited == 0 && self.late == 0 && self.returning == 0, "loans are under way");
        self.rows.clear();
        self.long.clear();
        for lender in &mut self.lenders {
            lender.rows = 0..0;
        }
    }

    /// Whether every row has gone back, or goes with the next returns.
    pub(super) fn has_given_all_back(&self) -> bool {
        let back = self.rows.iter().filter(|row| row.stage == Stage::Back).count();
        let returning: usize = self.lenders.iter().map(|lender| lender.returning.len()).sum();
        back + returning == self.rows.len()
    }

    /// Panics when a promise at the head of this file is broken.
    pub(super) fn check_invariants(&self) {
        assert_eq!(self.rows_here().filter(|is_here| !is_here).count(), self.late as usize, "late rows");
        let mut rows = 0;
        for (home, lender) in self.lenders.iter().enumerate() {
            rows += lender.rows.len();
            let is_its_own = |row: u32| usize::from(self.rows[row as usize].home) == home;
            assert!(lender.rows.clone().all(is_its_own), "home {home} has the row of another");
            assert_eq!(
                self.awaited >> home & 1 == 1,
                !lender.uses.is_empty(),
                "whether home {home} is awaited"
            );
            assert_eq!(
                self.returning >> home & 1 == 1,
                !lender.returning.is_empty(),
                "returns to home {home}"
            );
            for row in &lender.returning {
                let stage = self.rows[*row as usize].stage;
                assert!(
                    matches!(stage, Stage::Here | Stage::Changed),
                    "row {row} is to go back, and is {stage:?}"
                );
            }
        }
        assert_eq!(rows, self.rows.len(), "each row has one home");
    }
}

impl Stock for Loans {
    #[inline]
    fn load(&self, place: u32) -> State<'_> {
        let row = &self.rows[place as usize];
        let short = State { mark: row.mark, bytes: &row.short };
        if short.len() <= SHORT_BYTES {
            short
        } else {
            State { bytes: &self.long[row.long as usize], ..short }
        }
    }

    #[inline(always)]
    fn store(&mut self, place: u32, state: State<'_>) {
        self.put(place, state, Stage::Changed);
    }

    #[inline]
    fn has_room(&self, place: u32) -> bool {
        self.rows[place as usize].has_room
    }

    #[inline]
    fn prefetch(&self, places: &[u32]) {
        for row in places.iter().take(WIDE_EVENT_ENTITIES_MAX) {
            self.prefetch_row(*row);
        }
    }
}

const NONE: u32 = u32::MAX;
