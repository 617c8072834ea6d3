//! What replicas say in version 6: plain types, written and read in place as rkyv archives.
//!
//! Released types never change, and neither does what they are archived to; `tests/peer.rs` has their bytes. What a
//! later version says otherwise gets types of its own. Manifests are the bytes that are stored and hashed, so a slot's
//! hash depends on no version (V7). A stripe, or a record of a checkpoint, is not in here: it is the frame's tail.

use alloc::sync::Arc;
use alloc::vec::Vec;

use rkyv::rancor::Failure;
use rkyv::with::InlineAsBox;
use rkyv::{Archive, Serialize};

use super::generation::Generations;
use super::{
    CheckpointOffer, CheckpointRecord, CheckpointTold, Chosen, ControlMessage, DocketMessage, Generation,
    Meeting, PartItem, PeerMessage, PeerMessageError, Promised, ShardMessage,
};
use crate::large::LARGE_PIECE_BYTES_MAX;
use crate::limits::{PEER_COPIES_MAX, PEER_SLOTS_MAX, REPLICAS_MAX, STRIPE_EVENTS_MAX};
use crate::manifest::{Manifest, Ordered};
use crate::{Ballot, Hash, Slot, StreamTime};

/// One message.
#[derive(Archive, Serialize)]
pub(super) enum Message<'a> {
    Docket {
        clock_ns: u64,
        generations: [u64; REPLICAS_MAX],
        said: Docket<'a>,
    },
    Checkpoint {
        slot: u64,
        digest: Option<[u8; 32]>,
        active: Option<Offer>,
    },
    CheckpointWanted {
        slot: u64,
    },
    ShortOfRoom,
    /// The tail is the stripe.
    Stripe,
    StripeWanted {
        hash: [u8; 32],
    },
    StripeMissing {
        hash: [u8; 32],
    },
    Copies {
        #[rkyv(with = InlineAsBox)]
        copies: &'a [At],
    },
    CopiesWanted {
        from: u64,
        through: u64,
    },
    CopiesGone {
        below: u64,
    },
    EventDigests {
        slot: u64,
        #[rkyv(with = InlineAsBox)]
        digests: &'a [[u8; 32]],
    },
    EventDiffers {
        slot: u64,
        index: u32,
        #[rkyv(with = InlineAsBox)]
        piece: &'a [u8],
    },
    PartWanted {
        slot: u64,
        index: u64,
    },
    /// The tail is the record.
    Part {
        slot: u64,
        index: u64,
        item: Item,
    },
    Meeting {
        number: u32,
        wanted: u32,
        ready: bool,
        set_back: bool,
        may_have_voted: bool,
    },
}

/// What a Docket says.
#[derive(Archive, Serialize)]
pub(super) enum Docket<'a> {
    PreVote {
        ballot: u64,
        chosen: u64,
    },
    PreVoteAnswer {
        ballot: u64,
        granted: bool,
        promised: u64,
        chosen: At,
    },
    Prepare {
        ballot: u64,
        from: u64,
        released: u64,
    },
    Promise {
        ballot: u64,
        chosen: At,
        #[rkyv(with = InlineAsBox)]
        entries: &'a [Entry],
        /// Those of the entries, one after the other.
        #[rkyv(with = InlineAsBox)]
        manifests: &'a [u8],
    },
    Accept {
        ballot: u64,
        fresh: bool,
        chosen: At,
        #[rkyv(with = InlineAsBox)]
        manifest: &'a [u8],
    },
    Accepted {
        ballot: u64,
        slot: u64,
    },
    Refused {
        ballot: u64,
        promised: u64,
    },
    Heartbeat {
        ballot: u64,
        sequence: u64,
        chosen: At,
        formed: u64,
    },
    HeartbeatAnswer {
        ballot: u64,
        sequence: u64,
        accepted: u64,
        lease_ns: u64,
        could_lead: bool,
    },
    Fetch {
        from: u64,
    },
    Fetched {
        ballot: u64,
        chosen: At,
        /// The length of each manifest.
        #[rkyv(with = InlineAsBox)]
        lengths: &'a [u32],
        #[rkyv(with = InlineAsBox)]
        manifests: &'a [u8],
    },
    Handover {
        ballot: u64,
    },
    Rejoin {
        generation: u64,
    },
    Told {
        generation: u64,
        promised: u64,
        accepted: u64,
        chosen: At,
    },
    Voteless {
        ballot: u64,
    },
}

/// A slot, and a hash: of its manifest, or of its outcomes.
#[derive(Clone, Copy, Archive, Serialize)]
pub(super) struct At {
    slot: u64,
    hash: [u8; 32],
}

/// What a replica has at a slot, in its promise. A manifest is given by its length.
#[derive(Archive, Serialize)]
pub(super) enum Entry {
    Accepted { ballot: u64, manifest_bytes: u32 },
    Chosen { manifest_bytes: u32 },
    Damaged { slot: u64, hash: Option<[u8; 32]> },
    Doubtful { slot: u64, through: u64, ballot: u64 },
}

/// A checkpoint that counts.
#[derive(Archive, Serialize)]
pub(super) struct Offer {
    slot: u64,
    time: u64,
    manifest: [u8; 32],
    digest: [u8; 32],
    ballot: u64,
}

/// What a record of a checkpoint holds.
#[derive(Archive, Serialize)]
pub(super) enum Item {
    Gone,
    Outcomes { first: u64, last: u64, time: u64 },
    Keys { first: u64, next: u64 },
    Entities { number: u64 },
    Head { records: u64 },
}

/// What a message is a list of.
#[derive(Default)]
pub(super) struct Parts {
    copies: Vec<At>,
    digests: Vec<[u8; 32]>,
    entries: Vec<Entry>,
    lengths: Vec<u32>,
    manifests: Vec<u8>,
}

impl Parts {
    /// Those of a message.
    ///
    /// # Panics
    /// When it is over a bound of its kind: the caller's own broken promise.
    pub(super) fn of(message: &PeerMessage<'_>) -> Parts {
        let mut parts = Parts::default();
        let message = match message {
            PeerMessage::Control(ControlMessage::Docket { message, .. }) => message,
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
    /// # Panics
    /// When it is over a bound of its kind: the caller's own broken promise.
    pub(super) fn of(message: &'a PeerMessage<'_>, parts: &'a Parts) -> Message<'a> {
        match message {
            PeerMessage::Control(ControlMessage::Docket { clock_ns, generations, message }) => {
                Message::Docket {
                    clock_ns: *clock_ns,
                    generations: generations.to_raw(),
                    said: Docket::of(message, parts),
                }
            }
            PeerMessage::Control(ControlMessage::Checkpoint(CheckpointTold { slot, digest, active })) => {
                Message::Checkpoint {
                    slot: slot.0,
                    digest: digest.map(|digest| digest.0),
                    active: active.map(|active| Offer {
                        slot: active.slot.0,
                        time: active.time.0,
                        manifest: active.manifest.0,
                        digest: active.digest.0,
                        ballot: active.ballot.to_raw(),
                    }),
                }
            }
            PeerMessage::Control(ControlMessage::CheckpointWanted(slot)) => {
                Message::CheckpointWanted { slot: slot.0 }
            }
            PeerMessage::Control(ControlMessage::ShortOfRoom) => Message::ShortOfRoom,
            PeerMessage::Control(
                ControlMessage::List(_) | ControlMessage::FitnessWanted | ControlMessage::Fitness(_),
            )
            | PeerMessage::Shard(
                ShardMessage::RecordWanted(_) | ShardMessage::Record(_) | ShardMessage::News(_),
            ) => panic!("version 6 has no {:?} (V2)", message.kind()),
            &PeerMessage::Control(ControlMessage::Meeting(Meeting {
                number,
                wanted,
                ready,
                set_back,
                may_have_voted,
            })) => Message::Meeting { number, wanted, ready, set_back, may_have_voted },
            PeerMessage::Shard(ShardMessage::Stripe { .. }) => Message::Stripe,
            PeerMessage::Shard(ShardMessage::StripeWanted(hash)) => Message::StripeWanted { hash: hash.0 },
            PeerMessage::Shard(ShardMessage::StripeMissing(hash)) => Message::StripeMissing { hash: hash.0 },
            PeerMessage::Shard(ShardMessage::Copies(_)) => Message::Copies { copies: &parts.copies },
            PeerMessage::Shard(ShardMessage::CopiesWanted { from, through }) => {
                Message::CopiesWanted { from: from.0, through: through.0 }
            }
            PeerMessage::Shard(ShardMessage::CopiesGone { below }) => Message::CopiesGone { below: below.0 },
            PeerMessage::Shard(ShardMessage::EventDigests { slot, .. }) => {
                Message::EventDigests { slot: slot.0, digests: &parts.digests }
            }
            PeerMessage::Shard(ShardMessage::EventDiffers { slot, index, piece }) => {
                assert!(piece.len() <= LARGE_PIECE_BYTES_MAX, "a piece of {} bytes", piece.len());
                Message::EventDiffers { slot: slot.0, index: *index, piece }
            }
            PeerMessage::Shard(ShardMessage::PartWanted { slot, index }) => {
                Message::PartWanted { slot: slot.0, index: *index }
            }
            PeerMessage::Shard(ShardMessage::Part(CheckpointRecord { slot, index, item, .. })) => {
                let item = match *item {
                    PartItem::Gone => Item::Gone,
                    PartItem::Outcomes { first, last, time } => {
                        Item::Outcomes { first: first.0, last: last.0, time: time.0 }
                    }
                    PartItem::Keys { first, next } => Item::Keys { first, next },
                    PartItem::Runs => panic!("no version before 9 announces runs (V2)"),
                    PartItem::Entities { number } => Item::Entities { number },
                    PartItem::Head { records } => Item::Head { records },
                };
                Message::Part { slot: slot.0, index: *index, item }
            }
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

impl ArchivedMessage<'_> {
    /// Checks what bytes can be wrong in that are an archive, and makes the core's type of it.
    pub(super) fn read<'t>(&self, tail: &'t [u8]) -> Result<PeerMessage<'t>, PeerMessageError> {
        Ok(match self {
            ArchivedMessage::Docket { clock_ns, generations, said } => {
                PeerMessage::Control(ControlMessage::Docket {
                    clock_ns: clock_ns.to_native(),
                    generations: Generations::from_raw(generations.map(|raw| raw.to_native())),
                    message: said.read()?,
                })
            }
            ArchivedMessage::Checkpoint { slot, digest, active } => {
                PeerMessage::Control(ControlMessage::Checkpoint(CheckpointTold {
                    slot: Slot(slot.to_native()),
                    digest: digest.as_ref().map(|digest| Hash(*digest)),
                    active: active.as_ref().map(|active| CheckpointOffer {
                        slot: Slot(active.slot.to_native()),
                        time: StreamTime(active.time.to_native()),
                        manifest: Hash(active.manifest),
                        digest: Hash(active.digest),
                        ballot: ballot(active.ballot),
                    }),
                }))
            }
            ArchivedMessage::CheckpointWanted { slot } => {
                PeerMessage::Control(ControlMessage::CheckpointWanted(Slot(slot.to_native())))
            }
            ArchivedMessage::ShortOfRoom => PeerMessage::Control(ControlMessage::ShortOfRoom),
            &ArchivedMessage::Meeting { number, wanted, ready, set_back, may_have_voted } => {
                PeerMessage::Control(ControlMessage::Meeting(Meeting {
                    number: number.into(),
                    wanted: wanted.into(),
                    ready,
                    set_back,
                    may_have_voted,
                }))
            }
            ArchivedMessage::Stripe => PeerMessage::Shard(ShardMessage::Stripe { bytes: tail }),
            ArchivedMessage::StripeWanted { hash } => {
                PeerMessage::Shard(ShardMessage::StripeWanted(Hash(*hash)))
            }
            ArchivedMessage::StripeMissing { hash } => {
                PeerMessage::Shard(ShardMessage::StripeMissing(Hash(*hash)))
            }
            ArchivedMessage::Copies { copies } => {
                at_most(copies.len(), PEER_COPIES_MAX)?;
                let copy = |copy: &ArchivedAt| (Slot(copy.slot.to_native()), Hash(copy.hash));
                PeerMessage::Shard(ShardMessage::Copies(copies.iter().map(copy).collect()))
            }
            ArchivedMessage::CopiesWanted { from, through } => {
                PeerMessage::Shard(ShardMessage::CopiesWanted {
                    from: Slot(from.to_native()),
                    through: Slot(through.to_native()),
                })
            }
            ArchivedMessage::CopiesGone { below } => {
                PeerMessage::Shard(ShardMessage::CopiesGone { below: Slot(below.to_native()) })
            }
            ArchivedMessage::EventDigests { slot, digests } => {
                at_most(digests.len(), STRIPE_EVENTS_MAX)?;
                let digests = digests.iter().map(|digest| Hash(*digest)).collect();
                PeerMessage::Shard(ShardMessage::EventDigests { slot: Slot(slot.to_native()), digests })
            }
            ArchivedMessage::EventDiffers { slot, index, piece } => {
                at_most(piece.len(), LARGE_PIECE_BYTES_MAX)?;
                let (slot, index) = (Slot(slot.to_native()), index.to_native());
                PeerMessage::Shard(ShardMessage::EventDiffers { slot, index, piece: piece.to_vec() })
            }
            ArchivedMessage::PartWanted { slot, index } => PeerMessage::Shard(ShardMessage::PartWanted {
                slot: Slot(slot.to_native()),
                index: index.to_native(),
            }),
            ArchivedMessage::Part { slot, index, item } => {
                let item = match item {
                    ArchivedItem::Gone => PartItem::Gone,
                    ArchivedItem::Outcomes { first, last, time } => PartItem::Outcomes {
                        first: Slot(first.to_native()),
                        last: Slot(last.to_native()),
                        time: StreamTime(time.to_native()),
                    },
                    ArchivedItem::Keys { first, next } => {
                        PartItem::Keys { first: first.to_native(), next: next.to_native() }
                    }
                    ArchivedItem::Entities { number } => PartItem::Entities { number: number.to_native() },
                    ArchivedItem::Head { records } => PartItem::Head { records: records.to_native() },
                };
                let (slot, index) = (Slot(slot.to_native()), index.to_native());
                PeerMessage::Shard(ShardMessage::Part(CheckpointRecord { slot, index, item, bytes: tail }))
            }
        })
    }
}

impl ArchivedDocket<'_> {
    fn read(&self) -> Result<DocketMessage, PeerMessageError> {
        Ok(match self {
            ArchivedDocket::PreVote { ballot: asked, chosen } => {
                DocketMessage::PreVote { ballot: ballot(*asked), chosen: Slot(chosen.to_native()) }
            }
            ArchivedDocket::PreVoteAnswer { ballot: asked, granted, promised, chosen } => {
                DocketMessage::PreVoteAnswer {
                    ballot: ballot(*asked),
                    granted: *granted,
                    promised: ballot(*promised),
                    chosen: chosen.read(),
                }
            }
            ArchivedDocket::Prepare { ballot: prepared, from, released } => DocketMessage::Prepare {
                ballot: ballot(*prepared),
                from: Slot(from.to_native()),
                released: ballot(*released),
            },
            ArchivedDocket::Promise { ballot: promised, chosen, entries, manifests } => {
                at_most(entries.len(), PEER_SLOTS_MAX)?;
                let mut rest = &manifests[..];
                let entries: Result<Vec<Promised>, PeerMessageError> =
                    entries.iter().map(|entry| entry.read(&mut rest)).collect();
                let (ballot, chosen, entries) = (ballot(*promised), chosen.read(), entries?);
                nothing_left(rest)?;
                DocketMessage::Promise { ballot, chosen, entries }
            }
            ArchivedDocket::Accept { ballot: under, fresh, chosen, manifest } => DocketMessage::Accept {
                ballot: ballot(*under),
                fresh: *fresh,
                ordered: ordered(manifest)?,
                chosen: chosen.read(),
            },
            ArchivedDocket::Accepted { ballot: under, slot } => {
                DocketMessage::Accepted { ballot: ballot(*under), slot: Slot(slot.to_native()) }
            }
            ArchivedDocket::Refused { ballot: refused, promised } => {
                DocketMessage::Refused { ballot: ballot(*refused), promised: ballot(*promised) }
            }
            ArchivedDocket::Heartbeat { ballot: under, sequence, chosen, formed } => {
                DocketMessage::Heartbeat {
                    ballot: ballot(*under),
                    sequence: sequence.to_native(),
                    chosen: chosen.read(),
                    formed: Slot(formed.to_native()),
                }
            }
            ArchivedDocket::HeartbeatAnswer { ballot: under, sequence, accepted, lease_ns, could_lead } => {
                DocketMessage::HeartbeatAnswer {
                    ballot: ballot(*under),
                    sequence: sequence.to_native(),
                    accepted: Slot(accepted.to_native()),
                    lease_ns: lease_ns.to_native(),
                    could_lead: *could_lead,
                }
            }
            ArchivedDocket::Fetch { from } => DocketMessage::Fetch { from: Slot(from.to_native()) },
            ArchivedDocket::Fetched { ballot: under, chosen, lengths, manifests } => {
                at_most(lengths.len(), PEER_SLOTS_MAX)?;
                let mut rest = &manifests[..];
                let slots: Result<Vec<Arc<Ordered>>, PeerMessageError> =
                    lengths.iter().map(|length| next_ordered(length.to_native(), &mut rest)).collect();
                let (ballot, slots, chosen) = (ballot(*under), slots?, chosen.read());
                nothing_left(rest)?;
                DocketMessage::Fetched { ballot, slots, chosen }
            }
            ArchivedDocket::Handover { ballot: under } => DocketMessage::Handover { ballot: ballot(*under) },
            ArchivedDocket::Rejoin { generation } => {
                DocketMessage::Rejoin { generation: Generation::from_raw(generation.to_native()) }
            }
            ArchivedDocket::Told { generation, promised, accepted, chosen } => DocketMessage::Told {
                generation: Generation::from_raw(generation.to_native()),
                promised: ballot(*promised),
                accepted: Slot(accepted.to_native()),
                chosen: chosen.read(),
            },
            ArchivedDocket::Voteless { ballot: asked } => DocketMessage::Voteless { ballot: ballot(*asked) },
        })
    }
}

impl ArchivedAt {
    fn read(&self) -> Chosen {
        Chosen { slot: Slot(self.slot.to_native()), hash: Hash(self.hash) }
    }
}

impl ArchivedEntry {
    /// `manifests` are those of this entry and the following ones.
    fn read(&self, manifests: &mut &[u8]) -> Result<Promised, PeerMessageError> {
        Ok(match self {
            ArchivedEntry::Accepted { ballot: under, manifest_bytes } => Promised::Accepted {
                ballot: ballot(*under),
                ordered: next_ordered(manifest_bytes.to_native(), manifests)?,
            },
            ArchivedEntry::Chosen { manifest_bytes } => {
                Promised::Chosen { ordered: next_ordered(manifest_bytes.to_native(), manifests)? }
            }
            ArchivedEntry::Damaged { slot, hash } => Promised::Damaged {
                slot: Slot(slot.to_native()),
                hash: hash.as_ref().map(|hash| Hash(*hash)),
            },
            ArchivedEntry::Doubtful { slot, through, ballot: lost } => Promised::Doubtful {
                slot: Slot(slot.to_native()),
                through: Slot(through.to_native()),
                ballot: ballot(*lost),
            },
        })
    }
}

fn ballot(raw: rkyv::Archived<u64>) -> Ballot {
    Ballot::from_raw(raw.to_native())
}

fn ordered(manifest: &[u8]) -> Result<Arc<Ordered>, PeerMessageError> {
    let hash = Hash::of(manifest);
    let manifest = Manifest::parse(manifest).map_err(PeerMessageError::Manifest)?;
    Ok(Arc::new(Ordered { manifest, hash }))
}

/// Takes the next manifest off those that follow each other.
fn next_ordered(bytes: u32, manifests: &mut &[u8]) -> Result<Arc<Ordered>, PeerMessageError> {
    let (manifest, rest) = manifests
        .split_at_checked(bytes as usize)
        .ok_or(PeerMessageError::BadCount { found: bytes as usize, max: manifests.len() })?;
    *manifests = rest;
    ordered(manifest)
}

fn nothing_left(manifests: &[u8]) -> Result<(), PeerMessageError> {
    at_most(manifests.len(), 0)
}

fn at_most(found: usize, max: usize) -> Result<(), PeerMessageError> {
    if found > max { Err(PeerMessageError::BadCount { found, max }) } else { Ok(()) }
}

/// Validates an archive, and gives it to be read in place.
pub(super) fn access(archive: &[u8]) -> Option<&ArchivedMessage<'_>> {
    rkyv::api::low::access::<ArchivedMessage<'_>, Failure>(archive).ok()
}
