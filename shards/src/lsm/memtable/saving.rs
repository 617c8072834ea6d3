//! What a checkpoint takes of the entities (X5): each as it was after every stripe up to the checkpoint's slot,
//! although stripes above it go on.
//!
//! A record is *saved* when the checkpoint has its state or does not want it. Three things save a record:
//! 1. It is added after the checkpoint began: the entity did not exist.
//! 2. A turn of a slot above the checkpoint acquires it, be it to change it here or to lend it. By the order of the
//!    queue every stripe up to the checkpoint has given it back, so its state is the one wanted: the pre-image is kept.
//! 3. The walk over all records comes to it, once every stripe up to the checkpoint has given everything back.
//!
//! Once the records are a cache, saving takes the row of a changed record, and the walk visits only those (G13).

use alloc::vec::Vec;

use assize_wire::Slot;
use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::{SavedEntity, SumDigest};

use crate::limits::CHECKPOINT_STEP_PRE_IMAGE_BYTES;
use crate::lsm::disk::Disk;

use super::bits::Bits;
use super::entities::{Entities, FLAGS, IN_USE, USED};
use super::sum::RunningSum;

/// A checkpoint of a home's entities that is being taken.
#[derive(Debug)]
pub(super) struct Saving {
    /// The checkpoint's slot.
    slot: Slot,
    /// Records below this one were walked over.
    cursor: u32,
    /// Records from this one on were added later.
    end: u32,
    /// Records that were neither added nor acquired since it began. Behind the walk these bits mean nothing.
    pub(super) unsaved: Bits,
    /// Entities that were acquired before the walk came to them.
    pre_images: Vec<PreImages>,
    /// Of a cache: the sum over the entities after the slot, but for changed records that are not saved (G17).
    pub(super) sum: RunningSum,
    /// The walk only comes to its end, and takes nothing.
    is_given_up: bool,
}

/// Some pre-images, at most about [`CHECKPOINT_STEP_PRE_IMAGE_BYTES`].
#[derive(Debug, Default)]
struct PreImages {
    encoded: Vec<u8>,
    count: u64,
}

impl Entities {
    /// Begins a checkpoint after `slot`. Every turn of the slot is open, and none of a slot above it.
    pub(crate) fn begin_saving(&mut self, slot: Slot) {
        assert!(self.saving.is_none(), "a checkpoint of slot {slot} within another one");
        self.runs.history.begin_checkpoint();
        self.saving = Some(Saving {
            slot,
            cursor: 0,
            end: self.fresh,
            unsaved: Bits::below(self.fresh),
            pre_images: Vec::new(),
            sum: core::mem::take(&mut self.cache.sum),
            is_given_up: false,
        });
    }

    /// Nobody wants the rest of the checkpoint.
    pub(crate) fn give_up_saving(&mut self) {
        self.saving.iter_mut().for_each(|saving| saving.is_given_up = true);
    }

    /// The checkpoint has listed its runs, or has none: spills may go on (G14). Returns the sum of a cache.
    pub(crate) fn end_saving(&mut self) -> SumDigest {
        self.runs.history.end_checkpoint();
        let sum: SumDigest = self.saving.take().map_or(SumDigest::EMPTY, |saving| saving.sum.value());
        self.cache.sum.join(sum);
        sum
    }

    /// Whether rows of a checkpoint wait for the disk.
    pub(crate) fn is_writing_checkpoint(&self) -> bool {
        self.saving.is_some() && self.runs.changes.sealed() > 0 || self.runs.history.is_writing_checkpoint()
    }

    /// One step of writing history. True if it did something.
    pub(crate) fn write_history(&mut self, disk: &mut Disk) -> bool {
        let Some(sum) = self.runs.write_history(disk) else { return false };
        // Only its own batches are written while a checkpoint is taken (G26).
        self.saving.as_mut().map_or(&mut self.cache.sum, |saving| &mut saving.sum).join(sum);
        true
    }

    /// A turn of `slot` has the entity from now on, and may change it; every earlier turn is over for it. The one place
    /// where an entity passes to a new holder. The only shard of a replica comes here at each use of an entity, so a
    /// second time for the same turn must change nothing.
    #[inline]
    pub(crate) fn acquire(&mut self, at: u32, slot: Slot) {
        if self.saving.as_ref().is_some_and(|saving| slot > saving.slot) && !canary::armed(Canary::NoPreImage)
        {
            self.save_pre_image(at);
        }
    }

    /// The same for a turn that has claimed the entity: the clock hand is to pass it once more (G12).
    #[inline]
    pub(crate) fn lend(&mut self, at: u32, slot: Slot) {
        self.record_mut(at)[FLAGS] |= USED;
        self.acquire(at, slot);
    }

    /// Walks on: appends pre-images, or the entities of up to `records` records, to `out`, and says how many entities
    /// that were, or nothing when there are no more: then the checkpoint is complete here. Only once every stripe up to
    /// its slot has given everything back.
    pub(crate) fn save_next(&mut self, records: u32, out: &mut Vec<u8>) -> Option<u64> {
        let saving: &mut Saving = self.saving.as_mut()?;
        // First, so that they do not pile up.
        if let Some(PreImages { encoded, count }) = saving.pre_images.pop() {
            out.extend_from_slice(&encoded);
            return Some(count);
        }
        if self.cache.is_on {
            return self.save_next_changed(records).then_some(0);
        }
        let (from, mut to) = (saving.cursor, saving.end.min(saving.cursor + records));

        let mut count = 0;
        // The caller has counted on states that fit their records.
        let full: usize =
            if self.overflow.bytes > 0 { out.len() + CHECKPOINT_STEP_PRE_IMAGE_BYTES } else { usize::MAX };
        let wanted = from..to;
        for at in wanted {
            if out.len() >= full {
                to = at;
                break;
            }
            if self.is_wanted(at) {
                count += u64::from(self.save(at, out));
            }
        }
        self.saving.as_mut()?.cursor = to;
        (from < to).then_some(count)
    }

    /// The same in a cache, for so many changed records. False when there are no more.
    fn save_next_changed(&mut self, records: u32) -> bool {
        let Some(Saving { cursor: from, end, .. }) = self.saving else { return false };
        let end = end.min(from.saturating_add(records.saturating_mul(SKIPPED_FOR_A_RECORD)));
        let mut cursor = from;
        for _ in 0..records {
            let Some(at) = self.cache.changed.first_in(cursor, end) else {
                cursor = end;
                break;
            };
            let later = |distance: u32| self.cache.changed.first_in(end.min(at + distance), end);
            later(24).inspect(|later| self.prefetch_record(*later));
            later(4).inspect(|later| self.prefetch_state(*later));
            later(12).and_then(|later| self.prefetch_place(later));
            if self.is_wanted(at) {
                self.save(at, &mut Vec::new());
            }
            cursor = at + 1;
        }
        self.saving.iter_mut().for_each(|saving| saving.cursor = cursor);
        from < cursor
    }

    #[cold]
    fn save_pre_image(&mut self, at: u32) {
        if !self.is_wanted(at) {
            return;
        }
        let Some(saving) = &mut self.saving else { return };
        let open = saving.pre_images.pop_if(|last| last.encoded.len() < CHECKPOINT_STEP_PRE_IMAGE_BYTES);
        let mut last: PreImages = open.unwrap_or_default();
        last.count += u64::from(self.save(at, &mut last.encoded));
        if let Some(saving) = self.saving.as_mut().filter(|_| last.count > 0) {
            saving.pre_images.push(last);
        }
    }

    #[inline]
    pub(super) fn is_wanted(&self, at: u32) -> bool {
        self.saving.as_ref().is_some_and(|saving| at >= saving.cursor && saving.unsaved.has(at))
            && self.record(at)[FLAGS] & IN_USE != 0
    }

    /// Appends the entity if it exists, and says whether it did. A cache appends nothing.
    #[inline]
    fn save(&mut self, at: u32, out: &mut Vec<u8>) -> bool {
        self.saving.iter_mut().for_each(|saving| saving.unsaved.clear(at));
        let is_given_up: bool = self.saving.as_ref().is_some_and(|saving| saving.is_given_up);
        if self.cache.is_on {
            self.save_row(at, is_given_up);
            return false;
        }
        let (domain, id) = (self.name(at).domain(), self.name(at).id());
        let state = self.state(at).filter(|_| !is_given_up);
        state.inspect(|state| SavedEntity { domain, id, state }.encode(out)).is_some()
    }

    #[inline(never)]
    fn save_row(&mut self, at: u32, is_given_up: bool) {
        if !self.is_changed(at) {
            return;
        }
        if !is_given_up {
            self.take_row(at, true);
        } else if canary::armed(Canary::GivenUpClears) {
            self.mark_clean(at);
        }
    }
}

/// The walk passes so many clean records in the time that it takes for a changed one.
const SKIPPED_FOR_A_RECORD: u32 = 1024;
