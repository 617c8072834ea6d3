//! What passes between this core and its peers.

use assize_wal::BlockBuffer;
use assize_wire::peer::{CheckpointRecord, Lane, PeerMessage, RecordCopy, ShardMessage, ShardNews};
use assize_wire::{Ballot, ReplicaId, ShardId, StripeId};

use super::{Core, control};
use crate::checkpoint::Asked;
use crate::control::Program;
use crate::federation::FederationEvent;
use crate::limits::LINK_UNSENT_BYTES_MAX;
use crate::messages::ToControl;
use crate::notices::PeerNotice;
use crate::outbox::To;
use crate::output::Output;

/// From peers.
impl Core {
    /// What happened between this core and its peers.
    pub(super) fn take_peers(&mut self) -> bool {
        self.say_to_peers();
        self.federation.handle_time(self.standing.now.monotonic_ns);
        let mut any = false;
        while let Some(event) = self.federation.poll_event() {
            match event {
                FederationEvent::Connected {
                    peer,
                    lane,
                    generation,
                    failure_domain,
                    logic,
                    speaks,
                    ports,
                } => {
                    self.standing.client_ports[peer] = ports.client;
                    let (at, out) = (&self.standing, &mut self.out);
                    match lane {
                        Lane::Control => {
                            let control = control(&mut self.control);
                            let has = Program {
                                speaks,
                                logic,
                                reaching: Default::default(),
                                first: assize_wire::LogicVersions::NONE,
                            };
                            control.handle_connected(peer, generation, has, failure_domain, at, out);
                        }
                        Lane::Shard(shard) => {
                            self.execution.handle_connected(peer, shard, failure_domain);
                            self.health.handle_lane(peer, shard, true, at, out);
                            if let Some(events) = self.storage.room.events_with_changes() {
                                out.say_shard(
                                    To::One(peer),
                                    shard,
                                    ShardMessage::News(ShardNews::StripeEvents(events)),
                                );
                            }
                        }
                    }
                    self.out.tell(Output::Peer(PeerNotice::Connected { peer, lane, ports }));
                }
                FederationEvent::Disconnected { peer, lane, why } => {
                    match lane {
                        Lane::Control => control(&mut self.control).handle_disconnected(peer),
                        Lane::Shard(shard) => {
                            self.health.handle_lane(peer, shard, false, &self.standing, &mut self.out)
                        }
                    }
                    self.out.tell(Output::Peer(PeerNotice::Disconnected { peer, lane, why }));
                }
                FederationEvent::DiskRefused(peer) => {
                    control(&mut self.control).handle_disk_refused(peer, &self.standing, &mut self.out);
                }
                FederationEvent::Refused(refused) => {
                    self.out.tell(Output::Peer(PeerNotice::Refused(refused)))
                }
                FederationEvent::Control { peer, message } => {
                    control(&mut self.control).handle_peer(peer, message, &self.standing, &mut self.out);
                }
                FederationEvent::Shard { peer, shard, message } => {
                    self.take_peers_message(peer, shard, message);
                }
            }
            self.say_to_peers();
            any = true;
        }
        any
    }

    /// The same shard of a peer has something to say.
    fn take_peers_message(&mut self, from: ReplicaId, shard: ShardId, message: ShardMessage<BlockBuffer>) {
        let Core { standing: at, out, storage, execution, checkpoints, .. } = self;
        match message {
            ShardMessage::Stripe { bytes: buffer } => {
                if let Some((id, ballot)) = storage.wants(from, shard, &buffer, out) {
                    self.take_stripe(id, ballot, buffer);
                }
            }
            ShardMessage::StripeWanted(hash) => {
                let id = StripeId { shard, hash };
                if let Some(buffer) = storage.give(from, id, out) {
                    self.send_stripe(To::One(from), id, buffer.payload());
                }
            }
            ShardMessage::StripeMissing(hash) => {
                storage.stripes.wanted.handle_missing(
                    StripeId { shard, hash },
                    at.peers().count(),
                    at.now.monotonic_ns,
                );
            }
            ShardMessage::Copies(copies) => {
                execution.take_copies(from, shard, &copies, &mut storage.outcomes, at, out);
            }
            ShardMessage::CopiesWanted { from: first, through } => {
                execution.take_copies_wanted(from, shard, (first, through), &mut storage.outcomes, at, out);
            }
            ShardMessage::CopiesGone { below } => execution.take_copies_gone(from, shard, below, at, out),
            ShardMessage::EventDigests { slot, digests } => {
                execution.take_event_digests(from, shard, slot, &digests, at, out);
            }
            ShardMessage::EventDiffers { slot, index, piece } => {
                execution.take_event_differs(from, shard, (slot, index), &piece, at, out);
            }
            ShardMessage::PartWanted { slot, index } => {
                checkpoints.give_part(Asked { peer: from, shard, slot, index });
            }
            ShardMessage::Part(part) => {
                checkpoints.take_part(from, execution.seat_of(shard), part);
            }
            ShardMessage::RecordWanted(datum) => {
                self.repair.peer_copies.handle_wanted((from, shard), datum, storage, checkpoints)
            }
            ShardMessage::Record(copy) => self.repair.handle_copy(from, shard, &copy),
            ShardMessage::News(ShardNews::Sent { done, total }) => {
                checkpoints.handle_progress(from, execution.seat_of(shard), [done, total])
            }
            ShardMessage::News(ShardNews::StripeEvents(events)) => self.admission.bound.lower(events),
            ShardMessage::News(ShardNews::Working) => {
                if at.members.voters.has(from)
                    && execution.shards.iter().any(|shard| shard.clerk().held() > 0)
                {
                    out.send_control(at, ToControl::Working { is_own: false });
                }
            }
        }
    }

    /// A peer's stripe is written before anything else is done with it.
    fn take_stripe(&mut self, id: StripeId, ballot: Ballot, buffer: BlockBuffer) {
        // Without room it is not taken; it is asked for again when a manifest names it, and a checkpoint makes room.
        if self.append_stripe(id, ballot, buffer).is_err() {
            self.storage.room.want();
        } else if let Some(control) = &mut self.control {
            // In the Docket's own log it counts as stored for whatever is appended after it: one flush covers both
            // (P2).
            control.docket.handle_stripe_stored(id);
        }
    }
}

/// To peers.
impl Core {
    /// Sends on what the parts of this core have said to peers.
    pub(super) fn say_to_peers(&mut self) {
        while let Some((to, lane, message)) = self.out.next_to_peers() {
            self.send_now(to, lane, &message);
        }
    }

    /// Sends a stripe. What does not go out now is asked for again.
    pub(super) fn send_stripe(&mut self, to: To, id: StripeId, bytes: &[u8]) {
        self.send(to, Lane::Shard(id.shard), &PeerMessage::Shard(ShardMessage::Stripe { bytes }));
    }

    /// Sends records of a checkpoint. They leave most of a link's buffer to stripes.
    pub(super) fn send_parts(&mut self) {
        loop {
            let Core { standing: at, out, storage, checkpoints, federation, .. } = self;
            let has_room = |asked: &Asked| {
                federation.unsent_bytes(asked.peer, Lane::Shard(asked.shard)) < LINK_UNSENT_BYTES_MAX / 4
            };
            let Some((Asked { peer, shard, slot, index }, item, buffer)) =
                checkpoints.poll_part(&mut storage.parts, has_room, at, out)
            else {
                return;
            };
            let record = CheckpointRecord {
                slot,
                index,
                item,
                bytes: buffer.as_ref().map_or(&[][..], BlockBuffer::payload),
            };
            self.send(To::One(peer), Lane::Shard(shard), &PeerMessage::Shard(ShardMessage::Part(record)));
        }
    }

    /// Repairs records, and helps peers with theirs. True if reads may have got on by that.
    pub(super) fn step_repair(&mut self) -> bool {
        let witnesses = crate::repair::Witnesses {
            shards: &self.execution.shards,
            layout: &self.standing.layout,
            checkpoints: &self.checkpoints,
            engine: self.admission.logic.engine(),
        };
        let any = self.repair.step(&mut self.storage, witnesses, &self.standing, &mut self.out);
        while let Some((peer, shard, RecordCopy { of, is_guess, bytes })) =
            self.repair.peer_copies.ready.pop()
        {
            let copy = RecordCopy { of, is_guess, bytes: &bytes[..] };
            self.send(To::One(peer), Lane::Shard(shard), &PeerMessage::Shard(ShardMessage::Record(copy)));
        }
        any
    }

    /// Sends after what was said before.
    fn send(&mut self, to: To, lane: Lane, message: &PeerMessage<'_>) {
        self.say_to_peers();
        self.send_now(to, lane, message);
    }

    fn send_now(&mut self, to: To, lane: Lane, message: &PeerMessage<'_>) {
        let peers = match to {
            To::One(peer) => [peer].into_iter().collect(),
            To::All => self.standing.peers(),
        };
        for peer in peers.iter() {
            // What cannot be sent is asked for again by whoever lacks it, or said again.
            let _ = self.federation.send(peer, lane, message, self.standing.now.monotonic_ns);
        }
    }
}
