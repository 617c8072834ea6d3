//! What a restore reads: a backup, and behind it perhaps slots of the archive (Y6).

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::str::FromStr;
use std::sync::Arc;
use std::{fmt, thread};

use assize_device::directory::BACKUP_FILE;
use assize_domain::notation::moment;
use assize_node::archive::LogTip;
use assize_node::retrace::Retrace;
use assize_shards::Published;
use assize_tools::aside;
use assize_wal::Recovered;
use assize_wire::accept::Accept;
use assize_wire::manifest::Manifest;
use assize_wire::stripe::Stripe;
use assize_wire::{Hash, List, Slot};

use super::{BackupError, Backups, Catalog, Kept, remove_folder};
use crate::archive::Archive;
use crate::archive::bases::{self, Base};
use crate::archive::slots::{self, Body, Head};
use crate::exit::Ended;
use crate::stopped::{Replica, evaluate};
use crate::superblock::superblock_in;

/// A place in a cluster's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Point {
    /// After this slot.
    Slot(u64),
    /// After the last slot at or before this stream time, in nanoseconds.
    Time(u64),
}

impl Point {
    /// Whether a slot of this time lies at or before it.
    pub(super) fn includes(self, slot: u64, time_ns: u64) -> bool {
        match self {
            Point::Slot(last) => slot <= last,
            Point::Time(last) => time_ns <= last,
        }
    }
}

impl FromStr for Point {
    type Err = String;

    fn from_str(text: &str) -> Result<Point, String> {
        // A time without a zone would be hours off for most people.
        let has_zone: bool = text.get(16..).is_some_and(|end| end.contains(['Z', 'z', '+', '-']));
        let time: Option<Point> = moment::from_lenient_text(text).filter(|_| has_zone).map(Point::Time);
        let slot = || {
            crate::cli::slot(text)
                .map_err(|why| format!("{why}, or a time with its zone, such as 2026-03-02T09:14:00+01:00"))
        };
        time.map_or_else(|| slot().map(Point::Slot), Ok)
    }
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Point::Slot(slot) => write!(f, "slot {slot}"),
            Point::Time(ns) => f.write_str(&moment::to_text(*ns)),
        }
    }
}

/// The history from a checkpoint through `tip`.
pub(super) struct Source {
    pub(super) backup: Replica,
    pub(super) recovered: Recovered,
    pub(super) catalog: Catalog,
    pub(super) tip: LogTip,
    /// The last list among its slots.
    pub(super) list: Option<Arc<List>>,
    /// Whether a later slot was seen.
    pub(super) is_cut: bool,
    /// The backup has the slots through this one.
    own: Slot,
    /// The later ones, and the length of each body there.
    spool: Option<(File, Vec<usize>)>,
}

impl Source {
    /// Of the last backup in a folder that reaches `from`, through `to` or its end.
    pub(super) fn of_backups(path: &Path, from: Option<Point>, to: Option<Point>) -> Result<Source, Ended> {
        let kept: Vec<Kept> = kept_in(path)?;
        let mut chosen: Option<&Kept> = None;
        for one in &kept {
            let (Catalog { first_slot, slot, chosen_slot, time_ns, .. }, is_last) =
                (one.catalog.clone(), Some(&one.path) == kept.last().map(|it| &it.path));
            let reaches: bool = match from {
                None => true,
                // A backup of the first releases may have accepted slots above those that it names.
                Some(Point::Slot(at)) => {
                    first_slot <= at && (at <= slot || is_last && chosen_slot.is_none() && chosen.is_none())
                }
                Some(Point::Time(at)) => {
                    (at <= time_ns || is_last)
                        && superblock_in(&one.path)?.checkpoint.is_none_or(|it| it.time.0 <= at)
                }
            };
            chosen = Some(one).filter(|_| reaches).or(chosen);
        }
        match (chosen, from) {
            (Some(kept), _) => Source::open(&kept.path, kept.catalog.clone(), to),
            (None, Some(Point::Slot(asked))) => Err(BackupError::NoneHasSlot {
                asked,
                kept: kept.iter().map(|it| (it.catalog.first_slot, it.catalog.slot)).collect(),
            }
            .into()),
            (None, _) => {
                let ends: Vec<String> = kept.iter().map(|it| moment::to_text(it.catalog.time_ns)).collect();
                Err(Ended::Usage(format!("no backup reaches that time. They end at {}", ends.join(", "))))
            }
        }
    }

    /// Of the newest base that begins at or before `from`, through `to` or the end. It is fetched to `work`.
    pub(super) fn of_archive(
        archive: &Archive,
        from: Option<Point>,
        to: Option<Point>,
        work: &Path,
    ) -> Result<Source, Ended> {
        let (mut later, mut failure, folder) = (String::new(), None, work.join("base"));
        for name in bases::of(archive)?.into_iter().rev() {
            let fetched: Result<Option<Base>, Ended> = Base::read(archive, name).and_then(|base| {
                if from.is_some_and(|from| !from.includes(base.catalog.first_slot, base.first_time_ns)) {
                    later = format!(
                        " The nearest later time is {} (slot {}).",
                        Point::Time(base.first_time_ns),
                        base.catalog.first_slot
                    );
                    return Ok(None);
                }
                remove_folder(&folder)?;
                base.download(archive, &folder).map(|()| Some(base))
            });
            match fetched {
                Ok(None) => {}
                // An older base and more slots come to the same.
                Err(Ended::Archive(why)) => drop(failure.get_or_insert(why)),
                Err(error) => return Err(error),
                Ok(Some(base)) => {
                    failure.inspect(|why| {
                        aside::say(format_args!("assizectl: warning: {why}, so an older base is used"))
                    });
                    let mut source = Source::open(&folder, base.catalog, to)?;
                    return match source.fetch_slots(archive, to, work) {
                        // This is the time that the message below names.
                        Err(Ended::Archive(_)) if to == Some(Point::Time(source.tip.time.0)) => Ok(source),
                        Err(Ended::Archive(why)) => {
                            let (time, slot) = (Point::Time(source.tip.time.0), source.tip.slot);
                            Err(Ended::Archive(format!(
                                "{why}. The nearest earlier time is {time} (--to {slot}).{later}"
                            )))
                        }
                        fetched => fetched.map(|()| source),
                    };
                }
            }
        }
        Err(failure.map_or_else(
            || Ended::Usage(format!("the archive does not reach so far back.{later}")),
            |why| Ended::Archive(format!("{why}.{later}")),
        ))
    }

    fn open(path: &Path, catalog: Catalog, to: Option<Point>) -> Result<Source, Ended> {
        let backup = Replica::open(path)?;
        let recovered: Recovered = backup.recover()?;
        let is_named: bool = matches!(to, Some(Point::Slot(_))) && catalog.chosen_slot.is_none();
        let (tip, last) =
            (assize_node::boot::tip(&recovered), if is_named { u64::MAX } else { catalog.slot });
        let mut source =
            Source { backup, recovered, catalog, tip, list: None, is_cut: false, own: tip.slot, spool: None };
        for at in 0..source.recovered.accepted.partition_point(|accepted| accepted.slot.0 <= last) {
            let accepted = &source.recovered.accepted[at];
            let accept =
                Accept::parse(&accepted.payload).map_err(|error| Ended::Archive(error.to_string()))?;
            source.take(&accept.manifest, accepted.manifest, to);
        }
        if !source.is_cut
            && source.tip.slot.0 < source.catalog.slot
            && to != Some(Point::Slot(source.tip.slot.0))
        {
            return Err(Ended::Archive(format!(
                "{} is damaged after slot {}: use another backup",
                path.display(),
                source.tip.slot
            )));
        }
        Ok(Source { own: source.tip.slot, ..source })
    }

    /// Whether it comes from an archive.
    pub(super) fn is_archived(&self) -> bool {
        self.spool.is_some()
    }

    /// The next slot belongs to it, unless that lies beyond `to`.
    fn take(&mut self, manifest: &Manifest, hash: Hash, to: Option<Point>) {
        self.is_cut |= to.is_some_and(|to| !to.includes(manifest.slot.0, manifest.time.0));
        if !self.is_cut {
            self.tip = LogTip { slot: manifest.slot, hash, time: manifest.time };
            self.list = manifest.list().cloned().or(self.list.take());
        }
    }

    fn fetch_slots(&mut self, archive: &Archive, to: Option<Point>, work: &Path) -> Result<(), Ended> {
        let failed = |error: io::Error| Ended::Io(format!("writing into {}", work.display()), error);
        let is_done = |source: &Source| source.is_cut || to == Some(Point::Slot(source.tip.slot.0));
        self.spool = Some((tempfile::tempfile_in(work).map_err(failed)?, Vec::new()));
        for firsts in slots::firsts(archive, self.tip.slot.next())?.chunks(FETCHED_AT_ONCE) {
            let objects: Vec<Result<(Head, Body), Ended>> = thread::scope(|scope| {
                let fetching: Vec<_> =
                    firsts.iter().map(|first| scope.spawn(|| slots::read(archive, *first))).collect();
                fetching.into_iter().map(|one| one.join().expect("reading does not panic")).collect()
            });
            for object in objects {
                if is_done(self) {
                    return Ok(());
                }
                let (head, mut body) = object?;
                body.slots.retain(|slot| {
                    let follows: bool = slot.ordered.manifest.previous == self.tip.hash;
                    if follows {
                        self.take(&slot.ordered.manifest, slot.ordered.hash, to);
                    }
                    follows && !self.is_cut
                });
                if !self.is_cut && self.tip.slot < head.tip.slot {
                    return Err(Ended::Archive(format!(
                        "{} has a gap after slot {}",
                        archive.place(),
                        self.tip.slot
                    )));
                }
                let bytes: Vec<u8> = body.encode();
                let (file, lengths) = self.spool.as_mut().expect("it was made above");
                file.write_all(&bytes).map_err(failed)?;
                lengths.push(bytes.len());
            }
        }

        Ok(())
    }

    /// Evaluates all its slots on the states of its checkpoint, and compares each digest.
    pub(super) fn retrace(
        &self,
        states: &mut Retrace,
        mut tell: impl FnMut(&Stripe<'_>, &Published) -> Result<(), Ended>,
    ) -> Result<(), Ended> {
        self.backup.retrace(&self.recovered, states, Some(self.own.0), &mut tell)?;
        let Some((file, lengths)) = &self.spool else { return Ok(()) };
        let mut offset: u64 = 0;
        for &length in lengths {
            let mut bytes: Vec<u8> = vec![0; length];
            let body = file
                .read_exact_at(&mut bytes, offset)
                .and_then(|()| Ok(Body::parse(&bytes).ok_or(io::ErrorKind::InvalidData)?));
            let Body { declared, slots } =
                body.map_err(|error| Ended::Io("reading the fetched slots".to_owned(), error))?;
            states.declare(&declared);
            slots.into_iter().try_for_each(|slot| evaluate(states, slot, &mut tell))?;
            offset += length as u64;
        }
        Ok(())
    }
}

/// The backup itself, or those of a folder, the newest last.
pub(super) fn kept_in(path: &Path) -> Result<Vec<Kept>, Ended> {
    if path.join(BACKUP_FILE).exists() {
        return Ok(vec![Kept { path: path.to_owned(), catalog: Catalog::read(path)? }]);
    }
    let backups = Backups::look(path)?;
    backups.warn();
    if backups.kept.is_empty() { Err(BackupError::None(path.to_owned()).into()) } else { Ok(backups.kept) }
}

/// A distant bucket takes longer to answer than to send a second's slots.
const FETCHED_AT_ONCE: usize = 4;
