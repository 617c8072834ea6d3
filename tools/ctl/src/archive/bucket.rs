//! Objects under one prefix of a store. Every call blocks, and any thread may make one.
//!
//! A call that fails for a passing reason is repeated for as long as the bucket's patience lasts (Y14).

use std::io;
use std::sync::Arc;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use assize_tools::aside;
pub use object_store::PutPayload as Payload;

use super::adapter::Adapter;
use super::clock::{Clock, SystemClock};
use crate::exit::Ended;

/// What the archive needs of a server or a folder. Paths have `/` between their parts.
#[allow(clippy::missing_errors_doc, reason = "every call fails in the same way")]
pub trait Store: Send + Sync {
    /// False if the path is taken. Nothing is ever overwritten (Y2).
    fn create(&self, path: &str, payload: Payload) -> Result<bool, StoreError>;
    /// An object, or so many of its first bytes.
    fn get(&self, path: &str, bytes: Option<usize>) -> Result<Option<Fetched>, StoreError>;
    /// The objects in a folder whose names come after one, in any order. Those in its subfolders do not count.
    fn list(&self, folder: &str, after: &str) -> Result<Vec<Listed>, StoreError>;
    /// The names of the folders in one.
    fn folders(&self, folder: &str) -> Result<Vec<String>, StoreError>;
    /// Passes over objects that are gone already.
    fn delete(&self, paths: &[String]) -> Result<(), StoreError>;
}

/// Why a call of a store failed.
#[derive(Debug)]
pub struct StoreError {
    /// Whether waiting may cure it.
    pub is_passing: bool,
    /// What the store said.
    pub cause: io::Error,
}

/// An object that was read.
pub struct Fetched {
    /// Its contents.
    pub bytes: Vec<u8>,
    /// As in [`Listed`].
    pub stamp: String,
}

/// An object in a listing.
#[derive(Clone, Debug)]
pub struct Listed {
    /// Without its folder.
    pub name: String,
    /// Changes when somebody replaces the object. Decay leaves it as it was.
    pub stamp: String,
    /// When it was written or copied there, by the store's clock.
    pub written_ns: u64,
}

/// A folder of a store.
#[derive(Clone)]
pub struct Bucket {
    store: Arc<dyn Store>,
    prefix: String,
    /// As an operator names it.
    pub(super) place: String,
    pub(super) clock: Arc<dyn Clock>,
    patience: Duration,
    /// When the operator was last told of a wait. Several threads may wait at once.
    told: Arc<Mutex<Option<Instant>>>,
}

impl Bucket {
    /// The top of a store. It repeats no call.
    #[must_use]
    pub fn new(store: Arc<dyn Store>, place: &str, clock: Arc<dyn Clock>) -> Bucket {
        Bucket {
            store,
            prefix: String::new(),
            place: place.trim_end_matches('/').to_owned(),
            clock,
            patience: Duration::ZERO,
            told: Arc::default(),
        }
    }

    pub(super) fn open(place: &str) -> Result<Bucket, Ended> {
        Ok(Bucket::new(Arc::new(Adapter::open(place)?), place, Arc::new(SystemClock)))
    }

    /// The same for work that nobody repeats, and that loses much when it fails.
    #[must_use]
    pub fn patient(&self) -> Bucket {
        Bucket { patience: PATIENCE, ..self.clone() }
    }

    pub(super) fn below(&self, name: &str) -> Bucket {
        Bucket { prefix: self.path(name), place: format!("{}/{name}", self.place), ..self.clone() }
    }

    /// False if the name is taken. That may be by an earlier try of this call, whose answer was lost.
    pub(super) fn create(&self, name: &str, parts: impl IntoIterator<Item = Vec<u8>>) -> Result<bool, Ended> {
        assert_is_object(name);
        let payload: Payload = parts.into_iter().flat_map(Payload::from).collect();
        self.call("writing to", || self.store.create(&self.path(name), payload.clone()))
    }

    pub(super) fn get(&self, name: &str, bytes: Option<usize>) -> Result<Option<Fetched>, Ended> {
        self.call("reading", || self.store.get(&self.path(name), bytes))
    }

    /// The objects in a folder whose names come after one, in order and each once.
    pub(super) fn list(&self, folder: &str, after: &str) -> Result<Vec<Listed>, Ended> {
        let mut listed = self.call("listing", || self.store.list(&self.path(folder), after))?;
        // Not every server honours the offset.
        listed.retain(|object| object.name.as_str() > after);
        listed.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        // If a server listed a name twice, pruning would take one of the two for an older object.
        listed.dedup_by(|one, other| one.name == other.name);
        Ok(listed)
    }

    /// The same without their stamps.
    pub(super) fn names(&self, folder: &str, after: &str) -> Result<Vec<String>, Ended> {
        Ok(self.list(folder, after)?.into_iter().map(|listed| listed.name).collect())
    }

    pub(super) fn folders(&self) -> Result<Vec<String>, Ended> {
        self.call("listing", || self.store.folders(&self.prefix))
    }

    pub(super) fn delete(&self, names: impl IntoIterator<Item = String>) -> Result<(), Ended> {
        let mut paths = Vec::new();
        for name in names {
            assert_is_object(&name);
            paths.push(self.path(&name));
        }
        if paths.is_empty() {
            return Ok(());
        }
        self.call("deleting in", || self.store.delete(&paths))
    }

    fn path(&self, name: &str) -> String {
        if self.prefix.is_empty() { name.to_owned() } else { format!("{}/{name}", self.prefix) }
    }

    fn call<T>(&self, doing: &str, attempt: impl Fn() -> Result<T, StoreError>) -> Result<T, Ended> {
        let gives_up = self.clock.now() + self.patience;
        let mut pause = FIRST_PAUSE;
        loop {
            let error = match attempt() {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            let left = gives_up.saturating_duration_since(self.clock.now());
            if !error.is_passing || left.is_zero() {
                return Err(Ended::Io(format!("{doing} {}", self.place), error.cause));
            }
            if self.may_tell() {
                aside::say(format_args!(
                    "assizectl: {doing} {} has failed, so this waits and tries again for up to {} minutes: {}",
                    self.place,
                    left.as_secs().div_ceil(60),
                    error.cause
                ));
            }
            self.clock.sleep(pause);
            pause = LONGEST_PAUSE.min(2 * pause);
        }
    }

    fn may_tell(&self) -> bool {
        let now = self.clock.now();
        let mut told = self.told.lock().expect("nobody panics with it");
        let is_due = told.is_none_or(|told| now >= told + TOLD_EVERY);
        if is_due {
            *told = Some(now);
        }
        is_due
    }
}

/// Nothing else in a bucket is ours to write or delete, and `backup remove` would leave it behind (Y17).
fn assert_is_object(name: &str) {
    let is_object = name.split_once('/').map_or(name == ABOUT, |(folder, _)| FOLDERS.contains(&folder));
    assert!(is_object, "{name} is no object of an archive");
}

/// The folders of one cluster, in the order in which `backup remove` empties them. Bases go first, so what an
/// interrupted run leaves cannot be restored to a wrong past. Slots go last, so the next run finds the cluster.
pub(super) const FOLDERS: [&str; 6] = ["bases", "pieces", "claims", "keys", "marks", "slots"];
/// The one object beside those.
pub(super) const ABOUT: &str = "about";

/// For each call, so a long restore outlasts any number of shorter outages.
const PATIENCE: Duration = Duration::from_secs(600);
const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(10);
const TOLD_EVERY: Duration = Duration::from_secs(30);
