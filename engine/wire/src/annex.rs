//! What the outcome stream may hold about a stripe beside its outcomes. All of it follows from bytes that the stripe's
//! digest covers, so replicas may differ in how much of it they keep.

use alloc::vec::Vec;

use crate::EntityId;
use crate::large::{push_state, take_state};
use crate::limits::{ENTITY_STATE_BYTES_MAX, EVENT_ENTITIES_MAX};

/// Both parts are empty, or padded with zeros to a multiple of 16.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Annex<'a> {
    /// One [`Touched`] for each event. From version 8 of the engine on, a [`Tag`] for each follows them.
    pub touched: &'a [u8],
    /// The list with which the stripe ends.
    pub submitters: &'a [u8],
}

impl<'a> Annex<'a> {
    /// The tag of each of so many events in turn. Where none are kept, the padding reads as unknown.
    pub fn tags(&self, events: u32) -> impl Iterator<Item = Tag> + use<'a> {
        let mut rest: &[u8] = self.touched;
        let tags: Option<&[u8]> = (0..events).try_for_each(|_| Touched::skip(&mut rest)).map(|()| rest);
        tags.unwrap_or_default().iter().map(|byte| Tag(*byte))
    }
}

/// The byte of an event that tells its kind, as it is stored: 0 if it is not known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tag(pub u8);

impl Tag {
    /// A typed domain puts this byte and an entity's id before the event of a timer.
    pub const TIMER: u8 = 0xfe;

    /// Of the payload at the front of these bytes.
    #[inline]
    pub fn of(payload: &[u8]) -> Tag {
        let at: usize = if payload.first() == Some(&Tag::TIMER) { 17 } else { 0 };
        Tag(payload.get(at).map_or(0, |byte| byte ^ Tag::TIMER))
    }

    /// The event's own byte.
    pub fn byte(self) -> Option<u8> {
        (self.0 != 0).then_some(self.0 ^ Tag::TIMER)
    }
}

/// How much a replica keeps about the entities of each event.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Detail {
    /// Nothing.
    #[default]
    None,
    /// Its first entity.
    Entity,
    /// That, and the new state of each entity that it changed.
    States,
}

impl Detail {
    /// The most that one event takes, padding included.
    #[must_use]
    pub fn bytes_max(self) -> u64 {
        match self {
            Detail::None => 0,
            Detail::Entity => 32,
            Detail::States => Detail::states_bytes_max(EVENT_ENTITIES_MAX, ENTITY_STATE_BYTES_MAX),
        }
    }

    /// The same of [`Detail::States`] where events have so many entities, and states so many bytes.
    #[must_use]
    pub fn states_bytes_max(entities: usize, state_bytes: usize) -> u64 {
        crate::limits::padded(32 + entities * (17 + state_bytes)) as u64
    }
}

/// An entity with its new state, or without one if it is gone.
pub type Change<'a> = (EntityId, Option<&'a [u8]>);

/// The entities of one event.
///
/// A byte 0 if it was not evaluated. Otherwise 1, or 2 plus the number of changes; then the first entity's id; then for
/// each change an id, the state's length (255 for none) and the state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Touched<'a> {
    /// The first that it names.
    pub first: Option<EntityId>,
    /// What it changed, if that is kept.
    pub changes: Option<Vec<Change<'a>>>,
}

impl<'a> Touched<'a> {
    /// Appends an event's entry.
    #[inline]
    pub fn encode(
        first: Option<EntityId>,
        changes: Option<impl Iterator<Item = Change<'a>>>,
        out: &mut Vec<u8>,
    ) {
        let Some(first) = first else { return out.push(0) };
        let count_at = out.len();
        out.push(1 + u8::from(changes.is_some()));
        out.extend_from_slice(&first.0.to_le_bytes());
        for (id, state) in changes.into_iter().flatten() {
            out[count_at] += 1;
            out.extend_from_slice(&id.0.to_le_bytes());
            match state {
                Some(state) => push_state(state, out),
                None => out.push(GONE),
            }
        }
    }

    /// The new state of an entity, if that is kept.
    pub fn state_of(&self, id: EntityId) -> Option<&'a [u8]> {
        self.changes.as_ref()?.iter().find(|(changed, _)| *changed == id)?.1
    }

    fn skip(bytes: &mut &[u8]) -> Option<()> {
        let count: u8 = *bytes.split_off_first()?;
        bytes.split_off(..if count == 0 { 0 } else { 16 })?;
        (2..count).try_for_each(|_| {
            let length: u8 = bytes.split_off(..17)?[16];
            take_state(if length == GONE { 0 } else { length }, bytes).map(drop)
        })
    }

    /// Takes the next entry off the front of `bytes`.
    pub fn take(bytes: &mut &'a [u8]) -> Option<Touched<'a>> {
        let id =
            |bytes: &mut &[u8]| Some(EntityId(u128::from_le_bytes(bytes.split_off(..16)?.try_into().ok()?)));
        let count = *bytes.split_off_first()?;
        if count == 0 {
            return Some(Touched::default());
        }
        let first = Some(id(bytes)?);
        let changes = (2..count).map(|_| match (id(bytes)?, *bytes.split_off_first()?) {
            (id, GONE) => Some((id, None)),
            (id, length) => Some((id, Some(take_state(length, bytes)?))),
        });
        Some(Touched { first, changes: Some(changes.collect::<Option<_>>()?).filter(|_| count > 1) })
    }
}

const GONE: u8 = u8::MAX;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_read_back_and_the_largest_is_within_its_bound() {
        let (first, state) = (Some(EntityId(7)), [9; ENTITY_STATE_BYTES_MAX]);
        let most = [(EntityId(1), Some(&state[..])); EVENT_ENTITIES_MAX].to_vec();
        let some = [(EntityId(1), None), (EntityId(2), Some(&state[..0]))].to_vec();
        let all = [None, Some(Vec::new()), Some(some), Some(most)].map(|changes| Touched { first, changes });
        for touched in all.into_iter().chain([Touched::default()]) {
            let mut bytes = Vec::new();
            Touched::encode(touched.first, touched.changes.clone().map(Vec::into_iter), &mut bytes);
            assert!(crate::limits::padded(bytes.len()) as u64 <= Detail::States.bytes_max());
            assert!((0..bytes.len()).all(|cut| Touched::take(&mut &bytes[..cut]).is_none()));
            assert_eq!(Touched::take(&mut &bytes[..]), Some(touched));
        }
    }
}
