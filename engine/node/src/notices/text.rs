//! What each notice says, with what to do about it.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use assize_shards::TimerTrouble;
use assize_shards::disk::Damage;
use assize_wal::RecordLocation;
use assize_wire::{ReplicaId, ShardId, Slot};

use super::{ClockAhead, Notice};

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&text_of(self))
    }
}

fn of_bad_block(location: &RecordLocation, holds: &str, fault: &str, has_peers: bool) -> String {
    let RecordLocation { log, segment, offset, .. } = location;
    let cure: &str = match has_peers {
        true if holds == "runs" => {
            "No peer stores that record. This replica takes a peer's checkpoint over when something needs it, and gives \
             none to others until then. Run `assize rebuild` here only if this replica still serves, and all others are \
             ready and have no bad block"
        }
        true => {
            "Its peers are asked for a copy again and again. If all of them are ready and have no bad block, \
             `assize rebuild` replaces all that it stores"
        }
        false if holds == "outcomes" => {
            "This replica has no peers: take a backup of what is whole, or restore a backup that has it"
        }
        false => {
            "This replica has no peers, so it stops when an event needs that record, and no backup can be taken without \
             it. Keep your backups, and restore one if it stops"
        }
    };
    format!(
        "a bad block in log {log} ({holds}), segment {segment}, offset {offset} cannot be repaired. It held {fault}. Only what \
         needs that fails. Check the disk (dmesg, SMART). {cure}"
    )
}

fn of_refused_copy(peer: ReplicaId) -> String {
    format!(
        "replica {peer} does not give a record of its checkpoint, and may have a bad block. The state transfer asks \
         again, and prefers another peer: start the replicas that are down. If all replicas have bad blocks, restore \
         a backup"
    )
}

fn of_damage(shard: ShardId, damage: &Damage) -> String {
    let cure: &str = match damage {
        Damage::Disk(_) => "Check the disk. The replica takes a peer's checkpoint over by itself",
        _ => "Check the disk and the memory, then rebuild this replica",
    };
    format!("shard {shard} is damaged: {damage}. {cure}")
}

fn of_leap(ahead_ns: i64) -> String {
    format!(
        "this host's clock has leapt by {:+.1} s. The replica keeps the time that it had, until the leap has lasted for \
         `[time] leap_hold` or most replicas have the new time. If the new time is right, a restart takes it at once",
        ahead_ns as f64 / 1e9
    )
}

fn of_throttle(halvings: u32) -> String {
    match halvings {
        0 => "clients have their full rate again".into(),
        _ => format!(
            "a replica cannot catch up with this load, so clients get 1/{} of their rate until it has",
            1 << halvings
        ),
    }
}

fn of_failure_domains(distinct: u8, copies: u8, sharing: &[ReplicaId]) -> String {
    let ids: Vec<String> = sharing.iter().map(ToString::to_string).collect();
    let (ids, then) = (
        ids.join(" and "),
        match distinct < copies {
            true => "nothing can be published",
            false => "nothing is published any more while one of them is down",
        },
    );
    format!(
        "replicas {ids} are in one failure domain and count as one: {distinct} domains, {copies} copies, so {then}. \
         Give each a failure_domain of its own where they fail apart"
    )
}

fn of_timer(TimerTrouble { domain, entity, panicked, .. }: &TimerTrouble) -> String {
    let why: &str = if *panicked {
        "the rules fail when they are asked for it"
    } else {
        "its event fails, or leaves it due, and `assizectl failed list` has the cause"
    };
    format!(
        "a timer of {domain} does not end: {why}. Other timers go on. Fix the domain's logic, or change the entity \
         with an event. The entity is {entity}"
    )
}

fn of_gone_copies(slot: Slot, shard: ShardId) -> String {
    format!(
        "slot {slot}, shard {shard}: too few replicas still keep what its outcomes are to be compared with (they are \
         kept for one TTL): this replica copies a newer checkpoint if a peer has one. Otherwise it publishes \
         nothing more, and must be rebuilt"
    )
}

fn text_of(notice: &Notice) -> String {
    match notice {
        Notice::Alarm(alarm) => alarm.to_string(),
        Notice::DivergenceReport(report) => report.to_string(),
        Notice::PeerDiverged { slot, shard, replica, published, found } => {
            format!(
                "replica {replica} has computed {found} for slot {slot}, shard {shard}; published is {published}: its \
                 memory, CPU or disk is not to be trusted"
            )
        }
        Notice::CopiesMissing { slot, shard, seen } => {
            let seen: Vec<String> =
                seen.iter().map(|(replica, digest)| format!("replica {replica} computed {digest}")).collect();
            format!(
                "slot {slot}, shard {shard}: too few replicas agree on the outcomes, which are not published; so far {}",
                seen.join(", ")
            )
        }
        Notice::CopiesArrived { slot, shard } => {
            format!("slot {slot}, shard {shard}: enough replicas agree now")
        }
        Notice::CopiesGone { slot, shard } => of_gone_copies(*slot, *shard),
        Notice::DiskHasSpace(core) => format!("the disk has space again for the logs of core {core}"),
        Notice::DiskFull { log, .. } => format!(
            "the disk has no space for another segment of log {log}: when what is prepared is used up, this replica takes \
             nothing more; free some space, or give it a larger disk"
        ),
        Notice::TimerStuck(trouble) => of_timer(trouble),
        Notice::StateDamaged { shard, damage } => of_damage(*shard, damage),
        Notice::KeysFull { shard, capacity, ttl_ns } => format!(
            "shard {shard} refuses events with new keys as `full`: {capacity} keys are live, as many as it may hold, and \
             each is for {} s after its event; until some run out let clients send less, or raise the capacity with \
             `assizectl members set --warden-capacity`",
            ttl_ns / 1_000_000_000
        ),
        Notice::RecordDecayed { log, fault } => {
            format!(
                "a record of log {log} has decayed and is repaired from the peers: {fault}. Check the disk (dmesg, \
                 SMART)"
            )
        }
        Notice::BadBlock { location, holds, fault, has_peers, .. } => {
            of_bad_block(location, holds, fault, *has_peers)
        }
        Notice::BlockRepaired { location, holds } => {
            format!("a bad block of {holds} is repaired, at {location}. Check the disk")
        }
        Notice::BlocksWhole(core) => format!("core {core} has no bad block any more"),
        Notice::ClockLeapt { ahead_ns } => of_leap(*ahead_ns),
        Notice::ClockSteady => "this replica goes by its host's clock again".into(),
        Notice::Throttled(halvings) => of_throttle(*halvings),
        Notice::CheckpointNeeded { from, chosen } => {
            format!(
                "replica {from} is at slot {chosen} and its log does not reach back to what is missing here; if no \
                 other does, a state transfer follows"
            )
        }
        Notice::FailureDomains { distinct, copies, sharing } => {
            of_failure_domains(*distinct, *copies, sharing)
        }
        Notice::PeerSetBack(peer) => format!(
            "the disk of replica {peer} was set back to an older copy, and has no vote. Answered events may be left on one \
             disk only, perhaps this one: start all other replicas, and delete no data directory"
        ),
        Notice::ClocksApart(clocks) => clocks_apart(clocks),
        Notice::StreamTimeAhead { ahead_ns } => {
            format!(
                "stream time is more than {} s ahead of the clocks, since all of them were: keys live longer until that is \
                 made up for, by an eighth of the time that passes",
                ahead_ns / 1_000_000_000
            )
        }
        Notice::PeerStateDiverged { slot, replica, agreed, found } => {
            format!(
                "replica {replica} has another state than the others after slot {slot}: its checkpoint's digest is \
                 {found}, and they agree on {agreed}"
            )
        }
        Notice::Rejoin(rejoin) => rejoin.to_string(),
        Notice::TakingOver { .. } => {
            "what is missing or damaged here cannot be made up from the peers' logs: starting a state transfer from \
             one".into()
        }
        Notice::CopyRefused(peer) => of_refused_copy(*peer),
        Notice::LeaderChanged { leader: Some(_), .. } => "a replica leads".into(),
        Notice::LeaderChanged { leader: None, .. } => "no leader is heard".into(),
        Notice::LeaderStalled => "nothing has moved for too long here: this replica gives up leading".into(),
        Notice::CheckpointReported { .. } => {
            "a checkpoint is whole and is compared with those of others".into()
        }
        Notice::NotReady(ailment) => format!("this replica is not ready: {ailment}"),
        Notice::ReadyAgain => "this replica is ready again".into(),
        Notice::ClocksTogether => "a majority of clocks agrees again".into(),
        Notice::StreamTimeRight => "the clocks have caught up with stream time".into(),
        Notice::PeerReplaced(peer) => format!("replica {peer} is back with another disk, or was removed"),
    }
}

fn clocks_apart(clocks: &[ClockAhead]) -> String {
    let clocks: Vec<String> = clocks.iter().map(shown).collect();
    format!(
        "nothing is ordered: no majority of the replicas' clocks agrees. As this replica sees it {}. Fix the time \
         synchronisation of those hosts (chronyc tracking), or start the replicas that are missing",
        clocks.join(", ")
    )
}

/// To a tenth of a second, so that the same is told in the same words.
fn shown(clock: &ClockAhead) -> String {
    let ClockAhead { replica, ahead_ns } = clock;
    let tenths = (ahead_ns.unsigned_abs() + 50_000_000) / 100_000_000;
    let by = format!("{}.{} s", tenths / 10, tenths % 10);
    match (*ahead_ns, tenths) {
        (_, 0) => format!("replica {replica}'s clock is right"),
        (1.., _) => format!("replica {replica}'s clock is {by} ahead"),
        (_, _) => format!("replica {replica}'s clock is {by} behind"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clocks_are_named_with_how_far_they_are_off() {
        let of =
            |ms: i64| shown(&ClockAhead { replica: assize_wire::ReplicaId(1), ahead_ns: ms * 1_000_000 });
        assert_eq!(of(2_040), "replica 1's clock is 2.0 s ahead");
        assert_eq!(of(-86_400_000), "replica 1's clock is 86400.0 s behind");
        assert_eq!(of(0), "replica 1's clock is right");
    }
}
