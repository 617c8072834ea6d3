//! What sensors and commands are called: by numbers, or from version 2 on by text (U6).

use alloc::format;
use alloc::string::String;

use assize_domain::notation::number_from_text;
use assize_domain::{EntityId, NotationError, text_id};

use crate::ids::{COMMAND_TAG, DEVICES, command_id, is_sensor, sensor_id};

/// An entity's id, and its text unless numbers name it.
pub(crate) fn parse(text: &str) -> Result<(EntityId, &str), NotationError> {
    let is_number =
        |part: &str| part.bytes().all(|byte| byte.is_ascii_digit()) || number_from_text::<u128>(part).is_ok();
    let shown = || text.chars().take(SHOWN_CHARACTERS_MAX).collect::<String>();
    let (kind, name) = text.split_once(':').unwrap_or_default();
    let (tag, most, what) = match (kind, name.split_once(':')) {
        ("sensor", Some((device, channel))) if is_number(device) && is_number(channel) => {
            let device: u64 = number_from_text(device).map_err(|error| error.within("device"))?;
            let channel: u64 = number_from_text(channel).map_err(|error| error.within("channel"))?;
            if device >= DEVICES {
                return Err(NotationError::new(format!("{device} is not below 2^63")).within("device"));
            }
            return Ok((sensor_id(device, channel), ""));
        }
        ("command", _) if is_number(name) => {
            let number: u128 = number_from_text(name).map_err(|error| error.within("number"))?;
            if number >= COMMAND_TAG {
                return Err(NotationError::new(format!("{number} is not below 2^127")).within("number"));
            }
            return Ok((command_id(number), ""));
        }
        ("sensor", Some((device, channel))) if !device.is_empty() && !channel.is_empty() => {
            (0x7f, SENSOR_NAME_BYTES_MAX, "DEVICE:CHANNEL")
        }
        ("command", _) => (0xff, COMMAND_NAME_BYTES_MAX, "a command's name"),
        _ => {
            let forms: String = format!("{SENSOR_FORM} or {COMMAND_FORM}");
            return Err(NotationError::new(format!(
                "'{}' names no entity of the telemetry; expected {forms}",
                shown()
            )));
        }
    };
    match name.len() <= most && !name.contains('\0') {
        true => Ok((text_id::hashed(tag, name), name)),
        false => Err(NotationError::new(format!(
            "'{}' is no name: {what} has at most {most} bytes, and no NUL",
            shown()
        ))),
    }
}

/// The reverse. A hashed id without its text reads as numbers, which name the same entity.
pub(crate) fn shown(id: EntityId, name: &str) -> String {
    match (is_sensor(id), name) {
        (true, "") => format!("sensor:{}:{}", (id.0 >> 64) as u64, id.0 as u64),
        (false, "") => format!("command:{}", id.0 & !COMMAND_TAG),
        (true, _) => format!("sensor:{name}"),
        (false, _) => format!("command:{name}"),
    }
}

/// What a state of 128 bytes leaves for it.
pub(crate) const SENSOR_NAME_BYTES_MAX: usize = 32;
/// A UUID.
const COMMAND_NAME_BYTES_MAX: usize = 36;
pub(crate) const SENSOR_FORM: &str = "sensor:DEVICE:CHANNEL, such as sensor:7:1";
pub(crate) const COMMAND_FORM: &str = "command:NUMBER, such as command:77";
const SHOWN_CHARACTERS_MAX: usize = 60;
