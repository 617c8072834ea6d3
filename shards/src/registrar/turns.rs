//! The turns of the stripes that claim this home's entities (X8, X9).
//!
//! A turn is one array, with a row for each entity that its claim names. A record knows the last row that claimed it,
//! which also finds the repeats within a claim. If that row is an earlier turn's, the new row is *late*, and the
//! earlier one gets a link to it. A row that comes back follows its link. Turns are opened one at a time in (slot,
//! shard) order, so a turn waits only for earlier turns (X4), and an entity passes from each to the next (X1).
//!
//! Invariants:
//! * the rows of an entity that have not come back are one chain of links, and its record names the last of them;
//! * `held` of a turn counts its rows that have not come back.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use assize_wire::canary::{self, Canary};
use assize_wire::{ShardId, Slot};

use super::{ReadAnswer, ReadRequest};
use crate::Name;
use crate::exchange::{Buffers, Columns, Head, ROW_BITS, Rows, RowsWriter};
use crate::lsm::memtable::{Entities, NOBODY};
use crate::prefetch::AHEAD;
use crate::state::State;

/// All turns under way at one home.
#[derive(Default)]
pub(crate) struct Turns {
    /// Those that are over stay, for their memory.
    turns: Vec<Turn>,
    over: Vec<TurnId>,
    /// Open turns that have something to be granted, each once, in the order in which that became so.
    granting: VecDeque<TurnId>,
    /// Reads that wait for rows, by a number of their own, and for how many rows.
    reads: BTreeMap<u64, (ReadAnswer, usize)>,
    reads_begun: u64,
    answers: VecDeque<ReadAnswer>,
}

/// Names a turn under way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TurnId(u32);

#[derive(Default)]
struct Turn {
    slot: Slot,
    claimant: ShardId,
    rows: Vec<Row>,
    held: u32,
    /// Until the first grant: the row of each name of the claim.
    uses: Vec<u32>,
    /// Rows whose entities are here and not granted yet.
    free: Vec<u32>,
    /// Rows whose entities an earlier turn still has.
    late: u32,
    /// It is being opened, or is in `granting`: what comes free needs no further notice.
    is_noted: bool,
    readers: Vec<Reader>,
}

#[derive(Clone, Copy, Debug)]
struct Row {
    /// [`NOBODY`] once it has come back.
    record: u32,
    /// The [`place`] of the next row of the same entity, or [`NOBODY`].
    link: u32,
}

/// A read wants an entity as this row brings it back.
struct Reader {
    row: u32,
    name: Name,
    read: u64,
    /// Which of the read's states it is.
    item: usize,
}

/// Names a row among all turns.
fn place(turn: TurnId, row: u32) -> u32 {
    turn.0 << ROW_BITS | row
}

fn turn_and_row(place: u32) -> (usize, u32) {
    ((place >> ROW_BITS) as usize, place & ((1 << ROW_BITS) - 1))
}

impl Turns {
    /// Begins to open a turn: [`Turns::join`] and [`Turns::opened`] follow before another turn or a read.
    pub(crate) fn begin(&mut self, slot: Slot, claimant: ShardId) -> TurnId {
        let id = self.over.pop().unwrap_or_else(|| {
            self.turns.push(Turn::default());
            TurnId(self.turns.len() as u32 - 1)
        });
        let turn = &mut self.turns[id.0 as usize];
        (turn.slot, turn.claimant, turn.is_noted) = (slot, claimant, true);
        id
    }

    /// The next names of the turn's claim. It waits for no entity (X8).
    pub(crate) fn join(&mut self, id: TurnId, names: &[Name], entities: &mut Entities) {
        let mut turn = core::mem::take(&mut self.turns[id.0 as usize]);
        let (first, loads) = (turn.rows.len(), entities.cache.wanted.len());
        // Whether a name is a repeat cannot be predicted, so this takes no branch on it. A new row's link holds the
        // row before it for the moment.
        entities.look_up(names, |entities, record| {
            let (last, rows) = (entities.queue(record), turn.rows.len());
            let (earlier, earlier_row) = turn_and_row(last);
            let is_new = earlier != id.0 as usize;
            let row = core::hint::select_unpredictable(is_new, rows as u32, earlier_row);
            turn.uses.push(row);
            turn.rows.push(Row { record, link: last });
            turn.rows.truncate(rows + usize::from(is_new));
            entities.set_queue(record, place(id, row));
        });
        for (row, Row { record, link }) in (first as u32..).zip(&mut turn.rows[first..]) {
            let last = core::mem::replace(link, NOBODY);
            if last == NOBODY || canary::armed(Canary::LendTwice) {
                entities.lend(*record, turn.slot);
                turn.free.push(row);
            } else {
                let (earlier, earlier_row) = turn_and_row(last);
                self.turns[earlier].rows[earlier_row as usize].link = place(id, row);
                turn.late += 1;
            }
        }
        entities.claim_loads(entities.cache.wanted.len() - loads);
        turn.held = turn.rows.len() as u32;
        self.turns[id.0 as usize] = turn;
    }

    /// Whether the entities of a turn that is being opened are all here (G10). Its rows below `loaded` are known to be.
    pub(crate) fn is_loaded(&self, id: TurnId, loaded: &mut usize, entities: &Entities) -> bool {
        let rows: &[Row] = &self.turns[id.0 as usize].rows;
        *loaded += rows[*loaded..].iter().take_while(|row| !entities.is_loading(row.record)).count();
        *loaded == rows.len()
    }

    /// The turn has all its rows, and its first grant is due. Says how many they are.
    pub(crate) fn opened(&mut self, id: TurnId) -> u32 {
        self.granting.push_back(id);
        self.turns[id.0 as usize].held
    }

    /// The slot of the next turn that has something to be granted.
    pub(crate) fn granting(&self) -> Option<Slot> {
        self.granting.front().map(|id| self.turns[id.0 as usize].slot)
    }

    /// That turn's grant, and whose it is. `room`: its slot has room for new entities (D5).
    pub(crate) fn grant(
        &mut self,
        room: bool,
        entities: &Entities,
        buffers: &mut Buffers,
    ) -> (ShardId, Rows) {
        let turn = &mut self.turns[self.granting.pop_front().expect("a grant is due").0 as usize];
        let mut grant = RowsWriter::new(buffers, turn.free.len());
        for (at, row) in turn.free.iter().enumerate() {
            if let Some(later) = turn.free.get(at + AHEAD) {
                entities.prefetch_record(turn.rows[*later as usize].record);
            }
            grant.push(*row, Some(entities.load_any(turn.rows[*row as usize].record)));
        }
        let head = match turn.uses.is_empty() {
            true => Head::default(),
            false => Head { claimed: turn.held, room, uses: &turn.uses },
        };
        let grant = grant.finish(turn.slot, head);
        turn.uses.clear();
        turn.free.clear();
        turn.is_noted = false;
        (turn.claimant, grant)
    }

    /// Stores what comes back, and passes each entity on (X9). Says by how much the number of entities changed, and
    /// whether the turn is over.
    pub(crate) fn take_return(
        &mut self,
        from: ShardId,
        returned: &Columns<'_>,
        entities: &mut Entities,
    ) -> (i64, bool) {
        let slot = returned.slot;
        let id =
            self.turns.iter().position(|turn| turn.held > 0 && (turn.slot, turn.claimant) == (slot, from));
        let id = id.unwrap_or_else(|| panic!("shard {from} returns for slot {slot} what it does not have"));
        self.pass_on(id, returned.states(), |at| returned.row(at), entities)
    }

    /// Whether no earlier turn has a row of this one. The turn of a parcel gets no grant, and runs then (X15).
    pub(crate) fn has_all(&self, id: TurnId) -> bool {
        self.turns[id.0 as usize].late == 0 || canary::armed(Canary::ParcelRunsEarly)
    }

    /// The record of each name of a parcel.
    pub(crate) fn records(&mut self, id: TurnId) -> impl Iterator<Item = u32> {
        let Turn { uses, rows, .. } = &mut self.turns[id.0 as usize];
        uses.drain(..).map(|row| rows[row as usize].record)
    }

    /// A parcel has run on the records themselves.
    pub(crate) fn release(&mut self, TurnId(id): TurnId, entities: &mut Entities) {
        let turn: &mut Turn = &mut self.turns[id as usize];
        turn.free.clear();
        let rows = (0..turn.held).map(|row| (row, None));
        self.pass_on(id as usize, rows, |_| None, entities);
    }

    #[inline(always)]
    fn pass_on<'a>(
        &mut self,
        id: usize,
        rows: impl ExactSizeIterator<Item = (u32, Option<State<'a>>)>,
        row_at: impl Fn(usize) -> Option<u32>,
        entities: &mut Entities,
    ) -> (i64, bool) {
        let mut turn = core::mem::take(&mut self.turns[id]);
        let (mut change, from, slot) = (0, turn.claimant, turn.slot);
        turn.held -= rows.len() as u32;
        for (at, (row, state)) in rows.enumerate() {
            if let Some(later) = row_at(at + AHEAD) {
                entities.prefetch_record(turn.rows[later as usize].record);
            }
            let Row { record, link } = turn.rows[row as usize];
            assert!(record != NOBODY, "shard {from} returns row {row} of slot {slot} twice");
            turn.rows[row as usize].record = NOBODY;
            change += state.map_or(0, |state| entities.store(record, state));
            if link == NOBODY {
                entities.set_queue(record, NOBODY);
                entities.tidy(record);
                continue;
            }
            let (later, row) = turn_and_row(link);
            let next = &mut self.turns[later];
            entities.acquire(record, next.slot);
            next.free.push(row);
            next.late -= 1;
            // A few rows are not worth a message while many more are to come.
            if !next.is_noted && next.free.len() as u32 >= next.late {
                next.is_noted = true;
                self.granting.push_back(TurnId(later as u32));
            }
        }
        // A later turn changes a record only with a return of its own.
        let is_back = |reader: &mut Reader| turn.rows[reader.row as usize].record == NOBODY;
        turn.readers.extract_if(.., is_back).for_each(|reader| self.serve(&reader, entities));

        let is_over = turn.held == 0;
        if is_over {
            turn.rows.clear();
            self.over.push(TurnId(id as u32));
        }
        self.turns[id] = turn;
        (change, is_over)
    }

    /// Reads entities as they are after every turn that was opened, the last of them in `slot` (C8).
    pub(crate) fn read(&mut self, read: &ReadRequest, slot: Slot, entities: &Entities) {
        let mut answer =
            ReadAnswer { token: read.token, slot, states: Vec::with_capacity(read.entities.len()) };
        let mut away = 0;
        self.reads_begun += 1;
        for (item, wanted) in read.entities.iter().enumerate() {
            let name = Name::new(wanted.domain, wanted.entity);
            let state = entities.find(&name).and_then(|record| match entities.queue(record) {
                NOBODY => entities.state(record),
                last => {
                    let (turn, row) = turn_and_row(last);
                    self.turns[turn].readers.push(Reader { row, name, read: self.reads_begun, item });
                    away += 1;
                    None
                }
            });
            answer.states.push((wanted.index, state.map(<[u8]>::to_vec)));
        }
        match away {
            0 => self.answers.push_back(answer),
            _ => drop(self.reads.insert(self.reads_begun, (answer, away))),
        }
    }

    fn serve(&mut self, reader: &Reader, entities: &Entities) {
        let (answer, away) = self.reads.get_mut(&reader.read).expect("a read waits until it has all");
        let state = entities.find(&reader.name).and_then(|record| entities.state(record));
        answer.states[reader.item].1 = state.map(<[u8]>::to_vec);
        *away -= 1;
        if *away == 0 {
            self.answers.extend(self.reads.remove(&reader.read).map(|(answer, _)| answer));
        }
    }

    /// The next read that is answered.
    pub(crate) fn poll_answer(&mut self) -> Option<ReadAnswer> {
        self.answers.pop_front()
    }

    /// Turns and reads under way.
    pub(crate) fn under_way(&self) -> usize {
        self.turns.len() - self.over.len() + self.reads.len()
    }

    /// Panics when a promise at the head of this file is broken.
    pub(crate) fn check_invariants(&self, entities: &Entities) {
        let mut last_rows = 0;
        for (id, turn) in (0..).map(TurnId).zip(&self.turns) {
            let held = (0..).zip(&turn.rows).filter(|(_, row)| row.record != NOBODY);
            assert_eq!(held.clone().count(), turn.held as usize, "rows that {id:?} holds");
            for (number, row) in held {
                if row.link == NOBODY {
                    assert_eq!(entities.queue(row.record), place(id, number), "the last row of {row:?}");
                    last_rows += 1;
                    continue;
                }
                let (later, linked) = turn_and_row(row.link);
                let next = &self.turns[later];
                assert!(
                    (turn.slot, turn.claimant) < (next.slot, next.claimant),
                    "X1: {row:?} links backwards"
                );
                assert_eq!(next.rows[linked as usize].record, row.record, "the link of {row:?}");
            }
        }
        let wanted = entities.iter().filter(|at| entities.queue(*at) != NOBODY).count();
        assert_eq!(wanted, last_rows, "records that are wanted, and chains of rows");
    }
}
