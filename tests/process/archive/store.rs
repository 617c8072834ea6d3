//! Objects in memory. Before each call the store draws what goes wrong, with the call or with any object.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use assize_ctl::archive::{Clock, Fetched, Listed, Payload, Store, StoreError};

use crate::rng::Rng;

/// In how many of a thousand calls each kind of fault happens.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Weather {
    /// An object is lost or spoiled, or the whole store is emptied or set back.
    pub(super) harms: u64,
    /// The call is slow or refused, its answer is lost, or its bytes are spoiled on the way.
    pub(super) hinders: u64,
}

pub(super) struct SeededStore(Mutex<State>);

pub(super) struct State {
    pub(super) objects: BTreeMap<String, Object>,
    pub(super) weather: Weather,
    pub(super) may_delete: bool,
    /// Each listing has each name twice.
    pub(super) lists_twice: bool,
    pub(super) now: Instant,
    pub(super) wall_ns: u64,
    /// What has happened to objects, for the message of a failure.
    pub(super) harmed: Vec<String>,
    /// How many objects of slots were deleted on request.
    pub(super) pruned: u64,
    has_spoiled_a_read: bool,
    rng: Rng,
    /// All calls are refused until then.
    throttled_until: Instant,
    /// What a store that is set back has.
    earlier: BTreeMap<String, Object>,
    stamps: u64,
}

#[derive(Clone)]
pub(super) struct Object {
    bytes: Vec<u8>,
    stamp: u64,
}

impl SeededStore {
    pub(super) fn new(rng: Rng, objects: BTreeMap<String, Object>) -> SeededStore {
        let now = Instant::now();
        SeededStore(Mutex::new(State {
            objects,
            weather: Weather::default(),
            may_delete: true,
            lists_twice: false,
            now,
            wall_ns: 0,
            harmed: Vec::new(),
            pruned: 0,
            has_spoiled_a_read: false,
            rng,
            throttled_until: now,
            earlier: BTreeMap::new(),
            stamps: 0,
        }))
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    fn begin_call(&self) -> Result<MutexGuard<'_, State>, StoreError> {
        let mut state = self.state();
        if state.rng.below(1000) < state.weather.harms {
            state.harm();
        }
        if state.is_hindered() {
            let seconds = Duration::from_secs(state.rng.below(20));
            match state.rng.below(10) {
                0 => state.throttled_until = state.now + 9 * seconds,
                1..=4 => state.now += seconds,
                _ => return Err(refusal(true)),
            }
        }
        if state.now < state.throttled_until { Err(refusal(true)) } else { Ok(state) }
    }
}

impl State {
    /// No further fault happens. What is lost or spoiled stays so.
    pub(super) fn calm(&mut self) {
        self.weather = Weather::default();
        self.throttled_until = self.now;
    }

    /// Whether the store has kept and returned every object as it got it.
    pub(super) fn is_faithful(&self) -> bool {
        self.harmed.is_empty() && !self.has_spoiled_a_read
    }

    /// Adds an object that no follower has written, below the cluster's id.
    pub(super) fn plant(&mut self, name: &str) {
        let cluster = &self.objects.keys().next().expect("the archive has begun")[..32];
        self.objects.insert(format!("{cluster}/{name}"), Object { bytes: b"stray".to_vec(), stamp: 0 });
    }

    fn is_hindered(&mut self) -> bool {
        self.rng.below(1000) < self.weather.hinders
    }

    pub(super) fn harm(&mut self) {
        let folder =
            ["/slots/", "/slots/", "/pieces/", "/pieces/", "/bases/", "/"][self.rng.below(6) as usize];
        let paths: Vec<String> = self.objects.keys().filter(|path| path.contains(folder)).cloned().collect();
        let Some(last) = paths.len().checked_sub(1) else { return };
        // The newest objects matter most.
        let path = &paths[last.min(self.rng.below(3 * paths.len() as u64 / 2 + 1) as usize)];
        let what = match self.rng.below(16) {
            0 => {
                self.earlier = std::mem::take(&mut self.objects);
                "all is emptied"
            }
            1 => {
                std::mem::swap(&mut self.earlier, &mut self.objects);
                "all is set back"
            }
            2 => {
                self.earlier = self.objects.clone();
                "all is copied"
            }
            3..=8 => {
                self.objects.remove(path);
                "lost"
            }
            kind => {
                let object = self.objects.get_mut(path).unwrap();
                spoil(&mut object.bytes, &mut self.rng);
                // Decay changes no stamp.
                object.stamp += (kind % 2) << 32;
                "spoiled"
            }
        };
        self.harmed.push(format!("{what}: {path}"));
    }
}

fn spoil(bytes: &mut Vec<u8>, rng: &mut Rng) {
    let within = if rng.below(2) == 0 { bytes.len().min(100) } else { bytes.len() };
    let at = rng.below(within.max(1) as u64) as usize;
    match bytes.get_mut(at) {
        Some(byte) if rng.below(4) > 0 => *byte ^= 1 << rng.below(8),
        _ => bytes.truncate(at),
    }
}

fn refusal(is_passing: bool) -> StoreError {
    StoreError { is_passing, cause: io::Error::other(if is_passing { "slow down" } else { "access denied" }) }
}

impl Store for SeededStore {
    fn create(&self, path: &str, payload: Payload) -> Result<bool, StoreError> {
        let mut state = self.begin_call()?;
        if state.objects.contains_key(path) {
            return Ok(false);
        }
        let mut bytes = Vec::new();
        payload.iter().for_each(|part| bytes.extend_from_slice(part));
        if state.rng.below(1000) < 4 * state.weather.harms {
            spoil(&mut bytes, &mut state.rng);
            state.harmed.push(format!("spoiled on its way: {path}"));
        }
        state.stamps += 1;
        let stamp = state.stamps;
        state.objects.insert(path.to_owned(), Object { bytes, stamp });
        if state.is_hindered() { Err(refusal(true)) } else { Ok(true) }
    }

    fn get(&self, path: &str, bytes: Option<usize>) -> Result<Option<Fetched>, StoreError> {
        let mut state = self.begin_call()?;
        let Some(Object { bytes: mut found, stamp }) = state.objects.get(path).cloned() else {
            return Ok(None);
        };
        found.truncate(bytes.unwrap_or(usize::MAX));
        if state.rng.below(1000) < state.weather.harms {
            spoil(&mut found, &mut state.rng);
            state.has_spoiled_a_read = true;
        }
        Ok(Some(Fetched { bytes: found, stamp: stamp.to_string() }))
    }

    fn list(&self, folder: &str, after: &str) -> Result<Vec<Listed>, StoreError> {
        let state = self.begin_call()?;
        let listed = state.objects.iter().filter_map(|(path, object)| {
            let name = path.strip_prefix(folder)?.strip_prefix('/').filter(|name| *name > after)?;
            Some(Listed { name: name.to_owned(), stamp: object.stamp.to_string(), written_ns: 0 })
        });
        let once: Vec<Listed> = listed.rev().collect();
        Ok(if state.lists_twice { [once.clone(), once].concat() } else { once })
    }

    fn folders(&self, _: &str) -> Result<Vec<String>, StoreError> {
        let state = self.begin_call()?;
        let tops: BTreeSet<&str> = state.objects.keys().filter_map(|path| path.split('/').next()).collect();
        Ok(tops.into_iter().map(str::to_owned).collect())
    }

    fn delete(&self, paths: &[String]) -> Result<(), StoreError> {
        // A fault between two objects leaves half of them.
        for path in paths {
            let mut state = self.begin_call()?;
            if !state.may_delete {
                return Err(refusal(false));
            }
            state.objects.remove(path);
            state.pruned += u64::from(path.contains("/slots/"));
        }
        Ok(())
    }
}

impl Clock for SeededStore {
    fn now(&self) -> Instant {
        self.state().now
    }

    /// It stays near the stream time of the recorded replica, with which pruning compares it.
    fn wall_ns(&self) -> u64 {
        let mut state = self.state();
        state.wall_ns += 1000;
        state.wall_ns
    }

    fn sleep(&self, pause: Duration) {
        self.state().now += pause;
    }
}
