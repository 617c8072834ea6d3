//! The first byte of events and responses, which tells the author's from the layer's own: timers and verified reads.

use assize_domain::{EntityId, Payload, RESPONSE_BYTES_MAX, Response, States, Verdict, WIDE_STATE_BYTES_MAX};

use crate::id::ID_BYTES;

/// What an event's first byte says of it. The layer's own events take any id, also of an unknown kind: a program that
/// knows more kinds must give the same outcome.
pub(crate) enum Wrapped<'a> {
    /// The verified read of this entity.
    Inspect(EntityId),
    /// One of the author's events, perhaps sent for the timer of an entity.
    Event(Option<EntityId>, &'a [u8]),
}

impl Wrapped<'_> {
    #[inline(always)]
    pub(crate) fn of(payload: &[u8]) -> Wrapped<'_> {
        if let [first @ (TIMER | INSPECT), rest @ ..] = payload
            && let Some((id, rest)) = rest.split_first_chunk()
        {
            let entity = EntityId(u128::from_le_bytes(*id));
            match (*first, rest) {
                (TIMER, _) => return Wrapped::Event(Some(entity), rest),
                (_, []) => return Wrapped::Inspect(entity),
                _ => {}
            }
        }
        Wrapped::Event(None, payload)
    }
}

/// The start of [`TIMER`], or the whole of [`INSPECT`].
pub(crate) fn own_event(first: u8, entity: EntityId) -> Payload {
    Payload { version: LAYOUT, bytes: [first].into_iter().chain(entity.0.to_le_bytes()).collect() }
}

pub(crate) fn inspect(entity: EntityId, states: &States<'_>, response: &mut Response) -> Verdict {
    match states.get(0) {
        Some(state) => {
            [&[PRESENT], &entity.0.to_le_bytes()[..], state]
                .iter()
                .for_each(|it| response.extend_from_slice(it));
        }
        None => response.extend_from_slice(&[ABSENT]),
    }
    Verdict::Applied
}

/// What a verified read returned: the entity and its state, or within that nothing.
pub(crate) fn inspected(response: &[u8]) -> Option<Option<(EntityId, &[u8])>> {
    match response {
        [ABSENT] => Some(None),
        [PRESENT, rest @ ..] => {
            rest.split_first_chunk().map(|(id, state)| Some((EntityId(u128::from_le_bytes(*id)), state)))
        }
        _ => None,
    }
}

/// The version of every event's layout. New versions of the logic only append to it, so a retry keeps its bytes.
pub(crate) const LAYOUT: u16 = 1;

// First bytes of the layer's own events. An id follows.
pub(crate) const TIMER: u8 = assize_domain::TIMER_TAG;
pub(crate) const INSPECT: u8 = 0xff;
pub(crate) const OWN_HEAD_BYTES: usize = 1 + ID_BYTES;

// First bytes of responses, which must be readable without their events.
pub(crate) const ANSWER: u8 = 0;
const ABSENT: u8 = 1;
const PRESENT: u8 = 2;
pub(crate) const RESPONSE_HEAD_BYTES: usize = 1;

const _: () = assert!(
    RESPONSE_HEAD_BYTES + ID_BYTES + WIDE_STATE_BYTES_MAX <= RESPONSE_BYTES_MAX,
    "a verified read returns an id and its state"
);
