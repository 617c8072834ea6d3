//! A peer's checkpoint on its way into this core's logs. Each shard asks for a window of records at once (E2).

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use assize_wal::{Entry, Log, LogSpace};
use assize_wire::peer::{PartItem, former};
use assize_wire::published_stripe::PublishedStripe;
use assize_wire::{ReplicaId, ShardId, Slot};

use super::part::{Part, PartFault, Progress};
use super::skipping::{Held, Skipping};
use crate::federation::PartReceived;
use crate::limits::PART_ASK_AGAIN_NS;

/// What is taken over.
#[derive(Debug)]
pub(super) struct Incoming {
    pub(super) from: ReplicaId,
    /// By seat.
    parts: Vec<IncomingPart>,
    /// The peer does not have it any more, or does not answer.
    pub(super) gone: bool,
}

#[derive(Debug, Default)]
struct IncomingPart {
    /// The record that is to be taken up next.
    next: u64,
    /// So many records behind it may be asked for. It grows by one with each record, so it doubles each round trip.
    window: u64,
    asked_below: u64,
    /// Since when nothing has come, and how often it has asked again since.
    silent_since: Option<u64>,
    repeats: u32,
    /// Records that have come and are not taken up yet, and their bytes.
    came: BTreeMap<u64, PartReceived>,
    came_bytes: usize,
    complete: bool,
    /// While it searches for the end of what is here already.
    skipping: Option<Skipping>,
    /// Whether a record of keys has come.
    has_met_keys: bool,
    /// Bytes done and in all, as the peer says.
    progress: [u64; 2],
}

/// Tells a part which keys of its shard this replica has. The peer's first one has this number.
pub(super) type KeysHeld<'a> = &'a dyn Fn(&mut Part, ShardId, u64);

impl IncomingPart {
    /// Forgets its window, and goes where a search says.
    fn skip(&mut self, skipping: Skipping) {
        let IncomingPart { has_met_keys, progress, .. } = *self;
        let (next, skipping) = (skipping.wanted(), Some(skipping).filter(|skipping| !skipping.is_over()));
        *self = IncomingPart { next, skipping, has_met_keys, progress, ..IncomingPart::default() };
    }

    /// The next record is taken up.
    fn go_on(&mut self) {
        let bytes = self.came.remove(&self.next).map_or(0, |came| came.bytes.as_blocks_bytes().len());
        (self.next, self.came_bytes, self.silent_since) = (self.next + 1, self.came_bytes - bytes, None);
        self.window = (self.window + 1).min(WINDOW_RECORDS).min((WINDOW_BYTES / bytes.max(1)) as u64);
    }

    /// When it asks again for all that has not come. Never while it waits for its own disk.
    fn repeats_at(&self) -> Option<u64> {
        let waits = !self.complete && !self.came.contains_key(&self.next);
        waits.then(|| self.silent_since.map_or(0, |since| since + (PART_ASK_AGAIN_NS << self.repeats)))
    }

    fn poll_wanted(&mut self, now: u64) -> Option<u64> {
        self.silent_since.get_or_insert(now);
        if self.repeats_at().is_some_and(|at| now >= at) {
            (self.asked_below, self.repeats, self.window) = (0, self.repeats + 1, self.window / 2);
        }
        let index = (self.asked_below.max(self.next)..=self.next + self.window)
            .find(|index| !self.came.contains_key(index))?;
        self.asked_below = index + 1;
        (!self.complete).then_some(index)
    }
}

impl Incoming {
    pub(super) fn new(from: ReplicaId, shards: usize) -> Incoming {
        let parts = (0..shards).map(|_| IncomingPart::default()).collect();
        Incoming { from, parts, gone: false }
    }

    /// The rest comes from another peer. That one has cut its entities otherwise, so only outcomes and keys stay (E3).
    pub(super) fn change_peer(&mut self, from: ReplicaId, parts: &mut [Part]) {
        (self.from, self.gone) = (from, false);
        for (incoming, part) in self.parts.iter_mut().zip(parts).filter(|(incoming, _)| !incoming.complete) {
            *incoming = IncomingPart::default();
            *part = core::mem::take(part).keys_alone();
        }
    }

    /// The same peer is asked again, from the first record on that is not taken up (E17).
    pub(super) fn ask_again(&mut self) {
        self.gone = false;
        for incoming in self.parts.iter_mut().filter(|incoming| !incoming.complete) {
            let IncomingPart { next, skipping, has_met_keys, progress, .. } = *incoming;
            *incoming = IncomingPart { next, skipping, has_met_keys, progress, ..IncomingPart::default() };
        }
    }

    /// A record has come.
    pub(super) fn handle_part(&mut self, from: ReplicaId, seat: usize, received: PartReceived) {
        let (incoming, index) = (&mut self.parts[seat], received.index);
        let has_room =
            index > incoming.next && incoming.skipping.is_none() && incoming.came_bytes < WINDOW_BYTES;
        if from != self.from || incoming.complete || !(index == incoming.next || has_room) {
            return;
        }
        (incoming.silent_since, incoming.repeats) = (None, 0);
        if let Some(mut skipping) = incoming.skipping {
            skipping.handle_item(received.item);
            incoming.skip(skipping);
        } else if !incoming.came.contains_key(&index) {
            incoming.came_bytes += received.bytes.as_blocks_bytes().len();
            incoming.came.insert(index, received);
        }
    }

    pub(super) fn handle_progress(&mut self, from: ReplicaId, seat: usize, progress: [u64; 2]) {
        if from == self.from && self.parts[seat].skipping.is_none() {
            self.parts[seat].progress = progress;
        }
    }

    /// Bytes that are done, and those in all.
    pub(super) fn progress(&self) -> [u64; 2] {
        [0, 1].map(|at| self.parts.iter().fold(0, |sum, part| part.progress[at].saturating_add(sum)))
    }

    /// What is to be asked for now: the seat, and the record's number.
    pub(super) fn poll_wanted(&mut self, now: u64) -> Option<(usize, u64)> {
        self.gone |= self.parts.iter().any(|part| part.repeats > REPEATS_MAX);
        self.parts
            .iter_mut()
            .enumerate()
            .filter(|_| !self.gone)
            .find_map(|(seat, part)| Some((seat, part.poll_wanted(now)?)))
    }

    /// When [`Incoming::poll_wanted`] has something to do.
    pub(super) fn next_due(&self) -> Option<u64> {
        self.parts.iter().filter_map(IncomingPart::repeats_at).min().filter(|_| !self.gone)
    }

    /// Takes up the next record of each part, as far as there is space. True if it took any.
    pub(super) fn take_up(
        &mut self,
        slot: Slot,
        shards: impl Iterator<Item = ShardId>,
        parts: &mut [Part],
        (known, keys_held): (&mut OutcomesTaken, KeysHeld<'_>),
        [outcomes, of_parts, keys]: [&mut Log; 3],
    ) -> Result<bool, PartFault> {
        let mut any = false;
        for ((incoming, part), shard) in self.parts.iter_mut().zip(parts).zip(shards) {
            let Some(came) = incoming.came.get(&incoming.next).filter(|_| !incoming.complete) else {
                continue;
            };
            let held: Option<Held> = match came.item {
                PartItem::Gone => {
                    self.gone = true;
                    continue;
                }
                PartItem::Outcomes { first, .. } => {
                    known.around(shard, first, incoming.next == 0).map(|(_, through)| Held::Outcomes(through))
                }
                PartItem::Keys { first, .. } if !core::mem::replace(&mut incoming.has_met_keys, true) => {
                    keys_held(part, shard, first);
                    part.keys_end().map(Held::Keys)
                }
                _ => None,
            };
            if let Some(held) = held.filter(|held| held.has(came.item)) {
                incoming.skip(Skipping::after(incoming.next, held));
                continue;
            }
            let progress = match came.item {
                PartItem::Outcomes { .. } => known.take(shard, came, incoming.next == 0, outcomes)?,
                item => part.receive(slot, shard, (item, &came.bytes), of_parts, keys)?,
            };
            if progress == Progress::Moved {
                incoming.complete = matches!(came.item, PartItem::Head { .. });
                incoming.go_on();
                any = true;
            }
        }
        Ok(any)
    }
}

/// At a round trip of 50 ms these allow 640 MB, or 20,000 records, a second.
const WINDOW_BYTES: usize = 32 << 20;
const WINDOW_RECORDS: u64 = 1024;

/// Then the peer has been silent for 6.4 s.
const REPEATS_MAX: u32 = 5;

/// Which outcomes of peers are in this replica's logs, its own or since it started theirs, by shard: from the first to
/// the last slot, all that the peers had. They are the same whoever sends them, so that a checkpoint that is taken over
/// at last, after having come to nothing again and again, has not filled the log with them.
#[derive(Debug, Default)]
pub(super) struct OutcomesTaken(BTreeMap<ShardId, (Slot, Slot)>);

impl OutcomesTaken {
    /// This replica has stored its own outcomes of a shard through a slot: of those that a peer still keeps none is
    /// missing, for they are younger than what was given up here.
    pub(super) fn know(&mut self, shard: ShardId, through: Slot) {
        if through > Slot::ZERO {
            self.0.entry(shard).or_insert((Slot::ZERO, through));
        }
    }

    /// The slots that are here, if a chunk that begins at `first` lies in them or continues them.
    fn around(&self, shard: ShardId, first: Slot, is_first: bool) -> Option<(Slot, Slot)> {
        // Between two chunks of one peer there is nothing; between what another one sent and the first chunk there may
        // be.
        let known = self.0.get(&shard).copied();
        known.filter(|(from, through)| *from <= first && (!is_first || first <= through.next()))
    }

    /// Takes up a chunk of the outcome stream, perhaps the first that this peer sends.
    fn take(
        &mut self,
        shard: ShardId,
        came: &PartReceived,
        is_first: bool,
        log: &mut Log,
    ) -> Result<Progress, PartFault> {
        let PartItem::Outcomes { first, last, time } = came.item else {
            unreachable!("the caller looked");
        };
        let ((shard, first), (_, last)) = (former::split(shard, first), former::split(shard, last));
        let mut rest = came.bytes.payload();
        let mut ends = (None, Slot::ZERO);
        while !rest.is_empty() {
            let Ok((stripe, after)) = PublishedStripe::parse(rest) else {
                return Err(PartFault::Foreign(shard));
            };
            ends = (ends.0.or(Some(stripe.slot)), stripe.slot);
            rest = after;
        }
        // An empty chunk stands for outcomes that a backup lacked.
        if ends.0.is_some() && ends != (Some(first), last) || first > last {
            return Err(PartFault::Foreign(shard));
        }
        let bytes = came.bytes.as_blocks_bytes().len();
        if bytes as u64 > log.identity().segment_bytes {
            return Err(PartFault::Foreign(shard));
        }
        let known = self.around(shard, first, is_first);
        if known.is_some_and(|(_, through)| last <= through) {
            return Ok(Progress::Moved);
        }
        match log.space_for(bytes) {
            LogSpace::None => return Err(PartFault::Full(shard)),
            LogSpace::Unprepared => {
                log.demand(bytes);
                return Ok(Progress::Waits);
            }
            // A fast network must not fill the memory beside a slow disk.
            LogSpace::Prepared if log.unwritten_bytes() >= WINDOW_BYTES as u64 / 2 => {
                log.request_flush();
                return Ok(Progress::Waits);
            }
            LogSpace::Prepared => {}
        }
        let entry = Entry::Outcomes { shard, first, last, time };
        if let Err(full) = log.append_packed(entry, came.bytes.payload()) {
            panic!("no space for {:?}, which was looked for before", full.entry);
        }
        self.0.insert(shard, (known.map_or(first, |(from, _)| from), last));
        Ok(Progress::Moved)
    }
}

#[cfg(test)]
mod tests {
    use assize_wal::operation::{Completion, Done};
    use assize_wal::{BlockBuffer, LogConfig, LogIdentity, LogStart};
    use assize_wire::checkpoint::SAVED_KEY_BYTES;
    use assize_wire::{ClusterId, Hash, Incarnation, LogId, StreamTime};

    use super::*;

    const SHARD: ShardId = ShardId(0);

    fn log() -> Log {
        let identity = LogIdentity {
            cluster: ClusterId(1),
            record_key: 0,
            replica: ReplicaId(0),
            log: LogId(1),
            segment_bytes: assize_wal::limits::SEGMENT_BYTES_MIN,
        };
        let mut log = Log::new(identity, LogConfig::default(), LogStart::fresh(Incarnation(1)));
        while let Some(operation) = log.poll_operation() {
            log.handle_completion(Completion { id: operation.id(), result: Ok(Done::Complete) }).unwrap();
        }
        log
    }

    /// Stripes of these slots.
    fn chunk(slots: &[u64]) -> PartReceived {
        let (first, last) = (Slot(slots[0]), Slot(*slots.last().unwrap()));
        let time = StreamTime(last.0);
        let stripe = |slot: &u64| PublishedStripe {
            slot: Slot(*slot),
            time: StreamTime(*slot),
            digest: Hash::ZERO,
            events: 0,
            outcomes: &[],
            annex: Default::default(),
        };
        let bytes: Vec<u8> = slots.iter().flat_map(|slot| stripe(slot).header()).collect();
        let mut buffer = BlockBuffer::for_record(bytes.len());
        buffer.extend_from_slice(&bytes);
        PartReceived { slot: last, index: 0, item: PartItem::Outcomes { first, last, time }, bytes: buffer }
    }

    /// The peer has 5,000 chunks of one slot and 5,000 records of one key. The replica lacks the last few of each.
    #[test]
    fn g22_a_take_over_asks_for_little_more_than_it_lacks() {
        let peer = ReplicaId(1);
        let record = |index: u64| {
            let mut bytes = BlockBuffer::for_record(SAVED_KEY_BYTES);
            bytes.extend_zeroed(SAVED_KEY_BYTES);
            let item: PartItem = match index {
                0..5_000 => return PartReceived { index, ..chunk(&[index + 1]) },
                5_000..10_000 => PartItem::Keys { first: index - 5_000, next: index - 4_999 },
                _ => PartItem::Gone,
            };
            PartReceived { slot: Slot(5_000), index, item, bytes }
        };
        for lacking in 0..8 {
            let (mut incoming, mut parts, mut taken) =
                (Incoming::new(peer, 1), [Part::default()], OutcomesTaken::default());
            let mut logs: [Log; 3] = [log(), log(), log()];
            taken.know(SHARD, Slot(5_000 - lacking));
            let mut asked: u64 = 0;
            while let Some((seat, index)) = incoming.poll_wanted(0) {
                asked += 1;
                incoming.handle_part(peer, seat, record(index));
                let held = (
                    &mut taken,
                    &(|part: &mut Part, _, _| part.keys_held = Some(0..5_000 - lacking)) as KeysHeld<'_>,
                );
                incoming
                    .take_up(Slot(5_000), [SHARD].into_iter(), &mut parts, held, logs.each_mut())
                    .unwrap();
            }
            assert_eq!((incoming.gone, incoming.parts[0].next), (true, 10_000));
            assert_eq!(logs.map(|log| log.last_sequence().0), [lacking, 0, lacking]);
            assert!(asked <= 2 * lacking + 56, "{asked} records were asked for");
        }
    }

    /// A replica that was away for seconds has nearly all of it.
    #[test]
    fn outcomes_that_are_stored_here_are_not_stored_again() {
        let (mut log, mut taken) = (log(), OutcomesTaken::default());
        taken.know(SHARD, Slot(9));
        let mut stores = |is_first: bool, slots: &[u64]| {
            let before = log.last_sequence();
            assert_eq!(taken.take(SHARD, &chunk(slots), is_first, &mut log).ok(), Some(Progress::Moved));
            log.last_sequence() > before
        };
        assert_eq!([stores(true, &[2, 3]), stores(false, &[7, 9])], [false, false]);
        assert_eq!(
            [stores(false, &[12, 13]), stores(true, &[2, 9]), stores(false, &[13])],
            [true, false, false]
        );
    }

    /// TakeOverTriedAgain: what one peer sent is not stored again when another one sends it, cut otherwise; and what
    /// nobody sent is never taken for stored.
    #[test]
    fn outcomes_that_came_before_are_not_stored_again() {
        let (mut log, mut taken) = (log(), OutcomesTaken::default());
        let mut stores = |is_first: bool, slots: &[u64]| {
            let before = log.last_sequence();
            assert_eq!(taken.take(SHARD, &chunk(slots), is_first, &mut log).ok(), Some(Progress::Moved));
            log.last_sequence() > before
        };
        // One that stops behind slot 9.
        assert_eq!([stores(true, &[2, 3]), stores(false, &[7, 9])], [true, true]);
        // The next one has an older slot; from the third on nothing is new through slot 12.
        assert_eq!([stores(true, &[1, 2]), stores(false, &[3, 7, 9, 12])], [true, true]);
        assert_eq!([stores(true, &[1, 2, 3]), stores(false, &[7, 9, 12])], [false, false]);
        // Between 12 and 30 there may be some that this one has given up.
        assert_eq!([stores(true, &[30, 31]), stores(false, &[40])], [true, true]);
        assert_eq!([stores(true, &[20]), stores(false, &[30, 40])], [true, true]);
        assert!(!stores(true, &[20, 30]));
    }

    /// One round trip, with a peer whose records have so many keys each.
    fn round_trip(incoming: &mut Incoming, parts: &mut [Part], logs: &mut [Log; 3], together: u64) {
        let asked: Vec<(usize, u64)> = core::iter::from_fn(|| incoming.poll_wanted(0)).collect();
        for (seat, index) in asked.into_iter().rev() {
            let bytes = assize_wal::salvage::copy(&[0; SAVED_KEY_BYTES].repeat(together as usize));
            let item = PartItem::Keys { first: index * together, next: (index + 1) * together };
            incoming.handle_part(incoming.from, seat, PartReceived { slot: Slot(1), index, item, bytes });
        }
        let taken = &mut OutcomesTaken::default();
        while incoming
            .take_up(Slot(1), [SHARD].into_iter(), parts, (taken, &|_, _, _| {}), logs.each_mut())
            .unwrap()
        {
            while let Some(operation) = logs[2].poll_operation() {
                logs[2]
                    .handle_completion(Completion { id: operation.id(), result: Ok(Done::Complete) })
                    .unwrap();
            }
        }
    }

    #[test]
    fn e2_e3_a_copy_doubles_with_each_round_trip_and_another_peer_goes_on_where_it_was() {
        let (mut incoming, mut parts, mut logs) =
            (Incoming::new(ReplicaId(1), 1), [Part::default()], [log(), log(), log()]);
        (0..8).for_each(|_| round_trip(&mut incoming, &mut parts, &mut logs, 2));
        assert_eq!(parts[0].keys_end(), Some(2 * 255));
        incoming.change_peer(ReplicaId(2), &mut parts);
        while logs[2].last_sequence().0 == 255 {
            round_trip(&mut incoming, &mut parts, &mut logs, 3);
        }
        assert_eq!(parts[0].keys_end(), Some(3 * 170), "one record is written twice");
    }

    #[test]
    fn e1_a_silent_peer_is_asked_again_and_then_given_up() {
        let (mut incoming, mut asked_ms) = (Incoming::new(ReplicaId(1), 1), Vec::new());
        while let Some(now) = incoming.next_due() {
            asked_ms.extend(core::iter::from_fn(|| incoming.poll_wanted(now)).map(|_| now / 1_000_000));
        }
        assert_eq!((incoming.gone, &asked_ms[..]), (true, &[0, 200, 400, 800, 1600, 3200, 6400][..]));
    }
}
