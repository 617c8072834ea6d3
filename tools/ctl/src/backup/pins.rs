//! Segments of a running replica, kept from being recycled while they are copied.
//!
//! A **pin** is a second name of a segment's file, in `pinned` below the data directory. The replica overwrites no file
//! that has one: where it would recycle it, it makes a new one. So pins take the space of what a checkpoint gives up
//! meanwhile, until they are removed: by whoever made them, also if it is interrupted, or, if that was killed, by the
//! next backup or the replica's next start.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use assize_device::directory::PINNED_FOLDER;
use assize_device::{Place, ReadOnlyDirectory};
use assize_wal::SegmentReader;

use super::copying::Interrupted;
use super::{Signals, make_folder, remove_folder};
use crate::exit::Ended;

/// All segments that were there when [`Pins::add`] was called, each time.
pub(super) struct Pins {
    data: ReadOnlyDirectory,
    folder: PathBuf,
    /// One pin of each log. A start of the replica removes all pins.
    witnesses: Vec<PathBuf>,
    /// The data directory itself, locked. `backup take` and `backup follow` would remove each other's pins.
    _turn: File,
}

impl Pins {
    /// None yet; what an earlier one left is removed. It waits while another process copies this replica.
    pub(super) fn new(data: &ReadOnlyDirectory, signals: &Signals) -> Result<Pins, Ended> {
        let failed = |error| Ended::Io(format!("locking {}", data.root().display()), error);
        let turn = File::open(data.root()).map_err(failed)?;
        loop {
            match turn.try_lock() {
                Ok(()) => break,
                Err(TryLockError::WouldBlock) => signals.check()?,
                Err(TryLockError::Error(error)) => return Err(failed(error)),
            }
            // A lock that blocks would keep it from obeying a signal.
            thread::sleep(TRIED_EVERY);
        }
        let folder = data.root().join(PINNED_FOLDER);
        remove_folder(&folder)?;
        Ok(Pins { data: data.clone(), folder, witnesses: Vec::new(), _turn: turn })
    }

    /// The pinned segments, laid out as in a data directory.
    pub(super) fn directory(&self) -> ReadOnlyDirectory {
        ReadOnlyDirectory::unlocked(&self.folder)
    }

    /// Pins every segment that is there now. It fails if earlier pins have gone, because whoever has read those may
    /// have taken that for the end of a log.
    pub(super) fn add(&mut self) -> Result<(), Interrupted> {
        if !self.witnesses.iter().all(|pin| pin.exists()) {
            return Err(Interrupted::Gone);
        }
        let failed = |path: &Path, error| {
            Interrupted::from(Ended::Io(
                format!("keeping {} (it takes the rights of the replica's own user)", path.display()),
                error,
            ))
        };
        let mut data = self.data.clone();
        for log in data.logs()? {
            for (segment, _) in data.segments(log)? {
                let place = Place::Segment(log, segment);
                let (from, pin) = (place.path(self.data.root()), place.path(&self.folder));
                if pin.exists() {
                    continue;
                }
                let folder = pin.parent().unwrap_or(&self.folder);
                make_folder(folder)?;
                match fs::hard_link(&from, &pin) {
                    Ok(()) => {}
                    Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(Interrupted::Gone),
                    Err(error) => return Err(failed(&from, error)),
                }
                if self.witnesses.iter().all(|witness| witness.parent() != pin.parent()) {
                    self.witnesses.push(pin);
                }
            }
        }
        Ok(())
    }

    /// Removes all.
    pub(super) fn clear(&mut self) -> Result<(), Ended> {
        self.witnesses.clear();
        remove_folder(&self.folder)
    }
}

impl Drop for Pins {
    fn drop(&mut self) {
        // The next backup removes what cannot be removed now.
        let _ = self.clear();
    }
}

const TRIED_EVERY: Duration = Duration::from_millis(50);

#[cfg(test)]
mod tests {
    use assize_wal::SegmentId;
    use assize_wire::LogId;

    use super::*;

    #[test]
    fn a_backup_begins_again_once_a_start_has_removed_its_pins() {
        let data = tempfile::tempdir().unwrap();
        let segment = Place::Segment(LogId(0), SegmentId(0)).path(data.path());
        fs::create_dir(segment.parent().unwrap()).unwrap();
        fs::write(segment, []).unwrap();
        let Ok(mut pins) = Pins::new(&ReadOnlyDirectory::unlocked(data.path()), &Signals::unbound()) else {
            panic!("nobody else has the directory");
        };
        assert!(pins.add().is_ok() && pins.add().is_ok());
        fs::remove_dir_all(data.path().join(PINNED_FOLDER)).unwrap();
        assert!(matches!(pins.add(), Err(Interrupted::Gone)));
        assert!(pins.clear().is_ok() && pins.add().is_ok());
    }
}
