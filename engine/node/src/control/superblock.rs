//! The one writer of the superblock. Changes become durable in the order in which they were asked for, and nobody acts
//! on one before that (L7).

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_wal::superblock::{CheckpointRef, FoundSuperblock};
use assize_wal::{Completion, DeviceError, LogCut, Mark, Operation, Quarantine, Superblock, SuperblockStore};
use assize_wire::manifest::ChosenList;
use assize_wire::peer::Generations;
use assize_wire::{Ballot, EngineVersion};

use super::meetings::PairNumber;
use crate::agreed::raise_lock;

/// What the superblock says from now on.
pub(crate) enum Change {
    /// This ballot is promised. It is durable before it is answered or used (P1, P3).
    Promise(Ballot),
    /// This replica goes by that list, and promises its opening ballot (M4).
    List(ChosenList),
    /// No program without this version opens the data directory (V4).
    Lock(EngineVersion),
    /// This is known of disks. It is durable before a replica that rejoins is told anything (R3).
    Generations(Generations),
    /// This replica has its vote again (R3).
    Rejoined,
    /// The numbers of pairs. Each is durable before its peer is told (N7).
    Meetings(Vec<PairNumber>),
    /// Whether a start guards the slots that it finds (N12).
    Guards(bool),
    /// This replica stays quarantined when it starts again (C5).
    Quarantine(Quarantine),
    /// This checkpoint is active (L6).
    Checkpoint {
        at: CheckpointRef,
        cuts: Arc<Vec<LogCut>>,
        /// The version of the engine that is in force there.
        engine: EngineVersion,
        /// It came from a peer that had promised this ballot.
        taken_over: Option<Ballot>,
        /// How far this replica has accepted below the cuts. Empty if it never had peers (L16).
        marks: Vec<Mark>,
    },
}

impl Change {
    fn apply(&self, superblock: &mut Superblock) {
        match self {
            // A list may have been written while this one waited.
            Change::Promise(ballot) => superblock.promised = superblock.promised.max(*ballot),
            Change::List(list) => {
                raise_lock(&mut superblock.parameters, EngineVersion::OF_LISTS);
                superblock.adopt(list.clone());
            }
            Change::Lock(version) => raise_lock(&mut superblock.parameters, *version),
            Change::Generations(known) => {
                for (peer, _) in superblock.generations.iter().filter(|(peer, disk)| known.of(*peer) != *disk)
                {
                    superblock.meetings[peer] = 0;
                }
                superblock.generations = *known;
            }
            Change::Rejoined => superblock.rejoins = false,
            Change::Meetings(numbers) => {
                for pair in numbers.iter().filter(|pair| superblock.generations.of(pair.peer) == pair.disk) {
                    superblock.meetings[pair.peer] = pair.number;
                }
            }
            Change::Guards(guards) => superblock.guards = *guards,
            Change::Quarantine(quarantine) => superblock.quarantine = Some(*quarantine),
            Change::Checkpoint { at, cuts, engine, taken_over, marks } => {
                raise_lock(&mut superblock.parameters, *engine);
                let mut at: CheckpointRef = *at;
                if let Some(ballot) = *taken_over {
                    superblock.promised = superblock.promised.max(ballot);
                    // R3: it ends by rebuilding, and only so.
                    superblock.quarantine =
                        superblock.quarantine.filter(|quarantine| !quarantine.ends_by_take_over());
                    at.ballot = superblock.promised;
                }
                superblock.checkpoint = Some(at);
                superblock.remember(marks);
                superblock.cuts.retain(|known| cuts.iter().all(|cut| cut.log != known.log));
                superblock.cuts.extend(cuts.iter());
                superblock.cuts.sort_by_key(|cut| cut.log);
            }
        }
    }
}

/// Writes changes, and hands each back once it is durable.
pub(crate) struct SuperblockWriter {
    store: SuperblockStore,
    /// What is being written, with the superblock's sequence that has it; ascending.
    queue: VecDeque<(u64, Change)>,
    /// The promise that follows the one in the queue. Where the disk is slower than elections are, those in between are
    /// never written: a ballot that was overtaken is of no use to anybody.
    next_promise: Option<Ballot>,
}

impl SuperblockWriter {
    /// `superblock` is durable in both copies.
    pub(crate) fn new(superblock: Superblock) -> SuperblockWriter {
        let store = SuperblockStore::new(FoundSuperblock { superblock, rewrite: None });
        SuperblockWriter { store, queue: VecDeque::new(), next_promise: None }
    }

    /// With every change in the queue, durable or not.
    pub(crate) fn latest(&self) -> &Superblock {
        self.store.latest()
    }

    /// Asks for a change.
    pub(crate) fn write(&mut self, change: Change) {
        if let Change::Promise(ballot) = change
            && self.queue.iter().any(|(_, queued)| matches!(queued, Change::Promise(_)))
        {
            self.next_promise = Some(ballot);
            return;
        }
        let sequence: u64 = self.store.handle_update(|superblock| change.apply(superblock));
        self.queue.push_back((sequence, change));
    }

    /// The next write for the disk.
    pub(crate) fn poll_operation(&mut self) -> Option<Operation> {
        self.store.poll_operation()
    }

    /// That write completed.
    pub(crate) fn handle_completion(&mut self, completion: Completion) -> Result<(), DeviceError> {
        self.store.handle_completion(completion)
    }

    /// The next change that both copies have.
    pub(crate) fn poll_durable(&mut self) -> Option<Change> {
        let durable: u64 = self.store.poll_updated()?;
        let Some((_, change)) = self.queue.pop_front_if(|(sequence, _)| *sequence == durable) else {
            panic!("update {durable} of the superblock was not asked for");
        };
        if matches!(change, Change::Promise(_))
            && let Some(next) = self.next_promise.take()
        {
            self.write(Change::Promise(next));
        }
        Some(change)
    }
}

#[cfg(test)]
mod tests {
    use assize_wal::Done;
    use assize_wire::{ClusterId, ReplicaId};

    use super::*;

    fn complete_one(writer: &mut SuperblockWriter) {
        let id = writer.poll_operation().expect("a write").id();
        writer.handle_completion(Completion { id, result: Ok(Done::Complete) }).unwrap();
    }

    #[test]
    fn l7_changes_come_back_in_order_once_both_copies_have_them_and_an_overtaken_promise_never() {
        let mut writer = SuperblockWriter::new(Superblock::first(ClusterId(42), ReplicaId(0), 7, 1 << 20));
        let ballot = |round| Ballot::new(round, ReplicaId(1));
        (1..=3).for_each(|round| writer.write(Change::Promise(ballot(round))));
        writer.write(Change::Guards(true));
        let mut next = || {
            complete_one(&mut writer);
            assert!(writer.poll_durable().is_none(), "one copy is not enough");
            complete_one(&mut writer);
            writer.poll_durable().expect("a change")
        };
        assert!(matches!(next(), Change::Promise(promised) if promised == ballot(1)));
        assert!(matches!(next(), Change::Guards(true)));
        assert!(matches!(next(), Change::Promise(promised) if promised == ballot(3)));
        assert!(writer.poll_operation().is_none());
    }
}
