//! `[calls.NAME]`: where the calls of rules go.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::{ConfigError, Source, units};

/// `[calls.NAME]`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Destination {
    /// The start of each request's URL. The path of the call follows it.
    pub url: String,
    /// The domains whose rules may call it.
    pub domains: Vec<String>,
    /// Lines such as `Authorization: Bearer …`, for each request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub headers_file: Option<PathBuf>,
    /// One or more secrets of Standard Webhooks, each on its own line.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signing_key_file: Option<PathBuf>,
    /// Requests under way at most.
    pub at_once: u16,
    /// For a whole request, in nanoseconds.
    #[serde(
        deserialize_with = "units::deserialize_duration_ns",
        serialize_with = "units::serialize_duration_ns"
    )]
    pub timeout: u64,
}

impl Default for Destination {
    fn default() -> Destination {
        Destination {
            url: String::new(),
            domains: Vec::new(),
            headers_file: None,
            signing_key_file: None,
            at_once: 64,
            timeout: 15 * SECOND_NS,
        }
    }
}

impl Destination {
    pub(super) fn check(&self, name: &str, source: &Source) -> Result<(), ConfigError> {
        let refuse = |key: &str, found: String, accepted: &str| {
            Err(source.refuse(&format!("calls.{name}.{key}"), found, accepted.to_owned()))
        };
        let rest = self.url.strip_prefix("https://").or_else(|| self.url.strip_prefix("http://"));
        let is_plain = |letter: char| letter.is_ascii_graphic() && !"?#@\\\"<>{}|^`".contains(letter);
        if !rest.is_some_and(|rest| !rest.is_empty() && !rest.starts_with('/') && rest.chars().all(is_plain))
        {
            let accepted = "a URL such as https://pay.example.com/api, without a query and without a password, \
                which belongs in headers_file";
            return refuse("url", "no such URL".to_owned(), accepted);
        }
        if self.domains.is_empty() {
            return refuse(
                "domains",
                "none".to_owned(),
                "the domains whose rules may call it, such as [\"bank\"]",
            );
        }
        if !(1..=1024).contains(&self.at_once) {
            return refuse("at_once", self.at_once.to_string(), "1 to 1024");
        }
        if !(SECOND_NS / 10..=300 * SECOND_NS).contains(&self.timeout) {
            return refuse("timeout", units::show_duration_ns(self.timeout), "100ms to 5m");
        }
        Ok(())
    }
}

const SECOND_NS: u64 = 1_000_000_000;
