//! The logs from outside, on a disk in memory: crashes, damage, checkpoints and segments.

mod acceptor;
mod checkpoint;
mod chunks;
mod common;
mod contents;
mod crash;
mod damaged;
mod enclosed;
mod flips;
mod follow;
mod format;
mod journal;
#[path = "common/journaled.rs"]
mod journaled;
mod lazy_log;
mod log_end;
mod peers;
mod rules;
mod scrub;
mod segments;
mod wrong_bit;
