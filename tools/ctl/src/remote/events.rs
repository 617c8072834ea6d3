//! `assizectl submit`: events of a file, judged to the last one before the first is sent.

use std::io;
use std::time::{Duration, SystemTime};

use assize_domain::DomainRegistry;
use assize_tools::aside;
use assize_tools::events::{EventFile, FileError, GivenEvent, Run, TableFlags, What};
use serde_json::{Value, json};

use super::batching::{Piece, Pieces};
use super::interrupted::tell_when_interrupted;
use super::{Cluster, shown};
use crate::cli::SubmitCommand;
use crate::exit::{Ended, Exit};
use crate::print::{Printer, utc};

/// Whether all came to what they should is the exit code.
pub(crate) fn submit(
    command: &SubmitCommand,
    domains: &DomainRegistry,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    let file = file_of(&command.events, &command.table)?;
    let events = Events::look_at(&file, command)?;
    let cluster = Cluster::at(&command.at)?;
    let run = match &command.run {
        Some(run) => not_outlived(run, &cluster)?,
        None => Run::begun(SystemTime::now())
            .map_err(|error| Ended::Io("drawing the name of a run".to_owned(), io::Error::other(error)))?,
    };
    judge(&file, &run, &cluster)?;
    let goes_on = match events.without_key > 0 && run.is_drawn() {
        false => "the same command goes on, and does nothing twice".to_owned(),
        true => format!("this goes on, and does nothing twice:\n  {}", run.goes_on_with(std::env::args())),
    };
    if events.count > 1 && events.without_key > 0 && run.is_drawn() {
        aside::say(format_args!(
            "assizectl: events without a key have one of {}. If it is interrupted, {goes_on}",
            run.name()
        ));
    }
    tell_when_interrupted(goes_on.clone())?;
    let path = if command.accepted { "/v1/events?wait=accepted" } else { "/v1/events" };
    let mut pieces = Pieces::new(path, &file.name, events.is_alone);
    let (mut as_wanted, mut answered) = (true, 0u64);
    let mut tell = |piece: &Piece, answers: Vec<Value>| {
        for (sent, mut answer) in piece.events.iter().zip(answers) {
            as_wanted &= is_as_expected(&answer, sent.expect.as_deref());
            answer["line"] = sent.line.into();
            answer["key_text"] = sent.key.as_str().into();
            answer["entities"] = sent.entities.clone().into();
            printer.answer(&answer, || text_of(&answer, sent.expect.as_deref()))?;
        }
        answered += piece.events.len() as u64;
        // Whatever becomes of the next piece, these are known to be answered.
        printer.finish()
    };
    let sent = file.events().try_for_each(|event| {
        let event = event.map_err(|error| malformed(&error))?;
        pieces.add(&event, key_of(&event, &run, command), entities_of(&event, domains), &cluster, &mut tell)
    });
    let sent = sent.and_then(|()| pieces.finish(&cluster, &mut tell));
    match sent {
        Ok(()) => Ok(if as_wanted { Exit::Success } else { Exit::No }),
        Err(Ended::NobodyReads) => Err(Ended::NobodyReads),
        Err(why) if events.is_alone && events.without_key == 0 => Err(why),
        Err(why) => {
            let done = match answered {
                0 => "Nothing was answered".to_owned(),
                answered => format!("The first {answered} of {} events were answered", events.count),
            };
            Err(Ended::Partly { done: format!("{done}; {goes_on}"), why: Box::new(why) })
        }
    }
}

/// What a file has, before anybody is asked.
struct Events {
    count: u64,
    without_key: u64,
    /// It goes by itself, and what was not evaluated is a problem.
    is_alone: bool,
}

impl Events {
    fn look_at(file: &EventFile, command: &SubmitCommand) -> Result<Events, Ended> {
        let (mut count, mut without_key, mut expects, mut named) = (0, 0, false, None);
        for event in file.events() {
            let event = event.map_err(|error| malformed(&error))?;
            (count, without_key) = (count + 1, without_key + u64::from(event.key.is_none()));
            expects |= event.expect.is_some();
            named = event.key;
        }
        if count == 0 {
            return Err(malformed(&FileError::new(&file.name, 0, "there is no event in it")));
        }
        if let Some(key) = &command.key {
            if count > 1 {
                let why = format!("--key is for one event, and there are {count}: give each its own \"key\"");
                return Err(Ended::Usage(why));
            }
            if named.as_ref().is_some_and(|named| named != key) {
                return Err(Ended::Usage("the event has another \"key\" than --key".to_owned()));
            }
            without_key = 0;
        }
        Ok(Events { count, without_key, is_alone: count == 1 && !expects })
    }
}

/// Programs are told of an event that cannot be read as a replica tells of it.
pub(super) fn malformed(error: &FileError) -> Ended {
    let document = json!({"status": 400, "title": "Malformed request", "detail": error.why});
    Ended::Problem { status: 400, text: error.to_string(), document }
}

/// JSON, a file's name, or standard input.
pub(super) fn file_of(events: &str, table: &TableFlags) -> Result<EventFile, Ended> {
    let file = match events {
        "" => {
            let why = "there is nothing to submit: accepted are JSON, a file's name, or - for standard input";
            return Err(Ended::Usage(why.to_owned()));
        }
        text if text.trim_start().starts_with(['{', '[']) => {
            EventFile::of("what is submitted", text.into(), table)
        }
        path => EventFile::read(path, table),
    };
    file.map_err(|error| Ended::Usage(error.to_string()))
}

/// A run that is sent again must not be older than its keys live: they would be new ones.
fn not_outlived(run: &Run, cluster: &Cluster) -> Result<Run, Ended> {
    let Some(age) = run.age(SystemTime::now()) else { return Ok(run.clone()) };
    let live = cluster.document(cluster.about())?["keys_live_ms"].as_u64().map(Duration::from_millis);
    match live {
        Some(live) if age >= live => Err(Ended::Usage(format!(
            "{} began {} s ago, and keys live for {} s: its events may be forgotten, and would take effect again. See \
             with `assizectl get` what is missing, and send that alone",
            run.name(),
            age.as_secs(),
            live.as_secs()
        ))),
        _ => Ok(run.clone()),
    }
}

/// Asks a replica whether it can read every event. One of an earlier version does not know the question, and judges
/// each piece as it comes.
fn judge(file: &EventFile, run: &Run, cluster: &Cluster) -> Result<(), Ended> {
    let mut pieces = Pieces::new("/v1/events/check", &file.name, false);
    let mut nothing = |_: &Piece, _: Vec<Value>| Ok(());
    let asked = file.events().try_for_each(|event| {
        let event = event.map_err(|error| malformed(&error))?;
        pieces.add(&event, run.key_of(&event), Vec::new(), cluster, &mut nothing)
    });
    asked.and_then(|()| pieces.finish(cluster, &mut nothing)).map_err(|ended| match ended {
        Ended::Problem { status, text, document } => {
            Ended::Problem { status, text: format!("{text}. Nothing was sent"), document }
        }
        other => other,
    })
}

fn key_of(event: &GivenEvent, run: &Run, command: &SubmitCommand) -> String {
    command.key.clone().unwrap_or_else(|| run.key_of(event))
}

/// What an event names that its domain knows as entities, each once; nothing where the domain is not known here.
pub(super) fn entities_of(event: &GivenEvent, domains: &DomainRegistry) -> Vec<String> {
    let domain = event.domain.find(domains).ok();
    let (Some(notation), What::Event(event)) =
        (domain.and_then(|domain| domains.notation(domain)), &event.what)
    else {
        return Vec::new();
    };
    let (mut named, mut unseen) = (Vec::new(), vec![event]);
    while let Some(value) = unseen.pop() {
        match value {
            Value::String(text) if notation.entity_from_text(text).is_ok() && !named.contains(text) => {
                named.push(text.clone());
            }
            Value::Array(list) => unseen.extend(list.iter().rev()),
            Value::Object(members) => unseen.extend(members.values().rev()),
            _ => {}
        }
    }
    named
}

/// An accepted event has no status yet. One that says nothing is to be applied.
fn is_as_expected(answer: &Value, expect: Option<&str>) -> bool {
    match expect.unwrap_or("applied") {
        _ if answer["status"].is_null() => true,
        "duplicate" => answer["duplicate"] == true,
        expected => answer["status"] == expected,
    }
}

fn text_of(answer: &Value, expect: Option<&str>) -> String {
    let entities = answer["entities"].as_array().into_iter().flatten().map(shown);
    let key = [shown(&answer["key_text"])].into_iter().chain(entities).collect::<Vec<_>>().join("  ");
    if answer["status"].is_null() {
        let until = answer["deadline_ns"].as_u64().map_or_else(|| "?".to_owned(), |ns| utc(ns / 1_000_000));
        return format!("{key}  accepted; its outcome comes under the same key until {until}");
    }
    let mut text = format!("{key}  {}", shown(&answer["status"]));
    if answer["duplicate"] == true {
        text.push_str(" before");
    }
    if !answer["slot"].is_null() {
        text.push_str(&format!(" in slot {}", shown(&answer["slot"])));
    }
    if let Some(reason) = answer.get("reason") {
        text.push_str(&format!(": {} (reason {reason})", shown(&answer["reason_text"])));
    }
    if !answer["response"].is_null() {
        text.push_str(&format!("  {}", answer["response"]));
    }
    if let Some(expect) = expect.filter(|expect| !is_as_expected(answer, Some(expect))) {
        text.push_str(&format!("  expected was {expect}"));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_a_line_with_the_key_as_it_was_given() {
        let applied = json!({"key": "01ef", "key_text": "order-1", "entities": ["item:1:7"],
            "status": "applied", "duplicate": false, "slot": 3,
            "response": {"quantity": 5}});
        assert_eq!(text_of(&applied, None), "order-1  item:1:7  applied in slot 3  {\"quantity\":5}");
        let rejected = json!({"key_text": "k", "status": "rejected", "duplicate": true, "slot": 3, "reason": 2,
            "reason_text": "too little", "response": null});
        assert_eq!(text_of(&rejected, None), "k  rejected before in slot 3: too little (reason 2)");
        assert!(text_of(&rejected, Some("applied")).ends_with("(reason 2)  expected was applied"));
        let accepted = json!({"key_text": "k", "deadline_ns": 1_795_786_486_506_360_621_u64});
        let told = "k  accepted; its outcome comes under the same key until 2026-11-27T13:34:46Z";
        assert_eq!(text_of(&accepted, None), told);
    }

    #[test]
    fn an_event_is_to_be_applied_unless_its_file_expects_something_else() {
        let rejected = json!({"status": "rejected", "duplicate": true});
        for (expect, is) in
            [(None, false), (Some("applied"), false), (Some("rejected"), true), (Some("duplicate"), true)]
        {
            assert_eq!(is_as_expected(&rejected, expect), is, "{expect:?}");
        }
        assert!(is_as_expected(&json!({"key": "k"}), None));
    }

    #[test]
    fn what_an_event_touches_is_said_in_its_words() {
        let mut domains = DomainRegistry::new();
        domains.register(assize_inventory::InventoryDomain).expect("the first of its name");
        let entities = |text: &str| {
            let file = EventFile::of("f", text.into(), &Default::default()).expect("text");
            entities_of(&file.events().next().expect("one").expect("an event"), &domains)
        };
        let moved = r#"{"domain": "inventory", "event": {"transfer_lines": {"lines": [
            {"source": "item:1:7", "destination": "item:2:7", "quantity": "5"},
            {"source": "item:1:7", "destination": "item:2:8", "quantity": 5}]}}}"#;
        let mut named = entities(moved);
        named.sort();
        assert_eq!(named, ["item:1:7", "item:2:7", "item:2:8"]);
        assert!(entities(r#"{"domain": "devices", "event": {"deliver": "item:1:7"}}"#).is_empty());
    }
}
