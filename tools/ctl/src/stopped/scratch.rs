//! Where a command puts what does not fit its memory while it evaluates slots again.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use assize_node::retrace::Scratch;
use assize_wal::DeviceError;

/// A file without a name in the folder for temporary files. Most commands never need it, so it is made when one does.
#[derive(Default)]
pub(super) struct ScratchFile {
    file: Option<File>,
    bytes: u64,
}

impl Scratch for ScratchFile {
    fn append(&mut self, bytes: &[u8]) -> Result<u64, DeviceError> {
        let file: &File = match &mut self.file {
            Some(file) => file,
            none => none.insert(tempfile::tempfile().map_err(failed)?),
        };
        file.write_all_at(bytes, self.bytes).map_err(failed)?;
        self.bytes += bytes.len() as u64;
        Ok(self.bytes - bytes.len() as u64)
    }

    fn read(&mut self, offset: u64, into: &mut [u8]) -> Result<(), DeviceError> {
        self.file
            .as_ref()
            .expect("only what was appended is read")
            .read_exact_at(into, offset)
            .map_err(failed)
    }
}

fn failed(error: io::Error) -> DeviceError {
    let place =
        format!("a temporary file in {} (TMPDIR names another folder)", std::env::temp_dir().display());
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => DeviceError::NoSpace { place },
        _ => DeviceError::Io { code: error.raw_os_error().unwrap_or(0), place: format!("using {place}") },
    }
}
