//! `--all-by COLUMN`: the rows with one cell there are one transaction, which stands at the place of its first row.
//!
//! A first pass counts the rows of each. So a later pass knows when one is whole, and holds only those rows in memory
//! that wait behind a transaction which is not.

use std::collections::{HashMap, VecDeque};

use assize_client::NewEvent;
use assize_wire::limits::TRANSACTION_EVENTS_MAX;

use super::Mistake;
use super::encoder::{EncodedEvent, Encoder};
use super::given::{GivenEvent, Group, What};
use super::names::check_name;
use super::table::Table;
use crate::shown::shown;

/// Tells the transaction of each row of one pass.
pub(super) struct Groups {
    pub(super) place: usize,
    /// `COLUMN=`.
    prefix: String,
    /// `--text` names the column.
    is_text: bool,
    numbers: HashMap<String, u32, ahash::RandomState>,
    /// How many rows each has had.
    pub(super) rows: Vec<u32>,
}

impl Groups {
    pub(super) fn new(column: &str, place: usize, is_text: bool) -> Groups {
        Groups { place, is_text, prefix: format!("{column}="), numbers: HashMap::default(), rows: Vec::new() }
    }

    pub(super) fn check(&self, cell: &str) -> Result<(), String> {
        if self.is_text && !cell.is_empty() {
            Ok(())
        } else {
            check_name(self.prefix.trim_end_matches('='), cell)
        }
    }

    /// Makes `group` that of the next row, which has this cell. Returns the row's number within it, from 1.
    pub(super) fn note(&mut self, cell: &str, group: &mut Group) -> Result<u32, String> {
        // Rows of one transaction mostly follow each other.
        if group.name.strip_prefix(&self.prefix) != Some(cell) {
            self.check(cell)?;
            group.name.clear();
            group.name.extend([&self.prefix, cell]);
            group.number = *self.numbers.entry(cell.to_owned()).or_insert(self.rows.len() as u32);
            self.rows.resize(self.numbers.len(), 0);
        }
        let rows: &mut u32 = &mut self.rows[group.number as usize];
        *rows += 1;
        match *rows as usize > TRANSACTION_EVENTS_MAX {
            true => Err(too_large(group, &format!("{TRANSACTION_EVENTS_MAX} rows"))),
            false => Ok(*rows),
        }
    }
}

/// Why a transaction is refused that has more than `limit`.
#[must_use]
pub fn too_large(group: &Group, limit: &str) -> String {
    format!(
        "{} has more than {limit}, which is the most that can be all or none. Give its parts different cells",
        shown(&group.name)
    )
}

/// The transactions of a table.
pub(super) struct Gatherer<'a> {
    table: Table<'a>,
    /// How many rows each has.
    sizes: &'a [u32],
    /// Those that have begun, from the number `first` on.
    open: VecDeque<Open>,
    first: u32,
    /// The last one that was given out, and its bytes.
    whole: Option<(Open, Option<NewEvent>)>,
    /// The payloads of earlier members, so that a row needs no allocation.
    spare: Vec<Vec<u8>>,
}

struct Open {
    /// What its first row says of it. It has its members only if they are read as such.
    given: GivenEvent,
    encoded: Vec<NewEvent>,
    lines: Vec<u64>,
}

impl<'a> Gatherer<'a> {
    pub(super) fn new(table: Table<'a>, sizes: &'a [u32]) -> Gatherer<'a> {
        Gatherer { table, sizes, open: VecDeque::new(), first: 0, whole: None, spare: Vec::new() }
    }

    /// The next transaction; `None` at the end.
    pub(super) fn read(&mut self) -> Result<Option<&GivenEvent>, Mistake> {
        while !self.has_whole() {
            let Some(row) = self.table.read()? else { return Ok(None) };
            let member = GivenEvent { key: None, expect: None, group: None, ..row.clone() };
            if let What::All(members) = &mut join(&mut self.open, self.first, row)?.given.what {
                members.push(member);
            }
        }
        Ok(self.take_whole().map(|(open, _)| &open.given))
    }

    /// The same in its bytes.
    pub(super) fn read_encoded(
        &mut self,
        encoder: &mut Encoder<'_>,
    ) -> Result<Option<EncodedEvent<'_>>, Mistake> {
        while !self.has_whole() {
            let Some(row) = self.table.read_encoded(encoder)? else { return Ok(None) };
            let member = row.payload.map(|(domain, version, bytes)| {
                let mut payload = self.spare.pop().unwrap_or_default();
                bytes.clone_into(&mut payload);
                NewEvent::new(domain, version, payload)
            });
            join(&mut self.open, self.first, self.table.event())?.encoded.extend(member);
        }
        Ok(self.take_whole().map(|(open, whole)| {
            *whole = NewEvent::all(&open.encoded).ok().filter(|_| open.encoded.len() == open.lines.len());
            EncodedEvent {
                place: (&open.given).into(),
                deadline_ns: None,
                expect: (open.given.expect.as_deref(), None),
                payload: whole.as_ref().map(|whole| (whole.domain, whole.version, &whole.payload[..])),
                entities: "",
                lines: &open.lines,
                unseen: None,
            }
        }))
    }

    fn has_whole(&self) -> bool {
        let size: Option<usize> = self.sizes.get(self.first as usize).map(|rows| *rows as usize);
        self.open.front().is_some_and(|open| Some(open.lines.len()) == size)
    }

    fn take_whole(&mut self) -> Option<&mut (Open, Option<NewEvent>)> {
        self.first += 1;
        if let Some((last, _)) = self.whole.take() {
            self.spare.extend(last.encoded.into_iter().map(|member| member.payload));
        }
        self.whole = self.open.pop_front().map(|open| (open, None));
        self.whole.as_mut()
    }
}

/// Adds a row's line to its transaction, which begins with it if it is the first.
fn join<'o>(open: &'o mut VecDeque<Open>, first: u32, row: &GivenEvent) -> Result<&'o mut Open, Mistake> {
    let number: u32 = row.group.as_ref().map_or(first, |group| group.number);
    let at: usize =
        number.checked_sub(first).ok_or_else(|| (row.line, "the file has changed".to_owned()))? as usize;
    if at == open.len() {
        let given = GivenEvent { what: What::All(Vec::new()), ..row.clone() };
        open.push_back(Open { given, encoded: Vec::new(), lines: Vec::new() });
    }
    open[at].lines.push(row.line);
    Ok(&mut open[at])
}
