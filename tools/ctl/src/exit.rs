//! How a command ended: errors in words, and the exit codes. Those that `assize` has mean the same here.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use assize_device::DirectoryError;
use assize_node::agreed::AgreedError;
use assize_node::boot::ReadError;
use assize_node::retrace::RetraceError;
use assize_setup::config::ConfigError;
use assize_setup::{AgreedFileError, FormatError};
use assize_wal::operation::DeviceError;
use assize_wal::recovery::RecoveryError;
use assize_wal::superblock::SuperblockError;
use assize_wire::Slot;
use serde_json::{Value, json};

use crate::backup::error::BackupError;
use crate::backup::point::OutOfReach;

/// Why the process ended. The number is the exit code and never changes its meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// Success.
    Success = 0,
    /// Something failed that has no code of its own; the message says what.
    Internal = 1,
    /// The command line is wrong, or a file that it names, or what was given to be submitted.
    Usage = 2,
    /// The data directory is refused: not formatted, formatted already, in use, or corrupted.
    DataDirectory = 4,
    /// A required replica did not answer.
    Unanswered = 10,
    /// The answer is no: an event was rejected, an entity is absent, a replica is not ready, leadership stays where it
    /// is, a replica is not gone, a log is damaged.
    No = 11,
}

impl Exit {
    /// All of them, ascending.
    pub const ALL: [Exit; 6] =
        [Exit::Success, Exit::Internal, Exit::Usage, Exit::DataDirectory, Exit::Unanswered, Exit::No];
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> ExitCode {
        ExitCode::from(exit as u8)
    }
}

/// The codes as `assizectl --help` lists them.
pub const TABLE: &str = "\
Exit codes:
   0  success
   1  something else failed; the message says what
   2  the command line, a file or an event is wrong; the message says why
   4  data directory refused: not formatted, formatted already, in use, or corrupted; or a backup lacks something
  10  a required replica did not answer; the message says what each said
  11  the answer is no: an event rejected or a fault, an entity absent, a replica not ready or not gone, leadership kept, a log damaged";

/// Why a command has no answer.
#[derive(Debug, thiserror::Error)]
pub enum Ended {
    /// The command line cannot be: the words say what is accepted.
    #[error("{0}")]
    Usage(String),
    /// What each of the replicas that were asked said.
    #[error(fmt = unanswered)]
    Unanswered(Vec<(String, String)>),
    /// A replica answered with a problem: its title and detail.
    #[error("{text}")]
    Problem {
        /// The HTTP status.
        status: u16,
        /// In words.
        text: String,
        /// The problem document, with all its members; `null` if it is one of this tool.
        document: Value,
    },
    /// Of several, some were done before it ended.
    #[error("{why}\n{done}")]
    Partly {
        /// Which ones, in words.
        done: String,
        /// Why no more were.
        why: Box<Ended>,
    },
    /// The answer is no, in these words.
    #[error("{0}")]
    No(String),
    /// The directory cannot be used.
    #[error(fmt = unusable_directory)]
    Directory(#[from] DirectoryError),
    /// There is nothing of that name.
    #[error("{0} is not there: name the data directory of a replica, or a backup")]
    NotThere(PathBuf),
    /// It is a file.
    #[error("{0} is a file: name the directory that a replica's data is stored in, or a backup")]
    NoDirectory(PathBuf),
    /// It holds no replica, or half of one.
    #[error(fmt = not_a_replica)]
    NotFormatted(PathBuf),
    /// Its superblock cannot be used.
    #[error("{0}: {1}")]
    Superblock(PathBuf, SuperblockError),
    /// Its agreed parameters cannot.
    #[error("the superblock's agreed parameters: {0}")]
    Agreed(#[from] AgreedError),
    /// Its logs cannot.
    #[error(transparent)]
    Recovery(#[from] RecoveryError),
    /// Its slots cannot be evaluated again.
    #[error(transparent)]
    Retrace(#[from] RetraceError),
    /// A slot is asked for that is not there.
    #[error("slot {asked} is not there: expected {first}, the checkpoint's, to {last}")]
    SlotNotKept {
        /// Which one.
        asked: Slot,
        /// The checkpoint's: the first that is there.
        first: Slot,
        /// The last that is known to be chosen.
        last: Slot,
    },
    /// A record that was whole cannot be read any more.
    #[error("what was whole is not any more: {0}. Check the disk (dmesg, SMART)")]
    Unreadable(String),
    /// The archive or the backups lack what was asked for, or have it damaged.
    #[error("{0}")]
    Archive(String),
    /// They do not have the point that was asked for.
    #[error("{0}")]
    OutOfReach(Box<OutOfReach>),
    /// A journal of the data directory cannot be read.
    #[error(transparent)]
    Journal(#[from] assize_device::JournalError),
    /// No backup, or nothing that came of one.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// A replica's configuration is refused.
    #[error(transparent)]
    Config(ConfigError),
    /// A file does not say what a cluster agreed on.
    #[error("{0}: {1}")]
    AgreedFile(PathBuf, AgreedFileError),
    /// A data directory cannot be formatted.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// A file cannot be read or written.
    #[error("{0}: {1}")]
    Io(String, io::Error),
    /// What was written to is closed.
    #[error("nobody reads what is written")]
    NobodyReads,
}

impl Ended {
    /// For programs: what people read, the exit code, and what a replica said with all its members.
    #[must_use]
    pub fn document(&self) -> Value {
        let mut document = json!({"error": self.to_string(), "exit_code": self.exit() as u8});
        let why = if let Ended::Partly { why, .. } = self { why } else { self };
        match why {
            Ended::Problem { document: problem, .. } if problem.is_object() => {
                document["problem"] = problem.clone();
            }
            Ended::Unanswered(said) => {
                let each = said.iter().map(|(address, why)| json!({"http": address, "problem": why}));
                document["asked"] = each.collect();
            }
            _ => {}
        }
        document
    }

    /// The process's exit code.
    #[must_use]
    pub fn exit(&self) -> Exit {
        match self {
            Ended::Partly { why, .. } => why.exit(),
            Ended::Usage(_)
            | Ended::SlotNotKept { .. }
            | Ended::Config(_)
            | Ended::AgreedFile(..)
            | Ended::Format(
                FormatError::Config(_) | FormatError::NobodyToRejoin | FormatError::TtlBelowSkew,
            ) => Exit::Usage,
            Ended::Unanswered(_) => Exit::Unanswered,
            Ended::Problem { status: 400..=403 | 405..=407 | 411..=499, .. } => Exit::Usage,
            Ended::No(_) | Ended::Problem { status: 404 | 410, .. } => Exit::No,
            Ended::Problem { document, .. } if REFUSALS.iter().any(|title| document["title"] == *title) => {
                Exit::No
            }
            Ended::Problem { .. } => Exit::Unanswered,
            Ended::Directory(_)
            | Ended::NotThere(_)
            | Ended::NoDirectory(_)
            | Ended::NotFormatted(_)
            | Ended::Superblock(..)
            | Ended::Agreed(_)
            | Ended::Unreadable(_)
            | Ended::Archive(_)
            | Ended::Journal(_)
            | Ended::Recovery(_)
            | Ended::Format(
                FormatError::Directory(_) | FormatError::InMemory(_) | FormatError::AlreadyFormatted(_),
            ) => Exit::DataDirectory,
            Ended::Backup(error) => error.exit(),
            Ended::OutOfReach(refusal) => refusal.exit(),
            Ended::Retrace(
                RetraceError::Read(_) | RetraceError::Contradicted { .. } | RetraceError::Damaged { .. },
            ) => Exit::DataDirectory,
            Ended::Retrace(_) | Ended::Format(_) | Ended::Io(..) | Ended::NobodyReads => Exit::Internal,
        }
    }
}

fn unanswered(said: &[(String, String)], f: &mut fmt::Formatter<'_>) -> fmt::Result {
    f.write_str("no replica answers; give where one is asked by HTTP with --http HOST:PORT")?;
    said.iter().try_for_each(|(address, why)| write!(f, "\n  {address}: {why}"))
}

fn unusable_directory(error: &DirectoryError, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match error {
        DirectoryError::InUse { root } => write!(
            f,
            "a replica runs on {}: stop it first, or ask it by HTTP; what runs changes while it is read",
            root.display()
        ),
        DirectoryError::Io { root, error, .. }
            if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) =>
        {
            not_a_replica(root, f)
        }
        _ => write!(f, "{error}"),
    }
}

/// Whatever it is that shows it.
fn not_a_replica(root: &Path, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    write!(
        f,
        "{} is not a replica's data directory: `assize format` was never run to its end there",
        root.display()
    )
}

impl From<DeviceError> for Ended {
    fn from(error: DeviceError) -> Ended {
        Ended::Recovery(RecoveryError::Device(error))
    }
}

impl From<ReadError> for Ended {
    fn from(error: ReadError) -> Ended {
        Ended::Retrace(RetraceError::Read(error))
    }
}

/// Problems that another try does not cure.
const REFUSALS: [&str; 3] = ["Domain fault", "Outcomes undone", "Position ahead"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_are_told_of_an_error_what_people_are() {
        let said = vec![("a:1".to_owned(), "no connection".to_owned())];
        let document = Ended::Unanswered(said).document();
        assert!(document["error"].as_str().is_some_and(|text| text.contains("a:1: no connection")));
        assert_eq!((&document["exit_code"], &document["asked"][0]["http"]), (&json!(10), &json!("a:1")));
        let problem = json!({"status": 404, "title": "No such entity", "slot": 7});
        let text = "No such entity".to_owned();
        let why = Ended::Problem { status: 404, text, document: problem.clone() };
        let partly = Ended::Partly { done: "one was".to_owned(), why: Box::new(why) };
        let expected = json!({"error": "No such entity\none was", "exit_code": 11, "problem": problem});
        assert_eq!(partly.document(), expected);
    }

    #[test]
    fn the_table_lists_every_code_once_and_in_order() {
        let listed: Vec<u8> =
            TABLE.lines().skip(1).filter_map(|line| line.trim().split(' ').next()?.parse().ok()).collect();
        assert_eq!(listed, Exit::ALL.map(|exit| exit as u8));
    }
}
