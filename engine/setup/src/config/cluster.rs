//! `[cluster]`: what replica 0 founds if all disks are empty.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::{Args, FromArgMatches};
use serde::{Deserialize, Serialize};

use super::{ConfigError, ConfigFile, FormatArgs};

/// `[cluster]`. A formatted replica reads none of its values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default)]
pub struct ClusterSection {
    /// The archived cluster that the founders begin with. Empty: they begin with nothing.
    pub restore: String,
    /// The time or the slot of that. Empty: its last.
    pub restore_to: String,
    /// The ids of archived clusters whose later events the founders give up on purpose.
    pub restore_instead_of: Vec<String>,
    /// A file of the events that are undone in it.
    pub restore_without: Option<PathBuf>,
    /// A file of the events that take their places.
    pub restore_corrected: Option<PathBuf>,
    /// The name of an undo whose other outcomes the operator has read, and wants (Y31).
    pub restore_accept: String,
    /// Options of `format`.
    #[serde(flatten)]
    options: BTreeMap<String, serde_json::Value>,
}

impl ClusterSection {
    /// Its options, for the replicas that the file names.
    ///
    /// # Errors
    /// A key or a value that `format` would refuse.
    pub fn format_args(&self, file: &ConfigFile) -> Result<FormatArgs, ConfigError> {
        let line: clap::Command = FormatArgs::augment_args(clap::Command::new("format").no_binary_name(true));
        // A cluster that is founded again must be another one, so no file has its id and its seeds (F1).
        let keys = line.get_arguments().map(|option| option.get_id().as_str());
        let keys: Vec<&str> =
            keys.filter(|key| !["replicas", "cluster", "routing_seed", "body_seed"].contains(key)).collect();
        let (mut words, mut args) = (Vec::new(), FormatArgs::default());
        for (key, value) in &self.options {
            let refuse = |found: String, accepted: String| {
                file.source.refuse(&format!("cluster.{key}"), found, accepted)
            };
            if !keys.contains(&key.as_str()) {
                return Err(refuse(
                    format!("the key {key}"),
                    format!(
                        "restore, restore_to, restore_instead_of, restore_without, restore_corrected, restore_accept, {}",
                        keys.join(", ")
                    ),
                ));
            }
            let option: String = format!("--{}", key.replace('_', "-"));
            words.push(format!(
                "{option}={}",
                value.as_str().map_or_else(|| value.to_string(), str::to_owned)
            ));
            let read = line
                .clone()
                .try_get_matches_from(&words)
                .and_then(|matches| FormatArgs::from_arg_matches(&matches));
            args = read.map_err(|_| {
                refuse(value.to_string(), format!("what `assize format --help` says of {option}"))
            })?;
        }
        let says_how: bool = !self.restore_to.is_empty()
            || !self.restore_instead_of.is_empty()
            || self.restore_without.is_some()
            || self.restore_corrected.is_some()
            || !self.restore_accept.is_empty();
        if self.restore.is_empty() && says_how || !self.restore.is_empty() && file.config.backup.is_none() {
            let accepted: String =
                "the archive of a cluster. restore_to and restore_instead_of need it, and it \
                 needs a [backup] that has its key_file"
                    .to_owned();
            return Err(file.source.refuse("cluster.restore", format!("{:?}", self.restore), accepted));
        }
        Ok(FormatArgs { replicas: file.config.federation.replicas.len().max(1) as u8, ..args })
    }
}
