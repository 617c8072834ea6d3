//! Calls to the outside.
//!
//! | file | asks |
//! |---|---|
//! | `steps.rs` | what each response means, and what rules may do to a call, in a sandbox |
//! | `replicas.rs` | requests, operators, restores and kills, in whole programs |
//! | `receiver.rs` | a server on loopback that remembers its requests |

mod receiver;
mod replicas;
mod steps;

#[cfg(feature = "long")]
pub(crate) use replicas::with_an_open_and_a_parked_call;
use serde_json::{Value, json};

fn withdraw(account: u64, payout: &str, amount: u64) -> Value {
    json!({"withdraw": {"account": account, "payout": payout, "iban": payout, "amount": amount}})
}
