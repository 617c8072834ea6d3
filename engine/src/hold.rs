//! Keeps outcomes beyond the TTL until Kafka has them (K22).
//!
//! A file in the data directory names a stream time: no later outcome was given up. It is durable before the cores hear
//! a higher time, so the next start knows from where on the stream has no gap.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use assize_device::shortage::outlast;
use assize_metrics::{LOGS, Readings};
use assize_wire::StreamTime;

/// The time after which all outcomes stay.
#[derive(Debug)]
pub struct Hold {
    path: PathBuf,
    /// None while the TTL alone counts.
    held: Mutex<Option<(File, StreamTime)>>,
}

impl Hold {
    /// At a start. The TTL has kept all outcomes after `by_ttl`.
    pub(crate) fn open(directory: &Path, wanted: bool, by_ttl: StreamTime) -> io::Result<Hold> {
        let path = directory.join("outcomes-held");
        let bytes = match outlast(|| fs::read(&path)) {
            // Without the note this start would give up outcomes that Kafka lacks.
            Err(error) if wanted && error.kind() != io::ErrorKind::NotFound => return Err(error),
            read => read.ok(),
        };
        let noted = bytes.and_then(|bytes| match assize_wire::source::words(&bytes)? {
            ([time, check], []) if check == !time => Some(StreamTime(time)),
            _ => None,
        });
        if !wanted {
            let hold = Hold { path, held: Mutex::new(None) };
            return hold.give_up().map(|()| hold);
        }
        let after = noted.map_or(by_ttl, |noted| noted.min(by_ttl));
        let file = File::options().create(true).truncate(false).write(true).mode(0o600).open(&path)?;
        note(&file, after)?;
        File::open(directory)?.sync_all()?;
        Ok(Hold { path, held: Mutex::new(Some((file, after))) })
    }

    /// What the cores may be told.
    pub(crate) fn after(&self) -> StreamTime {
        self.held
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .as_ref()
            .map_or(StreamTime(u64::MAX), |held| held.1)
    }

    /// Moves on to what Kafka has. Where the stream is nearly full it moves on regardless: Kafka must not stop events.
    /// True if the cores are to be told.
    pub(crate) fn advance(&self, written: StreamTime, ttl_ns: u64, readings: &Readings) -> io::Result<bool> {
        let by_ttl = StreamTime(readings.stream_time_ns().saturating_sub(ttl_ns));
        let mut logs = readings.logs.iter().flat_map(|logs| LOGS.iter().zip(logs));
        let crowded = logs.any(|(name, log)| *name == "outcomes" && log.bytes_used > log.bytes_max / 4 * 3);
        let to = if crowded { by_ttl } else { written.min(by_ttl) };
        let mut held = self.held.lock().unwrap_or_else(PoisonError::into_inner);
        let Some((file, after)) = held.as_mut().filter(|(_, after)| *after < to) else { return Ok(false) };
        note(file, to)?;
        *after = to;
        Ok(true)
    }

    /// Before a peer's checkpoint is taken over: that brings one TTL of outcomes, and may leave a gap before them.
    pub(crate) fn give_up(&self) -> io::Result<()> {
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => {
                removed.and_then(|()| outlast(|| File::open(self.path.with_file_name(".")))?.sync_all())
            }
        }
    }
}

/// In place, so that it works on a full disk.
fn note(file: &File, after: StreamTime) -> io::Result<()> {
    file.write_all_at([after.0, !after.0].map(u64::to_le_bytes).as_flattened(), 0)?;
    file.sync_data()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn k22_a_start_trusts_only_a_hold_that_was_never_given_up() {
        let folder = tempfile::tempdir().unwrap();
        let start = |wanted, by_ttl| Hold::open(folder.path(), wanted, StreamTime(by_ttl)).unwrap();
        assert_eq!([5, 9].map(|by_ttl| start(true, by_ttl).after().0), [5, 5]);
        assert_eq!([false, true].map(|wanted| start(wanted, 9).after().0), [u64::MAX, 9]);
        start(true, 12).give_up().unwrap();
        assert_eq!(start(true, 15).after().0, 15);
    }

    #[test]
    fn k22_it_follows_kafka_until_the_stream_is_nearly_full() {
        let folder = tempfile::tempdir().unwrap();
        let hold = Hold::open(folder.path(), true, StreamTime(0)).unwrap();
        let mut readings = assize_metrics::Board::new(1, 1).read();
        readings.cores[0].stream_time_ns = 100;
        for (used, after) in [(75, 20), (76, 90)] {
            readings.logs[0].iter_mut().for_each(|log| (log.bytes_used, log.bytes_max) = (used, 100));
            assert!(hold.advance(StreamTime(20), 10, &readings).unwrap());
            assert_eq!(hold.after().0, after);
        }
    }
}
