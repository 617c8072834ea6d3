//! The files of a replica's journals: what a start does with them (J7, J8), and how others read them (J10).

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use assize_wal::journal::{Contents, Journal, JournalFault, Journaled, Stamp, owner_of};
use assize_wal::{BLOCK_BYTES, DeviceError, Superblock};
use assize_wire::LogId;
use zerocopy::IntoBytes;

use crate::dax::{Mapping, Medium, Region};
use crate::directory::{
    DataDirectory, create_folder, device_error, direct_options, segment_path, sync_directory,
};
use crate::shortage::outlast;

/// The journal of one log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalFile {
    /// The log.
    pub log: LogId,
    /// The file. Replicas may share a directory, because the name has the owner.
    pub path: PathBuf,
    owner: u64,
    incarnation: u64,
}

/// A journal whose records the disk has. This process holds it until it is dropped.
#[derive(Debug)]
pub struct Drained {
    journal: JournalFile,
    file: File,
    contents: Contents,
}

impl JournalFile {
    /// Where it lies in `directory`, for the start that `superblock` records.
    #[must_use]
    pub fn new(directory: &Path, superblock: &Superblock, log: LogId) -> JournalFile {
        let owner: u64 = owner_of(superblock, log);
        let name: String = format!("journal-{}-{:05}-{owner:016x}", superblock.replica.0, log.0);
        JournalFile { log, path: directory.join(name), owner, incarnation: superblock.incarnation.0 }
    }

    /// Copies its records into their segments and flushes those. The journal stays as it is, so a crash repeats that.
    ///
    /// # Errors
    /// It is lost or in use, or a segment cannot be written.
    pub fn drain(self, into: &DataDirectory) -> Result<Drained, JournalError> {
        let file: File = self.open(true)?;
        self.hold(&file)?;
        // A process that was killed may have stored what no fence followed.
        file.sync_all().map_err(self.failed("flushing"))?;
        let contents: Contents = self.checked(&file).map_err(|fault| self.lost(fault))?;
        for records in contents.records.chunk_by(|first, second| first.segment == second.segment) {
            let path: PathBuf = segment_path(into.root(), self.log, records[0].segment);
            let copy = || -> io::Result<()> {
                let segment: File = direct_options().open(&path)?;
                // The last writes of a killed process hold this lock.
                segment.lock()?;
                for record in records {
                    segment.write_all_at(record.blocks().as_slice().as_bytes(), record.offset)?;
                }
                segment.sync_all()
            };
            copy()
                .map_err(|error| JournalError::Disk(device_error(&error, "copying a journal into", &path)))?;
        }
        Ok(Drained { journal: self, file, contents })
    }

    /// Makes it an empty journal of this start. It takes its own file from `drained`, if that is there.
    ///
    /// # Errors
    /// The directory is not persistent memory, or has no room.
    pub fn begin(
        &self,
        bytes: u64,
        medium: Medium,
        drained: &mut Vec<Drained>,
    ) -> Result<Journaled<Mapping>, JournalError> {
        let stamp = |file: &File| Stamp {
            owner: self.owner,
            incarnation: self.incarnation,
            failed_saves: Region::of(file).failed_saves,
        };
        let map = |file: File| Mapping::new(file, medium).map_err(self.failed("mapping"));
        let own: Option<Drained> = drained.extract_if(.., |old| old.is_at(&self.path)).next();
        if let Some(own) = own.filter(|own| own.file.metadata().is_ok_and(|found| found.len() == bytes)) {
            let stamp: Stamp = stamp(&own.file);
            // A bad block forbids the mapping. The disk has the records, so a new file will do.
            if let Ok(mapping) = map(own.file) {
                return Ok(Journaled::new(Journal::empty(mapping, &own.contents, stamp), self.log));
            }
        }
        let (folder, unfinished) =
            (self.path.parent().unwrap_or(Path::new("/")), self.path.with_extension("unfinished"));
        let make = || -> Result<Journaled<Mapping>, JournalError> {
            let file: File = allocate(&unfinished, bytes).map_err(self.failed("making"))?;
            self.hold(&file)?;
            let (stamp, same): (Stamp, File) =
                (stamp(&file), file.try_clone().map_err(self.failed("making"))?);
            let journal: Journal<Mapping> = Journal::create(map(file)?, stamp);
            let named = same.sync_all().and_then(|()| fs::rename(&unfinished, &self.path));
            named.and_then(|()| sync_directory(folder)).map_err(self.failed("naming"))?;
            Ok(Journaled::new(journal, self.log))
        };
        create_durably(folder).map_err(self.failed("making the directory of"))?;
        make().inspect_err(|_| drop(fs::remove_file(&unfinished)))
    }

    /// What it holds now. Where its replica `may_run`, a read can meet an append or a start, and is then repeated.
    ///
    /// # Errors
    /// It is lost.
    pub fn read(&self, may_run: bool) -> Result<Contents, JournalError> {
        let file: File = self.open(false)?;
        let read = || match self.checked(&file) {
            Err(JournalFault::Newer) if may_run => contents_of(&file),
            found => found,
        };
        let tries: usize = if may_run { READS_MAX } else { 1 };
        (1..tries).find_map(|_| read().ok()).map_or_else(read, Ok).map_err(|fault| self.lost(fault))
    }

    fn checked(&self, file: &File) -> Result<Contents, JournalFault> {
        let expected = Stamp {
            owner: self.owner,
            incarnation: self.incarnation,
            failed_saves: Region::of(file).failed_saves,
        };
        contents_of(file).and_then(|contents| contents.check(expected).map(|()| contents))
    }

    fn open(&self, writes: bool) -> Result<File, JournalError> {
        outlast(|| OpenOptions::new().read(true).write(writes).open(&self.path)).map_err(|error| match error
            .kind()
        {
            io::ErrorKind::NotFound => self.lost(JournalFault::Missing),
            _ => self.failed("opening")(error),
        })
    }

    /// A core of the last start may still wait for its disk. A copy of the data directory may run for ever.
    fn hold(&self, file: &File) -> Result<(), JournalError> {
        let until: Instant = Instant::now() + HELD_MAX;
        loop {
            match file.try_lock() {
                Ok(()) => return Ok(()),
                Err(TryLockError::WouldBlock) if Instant::now() < until => std::thread::sleep(HELD_MAX / 500),
                Err(TryLockError::WouldBlock) => return Err(JournalError::InUse(self.path.clone())),
                Err(TryLockError::Error(error)) => return Err(self.failed("locking")(error)),
            }
        }
    }

    fn lost(&self, fault: JournalFault) -> JournalError {
        JournalError::Lost { path: self.path.clone(), fault }
    }

    fn failed(&self, doing: &'static str) -> impl Fn(io::Error) -> JournalError {
        move |error| JournalError::Host { doing, path: self.path.clone(), error }
    }
}

impl Drained {
    /// How many records it held.
    #[must_use]
    pub fn records(&self) -> usize {
        self.contents.records.len()
    }

    /// Removes it, once the superblock no longer names it. A file that stays does no harm.
    pub fn remove(self) {
        let _ = fs::remove_file(&self.journal.path);
    }

    /// Two paths may spell the same directory differently.
    fn is_at(&self, path: &Path) -> bool {
        path.canonicalize().is_ok_and(|path| self.journal.path.canonicalize().is_ok_and(|own| own == path))
    }
}

/// Whether a journal could be mapped in this directory, or else in the nearest one above it. It leaves no file.
///
/// # Errors
/// Why not.
pub fn probe(directory: &Path, medium: Medium) -> io::Result<Region> {
    let there: &Path = directory.ancestors().find(|above| above.exists()).unwrap_or(Path::new("."));
    let file: File = OpenOptions::new().read(true).write(true).custom_flags(libc::O_TMPFILE).open(there)?;
    file.write_all_at(&[0; BLOCK_BYTES], 0)?;
    let region = Region::of(&file);
    Mapping::new(file, medium).map(|_| region)
}

/// Labels `journals` with their replica, and removes the empty journals of its earlier disks. Returns how many.
///
/// Only the label tells those from the journals of another cluster. Where the filesystem keeps none, all stay.
pub fn remove_predecessors(journals: &[JournalFile], label: &[u8]) -> usize {
    for journal in journals {
        let _ = rustix::fs::setxattr(&journal.path, LABEL, label, rustix::fs::XattrFlags::empty());
    }
    let is_left_over = |path: &PathBuf| {
        let mut found: Vec<u8> = vec![0; label.len()];
        let is_idle =
            |file: File| file.try_lock().is_ok() && contents_of(&file).is_ok_and(|it| it.records.is_empty());
        journals.iter().all(|journal| journal.path != *path)
            && rustix::fs::getxattr(path, LABEL, &mut found[..]).is_ok()
            && found == label
            && File::open(path).is_ok_and(is_idle)
    };
    let files = journals.first().and_then(|first| fs::read_dir(first.path.parent()?).ok());
    let paths = files.into_iter().flatten().flatten().map(|entry| entry.path());
    paths.filter(is_left_over).filter(|path| fs::remove_file(path).is_ok()).count()
}

/// Why a journal cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// Answered events may be gone with it (J8).
    #[error(
        "the journal {path} {fault}, and answered events may have been only there. If its filesystem is not \
         mounted, mount it. Otherwise this counts as a lost disk: run `assizectl rejoin` with an empty data \
         directory, or restore a backup. `assizectl backup take --without-journals` saves what the disk has"
    )]
    Lost {
        /// Its file.
        path: PathBuf,
        /// What is wrong.
        fault: JournalFault,
    },
    /// Another process holds it.
    #[error("another process uses the journal {0}: stop it; it may run on a copy of this data directory")]
    InUse(PathBuf),
    /// The operating system refused.
    #[error("{doing} the journal {path}: {error}")]
    Host {
        /// What was being done.
        doing: &'static str,
        /// Its file.
        path: PathBuf,
        /// What it said.
        error: io::Error,
    },
    /// The disk did not take its records.
    #[error(transparent)]
    Disk(DeviceError),
}

/// With `pread`, so that a poisoned line is an error and not a signal.
fn contents_of(file: &File) -> Result<Contents, JournalFault> {
    let bytes: u64 = outlast(|| file.metadata()).map_or(0, |found| found.len());
    Contents::read(bytes, |at, into| outlast(|| file.read_exact_at(into, at)).is_ok())
}

/// Written, and not only reserved: the first store to a reserved block would cost the filesystem a commit.
fn allocate(path: &Path, bytes: u64) -> io::Result<File> {
    let file: File =
        OpenOptions::new().read(true).write(true).create(true).truncate(true).mode(0o600).open(path)?;
    let zeros: Vec<u8> = vec![0; 1 << 20];
    for at in (0..bytes).step_by(zeros.len()) {
        file.write_all_at(&zeros[..zeros.len().min((bytes - at) as usize)], at)?;
    }
    file.sync_all().map(|()| file)
}

fn create_durably(folder: &Path) -> io::Result<()> {
    let absent: Vec<&Path> = folder.ancestors().take_while(|above| !above.exists()).collect();
    create_folder(folder)?;
    absent.iter().filter_map(|made| made.parent()).try_for_each(sync_directory)
}

const LABEL: &str = "user.assize.replica";
const HELD_MAX: Duration = Duration::from_secs(5);
const READS_MAX: usize = 200;
