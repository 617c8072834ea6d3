//! What a list changes of a shard: the TTL and the capacities (V10 to V12). They change outcomes, so a shard takes them
//! from the list's slot, and its checkpoint has them: as one entity of the engine's own domain.

use alloc::vec::Vec;

use assize_wire::checkpoint::SavedEntity;
use assize_wire::source::words;
use assize_wire::version::ENGINE;
use assize_wire::{EntityId, List, StreamTime};

use crate::Shard;
use crate::warden::KeyLifetime;

impl Shard {
    /// The slot of a list was examined, and none above it.
    pub(crate) fn take_parameters(&mut self, list: &List, time: StreamTime) {
        self.warden.change_ttl(list.parameters.ttl_ns, time);
        self.warden.raise_capacity(list.parameters.warden_capacity);
        self.listed_entity_capacity = Some(list.parameters.entity_capacity);
    }

    /// What a checkpoint stores beside the domains' entities: the sources, and the parameters once a list has come.
    pub(crate) fn engine_entities(&self) -> Vec<Vec<u8>> {
        let mut saved = self.sources.saved();
        if let Some(entities) = self.listed_entity_capacity {
            let KeyLifetime { ttl_ns, kept_ns, kept_until } = self.warden.lifetime();
            let state = [ttl_ns, kept_ns, kept_until.0, self.warden.capacity(), entities.into()]
                .map(u64::to_le_bytes);
            let mut bytes = Vec::new();
            SavedEntity { domain: ENGINE, id: PARAMETERS, state: state.as_flattened() }.encode(&mut bytes);
            saved.push(bytes);
        }
        saved
    }

    /// Takes one of [`Shard::engine_entities`] back. False if it is none, or is there already.
    pub(crate) fn restore_engine_entity(&mut self, id: EntityId, state: &[u8]) -> bool {
        if id != PARAMETERS {
            return self.sources.restore(id, state);
        }
        let Some(([ttl_ns, kept_ns, kept_until, keys, entities], [])) = words(state) else { return false };
        self.warden.restore_lifetime(KeyLifetime { ttl_ns, kept_ns, kept_until: StreamTime(kept_until) });
        self.warden.restore_capacity(&self.budget, keys as u32);
        self.entity_capacity = self.entity_capacity.max(entities);
        self.listed_entity_capacity.replace(entities as u32).is_none()
    }

    /// Raises the capacities for a checkpoint that founds another cluster. Only a restore may: all replicas must do it
    /// at one slot.
    pub fn raise_capacities(&mut self, keys: u32, entities: u32) {
        self.raise_entity_capacity(entities.into());
        if let Some(listed) = &mut self.listed_entity_capacity {
            *listed = entities.max(*listed);
            self.warden.raise_capacity(keys);
        }
    }

    /// How long keys live after the last slot that was examined.
    #[must_use]
    pub fn key_lifetime(&self) -> KeyLifetime {
        self.warden.lifetime()
    }
}

/// The id of the entity that holds the parameters. That of a source has 64 bits.
pub const PARAMETERS: EntityId = EntityId(1 << 64);
