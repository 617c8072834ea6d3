//! What an operator decides of a stopped replica: `assize rebuild` (R3) and `assize declare-fault` (D4). Each only says
//! so in the superblock; the next start does it, and everything that was promised and accepted stays where it is.

use assize_device::DataDirectory;
use assize_node::agreed::lock_of;
use assize_shards::Variant;
use assize_wal::formatted::{Formatted, formatted};
use assize_wal::limits::DECLARED_MAX;
use assize_wal::superblock::{SuperblockError, SuperblockStore};
use assize_wal::{Quarantine, Superblock};
use assize_wire::{EventKey, Slot, Speaks};

use super::BootError;
use crate::config::{Agreed, ConfigFile};

/// Has what was evaluated here replaced by a checkpoint of the others. Returns why the replica was quarantined.
///
/// # Errors
/// [`BootError`]: nothing was changed.
pub fn rebuild(file: &ConfigFile, has: Speaks) -> Result<Option<Quarantine>, BootError> {
    change(file, has, |superblock, agreed| {
        check_rebuild(file, superblock, agreed)?;
        // Marked before, it was quarantined for nothing else.
        Ok(superblock.quarantine.replace(Quarantine::REBUILD).filter(|quarantine| !quarantine.is_rebuild()))
    })
}

/// The quarantine of a stopped replica that takes a peer's state over by itself. A rebuild would drop the outcomes
/// that a lagging peer may need first (E19).
pub(crate) fn healing_quarantine(file: &ConfigFile, has: Speaks) -> Result<Option<Quarantine>, BootError> {
    change(file, has, |superblock, agreed| {
        check_rebuild(file, superblock, agreed)?;
        Ok(superblock.quarantine.filter(Quarantine::is_of_disk))
    })
}

fn check_rebuild(file: &ConfigFile, superblock: &Superblock, agreed: &Agreed) -> Result<(), BootError> {
    if agreed.members(superblock.list.as_deref()).is_sole_voter(superblock.replica) {
        return Err(BootError::NobodyToRebuildFrom(file.config.data_directory.clone()));
    }
    if superblock.guards || superblock.quarantine.is_some_and(|quarantine| quarantine.keeps_disk()) {
        return Err(BootError::ToBeKept(file.config.data_directory.clone()));
    }
    Ok(())
}

/// Has the next start wait for a peer's state, because this one met a damaged record (E14). False if it has no peer, or
/// if an operator must decide.
pub(crate) fn mark_unreadable(file: &ConfigFile, has: Speaks) -> bool {
    let may = |superblock: &Superblock| {
        let has_peers =
            |agreed: Agreed| !agreed.members(superblock.list.as_deref()).is_sole_voter(superblock.replica);
        Agreed::decode_for(has, &superblock.parameters).is_ok_and(has_peers)
            && !superblock.guards
            && lock_of(&superblock.parameters).rebuilds_by_itself()
            && superblock
                .quarantine
                .is_none_or(|quarantine| quarantine.is_of_disk() && quarantine != Quarantine::UNREADABLE)
    };
    super::superblock_in(&file.config.data_directory).is_some_and(|superblock| may(&superblock))
        && change(file, has, |superblock, _| Ok(superblock.quarantine.replace(Quarantine::UNREADABLE)))
            .is_ok()
}

/// A new process tries its own state again: somebody may have mended the cause.
pub(crate) fn unmark_unreadable(file: &ConfigFile, has: Speaks) -> Result<(), BootError> {
    match super::superblock_in(&file.config.data_directory).and_then(|superblock| superblock.quarantine) {
        Some(Quarantine::UNREADABLE) => lift_quarantine(file, has),
        _ => Ok(()),
    }
}

/// The next start replays the log, and is quarantined again if the cause is still there.
pub(crate) fn lift_quarantine(file: &ConfigFile, has: Speaks) -> Result<(), BootError> {
    change(file, has, |superblock, _| Ok(superblock.quarantine.take())).map(drop)
}

/// Has the event with this key in this slot end as `fault` without being evaluated, or takes that back.
pub(crate) fn declare_fault(
    file: &ConfigFile,
    has: Speaks,
    event: (Slot, EventKey),
    undo: bool,
) -> Result<(), BootError> {
    change(file, has, |superblock, _| {
        let checkpoint = superblock.checkpoint.map_or(Slot::ZERO, |checkpoint| checkpoint.slot);
        if event.0 <= checkpoint {
            return Err(BootError::Evaluated(event.0));
        }
        let is_needed = |(slot, key): (Slot, EventKey)| slot > checkpoint || Variant::of_key(key).is_some();
        superblock.declared.retain(|declared| *declared != event && is_needed(*declared));
        superblock.declared.extend((!undo).then_some(event));
        if superblock.declared.len() > DECLARED_MAX { Err(BootError::TooManyDeclared) } else { Ok(()) }
    })
}

pub(super) fn change<T>(
    file: &ConfigFile,
    has: Speaks,
    how: impl FnOnce(&mut Superblock, &Agreed) -> Result<T, BootError>,
) -> Result<T, BootError> {
    let root = &file.config.data_directory;
    let mut directory = DataDirectory::open(root, false)?;
    let refuse = |error| BootError::Superblock(root.clone(), error);
    let found = match formatted(&mut directory)? {
        Formatted::Yes(found) => *found,
        Formatted::No => return Err(refuse(SuperblockError::NotFormatted)),
        Formatted::Unfinished => return Err(BootError::FormatUnfinished(root.clone())),
        Formatted::Corrupt(error) => return Err(refuse(error)),
    };
    let agreed = Agreed::decode_for(has, &found.superblock.parameters).map_err(BootError::Agreed)?;
    let mut changed = found.superblock.clone();
    let result = how(&mut changed, &agreed)?;
    let mut store = SuperblockStore::new(found);
    store.handle_update(|superblock| *superblock = changed);
    store.drive(|copy, blocks| directory.write_superblock(copy, blocks))?;
    Ok(result)
}
