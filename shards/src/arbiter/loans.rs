//! The entities of one stripe: claimed, lent, changed, given back. Its own shard is a home like any other (X7).
//!
//! The rows of all homes lie in one array, each home's in one piece, in the order in which the first grants came.
//!
//! Invariants: a row comes once and goes back once; `late` rows have not come.

use alloc::vec::Vec;

use assize_wire::canary::{self, Canary};
use assize_wire::limits::WIDE_STATE_BYTES_MAX;
use assize_wire::{ShardId, Slot};

use super::evaluate::Stock;
use crate::Name;
use crate::exchange::{Buffers, Claim, ClaimWriter, Columns, Head, Rows, RowsWriter};
use crate::prefetch::{AHEAD, prefetch};
use crate::state::{ABSENT, SHORT_BYTES, State};

/// What one stripe borrows.
#[derive(Default)]
pub(crate) struct Loans {
    /// By shard.
    homes: Vec<Home>,
    rows: Vec<Row>,
    /// The states that are not short. A row that has had one keeps its place here.
    long: Vec<[u8; WIDE_STATE_BYTES_MAX]>,
    /// A bit for each home whose first grant has not come.
    awaited: u64,
    late: u32,
    /// A bit for each home that has something in `returning`.
    returning: u64,
}

#[derive(Default)]
struct Home {
    claim: ClaimWriter,
    /// For each name of the claim, which of the stripe's uses it is.
    uses: Vec<u32>,
    /// Its rows among all.
    rows: core::ops::Range<u32>,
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
    room: bool,
    stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Late,
    Here,
    Changed,
    Back,
}

impl Loans {
    /// A claim goes to each of these homes, empty or not.
    pub(crate) fn begin(&mut self, shards: u16, mask: u64, buffers: &mut Buffers) {
        self.homes.resize_with(shards.into(), Home::default);
        homes_in(mask, shards).for_each(|home| self.homes[home].claim = ClaimWriter::new(buffers));
    }

    /// The stripe's use of this number is of this entity.
    #[inline]
    pub(super) fn need(&mut self, home: u8, name: Name, number: u32) {
        let home = &mut self.homes[usize::from(home)];
        home.claim.push(&name);
        home.uses.push(number);
    }

    /// The stripe is examined: the claim on a home of its mask.
    pub(crate) fn claim(&mut self, home: usize, slot: Slot) -> Claim {
        self.awaited |= u64::from(!self.homes[home].uses.is_empty()) << home;
        core::mem::take(&mut self.homes[home].claim).finish(slot)
    }

    /// Rows have come from a home. A first grant says in `places` which row each use has; `arrived` hears of late rows.
    pub(super) fn take_grant(
        &mut self,
        from: ShardId,
        grant: &Columns<'_>,
        places: &mut [u32],
        mut arrived: impl FnMut(u32),
    ) {
        let home = &mut self.homes[usize::from(from.0)];
        if self.awaited >> from.0 & 1 == 1 {
            assert_eq!(grant.uses().len(), home.uses.len(), "uses in the first grant of shard {from}");
            self.awaited ^= 1 << from.0;
            home.rows = self.rows.len() as u32..self.rows.len() as u32 + grant.claimed;
            for (number, row) in home.uses.drain(..).zip(grant.uses()) {
                places[number as usize] = home.rows.start + row;
            }
            let (home_id, room) = (from.0 as u8, grant.room);
            let late = Row {
                short: [0; SHORT_BYTES],
                long: NONE,
                mark: ABSENT,
                home: home_id,
                room,
                stage: Stage::Late,
            };
            self.rows.resize(home.rows.end as usize, late);
            self.late += grant.claimed;
        }
        let first = home.rows.start;
        for (place, (row, state)) in grant.states().enumerate() {
            if let Some(later) = grant.row(place + AHEAD) {
                self.prefetch(first + later);
            }
            let at = first + row;
            assert!(self.rows[at as usize].stage == Stage::Late, "shard {from} grants row {row} twice");
            self.put(at, state.expect("a grant has states"), Stage::Here);
            arrived(at);
        }
        self.late -= grant.states().len() as u32;
    }

    /// Whether every use has its row.
    pub(super) fn has_all_rows(&self) -> bool {
        self.awaited == 0
    }

    /// How many rows have not come.
    pub(super) fn late(&self) -> u32 {
        self.late
    }

    /// Of each row, whether it has come.
    pub(super) fn here(&self) -> impl ExactSizeIterator<Item = bool> {
        self.rows.iter().map(|row| row.stage != Stage::Late)
    }

    /// Announces the use of a row.
    #[inline]
    pub(super) fn prefetch(&self, at: u32) {
        let row = &self.rows[at as usize];
        prefetch(&row.short[0]);
        prefetch(&row.mark);
    }

    /// A row has had its last use, and goes back with the next return.
    #[inline]
    pub(super) fn give_back(&mut self, at: u32) {
        let home = self.rows[at as usize].home;
        self.homes[usize::from(home)].returning.push(at);
        self.returning |= 1 << home;
    }

    /// Likewise all that have not gone back.
    pub(super) fn give_all_back(&mut self) {
        for (number, home) in self.homes.iter_mut().enumerate() {
            home.returning.clear();
            home.returning
                .extend(home.rows.clone().filter(|at| self.rows[*at as usize].stage != Stage::Back));
            self.returning |= u64::from(!home.returning.is_empty()) << number;
        }
    }

    /// The next return, and its home.
    pub(crate) fn poll_return(&mut self, slot: Slot, buffers: &mut Buffers) -> Option<(ShardId, Rows)> {
        let number = homes_in(self.returning, self.homes.len() as u16).next()?;
        self.returning ^= 1 << number;
        let mut returning = core::mem::take(&mut self.homes[number].returning);
        let (first, mut rows) = (self.homes[number].rows.start, RowsWriter::new(buffers, returning.len()));
        for at in returning.drain(..) {
            let stage = core::mem::replace(&mut self.rows[at as usize].stage, Stage::Back);
            assert!(matches!(stage, Stage::Here | Stage::Changed), "row {at} goes back, and is {stage:?}");
            let is_changed = stage == Stage::Changed && !canary::armed(Canary::LoseChange);
            rows.push(at - first, is_changed.then(|| self.load(at)));
        }
        self.homes[number].returning = returning;
        Some((ShardId(number as u16), rows.finish(slot, Head::default())))
    }

    /// Forgets the stripe, which has given everything back.
    pub(super) fn clear(&mut self) {
        assert!((self.awaited, self.late, self.returning) == (0, 0, 0), "loans are under way");
        self.homes.iter_mut().for_each(|home| home.rows = 0..0);
        self.rows.clear();
        self.long.clear();
    }

    /// Panics when a promise at the head of this file is broken.
    pub(super) fn check_invariants(&self) {
        let late = self.rows.iter().filter(|row| row.stage == Stage::Late).count();
        assert_eq!(late, self.late as usize, "late rows");
        let mut rows = 0;
        for (number, home) in self.homes.iter().enumerate() {
            rows += home.rows.len();
            assert!(home.rows.clone().all(|at| usize::from(self.rows[at as usize].home) == number));
            assert_eq!(self.awaited >> number & 1 == 1, !home.uses.is_empty(), "uses at home {number}");
            assert_eq!(self.returning >> number & 1 == 1, !home.returning.is_empty(), "returns to {number}");
            for at in &home.returning {
                let stage = self.rows[*at as usize].stage;
                assert!(
                    matches!(stage, Stage::Here | Stage::Changed),
                    "row {at} goes back, and is {stage:?}"
                );
            }
        }
        assert_eq!(rows, self.rows.len(), "each row has one home");
    }

    #[inline(always)]
    fn put(&mut self, at: u32, state: State<'_>, stage: Stage) {
        let row = &mut self.rows[at as usize];
        (row.mark, row.stage) = (state.mark, stage);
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

impl Stock for Loans {
    #[inline]
    fn load(&self, at: u32) -> State<'_> {
        let row = &self.rows[at as usize];
        let short = State { mark: row.mark, bytes: &row.short };
        if short.len() <= SHORT_BYTES {
            short
        } else {
            State { bytes: &self.long[row.long as usize], ..short }
        }
    }

    #[inline(always)]
    fn store(&mut self, at: u32, state: State<'_>) {
        self.put(at, state, Stage::Changed);
    }

    #[inline]
    fn has_room(&self, at: u32) -> bool {
        self.rows[at as usize].room
    }
}

/// The shards that a mask names, ascending.
pub(crate) fn homes_in(mask: u64, shards: u16) -> impl Iterator<Item = usize> {
    let mut rest = mask & u64::MAX.unbounded_shr(64 - u32::from(shards));
    core::iter::from_fn(move || {
        let home = (rest != 0).then(|| rest.trailing_zeros() as usize);
        rest &= rest.wrapping_sub(1);
        home
    })
}

const NONE: u32 = u32::MAX;
