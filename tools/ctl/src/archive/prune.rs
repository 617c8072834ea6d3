//! Deletes what no restore within `keep` needs (Y5). It may be interrupted, and two may run at once.

use std::collections::BTreeSet;

use assize_wire::Slot;

use super::bases::{self, Base, Name};
use super::{Archive, slots};
use crate::exit::Ended;

/// Keeps the newest base that was taken before this time, and all that follows it.
pub(super) fn prune(archive: &Archive, before_ns: u64) -> Result<(), Ended> {
    let names: Vec<Name> = bases::of(archive)?;
    let Some(oldest) = names.iter().rposition(|name| name.taken_ns <= before_ns) else { return Ok(()) };
    let mut needed: BTreeSet<String> = BTreeSet::new();
    for name in &names[oldest..] {
        needed.extend(Base::read(archive, *name)?.pieces().cloned());
    }
    let Name { slot, taken_ns } = names[oldest];
    archive.bucket.delete(names[..oldest].iter().map(|name| name.path()))?;
    // A younger piece may belong to a base that is under way.
    let is_spare =
        |piece: &String| !needed.contains(piece) && bases::sent_ns(piece).is_some_and(|sent| sent < taken_ns);
    archive.bucket.delete(
        archive
            .bucket
            .list("pieces", "")?
            .into_iter()
            .filter(is_spare)
            .map(|piece| format!("pieces/{piece}")),
    )?;
    // The last object always stays, because the next one's name follows from it.
    let firsts: Vec<Slot> = slots::firsts(archive, Slot::ZERO)?;
    archive.bucket.delete(firsts.windows(2).filter(|pair| pair[1] <= slot).map(|pair| slots::name(pair[0])))
}
