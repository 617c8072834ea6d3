//! What the two ends of a link say to each other about RDMA.
//!
//! A note is the payload of an `Alive` frame. Every release passes over that payload, so a peer without RDMA needs no
//! warning, and the frames between replicas have no new kind (Q1).

use assize_node::PeerNote;
use assize_wire::peer::{PeerKind, write_peer_frame};

/// Where a queue pair is, and how to begin talking to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Endpoint {
    pub(super) gid: [u8; 16],
    pub(super) lid: u16,
    /// The number of the queue pair: 24 bits.
    pub(super) pair: u32,
    /// The sequence number of its first packet: 24 bits.
    pub(super) sequence: u32,
    /// Its port's MTU, from 1 for 256 bytes to 5 for 4096.
    pub(super) mtu: u8,
}

/// In the order in which each side says them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Note {
    /// The sender would move.
    Willing,
    /// Its queue pair has its receives.
    At(Endpoint),
    /// Its queue pair is connected, and takes a probe. Release 0.2.0 takes only an empty one.
    Ready { takes_full_probe: bool },
    /// These are its last bytes over TCP (Q3).
    Moved,
    /// It has given this attempt up, and has not moved.
    Stays,
}

impl Note {
    /// Appends its frame. The payload is the magic, the kind, MTU, LID, queue pair, sequence number and GID.
    pub(super) fn write(self, out: &mut Vec<u8>) {
        let (kind, at) = match self {
            Note::Willing => (1, Endpoint::default()),
            Note::At(at) => (2, at),
            Note::Ready { takes_full_probe } => {
                (3, Endpoint { mtu: takes_full_probe.into(), ..Endpoint::default() })
            }
            Note::Moved => (4, Endpoint::default()),
            Note::Stays => (5, Endpoint::default()),
        };
        write_peer_frame(out, PeerKind::Alive, |out| {
            out.extend(MAGIC.into_iter().chain([kind, at.mtu]).chain(at.lid.to_le_bytes()));
            out.extend(at.pair.to_le_bytes().into_iter().chain(at.sequence.to_le_bytes()).chain(at.gid));
        });
    }

    /// None for what this release does not know: a later one may say more.
    pub(super) fn parse(bytes: &PeerNote) -> Option<Note> {
        let (&[kind, mtu], rest) = bytes.strip_prefix(&MAGIC)?.split_first_chunk()?;
        let (lid, rest) = rest.split_first_chunk()?;
        let (pair, rest) = rest.split_first_chunk()?;
        let (sequence, gid) = rest.split_first_chunk()?;
        let (pair, sequence) = (u32::from_le_bytes(*pair), u32::from_le_bytes(*sequence));
        match kind {
            1 => Some(Note::Willing),
            2 if (1..=5).contains(&mtu) && pair.max(sequence) < 1 << 24 => {
                let (gid, lid) = (gid.try_into().ok()?, u16::from_le_bytes(*lid));
                Some(Note::At(Endpoint { gid, lid, pair, sequence, mtu }))
            }
            3 => Some(Note::Ready { takes_full_probe: mtu != 0 }),
            4 => Some(Note::Moved),
            5 => Some(Note::Stays),
            _ => None,
        }
    }
}

const MAGIC: [u8; 4] = *b"RDMA";
