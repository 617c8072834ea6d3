//! While tables of cold keys are bare, the keys of a stripe are looked up in their atlases (G46).

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Range;

use assize_wire::EventKey;

use super::table::Table;
use crate::lsm::disk::{Damage, Disk, DiskRead, Ticket};
use crate::lsm::runs::{Atlas, Member, Run};

/// The pages of atlases that one stripe needs.
#[derive(Debug, Default)]
pub(super) struct AtlasReads {
    wanted: Vec<Wanted>,
    reading: VecDeque<(Ticket, Wanted)>,
}

#[derive(Debug)]
struct Wanted {
    key: EventKey,
    hash: u64,
    atlas: Arc<Run>,
    page: usize,
    /// Its page has failed the check once.
    is_suspect: bool,
}

impl AtlasReads {
    pub(super) fn add(&mut self, key: EventKey, hash: u64, atlas: &Arc<Run>) {
        let wanted = |page| Wanted { key, hash, atlas: Arc::clone(atlas), page, is_suspect: false };
        self.wanted.extend(Atlas(atlas).pages_of(hash).map(wanted));
    }

    pub(super) fn is_done(&self) -> bool {
        self.wanted.is_empty() && self.reading.is_empty()
    }

    /// Tells `found` among which numbers of the bare tables a key may be. True if a page has come.
    pub(super) fn step(
        &mut self,
        tables: &VecDeque<Table>,
        disk: &mut Disk,
        mut found: impl FnMut(EventKey, Range<u64>),
    ) -> bool {
        let bare: Vec<&Table> = tables.iter().filter(|table| table.is_bare).collect();
        let mut has_come = false;
        while let Some(block) = self.reading.front().and_then(|(ticket, _)| disk.take(*ticket)) {
            has_come = true;
            let (ticket, wanted) = self.reading.pop_front().expect("its page has come");
            match wanted.search(&block, &bare, &mut found) {
                Err(Damage::Disk(place)) if !wanted.is_suspect => {
                    disk.read_again(DiskRead { ticket, place, is_record: false, is_suspect: true });
                    self.reading.push_back((ticket, Wanted { is_suspect: true, ..wanted }));
                }
                // The stripe must not run without this page (G3).
                Err(damage) => {
                    disk.damage.get_or_insert(damage);
                    self.reading.push_back((ticket, wanted));
                }
                Ok(()) => {}
            }
        }
        while self.reading.len() < READS_MAX
            && let Some(wanted) = self.wanted.pop()
        {
            self.reading.push_back((disk.read(Atlas(&wanted.atlas).place_of(wanted.page), false), wanted));
        }
        has_come
    }

    pub(super) fn give_up(&mut self, disk: &mut Disk) {
        for (ticket, _) in core::mem::take(self).reading {
            disk.forget(ticket);
        }
    }
}

impl Wanted {
    fn search(
        &self,
        block: &[u8],
        bare: &[&Table],
        found: &mut impl FnMut(EventKey, Range<u64>),
    ) -> Result<(), Damage> {
        // The entries of one member follow each other.
        let mut last: Option<(&Member, Option<&Table>)> = None;
        Atlas(&self.atlas).read(self.page, block, |member, slot| {
            if last.is_none_or(|(before, _)| !core::ptr::eq(before, member)) {
                last = Some((member, bare.iter().copied().find(|table| table.member() == *member)));
            }
            if let Some((_, Some(table))) = last
                && let Some(numbers) = table.numbers_in_slot(slot, self.hash)
            {
                found(self.key, numbers);
            }
        })
    }
}

/// Pages that one stripe reads at once.
const READS_MAX: usize = 128;
