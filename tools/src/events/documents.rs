//! The JSON objects of a text, one after the other: on lines, over several lines, or in a list.

use assize_domain::notation::ExactJson;
use serde_json::Value;

use super::text::{Text, Window};
use crate::shown::shown;

/// Reads one object at a time, so that a long file costs no more memory than a short one.
pub(super) struct Documents<'a> {
    window: Window<'a>,
    /// The line on which the rest begins.
    line: u64,
    /// The last line on which something ended.
    ended_on: u64,
    list: List,
    /// The last mistake lies within an object that has ended, so the next one can be read.
    pub(super) goes_on: bool,
}

/// Whether the rest is within `[...]`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum List {
    Outside,
    /// Nothing of it was read yet.
    Begun,
    /// Something was: a comma or the end comes next.
    Inside,
}

impl<'a> Documents<'a> {
    pub(super) fn new(text: &'a Text) -> Documents<'a> {
        Documents { window: text.window(), line: 1, ended_on: 1, list: List::Outside, goes_on: false }
    }

    /// The next object, and the line on which it begins. An error says on which line, and what is wrong there.
    pub(super) fn read(&mut self) -> Result<Option<(u64, Value)>, (u64, String)> {
        loop {
            self.goes_on = false;
            let next = self.skip_space()?;
            let line = self.line;
            match (next, self.list) {
                (None, List::Outside) => return Ok(None),
                (None, _) => {
                    return Err((
                        self.ended_on,
                        "the list of events is not closed: `]` is missing".to_owned(),
                    ));
                }
                (Some(']'), List::Begun | List::Inside) => {
                    self.list = List::Outside;
                    self.pass(1);
                }
                (Some(','), List::Inside) => {
                    self.pass(1);
                    if self.skip_space()? == Some(']') {
                        return Err((line, "a comma stands before the end of the list".to_owned()));
                    }
                    self.list = List::Begun;
                }
                (Some(_), List::Inside) => {
                    return Err((
                        self.ended_on,
                        "a comma is missing between two events of a list".to_owned(),
                    ));
                }
                (Some('['), List::Outside) => {
                    self.list = List::Begun;
                    self.pass(1);
                }
                (Some('{'), list) => {
                    let value = self.object();
                    if list == List::Begun {
                        self.list = List::Inside;
                    }
                    return value.map(|value| Some((line, value)));
                }
                (Some(_), _) => {
                    let rest = self.rest().lines().next().unwrap_or_default();
                    return Err((line, format!("an event is a JSON object, {{...}}; found {}", shown(rest))));
                }
            }
        }
    }

    fn object(&mut self) -> Result<Value, (u64, String)> {
        let (begin, length) = (self.line, self.length()?);
        let text = &self.rest()[..length];
        let value = serde_json::from_str(text).map_err(|error| not_json(text, &error, begin));
        self.goes_on = text.ends_with('}');
        self.pass(length);
        value.map(|ExactJson(value)| value)
    }

    /// How long the object is that begins here; all of the rest if it does not end.
    fn length(&self) -> Result<usize, (u64, String)> {
        let (mut depth, mut line, mut in_text, mut escaped) = (0u32, self.line, false, false);
        for (at, byte) in self.rest().bytes().enumerate() {
            match (in_text, byte) {
                (true, b'\n') => {
                    return Err((line, "a text is not closed on its line: a `\"` is missing".to_owned()));
                }
                (true, _) if escaped => escaped = false,
                (true, b'\\') => escaped = true,
                (_, b'"') => in_text = !in_text,
                (true, _) => {}
                (false, b'\n') => line += 1,
                (false, b'{' | b'[') => depth += 1,
                (false, b'}' | b']') if depth == 1 => return Ok(at + 1),
                (false, b'}' | b']') => depth -= 1,
                (false, _) => {}
            }
        }
        match self.window.has_end() {
            true => Ok(self.rest().len()),
            false => Err((self.line, "the event does not end within 1 MiB: a `}` may be missing".to_owned())),
        }
    }

    /// What comes next that is no space. The mark of another file that was appended is none, either.
    fn skip_space(&mut self) -> Result<Option<char>, (u64, String)> {
        loop {
            self.window.fill().map_err(|why| (self.line, why))?;
            let rest = self.rest();
            let next =
                rest.find(|c: char| !(c.is_ascii_whitespace() || c == '\u{feff}')).unwrap_or(rest.len());
            if next == 0 {
                return Ok(rest.chars().next());
            }
            self.line += newlines(&rest[..next]);
            self.window.pass(next);
        }
    }

    fn pass(&mut self, length: usize) {
        self.line += newlines(&self.rest()[..length]);
        self.window.pass(length);
        self.ended_on = self.line;
    }

    fn rest(&self) -> &str {
        self.window.rest()
    }
}

/// What is wrong with a text that begins on this line, in the words of whoever wrote it.
fn not_json(text: &str, error: &serde_json::Error, begin: u64) -> (u64, String) {
    if error.is_data() {
        // The words are ours; where they apply is said apart.
        let words = error.to_string();
        let words = words.rsplit_once(" at line ").map_or(words.as_str(), |(words, _)| words);
        return (begin + error.line() as u64 - 1, words.to_owned());
    }
    let lines: Vec<&str> = text.lines().take(error.line()).collect();
    let (found, column) = (lines.last().copied().unwrap_or_default(), error.column().saturating_sub(1));
    let before = found.get(..column).unwrap_or_default();
    if error.is_eof() || before.trim().is_empty() {
        // Whatever stands first on a line is in order: what should be before it is missing.
        let whole = if error.is_eof() { &lines[..] } else { &lines[..lines.len() - 1] };
        if let Some(at) = whole.iter().rposition(|line| !line.trim().is_empty()) {
            let words = "it ends in the middle of an event: a `}`, a comma or a value is missing";
            return (begin + at as u64, words.to_owned());
        }
    }
    let rest = found.get(column..).unwrap_or_default();
    (begin + lines.len() as u64 - 1, format!("this is no JSON from {} on", shown(rest)))
}

fn newlines(text: &str) -> u64 {
    text.bytes().filter(|byte| *byte == b'\n').count() as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Vec<u64>, (u64, String)> {
        let text = Text::read(text.as_bytes(), &Default::default())?;
        let mut documents = Documents::new(&text);
        std::iter::from_fn(|| documents.read().transpose()).map(|read| read.map(|(line, _)| line)).collect()
    }

    fn lines(text: &str) -> Vec<u64> {
        read(text).expect("objects")
    }

    fn wrong(text: &str) -> (u64, String) {
        read(text).expect_err(text)
    }

    #[test]
    fn a_list_on_one_line_is_whole_across_windows() {
        let list = format!(
            "[{}{{}}{}]",
            format!("{{\"a\": \"{}\"}},", "ä".repeat(500)).repeat(5000),
            " ".repeat(4 << 20)
        );
        assert_eq!(lines(&list).len(), 5001);
    }

    #[test]
    fn objects_come_alone_in_lists_or_in_lines() {
        assert_eq!(lines("{\"a\": 1}"), [1]);
        assert_eq!(lines("[{}, {}]"), [1, 1]);
        assert_eq!(lines("{}\r\n{}\r\n\r\n[{}]\n"), [1, 2, 4]);
        assert_eq!(lines("\n{\n}\n{}"), [2, 4]);
        assert_eq!(lines("[\n  {\"a\": \"]}\\\"\"},\n  {}\n]\n{}"), [2, 3, 5]);
        assert_eq!(lines("{}\n\u{feff}{}"), [1, 2]);
        assert!(lines("").is_empty() && lines("[]\n[ ]").is_empty());
    }

    #[test]
    fn a_mistake_is_on_its_line() {
        for (text, line, words) in [
            ("7", 1, "an event is a JSON object, {...}; found \"7\""),
            ("{}\n[[1]]", 2, "an event is a JSON object, {...}; found \"[1]]\""),
            ("{", 1, "it ends in the middle of an event"),
            ("{}\n{\"a\": {\"b\": 1}\n{\"a\": 2}\n", 2, "it ends in the middle of an event"),
            ("{\n \"a\": 1\n \"b\": 2}", 2, "it ends in the middle of an event"),
            ("{}\n\n{]", 3, "this is no JSON from \"]\" on"),
            ("{}\n{\n\"a\": ü}", 3, "this is no JSON from \"ü}\" on"),
            ("{}\n{\"a\": \"b}\n{\"a\": 2}", 2, "a text is not closed on its line"),
            ("{\"a\": 1,\n\"b\": 2, \"a\": 3}", 2, "the member 'a' is there twice"),
            ("[{}\n{}]", 1, "a comma is missing between two events of a list"),
            ("[{},\n]", 1, "a comma stands before the end of the list"),
            ("[{},\n{}\n", 2, "the list of events is not closed"),
        ] {
            let (found, said) = wrong(text);
            assert!(found == line && said.starts_with(words), "{text:?}: line {found}: {said}");
        }
    }
}
