//! Reads a message from its archive, and checks what can be wrong in a valid archive.

use alloc::sync::Arc;
use alloc::vec::Vec;

use rkyv::api::low::access;
use rkyv::rancor::Failure;

use super::{
    ArchivedAt, ArchivedDisk, ArchivedDocket, ArchivedEntry, ArchivedItem, ArchivedMembership,
    ArchivedMessage, ArchivedPlace, ArchivedRepair, ArchivedReplication, ArchivedTrial, TRIAL_MARK,
};
use crate::large::LARGE_PIECE_BYTES_MAX;
use crate::limits::{PEER_COPIES_MAX, PEER_SLOTS_MAX, STRIPE_EVENTS_MAX};
use crate::manifest::{ChosenList, Manifest, Ordered};
use crate::peer::{
    CheckpointOffer, CheckpointRecord, CheckpointTold, Chosen, ControlMessage, Datum, DocketMessage, Fitness,
    Generation, Generations, Meeting, PartItem, PeerMessage, PeerMessageError, Promised, RecordCopy,
    ShardMessage, ShardNews, Unfit,
};
use crate::{Ballot, EngineVersion, Hash, ReplicaId, ReplicaSet, Slot, StreamTime};

/// The message of an archive and its frame's tail. None if the bytes are no archive.
pub(in crate::peer) fn read<'t>(
    archive: &[u8],
    version: EngineVersion,
    tail: &'t [u8],
) -> Option<Result<PeerMessage<'t>, PeerMessageError>> {
    let message = if version.is_trial() {
        let trial = access::<ArchivedTrial<'_>, Failure>(archive).ok()?;
        (trial.mark.to_native() == TRIAL_MARK).then_some(&trial.said)?
    } else {
        access::<ArchivedMessage<'_>, Failure>(archive).ok()?
    };
    Some(match message {
        ArchivedMessage::Other(said) => said.read(tail),
        ArchivedMessage::PartFromRuns { slot, index } => {
            Ok(PeerMessage::Shard(ShardMessage::Part(CheckpointRecord {
                slot: Slot(slot.into()),
                index: index.into(),
                item: PartItem::Runs,
                bytes: tail,
            })))
        }
    })
}

impl ArchivedRepair<'_> {
    fn read<'t>(&self, tail: &'t [u8]) -> Result<PeerMessage<'t>, PeerMessageError> {
        let datum = |place: &ArchivedPlace| match *place {
            ArchivedPlace::Key(number) => Datum::Key(number.into()),
            ArchivedPlace::Outcomes(slot) => Datum::Outcomes(Slot(slot.into())),
        };
        Ok(PeerMessage::Shard(match self {
            ArchivedRepair::Other(said) => return said.read(tail),
            ArchivedRepair::RecordWanted(of) => ShardMessage::RecordWanted(datum(of)),
            ArchivedRepair::Record { of, is_guess } => {
                ShardMessage::Record(RecordCopy { of: datum(of), is_guess: *is_guess, bytes: tail })
            }
            ArchivedRepair::Working => ShardMessage::News(ShardNews::Working),
            ArchivedRepair::StripeEvents(events) => {
                ShardMessage::News(ShardNews::StripeEvents(events.into()))
            }
            ArchivedRepair::Sent { done, total } => {
                ShardMessage::News(ShardNews::Sent { done: done.into(), total: total.into() })
            }
        }))
    }
}

impl ArchivedMembership<'_> {
    fn read<'t>(&self, tail: &'t [u8]) -> Result<PeerMessage<'t>, PeerMessageError> {
        let bad = |field, found: usize| PeerMessageError::BadValue { field, found: found as u64 };
        Ok(PeerMessage::Control(match self {
            ArchivedMembership::Other { said, disks } => {
                let mut message = said.read(tail)?;
                if disks.len() > Generations::MAX {
                    return Err(bad("disks", disks.len()));
                }
                if let PeerMessage::Control(ControlMessage::Docket { generations, .. }) = &mut message {
                    let disk = |it: &ArchivedDisk| {
                        (ReplicaId(it.replica), Generation::from_raw(it.generation.into()))
                    };
                    generations.extend(disks.iter().map(disk));
                }
                return Ok(message);
            }
            ArchivedMembership::List { manifest } => {
                ControlMessage::List(ChosenList::parse(manifest).ok_or(bad("list", manifest.len()))?)
            }
            ArchivedMembership::FitnessWanted => ControlMessage::FitnessWanted,
            &ArchivedMembership::Fitness { list, unfit, guards, reaches, published, clock_ns, memory } => {
                let known = Unfit::ALL.into_iter().find(|known| *known as u8 == unfit);
                if unfit != 0 && known.is_none() {
                    return Err(bad("unfit", unfit.into()));
                }
                ControlMessage::Fitness(Fitness {
                    list: list.into(),
                    unfit: known,
                    reaches: ReplicaSet::from_words(reaches.map(u64::from)),
                    guards,
                    published: Slot(published.into()),
                    memory: memory.into(),
                    clock_ns: clock_ns.into(),
                })
            }
        }))
    }
}

impl ArchivedReplication<'_> {
    fn read<'t>(&self, tail: &'t [u8]) -> Result<PeerMessage<'t>, PeerMessageError> {
        Ok(match self {
            ArchivedReplication::Docket { clock_ns, generations, said } => {
                PeerMessage::Control(ControlMessage::Docket {
                    clock_ns: clock_ns.to_native(),
                    generations: Generations::from_raw(generations.map(|raw| raw.to_native())),
                    message: said.read()?,
                })
            }
            ArchivedReplication::Checkpoint { slot, digest, active } => {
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
            ArchivedReplication::CheckpointWanted { slot } => {
                PeerMessage::Control(ControlMessage::CheckpointWanted(Slot(slot.to_native())))
            }
            ArchivedReplication::ShortOfRoom => PeerMessage::Control(ControlMessage::ShortOfRoom),
            &ArchivedReplication::Meeting { number, wanted, ready, set_back, may_have_voted } => {
                PeerMessage::Control(ControlMessage::Meeting(Meeting {
                    number: number.into(),
                    wanted: wanted.into(),
                    ready,
                    set_back,
                    may_have_voted,
                }))
            }
            ArchivedReplication::Stripe => PeerMessage::Shard(ShardMessage::Stripe { bytes: tail }),
            ArchivedReplication::StripeWanted { hash } => {
                PeerMessage::Shard(ShardMessage::StripeWanted(Hash(*hash)))
            }
            ArchivedReplication::StripeMissing { hash } => {
                PeerMessage::Shard(ShardMessage::StripeMissing(Hash(*hash)))
            }
            ArchivedReplication::Copies { copies } => {
                at_most(copies.len(), PEER_COPIES_MAX)?;
                let copy = |copy: &ArchivedAt| (Slot(copy.slot.to_native()), Hash(copy.hash));
                PeerMessage::Shard(ShardMessage::Copies(copies.iter().map(copy).collect()))
            }
            ArchivedReplication::CopiesWanted { from, through } => {
                PeerMessage::Shard(ShardMessage::CopiesWanted {
                    from: Slot(from.to_native()),
                    through: Slot(through.to_native()),
                })
            }
            ArchivedReplication::CopiesGone { below } => {
                PeerMessage::Shard(ShardMessage::CopiesGone { below: Slot(below.to_native()) })
            }
            ArchivedReplication::EventDigests { slot, digests } => {
                at_most(digests.len(), STRIPE_EVENTS_MAX)?;
                let digests = digests.iter().map(|digest| Hash(*digest)).collect();
                PeerMessage::Shard(ShardMessage::EventDigests { slot: Slot(slot.to_native()), digests })
            }
            ArchivedReplication::EventDiffers { slot, index, piece } => {
                at_most(piece.len(), LARGE_PIECE_BYTES_MAX)?;
                let (slot, index) = (Slot(slot.to_native()), index.to_native());
                PeerMessage::Shard(ShardMessage::EventDiffers { slot, index, piece: piece.to_vec() })
            }
            ArchivedReplication::PartWanted { slot, index } => PeerMessage::Shard(ShardMessage::PartWanted {
                slot: Slot(slot.to_native()),
                index: index.to_native(),
            }),
            ArchivedReplication::Part { slot, index, item } => {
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
