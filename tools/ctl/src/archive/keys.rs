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
    derived.to_hex()[..16].to_owned()
}

const CONTENTS: &[u8] = b"Assize, version 1: the archive is written with this key.\n";
const TRIED: usize = 4;
