//! A report that was written before, read back. Whatever it lacks is said with the file's name: nothing is guessed.

use std::fs;
use std::io;
use std::path::Path;

use hdrhistogram::Histogram;
use serde_json::{Map, Value};

use super::encoded::histogram_from_base64;
use super::report::{SCHEMA, SCHEMA_VERSION};
use super::seconds::Second;

/// A report of this program, of this version of its members.
#[derive(Clone, Debug)]
pub struct SavedReport {
    /// Where it was read, as it was given.
    pub file: String,
    /// Latencies of the measured requests, in nanoseconds.
    pub latency_ns: Histogram<u64>,
    /// What became of events in each second. Reports of earlier programs do not say.
    pub per_second: Option<Vec<Second>>,
    members: Map<String, Value>,
}

impl SavedReport {
    /// Reads a file that `--json` wrote.
    ///
    /// # Errors
    /// [`SavedReportError`] when it is not one.
    pub fn read(path: &Path) -> Result<SavedReport, SavedReportError> {
        let file = path.display().to_string();
        match fs::read(path) {
            Ok(bytes) => SavedReport::parse(file, &bytes),
            Err(error) => Err(SavedReportError { file, what: NoReport::Unreadable(error) }),
        }
    }

    /// The report of these bytes, which are this file's.
    ///
    /// # Errors
    /// [`SavedReportError`] when they are not one.
    pub fn parse(file: String, bytes: &[u8]) -> Result<SavedReport, SavedReportError> {
        match parse(bytes) {
            Ok(report) => Ok(SavedReport { file, ..report }),
            Err(what) => Err(SavedReportError { file, what }),
        }
    }

    /// A member, if this report has it: a load and a replay have not all in common, and earlier programs wrote fewer.
    #[must_use]
    pub fn get(&self, member: &str) -> Option<&Value> {
        self.members.get(member).filter(|value| !value.is_null())
    }
}

/// The report, still without its file's name.
fn parse(bytes: &[u8]) -> Result<SavedReport, NoReport> {
    let document: Value = serde_json::from_slice(bytes).map_err(|error| match error.is_eof() {
        true => NoReport::Truncated { bytes: bytes.len() },
        false => NoReport::NotJson(error),
    })?;
    let Value::Object(members) = document else {
        return Err(NoReport::NotOne);
    };
    if members.get("schema").and_then(Value::as_str) != Some(SCHEMA) {
        return Err(NoReport::NotOne);
    }
    match members.get("schema_version").and_then(Value::as_u64) {
        Some(SCHEMA_VERSION) => {}
        Some(found) => return Err(NoReport::OtherVersion { found }),
        None => return Err(NoReport::Member { member: "schema_version", why: "it is no number".into() }),
    }
    if let Some(member) = NUMBERS.iter().find(|member| !members.get(**member).is_some_and(Value::is_number)) {
        return Err(NoReport::Member { member, why: "it is missing, or no number".into() });
    }
    let member = "latency_histogram";
    let text = members.get(member).and_then(Value::as_str);
    let text = text.ok_or_else(|| NoReport::Member { member, why: "it is missing, or no text".into() })?;
    let latency_ns = histogram_from_base64(text).map_err(|why| NoReport::Member { member, why })?;
    let member = "per_second";
    let per_second = members.get(member).cloned().map(serde_json::from_value).transpose();
    let per_second = per_second.map_err(|why| NoReport::Member { member, why: why.to_string() })?;
    Ok(SavedReport { file: String::new(), latency_ns, per_second, members })
}

/// Members that every report of this version has, whatever was run.
const NUMBERS: [&str; 14] = [
    "events_answered",
    "rate_per_s",
    "seconds",
    "applied",
    "rejected",
    "duplicates",
    "conflicts",
    "busy",
    "errors",
    "failed_calls",
    "retried_calls",
    "reconnects",
    "requests_unsent",
    "longest_gap_ms",
];

/// Why a file is not a report that can be used.
#[derive(Debug, thiserror::Error)]
#[error("{file}: {what}")]
pub struct SavedReportError {
    /// The file.
    pub file: String,
    /// What is wrong with it.
    pub what: NoReport,
}

/// What is wrong with it.
#[derive(Debug, thiserror::Error)]
pub enum NoReport {
    /// It cannot be read.
    #[error("it cannot be read: {0}")]
    Unreadable(io::Error),
    /// It ends before its JSON does.
    #[error(
        "the report ends in the middle, after {bytes} bytes: it was cut off, or is still being written; wait for \
         the run's end, or run it again"
    )]
    Truncated {
        /// Bytes that are there.
        bytes: usize,
    },
    /// It is not one JSON document.
    #[error("it is not one JSON document: {0}; expected what --json writes")]
    NotJson(serde_json::Error),
    /// It is JSON, but not a report.
    #[error("it is no report, since it has no \"schema\": \"{SCHEMA}\"; expected what --json writes")]
    NotOne,
    /// It is of another version.
    #[error(
        "it is a report of version {found}, and this program knows version {SCHEMA_VERSION}: compare it with the \
         program that wrote it, or run it again"
    )]
    OtherVersion {
        /// Which one.
        found: u64,
    },
    /// A member is not what it must be.
    #[error("the report's \"{member}\" cannot be used: {why}; was it edited? Run it again")]
    Member {
        /// Which one.
        member: &'static str,
        /// What is wrong with it.
        why: String,
    },
}
