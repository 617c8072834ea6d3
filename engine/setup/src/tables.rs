//! Whether this host has the memory for what was agreed.

use std::path::Path;
use std::{fmt, fs};

use assize_node::agreed::Agreed;
use assize_wire::{ReplicaId, ShardId};

use crate::config::show_bytes;

/// The agreed capacities need more memory than this host has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TablesTooLarge {
    warden_capacity: u64,
    entity_capacity: u64,
    shards: u16,
    bytes: u64,
    memory: u64,
    /// One table alone is too large. Otherwise a replica runs until its tables have filled the memory.
    pub at_once: bool,
}

/// Compares the full tables with the host's memory. An allocation proves nothing: the kernel overcommits.
///
/// # Errors
/// They do not fit.
pub fn check_tables(agreed: &Agreed) -> Result<(), TablesTooLarge> {
    memory().map_or(Ok(()), |memory| fit(agreed, memory))
}

fn fit(agreed: &Agreed, memory: u64) -> Result<(), TablesTooLarge> {
    let Agreed { warden_capacity, entity_capacity, shard_count: shards, .. } = *agreed;
    let tables =
        agreed.shard_config(ShardId(0), ReplicaId(0), agreed.logic()).table_bytes().map(|bytes| bytes as u64);
    let bytes = (tables.iter().sum::<u64>() + entity_capacity * RECORD_BYTES) * u64::from(shards);
    if bytes <= memory {
        return Ok(());
    }
    let at_once = tables.iter().any(|table| *table > memory);
    Err(TablesTooLarge { warden_capacity, entity_capacity, shards, bytes, memory, at_once })
}

/// The machine's memory, or the limit of this process's control groups where that is lower.
fn memory() -> Option<u64> {
    let info = fs::read_to_string("/proc/meminfo").ok()?;
    let total: u64 = info.split_once("MemTotal:")?.1.split_whitespace().next()?.parse().ok()?;
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let own = groups.lines().find_map(|line| line.strip_prefix("0::/")).unwrap_or_default();
    let limits = Path::new(own).ancestors().filter_map(|group| {
        fs::read_to_string(Path::new("/sys/fs/cgroup").join(group).join("memory.max"))
            .ok()?
            .trim()
            .parse()
            .ok()
    });
    limits.chain([total << 10]).min()
}

impl fmt::Display for TablesTooLarge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let TablesTooLarge { warden_capacity, entity_capacity, shards, .. } = self;
        write!(
            f,
            "--warden-capacity {warden_capacity} and --entity-capacity {entity_capacity} take at least {} of memory for \
             {shards} shard(s), and this host has {}",
            show_bytes(self.bytes),
            show_bytes(self.memory)
        )
    }
}

/// The record of an entity with a small state. Larger states take more.
const RECORD_BYTES: u64 = 64;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Entropy, FormatArgs};

    #[test]
    fn the_tables_of_all_shards_must_fit_together() {
        let of =
            |shards| FormatArgs::default().agreed(shards, Vec::new(), &Entropy::draw().unwrap()).unwrap();
        assert_eq!(fit(&of(1), 1 << 30), Ok(()));
        let refused = fit(&of(16), 1 << 30).unwrap_err();
        assert!(!refused.at_once && refused.to_string().ends_with("this host has 1GiB"), "{refused}");
        assert!(fit(&of(1), 1 << 20).unwrap_err().at_once);
        assert!(check_tables(&Agreed { warden_capacity: 2_000_000_000, ..of(64) }).is_err());
    }
}
