//! All lines of a file that need somebody's attention, so that one run can name them (U9).

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use super::FileError;

/// Each with why.
#[derive(Clone, Debug, Default)]
pub struct BadLines {
    lines: BTreeMap<u64, BadLine>,
    /// Most lines share their words with others.
    words: HashSet<Arc<str>>,
}

#[derive(Clone, Debug)]
pub(super) struct BadLine {
    pub(super) why: Arc<str>,
    /// The number of the retry under which a rejected row may go again; else 0.
    pub(super) retry: u32,
    /// The key under which it was first sent.
    pub(super) key: Option<Box<str>>,
}

impl BadLines {
    /// The first cause of a line stays.
    pub fn add(&mut self, line: u64, why: &str) {
        self.insert(line, why, 0, None);
    }

    /// The same for a row that was sent under this key, which may be used up.
    pub fn add_sent(&mut self, line: u64, why: &str, key: &str, is_used_up: bool) {
        let (first, next) = super::next_retry(key);
        self.insert(line, why, if is_used_up { next } else { next - 1 }, Some(first.into()));
    }

    fn insert(&mut self, line: u64, why: &str, retry: u32, key: Option<Box<str>>) {
        let why: Arc<str> = self.words.get(why).cloned().unwrap_or_else(|| why.into());
        self.words.insert(Arc::clone(&why));
        self.lines.entry(line).or_insert(BadLine { why, retry, key });
    }

    /// How many they are.
    pub fn count(&self) -> usize {
        self.lines.len()
    }

    /// Whether a search should stop, since they take too much memory.
    pub fn is_full(&self) -> bool {
        self.count() >= LINES_MAX
    }

    pub(super) fn get(&self, line: u64) -> Option<&BadLine> {
        self.lines.get(&line)
    }

    /// The first of them.
    pub fn first(&self, file: &str) -> Option<FileError> {
        self.lines.first_key_value().map(|(line, bad)| FileError::new(file, *line, &*bad.why))
    }

    /// For each cause the words about its first line, and all its lines.
    pub fn by_cause(&self) -> Vec<(&str, Vec<u64>)> {
        let mut causes: Vec<(&str, Vec<u64>)> = Vec::new();
        let mut places: HashMap<String, usize> = HashMap::new();
        for (line, BadLine { why, .. }) in &self.lines {
            let at: usize = *places.entry(cause_of(why)).or_insert(causes.len());
            if at == causes.len() {
                causes.push((why, Vec::new()));
            }
            causes[at].1.push(*line);
        }
        causes
    }

    /// Two lines of text for each cause, each with a line end before it.
    pub fn listed(&self) -> String {
        let cause = |(why, lines): (&str, Vec<u64>)| {
            let mut runs = lines.chunk_by(|one, next| one + 1 == *next).map(|run| match run {
                [first, .., last] => format!("{first}-{last}"),
                _ => run[0].to_string(),
            });
            let mut shown: Vec<String> = runs.by_ref().take(RUNS_SHOWN).collect();
            shown.extend(runs.next().map(|_| "and more, which --rejects FILE lists".to_owned()));
            let count: String =
                if lines.len() == 1 { "line".to_owned() } else { format!("{} lines:", lines.len()) };
            format!("\n  {}\n    {count} {}", why.replace('\n', "\\u000a"), shown.join(", "))
        };
        self.by_cause().into_iter().map(cause).collect()
    }
}

/// The words without what differs from line to line: numbers, and cells in quotes.
fn cause_of(why: &str) -> String {
    let (mut cause, mut quote, mut letters) = (String::new(), None, why.chars().peekable());
    while let Some(letter) = letters.next() {
        let begins_word: bool = cause.is_empty() || cause.ends_with(' ') && !cause.ends_with("column ");
        match quote {
            Some(open) => {
                quote = Some(open)
                    .filter(|open| *open != letter || letters.peek().is_some_and(|next| *next != ' '))
            }
            None if begins_word && matches!(letter, '"' | '\'') => quote = Some(letter),
            None if letter.is_ascii_digit() => {}
            None => cause.push(letter),
        }
    }
    cause
}

const LINES_MAX: usize = 1_000_000;
const RUNS_SHOWN: usize = 1000;
