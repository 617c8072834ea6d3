//! A *dry run*: what would new rules have made of the events in a backup? (Z21, Z22)
//!
//! Each slot is replayed as always, under its own rules, while a witness notes every state before and after its change.
//! Then the slot's events run once more in their order, under the new rules and outside the shards. So those rules may
//! use any entity, and cannot disturb the replay.
//!
//! | file | is |
//! |---|---|
//! | `sources.rs` | which backups, or which part of an archive |
//! | `runs.rs` | what events have answered and changed |
//! | `past.rs` | the states as one event of a slot has found them |
//! | `new_rules.rs` | runs an event on those |
//! | `slot.rs` | walks through a slot, and compares |
//! | `last_states.rs` | tries new indexes and sweeps on the entities at the end |
//! | `migrations.rs` | tries migrations on those |
//! | `example.rs`, `report.rs` | what the author reads |

mod example;
mod last_states;
mod migrations;
mod new_rules;
mod past;
mod report;
mod runs;
mod slot;
mod sources;

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_domain::DomainRegistry;
use assize_module::Candidate;
use assize_tools::aside;

use super::Point;
use crate::exit::Ended;
pub use report::Report;
use slot::DryRun;

/// The events of a dry run.
pub struct Period<'a> {
    /// A backup, a folder of them, or an archive.
    pub place: &'a Path,
    /// That of an archive.
    pub key_file: &'a Path,
    /// None: all that the place has.
    pub after: Option<Point>,
    /// Likewise.
    pub to: Option<Point>,
}

/// Tries a module on those events. `domains` are those of the program.
///
/// # Errors
/// The place cannot be read, has no event of that domain, or its cluster would refuse the module.
pub fn dry_run(
    module: &Candidate,
    period: &Period<'_>,
    domains: &Arc<DomainRegistry>,
) -> Result<Report, Ended> {
    if let (Some(Point::Slot(after)), Some(Point::Slot(to)))
    | (Some(Point::Time(after)), Some(Point::Time(to))) = (period.after, period.to)
        && after >= to
    {
        return Err(Ended::Usage("--after must be before --to".to_owned()));
    }
    let mut dry_run = DryRun::new(module);
    let mut told = Instant::now();
    let lacks = sources::each(period, |source, after| {
        // The source may have the same module, and would leave it to a thread that a busy host starves.
        module.compile();
        let mut states = source.backup.restore(&source.recovered, Arc::clone(domains))?;
        dry_run.watch(&mut states);
        source.each_slot(&mut states, |states, slot| {
            let manifest = &slot.ordered.manifest;
            if told.elapsed() > TOLD_EVERY {
                told = Instant::now();
                aside::say(format_args!("still trying: at slot {} of {}", manifest.slot, source.tip.slot));
            }
            if after.iter().any(|after| after.includes(manifest.slot.0, manifest.time.0)) {
                states.evaluate(slot)?;
                return Ok(());
            }
            dry_run.try_slot(slot, states, &source.backup.agreed)
        })?;
        dry_run.try_last_states(&mut states, &source.backup.agreed)
    })?;
    dry_run.check_last_version()?;
    if dry_run.lacks_domain() {
        return Err(Ended::Usage(format!(
            "the cluster of {} had no domain {} then, so nothing was tried",
            period.place.display(),
            module.name()
        )));
    }
    let mut report = dry_run.report;
    report.lacks.extend(lacks);
    let has_tried = !report.kinds.is_empty() || report.migrations.has_tried();
    if !has_tried && report.lacks.is_empty() && report.of_last_states.is_empty() {
        return Err(Ended::Usage(format!(
            "{} has no event of {}{}, so nothing was tried. A backup has only the events since its checkpoint, and \
             `assizectl backup list` shows their slots",
            period.place.display(),
            module.name(),
            if period.after.or(period.to).is_some() { " in that period" } else { "" },
        )));
    }
    Ok(report)
}

const TOLD_EVERY: Duration = Duration::from_secs(10);
