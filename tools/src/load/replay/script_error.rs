//! A script straight from a file's name or bytes, for programs that need no tables and no named run.

use std::path::Path;
use std::time::SystemTime;
use std::{fmt, fs, io};

use assize_domain::DomainRegistry;

use super::Script;
use crate::events::{EventFile, FileError, Run, TableFlags};

impl Script {
    /// Reads a file; `-` is the standard input.
    ///
    /// # Errors
    /// [`ScriptError`] names the line, and says what is accepted.
    pub fn read(path: &Path, domains: &DomainRegistry) -> Result<Script, ScriptError> {
        let file = path.display().to_string();
        if file != "-"
            && let Err(error) = fs::File::open(path)
        {
            return Err(ScriptError { file, line: 0, what: BadScript::Unreadable(error) });
        }
        Script::in_new_run(&EventFile::read(&file, &TableFlags::default())?, file, domains)
    }

    /// The events of these bytes, which are this file's.
    ///
    /// # Errors
    /// As [`Script::read`].
    pub fn parse(file: String, bytes: &[u8], domains: &DomainRegistry) -> Result<Script, ScriptError> {
        if bytes.trim_ascii().is_empty() {
            return Err(ScriptError { file, line: 0, what: BadScript::Empty });
        }
        Script::in_new_run(&EventFile::of(&file, bytes.to_vec(), &TableFlags::default())?, file, domains)
    }

    fn in_new_run(events: &EventFile, file: String, domains: &DomainRegistry) -> Result<Script, ScriptError> {
        let run = Run::begun(SystemTime::now()).map_err(|error| ScriptError {
            file,
            line: 0,
            what: BadScript::Random(error),
        })?;
        Ok(Script::of(events, &run, domains)?)
    }
}

/// Why a file cannot be replayed. Nothing was sent.
#[derive(Debug)]
pub struct ScriptError {
    /// The file.
    pub file: String,
    /// The line, from 1; 0 if it is about all of them.
    pub line: u64,
    /// What is wrong with it.
    pub what: BadScript,
}

/// What is wrong with a file of events. All that is wrong with its lines is [`BadScript::NotALine`]: the variants that
/// told such faults apart stay for programs that name them.
#[derive(Debug)]
pub enum BadScript {
    /// It cannot be read.
    Unreadable(io::Error),
    /// There is no event in it.
    Empty,
    /// There are too many.
    TooMany {
        /// How many.
        count: usize,
    },
    /// A line is no text.
    NotText,
    /// The words say why, and what is accepted.
    NotALine(String),
    /// A line is earlier than the one before it.
    Earlier {
        /// The line before.
        before: u64,
        /// Its time.
        at_ms: f64,
    },
    /// The system has no random numbers.
    Random(getrandom::Error),
}

impl From<FileError> for ScriptError {
    fn from(FileError { file, line, why }: FileError) -> ScriptError {
        ScriptError { file, line, what: BadScript::NotALine(why) }
    }
}

impl fmt::Display for ScriptError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let why = match &self.what {
            BadScript::Unreadable(error) => format!("it cannot be read: {error}"),
            BadScript::Empty => "there is no event in it".to_owned(),
            BadScript::TooMany { count } => format!("{count} events are too many: split the file"),
            BadScript::NotText => "it is no text".to_owned(),
            BadScript::NotALine(why) => why.clone(),
            BadScript::Earlier { before, at_ms } => {
                format!("its time of {at_ms} ms is before that of line {before}")
            }
            BadScript::Random(error) => format!("no random key: {error}"),
        };
        FileError::new(&self.file, self.line, why).fmt(f)
    }
}

impl std::error::Error for ScriptError {}
