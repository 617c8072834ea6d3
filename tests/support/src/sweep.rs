//! How many cases a long test runs.
//! `engine/docs/internals/contributing.md` has the table.

/// Whether [`counted_cases`] are all: with `CI` or `ASSIZE_SWEEP` set.
#[must_use]
pub fn is_thorough() -> bool {
    share() < QUICK
}

/// Whether everything runs, as in `tests/sweep`.
#[must_use]
pub fn is_sweep() -> bool {
    share() == 1
}

/// So many seeds, cuts or kills of a directed test run: `all` in a sweep, and else a fifth. In CI they are at least
/// twelve, because a short range often lists who fails, and how.
#[must_use]
pub fn cases(all: u64) -> u64 {
    let least: u64 = if is_thorough() { all.min(12) } else { 0 };
    if is_sweep() { all } else { all.div_ceil(5).max(least) }
}

/// The same for a test that asserts what its cases reach together. CI runs all of those, so that it skips no assertion.
#[must_use]
pub fn counted_cases(all: u64) -> u64 {
    if is_thorough() { all } else { cases(all) }
}

/// A swarm runs one in so many of its seeds.
#[must_use]
pub fn share() -> u64 {
    match (std::env::var_os("ASSIZE_SWEEP"), std::env::var_os("CI")) {
        (Some(_), _) => 1,
        (None, Some(_)) => 10,
        (None, None) => QUICK,
    }
}

const QUICK: u64 = 20;
