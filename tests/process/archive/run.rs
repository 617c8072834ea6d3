//! One run: the follower goes through all moments in bad weather, and is judged now and then.
//!
//! 1. A restore that succeeds has the replica's own state of its slot, and no object shows a later slot (Y12).
//! 2. After one round of the scrub an alarm stands, or a restore reaches the slot that the status promised (Y10).
//! 3. A store that only delays and refuses never ends a restore (Y14).
//! 4. In calm weather the archive heals, also without the right to delete (Y10, Y15).
//! 5. In a store that has harmed nothing, the scrub finds no damage but recorded gaps. So pruning causes none (Y5).
//!
//! Each step of a task also checks the follower's own invariants, and panics if one is broken.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_ctl::archive::follow::{self, Follower, Task, trouble};
use assize_ctl::archive::{Archive, Bucket, Clock, FOLDER, restore_archive};
use assize_ctl::cli::{KeyFile, RestoreCommand};
use assize_domain::DomainRegistry;
use assize_setup::config::BackupSection;
use assize_wire::ClusterId;
use tempfile::TempDir;

use super::history::History;
use super::store::{SeededStore, State, Weather};
use crate::rng::Rng;

/// What the runs have met, so that a test can tell that they met anything.
#[derive(Debug, Default)]
pub(super) struct Tally {
    pub(super) alarms: u64,
    pub(super) promises_kept: u64,
    pub(super) pruned: u64,
    restores_refused: u64,
}

struct Run<'a> {
    history: &'a History,
    tally: &'a mut Tally,
    rng: Rng,
    folder: TempDir,
    store: Arc<SeededStore>,
    section: BackupSection,
    domains: Arc<DomainRegistry>,
    process: Option<Process>,
}

/// A `backup follow`.
struct Process {
    follower: Follower,
    tasks: Vec<Scheduled>,
}

struct Scheduled {
    task: Box<dyn Task>,
    due: Instant,
}

const SCRUB_EVERY: Duration = Duration::from_secs(20);
/// The longest round begins with the first check after `scrub_every`.
const ONE_ROUND: Duration = Duration::from_secs(40);

pub(super) fn run(history: &History, seed: u64, tally: &mut Tally) -> Result<(), String> {
    let mut run = Run::new(history, seed, tally);
    let ended = run.through_all_moments();
    let state = run.store.state();
    run.tally.pruned += state.pruned;
    let objects: Vec<&String> = state.objects.keys().collect();
    ended.map_err(|why| format!("seed {seed}: {why}\nfaults: {:#?}\nobjects: {objects:#?}", state.harmed))
}

/// A run in calm weather that takes many bases and prunes. `disturb` changes the store once the archive has begun.
pub(super) fn run_calmly(history: &History, disturb: impl FnOnce(&mut State)) -> Result<(), String> {
    let mut tally = Tally::default();
    let mut run = Run::new(history, 0, &mut tally);
    run.section.base_every = 1;
    run.section.keep = 1;
    run.store.state().may_delete = true;
    run.go_to(0);
    run.start();
    run.follow(ONE_ROUND, true)?;
    disturb(&mut run.store.state());
    for at in 1..history.moments.len() {
        run.go_to(at);
        run.follow(ONE_ROUND, true)?;
    }
    let status = run.follower().status();
    let last = history.moments.last().unwrap().slot;
    if trouble(&status).is_some() || status.restorable_slot < Some(last) || run.store.state().pruned == 0 {
        return Err(format!("it has not reached slot {last}, or has never pruned: {status:?}"));
    }
    Ok(())
}

/// The replica's alarm after the follower has sent slots for a round, and no base.
pub(super) fn alarm_without_a_base(history: &History) -> Result<Option<String>, String> {
    let mut tally = Tally::default();
    let mut run = Run::new(history, 0, &mut tally);
    run.go_to(0);
    run.start();
    run.follow(ONE_ROUND, false)?;
    Ok(trouble(&run.follower().status()))
}

impl<'a> Run<'a> {
    fn new(history: &'a History, seed: u64, tally: &'a mut Tally) -> Run<'a> {
        let mut rng = Rng::seeded(seed);
        let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let span_ns = history.moments.last().unwrap().wall_ns - history.moments[0].wall_ns;
        let section = BackupSection {
            key_file: folder.path().join("key"),
            base_every: span_ns / [1, 3, 6][rng.below(3) as usize],
            keep: span_ns / [1, 5, 50][rng.below(3) as usize],
            scrub_every: SCRUB_EVERY.as_nanos() as u64,
            // With no room for pins, the follower releases each segment as soon as the replica gives it up (Y3).
            pinned_bytes_max: if seed % 4 == 3 { 0 } else { u64::MAX },
            ..BackupSection::default()
        };
        assert!(
            crate::site::assize().arg("secret").arg(&section.key_file).output().unwrap().status.success()
        );
        std::fs::create_dir_all(folder.path().join("data").join(FOLDER)).unwrap();
        let store = Arc::new(SeededStore::new(rng.fork(), Default::default()));
        store.state().may_delete = rng.below(5) > 0;
        let domains = Arc::new(assize_tools::client::bundled_domains());
        Run { history, tally, rng, folder, store, section, domains, process: None }
    }

    fn go_to(&self, moment: usize) {
        self.history.lay(moment, &self.data());
        self.store.state().wall_ns = self.history.moments[moment].wall_ns;
    }

    fn through_all_moments(&mut self) -> Result<(), String> {
        let weather = Weather {
            harms: [0, 10, 30][self.rng.below(3) as usize],
            hinders: [0, 10, 50][self.rng.below(3) as usize],
        };
        for at in 0..self.history.moments.len() {
            self.go_to(at);
            self.store.state().weather = weather;
            if self.process.is_none() || self.rng.below(6) == 0 {
                self.start();
            }
            let lasts = Duration::from_secs(1 + self.rng.below(12));
            self.follow(lasts, true)?;
            if self.rng.below(4) == 0 {
                self.judge()?;
            }
        }
        // An idle cluster has no new slots and no new pieces to hide old damage behind.
        self.store.state().calm();
        self.follow(ONE_ROUND, true)?;
        for _ in 0..5 {
            self.store.state().harm();
        }
        self.heal()
    }

    fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    fn start(&mut self) {
        let bucket = Bucket::new(self.store.clone(), "seeded", self.store.clone());
        let follower = Follower::new(&self.data(), self.section.clone(), &bucket).unwrap();
        let due = self.store.now();
        let tasks =
            follow::tasks(&follower, &self.domains).into_iter().map(|task| Scheduled { task, due }).collect();
        self.process = Some(Process { follower, tasks });
    }

    fn follower(&self) -> &Follower {
        &self.process.as_ref().unwrap().follower
    }

    /// Each second the tasks that are due take a step, in any order.
    fn follow(&mut self, lasts: Duration, takes_bases: bool) -> Result<(), String> {
        let Process { follower, tasks } = self.process.as_mut().unwrap();
        let end = self.store.now() + lasts;
        while self.store.now() < end {
            let turns = self.rng.below(tasks.len() as u64) as usize;
            tasks.rotate_left(turns);
            for Scheduled { task, due } in tasks.iter_mut() {
                if *due <= self.store.now() && (takes_bases || task.name() != "bases") {
                    let pause = follower.run(&mut **task);
                    *due = self.store.now() + pause;
                }
            }
            if let Some(damage) = follower.status().damage
                && self.store.state().is_faithful()
                && !damage.contains("no replica had the slots")
            {
                return Err(format!("the store has harmed nothing, and the scrub says: {damage}"));
            }
            self.store.sleep(Duration::from_secs(1));
        }
        Ok(())
    }

    /// No base is taken meanwhile, so none hides what the scrub has missed.
    fn judge(&mut self) -> Result<(), String> {
        let promised = self.follower().status().restorable_slot;
        self.store.state().calm();
        if self.rng.below(2) == 0 {
            self.store.state().harm();
        }
        self.follow(ONE_ROUND, false)?;
        let status = self.follower().status();
        let promised = promised.max(status.restorable_slot);
        if trouble(&status).is_some() {
            self.tally.alarms += 1;
            let weather = Weather { harms: 50 * self.rng.below(2), hinders: 50 };
            return self.restore(weather).map(drop);
        }
        match self.restore(Weather { harms: 0, hinders: 100 })? {
            Ok(slot) if Some(slot) >= promised => self.tally.promises_kept += 1,
            Err(_) if promised.is_none() => {}
            restored => {
                return Err(format!(
                    "no alarm stands, {promised:?} was promised, and a restore gives {restored:?}"
                ));
            }
        }
        Ok(())
    }

    fn heal(&mut self) -> Result<(), String> {
        let last = self.history.moments.last().unwrap().slot;
        for _ in 0..10 {
            self.follow(ONE_ROUND, true)?;
            let status = self.follower().status();
            if trouble(&status).is_none() && status.restorable_slot >= Some(last) {
                return match self.restore(Weather::default())? {
                    Ok(slot) if slot >= last => Ok(()),
                    restored => Err(format!("no alarm stands in the end, and a restore gives {restored:?}")),
                };
            }
        }
        Err(format!("it has not healed: {:?}", self.follower().status()))
    }

    /// The slot that a restore from a copy of the store reaches, or why it refuses. The outer error is a broken rule.
    fn restore(&mut self, weather: Weather) -> Result<Result<u64, String>, String> {
        let store = Arc::new(SeededStore::new(self.rng.fork(), self.store.state().objects.clone()));
        store.state().weather = weather;
        let Some(cluster) =
            store.state().objects.keys().next().map(|path| u128::from_str_radix(&path[..32], 16).unwrap())
        else {
            return Ok(Err("the store is empty".to_owned()));
        };
        let bucket = Bucket::new(store.clone(), "seeded", store.clone()).patient();
        let archive = Archive::open(&bucket, ClusterId(cluster), &self.section.key_file).unwrap();
        let into = tempfile::tempdir_in(self.folder.path()).unwrap();
        let key = KeyFile { key_file: self.section.key_file.clone() };
        let command = RestoreCommand {
            memory: 16 << 20,
            ..RestoreCommand::new("seeded".into(), key, into.path().to_owned())
        };
        let shown_before = last_slot_shown(&store);
        let restored = match restore_archive(&archive, &command, Arc::clone(&self.domains)) {
            Ok(restored) => restored,
            Err(error) => {
                self.tally.restores_refused += 1;
                return Ok(Err(error.to_string()));
            }
        };
        let slot = restored["slot"].as_u64().unwrap();
        let was_set_back = store.state().harmed.iter().any(|harm| harm.starts_with("all"));
        let shown = shown_before.min(last_slot_shown(&store));
        if slot < shown && !was_set_back {
            return Err(format!(
                "a restore falls short and succeeds: it has slot {slot}, and an object shows slot {shown}"
            ));
        }
        if restored["digest"] != self.history.digest(slot) {
            return Err(format!("a restore of slot {slot} differs from the replica"));
        }
        Ok(Ok(slot))
    }
}

/// The highest slot in the name of any object.
fn last_slot_shown(store: &SeededStore) -> u64 {
    let slot_in = |path: &String| {
        let (folder, name) = path[33..].split_once('/')?;
        ["slots", "bases", "marks"].contains(&folder).then(|| name[..20].parse::<u64>().unwrap())
    };
    store.state().objects.keys().filter_map(slot_in).max().unwrap_or(0)
}
