//! Copies of records for peers that repair their own (E7).
//!
//! These reads never wait for a repair here: two replicas would wait for each other.
//!
//! Invariants:
//! 1. At most `READS_MAX` reads are under way (E13).
//! 2. Keys are read from a log of keys, and outcomes from a log of outcomes.
//! 3. Each answer fits one message.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use assize_wal::salvage::Salvage;
use assize_wal::{Block, Entry, LogIdentity, OperationId, RecordHeader, RecordLocation};
use assize_wire::checkpoint::SAVED_KEY_BYTES;
use assize_wire::limits::PEER_PART_BYTES_MAX;
use assize_wire::peer::{Datum, RecordCopy, former};
use assize_wire::published_stripe::PublishedStripe;
use assize_wire::{ReplicaId, ShardId};
use zerocopy::IntoBytes;

use crate::checkpoint::Checkpoints;
use crate::storage::{LogIds, Storage};

#[derive(Default)]
pub(crate) struct PeerCopies {
    reading: BTreeMap<OperationId, (ReplicaId, ShardId, Datum, RecordLocation)>,
    /// Answers that are to be sent.
    pub(crate) ready: Vec<(ReplicaId, ShardId, RecordCopy<Vec<u8>>)>,
}

impl PeerCopies {
    pub(crate) fn handle_wanted<T: Copy>(
        &mut self,
        (peer, shard): (ReplicaId, ShardId),
        of: Datum,
        storage: &mut Storage<T>,
        checkpoints: &Checkpoints,
    ) {
        let location = match of {
            Datum::Key(number) => checkpoints.record_of_key(shard, number),
            Datum::Outcomes(named) => {
                let (shard, slot) = former::split(shard, named);
                let found = storage.outcomes.index().resume(shard, slot).map(|(.., location)| location);
                found.filter(|_| storage.outcomes.kept_from(shard) <= Some(slot))
            }
        };
        match location.filter(|_| self.reading.len() < READS_MAX) {
            Some(location) => {
                let read = storage.parts.read_unchecked(location);
                let before = self.reading.insert(read, (peer, shard, of, location));
                assert_eq!(before, None, "E7: {read:?} is under way for another question");
            }
            None => self.ready.push((peer, shard, RecordCopy { of, is_guess: false, bytes: Vec::new() })),
        }
    }

    /// Takes in blocks, if they are for a peer. Returns their place if they are damaged.
    pub(super) fn handle_blocks(
        &mut self,
        id: OperationId,
        blocks: &[Block],
        identity: &LogIdentity,
    ) -> Option<RecordLocation> {
        let (peer, shard, of, location) = self.reading.remove(&id)?;
        let identity = LogIdentity { log: location.log, ..*identity };
        let mut is_guess = true;
        let mut read = || {
            let header = RecordHeader::decode(
                &identity,
                identity.start_of(location.segment) + location.offset,
                &blocks.first()?.0,
            )
            .ok()?;
            let salvage = Salvage { identity, header };
            let record = salvage
                .of_blocks(blocks.as_bytes())
                .inspect(|_| is_guess = false)
                .or_else(|| salvage.guess(blocks.as_bytes()))?;
            from_on(of, header.entry, salvage.unpacked(record)?.payload()).map(<[u8]>::to_vec)
        };
        let bytes = read().filter(|bytes| bytes.len() <= PEER_PART_BYTES_MAX).unwrap_or_default();
        self.ready.push((peer, shard, RecordCopy { of, is_guess, bytes }));
        is_guess.then_some(location)
    }

    /// Panics when an invariant at the head of this file is broken.
    pub(super) fn check_invariants(&self) {
        assert!(self.reading.len() <= READS_MAX, "E13: {} reads for peers", self.reading.len());
        for (_, _, datum, location) in self.reading.values() {
            let purpose = match datum {
                Datum::Key(_) => "keys",
                Datum::Outcomes(_) => "outcomes",
            };
            assert_eq!(LogIds::purpose(location.log), purpose, "E7: {datum:?} is read at {location}");
        }
        for (peer, _, copy) in &self.ready {
            let bytes = copy.bytes.len();
            assert!(bytes <= PEER_PART_BYTES_MAX, "replica {peer} gets {bytes} bytes for {:?}", copy.of);
        }
    }
}

/// A record's payload from a datum on.
fn from_on(datum: Datum, entry: Entry, mut payload: &[u8]) -> Option<&[u8]> {
    match (datum, entry) {
        (Datum::Key(number), Entry::Keys { first, .. }) => {
            payload.get((number.checked_sub(first)? as usize).checked_mul(SAVED_KEY_BYTES)?..)
        }
        (Datum::Outcomes(named), Entry::Outcomes { shard, .. }) => {
            let (_, slot) = former::split(shard, named);
            while let Ok((stripe, after)) = PublishedStripe::parse(payload)
                && stripe.slot < slot
            {
                payload = after;
            }
            Some(payload)
        }
        _ => None,
    }
}

const READS_MAX: usize = 8;
