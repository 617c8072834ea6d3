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
//! | `rdma.rs` | the library, the device and the locked memory for RDMA, where it is configured |
//! | `addresses.rs` | whether remote peers can reach where the replica listens |
//! | `founders.rs` | what the replica would do with an empty disk |
//! | `leases.rs` | whether leases are on in a virtual machine |
//! | `suggest.rs` | a `[cores]` section for this host |
//! | `report.rs` | the table and the JSON object |
//! | `syscalls.rs` | the system calls, the only unsafe code here |

mod addresses;
mod collect;
mod disk;
mod facts;
mod founders;
mod journals;
mod judge;
mod leases;
mod rdma;
mod report;
mod suggest;
mod syscalls;

pub(crate) use addresses::address_findings;
pub use assize_setup::allowed_cpus;
pub use assize_setup::filesystem::filesystem;
pub use collect::collect;
pub(crate) use collect::{numa_nodes, open_files};
pub use facts::{CpuFacts, DirectIo, DiskFacts, Filesystem, HostFacts, IoUringFacts, Latency, Limit};
pub(crate) use founders::founders_finding;
pub(crate) use journals::journals;
pub(crate) use judge::MEMLOCK_MIN_BYTES;
pub use judge::{Finding, Needs, Verdict, fatal_findings, judge};
pub(crate) use rdma::rdma_findings;
pub(crate) use report::run_for;
pub use report::{json, table};
pub use suggest::{cores_section, suggest_cores};
pub(crate) use syscalls::free_bytes;

use io_uring::opcode;

/// Every io_uring operation that the reactor and the log device submit, by name and code. A kernel that lacks one
/// cannot serve.
pub const REQUIRED_OPCODES: &[(&str, u8)] = &[
    ("NOP", opcode::Nop::CODE),
    ("READ", opcode::Read::CODE),
    ("WRITE", opcode::Write::CODE),
    ("WRITEV", opcode::Writev::CODE),
    ("FSYNC", opcode::Fsync::CODE),
    ("RECV", opcode::Recv::CODE),
    ("SEND", opcode::Send::CODE),
];
