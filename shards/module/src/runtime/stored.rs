//! A folder with the machine code of the last modules, so that a start does not wait for the compiler (Z38).
//!
//! Each file has a checksum and then the code. A file that is missing or wrong only costs a compilation, so nothing
//! here is flushed, and no failure is reported.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::PathBuf;
use std::time::SystemTime;

use assize_wire::Hash;

/// The file for one module.
pub(super) struct StoredCode {
    pub(super) folder: PathBuf,
    /// Of the module's code.
    pub(super) hash: Hash,
}

impl StoredCode {
    /// Exactly what [`StoredCode::write`] has been given in this folder.
    pub(super) fn read(&self) -> Option<Vec<u8>> {
        let file = fs::read(self.path()).ok()?;
        let (checksum, code) = file.split_first_chunk()?;
        (Hash(*checksum) == self.checksum(code).ok()?).then(|| code.to_vec())
    }

    /// Removes the files that were used longest ago, but none of the modules `in_use`.
    pub(super) fn write(&self, code: &[u8], in_use: &[Hash]) -> io::Result<()> {
        DirBuilder::new().mode(0o700).create(&self.folder).or_else(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => Ok(()),
            _ => Err(error),
        })?;
        let mut unused = Vec::new();
        for entry in fs::read_dir(&self.folder)? {
            let entry = entry?;
            if in_use.iter().all(|hash| entry.file_name() != *name_of(*hash)) {
                unused.push((entry.metadata()?.modified()?, entry.path()));
            }
        }
        unused.sort();
        for (_, path) in unused.iter().rev().skip(UNUSED_MAX) {
            fs::remove_file(path)?;
        }
        let written = fs::write(self.path(), [&self.checksum(code)?.0, code].concat());
        written.inspect_err(|_| drop(fs::remove_file(self.path())))
    }

    pub(super) fn note_use(&self) -> io::Result<()> {
        File::open(self.path())?.set_modified(SystemTime::now())
    }

    fn path(&self) -> PathBuf {
        self.folder.join(name_of(self.hash))
    }

    /// Machine code runs outside any sandbox. So the sum covers the very folder, and fails in a copy from elsewhere.
    fn checksum(&self, code: &[u8]) -> io::Result<Hash> {
        let folder = fs::metadata(&self.folder)?;
        let born = folder.created().ok().and_then(|time| time.duration_since(SystemTime::UNIX_EPOCH).ok());
        let born = born.unwrap_or_default().as_nanos().to_le_bytes();
        Ok(Hash::of(&[&self.hash.0[..], &folder.ino().to_le_bytes(), &born, &Hash::of(code).0].concat()))
    }
}

fn name_of(hash: Hash) -> String {
    hash.0.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// For `--back`, and for the modules that a start has yet to load.
const UNUSED_MAX: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;

    fn stored(folder: &tempfile::TempDir, number: u8) -> StoredCode {
        StoredCode { folder: folder.path().join("code"), hash: Hash::of(&[number]) }
    }

    #[test]
    fn z38_only_the_very_file_of_the_very_folder_is_read() {
        let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let file = stored(&folders[0], 1);
        assert_eq!(file.read(), None);
        file.write(b"code", &[]).unwrap();
        assert_eq!(file.read().unwrap(), b"code");

        for other in [stored(&folders[0], 2), stored(&folders[1], 1)] {
            fs::create_dir_all(&other.folder).unwrap();
            fs::copy(file.path(), other.path()).unwrap();
            assert_eq!(other.read(), None);
        }
        let whole = fs::read(file.path()).unwrap();
        for at in 0..whole.len() {
            let mut flipped = whole.clone();
            flipped[at] ^= 1;
            for damaged in [&flipped[..], &whole[..at]] {
                fs::write(file.path(), damaged).unwrap();
                assert_eq!(file.read(), None);
            }
        }
    }

    #[test]
    fn z38_the_folder_keeps_the_modules_in_use_and_a_few_others() {
        let folder = tempfile::tempdir().unwrap();
        for number in 0..20 {
            let file = stored(&folder, number);
            file.write(b"code", &[Hash::of(&[0])]).unwrap();
            let time = SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(number.into());
            File::open(file.path()).unwrap().set_modified(time).unwrap();
            stored(&folder, number.min(1)).note_use().unwrap();
        }
        let kept: Vec<u8> = (0..20).filter(|number| stored(&folder, *number).read().is_some()).collect();
        assert_eq!(kept, [0, 1, 12, 13, 14, 15, 16, 17, 18, 19]);
    }
}
