//! States as version 2 keeps them. One without a name or a time of its own has the bytes of version 1.

use assize_domain::{ENTITY_STATE_BYTES_MAX, Response, StreamTime, text_id};

use crate::command::COMMAND_STATE_BYTES;
use crate::name::SENSOR_NAME_BYTES_MAX;
use crate::sensor::SENSOR_STATE_BYTES;
use crate::{CommandState, SensorState};

/// The state of any sensor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NamedSensor<'a> {
    /// `DEVICE:CHANNEL`; empty if numbers name it.
    pub name: &'a str,
    /// Its `heard_at` says which window is the current one.
    pub state: SensorState,
    /// When it was really heard, if its latest reading brought a time of its own.
    pub received: Option<StreamTime>,
}

impl<'a> NamedSensor<'a> {
    /// Reads what a read of a sensor returns. `None` if the bytes are no such state.
    pub fn parse(bytes: &'a [u8]) -> Option<NamedSensor<'a>> {
        let (mut plain, mut name) = ([0; TIMED_BYTES], "");
        match bytes.len() {
            SENSOR_STATE_BYTES | TIMED_BYTES => plain[..bytes.len()].copy_from_slice(bytes),
            ENTITY_STATE_BYTES_MAX => {
                let mut rest: &[u8] = bytes;
                name = str::from_utf8(rest.split_off(..SENSOR_NAME_BYTES_MAX)?).ok()?.trim_end_matches('\0');
                for (word, (width, unit)) in plain.as_chunks_mut::<8>().0.iter_mut().zip(PACKING) {
                    word[..width].copy_from_slice(rest.split_off(..width)?);
                    *word = u64::from_le_bytes(*word).checked_mul(unit)?.to_le_bytes();
                }
                let flags: u8 = plain[FLAGS];
                plain[FLAGS..FLAGS + 3].copy_from_slice(&[flags & 1, flags >> 1 & 1, flags >> 2]);
            }
            _ => return None,
        }
        let (state, received) = plain.split_last_chunk()?;
        let received = Some(StreamTime(u64::from_le_bytes(*received))).filter(|time| time.0 > 0);
        Some(NamedSensor { name, state: SensorState::parse(state)?, received })
    }

    /// When its silence began to count.
    pub fn heard_at(&self) -> StreamTime {
        self.received.unwrap_or(self.state.heard_at)
    }

    /// A time as this state can keep it.
    pub(crate) fn rounded(&self, time: StreamTime) -> StreamTime {
        if self.name.is_empty() { time } else { StreamTime(time.0 / MILLISECOND_NS * MILLISECOND_NS) }
    }

    /// A response serves as a buffer on the stack.
    pub(crate) fn encode(&self) -> Response {
        let (mut plain, mut out) = ([0; TIMED_BYTES], Response::new());
        plain[..SENSOR_STATE_BYTES].copy_from_slice(&self.state.encode());
        plain[SENSOR_STATE_BYTES..].copy_from_slice(&self.received.map_or(0, |time| time.0).to_le_bytes());
        if self.name.is_empty() {
            out.extend_from_slice(
                &plain[..if self.received.is_some() { TIMED_BYTES } else { SENSOR_STATE_BYTES }],
            );
            return out;
        }
        out.extend_from_slice(self.name.as_bytes());
        out.extend_from_slice(&[0; SENSOR_NAME_BYTES_MAX][self.name.len()..]);
        plain[FLAGS] |=
            core::mem::take(&mut plain[FLAGS + 1]) << 1 | core::mem::take(&mut plain[FLAGS + 2]) << 2;
        for (word, (width, unit)) in plain.as_chunks::<8>().0.iter().zip(PACKING) {
            // Only the two counters can outgrow their bytes, and then stop.
            let packed: u64 = (u64::from_le_bytes(*word) / unit).min(u64::MAX >> (64 - 8 * width));
            out.extend_from_slice(&packed.to_le_bytes()[..width]);
        }
        out
    }
}

/// The state of any command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NamedCommand<'a> {
    /// Its own name; empty if a number names it.
    pub name: &'a str,
    /// Its sensor's; empty if numbers name that.
    pub sensor_name: &'a str,
    /// All else.
    pub state: CommandState,
}

impl<'a> NamedCommand<'a> {
    /// Reads what a read of a command returns. `None` if the bytes are no such state.
    pub fn parse(bytes: &'a [u8]) -> Option<NamedCommand<'a>> {
        let (state, names) = bytes.split_at_checked(COMMAND_STATE_BYTES)?;
        let (name, rest) = text_id::split(if names.is_empty() { &[0, 0] } else { names })?;
        let (sensor_name, _) = text_id::split(rest).filter(|(_, rest)| rest.is_empty())?;
        Some(NamedCommand { name, sensor_name, state: CommandState::parse(state)? })
    }

    pub(crate) fn encode(&self) -> Response {
        let mut out = Response::new();
        out.extend_from_slice(&self.state.encode());
        for name in
            [self.name, self.sensor_name].into_iter().filter(|_| self.name.len() + self.sensor_name.len() > 0)
        {
            out.extend_from_slice(&[name.len() as u8]);
            out.extend_from_slice(name.as_bytes());
        }
        out
    }
}

/// Whether a sensor with a name can have a window or a silence limit of this length.
pub(crate) fn is_packable(ns: u64) -> bool {
    ns.is_multiple_of(MILLISECOND_NS) && ns / MILLISECOND_NS <= u32::MAX.into()
}

const MILLISECOND_NS: u64 = 1_000_000;
const TIMED_BYTES: usize = SENSOR_STATE_BYTES + 8;
/// Where the alarm, the silence and the open commands have a byte each. Beside a name they share one.
const FLAGS: usize = 68;
/// Beside a name: the bytes and the unit of each word of a state. A state above 128 bytes would shorten all stripes.
const PACKING: [(usize, u64); TIMED_BYTES / 8] = {
    let (span, time, all) = ((4, MILLISECOND_NS), (6, MILLISECOND_NS), (8, 1));
    [span, span, all, all, time, (5, 1), time, (4, 1), (5, 1), all, all, all, all, all, time]
};
