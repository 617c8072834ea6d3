//! The domain in JSON: its events and entities. Examples of each are in the manual.

mod schema;
mod shown;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use assize_domain::notation::{
    Members, Schema, moment, number_from_json, number_to_json, only_member, text_from_json,
};
use assize_domain::{EntityId, Mention, Notation, NotationError, Payload, StreamTime, Verdict};
use serde_json::{Value, json};

use crate::NamedSensor;
use crate::answer::TelemetryAnswer;
use crate::evaluate::{TelemetryDomain, VERSION};
use crate::event::{LINES_MAX, TelemetryEvent};
use crate::ids::is_sensor;
use crate::line::Line;
use crate::name::{self, COMMAND_FORM, SENSOR_FORM};
use crate::second_event::SecondEvent;
use crate::settings::NO_SILENCE_LIMIT;

impl Notation for TelemetryDomain {
    fn event_from_json(&self, json: &Value) -> Result<Payload, NotationError> {
        let (kind, members) = only_member(json, &KINDS)?;
        read_event(kind, members).map_err(|error| error.within(kind))
    }

    fn event_to_json(&self, version: u16, payload: &[u8]) -> Option<Value> {
        let event = SecondEvent::parse(version, payload).ok()?;
        Some(match event.first {
            TelemetryEvent::Configure { sensor, window_ns, silence_ns, raise_at, clear_at } => {
                let silence_ns = if silence_ns == NO_SILENCE_LIMIT { None } else { Some(silence_ns) };
                json!({"configure": {
                    "sensor": name::shown(sensor, event.name),
                    "window_ns": number_to_json(window_ns),
                    "silence_ns": silence_ns.map(number_to_json),
                    "raise_at": raise_at,
                    "clear_at": clear_at,
                }})
            }
            TelemetryEvent::Report { lines } => {
                let lines = lines.iter().enumerate().map(|(at, line)| line_to_json(line, event.time(at)));
                json!({"report": {"lines": lines.collect::<Vec<_>>()}})
            }
            TelemetryEvent::Issue { sensor, command, instruction, time_to_live_ns } => json!({"issue": {
                "sensor": name(sensor),
                "command": name::shown(command, event.name),
                "instruction": number_to_json(instruction),
                "time_to_live_ns": number_to_json(time_to_live_ns),
            }}),
            TelemetryEvent::Deliver { command } => json!({"deliver": {"command": name(command)}}),
            TelemetryEvent::Acknowledge { sensor, command, result } => {
                json!({"acknowledge": {"sensor": name(sensor), "command": name(command), "result": result}})
            }
            TelemetryEvent::Collect { sensor, command } => {
                json!({"collect": {"sensor": name(sensor), "command": name(command)}})
            }
            TelemetryEvent::CheckSilence { sensor } => json!({"check_silence": {"sensor": name(sensor)}}),
            TelemetryEvent::Inspect { entity } => json!({"inspect": {"entity": name(entity)}}),
        })
    }

    fn entity_from_text(&self, text: &str) -> Result<EntityId, NotationError> {
        name::parse(text).map(|(id, _)| id)
    }

    fn name_in(&self, id: EntityId, mention: Mention<'_>) -> Option<String> {
        let text: &str = match mention {
            Mention::State(state) if is_sensor(id) => NamedSensor::parse(state)?.name,
            Mention::Text(text) => name::parse(text).ok()?.1,
            // Not from a command's state: a removal has none, and a reader of changes needs one name for both.
            _ => "",
        };
        (!text.is_empty()).then(|| name::shown(id, text))
    }

    fn event_kind(&self, first: u8) -> Option<&'static str> {
        KINDS.get(usize::from(first.checked_sub(1)?)).copied()
    }

    fn entity_to_text(&self, entity: EntityId) -> String {
        name(entity)
    }

    fn state_to_json(&self, entity: EntityId, state: &[u8]) -> Option<Value> {
        if is_sensor(entity) { shown::sensor(state) } else { shown::command(state) }
    }

    fn response_to_json(
        &self,
        verdict: Verdict,
        event: Option<(u16, &[u8])>,
        response: &[u8],
    ) -> Option<Value> {
        if response.is_empty() {
            return Some(Value::Null);
        }
        let event = match event {
            Some((version, payload)) => Some(SecondEvent::parse(version, payload).ok()?.first),
            None => None,
        };
        let answer = TelemetryAnswer::parse(response)?;
        let fits = shown::fits_verdict(&answer, verdict)
            && event.is_none_or(|event| shown::fits_event(&answer, &event));
        if fits { shown::answer(&answer) } else { None }
    }

    /// Its figures are counts and times of a sensor.
    fn tells_effect(&self, _: &[u8]) -> bool {
        false
    }

    fn kind_of(&self, entity: EntityId) -> Option<&'static str> {
        Some(if is_sensor(entity) { "sensor" } else { "command" })
    }

    fn schema(&self) -> Option<Schema> {
        Some(schema::schema())
    }

    fn inspection(&self, entity: EntityId) -> Option<Payload> {
        let mut bytes = Vec::new();
        TelemetryEvent::Inspect { entity }.encode_payload(&mut bytes);
        Some(Payload { version: VERSION, bytes })
    }

    fn inspected<'a>(&self, response: &'a [u8]) -> Option<Option<&'a [u8]>> {
        match TelemetryAnswer::parse(response)? {
            TelemetryAnswer::Inspected(inspected) => Some(inspected.state()),
            _ => None,
        }
    }
}

/// The event of this kind.
fn read_event(kind: &str, json: &Value) -> Result<Payload, NotationError> {
    let event = match kind {
        "configure" => {
            let members = Members::of(json, &["sensor", "window_ns", "silence_ns", "raise_at", "clear_at"])?;
            TelemetryEvent::Configure {
                sensor: members.read("sensor", sensor)?,
                window_ns: members.number("window_ns")?,
                silence_ns: members.read("silence_ns", silence_limit)?,
                raise_at: members.number("raise_at")?,
                clear_at: members.number("clear_at")?,
            }
        }
        "report" => {
            // A table's row has no list, so one reading may stand alone.
            let (lines, times): (Vec<Line>, Vec<[u8; 8]>) = match json.get("sensor").or(json.get("reading")) {
                Some(_) => [line(json)?].into_iter().unzip(),
                None => Members::of(json, &["lines"])?.read("lines", lines)?.into_iter().unzip(),
            };
            return Ok(SecondEvent {
                first: TelemetryEvent::Report { lines: &lines },
                name: "",
                times: &times,
            }
            .payload());
        }
        "issue" => {
            let members = Members::of(json, &["sensor", "command", "instruction", "time_to_live_ns"])?;
            TelemetryEvent::Issue {
                sensor: members.read("sensor", sensor)?,
                command: members.read("command", command)?,
                instruction: members.number("instruction")?,
                time_to_live_ns: members.number("time_to_live_ns")?,
            }
        }
        "deliver" => {
            TelemetryEvent::Deliver { command: Members::of(json, &["command"])?.read("command", command)? }
        }
        "acknowledge" => {
            let members = Members::of(json, &["sensor", "command", "result"])?;
            TelemetryEvent::Acknowledge {
                sensor: members.read("sensor", sensor)?,
                command: members.read("command", command)?,
                result: members.number("result")?,
            }
        }
        "collect" => {
            let members = Members::of(json, &["sensor", "command"])?;
            TelemetryEvent::Collect {
                sensor: members.read("sensor", sensor)?,
                command: members.read("command", command)?,
            }
        }
        "check_silence" => {
            TelemetryEvent::CheckSilence { sensor: Members::of(json, &["sensor"])?.read("sensor", sensor)? }
        }
        "inspect" => {
            TelemetryEvent::Inspect { entity: Members::of(json, &["entity"])?.read("entity", entity)? }
        }
        other => panic!("'{other}' is among the kinds that are accepted, and nothing reads it"),
    };
    let name: &str = match kind {
        "configure" => name::parse(text_from_json(&json["sensor"])?)?.1,
        "issue" => name::parse(text_from_json(&json["command"])?)?.1,
        _ => "",
    };
    Ok(SecondEvent { first: event, name, times: &[] }.payload())
}

fn lines(json: &Value) -> Result<Vec<(Line, [u8; 8])>, NotationError> {
    let found = json.as_array().map_or(0, Vec::len);
    let Some(elements) = json.as_array().filter(|_| (1..=LINES_MAX).contains(&found)) else {
        let found = if json.is_array() { format!("{found} lines") } else { "no list".into() };
        return Err(NotationError::new(format!("{found}; expected a list of 1 to {LINES_MAX} lines")));
    };
    let mut lines: Vec<(Line, [u8; 8])> = Vec::new();
    for (at, element) in elements.iter().enumerate() {
        let (line, time) = line(element).map_err(|error| error.within_element(at))?;
        if let Some(first) = lines.iter().position(|(other, _)| other.sensor() == line.sensor()) {
            let detail = format!(
                "{} is in line [{first}] already; expected lines of different sensors",
                name(line.sensor())
            );
            return Err(NotationError::new(detail).within("sensor").within_element(at));
        }
        lines.push((line, time));
    }
    Ok(lines)
}

/// A line with its own time, or 0. A reading that has a time needs no number: the time serves as that.
fn line(json: &Value) -> Result<(Line, [u8; 8]), NotationError> {
    let names: &[&str] = match (json.get("at"), json.get("sequence")) {
        (None, _) => &["sensor", "sequence", "reading"],
        (_, None) => &["sensor", "reading", "at"],
        _ => &["sensor", "sequence", "reading", "at"],
    };
    let members = Members::of(json, names)?;
    let at: u64 = if names.contains(&"at") { members.read("at", time)? } else { 0 };
    let sensor = members.read("sensor", sensor)?;
    let sequence: u64 = if names.contains(&"sequence") { members.number("sequence")? } else { at };
    Ok((Line::new(sensor, sequence, members.number("reading")?), at.to_le_bytes()))
}

fn time(json: &Value) -> Result<u64, NotationError> {
    let time = moment::from_lenient_text(text_from_json(json)?).filter(|ns| *ns > 0);
    time.ok_or_else(|| {
        NotationError::new(format!(
            "{json} is not a time such as 2026-03-02 08:00 (in UTC) or 2026-03-02T09:00:00+01:00"
        ))
    })
}

fn line_to_json(line: &Line, at: Option<StreamTime>) -> Value {
    let mut json = json!({"sensor": name(line.sensor()), "sequence": number_to_json(line.sequence()), "reading": line.reading()});
    if let Some(at) = at {
        json["at"] = moment::to_text(at.0).into();
    }
    json
}

fn entity(json: &Value) -> Result<EntityId, NotationError> {
    TelemetryDomain.entity_from_text(text_from_json(json)?)
}

fn sensor(json: &Value) -> Result<EntityId, NotationError> {
    let id = entity(json)?;
    if is_sensor(id) {
        return Ok(id);
    }
    Err(NotationError::new(format!("{} is not a sensor; expected {SENSOR_FORM}", name(id))))
}

fn command(json: &Value) -> Result<EntityId, NotationError> {
    let id = entity(json)?;
    if !is_sensor(id) {
        return Ok(id);
    }
    Err(NotationError::new(format!("{} is not a command; expected {COMMAND_FORM}", name(id))))
}

fn silence_limit(json: &Value) -> Result<u64, NotationError> {
    if json.is_null() { Ok(NO_SILENCE_LIMIT) } else { number_from_json(json) }
}

fn name(entity: EntityId) -> String {
    name::shown(entity, "")
}

/// What an event is called, in the order of the numbers of their kinds.
const KINDS: [&str; 8] =
    ["configure", "report", "issue", "deliver", "acknowledge", "collect", "check_silence", "inspect"];
