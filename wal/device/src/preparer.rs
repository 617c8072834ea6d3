//! The thread that makes segments: allocated, with their size and their name durable before a log is told (L2). A
//! segment that a log has given up is recycled: it gets another name.
//!
//! A write into blocks that were never written costs the filesystem a journal commit each time, so the thread also
//! writes zeros to segments that no log needs yet. No log waits for that: it takes the segment as it is (B3).
//!
//! 1. The thread writes zeros to the next segment of log 0, at leisure.
//! 2. Log 4 needs a segment. It gets one between two pieces of zeros.
//! 3. Log 0 needs its segment. The piece under way ends, the segment gets its name, and from there on only log 0 writes
//!    to it. Were a piece still under way, it could land on a record.
//!
//! Zeros at full speed would fill the disk's queue, and appends would wait behind them. So after each piece the thread
//! rests for several times as long as the piece took (B5). How long it took also shows how busy the disk is: on one
//! that has other things to do the rests are longer still, so that zeros take hardly anything of what others could
//! write. A disk with a write cache takes zeros at once and makes the next flush pay, so none are written while the
//! core's group commits are large.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SendError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use std::{fmt, io};

use assize_wal::operation::{DeviceError, Zeros};
use assize_wal::{BLOCK_BYTES, Block, OperationId, SegmentId};
use zerocopy::IntoBytes;

use crate::directory::{Place, create_folder, device_error, direct_options, hold, log_path, sync_directory};
use crate::shortage::outlast;
use crate::trace::{DeviceOptions, DiskEvent, Tracer, tell};

/// Wakes whoever polls the preparer's device, from the preparer's thread.
pub type Wake = Arc<dyn Fn() + Send + Sync>;

/// A thread that prepares segments.
pub struct Preparer {
    requests: Option<Sender<Request>>,
    answers: Receiver<Prepared>,
    busy: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Preparer {
    /// Starts the thread. It calls `wake` after each answer.
    #[must_use]
    pub fn start(root: &Path, wake: Wake, options: &DeviceOptions) -> Preparer {
        let (requests, inbox) = channel();
        let (outbox, answers) = channel();
        let busy = Arc::default();
        let work = Work {
            root: root.to_owned(),
            tracer: options.tracer.clone(),
            rests: DISK_SHARE * (options.others + 1) - 1,
            quickest: Duration::MAX,
            inbox,
            busy: Arc::clone(&busy),
            outbox,
            wake,
            drafts: Vec::new(),
        };
        let thread = std::thread::Builder::new().name("assize-prepare".into()).spawn(|| work.run());
        let thread = thread.expect("the host refuses another thread: raise the limit on threads (ulimit -u)");
        Preparer { requests: Some(requests), answers, busy, thread: Some(thread) }
    }

    /// Asks for something.
    pub fn request(&self, request: Request) {
        let requests = self.requests.as_ref().expect("requests end only with the preparer");
        // The thread ends before its sender only by a panic, whose reason has been printed.
        requests.send(request).expect("the preparing thread has died");
    }

    /// The disk has better things to do than zeros.
    pub(crate) fn note_busy(&self) {
        self.busy.store(true, Ordering::Relaxed);
    }

    /// The next answer, if there is one.
    pub fn poll(&self) -> Option<Prepared> {
        self.answers.try_recv().ok()
    }

    /// Waits for the next answer.
    pub fn wait(&self) -> Option<Prepared> {
        self.answers.recv().ok()
    }
}

impl Drop for Preparer {
    fn drop(&mut self) {
        self.requests = None;
        if let Some(thread) = self.thread.take() {
            // A panic there was already printed; here it changes nothing.
            let _panic = thread.join();
        }
    }
}

impl fmt::Debug for Preparer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Preparer")
    }
}

/// What a preparer is asked.
#[derive(Clone, Copy, Debug)]
pub enum Request {
    /// As [`assize_wal::Operation::PrepareSegment`].
    Prepare(Wanted),
    /// As [`assize_wal::Operation::HandOver`].
    HandOver(OperationId),
}

/// A segment that is to be prepared.
#[derive(Clone, Copy, Debug)]
pub struct Wanted {
    /// The name of its preparation.
    pub id: OperationId,
    /// The segment.
    pub segment: SegmentId,
    /// Its size.
    pub bytes: u64,
    /// The segment of the same log whose file it becomes.
    pub recycled: Option<SegmentId>,
    /// What is written to it first.
    pub zeros: Zeros,
}

/// What became of a segment.
#[derive(Debug)]
pub struct Prepared {
    /// The name of its preparation.
    pub id: OperationId,
    /// The segment.
    pub segment: SegmentId,
    /// The segment, open.
    pub result: Result<File, DeviceError>,
}

/// The thread's own.
struct Work {
    root: PathBuf,
    tracer: Option<Arc<dyn Tracer>>,
    /// For how many times as long as a piece took the thread rests, if the disk is idle.
    rests: u32,
    /// How long a piece takes on an idle disk: the least that it took.
    quickest: Duration,
    inbox: Receiver<Request>,
    /// The disk had better things to do since this was last looked at.
    busy: Arc<AtomicBool>,
    outbox: Sender<Prepared>,
    wake: Wake,
    /// Segments that get zeros, one for each log at most, in the order in which they were asked for.
    drafts: Vec<Draft>,
}

/// A segment that has no name yet.
struct Draft {
    wanted: Wanted,
    file: File,
    /// Bytes that were written.
    written: u64,
    /// It is handed over only when all of it is written, and somebody waits for that.
    urgent: bool,
    /// The filesystem cannot allocate ahead: the zeros do.
    unallocated: bool,
}

impl Work {
    fn run(mut self) {
        let mut rests_until = Instant::now();
        loop {
            // Whoever needs a segment goes before zeros that nobody needs, whichever log it is (B6).
            let request = if self.drafts.is_empty() {
                self.inbox.recv().map_err(|_| RecvTimeoutError::Disconnected)
            } else {
                self.inbox.recv_timeout(rests_until.saturating_duration_since(Instant::now()))
            };
            let done = match request {
                Ok(Request::Prepare(wanted)) => self.prepare(wanted),
                Ok(Request::HandOver(id)) => self.hand_over(id),
                Err(RecvTimeoutError::Timeout) if self.busy.swap(false, Ordering::Relaxed) => {
                    rests_until = Instant::now() + BUSY_REST;
                    Ok(())
                }
                Err(RecvTimeoutError::Timeout) => {
                    let began = Instant::now();
                    let done = self.write_piece();
                    rests_until = Instant::now() + self.rest_after(began.elapsed());
                    done
                }
                Err(RecvTimeoutError::Disconnected) => break,
            };
            if self.drafts.iter().any(|draft| draft.urgent) {
                rests_until = Instant::now();
            }
            if done.is_err() {
                break;
            }
        }
        // The replica stops. Nothing was written there that anybody wants.
        for draft in &self.drafts {
            remove_draft(&self.root, &draft.wanted);
        }
    }

    /// For how long to rest after a piece that took so long.
    fn rest_after(&mut self, took: Duration) -> Duration {
        self.quickest = self.quickest.min(took).max(Duration::from_micros(1));
        let slower = (took.as_nanos() / self.quickest.as_nanos()).clamp(1, SLOWER_MAX) as u32;
        self.rests * slower * took
    }

    fn prepare(&mut self, wanted: Wanted) -> Result<(), SendError<Prepared>> {
        let result = match self.recycle(&wanted) {
            Ok(Some(file)) => Ok(file),
            Ok(None) => match self.begin(wanted) {
                Ok(draft) if wanted.zeros == Zeros::None && !draft.unallocated => return self.finish(draft),
                Ok(draft) => {
                    self.drafts.push(draft);
                    return Ok(());
                }
                Err(error) => Err(error),
            },
            Err(error) => Err(error),
        };
        self.answer(&wanted, result)
    }

    /// The log needs it now.
    fn hand_over(&mut self, id: OperationId) -> Result<(), SendError<Prepared>> {
        let Some(at) = self.drafts.iter().position(|draft| draft.wanted.id == id) else { return Ok(()) };
        if self.drafts[at].unallocated {
            self.drafts[at].urgent = true;
            return Ok(());
        }
        let draft = self.drafts.remove(at);
        self.finish(draft)
    }

    /// Writes zeros where they are waited for, or else where they were asked for first.
    fn write_piece(&mut self) -> Result<(), SendError<Prepared>> {
        let at = self.drafts.iter().position(|draft| draft.urgent).unwrap_or(0);
        let draft = &mut self.drafts[at];
        let count = (draft.wanted.bytes - draft.written).min(ZEROS.len() as u64 * BLOCK_BYTES as u64);
        let written = outlast(|| draft.file.write_all_at(&ZEROS.as_bytes()[..count as usize], draft.written));
        draft.written += count;
        if written.is_ok() && draft.written < draft.wanted.bytes {
            return Ok(());
        }
        let draft = self.drafts.remove(at);
        match written {
            Ok(()) => self.finish(draft),
            Err(error) => {
                remove_draft(&self.root, &draft.wanted);
                self.answer(&draft.wanted, Err(error))
            }
        }
    }

    fn finish(&self, draft: Draft) -> Result<(), SendError<Prepared>> {
        let wanted = draft.wanted;
        let named = self.name(draft).inspect_err(|_| remove_draft(&self.root, &wanted));
        self.answer(&wanted, named)
    }

    fn answer(&self, wanted: &Wanted, result: io::Result<File>) -> Result<(), SendError<Prepared>> {
        let Wanted { id, segment, .. } = *wanted;
        let path = Place::Segment(id.log, segment).path(&self.root);
        let result = result.map_err(|error| device_error(&error, "preparing", &path));
        self.outbox.send(Prepared { id, segment, result })?;
        (self.wake)();
        Ok(())
    }

    /// A new file with all the space that it needs.
    fn begin(&self, wanted: Wanted) -> io::Result<Draft> {
        let folder = log_path(&self.root, wanted.id.log);
        if !folder.exists() {
            create_folder(&folder)?;
            sync_directory(&self.root)?;
        }
        let path = draft_path(&self.root, &wanted);
        let file = outlast(|| direct_options().create(true).truncate(true).open(&path))?;
        let allocated =
            outlast(|| allocate(&file, wanted.bytes)).inspect_err(|_| remove_draft(&self.root, &wanted))?;
        let urgent = wanted.zeros != Zeros::AtLeisure;
        Ok(Draft { wanted, file, written: 0, urgent, unallocated: !allocated })
    }

    /// The segment gets its name only when its size is durable: a segment that is listed is whole.
    fn name(&self, draft: Draft) -> io::Result<File> {
        let Wanted { id, segment, bytes, recycled, .. } = draft.wanted;
        let (place, folder) = (Place::Segment(id.log, segment), log_path(&self.root, id.log));
        draft.file.sync_all()?;
        hold(&draft.file)?;
        tell(self.tracer.as_ref(), || DiskEvent::Named { place, bytes });
        std::fs::rename(draft_path(&self.root, &draft.wanted), place.path(&self.root))?;
        sync_directory(&folder)?;
        tell(self.tracer.as_ref(), || DiskEvent::NameDurable { place });
        if let Some(recycled) = recycled {
            // It could not be recycled.
            std::fs::remove_file(Place::Segment(id.log, recycled).path(&self.root))?;
            sync_directory(&folder)?;
        }
        Ok(draft.file)
    }

    /// A segment that is no longer wanted gets the name of the next one: its blocks were written before. None if there
    /// is none, or somebody keeps its bytes by a name of its own: a backup, while it is taken. Also None if its
    /// file has another size. Nothing in it was wanted, so that is no reason to stop.
    fn recycle(&self, wanted: &Wanted) -> io::Result<Option<File>> {
        let Wanted { id, segment, bytes, .. } = *wanted;
        let Some(recycled) = wanted.recycled else { return Ok(None) };
        let (from, place) = (Place::Segment(id.log, recycled), Place::Segment(id.log, segment));
        let found = outlast(|| from.path(&self.root).metadata())?;
        if found.nlink() > 1 || found.len() != bytes {
            return Ok(None);
        }
        let file = outlast(|| direct_options().open(from.path(&self.root)))?;
        hold(&file)?;
        tell(self.tracer.as_ref(), || DiskEvent::Renamed { from, place });
        std::fs::rename(from.path(&self.root), place.path(&self.root))?;
        sync_directory(&log_path(&self.root, id.log))?;
        tell(self.tracer.as_ref(), || DiskEvent::NameDurable { place });
        Ok(Some(file))
    }
}

/// Each log has one draft at most.
fn draft_path(root: &Path, wanted: &Wanted) -> PathBuf {
    log_path(root, wanted.id.log).join("preparing")
}

/// What the disk gave before it was full is of use to the other logs; if it is not given back, they say so.
fn remove_draft(root: &Path, wanted: &Wanted) {
    let _ = std::fs::remove_file(draft_path(root, wanted));
}

/// Takes the space for a file, and says whether the filesystem can do that.
fn allocate(file: &File, bytes: u64) -> io::Result<bool> {
    let length = libc::off_t::try_from(bytes).expect("a segment is smaller than 2^63 bytes");
    // SAFETY: `fallocate` takes a descriptor, which `file` keeps open for the call, and plain integers.
    let result = unsafe { libc::fallocate(file.as_raw_fd(), 0, 0, length) };
    if result == 0 {
        return Ok(true);
    }
    let error = io::Error::last_os_error();
    if error.raw_os_error() == Some(libc::EOPNOTSUPP) { Ok(false) } else { Err(error) }
}

/// One piece, at the alignment that O_DIRECT asks for.
static ZEROS: [Block; (256 << 10) / BLOCK_BYTES] = [Block::ZERO; (256 << 10) / BLOCK_BYTES];

/// A disk that takes more than so many times as long as it could counts as one that takes so many times as long.
const SLOWER_MAX: u128 = 8;

/// All preparers of a replica together write zeros for one part in so many of the time.
const DISK_SHARE: u32 = 4;

/// Zeros go on once the disk was not busy for so long.
const BUSY_REST: Duration = Duration::from_millis(100);

#[cfg(test)]
mod tests {
    use super::*;

    /// Beside so many other preparers, it rests for hours after one piece of zeros.
    #[test]
    fn b5_b6_a_needed_segment_goes_before_zeros() {
        let root = tempfile::tempdir_in(std::env::current_exe().unwrap().parent().unwrap()).unwrap();
        let preparer = Preparer::start(
            root.path(),
            Arc::new(|| ()),
            &DeviceOptions { others: 1 << 20, ..DeviceOptions::default() },
        );
        for (log, zeros) in [(0, Zeros::AtLeisure), (4, Zeros::AtOnce)] {
            let id = OperationId { log: assize_wire::LogId(log), number: 1 };
            preparer.request(Request::Prepare(Wanted {
                id,
                segment: SegmentId(0),
                bytes: 8 << 20,
                recycled: None,
                zeros,
            }));
        }
        assert_eq!(preparer.wait().unwrap().id.log.0, 4);
    }

    /// SegmentReplaced.
    #[test]
    fn l2_a_segment_that_was_given_up_is_replaced_if_it_is_too_short_or_too_long() {
        const BYTES: u64 = 1 << 20;
        let root = tempfile::tempdir_in(std::env::current_exe().unwrap().parent().unwrap()).unwrap();
        let preparer = Preparer::start(root.path(), Arc::new(|| ()), &DeviceOptions::default());
        let id = OperationId { log: assize_wire::LogId(2), number: 1 };
        let path = |number| Place::Segment(id.log, SegmentId(number)).path(root.path());
        let prepare = |number, recycled| {
            let segment = SegmentId(number);
            preparer.request(Request::Prepare(Wanted {
                id,
                segment,
                bytes: BYTES,
                recycled,
                zeros: Zeros::None,
            }));
            preparer.wait().unwrap().result.unwrap()
        };
        let mut file = prepare(0, None);
        for (number, length) in (1..).zip([4000, 2 * BYTES]) {
            file.set_len(length).unwrap();
            file = prepare(number, Some(SegmentId(number - 1)));
            assert_eq!(path(number).metadata().unwrap().len(), BYTES);
            assert!(!path(number - 1).exists());
        }
    }
}
