//! The first pass over a file: what it holds, before anybody is asked.

use assize_domain::{DomainId, DomainRegistry, EngineReason, Payload, calls};
use assize_tools::events::{
    BadLines, EncodedEvent, Encoder, EventFile, FileError, GivenEvent, Recounts, Spellings, too_large,
};
use assize_wire::event::EVENT_HEADER_BYTES;
use assize_wire::limits::{TRANSACTION_BYTES_MAX, TRANSACTION_USES_MAX, padded};
use assize_wire::transaction::HEAD_BYTES;

use super::malformed;
use super::report::StatusLine;
use crate::cli::SubmitCommand;
use crate::exit::Ended;

/// What a file holds.
#[derive(Default)]
pub(super) struct Survey {
    pub(super) bad: BadLines,
    /// The lines of `backup events` that the engine sends by itself: internal events, and the steps of calls.
    pub(super) of_engine: BadLines,
    /// The pass has come to the file's end.
    pub(super) is_whole: bool,
    /// Events that this program cannot encode.
    pub(super) unencoded: u64,
    pub(super) recounts: Recounts,
    /// Events and transactions, each of which gets one answer.
    pub(super) count: u64,
    /// The same before rows are gathered.
    pub(super) read: u64,
    /// Events, those within transactions included.
    pub(super) rows: u64,
    pub(super) without_key: u64,
    /// The first line that `backup events` has written.
    pub(super) first_with_origin: Option<u64>,
    /// Whether any event brings its own deadline.
    pub(super) has_deadlines: bool,
    /// It goes by itself, and what was not evaluated is a problem.
    pub(super) is_alone: bool,
    /// The first events, the first of each further layout, and the first that this program cannot encode. Each has the
    /// bytes that this program makes of it.
    pub(super) samples: Vec<(GivenEvent, Option<(DomainId, Payload)>)>,
}

impl Survey {
    pub(super) fn of(
        file: &EventFile,
        domains: &DomainRegistry,
        encoder: &mut Encoder<'_>,
    ) -> Result<Survey, Ended> {
        Survey::read(file, domains, encoder).map_err(|error| malformed(&error))
    }

    /// The same with what `--key` says.
    pub(super) fn under_key(self, command: &SubmitCommand) -> Result<Survey, Ended> {
        let mut survey: Survey = self;
        if let Some(key) = &command.key {
            let count = survey.count;
            if count > 1 {
                let why = format!("--key is for one event, and there are {count}: give each its own \"key\"");
                return Err(Ended::Usage(why));
            }
            if survey.samples[0].0.key.as_ref().is_some_and(|named| named != key) {
                return Err(Ended::Usage("the event has another \"key\" than --key".to_owned()));
            }
            survey.without_key = 0;
        }
        Ok(survey)
    }

    fn read(
        file: &EventFile,
        domains: &DomainRegistry,
        encoder: &mut Encoder<'_>,
    ) -> Result<Survey, FileError> {
        let mut survey = Survey::default();
        let (mut reader, mut spellings, mut line) =
            (file.rows()?, Spellings::of(file, domains), StatusLine::new());
        let mut layouts: Vec<Option<(DomainId, u16, bool)>> = Vec::new();
        let mut sizes: Vec<Size> = Vec::new();
        let is_count: bool = file.may_recount();
        while !survey.bad.is_full() {
            let event = match reader.read_encoded(encoder) {
                Ok(Some(event)) => event,
                Ok(None) => {
                    survey.is_whole = true;
                    break;
                }
                Err(error) => {
                    survey.bad.add(error.line, &error.why);
                    if reader.goes_on() { continue } else { break }
                }
            };
            survey.unencoded += u64::from(event.payload.is_none());
            let is_logged = event.unseen.is_some_and(|given| given.origin.is_some());
            if is_logged && (is_internal(&event, domains) || is_step(&event, domains)) {
                survey.of_engine.add(event.place.line, "");
            } else if is_internal(&event, domains) {
                survey.bad.add(event.place.line, EngineReason::Internal.words());
            }
            if is_count {
                survey.recounts.note(&event);
            }
            let expects = event.expect.0.is_some();
            let is_first: bool = event.place.group.is_none_or(|group| group.number as usize == sizes.len());
            if let Err(why) = note_size(&event, &mut sizes) {
                survey.bad.add(event.place.line, &why);
            }
            survey.count += u64::from(is_first);
            survey.read += 1;
            survey.rows += event.unseen.map_or(0, |given| given.members().len() as u64).max(1);
            survey.without_key += u64::from(is_first && event.place.key.is_none());
            survey.has_deadlines |= event.deadline_ns.is_some();
            survey.is_alone = survey.count == 1 && !expects;
            if let Some(given) = event.unseen {
                spellings.note(given);
                if given.origin.is_some() {
                    survey.first_with_origin.get_or_insert(given.line);
                }
                let layout = event.payload.map(|(domain, version, _)| (domain, version, expects));
                let is_first = !layouts.contains(&layout);
                if is_first || survey.read <= FIRST_SAMPLES {
                    let payload = event
                        .payload
                        .map(|(domain, version, bytes)| (domain, Payload { version, bytes: bytes.into() }));
                    survey.samples.push((given.clone(), payload));
                }
                layouts.extend(is_first.then_some(layout));
            }
            if survey.read.is_multiple_of(1 << 16) {
                line.show(format_args!("checked {} events", survey.read));
            }
        }
        spellings.add_twins(&mut survey.bad)?;
        Ok(survey)
    }
}

fn is_internal(event: &EncodedEvent<'_>, domains: &DomainRegistry) -> bool {
    event.payload.is_some_and(|(domain, _, payload)| {
        domains
            .newest_of(domain)
            .is_some_and(|known| assize_domain::is_internal(known.internal_events(), payload))
    })
}

fn is_step(event: &EncodedEvent<'_>, domains: &DomainRegistry) -> bool {
    event.payload.is_some_and(|(domain, _, payload)| calls::is_step(payload, || domains.newest_of(domain)))
}

/// The bytes of a transaction's rows so far, and the entities that they name.
type Size = (usize, usize);

/// Refuses a row that makes its transaction too large, so that no part of the file is sent.
fn note_size(row: &EncodedEvent<'_>, sizes: &mut Vec<Size>) -> Result<(), String> {
    let Some(group) = row.place.group else { return Ok(()) };
    sizes.resize(sizes.len().max(group.number as usize + 1), (HEAD_BYTES, 0));
    let (bytes, uses) = &mut sizes[group.number as usize];
    *bytes += EVENT_HEADER_BYTES + row.payload.map_or(0, |(_, _, payload)| padded(payload.len()));
    *uses += row.entities.matches('\0').count();
    if *bytes > TRANSACTION_BYTES_MAX {
        return Err(too_large(group, &format!("{TRANSACTION_BYTES_MAX} bytes")));
    }
    if *uses > TRANSACTION_USES_MAX {
        return Err(too_large(group, &format!("{TRANSACTION_USES_MAX} uses of entities")));
    }
    Ok(())
}

const FIRST_SAMPLES: u64 = 16;
