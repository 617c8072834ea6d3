//! The real binary as a process: real disk, real sockets, kill -9. Nothing here knows the engine's inside.
//!
//! | file | asks |
//! |---|---|
//! | `crash.rs` | is every answered event there exactly once after a kill at any moment |
//! | `checkpoints.rs` | the same when it starts from checkpoints, on other cores, and is killed in all of it |
//! | `bounded.rs` | does the data directory stay within its bounds, whatever comes |
//! | `memory.rs` | does everything work with many times more state than memory |
//! | `journal.rs` | do starts, backups and offline commands see what only a journal holds; is a lost one refused |
//! | `bad_input.rs`, `bad_manners.rs` | is malformed, slow and half-open input refused, and everyone else served |
//! | `answers.rs` | what is a client told when there is no room, no time, or another body |
//! | `applications/` | transactions, timers, changes, and domains that join |
//! | `archive/` | does a restore keep what the status has promised, beside a store that loses and spoils objects |
//! | `calls/` | does each call of a rule leave, and its answer apply once |
//! | `cluster/` | what holds of three replicas under load when they are killed, cut off, or their disks fail |
//! | `ctl/` | what `assizectl` tells of a running cluster, and of a stopped replica |
//! | `federation.rs` | do three processes find each other by themselves, and refuse whom they do not know |
//! | `secure/` | TLS, rights, replaced secrets and strangers |
//! | `faces.rs` | what it says of itself by HTTP |
//! | `floods.rs` | does a flood of requests keep events out, or fill the memory; where does a reader follow from |
//! | `metrics/` | is every metric moved by something, and is who looks on free of charge |
//! | `outcomes.rs` | is everything that was answered in the outcomes that it gives out, once and in order |
//! | `replay.rs` | does a replayed file end as its lines expect, once, and as duplicates from then on |
//! | `released/` | does what 0.2.0 and later releases stored open whole, and take more |
//! | `quarantine.rs` | is a replica that computes wrongly found out, and kept out |
//! | `start.rs`, `damage.rs` | what is refused at a start, in which words; how does a good process end |
//! | `hosts.rs` | do the programs get along with limits, shortages, signals and a service manager |
//! | `disk_alarms.rs` | is the operator told of a bad block, and of an outcome stream that fills |
//! | `healing/` | does damage heal, does memory stay bounded, and is the operator told or asked |
//! | `rings/` | do several clusters in one process serve, fail and restart each by itself |
//! | `demo.rs` | do three fresh processes become a cluster, and survive the death of their leader |
//! | `site.rs`, `engine.rs` | a data directory with its configuration; a running process |
//! | `load.rs` | clients that keep the same keys through restarts, and remember every answer |
//! | `decay.rs` | damage to the segments of a running replica |
//! | `raw.rs` | the protocol by hand, without manners |
//!
//! The files that take longest need `--features long`, which `.ci/run` and `tests/sweep` give.

// Without those files, some helpers have no caller.
#![cfg_attr(not(feature = "long"), allow(dead_code, unused_imports))]

mod answers;
mod applications;
#[cfg(feature = "long")]
mod archive;
mod bad_input;
mod bad_manners;
#[cfg(feature = "long")]
mod bounded;
mod calls;
mod capacity;
#[cfg(feature = "long")]
mod checkpoints;
mod cluster;
mod crash;
mod ctl;
mod damage;
mod decay;
mod demo;
mod disk_alarms;
mod engine;
mod everyday;
mod faces;
mod federation;
mod floods;
mod healing;
mod hosts;
mod http_limits;
mod interrupted;
mod journal;
mod load;
mod machines;
mod memory;
#[cfg(feature = "long")]
mod metrics;
mod modules;
#[cfg(feature = "long")]
mod outcomes;
mod quarantine;
mod raw;
#[cfg(feature = "long")]
mod released;
mod replay;
#[cfg(feature = "long")]
mod rings;
mod schemas;
mod secure;
mod site;
mod start;

use assize_test_support::rng;
