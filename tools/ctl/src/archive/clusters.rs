//! The clusters of one place. Each restore begins a further one, and so does each rehearsal. So the newest is not
//! always the right one, and an operator has to choose (F5).

use std::fmt;

use assize_domain::notation::moment;
use assize_wire::{ClusterId, Slot};

use super::bases::{self, Base, Parent};
use super::slots::{self, End, Head};
use super::{Archive, Bucket, Fault, cluster_id};
use crate::exit::Ended;

/// When a cluster ran, as far as its objects tell.
#[derive(Clone, Debug)]
pub(crate) struct Life {
    pub(super) cluster: ClusterId,
    pub(super) place: String,
    pub(crate) parent: Option<Parent>,
    /// When its oldest base was taken. None if it has no base.
    pub(super) first_base_ns: Option<u64>,
    /// The time of its last slot or its last base. If that slot does not open, it is when the store got the object.
    pub(super) last_ns: Option<u64>,
    /// Whether its last slot opens.
    pub(super) is_readable: bool,
}

impl Life {
    /// Whether this cluster was over before the other one had a base. Unknown counts as no.
    fn ended_before(&self, other: &Life) -> bool {
        self.last_ns.zip(other.first_base_ns).is_some_and(|(last_ns, first_ns)| last_ns < first_ns)
    }
}

/// The clusters that have left anything of their events there, whether that can be restored or not. The one with the
/// newest base is last.
pub(super) fn ids(root: &Bucket) -> Result<Vec<ClusterId>, Ended> {
    let mut dated: Vec<(Option<u64>, ClusterId)> = Vec::new();
    for cluster in root.folders()?.iter().filter_map(|name| cluster_id(name)) {
        let bucket = root.below(&cluster.to_string());
        let newest_ns: Option<u64> = bases::names(&bucket)?.pop().map(|base| base.taken_ns);
        if newest_ns.is_some() || has_events(&bucket)? {
            dated.push((newest_ns, cluster));
        }
    }
    dated.sort_unstable();
    Ok(dated.into_iter().map(|(_, cluster)| cluster).collect())
}

/// Whether this is the folder of one cluster.
pub(super) fn has_events(bucket: &Bucket) -> Result<bool, Ended> {
    for folder in ["bases", "marks", "pieces", "slots"] {
        if !bucket.names(folder, "")?.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The others that have events from after one cluster's oldest base.
pub(super) fn rivals<'a>(lives: &'a [Life], of: &Life) -> Vec<&'a Life> {
    lives.iter().filter(|life| life.cluster != of.cluster && !life.ended_before(of)).collect()
}

/// Needs no key that fits: without one it knows less.
pub(super) fn lives(archives: &[Archive]) -> Result<Vec<Life>, Ended> {
    archives.iter().map(life).collect()
}

pub(crate) fn life(archive: &Archive) -> Result<Life, Ended> {
    let names = bases::of(archive)?;
    let End { head, last_name } = slots::end(archive, names.last().map_or(Slot::ZERO, |base| base.slot))?;
    let is_readable = last_name <= head.tip.slot;
    let last_slot_ns: Option<u64> = match is_readable {
        true => (head != Head::NONE).then_some(head.tip.time.0),
        false => {
            let last_objects = archive.bucket.list("slots", &format!("{:020}", last_name.0 - 1))?;
            last_objects.iter().map(|object| object.written_ns).max()
        }
    };
    let parent: Option<Parent> = match names.last().map(|name| Base::read(archive, *name)) {
        Some(Ok(base)) => base.parent,
        Some(Err(Fault::Failed(error))) => return Err(*error),
        Some(Err(Fault::Damaged(_))) | None => None,
    };
    let taken = names.iter().map(|base| base.taken_ns);
    Ok(Life {
        cluster: archive.cluster,
        place: archive.place().to_owned(),
        parent,
        first_base_ns: taken.clone().min(),
        last_ns: taken.max().max(last_slot_ns),
        is_readable,
    })
}

impl fmt::Display for Life {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let last = self.last_ns.map_or("an unknown time".to_owned(), moment::to_text);
        write!(f, "{} (ran until {last}", self.place)?;
        if let Some(parent) = &self.parent {
            write!(f, ", {parent}")?;
        }
        if !self.is_readable {
            f.write_str(", does not open with this key")?;
        }
        f.write_str(if self.first_base_ns.is_some() { ")" } else { ", has no base)" })
    }
}

impl fmt::Display for Parent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "restored from its parent {} at slot {}, {}",
            self.cluster,
            self.slot,
            moment::to_text(self.time_ns)
        )
    }
}
