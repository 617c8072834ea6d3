//! Finds the chosen slots in logs that a replica is writing. It asks the replica nothing.
//!
//! A log also has accepts that were never chosen. So a slot counts only if it chains to the one before it, and if it or
//! a later one of that chain has a proof: published outcomes, an accept that calls it chosen, the checkpoint, or the
//! replica's note of its last switch.
//!
//! Invariants:
//! 1. Each place lies in a log that has a tail, and is filed under what its header says.
//! 2. It keeps no accept and no chunk of outcomes that the archive has.
//! 3. It forgets a stripe when the archive is twice `SLOTS_AROUND` beyond the slot near which that stripe lies (Y27).

use alloc::collections::{BTreeMap, btree_map};
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_consensus::LogTip;
use assize_shards::StripeBytes;
use assize_wal::enclosed::Enclosed;
use assize_wal::header::RecordHeader;
use assize_wal::superblock::LogCut;
use assize_wal::tail::Tail;
use assize_wal::{DeviceError, Entry, LogIdentity, ReadRecord, SegmentReader, Superblock};
use assize_wire::accept::Accept;
use assize_wire::manifest::Ordered;
use assize_wire::published_stripe::PublishedStripe;
use assize_wire::{Hash, Incarnation, LogId, ShardId, Slot, StreamTime};

use crate::execution::StripePayload;
use crate::{LogIds, ReplayedSlot};

type Place = (LogId, RecordHeader);

/// Where the records lie that the archive may lack.
#[derive(Debug, Default)]
pub struct ChosenReader {
    incarnation: Option<Incarnation>,
    /// The archive's end at the last read.
    archived: Slot,
    tails: BTreeMap<LogId, Tail>,
    /// The last accept of each slot.
    accepts: BTreeMap<Slot, Place>,
    /// Each with the slot near which it lies.
    stripes: BTreeMap<Hash, (Place, Slot)>,
    /// Chunks of outcomes, by shard and last slot.
    chunks: BTreeMap<(ShardId, Slot), Place>,
    published: BTreeMap<(Slot, ShardId), (StreamTime, u32, Hash)>,
    has_forked: bool,
    /// The fingerprint of a manifest that the replica knows to be chosen.
    switch: Option<u64>,
}

impl ChosenReader {
    /// The replica has noted that the manifest with this fingerprint is chosen (Y18).
    pub fn handle_switch(&mut self, fingerprint: u64) {
        self.switch = Some(fingerprint);
    }

    /// The chosen slots after `tip` that are here by now, up to about so many bytes and exactly so many slots.
    ///
    /// # Errors
    /// The device failed.
    ///
    /// # Panics
    /// If `tip` is below that of the call before: the reader has forgotten those slots.
    pub fn read(
        &mut self,
        disk: &mut dyn SegmentReader,
        superblock: &Superblock,
        tip: LogTip,
        (bytes_max, slots_max): (usize, usize),
    ) -> Result<Vec<ReplayedSlot>, DeviceError> {
        assert!(tip.slot >= self.archived, "Y1: the archive fell from {} to {}", self.archived, tip.slot);
        self.scan(disk, superblock, tip.slot)?;
        let (mut slots, mut proven, mut bytes) = (Vec::<ReplayedSlot>::new(), tip.slot, 0);
        while proven == tip.slot || bytes < bytes_max && slots.len() < slots_max {
            let (before, hash) = slots
                .last()
                .map_or((tip.slot, tip.hash), |last| (last.ordered.manifest.slot, last.ordered.hash));
            let next = self.slot(disk, superblock, before.next())?;
            self.has_forked |= slots.is_empty()
                && next
                    .as_ref()
                    .is_some_and(|(slot, proves)| *proves > before && slot.ordered.manifest.previous != hash);
            let Some((slot, proves)) = next.filter(|(slot, _)| slot.ordered.manifest.previous == hash) else {
                break;
            };
            bytes += slot.ordered.manifest.stripes.iter().map(|named| named.bytes as usize).sum::<usize>();
            proven = proven.max(proves);
            slots.push(slot);
        }
        slots.truncate(slots_max.min((proven.0 - tip.slot.0) as usize));
        let mut previous = tip.hash;
        for ReplayedSlot { ordered, .. } in &slots {
            assert_eq!(ordered.manifest.previous, previous, "Y1: the slot before {}", ordered.manifest.slot);
            previous = ordered.hash;
        }
        Ok(slots)
    }

    /// Whether a read has met a chosen slot that does not follow its `tip`. Then that is of another history (Y11).
    #[must_use]
    pub fn has_forked(&self) -> bool {
        self.has_forked
    }

    /// # Panics
    /// When an invariant at the head of this file is broken.
    pub fn check_invariants(&self) {
        let archived = self.archived;
        let entry_at = |(log, header): &Place| {
            assert!(self.tails.contains_key(log), "log {log} has no tail, and {header:?} lies there");
            header.entry
        };
        for (slot, place) in &self.accepts {
            let is_filed = matches!(entry_at(place), Entry::Accept { slot: own, .. } if own == *slot);
            assert!(is_filed, "{place:?} is no accept of slot {slot}");
            assert!(*slot > archived, "the accept of slot {slot} stays, and the archive has {archived}");
        }
        for (key @ (_, slot), place) in &self.chunks {
            let is_filed =
                matches!(entry_at(place), Entry::Outcomes { shard, last, .. } if (shard, last) == *key);
            assert!(is_filed, "{place:?} is no chunk of {key:?}");
            assert!(*slot > archived, "the chunk of {key:?} stays, and the archive has {archived}");
        }
        for (hash, (place, near)) in &self.stripes {
            let is_filed = match entry_at(place) {
                Entry::Stripe(id) => id.hash == *hash,
                _ => place.1.encloses(),
            };
            assert!(is_filed, "{place:?} cannot have stripe {hash:?}");
            let is_recent = archived.0 < near.0 + 2 * SLOTS_AROUND;
            assert!(is_recent, "a stripe near slot {near} stays, and the archive has {archived}");
        }
    }

    /// Notes the new records. Outcomes come first: the accept that they prove was written before them.
    fn scan(
        &mut self,
        disk: &mut dyn SegmentReader,
        superblock: &Superblock,
        archived: Slot,
    ) -> Result<(), DeviceError> {
        if self.incarnation != Some(superblock.incarnation) {
            let incarnation = Some(superblock.incarnation);
            *self = ChosenReader { incarnation, switch: self.switch, ..ChosenReader::default() };
        }
        self.archived = archived;
        self.accepts = self.accepts.split_off(&archived.next());
        self.published = self.published.split_off(&(archived.next(), ShardId(0)));
        self.chunks.retain(|(_, last), _| *last > archived);
        self.stripes.retain(|_, (_, near)| near.0 + 2 * SLOTS_AROUND > archived.0);
        for purpose in ["outcomes", "stripes"] {
            for &cut in superblock.cuts.iter().filter(|cut| LogIds::purpose(cut.log) == purpose) {
                let tail: &mut Tail = match self.tails.entry(cut.log) {
                    btree_map::Entry::Occupied(tail) => tail.into_mut(),
                    btree_map::Entry::Vacant(none) if purpose == "outcomes" => {
                        none.insert(outcome_tail(disk, superblock, cut, archived)?)
                    }
                    btree_map::Entry::Vacant(none) => {
                        let first =
                            disk.segments(cut.log)?.first().map_or(cut.first_segment, |(first, _)| *first);
                        none.insert(Tail::new(identity(superblock, cut.log), first))
                    }
                };
                tail.refresh();
                while let Some(header) = tail.poll(disk, cut)? {
                    let place: Place = (cut.log, header);
                    // The archive's end may leap to a checkpoint, and the slot of this stripe may lie beyond that.
                    let near = header.mark.slot.max(archived);
                    match header.entry {
                        Entry::Outcomes { shard, last, .. } if last > archived => {
                            self.chunks.insert((shard, last), place);
                        }
                        Entry::Stripe(id) => drop(self.stripes.insert(id.hash, (place, near))),
                        Entry::Accept { slot, .. } if slot > archived => {
                            // Another core may have had the control role in a later start.
                            let newest: &mut Place = self.accepts.entry(slot).or_insert(place);
                            if newest.1.incarnation <= header.incarnation {
                                *newest = place;
                            }
                            let record: Option<ReadRecord> =
                                if header.encloses() { tail.read(disk, &header)? } else { None };
                            let enclosed =
                                record.as_ref().and_then(|record| Enclosed::parse(record.buffer.payload()));
                            self.stripes.extend(
                                enclosed
                                    .iter()
                                    .flat_map(|all| &all.stripes)
                                    .map(|(id, _)| (id.hash, (place, near))),
                            );
                        }
                        _ => {}
                    }
                    if purpose == "stripes" && header.mark.slot.0 > archived.0 + SLOTS_AROUND {
                        break;
                    }
                }
            }
        }
        Ok(())
    }

    /// A slot as it was last accepted, and through which slot it proves its chain. None while something is missing.
    fn slot(
        &mut self,
        disk: &mut dyn SegmentReader,
        superblock: &Superblock,
        slot: Slot,
    ) -> Result<Option<(ReplayedSlot, Slot)>, DeviceError> {
        let Some(record) = self.record(disk, self.accepts.get(&slot).copied())? else { return Ok(None) };
        let enclosed = record.header.encloses().then(|| Enclosed::parse(record.buffer.payload())).flatten();
        let accept = Accept::parse(enclosed.as_ref().map_or(record.buffer.payload(), |all| all.accept));
        let (Ok(Accept { manifest, chosen, .. }), Entry::Accept { manifest: hash, .. }) =
            (accept, record.header.entry)
        else {
            return Ok(None);
        };
        let checkpoint = superblock.checkpoint.filter(|at| at.slot >= slot);
        let (mut stripes, mut digests) = (Vec::<(ShardId, StripeBytes)>::new(), Vec::new());
        for named in &manifest.stripes {
            let shard: ShardId = named.id.shard;
            let chunk: Option<Place> =
                self.chunks.range((shard, slot)..=(shard, Slot(u64::MAX))).next().map(|(_, place)| *place);
            let is_covered =
                |(_, header): &Place| matches!(header.entry, Entry::Outcomes { first, .. } if first <= slot);
            if !self.published.contains_key(&(slot, shard))
                && let Some(chunk) = self.record(disk, chunk.filter(is_covered))?
            {
                let mut rest: &[u8] = chunk.buffer.payload();
                while let Ok((entry, after)) = PublishedStripe::parse(rest) {
                    self.published.insert((entry.slot, shard), (entry.time, entry.events, entry.digest));
                    rest = after;
                }
            }
            match self.published.get(&(slot, shard)) {
                Some(&(time, events, digest)) if (time, events) == (manifest.time, named.events) => {
                    digests.push((shard, digest))
                }
                // Its outcomes have expired, or are damaged.
                None if checkpoint.is_some() => {}
                _ => return Ok(None),
            }
            let bytes: StripeBytes =
                match enclosed.iter().flat_map(|all| &all.stripes).find(|(id, _)| *id == named.id) {
                    Some((_, bytes)) => Arc::new(bytes.to_vec()),
                    None => {
                        match self.record(disk, self.stripes.get(&named.id.hash).map(|(place, _)| *place))? {
                            Some(record) => Arc::new(StripePayload(Arc::new(record.into_part(Some(shard))))),
                            None => return Ok(None),
                        }
                    }
                };
            stripes.push((shard, bytes));
        }
        // Outcomes below a checkpoint may be a peer's, and then say nothing of what was accepted here.
        let is_proven: bool = checkpoint.map_or(!digests.is_empty(), |at| at.manifest == hash)
            || self.switch == Some(super::fingerprint(hash));
        let proves: Slot = if is_proven { slot } else { chosen.min(slot) };
        Ok(Some((ReplayedSlot { ordered: Ordered { manifest, hash }, stripes, digests }, proves)))
    }

    fn record(
        &mut self,
        disk: &mut dyn SegmentReader,
        place: Option<Place>,
    ) -> Result<Option<ReadRecord>, DeviceError> {
        place.map_or(Ok(None), |(log, header)| {
            self.tails.get_mut(&log).expect("it has found the record").read(disk, &header)
        })
    }
}

/// A log of outcomes, from before those that follow a slot.
///
/// # Errors
/// The device failed.
pub fn outcome_tail(
    disk: &mut dyn SegmentReader,
    superblock: &Superblock,
    cut: LogCut,
    after: Slot,
) -> Result<Tail, DeviceError> {
    let identity: LogIdentity = identity(superblock, cut.log);
    let (mut segment, mut older): (_, u32) = (identity.segment_of(cut.offset).max(cut.first_segment), 0);
    // The chunks of several shards are only roughly in order, so it takes two segments that begin with older ones.
    while segment > cut.first_segment && older < 2 {
        segment.0 -= 1;
        let mut tail = Tail::new(identity, segment);
        while let Some(header) = tail.poll(disk, cut)? {
            if let Entry::Outcomes { last, .. } = header.entry {
                older += u32::from(last <= after);
                break;
            }
        }
    }
    Ok(Tail::new(identity, segment))
}

fn identity(
    &Superblock { cluster, record_key, replica, segment_bytes, .. }: &Superblock,
    log: LogId,
) -> LogIdentity {
    LogIdentity { cluster, record_key, replica, log, segment_bytes }
}

/// It knows the records of so many slots around the archive's end, which bounds its memory.
const SLOTS_AROUND: u64 = 1 << 15;
