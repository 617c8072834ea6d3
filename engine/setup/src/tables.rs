//! Whether this host has the memory for what was agreed, what it would have the memory for, and what that carries.

use std::fs;
use std::path::Path;

use assize_device::shortage::outlast;
use assize_node::agreed::Agreed;
use assize_shards::Budget;
use assize_wire::{ReplicaId, ShardId};

use crate::config::{Config, FormatArgs, Memory, show_bytes, show_duration_ns};

/// The agreed capacities need more memory than this host has.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "--warden-capacity {warden_capacity} and --entity-capacity {entity_capacity} take at least {} of memory for \
     {shards} shard(s) with this [memory], and this host has {}",
    show_bytes(*bytes),
    show_bytes(*memory)
)]
pub struct TablesTooLarge {
    warden_capacity: u64,
    entity_capacity: u64,
    shards: u16,
    bytes: u64,
    memory: u64,
    /// What `[memory]` asks for is too much by itself. Otherwise a replica runs until its tables fill the memory.
    pub at_once: bool,
    /// They are what `format` takes on every host unless it is told others.
    pub are_default: bool,
}

/// Compares the full tables with the host's memory. An allocation proves nothing: the kernel overcommits.
/// `state_bytes_max` is the largest state of any domain.
///
/// # Errors
/// They do not fit.
pub fn check_tables(agreed: &Agreed, given: &Memory, state_bytes_max: usize) -> Result<(), TablesTooLarge> {
    memory().map_or(Ok(()), |memory| {
        fit(agreed, &given.budget_on(memory, agreed, state_bytes_max), state_bytes_max, memory)
    })
}

fn fit(agreed: &Agreed, budget: &Budget, state_bytes_max: usize, memory: u64) -> Result<(), TablesTooLarge> {
    let Agreed { warden_capacity, entity_capacity, shard_count: shards, .. } = *agreed;
    let parts = Parts::of(agreed, budget, state_bytes_max);
    if parts.all() <= memory {
        return Ok(());
    }
    let defaults = [FormatArgs::KEYS, FormatArgs::ENTITIES].map(|in_all| in_all / u64::from(shards));
    let at_once = parts.keys > memory;
    let are_default =
        warden_capacity == defaults[0] && [defaults[1], FormatArgs::UNLIMITED].contains(&entity_capacity);
    Err(TablesTooLarge {
        warden_capacity,
        entity_capacity,
        shards,
        bytes: parts.all(),
        memory,
        at_once,
        are_default,
    })
}

/// What a replica under load takes when its tables are full: its *budget* (G2).
#[must_use]
pub fn full_bytes(agreed: &Agreed, given: &Memory, state_bytes_max: usize) -> u64 {
    Parts::of(agreed, &given.budget(agreed, state_bytes_max), state_bytes_max).all()
}

/// What a budget consists of, in bytes.
struct Parts {
    keys: u64,
    entities: u64,
    /// For what lies on the disk.
    summaries: u64,
    buffers: u64,
}

impl Parts {
    fn of(agreed: &Agreed, budget: &Budget, state_bytes_max: usize) -> Parts {
        let ring: u64 = agreed.shard_config(ShardId(0), ReplicaId(0), agreed.logic(), *budget).ring_entries();
        let cached: u64 = agreed.entity_capacity.min(budget.entities.into());
        let cold = |capacity: u64, held: u64, each: u64| if capacity > held { capacity * each } else { 0 };
        // A table without a limit is never full. An alarm watches what it takes (G30).
        let entities: u64 =
            if agreed.entity_capacity == FormatArgs::UNLIMITED { 0 } else { agreed.entity_capacity };
        let summaries: u64 = cold(agreed.warden_capacity, ring, Budget::COLD_KEY_BYTES)
            + cold(entities, cached, Budget::COLD_ENTITY_BYTES);
        let stripes: u64 = agreed.stripe_bytes_max * u64::from(agreed.window_max.min(STRIPES_HELD));
        let shards = u64::from(agreed.shard_count);
        Parts {
            keys: ring * Budget::KEY_BYTES * shards,
            entities: cached * Budget::entity_bytes(state_bytes_max) * shards,
            summaries: summaries * shards,
            buffers: BUFFER_BYTES + stripes * shards,
        }
    }

    fn all(&self) -> u64 {
        self.keys + self.entities + self.summaries + self.buffers
    }
}

/// The capacities of keys and entities for each shard of a single replica that has this much memory: the defaults, or
/// less where their summaries would not fit beside `given`.
#[must_use]
pub fn capacities_for(memory: u64, agreed: &Agreed, given: &Memory, state_bytes_max: usize) -> (u64, u64) {
    let shards = u64::from(agreed.shard_count);
    let (mut keys, mut entities) = (FormatArgs::KEYS / shards, FormatArgs::ENTITIES / shards);
    loop {
        let tried = Agreed { warden_capacity: keys, entity_capacity: entities, ..agreed.clone() };
        let parts = Parts::of(&tried, &given.budget_on(memory, &tried, state_bytes_max), state_bytes_max);
        if parts.all() <= memory && parts.summaries <= memory / 2 || entities <= STEP {
            return (keys, entities);
        }
        (keys, entities) = (keys / 2, entities / 2);
    }
}

/// What the tables and the outcome streams carry, and the memory and disk that they take when they do, in words.
#[must_use]
pub fn carried(agreed: &Agreed, config: &Config, state_bytes_max: usize) -> String {
    let (shards, ttl_s) = (u64::from(agreed.shard_count), agreed.warden_ttl_ns as f64 / 1e9);
    let rate = |events: u64| match events as f64 / ttl_s {
        rate if rate < 10.0 => format!("{rate:.2}"),
        rate => format!("{}", rate as u64),
    };
    let (keys, ttl) = (agreed.warden_capacity * shards, show_duration_ns(agreed.warden_ttl_ns));
    let cores = config.cores.assignments.len().max(1) as u64;
    let is_unlimited = agreed.entity_capacity == FormatArgs::UNLIMITED;
    let entities =
        if is_unlimited { "any number of".to_owned() } else { (agreed.entity_capacity * shards).to_string() };
    let about =
        |bytes: u64| show_bytes(bytes.next_multiple_of(if bytes < 10 << 30 { 1 << 20 } else { 1 << 30 }));
    let parts = Parts::of(agreed, &config.memory.budget(agreed, state_bytes_max), state_bytes_max);
    let mut text = format!(
        "it carries {} new events/s on average: {keys} keys that live for {ttl}, and {entities} entities. At that rate \
         it needs {} of memory, of which {} come only as the tables fill, and {} of disk, with {} more for each million \
         entities",
        rate(keys),
        about(parts.all()),
        about(parts.summaries),
        about(keys * (KEY_DISK_BYTES + OUTCOME_BYTES) + 2 * config.log.checkpoint_bytes),
        about(ENTITY_DISK_BYTES * 1_000_000),
    );
    if is_unlimited {
        text += &format!(", which also take {} of memory", about(Budget::COLD_ENTITY_BYTES * 1_000_000));
    } else if shards > 1 {
        text += &format!(
            "; one partition is stored on one shard, which takes {} entities",
            agreed.entity_capacity
        );
    }
    let outcomes: u64 = config.log.outcome_bytes_max().saturating_mul(cores) / OUTCOME_BYTES;
    if outcomes < keys {
        let needed = show_bytes((keys * OUTCOME_BYTES / cores).next_multiple_of(1 << 30));
        text += &format!(
            "; the outcomes of about {} events/s fill [log] outcome_bytes_max, which would have to be {needed}",
            rate(outcomes)
        );
    }
    text
}

/// The machine's memory, or the limit of this process's control groups where that is lower.
#[must_use]
pub fn memory() -> Option<u64> {
    let info = outlast(|| fs::read_to_string("/proc/meminfo")).ok()?;
    let total: u64 = info.split_once("MemTotal:")?.1.split_whitespace().next()?.parse().ok()?;
    let groups = outlast(|| fs::read_to_string("/proc/self/cgroup")).unwrap_or_default();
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
    // Above `memory.high` the kernel slows a process down until it is of no use.
    files
        .flat_map(|file| [file.with_file_name("memory.high"), file])
        .filter_map(|file| outlast(|| fs::read_to_string(&file)).ok()?.trim().parse().ok())
        .min()
}

/// The program, its connections, and the outcomes that it keeps for readers.
const BUFFER_BYTES: u64 = 96 << 20;

/// Stripes of one shard that are in memory under full load, as a rule.
const STRIPES_HELD: u32 = 8;

/// No default capacity is smaller.
const STEP: u64 = 1024;

/// A key in its record and its table.
const KEY_DISK_BYTES: u64 = 57;

/// An entity with a short state, before a full merge has freed its older rows.
const ENTITY_DISK_BYTES: u64 = 200;

/// An outcome with a short answer and the states beside it.
const OUTCOME_BYTES: u64 = 104;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Entropy;

    fn of(shards: u16) -> Agreed {
        let args = FormatArgs { warden_capacity: 1 << 20, entity_capacity: 1 << 20, ..FormatArgs::default() };
        args.agreed(shards, Vec::new(), &Entropy::draw().unwrap()).unwrap()
    }

    fn fits(agreed: &Agreed, given: Memory, memory: u64) -> Result<(), TablesTooLarge> {
        fit(agreed, &given.budget_on(memory, agreed, 160), 160, memory)
    }

    #[test]
    fn g2_the_tables_of_all_shards_must_fit_together() {
        let (auto, all) =
            (Memory::default(), Memory { keys: Some(1 << 40), entities: Some(1 << 40), ..Memory::default() });
        assert_eq!(fits(&of(1), all, 1 << 30), Ok(()));
        let refused = fits(&of(8), all, 1 << 30).unwrap_err();
        assert!(!refused.at_once && refused.to_string().ends_with("this host has 1GiB"), "{refused}");
        assert_eq!(fits(&of(8), auto, 1 << 30), Ok(()), "most of it goes to the disk");
        assert!(fits(&of(1), all, 1 << 20).unwrap_err().at_once);
        assert!(fits(&of(1), all, 300 << 20).is_err(), "records of 192 bytes and buffers count");
        assert!(check_tables(&Agreed { warden_capacity: 2_000_000_000, ..of(64) }, &auto, 160).is_err());
    }

    #[test]
    fn g2_tables_that_fit_well_stay_in_memory_unasked() {
        let budget = Memory::default().budget_on(1 << 30, &of(1), 160);
        assert!(budget.keys > 1 << 20 && budget.entities > 1 << 20, "{budget:?}");
    }

    #[test]
    fn the_defaults_of_a_single_replica_follow_its_memory_and_fit_it() {
        for (memory, shards) in
            [(150 << 20, 1), (1 << 30, 1), (1 << 30, 8), (24 << 30, 1), (24 << 30, 64), (1 << 40, 2)]
        {
            let (warden_capacity, entity_capacity) =
                capacities_for(memory, &of(shards), &Memory::default(), 160);
            let agreed = Agreed { warden_capacity, entity_capacity, ..of(shards) };
            let fit = fits(&agreed, Memory::default(), memory);
            assert_eq!((fit, agreed.check()), (Ok(()), Ok(())), "{memory} {shards}");
        }
        let (keys, entities) = capacities_for(12 << 30, &of(1), &Memory::default(), 160);
        assert!(keys > 864_000_000 && entities > 100_000_000, "{keys} {entities}");
    }

    #[test]
    fn what_is_carried_is_told_as_a_rate() {
        let config = Config { memory: Memory::LEAST, ..Config::default() };
        assert_eq!(
            carried(&of(1), &config, 160),
            "it carries 12 new events/s on average: 1048576 keys that live for 1d, and 1048576 entities. At that rate it \
             needs 135MiB of memory, of which 13MiB come only as the tables fill, and 2.2GiB of disk, with 191MiB more for \
             each million entities"
        );
        let text = carried(&Agreed { warden_capacity: 100_000_000, ..of(1) }, &config, 160);
        assert!(text.ends_with("would have to be 10GiB"), "{text}");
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

    #[test]
    fn memory_high_is_a_limit_too() {
        let top = tempfile::tempdir().unwrap();
        fs::create_dir(top.path().join("unit")).unwrap();
        for (file, text) in
            [("unit/memory.max", "max\n"), ("unit/memory.high", "200\n"), ("memory.max", "900\n")]
        {
            fs::write(top.path().join(file), text).unwrap();
        }
        assert_eq!(group_limit(top.path(), "0::/unit\n"), Some(200));
    }
}
