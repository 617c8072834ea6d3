//! **Arbiter**: what the events of a stripe do, in the order of the log.
//!
//! A stripe is *examined*, *runs* in one of three ways, and is *composed*. The page on the architecture follows an
//! event through these files, function by function.
//!
//! | stage | file | job |
//! |---|---|---|
//! | all | `plan.rs` | one own stripe under way, and the way in which it runs |
//! | | `rules.rs` | what a shard is set up with, and which logic evaluates a domain |
//! | | `stripe.rs` | a chosen stripe, and how its events are read |
//! | | `sheet.rs` | a step for each event: what becomes of it, and which entities it uses |
//! | examine | `examine.rs` | walks through a stripe |
//! | | `decide.rs`, `decide_transaction.rs` | ask the Warden and the domain about one event or transaction |
//! | | `long_keys.rs` | hashes the keys of many events at once |
//! | | `declared.rs` | variants whose events an operator has declared `fault` |
//! | | `asks.rs` | keys that other shards own |
//! | | `carriers.rs` | events whose source's number depends on how they end |
//! | way 1 | `alone.rs` | the only shard runs its events on its records |
//! | way 2 | `borrowing.rs` | the entities come to the stripe |
//! | | `loans.rs`, `groups.rs` | the borrowed states, and which events may run while some are late |
//! | way 3 | `travel.rs` | the events go to the homes of their entities, and their pieces come back |
//! | | `parcel.rs`, `visit.rs` | the events for one home, and how that home runs them |
//! | | `held.rs` | the turn of a stripe that reaches: misses, shares and tries |
//! | | `reach.rs`, `ground.rs`, `lookahead.rs` | one event of such a turn, the states that it finds, and prefetching |
//! | run | `runner.rs`, `results.rs` | what every way runs its steps with, and where their pieces go |
//! | | `transaction.rs` | runs the members of a transaction, all or none |
//! | | `evaluate.rs`, `stock.rs` | call a domain that names its entities, and where those lie |
//! | | `dictated.rs` | outcomes that an undo gives events without running them |
//! | | `piece.rs` | the bytes that the digest covers |
//! | compose | `compose.rs` | puts outcomes and digest together, by index |
//! | | `unrun.rs` | answers the events that do not run |
//! | | `books.rs`, `digest.rs` | record how keys have ended, and hash the pieces |
//! | between turns | `query.rs` | queries, which run without the log |
//!
//! The Arbiter never does I/O, and sees no clock, randomness or float. No outcome depends on the way in which a stripe
//! runs (X14). A domain that panics is a `fault` that changes nothing (D4).

mod alone;
mod asks;
mod books;
mod borrowing;
mod carriers;
mod compose;
mod decide;
mod decide_transaction;
mod declared;
mod dictated;
mod digest;
mod evaluate;
mod examine;
mod fuel;
mod ground;
mod groups;
mod held;
mod loans;
mod long_keys;
mod lookahead;
mod parcel;
mod piece;
mod plan;
mod query;
mod reach;
mod results;
mod rules;
mod runner;
mod sheet;
mod stock;
mod stripe;
mod transaction;
mod travel;
mod unrun;
mod visit;

pub(crate) use alone::Alone;
pub(crate) use asks::Asking;
pub(crate) use books::Books;
pub(crate) use compose::Composer;
pub(crate) use decide::Consulted;
pub use declared::Variant;
pub use dictated::Dictated;
pub(crate) use evaluate::Scratch;
pub(crate) use examine::Examiner;
pub use ground::Share;
pub(crate) use held::{HeldTurn, Hosting};
pub(crate) use parcel::Needs;
pub use parcel::Parcel;
pub(crate) use plan::{Dispatch, Plan, Spares};
pub use query::AskedQuery;
pub(crate) use query::{BetweenSlots, Queries};
pub(crate) use rules::Rules;
pub use rules::{DomainCall, PanicGuard, Purpose, Witness};
pub(crate) use stock::Records;
pub(crate) use stripe::{ChosenStripe, shards_in};
pub(crate) use visit::{Visit, WaitsFor};
