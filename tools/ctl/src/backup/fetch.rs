//! Fetches a source from the archive: a base, and the slots that follow it (Y6).

use std::io::{self, Write};
use std::path::Path;

use assize_tools::aside;
use assize_wire::Slot;

use super::point::{Beginning, OutOfReach, Point};
use super::remove_folder;
use super::source::Source;
use crate::archive::bases::{self, Base, Name};
use crate::archive::chain::{Chain, Start, Step};
use crate::archive::slots::{self, Depth, Object, ReadAhead, State};
use crate::archive::{Archive, Fault, marks};
use crate::exit::{Ended, Exit};

impl Source {
    /// Of the newest whole base that begins at or before `from`, through `to` or as far as the slots reach. It is
    /// fetched to `work`.
    pub(super) fn of_archive(
        archive: &Archive,
        from: Option<Point>,
        to: Option<Point>,
        work: &Path,
    ) -> Result<Source, Ended> {
        let names: Vec<Name> = bases::of(archive)?;
        // The bases that begin too late, the newest first.
        let mut later: Vec<Beginning> = Vec::new();
        let mut damage: Option<String> = None;
        for &name in names.iter().rev() {
            let fetched = Base::read(archive, name).and_then(|base| {
                let beginning = Beginning {
                    slot: base.catalog.first_slot,
                    time_ns: base.first_time_ns,
                    last_slot: name.slot.0,
                };
                if from.is_some_and(|from| !from.includes(beginning.slot, beginning.time_ns)) {
                    later.push(beginning);
                    return Ok(None);
                }
                Ok(Some((base.start(), Source::of_base(archive, base, to, work)?)))
            });
            match fetched {
                Ok(None) => {}
                // An older base and more slots come to the same.
                Err(Fault::Damaged(why)) => drop(damage.get_or_insert(why)),
                Err(Fault::Failed(error)) => return Err(*error),
                Ok(Some((start, mut source))) => {
                    if let Some(why) = damage {
                        aside::say(format_args!("assizectl: warning: {why}, so an older base is used"));
                    }
                    // The name of a later base proves its slots, whether it opens or not.
                    let known: Slot = names.last().map_or(name.slot, |newest| newest.slot);
                    source.fetch_slots(archive, start, known, to, work)?;
                    let end: u64 = source.tip.slot.0;
                    source.later = later.iter().copied().rfind(|base| base.slot > end);
                    source.is_continued = later.iter().any(|base| (base.slot..base.last_slot).contains(&end));
                    return Ok(source);
                }
            }
        }
        Err(match (damage, later.pop()) {
            (Some(why), later) => {
                Ended::Archive(format!("{why}.{}", later.map_or(String::new(), |later| format!(" {later}"))))
            }
            (None, Some(oldest)) => OutOfReach::BeforeTheBases(oldest).into(),
            (None, None) => {
                Ended::Archive(format!("{} has no base, so nothing of it can be restored", archive.place()))
            }
        })
    }

    fn of_base(archive: &Archive, base: Base, to: Option<Point>, work: &Path) -> Result<Source, Fault> {
        let folder = work.join("base");
        remove_folder(&folder)?;
        base.download(archive, &folder)?;
        Source::open(&folder, base.catalog, to).map_err(|error| match error.exit() {
            Exit::DataDirectory => Fault::Damaged(error.to_string()),
            _ => error.into(),
        })
    }

    /// Appends the slots that follow its base, and notes what is lost behind them.
    fn fetch_slots(
        &mut self,
        archive: &Archive,
        start: Start,
        known: Slot,
        to: Option<Point>,
        work: &Path,
    ) -> Result<(), Ended> {
        let failed = |error: io::Error| Ended::Io(format!("writing into {}", work.display()), error);
        let is_done = |source: &Source| source.is_cut || to == Some(Point::Slot(source.tip.slot.0));
        self.spool = Some((tempfile::tempfile_in(work).map_err(failed)?, Vec::new()));
        if is_done(self) {
            return Ok(());
        }
        let known: Slot = known.max(marks::last(archive, start.slot)?);
        let firsts: Vec<Slot> = slots::firsts(archive, start.slot.next())?;
        let mut chain = Chain::new(start, &firsts, known);
        let mut objects = ReadAhead::new(archive, Depth::Slots);
        while !is_done(self) {
            let first: Slot = match chain.step() {
                Step::Read(first) => first,
                Step::Whole => break,
                Step::Broken(broken) => {
                    self.lost = Some(broken.describe(archive.place()));
                    break;
                }
            };
            let Object { mut state, mut body, .. } = objects.read(first, chain.upcoming())?;
            body.slots.retain(|slot| {
                let follows: bool = slot.ordered.manifest.previous == self.tip.hash;
                if follows {
                    self.take(&slot.ordered.manifest, slot.ordered.hash, to);
                }
                follows && !self.is_cut
            });
            if let State::Whole(head) = state
                && !head.is_gap()
                && !self.is_cut
                && self.tip.slot < head.tip.slot
            {
                let why = format!(
                    "{}/{} does not continue slot {}",
                    archive.place(),
                    slots::name(first),
                    self.tip.slot
                );
                state = State::Spoiled { head: Some(head), why };
            }
            chain.take(&state);
            let bytes: Vec<u8> = body.encode();
            let (file, lengths) = self.spool.as_mut().expect("it was made above");
            file.write_all(&bytes).map_err(failed)?;
            lengths.push(bytes.len());
        }
        Ok(())
    }
}
