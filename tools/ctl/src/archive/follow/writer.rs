//! Appends slots to the archive. The replica that wrote the last object writes the next one. The others read only the
//! heads, and step in when the archive stands still. If two write, one loses and goes on behind the other (Y2).
//!
//! Invariants:
//! * it knows an end, and tells the other tasks of one, only after it has checked the key;
//! * the other tasks have the end that it knows;
//! * the reader has not passed that end, because it forgets the slots that it has passed.

use std::time::{Duration, Instant};

use assize_node::ReplayedSlot;
use assize_node::archive::{ChosenReader, LogTip};
use assize_tools::aside;
use assize_wal::Superblock;
use assize_wire::Slot;

use super::pins::Pins;
use super::{Follower, Task};
use crate::archive::slots::{self, Body, Depth, End, Head, SLOTS_MAX, State};
use crate::archive::{Archive, Switch, bases, bucket, keys};
use crate::exit::Ended;

pub(super) struct Writer {
    reader: ChosenReader,
    /// The reader has forgotten the slots through this one.
    passed: Slot,
    known: Option<Known>,
    /// When the archive last grew, or the bucket came back.
    moved: Instant,
    has_checked_key: bool,
}

/// The archive's end, and when it was last known to be that. Pruning may have removed what followed an old one.
#[derive(Clone, Copy)]
struct Known {
    end: End,
    at: Instant,
}

/// What came of a try to append.
struct Appended {
    /// The archive's end, as far as it is known.
    head: Head,
    has_more: bool,
}

impl Task for Writer {
    fn name(&self) -> &'static str {
        "slots"
    }

    fn step(&mut self, follower: &Follower) -> Result<Duration, Ended> {
        let began = follower.now();
        let lacks_since = follower.news().lacks_since;
        // An idle cluster costs the writer no requests.
        if self.known.is_some() && lacks_since.is_none() || follower.news().is_foreign {
            return Ok(PERIOD / 4);
        }
        let was_known = self.known.is_some();
        let mut end = self.find_end(follower)?;
        follower.news().head = Some(end.head);
        let behind: Duration = lacks_since.map_or(Duration::ZERO, |since| follower.now() - since);
        let still: Duration = behind.min(follower.now() - self.moved);
        // Followers take their turns, and a writer whose own replica lags is relieved, too.
        let patience: Duration = STEPS_IN_AFTER + PERIOD / 2 * u32::from(follower.replica % 5);
        let mut has_more = false;
        if end.head.writer == follower.replica || still > patience || behind > 3 * patience && was_known {
            let appended = self.append(follower, end, still)?;
            end.head = appended.head;
            has_more = appended.has_more;
            follower.news().head = Some(end.head);
        } else {
            self.reset_reader();
        }
        self.known = Some(Known { end, at: began });
        Ok(if has_more { Duration::ZERO } else { PERIOD.saturating_sub(follower.now() - began) })
    }

    fn check_invariants(&self, follower: &Follower) {
        let told: Option<Head> = follower.news().head;
        assert!(
            self.has_checked_key || told.is_none(),
            "Y11: the end {told:?} is told, and the key is not checked"
        );
        if let Some(Known { end, .. }) = self.known {
            assert_eq!(told, Some(end.head), "Y13: the other tasks have another end than the writer");
            assert!(
                self.passed <= end.head.tip.slot,
                "Y1: the reader has passed slot {} of {end:?}",
                self.passed
            );
        }
    }
}

impl Writer {
    pub(super) fn new(follower: &Follower) -> Writer {
        Writer {
            reader: ChosenReader::default(),
            passed: Slot::ZERO,
            known: None,
            moved: follower.now(),
            has_checked_key: false,
        }
    }

    fn reset_reader(&mut self) {
        self.reader = ChosenReader::default();
        self.passed = Slot::ZERO;
    }

    /// Follows the objects that others have written. After a failure nothing is known of the end.
    fn find_end(&mut self, follower: &Follower) -> Result<End, Ended> {
        let archive = &follower.archive;
        let mut end: End = match self.known.take() {
            Some(Known { end, at }) if follower.now() - at < BELIEVED_FOR => end,
            Some(Known { end, .. }) => self.list_end(archive, end.head.tip.slot)?,
            None => self.begin(follower)?,
        };
        // The next name leads nowhere if that object is lost, and the scrub's listing has found later ones.
        let listed: Option<Head> = follower.news().finding.as_ref().and_then(|finding| finding.last_head);
        if let Some(listed) = listed.filter(|listed| listed.tip.slot > end.head.tip.slot) {
            end.head = listed;
        }
        loop {
            let next = end.head.tip.slot.next();
            match slots::read(archive, next, Depth::Head)?.state {
                State::Whole(head) => end.head = head,
                State::Missing => return Ok(end),
                State::Spoiled { .. } => {
                    let listed = self.list_end(archive, next)?;
                    end.last_name = listed.last_name;
                    if listed.head.tip.slot < next {
                        return Ok(end);
                    }
                    end.head = listed.head;
                }
            }
            self.moved = follower.now();
        }
    }

    fn begin(&mut self, follower: &Follower) -> Result<End, Ended> {
        let archive = &follower.archive;
        if !self.has_checked_key {
            keys::check_at_start(archive)?;
            keys::record(archive)?;
            self.has_checked_key = true;
        }
        let create = || archive.bucket.create(bucket::ABOUT, [ABOUT.to_vec()]);
        if create()? && create()? {
            let how = "was overwritten: the server ignores If-None-Match, which the archive needs";
            return Err(Ended::Archive(archive.about(bucket::ABOUT, how)));
        }
        self.moved = follower.now();
        self.list_end(archive, bases::of(archive)?.last().map_or(Slot::ZERO, |base| base.slot))
    }

    fn list_end(&mut self, archive: &Archive, near: Slot) -> Result<End, Ended> {
        // The end may have fallen, and the reader goes only forward.
        self.reset_reader();
        let end = slots::end(archive, near)?;
        if end.last_name > end.head.tip.slot {
            keys::check(archive)?;
        }
        Ok(end)
    }

    /// The chosen slots after the archive's end, as many as one object takes.
    fn read_slots(
        &mut self,
        follower: &Follower,
        superblock: &Superblock,
        end: LogTip,
    ) -> Result<Vec<ReplayedSlot>, Ended> {
        assert!(
            self.passed <= end.slot,
            "Y1: the reader has passed slot {}, and {} is the end",
            self.passed,
            end.slot
        );
        self.passed = end.slot;
        if let Some(switch) = Switch::read(&follower.data, superblock.cluster) {
            self.reader.handle_switch(switch.manifest);
        }
        let slots =
            self.reader.read(&mut Pins::of(&follower.data), superblock, end, (BYTES_MAX, SLOTS_MAX))?;
        // The reader goes by the headers of records. What their manifests say comes from the disk unchecked.
        for (slot, number) in slots.iter().zip(end.slot.next().0..) {
            let named: Slot = slot.ordered.manifest.slot;
            if named != Slot(number) {
                let data = follower.data.display();
                return Err(Ended::Archive(format!(
                    "the log in {data} has slot {named} in the place of slot {number}"
                )));
            }
        }
        Ok(slots)
    }

    fn append(&mut self, follower: &Follower, end: End, still: Duration) -> Result<Appended, Ended> {
        assert!(self.has_checked_key, "Y11: slots would follow {end:?}, and the key is not checked");
        let End { head, last_name } = end;
        let unchanged = Appended { head, has_more: false };
        let superblock: Superblock = follower.superblock()?;
        if superblock.quarantine.is_some() {
            return Ok(unchanged);
        }
        let mut slots = self.read_slots(follower, &superblock, head.tip)?;
        if self.reader.has_forked() {
            follower.news().is_foreign = true;
            return Ok(unchanged);
        }
        let stripes = slots.iter().flat_map(|slot| &slot.ordered.manifest.stripes);
        let bytes: usize = stripes.map(|named| named.bytes as usize).sum();
        let has_more = bytes >= BYTES_MAX / 2 || slots.len() >= SLOTS_MAX / 2;
        let writer = follower.replica;
        let next: Head = match (slots.last().map(|last| &last.ordered), superblock.checkpoint) {
            (Some(last), _) => Head {
                tip: LogTip { slot: last.manifest.slot, hash: last.hash, time: last.manifest.time },
                writer,
                ..head
            },
            // Another replica may still have the slots, and gets the time to send them.
            (None, Some(at)) if at.slot > head.tip.slot && (head == Head::NONE || still > GAP_AFTER) => {
                Head {
                    tip: LogTip { slot: at.slot, hash: at.manifest, time: at.time },
                    whole_after: at.slot,
                    writer,
                }
            }
            (None, _) => return Ok(unchanged),
        };
        // What was read may be of a start that has ended meanwhile.
        if follower.superblock()?.incarnation != superblock.incarnation {
            return Ok(unchanged);
        }
        // A spoiled object keeps its name, so the next one begins above that. The scrub has a base cover the hole.
        let first: Slot = head.tip.slot.max(last_name).next();
        slots.retain(|slot| slot.ordered.manifest.slot >= first);
        let body = Body { declared: superblock.declared, slots };
        if next.tip.slot >= first && !slots::append(&follower.archive, first, &next, &body)? {
            return Ok(unchanged);
        }
        if next.whole_after > head.whole_after && head != Head::NONE {
            aside::say(format_args!(
                "assizectl: the archive lacks the slots {first} to {}, so a new base follows",
                next.tip.slot
            ));
        }
        self.moved = follower.now();
        Ok(Appended { head: next, has_more })
    }
}

const ABOUT: &[u8] = b"An archive of Assize, version 2. `assizectl backup list` reads it.\n";
const PERIOD: Duration = Duration::from_secs(1);
const STEPS_IN_AFTER: Duration = Duration::from_secs(2);
const GAP_AFTER: Duration = Duration::from_secs(15);
const BELIEVED_FOR: Duration = Duration::from_secs(60);
const BYTES_MAX: usize = 16 << 20;
