//! Who is talked to, by the newest list (M17). The secret admits a peer, and not the list: a member that this replica
//! has not heard of must be able to tell it so.
//!
//! | the peer | has |
//! |---|---|
//! | a member | all lanes |
//! | an id that was not given out yet | the control lane, on which it is told the list and may tell one |
//! | an id that was dropped | the control lane, on which it is told the list |

use alloc::vec::Vec;

use assize_wire::ReplicaId;
use assize_wire::canary::{self, Canary};
use assize_wire::manifest::ChosenList;
use assize_wire::peer::{ControlMessage, Lane, PeerMessage};

use super::{Federation, FederationEvent, LinkId};
use crate::notices::Loss;

impl Federation {
    /// The replica goes by a newer list.
    pub(crate) fn handle_list(&mut self, list: ChosenList, now: u64) {
        let (own, before) =
            (self.config.identity.replica, core::mem::replace(&mut self.members, list.summary()));
        self.config.list = Some(list);
        self.config.generations.keep(self.members.all);
        // A replica that was dropped talks to nobody any more.
        self.places.handle_members(if self.members.all.has(own) {
            self.members.all
        } else {
            Default::default()
        });
        self.dial_wanted = true;
        let links =
            self.places.iter().filter_map(|place| Some((place.peer, place.lane, place.established?.link)));
        for (peer, lane, link) in links.collect::<Vec<_>>() {
            match (before.all.has(peer), self.members.all.has(peer), lane) {
                (true, true, Lane::Shard(_)) => {}
                (true, true, Lane::Control) | (false, false, _) => self.tell_list(link, now),
                // It stays open: closing could lose the list, and the peer ends when it has that.
                (true, false, Lane::Control) => {
                    self.events.push_back(FederationEvent::Disconnected { peer, lane, why: Loss::Dropped });
                    self.places.retire(link);
                    self.tell_list(link, now);
                }
                // What a new member said so far was ignored, so it begins anew.
                (true, false, Lane::Shard(_)) | (false, true, _) => {
                    self.detach(link, Loss::Dropped, now);
                    self.links.give_up(link);
                }
            }
        }
    }

    /// Sends the newest list on a control link, however much waits there.
    pub(super) fn tell_list(&mut self, id: LinkId, now: u64) {
        if canary::armed(Canary::ListUntold) {
            return;
        }
        if let Some((list, link)) = self.config.list.clone().zip(self.links.get(id)) {
            PeerMessage::Control(ControlMessage::List(list)).encode(link.version, &mut link.out);
            link.note_spoke(now);
            self.links.list(id);
        }
    }

    /// Whether this is taken from that peer.
    pub(super) fn hears(&self, peer: ReplicaId, message: &PeerMessage<'_>) -> bool {
        let is_list = matches!(message, PeerMessage::Control(ControlMessage::List(_)));
        self.members.all.has(peer) || (is_list && !self.members.has_dropped(peer))
    }
}
