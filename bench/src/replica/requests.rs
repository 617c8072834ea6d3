//! What the clients of a replica in one thread send, and what they make of its answers.

use std::ops::Range;

use assize_inventory::{INVENTORY, InventoryEvent, VERSION};
use assize_wal::memory::Random;
use assize_wire::event::encode_event;
use assize_wire::frame::{Frame, FrameKind, FrameWriter, Parsed};
use assize_wire::message::{Answers, Order, Submit};
use assize_wire::outcome::Status;
use assize_wire::{EntityId, EventKey, StreamTime};

use super::{Shape, parts};

/// Draws requests. A shape gives the same ones in every run.
pub(super) struct Requests {
    shape: Shape,
    random: Random,
    request: u64,
    /// By item, the weight of all items up to it. Empty where all are alike.
    weights: Vec<f64>,
}

impl Requests {
    pub(super) fn new(shape: Shape) -> Requests {
        let ranks = (1..=shape.items / shape.partitions.max(1)).filter(|_| shape.zipf > 0.0);
        let weights = ranks.scan(0.0, |sum, rank| {
            *sum += (rank as f64).powf(-shape.zipf);
            Some(*sum)
        });
        Requests { shape, random: Random(7), request: 0, weights: weights.collect() }
    }

    /// Transfers under new keys: any, or those that this core owns.
    pub(super) fn transfers(&mut self, events: u32, owner: Option<usize>, deadline: StreamTime) -> Vec<u8> {
        self.request(events, owner, deadline, |requests, _| {
            let source = requests.item();
            let other = std::iter::repeat_with(|| requests.item()).find(|item| *item != source);
            let (Shape { partitions, cross_percent, .. }, mut ends) =
                (requests.shape, [source, other.expect("it draws without end")]);
            if partitions > 0 {
                let from: u64 = requests.random.below(partitions);
                let to: u64 = (from + u64::from(requests.random.below(100) < cross_percent)) % partitions;
                ends = [in_partition(from, ends[0].0 as u64), in_partition(to, ends[1].0 as u64)];
            }
            InventoryEvent::Transfer { source: ends[0], destination: ends[1], quantity: 1 }
        })
    }

    /// Gives these items more than any run takes.
    pub(super) fn stock(&mut self, items: Range<u64>, deadline: StreamTime) -> Vec<u8> {
        self.request((items.end - items.start) as u32, None, deadline, |requests, at| {
            let (number, partitions) = (items.start + u64::from(at), requests.shape.partitions.max(1));
            let item: EntityId = in_partition(number % partitions, number / partitions);
            InventoryEvent::Adjust { item, delta: 1 << 40, reason: 1 }
        })
    }

    fn item(&mut self) -> EntityId {
        let Some(all) = self.weights.last() else {
            return EntityId(self.random.below(self.shape.items / self.shape.partitions.max(1)).into());
        };
        let drawn = (self.random.next_u64() >> 11) as f64 / (1_u64 << 53) as f64 * all;
        EntityId(self.weights.partition_point(|sum| *sum < drawn) as u128)
    }

    fn request(
        &mut self,
        events: u32,
        owner: Option<usize>,
        deadline: StreamTime,
        mut event: impl FnMut(&mut Requests, u32) -> InventoryEvent<'static>,
    ) -> Vec<u8> {
        self.request += 1;
        let mut payload = Vec::new();
        frame(FrameKind::Submit, self.request, |out| {
            out.reserve(80 * events as usize + 64);
            out.extend_from_slice(&Submit::header_in(
                if self.shape.is_ordered { Order::Whole } else { Order::Any },
                events,
            ));
            for at in 0..events {
                payload.clear();
                event(self, at).encode_payload(&mut payload);
                let key = self.key(owner);
                encode_event(out, key, deadline, INVENTORY, VERSION, &payload).expect("a short payload");
            }
        })
    }

    fn key(&mut self, owner: Option<usize>) -> EventKey {
        let routing = parts::routing(self.shape);
        loop {
            let half = |random: &mut Random| u128::from(random.next_u64());
            let key = EventKey(half(&mut self.random) << 64 | half(&mut self.random));
            let owned_by = usize::from(routing.shard_of_key(key).0 % self.shape.cores);
            if self.shape.is_ordered || owner.is_none_or(|owner| owner == owned_by) {
                return key;
            }
        }
    }
}

fn in_partition(partition: u64, item: u64) -> EntityId {
    EntityId((partition << 32 | item).into())
}

pub(super) fn frame(kind: FrameKind, request: u64, payload: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut bytes = Vec::new();
    let writer = FrameWriter::begin(&mut bytes, kind, request);
    payload(&mut bytes);
    writer.finish(&mut bytes);
    bytes
}

/// How many events these whole frames answer.
///
/// # Panics
/// When one of them was not applied.
pub(super) fn applied(mut received: &[u8]) -> usize {
    let mut applied = 0;
    while let Parsed::Whole { frame, bytes } = Frame::parse(received).expect("frames") {
        received = &received[bytes..];
        if frame.kind == FrameKind::Answers {
            for answer in Answers::parse(frame.payload).expect("answers") {
                assert_eq!(answer.expect("an answer").status, Status::Applied);
                applied += 1;
            }
        }
    }
    applied
}
