//! What a log has written, for whoever watches it.

use super::segments::Preparation;
use crate::operation::Zeros;

/// What a log has had the device do since this start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogCounters {
    /// Bytes of group commits, headers and padding included.
    pub bytes_written: u64,
    /// Group commits.
    pub writes: u64,
    /// Flushes: those that came with a write, and those of their own.
    pub flushes: u64,
    /// Segments that were prepared.
    pub preparations: Preparations,
}

/// Segments that a log was given since this start, by what was in them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Preparations {
    /// Zeros all over.
    pub zeros: u64,
    /// Zeros in a part of them: the log needed them before there was time for more.
    pub some_zeros: u64,
    /// Nothing.
    pub unwritten: u64,
    /// What a segment held that was given up.
    pub recycled: u64,
}

impl Preparations {
    pub(super) fn note(&mut self, preparation: &Preparation) {
        let count = match preparation {
            Preparation { recycled: Some(_), .. } => &mut self.recycled,
            Preparation { zeros: Zeros::None, .. } => &mut self.unwritten,
            Preparation { handed_over: true, .. } => &mut self.some_zeros,
            Preparation { zeros: Zeros::AtLeisure | Zeros::AtOnce, .. } => &mut self.zeros,
        };
        *count += 1;
    }
}

impl LogCounters {
    /// A group commit was written, and flushed with it if `flushed`.
    pub(super) fn note_written(&mut self, bytes: u64, flushed: bool) {
        self.bytes_written += bytes;
        self.writes += 1;
        self.flushes += u64::from(flushed);
    }
}
