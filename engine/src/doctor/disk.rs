//! Collection about the data directory: its filesystem, device, O_DIRECT, and how long a flush takes.

use super::facts::{DirectIo, DiskFacts, Latency};
use super::syscalls;
use assize_device::Place;
use assize_device::owner::Foreign;
use assize_setup::filesystem::{existing, filesystem, mount};
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

const BLOCK_BYTES: usize = 4096;
/// What the replica in this directory was formatted with, if that can be read.
pub(super) fn agreed_in(directory: &Path) -> Option<crate::config::Agreed> {
    let found = assize_wal::superblock::find(assize_device::read_superblocks(directory).ok()?).ok()?;
    crate::config::Agreed::decode(&found.superblock.parameters).ok()
}

/// Blocks that are written before the measurement, so that it never allocates (rule L2).
const BLOCKS: u64 = 64;
const SAMPLES: u64 = 400;
/// A slow disk gets fewer samples rather than a long wait.
const MEASURE_MAX: Duration = Duration::from_secs(3);

/// One aligned block: O_DIRECT takes no other memory.
#[repr(align(4096))]
struct Block([u8; BLOCK_BYTES]);

/// Looks at the directory, or what exists of its path. With `measure`, times flushes for up to a few seconds.
pub(super) fn collect(wanted: &Path, measure: bool) -> DiskFacts {
    let directory = existing(wanted);
    let mount = mount(&directory);
    let (device, write_cache) = block_device(&directory);
    let Tried { direct, allocates, flush } = try_direct(&directory, measure);
    DiskFacts {
        filesystem: filesystem(&directory),
        mount_options: mount.map(|mount| mount.options).unwrap_or_default(),
        device,
        write_cache,
        free_bytes: syscalls::free_bytes(&directory).unwrap_or(0),
        log_bytes: log_bytes(wanted),
        foreign: wanted.exists().then(|| foreign(&directory)).flatten(),
        direct,
        allocates,
        flush,
        wanted: fs::canonicalize(wanted).or_else(|_| std::path::absolute(wanted)).unwrap_or_default(),
        directory,
    }
}

/// Bytes that the segments of the logs in a data directory take; none if there are no logs yet.
fn log_bytes(directory: &Path) -> u64 {
    let entries = |path: &Path| fs::read_dir(path).into_iter().flatten().flatten();
    let logs = entries(directory).filter(|entry| entry.file_name().as_encoded_bytes().starts_with(b"log-"));
    let segments = logs.flat_map(|log| entries(&log.path()));
    segments.filter_map(|segment| segment.metadata().ok()).map(|segment| segment.len()).sum()
}

/// The block device under a directory and its write cache; a partition's is its disk's.
fn block_device(directory: &Path) -> (Option<String>, Option<String>) {
    let Ok(metadata) = fs::metadata(directory) else {
        return (None, None);
    };
    let (major, minor) = (libc::major(metadata.dev()), libc::minor(metadata.dev()));
    let Ok(device) = fs::canonicalize(format!("/sys/dev/block/{major}:{minor}")) else {
        return (None, None);
    };
    let cache = [Some(device.as_path()), device.parent()]
        .into_iter()
        .flatten()
        .find_map(|path| fs::read_to_string(path.join("queue/write_cache")).ok());
    let name = device.file_name().map(|name| name.to_string_lossy().into_owned());
    (name, cache.map(|cache| cache.trim().to_owned()))
}

/// What a file of the doctor's own showed.
struct Tried {
    direct: DirectIo,
    allocates: Option<bool>,
    flush: Option<Latency>,
}

/// Writes with O_DIRECT into a file of its own and removes it.
fn try_direct(directory: &Path, measure: bool) -> Tried {
    // Rings whose directories are missing try the same parent at the same time.
    static TRIES: AtomicU64 = AtomicU64::new(0);
    let name = format!(".assize-doctor-{}-{}", std::process::id(), TRIES.fetch_add(1, Ordering::Relaxed));
    let path = directory.join(name);
    let result = write_direct(&path, measure);
    // What could not be created need not be removed; what was is ours alone.
    let created = !matches!(&result, Err((step, _)) if *step == "open");
    if created && let Err(error) = fs::remove_file(&path) {
        tracing::warn!(code = %"doctor-file-left", path = %path.display(), %error, "the host check could not remove its file");
    }
    match result {
        Ok(tried) => tried,
        Err((_, error)) if is_full(&error) => {
            Tried { direct: DirectIo::NoSpace, allocates: None, flush: None }
        }
        Err((step, error)) => {
            let direct = DirectIo::Fails { error: format!("{step}: {error}") };
            Tried { direct, allocates: None, flush: None }
        }
    }
}

/// Of a directory that looks like a replica's and belongs to another user: that, and what mends it. A replica's is
/// closed to others, so often its mode is all that can be seen. A home is closed, too.
pub(super) fn foreign(directory: &Path) -> Option<(String, String)> {
    let is_home = directory == Path::new("/root") || directory.parent() == Some(Path::new("/home"));
    let is_closed =
        fs::metadata(directory).is_ok_and(|metadata| metadata.mode() & 0o777 == 0o700) && !is_home;
    let foreign =
        Foreign::of(directory).filter(|_| is_closed || Place::Superblock(0).path(directory).exists())?;
    let mend = format!(
        "if it is this replica's: {}; else set data_directory to another one",
        foreign.chown(directory)
    );
    Some((format!("it belongs to {}", foreign.owner), mend))
}

/// A full disk says nothing of what it can do.
fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

type Step<T> = Result<T, (&'static str, io::Error)>;

fn write_direct(path: &Path, measure: bool) -> Step<Tried> {
    // Created without O_DIRECT first: some filesystems refuse the flag only after making the file.
    let created = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path);
    drop(created.map_err(|error| ("open", error))?);
    let file = OpenOptions::new().write(true).custom_flags(libc::O_DIRECT).open(path);
    let file = file.map_err(|error| ("open with O_DIRECT", error))?;
    let block = Block([0x5a; BLOCK_BYTES]);
    let blocks = if measure { BLOCKS } else { 1 };
    for index in 0..blocks {
        write_block(&file, &block, index).map_err(|error| ("write of 4 KiB with O_DIRECT", error))?;
    }
    file.sync_all().map_err(|error| ("fsync", error))?;
    let direct = DirectIo::Works { alignment_bytes: syscalls::direct_alignment(path) };
    let allocates = Some(syscalls::allocates(&file));
    if !measure {
        return Ok(Tried { direct, allocates, flush: None });
    }
    let started = Instant::now();
    let mut samples_ns = Vec::with_capacity(SAMPLES as usize);
    for index in 0..SAMPLES {
        let before = Instant::now();
        write_block(&file, &block, index % BLOCKS).map_err(|error| ("write", error))?;
        file.sync_data().map_err(|error| ("fdatasync", error))?;
        samples_ns.push(u64::try_from(before.elapsed().as_nanos()).unwrap_or(u64::MAX));
        if started.elapsed() > MEASURE_MAX {
            break;
        }
    }
    Ok(Tried { direct, allocates, flush: Latency::of(samples_ns) })
}

fn write_block(file: &File, block: &Block, index: u64) -> io::Result<()> {
    file.write_all_at(&block.0, index * BLOCK_BYTES as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_that_does_not_exist_yet_is_judged_by_its_parent_and_left_clean() {
        let directory = tempfile::tempdir().unwrap();
        let facts = collect(&directory.path().join("not/there/yet"), false);
        assert_eq!(facts.directory, fs::canonicalize(directory.path()).unwrap());
        assert_eq!(facts.flush, None);
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
        assert_ne!(facts.filesystem.name, "unknown");
    }

    #[test]
    fn what_logs_have_already_is_counted() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(log_bytes(&directory.path().join("not/there")), 0);
        for (folder, bytes) in [("log-00000", 4096), ("log-00001", 8192), ("pinned", 100)] {
            fs::create_dir(directory.path().join(folder)).unwrap();
            fs::write(directory.path().join(folder).join("segment-0000000000000000"), vec![0; bytes])
                .unwrap();
        }
        assert_eq!(log_bytes(directory.path()), 12_288);
    }

    #[test]
    fn proc_is_not_a_place_for_data() {
        let facts = collect(Path::new("/proc/self"), true);
        assert_eq!(facts.filesystem.name, "proc");
        assert!(matches!(facts.direct, DirectIo::Fails { .. }), "{facts:?}");
    }
}
