//! A private copy of a file's bytes. The file is read more than once, and each pass must see the same bytes, also from
//! a pipe or while somebody saves the file again.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;

/// Few bytes lie in memory, and many in a temporary file without a name.
#[derive(Debug)]
pub(super) enum Spool {
    Memory(Vec<u8>),
    Disk(File),
}

impl Spool {
    pub(super) fn new() -> Spool {
        Spool::Memory(Vec::new())
    }

    /// The error says what to do.
    pub(super) fn append(&mut self, bytes: &[u8]) -> Result<(), String> {
        self.try_append(bytes).map_err(|error| {
            let folder = std::env::temp_dir();
            format!(
                "cannot keep a copy of it in {}: {error}. Set TMPDIR to a folder with room",
                folder.display()
            )
        })
    }

    fn try_append(&mut self, bytes: &[u8]) -> io::Result<()> {
        match self {
            Spool::Memory(held) if held.len() + bytes.len() <= MEMORY_BYTES_MAX => {
                held.extend_from_slice(bytes)
            }
            Spool::Memory(held) => {
                let mut file = tempfile::tempfile()?;
                file.write_all(held)?;
                file.write_all(bytes)?;
                *self = Spool::Disk(file);
            }
            Spool::Disk(file) => file.write_all(bytes)?,
        }
        Ok(())
    }

    /// Replaces `out` with up to `most` bytes from `at` on. Fewer mean that the end is reached.
    pub(super) fn read(&self, at: u64, most: usize, out: &mut Vec<u8>) -> Result<(), String> {
        match self {
            Spool::Memory(held) => {
                let rest = held.get(at as usize..).unwrap_or_default();
                out.clear();
                out.extend_from_slice(&rest[..rest.len().min(most)]);
                Ok(())
            }
            Spool::Disk(file) => {
                let read = file.metadata().and_then(|about| {
                    out.resize(about.len().saturating_sub(at).min(most as u64) as usize, 0);
                    file.read_exact_at(out, at)
                });
                read.map_err(|error| format!("cannot read its temporary copy: {error}"))
            }
        }
    }
}

const MEMORY_BYTES_MAX: usize = 8 << 20;
