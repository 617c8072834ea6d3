//! The same answer for people and for programs: words and tables, or with `--json` one JSON document to a line.

use assize_domain::notation::moment;
use std::borrow::Cow;
use std::io::{self, Write};

use assize_tools::shown::harmless;
use serde::Serialize;

use crate::exit::Ended;

/// Where answers go.
pub(crate) struct Printer<'a> {
    out: io::BufWriter<Box<dyn Write + 'a>>,
    json: bool,
    /// A closed pipe does not end the command.
    goes_on_unread: bool,
}

impl<'a> Printer<'a> {
    /// To `out`, as JSON or not.
    pub(crate) fn new(out: impl Write + 'a, json: bool) -> Printer<'a> {
        Printer {
            out: io::BufWriter::with_capacity(BUFFER_BYTES, Box::new(out)),
            json,
            goes_on_unread: false,
        }
    }

    /// From here on it drops what nobody reads. For commands whose work or exit code counts, whoever listens.
    pub(crate) fn go_on_unread(&mut self) {
        self.goes_on_unread = true;
    }

    /// Whether programs read it.
    pub(crate) fn is_json(&self) -> bool {
        self.json
    }

    /// One answer: `value` for programs, `text` for people, without its last end of line.
    pub(crate) fn answer(
        &mut self,
        value: &impl Serialize,
        text: impl FnOnce() -> String,
    ) -> Result<(), Ended> {
        let line = match self.json {
            true => serde_json::to_string(value)
                .map_err(|error| Ended::Io("writing JSON".to_owned(), error.into()))?,
            false => text(),
        };
        // Whatever others wrote, no terminal obeys it.
        match self.json {
            true => self.line(&line),
            false => {
                let written = writeln!(self.out, "{}", harmless(&line));
                self.told(written)
            }
        }
    }

    /// One answer that is one line, whatever it holds.
    pub(crate) fn line(&mut self, line: &str) -> Result<(), Ended> {
        let written = match line.bytes().fold(true, |plain, byte| plain & (b' '..=b'~').contains(&byte)) {
            true => self.out.write_all(line.as_bytes()).and_then(|()| self.out.write_all(b"\n")),
            false => writeln!(self.out, "{}", harmless(&on_one_line(line))),
        };
        self.told(written)
    }

    /// A row of a table. A file gets it exactly, and a terminal gets nothing that it would obey.
    pub(crate) fn data(&mut self, row: &str) -> Result<(), Ended> {
        let is_safe: bool = !row.contains(char::is_control) || !io::IsTerminal::is_terminal(&io::stdout());
        let written =
            if is_safe { writeln!(self.out, "{row}") } else { writeln!(self.out, "{}", harmless(row)) };
        self.told(written)
    }

    /// What was answered so far is to be seen now.
    pub(crate) fn finish(&mut self) -> Result<(), Ended> {
        let flushed = self.out.flush();
        self.told(flushed)
    }

    fn told(&mut self, written: io::Result<()>) -> Result<(), Ended> {
        match written {
            Ok(()) => Ok(()),
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                Err(Ended::Io("writing to standard output".to_owned(), error))
            }
            Err(_) if self.goes_on_unread => {
                self.out = io::BufWriter::new(Box::new(io::sink()));
                Ok(())
            }
            Err(_) => Err(Ended::NobodyReads),
        }
    }
}

/// A name or a key within a line: a line end in it must not pass for the next answer.
pub(crate) fn on_one_line(text: &str) -> Cow<'_, str> {
    if text.contains('\n') { text.replace('\n', "\\u000a").into() } else { text.into() }
}

const BUFFER_BYTES: usize = 128 << 10;

/// A moment in milliseconds since the Unix epoch, as people write it: to the second, in UTC.
pub(crate) fn utc(ms: u64) -> String {
    let text = moment::to_text(ms.saturating_mul(1_000_000));
    text.split('.').next().map_or_else(String::new, |seconds| format!("{seconds}Z"))
}

/// Columns as wide as their widest cell: numbers to the right, everything else to the left.
pub(crate) struct Table {
    rows: Vec<Vec<String>>,
}

impl Table {
    /// With this head.
    pub(crate) fn new(head: &[&str]) -> Table {
        Table { rows: vec![head.iter().map(ToString::to_string).collect()] }
    }

    /// Adds a row of as many cells as the head has.
    pub(crate) fn row(&mut self, cells: Vec<String>) {
        assert_eq!(cells.len(), self.rows[0].len(), "a row of another table: {cells:?}");
        self.rows.push(cells);
    }

    /// Its lines, without the last end of line.
    pub(crate) fn text(&self) -> String {
        let columns = self.rows[0].len();
        let width =
            |column: usize| self.rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
        let widths: Vec<usize> = (0..columns).map(width).collect();
        let is_number = |column: usize| {
            let digits = |cell: &String| {
                cell.is_empty() || cell == "-" || cell.starts_with(|c: char| c.is_ascii_digit())
            };
            self.rows.len() > 1 && self.rows[1..].iter().all(|row| digits(&row[column]))
        };
        let right: Vec<bool> = (0..columns).map(is_number).collect();
        let line = |row: &Vec<String>| {
            let cells = row.iter().enumerate().map(|(at, cell)| match right[at] {
                true => format!("{cell:>width$}", width = widths[at]),
                false => format!("{cell:<width$}", width = widths[at]),
            });
            cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
        };
        self.rows.iter().map(line).collect::<Vec<_>>().join("\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_has_a_date_and_a_time() {
        assert_eq!(utc(1_795_786_486_506), "2026-11-27T13:34:46Z");
    }

    #[test]
    fn numbers_stand_to_the_right_and_words_to_the_left() {
        let mut table = Table::new(&["name", "slots"]);
        table.row(vec!["a".to_owned(), "5".to_owned()]);
        table.row(vec!["longer".to_owned(), "12345".to_owned()]);
        assert_eq!(table.text(), "name    slots\na           5\nlonger  12345");
    }

    #[test]
    fn programs_get_a_document_to_a_line_and_people_the_words() {
        let mut out = Vec::new();
        Printer::new(&mut out, true).answer(&[1, 2], || "words".to_owned()).expect("a line");
        Printer::new(&mut out, false).answer(&[1, 2], || "words".to_owned()).expect("a line");
        assert_eq!(String::from_utf8(out).expect("text"), "[1,2]\nwords\n");
    }

    #[test]
    fn a_line_end_in_a_name_begins_no_answer() {
        let mut out = Vec::new();
        Printer::new(&mut out, false).line("sku:1:a\nb  applied").expect("a line");
        assert_eq!(out, b"sku:1:a\\u000ab  applied\n");
    }

    #[test]
    fn what_others_wrote_is_shown_and_not_obeyed() {
        let name = "\u{1b}]0;x\u{7}\u{9b}2J\u{202e}";
        let mut out = Vec::new();
        Printer::new(&mut out, true).answer(&name, String::new).expect("a line");
        assert!(out.is_ascii() && !out[..out.len() - 1].iter().any(u8::is_ascii_control));
        assert_eq!(serde_json::from_slice::<String>(&out).expect("it is still JSON"), name);
        out.clear();
        Printer::new(&mut out, false).answer(&0, || name.to_owned()).expect("a line");
        assert_eq!(out, b"\\u001b]0;x\\u0007\\u009b2J\\u202e\n");
    }
}
