//! Finds all bad lines of a file before anything is sent, and refuses the file or leaves them out (U9, U13).

use std::collections::HashMap;

use assize_api::CheckAnswer;
use assize_domain::DomainRegistry;
use assize_tools::aside;
use assize_tools::events::{
    BadLines, Encoder, EventFile, FileError, GivenEvent, Rejects, Repeated, TableFlags,
};
use assize_tools::shown::{harmless, shortened, shown};
use serde::Deserialize;
use serde_json::{Value, json};

use super::check::{ANY_KEY, nothing_was_sent};
use super::pieces::{Piece, Pieces};
use super::survey::Survey;
use super::{malformed, write_rejects};
use crate::cli::SubmitCommand;
use crate::exit::Ended;
use crate::remote::Cluster;

/// The survey of what will be sent. Its bad lines are those that were left out.
pub(super) fn triage<'a>(
    file: &mut EventFile,
    command: &SubmitCommand,
    (domains, encoder): (&'a DomainRegistry, &mut Encoder<'a>),
    rejects: &mut Option<Rejects>,
) -> Result<Survey, Ended> {
    let mut survey = Survey::of(file, domains, encoder)?;
    let left_out: usize = survey.of_engine.count();
    if command.resend && left_out > 0 {
        aside::say(format_args!(
            "assizectl: {left_out} internal events and steps of calls are left out: the cluster makes those anew"
        ));
        file.pass_over(survey.of_engine);
        *encoder = Encoder::new(domains);
        survey = Survey::of(file, domains, encoder)?;
    }
    if command.key.is_none()
        && survey.unencoded > 0
        && (survey.read > 1 || survey.bad.count() > 0 || command.table.each_row.is_some())
    {
        let asked = ask_about_unencoded(file, command, domains, &mut survey.bad);
        if survey.bad.count() == 0 || command.skip_bad {
            asked?;
        }
    }
    let sums = std::mem::take(&mut survey.recounts).sums();
    if !sums.is_empty() && matches!(command.repeated, None | Some(Repeated::Refuse)) {
        tell_recounts(file, encoder, &sums, &mut survey.bad)?;
    }
    let mut bad: BadLines = std::mem::take(&mut survey.bad);
    if let Some(first) = bad.first(&file.name) {
        let is_whole: bool = survey.is_whole && !bad.is_full();
        if !command.skip_bad || !is_whole {
            write_rejects(rejects.take().filter(|_| is_whole), command, file, &bad)?;
            return Err(refusal(&first, &bad, is_whole, &command.table));
        }
        // Whoever adds the option afterwards begins a new run, which would apply the good rows again.
        let is_undecoded = |(why, _): &(&str, Vec<u64>)| why.contains("--encoding");
        if let Some((why, lines)) = bad.by_cause().into_iter().find(is_undecoded)
            && file.lacks_encoding()
        {
            let why = format!("{why}. Nothing was sent. To leave such rows out, give --encoding utf-8");
            return Err(malformed(&FileError::new(&file.name, lines[0], why)));
        }
        file.leave_out(&mut bad).map_err(|error| malformed(&error))?;
        aside::say(format_args!(
            "assizectl: {} bad rows are left out:{}",
            bad.count(),
            shortened(&harmless(&bad.listed()))
        ));
    }
    if command.repeated == Some(Repeated::Sum) && !sums.is_empty() {
        file.sums = sums;
    }
    if bad.count() + file.sums.len() > 0 {
        // A survey takes its samples from the events that the encoder has not seen.
        *encoder = Encoder::new(domains);
        survey = Survey::of(file, domains, encoder)?;
    }
    if survey.count == 0 {
        write_rejects(rejects.take(), command, file, &bad)?;
        return Err(malformed(&FileError::new(
            &file.name,
            0,
            if bad.count() == 0 { "there is no event in it" } else { "all its rows are bad" },
        )));
    }
    match survey.bad.first(&file.name) {
        Some(error) => Err(malformed(&error)),
        None => Survey {
            is_alone: survey.is_alone && bad.count() == 0 && rejects.is_none() && !command.retry_rejected,
            bad,
            ..survey
        }
        .under_key(command),
    }
}

/// A replica may know more domains and newer ones, so it judges what this program cannot encode.
fn ask_about_unencoded(
    file: &EventFile,
    command: &SubmitCommand,
    domains: &DomainRegistry,
    bad: &mut BadLines,
) -> Result<(), Ended> {
    let (cluster, mut reader) = (Cluster::at(&command.at)?, file.rows().map_err(|error| malformed(&error))?);
    let (mut pieces, mut is_over) = (Pieces::new("/v1/events/check?errors=each", file, false), false);
    while !is_over && !bad.is_full() {
        let mut events: Vec<GivenEvent> = Vec::new();
        while !is_over && events.len() < ASKED_TOGETHER {
            match reader.read() {
                Ok(Some(event)) => events.extend(event.encode_any(domains).is_none().then(|| event.clone())),
                Ok(None) => is_over = true,
                Err(_) => is_over = !reader.goes_on(),
            }
        }
        let mut rest: &[GivenEvent] = &events;
        let mut note = |piece: &Piece, answers: Vec<Value>| {
            let asked: &[GivenEvent] = rest.split_off(..piece.events.len()).unwrap_or_default();
            for refused in
                answers.iter().filter_map(|answer| CheckAnswer::deserialize(answer).ok()?.malformed).flatten()
            {
                asked
                    .get(refused.event)
                    .into_iter()
                    .for_each(|event| bad.add(event.line, &file.with_advice(event, &refused.detail)));
            }
            Ok(())
        };
        let added = events
            .iter()
            .try_for_each(|event| pieces.add(event, ANY_KEY.to_owned(), String::new(), &cluster, &mut note));
        added.and_then(|()| pieces.finish(&cluster, &mut note)).map_err(nothing_was_sent)?;
    }
    Ok(())
}

/// Notes the rows that count one item as bad.
fn tell_recounts(
    file: &EventFile,
    encoder: &mut Encoder<'_>,
    sums: &HashMap<u64, (u64, u128)>,
    bad: &mut BadLines,
) -> Result<(), Ended> {
    let mut reader = file.rows().map_err(|error| malformed(&error))?;
    loop {
        let row = match reader.read_encoded(encoder) {
            Ok(Some(row)) => row,
            Ok(None) => break,
            Err(_) => {
                if reader.goes_on() {
                    continue;
                } else {
                    break;
                }
            }
        };
        if sums.contains_key(&row.place.line) {
            let name = shown(row.entities.trim_end_matches('\0'));
            let why = format!(
                "{name} is counted in several rows. --repeated sum adds them up, and --repeated last takes the last"
            );
            bad.add(row.place.line, &why);
        }
    }
    Ok(())
}

/// It begins as the refusal of the first line alone, which scripts may read.
fn refusal(first: &FileError, bad: &BadLines, is_whole: bool, table: &TableFlags) -> Ended {
    let mut ended: Ended = malformed(first);
    if let Ended::Problem { text, document, .. } = &mut ended {
        document["bad_lines"] = bad
            .by_cause()
            .into_iter()
            .map(|(detail, lines)| json!({"detail": detail, "lines": lines}))
            .collect();
        if bad.count() > 1 {
            let advice: &str = match (is_whole, table.each_row.is_some()) {
                (false, _) => "\nThe rest of the file was not checked",
                (true, true) if table.order_by.is_some() => {
                    "\nNothing was sent, because no row could follow later in its place"
                }
                (true, true) => {
                    "\n--skip-bad sends the good rows, and --rejects FILE writes the others to a file"
                }
                (true, false) => "",
            };
            *text += &format!(
                "\n{} lines are bad. By cause, with the first example of each:{}{advice}",
                bad.count(),
                bad.listed()
            );
        }
    }
    ended
}

const ASKED_TOGETHER: usize = 1000;
