//! What the superblock knows of members beyond the first five ids, and the list (M4).

use alloc::vec::Vec;

use assize_wire::limits::REPLICAS_MAX;
use assize_wire::manifest::ChosenList;
use assize_wire::peer::Generation;
use assize_wire::{Ballot, ReplicaId};

use super::Superblock;

impl Superblock {
    /// This replica goes by a newer list. It promises the list's opening ballot, and forgets who is gone.
    pub fn adopt(&mut self, list: ChosenList) {
        let mut kept = list.summary().all;
        kept.insert(self.replica);
        for (gone, _) in self.generations.iter().filter(|(id, _)| !kept.has(*id)) {
            self.meetings[gone] = 0;
        }
        self.generations.keep(kept);
        self.promised = self.promised.max(Ballot::opening(list.number));
        self.rejoins &= !list.gives_vote_to(self.replica, self.generation());
        self.list = Some(list);
    }

    /// The lengths, and the bytes behind the declared events.
    pub(super) fn encode_members(&self) -> ([u8; 3], Vec<u8>) {
        let mut bytes = Vec::new();
        for (id, disk) in self.generations.iter().filter(|(id, _)| usize::from(id.0) >= REPLICAS_MAX) {
            bytes.push(id.0);
            bytes.extend(disk.to_raw().to_le_bytes());
            bytes.extend(self.meetings[id].to_le_bytes());
        }
        let later = (bytes.len() / LATER_BYTES) as u8;
        let list = self.list.as_ref().map(|list| list.ordered().manifest.encode()).unwrap_or_default();
        bytes.extend(&list);
        let [low, high] = (list.len() as u16).to_le_bytes();
        ([low, high, later], bytes)
    }

    /// Takes in what [`Superblock::encode_members`] gave; none if it is something else.
    pub(super) fn decode_members(&mut self, lengths: &[u8], mut rest: &[u8]) -> Option<()> {
        for _ in 0..lengths[2] {
            let later = rest.split_off(..LATER_BYTES)?;
            let id = ReplicaId(later[0]);
            // Without its disk, the next update would drop the number of the pair.
            self.generations.learn(id, Generation::from_raw(super::u64_at(later, 1))).then_some(())?;
            self.meetings[id] = super::u32_at(later, 9);
        }
        let list_bytes = usize::from(super::u16_at(lengths, 0));
        if list_bytes > 0 {
            self.list = Some(ChosenList::parse(rest.get(..list_bytes)?)?);
        }
        Some(())
    }
}

const LATER_BYTES: usize = 13;
