//! Where a demo keeps its data: under `--dir`, or in the best of the usual places.

use std::fs;
use std::path::{Path, PathBuf};

use super::Ended;
use crate::doctor::{self, DirectIo};
use crate::exit::Exit;

/// Makes a directory of the demo's own.
pub(super) fn directory(asked: Option<&Path>) -> Result<PathBuf, Ended> {
    let Some(parent) = asked.map(Path::to_owned).or_else(best_place) else {
        return Err((
            "no directory can be written with O_DIRECT: name one with --dir".to_owned(),
            Exit::Host,
        ));
    };
    // A container's processes have the same ids at each start, and a killed demo leaves its directory.
    let mut names = (std::process::id()..).map(|number| parent.join(format!("assize-demo-{number}")));
    let directory = names.find(|name| !name.exists()).expect("some number is free");
    fs::create_dir_all(&directory).map_err(|error| {
        (format!("{}: {error}: name another place with --dir", directory.display()), Exit::Usage)
    })?;
    directory.canonicalize().map_err(|error| (format!("{}: {error}", directory.display()), Exit::Host))
}

/// The first that has room and is a disk. If none is both, room counts for more.
fn best_place() -> Option<PathBuf> {
    let places = [Some(PathBuf::from("/var/tmp")), std::env::current_dir().ok(), Some(std::env::temp_dir())];
    let disks = places.into_iter().flatten().map(|place| doctor::collect(&place, false).disk);
    let usable = disks.filter(|disk| matches!(disk.direct, DirectIo::Works { .. }));
    let best =
        usable.min_by_key(|disk| (ROOMY_BYTES.saturating_sub(disk.free_bytes), disk.filesystem.is_memory));
    best.map(|disk| disk.wanted)
}

const ROOMY_BYTES: u64 = 2 << 30;
