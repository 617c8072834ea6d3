//! What replicas say to each other after the greeting: messages of each version, lists of members, and notes on RDMA.

#[path = "../../../engine/src/rdma/note.rs"]
mod note;

use std::sync::Arc;

use assize_wire::manifest::{ChosenList, Manifest};
use assize_wire::members::Address;
use assize_wire::peer::{
    CheckpointRecord, CheckpointTold, Chosen, ControlMessage, Datum, DocketMessage, Fitness, Generation,
    PEER_FRAME_HEADER_BYTES, PartItem, PeerFrame, PeerKind, PeerMessage, PeerParsed, Promised, RecordCopy,
    ShardMessage, Unfit,
};
use assize_wire::{Ballot, Control, EngineVersion, Hash, List, ReplicaId, ReplicaSet, Slot, StreamTime};

use self::note::{Endpoint, Note};
use crate::superblock::agreed;
use crate::{input, written};

pub(crate) fn peer(parser: u8, data: &[u8]) -> Option<()> {
    match parser % 4 {
        2 => chosen_list(data),
        3 => rdma_note(data),
        version => message(VERSIONS[usize::from(version)], data),
    }
}

/// The kind, the length of the tail, the tail and the archive: a frame that has passed its checksum. The message is the
/// same after it was sent on.
fn message(version: EngineVersion, data: &[u8]) -> Option<()> {
    let (&[kind, tail_bytes], data) = data.split_first_chunk()?;
    let kind = PeerKind::ALL.into_iter().find(|known| *known as u16 == u16::from(kind))?;
    // The frame's parser refuses a tail for any other kind.
    let has_tail = matches!(kind, PeerKind::Stripe | PeerKind::Part | PeerKind::Record);
    let (tail, payload) = data.split_at_checked(if has_tail { tail_bytes.into() } else { 0 })?;
    let message = PeerMessage::parse(&PeerFrame { version, kind, payload, tail }).ok()?;
    let again = written(|out| message.encode(version, out));
    assert_eq!(PeerMessage::parse(&frame_in(&again, version)), Ok(message));
    Some(())
}

fn frame_in(bytes: &[u8], version: EngineVersion) -> PeerFrame<'_> {
    let Ok(PeerParsed::Whole { frame, .. }) = PeerFrame::parse(bytes, usize::MAX, version) else {
        panic!("a frame that was written cannot be read");
    };
    frame
}

/// A manifest with a list, as bytes or as hex. Its voters can form a quorum.
fn chosen_list(data: &[u8]) -> Option<()> {
    let list = ChosenList::parse(data).or_else(|| ChosenList::from_hex(str::from_utf8(data).ok()?))?;
    assert_eq!(Hash::of(&list.ordered().manifest.encode()), list.ordered().hash);
    let members = list.summary();
    assert!(members.majority().max(members.copies.into()) <= members.voters.count());
    assert_eq!(members.all.count(), list.members.len());
    assert_eq!(ChosenList::from_hex(&list.to_hex()), Some(list));
    Some(())
}

/// What goes on to the device fits its fields.
fn rdma_note(data: &[u8]) -> Option<()> {
    let note = Note::parse(data.first_chunk()?)?;
    if let Note::At(Endpoint { pair, sequence, mtu, .. }) = note {
        assert!((pair | sequence) >> 24 == 0 && (1..=5).contains(&mtu));
    }
    assert_eq!(Note::parse(written(|out| note.write(out)).last_chunk().unwrap()), Some(note));
    Some(())
}

pub(crate) fn list() -> ChosenList {
    let addresses = (7400..).map(|port| Address { host: "node".into(), port });
    let manifest = Manifest {
        slot: Slot(4),
        time: StreamTime(9),
        previous: Hash::ZERO,
        checkpoint: false,
        stripes: Vec::new(),
        controls: vec![Control::List(Arc::new(List { number: 1, ..agreed().first_list(addresses) }))],
    };
    ChosenList::parse(&manifest.encode()).unwrap()
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let (slot, ballot, ordered) = (Slot(4), Ballot::new(2, ReplicaId(1)), Arc::clone(list().ordered()));
    let chosen = Chosen { slot, hash: Hash::ZERO };
    let entries =
        vec![Promised::Accepted { ballot, ordered: ordered.clone() }, Promised::Damaged { slot, hash: None }];
    let generations = [1, 6].map(|id| (ReplicaId(id), Generation::first(9))).into_iter().collect();
    let docket = [
        DocketMessage::Promise { ballot, chosen, entries },
        DocketMessage::Fetched { ballot, slots: vec![ordered.clone()], chosen },
        DocketMessage::Accept { ballot, fresh: true, ordered, chosen },
        DocketMessage::Voteless { ballot },
    ];
    let (unfit, reaches) = (Some(Unfit::Behind), ReplicaSet::first(3));
    let control = [
        ControlMessage::List(list()),
        ControlMessage::Fitness(Fitness {
            list: 1,
            unfit,
            reaches,
            guards: true,
            published: slot,
            memory: 5,
            clock_ns: 6,
        }),
        ControlMessage::Checkpoint(CheckpointTold { slot, digest: Some(Hash::ZERO), active: None }),
    ];
    let shard = [
        ShardMessage::RecordWanted(Datum::Key(7)),
        ShardMessage::Record(RecordCopy { of: Datum::Outcomes(slot), is_guess: false, bytes: &[5; 9][..] }),
        ShardMessage::Copies(vec![(slot, Hash::ZERO)]),
        ShardMessage::EventDigests { slot, digests: vec![Hash::ZERO] },
        ShardMessage::EventDiffers { slot, index: 1, piece: vec![7; 9] },
        ShardMessage::Part(CheckpointRecord {
            slot,
            index: 1,
            item: PartItem::Head { records: 3 },
            bytes: &[5; 9][..],
        }),
        ShardMessage::Part(CheckpointRecord { slot, index: 1, item: PartItem::Runs, bytes: &[5; 9][..] }),
    ];
    let docket = docket.map(|message| ControlMessage::Docket { clock_ns: 7, generations, message });
    let messages =
        docket.into_iter().chain(control).map(PeerMessage::Control).chain(shard.map(PeerMessage::Shard));
    let mut seeds = Vec::new();
    for message in messages {
        for (parser, version) in (0..).zip(VERSIONS) {
            let bytes = written(|out| message.encode(version, out));
            let PeerFrame { kind, payload, tail, .. } = frame_in(&bytes, version);
            seeds.push(input(parser, &[&[kind as u8, tail.len() as u8], tail, payload]));
        }
    }
    let note = written(|out| Note::At(Endpoint { mtu: 3, ..Endpoint::default() }).write(out));
    seeds.push(input(2, &[&list().ordered().manifest.encode()]));
    seeds.push(input(2, &[list().to_hex().as_bytes()]));
    seeds.push(input(3, &[&note[PEER_FRAME_HEADER_BYTES..]]));
    seeds
}

const VERSIONS: [EngineVersion; 2] = [EngineVersion::NEWEST, EngineVersion::TRIAL];
