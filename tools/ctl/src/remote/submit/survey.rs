//! The first pass over a file: what it holds, before anybody is asked.

use assize_domain::{DomainId, DomainRegistry, Payload};
use assize_tools::events::{Encoder, EventFile, FileError, GivenEvent, Spellings};

use super::malformed;
use super::report::StatusLine;
use crate::cli::SubmitCommand;
use crate::exit::Ended;

/// What a file holds.
pub(super) struct Survey {
    pub(super) count: u64,
    pub(super) without_key: u64,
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
        command: &SubmitCommand,
        domains: &DomainRegistry,
        encoder: &mut Encoder<'_>,
    ) -> Result<Survey, Ended> {
        let mut survey = Survey::read(file, domains, encoder).map_err(|error| malformed(&error))?;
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
        let mut survey =
            Survey { count: 0, without_key: 0, has_deadlines: false, is_alone: false, samples: Vec::new() };
        let (mut reader, mut spellings, mut line) =
            (file.reader()?, Spellings::of(file, domains), StatusLine::new());
        let mut layouts: Vec<Option<(DomainId, u16, bool)>> = Vec::new();
        while let Some(event) = reader.read_encoded(encoder)? {
            let expects = event.expect.0.is_some();
            survey.count += 1;
            survey.without_key += u64::from(event.place.key.is_none());
            survey.has_deadlines |= event.deadline_ns.is_some();
            survey.is_alone = survey.count == 1 && !expects;
            if let Some(given) = event.unseen {
                spellings.note(given);
                let layout = event.payload.map(|(domain, version, _)| (domain, version, expects));
                let is_first = !layouts.contains(&layout);
                if is_first || survey.count <= FIRST_SAMPLES {
                    let payload = event
                        .payload
                        .map(|(domain, version, bytes)| (domain, Payload { version, bytes: bytes.into() }));
                    survey.samples.push((given.clone(), payload));
                }
                layouts.extend(is_first.then_some(layout));
            }
            if survey.count.is_multiple_of(1 << 16) {
                line.show(format_args!("checked {} events", survey.count));
            }
        }
        spellings.finish()?;
        match survey.count {
            0 => Err(FileError::new(&file.name, 0, "there is no event in it")),
            _ => Ok(survey),
        }
    }
}

const FIRST_SAMPLES: u64 = 16;
