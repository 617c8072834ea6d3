//! Three replicas as processes, under steady load, while something is done to them. Afterwards every answered event is
//! there exactly once, every outcome is the one that a plain model gives it, and all replicas hold the same state.
//!
//! | file | asks or holds |
//! |---|---|
//! | `kills.rs` | kill -9 of the leader, of a follower, of two, of all, and again while they recover |
//! | `leadership.rs` | an operator who has leadership moved, there and back |
//! | `rolling.rs` | all stopped and started in turn, and no call fails |
//! | `upgrade.rs` | all started again with a program that has the next version of their domain's logic |
//! | `engine_version.rs` | all started again with the next version of the engine, back, and there for good |
//! | `released.rs` | data that released programs wrote |
//! | `stopped.rs` | a leader that stands still, and goes on when another one leads |
//! | `network.rs` | bytes that are late, connections that are cut, replicas that do not hear each other |
//! | `partitions.rs` | packets that vanish |
//! | `taken_over.rs` | a checkpoint taken over from the others: by one that was gone for long, by one that was wrong |
//! | `two_domains.rs` | both bundled domains under load at once, by either way in, and their books |
//! | `http.rs` | events and reads by HTTP, of whichever replica; and how each sees the others |
//! | `addresses.rs` | replicas that move, and a client port that their peers cannot reach |
//! | `disks.rs` | a changed byte in a log, and disks that are full |
//! | `lost_disk.rs` | a data directory that is gone, and what brings its replica back |
//! | `set_back.rs` | a data directory that is replaced by an older copy |
//! | `deadly.rs` | an event that ends every process |
//! | `replicas.rs` | the data directories of a cluster; its processes, and who of them leads |
//! | `places.rs` | how many clusters run at once |
//! | `steady.rs` | the load, and what must hold when it is over |
//! | `devices.rs` | clients of the telemetry domain, and what must hold of their sensors |
//! | `model.rs` | transfers between items, one after the other, with nothing but a map |
//! | `proxy.rs` | what makes a network bad |
//! | `namespaces.rs` | networks and disks that are a test's own; only root may, others are told what was not run |
//!
//! `ASSIZE_PROCESS_EVENTS=10000000` makes long runs: so many events under each of the faults (by default 10000 to
//! 100000).

mod addresses;
#[cfg(feature = "long")]
mod deadly;
mod devices;
#[cfg(feature = "long")]
mod disks;
#[cfg(feature = "long")]
mod engine_version;
mod health;
mod http;
mod kills;
#[cfg(feature = "long")]
mod leadership;
#[cfg(feature = "long")]
mod lost_disk;
mod model;
pub(crate) mod namespaces;
#[cfg(feature = "long")]
mod network;
#[cfg(feature = "long")]
mod partitions;
mod places;
mod proxy;
mod published_ports;
pub(crate) mod released;
mod replicas;
#[cfg(feature = "long")]
mod rolling;
#[cfg(feature = "long")]
mod set_back;
mod steady;
#[cfg(feature = "long")]
mod stopped;
#[cfg(feature = "long")]
mod taken_over;
#[cfg(feature = "long")]
mod two_domains;
#[cfg(feature = "long")]
mod upgrade;

pub(crate) use devices::telemetry;
pub(crate) use places::ClusterPlace;
pub(crate) use released::released_cluster;
pub(crate) use replicas::{Cluster, Running, make_secret};
pub(crate) use steady::{Steady, check_all, check_results, events};
