//! The small text files that hold keys and rights.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// Differs after one of some files was written, replaced or given other permissions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stamp(Vec<Option<(u64, u64, i64, i64)>>);

impl Stamp {
    /// Of these files as they are now.
    pub fn of(files: impl IntoIterator<Item = impl AsRef<Path>>) -> Stamp {
        let stamp = |file: fs::Metadata| (file.ino(), file.len(), file.ctime(), file.ctime_nsec());
        Stamp(files.into_iter().map(|file| fs::metadata(file).ok().map(stamp)).collect())
    }
}

/// The files of a list that commas separate, unless the whole is the path of one.
pub fn listed(files: &str) -> impl Iterator<Item = &str> {
    files.splitn(if Path::new(files).exists() { 1 } else { usize::MAX }, ',').map(str::trim)
}

/// A file's text, with `\n` as its line end. It is UTF-8, unless a byte order mark says UTF-16. What matters in these
/// files is ASCII, so a comment in an old code page does no harm.
///
/// # Errors
/// It cannot be read, is longer than 4 MiB, or begins with a NUL byte as UTF-16 without a mark does.
pub fn read_text(path: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    if File::open(path)?.take(BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > BYTES_MAX {
        return Err(io::Error::other("it is longer than 4 MiB"));
    }
    let wide = |unit: fn([u8; 2]) -> u16| {
        String::from_utf16_lossy(&bytes.as_chunks().0.iter().copied().map(unit).collect::<Vec<_>>())
    };
    let text = match bytes[..] {
        [0xff, 0xfe, ..] => wide(u16::from_le_bytes),
        [0xfe, 0xff, ..] => wide(u16::from_be_bytes),
        [0, ..] | [_, 0, ..] => {
            return Err(io::Error::other(
                "it is no text, or UTF-16 without a byte order mark: save it as UTF-8",
            ));
        }
        _ => String::from_utf8_lossy(&bytes).into_owned(),
    };
    Ok(text.replace('\u{feff}', "").replace("\r\n", "\n").replace('\r', "\n"))
}

const BYTES_MAX: u64 = 4 << 20;
