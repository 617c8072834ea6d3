//! Which filesystem holds a path, and whether a reboot empties it (H11).

use std::fs;
use std::path::{Path, PathBuf};

use serde::Serialize;

/// A filesystem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Filesystem {
    /// Its type, as the kernel names it: `ext4`, `xfs`, `tmpfs`.
    pub name: String,
    /// It lives in memory, so that nothing on it is durable.
    pub is_memory: bool,
}

impl Filesystem {
    /// The filesystem type `name`.
    #[must_use]
    pub fn named(name: &str) -> Filesystem {
        let is_memory = matches!(name, "tmpfs" | "ramfs" | "rootfs" | "devtmpfs" | "hugetlbfs");
        Filesystem { name: name.to_owned(), is_memory }
    }

    fn of(mount: &Mount) -> Filesystem {
        let is_ram_disk = ["/dev/ram", "/dev/zram"].iter().any(|device| mount.source.starts_with(device));
        let named = Filesystem::named(&mount.kind);
        Filesystem { is_memory: named.is_memory || is_ram_disk, ..named }
    }
}

/// The filesystem that holds `path`, or would: the path need not exist yet.
#[must_use]
pub fn filesystem(path: &Path) -> Filesystem {
    mount(&existing(path)).map_or_else(|| Filesystem::named("unknown"), |mount| Filesystem::of(&mount))
}

/// Whether the environment stands in for `[rehearsal] volatile_data`. A restore has no file for that key.
#[must_use]
pub fn is_memory_allowed() -> bool {
    std::env::var_os("ASSIZE_VOLATILE_DATA").is_some_and(|value| value == "1")
}

/// The deepest directory of `path` that exists, without links.
#[must_use]
pub fn existing(path: &Path) -> PathBuf {
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let found =
        absolute.ancestors().find_map(|path| fs::canonicalize(path).ok().filter(|path| path.is_dir()));
    found.unwrap_or_else(|| PathBuf::from("/"))
}

/// The mount that holds a directory which exists.
#[must_use]
pub fn mount(directory: &Path) -> Option<Mount> {
    let table = assize_device::shortage::outlast(|| fs::read_to_string("/proc/self/mountinfo")).ok()?;
    mount_of(&table, directory.to_str()?)
}

/// Where a path is mounted, from /proc/self/mountinfo: filesystem type and options.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mount {
    /// Filesystem type.
    pub kind: String,
    /// The device.
    pub source: String,
    /// Options of the mount and of the filesystem.
    pub options: String,
}

/// The mount that holds `path` (absolute, without links): the longest mount point above it; of equal ones the last,
/// which covers those before.
fn mount_of(mountinfo: &str, path: &str) -> Option<Mount> {
    let mut best: Option<(usize, Mount)> = None;
    for line in mountinfo.lines() {
        let Some((left, right)) = line.split_once(" - ") else {
            continue;
        };
        let left: Vec<&str> = left.split(' ').collect();
        let mut right = right.split(' ');
        let (Some(point), Some(options), Some(kind)) = (left.get(4), left.get(5), right.next()) else {
            continue;
        };
        let point = unescape(point);
        let inside = point == "/"
            || path.strip_prefix(&point).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        if inside && best.as_ref().is_none_or(|(length, _)| point.len() >= *length) {
            let source = right.next().unwrap_or_default().to_owned();
            let options = format!("{options},{}", right.next().unwrap_or_default());
            best = Some((point.len(), Mount { kind: kind.to_owned(), source, options }));
        }
    }
    best.map(|(_, mount)| mount)
}

/// Undoes the octal escapes of mountinfo (`\040` is a space).
fn unescape(text: &str) -> String {
    let mut plain = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let Some((&byte, after)) = rest.split_first() {
        let octal =
            after.get(..3).filter(|_| byte == b'\\').and_then(|digits| std::str::from_utf8(digits).ok());
        match octal.and_then(|digits| u8::from_str_radix(digits, 8).ok()) {
            Some(escaped) => {
                plain.push(escaped);
                rest = &after[3..];
            }
            None => {
                plain.push(byte);
                rest = after;
            }
        }
    }
    String::from_utf8_lossy(&plain).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_deepest_and_last_mount_wins() {
        let table = "27 1 254:0 / / rw,relatime shared:1 - ext4 /dev/vda rw,discard\n\
                     30 27 0:27 / /data rw - tmpfs tmpfs rw\n\
                     31 27 8:1 / /data rw,noatime - xfs /dev/sda1 rw,nobarrier\n\
                     32 27 0:28 / /with\\040space rw - btrfs /dev/sdb rw\n";
        let kind = |path: &str| mount_of(table, path).unwrap().kind;
        assert_eq!(kind("/data/a"), "xfs");
        assert_eq!(kind("/data2"), "ext4");
        assert_eq!(kind("/with space/x"), "btrfs");
        assert_eq!(mount_of(table, "/data").unwrap().options, "rw,noatime,rw,nobarrier");
        assert_eq!(mount_of("nonsense", "/"), None);
    }

    #[test]
    fn memory_filesystems_are_named_as_such() {
        assert!(Filesystem::named("tmpfs").is_memory);
        assert!(!Filesystem::named("ext4").is_memory);
        let on = |device: &str| {
            Filesystem::of(&mount_of(&format!("1 1 8:1 / / rw - ext4 {device} rw"), "/").unwrap())
        };
        assert!(on("/dev/zram0").is_memory && !on("/dev/pmem0").is_memory);
    }
}
