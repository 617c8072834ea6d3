//! The imports in a version that reaches. They count the same steps as `rows.rs`, so a limit ends the same events.

use alloc::vec::Vec;
use core::ops::Bound;

use assize_domain::EntityId;
use assize_domain::reach::{Opened, Savepoint, View};
use assize_domain::text_id::tag_of;
use assize_imports::{EXCLUDED, INCLUDED, UNBOUNDED};

use super::checked::{self, ABSENT, INDEX_PRICE, NOTHING_FOUND, misfit};
use super::record::{Record, with_stored};
use super::types::VERSION;
use super::walk::front;
use crate::data::{Note, Reader};
use crate::entity::{Kind, MISFIT, split_state};
use crate::id::{self, ID_BYTES, LONG, is_long, is_well_formed};
use crate::index::{Cursor, Entry, move_entries};
use crate::interface::{Host, Import, Memory};
use crate::key;
use crate::reason::OwnReason;
use crate::shape::Shape;

pub(super) struct ReachingHost<'a> {
    kinds: &'a [Kind],
    view: View<'a>,
    /// Of the event's long ids.
    pub(super) texts: Vec<(EntityId, &'a [u8])>,
    /// The event's first long keys, with the names that the examination has hashed for them.
    hashed: [Option<(&'a EntityId, &'a [u8])>; HASHED_MAX],
    ids_heard: usize,
    found: Option<Found<'a>>,
    cursors: Vec<Cursor<'a>>,
    marks: Vec<Savepoint>,
}

/// An entity that exists.
#[derive(Clone, Copy)]
struct Found<'a> {
    kind: &'a Kind,
    entity: EntityId,
    opened: Opened<'a>,
    head_bytes: usize,
}

impl<'a> Note<'a> for &mut ReachingHost<'a> {
    #[inline]
    fn note(&mut self, entity: EntityId, text: &'a [u8]) {
        self.ids_heard += 1;
        if !text.is_empty() {
            self.texts.push((entity, text));
        }
    }

    #[inline]
    fn note_key(&mut self, kind: &Kind, key: &'a [u8]) -> EntityId {
        if kind.has_hashed_key()
            && let Some(free) = self.hashed.iter_mut().find(|known| known.is_none())
        {
            *free = self.view.named().get(self.ids_heard).map(|entity| (entity, key));
        }
        self.ids_heard += 1;
        EntityId(0)
    }
}

impl<'a> ReachingHost<'a> {
    /// For the event with these bytes.
    #[inline]
    pub(super) fn new(
        kinds: &'a [Kind],
        events: &Shape,
        bytes: &'a [u8],
        view: View<'a>,
    ) -> ReachingHost<'a> {
        let mut host = ReachingHost {
            kinds,
            view,
            texts: Vec::new(),
            hashed: [None; _],
            ids_heard: 0,
            found: None,
            cursors: Vec::new(),
            marks: Vec::new(),
        };
        super::walk::walk(events, &mut Reader::event(bytes, VERSION, &mut host))
            .expect("its entities were read");
        // If the event has an id twice, its ids and its names do not pair up.
        if host.ids_heard != view.named().len() {
            host.hashed = [None; _];
        }
        host
    }

    /// The name and the bytes of the id at the front of these.
    #[inline]
    fn name<'m>(&self, kind: &Kind, bytes: &'m [u8]) -> (EntityId, &'m [u8]) {
        let Some(shape) = kind.key else { return (checked::plain_id(kind, bytes), &bytes[..ID_BYTES]) };
        // No key of a kind begins with another one.
        let mut hashed = self.hashed[..if kind.has_hashed_key() { HASHED_MAX } else { 0 }]
            .iter()
            .map_while(|known| *known);
        if let Some((entity, key)) =
            hashed.find(|(entity, key)| tag_of(**entity) == kind.number | LONG && bytes.starts_with(key))
        {
            return (*entity, &bytes[..key.len()]);
        }
        let key = front(shape, bytes).unwrap_or_else(|| misfit("an id", kind));
        (key::name(kind, key), key)
    }

    /// The same for an id that the rules use.
    #[inline]
    fn reach<'m>(&self, kind: &Kind, bytes: &'m [u8]) -> (EntityId, &'m [u8]) {
        let (entity, id) = self.name(kind, bytes);
        assert!(
            self.view.may_use(entity),
            "the rules used {}:{}: the event needs that id, or `#[reach]` and an id of its partition",
            kind.name,
            key::to_text(kind, &mut Reader::stored(id)).unwrap_or_else(|| id::to_text(kind, entity, ""))
        );
        (entity, id)
    }

    /// Another key with the same hash is not this one.
    #[inline]
    fn look_up(&self, kind: &'a Kind, entity: EntityId, id: &[u8]) -> Option<Found<'a>> {
        let opened = self.view.open(entity)?;
        let state = opened.state()?;
        let (head, _) = split_state(entity, &state).expect(MISFIT);
        let is_own = kind.key.is_none() || head.is_empty() || head[1..] == *id;
        is_own.then_some(Found { kind, entity, opened, head_bytes: head.len() })
    }

    fn get(&mut self, kind: &'a Kind, id: u32, out: u32, memory: &mut Memory<'_>) -> Option<i32> {
        let (entity, id) = self.reach(kind, memory.tail(id));
        self.found = self.look_up(kind, entity, id);
        let Found { opened, head_bytes, .. } = self.found?;
        Some(checked::give(&opened.state()?[head_bytes..], out, memory))
    }

    fn create(&self, kind: &'a Kind, id: &[u8], fields: &[u8]) -> Result<(), OwnReason> {
        let (entity, id) = self.reach(kind, id);
        let record = Record::of(kind, id, fields).unwrap_or_else(|| misfit("a state", kind));
        let opened = self.view.open(entity);
        if opened.is_some_and(|opened| opened.state().is_some()) {
            return Err(self.look_up(kind, entity, id).map_or(OwnReason::WrongId, |_| OwnReason::Exists));
        }
        let text = match self.texts.iter().find(|(named, _)| *named == entity) {
            Some((_, text)) => text,
            None if kind.key.is_some() || is_well_formed(kind, entity) => id,
            None => return Err(OwnReason::WrongId),
        };
        let stored = kind.stored();
        if let Some(opened) = opened {
            opened.set(0, |out| {
                if is_long(entity) {
                    out.push(text.len() as u8);
                    out.extend_from_slice(text);
                }
                out.extend_from_slice(fields);
            });
            if stored.is_history {
                opened.mark_history();
            }
            if !stored.indexes.is_empty() && stored.shape.is_open() {
                opened.again();
            }
        }
        for index in stored.indexes {
            let Some(values) = &record.values(index) else { continue };
            let owner = index.hashed_owner().map(|owner| self.name(owner, &values[0]).0);
            let (tree, entry) = &record.entry(index, values, owner);
            tree.insert(self.view, entry);
        }
        Ok(())
    }

    fn put(&self, found: Found<'_>, fields: &[u8]) {
        let Found { kind, opened, head_bytes, .. } = found;
        let new = Record::of(kind, &[], fields).unwrap_or_else(|| misfit("a state", kind));
        let mut moved = None;
        if !kind.stored().indexes.is_empty() {
            let has_moved =
                |old: &[u8]| !Record::of(kind, &[], &old[head_bytes..]).expect(MISFIT).is_indexed_like(&new);
            moved = opened.state().filter(|old| has_moved(old)).map(|old| old.to_vec());
            opened.again();
            if kind.stored().shape.is_open() {
                opened.again();
            }
        }
        opened.set(head_bytes, |out| out.extend_from_slice(fields));
        if let Some(old) = moved {
            let new = [&old[..head_bytes], fields].concat();
            with_stored(kind, found.entity, &new, |new| self.move_entries(found, &old, Some(new)));
        }
    }

    fn remove(&self, found: Found<'_>) {
        let old =
            found.opened.state().filter(|_| !found.kind.stored().indexes.is_empty()).map(|old| old.to_vec());
        self.view.remove(found.entity);
        if let Some(old) = old {
            self.move_entries(found, &old, None);
        }
    }

    fn move_entries(&self, found: Found<'_>, old: &[u8], new: Option<&Record<'_>>) {
        let indexes = found.kind.stored().indexes;
        with_stored(found.kind, found.entity, old, |old| {
            let values = |record: &Record<'_>, at: usize| match record.values(&indexes[at]) {
                unchanged if unchanged == old.values(&indexes[at]) => old.stored_values(&indexes[at]),
                changed => changed,
            };
            move_entries(self.view, VERSION, indexes, [Some(old), new], values, |index, values| {
                old.entry(index, values, None)
            });
        });
    }

    /// The request has the name of the index behind its length, the values of `equal`, and two bounds.
    fn scan(&self, kind: &Kind, mut request: &[u8]) -> Option<Cursor<'a>> {
        let length = usize::from(*request.split_off_first()?);
        let name = request.split_off(..length)?;
        let index = kind.stored().indexes.iter().find(|index| index.name.as_bytes() == name)?;
        let equal = take(index.equal, &mut request)?;
        let mut bound = || match *request.split_off_first()? {
            UNBOUNDED => Some(Bound::Unbounded),
            INCLUDED => take(index.order, &mut request).map(Bound::Included),
            EXCLUDED => take(index.order, &mut request).map(Bound::Excluded),
            _ => None,
        };
        Some(Cursor::over(self.view, VERSION, kind, index, &equal, [bound()?, bound()?]))
    }

    /// Later marks end with it. One of them might else lie between an entity and its entries.
    fn undo(&mut self, mark: usize) {
        assert!(mark < self.marks.len(), "`undo` needs a mark that is not undone");
        self.marks.truncate(mark + 1);
        self.view.roll_back(self.marks.remove(mark));
        self.found = None;
    }
}

fn take(shape: &Shape, bytes: &mut &[u8]) -> Option<Entry> {
    bytes.split_off(..front(shape, bytes)?.len()).map(Entry::of)
}

impl Host for ReachingHost<'_> {
    fn import(&mut self, import: Import, arguments: [u32; 4], memory: &mut Memory<'_>) -> i32 {
        let kinds = self.kinds;
        let kind_of = |number: u32| checked::kind(kinds, number);
        match (import, arguments) {
            (Import::Get, [kind, id, out, _]) => {
                return self.get(kind_of(kind), id, out, memory).unwrap_or(ABSENT);
            }
            (Import::Create, [kind, id, fields, length]) => {
                let kind = kind_of(kind);
                memory.price += checked::price_of_change(kind, length);
                return checked::reason(self.create(kind, memory.tail(id), memory.read(fields, length)));
            }
            (Import::Put, [fields, length, ..]) => {
                let found = self.found.expect(NOTHING_FOUND);
                memory.price += checked::price_of_change(found.kind, length);
                self.put(found, memory.read(fields, length));
            }
            (Import::Remove, _) => {
                let found = self.found.take().expect(NOTHING_FOUND);
                memory.price += checked::price_of_change(found.kind, 0);
                self.remove(found);
            }
            (Import::Existed, [kind, id, ..]) => {
                return self.view.existed(self.reach(kind_of(kind), memory.tail(id)).0).into();
            }
            (Import::Expect, [kind, id, ..]) => {
                // A hint at a kind that the version lacks is no fault, as when the rules are compiled in.
                if let Some(kind) = kinds.iter().find(|known| u32::from(known.number) == kind) {
                    self.view.expect(self.name(kind, memory.tail(id)).0);
                }
            }
            (Import::Fits, [entities, bytes, ..]) => {
                return self.view.fits(entities as usize, bytes as usize).into();
            }
            (Import::Scan, [kind, request, length, _]) => {
                let kind = kind_of(kind);
                memory.price += INDEX_PRICE;
                assert!(self.cursors.len() < SCANS_MAX, "an event may begin {SCANS_MAX} scans");
                let cursor = self.scan(kind, memory.read(request, length));
                self.cursors.push(cursor.unwrap_or_else(|| misfit("a scan", kind)));
                return self.cursors.len() as i32 - 1;
            }
            (Import::Next, [scan, reverse, out, _]) => {
                memory.price += INDEX_PRICE;
                let cursor = self.cursors.get_mut(scan as usize).expect("`next` needs the number of a scan");
                let entry = cursor.next(reverse != 0);
                return entry.inspect(|entry| memory.write(out, cursor.id_in(entry))).is_some().into();
            }
            (Import::Mark, _) => {
                self.marks.push(self.view.savepoint());
                return self.marks.len() as i32 - 1;
            }
            (Import::Undo, [mark, ..]) => self.undo(mark as usize),
            (Import::Fail, _) => unreachable!("the runtime ends the call"),
        }
        0
    }
}

const HASHED_MAX: usize = 6;
const SCANS_MAX: usize = 1 << 16;
