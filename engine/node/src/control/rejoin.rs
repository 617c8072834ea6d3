//! A replica whose disk was lost, as its operators read of it (R3).

use assize_consensus::RejoinStatus;

use super::Control;
use crate::notices::{Notice, RejoinNotice};
use crate::outbox::Outbox;

impl Control {
    /// Tells the operator when it begins, when a replica has told, and when it is over.
    pub(super) fn tell_rejoin(&mut self, out: &mut Outbox) -> bool {
        let status = self.docket.rejoining();
        let told = |status: &Option<RejoinStatus>| status.as_ref().map(|status| status.told.clone());
        if told(&status) == told(&self.told.rejoin) {
            return false;
        }
        self.told.rejoin.clone_from(&status);
        // One that has lost its vote meanwhile waits for nothing, and has gained nothing.
        if status.is_some() || self.docket.members().voters.has(self.own) {
            out.notify(Notice::Rejoin(status.map_or(RejoinNotice::Ended, RejoinNotice::Waits)));
        }
        true
    }
}
