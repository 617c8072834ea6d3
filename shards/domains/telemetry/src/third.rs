//! Version 3 of the logic: no wrong time silences a sensor (U30, U31).
//!
//! A sensor has two marks that hold back old readings: the number of its latest reading, and that reading's time. A
//! reading without a number has its time as its number. Version 2 lets a wrong clock move that number without limit.

use assize_domain::{
    Domain, DomainId, Entities, Event, InvalidEvent, Notation, Response, States, StreamTime, Timers, Verdict,
};

use crate::effect::EffectBytes;
use crate::reason::{TIME_TO_COME, TIME_TO_COME_WORDS};
use crate::second::{self, change};
use crate::second_event::SecondEvent;
use crate::{
    Effect, LINES_MAX, Latest, Line, Lines, NamedSensor, Reason, SecondTelemetry, TELEMETRY, TelemetryAnswer,
    TelemetryEvent,
};

/// Version 3 of [`crate::TelemetryDomain`]. A cluster switches to it with `[logic] telemetry = 3`.
///
/// Its events and states have the bytes of version 2.
#[derive(Clone, Copy, Debug, Default)]
pub struct ThirdTelemetry;

impl Domain for ThirdTelemetry {
    fn id(&self) -> DomainId {
        TELEMETRY
    }

    fn name(&self) -> &'static str {
        SecondTelemetry.name()
    }

    fn version(&self) -> u16 {
        THIRD_VERSION
    }

    fn reads(&self, version: u16) -> bool {
        SecondTelemetry.reads(version)
    }

    /// It includes version 2, and refuses readings which that one takes.
    fn is_opt_in(&self) -> bool {
        true
    }

    fn state_bytes_max(&self) -> usize {
        SecondTelemetry.state_bytes_max()
    }

    fn entities(&self, event: &Event<'_>, entities: &mut Entities) -> Result<(), InvalidEvent> {
        SecondTelemetry.entities(event, entities)
    }

    fn evaluate(
        &self,
        event: &Event<'_>,
        now: StreamTime,
        states: &mut States<'_>,
        out: &mut Response,
    ) -> Verdict {
        let parsed = SecondEvent::parse(event.version(), event.payload()).expect("its entities were read");
        match parsed.first {
            TelemetryEvent::Report { lines } => report(&parsed, lines, now, states, out),
            _ => SecondTelemetry.evaluate(event, now, states, out),
        }
    }

    fn reason_name(&self, reason: u16) -> Option<&'static str> {
        if reason == TIME_TO_COME { Some("TimeToCome") } else { SecondTelemetry.reason_name(reason) }
    }

    fn reason(&self, reason: u16) -> Option<&'static str> {
        if reason == TIME_TO_COME { Some(TIME_TO_COME_WORDS) } else { SecondTelemetry.reason(reason) }
    }

    fn notation(&self) -> Option<&dyn Notation> {
        SecondTelemetry.notation()
    }

    fn timers(&self) -> Option<&dyn Timers> {
        SecondTelemetry.timers()
    }
}

/// Takes or refuses each line by itself.
fn report(
    event: &SecondEvent<'_>,
    lines: &[Line],
    now: StreamTime,
    states: &mut States<'_>,
    out: &mut Response,
) -> Verdict {
    let mut outcomes = [EffectBytes::TIME_TO_COME; LINES_MAX];
    let outcomes = &mut outcomes[..lines.len()];
    for (at, line) in lines.iter().enumerate() {
        let own = event.time(at);
        // U30. To count it as now would close the windows before now, and the rest of a table belongs into those.
        if own.is_none_or(|own| !is_far_behind(now.0, own.0)) {
            outcomes[at] = EffectBytes::new(change(states, at, |sensor| take(sensor, line, own, now)));
        }
    }
    TelemetryAnswer::Reported(Lines::of(outcomes)).push(out);
    match outcomes[0].refusal() {
        Some(reason) if outcomes.iter().all(|line| line.refusal().is_some()) => Verdict::Rejected(reason),
        _ => Verdict::Applied,
    }
}

/// The rule of version 2, without the marks that say nothing about this reading (U31).
fn take(
    sensor: &mut NamedSensor<'_>,
    line: &Line,
    own: Option<StreamTime>,
    now: StreamTime,
) -> Result<Effect, Reason> {
    let Some(latest) = sensor.state.latest else { return second::take(sensor, line, own, now) };
    let heard_at = sensor.state.heard_at;
    let is_mark_a_time = sensor.received.is_some() && !is_far_behind(latest.sequence, heard_at.0);
    let has_number = own != Some(StreamTime(line.sequence()));

    // Numbers that are all above the present time are no times, and keep their order.
    let is_mark_to_come = latest.sequence > now.0 && !is_far_behind(now.0, line.sequence());
    let counts_otherwise = is_mark_a_time && has_number && is_far_behind(line.sequence(), heard_at.0);
    let is_repeat = line.sequence() == latest.sequence;
    // The latest reading was ahead and counted as of its arrival. A true clock may have read before that arrival.
    let was_moved = sensor.received == Some(heard_at)
        || is_mark_a_time && sensor.rounded(StreamTime(latest.sequence)) != heard_at;

    if (is_mark_to_come || counts_otherwise) && !is_repeat {
        sensor.state.latest = Some(Latest { sequence: 0, ..latest });
    }
    let own =
        own.map(|own| if was_moved && !is_far_behind(own.0, heard_at.0) { own.max(heard_at) } else { own });
    second::take(sensor, line, own, now)
}

/// Whether one time lies further behind another than a clock's drift explains.
fn is_far_behind(one_ns: u64, other_ns: u64) -> bool {
    other_ns.saturating_sub(one_ns) > DRIFT_NS_MAX
}

/// The version of this logic. It has no layout of its own.
pub const THIRD_VERSION: u16 = 3;

/// Five minutes: more than a device's clock drifts, and less than any two time zones differ.
const DRIFT_NS_MAX: u64 = 300 * 1_000_000_000;
