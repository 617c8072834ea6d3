//! `assizectl submit`: the events of a file. All are checked before the first is sent.
//!
//! | file | is |
//! |---|---|
//! | `survey.rs` | the first pass: what the file holds |
//! | `triage.rs` | its bad lines |
//! | `check.rs` | what a replica says of it |
//! | `notes.rs` | what earlier commands have sent of it |
//! | `pipeline.rs` | many events go by the wire protocol, where that is possible |
//! | `pieces.rs` | all others go by HTTP |
//! | `report.rs` | answers, progress, and the last line |
//! | `again.rs` | how answers differ from the first outcomes that a file has |
//! | `interrupted.rs` | what is said to whoever interrupts it |

mod again;
mod check;
mod interrupted;
mod notes;
pub(super) mod pieces;
mod pipeline;
mod report;
mod survey;
mod triage;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use assize_api::Caller;
use assize_domain::DomainRegistry;
use assize_tools::events::{BadLines, Encoder, EventFile, FileError, Mentions, Rejects, Run, TableFlags};
use assize_tools::{aside, described};
use assize_wire::routing::Routing;
use serde_json::{Value, json};

use self::interrupted::tell_when_interrupted;
use self::notes::{Note, Notes};
use self::pieces::{Piece, Pieces};
use self::report::Report;
use self::survey::Survey;
use super::Cluster;
use crate::cli::{SubmitCommand, Where};
use crate::exit::{Ended, Exit};
use crate::print::Printer;

/// Whether all came to what they should is the exit code.
pub(crate) fn submit(
    command: &SubmitCommand,
    domains: &Arc<DomainRegistry>,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    let (mut file, domains) = file_of(
        &command.events,
        &TableFlags { repeated: command.repeated, all_by: command.all_by.clone(), ..command.table.clone() },
        domains,
        &command.at,
    )?;
    let domains = &Arc::new(domains);
    let mut encoder = Encoder::new(domains);
    let create = |path: &PathBuf| {
        Rejects::create(path).map_err(|error| Ended::Usage(format!("--rejects {}: {error}", path.display())))
    };
    let mut rejects: Option<Rejects> = command.rejects.as_ref().map(create).transpose()?;
    let survey = triage::triage(&mut file, command, (domains, &mut encoder), &mut rejects)?;
    if let Some(line) = survey.first_with_origin.filter(|_| !command.resend) {
        return Err(malformed(&FileError::new(&file.name, line, HAS_ORIGIN.to_owned())));
    }
    let cluster = Cluster::at(&command.at)?;
    let checked = check::check(&file, &survey, &cluster)?;
    let is_long = survey.rows > BY_HTTP_MAX && !survey.is_alone;
    // One event on the command line is no import. A file of one row or one invoice is.
    let is_import = !(survey.is_alone && is_json(&command.events));
    let has_run = survey.without_key > 0 && is_import;
    // A restore keeps the keys and the routing seed, and changes the cluster's id.
    let name =
        checked.routing.map(|routing| routing.seed.to_string()).or_else(|| cluster.known.borrow().clone());
    let mut notes =
        name.filter(|_| is_import && command.key.is_none()).and_then(|name| Notes::of(&file, &name));
    let earlier = earlier_run(command, &file, has_run, notes.as_ref(), &cluster)?;
    let run = earlier.map_or_else(|| new_run(checked.routing.filter(|_| is_long)), Ok)?;
    notes.iter_mut().for_each(|notes| notes.begin(&run));
    let goes_on = match survey.without_key > 0 && command.run.is_none() {
        false => "the same command goes on, and does nothing twice".to_owned(),
        true => format!(
            "this goes on, and does nothing twice:\n  {}",
            run.goes_on_with(std::env::args().filter(|word| word != "--again"))
        ),
    };
    if has_run && survey.count > 1 && run.is_drawn() {
        aside::say(format_args!(
            "assizectl: events without a key have one of {}. If it is interrupted, {goes_on}",
            run.name()
        ));
    }
    let mut report = Report::new(printer, (survey.count, survey.rows), run.is_routed(), domains);
    (report.left_out, report.rejects) = (survey.bad.count(), rejects.as_ref().map(|_| survey.bad.clone()));
    report.remarks = file.remarks();
    report.new_run = run.is_drawn().then(|| run.name().to_owned());
    tell_when_interrupted(goes_on.clone(), report.progress())?;
    report.stops_at_rejection = !command.keep_going && survey.count > 1 && file.is_dated();
    let import = Import { file: &file, survey: &survey, run: &run, domains };
    let may_use_wire = is_long && !command.accepted && !command.retry_rejected && !report.stops_at_rejection;
    let by_wire = match checked.wire.as_ref().filter(|_| may_use_wire) {
        Some(wire) => pipeline::send(import, encoder, wire, &cluster, &mut report),
        None => Ok(()),
    };
    match by_wire.and_then(|()| send_rest(import, command, &cluster, &mut report)) {
        Ok(()) => {
            write_rejects(rejects, command, &file, &report.rejects.take().unwrap_or_default())?;
            match notes {
                Some(notes) if report.is_as_expected() => notes.finish(),
                // The keys in a file of rejects belong to this run.
                Some(notes) if !report.has_applied() && command.rejects.is_none() => notes.forget(),
                Some(_) if has_run && command.run.is_none() => {
                    aside::say(format_args!("assizectl: {AFTER_A_FAILURE}"))
                }
                _ => {}
            }
            report.sum_up();
            Ok(if report.is_as_expected() { Exit::Success } else { Exit::No })
        }
        Err(why) if survey.is_alone && had_no_effect(&why) => {
            notes.into_iter().for_each(Notes::forget);
            Err(why)
        }
        Err(why) if survey.is_alone && survey.without_key == 0 => Err(why),
        Err(why) => {
            report.sum_up();
            Err(Ended::Partly { done: format!("{}; {goes_on}", report.progress()), why: Box::new(why) })
        }
    }
}

/// Whether the cluster has said for certain that the event has changed nothing.
fn had_no_effect(why: &Ended) -> bool {
    matches!(why, Ended::Problem { document, .. } if document["title"] == "Invalid event" || document["title"] == "Domain fault")
}

fn write_rejects(
    rejects: Option<Rejects>,
    command: &SubmitCommand,
    file: &EventFile,
    bad: &BadLines,
) -> Result<(), Ended> {
    let Some((rejects, path)) = rejects.zip(command.rejects.as_ref()) else { return Ok(()) };
    rejects.write(file, bad).map_err(|error| Ended::Io(format!("writing {}", path.display()), error))?;
    aside::say(format_args!("assizectl: {} has {} rows to correct", path.display(), bad.count()));
    Ok(())
}

/// What is sent.
#[derive(Clone, Copy)]
struct Import<'a> {
    file: &'a EventFile,
    survey: &'a Survey,
    run: &'a Run,
    domains: &'a Arc<DomainRegistry>,
}

/// Sends by HTTP what has no answer yet. Each event has its key, so it does no harm if some went another way before.
fn send_rest(
    Import { file, survey, run, domains }: Import<'_>,
    command: &SubmitCommand,
    cluster: &Cluster,
    report: &mut Report<'_, '_>,
) -> Result<(), Ended> {
    let mut answered = report.answered();
    if answered == survey.count {
        return Ok(());
    }
    let (mut pieces, mut mentions) =
        (Pieces::new("/v1/events", file, survey.is_alone), Mentions::new(domains));
    pieces.retries_rejected = command.retry_rejected;
    let is_one_by_one = report.stops_at_rejection;
    let mut reader = file.reader().map_err(|error| malformed(&error))?;
    let mut keys = run.keys();
    while let Some(event) = reader.read().map_err(|error| malformed(&error))? {
        let key = keys.next(event);
        if let Some(fewer) = answered.checked_sub(1) {
            answered = fewer;
            continue;
        }
        let (key, entities) = (command.key.clone().unwrap_or(key), mentions.joined(event));
        let mut tell =
            |piece: &Piece, answers: Vec<Value>| report.tell_piece(piece, answers, command.accepted);
        pieces.add(event, key, entities, cluster, &mut tell)?;
        if is_one_by_one {
            pieces.finish(cluster, &mut tell)?;
        }
        if report.has_stopped() {
            break;
        }
    }
    if command.accepted {
        // Only the last piece: a replica keeps no order between two requests that it has merely accepted.
        pieces.path = "/v1/events?wait=accepted";
    }
    pieces.finish(cluster, &mut |piece, answers| report.tell_piece(piece, answers, command.accepted))
}

/// The run that was named, or the one in which this command has begun. It refuses what would take effect twice (U10).
fn earlier_run(
    command: &SubmitCommand,
    file: &EventFile,
    has_run: bool,
    notes: Option<&Notes>,
    cluster: &Cluster,
) -> Result<Option<Run>, Ended> {
    let own = notes.and_then(Notes::own).filter(|_| !command.again);
    let age_of = |note: &Note| note.began.elapsed().unwrap_or_default();
    if let Some(run) = &command.run {
        let noted = own.filter(|note| note.run == run.name()).map(age_of);
        return check_age(run.name(), run.age(SystemTime::now()).or(noted), cluster)
            .map(|()| Some(run.clone()));
    }
    let Some(note) = own else {
        if command.retry_rejected && has_run {
            return Err(Ended::Usage(NOTHING_TO_RETRY.to_owned()));
        }
        let notes = notes.filter(|_| has_run && !command.again && !file.has_safe_repeats());
        return notes.map_or(Ok(()), |notes| notes.check_is_new(file)).map(|()| None);
    };
    if note.is_done && has_run && !command.retry_rejected {
        return Err(Ended::Usage(format!(
            "{} has applied this file already, {} s ago. To apply it once more, give --again. Nothing was sent",
            note.run,
            age_of(note).as_secs()
        )));
    }
    check_age(if has_run { &note.run } else { "the last import of this file" }, Some(age_of(note)), cluster)?;
    if has_run && !note.is_done {
        aside::say(format_args!(
            "assizectl: this command left {} unfinished, and goes on with it. No event takes effect twice",
            note.run
        ));
    }
    Ok(Run::named(&note.run).ok())
}

fn new_run(routing: Option<Routing>) -> Result<Run, Ended> {
    let now = SystemTime::now();
    let run = routing.map_or_else(|| Run::begun(now), |routing| Run::begun_for(now, routing));
    run.map_err(|error| Ended::Io("drawing the name of a run".to_owned(), io::Error::other(error)))
}

/// What is sent again must not be older than its keys live: they would be new ones.
fn check_age(run: &str, age: Option<Duration>, cluster: &Cluster) -> Result<(), Ended> {
    let Some(age) = age else { return Ok(()) };
    match cluster.read::<Caller>(cluster.about())?.keys_live_ms.map(Duration::from_millis) {
        Some(live) if age >= live => Err(Ended::Usage(format!(
            "{run} began {} s ago, and keys live for {} s: its events may be forgotten, and would take effect again. See \
             with `assizectl get` what is missing, and send that alone. To send all of it as new events, give --again",
            age.as_secs(),
            live.as_secs()
        ))),
        _ => Ok(()),
    }
}

/// Programs are told of an event that cannot be read as a replica tells of it.
pub(super) fn malformed(error: &FileError) -> Ended {
    let kind = "urn:problem-type:assize:malformed-request";
    let document = json!({"type": kind, "status": 400, "title": "Malformed request", "detail": error.why});
    Ended::Problem { status: 400, text: error.to_string(), document }
}

/// JSON, a file's name, or standard input, and the domains that read it. A table is read by the schema of its domain
/// among those, or else by the cluster's.
pub(super) fn file_of(
    events: &str,
    table: &TableFlags,
    domains: &DomainRegistry,
    at: &Where,
) -> Result<(EventFile, DomainRegistry), Ended> {
    let file = match events {
        "" => {
            let why = "there is nothing to submit: expected JSON, a file's name, or - for standard input";
            return Err(Ended::Usage(why.to_owned()));
        }
        text if is_json(text) => EventFile::of("what is submitted", text.into(), table),
        path => EventFile::read(path, table),
    };
    let mut file = file.map_err(|error| Ended::Usage(error.to_string()))?;
    let domains = with_described(domains, &file, at);
    if let Some(domain) = file.use_schema_in(&domains) {
        match Cluster::at(at)?.describe(domain) {
            Ok(described) => file.use_schema(&described["schema"]["event"]),
            // The replica is too old to describe a domain, or lacks this one and will say so of the first row.
            Err(Ended::Problem { status: 400 | 404, .. }) => {}
            Err(other) => return Err(other),
        }
    }
    Ok((file, domains))
}

/// Whether an argument has the events themselves, and not the name of their file.
fn is_json(events: &str) -> bool {
    events.trim_start().starts_with(['{', '['])
}

/// The program's domains, with those of a file as the cluster describes them (Z14). No failure counts here: a replica
/// judges each event that this program cannot encode, and names its line.
fn with_described(own: &DomainRegistry, file: &EventFile, at: &Where) -> DomainRegistry {
    let mut domains = own.clone();
    let wanted = described::wanted_by(file, NAMING_EVENTS, own);
    if !wanted.is_empty()
        && let Ok(cluster) = Cluster::at(at)
    {
        let answers = wanted.iter().map_while(|name| cluster.read(&format!("/v1/domains/{name}")).ok());
        for answer in answers.filter(|answer| described::replaces(answer, own)) {
            let _ = described::adopt(&mut domains, &answer);
        }
    }
    domains
}

/// A whole pass would slow every large import. A domain that first comes behind so many events goes by HTTP.
const NAMING_EVENTS: usize = 1000;

const AFTER_A_FAILURE: &str = "a repeat of this command applies nothing twice. --retry-rejected gives rejected events \
    another try, and --rejects FILE writes their rows down for a correction";
const HAS_ORIGIN: &str = "it has an \"origin\", so it comes from `backup events`. Sent again, it gets today's time, and \
    its outcome may change. Nothing was sent. Undo events with `restore --without`, or give --resend";
const NOTHING_TO_RETRY: &str = "--retry-rejected finds no run of this file and these options. If you have corrected \
    the file, send only the corrected rows, with --again. Otherwise name the run with --run";

/// So few events are answered before a second kind of connection, or keys of one shard, would pay.
const BY_HTTP_MAX: u64 = 1000;
