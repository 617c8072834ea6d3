//! The host check: what would keep a replica from serving or slow it down, and the command that mends it.
//!
//! Collection reads /proc, /sys and the disk into [`HostFacts`]; judgement is pure. It never changes the host; the
//! only file it writes is its own measurement in the data directory, removed afterwards.
//!
//! | file | holds |
//! |---|---|
//! | `facts.rs` | what is known about the host, and the pure readers of /proc and /sys texts |
//! | `collect.rs`, `disk.rs` | collection: /proc, /sys and io_uring; the data directory and its disk |
//! | `judge.rs`, `judge/disk.rs` | findings from facts |
//! | `suggest.rs` | a `[cores]` section for this host |
//! | `report.rs` | the table and the JSON object |
//! | `syscalls.rs` | the system calls, the only unsafe code here |

mod collect;
mod disk;
mod facts;
mod judge;
mod report;
mod suggest;
mod syscalls;

pub(crate) use assize_setup::allowed_cpus;
pub(crate) use collect::collect;
pub(crate) use disk::filesystem;
pub(crate) use facts::Limit;
pub(crate) use judge::{FILES_OWN, Needs, fatal_findings};
pub(crate) use report::{run, table};
pub(crate) use suggest::suggest_cores;

use io_uring::opcode;

/// Every io_uring operation that the reactor and the log device submit, by name and code. A kernel that lacks one
/// cannot serve.
pub(crate) const REQUIRED_OPCODES: &[(&str, u8)] = &[
    ("NOP", opcode::Nop::CODE),
    ("READ", opcode::Read::CODE),
    ("WRITE", opcode::Write::CODE),
    ("WRITEV", opcode::Writev::CODE),
    ("FSYNC", opcode::Fsync::CODE),
    ("RECV", opcode::Recv::CODE),
    ("SEND", opcode::Send::CODE),
];
