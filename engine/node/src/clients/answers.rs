//! From a shard's published outcomes to the clients' answers.

use alloc::vec::Vec;

use assize_shards::{FirstResponse, Published};
use assize_wire::canary::{self, Canary};
use assize_wire::frame::{FrameKind, FrameWriter};
use assize_wire::message::{Answer, Answers};
use assize_wire::outcome::{Outcome, Status};
use assize_wire::transaction::Summary;
use assize_wire::{Position, ShardId};

use super::Clients;
use crate::admission::{Run, Turned, write_turned};
use crate::messages::{ConnectionId, CoreMessage, Unfilled};
use crate::outbox::Outbox;
use crate::standing::Standing;
use crate::wanted::Wanted;

impl Clients {
    /// Answers who waits for these `runs` of a published stripe's events. Returns the answers that lack a response
    /// which only the outcome stream has.
    pub(crate) fn answer(
        &mut self,
        runs: &[Run],
        published: &Published,
        at: &Standing,
        out: &mut Outbox,
    ) -> Vec<Wanted<Unfilled>> {
        // That of the slot itself: a client takes it for proof that a deadline has passed there.
        let Published { shard, time, .. } = *published;
        let mut outcomes = published.outcomes.iter();
        let mut fills = published.duplicate_responses.iter().peekable();
        let mut wanted = Vec::new();
        // A request that went to several shards comes in pieces here: they are answered in one frame.
        let of_one = |run: &Run, next: &Run| (run.connection, run.request) == (next.connection, next.request);
        for runs in runs.chunk_by(of_one) {
            let Run { connection, request, .. } = runs[0];
            let events: u32 = runs.iter().map(|run| run.events).sum();
            let mut answered = events;
            let mut write = |out: &mut Vec<u8>| {
                let writer = FrameWriter::begin(out, FrameKind::Answers, request);
                let header = out.len();
                out.extend_from_slice(&Answers::header(events, time));
                let indexes = runs.iter().flat_map(|run| run.first..run.first + run.events);
                // The indexes come first: an outcome that was taken off the stripe's is answered.
                let mut members_left: u16 = 0;
                for (index, outcome) in indexes.zip(&mut outcomes) {
                    // They are answered with their head. A second call of `next` would keep it from being inlined.
                    if members_left > 0 {
                        members_left -= 1;
                        continue;
                    }
                    let fill = fills.next_if(|fill| fill.index == outcome.index);
                    let mut answer = answer_of(&outcome, index, shard);
                    if outcome.status == Status::Duplicate
                        && let Some(summary) = Summary::of(&outcome)
                    {
                        let (answer, members) = (Answer { response: &[], ..answer }, summary.count);
                        let then = Unfilled {
                            connection,
                            request,
                            answer,
                            check: summary.check,
                            summary: Some(summary),
                        };
                        wanted.push(Wanted {
                            shard: answer.position.shard,
                            slot: outcome.original_slot,
                            index: outcome.original_index,
                            members,
                            then,
                        });
                        members_left = members;
                        answered -= 1 + u32::from(members);
                        continue;
                    }
                    match fill.map(|fill| &fill.first) {
                        None => answer.encode(out),
                        Some(FirstResponse::Inline { bytes, length }) => {
                            answer.response = &bytes[..usize::from(*length)];
                            answer.encode(out);
                        }
                        Some(FirstResponse::InStream { slot, index, check }) => {
                            let off = u32::from(canary::armed(Canary::WrongFirstResponse));
                            let answer = Answer { response: &[], ..answer };
                            let then = Unfilled { connection, request, answer, check: *check, summary: None };
                            answered -= 1;
                            wanted.push(Wanted {
                                shard: answer.position.shard,
                                slot: *slot,
                                index: index.saturating_sub(off),
                                members: 0,
                                then,
                            });
                        }
                    }
                }
                if answered == 0 {
                    out.truncate(writer.payload_start() - assize_wire::frame::FRAME_HEADER_BYTES);
                } else {
                    out[header..header + 16].copy_from_slice(&Answers::header_of(true, answered, time));
                    writer.finish(out);
                }
            };
            // Every piece takes its outcomes off the stripe's, also when nobody is there to be told.
            let own = connection.core == at.id;
            if own && self.connections.is_listening(connection.connection) {
                self.connections.write(connection.connection, write);
                self.note_answered(connection.connection, answered, at.now.monotonic_ns);
            } else {
                let mut bytes = Vec::new();
                write(&mut bytes);
                if own {
                    self.note_answered(connection.connection, answered, at.now.monotonic_ns);
                } else if answered > 0 {
                    out.send(connection.core, CoreMessage::Frames { connection, answered, bytes });
                }
            }
        }
        wanted
    }

    /// So many events were published, whoever waits for them.
    pub(crate) fn note_published(&mut self, events: u32, now: u64) {
        self.turns.note_published(events, now);
    }

    pub(super) fn note_answered(&mut self, id: ConnectionId, events: u32, now: u64) {
        self.connections.note_answered(id, events);
        self.turns.note_answered(events, now);
    }
}

impl Unfilled {
    /// If this response is not the first one of its key: where that was given, and what both come to.
    pub(crate) fn contradiction(&self, response: &[u8]) -> Option<(Position, [u64; 2])> {
        let checks = [self.check, FirstResponse::check_of(response)];
        (self.check != 0 && checks[0] != checks[1]).then_some((self.answer.position, checks))
    }

    /// No replica has the first response. `busy` claims nothing about the key, and a peer may come back with a copy.
    pub(crate) fn refuse(self, at: &Standing, out: &mut Outbox) {
        let Unfilled { connection, request, answer, summary, .. } = self;
        let answered: u32 = 1 + summary.map_or(0, |summary| u32::from(summary.count));
        let turned: Vec<Turned> =
            (answer.index..answer.index + answered).map(|index| Turned::new(index, Status::Busy)).collect();
        let mut bytes = Vec::new();
        write_turned(&mut bytes, request, &turned, at.stream_time);
        out.send(connection.core, CoreMessage::Frames { connection, answered, bytes });
    }

    /// Sends the answer with what was read from the outcome stream: its response, or its members' outcomes.
    pub(crate) fn send(self, response: &[u8], at: &Standing, out: &mut Outbox) {
        let Unfilled { connection, request, answer, summary, .. } = self;
        let answered: u32 = 1 + summary.map_or(0, |summary| u32::from(summary.count));
        let mut bytes = Vec::new();
        let writer = FrameWriter::begin(&mut bytes, FrameKind::Answers, request);
        bytes.extend_from_slice(&Answers::header(answered, at.stream_time));
        match summary.map(|summary| summary.encode()) {
            None => Answer { response, ..answer }.encode(&mut bytes),
            Some(summary) => {
                Answer { response: &summary, ..answer }.encode(&mut bytes);
                let mut rest: &[u8] = response;
                for index in answer.index + 1..answer.index + answered {
                    let (first, after) = Outcome::parse(rest).expect("the check has covered them");
                    Answer { status: Status::Duplicate, ..answer_of(&first, index, answer.position.shard) }
                        .encode(&mut bytes);
                    rest = after;
                }
            }
        }
        writer.finish(&mut bytes);
        out.send(connection.core, CoreMessage::Frames { connection, answered, bytes });
    }
}

fn answer_of<'a>(outcome: &Outcome<'a>, index: u32, shard: ShardId) -> Answer<'a> {
    Answer {
        index,
        status: outcome.status,
        first_status: outcome.first_status,
        reason: outcome.reason,
        position: Position {
            slot: outcome.original_slot,
            shard: outcome.origin.shard(shard),
            index: outcome.original_index,
        },
        retry_after_us: 0,
        is_another_caller: outcome.origin.is_another_caller(),
        response: outcome.response,
    }
}
