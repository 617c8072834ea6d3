//! Tells the operator of slots that a start has cut off, for as long as their bytes are in the data directory (E25).

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::Path;

use assize_device::directory::CUT_OFF_FOLDER;
use assize_http::{Bulletin, Passing};

/// Raises or ends the alarm.
pub(crate) fn look(data: &Path, bulletin: &Bulletin) {
    let folder = data.join(CUT_OFF_FOLDER);
    let slots: BTreeSet<u64> = match std::fs::read_dir(&folder) {
        Ok(files) => files.flatten().filter_map(|file| slot_in(file.file_name().to_str()?)).collect(),
        Err(error) if error.kind() == ErrorKind::NotFound => BTreeSet::new(),
        // The process may lack open files for a moment.
        Err(_) => return,
    };
    if slots.is_empty() {
        return bulletin.over(Passing::CutOff);
    }
    let slots: Vec<String> = slots.iter().map(u64::to_string).collect();
    let text = format!(
        "slot {} may have been answered, and a start has cut its damaged record off the log. Check the disk, and submit \
         the last events before that start again, with their keys. Then remove the kept bytes from {}",
        slots.join(" and slot "),
        folder.display()
    );
    if !bulletin.read().alarms.iter().any(|alarm| alarm.standing && alarm.text == text) {
        tracing::error!(code = %"slot-cut-off", "{text}");
        bulletin.over(Passing::CutOff);
        bulletin.alarm(text, Some(Passing::CutOff));
    }
}

fn slot_in(name: &str) -> Option<u64> {
    name.strip_prefix("slot-")?.split('-').next()?.parse().ok()
}
