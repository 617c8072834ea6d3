//! How far the objects of `slots/` continue a base (Y12). It has no I/O: it names the next object, and its caller
//! says what it found there. The scrub, `list`, `verify` and a restore all use it, so they cannot disagree.
//!
//! Objects may overlap, because a writer fills a hole again if it still has the slots. A listing may lack an object
//! that was created while it ran, so the chain asks for a name before it calls that missing.
//!
//! Invariants:
//! * the last object that was asked for begins at or before the slot after `end`, so no slot is skipped;
//! * the listed objects that remain lie above that one, so the chain asks for none twice;
//! * `known` is not below the name of any of those, so the chain is whole only when none remains;
//! * a recorded gap that counts ends above `end`.

use assize_wire::Slot;
use assize_wire::canary::{self, Canary};

use super::slots::{self, State};

/// Invariant: the base and the whole objects that were taken have every slot through `end`.
pub(crate) struct Chain<'a> {
    end: Slot,
    /// The cluster is known to have reached this slot.
    known: Slot,
    /// The base has all slots of the objects through this one.
    replaced: Slot,
    /// The objects that were not asked for yet.
    listed: &'a [Slot],
    /// The last object that was asked for.
    asked: Slot,
    /// What is wrong with the last object, unless a later one has made up for it.
    doubt: Option<Cause>,
}

/// What the caller does next.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// It reads the object of this first slot, and calls [`Chain::take`].
    Read(Slot),
    /// Nothing shows that the cluster went further than the chain.
    Whole,
    Broken(Break),
}

/// Slots that the archive should have, and lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Break {
    /// The last slot that is there.
    pub(crate) after: Slot,
    pub(crate) cause: Cause,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// An object does not open. These words name it.
    Spoiled(String),
    /// No object has the slots through this one.
    Missing(Slot),
    /// No replica had the slots through this one any more, and a writer has recorded that (Y3).
    Recorded(Slot),
}

/// Where a chain begins.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Start {
    /// The base's last slot.
    pub(crate) slot: Slot,
    /// The base has all slots of the objects through this one, whether those open or not.
    pub(crate) replaced: Slot,
}

impl<'a> Chain<'a> {
    /// `firsts` are the listed objects in order. `known` must have been learned before they were listed.
    pub(crate) fn new(start: Start, firsts: &'a [Slot], known: Slot) -> Chain<'a> {
        let listed = slots::from(firsts, start.slot.next());
        assert!(listed.is_sorted_by(|one, next| one < next), "the objects {listed:?} are out of order");
        let known = match canary::armed(Canary::LaterSlotsIgnored) {
            true => Slot::ZERO,
            false => known.max(listed.last().copied().unwrap_or_default()),
        };
        Chain { end: start.slot, known, replaced: start.replaced, listed, asked: Slot::ZERO, doubt: None }
    }

    pub(crate) fn end(&self) -> Slot {
        self.end
    }

    /// The objects that it will probably ask for next.
    pub(crate) fn upcoming(&self) -> &'a [Slot] {
        self.listed
    }

    pub(crate) fn step(&mut self) -> Step {
        self.check_invariants();
        let next = self.end.next();
        if let [first, rest @ ..] = self.listed
            && *first <= next
        {
            self.listed = rest;
            self.asked = *first;
            return Step::Read(*first);
        }
        let lacks_slots = self.end < self.known;
        if lacks_slots && self.asked < next {
            self.asked = next;
            return Step::Read(next);
        }
        let through = self.listed.first().map_or(self.known, |later| Slot(later.0 - 1));
        match self.doubt.clone().or(lacks_slots.then_some(Cause::Missing(through))) {
            Some(cause) => Step::Broken(Break { after: self.end, cause }),
            None => Step::Whole,
        }
    }

    /// What was found in the object that [`Chain::step`] has named.
    pub(crate) fn take(&mut self, state: &State) {
        assert!(self.asked <= self.end.next(), "object {} does not continue slot {}", self.asked, self.end);
        let last: Option<Slot> = state.head().map(|head| head.tip.slot);
        assert!(last.is_none_or(|last| last >= self.asked), "object {} ends with slot {last:?}", self.asked);
        self.known = self.known.max(last.unwrap_or_default());
        let is_needed = last.map_or(self.asked > self.replaced, |last| last > self.end);
        match state {
            State::Whole(head) if head.is_gap() && is_needed => {
                self.doubt = Some(Cause::Recorded(head.tip.slot))
            }
            State::Whole(head) => {
                self.end = self.end.max(head.tip.slot);
                self.doubt = None;
            }
            State::Spoiled { why, .. } if is_needed => self.doubt = Some(Cause::Spoiled(why.clone())),
            State::Spoiled { .. } | State::Missing => {}
        }
    }

    fn check_invariants(&self) {
        let Chain { end, known, asked, .. } = *self;
        assert!(asked <= end.next(), "Y6: object {asked} does not continue slot {end}");
        if let Some(&first) = self.listed.first() {
            assert!(
                first > asked || asked == Slot::ZERO,
                "object {first} would be read after object {asked}"
            );
        }
        if let Some(&last) = self.listed.last()
            && !canary::armed(Canary::LaterSlotsIgnored)
        {
            assert!(last <= known, "Y12: object {last} is listed, and only slot {known} is known");
        }
        if let Some(Cause::Recorded(through)) = self.doubt {
            assert!(through > end, "Y3: a gap through slot {through} counts, though slot {end} is there");
        }
    }
}

impl Break {
    /// In words, for the archive at this place.
    pub(crate) fn describe(&self, place: &str) -> String {
        let after = self.after;
        match &self.cause {
            Cause::Spoiled(why) => why.clone(),
            Cause::Missing(through) => format!(
                "{place} has a gap after slot {after}: {} is missing, and no object has the slots {} to {through}",
                slots::name(after.next()),
                after.next()
            ),
            Cause::Recorded(through) => format!(
                "{place} has a gap after slot {after}: no replica had the slots {} to {through} any more",
                after.next()
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::slots::Head;
    use super::*;

    fn head(last: u64) -> Head {
        let mut head = Head::NONE;
        head.tip.slot = Slot(last);
        head
    }

    fn whole(last: u64) -> State {
        State::Whole(head(last))
    }

    fn spoiled(last: Option<u64>) -> State {
        State::Spoiled { head: last.map(head), why: "spoiled".to_owned() }
    }

    /// From a base through slot 10. `unlisted` is there, but the listing lacks it.
    fn walk(objects: Vec<(u64, State)>, known: u64, replaced: u64, unlisted: u64) -> (u64, Option<Cause>) {
        let objects: BTreeMap<u64, State> = objects.into_iter().collect();
        let firsts: Vec<Slot> =
            objects.keys().filter(|first| **first != unlisted).copied().map(Slot).collect();
        let mut chain = Chain::new(Start { slot: Slot(10), replaced: Slot(replaced) }, &firsts, Slot(known));
        loop {
            match chain.step() {
                Step::Read(first) => chain.take(objects.get(&first.0).unwrap_or(&State::Missing)),
                Step::Whole => return (chain.end().0, None),
                Step::Broken(broken) => return (broken.after.0, Some(broken.cause)),
            }
        }
    }

    #[test]
    fn y12_the_last_object_is_not_the_last_slot_if_anything_shows_a_later_one() {
        let missing = |through| Some(Cause::Missing(Slot(through)));
        assert_eq!(walk(vec![(1, whole(8)), (9, whole(12)), (13, whole(20))], 20, 0, 0), (20, None));
        assert_eq!(walk(vec![(9, whole(12))], 20, 0, 0), (12, missing(20)));
        assert_eq!(walk(vec![(9, whole(12)), (16, whole(20))], 0, 0, 0), (12, missing(15)));
        assert_eq!(walk(vec![], 11, 0, 0), (10, missing(11)));
        let overlapping = vec![(9, whole(14)), (12, spoiled(Some(20))), (15, whole(17))];
        assert_eq!(walk(overlapping, 0, 0, 0), (17, missing(20)));
    }

    #[test]
    fn y12_an_object_that_the_listing_missed_is_no_gap() {
        assert_eq!(walk(vec![(9, whole(12)), (13, whole(15)), (16, whole(20))], 0, 0, 13), (20, None));
    }

    #[test]
    fn y12_a_spoiled_object_counts_unless_its_slots_are_known_to_be_elsewhere() {
        let named = Some(Cause::Spoiled("spoiled".to_owned()));
        assert_eq!(walk(vec![(9, spoiled(Some(12)))], 0, 9, 0), (10, named.clone()));
        assert_eq!(walk(vec![(9, spoiled(None))], 0, 0, 0), (10, named));
        assert_eq!(walk(vec![(9, spoiled(Some(10)))], 0, 0, 0), (10, None));
        assert_eq!(walk(vec![(9, spoiled(None))], 0, 9, 0), (10, None));
        assert_eq!(walk(vec![(9, spoiled(None)), (11, whole(12))], 0, 0, 0), (12, None));
    }

    #[test]
    fn y3_a_recorded_gap_counts_only_above_the_base() {
        let gap = |last| State::Whole(Head { whole_after: Slot(last), ..head(last) });
        assert_eq!(walk(vec![(5, gap(10)), (11, whole(12))], 0, 0, 0), (12, None));
        assert_eq!(walk(vec![(5, gap(14)), (15, whole(20))], 0, 0, 0), (10, Some(Cause::Recorded(Slot(14)))));
    }
}
