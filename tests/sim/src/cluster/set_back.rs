//! A disk is copied while its replica runs, and put back later (N7 to N11).

use assize_wal::QuarantineKind;
use assize_wire::ReplicaId;

use super::world::ClusterWorld;
use crate::checkers::hold;
use crate::disk::{Disk, Down};
use crate::shape::EPOCH_NS;

impl ClusterWorld {
    /// A replica's disk as a snapshot of this moment has it.
    pub(super) fn copy_disk(&mut self, at: usize) -> Disk {
        let mut copy = self.cluster.replicas[at].disk.clone();
        copy.down(Down::Power, self.cluster.steps);
        copy
    }

    /// N8: a new connection raises the numbers.
    fn raise_numbers(&mut self, at: usize, peers: &[usize]) {
        let numbers = |world: &mut ClusterWorld| -> Vec<u32> {
            peers.iter().map(|peer| world.cluster.replicas[*peer].superblock().meetings[id(at)]).collect()
        };
        let raised = self.cluster.replicas[at].superblock().meetings;
        self.down(at, Down::Process);
        self.start(at);
        let until = self.cluster.steps + STEPS;
        while numbers(self).iter().zip(peers).any(|(number, peer)| *number < raised[id(*peer)] + 2) {
            hold!("set back", self.cluster.steps < until, "N8: replica {at} stays at {raised:?}");
            (0..50).for_each(|_| self.step());
        }
    }

    /// In a calm cluster a replica starts from the copy, once a peer could know. It must notice, the others must lose
    /// nothing, and it comes back with an empty disk.
    pub(super) fn set_back(&mut self, at: usize, copy: Disk) {
        let peers: Vec<usize> = self.members().into_iter().filter(|peer| *peer != at).collect();
        // Twice: a peer tells a number only once its write has completed, which may be long after the disk has it.
        (0..2).for_each(|_| self.raise_numbers(at, &peers));
        self.finish();
        self.down(at, Down::Process);
        self.checkers.lost_disk(at);
        self.cluster.replicas.iter_mut().for_each(|replica| replica.expected.lost_disks = true);
        let replica = &mut self.cluster.replicas[at];
        let disk = replica.superblock().generation();
        replica.disk = copy;
        replica.set_segments_left(None);
        let before = replica.superblock();
        // The copy of a disk that was replaced since is refused for that (R3).
        if before.generation() == disk {
            replica.expected.set_back = true;
            self.start(at);
            self.run_until("the disk that was set back is noticed", STEPS, |world| {
                world.cluster.replicas[at]
                    .quarantined
                    .is_some_and(|found| found.kind == QuarantineKind::SetBack)
            });
            self.run(300);
            self.down(at, Down::Process);
            let after = self.cluster.replicas[at].superblock();
            // A number falls to 0 where the peer has another disk than the copy knows.
            let stayed = |peer: &usize| {
                let same_disk = after.generations.of(id(*peer)) == before.generations.of(id(*peer));
                after.meetings[id(*peer)] == if same_disk { before.meetings[id(*peer)] } else { 0 }
            };
            hold!(
                "set back",
                peers.iter().all(stayed),
                "N9: replica {at} has counted on to {:?}",
                after.meetings
            );
        }
        self.cluster.replicas[at].expected.set_back = false;
        self.cluster.replicas[at]
            .lose_disk(EPOCH_NS + self.cluster.now_ns, self.checkers.newest_list.clone());
        self.start(at);
        self.finish();
    }
}

fn id(at: usize) -> ReplicaId {
    ReplicaId(at as u8)
}

/// In which each thing that is waited for must come.
const STEPS: u64 = 200_000;
