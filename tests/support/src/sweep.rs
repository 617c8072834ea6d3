//! How many cases a long test runs. Every test runs each time.
//! `engine/docs/internals/contributing.md` has the table.

/// Whether directed tests run all their cases: with `CI` or `ASSIZE_SWEEP` set.
#[must_use]
pub fn is_thorough() -> bool {
    share() < QUICK
}

/// So many seeds, cuts or kills of a directed test run: `all`, or a fifth.
#[must_use]
pub fn cases(all: u64) -> u64 {
    if is_thorough() { all } else { all.div_ceil(5) }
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
