//! What each step does to a call's progress (I2 to I5). Logs depend on this, and on the times at its end.

use assize_wire::canary::{self, Canary};

use super::progress::{Phase, Record};
use super::step::{Ending, Step};
use crate::{Time, Uuid};

impl Record {
    pub(super) fn new(key: Uuid, now: Time) -> Record {
        Record {
            key,
            phase: Phase::Waiting,
            attempts: 0,
            since: Time(0),
            due: now,
            status: 0,
            in_doubt: false,
        }
    }

    /// None if the step does not fit the call as it is now.
    pub(super) fn after(self, step: Step, now: Time) -> Option<Record> {
        let is_due = matches!(self.phase, Phase::Waiting | Phase::Sending) && self.due <= now;
        match step {
            Step::Attempt { timeout_ms } if is_due => Some(self.after_attempt(timeout_ms, now)),
            Step::Postpone { millis } if is_due => {
                Some(Record { due: now.plus_millis(millis.into()), ..self })
            }
            Step::Report { key, attempt, status, ending } if key == self.key => {
                Record { status, ..self }.after_report(attempt, ending, now)
            }
            Step::Retry if self.phase == Phase::Parked => {
                Some(Record { phase: Phase::Waiting, since: Time(0), due: now, ..self })
            }
            Step::Answer if is_due || matches!(self.phase, Phase::Parked | Phase::Waiting) => {
                Some(self.answered(now))
            }
            Step::Amend { record } if self.phase == Phase::Sending && record.phase != Phase::Answered => {
                Some(record)
            }
            _ => None,
        }
    }

    fn after_attempt(mut self, timeout_ms: u32, now: Time) -> Record {
        self.in_doubt |= self.phase == Phase::Sending;
        if self.since == Time(0) {
            self.since = now;
        }
        if now.seconds_since(self.since) >= TRIED_FOR_SECONDS {
            return Record { phase: Phase::Parked, ..self };
        }
        // Only the last attempt is told from the others, so the count may wrap.
        self.attempts = self.attempts.wrapping_add(1);
        Record {
            phase: Phase::Sending,
            due: now.plus_millis(u64::from(timeout_ms) + self.pause_ms()),
            ..self
        }
    }

    fn after_report(self, attempt: u16, ending: Ending, now: Time) -> Option<Record> {
        let is_awaited = self.phase == Phase::Sending && attempt == self.attempts;
        let waiting = Record { phase: Phase::Waiting, due: now.plus_millis(self.pause_ms()), ..self };
        match ending {
            // Whichever attempt has heard this, the call has taken effect.
            Ending::Accepted if self.phase != Phase::Answered => Some(self.answered(now)),
            _ if !is_awaited => None,
            Ending::NotTaken => Some(waiting),
            Ending::Unknown => Some(Record { in_doubt: true, ..waiting }),
            Ending::Refused if !self.in_doubt || canary::armed(Canary::DoubtForgotten) => {
                Some(self.answered(now))
            }
            _ => Some(Record { phase: Phase::Parked, in_doubt: true, ..self }),
        }
    }

    fn answered(self, now: Time) -> Record {
        Record { phase: Phase::Answered, due: now, ..self }
    }

    /// It doubles with each attempt. The key adds up to a quarter, so that calls which fail together part.
    fn pause_ms(&self) -> u64 {
        let pause = (PAUSE_MS_FIRST << self.attempts.saturating_sub(1).min(16)).min(PAUSE_MS_MAX);
        pause + self.key.0 as u64 % (pause / 4)
    }
}

const PAUSE_MS_FIRST: u64 = 1000;
const PAUSE_MS_MAX: u64 = 240_000;

/// Receivers commonly forget a key after 24 hours.
const TRIED_FOR_SECONDS: u64 = 23 * 3600;
