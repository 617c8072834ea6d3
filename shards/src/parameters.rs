//! What a list changes of a shard: the TTL and the capacities (V10 to V12). They change outcomes, so a shard takes them
//! from the list's slot, and its checkpoint has them: as one entity of the engine's own domain.

use alloc::vec::Vec;

use assize_wire::checkpoint::SavedEntity;
use assize_wire::source::words;
use assize_wire::version::ENGINE;
use assize_wire::{EntityId, List, StreamTime};

use crate::budget::Budget;
use crate::warden::{KeyLifetime, Warden};

/// What the last list that was examined says. The Warden keeps what it says of keys.
#[derive(Default)]
pub(crate) struct Parameters {
    /// It counts once the list's slot is finished. None before the first list.
    pub(crate) entity_capacity: Option<u32>,
}

impl Parameters {
    /// The slot of a list was examined, and none above it.
    pub(crate) fn handle_list(&mut self, list: &List, time: StreamTime, warden: &mut Warden) {
        warden.change_ttl(list.parameters.ttl_ns, time);
        warden.raise_capacity(list.parameters.warden_capacity);
        self.entity_capacity = Some(list.parameters.entity_capacity);
    }

    /// The entity that a checkpoint stores, once a list has come.
    pub(crate) fn saved(&self, warden: &Warden) -> Option<Vec<u8>> {
        let entities = self.entity_capacity?;
        let KeyLifetime { ttl_ns, kept_ns, kept_until } = warden.lifetime();
        let state = [ttl_ns, kept_ns, kept_until.0, warden.capacity(), entities.into()].map(u64::to_le_bytes);
        let mut bytes = Vec::new();
        SavedEntity { domain: ENGINE, id: PARAMETERS, state: state.as_flattened() }.encode(&mut bytes);
        Some(bytes)
    }

    /// Takes that entity back. False if it is none, or is there already.
    pub(crate) fn restore(&mut self, state: &[u8], warden: &mut Warden, budget: &Budget) -> bool {
        let Some(([ttl_ns, kept_ns, kept_until, keys, entities], [])) = words(state) else { return false };
        warden.restore_lifetime(KeyLifetime { ttl_ns, kept_ns, kept_until: StreamTime(kept_until) });
        warden.restore_capacity(budget, keys as u32);
        self.entity_capacity.replace(entities as u32).is_none()
    }
}

/// That entity for a cluster whose agreed parameters alone say what its capacities are.
pub(crate) fn without_capacities(mut saved: Vec<u8>) -> Vec<u8> {
    saved.iter_mut().rev().take(2 * size_of::<u64>()).for_each(|byte| *byte = 0);
    saved
}

/// The id of the entity that holds the parameters. That of a source has 64 bits.
pub const PARAMETERS: EntityId = EntityId(1 << 64);
