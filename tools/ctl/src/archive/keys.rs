//! The objects `keys/NUMBER-FINGERPRINT`. The last one names the key that the archive is written with. Only the name
//! counts.
//!
//! An object that does not open is spoiled, or has another key. A follower heals the first, and must keep its hands
//! off the second: two followers with different keys would each replace the other's objects for ever (Y11).

use assize_node::Secret;
use assize_wire::Slot;

use super::bases::{self, Base};
use super::slots::{self, Depth};
use super::{Archive, Fault, number_in};
use crate::exit::Ended;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Record {
    number: u64,
    fingerprint: String,
}

impl Record {
    fn parse(name: &str) -> Option<Record> {
        let (number, fingerprint) = name.split_once('-')?;
        // A stray copy such as `NAME.bak` would sort last, and name a key that nobody has.
        if fingerprint.len() != FINGERPRINT_DIGITS
            || !fingerprint.bytes().all(|digit| digit.is_ascii_hexdigit())
        {
            return None;
        }
        Some(Record { number: number_in(number)?, fingerprint: fingerprint.to_owned() })
    }

    fn path(&self) -> String {
        format!("keys/{:020}-{}", self.number, self.fingerprint)
    }
}

/// Fails if the archive is written with a key that this program lacks.
pub(super) fn check(archive: &Archive) -> Result<(), Ended> {
    newest(archive).map(drop)
}

/// The same for a follower that starts. An archive without a record has to open with its keys.
pub(super) fn check_at_start(archive: &Archive) -> Result<(), Ended> {
    if newest(archive)?.is_none() && !is_empty_or_opens(archive)? {
        return Err(lacks_key(archive));
    }
    Ok(())
}

/// Names the key that seals as the archive's, unless it is named already.
pub(super) fn record(archive: &Archive) -> Result<(), Ended> {
    let fingerprint = fingerprint(&archive.keys[0]);
    let number = match newest(archive)? {
        Some(newest) if newest.fingerprint == fingerprint => return Ok(()),
        Some(newest) => newest.number.saturating_add(1),
        None => 0,
    };
    archive.bucket.create(&Record { number, fingerprint }.path(), [CONTENTS.to_vec()]).map(drop)
}

/// Whether the key that seals is the archive's. Another follower may have named another one since.
pub(super) fn is_recorded(archive: &Archive) -> Result<bool, Ended> {
    Ok(newest(archive)?.is_some_and(|newest| newest.fingerprint == fingerprint(&archive.keys[0])))
}

/// Deletes all records but the last.
pub(super) fn delete_former(archive: &Archive) -> Result<(), Ended> {
    let mut former = records(archive)?;
    let Some(last) = former.pop() else { return Ok(()) };
    assert!(former.iter().all(|record| *record < last), "Y11: {last:?} does not replace {former:?}");
    archive.bucket.delete(former.iter().map(Record::path))
}

fn newest(archive: &Archive) -> Result<Option<Record>, Ended> {
    match records(archive)?.pop() {
        Some(newest) if archive.keys.iter().all(|key| fingerprint(key) != newest.fingerprint) => {
            Err(lacks_key(archive))
        }
        newest => Ok(newest),
    }
}

fn records(archive: &Archive) -> Result<Vec<Record>, Ended> {
    Ok(archive.bucket.names("keys", "")?.iter().filter_map(|name| Record::parse(name)).collect())
}

/// Tries the newest objects of both kinds.
fn is_empty_or_opens(archive: &Archive) -> Result<bool, Ended> {
    let bases = bases::of(archive)?;
    let firsts = slots::firsts(archive, bases.last().map_or(Slot::ZERO, |base| base.slot))?;
    for &first in firsts.iter().rev().take(TRIED) {
        if slots::read(archive, first, Depth::Head)?.state.head().is_some() {
            return Ok(true);
        }
    }
    for &name in bases.iter().rev().take(TRIED) {
        match Base::read(archive, name) {
            Ok(_) => return Ok(true),
            Err(Fault::Damaged(_)) => {}
            Err(Fault::Failed(error)) => return Err(*error),
        }
    }
    Ok(bases.is_empty() && firsts.is_empty())
}

fn lacks_key(archive: &Archive) -> Ended {
    Ended::Archive(format!(
        "{} is written with another key. Put that key into the key file, and restart what reads it",
        archive.place()
    ))
}

fn fingerprint(key: &Secret) -> String {
    let derived = blake3::Hash::from(blake3::derive_key("assize archive key fingerprint 1", &key.0));
    derived.to_hex()[..FINGERPRINT_DIGITS].to_owned()
}

const CONTENTS: &[u8] = b"Assize, version 1: the archive is written with this key.\n";
const TRIED: usize = 4;
const FINGERPRINT_DIGITS: usize = 16;

#[cfg(test)]
mod tests {
    use std::fs;

    use assize_wire::ClusterId;

    use super::*;
    use crate::archive::Bucket;

    fn archive_in(folder: &std::path::Path) -> Archive {
        let bucket = Bucket::open(folder.to_str().unwrap()).unwrap();
        let archive = Archive { bucket, cluster: ClusterId(1), keys: vec![Secret([7; 32])] };
        record(&archive).unwrap();
        archive
    }

    #[test]
    fn y11_a_stray_copy_of_the_record_names_no_other_key() {
        let folder = tempfile::tempdir().unwrap();
        let archive = archive_in(folder.path());
        let path = folder.path().join(newest(&archive).unwrap().unwrap().path());
        for ending in [".bak", " (1)", "~"] {
            fs::copy(&path, format!("{}{ending}", path.display())).unwrap();
        }

        assert_eq!(records(&archive).unwrap().len(), 1);
        check_at_start(&archive).unwrap();
    }

    #[test]
    fn y10_an_object_that_was_moved_into_a_subfolder_is_gone() {
        let folder = tempfile::tempdir().unwrap();
        let archive = archive_in(folder.path());
        let [name] = &archive.bucket.names("keys", "").unwrap()[..] else { panic!("one key is recorded") };
        let keys = folder.path().join("keys");
        fs::create_dir(keys.join("old")).unwrap();
        fs::rename(keys.join(name), keys.join("old").join(name)).unwrap();

        for after in ["", "0"] {
            assert_eq!(archive.bucket.names("keys", after).unwrap(), [""; 0]);
        }
    }
}
