//! Calls to the outside: what the engine asks of a domain that has them (I1 to I9). Only typed domains do.
//!
//! A call is an entity whose timer is due when it should go out. The leader then logs an attempt, sends the request
//! that the attempt has returned, and logs what it has heard. `shards/typed/src/calls/` decides what each step means.

use alloc::string::String;

use assize_wire::annex::Tag;

use crate::{Domain, EntityId, Payload, StreamTime};

/// See [`Domain::calls`].
pub trait Calls {
    /// The name under which the operator configures the receiver, if the entity is a call.
    fn destination(&self, entity: EntityId) -> Option<&'static str>;

    /// The event that counts an attempt. Once it is applied, the request may leave. Without a report the call is due
    /// again some time after the timeout.
    fn attempt(&self, entity: EntityId, timeout_ms: u32) -> Payload;

    /// The event that makes a call due later, and counts no attempt.
    fn postpone(&self, entity: EntityId, millis: u32) -> Payload;

    /// What to send for a call in this state, unless it is answered or parked.
    fn request(&self, entity: EntityId, state: &[u8]) -> Option<Request>;

    /// The event that says how an attempt has ended.
    fn report(&self, request: &Request, heard: &Heard<'_>) -> Payload;

    /// What an undo must add behind an event that has responded `first` in the log, and `now` in the undo (I16).
    /// None unless that is an attempt whose request has changed.
    fn amend(&self, payload: &[u8], first: &[u8], now: &[u8]) -> Option<Amendment>;
}

/// The event that keeps an undo from sending a call again which has left.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Amendment {
    /// The body is the same, and the call gets its first key back.
    KeepKey(Payload),
    /// The body differs, so an operator has to decide.
    Park(Payload),
}

/// One attempt of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The call.
    pub entity: EntityId,
    /// Its idempotency key, which all attempts share.
    pub key: u128,
    /// The number of the attempt, from 1.
    pub attempt: u16,
    /// What follows the destination's URL.
    pub path: &'static str,
    /// JSON.
    pub body: String,
}

/// How an attempt has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Heard<'a> {
    /// No byte of the request has left.
    Unsent,
    /// The request may have arrived, and no whole response has.
    Silence,
    /// The receiver has answered.
    Response {
        /// Its HTTP status.
        status: u16,
        /// Its body.
        body: &'a [u8],
    },
}

/// Whether a payload is a step of one of this domain's calls. Only the engine and operators may send those (I8).
#[inline]
#[must_use]
pub fn is_step<'a>(payload: &[u8], domain: impl FnOnce() -> Option<&'a dyn Domain>) -> bool {
    Tag::of(payload).byte() == Some(CALL_TAG) && domain().is_some_and(|domain| domain.calls().is_some())
}

/// The call that should go out, if a timer has given this payload for that and not as an event to submit.
#[must_use]
pub fn due_call(payload: &Payload, domain: &dyn Domain) -> Option<EntityId> {
    let id = payload.bytes.strip_prefix(&[CALL_TAG])?.first_chunk()?;
    domain.calls().map(|_| EntityId(u128::from_le_bytes(*id)))
}

/// The first byte of each step. A domain with calls has no event of its own with this number.
pub const CALL_TAG: u8 = 0xfd;

/// When a parked call is due. It keeps a timer, so that its shard counts it.
pub const PARKED: StreamTime = StreamTime(u64::MAX);
