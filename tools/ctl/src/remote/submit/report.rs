//! What `submit` tells: a line for each event, its progress on a terminal, and a last line that counts the outcomes.

use std::collections::VecDeque;
use std::fmt::{self, Write as _};
use std::io::{self, IsTerminal, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use assize_api::EventAnswer;
use assize_domain::DomainRegistry;
use assize_tools::aside;
use assize_tools::events::{BadLines, GivenEvent};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::again::Comparison;
use super::pieces::Piece;
use crate::difference::{Difference, Kind};
use crate::exit::Ended;
use crate::print::{Printer, utc};

/// What the file says of an event.
#[derive(Default)]
pub(super) struct Asked<'a> {
    pub(super) line: u64,
    /// Those of the rows that it was gathered from.
    pub(super) lines: &'a [u64],
    pub(super) key: &'a str,
    /// Each with a NUL after it.
    pub(super) entities: &'a str,
    pub(super) expect: Option<&'a str>,
    pub(super) reason: Option<u16>,
    /// The event itself, if it has an origin.
    pub(super) again: Option<&'a GivenEvent>,
}

impl<'a> Asked<'a> {
    /// That of the row that failed, or else its first.
    pub(super) fn line_of(&self, answer: &Answer<'_>) -> u64 {
        answer.failed.and_then(|failed| self.lines.get(failed)).copied().unwrap_or(self.line)
    }

    pub(super) fn entities(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        self.entities.split_terminator('\0')
    }
}

/// What became of an event.
pub(super) struct Answer<'a> {
    /// None if it is only accepted.
    pub(super) status: Option<&'a str>,
    pub(super) duplicate: bool,
    pub(super) slot: Option<u64>,
    /// Of a transaction: the event that ended it.
    pub(super) failed: Option<usize>,
    pub(super) reason: Option<u64>,
    pub(super) reason_text: Option<&'a str>,
    pub(super) response: &'a Value,
    pub(super) deadline_ns: Option<u64>,
    /// Only of an event with an origin: the bytes of its response, or those of each event of its transaction.
    pub(super) responses: Vec<Vec<u8>>,
}

impl<'a> Answer<'a> {
    /// An `AcceptedAnswer` reads as one without a status.
    fn of(answer: &'a EventAnswer<'_>) -> Answer<'a> {
        Answer {
            status: Some(&*answer.status).filter(|status| !status.is_empty()),
            duplicate: answer.duplicate,
            slot: answer.slot,
            failed: answer.failed,
            reason: answer.reason.map(u64::from),
            reason_text: answer.reason_text.as_deref(),
            response: &answer.response,
            deadline_ns: Some(answer.deadline_ns),
            responses: Vec::new(),
        }
    }

    /// Telemetry applies a report of which it takes any line.
    fn refused_readings(&self) -> usize {
        let lines = self.response.get("lines").and_then(Value::as_array).into_iter().flatten();
        lines.filter(|line| line["refused"].is_u64() && line["reason"].is_string()).count()
    }

    /// An accepted event has no status yet. One that says nothing is to be applied.
    fn is_as_expected(&self, asked: &Asked<'_>) -> bool {
        match (self.status, asked.expect) {
            (None, _) => true,
            (Some(status), None) => status == "applied" && self.refused_readings() == 0,
            (_, Some("duplicate")) => self.duplicate,
            (status, expected) => {
                status == expected && asked.reason.is_none_or(|reason| self.reason == Some(reason.into()))
            }
        }
    }

    fn write(&self, asked: &Asked<'_>, out: &mut String) -> fmt::Result {
        for name in [asked.key].into_iter().chain(asked.entities()) {
            out.push_str(name);
            out.push_str("  ");
        }
        let Some(status) = self.status else {
            let until = self.deadline_ns.map_or_else(|| "?".to_owned(), |ns| utc(ns / 1_000_000));
            return write!(out, "accepted; its outcome comes under the same key until {until}");
        };
        out.push_str(status);
        if self.duplicate {
            out.push_str(" before");
        }
        if let Some(slot) = self.slot {
            push_number(out, " in slot ", slot);
        }
        match self.failed {
            Some(_) if !asked.lines.is_empty() => push_number(out, " at line ", asked.line_of(self)),
            Some(failed) => write!(out, " at all[{failed}]")?,
            None => {}
        }
        if let Some(reason) = self.reason {
            out.extend([": ", self.reason_text.unwrap_or("-")]);
            push_number(out, " (reason ", reason);
            out.push(')');
        }
        if !self.response.is_null() {
            out.extend(["  ", &serde_json::to_string(self.response).map_err(|_| fmt::Error)?]);
        }
        match (asked.expect.filter(|_| !self.is_as_expected(asked)), asked.reason) {
            (None, _) => Ok(()),
            (Some(expect), None) => write!(out, "  expected was {expect}"),
            (Some(expect), Some(reason)) => write!(out, "  expected was {expect} (reason {reason})"),
        }
    }
}

fn read(json: &Value) -> Result<EventAnswer<'_>, Ended> {
    EventAnswer::deserialize(json).map_err(|error| Ended::Io("reading an answer".to_owned(), error.into()))
}

fn responses_in(answer: &EventAnswer<'_>) -> Result<Vec<Vec<u8>>, Ended> {
    let decoded: Result<Vec<Vec<u8>>, _> = match &answer.responses_bytes {
        Some(each) => each.iter().map(|response| STANDARD.decode(response)).collect(),
        None => STANDARD.decode(&*answer.response_bytes).map(|response| vec![response]),
    };
    decoded.map_err(|error| Ended::Io("reading an answer".to_owned(), io::Error::other(error.to_string())))
}

/// An answer for programs, and how it differs from the first outcome.
#[derive(Serialize)]
struct Differing<D> {
    #[serde(flatten)]
    answer: D,
    differs: Difference,
}

fn push_number(out: &mut String, before: &str, number: u64) {
    out.extend([before, itoa::Buffer::new().format(number)]);
}

/// What came of an event that this command has sent, and sends again.
#[derive(Clone, Copy)]
pub(super) enum FirstTry {
    Recorded,
    NoEffect,
    Unanswered,
}

/// Takes the answers in the file's order.
pub(super) struct Report<'a, 'p> {
    printer: &'a mut Printer<'p>,
    progress: Progress,
    /// The keys do not say the line, so an answer that somebody has to look at does.
    names_lines: bool,
    began: Instant,
    status_line: StatusLine,
    /// How many ended how.
    outcomes: Vec<(String, u64)>,
    duplicates: u64,
    /// Those of them that may be duplicates only of this command's own try.
    resent: u64,
    /// The name of its run, if this command has drawn it. Nobody has sent those keys before.
    pub(super) new_run: Option<String>,
    refused_readings: usize,
    /// Bad rows that are not sent.
    pub(super) left_out: usize,
    /// What else the last line says of a table's rows.
    pub(super) remarks: Vec<String>,
    /// With `--rejects`: those, and the rows that had no effect.
    pub(super) rejects: Option<BadLines>,
    /// No row may follow a rejected one, unless that exists (U39).
    pub(super) stops_at_rejection: bool,
    stopped_at: Option<u64>,
    /// For each of the next events: what came of it by the wire protocol.
    first_tries: VecDeque<FirstTry>,
    /// The first line that did not end as it should.
    unexpected_from: Option<u64>,
    /// Those that were rejected, by their reasons. One bad row must not hide among the repeats of an import.
    rejections: Vec<Rejections>,
    comparison: Comparison,
    text: String,
}

impl<'a, 'p> Report<'a, 'p> {
    /// Of a file that gets `count` answers for so many `rows`.
    pub(super) fn new(
        printer: &'a mut Printer<'p>,
        (count, rows): (u64, u64),
        names_lines: bool,
        domains: &Arc<DomainRegistry>,
    ) -> Report<'a, 'p> {
        Report {
            names_lines,
            printer,
            progress: Progress {
                answered: Arc::default(),
                count,
                what: if rows > count { "transactions" } else { "events" },
            },
            began: Instant::now(),
            status_line: StatusLine::new(),
            outcomes: Vec::new(),
            duplicates: 0,
            resent: 0,
            new_run: None,
            refused_readings: 0,
            left_out: 0,
            remarks: Vec::new(),
            rejects: None,
            stops_at_rejection: false,
            stopped_at: None,
            first_tries: VecDeque::new(),
            unexpected_from: None,
            rejections: Vec::new(),
            comparison: Comparison::new(Arc::clone(domains)),
            text: String::new(),
        }
    }

    /// The next answer. Programs get `document`.
    pub(super) fn tell<D: Serialize>(
        &mut self,
        asked: &Asked<'_>,
        answer: &Answer<'_>,
        document: impl FnOnce() -> D,
    ) -> Result<(), Ended> {
        self.status_line.clear();
        let status = answer.status.unwrap_or("accepted");
        match self.outcomes.iter_mut().find(|(known, _)| known == status) {
            Some((_, count)) => *count += 1,
            None => self.outcomes.push((status.to_owned(), 1)),
        }
        self.duplicates += u64::from(answer.duplicate);
        let difference: Option<Difference> =
            asked.again.and_then(|event| self.comparison.compare(event, asked.key, answer));
        // A line may expect another status than its first one.
        let is_applied_otherwise: bool = status == "applied"
            && difference.as_ref().is_some_and(|difference| difference.kind == Kind::Outcome);
        let is_unexpected = !answer.is_as_expected(asked) || is_applied_otherwise;
        if is_unexpected {
            self.unexpected_from.get_or_insert(asked.line_of(answer));
            self.refused_readings += answer.refused_readings();
            if status == "rejected" {
                self.count_rejection(answer, asked.line_of(answer));
            }
            if let Some(rejects) = self.rejects.as_mut().filter(|_| status != "applied") {
                let why: String =
                    [status].into_iter().chain(answer.reason_text).collect::<Vec<&str>>().join(": ");
                // After a conflict the key's first event may have taken effect, so the row keeps that key.
                let is_used_up = matches!(status, "rejected" | "fault");
                rejects.add_sent(asked.line_of(answer), &why, asked.key, is_used_up);
                for line in asked.lines {
                    rejects.add_sent(*line, "another row of its transaction failed", asked.key, is_used_up);
                }
            }
        }
        if self.printer.is_json() {
            return match difference {
                Some(differs) => self.printer.answer(&Differing { answer: document(), differs }, String::new),
                None => self.printer.answer(&document(), String::new),
            };
        }
        self.text.clear();
        // Writing to a string cannot fail.
        let _ = answer.write(asked, &mut self.text);
        self.text.extend(difference.as_ref().map(Difference::remark));
        let names_line: bool = difference.is_some() || is_unexpected && self.names_lines;
        if names_line && (answer.failed.is_none() || asked.lines.is_empty()) {
            push_number(&mut self.text, "  line ", asked.line);
        }
        self.printer.line(&self.text)
    }

    fn count_rejection(&mut self, answer: &Answer<'_>, line: u64) {
        match self.rejections.iter_mut().find(|known| known.reason == answer.reason) {
            Some(known) => known.count += 1,
            None => {
                let words = answer.reason_text.unwrap_or("-").to_owned();
                self.rejections.push(Rejections { reason: answer.reason, words, count: 1, first_line: line });
            }
        }
    }

    /// HTTP will send the next events again.
    pub(super) fn note_first_tries(&mut self, tries: impl Iterator<Item = FirstTry>) {
        self.first_tries = tries.collect();
    }

    /// An event that this command has sent twice is no duplicate for whoever reads the report (U23).
    fn discount_own_try(&mut self, piece: &Piece, key: &str, answer: &mut Value) {
        let first_try = self.first_tries.pop_front().or(piece.is_resent.then_some(FirstTry::Unanswered));
        let is_new_key = self.new_run.as_ref().is_some_and(|run| key.starts_with(run));
        match first_try.filter(|_| answer["duplicate"] == true) {
            Some(FirstTry::Unanswered) if !is_new_key => self.resent += 1,
            Some(FirstTry::Unanswered | FirstTry::Recorded) => answer["duplicate"] = false.into(),
            Some(FirstTry::NoEffect) | None => {}
        }
    }

    /// The answers of one HTTP request. After an event that may still take effect, nothing more may be sent: the next
    /// piece would overtake it.
    pub(super) fn tell_piece(
        &mut self,
        piece: &Piece,
        answers: Vec<Value>,
        only_accepted: bool,
    ) -> Result<(), Ended> {
        let mut undecided = None;
        for (sent, mut json) in piece.events.iter().zip(answers) {
            self.discount_own_try(piece, sent.asked().key, &mut json);
            let whole: EventAnswer<'_> = read(&json)?;
            let (asked, answer) = (sent.asked(), Answer::of(&whole));
            let why = match answer.status {
                _ if answer.is_as_expected(&asked) => None,
                Some("full") => Some("the cluster's table of keys is full"),
                Some("unknown") => Some("the event was not decided"),
                Some("expired") if !sent.has_deadline => Some("the event was not decided in time"),
                _ => None,
            };
            if self.stops_at_rejection
                && !answer.is_as_expected(&asked)
                && whole.reason_name.as_deref() != Some("exists")
            {
                self.stopped_at = Some(asked.line_of(&answer)).filter(|_| why.is_none());
            }
            if let (None, Some(why)) = (&undecided, why) {
                self.flush()?;
                undecided = Some((self.answered(), format!("stopped at line {}: {why}", asked.line)));
            }
            if let (true, None, Some(members)) = (only_accepted, why, json.as_object_mut()) {
                members.retain(|member, _| ["key", "deadline", "deadline_ns"].contains(&member.as_str()));
            }
            let told: EventAnswer<'_> = read(&json)?;
            let responses: Vec<Vec<u8>> =
                if asked.again.is_some() { responses_in(&told)? } else { Vec::new() };
            self.tell(&asked, &Answer { responses, ..Answer::of(&told) }, || {
                let mut document = json.clone();
                document["line"] = asked.line_of(&Answer::of(&told)).into();
                document["key_text"] = asked.key.into();
                document["entities"] = asked.entities().collect();
                document
            })?;
        }
        self.flush()?;
        match undecided {
            Some((answered, why)) if self.progress.count > 1 => {
                self.progress.answered.store(answered, Ordering::Relaxed);
                Err(Ended::No(why))
            }
            _ => Ok(()),
        }
    }

    /// Whatever becomes of the next events, those so far are known to be answered.
    pub(super) fn flush(&mut self) -> Result<(), Ended> {
        self.printer.finish()?;
        let (answered, count) = (self.told(), self.progress.count);
        self.progress.answered.store(answered, Ordering::Relaxed);
        if answered < count {
            let rate = answered as f64 / self.began.elapsed().as_secs_f64();
            let percent = 100 * answered / count;
            self.status_line.show(format_args!(
                "{answered} of {count} {} answered ({percent} %), {rate:.0} a second",
                self.progress.what
            ));
        }
        Ok(())
    }

    fn told(&self) -> u64 {
        self.outcomes.iter().map(|(_, count)| count).sum()
    }

    pub(super) fn answered(&self) -> u64 {
        self.progress.answered.load(Ordering::Relaxed)
    }

    pub(super) fn progress(&self) -> Progress {
        self.progress.clone()
    }

    pub(super) fn is_as_expected(&self) -> bool {
        self.unexpected_from.is_none() && self.left_out == 0
    }

    pub(super) fn has_stopped(&self) -> bool {
        self.stopped_at.is_some()
    }

    pub(super) fn has_applied(&self) -> bool {
        self.outcomes.iter().any(|(status, _)| matches!(status.as_str(), "applied" | "accepted"))
    }

    /// Counts the outcomes on standard error, so that standard output keeps one line for each event.
    pub(super) fn sum_up(&mut self) {
        self.status_line.clear();
        if self.rejections.len() > 1 {
            for Rejections { words, count, first_line, .. } in &self.rejections {
                aside::say(format_args!(
                    "assizectl: {count} rejected, the first on line {first_line}: {words}"
                ));
            }
        }
        if (self.progress.count > 1 || self.left_out + self.refused_readings + self.remarks.len() > 0)
            && !self.outcomes.is_empty()
        {
            aside::say(format_args!("assizectl: {}", self.summary()));
        }
        if let Some(line) = self.stopped_at.filter(|_| self.told() < self.progress.count) {
            aside::say(format_args!(
                "assizectl: stopped at line {line}, because that row could not get its date behind later ones. Fix the \
                 cause, and repeat the command with --retry-rejected. If it is declined for good, book it under \
                 another id first, and then pass over its row with --skip COLUMN=TEXT. --keep-going passes over all"
            ));
        }
        for sentence in self.comparison.sentences() {
            aside::say(format_args!("assizectl: {sentence}"));
        }
    }

    fn summary(&mut self) -> String {
        self.outcomes.sort_unstable();
        let outcomes: Vec<String> =
            self.outcomes.iter().map(|(status, count)| format!("{count} {status}")).collect();
        let mut summary = format!("{} {}: {}", self.progress.count, self.progress.what, outcomes.join(", "));
        let open = self.progress.count - self.told();
        if open > 0 {
            summary.push_str(&format!(
                ", {open} {}",
                if self.has_stopped() { "not sent" } else { "without an answer" }
            ));
        }
        for (count, what) in [
            (self.duplicates.saturating_sub(self.resent), "had been sent before, and had no new effect"),
            (self.resent, "were sent again after a lost answer, and none took effect twice"),
        ] {
            summary.extend((count > 0).then(|| format!("; {count} of them {what}")));
        }
        for (count, what) in
            [(self.refused_readings, "readings refused"), (self.left_out, "bad rows left out")]
        {
            summary.extend((count > 0).then(|| format!("; {what}: {count}")));
        }
        summary.extend(self.remarks.iter().map(|remark| format!("; {remark}")));
        if let Some(line) = self.unexpected_from {
            summary.push_str(&format!("; the first to look at is line {line}"));
        }
        summary
    }
}

/// The events that were rejected for one reason.
struct Rejections {
    reason: Option<u64>,
    words: String,
    count: u64,
    first_line: u64,
}

/// How far the answers have come, for any thread.
#[derive(Clone)]
pub(super) struct Progress {
    answered: Arc<AtomicU64>,
    count: u64,
    what: &'static str,
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.answered.load(Ordering::Relaxed) {
            0 => f.write_str("No answer was printed, and some events may have taken effect"),
            answered => write!(
                f,
                "The first {answered} of {} {} were answered, and later ones may have taken effect",
                self.count, self.what
            ),
        }
    }
}

/// One line on standard error that the next one replaces, if that is a terminal.
pub(super) struct StatusLine {
    is_terminal: bool,
    is_shown: bool,
}

impl StatusLine {
    pub(super) fn new() -> StatusLine {
        StatusLine { is_terminal: io::stderr().is_terminal(), is_shown: false }
    }

    pub(super) fn show(&mut self, words: fmt::Arguments<'_>) {
        if self.is_terminal {
            // Nobody needs to see it.
            let _ = io::stderr().write_all(format!("\r\x1b[K{words}").as_bytes());
            self.is_shown = true;
        }
    }

    fn clear(&mut self) {
        if std::mem::take(&mut self.is_shown) {
            let _ = io::stderr().write_all(b"\r\x1b[K");
        }
    }
}

impl Drop for StatusLine {
    fn drop(&mut self) {
        self.clear();
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn text_of(answer: &Value, asked: &Asked<'_>) -> String {
        let mut text = String::new();
        Answer::of(&read(answer).expect("an answer")).write(asked, &mut text).expect("a string takes it");
        text
    }

    #[test]
    fn an_answer_is_a_line_with_the_key_as_it_was_given() {
        let applied =
            json!({"status": "applied", "duplicate": false, "slot": 3, "response": {"quantity": 5}});
        let asked = Asked { key: "order-1", entities: "item:1:7\0sku:1:a\0", ..Asked::default() };
        assert_eq!(
            text_of(&applied, &asked),
            "order-1  item:1:7  sku:1:a  applied in slot 3  {\"quantity\":5}"
        );
        let rejected = json!({"status": "rejected", "duplicate": true, "slot": 3, "reason": 2,
            "reason_text": "too little", "response": null});
        let asked = Asked { key: "k", ..Asked::default() };
        assert_eq!(text_of(&rejected, &asked), "k  rejected before in slot 3: too little (reason 2)");
        let told = "k  accepted; its outcome comes under the same key until 2026-11-27T13:34:46Z";
        assert_eq!(text_of(&json!({"deadline_ns": 1_795_786_486_506_360_621_u64}), &asked), told);
        let expecting = Asked { expect: Some("applied"), ..asked };
        assert!(text_of(&rejected, &expecting).ends_with("(reason 2)  expected was applied"));
    }

    #[test]
    fn an_event_is_to_be_applied_unless_its_file_expects_something_else() {
        let rejected = json!({"status": "rejected", "duplicate": true, "reason": 2});
        for (expect, reason, is) in [
            (None, None, false),
            (Some("applied"), None, false),
            (Some("rejected"), None, true),
            (Some("rejected"), Some(2), true),
            (Some("rejected"), Some(1), false),
            (Some("duplicate"), None, true),
        ] {
            let asked = Asked { expect, reason, ..Asked::default() };
            assert_eq!(
                Answer::of(&read(&rejected).expect("an answer")).is_as_expected(&asked),
                is,
                "{expect:?}"
            );
        }
        assert!(
            Answer::of(&read(&json!({"key": "k"})).expect("an answer")).is_as_expected(&Asked::default())
        );
    }
}
