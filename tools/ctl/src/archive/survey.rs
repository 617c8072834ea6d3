//! What the archive of one cluster has and lacks, from its objects alone (Y16). `backup list` and `backup verify` tell
//! it. A follower may write and prune meanwhile.
//!
//! Invariants, before the losses of pruned bases are dropped:
//! * the bases are in order, and each that is not whole has a loss;
//! * there is a reach exactly if a base is whole, and it is not below that base;
//! * the survey reaches the end from a whole base, or it names a loss.

use std::collections::{BTreeMap, BTreeSet};

use assize_wire::Slot;
use serde::Serialize;

use super::bases::{self, Base, Name};
use super::chain::{Break, Cause, Chain, Step};
use super::slots::{self, Depth, ReadAhead};
use super::{Archive, Fault, keys, marks};
use crate::exit::Ended;

/// How much is looked at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// The names of all pieces, and the heads of the recent slots.
    Presence,
    /// Every byte that a restore of the newest slot needs.
    Newest,
    /// Every byte.
    All,
}

pub(crate) struct Survey {
    /// Those whose own objects open, the oldest first.
    pub(crate) bases: Vec<Surveyed>,
    pub(crate) losses: Vec<Loss>,
    /// How far the newest whole base and its slots reach.
    pub(crate) reach: Option<Slot>,
    /// Whether that is the last slot of which the archive knows.
    pub(crate) reaches_end: bool,
    /// The objects of the slots after this one were looked at.
    pub(crate) checked_after: Slot,
    /// How many pieces and objects of slots were opened.
    pub(crate) objects: u64,
    pub(crate) bytes: u64,
}

pub(crate) struct Surveyed {
    pub(crate) name: Name,
    pub(crate) base: Base,
    /// Whether it has all its pieces.
    pub(crate) is_whole: bool,
}

/// Something that is missing or spoiled. The moments that need it cannot be restored.
#[derive(Debug, Serialize)]
pub(crate) struct Loss {
    pub(crate) what: String,
    /// A follower has noticed it, and has taken a new base.
    pub(crate) healed: bool,
    /// The base that it spoils, or that it follows.
    #[serde(skip)]
    base: Option<Name>,
}

impl Survey {
    pub(crate) fn take(archive: &Archive, scope: Scope) -> Result<Survey, Ended> {
        keys::check(archive)?;
        let mut names: Vec<Name> = bases::of(archive)?;
        if scope == Scope::Newest {
            names.drain(..names.len().saturating_sub(1));
        }
        let mut survey = Survey {
            bases: Vec::new(),
            losses: Vec::new(),
            reach: None,
            reaches_end: false,
            checked_after: Slot::ZERO,
            objects: 0,
            bytes: 0,
        };
        survey.check_bases(archive, &names, scope)?;
        survey.check_slots(archive, &names, scope)?;
        if names.is_empty() {
            let what = format!("{} has no base: `assizectl backup follow` writes one", archive.place());
            survey.losses.push(Loss { what, healed: false, base: None });
        }
        survey.note_healed();
        survey.check_invariants();
        survey.forget_pruned(archive)?;
        Ok(survey)
    }

    /// Whether the newest slot can be restored, and no loss has gone unnoticed.
    pub(crate) fn is_sound(&self) -> bool {
        self.reaches_end && self.losses.iter().all(|loss| loss.healed)
    }

    fn check_bases(&mut self, archive: &Archive, names: &[Name], scope: Scope) -> Result<(), Ended> {
        let listed: BTreeSet<String> = archive.bucket.names("pieces", "")?.into_iter().collect();
        // Bases share pieces, and each is read once.
        let mut faults: BTreeMap<String, Option<String>> = BTreeMap::new();
        for &name in names {
            let base = match Base::read(archive, name) {
                Ok(base) => base,
                Err(Fault::Damaged(what)) => {
                    self.losses.push(Loss { what, healed: false, base: Some(name) });
                    continue;
                }
                Err(Fault::Failed(error)) => return Err(*error),
            };
            let mut is_whole = true;
            for piece in base.pieces().collect::<BTreeSet<&String>>() {
                if !faults.contains_key(piece) {
                    let is_taken_on_trust = scope == Scope::Presence && listed.contains(piece);
                    let fault = if is_taken_on_trust { None } else { self.read_piece(archive, piece)? };
                    faults.insert(piece.clone(), fault);
                }
                if let Some(why) = &faults[piece] {
                    let what = format!("{why}, and {} needs it", name.path());
                    self.losses.push(Loss { what, healed: false, base: Some(name) });
                    is_whole = false;
                }
            }
            self.bases.push(Surveyed { name, base, is_whole });
        }
        Ok(())
    }

    /// What is wrong with it.
    fn read_piece(&mut self, archive: &Archive, piece: &str) -> Result<Option<String>, Ended> {
        match archive.read(&bases::piece_path(piece)) {
            Ok(fetched) => {
                self.objects += 1;
                self.bytes += fetched.bytes.len() as u64;
                Ok(None)
            }
            Err(Fault::Damaged(why)) => Ok(Some(why)),
            Err(Fault::Failed(error)) => Err(*error),
        }
    }

    /// Follows the slots from each whole base to the next one, and from the last one to the end.
    fn check_slots(&mut self, archive: &Archive, names: &[Name], scope: Scope) -> Result<(), Ended> {
        let mut whole: Vec<&Surveyed> = self.bases.iter().filter(|surveyed| surveyed.is_whole).collect();
        let Some(last) = whole.last().map(|surveyed| surveyed.name) else { return Ok(()) };
        whole.retain(|surveyed| scope != Scope::Presence || is_recent(surveyed.name, last));
        self.checked_after = whole[0].name.slot;
        let marked: Slot = marks::last(archive, self.checked_after)?;
        let firsts: Vec<Slot> = slots::firsts(archive, self.checked_after.next())?;
        let mut objects =
            ReadAhead::new(archive, if scope == Scope::Presence { Depth::Head } else { Depth::Slots });
        for (at, Surveyed { name, base, .. }) in whole.iter().enumerate() {
            let next: Option<&Surveyed> = whole.get(at + 1).copied();
            let known: Slot = match next {
                // That base has the slots above its checkpoint itself.
                Some(next) => marked.min(next.name.slot).max(Slot(next.base.catalog.first_slot)),
                None => marked.max(names.last().map_or(Slot::ZERO, |newest| newest.slot)),
            };
            let mut chain = Chain::new(base.start(), &firsts, known);
            let broken: Option<Break> = loop {
                if next.is_some_and(|next| chain.end() >= next.name.slot) {
                    break None;
                }
                match chain.step() {
                    Step::Read(first) => {
                        let object = objects.read(first, chain.upcoming())?;
                        self.objects += 1;
                        self.bytes += object.bytes;
                        chain.take(&object.state);
                    }
                    Step::Whole => break None,
                    Step::Broken(broken) => break Some(broken),
                }
            };
            self.reach = Some(chain.end());
            self.reaches_end = broken.is_none();
            if let Some(broken) = broken {
                let healed = next.is_some() && matches!(broken.cause, Cause::Recorded(_));
                self.losses.push(Loss { what: broken.describe(archive.place()), healed, base: Some(*name) });
            }
        }
        Ok(())
    }

    fn note_healed(&mut self) {
        let is_healing = |surveyed: &&Surveyed| surveyed.is_whole && surveyed.base.heals.is_some();
        let Some(healing) = self.bases.iter().rfind(is_healing) else { return };
        for loss in &mut self.losses {
            loss.healed |= loss.base.is_some_and(|base| base < healing.name);
        }
    }

    /// Pruning deletes a base before what it needs. So nothing is lost with a base that is gone by now.
    fn forget_pruned(&mut self, archive: &Archive) -> Result<(), Ended> {
        if let Some(oldest) = bases::of(archive)?.first() {
            self.losses.retain(|loss| loss.base.is_none_or(|base| base >= *oldest));
        }
        Ok(())
    }

    fn check_invariants(&self) {
        assert!(self.bases.is_sorted_by(|one, next| one.name < next.name), "the bases are out of order");
        let mut newest_whole: Option<Slot> = None;
        for Surveyed { name, base, is_whole } in &self.bases {
            if *is_whole {
                newest_whole = Some(base.start().slot);
            } else {
                let is_named = self.losses.iter().any(|loss| loss.base == Some(*name));
                assert!(is_named, "Y16: {} is not whole, and no loss says so", name.path());
            }
        }
        let reach = self.reach;
        assert!(
            reach.is_some() == newest_whole.is_some() && reach >= newest_whole,
            "Y16: the reach is {reach:?}, and the newest whole base has {newest_whole:?}"
        );
        match self.reaches_end {
            true => assert!(reach.is_some(), "Y16: the end is reached without a base"),
            false => {
                assert!(!self.losses.is_empty(), "Y16: the slots end at {reach:?}, and no loss says why")
            }
        }
    }
}

/// A list has to be quick, and the slots of each second take a request.
fn is_recent(base: Name, last: Name) -> bool {
    last.slot.0 - base.slot.0 <= RECENT_SLOTS || last.taken_ns.saturating_sub(base.taken_ns) <= RECENT_NS
}

const RECENT_SLOTS: u64 = 10_000;
const RECENT_NS: u64 = 2 * 3_600_000_000_000;
