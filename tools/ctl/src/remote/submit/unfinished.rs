//! The note of a run that has begun and not ended. Whoever repeats an interrupted command forgets `--run`, and would
//! apply the first rows twice. With the note, the same command goes on with the same keys.
//!
//! A note belongs to a cluster, a file's bytes and the way that it is read. Without a place for notes, only `--run`
//! goes on.

use std::env;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use assize_tools::events::{EventFile, Run};
use assize_wire::Hash;
use assize_wire::routing::Routing;

use crate::remote::Cluster;

/// The note of one command. It is locked, so a second command that runs at the same time is a run of its own.
pub(super) struct Unfinished {
    path: PathBuf,
    file: File,
    /// The run's name; empty if none is unfinished.
    name: String,
}

impl Unfinished {
    pub(super) fn of(events: &EventFile, cluster: &Cluster, routing: Option<Routing>) -> Option<Unfinished> {
        let variable = |name: &str| env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
        let state = variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")))?;
        let folder = state.join("assize/runs");
        let warn = |error: &std::io::Error| {
            assize_tools::aside::say(format_args!(
                "assizectl: warning: {} cannot keep the name of this run: {error}. Repeat it only with --run",
                folder.display()
            ));
        };
        fs::create_dir_all(&folder).inspect_err(warn).ok()?;
        // A restore keeps the keys and the routing seed, and changes the cluster's id.
        let cluster =
            routing.map(|routing| routing.seed.to_string()).or_else(|| cluster.known.borrow().clone())?;
        let command = format!("{cluster}\n{}", events.fingerprint());
        let path = folder
            .join(format!("{:032x}", u128::from_le_bytes(*Hash::of(command.as_bytes()).0.first_chunk()?)));
        let mut file = assize_device::shortage::outlast(|| {
            File::options().read(true).append(true).create(true).open(&path)
        })
        .inspect_err(warn)
        .ok()?;
        file.try_lock().ok()?;
        // The command that held the lock may have finished, and removed this very file.
        file.metadata().ok().filter(|about| about.nlink() > 0)?;
        let mut name = String::new();
        file.read_to_string(&mut name).inspect_err(warn).ok()?;
        Some(Unfinished { path, file, name })
    }

    /// The run that an earlier command left.
    pub(super) fn run(&self) -> Option<Run> {
        Run::named(&self.name).ok()
    }

    /// Notes a new run, durably, before its first event is sent.
    pub(super) fn begin(&mut self, run: &Run) {
        let folder = self.path.parent().map(File::open);
        let written = self
            .file
            .set_len(0)
            .and_then(|()| self.file.write_all(run.name().as_bytes()))
            .and_then(|()| self.file.sync_all());
        match written.and_then(|()| folder.map_or(Ok(()), |folder| folder?.sync_all())) {
            Ok(()) => run.name().clone_into(&mut self.name),
            // A part of the name would be another run.
            Err(_) => drop(self.file.set_len(0)),
        }
    }

    /// A repeat of the command is to be a new import.
    pub(super) fn finish(mut self, run: &Run) {
        if self.name == run.name() {
            self.name.clear();
        }
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        if self.name.is_empty() {
            // If it stays, the next command answers with duplicates and says why.
            let _ = fs::remove_file(&self.path);
        }
    }
}
