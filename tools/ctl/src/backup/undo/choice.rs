//! The events that are undone, and those that take their places. A line's origin says where it belongs, so the order of
//! a file's lines plays no part.

use std::collections::BTreeMap;
use std::path::Path;

use assize_domain::{DomainRegistry, Event};
use assize_node::agreed::Agreed;
use assize_tools::client::NewEvent;
use assize_tools::described;
use assize_tools::events::{EventFile, FileError, GivenEvent, TableFlags, position_text};
use assize_tools::shown::{harmless, shortened};
use assize_wire::event::encode_event;
use assize_wire::transaction::{encode_head, events_in};
use assize_wire::{EventKey, Hash, Position, Slot, StreamTime};

use crate::backup::Point;
use crate::backup::logged::Logged;
use crate::backup::point::OutOfReach;
use crate::cli::RestoreCommand;
use crate::exit::Ended;

/// Invariant: it undoes at least one event.
pub(super) struct Choice {
    undone: BTreeMap<Position, Undone>,
    /// The names of the files that were read.
    files: Vec<String>,
    /// It has only the positions, because the events may be those of modules.
    pub(super) is_partial: bool,
}

/// Those of `--without` and `--corrected`. They may be read twice, and one may be the standard input.
pub(super) struct Files {
    without: Option<EventFile>,
    corrected: Option<EventFile>,
}

impl Files {
    /// None if the command names no file.
    pub(super) fn of(command: &RestoreCommand) -> Result<Option<Files>, Ended> {
        let read = |path: &Path| {
            EventFile::read(&path.to_string_lossy(), &TableFlags::default()).map_err(unreadable)
        };
        let without = command.without.as_deref().map(read).transpose()?;
        let corrected = command.corrected.as_deref().map(read).transpose()?;
        Ok((without.is_some() || corrected.is_some()).then_some(Files { without, corrected }))
    }
}

struct Undone {
    line: Line,
    /// What that line says of the log's event. One of `--corrected` may have another key and another event.
    key: Option<EventKey>,
    event: Option<Hash>,
    is_found: bool,
    instead: Vec<Added>,
}

impl Undone {
    /// Whatever the log has at its position.
    fn unnamed(line: Line) -> Undone {
        Undone { line, key: None, event: None, is_found: false, instead: Vec::new() }
    }
}

struct Added {
    line: Line,
    key: EventKey,
    event: NewEvent,
}

#[derive(Clone, Copy)]
struct Line {
    /// Its place in `files`.
    file: usize,
    number: u64,
}

impl Choice {
    /// What the files ask for.
    pub(super) fn read(files: &Files, domains: &DomainRegistry) -> Result<Choice, Ended> {
        Choice::read_as(files, domains, false)
    }

    /// The same before the log has shown its modules. If the result is partial, read the files again with those.
    pub(super) fn read_early(files: &Files, own: &DomainRegistry) -> Result<Choice, Ended> {
        Choice::read(files, own).or_else(|refusal| {
            let mut all = files.without.iter().chain(&files.corrected);
            match all.any(|file| !described::wanted_by(file, usize::MAX, own).is_empty()) {
                true => Choice::read_as(files, own, true),
                false => Err(refusal),
            }
        })
    }

    fn read_as(files: &Files, domains: &DomainRegistry, is_partial: bool) -> Result<Choice, Ended> {
        let mut choice = Choice { undone: BTreeMap::new(), files: Vec::new(), is_partial };
        if let Some(file) = &files.without {
            choice.read_file(file, |choice, line, given| choice.undo(line, given, domains))?;
        }
        if let Some(file) = &files.corrected {
            let mut place: Option<Position> = choice.undone.keys().next().copied();
            choice.read_file(file, |choice, line, given| {
                place = given.origin.as_ref().map(|origin| origin.position).or(place);
                choice.add(line, place.ok_or(NO_PLACE)?, given, domains)
            })?;
        }
        Ok(choice)
    }

    fn read_file(
        &mut self,
        file: &EventFile,
        mut take: impl FnMut(&mut Choice, Line, &GivenEvent) -> Result<(), String>,
    ) -> Result<(), Ended> {
        let mut is_empty: bool = true;
        self.files.push(file.name.clone());
        for given in file.events() {
            let given: GivenEvent = given.map_err(unreadable)?;
            let line = Line { file: self.files.len() - 1, number: given.line };
            take(self, line, &given).map_err(|why| self.refuse(line, &why))?;
            is_empty = false;
        }
        if is_empty { Err(refusal(&file.name, 0, "there is no event in it")) } else { Ok(()) }
    }

    fn undo(&mut self, line: Line, given: &GivenEvent, domains: &DomainRegistry) -> Result<(), String> {
        let position: Position = given.origin.as_ref().ok_or(NO_ORIGIN)?.position;
        if self.is_partial {
            self.undone.insert(position, Undone::unnamed(line));
            return Ok(());
        }
        let bytes: Vec<u8> = bytes_of(&encoded(given, domains)?, EventKey(0), StreamTime(0));
        let event: Hash = digest_of(events_in(&bytes).filter(|event| !event.is_head()));
        let undone =
            Undone { line, key: key_of(given), event: Some(event), is_found: false, instead: Vec::new() };
        match self.undone.insert(position, undone) {
            Some(other) if other.event != Some(event) => {
                Err(format!("line {} has the same origin, and another event", other.line.number))
            }
            _ => Ok(()),
        }
    }

    fn add(
        &mut self,
        line: Line,
        place: Position,
        given: &GivenEvent,
        domains: &DomainRegistry,
    ) -> Result<(), String> {
        let instead: &mut Vec<Added> =
            &mut self.undone.entry(place).or_insert_with(|| Undone::unnamed(line)).instead;
        if self.is_partial {
            return Ok(());
        }
        let event: NewEvent = encoded(given, domains)?;
        let key_of_place =
            || EventKey::of_text(&format!("instead of {}/{}", position_text(place), instead.len()));
        let key: EventKey = key_of(given).unwrap_or_else(key_of_place);
        instead.push(Added { line, key, event });
        Ok(())
    }

    /// The slot before the first undone event.
    pub(super) fn begins_after(&self) -> Slot {
        Slot(self.undone.keys().next().expect("it undoes an event").slot.0 - 1)
    }

    /// Refuses an end that lies before an undone event.
    pub(super) fn check_end(&self, to: Option<Point>) -> Result<(), Ended> {
        match (to, self.undone.last_key_value()) {
            (Some(Point::Slot(end)), Some((position, undone))) if position.slot.0 > end => {
                Err(self.refuse_missing(*position, undone, Slot(end)))
            }
            _ => Ok(()),
        }
    }

    /// Looks at the next event of the log. A file of another cluster must not undo whatever has its positions here.
    pub(super) fn find(&mut self, logged: &Logged, domains: &DomainRegistry) -> Result<(), Ended> {
        let Some(undone) = self.undone.get_mut(&logged.position) else { return Ok(()) };
        undone.is_found = true;
        let line: Line = undone.line;
        let has_counted: bool = logged.outcomes().next().is_some_and(|first| first.status.is_recorded());
        if !has_counted || logged.is_of_engine(domains) || undone.key.is_some_and(|key| key != logged.key()) {
            let position: String = position_text(logged.position);
            return Err(
                self.refuse(line, &format!("the log has another event at {position}. {OF_THIS_CLUSTER}"))
            );
        }
        if logged.is_of_sweep() {
            return Err(self.refuse(line, OF_SWEEP));
        }
        if undone.event.is_some_and(|event| event != digest_of(logged.members())) {
            return Err(self.refuse(line, CHANGED));
        }
        Ok(())
    }

    /// The log has ended with this slot.
    pub(super) fn check_all_found(&self, end: Slot) -> Result<(), Ended> {
        match self.undone.iter().find(|(_, undone)| !undone.is_found) {
            Some((position, undone)) => Err(self.refuse_missing(*position, undone, end)),
            None => Ok(()),
        }
    }

    /// Names the line that asks for a past which the archive lacks. Its file may be left from an earlier undo.
    pub(super) fn blame(&self, error: Ended) -> Ended {
        let Ended::OutOfReach(refusal) = &error else { return error };
        let OutOfReach::BeforeTheBases(oldest) = **refusal else { return error };
        let (position, undone) = self.undone.first_key_value().expect("it undoes an event");
        let why: String = format!(
            "its event is at {}, and the archive does not reach so far back. {oldest} If this file is left from an \
             earlier undo, leave it out",
            position_text(*position)
        );
        self.refuse(undone.line, &why)
    }

    fn refuse_missing(&self, position: Position, undone: &Undone, end: Slot) -> Ended {
        let place: String = position_text(position);
        let why: String = match position.slot > end {
            true => format!(
                "its event is at {place}, and the restore ends with slot {end}. Here --to names the end of the whole \
                 history, so you can leave it out"
            ),
            false => format!("the log has no event at {place}. {OF_THIS_CLUSTER}"),
        };
        self.refuse(undone.line, &why)
    }

    pub(super) fn undoes(&self, position: Position) -> bool {
        self.undone.contains_key(&position)
    }

    /// The events that take the place of an undone one, with its time and its submitter.
    pub(super) fn instead_of(&self, undone: &Logged, agreed: &Agreed) -> Result<Vec<Logged>, Ended> {
        let mut all: Vec<Logged> = Vec::new();
        for Added { line, key, event } in &self.undone[&undone.position].instead {
            let events: Vec<u8> = bytes_of(event, *key, StreamTime(undone.time.0 + 1));
            if event.weight() > agreed.stripe_events_max as usize
                || events.len() as u64 > agreed.stripe_bytes_max / 2
            {
                return Err(self.refuse(*line, "it is too large for this cluster's batches"));
            }
            let position = Position { shard: agreed.routing().shard_of_key(*key), ..undone.position };
            all.push(Logged { position, events, outcomes: Vec::new(), ..*undone });
        }
        Ok(all)
    }

    /// Equal for files that ask for the same, however they were saved.
    pub(super) fn digest(&self) -> Hash {
        let mut hasher = blake3::Hasher::new();
        for (position, undone) in &self.undone {
            hasher.update(format!("{} {}\n", position_text(*position), undone.instead.len()).as_bytes());
            for added in &undone.instead {
                hasher.update(&bytes_of(&added.event, added.key, StreamTime(0)));
            }
        }
        Hash(hasher.finalize().into())
    }

    pub(super) fn undone(&self) -> usize {
        self.undone.len()
    }

    pub(super) fn added(&self) -> usize {
        self.undone.values().map(|undone| undone.instead.len()).sum()
    }

    fn refuse(&self, line: Line, why: &str) -> Ended {
        refusal(&self.files[line.file], line.number, why)
    }
}

fn unreadable(FileError { file, line, why, .. }: FileError) -> Ended {
    refusal(&file, line, &why)
}

/// Line 0 stands for the whole file.
fn refusal(file: &str, line: u64, why: &str) -> Ended {
    let place: String = if line > 0 { format!("{file}, line {line}") } else { file.to_owned() };
    Ended::Usage(format!("{}: {}. Nothing was restored", harmless(&place), shortened(&harmless(why))))
}

fn key_of(given: &GivenEvent) -> Option<EventKey> {
    let text: &str = given.key.as_deref()?;
    Some(assize_api::hashed_key(text).map_or_else(|| EventKey::of_text(text), EventKey))
}

fn encoded(given: &GivenEvent, domains: &DomainRegistry) -> Result<NewEvent, String> {
    let alone = |given: &GivenEvent| {
        let (domain, payload) = given.encode(domains)?;
        if domains.is_catalog(domain) {
            return Err("only a publish changes the modules".to_owned());
        }
        let event = NewEvent::new(domain, payload.version, payload.bytes);
        event.check().map(|()| event).map_err(|error| error.to_string())
    };
    if given.members().is_empty() {
        return alone(given);
    }
    let mut members: Vec<NewEvent> = Vec::new();
    for (at, member) in given.members().iter().enumerate() {
        members.push(alone(member).map_err(|why| format!("all[{at}]: {why}"))?);
    }
    NewEvent::all(&members).map_err(|error| error.to_string())
}

/// As a stripe has it.
fn bytes_of(event: &NewEvent, key: EventKey, deadline: StreamTime) -> Vec<u8> {
    let mut bytes: Vec<u8> = Vec::new();
    if event.is_transaction() {
        encode_head(&mut bytes, key, deadline, event.members().count() as u32);
        bytes.extend_from_slice(&event.payload);
    } else {
        encode_event(&mut bytes, key, deadline, event.domain, event.version, &event.payload)
            .expect("it was checked");
    }
    bytes
}

/// Of what these events say, whoever sent them and how.
fn digest_of<'a>(events: impl Iterator<Item = Event<'a>>) -> Hash {
    let mut bytes: Vec<u8> = Vec::new();
    for event in events {
        encode_event(
            &mut bytes,
            EventKey(0),
            StreamTime(0),
            event.domain(),
            event.version(),
            event.payload(),
        )
        .expect("it was an event before");
    }
    Hash::of(&bytes)
}

const NO_ORIGIN: &str =
    "it has no \"origin\" with a \"position\". --without takes lines that `backup events` wrote";
const NO_PLACE: &str = "it has no \"origin\" with a \"position\", and neither has a line before it. Name the events that \
    it replaces with --without";
const CHANGED: &str = "its event is not the one that the log has at its position. --without takes lines as `backup \
    events` wrote them, and --corrected takes corrected ones";
const OF_SWEEP: &str = "a backfill has sent its event, and an undo runs each backfill anew. Leave the line out, or end \
    before that publish with --to";
const OF_THIS_CLUSTER: &str = "Take the lines from `backup events` of the cluster that you restore";
