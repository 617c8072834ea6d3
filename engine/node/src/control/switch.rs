//! An operator orders another version of the engine (V6). The leader forms a slot that switches to it; whoever ordered
//! hears when it is in force, or why it is not.

use assize_consensus::{Docket, Role};
use assize_wire::EngineVersion;

use super::versions::Logic;
use crate::notices::SwitchEnd;
use crate::outbox::Outbox;
use crate::output::Output;

/// The order that is under way: who asked, and for which version.
#[derive(Debug, Default)]
pub(super) struct Switch(Option<(u64, EngineVersion)>);

impl Switch {
    /// An operator wants a version.
    pub(super) fn handle_order(
        &mut self,
        ask: u64,
        to: EngineVersion,
        docket: &Docket,
        logic: &mut Logic,
        out: &mut Outbox,
    ) {
        let end = match docket.role() {
            Role::Leader => logic.order(to),
            _ => Some(SwitchEnd::NotLeading(docket.leader())),
        };
        match end {
            Some(end) => out.tell(Output::Switch { ask, end }),
            // Whoever asked before is answered by the later order's end, or not at all.
            None => self.0 = Some((ask, to)),
        }
    }

    /// Looks whether it is over.
    pub(super) fn step(&mut self, docket: &Docket, logic: &mut Logic, out: &mut Outbox) -> bool {
        let Some((ask, to)) = self.0 else { return false };
        let in_force = logic.engine();
        let end = match docket.role() {
            _ if in_force >= to => SwitchEnd::InForce(in_force),
            Role::Leader => return false,
            _ => SwitchEnd::Lost,
        };
        self.0 = None;
        logic.forget_order();
        out.tell(Output::Switch { ask, end });
        true
    }
}
