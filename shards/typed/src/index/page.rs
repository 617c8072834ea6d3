//! The query that every typed domain with an index has: a page of entities in its order (A6).
//!
//! Behind its first byte it has 16 zeros, [`SCAN`], the kind, `reverse` and the limit (2). Then come, each behind its
//! length, the name of the index, the values of `equal`, and the lower and the upper bound. A bound is the beginning of
//! an entry: all entries that begin so lie below it. The last is the cursor, an entry that was given before.
//!
//! Its response has the next cursor behind its length, and then each entity's name and state.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Bound;

use assize_domain::reach::{IndexPage, IndexScan, View};
use assize_domain::{EntityId, NotationError, Payload};
use assize_wire::large::{push_state, take_state};
use serde_json::Value;

use super::scan::Cursor;
use super::{Declared, Entry, Tree, sort_into, sortable};
use crate::data::{Reader, Writer};
use crate::entity::Kind;
use crate::envelope::{INSPECT, PAGE, SCAN, own_event};
use crate::id::ID_BYTES;
use crate::json::encode;
use crate::key::fields;
use crate::shape::Shape;

pub(crate) fn query(kinds: &[Kind], scan: &IndexScan) -> Result<Payload, NotationError> {
    let all = kinds.iter().flat_map(|kind| kind.stored().indexes.iter().map(move |index| (kind, index)));
    let mut found = all.clone().filter(|(kind, index)| {
        index.name == scan.index && scan.kind.as_ref().is_none_or(|name| name == kind.name)
    });
    let Some((kind, index)) = found.next() else {
        let mut names: Vec<String> =
            all.map(|(kind, index)| format!("{} (of {})", index.name, kind.name)).collect();
        names.dedup();
        return Err(NotationError::new(format!(
            "there is no such index; this domain has [{}]",
            names.join(", ")
        )));
    };
    if found.any(|(other, _)| other.number != kind.number) {
        return Err(NotationError::new("several kinds have an index of this name: give the `kind`, too"));
    }
    let mut payload: Payload = own_event(INSPECT, EntityId(0));
    payload
        .bytes
        .extend([SCAN, kind.number, scan.reverse.into()].into_iter().chain(scan.limit.to_le_bytes()));
    push_state(index.name.as_bytes(), &mut payload.bytes);
    for (name, values, is_order) in
        [("equal", &scan.equal, false), ("after", &scan.after, true), ("until", &scan.until, true)]
    {
        let (shapes, names) =
            (fields(if is_order { index.order } else { index.equal }), index.fields[usize::from(is_order)]);
        if values.len() > shapes.len() || !is_order && values.len() < shapes.len() {
            return Err(NotationError::new(format!("expected a value for each of [{}]", names.join(", ")))
                .within(name));
        }
        let bytes = encoded(&shapes, values, is_order.then_some(index.descends))
            .map_err(|error| error.within(name))?;
        push_state(&if is_order { index.directed(bytes) } else { bytes }, &mut payload.bytes);
    }
    if ![0, index.order_bytes + kind.key_bytes].contains(&scan.from.len()) {
        return Err(NotationError::new("this is no cursor of that index").within("from"));
    }
    push_state(&scan.from, &mut payload.bytes);
    Ok(payload)
}

/// The values of `equal` as a state holds them, or with `descends` those of `order` in their sortable form.
fn encoded(shapes: &[&Shape], values: &[Value], descends: Option<&[bool]>) -> Result<Entry, NotationError> {
    let mut all = Entry::EMPTY;
    for (at, (shape, value)) in shapes.iter().zip(values).enumerate() {
        // A URL has only texts.
        let value = if matches!(shape, Shape::Option(_)) && value == "" { &Value::Null } else { value };
        let is_time = matches!(shape, Shape::Time | Shape::Option(Shape::Time));
        let last_of_day = descends.filter(|_| is_time).and_then(|descends| last_of_day(value, descends[at]));
        let mut one = Entry::EMPTY;
        encode(
            shape,
            last_of_day.as_ref().unwrap_or(value),
            &mut Writer::stored(u16::MAX, |piece| one.extend(piece)),
        )?;
        all.extend(&if descends.is_some() { sortable(shape, &one) } else { one });
    }
    Ok(all)
}

/// A bound that is a date, with or without an offset, is the time of that day which comes last in the index (U33).
fn last_of_day(value: &Value, descends: bool) -> Option<Value> {
    let time = if descends { "00:00:00" } else { "23:59:59.999999999" };
    match value.as_str()?.split_at_checked(10)? {
        (day, "") => Some(format!("{day}T{time}Z").into()),
        (day, zone) if zone.starts_with(['Z', '+', '-']) => Some(format!("{day}T{time}{zone}").into()),
        _ => None,
    }
}

/// Such a query, as it is read.
pub(crate) struct PageQuery<'a> {
    kind: &'a Kind,
    pub(crate) tree: Tree,
    reverse: bool,
    limit: usize,
    bounds: [Bound<Entry>; 2],
}

impl<'a> PageQuery<'a> {
    /// From the bytes behind [`SCAN`].
    pub(crate) fn parse(kinds: &'a [Kind], version: u16, bytes: &[u8]) -> Option<PageQuery<'a>> {
        let (&[kind, reverse @ (0 | 1), low, high], mut rest) = bytes.split_first_chunk()? else {
            return None;
        };
        let [name, equal, after, until, from] =
            [(); 5].map(|()| take_state(*rest.split_off_first()?, &mut rest));
        let kind: &Kind = kinds.iter().find(|it| it.number == kind)?;
        let index: &Declared = kind
            .stored()
            .indexes
            .iter()
            .find(|it| Some(it.name.as_bytes()) == name && it.is_whole_in(version))?;
        let mut reader = Reader::stored(equal?);
        sort_into(index.equal, &mut reader, &mut Entry::default())
            .filter(|()| reader.is_done() && rest.is_empty())?;
        let tree: Tree = index.tree(kind, equal?);
        let [after, until, from] = [after, until, from].map(|bytes| {
            let mut entry: Entry = Entry::of(bytes.filter(|bytes| bytes.len() <= tree.width)?);
            Some((!entry.is_empty()).then(|| entry.fill(u8::MAX, tree.width)).map(|()| entry))
        });
        let mut bounds = [
            after?.map_or(Bound::Unbounded, Bound::Excluded),
            until?.map_or(Bound::Unbounded, Bound::Included),
        ];
        from?.into_iter().for_each(|from| bounds[usize::from(reverse)] = Bound::Excluded(from));
        let limit: u16 = Some(u16::from_le_bytes([low, high]))
            .filter(|it| (1..ENTITIES_MAX).contains(it))
            .unwrap_or(ENTITIES_MAX);
        Some(PageQuery { kind, tree, reverse: reverse == 1, limit: limit.into(), bounds })
    }

    pub(crate) fn answer(&self, view: View<'_>) {
        let mut cursor = Cursor::new(view, self.kind, self.tree, self.bounds);
        // All pages first: a cold query then waits for its entities once.
        let entries: Vec<Entry> =
            core::iter::from_fn(|| cursor.next(self.reverse)).take(self.limit + 1).collect();
        let (mut rows, mut given): (Vec<u8>, usize) = (Vec::new(), 0);
        for entity in entries.iter().take(self.limit).filter_map(|entry| cursor.entity(entry)) {
            if let Some(state) = view.get(entity) {
                if 2 + self.tree.width + rows.len() + ID_BYTES + 3 + state.len() > view.response_bytes_max() {
                    break;
                }
                rows.extend_from_slice(&entity.0.to_le_bytes());
                push_state(&state, &mut rows);
            }
            given += 1;
        }
        // Else its caller would never get further.
        assert!(
            given > 0 || entries.is_empty(),
            "A6: a page of {} bytes takes no entity",
            view.response_bytes_max()
        );
        view.respond(|out| {
            out.push(PAGE);
            push_state(if given < entries.len() { &entries[given - 1] } else { &[] }, out);
            out.extend_from_slice(&rows);
        });
    }
}

pub(crate) fn parse(response: &[u8]) -> Option<IndexPage<'_>> {
    let mut rest: &[u8] = response.strip_prefix(&[PAGE])?;
    let mut page = IndexPage { next: take_state(*rest.split_off_first()?, &mut rest)?, entities: Vec::new() };
    while !rest.is_empty() {
        let entity = EntityId(u128::from_le_bytes(rest.split_off(..ID_BYTES)?.try_into().ok()?));
        page.entities.push((entity, take_state(*rest.split_off_first()?, &mut rest)?));
    }
    Some(page)
}

/// They stay within the uses of one event, also if each has a leaf and its parent to itself.
const ENTITIES_MAX: u16 = 500;
