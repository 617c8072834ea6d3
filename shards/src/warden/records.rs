//! Where the records of keys lie, and a reader that goes through them in order.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use assize_wire::checkpoint::SAVED_KEY_BYTES;

use crate::lsm::disk::{Damage, Disk, Place, Ticket};

/// A durable record of the keys `first .. next`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeysAt {
    /// Number of the first.
    pub first: u64,
    /// Number of the one after the last.
    pub next: u64,
    /// Where it lies.
    pub place: Place,
}

impl KeysAt {
    /// Its payload, if it has the length that it must have.
    pub(super) fn checked(self, payload: Vec<u8>) -> Result<Vec<u8>, Damage> {
        let is_whole: bool = payload.len() as u64 == (self.next - self.first) * SAVED_KEY_BYTES as u64;
        is_whole.then_some(payload).ok_or(Damage::Disk(self.place))
    }
}

/// The records, each under the first number for which it is the newest one.
#[derive(Debug, Default)]
pub(super) struct Records(BTreeMap<u64, KeysAt>);

impl Records {
    /// A record that counts from the number `from` on, in place of older ones.
    pub(super) fn insert(&mut self, from: u64, record: KeysAt) {
        let behind: Option<KeysAt> = self.of(record.next);
        self.0.extract_if(from..record.next, |_, _| true).for_each(drop);
        self.0.insert(from, record);
        self.0.extend(behind.map(|behind| (record.next, behind)));
    }

    /// The record of the key with this number.
    pub(super) fn of(&self, number: u64) -> Option<KeysAt> {
        self.0.range(..=number).next_back().map(|(_, record)| *record).filter(|record| number < record.next)
    }

    /// Nobody wants the keys below this number any more.
    pub(super) fn forget_below(&mut self, number: u64) {
        while let Some(first) = self.0.first_entry().filter(|first| first.get().next <= number) {
            first.remove();
        }
    }
}

/// Reads keys in the order of their numbers, some records ahead.
#[derive(Debug, Default)]
pub(super) struct Reader(VecDeque<(KeysAt, Result<Vec<u8>, Ticket>)>);

impl Reader {
    /// The keys from this number to the end of their record, once it has come. Records below `end` are read ahead.
    pub(super) fn keys(&mut self, from: u64, end: u64, records: &Records, disk: &mut Disk) -> Option<&[u8]> {
        while let Some((_, read)) =
            self.0.pop_front_if(|(record, _)| !(record.first..record.next).contains(&from))
        {
            read.err().into_iter().for_each(|ticket| disk.forget(ticket));
        }
        while self.0.len() < AHEAD {
            let next: u64 = self.0.back().map_or(from, |(record, _)| record.next);
            let Some(record) = records.of(next).filter(|_| next < end) else { break };
            self.0.push_back((record, Err(disk.read(record.place, true))));
        }
        let (record, read) = self.0.front_mut().unwrap_or_else(|| panic!("cold key {from} is in no record"));
        if let Err(ticket) = *read {
            let payload: Vec<u8> = disk.take(ticket)?;
            *read = Ok(disk.unless_damaged(record.checked(payload))?);
        }
        read.as_deref().ok().map(|payload| &payload[(from - record.first) as usize * SAVED_KEY_BYTES..])
    }

    pub(super) fn close(&mut self, disk: &mut Disk) {
        self.0.drain(..).filter_map(|(_, read)| read.err()).for_each(|ticket| disk.forget(ticket));
    }
}

const AHEAD: usize = 4;
