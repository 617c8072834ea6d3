//! Version 2 of the logic: text names, a timer for silence, and readings with their own time (U6 to U8).

use assize_domain::{
    Cell, Domain, DomainId, ENTITY_STATE_BYTES_MAX, Entities, EntityId, Event, InvalidEvent, Notation,
    Payload, Response, States, StreamTime, Timers, Verdict,
};

use crate::evaluate::{FIRST, apply, report};
use crate::ids::is_sensor;
use crate::named_state::is_packable;
use crate::second_event::SecondEvent;
use crate::{
    CommandState, Effect, Line, NamedCommand, NamedSensor, Reason, SECOND_VERSION, SensorState, Settings,
    TELEMETRY, TelemetryAnswer, TelemetryDomain, TelemetryEvent, VERSION, Windows,
};

/// Version 2 of [`TelemetryDomain`]. A cluster switches to it with `[logic] telemetry = 2`.
#[derive(Clone, Copy, Debug, Default)]
pub struct SecondTelemetry;

impl Domain for SecondTelemetry {
    fn id(&self) -> DomainId {
        TELEMETRY
    }

    fn name(&self) -> &'static str {
        TelemetryDomain.name()
    }

    fn version(&self) -> u16 {
        SECOND_VERSION
    }

    fn reads(&self, version: u16) -> bool {
        matches!(version, VERSION | SECOND_VERSION)
    }

    /// A client of version 1 that sends `check_silence` finds that the timer was first.
    fn is_opt_in(&self) -> bool {
        true
    }

    fn state_bytes_max(&self) -> usize {
        ENTITY_STATE_BYTES_MAX
    }

    fn entities(&self, event: &Event<'_>, entities: &mut Entities) -> Result<(), InvalidEvent> {
        SecondEvent::parse(event.version(), event.payload())?.first.entities(entities);
        Ok(())
    }

    fn evaluate(
        &self,
        event: &Event<'_>,
        now: StreamTime,
        states: &mut States<'_>,
        out: &mut Response,
    ) -> Verdict {
        let event = SecondEvent::parse(event.version(), event.payload()).expect("its entities were read");
        let applied = match event.first {
            TelemetryEvent::Report { lines } => report(lines, out, |line, at| {
                change(states, at, |sensor| take(sensor, line, event.time(at), now))
            }),
            TelemetryEvent::Configure { window_ns, silence_ns, raise_at, clear_at, .. } => {
                let is_named = states.get(FIRST).is_some_and(|state| state.len() == ENTITY_STATE_BYTES_MAX);
                if (is_named || !event.name.is_empty())
                    && !(is_packable(window_ns) && is_packable(silence_ns))
                {
                    return Verdict::Rejected(ODD_LENGTH);
                }
                Settings::new(window_ns, silence_ns, raise_at, clear_at)
                    .map(|settings| configure(settings, event.name, now, states))
                    .map(|effect| TelemetryAnswer::Configured(effect).push(out))
            }
            TelemetryEvent::CheckSilence { .. } => change(states, FIRST, |sensor| {
                let heard = SensorState { heard_at: sensor.heard_at(), ..sensor.state }.found_silent(now)?;
                sensor.state.silent = true;
                TelemetryAnswer::Silent { silence_ns: heard.silence_ns(now) }.push(out);
                Ok(())
            }),
            TelemetryEvent::Inspect { .. } => apply(&event.first, now, states, out),
            _ => of_a_command(&event, now, states, out),
        };
        applied.map_or_else(|reason| Verdict::Rejected(reason.number()), |()| Verdict::Applied)
    }

    fn reason_name(&self, reason: u16) -> Option<&'static str> {
        if reason == ODD_LENGTH { Some("OddLength") } else { TelemetryDomain.reason_name(reason) }
    }

    fn reason(&self, reason: u16) -> Option<&'static str> {
        if reason == ODD_LENGTH { Some(ODD_LENGTH_WORDS) } else { TelemetryDomain.reason(reason) }
    }

    fn notation(&self) -> Option<&dyn Notation> {
        TelemetryDomain.notation()
    }

    fn timers(&self) -> Option<&dyn Timers> {
        Some(self)
    }
}

impl Timers for SecondTelemetry {
    fn due(&self, entity: EntityId, state: &[u8]) -> Option<StreamTime> {
        let sensor = NamedSensor::parse(state).filter(|sensor| is_sensor(entity) && !sensor.state.silent)?;
        sensor.heard_at().0.checked_add(sensor.state.settings.silence_ns?.get()).map(StreamTime)
    }

    fn watches(&self, tag: u8) -> bool {
        is_sensor(EntityId(u128::from(tag) << 120))
    }

    fn event(&self, sensor: EntityId, _: &[u8]) -> Option<Payload> {
        Some(SecondEvent { first: TelemetryEvent::CheckSilence { sensor }, name: "", times: &[] }.payload())
    }
}

fn sensor_at<'a>(states: &'a States<'_>, at: usize) -> Option<NamedSensor<'a>> {
    states.get(at).map(|state| NamedSensor::parse(state).expect("the state is a sensor's"))
}

/// Stores what `rule` makes of a sensor, unless it refuses.
pub(crate) fn change<T>(
    states: &mut States<'_>,
    at: usize,
    rule: impl FnOnce(&mut NamedSensor<'_>) -> Result<T, Reason>,
) -> Result<T, Reason> {
    let mut sensor = sensor_at(states, at).ok_or(Reason::UnknownSensor)?;
    let (result, state) = (rule(&mut sensor)?, sensor.encode());
    states.set(at, state.as_slice());
    Ok(result)
}

pub(crate) fn take(
    sensor: &mut NamedSensor<'_>,
    line: &Line,
    own: Option<StreamTime>,
    now: StreamTime,
) -> Result<Effect, Reason> {
    // A device's clock that is ahead must not close windows that are still to come.
    let (before, at) = (sensor.state, sensor.rounded(own.map_or(now, |own| own.min(now))));
    let from: SensorState = match before.latest {
        _ if at >= before.heard_at => before,
        None => SensorState { heard_at: at, windows: Windows::BEGIN, ..before },
        Some(_) => return Err(Reason::OutOfOrder),
    };
    sensor.state = from.reported(line.sequence(), line.reading(), at)?;
    sensor.received = own.map(|_| sensor.rounded(now));
    Ok(Effect::between(Some(&before), &sensor.state))
}

fn configure(settings: Settings, name: &str, now: StreamTime, states: &mut States<'_>) -> Effect {
    let before = sensor_at(states, FIRST);
    let mut sensor =
        before.unwrap_or(NamedSensor { name, state: SensorState::new(settings, now), received: None });
    let now: StreamTime = sensor.rounded(now);
    match (before, &mut sensor.received) {
        (None, _) => sensor.state.heard_at = now,
        (_, None) => sensor.state = sensor.state.configured(settings, now),
        // Its windows follow its readings' times, and more old readings may come.
        (_, Some(received)) => {
            (sensor.state, *received) = (sensor.state.configured(settings, sensor.state.heard_at), now)
        }
    }
    let (effect, state) =
        (Effect::between(before.map(|before| before.state).as_ref(), &sensor.state), sensor.encode());
    states.set(FIRST, state.as_slice());
    effect
}

/// Takes the names off, runs the rule of version 1, and puts them back. The command is the event's last entity.
fn of_a_command(
    event: &SecondEvent<'_>,
    now: StreamTime,
    states: &mut States<'_>,
    out: &mut Response,
) -> Result<(), Reason> {
    let (last, mut cells) = (states.len() - 1, [Cell::absent(), Cell::absent()]);
    let sensor = (last > FIRST).then(|| sensor_at(states, FIRST)).flatten();
    let command = states.get(last).map(|state| NamedCommand::parse(state).expect("the state is a command's"));
    sensor.inspect(|sensor| cells[FIRST].load(Some(&sensor.state.encode())));
    command.inspect(|command| cells[last].load(Some(&command.state.encode())));
    apply(&event.first, now, &mut States::new(&mut cells[..=last]), out)?;
    let (name, sensor_name) =
        command.map_or((event.name, sensor.map_or("", |it| it.name)), |it| (it.name, it.sensor_name));
    let command = cells[last]
        .get()
        .and_then(CommandState::parse)
        .map(|state| NamedCommand { name, sensor_name, state }.encode());
    let changed = cells[FIRST].get().filter(|_| cells[FIRST].is_changed()).and_then(SensorState::parse);
    if let Some(state) = sensor.zip(changed).map(|(sensor, state)| NamedSensor { state, ..sensor }.encode()) {
        states.set(FIRST, state.as_slice());
    }
    match command {
        Some(state) => states.set(last, state.as_slice()),
        None => states.remove(last),
    }
    Ok(())
}

const ODD_LENGTH: u16 = 19;
const ODD_LENGTH_WORDS: &str =
    "a sensor with a text name needs a window and a silence limit of whole milliseconds, below 49 days";
