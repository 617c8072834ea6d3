//! The kit of a module's crate: [`Sandbox`] for its rules, and [`check`] for random events.
//!
//! It builds no engine and keeps no lock file. A module cannot make replicas differ, and a cluster compares each new
//! one with the one in force. `assize new --module` writes this file beside those that it shares with the whole kit.
#![forbid(unsafe_code)]

mod books;
mod dice;
mod draft;
mod drawn;
mod guard;
mod sandbox;
mod seeds;
mod versions;

use assize_typed::Logic;

pub use assize_wire::outcome::Status;
pub use books::{Books, Change, Ending};
pub use dice::Dice;
pub use draft::Draft;
pub use sandbox::{Sandbox, Scenario};
pub use seeds::{again, seeds};
pub use serde_json::{Value, json};

/// Evaluates random events that it draws from the types.
///
/// # Panics
/// When the rules panic, a timer stays due, or an index differs from the entities.
pub fn check<L: Logic>() {
    drawn::play(&mut Sandbox::<L>::new(), |_, _, _| {}).unwrap_or_else(|why| panic!("{why}"));
}

/// [`check`], which also runs these scenarios.
///
/// # Panics
/// As [`check`].
pub fn check_with<L: Logic>(scenarios: &[Scenario<L>]) {
    check::<L>();
    for scenario in scenarios {
        let mut sandbox = Sandbox::new();
        scenario(&mut sandbox);
        sandbox.check_indexes().unwrap_or_else(|why| panic!("{why}"));
    }
}
