//! An operator who orders another version of the engine (V6), and replicas whose programs have it or do not.

use std::collections::BTreeSet;

use assize_node::{Core, CoreMessage, SwitchEnd, ToControl};
use assize_wire::version::ENGINE;
use assize_wire::{EngineVersion, LogicVersion, ReplicaId, Slot, Speaks};

use crate::checkers::hold;
use crate::modules::model::is_of_modules;
use crate::replica::Replica;
use crate::seeds::trace;

/// What was ordered of one replica.
#[derive(Debug, Default)]
pub(crate) struct Orders {
    asked: u64,
    /// Those that have not been answered.
    open: BTreeSet<u64>,
    /// One was taken: nobody goes back to an older program any more.
    taken: bool,
}

impl Replica {
    /// An operator wants the version that only tests have.
    pub fn order_trial(&mut self) {
        self.order_version(EngineVersion::TRIAL);
    }

    /// An operator wants this version.
    pub fn order_version(&mut self, to: EngineVersion) {
        let ask = self.orders.asked;
        self.orders.asked += 1;
        self.orders.open.insert(ask);
        let control = usize::from(self.shape.layout().control.0);
        let shell = self.cores.len();
        let order = ToControl::Switch { ask, to };
        self.channels[shell][control].push_back(CoreMessage::Control(order));
    }

    /// Whether the version may have been ordered, for all that an operator knows.
    pub(crate) fn may_have_ordered(&self) -> bool {
        self.orders.taken || !self.orders.open.is_empty()
    }

    /// Whether it has an older program again, and has not connected to that peer. After a power cut the peer still has
    /// the newer program's connection, and would take an order on its word. No real host comes back so soon (V6).
    pub(crate) fn has_gone_back_unseen_by(&self, peer: ReplicaId) -> bool {
        let mut gauges = self.cores.iter().filter_map(Core::control_gauges);
        self.seen.went_back > 0
            && self.shape.speaks.highest < EngineVersion::TRIAL
            && !gauges.any(|gauges| gauges.connected.has(peer))
    }

    /// Whether it runs, and has been told no switch to a version that its program speaks.
    pub(crate) fn is_before_switch(&self) -> bool {
        let mut gauges = self.cores.iter().filter_map(Core::control_gauges);
        gauges.any(|gauges| gauges.engine < self.shape.speaks.lowest)
    }

    pub(crate) fn told_switch(&mut self, ask: u64, end: &SwitchEnd) {
        trace!("replica {}, order {ask}: {end}", self.shape.replica);
        self.orders.open.remove(&ask);
        self.orders.taken |= matches!(end, SwitchEnd::InForce(_) | SwitchEnd::Lost);
        self.seen.switched += u64::from(*end == SwitchEnd::InForce(EngineVersion::TRIAL));
    }

    /// The cluster has switched to what its program does not have. It stops, and an operator gives it one that has.
    pub(crate) fn told_missing(&mut self, slot: Slot, logic: LogicVersion) {
        hold!("modules", !is_of_modules(logic.domain), "Z7: replica {} lacks {logic}", self.shape.replica);
        let all_have = logic.domain != ENGINE;
        hold!("versions", all_have, "V6: replica {} lacks {logic}", self.shape.replica);
        trace!("replica {} lacks what slot {slot} switches to", self.shape.replica);
        self.seen.logic_missing += 1;
        self.shape.has_next_logic = true;
        self.stop();
    }

    /// It is down, and starts with this program next.
    pub(crate) fn install(&mut self, speaks: Speaks) {
        self.seen.went_back += u64::from(speaks.highest < self.shape.speaks.highest);
        self.shape.speaks = speaks;
    }
}
