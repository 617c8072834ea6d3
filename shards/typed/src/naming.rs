//! Names the entities of an event in a version that reaches.
//!
//! The name of a long key costs a hash. Admission needs only the homes, and the examination hashes many keys at once.
//! So both ask for an *outline*, in which a long key with a partition has a number in place of its hash (A26).

use assize_domain::reach::LongKeyNote;
use assize_domain::{EVENT_ENTITIES_MAX, Entities, EntityId, text_id};

use crate::data::{Note, Reader};
use crate::domain::Rules;
use crate::entity::Kind;
use crate::id::LONG;
use crate::{Typed, key};

impl<L: Rules> Typed<L> {
    /// Adds each id of one of the author's events to an empty list, once. With `outline` it makes one. `None` if the
    /// bytes are no such event, or it has more ids than most lists take. The list may have got some ids then.
    #[inline(never)]
    pub(crate) fn name_entities(
        &self,
        bytes: &[u8],
        outline: Option<&mut LongKeyNote<'_>>,
        entities: &mut Entities,
    ) -> Option<()> {
        let mut namer = Namer { entities, outline, keys: [None; EVENT_ENTITIES_MAX], has_too_many: false };
        L::read_event(self, Reader::event(bytes, self.version, &mut namer))
            .filter(|namer| !namer.has_too_many)
            .map(drop)
    }
}

struct Namer<'a, 'n> {
    entities: &'a mut Entities,
    outline: Option<&'a mut LongKeyNote<'n>>,
    /// By its place in the list, the key of each stand-in.
    keys: [Option<&'a [u8]>; EVENT_ENTITIES_MAX],
    has_too_many: bool,
}

impl<'a> Namer<'a, '_> {
    #[inline]
    fn add(&mut self, entity: EntityId) {
        let named = self.entities.as_slice();
        if named.len() == EVENT_ENTITIES_MAX {
            self.has_too_many = true;
        } else if !named.contains(&entity) {
            self.entities.push(entity);
        }
    }

    /// Adds the stand-in for a long key, unless the list has it. Its number is its place.
    #[inline(never)]
    fn add_stand_in(&mut self, tag: u8, partition: u32, key: &'a [u8]) {
        let named = self.entities.as_slice();
        let place = named.len();
        // Keys mostly differ in their last byte, which spares a call.
        let is_same = |known: &[u8]| known.last() == key.last() && known == key;
        if place >= EVENT_ENTITIES_MAX {
            self.has_too_many = true;
        } else if !(0..place)
            .any(|at| text_id::tag_of(named[at]) == tag && self.keys[at].is_some_and(is_same))
        {
            self.keys[place] = Some(key);
            self.entities.push(key::inline(tag, partition, &[place as u8]));
            if let Some(note) = &mut self.outline {
                note(place, key);
            }
        }
    }
}

impl<'a> Note<'a> for &mut Namer<'a, '_> {
    #[inline(always)]
    fn note(&mut self, entity: EntityId, _: &'a [u8]) {
        self.add(entity);
    }

    #[inline(always)]
    fn note_key(&mut self, kind: &Kind, key: &'a [u8]) -> EntityId {
        if self.outline.is_some() && kind.is_partitioned && kind.has_hashed_key() {
            self.add_stand_in(kind.number | LONG, key::partition_of_key(kind, key), key);
        } else {
            self.add(key::name(kind, key));
        }
        EntityId(0)
    }
}
