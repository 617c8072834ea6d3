//! Many seeds of one test: the first that fails is named, with the line that runs it again. And panics that are caught
//! without a word.

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::process::Command;
use std::sync::Once;

pub use assize_test_support::sweep::{cases, counted_cases, is_thorough, share};

/// Runs `test` with the [`cases`] of these seeds, or with the one that `ASSIZE_SEED` names.
pub fn each_seed(name: &str, seeds: std::ops::Range<u64>, test: impl FnMut(u64)) {
    run_seeds(name, seeds.start..seeds.start + cases(seeds.end - seeds.start), test);
}

/// The same with the [`counted_cases`], for a test that asks [`all_seeds`].
pub fn each_counted_seed(name: &str, seeds: std::ops::Range<u64>, test: impl FnMut(u64)) {
    run_seeds(name, seeds.start..seeds.start + counted_cases(seeds.end - seeds.start), test);
}

fn run_seeds(name: &str, seeds: std::ops::Range<u64>, mut test: impl FnMut(u64)) {
    quiet();
    let seeds = match std::env::var("ASSIZE_SEED") {
        Ok(seed) => {
            let seed = seed.parse().expect("ASSIZE_SEED is a number");
            seed..seed + 1
        }
        Err(_) => seeds,
    };
    for seed in seeds {
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| test(seed))) {
            let target = test_target();
            let command = format!("ASSIZE_SEED={seed} cargo test -p assize-sim --test {target} {name}");
            eprintln!("{}", replay_line(&command));
            resume_unwind(panic);
        }
    }
}

/// The name of the test target that runs: its file's, without the hash that Cargo appends.
fn test_target() -> String {
    let file = std::env::current_exe().ok();
    let stem = file.as_ref().and_then(|file| file.file_stem()?.to_str()).unwrap_or("cluster");
    stem.rsplit_once('-').map_or(stem, |(target, _hash)| target).to_owned()
}

/// Whether all counted seeds run, so that what only many of them reach may be asked for.
pub fn all_seeds() -> bool {
    std::env::var("ASSIZE_SEED").is_err() && is_thorough()
}

/// Whether `ASSIZE_TRACE` asks for a line about everything that matters.
pub(crate) fn traces() -> bool {
    static TRACES: std::sync::OnceLock<bool> = std::sync::OnceLock::new();
    *TRACES.get_or_init(|| std::env::var("ASSIZE_TRACE").is_ok())
}

/// A line for whoever asked for a trace.
macro_rules! trace {
    ($($said:tt)+) => {
        if $crate::seeds::traces() {
            println!($($said)+);
        }
    };
}
pub(crate) use trace;

/// Runs what may panic without a word about it, and says whether it completed.
pub fn silently<T>(body: impl FnOnce() -> T) -> Option<T> {
    caught(body).ok()
}

/// Runs what may panic without a word about it. `Err` is what it said, and where.
pub fn caught<T>(body: impl FnOnce() -> T) -> Result<T, String> {
    quiet();
    let before = SILENT.replace(true);
    let ended = catch_unwind(AssertUnwindSafe(body));
    SILENT.set(before);
    ended.map_err(|_| SAID.take())
}

fn quiet() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            if SILENT.get() {
                SAID.set(info.to_string());
            } else {
                before(info);
            }
        }));
    });
}

thread_local! {
    static SILENT: Cell<bool> = const { Cell::new(false) };
    /// What the last panic that was caught said.
    static SAID: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Runs seeds from the first of `seeds` on, until they have met enough faults. So no test needs a lucky range.
///
/// It runs its [`share`] of `seeds` at least. `is_enough` gets that number, to multiply its counts by. `run` adds one
/// seed to what was met before.
///
/// # Panics
/// When ten times the seeds have not met enough.
pub fn until_enough<Met: Default + std::fmt::Debug>(
    seeds: std::ops::Range<u64>,
    run: impl Fn(Met, u64) -> Met,
    is_enough: impl Fn(&Met, u64) -> bool,
) {
    let share: u64 = share();
    let count: u64 = seeds.end - seeds.start;
    let mut met = Met::default();
    for done in 1..=10 * count {
        met = run(met, seeds.start + done - 1);
        if done >= count / share && is_enough(&met, share) {
            return;
        }
    }
    panic!("{} seeds met too few faults: {met:?}", 10 * count);
}

/// The name of the checker that said this, or `assertion`.
#[must_use]
pub fn caught_by(said: &str) -> &str {
    let named = said.split_once("[").and_then(|(_, rest)| rest.split_once("]"));
    named.map_or("assertion", |(name, _)| name)
}

/// The one line that shows a failure again.
#[must_use]
pub fn replay_line(command: &str) -> String {
    let git = |arguments: &[&str]| {
        let output =
            Command::new("git").args(arguments).current_dir(env!("CARGO_MANIFEST_DIR")).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    let commit = git(&["rev-parse", "--short=12", "HEAD"]).unwrap_or_else(|| "<commit>".to_owned());
    let changed = git(&["status", "--porcelain", "--untracked-files=no"]).is_some_and(|all| !all.is_empty());
    let also = if changed { " # with uncommitted changes" } else { "" };
    format!("replay: git checkout {commit} && {command}{also}")
}
