//! The replica's note of its last chosen switch of logic, members or parameters (Y18).
//!
//! Such a slot has no outcomes, so the logs prove it only when a later slot comes. An idle cluster has none.

use std::fs;
use std::io::Write;
use std::path::Path;

use assize_wire::ClusterId;
use serde::{Deserialize, Serialize};

use super::FOLDER;
use crate::backup::{make_folder, private};
use crate::exit::Ended;

/// The slot of a switch that is chosen.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct Switch {
    /// The note may outlive the other files of its cluster.
    pub cluster: String,
    /// Its number.
    pub slot: u64,
    /// The [fingerprint](assize_node::archive::fingerprint) of its manifest. A log may hold another value for the slot.
    pub manifest: u64,
}

impl Switch {
    /// It needs no flush: each start of the replica writes the note again.
    ///
    /// # Errors
    /// The disk has refused it.
    pub fn write(&self, data: &Path) -> Result<(), Ended> {
        make_folder(&data.join(FOLDER))?;
        let path = data.join(FOLDER).join(FILE);
        // At one length and in place, so that a reader never finds it empty.
        let text = format!("{:255}\n", serde_json::json!(self).to_string());
        let written =
            private().truncate(false).open(&path).and_then(|mut file| file.write_all(text.as_bytes()));
        written.map_err(|error| Ended::Io(format!("writing {}", path.display()), error))
    }

    pub(crate) fn read(data: &Path, cluster: ClusterId) -> Option<Switch> {
        let note: Switch = serde_json::from_slice(&fs::read(data.join(FOLDER).join(FILE)).ok()?).ok()?;
        (note.cluster == cluster.to_string()).then_some(note)
    }
}

const FILE: &str = "switch.json";
