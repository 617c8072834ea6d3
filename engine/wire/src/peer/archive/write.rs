//! Writes a message as its archive.

use alloc::vec::Vec;
use core::mem::MaybeUninit;

use rkyv::api::serialize_using;
use rkyv::rancor::Panic;
use rkyv::ser::Serializer;
use rkyv::ser::allocator::SubAllocator;

use super::{
    At, Disk, Docket, Entry, Item, Membership, Message, Offer, Place, Repair, Replication, TRIAL_MARK, Trial,
};
use crate::EngineVersion;
use crate::large::LARGE_PIECE_BYTES_MAX;
use crate::limits::{PEER_COPIES_MAX, PEER_SLOTS_MAX, REPLICAS_MAX, STRIPE_EVENTS_MAX};
use crate::manifest::Ordered;
use crate::peer::{
    CheckpointRecord, CheckpointTold, Chosen, ControlMessage, Datum, DocketMessage, Meeting, PartItem,
    PeerMessage, Promised, RecordCopy, ShardMessage, ShardNews,
};

/// Appends the archive of a message.
///
/// # Panics
/// When it is over a bound of its kind: the caller's own broken promise.
pub(in crate::peer) fn write(message: &PeerMessage<'_>, version: EngineVersion, out: &mut Vec<u8>) {
    let parts = Parts::of(message);
    let said = match message {
        PeerMessage::Control(message) => Message::of_control(message, &parts),
        PeerMessage::Shard(message) => Message::of_shard(message, &parts),
    };
    // For which variant each entry of a list is: a few bytes each.
    let mut scratch = [MaybeUninit::uninit(); 8 * PEER_SLOTS_MAX];
    let mut serializer = Serializer::new(out, SubAllocator::new(&mut scratch), ());
    let _ = if version.is_trial() {
        serialize_using::<_, Panic>(&Trial { said, mark: TRIAL_MARK }, &mut serializer)
    } else {
        serialize_using::<_, Panic>(&said, &mut serializer)
    };
}

/// What a message is a list of.
#[derive(Default)]
struct Parts {
    copies: Vec<At>,
    digests: Vec<[u8; 32]>,
    disks: Vec<Disk>,
    entries: Vec<Entry>,
    lengths: Vec<u32>,
    manifests: Vec<u8>,
}

impl Parts {
    /// Those of a message.
    ///
    /// # Panics
    /// When it is over a bound of its kind: the caller's own broken promise.
    fn of(message: &PeerMessage<'_>) -> Parts {
        let mut parts = Parts::default();
        let message = match message {
            PeerMessage::Control(ControlMessage::Docket { generations, message, .. }) => {
                let later = generations.iter().filter(|(id, _)| usize::from(id.0) >= REPLICAS_MAX);
                parts.disks.extend(later.map(|(id, disk)| Disk { replica: id.0, generation: disk.to_raw() }));
                message
            }
            PeerMessage::Control(ControlMessage::List(list)) => {
                parts.add(list.ordered());
                return parts;
            }
            PeerMessage::Shard(ShardMessage::Copies(copies)) => {
                assert!(copies.len() <= PEER_COPIES_MAX, "{} copies in one message", copies.len());
                parts.copies =
                    copies.iter().map(|(slot, digest)| At { slot: slot.0, hash: digest.0 }).collect();
                return parts;
            }
            PeerMessage::Shard(ShardMessage::EventDigests { digests, .. }) => {
                assert!(digests.len() <= STRIPE_EVENTS_MAX, "{} events of one stripe", digests.len());
                parts.digests = digests.iter().map(|digest| digest.0).collect();
                return parts;
            }
            _ => return parts,
        };
        match message {
            DocketMessage::Promise { entries, .. } => {
                for entry in entries {
                    let entry = match entry {
                        Promised::Accepted { ballot, ordered } => {
                            Entry::Accepted { ballot: ballot.to_raw(), manifest_bytes: parts.add(ordered) }
                        }
                        Promised::Chosen { ordered } => Entry::Chosen { manifest_bytes: parts.add(ordered) },
                        Promised::Damaged { slot, hash } => {
                            Entry::Damaged { slot: slot.0, hash: hash.map(|hash| hash.0) }
                        }
                        Promised::Doubtful { slot, through, ballot } => {
                            Entry::Doubtful { slot: slot.0, through: through.0, ballot: ballot.to_raw() }
                        }
                    };
                    parts.entries.push(entry);
                }
            }
            DocketMessage::Fetched { slots, .. } => {
                for ordered in slots {
                    let length = parts.add(ordered);
                    parts.lengths.push(length);
                }
            }
            DocketMessage::Accept { ordered, .. } => parts.manifests = ordered.manifest.encode(),
            _ => {}
        }
        let slots = parts.entries.len().max(parts.lengths.len());
        assert!(slots <= PEER_SLOTS_MAX, "{slots} slots in one message of the Docket");
        parts
    }

    fn add(&mut self, ordered: &Ordered) -> u32 {
        let bytes = ordered.manifest.encode();
        self.manifests.extend_from_slice(&bytes);
        bytes.len() as u32
    }
}

impl<'a> Message<'a> {
    fn of_control(message: &ControlMessage, parts: &'a Parts) -> Message<'a> {
        let membership = |said| Message::Other(Repair::Other(said));
        let replication = |said| Message::of_replication(said, parts);
        match message {
            ControlMessage::Docket { clock_ns, generations, message } => replication(Replication::Docket {
                clock_ns: *clock_ns,
                generations: generations.to_raw(),
                said: Docket::of(message, parts),
            }),
            ControlMessage::Checkpoint(CheckpointTold { slot, digest, active }) => {
                replication(Replication::Checkpoint {
                    slot: slot.0,
                    digest: digest.map(|digest| digest.0),
                    active: active.map(|active| Offer {
                        slot: active.slot.0,
                        time: active.time.0,
                        manifest: active.manifest.0,
                        digest: active.digest.0,
                        ballot: active.ballot.to_raw(),
                    }),
                })
            }
            ControlMessage::CheckpointWanted(slot) => {
                replication(Replication::CheckpointWanted { slot: slot.0 })
            }
            ControlMessage::ShortOfRoom => replication(Replication::ShortOfRoom),
            &ControlMessage::Meeting(Meeting { number, wanted, ready, set_back, may_have_voted }) => {
                replication(Replication::Meeting { number, wanted, ready, set_back, may_have_voted })
            }
            ControlMessage::List(_) => membership(Membership::List { manifest: &parts.manifests }),
            ControlMessage::FitnessWanted => membership(Membership::FitnessWanted),
            ControlMessage::Fitness(fitness) => membership(Membership::Fitness {
                list: fitness.list,
                unfit: fitness.unfit.map_or(0, |unfit| unfit as u8),
                guards: fitness.guards,
                reaches: fitness.reaches.to_words(),
                published: fitness.published.0,
                memory: fitness.memory,
                clock_ns: fitness.clock_ns,
            }),
        }
    }

    fn of_shard(message: &'a ShardMessage<&[u8]>, parts: &'a Parts) -> Message<'a> {
        let replication = |said| Message::of_replication(said, parts);
        match message {
            ShardMessage::Stripe { .. } => replication(Replication::Stripe),
            ShardMessage::StripeWanted(hash) => replication(Replication::StripeWanted { hash: hash.0 }),
            ShardMessage::StripeMissing(hash) => replication(Replication::StripeMissing { hash: hash.0 }),
            ShardMessage::Copies(_) => replication(Replication::Copies { copies: &parts.copies }),
            ShardMessage::CopiesWanted { from, through } => {
                replication(Replication::CopiesWanted { from: from.0, through: through.0 })
            }
            ShardMessage::CopiesGone { below } => replication(Replication::CopiesGone { below: below.0 }),
            ShardMessage::EventDigests { slot, .. } => {
                replication(Replication::EventDigests { slot: slot.0, digests: &parts.digests })
            }
            ShardMessage::EventDiffers { slot, index, piece } => {
                assert!(piece.len() <= LARGE_PIECE_BYTES_MAX, "a piece of {} bytes", piece.len());
                replication(Replication::EventDiffers { slot: slot.0, index: *index, piece })
            }
            ShardMessage::PartWanted { slot, index } => {
                replication(Replication::PartWanted { slot: slot.0, index: *index })
            }
            &ShardMessage::Part(CheckpointRecord { slot, index, item, .. }) => {
                let item = match item {
                    PartItem::Gone => Item::Gone,
                    PartItem::Outcomes { first, last, time } => {
                        Item::Outcomes { first: first.0, last: last.0, time: time.0 }
                    }
                    PartItem::Keys { first, next } => Item::Keys { first, next },
                    PartItem::Runs => return Message::PartFromRuns { slot: slot.0, index },
                    PartItem::Entities { number } => Item::Entities { number },
                    PartItem::Head { records } => Item::Head { records },
                };
                replication(Replication::Part { slot: slot.0, index, item })
            }
            &ShardMessage::RecordWanted(of) => Message::Other(Repair::RecordWanted(Place::of(of))),
            &ShardMessage::Record(RecordCopy { of, is_guess, .. }) => {
                Message::Other(Repair::Record { of: Place::of(of), is_guess })
            }
            &ShardMessage::News(news) => Message::Other(match news {
                ShardNews::Working => Repair::Working,
                ShardNews::StripeEvents(events) => Repair::StripeEvents(events),
                ShardNews::Sent { done, total } => Repair::Sent { done, total },
            }),
        }
    }

    fn of_replication(said: Replication<'a>, parts: &'a Parts) -> Message<'a> {
        Message::Other(Repair::Other(Membership::Other { said, disks: &parts.disks }))
    }
}

impl Place {
    fn of(datum: Datum) -> Place {
        match datum {
            Datum::Key(number) => Place::Key(number),
            Datum::Outcomes(slot) => Place::Outcomes(slot.0),
        }
    }
}

impl<'a> Docket<'a> {
    fn of(message: &DocketMessage, parts: &'a Parts) -> Docket<'a> {
        let at = |chosen: &Chosen| At { slot: chosen.slot.0, hash: chosen.hash.0 };
        match message {
            DocketMessage::PreVote { ballot, chosen } => {
                Docket::PreVote { ballot: ballot.to_raw(), chosen: chosen.0 }
            }
            DocketMessage::PreVoteAnswer { ballot, granted, promised, chosen } => Docket::PreVoteAnswer {
                ballot: ballot.to_raw(),
                granted: *granted,
                promised: promised.to_raw(),
                chosen: at(chosen),
            },
            DocketMessage::Prepare { ballot, from, released } => {
                Docket::Prepare { ballot: ballot.to_raw(), from: from.0, released: released.to_raw() }
            }
            DocketMessage::Promise { ballot, chosen, .. } => Docket::Promise {
                ballot: ballot.to_raw(),
                chosen: at(chosen),
                entries: &parts.entries,
                manifests: &parts.manifests,
            },
            DocketMessage::Accept { ballot, fresh, chosen, .. } => Docket::Accept {
                ballot: ballot.to_raw(),
                fresh: *fresh,
                chosen: at(chosen),
                manifest: &parts.manifests,
            },
            DocketMessage::Accepted { ballot, slot } => {
                Docket::Accepted { ballot: ballot.to_raw(), slot: slot.0 }
            }
            DocketMessage::Refused { ballot, promised } => {
                Docket::Refused { ballot: ballot.to_raw(), promised: promised.to_raw() }
            }
            DocketMessage::Heartbeat { ballot, sequence, chosen, formed } => Docket::Heartbeat {
                ballot: ballot.to_raw(),
                sequence: *sequence,
                chosen: at(chosen),
                formed: formed.0,
            },
            DocketMessage::HeartbeatAnswer { ballot, sequence, accepted, lease_ns, could_lead } => {
                Docket::HeartbeatAnswer {
                    ballot: ballot.to_raw(),
                    sequence: *sequence,
                    accepted: accepted.0,
                    lease_ns: *lease_ns,
                    could_lead: *could_lead,
                }
            }
            DocketMessage::Fetch { from } => Docket::Fetch { from: from.0 },
            DocketMessage::Fetched { ballot, chosen, .. } => Docket::Fetched {
                ballot: ballot.to_raw(),
                chosen: at(chosen),
                lengths: &parts.lengths,
                manifests: &parts.manifests,
            },
            DocketMessage::Handover { ballot } => Docket::Handover { ballot: ballot.to_raw() },
            DocketMessage::Rejoin { generation } => Docket::Rejoin { generation: generation.to_raw() },
            DocketMessage::Told { generation, promised, accepted, chosen } => Docket::Told {
                generation: generation.to_raw(),
                promised: promised.to_raw(),
                accepted: accepted.0,
                chosen: at(chosen),
            },
            DocketMessage::Voteless { ballot } => Docket::Voteless { ballot: ballot.to_raw() },
        }
    }
}
