//! Version 3: wrong clocks. Each case also says what version 2 makes of it, because its logs must replay so.

use assize_domain::notation::moment;
use assize_domain::{Cell, Domain, Event, Response, States, StreamTime, Verdict};
use assize_telemetry::{NamedSensor, Reason, SecondTelemetry, TELEMETRY, TelemetryAnswer, ThirdTelemetry};
use serde_json::{Value, json};

use crate::books::event_bytes;

const SECOND: u64 = 1_000_000_000;
const HOUR: u64 = 3600 * SECOND;
/// In 2026, and on no whole millisecond.
const NOW: u64 = 1_790_000_000 * SECOND + 700_000_123;
const IN_2099: u64 = 4_070_908_800 * SECOND;

const TAKEN: Verdict = Verdict::Applied;
const OUT_OF_ORDER: Verdict = Verdict::Rejected(2);
const TIME_TO_COME: Verdict = Verdict::Rejected(20);

/// One sensor, whose alarm is raised at 90.
struct Device {
    logic: &'static dyn Domain,
    name: &'static str,
    cells: [Cell; 2],
    now: u64,
    response: Response,
}

impl Device {
    /// One that numbers name, and one with a text name, which keeps milliseconds.
    fn both(logic: &'static dyn Domain) -> [Device; 2] {
        ["sensor:7:1", "sensor:c:t"].map(|name| {
            let cells = [Cell::absent(), Cell::absent()];
            let mut device = Device { logic, name, cells, now: NOW, response: Response::new() };
            device.configure();
            device
        })
    }

    fn configure(&mut self) {
        let settings = json!({"sensor": self.name, "window_ns": HOUR, "silence_ns": null, "raise_at": 90, "clear_at": 80});
        assert_eq!(self.run(&json!({"configure": settings}), 1), TAKEN);
    }

    /// Each event comes 10 ms after the one before.
    fn run(&mut self, event: &Value, entities: usize) -> Verdict {
        let payload = self.logic.notation().unwrap().event_from_json(event).unwrap();
        let bytes = event_bytes(TELEMETRY, payload.version, &payload.bytes);
        let (event, _) = Event::parse(&bytes).unwrap();
        self.now += SECOND / 100;
        self.response.clear();
        let mut states = States::new(&mut self.cells[..entities]);
        self.logic.evaluate(&event, StreamTime(self.now), &mut states, &mut self.response)
    }

    /// A reading that is refused must change nothing.
    fn report(&mut self, mut line: Value) -> Verdict {
        line["sensor"] = self.name.into();
        let before = self.bytes();
        let verdict = self.run(&json!({"report": line}), 1);
        assert_eq!(self.bytes() != before, verdict == TAKEN, "{line}");
        verdict
    }

    fn at(&mut self, time: u64, reading: i32) -> Verdict {
        self.report(json!({"at": moment::to_text(time), "reading": reading}))
    }

    fn numbered(&mut self, sequence: u64, time: Option<u64>) -> Verdict {
        let mut line = json!({"sequence": sequence.to_string(), "reading": 1});
        if let Some(time) = time {
            line["at"] = moment::to_text(time).into();
        }
        self.report(line)
    }

    fn bytes(&self) -> Vec<u8> {
        self.cells[0].get().unwrap().to_vec()
    }

    fn sensor(&self) -> NamedSensor<'_> {
        NamedSensor::parse(self.cells[0].get().unwrap()).unwrap()
    }
}

/// A case gives these verdicts under version 2, and those under version 3.
#[track_caller]
fn compare<const N: usize>(
    second: [Verdict; N],
    third: [Verdict; N],
    case: impl Fn(&mut Device) -> [Verdict; N],
) {
    for mut device in Device::both(&SecondTelemetry) {
        assert_eq!(case(&mut device), second, "version 2, {}", device.name);
    }
    for mut device in Device::both(&ThirdTelemetry) {
        assert_eq!(case(&mut device), third, "version 3, {}", device.name);
    }
}

#[test]
fn u30_a_time_far_ahead_is_refused_and_the_rest_of_the_table_is_taken() {
    for wrong in [IN_2099, NOW + HOUR, NOW + 301 * SECOND, u64::MAX] {
        compare([TAKEN, TAKEN, OUT_OF_ORDER, OUT_OF_ORDER], [TAKEN, TIME_TO_COME, TAKEN, TAKEN], |it| {
            [it.at(NOW - 9 * HOUR, 4), it.at(wrong, 4), it.at(NOW - 8 * HOUR, 4), it.at(it.now, 95)]
        });
        compare([TAKEN, OUT_OF_ORDER], [TIME_TO_COME, TAKEN], |it| {
            [it.numbered(1, Some(wrong)), it.numbered(2, Some(NOW - HOUR))]
        });
    }
}

#[test]
fn u30_a_line_with_a_wrong_time_holds_back_no_other_line() {
    let [mut device, _] = Device::both(&ThirdTelemetry);
    let state = device.bytes();
    device.cells[1].load(Some(&state));
    let lines = json!([
        {"sensor": "sensor:7:1", "at": "2099-01-01 00:00", "reading": 95},
        {"sensor": "sensor:7:2", "at": "2026-01-01 00:00", "reading": 95},
    ]);
    assert_eq!(device.run(&json!({"report": {"lines": lines}}), 2), TAKEN);
    let notation = ThirdTelemetry.notation().unwrap();
    let shown = notation.response_to_json(TAKEN, None, device.response.as_slice()).unwrap();
    assert_eq!(shown["lines"][0], json!({"refused": 20, "reason": ThirdTelemetry.reason(20)}));
    assert_eq!(shown["lines"][1]["alarm_raised"], true);
    let Some(TelemetryAnswer::Reported(lines)) = TelemetryAnswer::parse(device.response.as_slice()) else {
        panic!("a report answers for its lines");
    };
    assert_eq!(lines.iter().map(Result::err).collect::<Vec<_>>(), [Some(Reason::OutOfOrder), None]);

    assert_eq!(device.at(IN_2099, 1), TIME_TO_COME);
    assert!(notation.response_to_json(TIME_TO_COME, None, device.response.as_slice()).is_some());
    assert!(notation.response_to_json(OUT_OF_ORDER, None, device.response.as_slice()).is_none());
}

#[test]
fn u31_a_clock_that_is_set_back_loses_no_reading() {
    let ahead = NOW + 200 * SECOND;
    // A clock without fractions reads a time before the arrival of the wrong one.
    let whole = NOW / SECOND * SECOND;
    for next in [whole, NOW + SECOND / 40, NOW + 5 * SECOND] {
        compare(
            [TAKEN, OUT_OF_ORDER, OUT_OF_ORDER, OUT_OF_ORDER],
            [TAKEN, OUT_OF_ORDER, TAKEN, OUT_OF_ORDER],
            |it| [it.at(ahead, 4), it.at(ahead, 4), it.at(next, 95), it.at(next, 95)],
        );
    }
    compare([TAKEN, OUT_OF_ORDER], [TAKEN, TAKEN], |it| {
        [it.numbered(1, Some(ahead)), it.numbered(2, Some(whole))]
    });
}

#[test]
fn u31_version_3_frees_a_sensor_that_version_2_has_silenced() {
    let readings: [fn(&mut Device) -> Verdict; 4] = [
        |it| it.at(it.now, 95),
        |it| it.at(it.now + 20 * SECOND, 95),
        |it| it.report(json!({"sequence": 1, "reading": 95})),
        |it| it.report(json!({"sequence": 1, "at": moment::to_text(it.now), "reading": 95})),
    ];
    for reading in readings {
        for mut device in Device::both(&SecondTelemetry) {
            assert_eq!(device.at(IN_2099, 4), TAKEN);
            device.configure();
            assert_eq!(reading(&mut device), OUT_OF_ORDER);
            device.logic = &ThirdTelemetry;
            assert_eq!(device.at(NOW - HOUR, 95), OUT_OF_ORDER, "its window is closed");
            assert_eq!(reading(&mut device), TAKEN);
            assert!(device.sensor().state.alarm.raised);
            assert_eq!(device.sensor().state.windows.current.count, 2);
        }
    }
}

#[test]
fn u31_a_time_holds_back_no_number_and_a_number_to_come_no_reading() {
    compare([TAKEN, OUT_OF_ORDER, OUT_OF_ORDER], [TAKEN, TAKEN, OUT_OF_ORDER], |it| {
        [it.at(NOW - HOUR, 4), it.numbered(5, None), it.numbered(4, None)]
    });
    compare([TAKEN, OUT_OF_ORDER], [TAKEN, TAKEN], |it| {
        [it.numbered(IN_2099, None), it.numbered(it.now, None)]
    });
    compare([TAKEN, OUT_OF_ORDER], [TAKEN, TAKEN], |it| {
        [it.numbered(u64::MAX, None), it.at(it.now + 1_000_000, 4)]
    });
    // The way out of any wrong number.
    compare([TAKEN, TAKEN, OUT_OF_ORDER], [TAKEN; 3], |it| {
        [it.numbered(IN_2099 / SECOND, None), it.at(it.now + 1_000_000, 4), it.numbered(1, None)]
    });
}

#[test]
fn old_readings_and_repeats_stay_refused() {
    let verdicts = [TAKEN, OUT_OF_ORDER, OUT_OF_ORDER, TAKEN];
    let old = NOW - HOUR;
    compare(verdicts, verdicts, |it| [old, old, old - 1, old + SECOND].map(|time| it.at(time, 4)));
    for first in [7, IN_2099] {
        compare(verdicts, verdicts, |it| {
            [first, first, first - 1, first + 1].map(|number| it.numbered(number, None))
        });
    }
    compare(verdicts, verdicts, |it| {
        [
            it.numbered(7, Some(old)),
            it.numbered(6, Some(old + SECOND)),
            it.numbered(8, Some(old - SECOND)),
            it.numbered(8, Some(old)),
        ]
    });
}
