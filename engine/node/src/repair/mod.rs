//! Damaged records of outcomes, keys and entities are repaired in place, while the replica serves (E6 to E9).
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | [`Repair`]: what is suspect, what stays damaged, and who hears of it |
//! | `job.rs` | one record, from its header to its rewrite |
//! | `fetch.rs` | its payload, put together from the records of peers |
//! | `peer_copies.rs` | the other side of that: copies of records for peers that repair their own |
//!
//! A read that fails waits in its log until the job is over, and is then tried again. So no reader knows of repairs.
//!
//! Invariants:
//! 1. Each read that waits in a log has its place among the suspects, or in the job. So it is tried again (E6).
//! 2. Suspects wait only behind a job.
//! 3. A record that stays damaged lies in a log of this core, and is tried again within `AGAIN_NS`.
//! 4. Those of the job and of the copies for peers hold.

mod fetch;
mod job;
mod peer_copies;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use assize_shards::Shard;
use assize_wal::{BLOCK_BYTES, BlockBuffer, Entry, Log, RecordLocation};
use assize_wire::peer::RecordCopy;
use assize_wire::{EngineVersion, ReplicaId, ShardId};

use crate::checkpoint::Checkpoints;
use crate::layout::Layout;
use crate::messages::ToControl;
use crate::notices::Notice;
use crate::outbox::Outbox;
use crate::standing::Standing;
use crate::storage::{LogIds, Storage};
use job::{End, Job};
use peer_copies::PeerCopies;

/// The repairs of one core, one at a time.
#[derive(Default)]
pub(crate) struct Repair {
    suspects: VecDeque<RecordLocation>,
    job: Option<Job>,
    pub(crate) peer_copies: PeerCopies,
    /// Records that could not be repaired, and when each is tried again.
    damaged: BTreeMap<RecordLocation, u64>,
    /// Those whose logs have not left their segments yet.
    to_leave: Vec<RecordLocation>,
    /// Since this start.
    pub(crate) repaired: u64,
}

/// What memory knows of the records.
#[derive(Clone, Copy)]
pub(crate) struct Witnesses<'a> {
    pub(crate) shards: &'a [Shard],
    pub(crate) checkpoints: &'a Checkpoints,
    pub(crate) engine: EngineVersion,
    pub(crate) layout: &'a Layout,
}

impl Witnesses<'_> {
    /// E8: whether a guess at a record's payload has a second check, or is never read again.
    fn confirm(self, entry: Entry, payload: &[u8]) -> bool {
        let own = |id: ShardId| self.shards.iter().find(|shard| shard.id() == id);
        match entry {
            Entry::Run { shard, run, number } => {
                own(shard).is_some_and(|own| !own.store.refutes(run, number, payload))
                    && !self.checkpoints.runs(shard).is_some_and(|runs| runs.refutes(run, number, payload))
            }
            Entry::Keys { shard, next, .. } | Entry::Table { shard, next, .. }
                if self.checkpoints.have_expired(shard, next) =>
            {
                true
            }
            Entry::Table { shard, first, next, piece, .. } => {
                own(shard).is_some_and(|own| own.vouches_for_table((first, next), piece, payload))
            }
            // Whoever reads these compares them with the digest of their checkpoint.
            Entry::Entities { .. } | Entry::Part { .. } => true,
            _ => false,
        }
    }
}

impl Repair {
    /// Goes on as far as disk and peers allow. True if a job has ended.
    pub(crate) fn step<T: Copy>(
        &mut self,
        storage: &mut Storage<T>,
        witnesses: Witnesses<'_>,
        at: &Standing,
        out: &mut Outbox,
    ) -> bool {
        let now = at.now.monotonic_ns;
        self.suspects.extend(storage.scrubber.suspects.drain(..));
        while let Some(location) = storage.logs_mut().find_map(Log::poll_suspect) {
            // Somebody waits for these.
            self.suspects.push_front(location);
        }
        while let Some((id, blocks)) = storage.parts.poll_unchecked() {
            self.suspects.extend(
                self.peer_copies
                    .handle_blocks(id, &blocks, storage.parts.identity())
                    .filter(|it| !self.damaged.contains_key(it)),
            );
            self.job.iter_mut().for_each(|job| job.handle_blocks(id, &blocks));
        }
        if storage.outcomes.log.is_frozen() {
            // A repair would not reach the disk (E14).
            self.suspects.clear();
        }
        self.look_at_damaged(storage, at, out);
        let mut any = false;
        while let Some(mut job) = self.job.take().or_else(|| self.suspects.pop_front().map(Job::new)) {
            let Some(end) = job.step(storage, witnesses, now, at.peers(), out) else {
                self.job = Some(job);
                break;
            };
            self.end(&job, end, storage, (at, out), witnesses.engine);
            any = true;
        }
        any
    }

    fn look_at_damaged<T: Copy>(&mut self, storage: &mut Storage<T>, at: &Standing, out: &mut Outbox) {
        if self.damaged.is_empty() {
            return;
        }
        self.damaged.retain(|record, again| {
            if at.now.monotonic_ns >= *again {
                *again = at.now.monotonic_ns + AGAIN_NS;
                self.suspects.push_back(*record);
            }
            storage.log_mut(record.log).is_some_and(|log| log.first_segment() <= record.segment)
        });
        if self.damaged.is_empty() {
            out.notify(Notice::BlocksWhole(at.id));
        }
        if self.to_leave.extract_if(.., |record| storage.leave(record.log, record.segment)).count() > 0 {
            out.send_control(at, ToControl::CheckpointWanted);
        }
    }

    fn end<T: Copy>(
        &mut self,
        job: &Job,
        end: End,
        storage: &mut Storage<T>,
        (at, out): (&Standing, &mut Outbox),
        engine: EngineVersion,
    ) {
        let (location, holds) = (job.record(), LogIds::purpose(job.suspect.log));
        let end_offset = location.offset + u64::from(location.bytes);
        let is_within = |it: &mut RecordLocation| {
            (it.log, it.segment) == (location.log, location.segment)
                && (location.offset..end_offset).contains(&it.offset)
        };
        let mut others: Vec<RecordLocation> = core::mem::take(&mut self.suspects).into();
        for suspect in others.extract_if(.., is_within).chain([job.suspect]) {
            storage.logs_mut().for_each(|log| log.resume(suspect, job.copy.as_ref()));
        }
        self.suspects = others.into();
        let is_new = match end {
            End::Damaged => self.damaged.insert(location, at.now.monotonic_ns + AGAIN_NS).is_none(),
            _ => {
                if self.damaged.remove(&location).is_some() && self.damaged.is_empty() {
                    out.notify(Notice::BlocksWhole(at.id));
                }
                end == End::Repaired
            }
        };
        if !is_new {
            return;
        }
        if end == End::Repaired {
            self.repaired += 1;
            out.notify(Notice::BlockRepaired { location, holds });
        } else {
            // A start reads a segment without contents anyway.
            self.to_leave.extend(engine.has_contents().then_some(location));
            out.notify(Notice::BadBlock {
                core: at.id,
                location,
                holds,
                fault: job.describe(),
                has_peers: !at.members.is_alone(),
            });
        }
        // The scrubber tells only the first of several bad records in a row.
        self.suspects.extend(job.has_next.then_some(RecordLocation {
            offset: end_offset,
            bytes: BLOCK_BYTES as u32,
            ..location
        }));
    }

    /// A peer answers.
    pub(crate) fn handle_copy(&mut self, from: ReplicaId, shard: ShardId, copy: &RecordCopy<BlockBuffer>) {
        self.job.iter_mut().for_each(|job| job.handle_copy(from, shard, copy));
    }

    /// How many records stay damaged.
    pub(crate) fn damaged(&self) -> u64 {
        self.damaged.len() as u64
    }

    /// When [`Repair::step`] has something to do though nothing came.
    pub(crate) fn next_due(&self) -> Option<u64> {
        self.damaged.values().copied().chain(self.job.as_ref().and_then(Job::next_due)).min()
    }

    /// Panics when an invariant at the head of this file is broken.
    pub(crate) fn check_invariants<T: Copy>(&self, storage: &Storage<T>, now: u64) {
        let in_work = self.job.as_ref().map(|job| job.suspect);
        for awaited in storage.all_logs().flat_map(Log::awaited) {
            let is_known = in_work == Some(awaited) || self.suspects.contains(&awaited);
            assert!(is_known, "E6: a read of {awaited} waits, and nobody repairs that");
        }
        assert!(in_work.is_some() || self.suspects.is_empty(), "{:?} wait behind no job", self.suspects);
        for (record, again) in &self.damaged {
            let is_own = storage.all_logs().any(|log| log.identity().log == record.log);
            assert!(is_own, "{record} counts as damaged here, and lies in another core's log");
            assert!(*again <= now + AGAIN_NS, "at {now}, {record} is not tried again before {again}");
        }
        if let Some(job) = &self.job {
            job.check_invariants();
        }
        self.peer_copies.check_invariants();
    }
}

/// A peer with a copy may be back by then.
const AGAIN_NS: u64 = 10_000_000_000;
