//! The events that an undo gives another outcome than their first one (Y22). Their lines wait in a file until the
//! restore has succeeded.

use std::fs::File;
use std::io::{BufRead, BufReader, BufWriter, Seek, Write};
use std::sync::Arc;

use assize_domain::DomainRegistry;
use assize_domain::notation::moment;
use assize_shards::Published;
use assize_tools::events::position_text;
use assize_wire::StreamTime;
use assize_wire::outcome::{Outcome, Status};
use assize_wire::routing::Routing;
use assize_wire::transaction::{Summary, events_in};
use assize_wire::version::ENGINE;
use serde_json::{Value, json};

use super::calls::{Amended, amend, is_attempt};
use super::spool_failed;
use crate::backup::logged::Logged;
use crate::difference::{Difference, Kind, Tally, Twice};
use crate::exit::Ended;
use crate::print::Printer;

pub(super) struct Changes {
    lines: BufWriter<File>,
    domains: Arc<DomainRegistry>,
    is_json: bool,
    pub(super) tally: Tally,
    /// When a timer was due that has not fired before the present slot.
    pub(super) overdue: Option<StreamTime>,
}

impl Changes {
    pub(super) fn new(lines: File, domains: Arc<DomainRegistry>, is_json: bool) -> Changes {
        Changes { lines: BufWriter::new(lines), domains, is_json, tally: Tally::default(), overdue: None }
    }

    /// These events were the stripe that is published. Returns the events that must follow them.
    pub(super) fn compare(
        &mut self,
        events: &[Logged],
        published: &Published,
        routing: Routing,
    ) -> Result<Vec<Logged>, Ended> {
        let mut outcomes = published.outcomes.iter();
        let mut following: Vec<Logged> = Vec::new();
        for event in events {
            let now: Vec<Outcome<'_>> = outcomes.by_ref().take(events_in(&event.events).count()).collect();
            let difference = match amend(event, &now[0], &self.domains) {
                Some(Amended { step, difference }) => {
                    following.push(step);
                    difference
                }
                None => self.difference(event, &now, routing),
            };
            let Some(mut difference) = difference else { continue };
            if event.is_of_catalog(&self.domains) {
                return Err(Ended::No(format!(
                    "after this undo the tables have no room for the module that was published at {}. \
                     End before it with --to, and publish it again",
                    position_text(event.position)
                )));
            }
            // With that timer fired, the event might have ended otherwise. So other figures are not harmless here.
            if let Some(due) = self.overdue.filter(|_| !routing.is_timer_key(event.key())) {
                difference.kind = Kind::Outcome;
                difference.text += &format!(". A timer of {} had not fired yet", moment::to_text(due.0));
            }
            self.tally.note(difference.kind, || position_text(event.position));
            let line: String = self.line(event, &now, &difference, routing);
            writeln!(self.lines, "{line}").map_err(spool_failed)?;
        }
        Ok(following)
    }

    fn difference(&self, event: &Logged, now: &[Outcome<'_>], routing: Routing) -> Option<Difference> {
        let status: Status = now[0].status;
        let Some(first) = event.outcomes().next() else {
            return (status != Status::Applied)
                .then(|| Difference::new(Kind::Outcome, "it was to replace an event"));
        };
        if first.status == Status::Applied && status == Status::Rejected && routing.is_timer_key(event.key())
        {
            return Some(match is_attempt(event, &self.domains) {
                true => Difference::new(Kind::Outcome, "this call has left, and now it is parked or gone"),
                false => Difference::new(Kind::Timer, "at first this event of a timer was applied"),
            });
        }
        if first.status != status {
            return Some(Difference::new(Kind::Outcome, format!("at first it was {}", first.status)));
        }
        let now: &[Outcome<'_>] = &now[usize::from(event.head().is_head())..];
        let mut members: Vec<Twice<'_>> = Vec::new();
        for ((member, first), now) in event.members().zip(event.outcomes_of_members()).zip(now) {
            // The answer to a source's command is for its sender alone.
            if member.domain() != ENGINE {
                let event = Some((member.version(), member.payload()));
                members.push(Twice {
                    domain: member.domain(),
                    event,
                    first: first.response,
                    now: now.response,
                });
            }
        }
        Difference::of_responses(&members, &self.domains)
    }

    fn line(&self, event: &Logged, now: &[Outcome<'_>], difference: &Difference, routing: Routing) -> String {
        let failed: Option<u16> = Summary::of(&now[0]).and_then(|summary| summary.failed);
        let outcome: &Outcome<'_> = &now[failed.map_or(0, |failed| usize::from(failed) + 1)];
        let reason_text = self.domains.explain(outcome.domain, outcome.reason, outcome.response);
        let mut line: Value = event.line(routing, &self.domains);
        if self.is_json {
            line["status"] = outcome.status.to_string().into();
            line["differs"] = json!(difference);
            if outcome.reason > 0 {
                line["reason"] = outcome.reason.into();
                line["reason_text"] = reason_text.into();
            }
            if let Some(failed) = failed {
                line["failed"] = failed.into();
            }
            return line.to_string();
        }
        let what: String = match line.get("all").and_then(Value::as_array) {
            Some(all) => format!("a transaction of {} events", all.len()),
            None => line.get("event").unwrap_or(&line["payload"]).to_string(),
        };
        let time: &str = line["origin"]["time"].as_str().unwrap_or_default();
        let mut text: String =
            format!("{}  {time}  {what}  {}", position_text(event.position), outcome.status);
        text.extend(failed.map(|failed| format!(" at all[{failed}]")));
        if outcome.reason > 0 {
            text += &format!(": {} (reason {})", reason_text.as_deref().unwrap_or("-"), outcome.reason);
        }
        text.extend(difference.response_alone().map(|response| format!("  {response}")));
        text + &difference.remark()
    }

    pub(super) fn print(&mut self, printer: &mut Printer<'_>) -> Result<(), Ended> {
        self.lines.rewind().map_err(spool_failed)?;
        for line in BufReader::new(self.lines.get_ref()).lines() {
            printer.line(&line.map_err(spool_failed)?)?;
        }
        Ok(())
    }
}
