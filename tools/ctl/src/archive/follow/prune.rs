//! Deletes what no restore within `keep` needs (Y5). It may be interrupted, and two may run at once.

use std::collections::BTreeSet;

use assize_wire::Slot;

use super::claim;
use crate::archive::bases::{self, Base, Name};
use crate::archive::{Archive, Fault, keys, marks, slots};
use crate::exit::Ended;

/// Keeps the newest whole base that was taken before this time, and all that follows it. `sent` was just read back.
pub(super) fn prune(archive: &Archive, sent: Name, before_ns: u64) -> Result<(), Ended> {
    let names: Vec<Name> = bases::of(archive)?;
    prune_history(archive, &names, sent, before_ns)?;
    // The claims on this base stay until the next one, for a follower that has not seen this one yet.
    let earlier = names.iter().map(|name| name.taken_ns).filter(|taken_ns| *taken_ns < sent.taken_ns);
    archive.bucket.delete(claim::paths_before(&archive.bucket, earlier.max().unwrap_or(0))?)?;
    marks::delete_former(archive)?;
    keys::delete_former(archive)
}

fn prune_history(archive: &Archive, names: &[Name], sent: Name, before_ns: u64) -> Result<(), Ended> {
    let Some(last) = names.iter().position(|name| *name == sent) else { return Ok(()) };
    let pieces: Vec<String> = archive.bucket.names("pieces", "")?;
    let Some(oldest) = oldest_kept(archive, &names[..=last], &pieces, before_ns)? else { return Ok(()) };
    let (spare, kept) = names.split_at(oldest);
    assert!(kept.contains(&sent), "Y5: the new base {sent:?} is not among {kept:?}");
    assert!(
        kept[0].taken_ns <= before_ns,
        "Y5: the history would begin with {:?}, after {before_ns}",
        kept[0]
    );
    // Bases go first, so that none is left without its pieces or slots.
    delete_bases(archive, spare, kept[0])?;
    delete_pieces(archive, &pieces, kept)?;
    delete_slots(archive, kept[0])
}

fn delete_bases(archive: &Archive, spare: &[Name], oldest: Name) -> Result<(), Ended> {
    assert!(spare.iter().all(|name| *name < oldest), "Y5: {spare:?} would go, and {oldest:?} stays");
    archive.bucket.delete(spare.iter().map(|name| name.path()))
}

fn delete_pieces(archive: &Archive, pieces: &[String], kept: &[Name]) -> Result<(), Ended> {
    let Some(needed) = pieces_of(archive, kept)? else { return Ok(()) };
    // A younger piece may belong to a base that is under way.
    let is_old = |piece: &str| bases::sent_ns(piece).is_some_and(|sent| sent < kept[0].taken_ns);
    let spare: BTreeSet<&String> =
        pieces.iter().filter(|piece| is_old(piece) && !needed.contains(*piece)).collect();
    for piece in &needed {
        assert!(!spare.contains(piece), "Y5: the piece {piece} would go, and one of {kept:?} names it");
    }
    archive.bucket.delete(spare.into_iter().map(|piece| bases::piece_path(piece)))
}

/// The last object always stays, because the next one's name follows from it.
fn delete_slots(archive: &Archive, oldest: Name) -> Result<(), Ended> {
    let firsts: Vec<Slot> = slots::firsts(archive, Slot::ZERO)?;
    let spare: Vec<Slot> =
        firsts.windows(2).filter(|pair| pair[1] <= oldest.slot).map(|pair| pair[0]).collect();
    // A chain finds its first object in this way.
    let needed = slots::from(&firsts, oldest.slot.next()).first();
    assert!(
        spare.iter().all(|first| Some(first) < needed),
        "Y5: the objects through {:?} would go, and a restore of {oldest:?} begins with {needed:?}",
        spare.last()
    );
    archive.bucket.delete(spare.into_iter().map(slots::name))
}

fn oldest_kept(
    archive: &Archive,
    names: &[Name],
    pieces: &[String],
    before_ns: u64,
) -> Result<Option<usize>, Ended> {
    for (at, name) in names.iter().enumerate().rev().filter(|(_, name)| name.taken_ns <= before_ns) {
        match Base::read(archive, *name) {
            Ok(base) if base.pieces().all(|piece| pieces.binary_search(piece).is_ok()) => {
                return Ok(Some(at));
            }
            Ok(_) | Err(Fault::Damaged(_)) => {}
            Err(Fault::Failed(error)) => return Err(*error),
        }
    }
    Ok(None)
}

/// None if one of the bases does not open. Its key may only be missing here, so any piece may be needed.
fn pieces_of(archive: &Archive, names: &[Name]) -> Result<Option<BTreeSet<String>>, Ended> {
    let mut pieces = BTreeSet::new();
    for name in names {
        match Base::read(archive, *name) {
            Ok(base) => pieces.extend(base.pieces().cloned()),
            Err(Fault::Damaged(_)) => return Ok(None),
            Err(Fault::Failed(error)) => return Err(*error),
        }
    }
    Ok(Some(pieces))
}

#[cfg(test)]
mod tests {
    use assize_node::Secret;
    use assize_wire::ClusterId;
    use serde_json::json;

    use super::*;
    use crate::archive::Bucket;

    #[test]
    fn y5_the_oldest_base_that_stays_keeps_its_pieces_and_its_slots() {
        let folder = tempfile::tempdir().unwrap();
        let bucket = Bucket::open(folder.path().to_str().unwrap()).unwrap();
        let archive = Archive { bucket, cluster: ClusterId(1), keys: vec![Secret([7; 32])] };
        let piece = |sent_ns: u64, hash: &str| format!("{sent_ns:020}-{hash}");
        let spare = piece(100, "spare");
        let shared = piece(100, "shared");
        let newest = piece(300, "newest");
        let under_way = piece(400, "under-way");
        create_base(&archive, 2, 100, &[&spare, &shared]);
        let oldest = create_base(&archive, 6, 200, &[&shared]);
        let sent = create_base(&archive, 14, 300, &[&newest]);
        for piece in [&spare, &shared, &newest, &under_way] {
            archive.bucket.create(&bases::piece_path(piece), []).unwrap();
        }
        for first in [1, 5, 9, 13] {
            archive.bucket.create(&slots::name(Slot(first)), []).unwrap();
        }

        prune(&archive, sent, 250).unwrap();

        assert_eq!(bases::of(&archive).unwrap(), [oldest, sent]);
        assert_eq!(archive.bucket.names("pieces", "").unwrap(), [shared, newest, under_way]);
        assert_eq!(slots::firsts(&archive, Slot::ZERO).unwrap(), [5, 9, 13].map(Slot));
    }

    fn create_base(archive: &Archive, slot: u64, taken_ns: u64, pieces: &[&str]) -> Name {
        let name = Name { slot: Slot(slot), taken_ns };
        let catalog = json!({
            "version": 1, "cluster": "", "replica": 0, "replicas": 1, "first_slot": 0, "slot": slot, "time_ns": 0,
            "digest": "", "entities": 0, "live_keys": 0, "taken_at_ns": taken_ns, "bytes": 0, "shared_bytes": 0,
        });
        let file = json!({"path": "file", "bytes": 0, "pieces": pieces});
        let base = json!({"catalog": catalog, "first_time_ns": 0, "files": [file]});
        archive
            .bucket
            .create(&name.path(), [archive.seal(&name.path(), base.to_string().into_bytes())])
            .unwrap();
        name
    }
}
