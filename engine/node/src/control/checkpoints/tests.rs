//! What the coordinator makes of what it is told, without any core.

use crate::messages::{CheckpointReport, PartFailure, Resumption, SpaceFound};
use alloc::borrow::ToOwned;
use alloc::vec::Vec;

use assize_wal::superblock::Superblock;
use assize_wire::{ClusterId, CoreId, EngineVersion, Incarnation, ShardId};

use super::*;

const SLOT: Slot = Slot(9);
const A: Hash = Hash([1; 32]);
const B: Hash = Hash([2; 32]);

/// Of five replicas, which has a checkpoint with digest [`A`].
fn coordinator(copies: u8) -> Coordinator {
    started(copies, None)
}

fn started(copies: u8, quarantine: Option<Quarantine>) -> Coordinator {
    let active = CheckpointRef {
        slot: SLOT,
        time: StreamTime(3),
        ballot: Ballot::new(2, ReplicaId(0)),
        manifest: Hash([4; 32]),
        digest: A,
    };
    let superblock = Superblock {
        sequence: 1,
        incarnation: Incarnation(2),
        checkpoint: Some(active),
        quarantine,
        ..Superblock::first(ClusterId(42), ReplicaId(0), 7, 1 << 20)
    };
    let start = CoordinatorStart { superblock, checkpoint_bytes: 10, put_off_bytes_max: 100, cores: 1 };
    Coordinator::new(&start, &Members::first(5, copies), 0)
}

fn told(digest: Hash) -> CheckpointTold {
    CheckpointTold { slot: SLOT, digest: Some(digest), active: None }
}

fn offer(slot: Slot) -> CheckpointOffer {
    CheckpointOffer { slot, time: StreamTime(3), manifest: Hash([4; 32]), digest: A, ballot: Ballot::NONE }
}

/// CheckpointSplitShowsLate: a checkpoint is active, and one peer after the other says that it had another state there.
/// The first is named; with the second they are as many as agreed, and this replica is in doubt, too.
#[test]
fn c7_a_second_group_that_reports_late_is_split_brain() {
    let mut coordinator = coordinator(2);
    let findings = |coordinator: &mut Coordinator| {
        core::iter::from_fn(|| coordinator.poll_finding()).collect::<Vec<_>>()
    };
    for (peer, domain) in [(1, 1), (2, 2), (3, 3)] {
        coordinator.handle_failure_domain(ReplicaId(peer), domain);
    }
    coordinator.handle_told(ReplicaId(1), told(A));
    assert_eq!(findings(&mut coordinator), []);
    let diverged =
        |replica| Finding::Diverged { slot: SLOT, replica: ReplicaId(replica), agreed: A, found: B };
    coordinator.handle_told(ReplicaId(2), told(B));
    assert_eq!(findings(&mut coordinator), [diverged(2)]);
    coordinator.handle_told(ReplicaId(3), told(B));
    let found = findings(&mut coordinator);
    assert!(
        matches!(&found[..], [first, Finding::SplitBrain { seen, .. }] if *first == diverged(3) && seen.len() == 4)
    );
    // It takes and offers none any more.
    coordinator.handle_told(ReplicaId(4), told(B));
    assert_eq!(findings(&mut coordinator), []);
}

/// With `copies` of a majority there is no second group; the one that comes late is only named.
#[test]
fn c7_who_reports_late_and_alone_is_named() {
    let mut coordinator = coordinator(3);
    for peer in 1..3 {
        coordinator.handle_told(ReplicaId(peer), told(A));
    }
    for peer in 3..5 {
        coordinator.handle_told(ReplicaId(peer), told(B));
        let found = coordinator.poll_finding();
        assert!(matches!(found, Some(Finding::Diverged { .. })), "{found:?}");
        assert_eq!(coordinator.poll_finding(), None);
    }
}

/// This replica reported an older checkpoint that nobody confirmed. It names no peer, and is outside once two agree.
#[test]
fn c7_a_late_report_decides_a_checkpoint_that_gave_way() {
    let (mut coordinator, older) = (coordinator(2), Slot(5));
    coordinator.reports.note(ReplicaId(0), older, Some(A));
    coordinator.handle_told(ReplicaId(1), CheckpointTold { slot: older, ..told(B) });
    assert_eq!(coordinator.poll_finding(), None);
    coordinator.handle_told(ReplicaId(2), CheckpointTold { slot: older, ..told(B) });
    assert_eq!(coordinator.poll_finding(), Some(Finding::Quarantine { slot: older, agreed: B, found: A }));
}

/// FlagPutOff: twice as long each time that the peer was not there by then, as far as the log has room; and as ever
/// once it is.
#[test]
fn l6_a_checkpoint_is_put_off_until_a_peer_that_begins_again_has_the_time_for_it() {
    let mut coordinator = coordinator(2);
    let behind = CheckpointTold { slot: SLOT, digest: None, active: Some(offer(SLOT)) };
    coordinator.handle_told(ReplicaId(1), behind);
    let mut slot = SLOT;
    let mut flagged_after = |coordinator: &mut Coordinator| {
        let mut bytes = 0;
        while !coordinator.wants_flag() {
            slot = slot.next();
            bytes += 10;
            coordinator.handle_formed(slot, 10, false);
        }
        slot = slot.next();
        coordinator.handle_formed(slot, 0, true);
        // It was void, so the next one may be flagged at once.
        coordinator.handle_chosen(slot, false, StreamTime(4), Hash([4; 32]), Ballot::NONE);
        bytes
    };
    let after: Vec<u64> = (0..4).map(|_| flagged_after(&mut coordinator)).collect();
    assert_eq!(after, [30, 60, 100, 100]);
    let there = CheckpointTold { slot: SLOT.next(), digest: Some(A), active: Some(offer(SLOT)) };
    coordinator.handle_told(ReplicaId(1), there);
    assert_eq!((0..2).map(|_| flagged_after(&mut coordinator)).collect::<Vec<_>>(), [10, 10]);
    let later = CheckpointTold { slot: SLOT, digest: None, active: Some(offer(SLOT)) };
    coordinator.handle_told(ReplicaId(2), later);
    assert_eq!(flagged_after(&mut coordinator), 30);
}

/// A checkpoint begins after this slot. Returns the slot above which the log is kept beside it.
fn log_from(coordinator: &mut Coordinator, slot: Slot, roomy: bool) -> Slot {
    coordinator.stage = Stage::None;
    assert!(coordinator.handle_chosen(slot, true, StreamTime(4), Hash([4; 32]), Ballot::NONE));
    coordinator.handle_space(SpaceFound { slot: Some(slot), has: true, roomy });
    coordinator.poll_space().unwrap().2
}

/// LogKeptForPeer: a peer that is back has the active checkpoint, but it may still lack the slots above that.
#[test]
fn e4_the_log_is_kept_for_a_peer_that_is_back_until_it_takes_a_checkpoint() {
    let (mut coordinator, peer) = (coordinator(2), ReplicaId(1));
    coordinator.handle_told(peer, told(A));
    assert_eq!(log_from(&mut coordinator, Slot(10), true), Slot(10));
    coordinator.handle_disconnected(peer);
    coordinator.handle_connected(peer);
    coordinator.handle_told(peer, CheckpointTold { active: Some(offer(SLOT)), ..told(A) });
    assert_eq!(log_from(&mut coordinator, Slot(11), true), SLOT);
    coordinator
        .handle_told(peer, CheckpointTold { slot: Slot(11), digest: Some(A), active: Some(offer(SLOT)) });
    coordinator
        .handle_told(peer, CheckpointTold { slot: Slot(11), digest: Some(A), active: Some(offer(Slot(11))) });
    assert_eq!(log_from(&mut coordinator, Slot(12), true), Slot(11));
}

/// WishGranted, LogKeptAbovePeers.
#[test]
fn g39_a_checkpoint_that_bounds_a_replay_waits_for_no_peer_and_the_log_is_kept() {
    let (mut coordinator, peer) = (coordinator(2), ReplicaId(1));
    coordinator.handle_told(peer, CheckpointTold { slot: SLOT, digest: None, active: Some(offer(SLOT)) });
    assert!(coordinator.is_peer_behind() && coordinator.handle_wish() && coordinator.wants_slot());

    // It takes one more, and then falls silent while its link stays.
    for active in [SLOT, Slot(10)] {
        let told = CheckpointTold { slot: Slot(10), digest: Some(A), active: Some(offer(active)) };
        coordinator.handle_told(peer, told);
    }
    for slot in 11..20 {
        assert_eq!(log_from(&mut coordinator, Slot(slot), true), Slot(10));
    }
    assert_eq!(log_from(&mut coordinator, Slot(20), false), Slot(20), "half of the log is used");
    coordinator.space.handle_active(Slot(20));
    assert_eq!(log_from(&mut coordinator, Slot(21), true), Slot(20), "what is gone cannot be kept");
}

/// FlaggedSlotWaits.
#[test]
fn e18_a_flagged_slot_waits_for_the_checkpoint_before_it_unless_a_peer_has_a_later_one() {
    let mut coordinator = coordinator(2);
    assert_eq!(coordinator.awaited_by(Slot(10)), None);
    assert!(coordinator.handle_chosen(Slot(10), true, StreamTime(4), Hash([4; 32]), Ballot::NONE));
    for (offered, awaited) in [(10, Some(Slot(10))), (15, Some(Slot(10))), (16, None)] {
        let active = Some(offer(Slot(offered)));
        coordinator.handle_told(ReplicaId(1), CheckpointTold { slot: Slot(offered), digest: None, active });
        assert_eq!(coordinator.awaited_by(Slot(15)), awaited, "a peer offers slot {offered}");
    }
}

/// DamagedDiskVouches.
#[test]
fn e19_only_a_replica_with_a_damaged_disk_tells_the_digest_of_its_checkpoint_and_none_offers_it() {
    let in_memory = Quarantine::of_damage(SLOT, ShardId(0), EngineVersion::NEWEST);
    for (quarantine, digest) in [
        (in_memory.on_disk(), Some(A)),
        (in_memory, None),
        (Quarantine::REBUILD, None),
        (Quarantine::UNREADABLE, Some(A)),
    ] {
        let mut running = coordinator(2);
        running.handle_quarantine();
        if quarantine.ends_by_take_over() {
            running.begin_rebuilding(quarantine);
        }
        for mut coordinator in [running, started(2, Some(quarantine))] {
            coordinator.handle_connected(ReplicaId(1));
            let told = CheckpointTold { slot: SLOT, digest, active: None };
            assert_eq!(
                coordinator.says.pop_back(),
                Some(Say::Told(Some(ReplicaId(1)), told)),
                "{quarantine}"
            );
        }
    }
}

/// Cores that are told of the same peer again begin anew what is not complete, so they are not, for as long
/// as it takes, unless the peer was away or has it no more.
#[test]
fn l6_what_is_taken_over_from_a_peer_goes_on_however_long_it_takes() {
    let mut coordinator = coordinator(2);
    let later = Slot(20);
    let told = CheckpointTold { slot: later, digest: Some(A), active: Some(offer(later)) };
    let mut now_ns = 1;
    let mut begun_in_a_minute = |coordinator: &mut Coordinator| {
        let mut begun = Vec::new();
        for _ in 0..240 {
            now_ns += 250_000_000;
            coordinator.handle_time(SLOT, now_ns);
            begun.extend(coordinator.poll_take_over().map(|begun| begun.from.0));
        }
        begun
    };
    coordinator.handle_told(ReplicaId(1), told);
    assert_eq!(begun_in_a_minute(&mut coordinator), [1]);
    coordinator.handle_part_gone(ReplicaId(1), later, 1);
    assert_eq!(begun_in_a_minute(&mut coordinator), [1], "it has it anew");
    coordinator.handle_disconnected(ReplicaId(1));
    assert!(begun_in_a_minute(&mut coordinator).is_empty(), "nobody has it");
    coordinator.handle_told(ReplicaId(1), told);
    assert_eq!(begun_in_a_minute(&mut coordinator), [1], "it may have cut its records otherwise since");
    coordinator.handle_disconnected(ReplicaId(1));
    coordinator.handle_told(ReplicaId(2), told);
    assert_eq!(begun_in_a_minute(&mut coordinator), [2]);
}

/// RefusedRecordAskedAgain.
#[test]
fn e17_entities_stay_only_while_the_peer_that_has_cut_them_stays() {
    let mut coordinator = coordinator(2);
    let later = Slot(20);
    let told = CheckpointTold { slot: later, digest: Some(A), active: Some(offer(later)) };
    let mut now_ns = 1;
    let mut next = |coordinator: &mut Coordinator| {
        for _ in 0..2 {
            now_ns += 1_000_000_000;
            coordinator.handle_slot_gone();
            coordinator.handle_time(SLOT, now_ns);
        }
        coordinator.poll_take_over().map(|begun| (begun.from.0, begun.resumes))
    };
    let (first, second) = (ReplicaId(1), ReplicaId(2));
    coordinator.handle_told(first, told);
    assert_eq!(next(&mut coordinator), Some((1, Resumption::Anew)));
    for is_told in [false, true, false] {
        assert_eq!(coordinator.handle_part_gone(first, later, 1), is_told);
        assert!(!coordinator.handle_part_gone(first, later, 1), "another core has met the same refusal");
        assert_eq!(next(&mut coordinator), Some((1, Resumption::AtRefusal)));
    }
    coordinator.handle_disconnected(first);
    coordinator.handle_told(first, told);
    coordinator.handle_part_gone(first, later, 1);
    assert_eq!(next(&mut coordinator), Some((1, Resumption::AfterWholeParts)), "it may have started again");
    coordinator.handle_told(second, told);
    coordinator.handle_part_gone(first, later, 1);
    assert_eq!(next(&mut coordinator), Some((2, Resumption::AfterWholeParts)));
}

/// TakeOverPutOff, TakeOverTriedAgain, ReplicaRebuilt: cores begin it anew each time, less often the more often it
/// fails; and so does a replica that is to be rebuilt.
#[test]
fn l6_what_could_not_be_taken_over_is_tried_again_whoever_waits_for_it() {
    let later = Slot(20);
    let told = CheckpointTold { slot: later, digest: Some(A), active: Some(offer(later)) };
    for rebuilds in [false, true] {
        let mut coordinator = coordinator(2);
        (coordinator.ended, coordinator.rebuilds) = (rebuilds, rebuilds);
        [1, 2].into_iter().for_each(|peer| coordinator.handle_told(ReplicaId(peer), told));
        let (mut now_ns, mut begun) = (1, Vec::new());
        for _ in 0..160 {
            now_ns += 250_000_000;
            coordinator.handle_slot_gone();
            coordinator.handle_time(SLOT, now_ns);
            let Some(TakeOver { from, resumes, .. }) = coordinator.poll_take_over() else { continue };
            assert_eq!(resumes, Resumption::Anew, "what came before does not count");
            begun.push((from.0, now_ns / 1_000_000_000));
            let full = PartFailure { reason: "no space".to_owned(), sent_wrong: false, no_space: true };
            let report = CheckpointReport { slot: later, core: CoreId(0), of_peer: true, part: Err(full) };
            coordinator.handle_report(report, now_ns);
        }
        let waited: Vec<u64> = begun.windows(2).map(|two| two[1].1 - two[0].1).collect();
        assert_eq!(waited, [2, 4, 8, 16], "{begun:?}, rebuilds: {rebuilds}");
        assert!(begun.iter().any(|(from, _)| *from != begun[0].0), "another peer is asked: {begun:?}");
    }
}

#[test]
fn a_checkpoint_of_few_entities_comes_sooner() {
    let cases = [(1024, 10_000), (1024, 5_000_000), (64, 0), (8192, 0)];
    assert_eq!(
        cases.map(|(mib, entities)| super::distance(mib << 20, entities) >> 20),
        [256, 1024, 64, 2048]
    );
}
