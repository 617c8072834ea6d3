//! What follows where a core's logs are short of room: who is told.

use super::Storage;
use crate::limits::{FULL_AGAIN_NS, SHORT_OF_ROOM_NS};
use crate::messages::ToControl;
use crate::notices::Notice;
use crate::outbox::Outbox;
use crate::standing::Standing;

impl<T: Copy> Storage<T> {
    /// Now and then, while room is wanted: asks the device again for space that it did not have, and the control core
    /// for a checkpoint.
    pub(crate) fn tell_short_of_room(&mut self, at: &Standing, out: &mut Outbox) -> bool {
        let now = at.now.monotonic_ns;
        let due = self.short_told == 0 || now >= self.short_told + SHORT_OF_ROOM_NS;
        if !self.room.take_wanted() || !due {
            return false;
        }
        self.short_told = now;
        let disk_full = self.full_log().is_some();
        self.log.retry_space();
        self.outcomes.log.retry_space();
        out.send_control(at, ToControl::ShortOfRoom { disk_full });
        true
    }

    /// Now and then, while the device has no space for another segment: tells the operator.
    pub(crate) fn tell_disk_full(&mut self, at: &Standing, out: &mut Outbox) {
        let now = at.now.monotonic_ns;
        let Some(log) = self.full_log() else { return };
        if self.disk_full_told.is_none_or(|told| now >= told + FULL_AGAIN_NS) {
            self.disk_full_told = Some(now);
            out.notify(Notice::DiskFull(log));
        }
    }
}
