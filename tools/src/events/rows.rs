//! The rows of a table as spreadsheets save it (CSV): cells between separators, in quotes where need be.

use super::Mistake;
use super::csv_out::unguarded;
use super::text::{Text, Window};

/// A row that is not empty. One value serves for all rows of a table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Row {
    /// The line on which it begins.
    pub(super) line: u64,
    /// How many line ends stand in its cells.
    pub(super) inner_lines: u64,
    /// Whether a line end follows it. Only the last row may lack one.
    pub(super) is_ended: bool,
    /// Its number within its transaction: the cell at [`Row::NUMBER`].
    pub(super) number: String,
    /// This program wrote the table, and put apostrophes around some cells.
    pub(super) is_guarded: bool,
    /// What each `rowid(…)` is in this row.
    pub(super) ids: Vec<u128>,
    /// It is a row of a sheet, so marks keep the types of its cells.
    is_marked: bool,
    /// Where in the table's text it begins, and its bytes there.
    offset: u64,
    bytes: usize,
    /// Its cells, with one byte between two, and where each ends.
    text: String,
    ends: Vec<usize>,
}

/// Where a row stands in the text of its table.
#[derive(Clone, Copy, Debug)]
pub(super) struct Span {
    pub(super) line: u64,
    offset: u64,
    bytes: usize,
}

/// A cell with what its workbook says of it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cell<'a> {
    pub(super) text: &'a str,
    pub(super) of_type: CellType,
    /// It is merged with the cell above it, and has that one's value.
    pub(super) is_merged: bool,
}

impl Cell<'_> {
    pub(super) fn of_text(text: &str) -> Cell<'_> {
        Cell { text, of_type: CellType::Text, is_merged: false }
    }
}

/// Each number is the control character that marks such a cell in the text of a sheet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CellType {
    /// Also every cell of CSV.
    Text = 1,
    Number = 2,
    /// Or a time of day, or a duration.
    Date = 3,
    Flag = 4,
    Error = 5,
    /// A formula without a stored result.
    Uncomputed = 6,
}

/// Stands before the mark of a cell that is merged with the one above it.
pub(super) const MERGED: char = '\u{7}';

impl CellType {
    /// A text needs its mark only if it begins like one.
    pub(super) fn marked(self, cell: &str) -> String {
        let needs_mark = self != CellType::Text || cell.starts_with(|first: char| first <= MERGED);
        needs_mark.then_some(char::from(self as u8)).into_iter().chain(cell.chars()).collect()
    }

    fn of_mark(mark: u8) -> Option<CellType> {
        use CellType::{Date, Error, Flag, Number, Text, Uncomputed};
        [Text, Number, Date, Flag, Error, Uncomputed].into_iter().find(|of_type| *of_type as u8 == mark)
    }
}

impl Row {
    pub(super) const NUMBER: usize = usize::MAX;

    /// A row that no file has.
    pub(super) fn of(line: u64, cells: impl Iterator<Item = String>) -> Row {
        let mut row = Row { line, is_ended: true, ..Row::default() };
        for cell in cells {
            row.text.push_str(&cell);
            row.ends.push(row.text.len());
            row.text.push(' ');
        }
        row
    }

    pub(super) fn span(&self) -> Span {
        Span { line: self.line, offset: self.offset, bytes: self.bytes }
    }

    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    /// A cell without the space around it; empty if the row is shorter.
    pub(super) fn cell(&self, at: usize) -> &str {
        let raw = self.raw(at);
        match raw.as_bytes() {
            [b'!'..=b'~'] | [b'!'..=b'~', .., b'!'..=b'~'] if !self.is_guarded => raw,
            _ => self.typed(at).text,
        }
    }

    /// The same with its type.
    pub(super) fn typed(&self, at: usize) -> Cell<'_> {
        let mut cell = Cell::of_text(self.raw(at));
        if self.is_marked {
            cell.is_merged = cell.text.starts_with(MERGED);
            cell.text = &cell.text[usize::from(cell.is_merged)..];
            if let Some(of_type) = cell.text.bytes().next().and_then(CellType::of_mark) {
                cell.of_type = of_type;
                cell.text = &cell.text[1..];
            }
        }
        cell.text = if self.is_guarded { unguarded(cell.text.trim()) } else { cell.text.trim() };
        cell
    }

    /// A cell with its marks and its space.
    pub(super) fn raw(&self, at: usize) -> &str {
        let Some(end) = self.ends.get(at) else { return if at == Row::NUMBER { &self.number } else { "" } };
        &self.text[at.checked_sub(1).map_or(0, |before| self.ends[before] + 1)..*end]
    }

    /// A sheet leaves out the empty cells at a row's end, and may have notes beside its table.
    pub(super) fn set_len(&mut self, cells: usize) {
        self.ends.truncate(cells);
        self.text.truncate(self.ends.last().copied().unwrap_or(0));
        while self.ends.len() < cells {
            self.text.push(' ');
            self.ends.push(self.text.len());
        }
    }

    /// Makes one cell of this one and all behind it.
    pub(super) fn join_from(&mut self, at: usize, separator: char) {
        while self.ends.len() > at + 1 {
            let end = self.ends.remove(at);
            self.text.replace_range(end..=end, separator.encode_utf8(&mut [0; 4]));
        }
    }

    pub(super) fn cells(&self) -> impl Iterator<Item = &str> {
        (0..self.len()).map(|at| self.cell(at))
    }

    /// How many of its cells say something.
    pub(super) fn filled(&self) -> usize {
        self.cells().filter(|cell| !cell.is_empty()).count()
    }

    /// Reads the row at the front of `text`, and returns what follows it.
    fn read<'t>(&mut self, text: &'t str, separator: char) -> Result<&'t str, Mistake> {
        self.text.clear();
        self.ends.clear();
        self.inner_lines = 0;
        // A file that was appended to another brings its mark along.
        let mut rest = text.strip_prefix('\u{feff}').unwrap_or(text);
        if let Some(after) = self.read_plain(rest, separator) {
            return Ok(after);
        }
        loop {
            let begin = self.text.len();
            if let Some(quoted) = rest.trim_start_matches(|c| c == ' ' && c != separator).strip_prefix('"') {
                let unclosed = "a cell begins with a `\"` that is nowhere closed";
                rest =
                    unquote(quoted, &mut self.text).ok_or_else(|| (self.last_line(), unclosed.to_owned()))?;
                self.inner_lines += self.text[begin..].matches('\n').count() as u64;
            }
            let (plain, after) = rest.split_at(rest.find([separator, '\n']).unwrap_or(rest.len()));
            if self.text.len() == begin {
                self.text.push_str(plain.trim_end_matches('\r'));
            } else if !plain.trim().is_empty() {
                return Err((self.last_line(), "something follows the closing `\"` of a cell".to_owned()));
            }
            self.ends.push(self.text.len());
            self.text.push(' ');
            match after.strip_prefix(separator) {
                Some(more) => rest = more,
                None => {
                    self.is_ended = !after.is_empty();
                    return Ok(after.get(1..).unwrap_or_default());
                }
            }
        }
    }

    /// The same for the usual row, which has a line end and no quotes.
    fn read_plain<'t>(&mut self, text: &'t str, separator: char) -> Option<&'t str> {
        let separator = u8::try_from(separator).ok().filter(u8::is_ascii)?;
        let end =
            memchr::memchr2(b'\n', b'"', text.as_bytes()).filter(|end| text.as_bytes()[*end] == b'\n')?;
        self.text.push_str(&text[..end]);
        self.ends.extend(memchr::memchr_iter(separator, self.text.as_bytes()));
        self.ends.push(end);
        self.is_ended = true;
        Some(&text[end + 1..])
    }

    fn last_line(&self) -> u64 {
        self.line + self.inner_lines
    }
}

/// As many as a spreadsheet has.
pub(super) const COLUMNS_MAX: usize = 16_384;

/// Reads one row at a time.
#[derive(Debug)]
pub(super) struct Rows<'a> {
    window: Window<'a>,
    line: u64,
    separator: char,
    is_marked: bool,
}

impl<'a> Rows<'a> {
    pub(super) fn new(text: &'a Text, separator: char) -> Result<Rows<'a>, Mistake> {
        let mut window = text.window();
        window.fill().map_err(|why| (0, why))?;
        let named = named_separator(window.rest()).map(|(_, rest)| window.rest().len() - rest.len());
        window.pass(named.unwrap_or(0));
        Ok(Rows { window, line: 1 + u64::from(named.is_some()), separator, is_marked: text.sheet.is_some() })
    }

    /// Reads a row again. Only further rows of this kind can be read afterwards.
    pub(super) fn read_at(&mut self, span: Span, row: &mut Row) -> Result<(), Mistake> {
        self.window.show(span.offset, span.bytes).map_err(|why| (span.line, why))?;
        self.line = span.line;
        self.read(row).map(drop)
    }

    /// Reads the next row into `row`. False at the end.
    pub(super) fn read(&mut self, row: &mut Row) -> Result<bool, Mistake> {
        loop {
            self.window.fill().map_err(|why| (self.line, why))?;
            let text = self.window.rest();
            if text.is_empty() {
                return Ok(false);
            }
            row.line = self.line;
            let length = text.len() - row.read(text, self.separator)?.len();
            if !row.is_ended && !self.window.has_end() {
                return Err((row.line, "the row is longer than 1 MiB".to_owned()));
            }
            if row.len() > COLUMNS_MAX {
                return Err((row.line, format!("the row has more than {COLUMNS_MAX} columns")));
            }
            row.is_marked = self.is_marked;
            row.offset = self.window.offset();
            row.bytes = length;
            self.window.pass(length);
            self.line = row.last_line() + 1;
            if row.cells().any(|cell| !cell.is_empty()) {
                return Ok(true);
            }
        }
    }
}

/// Appends what a quoted cell says, and returns what follows its closing quote. Nothing if there is none.
fn unquote<'t>(mut quoted: &'t str, cell: &mut String) -> Option<&'t str> {
    loop {
        let (part, after) = quoted.split_once('"')?;
        cell.push_str(part);
        let Some(more) = after.strip_prefix('"') else { return Some(after) };
        cell.push('"');
        quoted = more;
    }
}

/// The separator that the first line names, as spreadsheets read and write it (`sep=;`), and what follows that line.
pub(super) fn named_separator(text: &str) -> Option<(char, &str)> {
    let (first, rest) = text.split_once('\n')?;
    let mut named = first.trim_end_matches('\r').trim_matches('"').strip_prefix("sep=")?.chars();
    let separator = named.next()?;
    named.next().is_none().then_some((separator, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Vec<(u64, Vec<String>)>, Mistake> {
        let text = Text::read(text.as_bytes(), &Default::default())?;
        let (mut rows, mut row, mut all) = (Rows::new(&text, ';')?, Row::default(), Vec::new());
        while rows.read(&mut row)? {
            all.push((row.line, row.cells().map(str::to_owned).collect()));
        }
        Ok(all)
    }

    fn rows(text: &str) -> Vec<(u64, Vec<String>)> {
        read(text).expect("rows")
    }

    #[test]
    fn rows_are_whole_across_windows_up_to_their_limit() {
        let many = rows(&"a;\"b\nc\";d\n".repeat(500_000));
        assert_eq!((many.len(), many[499_999].0), (500_000, 999_999));
        assert!(many.iter().all(|(_, cells)| cells == &["a", "b\nc", "d"]));
        assert_eq!(
            read(&format!("a\n{}\n", "b".repeat(5 << 20))),
            Err((2, "the row is longer than 1 MiB".to_owned()))
        );
    }

    #[test]
    fn cells_are_what_they_were_in_the_spreadsheet() {
        let cells = |line: &str| rows(line).remove(0).1;
        assert_eq!(cells("a;\"b;\"\"c\"\"\";;d\r\n"), ["a", "b;\"c\"", "", "d"]);
        assert_eq!(cells("5\" pipe; \"10\" ;"), ["5\" pipe", "10", ""]);
        let lines = rows("sep=;\r\na;\"b\r\nc\"\r\n;;\r\n\r\nd;e");
        let lines: Vec<u64> = lines.into_iter().map(|(line, _)| line).collect();
        assert_eq!(lines, [2, 6]);
    }

    #[test]
    fn a_quote_that_is_not_closed_is_named_where_it_begins() {
        let wrong = |text: &str| read(text).expect_err("a mistake");
        assert_eq!(wrong("a;b\nc;\"d\ne;f\n").0, 2);
        let (line, words) = wrong("a\n\"b\"c\n");
        assert!(line == 2 && words.contains("follows the closing"), "{words}");
    }
}
