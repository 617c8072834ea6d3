//! The data directory: names of files, the lock that keeps a second process out, and the blocking reads and writes of
//! boot.

use std::fs::{DirBuilder, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use assize_wal::operation::DeviceError;
use assize_wal::{Block, OperationId, RecordLocation, SegmentId, SegmentReader};
use assize_wire::LogId;
use zerocopy::IntoBytes;

use crate::shortage::outlast;
use crate::trace::{DiskEvent, Tracer, tell};

/// A data directory that this process holds, until the last clone is dropped. Any thread may read from it.
#[derive(Clone, Debug)]
pub struct DataDirectory {
    root: PathBuf,
    /// Held as long as this lives; the kernel lets go of it when the process dies.
    _lock: Arc<Lock>,
    tracer: Option<Arc<dyn Tracer>>,
    /// Names for a tracer what is done here.
    operations: Arc<AtomicU64>,
}

impl DataDirectory {
    /// Takes a directory, creating it if `create`. Another process that holds it is an error, and so is a backup.
    pub fn open(root: &Path, create: bool) -> Result<DataDirectory, DirectoryError> {
        let failed = |doing| move |error| DirectoryError::Io { doing, root: root.to_owned(), error };
        if root.join(BACKUP_FILE).exists() {
            return Err(DirectoryError::Backup { root: root.to_owned() });
        }
        if create {
            let absent: Vec<&Path> = root.ancestors().skip(1).take_while(|above| !above.exists()).collect();
            create_folder(root).map_err(failed("creating"))?;
            // Each folder that was made has its name in the one above it.
            for named in std::iter::once(root).chain(absent) {
                let above = named.parent().filter(|above| !above.as_os_str().is_empty());
                sync_directory(above.unwrap_or(Path::new(".")))
                    .map_err(failed("making durable the name of"))?;
            }
        }
        let lock = outlast(|| {
            OpenOptions::new().create(true).truncate(false).write(true).mode(OWNER).open(root.join("lock"))
        });
        let lock = lock.map_err(failed("opening the lock of"))?;
        match lock.try_lock() {
            Ok(()) => {
                let operations = Arc::new(AtomicU64::new(BLOCKING_OPERATIONS));
                Ok(DataDirectory {
                    root: root.to_owned(),
                    _lock: Arc::new(Lock(lock)),
                    tracer: None,
                    operations,
                })
            }
            Err(TryLockError::WouldBlock) => Err(DirectoryError::InUse { root: root.to_owned() }),
            Err(TryLockError::Error(error)) => Err(failed("locking")(error)),
        }
    }

    /// Gives up what a backup keeps here by names of its own (SegmentPinned): one that is being taken begins again with
    /// what is there then. Whether there was anything.
    ///
    /// # Errors
    /// Something of it cannot be removed.
    pub fn remove_pins(&self) -> io::Result<bool> {
        match std::fs::remove_dir_all(self.root.join(PINNED_FOLDER)) {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Deletes a segment that its log has given up, durably.
    ///
    /// # Errors
    /// The operating system refused.
    pub fn discard(root: &Path, log: LogId, segment: SegmentId) -> io::Result<()> {
        unless_absent(std::fs::remove_file(segment_path(root, log, segment)))?;
        sync_directory(&log_path(root, log))
    }

    /// Where it is.
    #[must_use]
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Tells `tracer` from here on what is written and flushed by this one and by what is cloned from it.
    pub fn trace(&mut self, tracer: Option<Arc<dyn Tracer>>) {
        self.tracer = tracer;
    }

    /// Writes one copy of the superblock and flushes it, name included. For boot: it blocks.
    pub fn write_superblock(&self, copy: u8, blocks: &[Block]) -> Result<(), DeviceError> {
        let place = Place::Superblock(copy);
        let path = place.path(&self.root);
        let write = || {
            if !path.exists() {
                self.tell(|| DiskEvent::Named { place, bytes: 0 });
            }
            let file = outlast(|| direct_options().create(true).truncate(false).open(&path))?;
            self.write_and_flush(&file, place, 0, blocks)?;
            sync_directory(&self.root)?;
            self.tell(|| DiskEvent::NameDurable { place });
            Ok(())
        };
        write().map_err(|error| device_error(&error, "writing", &path))
    }

    /// Writes a record over its damaged self, and flushes it. For boot: it blocks.
    pub fn rewrite(&self, location: RecordLocation, blocks: &[Block]) -> Result<(), DeviceError> {
        let RecordLocation { log, segment, offset, .. } = location;
        let place = Place::Segment(log, segment);
        let path = place.path(&self.root);
        let write =
            || self.write_and_flush(&outlast(|| direct_options().open(&path))?, place, offset, blocks);
        write().map_err(|error| device_error(&error, "repairing", &path))
    }

    /// Copies these records into a file of [`CUT_OFF_FOLDER`], durably, before the log writes over them.
    pub fn keep_cut_off(&self, name: &str, records: &[RecordLocation]) -> Result<(), DeviceError> {
        let mut blocks: Vec<Block> = Vec::new();
        for record in records {
            let from = blocks.len();
            blocks.resize(from + record.bytes as usize / assize_wal::BLOCK_BYTES, Block::ZERO);
            read_segment(&self.root, record.log, record.segment, record.offset, &mut blocks[from..])?;
        }
        let folder = self.root.join(CUT_OFF_FOLDER);
        let path = folder.join(name);
        let write = || {
            create_folder(&folder)?;
            let file = outlast(|| direct_options().create(true).truncate(true).open(&path))?;
            file.write_all_at(blocks.as_bytes(), 0)?;
            file.sync_all()?;
            sync_directory(&folder)?;
            sync_directory(&self.root)
        };
        write().map_err(|error| device_error(&error, "writing", &path))
    }

    fn write_and_flush(&self, file: &File, place: Place, offset: u64, blocks: &[Block]) -> io::Result<()> {
        let id = self.operation();
        let bytes = blocks.as_bytes();
        self.tell(|| DiskEvent::WriteSubmitted { id, place, offset, bytes: bytes.to_vec() });
        file.write_all_at(bytes, offset)?;
        self.tell(|| DiskEvent::WriteCompleted { id, durable: false });
        self.tell(|| DiskEvent::FlushSubmitted { id, place });
        file.sync_all()?;
        self.tell(|| DiskEvent::FlushCompleted { id });
        Ok(())
    }

    fn operation(&self) -> OperationId {
        let number = self.operations.fetch_add(1, Ordering::Relaxed);
        OperationId { log: OperationId::SUPERBLOCK, number }
    }

    fn tell(&self, event: impl FnOnce() -> DiskEvent) {
        tell(self.tracer.as_ref(), event);
    }
}

#[derive(Debug)]
pub(crate) struct Lock(pub(crate) File);

impl Drop for Lock {
    fn drop(&mut self) {
        // Closing is not enough: a child process that is just being started has a copy of the descriptor.
        let _ = self.0.unlock();
    }
}

impl SegmentReader for DataDirectory {
    fn logs(&mut self) -> Result<Vec<LogId>, DeviceError> {
        logs_in(&self.root)
    }

    fn segments(&mut self, log: LogId) -> Result<Vec<(SegmentId, u64)>, DeviceError> {
        segments_in(&self.root, log)
    }

    fn read(
        &mut self,
        log: LogId,
        segment: SegmentId,
        offset: u64,
        into: &mut [Block],
    ) -> Result<(), DeviceError> {
        let path = segment_path(&self.root, log, segment);
        let read = || direct_options().open(&path)?.read_exact_at(into.as_mut_bytes(), offset);
        outlast(read).map_err(|error| device_error(&error, "reading", &path))
    }

    fn flush(&mut self, log: LogId) -> Result<(), DeviceError> {
        self.flush_from(log, SegmentId(0))
    }

    fn flush_from(&mut self, log: LogId, first: SegmentId) -> Result<(), DeviceError> {
        for segment in segment_ids_in(&self.root, log)?.into_iter().filter(|segment| *segment >= first) {
            let (place, id) = (Place::Segment(log, segment), self.operation());
            let path = place.path(&self.root);
            let flush = || {
                let file = outlast(|| direct_options().open(&path))?;
                // A killed process lets go of the directory's lock before the disk is done with its last writes. Those
                // hold their segment's lock (`hold`): what is read and written from here on must not be overtaken.
                file.lock()?;
                self.tell(|| DiskEvent::FlushSubmitted { id, place });
                file.sync_all()?;
                self.tell(|| DiskEvent::FlushCompleted { id });
                Ok(())
            };
            flush().map_err(|error| device_error(&error, "flushing", &path))?;
        }
        let folder = log_path(&self.root, log);
        let names = || sync_directory(&folder).and_then(|()| sync_directory(&self.root));
        names().map_err(|error| device_error(&error, "flushing", &folder))?;
        for segment in segment_ids_in(&self.root, log)? {
            self.tell(|| DiskEvent::NameDurable { place: Place::Segment(log, segment) });
        }
        Ok(())
    }

    fn read_superblock(&mut self, copy: u8) -> Result<Option<Vec<Block>>, DeviceError> {
        let (place, id) = (Place::Superblock(copy), self.operation());
        let path = place.path(&self.root);
        let read = || {
            let file = outlast(|| direct_options().open(&path))?;
            // A killed process lets go of the directory's lock before the disk is done with its last write. That holds
            // the copy's own lock (`hold`), so the copy is read, and written from here on, after it.
            file.lock()?;
            // A process that was killed may have written it and not flushed it. The other copy is overwritten on the
            // strength of this one: if the power failed then, neither would be whole.
            self.tell(|| DiskEvent::FlushSubmitted { id, place });
            file.sync_all()?;
            self.tell(|| DiskEvent::FlushCompleted { id });
            sync_directory(&self.root)?;
            self.tell(|| DiskEvent::NameDurable { place });
            superblock_in(&file)
        };
        unless_absent(read()).map_err(|error| device_error(&error, "reading", &path))
    }
}

/// A file of a data directory that bytes are written to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Place {
    /// A segment of a log.
    Segment(LogId, SegmentId),
    /// A copy of the superblock.
    Superblock(u8),
}

impl Place {
    /// Where it is below the data directory `root`.
    #[must_use]
    pub fn path(self, root: &Path) -> PathBuf {
        match self {
            Place::Segment(log, segment) => segment_path(root, log, segment),
            Place::Superblock(copy) => superblock_path(root, copy),
        }
    }
}

/// Why a data directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    /// Another process holds it.
    #[error("{root} is in use by another process: stop it, or give this replica a directory of its own")]
    InUse {
        /// The directory.
        root: PathBuf,
    },
    /// It is a backup, which has forgotten what its replica promised after it.
    #[error(
        "{root} is a backup, and no replica is started on one: it has forgotten what was promised after it was \
         taken. Restore it to an empty directory with `assizectl restore`"
    )]
    Backup {
        /// The directory.
        root: PathBuf,
    },
    /// The operating system refused.
    #[error("{doing} {root}: {error}")]
    Io {
        /// What was being done.
        doing: &'static str,
        /// The directory.
        root: PathBuf,
        /// What it said.
        error: io::Error,
    },
}

/// A directory with a file of this name is a backup of a replica: it tells what of.
pub const BACKUP_FILE: &str = "backup.json";

/// Where a backup that is being taken has names of its own for segments.
pub const PINNED_FOLDER: &str = "pinned";

/// Where a start keeps damaged records that it has cut off a log (E25).
pub const CUT_OFF_FOLDER: &str = "cut-off";

/// Numbers from here on name for a tracer what boot does; devices and the superblock count from 1.
const BLOCKING_OPERATIONS: u64 = 1 << 63;

pub(crate) fn log_path(root: &Path, log: LogId) -> PathBuf {
    root.join(format!("log-{:05}", log.0))
}

pub(crate) fn segment_path(root: &Path, log: LogId, segment: SegmentId) -> PathBuf {
    log_path(root, log).join(format!("segment-{:016x}", segment.0))
}

pub(crate) fn superblock_path(root: &Path, copy: u8) -> PathBuf {
    root.join(format!("superblock.{copy}"))
}

pub(crate) fn direct_options() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.read(true).write(true).mode(OWNER).custom_flags(libc::O_DIRECT);
    options
}

/// A folder, and those above it: for its owner alone, as what is in it.
pub(crate) fn create_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// What others could read is what clients sent, and the seeds that keep them from choosing where it goes.
const OWNER: u32 = 0o600;

/// For whoever never writes. Past the page cache, as recovery reads: what counts is what the disk has.
pub(crate) fn read_only(path: &Path) -> io::Result<File> {
    outlast(|| OpenOptions::new().read(true).custom_flags(libc::O_DIRECT).open(path))
}

/// Blocks of a segment, by whoever never writes.
pub(crate) fn read_segment(
    root: &Path,
    log: LogId,
    segment: SegmentId,
    offset: u64,
    into: &mut [Block],
) -> Result<(), DeviceError> {
    let path = segment_path(root, log, segment);
    let read = || read_only(&path)?.read_exact_at(into.as_mut_bytes(), offset);
    outlast(read).map_err(|error| device_error(&error, "reading", &path))
}

/// A copy of the superblock, by whoever never writes.
pub(crate) fn read_superblock_copy(root: &Path, copy: u8) -> Result<Option<Vec<Block>>, DeviceError> {
    let path = superblock_path(root, copy);
    let read = read_only(&path).and_then(|file| superblock_in(&file));
    unless_absent(read).map_err(|error| device_error(&error, "reading", &path))
}

/// Marks a segment as one that is written to, until the file and every operation on it in the kernel are done with.
pub(crate) fn hold(file: &File) -> io::Result<()> {
    file.lock_shared()
}

pub(crate) fn sync_directory(path: &Path) -> io::Result<()> {
    outlast(|| File::open(path))?.sync_all()
}

pub(crate) fn device_error(error: &io::Error, doing: &str, path: &Path) -> DeviceError {
    let place = format!("{doing} {}", path.display());
    match error.raw_os_error() {
        Some(libc::ENOSPC | libc::EDQUOT) => DeviceError::NoSpace { place: path.display().to_string() },
        // An end of file where bytes were expected comes without a number.
        code => DeviceError::Io { code: code.unwrap_or(0), place },
    }
}

/// The logs that have a folder, ascending.
pub(crate) fn logs_in(root: &Path) -> Result<Vec<LogId>, DeviceError> {
    let names = names_in(root).map_err(|error| device_error(&error, "listing", root))?;
    let mut logs: Vec<LogId> =
        names.iter().filter_map(|name| name.strip_prefix("log-")?.parse().ok()).map(LogId).collect();
    logs.sort_unstable();
    Ok(logs)
}

/// A log's segments with their bytes, ascending; none if it has no folder.
pub(crate) fn segments_in(root: &Path, log: LogId) -> Result<Vec<(SegmentId, u64)>, DeviceError> {
    let mut segments = Vec::new();
    for segment in segment_ids_in(root, log)? {
        let path = segment_path(root, log, segment);
        // A replica that runs may have recycled this one just now. The others are still there.
        let found = unless_absent(outlast(|| std::fs::metadata(&path)));
        let found = found.map_err(|error| device_error(&error, "listing", &log_path(root, log)))?;
        segments.extend(found.map(|file| (segment, file.len())));
    }
    Ok(segments)
}

/// The same without their lengths. An old log has many thousand files, and a start asks each of them only once.
fn segment_ids_in(root: &Path, log: LogId) -> Result<Vec<SegmentId>, DeviceError> {
    let folder = log_path(root, log);
    let names = unless_absent(names_in(&folder)).map_err(|error| device_error(&error, "listing", &folder))?;
    let id_of = |name: String| u64::from_str_radix(name.strip_prefix("segment-")?, 16).ok().map(SegmentId);
    let mut segments: Vec<SegmentId> = names.into_iter().flatten().filter_map(id_of).collect();
    segments.sort_unstable();
    Ok(segments)
}

/// A copy of the superblock. One cut short by a crash at its creation reads as what is there, then zeros: not valid,
/// not an error.
pub(crate) fn superblock_in(file: &File) -> io::Result<Vec<Block>> {
    let mut blocks = vec![Block::ZERO; assize_wal::limits::SUPERBLOCK_COPY_BYTES / assize_wal::BLOCK_BYTES];
    let bytes = blocks.as_mut_slice().as_mut_bytes();
    let mut done = 0;
    while done < bytes.len() {
        match outlast(|| file.read_at(&mut bytes[done..], done as u64))? {
            count if count % assize_wal::BLOCK_BYTES != 0 || count == 0 => break,
            count => done += count,
        }
    }
    Ok(blocks)
}

/// Nothing of what is not there.
pub(crate) fn unless_absent<T>(found: io::Result<T>) -> io::Result<Option<T>> {
    match found {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        found => found.map(Some),
    }
}

fn names_in(path: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in outlast(|| std::fs::read_dir(path))? {
        names.extend(entry?.file_name().into_string());
    }
    Ok(names)
}
