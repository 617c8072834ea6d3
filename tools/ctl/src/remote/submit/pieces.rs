//! Events go to a replica in pieces, one after the other: each is as large as the replica takes.

use assize_tools::events::{BLOCK_EVENTS, EventFile, GivenEvent, next_retry, retry_key};
use serde_json::Value;

use super::report::Asked;
use crate::exit::Ended;
use crate::remote::{Cluster, problem_in};

/// Events that go in one request.
#[derive(Clone, Debug, Default)]
pub(crate) struct Piece {
    pub(super) events: Vec<Sent>,
    bytes: usize,
    /// A replica may have taken it in already, and has not answered.
    pub(super) is_resent: bool,
}

/// One of them.
#[derive(Clone, Debug, Default)]
pub(super) struct Sent {
    line: u64,
    /// Those of the rows that it was gathered from.
    lines: Vec<u64>,
    key: String,
    expect: Option<String>,
    reason: Option<u16>,
    pub(super) has_deadline: bool,
    /// What it touches, in its own words.
    entities: String,
    text: String,
    /// The event itself, if it has an origin.
    again: Option<GivenEvent>,
}

impl Sent {
    pub(super) fn asked(&self) -> Asked<'_> {
        let Sent { line, lines, key, expect, reason, entities, again, .. } = self;
        Asked {
            line: *line,
            lines,
            key,
            entities,
            expect: expect.as_deref(),
            reason: *reason,
            again: again.as_ref(),
        }
    }
}

/// What is told of the answers to a piece.
pub(crate) type Tell<'a> = dyn FnMut(&Piece, Vec<Value>) -> Result<(), Ended> + 'a;

/// Fills pieces and sends them.
pub(crate) struct Pieces<'a> {
    pub(super) path: &'static str,
    pub(super) retries_rejected: bool,
    file: &'a EventFile,
    /// The only event goes as an object, and not in a list.
    is_alone: bool,
    piece: Piece,
    events_max: usize,
}

impl<'a> Pieces<'a> {
    pub(crate) fn new(path: &'static str, file: &'a EventFile, is_alone: bool) -> Pieces<'a> {
        Pieces {
            path,
            retries_rejected: false,
            file,
            is_alone,
            piece: Piece::default(),
            events_max: EVENTS_MAX,
        }
    }

    /// The next event; those before it are sent if it has no room beside them.
    pub(crate) fn add(
        &mut self,
        event: &GivenEvent,
        key: String,
        entities: String,
        cluster: &Cluster,
        tell: &mut Tell<'_>,
    ) -> Result<(), Ended> {
        let text = event.body(Some(&key)).to_string();
        if self.piece.events.len() >= self.events_max || self.piece.bytes + text.len() > BYTES_MAX {
            self.finish(cluster, tell)?;
        }
        self.piece.bytes += text.len();
        let (line, expect, reason) = (event.line, event.expect.clone(), event.reason);
        let has_deadline = event.deadline_ns.is_some();
        let lines = event.members().iter().filter(|_| event.group.is_some()).map(|row| row.line).collect();
        let again: Option<GivenEvent> = event.origin.is_some().then(|| event.clone());
        self.piece.events.push(Sent {
            line,
            lines,
            key,
            expect,
            reason,
            has_deadline,
            entities,
            text,
            again,
        });
        Ok(())
    }

    /// Sends what was not sent yet.
    pub(super) fn finish(&mut self, cluster: &Cluster, tell: &mut Tell<'_>) -> Result<(), Ended> {
        let (mut left, mut others) = (vec![std::mem::take(&mut self.piece)], cluster.addresses.len() - 1);
        while let Some(mut piece) = left.pop().filter(|piece| !piece.events.is_empty()) {
            match cluster.post(self.path, self.body(&piece).as_bytes()) {
                Ok(Value::Array(mut answers)) => {
                    self.send_held_back(&piece, &mut answers, cluster);
                    if self.retries_rejected {
                        self.retry_rejected(&mut piece, &mut answers, cluster)?;
                    }
                    tell(&piece, answers)?;
                }
                Ok(answer) => tell(&piece, vec![answer])?,
                Err(ended) if is_too_much(&ended) && piece.events.len() > 1 => {
                    let rest = Piece { events: piece.events.split_off(piece.events.len() / 2), ..piece };
                    self.events_max = piece.events.len();
                    left.extend([rest, piece]);
                }
                // Each event has its key, and each replica keeps a request's order: another one may get the piece.
                Err(Ended::Unanswered(_) | Ended::Problem { status: 503 | 504, .. })
                    if !self.is_alone && others > 0 =>
                {
                    others -= 1;
                    cluster.turn();
                    left.push(Piece { is_resent: true, ..piece });
                }
                Err(ended) => return Err(with_line(ended, self.file, &piece)),
            }
        }
        Ok(())
    }

    /// U11: an event that an earlier command saw rejected goes again under its next key. The cluster's answers tell
    /// how many retries there were, so nothing else has to remember that.
    fn retry_rejected(
        &self,
        piece: &mut Piece,
        answers: &mut [Value],
        cluster: &Cluster,
    ) -> Result<(), Ended> {
        loop {
            let is_due = |(sent, answer): &(&mut Sent, &mut Value)| {
                answer["status"] == "rejected"
                    && answer["duplicate"] == true
                    && sent.expect.as_deref().is_none_or(|it| it == "applied")
            };
            let mut due: Vec<(&mut Sent, &mut Value)> =
                piece.events.iter_mut().zip(answers.iter_mut()).filter(is_due).collect();
            if due.is_empty() {
                return Ok(());
            }
            for (sent, _) in &mut due {
                let ((first, retry), mut body) =
                    (next_retry(&sent.key), sent.text.parse::<Value>().expect("this program wrote it"));
                sent.key = retry_key(first, retry);
                body["key"] = sent.key.as_str().into();
                sent.text = body.to_string();
            }
            let again =
                Piece { events: due.iter().map(|(sent, _)| (**sent).clone()).collect(), ..Piece::default() };
            let mut more: Value = cluster.post(self.path, self.body(&again).as_bytes())?;
            due.into_iter().enumerate().for_each(|(at, (_, answer))| {
                *answer = more.get_mut(at).map(Value::take).unwrap_or_default()
            });
        }
    }

    /// A replica holds back what depends on an expired event, and calls it `unknown`. If the file gave that event its
    /// deadline, `expired` is its outcome, and the rows behind it go on as they would behind a rejection.
    fn send_held_back(&self, piece: &Piece, answers: &mut [Value], cluster: &Cluster) {
        let mut sent: Vec<usize> = (0..answers.len().min(piece.events.len())).collect();
        loop {
            let is = |at: usize, status: &str| answers[at]["status"] == status;
            let may_come_again =
                |at: usize| is(at, "full") || is(at, "expired") && !piece.events[at].has_deadline;
            if !sent.iter().any(|at| is(*at, "expired")) || sent.iter().any(|at| may_come_again(*at)) {
                return;
            }
            sent.retain(|at| is(*at, "unknown"));
            if sent.is_empty() {
                return;
            }
            let rest = Piece {
                events: sent.iter().map(|at| piece.events[*at].clone()).collect(),
                ..Piece::default()
            };
            // After a failure they stay `unknown`, which stops the import at the first of them.
            let Ok(Value::Array(more)) = cluster.post(self.path, self.body(&rest).as_bytes()) else { return };
            sent.iter().zip(more).for_each(|(at, answer)| answers[*at] = answer);
        }
    }

    fn body(&self, piece: &Piece) -> String {
        match &piece.events[..] {
            [one] if self.is_alone => one.text.clone(),
            events => {
                let texts: Vec<&str> = events.iter().map(|event| event.text.as_str()).collect();
                format!("[{}]", texts.join(","))
            }
        }
    }
}

/// Whether a replica took nothing of a piece, and may take less.
fn is_too_much(ended: &Ended) -> bool {
    match ended {
        Ended::Problem { status: 413, .. } => true,
        _ => problem_in(ended).is_some_and(|problem| problem.title == "Too much under way"),
    }
}

/// `event 7: ...` counts within a request, from 0: the event is named by its line.
fn with_line(ended: Ended, file: &EventFile, piece: &Piece) -> Ended {
    let Ended::Problem { status, text, document } = ended else { return ended };
    let named = text.split_once(": event ").and_then(|(_, rest)| {
        let (number, detail) = rest.split_once(": ")?;
        let line = piece.events.get(number.parse::<usize>().ok()?)?.line;
        let event = file.event_at(line);
        let detail = event.map_or_else(|| detail.to_owned(), |event| file.with_advice(&event, detail));
        Some(format!("{}, line {line}: {detail}", file.name))
    });
    Ended::Problem { status, text: named.unwrap_or(text), document }
}

/// Far less than the 4 MiB that a replica takes, unless `[http] body_bytes_max` says less.
const BYTES_MAX: usize = 1 << 20;

/// All of them are waited for at once: `[http] waiting_max` is 16384 unless it is configured.
const EVENTS_MAX: usize = BLOCK_EVENTS as usize;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_replica_says_of_an_event_is_said_of_its_line() {
        let events = (1..=4).map(|number| Sent { line: 7 * number, ..Sent::default() }).collect();
        let piece = Piece { events, ..Piece::default() };
        let file = EventFile::of("a.csv", Vec::new(), &Default::default()).expect("text");
        let problem =
            |text: &str| Ended::Problem { status: 400, text: text.to_owned(), document: Value::Null };
        let told = |text: &str| with_line(problem(text), &file, &piece).to_string();
        assert_eq!(told("Malformed request: event 3: no domain stocks"), "a.csv, line 28: no domain stocks");
        assert_eq!(told("Body too long: send less"), "Body too long: send less");
    }
}
