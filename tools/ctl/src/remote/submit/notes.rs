//! The notes of earlier imports, so that no row takes effect twice (U10). Whoever repeats a command forgets `--run`,
//! and whoever corrects a cell sends the other rows along.
//!
//! One file has the notes for a cluster and a file's bytes, one for each way to read them. A link that is named after
//! the path leads to those of the bytes that it had last, and another one to the newest.
//! Without a place for notes, only `--run` goes on.

use std::collections::{HashSet, VecDeque};
use std::fs::{self, File, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use std::{env, mem};

use assize_tools::aside;
use assize_tools::events::{EventFile, Run};
use assize_wire::Hash;
use serde::{Deserialize, Serialize};
use tempfile::NamedTempFile;

use crate::exit::Ended;

/// Of one run.
#[derive(Clone, Deserialize, Serialize)]
pub(super) struct Note {
    /// The file's fingerprint.
    reading: String,
    pub(super) run: String,
    pub(super) began: SystemTime,
    /// It has ended with 0.
    pub(super) is_done: bool,
    /// The hashes of its first events without a key.
    first: Vec<u64>,
}

/// Those of one file. They are locked, so a second command for the same bytes waits.
pub(super) struct Notes {
    path: PathBuf,
    link: PathBuf,
    newest: PathBuf,
    _lock: File,
    reading: String,
    first: Vec<u64>,
    /// As this command has found it, and as it is now.
    found: Option<Note>,
    own: Option<Note>,
    others: Vec<Note>,
}

impl Notes {
    /// `cluster` is the same after a restore, as the keys are.
    pub(super) fn of(file: &EventFile, cluster: &str) -> Option<Notes> {
        let state = env::var_os("XDG_STATE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
        let folder = state.or_else(|| Some(env::home_dir()?.join(".local/state")))?.join("assize/runs");
        let opened = assize_device::shortage::outlast(|| Notes::open(&folder, file, cluster));
        opened.inspect_err(|error| warn(&folder, error)).ok()
    }

    fn open(folder: &Path, file: &EventFile, cluster: &str) -> io::Result<Notes> {
        fs::create_dir_all(folder)?;
        let event = file.row_event().map(|row| format!("{}/{}", row.domain, row.event)).unwrap_or_default();
        let named =
            |what: &str| folder.join(format!("{:016x}", hash_of(&format!("{cluster}\n{event}\n{what}"))));
        let path = named(&file.hash.to_string());
        let lock = File::create(path.with_extension("lock"))?;
        if let Err(TryLockError::WouldBlock) = lock.try_lock() {
            aside::say("assizectl: another command is sending this file, so this one waits");
        }
        lock.lock()?;
        let reading = file.fingerprint();
        let (mut own, others): (Vec<Note>, Vec<Note>) =
            read(&path)?.into_iter().partition(|it| it.reading == reading);
        let own = own.pop().or_else(|| left_by_0_4(folder, cluster, &reading));
        Ok(Notes {
            link: named(&std::path::absolute(&file.name)?.to_string_lossy()),
            newest: named(""),
            path,
            _lock: lock,
            reading,
            first: hashes(file).take(FIRST_EVENTS).collect(),
            found: own.clone(),
            own,
            others,
        })
    }

    /// Of the same bytes, read in the same way.
    pub(super) fn own(&self) -> Option<&Note> {
        self.own.as_ref()
    }

    /// Refuses a file whose events an earlier run has probably sent: from this path, or with other options.
    pub(super) fn check_is_new(&self, file: &EventFile) -> Result<(), Ended> {
        let of_path = read(&self.link).unwrap_or_default();
        let newest = read(&self.newest).unwrap_or_default();
        let changed = self.others.iter().chain(&of_path).find(|note| self.repeats(note, file));
        // A corrected file may have been saved under another name.
        let is_copy =
            |note: &&Note| !note.is_done && self.in_their_order(note) * 2 >= note.first.len().max(1);
        let Some(note) = changed.or_else(|| newest.iter().find(is_copy)) else { return Ok(()) };
        let how = match note.is_done {
            true => "has applied most of these events. Send only those that are new",
            false => {
                "may have applied some of these events. Send only those that it has not applied: with the earlier file \
                 and options, --rejects FILE writes them down"
            }
        };
        Err(Ended::Usage(format!(
            "{} repeats an earlier import with changes, and {} {how}. To send all as new events, give --again. Nothing was sent",
            file.name, note.run
        )))
    }

    /// The next day's file may have some equal rows by chance. But after a failure, a corrected one is more likely.
    fn repeats(&self, note: &Note, file: &EventFile) -> bool {
        if note.is_done {
            return self.in_their_order(note) * 2 > note.first.len();
        }
        let in_a_row = if note.first.len() == FIRST_EVENTS { EQUAL_IN_A_ROW } else { 1 };
        let sent: HashSet<&[u64]> = note.first.windows(in_a_row).collect();
        let mut last = VecDeque::new();
        hashes(file).any(|hash| {
            last.push_back(hash);
            last.drain(..last.len().saturating_sub(in_a_row));
            sent.contains(&*last.make_contiguous())
        })
    }

    /// How many of an earlier run's events this file has in the same places, or all moved by the same number.
    fn in_their_order(&self, note: &Note) -> usize {
        let equal =
            |one: &[u64], other: &[u64]| one.iter().zip(other).filter(|(one, other)| one == other).count();
        let down = (1..self.first.len()).map(|moved| equal(&note.first, &self.first[moved..]));
        let up = (1..note.first.len()).map(|moved| equal(&note.first[moved..], &self.first));
        // Among so many ways to move them, a single one is equal by chance.
        down.chain(up).filter(|count| *count > 1).fold(equal(&note.first, &self.first), usize::max)
    }

    /// Notes a run, durably, before its first event is sent.
    pub(super) fn begin(&mut self, run: &Run) {
        let began = self
            .own
            .as_ref()
            .filter(|own| own.run == run.name())
            .map_or_else(SystemTime::now, |own| own.began);
        let first = mem::take(&mut self.first);
        self.own = Some(Note {
            reading: self.reading.clone(),
            run: run.name().to_owned(),
            began,
            is_done: false,
            first,
        });
        self.store();
    }

    /// All has come to what it should.
    pub(super) fn finish(mut self) {
        self.own.iter_mut().for_each(|own| own.is_done = true);
        self.store();
        remove_old(self.folder());
    }

    /// Nothing has taken effect, so a repeat of the command may be a new run.
    pub(super) fn forget(mut self) {
        self.own = self.found.take().filter(|found| self.own.as_ref().is_none_or(|own| own.run != found.run));
        self.store();
    }

    fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    fn store(&self) {
        let write = || {
            let mut new = NamedTempFile::new_in(self.folder())?;
            new.write_all(&serde_json::to_vec(&Vec::from_iter(self.others.iter().chain(&self.own)))?)?;
            new.as_file().sync_all()?;
            new.persist(&self.path)?;
            for link in [&self.link, &self.newest] {
                // A command for another file may do the same just now.
                let new = tempfile::Builder::new().make_in(self.folder(), |new| symlink(&self.path, new))?;
                new.persist(link)?;
            }
            File::open(self.folder())?.sync_all()
        };
        if let Err(error) = write() {
            warn(self.folder(), &error);
        }
    }
}

fn read(path: &Path) -> io::Result<Vec<Note>> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        bytes => Ok(serde_json::from_slice(&bytes?)?),
    }
}

/// 0.4.0 kept only the name of an unfinished run, in a file of its own.
fn left_by_0_4(folder: &Path, cluster: &str, reading: &str) -> Option<Note> {
    let name = u128::from_le_bytes(*Hash::of(format!("{cluster}\n{reading}").as_bytes()).0.first_chunk()?);
    let run = Run::named(&fs::read_to_string(folder.join(format!("{name:032x}"))).ok()?).ok()?;
    let began = SystemTime::now() - run.age(SystemTime::now())?;
    Some(Note {
        reading: reading.to_owned(),
        run: run.name().to_owned(),
        began,
        is_done: false,
        first: Vec::new(),
    })
}

/// Of the events without a key.
fn hashes(file: &EventFile) -> impl Iterator<Item = u64> {
    let events = file.events().map_while(Result::ok).filter(|event| event.key.is_none());
    events.map(|event| hash_of(&event.body(None).to_string()))
}

fn hash_of(text: &str) -> u64 {
    u64::from_le_bytes(*Hash::of(text.as_bytes()).0.first_chunk().expect("32 bytes"))
}

fn remove_old(folder: &Path) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let age =
            entry.metadata().and_then(|about| about.modified()).ok().and_then(|time| time.elapsed().ok());
        if age.is_some_and(|age| age > KEPT_FOR) {
            // One that stays does no harm.
            drop(fs::remove_file(entry.path()));
        }
    }
}

fn warn(folder: &Path, error: &io::Error) {
    aside::say(format_args!(
        "assizectl: warning: {} cannot keep a note of this run: {error}. Repeat it only with --run",
        folder.display()
    ));
}

const FIRST_EVENTS: usize = 1000;
/// Two long files share single rows by chance.
const EQUAL_IN_A_ROW: usize = 4;
const KEPT_FOR: Duration = Duration::from_secs(90 * 24 * 3600);
