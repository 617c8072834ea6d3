//! The sources that have the slots of a period, the oldest first.

use assize_device::directory::BACKUP_FILE;

use super::Period;
use crate::archive::Archive;
use crate::backup::Backups;
use crate::backup::point::{OutOfReach, Point};
use crate::backup::source::{Source, kept_in};
use crate::backup::work_folder::WorkFolder;
use crate::exit::Ended;

/// `take` gets each source, and the points behind which its slots count. Returns what is damaged or lost, in words.
pub(super) fn each(
    period: &Period<'_>,
    mut take: impl FnMut(&Source, &[Point]) -> Result<(), Ended>,
) -> Result<Vec<String>, Ended> {
    let mut done = 0;
    // Sources overlap.
    let mut take = |source: &Source| {
        if source.tip.slot.0 > done {
            take(source, &[Point::Slot(done), period.after.unwrap_or(Point::Slot(0))])?;
            done = source.tip.slot.0;
        }
        Ok(())
    };
    match Archive::find(period.place, period.key_file)? {
        Some(archive) => of_archive(&archive, period, &mut take),
        None => of_backups(period, &mut take),
    }
}

type Take<'a> = dyn FnMut(&Source) -> Result<(), Ended> + 'a;

fn of_backups(period: &Period<'_>, take: &mut Take<'_>) -> Result<Vec<String>, Ended> {
    for kept in kept_in(period.place)? {
        if period.after.is_some_and(|after| after.includes(kept.catalog.slot, kept.catalog.time_ns)) {
            continue;
        }
        let source = Source::open(&kept.path, kept.catalog, period.to)?;
        if source.tip.slot.0 > source.catalog.first_slot {
            take(&source)?;
        }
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
