//! The protocol between replicas: everything reads back as it was written, no flipped bit is read, and no beginning of
//! a message is taken for a whole one.

use std::sync::Arc;

use assize_wire::limits::{
    EVENT_PIECE_BYTES_MAX, PEER_COPIES_MAX, PEER_PAYLOAD_BYTES_MAX, PEER_SLOTS_MAX, STRIPE_BYTES_MAX,
    STRIPE_EVENTS_MAX,
};
use assize_wire::manifest::{Manifest, Ordered, StripeRef};
use assize_wire::peer::{
    CheckpointOffer, CheckpointRecord, CheckpointTold, Chosen, ControlMessage, Datum, DocketMessage, Fitness,
    Generation, Generations, Lane, Meeting, PEER_FRAME_HEADER_BYTES, PartItem, PeerFrame, PeerFrameError,
    PeerFrameHead, PeerHello, PeerIdentity, PeerKind, PeerMessage, PeerMessageError, PeerParsed, PeerPorts,
    PeerProof, PeerRedirect, PeerRefusal, PeerRefused, PeerWelcome, Promised, RecordCopy, ShardMessage,
    ShardNews, Unfit, write_peer_frame,
};
use assize_wire::{
    Ballot, ClusterId, CoreId, DomainId, EngineVersion, Hash, Incarnation, LogicVersion, ReplicaId, ShardId,
    Slot, Speaks, StreamTime, StripeId,
};

const THIS: EngineVersion = EngineVersion::V9;

fn parse(bytes: &[u8]) -> Result<PeerParsed<'_>, PeerFrameError> {
    PeerFrame::parse(bytes, PEER_PAYLOAD_BYTES_MAX, THIS)
}

fn whole(bytes: &[u8]) -> PeerFrame<'_> {
    match parse(bytes) {
        Ok(PeerParsed::Whole { frame, bytes: read }) if read == bytes.len() => frame,
        other => panic!("{other:?}"),
    }
}

fn ordered(slot: u64) -> Arc<Ordered> {
    let entry = |shard| StripeRef {
        id: StripeId { shard: ShardId(shard), hash: Hash([shard as u8; 32]) },
        home_mask: 3,
        slices: 0,
        events: 10,
        bytes: 1000,
    };
    let manifest = Manifest {
        slot: Slot(slot),
        time: StreamTime(77),
        previous: Hash([8; 32]),
        checkpoint: slot.is_multiple_of(2),
        controls: Vec::new(),
        stripes: vec![entry(0), entry(2)],
    };
    let hash = Hash::of(&manifest.encode());
    Arc::new(Ordered { manifest, hash })
}

/// One of each message of the Docket, and more where entries differ.
fn docket_messages() -> Vec<DocketMessage> {
    let ballot = Ballot::new(7, ReplicaId(2));
    let promised = Ballot::new(9, ReplicaId(1));
    let chosen = Chosen { slot: Slot(4), hash: Hash([4; 32]) };
    let entries = vec![
        Promised::Chosen { ordered: ordered(5) },
        Promised::Accepted { ballot: promised, ordered: ordered(6) },
        Promised::Damaged { slot: Slot(7), hash: Some(Hash([7; 32])) },
        Promised::Damaged { slot: Slot(8), hash: None },
        Promised::Doubtful { slot: Slot(6), through: Slot(9), ballot: Ballot::new(3, ReplicaId(1)) },
    ];
    vec![
        DocketMessage::PreVote { ballot, chosen: Slot(3) },
        DocketMessage::PreVoteAnswer { ballot, granted: true, promised, chosen },
        DocketMessage::PreVoteAnswer { ballot, granted: false, promised, chosen },
        DocketMessage::Prepare { ballot, from: Slot(5), released: promised },
        DocketMessage::Promise { ballot, chosen, entries },
        DocketMessage::Promise { ballot, chosen, entries: Vec::new() },
        DocketMessage::Accept { ballot, fresh: true, ordered: ordered(5), chosen },
        DocketMessage::Accept { ballot, fresh: false, ordered: ordered(6), chosen },
        DocketMessage::Accepted { ballot, slot: Slot(5) },
        DocketMessage::Refused { ballot, promised },
        DocketMessage::Heartbeat { ballot, sequence: 11, chosen, formed: Slot(9) },
        DocketMessage::HeartbeatAnswer {
            ballot,
            sequence: 11,
            accepted: Slot(8),
            lease_ns: 12,
            could_lead: false,
        },
        DocketMessage::HeartbeatAnswer {
            ballot,
            sequence: 12,
            accepted: Slot(8),
            lease_ns: 0,
            could_lead: true,
        },
        DocketMessage::Fetch { from: Slot(2) },
        DocketMessage::Fetched { ballot, slots: vec![ordered(2), ordered(3)], chosen },
        DocketMessage::Fetched { ballot, slots: Vec::new(), chosen },
        DocketMessage::Handover { ballot },
        DocketMessage::Rejoin { generation: Generation::rejoined(55) },
        DocketMessage::Told { generation: Generation::rejoined(55), promised, accepted: Slot(5), chosen },
        DocketMessage::Voteless { ballot },
    ]
}

fn messages() -> Vec<PeerMessage<'static>> {
    let mut generations = Generations::default();
    generations.learn(ReplicaId(1), Generation::rejoined(55));
    let docket =
        |message| PeerMessage::Control(ControlMessage::Docket { clock_ns: 1234, generations, message });
    let mut messages: Vec<_> = docket_messages().into_iter().map(docket).collect();
    messages.extend([
        PeerMessage::Control(ControlMessage::Checkpoint(CheckpointTold {
            slot: Slot(9),
            digest: Some(Hash([9; 32])),
            active: Some(CheckpointOffer {
                slot: Slot(3),
                time: StreamTime(44),
                manifest: Hash([11; 32]),
                digest: Hash([12; 32]),
                ballot: Ballot::new(7, ReplicaId(2)),
            }),
        })),
        PeerMessage::Control(ControlMessage::Checkpoint(CheckpointTold {
            slot: Slot(9),
            digest: None,
            active: None,
        })),
        PeerMessage::Shard(ShardMessage::PartWanted { slot: Slot(9), index: 3 }),
        part(PartItem::Gone, &[]),
        part(PartItem::Outcomes { first: Slot(3), last: Slot(7), time: StreamTime(8) }, &[7; 33]),
        part(PartItem::Keys { first: 5, next: 8 }, &[8; 56 * 3]),
        part(PartItem::Entities { number: 2 }, &[6; 40]),
        part(PartItem::Head { records: 3 }, &[5; 112]),
        PeerMessage::Control(ControlMessage::CheckpointWanted(Slot(1 << 40))),
        PeerMessage::Control(ControlMessage::ShortOfRoom),
        PeerMessage::Control(ControlMessage::Meeting(Meeting {
            number: 7,
            wanted: 9,
            ready: true,
            set_back: false,
            may_have_voted: true,
        })),
        PeerMessage::Shard(ShardMessage::Stripe { bytes: &[9; 100] }),
        PeerMessage::Shard(ShardMessage::StripeWanted(Hash([1; 32]))),
        PeerMessage::Shard(ShardMessage::StripeMissing(Hash([2; 32]))),
        PeerMessage::Shard(ShardMessage::Copies(vec![
            (Slot(3), Hash([3; 32])),
            (Slot(4), Hash([4; 32])),
            (Slot(6), Hash([6; 32])),
        ])),
        PeerMessage::Shard(ShardMessage::Copies(Vec::new())),
        PeerMessage::Shard(ShardMessage::CopiesWanted { from: Slot(3), through: Slot(1 << 40) }),
        PeerMessage::Shard(ShardMessage::CopiesGone { below: Slot(1 << 41) }),
        PeerMessage::Shard(ShardMessage::EventDigests {
            slot: Slot(5),
            digests: vec![Hash([5; 32]), Hash([6; 32])],
        }),
        PeerMessage::Shard(ShardMessage::EventDigests { slot: Slot(5), digests: Vec::new() }),
        PeerMessage::Shard(ShardMessage::EventDiffers { slot: Slot(5), index: 1, piece: vec![7; 65] }),
    ]);
    messages
}

fn part(item: PartItem, bytes: &'static [u8]) -> PeerMessage<'static> {
    PeerMessage::Shard(ShardMessage::Part(CheckpointRecord { slot: Slot(9), index: 4, item, bytes }))
}

fn identity() -> PeerIdentity {
    PeerIdentity {
        cluster: ClusterId(3),
        replica: ReplicaId(2),
        replicas: 3,
        shards: 4,
        agreed: Hash([5; 32]),
        generation: Generation::first(54),
        failure_domain: PeerIdentity::failure_domain_of("rack 7"),
        ports: PeerPorts { client: 7400, http: 7600 },
        domains: "inventory v1".into(),
        speaks: Speaks { lowest: EngineVersion(6), highest: EngineVersion(8) },
        later: [3; 28],
        logic: vec![
            LogicVersion { domain: DomainId(1), version: 1 },
            LogicVersion { domain: DomainId(1), version: 2 },
        ],
    }
}

fn hello() -> PeerHello {
    PeerHello {
        identity: identity(),
        incarnation: Incarnation(6),
        to: ReplicaId(0),
        lane: Lane::Shard(ShardId(3)),
        nonce: [7; 32],
    }
}

fn welcome() -> PeerWelcome {
    let identity = PeerIdentity { replica: ReplicaId(0), ..identity() };
    PeerWelcome { identity, incarnation: Incarnation(8), nonce: [9; 32], proof: PeerProof([10; 32]) }
}

/// Payloads of the handshake, each with a reader that gives the bytes back.
type Reread = fn(&[u8]) -> Result<Vec<u8>, PeerMessageError>;
fn handshake() -> Vec<(PeerKind, Vec<u8>, Reread)> {
    let encoded = |encode: &dyn Fn(&mut Vec<u8>)| {
        let mut out = Vec::new();
        encode(&mut out);
        out.resize(out.len().next_multiple_of(16), 0);
        out
    };
    let refused = PeerRefused { code: PeerRefusal::OtherCluster, text: "another cluster".into() };
    fn again(encode: impl Fn(&mut Vec<u8>)) -> Vec<u8> {
        let mut out = Vec::new();
        encode(&mut out);
        out.resize(out.len().next_multiple_of(16), 0);
        out
    }
    vec![
        (PeerKind::Hello, encoded(&|out| hello().encode(out)), |bytes| {
            PeerHello::parse(bytes).map(|read| again(|out| read.encode(out)))
        }),
        (PeerKind::Welcome, encoded(&|out| welcome().encode(out)), |bytes| {
            PeerWelcome::parse(bytes).map(|read| again(|out| read.encode(out)))
        }),
        (PeerKind::Proof, encoded(&|out| PeerProof([3; 32]).encode(out)), |bytes| {
            PeerProof::parse(bytes).map(|read| again(|out| read.encode(out)))
        }),
        (PeerKind::Refused, encoded(&|out| refused.encode(out)), |bytes| {
            PeerRefused::parse(bytes).map(|read| again(|out| read.encode(out)))
        }),
        (PeerKind::Redirect, encoded(&|out| PeerRedirect { core: CoreId(513) }.encode(out)), |bytes| {
            PeerRedirect::parse(bytes).map(|read| again(|out| read.encode(out)))
        }),
    ]
}

#[test]
fn messages_between_replicas_read_back_as_they_were_written() {
    for message in messages() {
        let mut bytes = Vec::new();
        message.encode(THIS, &mut bytes);
        assert_eq!(PeerMessage::parse(&whole(&bytes)).as_ref(), Ok(&message));
    }
    assert_eq!(PeerHello::parse(&handshake()[0].1), Ok(hello()));
    assert_eq!(PeerWelcome::parse(&handshake()[1].1), Ok(welcome()));
    for (kind, payload, reread) in handshake() {
        assert_eq!(reread(&payload).as_ref(), Ok(&payload), "{kind:?}");
    }
}

#[test]
fn no_flipped_bit_of_a_frame_between_replicas_is_read() {
    let mut frames: Vec<Vec<u8>> = handshake()
        .into_iter()
        .map(|(kind, payload, _)| {
            let mut bytes = Vec::new();
            write_peer_frame(&mut bytes, kind, |out| out.extend_from_slice(&payload));
            bytes
        })
        .collect();
    for message in messages() {
        let mut bytes = Vec::new();
        message.encode(THIS, &mut bytes);
        frames.push(bytes);
    }
    for bytes in frames {
        for at in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[at / 8] ^= 1 << (at % 8);
            let read = parse(&flipped);
            assert!(!matches!(read, Ok(PeerParsed::Whole { .. })), "bit {at}: {read:?}");
            // More comes behind it until what it now claims to need is there.
            let more = [flipped, bytes.repeat(3)].concat();
            let read = parse(&more);
            assert!(!matches!(read, Ok(PeerParsed::Whole { .. })), "bit {at}, more behind: {read:?}");
        }
    }
}

/// Behind the checksum: what is accepted of a greeting is the same bytes again, so that what is proved is all that was
/// said.
#[test]
fn every_accepted_bit_of_a_greeting_is_part_of_the_value() {
    for (kind, payload, reread) in handshake() {
        for at in 0..payload.len() * 8 {
            let mut flipped = payload.clone();
            flipped[at / 8] ^= 1 << (at % 8);
            if let Ok(again) = reread(&flipped) {
                assert_eq!(again, flipped, "{kind:?} bit {at}");
            }
        }
    }
}

/// Behind the checksum: whatever a peer sends, what is read of it can be said again.
#[test]
fn a_flipped_archive_is_refused_or_is_another_message() {
    for message in messages() {
        let mut bytes = Vec::new();
        message.encode(THIS, &mut bytes);
        let frame = whole(&bytes);
        for at in 0..frame.payload.len() * 8 {
            let mut payload = frame.payload.to_vec();
            payload[at / 8] ^= 1 << (at % 8);
            if let Ok(read) = PeerMessage::parse(&PeerFrame { payload: &payload, ..frame }) {
                let mut again = Vec::new();
                read.encode(THIS, &mut again);
                assert_eq!(PeerMessage::parse(&whole(&again)), Ok(read), "{message:?} bit {at}");
            }
        }
    }
}

/// V2: what was released is never said otherwise. A change of these bytes needs a new version.
#[test]
fn v2_the_messages_of_version_9_are_frozen() {
    let mut said = Vec::new();
    for message in messages().into_iter().chain(messages_of_lists()).chain(messages_of_repairs()) {
        let at = said.len();
        message.encode(EngineVersion::V9, &mut said);
        assert_eq!(PeerMessage::parse(&whole(&said[at..])), Ok(message));
    }
    assert_eq!(Hash::of(&said).to_string(), "3eb33bb11068e46f", "as dc2637bb writes them");
    let mut greeting = Vec::new();
    for (kind, payload, _) in handshake() {
        write_peer_frame(&mut greeting, kind, |out| out.extend_from_slice(&payload));
    }
    assert_eq!(Hash::of(&greeting).to_string(), "ecfe3704b34ab01c");
}

fn messages_of_lists() -> [PeerMessage<'static>; 4] {
    let fitness = Fitness {
        list: 3,
        unfit: Some(Unfit::Clock),
        reaches: [ReplicaId(3), ReplicaId(200)].into_iter().collect(),
        guards: true,
        published: Slot(9),
        memory: 1 << 34,
        clock_ns: 77,
    };
    let mut generations = Generations::default();
    for replica in [1, 5, 200] {
        generations.learn(ReplicaId(replica), Generation::first(u64::from(replica) << 32));
    }
    [
        ControlMessage::List(crate::members::chosen()),
        ControlMessage::FitnessWanted,
        ControlMessage::Fitness(fitness),
        ControlMessage::Docket { clock_ns: 7, generations, message: DocketMessage::Fetch { from: Slot(4) } },
    ]
    .map(PeerMessage::Control)
}

fn messages_of_repairs() -> [PeerMessage<'static>; 7] {
    let bytes = &[5; 9][..];
    [
        ShardMessage::RecordWanted(Datum::Key(7)),
        ShardMessage::RecordWanted(Datum::Outcomes(Slot(8))),
        ShardMessage::Record(RecordCopy { of: Datum::Outcomes(Slot(8)), is_guess: true, bytes }),
        ShardMessage::News(ShardNews::Working),
        ShardMessage::News(ShardNews::StripeEvents(300)),
        ShardMessage::News(ShardNews::Sent { done: 11, total: 12 }),
        ShardMessage::Part(CheckpointRecord { slot: Slot(8), index: 2, item: PartItem::Runs, bytes }),
    ]
    .map(PeerMessage::Shard)
}

/// V1, V2: each version reads its own messages alone.
#[test]
fn v2_a_connection_has_one_version() {
    for message in messages() {
        let mut bytes = Vec::new();
        message.encode(EngineVersion::TRIAL, &mut bytes);
        assert_eq!(parse(&bytes), Err(PeerFrameError::BadVersion { found: EngineVersion::TRIAL.0 }));
        let read = PeerFrame::parse(&bytes, PEER_PAYLOAD_BYTES_MAX, EngineVersion::TRIAL);
        let Ok(PeerParsed::Whole { frame, .. }) = read else { panic!("{read:?}") };
        assert_eq!(PeerMessage::parse(&frame), Ok(message));
        assert!(PeerMessage::parse(&PeerFrame { version: THIS, ..frame }).is_err());
    }
}

/// What is received where it is to stay is the same frame.
#[test]
fn a_tail_may_be_received_by_itself() {
    let bytes = [7; 100];
    for message in [
        PeerMessage::Shard(ShardMessage::Stripe { bytes: &bytes }),
        part(PartItem::Head { records: 3 }, &[5; 112]),
    ] {
        let mut frame = Vec::new();
        message.encode(THIS, &mut frame);
        let head = PeerFrameHead::parse(&frame[..frame.len() - 1], THIS).expect("all but the tail is there");
        let (tail, padded) = head.tail_bytes();
        assert_eq!((tail, head.bytes() + padded), (message.tail().len(), frame.len()));
        let rest = &frame[head.bytes()..];
        let read = PeerMessage::parse(&head.finish(rest).unwrap()).unwrap();
        assert_eq!((read.kind(), read.tail()), (message.kind(), &[][..]));
        let mut torn = rest.to_vec();
        torn[tail / 2] ^= 1;
        assert!(matches!(head.finish(&torn), Err(PeerFrameError::BadChecksum { .. })));
        assert!(PeerFrameHead::parse(&frame[..head.bytes() - 1], THIS).is_none());
    }
    let mut frame = Vec::new();
    PeerMessage::Control(ControlMessage::ShortOfRoom).encode(THIS, &mut frame);
    assert!(PeerFrameHead::parse(&frame, THIS).is_none());
}

#[test]
fn the_beginning_of_a_message_between_replicas_is_not_taken_for_a_whole_one() {
    for (kind, payload, reread) in handshake() {
        for length in (0..payload.len()).filter(|length| length.is_multiple_of(16)) {
            assert!(reread(&payload[..length]).is_err(), "{length} bytes of {kind:?}");
        }
    }
    for message in messages() {
        let mut bytes = Vec::new();
        message.encode(THIS, &mut bytes);
        for length in 0..bytes.len() {
            let needs = if length < PEER_FRAME_HEADER_BYTES { PEER_FRAME_HEADER_BYTES } else { bytes.len() };
            assert_eq!(parse(&bytes[..length]), Ok(PeerParsed::Needs(needs)));
        }
    }
}

#[test]
fn whoever_proved_nothing_makes_nobody_wait_for_a_long_frame() {
    let mut bytes = Vec::new();
    PeerMessage::Shard(ShardMessage::Stripe { bytes: &[1; 4096] }).encode(THIS, &mut bytes);
    let read = PeerFrame::parse(&bytes[..PEER_FRAME_HEADER_BYTES], 512, THIS);
    assert!(matches!(read, Err(PeerFrameError::BadLength { most: 512, .. })), "{read:?}");
    assert_eq!(parse(b"ASZ1"), Err(PeerFrameError::BadMagic));
    // A length is refused before it is waited for.
    bytes[8..12].copy_from_slice(&u32::MAX.to_le_bytes());
    assert!(matches!(parse(&bytes), Err(PeerFrameError::BadLength { .. })));
}

#[test]
fn the_largest_messages_between_replicas_fit_a_frame() {
    let largest = vec![3; STRIPE_BYTES_MAX];
    let copies = vec![(Slot(1), Hash([1; 32])); PEER_COPIES_MAX];
    let stripes = (0..64).map(|shard| StripeRef {
        id: StripeId { shard: ShardId(shard), hash: Hash([1; 32]) },
        home_mask: 1,
        slices: 0,
        events: 1,
        bytes: 1,
    });
    let manifest = Manifest { stripes: stripes.collect(), ..ordered(1).manifest.clone() };
    let hash = Hash::of(&manifest.encode());
    let chosen = Chosen { slot: Slot(1), hash };
    let ordered = Arc::new(Ordered { manifest, hash });
    let slots = (0..PEER_SLOTS_MAX).map(|_| Arc::clone(&ordered)).collect();
    let ballot = Ballot::NONE;
    let damaged = |slot| Promised::Damaged { slot: Slot(slot as u64), hash: Some(hash) };
    let entries = (0..PEER_SLOTS_MAX).map(damaged).collect();
    for message in [
        PeerMessage::Shard(ShardMessage::Stripe { bytes: &largest }),
        PeerMessage::Shard(ShardMessage::Copies(copies)),
        PeerMessage::Shard(ShardMessage::EventDigests {
            slot: Slot(1),
            digests: vec![Hash([1; 32]); STRIPE_EVENTS_MAX],
        }),
        PeerMessage::Shard(ShardMessage::EventDiffers {
            slot: Slot(1),
            index: 0,
            piece: vec![1; EVENT_PIECE_BYTES_MAX],
        }),
        PeerMessage::Control(ControlMessage::Docket {
            clock_ns: 0,
            generations: Generations::default(),
            message: DocketMessage::Fetched { ballot, slots, chosen },
        }),
        PeerMessage::Control(ControlMessage::Docket {
            clock_ns: 0,
            generations: Generations::default(),
            message: DocketMessage::Promise { ballot, chosen, entries },
        }),
    ] {
        let mut bytes = Vec::new();
        message.encode(THIS, &mut bytes);
        assert_eq!(PeerMessage::parse(&whole(&bytes)), Ok(message));
    }
}

#[test]
fn a_proof_is_bound_to_secret_role_and_everything_that_was_said() {
    let (secret, other) = ([1; 32], [2; 32]);
    let proof = PeerProof::of_acceptor(&secret, &hello(), &welcome());
    assert!(proof.matches(&PeerProof::of_acceptor(&secret, &hello(), &welcome())));
    let others = [
        PeerProof::of_acceptor(&other, &hello(), &welcome()),
        PeerProof::of_dialer(&secret, &hello(), &welcome()),
        PeerProof::of_acceptor(&secret, &PeerHello { nonce: [0; 32], ..hello() }, &welcome()),
        PeerProof::of_acceptor(&secret, &PeerHello { lane: Lane::Control, ..hello() }, &welcome()),
        PeerProof::of_acceptor(&secret, &hello(), &PeerWelcome { nonce: [0; 32], ..welcome() }),
        PeerProof::of_acceptor(&secret, &hello(), &PeerWelcome { identity: identity(), ..welcome() }),
    ];
    for other in others {
        assert!(!proof.matches(&other));
    }
    // It does not stand under itself.
    let unproved = PeerWelcome { proof: PeerProof([0; 32]), ..welcome() };
    assert!(proof.matches(&PeerProof::of_acceptor(&secret, &hello(), &unproved)));
}
