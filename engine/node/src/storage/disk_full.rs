//! What follows where a core's logs are short of room: who is told.

use assize_wal::{Log, SegmentId};
use assize_wire::LogId;

use super::Storage;
use crate::limits::{FULL_AGAIN_NS, SHORT_OF_ROOM_NS};
use crate::messages::ToControl;
use crate::notices::Notice;
use crate::outbox::Outbox;
use crate::standing::Standing;

/// The last time that the operator was told of a full disk.
#[derive(Clone, Copy)]
pub(super) struct FullTold {
    at_ns: u64,
    log: LogId,
    /// The segment that this log could not get.
    prepared_end: Option<SegmentId>,
    /// The end was told, too.
    is_over: bool,
}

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

    /// Now and then, while the device has no space for another segment: tells the operator, and later the end (B38).
    pub(crate) fn tell_disk_full(&mut self, at: &Standing, out: &mut Outbox) {
        let now = at.now.monotonic_ns;
        let Some(log) = self.full_log() else { return self.tell_space_again(at, out) };
        // A disk that is nearly full may have room for one segment after each checkpoint.
        let pause = |told: &FullTold| if told.is_over { SHORT_OF_ROOM_NS } else { FULL_AGAIN_NS };
        if self.disk_full_told.is_none_or(|told| now >= told.at_ns + pause(&told)) {
            let prepared_end = self.prepared_end(log);
            self.disk_full_told = Some(FullTold { at_ns: now, log, prepared_end, is_over: false });
            out.notify(Notice::DiskFull { core: at.id, log });
        }
    }

    /// No log counts as full while it asks the device again, so only a new segment shows that there is space.
    fn tell_space_again(&mut self, at: &Standing, out: &mut Outbox) {
        if let Some(told) = self.disk_full_told.filter(|told| !told.is_over)
            && self.prepared_end(told.log) > told.prepared_end
        {
            self.disk_full_told = Some(FullTold { is_over: true, ..told });
            out.notify(Notice::DiskHasSpace(at.id));
        }
    }

    fn prepared_end(&self, log: LogId) -> Option<SegmentId> {
        self.all_logs().find(|own| own.identity().log == log).map(Log::prepared_end)
    }
}
