//! Tells a rule that was edited without a new version from a broken machine (D10).
//!
//! Two files in the data directory each name a program: the last one that has served, and another one whose replay has
//! contradicted what was published. They are only hints. Without them a quarantine ends by a rebuild, as any other.

use std::fs::{self, File};
use std::io::Read;
use std::path::PathBuf;

use assize_wal::{Quarantine, QuarantineKind, Superblock};
use assize_wire::{Hash, Incarnation, Speaks};

use crate::boot::{self, BootError};
use crate::config::ConfigFile;

/// What one start knows about its program.
pub(crate) struct Edited {
    directory: PathBuf,
    /// The fingerprint of this program, with the faults that are declared.
    own: String,
    /// The quarantine is older than this start.
    was_quarantined: bool,
}

impl Edited {
    /// Lifts the quarantine of an edited program, once another one starts. The replay then checks that one.
    pub(crate) fn before_start(file: &ConfigFile, has: Speaks) -> Result<Edited, BootError> {
        let directory = file.config.data_directory.clone();
        let superblock = boot::superblock_in(&directory);
        let quarantine = superblock.as_ref().and_then(|superblock| superblock.quarantine);
        let own = superblock.as_ref().map(fingerprint).unwrap_or_default();
        let mut edited = Edited { directory, own, was_quarantined: quarantine.is_some() };
        if quarantine.as_ref().is_some_and(is_about_outcomes)
            && edited.read(FAILED).is_some_and(|failed| failed != edited.own)
        {
            boot::lift_quarantine(file, has)?;
            tracing::info!(
                "another program than this one was quarantined, so the replica replays its log again"
            );
            edited.was_quarantined = false;
        }
        // No other program has evaluated anything here.
        if superblock.is_some_and(|superblock| superblock.incarnation == Incarnation(0)) {
            edited.note_served();
        }
        if !edited.was_quarantined {
            let _absent = fs::remove_file(edited.directory.join(FAILED));
        }
        Ok(edited)
    }

    /// This program has replayed the log, and serves.
    pub(crate) fn note_served(&self) {
        if !self.is_in(SERVED) {
            self.write(SERVED);
        }
    }

    /// Whether the program has changed since the slot of this quarantine was evaluated. The next start learns of that.
    pub(crate) fn explains(&self, quarantine: &Quarantine) -> bool {
        if !is_about_outcomes(quarantine) || self.is_in(SERVED) {
            return false;
        }
        if !self.was_quarantined {
            self.write(FAILED);
        }
        self.is_in(FAILED)
    }

    fn is_in(&self, name: &str) -> bool {
        self.read(name).is_some_and(|program| program == self.own)
    }

    fn read(&self, name: &str) -> Option<String> {
        fs::read_to_string(self.directory.join(name)).ok()
    }

    fn write(&self, name: &str) {
        let _only_a_hint = fs::write(self.directory.join(name), &self.own);
    }
}

/// A replay meets the digests of the peers or its own stored ones, whichever come first. Neither lets a wrong outcome
/// out or into a checkpoint, so another replay is safe.
fn is_about_outcomes(quarantine: &Quarantine) -> bool {
    matches!(quarantine.kind, QuarantineKind::Replay | QuarantineKind::Outcomes)
}

/// The front of a program has its build id and the sizes of its parts. The whole may take seconds to read.
fn fingerprint(superblock: &Superblock) -> String {
    let mut bytes: Vec<u8> = Vec::new();
    let _only_a_hint =
        File::open("/proc/self/exe").and_then(|program| program.take(1 << 20).read_to_end(&mut bytes));
    for (slot, key) in &superblock.declared {
        bytes.extend(slot.0.to_le_bytes());
        bytes.extend(key.0.to_le_bytes());
    }
    format!("{}\n", Hash::of(&bytes))
}

const SERVED: &str = "program-served";
const FAILED: &str = "program-failed";
