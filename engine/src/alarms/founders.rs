//! Tells the operator for as long as the configuration would not survive the loss of the disk (F11).

use std::path::Path;

use assize_http::{Bulletin, Passing};
use assize_wire::List;

use crate::config::{Config, ConfigFile};
use crate::doctor::{Finding, Verdict, founders_finding};

/// Raises or ends the alarm. Until the members change, a start checks that the file names all of them.
pub(crate) fn check_file(started_with: &ConfigFile, list: Option<&List>, bulletin: &Bulletin) {
    if let Some(list) = list {
        check(&present_config(started_with), list, bulletin);
    }
}

/// What the next start reads. If the file cannot be read, the configuration of this start counts.
pub(crate) fn present_config(started_with: &ConfigFile) -> Config {
    let path = Path::new(&started_with.source.file);
    // A configuration that came through a pipe cannot be read twice.
    // `load` alone would wait for a file that it may not open, and this thread must not.
    let is_readable: bool = path.is_file() && std::fs::File::open(path).is_ok();
    let present: Option<ConfigFile> = is_readable.then(|| ConfigFile::load(path).ok()).flatten();
    present.map_or_else(|| started_with.config.clone(), |file| file.config)
}

fn check(config: &Config, list: &List, bulletin: &Bulletin) {
    let finding: Option<Finding> = founders_finding(config, Some(list));
    let Some(Finding { verdict: Verdict::Warning, found, wrong, mend, .. }) = finding else {
        return bulletin.over(Passing::Founders);
    };
    let text: String = format!("{found}: {wrong}; {mend}");
    if !bulletin.read().alarms.iter().any(|alarm| alarm.standing && alarm.text == text) {
        tracing::warn!(code = %"founders-outdated", "{text}");
        bulletin.alarm(text, Some(Passing::Founders));
    }
}
