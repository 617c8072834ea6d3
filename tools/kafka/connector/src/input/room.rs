//! Holds back an event that would find no room for a new entity (K29). The log would reject it and take its number.

use std::collections::{HashSet, VecDeque};
use std::time::{Duration, Instant};

use assize_api::ShardStatus;
use assize_client::{AnswerOwned, Client};
use assize_domain::{DomainId, EntityId};
use assize_wire::routing::Routing;

use super::partition::{Item, Partition, What};
use crate::{Bridge, Failure};

/// What one reader knows of the tables of entities.
pub(super) struct Room {
    may_read: bool,
    /// Events may name so many more entities before it looks again.
    budget: u64,
    looked: Instant,
    /// The last capacity that it saw, and the slot until which the log may still go by a lower one.
    capacity: Option<u64>,
    wary_until: u64,
    /// Rounds that the last look may not include: the slot of the last answer, and the entities that were named.
    sent: VecDeque<(u64, u64)>,
}

impl Room {
    pub(super) fn new(bridge: &Bridge) -> Result<Room, Failure> {
        let may_read = bridge.replicas.rights()?.iter().any(|right| right == "read");
        Ok(Room {
            may_read,
            budget: 0,
            capacity: None,
            wary_until: 0,
            looked: Instant::now(),
            sent: VecDeque::new(),
        })
    }

    pub(super) fn note_answer(&mut self, answer: &AnswerOwned) {
        if let Some((slot, _)) = self.sent.back_mut() {
            *slot = answer.position.slot.0.max(*slot);
        }
    }

    /// Says for each partition how many of its items may go. One whose next event needs a full table stops.
    pub(super) fn allow(
        &mut self,
        bridge: &Bridge,
        client: &mut Client,
        busy: &mut [&mut Partition<'_>],
    ) -> Result<(), Failure> {
        let mut named = 0;
        for open in busy.iter_mut().filter_map(|partition| partition.open.as_mut()) {
            open.allowed = open.waiting.len();
            named += open.waiting.iter().map(|item| entities(item).len() as u64).sum::<u64>();
        }
        if named == 0 {
            return Ok(());
        }
        if named > self.budget || self.looked.elapsed() > LOOKED_EVERY {
            let tables = self.look(bridge, named)?;
            if named > self.budget {
                self.ration(bridge, client, &tables, busy)?;
            }
        }
        self.budget = self.budget.saturating_sub(named);
        self.sent.push_back((0, named));
        Ok(())
    }

    /// Asks until the budget is enough, or the figures include all that this reader has sent.
    fn look(&mut self, bridge: &Bridge, wanted: u64) -> Result<Vec<ShardStatus>, Failure> {
        let began = Instant::now();
        loop {
            // The own replica may be cut off from the others.
            let mut tables = bridge.replicas.tables(began.elapsed() > Duration::from_millis(100))?;
            let executed = tables.iter().map(|table| table.executed_slot).min().unwrap_or(0);
            let capacity: u64 = tables.iter().map(|table| table.entities_capacity).max().unwrap_or(0);
            if self.capacity.replace(capacity).is_some_and(|before| before < capacity) {
                self.wary_until = executed + ROOM_LAGS_SLOTS;
            }
            // New entities then go one at a time, so that each can be taken back.
            for table in tables.iter_mut().filter(|_| executed < self.wary_until) {
                table.entities_capacity = table.entities_capacity.min(table.entities + 1);
            }
            self.sent.retain(|(slot, _)| *slot > executed);
            let least = tables.iter().map(|table| free(table) / SHARES).min().unwrap_or(0);
            (self.budget, self.looked) =
                (least.saturating_sub(self.sent.iter().map(|sent| sent.1).sum()), Instant::now());
            if self.budget >= wanted || self.sent.is_empty() {
                return Ok(tables);
            }
            if began.elapsed() > Duration::from_secs(10) {
                return Err("no replica tells how full its tables are".into());
            }
            // A busy core writes its figures only every few milliseconds.
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// A table is nearly full. Only entities that do not exist count, and few of them go at a time.
    fn ration(
        &self,
        bridge: &Bridge,
        client: &mut Client,
        tables: &[ShardStatus],
        busy: &mut [&mut Partition<'_>],
    ) -> Result<(), Failure> {
        let routing = Routing { seed: client.welcome().routing_seed, shards: tables.len() as u16 };
        let (mut absent, mut shares) = (
            self.absent(client, busy)?,
            tables.iter().map(|of| free(of).div_ceil(SHARES)).collect::<Vec<_>>(),
        );
        for partition in busy {
            let Some(open) = &mut partition.open else { continue };
            let known = bridge.domains.get();
            let (domain, mut full_at) = (partition.domain, None);
            for (at, item) in open.waiting.iter().enumerate() {
                let new = entities(item).iter().filter(|id| absent.contains(&(domain, **id)));
                let homes: Vec<usize> = new.map(|id| known.home_of(&routing, domain, *id).0.into()).collect();
                if homes.iter().any(|home| shares[*home] == 0) {
                    full_at = (at == 0 && homes.iter().any(|home| free(&tables[*home]) == 0))
                        .then_some(item.next - 1);
                    open.allowed = at;
                    break;
                }
                homes.iter().for_each(|home| shares[*home] = shares[*home].saturating_sub(1));
                if self.may_read {
                    for id in entities(item) {
                        absent.remove(&(domain, *id));
                    }
                }
                if homes.iter().any(|home| shares[*home] == 0) {
                    // Nothing follows it, so that it can be taken back if another client was quicker.
                    open.allowed = at + 1;
                    break;
                }
            }
            if let Some(offset) = full_at {
                partition.stop(&waits(offset));
            }
        }
        Ok(())
    }

    /// The entities that the waiting events name, without those that are known to exist.
    fn absent(
        &self,
        client: &mut Client,
        busy: &[&mut Partition<'_>],
    ) -> Result<HashSet<(DomainId, EntityId)>, Failure> {
        let mut absent = HashSet::new();
        for partition in busy {
            let items = partition.open.iter().flat_map(|open| &open.waiting);
            absent.extend(items.flat_map(entities).map(|id| (partition.domain, *id)));
        }
        let domains: HashSet<DomainId> =
            busy.iter().map(|partition| partition.domain).filter(|_| self.may_read).collect();
        for domain in domains {
            let ids: Vec<EntityId> =
                absent.iter().filter(|(of, _)| *of == domain).map(|(_, id)| *id).collect();
            for (id, _) in ids.iter().zip(client.read(domain, &ids)?).filter(|(_, state)| state.is_some()) {
                absent.remove(&(domain, *id));
            }
        }
        Ok(absent)
    }
}

fn free(table: &ShardStatus) -> u64 {
    table.entities_capacity.saturating_sub(table.entities)
}

fn entities(item: &Item) -> &[EntityId] {
    if let What::Event(_, said) = &item.what { &said.entities } else { &[] }
}

pub(super) fn waits(offset: u64) -> Failure {
    format!("offset {offset} waits: a table of entities is full. It goes on when there is room: see operating/full-table.md").into()
}

pub(super) const NO_ROOM: &str = "the cluster had no room for a new entity";

/// A reader takes this part of the free room for its own. Other readers and clients do the same meanwhile.
const SHARES: u64 = 16;
const LOOKED_EVERY: Duration = Duration::from_millis(500);
/// A home decides eight slots ahead whether it has room (D5), and shards are not at the same slot.
const ROOM_LAGS_SLOTS: u64 = 16;
