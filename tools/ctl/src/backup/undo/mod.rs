//! `restore --without` and `--corrected`: the history of a cluster, but for some of its events (Y20 to Y23).
//!
//! The restore takes the states from before the first of those. It then evaluates the rest of the log again, each event
//! at its first stream time. These slots follow the ones that the new cluster skips, so no old position names them.
//!
//! | file | is |
//! |---|---|
//! | `choice.rs` | what the operator's files ask for |
//! | `slot.rs` | the slots that are made of the remaining events |
//! | `sweeps.rs` | where the sweeps run anew |
//! | `changes.rs` | the events that come out differently |
//! | `calls.rs` | the calls that have left |

mod calls;
mod changes;
mod choice;
mod slot;
mod sweeps;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Seek};
use std::sync::Arc;

use assize_domain::{DomainRegistry, Event};
use assize_node::agreed::Agreed;
use assize_node::retrace::Retrace;
use assize_wire::event::encode_numbered;
use assize_wire::manifest::Manifest;
use assize_wire::outcome::{Outcome, Status};
use assize_wire::source::{COMMAND_VERSION, Command};
use assize_wire::version::ENGINE;
use assize_wire::{EventKey, Hash, List, Position, ShardId, Slot, StreamTime};
use serde_json::{Value, json};

use self::changes::Changes;
use self::choice::{Choice, Files};
pub(super) use self::slot::NextSlot;
use self::sweeps::Sweeps;
use super::BackupError;
use super::events::{Walked, Workplace, walk};
use super::logged::Logged;
use super::point::Point;
use super::source::Source;
use super::sweeps::Offline;
use super::target::Target;
use crate::cli::{BackupEvents, BackupList, RestoreCommand};
use crate::exit::{Ended, Exit};
use crate::print::Printer;

/// Call order: [`Undo::prepare`], [`Undo::evaluate`] on the states after [`Undo::begins_after`], and then what reports.
pub(super) struct Undo {
    choice: Choice,
    pub(super) walked: Walked,
    /// The events of the log after that slot, with their first outcomes, and how many they are.
    spool: File,
    spooled: u64,
    changes: Changes,
    sweeps: Sweeps,
}

impl Undo {
    /// Evaluates the log as it was, and finds each event that the files name. None if the command names no file.
    pub(super) fn prepare(
        command: &RestoreCommand,
        domains: &Arc<DomainRegistry>,
        printer: &Printer<'_>,
    ) -> Result<Option<Undo>, Ended> {
        let Some(files) = Files::of(command)? else { return Ok(None) };
        let mut choice = Choice::read_early(&files, domains)?;
        choice.check_end(command.to)?;
        // The new replica's disk has room, and a container may have no other. Files without a name outlive the folder.
        let target = Target::begin(&command.data)?;
        let mut spool = BufWriter::new(tempfile::tempfile_in(&target.work).map_err(spool_failed)?);
        let report: File = tempfile::tempfile_in(&target.work).map_err(spool_failed)?;
        let mut spooled: u64 = 0;
        let mut sweeps = Sweeps::default();
        let later = BackupEvents {
            of: BackupList { backups: command.backup.clone(), key: command.key.clone() },
            after: Point::Slot(choice.begins_after().0),
            to: command.to,
            allow_loss: command.allow_loss,
            ordered: true,
            rejected: false,
        };
        let workplace = Workplace { folder: Some(&target.work), memory: Some(command.memory) };
        let walked: Walked = walk(&later, workplace, domains, &mut |logged, _, domains| {
            choice.find(&logged, domains)?;
            if logged.is_of_sweep() {
                sweeps.note(&logged);
                return Ok(());
            }
            if logged.is_of_catalog(domains) {
                sweeps.note_versions(domains);
            }
            // A step of a publish that has failed has left nothing, and nobody waits for its outcome.
            if logged.is_of_catalog(domains) && logged.outcomes().all(|first| first.status != Status::Applied)
            {
                return Ok(());
            }
            spooled += 1;
            logged.write(&mut spool).map_err(spool_failed)
        })
        .map_err(|error| choice.blame(error))?;
        choice.check_all_found(walked.end.slot)?;
        sweeps.note_versions(&walked.domains);
        let mut spool: File = spool.into_inner().map_err(|error| spool_failed(error.into_error()))?;
        if choice.is_partial {
            choice = Choice::read(&files, &walked.domains)?;
            spool.rewind().map_err(spool_failed)?;
            let mut events = BufReader::new(&spool);
            for _ in 0..spooled {
                choice.find(&Logged::read(&mut events).map_err(spool_failed)?, &walked.domains)?;
            }
        }
        let changes = Changes::new(report, Arc::clone(&walked.domains), printer.is_json());
        Ok(Some(Undo { choice, walked, spool, spooled, changes, sweeps }))
    }

    /// The last slot that stays as it was.
    pub(super) fn begins_after(&self) -> Slot {
        self.choice.begins_after()
    }

    /// Of everything that decides what is evaluated (Y23).
    pub(super) fn digest(&self) -> Hash {
        Hash::of(&[self.walked.end.hash.0, self.choice.digest().0].concat())
    }

    /// Checks that a source ends where the undo begins, and tells it the last list of the whole history.
    pub(super) fn follow(&self, source: &mut Source) -> Result<(), Ended> {
        if source.tip.slot != self.begins_after() {
            return Err(source.lacks_slot(self.begins_after().0));
        }
        let later: Option<&Arc<List>> = self.walked.controlling.iter().rev().find_map(Manifest::list);
        source.list = later.cloned().or(source.list.take());
        Ok(())
    }

    /// Evaluates what remains of the log.
    pub(super) fn evaluate(&mut self, offline: &mut Offline<'_>) -> Result<(), Ended> {
        let Undo { choice, walked, spool, spooled, changes, sweeps } = self;
        spool.rewind().map_err(spool_failed)?;
        let mut spool = BufReader::new(spool);
        let mut forgotten: BTreeSet<EventKey> = BTreeSet::new();
        let agreed: &Agreed = offline.agreed;
        sweeps.begin(offline)?;
        let mut again =
            Again { offline, changes, sweeps, controlling: &walked.controlling, next: NextSlot::default() };
        for _ in 0..*spooled {
            let logged: Logged = Logged::read(&mut spool).map_err(spool_failed)?;
            again.go_to(logged.position)?;
            for event in remains_of(logged, choice, &mut forgotten, agreed)? {
                if !again.next.takes(&event) {
                    again.run_next()?;
                }
                again.next.add(event);
            }
        }
        again.go_to(Position { slot: walked.end.slot.next(), shard: ShardId(0), index: 0 })?;
        again.run_next()?;
        // Stream time never goes back.
        again.offline.evaluate(NextSlot::without_events(walked.end.time, Vec::new())).map(drop)
    }

    /// Refuses other outcomes, unless `accepted` is the name of this undo (Y31).
    pub(super) fn check_accepted(&mut self, accepted: &str, printer: &mut Printer<'_>) -> Result<(), Ended> {
        let undo: String = self.digest().to_string();
        if !self.changes.tally.has_other_outcomes() || accepted == undo {
            return Ok(());
        }
        self.print_changes(printer)?;
        let differences: String = self.changes.tally.sentences().pop().unwrap_or_default();
        Err(BackupError::Unaccepted { differences, undo }.into())
    }

    /// Names each event that has come out differently.
    pub(super) fn print_changes(&mut self, printer: &mut Printer<'_>) -> Result<(), Ended> {
        self.changes.print(printer)
    }

    /// What it has done, for programs.
    pub(super) fn summary(&self) -> Value {
        json!({"undone": self.choice.undone(), "added": self.choice.added(), "differs": self.changes.tally})
    }

    /// The same for people, a line each.
    pub(super) fn sentences(&self) -> Vec<String> {
        let mut sentences: Vec<String> = vec![format!(
            "events undone: {}; added in their place: {}",
            self.choice.undone(),
            self.choice.added()
        )];
        sentences.extend(self.changes.tally.sentences());
        if self.changes.tally.has_other_outcomes() {
            sentences.push(
                "the replica is restored with those outcomes. Look at them before you start it".to_owned(),
            );
        }
        sentences
    }

    pub(super) fn exit(&self) -> Exit {
        if self.changes.tally.has_other_outcomes() { Exit::No } else { Exit::Success }
    }
}

/// The slots that an undo makes.
struct Again<'a, 'b> {
    offline: &'a mut Offline<'b>,
    changes: &'a mut Changes,
    sweeps: &'a mut Sweeps,
    /// The old slots that switch logic or order a list, and are still to come.
    controlling: &'a [Manifest],
    next: NextSlot,
}

impl Again<'_, '_> {
    /// Does what the sweeps and the controls of the log have done before this position.
    fn go_to(&mut self, position: Position) -> Result<(), Ended> {
        loop {
            let mark: Option<Position> = self.sweeps.next_mark().filter(|mark| *mark < position);
            // A switch of logic and a list count from the slot after their own.
            let is_due = |manifest: &Manifest| manifest.slot < mark.unwrap_or(position).slot;
            match self.controlling {
                [manifest, later @ ..] if is_due(manifest) => {
                    self.controlling = later;
                    self.run_next()?;
                    self.sweeps.before_switch(self.offline, manifest)?;
                    self.offline
                        .evaluate(NextSlot::without_events(manifest.time, manifest.controls.clone()))?;
                    self.sweeps.after_switch(self.offline, manifest, later)?;
                }
                _ if mark.is_some() => {
                    self.run_next()?;
                    self.sweeps.pass_mark(self.offline)?;
                }
                _ => return Ok(()),
            }
        }
    }

    fn run_next(&mut self) -> Result<(), Ended> {
        let slot: NextSlot = std::mem::take(&mut self.next);
        self.changes.overdue = slot.time().and_then(|time| overdue_timer(self.offline.states, time));
        let mut following: Vec<Logged> = Vec::new();
        for (published, events) in self.offline.evaluate(slot)? {
            following.extend(self.changes.compare(&events, &published, self.offline.agreed.routing())?);
        }
        for event in following {
            self.next.add(event);
            self.run_next()?;
        }
        Ok(())
    }
}

/// When a timer was due that a running cluster would have fired before this time. The log has no event for one that
/// only the undo has made due. An undo adds none: which timers a shard has found depends on its memory, and all
/// replicas must evaluate the same (Y23).
fn overdue_timer(states: &mut Retrace, time: StreamTime) -> Option<StreamTime> {
    let first_due = states.shards_mut().iter_mut().filter_map(|shard| {
        while shard.index_timers(TIMERS_INDEXED_TOGETHER) {}
        shard.timers.summary().1
    });
    first_due.min().filter(|due| due.0.saturating_add(TIMERS_FIRE_WITHIN_NS) < time.0)
}

/// What is evaluated at the place of an event of the log (Y20). `forgotten` are the keys of the undone events so far.
fn remains_of(
    logged: Logged,
    choice: &Choice,
    forgotten: &mut BTreeSet<EventKey>,
    agreed: &Agreed,
) -> Result<Vec<Logged>, Ended> {
    if choice.undoes(logged.position) {
        forgotten.insert(logged.key());
        let mut events: Vec<Logged> = skip_of(&logged).into_iter().collect();
        events.extend(choice.instead_of(&logged, agreed)?);
        return Ok(events);
    }
    let first: Outcome<'_> = logged.outcomes().next().expect("an event of the log has an outcome");
    // A carrier takes its number also if its event is a duplicate (K34).
    let is_carried_duplicate: bool =
        first.status == Status::Duplicate && logged.head().number().is_some() && first.number == 0;
    if is_carried_duplicate && forgotten.contains(&first.key) {
        return Ok(skip_of(&logged).into_iter().collect());
    }
    // Any other has had no effect, and must get none: it may be the retry of an undone event, or have met a full table.
    let has_counted: bool = first.status.is_recorded() || is_carried_duplicate;
    Ok(if has_counted { vec![logged] } else { Vec::new() })
}

/// What takes the number of an event of an ordered source in its place, so that the next one finds no gap (K3).
fn skip_of(logged: &Logged) -> Option<Logged> {
    let head: Event<'_> = logged.head();
    let number: u64 = head.number()?;
    let skip: Vec<u8> = Command::Skip { through: number }.encode();
    let mut events: Vec<u8> = Vec::new();
    encode_numbered(&mut events, head.key(), number, ENGINE, COMMAND_VERSION, &skip)
        .expect("a command is short");
    Some(Logged { events, outcomes: Vec::new(), ..*logged })
}

fn spool_failed(error: io::Error) -> Ended {
    Ended::Io("keeping the later events in the new data directory".to_owned(), error)
}

const TIMERS_INDEXED_TOGETHER: u32 = 4096;
const TIMERS_FIRE_WITHIN_NS: u64 = 1_000_000_000;
