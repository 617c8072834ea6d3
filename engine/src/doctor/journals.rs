//! Whether this host can keep the journals that a configuration asks for (J11).

use std::io;
use std::path::Path;

use assize_device::dax::Medium;
use assize_device::journals::probe;

use super::{Finding, Verdict};
use crate::boot::journals::medium;
use crate::config::Config;

/// Nothing without `journal_directory`.
pub(crate) fn journals(config: &Config) -> Option<Finding> {
    let directory: &Path = config.log.journal_directory()?;
    let (verdict, wrong, mend): (Verdict, String, &str) = match (
        probe(directory, medium(config)),
        medium(config),
    ) {
        (Ok(region), Medium::Dax) if !region.is_persistent => (
            Verdict::Warning,
            "the platform does not promise that this memory outlasts a power cut".to_owned(),
            "look for persistence_domain in `ndctl list -R`; without one, remove [log] journal_directory",
        ),
        (Ok(region), Medium::Dax) if region.failed_saves == 0 => (
            Verdict::Warning,
            "the modules do not tell when they fail to save their caches, so such a loss may go unnoticed"
                .to_owned(),
            "look for shutdown_count in `ndctl list -DH`",
        ),
        (Ok(_), Medium::Dax) => (Verdict::Good, String::new(), ""),
        (Ok(_), Medium::PageCache) => (
            Verdict::Warning,
            "a power cut loses the journals, and answered events with them".to_owned(),
            "remove [rehearsal] volatile_journals",
        ),
        (Err(error), _) if error.kind() == io::ErrorKind::Unsupported => (
            Verdict::Fatal,
            error.to_string(),
            "set [log] journal_directory to a filesystem with DAX (mount -o dax=always /dev/pmem0 DIR), or remove it",
        ),
        (Err(error), _) => (
            Verdict::Fatal,
            format!("a file cannot be mapped there: {error}"),
            "set [log] journal_directory to a directory with free space that this user can write to",
        ),
    };
    Some(Finding {
        check: "journals",
        verdict,
        found: directory.display().to_string(),
        wrong,
        mend: mend.to_owned(),
    })
}
