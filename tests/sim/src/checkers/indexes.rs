//! A11, A13, A29: each index of a module has exactly the entries of its entities, unless it is being filled. All
//! replicas would agree on a wrong one, so no digest shows that. The model's states are those of the replicas.

use assize_wire::EntityId;

use crate::model::Model;

/// The model has run a slot.
pub(super) fn slot(model: &Model) {
    if model.modules.in_force.as_ref().is_some_and(|in_force| !in_force.fills_index()) {
        whole(model);
    }
}

/// All indexes must be whole now.
pub(super) fn whole(model: &Model) {
    let Some(in_force) = &model.modules.in_force else { return };
    let states = model.modules.of_module().map(|(id, state)| (EntityId(id), state)).collect();
    if let Err(why) = in_force.reach().check(&states) {
        panic!("[indexes] A13: after slot {}, {why}", model.through);
    }
}
