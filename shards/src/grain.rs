//! The sizes of the pieces that a shard writes to its disk. No outcome depends on them.

/// The sizes of what a shard writes. A test makes them small, so that few events reach everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Grain {
    /// Rows of a page at most.
    pub page_rows: u32,
    /// Pages of a record: [`Grain::record_pages_max`] at most.
    pub record_pages: u32,
    /// Pages that one step of a merge reads, about.
    pub range_pages: u32,
    /// Runs of like size that merge into one.
    pub fan_in: u32,
    /// No full merge begins while the log of runs has fewer bytes.
    pub full_merge_bytes: u64,
    /// Cold keys that a table does not tell apart: a power of two.
    pub group_keys: u32,
    /// A shard asks for a checkpoint after it has loaded or newly changed so many entities (G21).
    pub checkpoint_entities: u32,
    /// It also asks after so much work. A run in a held turn counts 4, and 1 for each entity that it uses. Each 64
    /// units of fuel count 1 (G21).
    pub checkpoint_work: u32,
    /// A shard whose domains reach turns to runs at so many entities, so that its checkpoints stay short (G28).
    pub whole_entities: u32,
    /// Its ring holds so many keys at most. A start reads each key that has not turned cold (G50).
    pub hot_keys: u32,
    /// Bytes of a batch of history at most.
    pub history_bytes: u64,
    /// The bits of a hash that count. All starts of one replica must have the same.
    pub hash_mask: u64,
}

impl Grain {
    /// What the engine has.
    pub const USUAL: Grain = Grain {
        page_rows: u32::MAX,
        record_pages: Grain::SMALL_RECORD_PAGES,
        range_pages: 64,
        fan_in: 8,
        full_merge_bytes: 128 << 20,
        group_keys: 4096,
        checkpoint_entities: 512 << 10,
        checkpoint_work: 4 << 20,
        whole_entities: 512 << 10,
        hot_keys: 16 << 20,
        history_bytes: 512 << 20,
        hash_mask: u64::MAX,
    };

    /// So many pages fit the smallest segment. No record has more before version 9.
    pub(crate) const SMALL_RECORD_PAGES: u32 = 16;

    /// Pages of a record in a log with such segments. A start lists each record, so they are large.
    #[must_use]
    pub const fn record_pages_max(segment_bytes: u64) -> u32 {
        if segment_bytes >= 16 << 20 { 64 } else { Grain::SMALL_RECORD_PAGES }
    }

    /// Runs of history from which on the large ones merge, too (G27).
    pub(crate) fn history_runs(&self) -> usize {
        32 * self.fan_in as usize
    }
}
