//! Calls to the outside, and failed events, in the simulator.
//!
//! | file | holds |
//! |---|---|
//! | `model.rs` | what the events of the domain with calls must come to |
//! | `failed.rs` | the failed events that the log must leave |
//! | `receiver.rs` | a payment provider that loses requests and responses |
//!
//! `cluster/caller.rs` plays the leader's thread for calls, and an operator.

pub(crate) mod failed;
pub(crate) mod model;
#[path = "../../../../bench/applications/src/payouts.rs"]
#[allow(unreachable_pub, reason = "another crate exports it")]
mod payouts;
pub(crate) mod receiver;

use std::sync::LazyLock;

use assize_domain::{Domain, DomainId};
use assize_typed::Typed;

/// The domain, for each program and for the model.
pub(crate) fn payouts() -> Typed<payouts::Payouts> {
    Typed::of_version(1).expect("it is a domain")
}

/// The same for whoever only asks it.
pub(crate) static DOMAIN: LazyLock<Typed<payouts::Payouts>> = LazyLock::new(payouts);

pub(crate) fn is_of_payouts(domain: DomainId) -> bool {
    domain == DOMAIN.id()
}
