//! An operator orders another version of the engine (V6). The leader forms a slot that switches to it; whoever ordered
//! hears when it is in force, or why it is not.

use assize_consensus::Role;
use assize_wire::EngineVersion;

use super::Control;
use crate::notices::SwitchEnd;
use crate::outbox::Outbox;
use crate::output::Output;

/// On the control core, an order that is under way.
#[derive(Clone, Copy, Debug)]
pub(super) struct Switching {
    ask: u64,
    to: EngineVersion,
}

impl Control {
    /// An operator wants a version.
    pub(super) fn take_switch(&mut self, ask: u64, to: EngineVersion, out: &mut Outbox) {
        let end = match self.docket.role() {
            Role::Leader => self.logic.order(to),
            _ => Some(SwitchEnd::NotLeading(self.docket.leader())),
        };
        match end {
            Some(end) => out.tell(Output::Switch { ask, end }),
            // Whoever asked before is answered by the later order's end, or not at all.
            None => self.switching = Some(Switching { ask, to }),
        }
    }

    /// Looks whether it is over.
    pub(super) fn step_switch(&mut self, out: &mut Outbox) -> bool {
        let Some(Switching { ask, to }) = self.switching else { return false };
        let in_force = self.logic.engine();
        let end = match self.docket.role() {
            _ if in_force >= to => SwitchEnd::InForce(in_force),
            Role::Leader => return false,
            _ => SwitchEnd::Lost,
        };
        self.switching = None;
        self.logic.forget_order();
        out.tell(Output::Switch { ask, end });
        true
    }
}
