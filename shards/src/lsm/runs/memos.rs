//! **Memos** tell a replay what a shard has looked for in vain (G47). Without them it would read the atlases for each
//! new entity and each new key. A memo that is missing costs only those reads.
//!
//! A memo states facts that never change, so it holds for any start:
//! * these entities have no row in these runs, and none in the members of these atlases;
//! * these stripes have no live key below these numbers.
//!
//! It has the counts of its ids and of its stripes (4 each), the ids (8 each), the [`StripeMemo`]s, and the names.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use assize_wire::{Hash, ShardId};
use zerocopy::little_endian::{U16, U32, U64};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use super::row::{Order, Tags};
use crate::Name;
use crate::grain::Grain;

/// Names the keys that one stripe has for one Warden.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    FromBytes,
    IntoBytes,
    Immutable,
    KnownLayout,
    Unaligned,
)]
#[repr(C)]
pub(crate) struct StripeKeys {
    /// The beginning of the hash of its slot's manifest. That stands for the whole log up to there.
    manifest: [u8; 16],
    shard: U16,
}

impl StripeKeys {
    pub(crate) fn of(manifest: Hash, shard: ShardId) -> StripeKeys {
        StripeKeys { manifest: manifest.0.as_chunks().0[0], shard: shard.0.into() }
    }
}

#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, Immutable, KnownLayout, Unaligned)]
#[repr(C)]
struct StripeMemo {
    keys: StripeKeys,
    lowest_live: U64,
}

/// What a shard's memos are about.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Topics {
    /// Of runs and of atlases.
    pub(super) ids: Vec<u64>,
    /// The kinds of entities that those have.
    pub(super) tags: Tags,
    pub(super) has_keys: bool,
}

/// Runs or atlases that have gone. The active checkpoint may still list them, so memos stay about them.
#[derive(Debug, Default)]
pub(super) struct Former {
    pub(super) ids: Vec<u64>,
    pub(super) tags: Tags,
    /// The upper halves of the hashes of the entities whose rows have gone with them, ascending.
    pub(super) dropped: Vec<u32>,
}

/// The memos that are not written yet.
#[derive(Debug)]
pub(crate) struct Memos {
    order: Order,
    topics: Topics,
    /// The oldest first. They go in that order, so no id outlasts the entities that were dropped from it.
    formers: VecDeque<Former>,
    /// So many of those had gone when the runs of the last checkpoint were listed.
    unlisted: usize,
    stripes: Vec<StripeMemo>,
    names: Vec<Name>,
    /// The open memo is full with so many stripes and names.
    entries_max: usize,
    sealed: VecDeque<Vec<u8>>,
}

impl Memos {
    pub(super) fn new(order: Order, grain: &Grain) -> Memos {
        Memos {
            order,
            topics: Topics::default(),
            formers: VecDeque::new(),
            unlisted: 0,
            stripes: Vec::new(),
            names: Vec::new(),
            entries_max: (grain.atlas_entries / 4).clamp(1, ENTRIES_MAX as u64) as usize,
            sealed: VecDeque::new(),
        }
    }

    /// What comes from now on is about these, and about the former ones.
    pub(super) fn turn_to(&mut self, mut topics: Topics) {
        for former in &self.formers {
            topics.ids.extend(&former.ids);
            topics.tags.join(former.tags);
        }
        topics.ids.truncate(IDS_MAX);
        if topics != self.topics {
            self.seal();
            self.topics = topics;
        }
    }

    /// These go now. Call [`Memos::turn_to`] before the next entity is added.
    pub(super) fn keep_former(&mut self, former: Former) {
        self.formers.push_back(former);
        self.forget_formers(self.formers.len().saturating_sub(FORMERS_MAX));
    }

    /// A checkpoint lists the runs as they are.
    pub(super) fn note_listed(&mut self) {
        self.unlisted = self.formers.len();
    }

    /// That checkpoint is active. Call [`Memos::turn_to`] before the next entity is added.
    pub(super) fn note_active(&mut self) {
        self.forget_formers(self.unlisted);
    }

    fn forget_formers(&mut self, count: usize) {
        if count > 0 {
            self.seal();
            self.formers.drain(..count);
            self.unlisted = self.unlisted.saturating_sub(count);
        }
    }

    /// This entity has no row in the runs that are topics, and none in the members of such atlases.
    #[inline(always)]
    pub(crate) fn add_absent(&mut self, name: &Name) {
        if self.topics.tags.has(name) {
            self.names.push(*name);
            self.seal_if_full();
        }
    }

    /// None of these keys is live under a lower number.
    pub(crate) fn add_stripe(&mut self, keys: StripeKeys, lowest_live: u64) {
        if self.topics.has_keys {
            self.stripes.push(StripeMemo { keys, lowest_live: lowest_live.into() });
            self.seal_if_full();
        }
    }

    /// An id may be what a purge is to erase, so none that came before it is written (U14).
    pub(super) fn forget(&mut self) {
        self.names.clear();
        self.sealed.clear();
    }

    pub(crate) fn has_sealed(&self) -> bool {
        !self.sealed.is_empty()
    }

    pub(crate) fn poll(&mut self) -> Option<Vec<u8>> {
        self.sealed.pop_front()
    }

    #[inline(always)]
    fn seal_if_full(&mut self) {
        if self.stripes.len() + self.names.len() >= self.entries_max {
            self.seal();
        }
    }

    #[cold]
    fn seal(&mut self) {
        let Memos { order, topics, formers, stripes, names, sealed, .. } = self;
        for Former { dropped, .. } in formers.iter().filter(|former| !former.dropped.is_empty()) {
            names.retain(|name| dropped.binary_search(&upper_half(order.hash(name))).is_err());
        }
        if stripes.len() + names.len() > 0 && sealed.len() < SEALED_MAX {
            let counts = [topics.ids.len() as u32, stripes.len() as u32];
            let parts = [counts.as_bytes(), topics.ids.as_bytes(), stripes.as_bytes(), names.as_bytes()];
            sealed.push_back(parts.concat());
        }
        stripes.clear();
        names.clear();
    }
}

/// A memo that a start has read.
struct Memo<'a> {
    ids: &'a [U64],
    stripes: &'a [StripeMemo],
    names: &'a [Name],
}

impl Memo<'_> {
    fn parse(payload: &[u8]) -> Option<Memo<'_>> {
        let (counts, rest) = <[U32; 2]>::read_from_prefix(payload).ok()?;
        let [id_count, stripe_count] = counts.map(|count| count.get() as usize);
        let (ids, rest) = <[U64]>::ref_from_prefix_with_elems(rest, id_count).ok()?;
        let (stripes, rest) = <[StripeMemo]>::ref_from_prefix_with_elems(rest, stripe_count).ok()?;
        Some(Memo { ids, stripes, names: <[Name]>::ref_from_bytes(rest).ok()? })
    }
}

/// What a start has learnt from the memos.
#[derive(Debug, Default)]
pub(super) struct Absences {
    /// The entities that no bare run has, by the top bits of their hashes.
    absent: Vec<Name>,
    /// Where the names of each value of those bits begin, and where the last ones end.
    starts: Vec<u32>,
    lowest_live: BTreeMap<StripeKeys, u64>,
}

impl Absences {
    /// The names of a memo count only if it is about all of these `ids`.
    pub(super) fn of(memos: &[Vec<u8>], ids: &[u64], order: Order) -> Absences {
        let memos: Vec<Memo<'_>> = memos.iter().filter_map(|payload| Memo::parse(payload)).collect();
        let counts = |memo: &&Memo<'_>| ids.iter().all(|id| memo.ids.contains(&U64::new(*id)));
        let names = || memos.iter().filter(counts).flat_map(|memo| memo.names);
        let groups = names().count() / GROUP_NAMES + 1;
        let mut starts = alloc::vec![0_u32; groups + 1];
        for name in names() {
            starts[group_of(order.hash(name), groups)] += 1;
        }
        for group in 1..=groups {
            starts[group] += starts[group - 1];
        }
        // Each group is filled from its end, so its number in `starts` comes down to its beginning.
        let mut absent: Vec<Name> = names().copied().collect();
        for name in names() {
            let start = &mut starts[group_of(order.hash(name), groups)];
            *start -= 1;
            absent[*start as usize] = *name;
        }
        let stripes = memos.iter().flat_map(|memo| memo.stripes);
        let lowest_live = stripes.map(|stripe| (stripe.keys, stripe.lowest_live.get())).collect();
        Absences { absent, starts, lowest_live }
    }

    pub(super) fn is_absent(&self, name: &Name, hash: u64) -> bool {
        let group = group_of(hash, self.starts.len() - 1);
        self.absent[self.starts[group] as usize..self.starts[group + 1] as usize].contains(name)
    }

    /// 0 if no memo has this stripe.
    pub(super) fn lowest_live(&self, keys: StripeKeys) -> u64 {
        self.lowest_live.get(&keys).copied().unwrap_or(0)
    }
}

/// What a [`Former`] keeps of a hash.
pub(super) fn upper_half(hash: u64) -> u32 {
    (hash >> 32) as u32
}

fn group_of(hash: u64, groups: usize) -> usize {
    (((hash >> 32) * groups as u64) >> 32) as usize
}

/// So many names lie in a group on average. The beginnings of all groups then fit the processor's cache.
const GROUP_NAMES: usize = 8;

const ENTRIES_MAX: usize = 2048;
const IDS_MAX: usize = 512;

/// Where no checkpoint becomes active, the oldest go all the same.
const FORMERS_MAX: usize = 32;

/// Where the disk takes no more, further memos are lost.
const SEALED_MAX: usize = 256;

const _: () = assert!(
    8 + 8 * IDS_MAX + ENTRIES_MAX * size_of::<StripeMemo>() <= crate::pieces::PIECE_BYTES,
    "a memo fits the smallest segment"
);
