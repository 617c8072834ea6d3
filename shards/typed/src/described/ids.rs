//! The ids of an event, by its shape.

use assize_domain::{Entities, EntityId};

use super::walk::{VERSION, walk};
use crate::data::{Note, Reader};
use crate::entity::Kind;
use crate::key;
use crate::shape::Shape;

/// An id of an event, and its text if the event has one.
pub(super) type NamedId<'a> = (EntityId, &'a [u8]);

pub(super) const NO_ID: NamedId<'static> = (EntityId(0), &[]);

/// Names the entities of an event that has so many ids at most. It adds none if the bytes are no such event.
pub(crate) fn list_ids<const IDS: usize>(
    events: &Shape,
    bytes: &[u8],
    entities: &mut Entities,
) -> Option<()> {
    read_ids(events, bytes, &mut [NO_ID; IDS])?.iter().for_each(|(entity, _)| entities.push(*entity));
    Some(())
}

/// An event's ids, each once. `room` takes those of any event.
#[inline]
pub(super) fn read_ids<'a, 'r>(
    events: &Shape,
    bytes: &'a [u8],
    room: &'r mut [NamedId<'a>],
) -> Option<&'r [NamedId<'a>]> {
    let mut reader = Reader::event(bytes, VERSION, Ids { room, count: 0 });
    walk(events, &mut reader)?;
    let Ids { room, count } = reader.finish()?;
    Some(&room[..count])
}

struct Ids<'a, 'r> {
    room: &'r mut [NamedId<'a>],
    count: usize,
}

impl<'a> Note<'a> for Ids<'a, '_> {
    #[inline]
    fn note(&mut self, entity: EntityId, text: &'a [u8]) {
        match self.room[..self.count].iter_mut().find(|(known, _)| *known == entity) {
            None => {
                self.room[self.count] = (entity, text);
                self.count += 1;
            }
            Some((_, known)) if known.is_empty() => *known = text,
            // Two texts cannot both be the one that was hashed. No entity has this one.
            Some((_, known)) if !text.is_empty() && *known != text => *known = &[u8::MAX],
            Some(_) => {}
        }
    }

    fn note_key(&mut self, kind: &Kind, key: &'a [u8]) -> EntityId {
        self.note(key::name(kind, key), &[]);
        EntityId(0)
    }
}
