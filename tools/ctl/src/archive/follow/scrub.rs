//! Reads back what a restore of the newest slot needs: the newest base, and the slots that follow it (Y9, Y10).
//!
//! It works at three speeds:
//! 1. It reads each new object of slots as soon as that exists.
//! 2. A *check* lists the objects, and reads those that are new to it or were replaced. That finds what is lost.
//! 3. A *round* is a check that reads all of them again. That finds what has decayed.
//!
//! `restorable` of a finding is a slot through which this process has opened every object that is needed.
//!
//! Invariants:
//! * it continues only a finding without damage, and skips no slot after that one's `restorable`;
//! * `known` has each slot that it has marked or has continued through, so a later check misses those if they go;
//! * it remembers that a finding had a base, so a later check misses that, too.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use assize_tools::aside;
use assize_wire::Slot;
use assize_wire::canary::{self, Canary};

use super::{Follower, LOOKED_EVERY, Task};
use crate::archive::bases::{self, Base, Name};
use crate::archive::chain::{Chain, Start, Step};
use crate::archive::slots::{self, Depth, Head, State};
use crate::archive::{Archive, Fault, keys, marks};
use crate::exit::Ended;

/// The result of a check, and of the objects that were read since.
#[derive(Clone, Debug)]
pub(super) struct Finding {
    /// The newest base, whether it is whole or not.
    pub(super) base: Option<Name>,
    /// None unless that base is whole.
    pub(super) restorable: Option<Slot>,
    pub(super) damage: Option<Damage>,
    /// The last head that the check has followed.
    pub(super) last_head: Option<Head>,
    /// The first slot of the last object that the check has listed.
    pub(super) last_object: Slot,
    /// When the check began, since the Unix epoch.
    pub(super) began_ns: u64,
    /// Whether a restore of the newest slot needs a key that was replaced (Y19).
    pub(super) needs_former_key: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Damage {
    pub(super) what: String,
    /// Since when each check has found some.
    pub(super) since: Instant,
}

impl Finding {
    /// The last slot of the newest base, if that is whole.
    pub(super) fn whole_base(&self) -> Option<Slot> {
        self.restorable.and(self.base).map(|base| base.slot)
    }

    /// The last slot of the objects that the check has followed.
    pub(super) fn last_tip(&self) -> Slot {
        self.last_head.map_or(Slot::ZERO, |head| head.tip.slot)
    }

    #[track_caller]
    fn assert_proves(&self, slot: Slot) {
        let reaches = self.restorable >= Some(slot) || canary::armed(Canary::LaterSlotsIgnored);
        assert!(reaches && self.damage.is_none(), "Y9: slot {slot} counts as read back, after {self:?}");
    }
}

pub(super) struct Scrub {
    /// By path, the objects that have opened in this round.
    opened: BTreeMap<String, Opened>,
    round_began: Instant,
    next_check: Instant,
    checks: u64,
    /// The first slot of the object that will continue the finding. None while there is no base, or there is damage.
    next_object: Option<Slot>,
    /// The archive is known to have had this slot.
    known: Slot,
    /// The last mark that it has set.
    marked: Slot,
    has_seen_base: bool,
    /// Whether the last check began after the signal to stop.
    has_checked_last: bool,
}

struct Opened {
    stamp: String,
    bytes: u64,
    /// Of an object of slots.
    head: Option<Head>,
    /// Of such an object, too. A piece has the key of its base.
    has_former_key: bool,
    /// The last check that needed it.
    check: u64,
}

impl Task for Scrub {
    fn name(&self) -> &'static str {
        "scrub"
    }

    fn step(&mut self, follower: &Follower) -> Result<Duration, Ended> {
        let mut news = follower.news();
        if news.head.is_none() || news.is_foreign {
            return Ok(LOOKED_EVERY);
        }
        let stops_at: Option<Slot> = news.stops_at;
        if std::mem::take(&mut news.wants_check) || stops_at.is_some() && !self.has_checked_last {
            self.next_check = follower.now();
        }
        drop(news);
        if follower.now() >= self.next_check {
            self.check(follower)?;
            self.has_checked_last = stops_at.is_some();
        }
        self.read_new_slots(follower)?;
        if let Some(last) = stops_at
            && let Some(next) = self.next_object
            && follower.news().finding.as_ref().and_then(|finding| finding.restorable) >= Some(last)
        {
            self.mark(follower, Slot(next.0 - 1))?;
            follower.news().is_settled = true;
        }
        Ok(LOOKED_EVERY)
    }

    fn check_invariants(&self, follower: &Follower) {
        let finding: Option<Finding> = follower.news().finding.clone();
        let known = self.known;
        assert!(self.marked <= known, "Y12: slot {} is marked, and only slot {known} is known", self.marked);
        if let Some(next) = self.next_object {
            let passed = Slot(next.0 - 1);
            assert!(passed <= known, "Y12: object {next} is read next, and only slot {known} is known");
            finding.as_ref().expect("Y9: only a finding is continued").assert_proves(passed);
        }
        let base: Option<Name> = finding.and_then(|finding| finding.base);
        assert!(self.has_seen_base || base.is_none(), "Y10: the loss of {base:?} would go unnoticed");
    }
}

impl Scrub {
    pub(super) fn new(follower: &Follower) -> Scrub {
        Scrub {
            opened: BTreeMap::new(),
            round_began: follower.now(),
            next_check: follower.now(),
            checks: 0,
            next_object: None,
            known: Slot::ZERO,
            marked: Slot::ZERO,
            has_seen_base: false,
            has_checked_last: false,
        }
    }

    fn check(&mut self, follower: &Follower) -> Result<(), Ended> {
        let began = follower.now();
        if began >= self.round_began + self.round_pause(follower) && !canary::armed(Canary::ScrubTrustsMemory)
        {
            self.opened.clear();
            self.round_began = began;
        }
        self.checks += 1;
        let head: Head = follower.news().head.unwrap_or(Head::NONE);
        let mut finding = Finding {
            base: None,
            restorable: None,
            damage: None,
            last_head: None,
            last_object: Slot::ZERO,
            began_ns: follower.wall_ns(),
            needs_former_key: false,
        };
        match self.examine(follower, head, &mut finding) {
            Ok(()) => {}
            Err(Fault::Failed(error)) => return Err(*error),
            // Another follower has taken a base and has pruned meanwhile. The next step checks that one.
            Err(Fault::Damaged(_)) if bases::of(&follower.archive)?.pop() != finding.base => return Ok(()),
            Err(Fault::Damaged(what)) => {
                keys::check(&follower.archive)?;
                finding.damage = Some(Damage { what, since: follower.now() });
            }
        }
        // Two followers that disagree on the order of their keys must not replace each other's bases for ever.
        finding.needs_former_key = finding.needs_former_key && keys::is_recorded(&follower.archive)?;
        self.opened.retain(|_, opened| opened.check == self.checks);
        let is_whole = finding.restorable.is_some() && finding.damage.is_none();
        let last_tip: Slot = finding.last_head.map_or(head.tip.slot, |last| last.tip.slot.max(head.tip.slot));
        if is_whole && head.writer == follower.replica {
            finding.assert_proves(last_tip);
            self.mark(follower, last_tip)?;
        }
        self.next_object = is_whole.then(|| last_tip.next());
        self.next_check = follower.now() + self.check_pause(follower, is_whole || head == Head::NONE);
        self.publish(follower, finding);
        Ok(())
    }

    /// Fills a finding in, up to the first damage. `head` was the archive's end before this began.
    fn examine(&mut self, follower: &Follower, head: Head, finding: &mut Finding) -> Result<(), Fault> {
        let archive = &follower.archive;
        let newest: Option<Name> = bases::of(archive)?.pop();
        finding.base = newest;
        let base_slot: Slot = newest.map_or(Slot::ZERO, |base| base.slot);
        self.known = self.known.max(head.tip.slot);
        let Some(newest) = newest else {
            let had_base = self.has_seen_base || marks::last(archive, Slot::ZERO)? > Slot::ZERO;
            return if had_base {
                Err(Fault::Damaged(format!("{} has lost its base", archive.place())))
            } else {
                Ok(())
            };
        };
        self.has_seen_base = true;
        let known: Slot = self.known.max(marks::last(archive, self.known.max(base_slot))?);
        let start = self.examine_base(follower, newest);
        let listed: BTreeMap<Slot, String> = slots::listed(archive, base_slot.next())?;
        let firsts: Vec<Slot> = listed.keys().copied().collect();
        finding.last_object = firsts.last().copied().unwrap_or_default();
        let start: Start = start?;
        finding.needs_former_key = has_former_key(archive, newest)?;
        let mut chain = Chain::new(start, &firsts, known);
        loop {
            finding.restorable = Some(chain.end());
            let first: Slot = match chain.step() {
                Step::Read(first) => first,
                Step::Whole => return Ok(()),
                Step::Broken(broken) => return Err(Fault::Damaged(broken.describe(archive.place()))),
            };
            let state: State =
                match self.recall(&slots::name(first), listed.get(&first)).and_then(|opened| opened.head) {
                    Some(head) => State::Whole(head),
                    None => {
                        self.read_new_slots(follower)?;
                        self.open_slots(follower, first, listed.get(&first))?
                    }
                };
            finding.last_head = state.head().or(finding.last_head);
            finding.needs_former_key |= first > start.replaced
                && self.opened.get(&slots::name(first)).is_some_and(|opened| opened.has_former_key);
            chain.take(&state);
            if Some(chain.end()) > finding.restorable {
                self.assert_opened(first, chain.end());
            }
        }
    }

    /// Only an object that has opened, and that has slots, makes more of them restorable.
    fn assert_opened(&self, first: Slot, restorable: Slot) {
        let opened = self.opened.get(&slots::name(first)).filter(|opened| opened.check == self.checks);
        let head: Option<Head> = opened.and_then(|opened| opened.head);
        assert!(
            head.is_some_and(|head| head.tip.slot == restorable && !head.is_gap()),
            "Y9: object {first} makes slot {restorable} restorable, and this check has opened it as {head:?}"
        );
    }

    fn examine_base(&mut self, follower: &Follower, name: Name) -> Result<Start, Fault> {
        let archive = &follower.archive;
        let base = Base::read(archive, name)?;
        let listed = archive.bucket.list("pieces", "")?.into_iter();
        let stamps: BTreeMap<String, String> = listed.map(|piece| (piece.name, piece.stamp)).collect();
        for piece in base.pieces() {
            let path = bases::piece_path(piece);
            if self.recall(&path, stamps.get(piece)).is_some() {
                continue;
            }
            // A large base takes long, and the last finding goes on meanwhile.
            self.read_new_slots(follower)?;
            let fetched = archive.read(&path)?;
            let stamp = stamps.get(piece).cloned().unwrap_or(fetched.stamp);
            self.opened.insert(
                path,
                Opened {
                    stamp,
                    bytes: fetched.bytes.len() as u64,
                    head: None,
                    has_former_key: false,
                    check: self.checks,
                },
            );
        }
        Ok(base.start())
    }

    /// An object that has opened in this round, if the listing still has it as it was then.
    fn recall(&mut self, path: &str, listed_stamp: Option<&String>) -> Option<&Opened> {
        let opened = self.opened.get_mut(path)?;
        if Some(&opened.stamp) != listed_stamp && !canary::armed(Canary::ScrubTrustsMemory) {
            return None;
        }
        opened.check = self.checks;
        Some(opened)
    }

    fn open_slots(
        &mut self,
        follower: &Follower,
        first: Slot,
        listed_stamp: Option<&String>,
    ) -> Result<State, Ended> {
        let object = slots::read(&follower.archive, first, Depth::Seal)?;
        if let State::Whole(head) = object.state {
            let stamp = listed_stamp.cloned().unwrap_or(object.stamp);
            let opened = Opened {
                stamp,
                bytes: object.bytes,
                head: Some(head),
                has_former_key: object.has_former_key,
                check: self.checks,
            };
            self.opened.insert(slots::name(first), opened);
        }
        Ok(object.state)
    }

    /// Continues the last finding through the archive's present end. It leaves whatever is odd to the next check.
    fn read_new_slots(&mut self, follower: &Follower) -> Result<(), Ended> {
        let end: Slot = follower.news().head.unwrap_or(Head::NONE).tip.slot;
        while let Some(first) = self.next_object.filter(|first| *first <= end) {
            match self.open_slots(follower, first, None)? {
                State::Whole(head) if !head.is_gap() => {
                    // Under load the next object follows at once, and its name proves this one.
                    if head.writer == follower.replica && head.tip.slot >= follower.news().published {
                        self.mark(follower, head.tip.slot)?;
                    }
                    self.next_object = Some(head.tip.slot.next());
                    self.known = self.known.max(head.tip.slot);
                    if let Some(finding) = &mut follower.news().finding {
                        finding.restorable = finding.restorable.max(Some(head.tip.slot));
                    }
                }
                _ => {
                    self.next_object = None;
                    self.next_check = follower.now();
                }
            }
        }
        Ok(())
    }

    fn publish(&mut self, follower: &Follower, mut finding: Finding) {
        self.known = self.known.max(finding.last_tip());
        let mut news = follower.news();
        let before: Option<Damage> = news.finding.take().and_then(|before| before.damage);
        match (before, &mut finding.damage) {
            (Some(before), Some(damage)) => damage.since = before.since,
            (None, Some(damage)) => {
                news.damages += 1;
                aside::say(format_args!(
                    "assizectl: the archive is damaged, so a new base follows: {}",
                    damage.what
                ));
            }
            (Some(_), None) => aside::say("the archive can be restored again"),
            (None, None) => {}
        }
        let lacks_base = finding.base.is_none() && news.head.is_some_and(|head| head != Head::NONE);
        news.lacks_base_since = lacks_base.then(|| news.lacks_base_since.unwrap_or(follower.now()));
        news.finding = Some(finding);
    }

    /// Records how far the objects of slots were read back (Y12).
    fn mark(&mut self, follower: &Follower, read_back: Slot) -> Result<(), Ended> {
        if read_back > self.marked {
            marks::set(&follower.archive, read_back)?;
            self.marked = read_back;
        }
        Ok(())
    }

    /// A listing costs a request for each thousand objects, so a check of many objects is rarer.
    fn check_pause(&self, follower: &Follower, is_calm: bool) -> Duration {
        let pages = 1 + self.opened.len() as u32 / OBJECTS_OF_A_PAGE;
        let pause = pages * if is_calm { CHECKED_EVERY } else { CHECKED_IN_NEED_EVERY };
        pause.min(Duration::from_nanos(follower.section.scrub_every))
    }

    /// A small archive is read again much sooner than `scrub_every`, because that costs next to nothing.
    fn round_pause(&self, follower: &Follower) -> Duration {
        let bytes: u64 = self.opened.values().map(|opened| opened.bytes).sum();
        let cheap = Duration::from_secs(self.opened.len() as u64 + bytes / CHEAP_BYTES_A_SECOND);
        cheap.min(Duration::from_nanos(follower.section.scrub_every))
    }
}

/// Of a base that has opened.
fn has_former_key(archive: &Archive, base: Name) -> Result<bool, Fault> {
    match archive.without_former_keys().map(|newer| Base::read(&newer, base)) {
        None | Some(Ok(_)) => Ok(false),
        Some(Err(Fault::Damaged(_))) => Ok(true),
        Some(Err(failed)) => Err(failed),
    }
}

const CHECKED_EVERY: Duration = Duration::from_secs(15);
const CHECKED_IN_NEED_EVERY: Duration = Duration::from_secs(2);
const OBJECTS_OF_A_PAGE: u32 = 1000;
const CHEAP_BYTES_A_SECOND: u64 = 16 << 10;
