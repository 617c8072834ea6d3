//! Files of events, as people and programs save them: JSON, or a table. Whatever sends events of a file reads it here.
//!
//! | file | is |
//! |---|---|
//! | `text.rs` | the text, however it was saved |
//! | `documents.rs` | its JSON objects |
//! | `given.rs` | an event, with what its file says of it |
//! | `table.rs`, `rows.rs`, `cells.rs` | events of a table: columns, rows, and numbers as spreadsheets write them |
//! | `run_keys.rs` | keys for events that have none, the same each time |

mod cells;
mod documents;
mod given;
mod rows;
mod run_keys;
mod table;
mod text;

use std::fmt;
use std::fs;
use std::io::{self, Read};

use assize_wire::Hash;
use serde_json::Value;

pub use self::cells::Decimal;
use self::documents::Documents;
pub use self::given::{EVENT_MEMBERS, GivenEvent, What};
pub use self::run_keys::Run;
use self::table::Table;
pub use self::table::{RowEvent, Setting, TableFlags};
use crate::shown::{harmless, shortened};

/// A file, read. Its events are made out of its text one after the other, as often as they are asked for.
#[derive(Clone, Debug)]
pub struct EventFile {
    /// What to call it.
    pub name: String,
    /// Of its bytes.
    pub hash: Hash,
    text: String,
    table: TableFlags,
}

impl EventFile {
    /// Reads a file; `-` is the standard input.
    ///
    /// # Errors
    /// [`FileError`] says why it cannot be read.
    pub fn read(path: &str, table: &TableFlags) -> Result<EventFile, FileError> {
        let (name, bytes) = match path {
            "-" => {
                let mut bytes = Vec::new();
                ("standard input", io::stdin().lock().read_to_end(&mut bytes).map(|_| bytes))
            }
            path => (path, fs::read(path)),
        };
        match bytes {
            Ok(bytes) => EventFile::of(name, bytes, table),
            Err(error) => Err(FileError::new(name, 0, format!("it cannot be read: {error}"))),
        }
    }

    /// What these bytes are, under this name.
    ///
    /// # Errors
    /// [`FileError`] names the line that is no text.
    pub fn of(name: &str, bytes: Vec<u8>, table: &TableFlags) -> Result<EventFile, FileError> {
        let hash = Hash::of(&bytes);
        let text = text::decode(bytes).map_err(|(line, why)| FileError::new(name, line, why))?;
        Ok(EventFile { name: name.to_owned(), hash, text, table: table.clone() })
    }

    /// Its events, in its order. What is wrong with one ends them.
    pub fn events(&self) -> impl Iterator<Item = Result<GivenEvent, FileError>> + '_ {
        let events: Box<dyn Iterator<Item = Result<GivenEvent, (u64, String)>> + '_> = match &self
            .table
            .each_row
        {
            Some(row_event) => match Table::new(&self.text, row_event, &self.table) {
                Ok(table) => Box::new(table),
                Err(error) => Box::new(std::iter::once(Err(error))),
            },
            None if self.looks_like_a_table() => Box::new(std::iter::once(Err((0, A_TABLE.to_owned())))),
            None => Box::new(Documents::new(&self.text).map(|document| match document? {
                (line, Value::Object(members)) => GivenEvent::of(line, members).map_err(|why| (line, why)),
                (_, other) => unreachable!("{other} is no object"),
            })),
        };
        let (mut line, mut on_line, mut ended) = (0, 0, false);
        events.map_while(move |event| {
            if std::mem::replace(&mut ended, event.is_err()) {
                return None;
            }
            Some(event.map_err(|(line, why)| FileError::new(&self.name, line, why)).map(|mut event| {
                on_line = if event.line == line { on_line + 1 } else { 0 };
                (line, event.before_on_line) = (event.line, on_line);
                event
            }))
        })
    }

    /// Whether its first line is no JSON, and has cells.
    fn looks_like_a_table(&self) -> bool {
        let first = self.text.trim_start();
        !first.starts_with(['{', '['])
            && first.lines().next().is_some_and(|line| line.contains([';', ',', '\t']))
    }
}

/// Why a file is refused: where, and what is accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileError {
    /// The file.
    pub file: String,
    /// The line, from 1; 0 if it is about the whole file.
    pub line: u64,
    /// In words.
    pub why: String,
}

impl FileError {
    /// About a line of a file, or about all of it.
    #[must_use]
    pub fn new(file: &str, line: u64, why: impl Into<String>) -> FileError {
        FileError { file: file.to_owned(), line, why: why.into() }
    }
}

impl fmt::Display for FileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&harmless(&self.file))?;
        if self.line > 0 {
            write!(f, ", line {}", self.line)?;
        }
        write!(f, ": {}. Nothing was sent", shortened(&harmless(&self.why)))
    }
}

impl std::error::Error for FileError {}

/// What a file says that is no JSON, and was not said to be a table.
const A_TABLE: &str =
    "this is no JSON, and looks like a table: say what each row is, as in --each-row inventory/adjust";
