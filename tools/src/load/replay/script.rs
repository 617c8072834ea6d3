//! A file of events, read whole before anything is sent: a bad line is found out while nothing has happened yet.

use std::collections::HashMap;

use assize_domain::DomainRegistry;
use assize_wire::{EventKey, Hash};

use super::event_line::Line;
use crate::events::{EventFile, FileError, Run, Spellings};

/// The events of a file, in its order.
#[derive(Clone, Debug)]
pub struct Script {
    /// The file, as it was given.
    pub file: String,
    /// Of its bytes: two replays of equal files are of the same events.
    pub hash: Hash,
    lines: Vec<Line>,
    /// By line: which of the keys it has, if other lines have it, too.
    shared_keys: Vec<Option<u32>>,
    keys_shared: u32,
}

impl Script {
    /// The events of a file, in whose order their times must be. Those that have no key have one of this run.
    ///
    /// # Errors
    /// [`FileError`] says which line is not one, why, and what is accepted.
    pub fn of(file: &EventFile, run: &Run, domains: &DomainRegistry) -> Result<Script, FileError> {
        let fail = |line, why: String| FileError::new(&file.name, line, why);
        let mut lines: Vec<Line> = Vec::new();
        let (mut reader, mut spellings) = (file.reader()?, Spellings::of(file, domains));
        let mut keys = run.keys();
        while let Some(given) = reader.read()? {
            spellings.note(given);
            let (number, at_ms) = (given.line, given.at_ms);
            let mut line = Line::of(given, keys.next(given), run, domains)
                .map_err(|why| fail(number, file.with_advice(given, &why)))?;
            match (lines.last(), at_ms) {
                // One that does not say when goes right after the one before it.
                (Some(before), None) => line.at_ns = before.at_ns,
                (Some(before), Some(at_ms)) if before.at_ns > line.at_ns => {
                    let before = before.number;
                    let why = format!(
                        "\"at_ms\" is {at_ms}, which is before that of line {before}: sort the lines by their time"
                    );
                    return Err(fail(number, why));
                }
                _ => {}
            }
            lines.push(line);
        }
        spellings.finish()?;
        match lines.len() {
            0 => Err(fail(0, "there is no event in it".to_owned())),
            count if count > LINES_MAX => {
                Err(fail(0, format!("{count} events; expected at most {LINES_MAX}: split the file")))
            }
            _ => Ok(Script::new(file.name.clone(), file.hash, lines)),
        }
    }

    fn new(file: String, hash: Hash, lines: Vec<Line>) -> Script {
        let mut counts: HashMap<EventKey, u32> = HashMap::new();
        lines.iter().for_each(|line| *counts.entry(line.key).or_default() += 1);
        let (mut numbers, mut shared_keys) = (HashMap::new(), Vec::with_capacity(lines.len()));
        for line in &lines {
            let next = numbers.len() as u32;
            let is_shared = counts[&line.key] > 1;
            shared_keys.push(is_shared.then(|| *numbers.entry(line.key).or_insert(next)));
        }
        Script { file, hash, lines, shared_keys, keys_shared: numbers.len() as u32 }
    }

    /// Its events.
    #[must_use]
    pub fn lines(&self) -> &[Line] {
        &self.lines
    }

    /// Which of the keys that several lines have a line has: lines with the same key are one event and its retries.
    pub(super) fn shared_key(&self, line: u32) -> Option<usize> {
        self.shared_keys[line as usize].map(|number| number as usize)
    }

    /// How many keys several lines have.
    pub(super) fn keys_shared(&self) -> usize {
        self.keys_shared as usize
    }

    /// When its last event is sent, in nanoseconds since it begins.
    #[must_use]
    pub fn length_ns(&self) -> u64 {
        self.lines.last().map_or(0, |line| line.at_ns)
    }
}

/// Lines are numbered in 32 bits.
const LINES_MAX: usize = u32::MAX as usize;
