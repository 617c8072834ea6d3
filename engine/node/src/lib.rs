//! One replica, composed: for each core the Usher, its shards, its logs' group commits and, on the control core, the
//! Docket. It is what the simulator, replay and the engine all run.
//!
//! It never does I/O, reads a clock or starts a thread: bytes, completions, messages of other cores and the time are
//! given to [`Core`], and what it wants done comes back as [`Output`]s.
//!
//! | part of a core | does | knows |
//! |---|---|---|
//! | `clients/` | reads clients' frames, keeps their credit, writes their answers | `admission` |
//! | `admission/` | the Usher: checks events, finds their shard, fills and seals stripes | `storage` |
//! | `storage/` | has all that is on disk, and knows what room is left | |
//! | `control/` | on one core: who leads, what the next slot holds, when a checkpoint is due | |
//! | `execution/` | runs chosen slots, compares digests with peers, releases what agrees | `storage` |
//! | `checkpoint/` | writes this core's part of a checkpoint, gives it to peers, takes one | `storage`, `federation` |
//! | `federation/` | proves and keeps the connections to peers | |
//! | `repair/` | makes damaged records whole, with copies of peers | `storage`, `checkpoint` |
//! | `purge.rs` | gets rid of the files that hold old events | `storage`, `execution` |
//! | `health.rs` | notices that the disk hangs, or that peers are missing | |
//!
//! They meet in `core.rs`, which goes the way of an event. All may read `standing.rs`, what is so now, and add to
//! `outbox.rs`, what leaves the core: work for the shell (`output.rs`), and words for people (`notices/`).
//!
//! This crate is internal, and may change in any commit. `engine/docs/reference/stable.md` lists what does not.
#![no_std]
#![forbid(unsafe_code)]
#![warn(missing_docs)]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod access;
mod admission;
pub mod agreed;
pub mod archive;
pub mod boot;
pub mod bootstrap;
mod checkpoint;
mod clients;
mod control;
mod core;
mod effort;
mod execution;
mod federation;
mod gauges;
mod health;
mod inputs;
mod layout;
mod lifetimes;
mod limits;
mod list_order;
mod messages;
mod module_messages;
mod modules;
mod notices;
mod outbox;
mod output;
mod purge;
mod quarantine;
mod read_answers;
mod repair;
pub mod retrace;
mod sizing;
mod stages;
mod standing;
mod start;
mod steady_clock;
mod storage;
pub mod sweep;
mod timers;
mod wanted;

pub use assize_shards::FailedWork;
pub use boot::CoreStart;
pub use checkpoint::{Founded, Founding, FoundingError};
pub use clients::Again;
pub use control::{CoordinatorStart, ElectionTimes, LeaseUse, LogicStart, Program, survives};
pub use core::Core;
pub use effort::Effort;
pub use execution::StripePayload;
pub use federation::{Dial, FederationConfig, Landing, LinkId, LinkProofs, PeerNote, Secret};
pub use gauges::{ControlGauges, CoreGauges, LogGauges, ReadLoad, ShardGauges};
pub use layout::Layout;
pub use limits::{
    INSIDE_EVENTS_MIN, KEYS_TOGETHER, PEERS_WAIT_NS, QUERIES_WITHOUT_PAUSE_MAX, ReadLimits, UsherLimits,
};
pub use list_order::{ListChange, ListOrder, ParameterChange};
pub use messages::{
    ActiveCheckpoint, Asker, CheckpointReport, ConnectionId, ConnectionRef, CoreMessage, PartFailure,
    ReadPart, ReplayedSlot, Resumption, ToControl, Widest,
};
pub use module_messages::{ModuleMessage, ModuleNews, ModuleOutput};
pub use notices::{
    Ailment, CheckpointEnd, CheckpointFailure, ClockAhead, Condition, DivergenceReport, HandOverEnd, Level,
    ListEnd, ListRefused, ListWaits, LogFields, Loss, Notice, PeerNotice, RefusedPeer, RejoinNotice,
    SwitchEnd,
};
pub use output::{DueCall, Output, StartAgain};
pub use stages::StripeStages;
pub use standing::{Greeting, Now};
pub use start::{ControlStart, CoreConfig};
pub use steady_clock::LeapGuard;
pub use storage::{CoreLogs, Fresh, LogIds, location_of, place_of, segments_ahead_min};
