//! [`Time`]: a point in stream time.

use crate::Data;
use crate::data::{Note, Reader, Writer};
use crate::shape::Shape;

/// Nanoseconds since the Unix epoch. JSON writes it as RFC 3339 in UTC, such as `2027-01-15T08:00:00Z`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Time(pub u64);

impl Time {
    /// So many seconds later, or the last time that there is.
    #[must_use]
    pub fn plus_seconds(self, seconds: u32) -> Time {
        self.plus_millis(u64::from(seconds) * 1000)
    }

    /// So many milliseconds later, or the last time that there is.
    #[must_use]
    pub fn plus_millis(self, millis: u64) -> Time {
        Time(self.0.saturating_add(millis.saturating_mul(MILLI_NS)))
    }

    /// The whole seconds from `earlier` to this time, or 0 if that is later.
    #[must_use]
    pub fn seconds_since(self, earlier: Time) -> u64 {
        self.0.saturating_sub(earlier.0) / (1000 * MILLI_NS)
    }
}

impl Data for Time {
    const SHAPE: &'static Shape = &Shape::Time;

    #[inline]
    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<Time> {
        u64::read(reader).map(Time)
    }

    #[inline]
    fn write(&self, writer: &mut Writer<impl FnMut(&[u8])>) {
        self.0.write(writer);
    }
}

const MILLI_NS: u64 = 1_000_000;
