//! A shard from its part of a checkpoint.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_domain::DomainRegistry;
use assize_wire::canary::{self, Canary};
use assize_wire::checkpoint::{CheckpointError, ListedRun, PartHead, SavedEntity, SumDigest};
use assize_wire::{DomainId, EntityId, ShardId, Slot, StreamTime};

use crate::limits::WINDOW_SLOTS_MAX;
use crate::lsm::disk::{Damage, Place};
use crate::lsm::intake::Intake;
use crate::lsm::runs::{NewFilter, Run, Snapshot, Total};
use crate::warden::{KeysAt, KeysError, StoredTable};
use crate::{PanicGuard, Shard, ShardConfig};

/// A shard that is taking up a part: give it the records of entities, its runs, where its keys lie, its tables and the
/// keys that those lack, and then call [`ShardRestore::finish`]. The entities say how long keys live.
pub struct ShardRestore {
    shard: Shard,
    head: PartHead,
    entities: u64,
    digest: SumDigest,
    /// Records of entities that are left to the running shard.
    unread: VecDeque<Place>,
    /// So many bytes of the first of them are taken up here.
    taken_bytes: usize,
    /// Where the record lies that comes next, if it could be left, too.
    next: Option<Place>,
    has_runs: bool,
}

/// An entry of a checkpoint's list that a start has read: the summary of a run, unless it has no rows.
pub struct StoredRun(Option<Run>);

impl StoredRun {
    /// `read` gives the payload of one of its `records`.
    ///
    /// # Errors
    /// What `read` says; and inside, [`RestoreError`].
    pub fn read<E>(
        listed: ListedRun,
        records: Vec<Place>,
        read: impl FnMut(Place) -> Result<Vec<u8>, E>,
    ) -> Result<Result<StoredRun, RestoreError>, E> {
        Ok(Run::restore(listed, records, read)?.map(StoredRun).map_err(RestoreError::Damage))
    }
}

impl ShardRestore {
    /// From the part's head. `time` is the stream time of its slot.
    #[must_use]
    pub fn new(
        config: ShardConfig,
        domains: Arc<DomainRegistry>,
        guard: Arc<dyn PanicGuard>,
        head: PartHead,
        time: StreamTime,
    ) -> ShardRestore {
        assert_eq!(head.shard, config.shard, "the part of another shard");
        let mut shard = Shard::begin_after(config, domains, guard, head.slot);
        shard.warden.restore(head.slot, time, head.keys_from);
        shard.window.executed_time = time;
        for above in 0..WINDOW_SLOTS_MAX {
            let room = head.rooms >> above & 1 == 1 || canary::armed(Canary::RoomNotRestored);
            shard.window.room[((head.slot.0 + 1 + above) % WINDOW_SLOTS_MAX) as usize] = room;
        }
        if !canary::armed(Canary::LogicNotRestored) {
            shard.logic = head.logic;
        }
        ShardRestore {
            shard,
            head,
            entities: 0,
            digest: SumDigest::EMPTY,
            unread: VecDeque::new(),
            taken_bytes: 0,
            next: None,
            has_runs: false,
        }
    }

    /// The part's head.
    #[must_use]
    pub fn head(&self) -> &PartHead {
        &self.head
    }

    /// Takes up a record of entities.
    ///
    /// # Errors
    /// [`RestoreError`]
    pub fn entities(&mut self, payload: &[u8]) -> Result<(), RestoreError> {
        let mut rest = payload;
        while !rest.is_empty() {
            let (saved, own, after) = SavedEntity::parse(rest).map_err(RestoreError::Payload)?;
            if saved.domain != assize_wire::version::ENGINE
                && let Some(place) = self.next.take()
                && self.turns_early(rest)
            {
                self.shard.turn_to_runs();
                self.unread.push_back(place);
                self.taken_bytes = payload.len() - rest.len();
                break;
            }
            rest = after;
            self.digest.add(own);
            self.entities += 1;
            let (domain, id) = (saved.domain, saved.id);
            if domain == assize_wire::version::ENGINE {
                let Shard { parameters, sources, failed, warden, store, window, .. } = &mut self.shard;
                let is_new = match id {
                    crate::PARAMETERS => parameters.restore(saved.state, warden, &store.budget),
                    _ if crate::failed::id_in(id).is_some() => failed.restore(id, saved.state),
                    _ => sources.restore(id, saved.state),
                };
                window.entity_capacity =
                    window.entity_capacity.max(parameters.entity_capacity.unwrap_or(0).into());
                if !is_new {
                    return Err(RestoreError::EntityTwice { domain, entity: id });
                }
                continue;
            }
            if saved.state.len() > self.shard.store.state_bytes_max {
                return Err(RestoreError::StateTooLong { domain, entity: id, bytes: saved.state.len() });
            }
            if !self.shard.store.entities.restore(&crate::Name::new(domain, id), saved.state) {
                return Err(RestoreError::EntityTwice { domain, entity: id });
            }
        }
        Ok(())
    }

    /// Whether the record of entities at this place is left to the running shard, because the budget is used up.
    /// Otherwise it is to be taken up now. The engine's own entities come first in every part.
    pub fn leaves(&mut self, place: Place) -> bool {
        self.shard.turn_to_runs_when_due();
        let is_full: bool = self.shard.store.has_runs() && self.shard.store.entities.present() > 0;
        if is_full || !self.unread.is_empty() {
            self.unread.push_back(place);
        }
        self.next = Some(place);
        !self.unread.is_empty()
    }

    /// Whether the shard turns to runs before it takes these entities, because they come in order and it would turn
    /// later anyway (G40).
    fn turns_early(&self, entities: &[u8]) -> bool {
        self.shard.is_outgrown_by(&self.head) && self.shard.store.ends_in_order(entities)
    }

    /// Takes up the next run.
    pub fn run(&mut self, StoredRun(run): StoredRun) {
        let Some(run) = run else { return };
        self.has_runs = true;
        self.shard.store.entities.runs.restore(run);
    }

    /// The runs that it has taken up.
    #[must_use]
    pub fn runs(&self) -> Snapshot {
        self.shard.store.entities.runs.now().unpinned()
    }

    /// Where the next of the records lies that cover its keys.
    pub fn keys_at(&mut self, record: KeysAt) {
        self.shard.warden.restore_record(record, self.head.keys_next);
    }

    /// The number of the first key that it lacks.
    #[must_use]
    pub fn next_key(&self) -> u64 {
        self.shard.warden.next_number()
    }

    /// Whether it has use for tables of cold keys, because the keys do not fit the ring.
    #[must_use]
    pub fn wants_tables(&self) -> bool {
        self.shard.warden.restores_cold(self.head.keys_next)
    }

    /// Takes up such a table, if it wants tables and this one has the next key.
    pub fn table(&mut self, table: StoredTable) {
        if self.wants_tables() {
            self.shard.warden.restore_table(table);
        }
    }

    /// Takes up a record of the keys `first .. next`.
    ///
    /// # Errors
    /// [`RestoreError`]
    pub fn keys(&mut self, first: u64, next: u64, payload: &[u8]) -> Result<(), RestoreError> {
        let (next, as_cold) =
            (next.min(self.head.keys_next), self.shard.warden.restores_cold(self.head.keys_next));
        self.shard.warden.restore_keys(first, next, payload, as_cold).map_err(RestoreError::Keys)
    }

    /// The shard, once every record was taken up.
    ///
    /// # Errors
    /// [`RestoreError`] when the records are not those that the head is about.
    pub fn finish(self) -> Result<Shard, RestoreError> {
        let filter = NewFilter::make(&self.runs(), |jobs| jobs.into_iter().for_each(|job| job()));
        self.finish_with(filter)
    }

    /// The same with a filter that was made for all its [`runs`](ShardRestore::runs).
    ///
    /// # Errors
    /// As [`ShardRestore::finish`].
    pub fn finish_with(mut self, filter: NewFilter) -> Result<Shard, RestoreError> {
        let (entities, head) = (self.entities, &self.head);
        let (found, expected) = (
            Total { count: entities, sum: self.digest },
            Total { count: head.entities, sum: head.entities_digest },
        );
        let is_partial: bool = self.has_runs || !self.unread.is_empty();
        if entities > head.entities || !is_partial && found != expected {
            let (slot, shard) = (head.slot, head.shard);
            return Err(RestoreError::Entities { slot, shard, found: entities, expected: head.entities });
        }
        let next = self.shard.warden.next_number();
        if next != head.keys_next {
            return Err(RestoreError::MissingKeys {
                shard: head.shard,
                found: next,
                expected: head.keys_next,
            });
        }
        self.shard.warden.sum_from_here(head.keys_sum());
        self.shard.window.entities_executed =
            self.shard.store.entities.present() + (head.entities - entities);
        if self.has_runs {
            // The rows themselves are compared with the head by each full merge and each backup (G18).
            let entities = &mut self.shard.store.entities;
            entities.restore_count(self.shard.window.entities_executed);
            entities.runs.restore_filter(filter);
            let mut of_rows: SumDigest = expected.sum;
            of_rows.remove(found.sum);
            entities.cache.sum.join(of_rows);
            self.shard.store.listed = Some(entities.runs.now().unpinned());
            self.shard.turn_to_runs();
        } else if is_partial {
            let ShardRestore { unread, taken_bytes, .. } = self;
            self.shard.store.intake =
                Some(Intake { unread, taken_bytes, reading: VecDeque::new(), expected, found });
        }
        self.shard.turn_to_runs_when_due();
        self.shard.count();
        Ok(self.shard)
    }
}

/// Why a part cannot be taken up. Its records were whole, so a program has written something else than it meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RestoreError {
    /// A record of entities cannot be read.
    #[error(transparent)]
    Payload(CheckpointError),
    /// A record of keys is not one, or not the next.
    #[error(transparent)]
    Keys(KeysError),
    /// The summary of a run is none.
    #[error(transparent)]
    Damage(Damage),
    /// A state is over the limit of the domains that this program has.
    #[error(
        "entity {entity} of domain {domain} has a state of {bytes} bytes, more than this program's domains take"
    )]
    StateTooLong {
        /// The domain.
        domain: DomainId,
        /// The entity.
        entity: EntityId,
        /// Bytes of the state.
        bytes: usize,
    },
    /// An entity is there twice.
    #[error("entity {entity} of domain {domain} is in the checkpoint twice")]
    EntityTwice {
        /// The domain.
        domain: DomainId,
        /// The entity.
        entity: EntityId,
    },
    /// The entities are not those that the head digests.
    #[error(
        "the {found} entities of shard {shard} in the checkpoint after slot {slot} are not the {expected} that \
         its head is about"
    )]
    Entities {
        /// The checkpoint's slot.
        slot: Slot,
        /// The shard.
        shard: ShardId,
        /// How many there are.
        found: u64,
        /// How many there should be.
        expected: u64,
    },
    /// Keys are missing at the end.
    #[error("keys {found} to {expected} of shard {shard} are missing")]
    MissingKeys {
        /// The shard.
        shard: ShardId,
        /// Number of the first that is missing.
        found: u64,
        /// Number of the one after the last.
        expected: u64,
    },
}
