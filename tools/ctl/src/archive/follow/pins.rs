//! Keeps the segments that the archive lacks, by hard links, and never so many that the disk fills up (Y3).
//!
//! Invariants:
//! * the archive has reached none of the checkpoints that it remembers;
//! * it remembers only the cuts of logs of stripes.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use assize_device::{Place, ReadOnlyDirectory};
use assize_node::LogIds;
use assize_wal::superblock::LogCut;
use assize_wal::{Block, DeviceError, SegmentId, SegmentReader, Superblock};
use assize_wire::{LogId, Slot};

use crate::backup::make_folder;
use crate::exit::Ended;

/// A data directory, with the pinned segments that it has given up.
pub(super) struct Pins {
    data: ReadOnlyDirectory,
    pinned: ReadOnlyDirectory,
    /// Where the logs began after each checkpoint that the archive has not reached.
    checkpoints: BTreeMap<Slot, Vec<LogCut>>,
    /// The archive's end, as it was last told.
    archived: Slot,
}

/// A pinned segment.
struct Pin {
    log: LogId,
    segment: SegmentId,
}

impl Pins {
    pub(super) fn of(data: &Path) -> Pins {
        let pinned = ReadOnlyDirectory::unlocked(&data.join(crate::archive::FOLDER).join("pins"));
        Pins {
            data: ReadOnlyDirectory::unlocked(data),
            pinned,
            checkpoints: BTreeMap::new(),
            archived: Slot::ZERO,
        }
    }

    /// Pins the new segments, and releases those that the archive has or that are too many.
    pub(super) fn tend(
        &mut self,
        superblock: &Superblock,
        archived: Slot,
        bytes_max: u64,
    ) -> Result<(), Ended> {
        let cuts: Vec<LogCut> =
            superblock.cuts.iter().copied().filter(|cut| LogIds::purpose(cut.log) == "stripes").collect();
        self.checkpoints.insert(superblock.checkpoint.map_or(Slot::ZERO, |at| at.slot), cuts.clone());
        let reached: Vec<LogCut> = self
            .checkpoints
            .extract_if(..=archived, |_, _| true)
            .last()
            .map(|(_, cuts)| cuts)
            .unwrap_or_default();
        self.archived = archived;
        let root: PathBuf = self.pinned.root().to_owned();
        let mut given_up: Vec<Pin> = Vec::new();
        let mut new: Vec<Place> = Vec::new();
        for &LogCut { log, first_segment, .. } in &cuts {
            let needed: SegmentId =
                reached.iter().find(|cut| cut.log == log).map_or(SegmentId(0), |cut| cut.first_segment);
            let pinned: Vec<(SegmentId, u64)> = self.pinned.segments(log).unwrap_or_default();
            for &(segment, _) in pinned.iter().filter(|(segment, _)| *segment < first_segment) {
                let pin = Pin { log, segment };
                if segment < needed { self.release(&pin, &cuts)? } else { given_up.push(pin) }
            }
            let unpinned = self
                .data
                .segments(log)?
                .into_iter()
                .filter(|found| found.0 >= first_segment && pinned.iter().all(|pin| pin.0 != found.0));
            new.extend(unpinned.map(|(segment, _)| Place::Segment(log, segment)));
        }
        let free: u64 = rustix::fs::statvfs(self.data.root())
            .map_or(0, |found| found.f_bavail.saturating_mul(found.f_frsize));
        if given_up.len() as u64 * superblock.segment_bytes > bytes_max.min(free) {
            for pin in &given_up {
                self.release(pin, &cuts)?;
            }
            self.checkpoints.clear();
        }
        for place in new {
            make_folder(place.path(&root).parent().unwrap_or(&root))?;
            self.done(fs::hard_link(place.path(self.data.root()), place.path(&root)))?;
        }
        Ok(())
    }

    /// Removes a pin. A segment that the replica still has keeps its pin, because the next checkpoint may give it up.
    fn release(&self, &Pin { log, segment }: &Pin, cuts: &[LogCut]) -> Result<(), Ended> {
        let is_given_up = cuts.iter().any(|cut| cut.log == log && segment < cut.first_segment);
        assert!(
            is_given_up,
            "Y3: segment {segment} of log {log} would lose its pin, and the replica has {cuts:?}"
        );
        self.done(fs::remove_file(Place::Segment(log, segment).path(self.pinned.root())))
    }

    /// A file that has gone meanwhile is no error.
    fn done(&self, result: io::Result<()>) -> Result<(), Ended> {
        match result {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                Err(Ended::Io(format!("keeping segments in {}", self.pinned.root().display()), error))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn check_invariants(&self) {
        if let Some((&oldest, _)) = self.checkpoints.first_key_value() {
            assert!(
                oldest > self.archived,
                "Y3: checkpoint {oldest} keeps its pins, and the archive has slot {}",
                self.archived
            );
        }
        // Each checkpoint is the newest one at first, and an outage may leave many.
        for cut in self.checkpoints.values().next_back().into_iter().flatten() {
            assert!(
                LogIds::purpose(cut.log) == "stripes",
                "Y3: log {} has no stripes, and is pinned",
                cut.log
            );
        }
    }
}

impl SegmentReader for Pins {
    fn logs(&mut self) -> Result<Vec<LogId>, DeviceError> {
        self.data.logs()
    }

    fn segments(&mut self, log: LogId) -> Result<Vec<(SegmentId, u64)>, DeviceError> {
        let pinned: Vec<(SegmentId, u64)> = self.pinned.segments(log).unwrap_or_default();
        Ok(pinned
            .into_iter()
            .chain(self.data.segments(log)?)
            .collect::<BTreeMap<_, _>>()
            .into_iter()
            .collect())
    }

    fn read(
        &mut self,
        log: LogId,
        segment: SegmentId,
        offset: u64,
        into: &mut [Block],
    ) -> Result<(), DeviceError> {
        self.data
            .read(log, segment, offset, into)
            .or_else(|error| self.pinned.read(log, segment, offset, into).map_err(|_| error))
    }

    fn flush(&mut self, log: LogId) -> Result<(), DeviceError> {
        self.data.flush(log)
    }

    fn read_superblock(&mut self, copy: u8) -> Result<Option<Vec<Block>>, DeviceError> {
        self.data.read_superblock(copy)
    }
}
