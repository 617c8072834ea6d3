//! What follows where a core's logs are short of room: who is told.

use assize_wal::{Log, SegmentId};
use assize_wire::LogId;

use super::Storage;
use crate::limits::{FULL_AGAIN_NS, SHORT_OF_ROOM_NS};
use crate::messages::ToControl;
use crate::notices::Notice;
use crate::outbox::Outbox;
use crate::standing::Standing;

/// The alarm of a full disk, while it stands.
#[derive(Clone, Copy)]
pub(super) struct FullAlarm {
    told_ns: u64,
    /// The log that was last seen without space.
    log: LogId,
    /// The segment that this log could not get.
    prepared_end: Option<SegmentId>,
    /// When the alarm ends, once the log has got that segment.
    ends_ns: Option<u64>,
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
        let told_ns = match self.full_alarm {
            Some(alarm) if now < alarm.told_ns + FULL_AGAIN_NS => alarm.told_ns,
            _ => {
                out.notify(Notice::DiskFull { core: at.id, log });
                now
            }
        };
        self.full_alarm =
            Some(FullAlarm { told_ns, log, prepared_end: self.prepared_end(log), ends_ns: None });
    }

    /// No log counts as full while it asks the device again, so only a new segment shows that there is space. The
    /// events that waited for it may then need more than there is, so the alarm stands a little longer.
    fn tell_space_again(&mut self, at: &Standing, out: &mut Outbox) {
        let now = at.now.monotonic_ns;
        let has_segment = |alarm: &FullAlarm| self.prepared_end(alarm.log) > alarm.prepared_end;
        let Some(alarm) = self.full_alarm.filter(has_segment) else { return };
        let ends_ns = alarm.ends_ns.unwrap_or(now + SHORT_OF_ROOM_NS);
        if now < ends_ns {
            self.full_alarm = Some(FullAlarm { ends_ns: Some(ends_ns), ..alarm });
        } else {
            self.full_alarm = None;
            out.notify(Notice::DiskHasSpace(at.id));
        }
    }

    /// When the alarm of a full disk ends, unless a log lacks space again.
    pub(crate) fn full_alarm_due(&self) -> Option<u64> {
        self.full_alarm?.ends_ns
    }

    fn prepared_end(&self, log: LogId) -> Option<SegmentId> {
        self.all_logs().find(|own| own.identity().log == log).map(Log::prepared_end)
    }
}
