//! What a restore reads: a backup, and behind it perhaps slots of the archive (Y6).

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use assize_device::directory::BACKUP_FILE;
use assize_domain::DomainRegistry;
use assize_domain::notation::moment;
use assize_node::ReplayedSlot;
use assize_node::archive::LogTip;
use assize_node::retrace::Retrace;
use assize_shards::Published;
use assize_wal::Recovered;
use assize_wire::accept::Accept;
use assize_wire::manifest::Manifest;
use assize_wire::stripe::Stripe;
use assize_wire::{Hash, List, Slot};

use super::point::{Beginning, Point};
use super::{BackupError, Backups, Catalog, Kept};
use crate::archive::slots::Body;
use crate::exit::Ended;
use crate::stopped::{Replica, evaluate};
use crate::superblock::superblock_in;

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
    /// Slots are known to follow `tip`, and this is why it lacks them.
    pub(super) lost: Option<String>,
    /// The first base that begins after `tip`.
    pub(super) later: Option<Beginning>,
    /// Whether a base that begins too late for this source has the slot after `tip`.
    pub(super) is_continued: bool,
    /// The backup has the slots through this one.
    own: Slot,
    /// The later ones, and the length of each body there.
    pub(super) spool: Option<(File, Vec<usize>)>,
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
            (Some(kept), _) => {
                let lost = unusable_after(path, kept.catalog.slot)?;
                Ok(Source { lost, ..Source::open(&kept.path, kept.catalog.clone(), to)? })
            }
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

    pub(super) fn open(path: &Path, catalog: Catalog, to: Option<Point>) -> Result<Source, Ended> {
        let backup = Replica::open(path)?;
        let recovered: Recovered = backup.recover()?;
        let is_named: bool = matches!(to, Some(Point::Slot(_))) && catalog.chosen_slot.is_none();
        let (tip, last) =
            (assize_node::boot::tip(&recovered), if is_named { u64::MAX } else { catalog.slot });
        let mut source = Source {
            backup,
            recovered,
            catalog,
            tip,
            list: None,
            is_cut: false,
            lost: None,
            later: None,
            is_continued: false,
            own: tip.slot,
            spool: None,
        };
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
    pub(super) fn take(&mut self, manifest: &Manifest, hash: Hash, to: Option<Point>) {
        self.is_cut |= to.is_some_and(|to| !to.includes(manifest.slot.0, manifest.time.0));
        if !self.is_cut {
            self.tip = LogTip { slot: manifest.slot, hash, time: manifest.time };
            self.list = manifest.list().cloned().or(self.list.take());
        }
    }

    /// Evaluates all its slots on the states of its checkpoint, and compares each digest.
    pub(super) fn retrace(
        &self,
        states: &mut Retrace,
        mut tell: impl FnMut(&Stripe<'_>, &Published, &DomainRegistry) -> Result<(), Ended>,
    ) -> Result<(), Ended> {
        self.each_slot(states, |states, slot| evaluate(states, slot, &mut tell))
    }

    /// Reads all its slots for `take`, which must evaluate each.
    pub(super) fn each_slot(
        &self,
        states: &mut Retrace,
        mut take: impl FnMut(&mut Retrace, ReplayedSlot) -> Result<(), Ended>,
    ) -> Result<(), Ended> {
        self.backup.each_slot(&self.recovered, states.slot(), Some(self.own.0), |slot| take(states, slot))?;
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
            slots.into_iter().try_for_each(|slot| take(states, slot))?;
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

/// What a restore through this slot would lose, because a later backup in the folder cannot be used.
fn unusable_after(path: &Path, slot: u64) -> Result<Option<String>, Ended> {
    if path.join(BACKUP_FILE).exists() {
        return Ok(None);
    }
    let slot_of = |backup: &Path| backup.file_name()?.to_str()?.split('-').nth(1)?.parse::<u64>().ok();
    let later =
        Backups::look(path)?.unusable.into_iter().rfind(|unusable| slot_of(&unusable.path) > Some(slot));
    Ok(later.map(|later| format!("{} has later slots, and is not usable", later.path.display())))
}
