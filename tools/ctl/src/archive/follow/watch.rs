//! Looks at the replica's logs: pins what the archive lacks, and tells the replica how far that is behind (Y3). It
//! never calls the bucket.
//!
//! Invariants:
//! * the other tasks know since when its oldest lacking slot lacks, and know no later published slot than it does;
//! * a slot lacks only if the replica has published it, or if the follower has to reach it before it stops;
//! * all tails are of one start of the replica;
//! * those of its pins.

use std::collections::{BTreeMap, btree_map};
use std::io::Write;
use std::time::{Duration, Instant};

use assize_node::LogIds;
use assize_node::archive::{is_switch, outcome_tail};
use assize_wal::enclosed::Enclosed;
use assize_wal::header::RecordHeader;
use assize_wal::tail::Tail;
use assize_wal::{Entry, LogIdentity, ReadRecord, Superblock};
use assize_wire::accept::Accept;
use assize_wire::{Incarnation, LogId, Slot, StreamTime};

use super::pins::Pins;
use super::{Follower, LOOKED_EVERY, Task};
use crate::archive::slots::Head;
use crate::archive::{STATUS_FILE, Switch};
use crate::backup::private;
use crate::exit::Ended;

pub(super) struct Watch {
    pins: Pins,
    tails: BTreeMap<(Incarnation, LogId), Tail>,
    /// The last slot that the replica is known to have published.
    published: Published,
    /// Slots that the archive lacks, and when they were seen.
    lacking: BTreeMap<Slot, Instant>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Published {
    slot: Slot,
    time: StreamTime,
}

impl Task for Watch {
    fn name(&self) -> &'static str {
        "watch"
    }

    fn step(&mut self, follower: &Follower) -> Result<Duration, Ended> {
        let looked = self.look(follower);
        report(follower)?;
        looked.map(|()| LOOKED_EVERY)
    }

    fn check_invariants(&self, follower: &Follower) {
        let news = follower.news();
        let published: Slot = self.published.slot;
        assert_eq!(
            news.lacks_since.as_ref(),
            self.lacking.values().next(),
            "Y13: the status has another lag"
        );
        assert!(
            news.published <= published,
            "Y13: slot {} is told, and {published} is published",
            news.published
        );
        if let Some((&last, _)) = self.lacking.last_key_value() {
            assert!(
                last <= published || Some(last) <= news.stops_at,
                "Y13: slot {last} lacks, and {published} is published"
            );
        }
        let mut starts = self.tails.keys().map(|(incarnation, _)| incarnation);
        let first = starts.next();
        assert!(
            starts.all(|other| Some(other) == first),
            "the tails {:?} are of several starts",
            self.tails.keys()
        );
        self.pins.check_invariants();
    }
}

impl Watch {
    pub(super) fn new(follower: &Follower) -> Watch {
        Watch {
            pins: Pins::of(&follower.data),
            tails: BTreeMap::new(),
            published: Published::default(),
            lacking: BTreeMap::new(),
        }
    }

    fn look(&mut self, follower: &Follower) -> Result<(), Ended> {
        let superblock = follower.superblock()?;
        let archived = follower.news().head.unwrap_or(Head::NONE).tip;
        self.pins.tend(&superblock, archived.slot, follower.section.pinned_bytes_max)?;
        self.read_outcomes(&superblock)?;
        if let Some(switch) = Switch::read(&follower.data, superblock.cluster) {
            self.published.slot = self.published.slot.max(Slot(switch.slot));
        }

        let mut news = follower.news();
        let wanted: Slot = self.published.slot.max(news.stops_at.unwrap_or_default());
        if self.lacking.last_key_value().is_none_or(|(last, _)| *last < wanted) {
            self.lacking.insert(wanted, follower.now());
        }
        self.lacking = self.lacking.split_off(&archived.slot.next());
        news.published = self.published.slot;
        news.lacks_since = self.lacking.values().next().copied();
        // Stream time never falls within one history.
        news.is_foreign |= self.published.slot <= archived.slot && self.published.time > archived.time;
        if news.is_foreign {
            return Err(Ended::Archive(format!(
                "{} holds other slots than this replica, which therefore has no backup. Either an earlier cluster had the \
                 same id, or the disk was set back. Change [backup] to",
                follower.archive.place()
            )));
        }
        Ok(())
    }

    fn read_outcomes(&mut self, superblock: &Superblock) -> Result<(), Ended> {
        self.tails.retain(|(of, _), _| *of == superblock.incarnation);
        if let Some(at) = superblock.checkpoint {
            self.published = self.published.max(Published { slot: at.slot, time: at.time });
        }
        for &cut in superblock.cuts.iter().filter(|cut| LogIds::purpose(cut.log) == "outcomes") {
            let tail: &mut Tail = match self.tails.entry((superblock.incarnation, cut.log)) {
                btree_map::Entry::Occupied(tail) => tail.into_mut(),
                btree_map::Entry::Vacant(none) => {
                    none.insert(outcome_tail(&mut self.pins, superblock, cut, Slot(u64::MAX))?)
                }
            };
            while let Some(header) = tail.poll(&mut self.pins, cut)? {
                if let Entry::Outcomes { last, time, .. } = header.entry {
                    self.published = self.published.max(Published { slot: last, time });
                }
            }
        }
        Ok(())
    }
}

/// Writes in place and at one length, so that it costs the replica's disk no flush, and works on a full one.
fn report(follower: &Follower) -> Result<(), Ended> {
    let path = follower.data.join(STATUS_FILE);
    let text = format!("{:4095}\n", serde_json::json!(follower.status()).to_string());
    let written = private().truncate(false).open(&path).and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| Ended::Io(format!("writing {}", path.display()), error))
}

/// The last slot with events or a switch that the replica has accepted, or else its checkpoint's. Its outcomes reach
/// the disk later than its callers, and never if it is killed, so they do not tell what was answered.
pub(super) fn last_accepted_change(follower: &Follower) -> Result<Slot, Ended> {
    let superblock = follower.superblock()?;
    let Superblock { cluster, record_key, replica, segment_bytes, .. } = superblock;
    let mut disk = Pins::of(&follower.data);
    let mut last: Slot = superblock.checkpoint.map_or(Slot::ZERO, |at| at.slot);
    for &cut in superblock.cuts.iter().filter(|cut| LogIds::purpose(cut.log) == "stripes") {
        let identity = LogIdentity { cluster, record_key, replica, log: cut.log, segment_bytes };
        let mut tail = Tail::new(identity, cut.first_segment);
        let mut accepts: BTreeMap<Slot, RecordHeader> = BTreeMap::new();
        while let Some(header) = tail.poll(&mut disk, cut)? {
            if let Entry::Accept { slot, .. } = header.entry {
                accepts.insert(slot, header);
            }
            if accepts.len() > ACCEPTS_KEPT {
                accepts.pop_first();
            }
        }
        // If none of those that were kept has a change, the one before them may.
        let mut found = accepts.keys().next().filter(|_| accepts.len() == ACCEPTS_KEPT).copied();
        for (slot, header) in accepts.iter().rev() {
            if tail.read(&mut disk, header)?.as_ref().is_some_and(has_change) {
                found = Some(*slot);
                break;
            }
        }
        last = last.max(found.unwrap_or_default());
    }
    Ok(last)
}

fn has_change(record: &ReadRecord) -> bool {
    let payload = record.buffer.payload();
    let enclosed = record.header.encloses().then(|| Enclosed::parse(payload)).flatten();
    let accept = Accept::parse(enclosed.as_ref().map_or(payload, |all| all.accept));
    accept.is_ok_and(|accept| !accept.manifest.stripes.is_empty() || is_switch(&accept.manifest))
}

const ACCEPTS_KEPT: usize = 4096;
