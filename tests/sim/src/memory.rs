//! How much of its state a replica holds in memory. No checker knows of that, because no outcome depends on it (G1).

use std::fmt;

use assize_node::LogIds;
use assize_shards::{Budget, Grain, StorageCounts};
use assize_wal::memory::Random;
use assize_wal::{Completion, DeviceError, Done};
use zerocopy::IntoBytes;

use crate::replica::Replica;

/// More keys and entities than any run has.
pub const WHOLE: Budget = Budget { keys: 20_000, ..Budget::ALL };

/// The library's longest transaction, with its head.
const TRANSACTION_RECORDS_MAX: u32 = 53;

/// A budget from a few records to everything, in pieces so small that a run reaches spills, merges and cold keys.
/// The ring must take a stripe's events, and `hash_mask` stays the same for a disk.
pub fn draw(random: &mut Random, stripe_events: u32, hash_mask: u64) -> Budget {
    let mut among = |all: &[u32]| all[random.below(all.len() as u64) as usize];
    Budget {
        keys: stripe_events + among(&[0, 1, 8, 30, 200, WHOLE.keys]),
        entities: among(&[2, 3, 4, 8, 16, 40, u32::MAX]),
        prewarm: among(&[0, 1, 1]) == 1,
        grain: Grain {
            page_rows: among(&[1, 2, 5, u32::MAX]),
            record_pages: among(&[1, 2, 16]),
            range_pages: among(&[1, 4, 64]),
            fan_in: among(&[2, 3, 8]),
            full_merge_bytes: among(&[0, 200_000, u32::MAX]).into(),
            group_keys: among(&[1, 4, 16]),
            checkpoint_entities: among(&[100, u32::MAX, u32::MAX]),
            checkpoint_work: among(&[500, u32::MAX, u32::MAX]),
            whole_entities: among(&[4, u32::MAX, u32::MAX]),
            history_bytes: among(&[1, 200, 3000, u32::MAX]).into(),
            hot_keys: among(&[8, 20, u32::MAX, u32::MAX]),
            hash_mask,
        },
    }
}

impl Replica {
    /// A start may have another budget than the one before. Hashes are cut to a few bits on some disks.
    pub(crate) fn draw_budget(&mut self) {
        if self.shape.draws_budget {
            let cuts_hashes = self.shape.cuts_hashes.unwrap_or((self.budget_seed >> 8).is_multiple_of(4));
            let hash_mask: u64 = if cuts_hashes { 0xf << 60 } else { u64::MAX };
            let mut random = Random(self.budget_seed ^ self.starts << 40);
            // A transaction has a stripe to itself if it is longer than a stripe.
            let longest: u32 = if self.shape.changes_members { TRANSACTION_RECORDS_MAX } else { 0 };
            let stripe_events = self.shape.stripe_events + longest;
            self.shape.budget = draw(&mut random, stripe_events, hash_mask);
            if self.shape.has_history {
                self.shape.budget = crate::cluster::history::narrowed(self.shape.budget, stripe_events);
            }
            crate::seeds::trace!("replica {} starts with {:?}", self.shape.replica, self.shape.budget);
        }
    }

    /// Perhaps spoils what a shard has read. The disk keeps the right bytes, so a start finds them (G3).
    pub(crate) fn misread(&mut self, completion: &mut Completion) {
        let one_in: u64 = self.faults.misread_one_in;
        let Ok(Done::Read(blocks)) = &mut completion.result else { return };
        if one_in == 0 || LogIds::shard_of(completion.id.log).is_none() || self.random.below(one_in) > 0 {
            return;
        }
        self.seen.misreads += 1;
        let bytes: &mut [u8] = blocks.as_mut_slice().as_mut_bytes();
        // Nobody looks at the zeros behind a record.
        let used: usize = bytes.iter().rposition(|byte| *byte != 0).map_or(1, |last| last + 1);
        bytes[self.random.below(used as u64) as usize] ^= 1 << self.random.below(8);
        if self.random.below(4) == 0 {
            completion.result = Err(DeviceError::Io { code: 5, place: "a read of a shard".to_owned() });
        }
    }

    /// The power fails now.
    pub(crate) fn count_cut_merges(&mut self) {
        let shards = self.cores.iter().flat_map(|core| core.shard_gauges());
        self.stored_before.merges_cut += shards.filter(|shard| shard.storage.is_merging).count() as u64;
    }

    /// What its shards have done with their disks, over all starts.
    #[must_use]
    pub fn stored(&self) -> Stored {
        let shards = self.cores.iter().flat_map(|core| core.shard_gauges());
        shards.fold(self.stored_before, |sum, shard| {
            let StorageCounts {
                key_reads, page_reads, history_rows, spills, merges, full_merges, waits, ..
            } = shard.storage;
            sum.and(Stored {
                key_reads,
                page_reads,
                history_rows,
                spills,
                merges,
                full_merges,
                waits,
                ..Stored::default()
            })
        })
    }
}

/// How often shards needed their disks, as [`StorageCounts`] counts it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Stored {
    /// Reads for cold keys.
    pub key_reads: u64,
    /// Reads for entities.
    pub page_reads: u64,
    /// Entities that were created as history.
    pub history_rows: u64,
    /// Spills.
    pub spills: u64,
    /// Merges.
    pub merges: u64,
    /// The full ones of them.
    pub full_merges: u64,
    /// Waits for room.
    pub waits: u64,
    /// Merges in which the power failed.
    pub merges_cut: u64,
    /// Times that a shard gave up, because a read was damaged.
    pub damaged: u64,
}

impl Stored {
    /// Both together.
    #[must_use]
    pub fn and(self, other: Stored) -> Stored {
        Stored {
            key_reads: self.key_reads + other.key_reads,
            page_reads: self.page_reads + other.page_reads,
            history_rows: self.history_rows + other.history_rows,
            spills: self.spills + other.spills,
            merges: self.merges + other.merges,
            full_merges: self.full_merges + other.full_merges,
            waits: self.waits + other.waits,
            merges_cut: self.merges_cut + other.merges_cut,
            damaged: self.damaged + other.damaged,
        }
    }
}

impl fmt::Display for Stored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Stored {
            key_reads,
            page_reads,
            history_rows,
            spills,
            merges,
            full_merges,
            waits,
            merges_cut,
            damaged,
        } = self;
        write!(f, "{key_reads} reads of keys, {page_reads} of entities, {waits} waits for room, ")?;
        write!(
            f,
            "{history_rows} rows of history, {spills} spills, {merges} merges, {full_merges} of them full, "
        )?;
        write!(f, "{merges_cut} cut by the power, {damaged} damaged reads found")
    }
}
