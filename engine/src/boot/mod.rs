//! From a configuration and a data directory to running cores: what happens once, before anything is served.
//!
//! | file | holds |
//! |---|---|
//! | `format.rs` | `assize format`: what the options say all replicas agree on |
//! | `rebuild.rs` | `assize rebuild` and `assize declare-fault`: what the next start is to do (R3, D4) |
//! | `declared.rs` | `[faults]`: events and variants that end as `fault` (D9) |
//! | `recover.rs` | reads all logs, each in a thread of its own |
//! | `start.rs` | superblock, recovery, the threads |
//! | `listen.rs` | the ports: for clients, peers and HTTP |
//! | `core_thread.rs` | one core's thread, and its logs as recovery left them |
//! | `loaders.rs` | the threads that read a shard's indexes |
//! | `pinning.rs` | the CPUs of a core's thread and of those |
//! | `peers.rs` | secret, port and identity for the other replicas |
//! | `replay.rs` | the thread that reads recovered slots back and gives them to the Docket |
//! | `guard.rs` | a domain's panic becomes an outcome (D4) |
//! | `error.rs` | why a replica does not start, with its exit code |

mod core_thread;
mod declared;
mod error;
mod format;
mod guard;
pub(crate) mod journals;
mod listen;
mod loaders;
mod logic;
mod peers;
mod pinning;
mod ports;
mod rebuild;
mod recover;
mod replay;
mod start;

pub use assize_setup::NewDisk;
pub(crate) use declared::declare_configured;
pub use error::BootError;
pub use format::{FormatReport, format, format_on};
pub(crate) use listen::{bind, resolve};
pub(crate) use logic::{has_first_logic, wanted_logic};
pub(crate) use ports::check_exposed;
pub use rebuild::rebuild;
pub(crate) use rebuild::{
    declare_fault, healing_quarantine, lift_quarantine, mark_unreadable, unmark_unreadable,
};
pub use start::{Replica, start, start_on};
pub(crate) use start::{check_host, start_at};

use std::collections::BTreeMap;

use assize_domain::DomainRegistry;

use crate::config::DomainVersion;

/// The domains that this program was started with, each in the version that a new cluster agrees on.
pub(crate) fn domain_versions(domains: &DomainRegistry) -> Vec<DomainVersion> {
    domains
        .initial()
        .iter()
        .filter_map(|logic| domains.get(logic))
        .map(|domain| DomainVersion {
            id: domain.id(),
            version: domain.version(),
            name: domain.name().to_owned(),
        })
        .collect()
}

/// The section `[logic]` that brings a new cluster to the newest version of each domain.
pub(crate) fn newest_logic(domains: &DomainRegistry) -> BTreeMap<String, u16> {
    let (newest, initial) = (domains.newest(), domains.initial());
    let later = newest.iter().filter(|logic| initial.get(logic.domain) != Some(logic.version));
    later.filter_map(|logic| Some((domains.get(logic)?.name().to_owned(), logic.version))).collect()
}

/// The newest list of the replica in this directory, if it has one and that can be read. It takes no lock.
pub(crate) fn list_in(directory: &std::path::Path) -> Option<assize_wire::manifest::ChosenList> {
    superblock_in(directory)?.list
}

pub(crate) fn superblock_in(directory: &std::path::Path) -> Option<assize_wal::Superblock> {
    Some(assize_wal::superblock::find(assize_device::read_superblocks(directory).ok()?).ok()?.superblock)
}
