//! Events as version 2 reads them. Layout 2 is an event of layout 1, followed by what that cannot say.

use alloc::vec::Vec;

use assize_domain::{Payload, StreamTime, text_id};

use crate::event::{CONFIGURE, ISSUE, REPORT};

use crate::{Malformed, TelemetryEvent, VERSION, name};

/// An event of either layout.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SecondEvent<'a> {
    pub(crate) first: TelemetryEvent<'a>,
    /// Of the sensor of `configure`, or the command of `issue`. Other events need only its hash.
    pub(crate) name: &'a str,
    /// For each line of a report its own time, or 0. Empty if no line has one.
    pub(crate) times: &'a [[u8; 8]],
}

impl<'a> SecondEvent<'a> {
    #[inline]
    pub(crate) fn parse(version: u16, payload: &'a [u8]) -> Result<SecondEvent<'a>, Malformed> {
        let length: usize = match (version, payload) {
            (VERSION, _) => {
                return Ok(SecondEvent { first: TelemetryEvent::parse(payload)?, name: "", times: &[] });
            }
            (SECOND_VERSION, [kind, _, lines, ..]) => match u16::from(*kind) {
                CONFIGURE => 48,
                ISSUE => 64,
                REPORT => 16 + 32 * usize::from(*lines),
                _ => return Err(Malformed::UnknownKind),
            },
            (SECOND_VERSION, _) => return Err(Malformed::WrongLength),
            _ => return Err(Malformed::UnknownVersion),
        };
        let (fixed, more) = payload.split_at_checked(length).ok_or(Malformed::WrongLength)?;
        let first = TelemetryEvent::parse(fixed)?;
        let (id, wrong) = match first {
            TelemetryEvent::Report { lines }
                if more.len() == 8 * lines.len() && more.iter().any(|byte| *byte != 0) =>
            {
                return Ok(SecondEvent { first, name: "", times: more.as_chunks().0 });
            }
            TelemetryEvent::Configure { sensor, .. } => (sensor, Malformed::NotASensor),
            TelemetryEvent::Issue { command, .. } => (command, Malformed::NotACommand),
            _ => return Err(Malformed::WrongLength),
        };
        let (text, _) = text_id::split(more)
            .filter(|(text, rest)| !text.is_empty() && rest.is_empty())
            .ok_or(Malformed::WrongLength)?;
        match name::parse(&name::shown(id, text)) == Ok((id, text)) {
            true => Ok(SecondEvent { first, name: text, times: &[] }),
            false => Err(wrong),
        }
    }

    /// Its bytes, in the lowest layout that can express it.
    pub(crate) fn payload(&self) -> Payload {
        let mut bytes = Vec::new();
        self.first.encode_payload(&mut bytes);
        let plain: usize = bytes.len();
        if !self.name.is_empty() {
            bytes.extend([self.name.len() as u8].into_iter().chain(self.name.bytes()));
        }
        if self.times.iter().any(|time| *time != [0; 8]) {
            bytes.extend(self.times.as_flattened());
        }
        Payload { version: if bytes.len() == plain { VERSION } else { SECOND_VERSION }, bytes }
    }

    pub(crate) fn time(&self, line: usize) -> Option<StreamTime> {
        Some(StreamTime(u64::from_le_bytes(*self.times.get(line)?))).filter(|time| time.0 > 0)
    }
}

/// The version of this layout, and of the logic that reads it.
pub const SECOND_VERSION: u16 = 2;
