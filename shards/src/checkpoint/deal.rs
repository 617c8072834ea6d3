//! Deals the parts of a checkpoint to another number of shards (X20). It holds one record of each part at a time.

use alloc::collections::{BinaryHeap, VecDeque};
use alloc::vec::Vec;
use core::cmp::Reverse;

use assize_domain::DomainRegistry;
use assize_wire::checkpoint::{ListDigest, PartHead, SAVED_KEY_BYTES, SavedEntity};
use assize_wire::routing::Routing;
use assize_wire::source::SourceId;
use assize_wire::version::ENGINE;
use assize_wire::{LogicVersions, ShardId, Slot};

use super::PartRecord;
use crate::limits::CHECKPOINT_RECORD_BYTES_MIN;
use crate::parameters::without_capacities;
use crate::warden::Entry;
use crate::{PARAMETERS, Shard};

/// Where the old parts come from, and where the new ones go.
pub trait Dealing {
    /// Why one of the two has failed.
    type Error;

    /// The next record of an old shard's whole checkpoint.
    ///
    /// # Errors
    /// It cannot be read.
    fn read(&mut self, old: ShardId) -> Result<(PartRecord, Vec<u8>), Self::Error>;

    /// Stores the next record of a new shard.
    ///
    /// # Errors
    /// It cannot be written.
    fn write(&mut self, new: ShardId, record: PartRecord, payload: &[u8]) -> Result<(), Self::Error>;
}

/// The new parts while they are written.
pub struct Dealer {
    routing: Routing,
    old_shards: u16,
    /// The engine's own entities, which come first in each part.
    of_engine: Vec<(ShardId, Vec<u8>)>,
    hands: Vec<Hand>,
}

struct Hand {
    head: PartHead,
    keys_digest: ListDigest,
    /// What is not written yet.
    keys: Vec<u8>,
    entities: Vec<u8>,
    records: u64,
}

impl Dealer {
    /// For shards that have executed `slot`, and go on by `logic`. Their capacities must be above what they get.
    #[must_use]
    pub fn new(old: &[Shard], routing: Routing, slot: Slot, logic: LogicVersions) -> Dealer {
        let shards = (0..routing.shards).map(ShardId);
        let mut of_engine: Vec<(ShardId, Vec<u8>)> = Vec::new();
        for shard in old {
            for bytes in shard.engine_entities() {
                match SavedEntity::parse(&bytes).expect("it was encoded here").0.id {
                    PARAMETERS if shard.id().0 > 0 => {}
                    PARAMETERS => {
                        of_engine.extend(shards.clone().map(|new| (new, without_capacities(bytes.clone()))))
                    }
                    id if let Some(id) = crate::failed::id_in(id) => {
                        of_engine.push((routing.shard_of_key(routing.rerun_key(id)), bytes))
                    }
                    id => of_engine.push((SourceId(id.0 as u64).shard(routing.shards), bytes)),
                }
            }
        }
        let hand = |shard: ShardId| Hand {
            head: PartHead { rooms: u8::MAX, logic, ..PartHead::empty(slot, shard) },
            keys_digest: ListDigest::default(),
            keys: Vec::new(),
            entities: Vec::new(),
            records: 0,
        };
        Dealer { routing, old_shards: old.len() as u16, of_engine, hands: shards.map(hand).collect() }
    }

    /// Deals everything, and returns the new heads. Every replica gets the same ones.
    ///
    /// # Errors
    /// What `io` says.
    pub fn deal<D: Dealing>(
        mut self,
        domains: &DomainRegistry,
        io: &mut D,
    ) -> Result<Vec<PartHead>, D::Error> {
        for (new, bytes) in core::mem::take(&mut self.of_engine) {
            self.hands[usize::from(new.0)].add_entity(&bytes, io)?;
        }
        self.end_records(io)?;
        // The Warden keeps keys in the order of their times, so the old shards are merged by that.
        let mut keys: Vec<VecDeque<Entry>> = alloc::vec![VecDeque::new(); self.old_shards.into()];
        let mut next: BinaryHeap<Reverse<(u64, u16)>> =
            (0..self.old_shards).map(|old| Reverse((0, old))).collect();
        while let Some(Reverse((_, old))) = next.pop() {
            let keys: &mut VecDeque<Entry> = &mut keys[usize::from(old)];
            if let Some(entry) = keys.pop_front() {
                let entry: Entry = entry.mark().map_or_else(|| entry.marked(ShardId(old), None), |_| entry);
                self.hands[usize::from(self.routing.shard_of_key(entry.key()).0)].add_key(entry, io)?;
            }
            while keys.is_empty() {
                match io.read(ShardId(old))? {
                    (PartRecord::Keys { .. }, payload) => {
                        keys.extend(payload.as_chunks().0.iter().map(Entry::from_bytes))
                    }
                    (PartRecord::Entities { .. }, payload) => self.deal_entities(&payload, domains, io)?,
                    (PartRecord::Head { .. }, _) => {
                        self.end_records(io)?;
                        break;
                    }
                }
            }
            next.extend(keys.front().map(|entry| Reverse((entry.time().0, old))));
        }
        self.hands.into_iter().map(|hand| hand.finish(io)).collect()
    }

    /// A record of entities has only those of the engine, or of one old shard. So it keeps that shard's order (G42).
    fn end_records<D: Dealing>(&mut self, io: &mut D) -> Result<(), D::Error> {
        let mut begun = self.hands.iter_mut().filter(|hand| !hand.entities.is_empty());
        begun.try_for_each(|hand| hand.write_entities(io))
    }

    fn deal_entities<D: Dealing>(
        &mut self,
        mut rest: &[u8],
        domains: &DomainRegistry,
        io: &mut D,
    ) -> Result<(), D::Error> {
        while !rest.is_empty() {
            let (SavedEntity { domain, id, .. }, bytes, after) =
                SavedEntity::parse(rest).expect("it was encoded here");
            if domain != ENGINE {
                self.hands[usize::from(domains.home_of(&self.routing, domain, id).0)]
                    .add_entity(bytes, io)?;
            }
            rest = after;
        }
        Ok(())
    }
}

impl Hand {
    fn add_key<D: Dealing>(&mut self, entry: Entry, io: &mut D) -> Result<(), D::Error> {
        if self.keys.len() + SAVED_KEY_BYTES > CHECKPOINT_RECORD_BYTES_MIN {
            self.write_keys(io)?;
        }
        self.keys.extend_from_slice(&entry.to_bytes());
        Ok(())
    }

    fn add_entity<D: Dealing>(&mut self, bytes: &[u8], io: &mut D) -> Result<(), D::Error> {
        if self.entities.len() + bytes.len() > CHECKPOINT_RECORD_BYTES_MIN {
            self.write_entities(io)?;
        }
        self.entities.extend_from_slice(bytes);
        self.head.entities_digest.add(bytes);
        self.head.entities += 1;
        Ok(())
    }

    fn write_keys<D: Dealing>(&mut self, io: &mut D) -> Result<(), D::Error> {
        let (first, keys) = (self.head.keys_next, core::mem::take(&mut self.keys));
        self.head.keys_next += (keys.len() / SAVED_KEY_BYTES) as u64;
        self.keys_digest.add(&keys);
        io.write(self.head.shard, PartRecord::Keys { first, next: self.head.keys_next }, &keys)
    }

    fn write_entities<D: Dealing>(&mut self, io: &mut D) -> Result<(), D::Error> {
        self.records += 1;
        io.write(
            self.head.shard,
            PartRecord::Entities { number: self.records - 1 },
            &core::mem::take(&mut self.entities),
        )
    }

    fn finish<D: Dealing>(mut self, io: &mut D) -> Result<PartHead, D::Error> {
        if !self.keys.is_empty() {
            self.write_keys(io)?;
        }
        let head: PartHead = PartHead { keys_digest: self.keys_digest.hash(), ..self.head }.with_keys_sum(0);
        io.write(head.shard, PartRecord::Head { head, records: self.records }, &head.encode()).map(|()| head)
    }
}
