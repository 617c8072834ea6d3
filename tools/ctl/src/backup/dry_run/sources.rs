//! The sources that have the slots of a period, the oldest first.

use assize_device::directory::BACKUP_FILE;
use assize_node::archive::LogTip;
use assize_tools::aside;

use super::Period;
use crate::archive::{Archive, clusters};
use crate::backup::Backups;
use crate::backup::point::{OutOfReach, Point};
use crate::backup::source::{Source, kept_in};
use crate::backup::work_folder::WorkFolder;
use crate::exit::Ended;

/// `take` gets each source, and the points behind which its slots count. Returns what the period lacks, in words.
pub(super) fn each(
    period: &Period<'_>,
    mut take: impl FnMut(&Source, &[Point]) -> Result<(), Ended>,
) -> Result<Vec<String>, Ended> {
    let mut done: Option<LogTip> = None;
    let mut has_ended = false;
    let mut gaps = Vec::new();
    let mut take = |source: &Source| {
        if has_ended {
            return Ok(());
        }
        let checkpoint = assize_node::boot::tip(&source.recovered);
        let since = done.map(|done| Point::Slot(done.slot.0)).or(period.after);
        if let Some(since) = since.filter(|since| is_before(*since, checkpoint)) {
            gaps.push(format!("no backup has those after {since}, through slot {}", checkpoint.slot));
        }
        // Sources overlap.
        let known = done.map_or(checkpoint.slot, |done| done.slot.max(checkpoint.slot));
        if source.tip.slot > known {
            take(source, &[Point::Slot(known.0), period.after.unwrap_or(Point::Slot(0))])?;
        }
        done = done.filter(|done| done.slot > source.tip.slot).or(Some(source.tip));
        has_ended = source.is_cut
            || period.to.is_some_and(|to| to == Point::Slot(source.tip.slot.0) || is_before(to, source.tip));
        Ok(())
    };
    let mut lacks = match Archive::find(period.place, period.key_file)? {
        Some(archive) => of_archive(&archive, period, &mut take)?,
        None => of_backups(period, &mut take)?,
    };
    lacks.append(&mut gaps);
    if let (Some(asked), Some(last), false) = (period.to, done, has_ended) {
        lacks.push(OutOfReach::PastTheEnd { asked, last }.lack());
    }
    Ok(lacks)
}

fn is_before(point: Point, tip: LogTip) -> bool {
    !point.includes(tip.slot.0, tip.time.0)
}

type Take<'a> = dyn FnMut(&Source) -> Result<(), Ended> + 'a;

fn of_backups(period: &Period<'_>, take: &mut Take<'_>) -> Result<Vec<String>, Ended> {
    for kept in kept_in(period.place)? {
        if period.after.is_some_and(|after| after.includes(kept.catalog.slot, kept.catalog.time_ns)) {
            continue;
        }
        let source = Source::open(&kept.path, kept.catalog, period.to)?;
        take(&source)?;
        if source.is_cut {
            break;
        }
    }
    if period.place.join(BACKUP_FILE).exists() {
        return Ok(Vec::new());
    }
    let unusable = Backups::look(period.place)?.unusable;
    Ok(unusable.iter().map(|backup| format!("{} is not usable", backup.path.display())).collect())
}

fn of_archive(archive: &Archive, period: &Period<'_>, take: &mut Take<'_>) -> Result<Vec<String>, Ended> {
    if let Some(parent) = clusters::life(archive)?.parent {
        aside::say(format_args!(
            "this cluster was {parent}. To try the events before that, name the archive of that parent"
        ));
    }
    let work = WorkFolder::new()?;
    let mut lacks = Vec::new();
    let mut from = period.after.unwrap_or(Point::Slot(0));
    loop {
        let source = match Source::of_archive(archive, Some(from), period.to, work.path()) {
            Err(Ended::OutOfReach(why)) if let OutOfReach::BeforeTheBases(oldest) = *why => {
                from = Point::Slot(oldest.slot);
                continue;
            }
            source => source?,
        };
        take(&source)?;
        if source.is_cut || period.to == Some(Point::Slot(source.tip.slot.0)) {
            return Ok(lacks);
        }
        if source.is_continued {
            from = Point::Slot(source.tip.slot.0);
            continue;
        }
        lacks.extend(source.lost);
        let Some(later) = source.later else { return Ok(lacks) };
        from = Point::Slot(later.slot);
    }
}
