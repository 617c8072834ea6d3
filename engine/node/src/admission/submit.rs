//! How a request's events reach the stripes of the shards that own their keys.

use alloc::string::String;
use alloc::vec::Vec;

use assize_domain::reach::Excess;
use assize_wire::event::Event;
use assize_wire::frame::{FrameKind, FrameWriter};
use assize_wire::message::{Answer, Answers, Order, Submit};
use assize_wire::outcome::Status;
use assize_wire::submitters::{RUN_BYTES_MAX, Submitter};
use assize_wire::transaction::Transaction;
use assize_wire::{Position, ShardId, StreamTime};

use super::Usher;
use super::queue::Queued;
use super::refusals::Rest;
use super::validation::Validator;
use crate::limits::{BUSY_RETRY_AFTER_US, SCAN_OUTCOME_BYTES};
use crate::messages::{ConnectionId, ConnectionRef, CoreMessage, Reach};
use crate::standing::Standing;
use crate::storage::Room;

/// An event that is answered without the log: its index in the request, how, and why.
pub(crate) struct Turned {
    pub(crate) index: u32,
    pub(crate) status: Status,
    pub(crate) reason: u16,
    /// The limit that its transaction passes.
    pub(crate) excess: Option<Excess>,
}

impl Turned {
    /// One that needs no reason.
    pub(crate) fn new(index: u32, status: Status) -> Turned {
        Turned { index, status, reason: 0, excess: None }
    }
}

/// The next events of a request.
pub(crate) struct Piece<'a> {
    pub(crate) request: u64,
    /// The request's number among those of this core.
    pub(crate) serial: u64,
    /// The first one's index in the request.
    pub(crate) first: u32,
    /// How many. A transaction that begins among them is taken to its end.
    pub(crate) count: u32,
    /// Their bytes, and those of all that follow them.
    pub(crate) events: &'a [u8],
    /// Events of the whole request.
    pub(crate) of: u32,
    pub(crate) by: Submitter,
    /// They are those of this replica's timers or of its publisher, and no connection has brought them (S35, Z6).
    pub(crate) is_own: bool,
    pub(crate) order: Order,
    /// The shard that takes all that have keys (W8).
    pub(crate) shard: Option<ShardId>,
}

impl Usher {
    /// Takes the next events of a request. Each of them gets a place at its shard, waits there for one, is forwarded to
    /// its owner, or is turned away. Returns how many they were, their length and those turned away, or what is wrong
    /// with them: then none was taken.
    pub(crate) fn submit(
        &mut self,
        id: ConnectionId,
        piece: &Piece<'_>,
        room: &mut Room,
        at: &Standing,
    ) -> Result<(u32, usize, Vec<Turned>), String> {
        let Piece { request, first, count, of, .. } = *piece;
        assert!(count > 0 && first + count <= of, "B12: {count} events from {first} on, of {of}");
        self.batches.iter_mut().for_each(super::Batch::clear);
        let mut turned = Vec::new();
        let (one_shard, count, length) = self.sort(piece, &mut turned)?;
        let sorted = self.batches.iter().map(|batch| batch.indexes.len()).sum::<usize>() + turned.len();
        assert_eq!(sorted, count as usize, "each event of request {request} has a shard or an answer");
        let origin = ConnectionRef { core: self.core, connection: id };
        for number in 0..self.batches.len() {
            if self.batches[number].indexes.is_empty() {
                continue;
            }
            let (shard, mut batch) =
                (ShardId(number as u16 % self.routing.shards), core::mem::take(&mut self.batches[number]));
            (batch.by, batch.serial, batch.order) = (piece.by, piece.serial, piece.order);
            batch.reach.is_cross = number != usize::from(shard.0);
            let bytes = if one_shard { &piece.events[..length] } else { &batch.bytes };
            match self.seat_index(shard) {
                Some(seat) => {
                    batch.reach.is_cross &=
                        batch.reach.holds_homes || self.seats[seat].is_loaded(self.limits.stripe_events);
                    self.place(seat, origin, request, &batch, bytes, room, at, &mut turned);
                }
                None => self.forward(shard, origin, piece, &batch, bytes),
            }
            self.batches[number] = batch;
        }
        Ok((count, length, turned))
    }

    /// Events that another core forwarded: they were validated there. Returns a frame for those that found no room.
    #[must_use]
    pub(crate) fn accept_forwarded(
        &mut self,
        shard: ShardId,
        origin: ConnectionRef,
        request: u64,
        mut batch: super::Batch,
        room: &mut Room,
        at: &Standing,
    ) -> Option<(u32, Vec<u8>)> {
        let mut turned = Vec::new();
        if self.forwarders.admits(origin.core, batch.serial, self.epoch(at)) {
            let seat: usize = self.seat_index(shard).expect("events are forwarded to their shard's owner");
            batch.reach.is_cross &=
                batch.reach.holds_homes || self.seats[seat].is_loaded(self.limits.stripe_events);
            self.place(seat, origin, request, &batch, &batch.bytes, room, at, &mut turned);
        } else {
            self.tell_busy(&batch.indexes, &mut turned);
            self.forwarders.note_turned(batch.indexes.len() as u64);
        }
        if turned.is_empty() {
            return None;
        }
        let mut frame = Vec::new();
        write_turned(&mut frame, request, &turned, at.stream_time);
        Some((turned.len() as u32, frame))
    }

    /// Validates every event and sorts them by shard. Returns whether all go to one shard, in which case the
    /// request's own bytes are the batch's, their number and their length.
    fn sort(&mut self, piece: &Piece<'_>, turned: &mut Vec<Turned>) -> Result<(bool, u32, usize), String> {
        let (mut rest, mut index): (&[u8], u32) = (piece.events, piece.first);
        let (mut only, mut cross): (Option<usize>, u32) = (None, 0);
        let sets_apart: bool = piece.order == Order::Any && self.cross_share.is_small();
        let mut whole = true;
        let routing = self.routing;
        let (mut validator, batches) = Validator::of(self);
        validator.note_sender(piece);
        while index < piece.first + piece.count {
            let (event, mut after) = parse(rest, index)?;
            let consumed = piece.events.len() - rest.len();
            let slice: ShardId = routing.shard_of_key(event.key());
            let shard: ShardId = piece.shard.filter(|_| event.number().is_none()).unwrap_or(slice);
            let mut number = usize::from(shard.0);
            let known: u64 = batches[number].reach.homes;
            let reach =
                &mut Reach { homes: 0, slices: u64::from(slice != shard) << slice.0, ..Reach::default() };
            let mut transaction: Option<Transaction<'_>> = None;
            let is_valid: bool = if event.is_head() {
                let read: Transaction<'_>;
                (read, after) = parse_transaction(rest, index, piece.of)?;
                validator.transaction(transaction.insert(read), index, (known, reach), turned)
            } else {
                let invalid =
                    |reason: u16| turned.push(Turned { reason, ..Turned::new(index, Status::Invalid) });
                validator.event(&event, known, reach).map_err(invalid).is_ok()
            };
            rest = after;
            if reach.is_cross {
                cross += 1 + transaction.map_or(0, |transaction| u32::from(transaction.count()));
                if (sets_apart || reach.holds_homes && piece.order == Order::Any) && event.number().is_none()
                {
                    (number, reach.homes) = (number + usize::from(routing.shards), reach.homes | known);
                    batches[number].reach.holds_homes |= reach.holds_homes;
                }
            }
            if whole && (!is_valid || only.is_some_and(|only| only != number)) {
                // No longer one run of bytes for one shard: what was only counted so far is copied.
                whole = false;
                if let Some(only) = only {
                    batches[only].bytes.extend_from_slice(&piece.events[..consumed]);
                }
            }
            if is_valid {
                only = only.or(Some(number));
                let batch = &mut batches[number];
                batch.reach.homes |= reach.homes;
                batch.reach.slices |= reach.slices;
                batch.push(index, event.bytes(), !whole);
                batch.note_deadline(&event);
                if let Some(transaction) = &transaction {
                    batch.push_members(index, transaction, !whole);
                }
            }
            index += 1 + transaction.map_or(0, |transaction| u32::from(transaction.count()));
        }
        batches.iter_mut().for_each(|batch| batch.widest = validator.widest);
        self.cross_share.note(index - piece.first, cross);
        if index == piece.of {
            check_end(rest, piece.of)?;
        }
        Ok((whole, index - piece.first, piece.events.len() - rest.len()))
    }

    /// Gives a shard's part of a piece to the core that owns the shard.
    fn forward(
        &mut self,
        shard: ShardId,
        origin: ConnectionRef,
        piece: &Piece<'_>,
        batch: &super::Batch,
        bytes: &[u8],
    ) {
        let message = CoreMessage::Forward {
            shard,
            connection: origin,
            request: piece.request,
            serial: piece.serial,
            indexes: batch.indexes.clone(),
            reach: batch.reach,
            order: batch.order,
            widest: batch.widest,
            events: bytes.to_vec(),
            by: batch.by,
        };
        self.outgoing.push_back((self.layout.owner(shard), message));
    }

    fn tell_busy(&mut self, indexes: &[u32], turned: &mut Vec<Turned>) {
        self.told_busy += indexes.len() as u64;
        turned.extend(indexes.iter().map(|index| Turned::new(*index, Status::Busy)));
    }

    /// Gives a shard's part of a request to its stripes.
    #[allow(
        clippy::too_many_arguments,
        reason = "the part, who it is from, and where what finds no room goes"
    )]
    fn place(
        &mut self,
        seat: usize,
        origin: ConnectionRef,
        request: u64,
        batch: &super::Batch,
        bytes: &[u8],
        room: &mut Room,
        at: &Standing,
        turned: &mut Vec<Turned>,
    ) {
        let (all, now) = (batch.indexes.len(), at.now.monotonic_ns);
        let end = batch.ends.last().map(|end| *end as usize);
        assert_eq!(end, Some(bytes.len()), "the end of {all} events of request {request}, and their bytes");
        let placed = match at.is_admitting() && self.seats[seat].queue.is_empty() && !batch.reach.is_cross {
            true => self.fit(seat, origin, request, batch, 0, bytes, room, at),
            false => 0,
        };
        if placed == all {
            return;
        }
        if !at.is_admitting() || (self.seats[seat].queue.is_stuck() && !room.is_stale()) {
            return self.tell_busy(&batch.indexes[placed..], turned);
        }
        let batch = super::Batch {
            indexes: batch.indexes.clone(),
            ends: batch.ends.clone(),
            bytes: bytes.to_vec(),
            transactions: batch.transactions.clone(),
            ..*batch
        };
        let part = Queued { connection: origin, request, batch, placed };
        match part.batch.reach.is_cross {
            true => self.seats[seat].set_apart(part),
            false => self.seats[seat].queue.push(part, now),
        }
    }

    /// Puts as many of a batch's events into stripes as there is room for, from `placed` on, and says how many.
    #[allow(clippy::too_many_arguments, reason = "the part, and who it is from")]
    fn fit(
        &mut self,
        seat: usize,
        origin: ConnectionRef,
        request: u64,
        batch: &super::Batch,
        placed: usize,
        bytes: &[u8],
        room: &mut Room,
        at: &Standing,
    ) -> usize {
        if self.seats[seat].rest(origin, batch.serial) != Rest::Goes {
            return 0;
        }
        let scans_max = if batch.widest.has_scan { room.agreed_events(SCAN_OUTCOME_BYTES) } else { u32::MAX };
        let limits = &crate::UsherLimits {
            stripe_events: self.limits.stripe_events.min(self.bound.events(batch.widest)).min(scans_max),
            ..self.limits
        };
        let confined: Option<u64> = self.seats[seat].confine(batch, placed, limits, at);
        let (mut through, now): (usize, u64) = (placed, at.now.monotonic_ns);
        while through < batch.indexes.len() {
            let (from, (end, is_one)) = (through, batch.stretch(through));
            let start = from.checked_sub(1).map_or(0, |last| batch.ends[last]);
            let mut promised = self.promised();
            if self.seats[seat].lists(batch.by) {
                // The batch may begin a run in each stripe that waits.
                promised.waiting_bytes += (self.limits.window * RUN_BYTES_MAX) as u64;
            }
            let fitting: usize = match is_one {
                true if room.admits_transaction(
                    promised,
                    (end - from) as u32,
                    batch.ends[end - 1] - start,
                ) =>
                {
                    end - from
                }
                true => 0,
                false => room.fitting(promised, start, &batch.ends[from..end]),
            };
            let (indexes, ends) = (&batch.indexes[from..from + fitting], &batch.ends[from..from + fitting]);
            let (pool, reach) = (&mut self.pool, batch.reach);
            through += self.seats[seat].admit(
                pool,
                limits,
                origin,
                request,
                (indexes, is_one),
                ends,
                start,
                bytes,
                reach,
                batch.by,
                confined,
                now,
            );
            if through < end {
                break;
            }
        }
        if through > placed {
            self.seats[seat].queue.note_moved(now);
            if let Some(stripe) = confined {
                self.seats[seat].note_risk(origin, request, batch.serial, stripe);
            }
        }
        through - placed
    }

    /// Gives events that wait at their shard a place there, if there is one now. True if any got one.
    pub(crate) fn place_queued(&mut self, room: &mut Room, at: &Standing) -> bool {
        let mut any = false;
        for seat in 0..self.seats.len() {
            while let Some(mut first) = self.seats[seat].queue.take_first() {
                let Queued { connection, request, batch, placed } = &first;
                let taken = self.fit(seat, *connection, *request, batch, *placed, &batch.bytes, room, at);
                any |= taken > 0;
                first.placed += taken;
                if !first.indexes().is_empty() {
                    self.seats[seat].queue.give_back(first);
                    break;
                }
            }
        }
        any
    }

    /// Answers `busy` where nothing got a place for too long, or where the log refused earlier events (N17): who is
    /// told, how many events, in which frame.
    pub(crate) fn refuse_stuck(
        &mut self,
        stream_time: StreamTime,
        now: u64,
    ) -> Vec<(ConnectionRef, u32, Vec<u8>)> {
        let stuck = self.seats.iter_mut().flat_map(|seat| {
            let cut_off: Vec<Queued> = core::iter::from_fn(|| seat.take_cut_off()).collect();
            cut_off.into_iter().chain(seat.queue.take_stuck(now))
        });
        let refused = stuck.map(|queued| {
            let busy = |index: &u32| Turned::new(*index, Status::Busy);
            let turned: Vec<Turned> = queued.indexes().iter().map(busy).collect();
            let mut frame = Vec::new();
            write_turned(&mut frame, queued.request, &turned, stream_time);
            (queued.connection, turned.len() as u32, frame)
        });
        let refused: Vec<_> = refused.collect();
        self.told_busy += refused.iter().map(|(_, events, _)| u64::from(*events)).sum::<u64>();
        refused
    }
}

/// Whether all events of a request have their form: before the first is taken, so that a malformed request is refused
/// whole (B14).
pub(crate) fn check_form(submit: &Submit<'_>) -> Result<(), String> {
    let mut rest = submit.events;
    let mut index: u32 = 0;
    while index < submit.count {
        let (event, mut after) = parse(rest, index)?;
        if event.is_head() {
            let transaction: Transaction<'_>;
            (transaction, after) = parse_transaction(rest, index, submit.count)?;
            index += u32::from(transaction.count());
        }
        (rest, index) = (after, index + 1);
    }
    check_end(rest, submit.count)
}

#[inline(always)]
fn parse(bytes: &[u8], index: u32) -> Result<(Event<'_>, &[u8]), String> {
    Event::parse(bytes).map_err(|error| alloc::format!("event {index}: {error}"))
}

/// The one whose head has this index in a request of so many events.
fn parse_transaction(bytes: &[u8], index: u32, of: u32) -> Result<(Transaction<'_>, &[u8]), String> {
    Transaction::parse(bytes, of - index - 1).map_err(|error| alloc::format!("event {index}: {error}"))
}

/// A frame's payload is padded to 16 bytes, which is what events are padded to: nothing may follow them.
fn check_end(rest: &[u8], events: u32) -> Result<(), String> {
    match rest.len() {
        0 => Ok(()),
        more => Err(alloc::format!("{more} bytes follow the {events} events")),
    }
}

/// Appends a frame that answers them.
pub(crate) fn write_turned(out: &mut Vec<u8>, request: u64, turned: &[Turned], stream_time: StreamTime) {
    let writer = FrameWriter::begin(out, FrameKind::Answers, request);
    out.extend_from_slice(&Answers::header(turned.len() as u32, stream_time));
    for event in turned {
        let retry_after_us = if event.status == Status::Busy { BUSY_RETRY_AFTER_US } else { 0 };
        let excess = event.excess.map(Excess::encode);
        let answer = Answer {
            index: event.index,
            status: event.status,
            first_status: event.status,
            reason: event.reason,
            position: Position::default(),
            retry_after_us,
            is_another_caller: false,
            response: excess.as_ref().map_or(&[], |bytes| bytes),
        };
        answer.encode(out);
    }
    writer.finish(out);
}
