//! The list of members, as a slot stores it and as a client is told it.

use std::sync::Arc;

use assize_wire::manifest::{ChosenList, Manifest};
use assize_wire::members::{Address, Member, Parameters, Wish};
use assize_wire::message::MemberAddresses;
use assize_wire::peer::Generation;
use assize_wire::{Ballot, Control, Hash, List, ReplicaId, Slot, StreamTime};

fn list() -> List {
    let member = |(id, votes, wish, host): (u8, bool, Wish, &str)| Member {
        id: ReplicaId(id),
        votes,
        wish,
        address: Address { host: host.into(), port: 7500 },
        joined: StreamTime(id.into()),
        disk: Generation::rejoined(5),
    };
    List {
        number: 3,
        next_id: 201,
        parameters: Parameters { copies: Some(1), ttl_ns: 9, warden_capacity: 8, entity_capacity: 7 },
        keys_known_from: StreamTime(6),
        members: [
            (3, true, Wish::Go, "a"),
            (9, false, Wish::Vote, "::1"),
            (200, false, Wish::Learn, "c.example"),
        ]
        .map(member)
        .into(),
    }
}

pub(crate) fn chosen() -> ChosenList {
    let (controls, stripes) = (vec![Control::List(Arc::new(list()))], Vec::new());
    let manifest = Manifest {
        slot: Slot(5),
        time: StreamTime(77),
        previous: Hash([8; 32]),
        checkpoint: false,
        stripes,
        controls,
    };
    ChosenList::parse(&manifest.encode()).unwrap()
}

#[test]
fn m1_a_list_reads_back_and_has_one_encoding() {
    assert_eq!((&*chosen(), chosen().ordered().hash.to_string()), (&list(), "170e1f0dcfa0fd56".to_owned()));
    assert_eq!(ChosenList::from_hex(&chosen().to_hex()), Some(chosen()));
    let mut bytes = Vec::new();
    list().encode(&mut bytes);
    assert!((0..bytes.len()).all(|length| List::parse(&bytes[..length]).is_none()));
    for bit in 0..bytes.len() * 8 {
        let mut flipped = bytes.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        assert!(List::parse(&flipped).is_none_or(|other| other != list() && other.is_valid()), "bit {bit}");
    }
}

#[test]
fn m2_every_ballot_of_a_list_outranks_those_of_the_list_before() {
    let released = Ballot::new(u32::MAX.into(), ReplicaId(4));
    let opening = Ballot::opening(1);
    assert_eq!((released.list(), opening.list(), opening.round()), (0, 1, 0));
    assert!([released, opening, opening.next(ReplicaId(200)), Ballot::opening(2)].is_sorted());
}

#[test]
fn a_client_reads_the_members_whole_or_not_at_all() {
    let told = MemberAddresses {
        list: 3,
        members: list().members.into_iter().map(|it| (it.id, it.address)).collect(),
    };
    let mut bytes = Vec::new();
    told.encode(&mut bytes);
    assert!((0..bytes.len()).all(|length| MemberAddresses::parse(&bytes[..length]).is_err()));
    bytes.resize(bytes.len().next_multiple_of(16), 0);
    assert_eq!(MemberAddresses::parse(&bytes), Ok(told));
}
