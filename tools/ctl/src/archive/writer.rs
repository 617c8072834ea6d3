//! Appends slots to the archive. The replica that wrote the last object writes the next one. The others read only the
//! heads, and step in when the archive stands still. If two write, one loses and goes on behind the other (Y2).

use std::time::{Duration, Instant};

use assize_node::archive::{ChosenReader, LogTip};
use assize_tools::aside;
use assize_wal::Superblock;
use assize_wire::Slot;

use super::follow::Follower;
use super::pins::Pins;
use super::slots::{self, Body, Head, SLOTS_MAX};
use super::{Archive, bases};
use crate::exit::Ended;

pub(super) struct Writer {
    archive: Archive,
    reader: ChosenReader,
    /// The archive's end, and when it was last known to be that. Pruning may have removed what followed an old one.
    head: Option<(Head, Instant)>,
    /// When the archive last grew, or the bucket came back.
    moved: Instant,
}

impl Writer {
    pub(super) fn new(archive: Archive) -> Writer {
        Writer { archive, reader: ChosenReader::default(), head: None, moved: Instant::now() }
    }

    /// Returns the pause until the next step.
    pub(super) fn step(&mut self, follower: &Follower) -> Result<Duration, Ended> {
        let (began, lacks_since) = (Instant::now(), follower.news().lacks_since);
        let known: Option<(Head, Instant)> = self.head.take();
        let mut head: Head = match known {
            // An idle cluster costs no requests.
            Some(_) if lacks_since.is_none() => {
                self.head = known;
                return Ok(PERIOD / 4);
            }
            Some((head, at)) if at.elapsed() < BELIEVED_FOR => head,
            Some((head, _)) => slots::last(&self.archive, head.tip.slot)?,
            None => self.find_end()?,
        };
        while let Some(next) = slots::head(&self.archive, head.tip.slot.next())? {
            (head, self.moved) = (next, Instant::now());
        }
        follower.news().head = Some(head);
        let behind: Duration = lacks_since.map_or(Duration::ZERO, |since| since.elapsed());
        let still: Duration = behind.min(self.moved.elapsed());
        // Followers take their turns, and a writer whose own replica lags is relieved, too.
        let patience: Duration = STEPS_IN_AFTER + PERIOD / 2 * u32::from(follower.replica % 5);
        let mut has_more: bool = false;
        if head.writer == follower.replica || still > patience || behind > 3 * patience && known.is_some() {
            (head, has_more) = self.append(follower, head, still)?;
            follower.news().head = Some(head);
        } else {
            self.reader = ChosenReader::default();
        }
        self.head = Some((head, began));
        Ok(if has_more { Duration::ZERO } else { PERIOD.saturating_sub(began.elapsed()) })
    }

    fn find_end(&mut self) -> Result<Head, Ended> {
        let create = || {
            self.archive
                .bucket
                .create("about", [b"An archive of Assize. `assizectl backup list` reads it.\n".to_vec()])
        };
        if create()? && create()? {
            return Err(self.archive.damaged(
                "about",
                "was overwritten: the server ignores If-None-Match, which the archive needs",
            ));
        }
        (self.reader, self.moved) = (ChosenReader::default(), Instant::now());
        slots::last(&self.archive, bases::of(&self.archive)?.last().map_or(Slot::ZERO, |base| base.slot))
    }

    /// Returns the archive's end as far as it is known, and whether more slots wait.
    fn append(&mut self, follower: &Follower, head: Head, still: Duration) -> Result<(Head, bool), Ended> {
        let superblock: Superblock = follower.superblock()?;
        if superblock.quarantine.is_some() {
            return Ok((head, false));
        }
        let slots =
            self.reader.read(&mut Pins::of(&follower.data), &superblock, head.tip, (BYTES_MAX, SLOTS_MAX))?;
        let bytes: usize = slots
            .iter()
            .flat_map(|slot| &slot.ordered.manifest.stripes)
            .map(|named| named.bytes as usize)
            .sum();
        let (has_more, first, writer) =
            (bytes >= BYTES_MAX / 2 || slots.len() >= SLOTS_MAX / 2, head.tip.slot.next(), follower.replica);
        let next: Head = match (slots.last().map(|last| &last.ordered), superblock.checkpoint) {
            (Some(last), _) => Head {
                tip: LogTip { slot: last.manifest.slot, hash: last.hash, time: last.manifest.time },
                writer,
                ..head
            },
            // Another replica may still have the slots, and gets the time to send them.
            (None, Some(at)) if at.slot >= first && (head == Head::NONE || still > GAP_AFTER) => Head {
                tip: LogTip { slot: at.slot, hash: at.manifest, time: at.time },
                whole_after: at.slot,
                writer,
            },
            (None, _) => return Ok((head, false)),
        };
        // What was read may be of a start that has ended meanwhile.
        if follower.superblock()?.incarnation != superblock.incarnation
            || !slots::append(&self.archive, first, &next, &Body { declared: superblock.declared, slots })?
        {
            return Ok((head, false));
        }
        if next.whole_after > head.whole_after && head != Head::NONE {
            aside::say(format_args!(
                "assizectl: the archive lacks the slots {first} to {}, so a new base follows",
                next.tip.slot
            ));
        }
        self.moved = Instant::now();
        Ok((next, has_more))
    }
}

const PERIOD: Duration = Duration::from_secs(1);
const STEPS_IN_AFTER: Duration = Duration::from_secs(2);
const GAP_AFTER: Duration = Duration::from_secs(15);
const BELIEVED_FOR: Duration = Duration::from_secs(60);
const BYTES_MAX: usize = 16 << 20;
