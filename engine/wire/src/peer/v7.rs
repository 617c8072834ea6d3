//! What replicas say in version 7: all that version 6 says, for any ids, and what concerns the list.

use alloc::vec::Vec;

use rkyv::rancor::Failure;
use rkyv::with::InlineAsBox;
use rkyv::{Archive, Serialize};

use super::{ControlMessage, Fitness, Generation, Generations, PeerMessage, PeerMessageError, Unfit, v6};
use crate::limits::REPLICAS_MAX;
use crate::manifest::ChosenList;
use crate::{ReplicaId, ReplicaSet, Slot};

/// One message.
#[derive(Archive, Serialize)]
pub(super) enum Message<'a> {
    AsBefore {
        said: v6::Message<'a>,
        /// Of a Docket's message: the disks of ids for which version 6 has no place.
        #[rkyv(with = InlineAsBox)]
        disks: &'a [Disk],
    },
    List {
        #[rkyv(with = InlineAsBox)]
        manifest: &'a [u8],
    },
    FitnessWanted,
    Fitness {
        list: u32,
        /// 0 if it is fit.
        unfit: u8,
        guards: bool,
        reaches: [u64; 4],
        published: u64,
        clock_ns: u64,
        memory: u64,
    },
}

/// The last disk that was met of a replica.
#[derive(Archive, Serialize)]
pub(super) struct Disk {
    replica: u8,
    generation: u64,
}

/// What a message is a list of.
#[derive(Default)]
pub(super) struct Parts {
    pub(super) as_before: v6::Parts,
    disks: Vec<Disk>,
    manifest: Vec<u8>,
}

impl Parts {
    /// As [`v6::Parts::of`].
    pub(super) fn of(message: &PeerMessage<'_>) -> Parts {
        let mut parts = Parts { as_before: v6::Parts::of(message), ..Parts::default() };
        match message {
            PeerMessage::Control(ControlMessage::List(list)) => {
                parts.manifest = list.ordered().manifest.encode()
            }
            PeerMessage::Control(ControlMessage::Docket { generations, .. }) => {
                let later = generations.iter().filter(|(id, _)| usize::from(id.0) >= REPLICAS_MAX);
                parts.disks.extend(later.map(|(id, disk)| Disk { replica: id.0, generation: disk.to_raw() }));
            }
            _ => {}
        }
        parts
    }
}

impl<'a> Message<'a> {
    pub(super) fn of(message: &'a PeerMessage<'_>, parts: &'a Parts) -> Message<'a> {
        match message {
            PeerMessage::Control(ControlMessage::List(_)) => Message::List { manifest: &parts.manifest },
            PeerMessage::Control(ControlMessage::FitnessWanted) => Message::FitnessWanted,
            PeerMessage::Control(ControlMessage::Fitness(it)) => Message::Fitness {
                list: it.list,
                unfit: it.unfit.map_or(0, |unfit| unfit as u8),
                guards: it.guards,
                reaches: it.reaches.to_words(),
                published: it.published.0,
                memory: it.memory,
                clock_ns: it.clock_ns,
            },
            _ => Message::AsBefore { said: v6::Message::of(message, &parts.as_before), disks: &parts.disks },
        }
    }
}

impl ArchivedMessage<'_> {
    /// As [`v6::ArchivedMessage::read`].
    pub(super) fn read<'t>(&self, tail: &'t [u8]) -> Result<PeerMessage<'t>, PeerMessageError> {
        let bad = |field, found: usize| PeerMessageError::BadValue { field, found: found as u64 };
        Ok(PeerMessage::Control(match self {
            ArchivedMessage::AsBefore { said, disks } => {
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
            ArchivedMessage::List { manifest } => {
                ControlMessage::List(ChosenList::parse(manifest).ok_or(bad("list", manifest.len()))?)
            }
            ArchivedMessage::FitnessWanted => ControlMessage::FitnessWanted,
            &ArchivedMessage::Fitness { list, unfit, guards, reaches, published, clock_ns, memory } => {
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

/// As [`v6::access`].
pub(super) fn access(archive: &[u8]) -> Option<&ArchivedMessage<'_>> {
    rkyv::api::low::access::<ArchivedMessage<'_>, Failure>(archive).ok()
}
