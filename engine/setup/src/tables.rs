//! Whether this host has the memory for what was agreed, what it would have the memory for, and what that carries.

use std::path::Path;
use std::{fmt, fs};

use assize_node::agreed::Agreed;
use assize_wire::{ReplicaId, ShardId};

use crate::config::{show_bytes, show_duration_ns};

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
/// `state_bytes_max` is the largest state of any domain.
///
/// # Errors
/// They do not fit.
pub fn check_tables(agreed: &Agreed, state_bytes_max: usize) -> Result<(), TablesTooLarge> {
    memory().map_or(Ok(()), |memory| fit(agreed, state_bytes_max, memory))
}

fn fit(agreed: &Agreed, state_bytes_max: usize, memory: u64) -> Result<(), TablesTooLarge> {
    let Agreed { warden_capacity, entity_capacity, shard_count: shards, .. } = *agreed;
    let bytes = full_bytes(agreed, state_bytes_max);
    if bytes <= memory {
        return Ok(());
    }
    let tables = agreed.shard_config(ShardId(0), ReplicaId(0), agreed.logic()).table_bytes();
    let at_once = tables.iter().any(|table| *table as u64 > memory);
    Err(TablesTooLarge { warden_capacity, entity_capacity, shards, bytes, memory, at_once })
}

/// What a replica under load takes when its tables are full.
#[must_use]
pub fn full_bytes(agreed: &Agreed, state_bytes_max: usize) -> u64 {
    let shard = agreed.shard_config(ShardId(0), ReplicaId(0), agreed.logic());
    let [ring, keys, entities] = shard.table_bytes().map(|bytes| bytes as u64);
    // While the index of entities grows, the one of half its size is still there.
    let tables = ring + keys + entities * 3 / 2 + shard.record_bytes(state_bytes_max);
    let stripes = agreed.stripe_bytes_max * u64::from(agreed.window_max.min(STRIPES_HELD));
    BUFFER_BYTES + (tables + stripes) * u64::from(agreed.shard_count)
}

/// The capacities of keys and entities for each shard of a single replica that has this much memory. Keys take a
/// quarter of it and entities an eighth, or less where that would not fit.
#[must_use]
pub fn capacities_for(memory: u64, agreed: &Agreed, state_bytes_max: usize) -> (u64, u64) {
    let of = |warden_capacity, entity_capacity| {
        full_bytes(&Agreed { warden_capacity, entity_capacity, ..agreed.clone() }, state_bytes_max)
    };
    let (least, memory) = (of(STEP, STEP), memory.min(MEMORY_USED_MAX));
    let spare = memory.saturating_sub(least);
    let fits = |bytes: u64, step_bytes: u64| (bytes / step_bytes.max(1)).max(1) * STEP;
    // Of a million, since the smallest tables have a larger reserve.
    let per_step = |more: u64| (more - least).div_ceil(1024);
    let keys = fits((memory / 4).min(spare / 2), per_step(of(1025 * STEP, STEP)));
    (keys, fits((memory / 8).min(spare / 4), per_step(of(STEP, 1025 * STEP))))
}

/// What the tables carry, and the outcome streams of `log_bytes_max` for each of so many cores, in words.
#[must_use]
pub fn carried(agreed: &Agreed, cores: usize, log_bytes_max: u64) -> String {
    let (shards, ttl_s) = (u64::from(agreed.shard_count), agreed.warden_ttl_ns as f64 / 1e9);
    let rate = |events: u64| match events as f64 / ttl_s {
        rate if rate < 10.0 => format!("{rate:.2}"),
        rate => format!("{}", rate as u64),
    };
    let (keys, ttl) = (agreed.warden_capacity * shards, show_duration_ns(agreed.warden_ttl_ns));
    let mut text = format!(
        "it carries {} new events/s on average: {keys} keys that live for {ttl}, and {} entities",
        rate(keys),
        agreed.entity_capacity * shards
    );
    let outcomes = log_bytes_max.saturating_mul(cores as u64) / OUTCOME_BYTES;
    if outcomes < keys {
        let needed = show_bytes((keys * OUTCOME_BYTES / cores as u64).next_multiple_of(1 << 30));
        text += &format!(
            "; the outcomes of about {} events/s fill [log] bytes_max, which would have to be {needed}",
            rate(outcomes)
        );
    }
    text
}

/// The machine's memory, or the limit of this process's control groups where that is lower.
#[must_use]
pub fn memory() -> Option<u64> {
    let info = fs::read_to_string("/proc/meminfo").ok()?;
    let total: u64 = info.split_once("MemTotal:")?.1.split_whitespace().next()?.parse().ok()?;
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    Some(
        group_limit(Path::new("/sys/fs/cgroup"), &groups).map_or(total << 10, |limit| limit.min(total << 10)),
    )
}

/// The lowest limit of the groups that `/proc/self/cgroup` names, and of those above them; of version 2 or 1.
fn group_limit(mounted: &Path, groups: &str) -> Option<u64> {
    let own = groups.lines().filter_map(|line| match line.splitn(3, ':').collect::<Vec<_>>()[..] {
        [_, "", group] => Some((mounted.to_owned(), group, "memory.max")),
        [_, of, group] if of.split(',').any(|name| name == "memory") => {
            Some((mounted.join(of), group, "memory.limit_in_bytes"))
        }
        _ => None,
    });
    // A container sees its own group at the top, whatever that is called.
    let files = own.chain([(mounted.to_owned(), "", "memory.max")]).flat_map(|(top, group, name)| {
        Path::new(group.trim_start_matches('/')).ancestors().map(move |above| top.join(above).join(name))
    });
    files.filter_map(|file| fs::read_to_string(file).ok()?.trim().parse().ok()).min()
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

/// The program, its connections, and the outcomes that it keeps for readers.
const BUFFER_BYTES: u64 = 96 << 20;

/// Stripes of one shard that are in memory under full load, as a rule.
const STRIPES_HELD: u32 = 8;

/// Default capacities are multiples of this.
const STEP: u64 = 1024;

/// Defaults do not grow beyond this memory: a start reads all live keys.
const MEMORY_USED_MAX: u64 = 64 << 30;

/// An outcome with a short answer and the states beside it.
const OUTCOME_BYTES: u64 = 104;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Entropy, FormatArgs};

    fn of(shards: u16) -> Agreed {
        let args = FormatArgs { warden_capacity: 1 << 20, entity_capacity: 1 << 20, ..FormatArgs::default() };
        args.agreed(shards, Vec::new(), &Entropy::draw().unwrap()).unwrap()
    }

    #[test]
    fn the_tables_of_all_shards_must_fit_together() {
        assert_eq!(fit(&of(1), 160, 1 << 30), Ok(()));
        let refused = fit(&of(16), 160, 1 << 30).unwrap_err();
        assert!(!refused.at_once && refused.to_string().ends_with("this host has 1GiB"), "{refused}");
        assert!(fit(&of(1), 160, 1 << 20).unwrap_err().at_once);
        assert!(fit(&of(1), 160, 300 << 20).is_err(), "records of 192 bytes and buffers count");
        assert!(check_tables(&Agreed { warden_capacity: 2_000_000_000, ..of(64) }, 160).is_err());
    }

    #[test]
    fn the_defaults_of_a_single_replica_follow_its_memory_and_fit_it() {
        for (memory, shards) in
            [(150 << 20, 1), (1 << 30, 1), (1 << 30, 8), (24 << 30, 1), (24 << 30, 64), (1 << 40, 2)]
        {
            let (warden_capacity, entity_capacity) = capacities_for(memory, &of(shards), 160);
            let agreed = Agreed { warden_capacity, entity_capacity, ..of(shards) };
            assert_eq!((fit(&agreed, 160, memory), agreed.check()), (Ok(()), Ok(())), "{memory} {shards}");
        }
        let (keys, entities) = capacities_for(24 << 30, &of(1), 160);
        assert!(keys > 86_400_000 && entities > 10_000_000, "{keys} {entities}");
    }

    #[test]
    fn what_is_carried_is_told_as_a_rate() {
        assert_eq!(
            carried(&of(1), 1, 8 << 30),
            "it carries 12 new events/s on average: 1048576 keys that live for 1d, and 1048576 entities"
        );
        assert!(
            carried(&Agreed { warden_capacity: 100_000_000, ..of(1) }, 1, 8 << 30)
                .ends_with("would have to be 10GiB")
        );
    }

    #[test]
    fn limits_of_both_versions_of_control_groups_are_found() {
        let top = tempfile::tempdir().unwrap();
        for (file, limit) in
            [("a/b/memory.max", "max"), ("a/memory.max", "700\n"), ("memory/memory.limit_in_bytes", "500\n")]
        {
            let file = top.path().join(file);
            fs::create_dir_all(file.parent().unwrap()).and_then(|()| fs::write(file, limit)).unwrap();
        }
        assert_eq!(group_limit(top.path(), "0::/a/b\n"), Some(700));
        assert_eq!(group_limit(top.path(), "4:cpu:/a\n3:memory:/docker/x\n"), Some(500));
        assert_eq!(group_limit(top.path(), "0::/\n"), None);
    }
}
