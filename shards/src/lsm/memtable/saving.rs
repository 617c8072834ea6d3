//! What a checkpoint takes of the entities (X5): each as it was after every stripe up to the checkpoint's slot,
//! although stripes above it go on.
//!
//! A record is *saved* when the checkpoint has its state or does not want it. Three things save a record:
//! 1. It is added after the checkpoint began: the entity did not exist.
//! 2. A turn of a slot above the checkpoint acquires it, be it to change it here or to lend it. By the order of the
//!    queue every stripe up to the checkpoint has given it back, so its state is the one wanted: the pre-image is kept.
//! 3. The walk over all records comes to it, once every stripe up to the checkpoint has given everything back.
//!
//! Once the records are a cache, saving takes the row of a changed record and leaves a clean one alone (G13).
//!
//! Whether a record is saved is one bit, whose meaning turns over with each checkpoint, so that beginning one touches
//! no record.
//!
//! Invariants: while no checkpoint is taken every record in use is saved; the walk leaves only saved ones behind it.

use alloc::vec::Vec;

use assize_wire::Slot;
use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::{SavedEntity, SumDigest};

use crate::limits::CHECKPOINT_STEP_PRE_IMAGE_BYTES;

use super::entities::{Entities, FLAGS, IN_USE, SAVED, USED};

/// A checkpoint of a home's entities that is being taken.
#[derive(Debug)]
pub(super) struct Saving {
    /// The checkpoint's slot.
    slot: Slot,
    /// Records below this one were walked over.
    cursor: u32,
    /// Records from this one on were added later.
    end: u32,
    /// Entities that were acquired before the walk came to them.
    pre_images: Vec<PreImages>,
    /// Of a cache: the sum over the entities after the slot, but for changed records that are not saved (G17).
    pub(super) sum: SumDigest,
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
        self.saved_flag ^= SAVED;
        let (end, sum) = (self.fresh, self.cache.sum);
        self.saving = Some(Saving { slot, cursor: 0, end, pre_images: Vec::new(), sum, is_given_up: false });
    }

    /// Nobody wants the rest of the checkpoint.
    pub(crate) fn give_up_saving(&mut self) {
        self.saving.iter_mut().for_each(|saving| saving.is_given_up = true);
    }

    /// The checkpoint has listed its runs, or has none: spills may go on (G14). Returns the sum of a cache.
    pub(crate) fn end_saving(&mut self) -> SumDigest {
        self.saving.take().map_or(SumDigest::EMPTY, |saving| saving.sum)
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

    /// Panics when a promise at the head of this file is broken.
    pub(super) fn check_saving(&self) {
        let walked = self.saving.as_ref().map_or(self.fresh, |saving| saving.cursor);
        let missed = (0..walked).find(|at| self.is_wanted(*at));
        assert!(missed.is_none(), "record {missed:?} is behind the walk and not saved");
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

    pub(super) fn is_wanted(&self, at: u32) -> bool {
        let flags = self.record(at)[FLAGS];
        flags & IN_USE != 0 && flags & SAVED != self.saved_flag
    }

    /// Appends the entity if it exists, and says whether it did. A cache appends nothing.
    #[inline]
    fn save(&mut self, at: u32, out: &mut Vec<u8>) -> bool {
        let saved_flag = self.saved_flag;
        let flags = &mut self.record_mut(at)[FLAGS];
        *flags = *flags & !SAVED | saved_flag;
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
            self.verify(at);
        } else if !is_given_up {
            let hash: SumDigest = self.take_row(at);
            self.saving.iter_mut().for_each(|saving| saving.sum.join(hash));
        } else if canary::armed(Canary::GivenUpClears) {
            self.mark_clean(at);
        }
    }
}
