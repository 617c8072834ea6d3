//! The objects `marks/SLOT`. Each says that the archive once had this slot, so a reader notices when the last objects
//! of `slots/` are gone (Y12). Only the name counts.

use assize_wire::Slot;

use super::{Archive, slot_in};
use crate::exit::Ended;

pub(super) fn set(archive: &Archive, slot: Slot) -> Result<(), Ended> {
    assert!(slot > Slot::ZERO, "Y12: no reader lists a mark of slot 0");
    archive.bucket.create(&path(slot), [CONTENTS.to_vec()]).map(drop)
}

/// Deletes all marks but the last, which says all that they say.
pub(super) fn delete_former(archive: &Archive) -> Result<(), Ended> {
    let mut former = above(archive, Slot::ZERO)?;
    let Some(last) = former.pop() else { return Ok(()) };
    assert!(former.iter().all(|mark| *mark < last), "Y12: the mark {last} does not replace {former:?}");
    archive.bucket.delete(former.into_iter().map(path))
}

/// The marks above a slot, in order.
fn above(archive: &Archive, slot: Slot) -> Result<Vec<Slot>, Ended> {
    let names = archive.bucket.names("marks", &format!("{:020}", slot.0))?;
    Ok(names.iter().filter_map(|name| slot_in(name)).collect())
}

/// The last mark, or 0 if none lies above this slot.
pub(crate) fn last(archive: &Archive, slot: Slot) -> Result<Slot, Ended> {
    Ok(above(archive, slot)?.pop().unwrap_or_default())
}

fn path(slot: Slot) -> String {
    format!("marks/{:020}", slot.0)
}

const CONTENTS: &[u8] = b"Assize, version 1: the archive has had this slot.\n";
