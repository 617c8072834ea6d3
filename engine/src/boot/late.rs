//! The thread that reads the late indexes of a core's shards while that core runs (G46).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use assize_device::DataDirectory;
use assize_gate::crew;
use assize_node::CoreMessage;
use assize_node::boot::LateLoad;
use assize_wal::{Block, DeviceError, SegmentId, SegmentReader};
use assize_wire::LogId;

use super::loaders::Threads;
use crate::reactor::Mailbox;

/// The thread reads no further once this is dropped.
pub(super) struct LateLoader {
    is_over: Arc<AtomicBool>,
}

impl LateLoader {
    /// The thread runs on the CPUs that the calling one has now.
    pub(super) fn start(loads: Vec<LateLoad>, directory: DataDirectory, core: Mailbox) -> LateLoader {
        let is_over = Arc::new(AtomicBool::new(false));
        let has_loads = !loads.is_empty();
        let work = Arc::new(Work { loads, reader: Until { directory, is_over: Arc::clone(&is_over) }, core });
        let shared = Arc::clone(&work);
        // Where the host gives no more threads, the start waits for the indexes.
        if has_loads && crew::spawn("late-index", move || shared.run()).is_err() {
            work.run();
        }
        LateLoader { is_over }
    }
}

impl Drop for LateLoader {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
    }
}

struct Work {
    loads: Vec<LateLoad>,
    reader: Until,
    core: Mailbox,
}

impl Work {
    fn run(&self) {
        let began = Instant::now();
        let mut threads = Threads::beside_core(self.reader.clone());
        for load in &self.loads {
            let shard = load.shard().0;
            tracing::info!(
                shard,
                runs = load.bare_runs(),
                tables = load.bare_tables(),
                "reading the index of old history: events are slower until that is done"
            );
            let message = load.run(&mut threads);
            if self.reader.is_over.load(Ordering::Relaxed) {
                return;
            }
            if matches!(message, CoreMessage::LateIndex { index: Ok(_), .. }) {
                tracing::info!(
                    shard,
                    after_ms = began.elapsed().as_millis(),
                    "the index of old history is read"
                );
            }
            self.core.post(message);
            self.core.wake();
        }
    }
}

/// Reads a data directory until its core has ended.
#[derive(Clone)]
struct Until {
    directory: DataDirectory,
    is_over: Arc<AtomicBool>,
}

impl SegmentReader for Until {
    fn logs(&mut self) -> Result<Vec<LogId>, DeviceError> {
        self.directory.logs()
    }

    fn segments(&mut self, log: LogId) -> Result<Vec<(SegmentId, u64)>, DeviceError> {
        self.directory.segments(log)
    }

    fn read(
        &mut self,
        log: LogId,
        segment: SegmentId,
        offset: u64,
        into: &mut [Block],
    ) -> Result<(), DeviceError> {
        if self.is_over.load(Ordering::Relaxed) {
            return Err(DeviceError::Io { code: libc::ECANCELED, place: "reading a late index".to_owned() });
        }
        self.directory.read(log, segment, offset, into)
    }

    fn flush(&mut self, log: LogId) -> Result<(), DeviceError> {
        self.directory.flush(log)
    }

    fn read_superblock(&mut self, copy: u8) -> Result<Option<Vec<Block>>, DeviceError> {
        self.directory.read_superblock(copy)
    }
}
