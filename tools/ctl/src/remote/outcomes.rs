//! `assizectl tail`: the published outcomes as they come, each once.

use std::collections::HashMap;
use std::io::{BufRead, BufReader, ErrorKind};

use assize_api::{Caller, Outcome, Problem, Status, TransactionPart};
use assize_domain::DomainRegistry;
use assize_tools::aside;
use assize_tools::events::{EventFile, Mentions, Run};
use assize_wire::EventKey;
use serde::Deserialize;
use serde_json::Value;

use super::submit::{file_of, malformed};
use super::{Cluster, HEARD_WITHIN, in_path, or_dash, problem_of};
use crate::cli::TailCommand;
use crate::exit::{Ended, Exit};
use crate::print::Printer;

/// Follows a replica; when it goes, or says nothing any more, the next one from the same place on.
pub(crate) fn tail(
    command: &TailCommand,
    domains: &DomainRegistry,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    let given = match &command.events {
        Some(events) => {
            let (file, domains) = file_of(events, &command.table, domains, &command.at)?;
            Given::read(&file, command.run.as_ref(), &domains)?
        }
        None => Given::default(),
    };
    let cluster = Cluster::at(&command.at)?;
    let mut ahead =
        published(&cluster)?.and_then(|published| ahead(&command.from, published, command.no_follow));
    let (mut from, mut left) = (command.from.clone(), command.limit);
    loop {
        if left == Some(0) {
            return Ok(Exit::Success);
        }
        let limit = left.map_or(String::new(), |left| format!("&limit={left}"));
        let follow = !command.no_follow;
        let path = format!("/v1/outcomes?from={}&follow={follow}{limit}", in_path(&from));
        let mut lines =
            BufReader::with_capacity(READ_BYTES, cluster.stream(&path)?.into_body().into_reader());
        // Not before: a replica refuses a position that is far ahead.
        if let Some(ahead) = ahead.take() {
            aside::say(format_args!("assizectl: {ahead}"));
        }
        let (mut reader, mut line) = (Reader::default(), String::new());
        let broken = loop {
            // Whoever follows wants to see all that has come before this waits for more.
            if !lines.buffer().contains(&b'\n') {
                printer.finish()?;
            }
            line.clear();
            match lines.read_line(&mut line) {
                Ok(0) if command.no_follow => return Ok(Exit::Success),
                // A line that is cut off was not told.
                Ok(_) if !line.ends_with('\n') => break "the connection was closed".to_owned(),
                Ok(_) => match reader.take(line.trim_end()) {
                    Err(Ended::Problem { status: 503, text, .. }) if !command.no_follow => break text,
                    Err(ended) => return Err(ended),
                    Ok(Came::Nothing) => {}
                    Ok(Came::Place(at)) => from = at,
                    Ok(Came::Outcome(json)) => {
                        from = print(json, &given, printer)?;
                        left = left.map(|left| left - 1);
                    }
                },
                Err(error) if error.kind() == ErrorKind::TimedOut => {
                    break format!("nothing was heard for {} s", HEARD_WITHIN.as_secs());
                }
                Err(error) => break error.to_string(),
            }
        };
        printer.finish()?;
        if left != Some(0) {
            // Where that came from, nothing more comes for now: the others are asked first.
            let left = cluster.answered().to_owned();
            cluster.turn();
            aside::say(format_args!("assizectl: {}", left_for(&left, &broken, cluster.answered(), &from)));
        }
    }
}

/// Returns its position. Programs get the replica's own text, unless something is to be added.
fn print(json: &str, given: &Given, printer: &mut Printer<'_>) -> Result<String, Ended> {
    #[derive(Deserialize)]
    struct Head {
        position: String,
        key: String,
    }

    let unreadable = |error| no_outcome(&error, json);
    if !printer.is_json() {
        let outcome: Outcome<'_> = serde_json::from_str(json).map_err(unreadable)?;
        printer.answer(&(), || text(&outcome, given.0.get(&outcome.key)))?;
        return Ok(outcome.position);
    }
    let Head { position, key } = serde_json::from_str(json).map_err(unreadable)?;
    match given.0.get(&key) {
        None => printer.line(json)?,
        Some((key, entities)) => {
            let mut outcome: Value = serde_json::from_str(json).map_err(unreadable)?;
            outcome["key_text"] = key.as_str().into();
            outcome["entities"] = entities.clone().into();
            printer.answer(&outcome, String::new)?;
        }
    }
    Ok(position)
}

const READ_BYTES: usize = 64 << 10;

/// The last published slot, if the caller may know it.
fn published(cluster: &Cluster) -> Result<Option<u64>, Ended> {
    if cluster.web.identity().is_some()
        && !cluster.read::<Caller>(cluster.about())?.may.iter().any(|may| may == "watch")
    {
        return Ok(None);
    }
    Ok(Some(cluster.read::<Status>("/v1/status")?.slots.published))
}

/// What whoever submitted events knows of them, and the published outcomes do not say: by key, as these have it.
#[derive(Default)]
struct Given(HashMap<String, Known>);

/// An event's key as it was given, and the names of its entities.
type Known = (String, Vec<String>);

impl Given {
    fn read(file: &EventFile, run: Option<&Run>, domains: &DomainRegistry) -> Result<Given, Ended> {
        let (mut given, mut mentions) = (HashMap::new(), Mentions::new(domains));
        let mut keys = run.map(Run::keys);
        for event in file.events() {
            let event = event.map_err(|error| malformed(&error))?;
            // Without a run nobody knows the key of an event that has none.
            if let Some(key) = keys.as_mut().map(|keys| keys.next(&event)).or_else(|| event.key.clone()) {
                let entities = mentions.of(&event);
                given.insert(
                    assize_api::hashed_key(&key)
                        .map_or_else(|| EventKey::of_text(&key), EventKey)
                        .to_string(),
                    (key, entities),
                );
            }
        }
        Ok(Given(given))
    }
}

/// Which replica is left and why, and which one is asked next, in words.
fn left_for(left: &str, why: &str, next: &str, from: &str) -> String {
    let next = if next == left { "it is asked again".to_owned() } else { format!("{next} is asked next") };
    format!("{left}: {why}; {next}, behind {from}")
}

/// That there is nothing behind this place yet, in words, if it is so.
fn ahead(from: &str, published: u64, no_follow: bool) -> Option<String> {
    let slot: u64 = from.split('.').next()?.parse().ok()?;
    let then = if no_follow { "there is nothing behind it" } else { "waiting" };
    (slot > published).then(|| format!("slot {slot} is not published yet, the last is {published}; {then}"))
}

/// What a line of the stream comes to.
#[derive(Debug, PartialEq, Eq)]
enum Came<'a> {
    Nothing,
    /// All that lies before it was told.
    Place(String),
    /// Its JSON.
    Outcome(&'a str),
}

/// Reads server-sent events, as far as a replica sends them: `id`, `event`, `data` of one line, and comments.
#[derive(Default)]
struct Reader {
    place: Option<String>,
    is_problem: bool,
}

impl Reader {
    fn take<'a>(&mut self, line: &'a str) -> Result<Came<'a>, Ended> {
        match line.split_once(": ") {
            Some(("id", place)) => self.place = Some(place.to_owned()),
            Some(("event", kind)) => self.is_problem = kind == "problem",
            Some(("data", json)) if self.is_problem => {
                let value: Value = serde_json::from_str(json).map_err(|error| no_outcome(&error, json))?;
                let status = Problem::deserialize(&value)
                    .ok()
                    .map(|problem| problem.status)
                    .filter(|status| *status > 0);
                return Err(problem_of(status.unwrap_or(410), value));
            }
            Some(("data", json)) => return Ok(Came::Outcome(json)),
            // The end of an event: now its id counts.
            None if line.is_empty() => return Ok(self.place.take().map_or(Came::Nothing, Came::Place)),
            _ => {}
        }
        Ok(Came::Nothing)
    }
}

fn no_outcome(error: &serde_json::Error, line: &str) -> Ended {
    let text = format!("no outcome: {error}: {line}");
    Ended::Problem { status: 502, text, document: Value::Null }
}

fn text(outcome: &Outcome<'_>, known: Option<&Known>) -> String {
    let Outcome { position, status, .. } = outcome;
    let key: String = match known {
        Some((key, entities)) => entities.iter().fold(key.clone(), |text, entity| text + "  " + entity),
        None => outcome.key.clone(),
    };
    if let Some(TransactionPart { event: None, of, .. }) = outcome.transaction {
        return format!("{position}  {key}  transaction of {of}  {status}");
    }
    let mut text = format!("{position}  {key}  {}  {status}", or_dash(outcome.domain.as_ref()));
    if let Some(original) = &outcome.original {
        text.push_str(&format!(" of {original} ({})", or_dash(outcome.first_status.as_ref())));
    }
    match (outcome.reason, &outcome.reason_text) {
        (Some(reason), Some(words)) => text.push_str(&format!(", {words} (reason {reason})")),
        (Some(reason), None) => text.push_str(&format!(", reason {reason}")),
        (None, _) => {}
    }
    if let Some(kind) = &outcome.kind {
        text.push_str(&format!(", {kind}"));
    }
    if outcome.timer == Some(true) {
        text.push_str(", by a timer");
    }
    if let Some(by) = &outcome.by {
        text.push_str(&format!(", by {by}"));
    }
    match (&outcome.response, outcome.response_bytes.as_str()) {
        (Value::Null, "") => text,
        // Where its domain has no notation, the bytes are shown.
        (Value::Null, bytes) => format!("{text}  {bytes}"),
        (response, _) => format!("{text}  {response}"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_outcome_is_a_line_and_a_problem_ends_it() {
        let text = |json: &Value| text(&Outcome::deserialize(json).expect("an outcome"), None);
        let mut reader = Reader::default();
        let mut take = |line: &str| reader.take(line.to_owned().leak());
        // Where it begins, and that nothing is new.
        for line in [": nothing new", "id: 1"] {
            assert_eq!(take(line).expect("nothing"), Came::Nothing);
        }
        assert_eq!(take("").expect("a place"), Came::Place("1".to_owned()));
        let duplicate = json!({"position": "2.0.0", "key": "k", "domain": "bank", "status": "duplicate",
            "first_status": "applied", "original": "1.0.0", "response": null, "response_bytes": ""});
        assert_eq!(take("id: 2.0.0").expect("nothing"), Came::Nothing);
        let came = take(&format!("data: {duplicate}")).expect("an outcome");
        assert_eq!(came, Came::Outcome(&duplicate.to_string()));
        assert_eq!(take("").expect("a place"), Came::Place("2.0.0".to_owned()));
        assert_eq!(text(&duplicate), "2.0.0  k  bank  duplicate of 1.0.0 (applied)");
        let full = json!({"position": "3.0.0", "key": "k", "domain": "7", "status": "rejected", "reason": 7,
            "response": null, "response_bytes": "AA=="});
        assert_eq!(text(&full), "3.0.0  k  7  rejected, reason 7  AA==");
        let invalid = json!({"position": "4.0.0", "key": "k", "status": "invalid", "reason": 65000,
            "reason_text": "it cannot be read", "response": null, "response_bytes": ""});
        assert_eq!(text(&invalid), "4.0.0  k  -  invalid, it cannot be read (reason 65000)");
        let applied = json!({"position": "5.0.0", "key": "k", "domain": "bank", "status": "applied",
            "response": {"balance": 5}, "response_bytes": "BQ=="});
        assert_eq!(text(&applied), r#"5.0.0  k  bank  applied  {"balance":5}"#);
        for is_json in [false, true] {
            assert!(print("{", &Given::default(), &mut Printer::new(Vec::new(), is_json)).is_err());
        }
        assert_eq!(take("event: problem").expect("nothing"), Came::Nothing);
        let gone = take(r#"data: {"status": 410, "title": "Outcomes gone", "detail": "d"}"#);
        assert_eq!(gone.expect_err("a problem").exit(), Exit::No);
    }

    #[test]
    fn an_outcome_has_the_key_that_its_event_was_given_where_that_is_known() {
        let mut domains = DomainRegistry::new();
        domains.register(assize_inventory::InventoryDomain).expect("the first of its name");
        let event = r#"{"domain": 1, "event": {"adjust": {"item": "item:1:7", "delta": 1, "reason": 0}}"#;
        let text = format!("{event}, \"key\": \"order-1\"}}\n{event}}}");
        let file = EventFile::of("f", text.into(), &Default::default()).expect("text");
        let run = Run::named("monday").expect("a name");
        let given = Given::read(&file, Some(&run), &domains).expect("events");
        let told = |key: &str| {
            let key = EventKey::of_text(key).to_string();
            let json = json!({"position": "2.0.0", "key": key, "domain": "inventory", "status": "applied"});
            super::text(&Outcome::deserialize(json).expect("an outcome"), given.0.get(&key))
        };
        assert_eq!(told("order-1"), "2.0.0  order-1  item:1:7  inventory  applied");
        assert_eq!(told("monday/2"), "2.0.0  monday/2  item:1:7  inventory  applied");
        let other = EventKey::of_text("another").to_string();
        assert_eq!(told("another"), format!("2.0.0  {other}  inventory  applied"));
    }

    #[test]
    fn who_is_left_and_who_is_next_is_told_by_name() {
        let told = left_for("a:1", "the connection was closed", "b:1", "7.0.2");
        assert_eq!(told, "a:1: the connection was closed; b:1 is asked next, behind 7.0.2");
        let told = left_for("a:1", "nothing was heard for 45 s", "a:1", "oldest");
        assert_eq!(told, "a:1: nothing was heard for 45 s; it is asked again, behind oldest");
    }

    #[test]
    fn a_place_that_is_not_there_yet_is_told_of() {
        let waiting = "slot 8 is not published yet, the last is 7; waiting";
        assert_eq!(ahead("8", 7, false).as_deref(), Some(waiting));
        assert!(ahead("8.0.1", 7, true).is_some_and(|told| told.ends_with("nothing behind it")));
        for from in ["7", "7.0.3", "oldest", "now", "x"] {
            assert_eq!(ahead(from, 7, false), None, "{from}");
        }
    }
}
