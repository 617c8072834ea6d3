//! Rules that were published as a module.

use serde::{Deserialize, Serialize};

/// A module, as one replica runs it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ModuleStatus {
    /// The hash of its code, as the cluster stores it.
    pub hash: String,
    /// `compiler` or `interpreter`. No outcome depends on it.
    pub runtime: String,
    /// What is known to be wrong with it, and the remedy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// What a publish has come to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PublishAnswer {
    /// The domain's name.
    pub domain: String,
    /// Its version that is in force.
    pub version: u16,
    /// That version evaluates all slots above this one. `null` if this request has changed nothing.
    pub slot: Option<u64>,
    /// The hash of its code, or `null` if it is compiled in.
    pub hash: Option<String>,
    /// Whether the wanted rules are in force. If not, a sweep must end first: send the same request again.
    pub done: bool,
}

/// What the rules of a module have printed at one replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct LogsAnswer {
    /// The number of the first line. If it is above `from`, the lines between are gone.
    pub first: u64,
    /// The oldest comes first.
    pub lines: Vec<LogLine>,
}

/// One line that rules have printed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct LogLine {
    /// That of its event, or the one after which its query has run.
    pub slot: u64,
    /// The key of its event in hexadecimal, or `null` for a query outside the log.
    pub key: Option<String>,
    /// The text is the cause of a fault.
    pub fault: bool,
    /// The author's text.
    pub text: String,
}
