//! A file in persistent memory, mapped so that a store and a fence make its bytes durable (J11).

use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::ptr::NonNull;

use assize_wal::journal::{Persistent, counted_saves};

use crate::shortage::outlast;

/// What a journal's file lies in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Medium {
    /// Persistent memory, behind a filesystem with DAX.
    Dax,
    /// The page cache. It outlives the process and not the power: for rehearsals.
    PageCache,
}

/// A mapped file.
#[derive(Debug)]
pub struct Mapping {
    start: NonNull<u64>,
    bytes: usize,
    /// Keeps its lock.
    file: File,
}

// SAFETY: only the owner of the mapping stores to it, and the kernel does not tie it to a thread.
unsafe impl Send for Mapping {}

impl Mapping {
    /// Maps all of a file, and takes the fault of each page now: an append must not enter the kernel.
    pub(crate) fn new(file: File, medium: Medium) -> io::Result<Mapping> {
        if !cfg!(target_arch = "x86_64") {
            return Err(io::Error::new(io::ErrorKind::Unsupported, "a journal needs an x86-64 processor"));
        }
        let bytes: usize = file.metadata()?.len() as usize;
        let flags: i32 = match medium {
            Medium::Dax => libc::MAP_SHARED_VALIDATE | libc::MAP_SYNC,
            Medium::PageCache => libc::MAP_SHARED,
        };
        let rights: i32 = libc::PROT_READ | libc::PROT_WRITE;
        // SAFETY: the kernel chooses the address, so no memory of this process is replaced.
        let start = unsafe { libc::mmap(std::ptr::null_mut(), bytes, rights, flags, file.as_raw_fd(), 0) };
        let Some(start) = NonNull::new(start).filter(|_| start != libc::MAP_FAILED) else {
            let error = io::Error::last_os_error();
            return Err(match error.raw_os_error() {
                Some(libc::EOPNOTSUPP) => io::Error::new(io::ErrorKind::Unsupported, NO_DAX),
                _ => error,
            });
        };
        let mapping = Mapping { start: start.cast(), bytes, file };
        // SAFETY: the range is this mapping, and the call changes none of its bytes.
        match unsafe { libc::madvise(start.as_ptr(), bytes, libc::MADV_POPULATE_WRITE) } {
            0 => Ok(mapping),
            _ => Err(io::Error::last_os_error()),
        }
    }
}

impl Persistent for Mapping {
    fn bytes(&self) -> u64 {
        self.bytes as u64
    }

    fn store(&mut self, at: u64, words: &[u8]) {
        let (at, (words, rest)) = (at as usize, words.as_chunks::<8>());
        assert!(
            at.is_multiple_of(8) && rest.is_empty() && at + 8 * words.len() <= self.bytes,
            "a store at {at}"
        );
        #[cfg(target_arch = "x86_64")]
        for (index, word) in (at / 8..).zip(words) {
            // SAFETY: the word is aligned and within the mapping, which no reference points into. It passes the caches,
            // so no line needs a flush; `fence` orders it before whatever depends on it.
            unsafe {
                std::arch::x86_64::_mm_stream_si64(
                    self.start.add(index).as_ptr().cast(),
                    i64::from_ne_bytes(*word),
                )
            };
        }
    }

    fn fence(&mut self) {
        #[cfg(target_arch = "x86_64")]
        // SAFETY: every x86-64 processor has this instruction.
        unsafe {
            std::arch::x86_64::_mm_sfence();
        }
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        // SAFETY: this is the mapping that `new` made, and nothing uses it from here on.
        unsafe { libc::munmap(self.start.as_ptr().cast(), self.bytes) };
        // Closing is not enough: a child process that is just being started has a copy of the descriptor.
        let _ = self.file.unlock();
    }
}

/// What the kernel says of the region of persistent memory under a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Region {
    /// Whether the platform promises that fenced stores outlast a power cut.
    pub is_persistent: bool,
    /// See [`counted_saves`]. 0 unless each module tells how often it has lost its caches.
    pub failed_saves: u64,
}

impl Region {
    pub(crate) fn of(file: &File) -> Region {
        let Ok(device) = outlast(|| file.metadata()).map(|found| found.dev()) else {
            return Region::default();
        };
        Region::in_sysfs(Path::new("/sys"), &format!("{}:{}", libc::major(device), libc::minor(device)))
    }

    /// A region names its modules in `mapping0`, `mapping1` and so on, each as "nmem0,offset,bytes,position".
    fn in_sysfs(sys: &Path, device: &str) -> Region {
        let read = |path: PathBuf| outlast(|| fs::read_to_string(&path)).ok();
        let block: PathBuf = sys.join("dev/block").join(device).canonicalize().unwrap_or_default();
        let Some(region) = block.ancestors().find(|above| above.join("mapping0").exists()) else {
            return Region::default();
        };
        let mut names: Vec<String> = Vec::new();
        let count = |mapping: String| -> Option<u32> {
            let module: PathBuf = sys.join("bus/nd/devices").join(mapping.split(',').next()?);
            names.extend(read(module.join("nfit/id")));
            read(module.join("nfit/dirty_shutdown"))?.trim().parse().ok()
        };
        let count: Option<u32> =
            (0..).map_while(|number| read(region.join(format!("mapping{number}")))).map(count).sum();
        names.sort();
        Region {
            is_persistent: read(region.join("persistence_domain"))
                .is_some_and(|domain| !domain.trim().is_empty()),
            failed_saves: count.map_or(0, |count| counted_saves(count, names.concat().as_bytes())),
        }
    }
}

const NO_DAX: &str = "it is not persistent memory, because the kernel refuses MAP_SYNC there";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn j8_the_failed_saves_of_all_modules_of_a_region_count() {
        let sys = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            fs::create_dir_all(sys.path().join(path).parent().unwrap()).unwrap();
            fs::write(sys.path().join(path), text).unwrap();
        };
        write("devices/region0/pfn0.0/block/pmem0/dev", "259:0\n");
        write("dev/block/8:0/dev", "8:0\n");
        for (number, count) in [(0, "2\n"), (1, "5\n")] {
            write(&format!("devices/region0/mapping{number}"), &format!("nmem{number},0,4096,{number}\n"));
            write(&format!("bus/nd/devices/nmem{number}/nfit/dirty_shutdown"), count);
        }
        std::os::unix::fs::symlink(
            "../../devices/region0/pfn0.0/block/pmem0",
            sys.path().join("dev/block/259:0"),
        )
        .unwrap();
        let of = |device| Region::in_sysfs(sys.path(), device);
        assert_eq!(
            [of("259:0"), of("8:0")],
            [Region { is_persistent: false, failed_saves: counted_saves(7, b"") }, Region::default()]
        );
        write("devices/region0/persistence_domain", "memory_controller\n");
        write("bus/nd/devices/nmem1/nfit/dirty_shutdown", "");
        assert_eq!(of("259:0"), Region { is_persistent: true, failed_saves: 0 });
    }
}
