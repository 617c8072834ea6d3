//! Clients' frames: each is taken in, answered at once, or refused with a reason.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use assize_domain::DomainRegistry;
use assize_wire::ClusterId;
use assize_wire::canary::{self, Canary};
use assize_wire::frame::{Frame, FrameKind, FrameWriter, Parsed};
use assize_wire::message::{Hello, Query, Read, Refused, RefusedCode, Submit};
use assize_wire::outcome::Status;
use assize_wire::transaction::Transaction;

use super::Clients;
use super::connections::HeldRequest;
use crate::access::{Caller, Denied};
use crate::admission::{Epoch, Turned, check_form, write_turned};
use crate::limits::RETRY_AFTER_US;
use crate::messages::ConnectionId;
use crate::outbox::Outbox;
use crate::output::Output;
use crate::standing::Standing;

/// What a client's bytes begin with.
pub(crate) enum Request<'a> {
    /// Events, of which some may have been taken before.
    Submit(HeldRequest),
    /// A read, whose frame has so many bytes.
    Read(u64, Read<'a>, usize),
    /// A query, likewise.
    Query(u64, Query<'a>, usize),
    /// A frame of so many bytes that is dealt with.
    Done(usize),
    /// The beginning of a frame, and how many bytes it takes to know more.
    Needs(usize),
    /// Nothing that comes on this connection is looked at any more.
    Closed,
}

impl Clients {
    /// The first frame of what came and was not consumed. `full`: events that were taken wait for a place.
    pub(crate) fn next_request<'a>(
        &mut self,
        id: ConnectionId,
        bytes: &'a [u8],
        full: bool,
        at: &Standing,
        out: &mut Outbox,
    ) -> Request<'a> {
        let Some(connection) = self.connections.get(id).filter(|connection| !connection.closing) else {
            return Request::Closed;
        };
        if let Some(held) = connection.held.take() {
            return Request::Submit(held);
        }
        match Frame::parse(bytes) {
            Ok(Parsed::Whole { frame, bytes }) => self.take_frame(id, &frame, bytes, full, at, out),
            Ok(Parsed::Needs(needed)) => Request::Needs(needed),
            Err(error) => {
                self.refuse_and_close(id, 0, RefusedCode::BadFrame, error.to_string(), out);
                Request::Closed
            }
        }
    }

    fn take_frame<'a>(
        &mut self,
        id: ConnectionId,
        frame: &Frame<'a>,
        frame_bytes: usize,
        full: bool,
        at: &Standing,
        out: &mut Outbox,
    ) -> Request<'a> {
        let greeted = self.connections.get(id).is_some_and(|connection| connection.greeted);
        match frame.kind {
            FrameKind::Hello => self.greet(id, frame, at, out),
            _ if !greeted => {
                let text = "the first frame on a connection must be Hello".into();
                self.refuse_and_close(id, frame.request, RefusedCode::HelloExpected, text, out);
            }
            FrameKind::Submit => match Submit::parse(frame.payload) {
                Ok(submit)
                    if self.denies(
                        id,
                        frame,
                        |caller, domains| caller.check_events(submit.events, domains),
                        out,
                    ) => {}
                Ok(submit) => {
                    let begun = self.begin_request(id, frame.request, &submit, frame_bytes, full, at);
                    return begun.map_or(Request::Done(frame_bytes), Request::Submit);
                }
                Err(error) => {
                    self.refuse_and_close(id, frame.request, RefusedCode::BadMessage, error.to_string(), out);
                }
            },
            FrameKind::Read if let Some(query) = Query::parse(frame.payload) => {
                let domain = query.event.domain();
                if !self.denies(id, frame, |caller, domains| caller.check_read(domain, domains), out) {
                    return Request::Query(frame.request, query, frame_bytes);
                }
            }
            FrameKind::Read => match Read::parse(frame.payload) {
                Ok(read)
                    if self.denies(
                        id,
                        frame,
                        |caller, domains| caller.check_entities(&read, domains),
                        out,
                    ) => {}
                Ok(read) => return Request::Read(frame.request, read, frame_bytes),
                Err(error) => {
                    self.refuse_and_close(id, frame.request, RefusedCode::BadMessage, error.to_string(), out);
                }
            },
            FrameKind::Ping => self.connections.write(id, |out| {
                FrameWriter::begin(out, FrameKind::Pong, frame.request).finish(out);
            }),
            FrameKind::MembersWanted => self.connections.write(id, |out| {
                let writer = FrameWriter::begin(out, FrameKind::Members, frame.request);
                at.member_addresses().encode(out);
                writer.finish(out);
            }),
            kind @ (FrameKind::Welcome
            | FrameKind::Members
            | FrameKind::Answers
            | FrameKind::States
            | FrameKind::Refused
            | FrameKind::Pong) => {
                let text = alloc::format!("{kind:?} is what a replica sends, not a client");
                self.refuse_and_close(id, frame.request, RefusedCode::BadMessage, text, out);
            }
        }
        Request::Done(frame_bytes)
    }

    /// Refuses a request for which the caller lacks a right (S4). Closing makes each further try cost a handshake.
    fn denies(
        &mut self,
        id: ConnectionId,
        frame: &Frame<'_>,
        check: impl Fn(&Caller, &DomainRegistry) -> Result<(), Denied>,
        out: &mut Outbox,
    ) -> bool {
        let Some(Err(denied)) =
            self.connections.get(id).map(|connection| check(&connection.caller, &self.domains))
        else {
            return false;
        };
        let refused =
            Refused { code: RefusedCode::Denied, retry_after_us: 0, text: denied.in_words(&self.domains) };
        self.connections.refuse(id, frame.request, &refused, true);
        out.tell(Output::Denied(denied));
        true
    }

    /// Looks at a request before the first of its events is taken.
    fn begin_request(
        &mut self,
        id: ConnectionId,
        request: u64,
        submit: &Submit<'_>,
        frame_bytes: usize,
        full: bool,
        at: &Standing,
    ) -> Option<HeldRequest> {
        let unanswered = self.connections.get(id)?.unanswered;
        // A transaction cannot come in parts, so it counts as one event where nothing is unanswered.
        let is_one =
            || Transaction::parse(submit.events, submit.count).is_ok_and(|(_, rest)| rest.is_empty());
        let is_over: bool = unanswered == 0 && submit.count > self.credit_events;
        if let Err(refused) =
            self.check_credit(unanswered, if is_over && is_one() { 1 } else { submit.count }, at)
        {
            self.connections.refuse(id, request, &refused, false);
            return None;
        }
        // One that comes in whole is checked on the way.
        if self.allowed(id, submit.count, full) < submit.count
            && let Err(text) = check_form(submit)
        {
            self.refuse_events(id, request, text);
            return None;
        }
        let at = frame_bytes - submit.events.len();
        Some(HeldRequest {
            request,
            frame_bytes,
            at,
            next: 0,
            events: submit.count,
            epoch: Epoch::default(),
            serial: 0,
            order: submit.order,
            shard: None,
        })
    }

    /// Whether a request may come in at all, now or at its turn.
    fn check_credit(&self, unanswered: u32, events: u32, at: &Standing) -> Result<(), Refused> {
        if !at.is_admitting() {
            return Err(at.not_admitting());
        }
        if unanswered + events <= self.credit_events {
            return Ok(());
        }
        let text = alloc::format!(
            "{unanswered} events are unanswered on this connection and the credit is {}: wait for answers",
            self.credit_events
        );
        Err(Refused { code: RefusedCode::Busy, retry_after_us: RETRY_AFTER_US, text })
    }

    /// How many of so many events this connection may bring now.
    pub(crate) fn allowed(&self, id: ConnectionId, events: u32, full: bool) -> u32 {
        // What has no place at its shard is on no client's account: nothing more comes in before it.
        if full { 0 } else { self.turns.allowed(id, events, self.connections.inside()) }
    }

    /// Events of a request were taken; of these it is known already how they ended.
    pub(crate) fn note_taken(
        &mut self,
        id: ConnectionId,
        request: u64,
        events: u32,
        turned: &[Turned],
        at: &Standing,
    ) {
        self.connections.note_taken(id, events);
        if !turned.is_empty() {
            self.connections.note_answered(id, turned.len() as u32);
            self.connections.write(id, |out| write_turned(out, request, turned, at.stream_time));
        }
        self.turns.note_taken(id, events);
    }

    /// The rest of a request waits for the connection's next turn.
    pub(crate) fn hold(&mut self, id: ConnectionId, held: HeldRequest) {
        // What this core holds back its client does not owe.
        self.connections.hold(id, Some(held));
        if !canary::armed(Canary::TurnForgotten) {
            self.turns.wait(id);
        }
    }

    /// A request's events do not have their form. Nothing more is read on the connection.
    pub(crate) fn refuse_events(&mut self, id: ConnectionId, request: u64, text: String) {
        let refused = Refused { code: RefusedCode::BadMessage, retry_after_us: 0, text };
        self.connections.refuse(id, request, &refused, true);
    }

    /// This replica admits nothing any more (B17). Where a part of the request was taken, which is answered by itself,
    /// the rest is told event by event: a refusal would stand for all of it.
    pub(crate) fn refuse_rest(&mut self, id: ConnectionId, held: &HeldRequest, at: &Standing) {
        if held.next == 0 {
            self.connections.refuse(id, held.request, &at.not_admitting(), false);
            return;
        }
        self.turn_rest_away(id, held, Status::NotLeader, at);
    }

    /// Answers the events of a request that were not taken yet.
    pub(crate) fn turn_rest_away(
        &mut self,
        id: ConnectionId,
        held: &HeldRequest,
        status: Status,
        at: &Standing,
    ) {
        let turned = (held.next..held.events).map(|index| Turned::new(index, status));
        let turned: Vec<Turned> = turned.collect();
        self.connections.write(id, |out| write_turned(out, held.request, &turned, at.stream_time));
    }

    fn greet(&mut self, id: ConnectionId, frame: &Frame<'_>, at: &Standing, out: &mut Outbox) {
        let hello = match Hello::parse(frame.payload) {
            Ok(hello) => hello,
            Err(error) => {
                self.refuse_and_close(id, frame.request, RefusedCode::BadMessage, error.to_string(), out);
                return;
            }
        };
        let cluster = at.greeting.cluster;
        if hello.cluster != ClusterId(0) && hello.cluster != cluster {
            let text = alloc::format!("this is cluster {cluster}, not {}: check the address", hello.cluster);
            self.refuse_and_close(id, frame.request, RefusedCode::OtherCluster, text, out);
            return;
        }
        let welcome = at.welcome(self.credit_events);
        if let Some(connection) = self.connections.get(id) {
            connection.greeted = true;
        }
        self.connections.write(id, |out| {
            let writer = FrameWriter::begin(out, FrameKind::Welcome, frame.request);
            welcome.encode_with_list(at.members.number, out);
            writer.finish(out);
        });
    }

    /// Says why, to the client and to the operator, and closes the connection.
    fn refuse_and_close(
        &mut self,
        id: ConnectionId,
        request: u64,
        code: RefusedCode,
        text: String,
        out: &mut Outbox,
    ) {
        let refused = Refused { code, retry_after_us: 0, text };
        self.connections.refuse(id, request, &refused, true);
        out.tell(Output::Refused(refused));
    }
}
