//! C1: nothing leaves before `copies` replicas have computed it. A replica that has not heard that a slot is chosen
//! has not computed it.

use assize_wire::Slot;

use super::hold;
use super::lists::Lists;
use crate::cluster::options::IDS_MAX;

pub(super) struct Copies {
    /// By replica the highest slot that it ever knew chosen.
    heard: Vec<Slot>,
}

impl Copies {
    pub(super) fn new() -> Copies {
        Copies { heard: vec![Slot::ZERO; IDS_MAX] }
    }

    pub(super) fn step(&mut self, replica: usize, chosen: Slot) {
        self.heard[replica] = self.heard[replica].max(chosen);
    }

    pub(super) fn published(&self, slot: Slot, lists: &Lists) {
        let enough = lists.has_copies(slot, |replica| self.heard[replica] >= slot);
        hold!(
            "copies",
            enough,
            "C1: slot {slot} is published, and too few voters may have run it: {:?}",
            self.heard
        );
    }
}
