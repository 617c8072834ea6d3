//! `assizectl backup events`: what was applied after a point, as a file of events (Y7).

use std::path::Path;
use std::sync::Arc;

use assize_domain::DomainRegistry;
use assize_node::archive::LogTip;
use assize_node::retrace::Retrace;
use assize_tools::aside;
use assize_wire::manifest::Manifest;
use assize_wire::outcome::Status;
use assize_wire::routing::Routing;

use super::Catalog;
use super::logged::Logged;
use super::point::Point;
use super::source::{Source, kept_in};
use super::work_folder::WorkFolder;
use crate::archive::Archive;
use crate::cli::BackupEvents;
use crate::exit::{Ended, Exit};
use crate::print::Printer;

/// The log also has repeats and rejected events. Only evaluating it tells those apart.
pub(crate) fn events(
    command: &BackupEvents,
    domains: &Arc<DomainRegistry>,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    match (command.after, command.to) {
        (Point::Slot(after), Some(Point::Slot(to))) | (Point::Time(after), Some(Point::Time(to)))
            if to < after =>
        {
            return Err(Ended::Usage("--to is before --after".to_owned()));
        }
        _ => {}
    }
    let wanted = if command.rejected { Status::Rejected } else { Status::Applied };
    let mut printed: u64 = 0;
    let mut left_out: u64 = 0;
    let Walked { end, .. } =
        walk(command, Workplace::default(), domains, &mut |logged, routing, domains| {
            let is_wanted = logged.outcomes().next().is_some_and(|first| first.status == wanted);
            if !is_wanted || logged.is_of_engine(domains) {
                return Ok(());
            }
            if logged.head().number().is_some() && !command.ordered {
                left_out += 1;
                return Ok(());
            }
            printed += 1;
            printer.data(&logged.line(routing, domains).to_string())
        })?;
    aside::say(format_args!("{printed} events, through slot {} at {}", end.slot, Point::Time(end.time.0)));
    if left_out > 0 {
        aside::say(format_args!(
            "{left_out} more came from backfills or from ordered sources such as Kafka, which send them again after \
             a restore. --ordered lists them"
        ));
    }
    Ok(Exit::Success)
}

/// What a walk may use.
#[derive(Clone, Copy, Default)]
pub(super) struct Workplace<'a> {
    /// For what it fetches of an archive. None: a folder of its own.
    pub(super) folder: Option<&'a Path>,
    /// Bytes for keys and entities. None: a small share of the host's.
    pub(super) memory: Option<u64>,
}

/// What a walk has met beside events.
pub(super) struct Walked {
    pub(super) end: LogTip,
    /// That of the last backup or base.
    pub(super) catalog: Catalog,
    /// The slots that switch logic or order a list.
    pub(super) controlling: Vec<Manifest>,
    /// What `--allow-loss` has let pass, in words.
    pub(super) lacks: Option<String>,
    /// With the modules at the end. They read all earlier events, too.
    pub(super) domains: Arc<DomainRegistry>,
}

/// Evaluates the slots between the command's two points, and tells each of their events in order.
pub(super) fn walk(
    command: &BackupEvents,
    workplace: Workplace<'_>,
    domains: &Arc<DomainRegistry>,
    tell: &mut impl FnMut(Logged, Routing, &DomainRegistry) -> Result<(), Ended>,
) -> Result<Walked, Ended> {
    let (place, mut after): (&Path, Point) = (&command.of.backups, command.after);
    let archive: Option<Archive> = Archive::find(place, &command.of.key.key_file)?;
    let end: u64 =
        if archive.is_some() { 0 } else { kept_in(place)?.last().map_or(0, |kept| kept.catalog.slot) };
    let needs_folder: bool = archive.is_some() && workplace.folder.is_none();
    let own: Option<WorkFolder> = needs_folder.then(WorkFolder::new).transpose()?;
    let work: Option<&Path> = workplace.folder.or(own.as_ref().map(WorkFolder::path));
    let mut controlling: Vec<Manifest> = Vec::new();
    let mut lacks: Option<String> = None;
    loop {
        let source: Source = match archive.as_ref().zip(work) {
            Some((archive, work)) => Source::of_archive(archive, Some(after), command.to, work)?,
            None => Source::of_backups(place, Some(after), command.to)?,
        };
        let is_done: bool = source.is_cut || command.to == Some(Point::Slot(source.tip.slot.0));
        let is_last: bool = is_done || source.tip.slot.0 >= end && !source.is_continued;
        // A later backup knows better what became of the slots that this one had only accepted.
        let last: u64 =
            if is_last || source.is_archived() { source.tip.slot.0 } else { source.catalog.chosen() };
        if is_last {
            // Without `--to`, slots that end before `--after` say nothing of what came later.
            let is_before_start = command.to.is_none() && !source.reaches(after);
            let point: Option<Point> = if is_before_start { Some(after) } else { command.to };
            lacks = source.check_reach(point, command.allow_loss)?;
        } else if matches!(after, Point::Slot(slot) if slot >= last) {
            return Err(Ended::Archive(format!(
                "no backup has the slots that follow {after}. `backup list` shows where the next one begins"
            )));
        }
        let mut states: Retrace = match workplace.memory {
            Some(bytes) => source.backup.restore_within(bytes, &source.recovered, Arc::clone(domains))?,
            None => source.backup.restore(&source.recovered, Arc::clone(domains))?,
        };
        let is_asked_for = |slot: u64, time_ns: u64| !after.includes(slot, time_ns) && slot <= last;
        source.retrace(&mut states, |stripe, published, domains| {
            if is_asked_for(published.slot.0, published.time.0) {
                for logged in Logged::all_in(stripe, published) {
                    tell(logged, source.backup.agreed.routing(), domains)?;
                }
            }
            Ok(())
        })?;
        let met =
            states.controlling().iter().filter(|manifest| is_asked_for(manifest.slot.0, manifest.time.0));
        controlling.extend(met.cloned());
        if is_last {
            return Ok(Walked {
                end: source.tip,
                catalog: source.catalog,
                controlling,
                lacks,
                domains: Arc::clone(states.domains()),
            });
        }
        after = Point::Slot(last);
    }
}
