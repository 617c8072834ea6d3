//! What a replica tells its operator: counted, and wrong only where nothing was made wrong on purpose.

use assize_node::{Notice, StartAgain};
use assize_wire::EngineVersion;

use super::*;

impl Replica {
    /// A checkpoint is active, or its predecessor stays.
    pub(super) fn checkpoint_ended(&mut self, end: CheckpointEnd) {
        match end.result {
            Ok(_) => {
                self.seen.checkpoints += 1;
                self.relies_on(end.slot);
            }
            Err(reason @ CheckpointFailure::SentWrong { .. }) => {
                trace!("replica {}, checkpoint {}: {reason}", self.shape.replica, end.slot);
                self.seen.sent_wrong += 1;
            }
            Err(CheckpointFailure::Unreported { .. }) => self.seen.checkpoints_unreported += 1,
            Err(reason) => {
                trace!("replica {}, checkpoint {}: {reason}", self.shape.replica, end.slot);
                // Where too many peers have no space this one does not begin either.
                let of_peers = reason.to_string().contains("or at too many peers");
                // A bit that was turned on purpose differs from what was written before.
                let is_found_out =
                    self.expected.doubt && reason.to_string().contains("was read back and is not");
                // The reads with which a take-over checks its new runs can be spoiled like any other.
                let is_misread: bool = self.seen.misreads > 0
                    && reason.to_string().contains("what was written at log")
                    && reason.to_string().ends_with("cannot be read back");
                assert!(
                    self.has_been_full || of_peers || is_found_out || is_misread,
                    "a checkpoint after slot {} failed: {reason}",
                    end.slot
                );
                self.seen.checkpoints_failed += 1;
            }
        }
    }

    /// The digest comes from the disk, because the next start believes that one.
    fn relies_on(&mut self, slot: Slot) {
        let copies = (0..2).filter_map(|copy| self.disk.device.peek_superblock(copy));
        let newest = copies
            .filter_map(|blocks| assize_wal::superblock::Superblock::decode(&blocks).ok())
            .max_by_key(|copy| copy.sequence);
        let named = newest.and_then(|copy| copy.checkpoint).filter(|named| named.slot == slot);
        hold!(
            "checkpoint",
            named.is_some(),
            "L6: the superblock does not name the checkpoint after slot {slot}"
        );
        self.for_peers.checkpoints.extend(named.map(|named| (slot, named.digest, true)));
    }

    /// It cannot go on as it is.
    pub(super) fn told_to_start_again(&mut self, why: StartAgain) {
        trace!("replica {} is to start again: {why:?}", self.shape.replica);
        self.start_again = true;
        if let StartAgain::From(slot) = why {
            self.seen.taken_over += 1;
            self.relies_on(slot);
        }
    }

    /// What an operator is told: counted, and wrong only where nothing was made wrong on purpose.
    pub(super) fn told_operator(&mut self, notice: Notice) {
        match notice {
            Notice::Alarm(alarm) => self.alarmed(&alarm),
            Notice::Rejoin(notice) => self.told_rejoin(&notice),
            Notice::CheckpointReported { slot, digest } => {
                trace!("replica {} reports {digest} after slot {slot}", self.shape.replica);
                self.for_peers.checkpoints.push((slot, digest, false));
            }
            Notice::TakingOver { from, slot } => {
                trace!("replica {} takes over the checkpoint {slot} of {from}", self.shape.replica);
                self.seen.taking_over += 1;
            }
            Notice::CopyRefused(_) => self.seen.copies_refused += 1,
            Notice::Throttled(halvings) => self.seen.throttled += u64::from(halvings > 0),
            Notice::ClockLeapt { .. } => self.seen.leaps += 1,
            Notice::BlockRepaired { .. } => self.seen.repaired += 1,
            Notice::BlocksWhole(_) => self.seen.blocks_whole += 1,
            Notice::ClockSteady
            | Notice::ClocksTogether
            | Notice::StreamTimeRight
            | Notice::PeerReplaced(_) => {}
            Notice::PeerSetBack(peer) => hold!("set back", self.expected.lost_disks, "N9: replica {peer}"),
            Notice::ClocksApart(_) => self.seen.clocks_apart += 1,
            Notice::StreamTimeAhead { .. } => self.seen.time_ahead += 1,
            Notice::CopiesMissing { .. } => self.seen.copies_missing += 1,
            Notice::CopiesArrived { .. } => self.seen.copies_arrived += 1,
            Notice::CopiesGone { .. } => self.seen.copies_gone += 1,
            Notice::DiskFull { .. } => self.seen.disks_full += 1,
            Notice::DiskHasSpace(_) => self.seen.disks_freed += 1,
            Notice::StateDamaged { shard, damage } => {
                hold!(
                    "outputs",
                    self.expected.doubt,
                    "G19: replica {}, shard {shard}: {damage}",
                    self.shape.replica
                );
                self.stored_before.damaged += 1;
            }
            Notice::TimerStuck(trouble) => {
                hold!("timers", !trouble.panicked, "T5: {trouble:?}");
                self.seen.timers_stuck += 1;
            }
            Notice::KeysFull { .. } => self.seen.keys_full += 1,
            Notice::RecordDecayed { .. } => self.seen.decayed += 1,
            Notice::BadBlock { location, fault, .. } => {
                // A read of the repair can be spoiled like any other, which looks like the disk's fault.
                let is_spoiled: bool =
                    self.disk.spoiled.contains(&location) || self.faults.misread_one_in > 0;
                hold!(
                    "durability",
                    is_spoiled,
                    "G19: nothing is damaged at {location}, but it finds {fault}"
                );
                self.seen.bad_blocks += 1;
            }
            Notice::CheckpointNeeded { .. } => self.seen.checkpoints_needed += 1,
            Notice::PeerDiverged { slot, shard, replica, .. } => {
                hold!(
                    "outputs",
                    self.expected.diverges[usize::from(replica.0)],
                    "C4: replica {replica} computed something else for slot {slot} of shard {shard}"
                );
                self.seen.peers_diverged += 1;
            }
            Notice::FailureDomains { .. } => self.seen.failure_domains_shared += 1,
            Notice::DivergenceReport(report) => self.reports.push(report),
            Notice::PeerStateDiverged { slot, replica, agreed, found } => {
                hold!(
                    "outputs",
                    self.expected.diverges[usize::from(replica.0)],
                    "C7: replica {replica} has {found} after slot {slot}, and replica {} takes {agreed} for agreed",
                    self.shape.replica
                );
                self.seen.peers_diverged += 1;
            }
            // Who leads is looked at from outside.
            Notice::LeaderChanged { .. } | Notice::LeaderStalled => {}
            Notice::NotReady(ailment) => {
                trace!("replica {} is not ready: {ailment:?}", self.shape.replica);
                self.seen.not_ready += 1;
            }
            Notice::ReadyAgain => {}
        }
    }

    /// No alarm is due to anything but clocks that were set wrong.
    pub(super) fn alarmed(&mut self, alarm: &Alarm) {
        match alarm {
            Alarm::TimeAhead { .. } => self.seen.contradicted += 1,
            Alarm::Overruled { .. }
            | Alarm::Conflict { .. }
            | Alarm::SplitLog { .. }
            | Alarm::Unchained { .. } => panic!("{alarm}"),
        }
    }

    pub(super) fn noticed(&mut self, notice: PeerNotice) {
        match notice {
            PeerNotice::Connected { .. } => self.seen.connected += 1,
            PeerNotice::Disconnected { .. } => {}
            // A handshake may take too long, and a newer connection may be there.
            PeerNotice::Refused(RefusedPeer { refused, .. })
                if matches!(refused.code, PeerRefusal::TimedOut | PeerRefusal::Superseded) => {}
            // What a replica had under way when its disk was lost comes late.
            PeerNotice::Refused(RefusedPeer { refused, .. })
                if refused.code == PeerRefusal::OtherDisk && self.expected.lost_disks => {}
            // One of the two has missed a list.
            PeerNotice::Refused(RefusedPeer { refused, .. })
                if refused.code == PeerRefusal::BadReplica && self.shape.changes_members => {}
            PeerNotice::Refused(RefusedPeer { refused, .. })
                if refused.text.contains("assizectl upgrade") =>
            {
                self.seen.older_refused += 1;
            }
            // A program from before version 9 has none in common with this one.
            PeerNotice::Refused(RefusedPeer { refused, .. })
                if refused.code == PeerRefusal::OtherVersion && self.shape.lock < EngineVersion::V9 => {}
            PeerNotice::Refused(refused) => panic!("a peer is refused: {refused:?}"),
            PeerNotice::BadEvent { peer, shard } => panic!("replica {peer} sent no event of shard {shard}"),
            PeerNotice::BadStripe { peer, shard } => panic!("replica {peer} sent no stripe of shard {shard}"),
        }
    }
}
