//! Leadership: all that needs a clock when a replica gains it, proves it or gives it away. The Docket has no clock.
//!
//! | file | is |
//! |---|---|
//! | `election_timer.rs` | when this replica stands for election |
//! | `lease.rs` | until when a leader may answer reads without asking anybody |
//! | `read_permits.rs` | reads that wait until what they read may be told |
//! | `hand_over.rs` | another replica is made the leader |

mod election_timer;
mod hand_over;
mod lease;
mod read_permits;

use alloc::vec::Vec;

use assize_consensus::Docket;
use assize_wire::peer::DocketMessage;
use assize_wire::{Ballot, CoreId, Members, ReplicaId};

use crate::notices::Notice;
use crate::outbox::Outbox;
use election_timer::Due;
pub(crate) use election_timer::Election;
pub use election_timer::ElectionTimes;
use hand_over::Handing;
pub(crate) use hand_over::HandingToStop;
pub(crate) use lease::Lease;
pub use lease::LeaseUse;
use read_permits::Watcher;

/// The timers and waits of one replica's leadership.
pub(crate) struct Leadership {
    pub(super) election: Election,
    pub(super) lease: Lease,
    /// Reads that wait for a published slot, and for a lease or a majority.
    watchers: Vec<Watcher>,
    /// Leadership is being handed over, for an operator or for want of space.
    handing: Option<Handing>,
    /// While stopping: the cores that have drained.
    pub(super) drained_cores: Vec<CoreId>,
    /// While stopping: another replica has until then to take over.
    hand_over_until: Option<u64>,
}

/// How the log of stripes stands, as far as it matters to the Docket.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogState {
    /// The logical offset below which it is durable.
    pub(crate) durable_through: u64,
    /// Something is under way to the disk.
    pub(crate) has_unwritten: bool,
    /// It takes the accept record of a slot that is formed without a stripe.
    pub(crate) takes_flag: bool,
}

impl Leadership {
    pub(crate) fn new(election: Election, lease: Lease) -> Leadership {
        Leadership {
            election,
            lease,
            watchers: Vec::new(),
            handing: None,
            drained_cores: Vec::new(),
            hand_over_until: None,
        }
    }

    /// A peer's message is on its way to the Docket, which has promised this ballot.
    pub(super) fn handle_message(
        &mut self,
        from: ReplicaId,
        message: &DocketMessage,
        promised: Ballot,
        now: u64,
    ) {
        match *message {
            DocketMessage::HeartbeatAnswer { ballot, sequence, lease_ns, .. } => {
                self.lease.handle_answered(from, ballot, sequence, lease_ns)
            }
            DocketMessage::Heartbeat { ballot, .. } if ballot == promised => {
                self.election.handle_heartbeat(now)
            }
            _ => {}
        }
    }

    pub(super) fn handle_disconnected(&mut self, peer: ReplicaId, own: ReplicaId, docket: &Docket) {
        if docket.leader() == Some(peer) {
            let behind = |id: ReplicaId| id.0.wrapping_sub(peer.0);
            let before = docket.members().voters.without(peer).iter().filter(|id| behind(*id) < behind(own));
            self.election.handle_leader_gone(before.count() as u8);
        }
    }

    pub(super) fn handle_members(&mut self, members: &Members, own: ReplicaId) {
        self.election.handle_list(members.is_sole_voter(own));
        self.lease.majority = members.majority();
    }

    /// Tells the Docket which of its times are over. True if any was.
    pub(super) fn step(&mut self, docket: &mut Docket, log: LogState, now: u64, out: &mut Outbox) -> bool {
        let Leadership { election, lease, .. } = self;
        let mut any = false;
        if docket.poll_lease_given() {
            lease.handle_given();
        }
        while let Some(over) = lease.poll_over() {
            any = true;
            docket.handle_lease_over(over);
        }
        election.handle_ballot(docket.promised(), now);
        let (written, outstanding) = (log.durable_through, docket.is_outstanding() || log.has_unwritten);
        while let Some(due) = election.poll(docket.role(), docket.watermarks(), written, outstanding, now) {
            any = true;
            match due {
                Due::Silence => docket.handle_silence(),
                Due::Timeout => docket.handle_election_timeout(),
                Due::Heartbeat => docket.handle_heartbeat_due(),
                Due::Stalled => {
                    out.notify(Notice::LeaderStalled);
                    docket.handle_stalled();
                }
            }
        }
        any
    }

    /// When there is something to do even if nothing arrives.
    pub(super) fn next_due(&self, docket: &Docket, has_unwritten: bool) -> u64 {
        let election = self.election.next_due(docket.role(), docket.is_outstanding() || has_unwritten);
        let others = [self.lease.next_due(), self.handing.as_ref().map(Handing::until), self.hand_over_until];
        others.into_iter().flatten().fold(election, u64::min)
    }
}
