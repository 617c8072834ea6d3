//! Transactions and their summaries, and the other small layouts that clients send or read.

use assize_wire::annex::Touched;
use assize_wire::event::encode_event;
use assize_wire::limits::{MEMBERS_MAX, padded};
use assize_wire::members::Address;
use assize_wire::message::MemberAddresses;
use assize_wire::source::Command;
use assize_wire::transaction::{Summary, Transaction, encode_head};
use assize_wire::{DomainId, EntityId, EventKey, ReplicaId, StreamTime};

use crate::{input, written};

pub(crate) fn transaction(parser: u8, data: &[u8]) -> Option<()> {
    match parser % 5 {
        0 => whole(data)?,
        1 => assert_eq!(Summary::parse(data)?.encode(), data),
        2 => assert_eq!(Command::parse(data)?.encode(), data),
        3 => addresses(data)?,
        _ => touched(data)?,
    }
    Some(())
}

/// The room in events, and a transaction. A duplicate is known by its bytes, so there must be one way to write them.
fn whole(data: &[u8]) -> Option<()> {
    let (&room, data) = data.split_first()?;
    let (read, rest) = Transaction::parse(data, room.into()).ok()?;
    assert!((1..=room.into()).contains(&read.count()) && read.members().count() == usize::from(read.count()));
    assert!(read.members().all(|member| member.is_plain()) && read.bytes().ends_with(read.body()));
    let mut again =
        written(|out| encode_head(out, read.head().key(), read.head().deadline(), read.count().into()));
    for member in read.members() {
        encode_event(
            &mut again,
            EventKey(0),
            StreamTime(0),
            member.domain(),
            member.version(),
            member.payload(),
        )
        .unwrap();
    }
    assert_eq!([&again, rest].concat(), data);
    Some(())
}

fn addresses(data: &[u8]) -> Option<()> {
    let read = MemberAddresses::parse(data).ok()?;
    let again = written(|out| read.encode(out));
    assert!(
        read.members.len() <= MEMBERS_MAX && data.starts_with(&again) && padded(again.len()) == data.len()
    );
    Some(())
}

/// An entry of an annex.
fn touched(data: &[u8]) -> Option<()> {
    let mut rest = data;
    let Touched { first, changes } = Touched::take(&mut rest)?;
    assert_eq!(
        [&written(|out| Touched::encode(first, changes.map(Vec::into_iter), out)), rest].concat(),
        data
    );
    Some(())
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut whole = written(|out| encode_head(out, EventKey(1), StreamTime(2), 2));
    for payload in [&[3; 20][..], &[]] {
        encode_event(&mut whole, EventKey(0), StreamTime(0), DomainId(1), 1, payload).unwrap();
    }
    let members = vec![(ReplicaId(1), Address { host: "node".into(), port: 7400 })];
    let changes = [(EntityId(1), None), (EntityId(2), Some(&[4; 5][..]))];
    vec![
        input(0, &[&[9], &whole]),
        input(1, &[&Summary { count: 2, failed: Some(1), check: 3 }.encode()]),
        input(2, &[&Command::Open { replaces: 1, origin: 2, name: "till" }.encode()]),
        input(2, &[&Command::Skip { through: 3 }.encode()]),
        input(3, &[&written(|out| MemberAddresses { list: 1, members }.encode(out))]),
        input(4, &[&written(|out| Touched::encode(Some(EntityId(1)), Some(changes.into_iter()), out))]),
    ]
}
