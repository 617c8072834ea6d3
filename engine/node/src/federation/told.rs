//! What operators were told of refused connections, so that each reason is told once in a while only.

use assize_wire::peer::PeerRefusal;
use assize_wire::{ByReplica, ReplicaId, ReplicaSet};

use crate::limits::{REFUSAL_AGAIN_NS, REFUSAL_PAUSE_NS};
use crate::notices::RefusedPeer;

/// The last reason, whether the other side gave it, and when.
type Last = Option<(PeerRefusal, bool, u64)>;

#[derive(Debug, Default)]
pub(super) struct Told {
    of_members: ByReplica<Last>,
    of_others: Last,
}

impl Told {
    /// Whether this one is to be told now. Whoever makes up reasons is not told of more often than others.
    pub(super) fn admit(&mut self, refused: &RefusedPeer, members: ReplicaSet, now: u64) -> bool {
        let member = refused.peer.filter(|peer| members.has(*peer));
        let last = member.map_or(&mut self.of_others, |peer| &mut self.of_members[peer]);
        let this = (refused.refused.code, refused.by_peer);
        let admitted = last.is_none_or(|(code, by_peer, at)| {
            let pause = if (code, by_peer) == this { REFUSAL_AGAIN_NS } else { REFUSAL_PAUSE_NS };
            now >= at + pause
        });
        if admitted {
            *last = Some((this.0, this.1, now));
        }
        admitted
    }

    /// The peer is connected: what is refused from here on is news.
    pub(super) fn forget(&mut self, peer: ReplicaId) {
        self.of_members[peer] = None;
    }
}
