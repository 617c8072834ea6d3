//! How many cases a long test runs.
//! `engine/docs/internals/contributing.md` has the table.

/// Whether [`counted_cases`] are all: with `ASSIZE_SWEEP` set, or with `CI` and without `ASSIZE_QUICK`.
#[must_use]
pub fn is_thorough() -> bool {
    share() < QUICK
}

/// Whether everything runs, as in `tests/sweep`.
#[must_use]
pub fn is_sweep() -> bool {
    share() == 1
}

/// So many seeds, cuts or kills of a directed test run: `all` in a sweep, and else a fifth. A thorough run has at
/// least twelve, because a short range often lists who fails, and how.
#[must_use]
pub fn cases(all: u64) -> u64 {
    let least: u64 = if is_thorough() { all.min(12) } else { 0 };
    if is_sweep() { all } else { all.div_ceil(5).max(least) }
}

/// The same for a test that asserts what its cases reach together. A thorough run has all, and skips no assertion.
#[must_use]
pub fn counted_cases(all: u64) -> u64 {
    if is_thorough() { all } else { cases(all) }
}

/// A swarm runs one in so many of its seeds.
#[must_use]
pub fn share() -> u64 {
    let is_set = |name: &str| std::env::var_os(name).is_some();
    if is_set("ASSIZE_SWEEP") {
        1
    } else if is_set("CI") && !is_set("ASSIZE_QUICK") {
        10
    } else {
        QUICK
    }
}

const QUICK: u64 = 20;
