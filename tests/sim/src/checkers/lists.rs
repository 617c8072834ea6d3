//! The lists that are chosen, as the disks show it. The other checkers count voters by them.

use std::collections::BTreeMap;

use assize_wire::manifest::Manifest;
use assize_wire::{Ballot, Members, ReplicaId, Slot};

use super::hold;

pub(super) struct Lists {
    /// By number, each with its slot.
    chosen: BTreeMap<u32, (Slot, Members)>,
}

impl Lists {
    pub(super) fn new(first: Members) -> Lists {
        Lists { chosen: BTreeMap::from([(0, (Slot::ZERO, first))]) }
    }

    /// A slot is chosen.
    pub(super) fn note(&mut self, manifest: &Manifest) {
        let Some(list) = manifest.list() else { return };
        let (slot, before) = self.chosen.insert(list.number, (manifest.slot, list.summary())).unzip();
        hold!("members", before.is_none(), "M5: list {} is chosen in {slot:?}, too", list.number);
    }

    /// The members of a ballot's list (M2).
    pub(super) fn of(&self, ballot: Ballot) -> Members {
        let list = self.chosen.get(&ballot.list());
        list.unwrap_or_else(|| panic!("[members] M4: ballot {ballot} is of a list that is not chosen")).1
    }

    /// A majority of a ballot's voters holds a slot.
    pub(super) fn check_range(&self, ballot: Ballot, slot: Slot) {
        let next = self.chosen.get(&(ballot.list() + 1)).map(|(slot, _)| *slot);
        hold!(
            "members",
            next.is_none_or(|next| slot <= next),
            "M3: {ballot} chooses slot {slot}, above {next:?}"
        );
    }

    /// Whether `copies` voters of one list have done something for a slot: of the list in force there, or of a later
    /// one (M13).
    pub(super) fn has_copies(&self, slot: Slot, has_done: impl Fn(usize) -> bool) -> bool {
        let in_force = self.chosen.iter().rfind(|(_, (of, _))| *of < slot).map_or(0, |(number, _)| *number);
        self.chosen.range(in_force..).any(|(_, (_, members))| {
            members.voters.iter().filter(|ReplicaId(id)| has_done((*id).into())).count()
                >= members.copies.into()
        })
    }
}
