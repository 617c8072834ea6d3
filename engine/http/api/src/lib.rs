//! The answers of the HTTP interface, as types. The server writes them, the tools read them, and the schemas in
//! `engine/http/openapi.json` are derived from them. This crate does no I/O, and knows nothing of the engine.
//!
//! A tool may meet a replica of another release. So a reader ignores an unknown member, and a missing member gets its
//! default. Where a default would mislead, the member is an `Option`.
//!
//! The comments of the types and their members are the descriptions in the schemas.
//!
//! This crate is internal, and may change in any commit. `engine/docs/reference/stable.md` lists what does not.
#![forbid(unsafe_code)]

mod cluster;
mod entities;
mod events;
mod failed;
mod modules;
mod outcomes;
mod problem;
mod received;
#[cfg(feature = "schemas")]
mod schemas;
mod status;

pub use cluster::{
    Caller, ClusterStatus, LeadershipAnswer, Member, Members, PurgeAnswer, ReplicaSeen, Role, Source,
    Sources, UpgradeAnswer, Wish,
};
pub use entities::{DomainAnswer, EntityAnswer, EntityPage, QueryResult, ReadConsistency};
pub use events::{
    AcceptedAnswer, CheckAnswer, CheckDetails, ClientPort, Encoded, EventAnswer, HASHED_KEY, MalformedEvent,
    Refusal, hashed_key,
};
pub use failed::{FailedEvent, FailedPage, Settled, StuckTimer};
pub use modules::{LogLine, LogsAnswer, ModuleStatus, PublishAnswer};
pub use outcomes::{Change, Outcome, TransactionPart};
pub use problem::Problem;
pub use received::Received;
#[cfg(feature = "schemas")]
pub use schemas::schemas;
pub use status::{
    Alarm, BackupStatus, Checkpoints, CoreStatus, DomainStatus, EngineStatus, KafkaStatus, KafkaTask,
    LogStatus, ShardStatus, Slots, StageStatus, Status, SweepStatus,
};
