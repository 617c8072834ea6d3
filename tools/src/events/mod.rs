//! Files of events, as people and programs save them: JSON, or a table. Whatever sends events of a file reads it here.
//!
//! | file | is |
//! |---|---|
//! | `spool.rs`, `text.rs` | a private copy of the file, and its text, however it was saved |
//! | `workbook.rs`, `sheet.rs` | the text of a sheet, with the types of its cells |
//! | `layout.rs`, `xlsx.rs`, `xls.rs`, `ods.rs` | its merged cells, its hidden rows, and its code page |
//! | `bad_lines.rs`, `rejects.rs`, `csv_out.rs` | all that is wrong in it, and a file of those rows |
//! | `recounts.rs` | items that it counts twice |
//! | `documents.rs` | its JSON objects |
//! | `given.rs` | an event, with what its file says of it |
//! | `origin.rs` | where the log has one that `backup events` wrote |
//! | `encoder.rs` | its bytes |
//! | `table_flags.rs` | how a table is to be read |
//! | `table.rs`, `rows.rs`, `order.rs`, `tally.rs` | events of a table, its rows, their order, and those passed over |
//! | `header.rs`, `titles.rs`, `column.rs` | its columns |
//! | `plan.rs`, `advice.rs` | what the options do with them, and the option that cures a refusal |
//! | `gather.rs` | transactions of a table |
//! | `shape.rs` | rows whose cells have slipped |
//! | `member.rs`, `kinds.rs` | members from cells, as the domain's schema asks |
//! | `amount.rs`, `money.rs`, `currency.rs`, `cells.rs`, `exact.rs` | numbers as banks and spreadsheets write them |
//! | `formats.rs` | the words that a workbook's formats add to them |
//! | `times.rs`, `names.rs`, `ids.rs` | dates, names that are none, and ids that follow from cells |
//! | `spellings.rs`, `lookalikes.rs` | which entities events name, and two names for one |
//! | `run_keys.rs`, `retries.rs` | keys for events that have none and for their retries, the same each time |

mod advice;
mod amount;
mod bad_lines;
mod cells;
mod column;
mod csv_out;
mod currency;
mod documents;
mod encoder;
mod exact;
mod formats;
mod gather;
mod given;
mod header;
mod ids;
mod kinds;
mod layout;
mod lookalikes;
mod member;
mod money;
mod names;
mod ods;
mod order;
mod origin;
mod plan;
mod recounts;
mod rejects;
mod retries;
mod rows;
mod run_keys;
mod shape;
mod sheet;
mod spellings;
mod spool;
mod table;
mod table_flags;
mod tally;
mod text;
mod times;
mod titles;
mod workbook;
mod xls;
mod xlsx;

use std::collections::HashMap;
use std::fmt;
use std::fs::File;
use std::io::{self, Read};
use std::sync::{Mutex, OnceLock};

use assize_domain::DomainRegistry;
use assize_domain::notation::DomainName;
use assize_wire::Hash;
use serde_json::Value;

pub use self::bad_lines::BadLines;
pub use self::cells::Decimal;
pub use self::csv_out::{ENTITY, csv_row};
use self::documents::Documents;
pub use self::encoder::{EncodedEvent, Encoder};
pub use self::exact::Factor;
use self::gather::Gatherer;
pub use self::gather::too_large;
pub use self::given::{EVENT_MEMBERS, GivenEvent, Group, What};
pub use self::money::{Sides, Sign};
pub use self::origin::{Origin, position_text, to_hex};
pub use self::recounts::{Recounts, Repeated};
pub use self::rejects::Rejects;
pub use self::retries::{next_retry, retry_key};
pub use self::run_keys::{BLOCK_EVENTS, Keys, Place, Run};
pub use self::spellings::{Mentions, Spellings};
use self::table::Table;
pub use self::table_flags::{Hidden, OrderBy, RowEvent, Scale, Setting, Swap, TableFlags};
use self::tally::Tally;
use self::text::Text;
pub use self::times::{DateOrder, Zone};
use crate::shown::{harmless, shortened};

/// A line, or 0 for the whole file, and what is wrong there.
type Mistake = (u64, String);

/// A file, read. Its events are made out of its text one after the other, as often as they are asked for.
#[derive(Debug)]
pub struct EventFile {
    /// What to call it.
    pub name: String,
    /// Of its bytes.
    pub hash: Hash,
    text: Text,
    table: TableFlags,
    /// The JSON Schema of the event that each row is; `null` if nobody has it.
    schema: Value,
    /// Of the last pass that has come to the end.
    tally: Mutex<Tally>,
    /// How many rows each transaction has, once a pass has come to the end.
    sizes: OnceLock<Vec<u32>>,
    left_out: BadLines,
    /// The counts that take the place of some rows' own: see [`Recounts::sums`].
    pub sums: HashMap<u64, (u64, u128)>,
}

impl EventFile {
    /// Reads a file, which may be packed with gzip; `-` is the standard input.
    ///
    /// # Errors
    /// [`FileError`] says why it cannot be read.
    pub fn read(path: &str, table: &TableFlags) -> Result<EventFile, FileError> {
        if path == "-" {
            return EventFile::from("standard input", io::stdin().lock(), table);
        }
        crate::command_line::refuse_url(path.as_ref()).map_err(|why| FileError::new(path, 0, why))?;
        let file = File::open(path)
            .map_err(|error| FileError::new(path, 0, format!("it cannot be read: {error}")))?;
        EventFile::from(path, file, table)
    }

    /// What these bytes are, under this name.
    ///
    /// # Errors
    /// [`FileError`] names the line that is no text.
    pub fn of(name: &str, bytes: Vec<u8>, table: &TableFlags) -> Result<EventFile, FileError> {
        EventFile::from(name, &bytes[..], table)
    }

    fn from(name: &str, input: impl Read, table: &TableFlags) -> Result<EventFile, FileError> {
        let text = Text::read(input, table).map_err(|(line, why)| FileError::new(name, line, why))?;
        Ok(EventFile {
            name: name.to_owned(),
            hash: text.hash,
            table: TableFlags {
                decimal: table.decimal.or(text
                    .sheet
                    .as_ref()
                    .filter(|sheet| sheet.has_points)
                    .map(|_| Decimal::Point)),
                ..table.clone()
            },
            schema: Value::Null,
            tally: Mutex::default(),
            text,
            left_out: BadLines::default(),
            sums: HashMap::new(),
            sizes: OnceLock::new(),
        })
    }

    /// The domains that its first events name, each once. It ends at a mistake.
    #[must_use]
    pub fn domains(&self, events: usize) -> Vec<String> {
        if let Some(row) = &self.table.each_row {
            return vec![row.domain.clone()];
        }
        let mut names: Vec<DomainName> = Vec::new();
        for event in self.events().take(events).map_while(Result::ok) {
            for one in event.members().iter().chain(event.members().is_empty().then_some(&event)) {
                if names.len() < assize_wire::limits::DOMAINS_MAX && !names.contains(&one.domain) {
                    names.push(one.domain.clone());
                }
            }
        }
        let text = |name| match name {
            DomainName::Name(name) => name,
            DomainName::Number(number) => number.to_string(),
        };
        names.into_iter().map(text).collect()
    }

    /// Reads a table by the schema that its domain has among these. Returns the domain if they lack that schema.
    pub fn use_schema_in(&mut self, domains: &DomainRegistry) -> Option<&str> {
        let RowEvent { domain, event } = self.table.each_row.as_ref()?;
        let id = DomainName::Name(domain.clone()).find(domains).ok();
        let events = id.and_then(|id| domains.notation(id)?.schema()).map(|schema| schema.events);
        let found = events.into_iter().flatten().find(|(name, _)| name == event);
        self.schema = found.map_or(Value::Null, |(_, schema)| schema);
        self.schema.is_null().then_some(domain)
    }

    /// Reads a table by the schema of its domain's events, as a replica describes them.
    pub fn use_schema(&mut self, events: &Value) {
        let found = self.table.each_row.as_ref().and_then(|row| kinds::event_in(events, &row.event));
        self.schema = found.cloned().unwrap_or_default();
    }

    /// Reads its events in their order, and lends each: a row of a table allocates nothing.
    ///
    /// # Errors
    /// [`FileError`] when it is no file of events at all.
    pub fn reader(&self) -> Result<Reader<'_>, FileError> {
        if self.table.all_by.is_some() && self.sizes.get().is_none() {
            let mut rows: Reader<'_> = self.rows()?;
            while rows.read()?.is_some() {}
        }
        let Reader { file, format } = self.rows()?;
        Ok(match (format, self.sizes.get()) {
            (Format::Table(table), Some(sizes)) => {
                Reader { file, format: Format::Gathered(Box::new(Gatherer::new(*table, sizes))) }
            }
            (format, _) => Reader { file, format },
        })
    }

    /// The same, but rows are not gathered into transactions.
    ///
    /// # Errors
    /// As [`EventFile::reader`].
    pub fn rows(&self) -> Result<Reader<'_>, FileError> {
        let format = match (&self.table.each_row, self.text.undecoded_from) {
            (Some(row_event), _) => Table::new(self, row_event).map(Box::new).map(Format::Table),
            (None, _) if self.text.sheet.is_some() || self.looks_like_a_table() => {
                Err((0, A_TABLE.to_owned()))
            }
            (None, Some(line)) => Err((
                line,
                format!("it has characters in an old code page, or is damaged: {CODE_PAGE_ADVICE}"),
            )),
            (None, None) => Ok(Format::Json(Documents::new(&self.text), Box::new(None))),
        };
        let format = format.map_err(|(line, why)| FileError::new(&self.name, line, why))?;
        Ok(Reader { file: self, format })
    }

    fn table(&self) -> Result<Table<'_>, Mistake> {
        Table::new(self, self.table.each_row.as_ref().ok_or((0, A_TABLE.to_owned()))?)
    }

    /// Its events, in its order. What is wrong with one ends them.
    pub fn events(&self) -> impl Iterator<Item = Result<GivenEvent, FileError>> + '_ {
        events_of(self.reader())
    }

    /// The event that begins on a line, or the row there.
    #[must_use]
    pub fn event_at(&self, line: u64) -> Option<GivenEvent> {
        events_of(self.rows()).map_while(Result::ok).find(|event| event.line == line)
    }

    /// Tells apart what differs in its bytes, or in how it is read.
    #[must_use]
    pub fn fingerprint(&self) -> String {
        let changed = [("left out", self.left_out.count()), ("summed", self.sums.len())]
            .into_iter()
            .filter(|(_, rows)| *rows > 0);
        changed.fold(format!("{}\n{}", self.hash, self.table.fingerprint()), |all, (how, rows)| {
            format!("{all}\n{how} {rows}")
        })
    }

    /// What each row is, if it is a table.
    pub fn row_event(&self) -> Option<&RowEvent> {
        self.table.each_row.as_ref()
    }

    /// Whether a row does no harm when it is sent again: it has an id that its domain keeps, or it is a count.
    pub fn has_safe_repeats(&self) -> bool {
        let has_id = |table: Table<'_>| table.has_row_ids() || table.is_of_transfers();
        self.row_event().is_some_and(|row| row.event == "count") || self.table().is_ok_and(has_id)
    }

    /// Whether its rows are history, which takes no date before its last one.
    pub fn is_dated(&self) -> bool {
        let is_history = |table: &Table<'_>| self.table.order_by.is_some() || table.is_of_transfers();
        self.table().is_ok_and(|table| table.sends_time() && is_history(&table))
    }

    /// Whether some bytes are no UTF-8, and no option says what they are.
    pub fn lacks_encoding(&self) -> bool {
        self.text.undecoded_from.is_some() && self.table.encoding.is_none()
    }

    /// Whether its first line is no JSON, and has cells.
    fn looks_like_a_table(&self) -> bool {
        let mut window = self.text.window();
        let first = window.fill().map_or("", |()| window.rest().trim_start());
        !first.starts_with(['{', '['])
            && first.lines().next().is_some_and(|line| line.contains([';', ',', '\t']))
    }
}

fn events_of(reader: Result<Reader<'_>, FileError>) -> impl Iterator<Item = Result<GivenEvent, FileError>> {
    let mut reader = Some(reader);
    std::iter::from_fn(move || {
        let event = match reader.as_mut()? {
            Ok(reader) => reader.read().map(Option::<&GivenEvent>::cloned).transpose(),
            Err(error) => Some(Err(error.clone())),
        };
        reader.take_if(|_| !matches!(event, Some(Ok(_))));
        event
    })
}

/// One pass over the events of a file.
pub struct Reader<'a> {
    file: &'a EventFile,
    format: Format<'a>,
}

enum Format<'a> {
    Table(Box<Table<'a>>),
    Gathered(Box<Gatherer<'a>>),
    /// With the last event.
    Json(Documents<'a>, Box<Option<GivenEvent>>),
}

impl Reader<'_> {
    /// Whether more can be read after the last error, which was then about one event alone.
    pub fn goes_on(&self) -> bool {
        match &self.format {
            Format::Table(table) => !table.is_broken,
            Format::Gathered(_) => false,
            Format::Json(documents, _) => documents.goes_on,
        }
    }

    /// The next event; `None` at the end.
    ///
    /// # Errors
    /// [`FileError`] names the line. See [`Reader::goes_on`].
    pub fn read(&mut self) -> Result<Option<&GivenEvent>, FileError> {
        let event = match &mut self.format {
            Format::Table(table) => table.read(),
            Format::Gathered(gatherer) => gatherer.read(),
            Format::Json(documents, last) => read_json(documents, last, &self.file.left_out),
        };
        event.map_err(|(line, why)| FileError::new(&self.file.name, line, why))
    }

    /// The same in its bytes.
    ///
    /// # Errors
    /// As [`Reader::read`].
    pub fn read_encoded<'e>(
        &'e mut self,
        encoder: &'e mut Encoder<'_>,
    ) -> Result<Option<EncodedEvent<'e>>, FileError> {
        let event = match &mut self.format {
            Format::Table(table) => table.read_encoded(encoder),
            Format::Gathered(gatherer) => gatherer.read_encoded(encoder),
            Format::Json(documents, last) => read_json(documents, last, &self.file.left_out)
                .map(|event| event.map(|event| encoder.encode(event, None))),
        };
        event.map_err(|(line, why)| FileError::new(&self.file.name, line, why))
    }
}

fn read_json<'e>(
    documents: &mut Documents<'_>,
    last: &'e mut Option<GivenEvent>,
    left_out: &BadLines,
) -> Result<Option<&'e GivenEvent>, Mistake> {
    let mut next = documents.read()?;
    while next.as_ref().is_some_and(|(line, _)| left_out.get(*line).is_some()) {
        next = documents.read()?;
    }
    let Some((line, Value::Object(members))) = next else { return Ok(None) };
    let mut event = GivenEvent::of(line, members).map_err(|why| (line, why))?;
    event.before_on_line =
        last.take().filter(|last| last.line == line).map_or(0, |last| last.before_on_line + 1);
    Ok(Some(last.insert(event)))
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

const CODE_PAGE_ADVICE: &str = "save the file as UTF-8, which a spreadsheet calls \"CSV UTF-8\", or name its code page, as in \
    --encoding windows-1252. A byte order mark outranks that option";
