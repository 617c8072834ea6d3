//! Indexes: which trees an entity is in, and under which entries (A11, A12).

pub(crate) mod page;
pub(crate) mod scan;
mod series;
mod tail;
mod tree;

pub(crate) use scan::Cursor;
pub use scan::{Index, Scan};
pub(crate) use tree::{ENTRY_BYTES_MAX, Entry};
pub use tree::{Form, Tree};

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use assize_domain::reach::View;
use assize_domain::{EntityId, text_id};
use serde_json::{Value, json};

use crate::data::{Reader, StoredReader};
use crate::entity::{Kind, read_state};
use crate::id::{ID_BYTES, LONG};
use crate::key::{self, Bytes, INLINE_BYTES};
use crate::shape::{Part, Shape};
use crate::{Entity, Id};
use tree::Pages;

/// What `#[index]` says. Several with one name fill the same trees.
#[derive(Clone, Copy, Debug)]
pub struct Declared {
    /// It is part of the names of the pages.
    pub name: &'static str,
    /// The first version that keeps it.
    pub since: u16,
    /// A tuple of the fields that choose a tree.
    pub equal: &'static Shape,
    /// One of the fields that sort it.
    pub order: &'static Shape,
    /// The most that those take. Later variants of an enum have no fields, so they change nothing here.
    pub order_bytes: usize,
    /// The names of both kinds of fields, for people.
    pub fields: [&'static [&'static str]; 2],
    /// Where an entity has them.
    pub columns: [&'static [Column]; 2],
    /// For each field of `order`, whether its highest value comes first.
    pub descends: &'static [bool],
    /// It leaves out an entity that has `None` in a field of `equal`.
    pub is_sparse: bool,
    /// Its trees have tails (A25).
    pub appends: bool,
    /// The last field of the key counts the entities of each tree (A29).
    pub is_numbered: bool,
}

/// Where an entity has one field of an index.
#[derive(Clone, Copy, Debug)]
pub struct Column {
    /// It is a field of the key, and not of the state.
    pub is_of_key: bool,
    /// Its place there.
    pub at: usize,
    /// The index leaves out an entity that has `None` here.
    pub is_needed: bool,
}

/// The values of `equal` and of `order`, as a state holds them.
pub type Fields = [Bytes<ENTRY_BYTES_MAX>; 2];

impl Declared {
    pub(crate) fn tree(&self, kind: &Kind, equal: &[u8]) -> Tree {
        self.tree_of(kind, equal, None)
    }

    /// `owner` is the name of the id that is all of `equal`, if the caller has it.
    #[inline(always)]
    fn tree_of(&self, kind: &Kind, equal: &[u8], owner: Option<EntityId>) -> Tree {
        let hash: [u8; INLINE_BYTES] = match self.hashed_owner() {
            Some(of) => self.hash_beside(kind, owner.unwrap_or_else(|| key::name(of, equal))),
            None => {
                let mut named: Bytes<255> = Bytes::of(&[kind.number, self.name.len() as u8]);
                named.extend(self.name.as_bytes());
                named.extend(equal);
                key::hash(&named)
            }
        };
        let root: EntityId = match kind.is_partitioned {
            true => {
                key::inline(LONG, kind.partition.unwrap_or_else(|| key::partition(self.equal, equal)), &hash)
            }
            false => key::inline(0, 0, &hash),
        };
        Tree { root, width: self.order_bytes + kind.key_bytes, form: self.form() }
    }

    #[inline(always)]
    fn form(&self) -> Form {
        if self.is_numbered {
            Form::Numbered { order_bytes: self.order_bytes, index: self.name }
        } else if self.appends {
            Form::Appends
        } else {
            Form::Plain
        }
    }

    /// The kind of the id that is all of `equal`, if the index is not plain and the names of that kind are hashes.
    #[inline(always)]
    pub(crate) fn hashed_owner(&self) -> Option<&'static Kind> {
        let is_alone = matches!(self.equal, Shape::Tuple([_]));
        self.first_id().filter(|of| self.form() != Form::Plain && is_alone && of.has_hashed_key())
    }

    /// Such an owner's name is a hash already. So the index only moves it by a number of its own (A25): the FNV-1a of
    /// its kind and its name.
    #[inline(always)]
    fn hash_beside(&self, kind: &Kind, owner: EntityId) -> [u8; INLINE_BYTES] {
        let add = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
        let own: u64 = self.name.bytes().fold(add(0xcbf2_9ce4_8422_2325, kind.number), add);
        *(owner.0 >> 32 ^ u128::from(own)).to_le_bytes().first_chunk().expect("a name has more bytes")
    }

    /// Whether a version may scan it. The version that adds it only fills it (A13).
    pub(crate) fn is_whole_in(&self, version: u16) -> bool {
        self.since == 1 || self.since < version
    }

    /// What clients and lock files know of it. An index that uses nothing newer has the members that were released.
    pub(crate) fn describe(&self, kind: &str) -> Value {
        let [equal, order] = self.fields;
        let mut json = json!({"name": self.name, "kind": kind, "equal": equal, "order": order});
        if self.descends.contains(&true) {
            let fields = order.iter().zip(self.descends).filter(|(_, descends)| **descends);
            json["descending"] = fields.map(|(field, _)| *field).collect();
        }
        if self.is_sparse {
            json["sparse"] = true.into();
        }
        if self.appends {
            json["appends"] = true.into();
        }
        if self.is_numbered {
            json["numbered"] = true.into();
        }
        json
    }

    /// The kind of the first field of `equal`, if that is an id.
    pub(crate) const fn first_id(&self) -> Option<&'static Kind> {
        match self.equal {
            Shape::Tuple([Part { shape: Shape::Id(kind), .. }, ..]) => Some(kind),
            _ => None,
        }
    }

    fn entry<T: Entity>(&self, id: &Id<T>, fields: &Fields) -> (Tree, Entry) {
        let mut entry = Entry::EMPTY;
        (self.write_entry(id, fields, None, &mut entry), entry)
    }

    /// Fills an empty entry, and returns its tree.
    #[inline(always)]
    fn write_entry<T: Entity>(
        &self,
        id: &Id<T>,
        fields: &Fields,
        owner: Option<EntityId>,
        entry: &mut Entry,
    ) -> Tree {
        let tree = self.begin_entry(&T::KIND, &id.1, fields, owner, entry);
        entry.push(id);
        entry.pad(tree.width);
        tree
    }

    /// The same up to the id. `key` is that of the entity, if its kind has keys.
    #[inline(always)]
    pub(crate) fn begin_entry(
        &self,
        kind: &Kind,
        key: &[u8],
        [equal, order]: &Fields,
        owner: Option<EntityId>,
        entry: &mut Entry,
    ) -> Tree {
        let tree = self.tree_of(kind, equal, owner);
        assert!(
            self.lies_with(kind, key, equal),
            "{}:{} must lie in the partition of the first id of its index `{}`",
            kind.name,
            key::to_text(kind, &mut Reader::stored(key)).unwrap_or_default(),
            self.name
        );
        write_sortable(self.order, order, entry);
        if self.descends.contains(&true) {
            *entry = self.directed(*entry);
        }
        tree
    }

    /// Whether the tree for these values lies in the entity's partition. Else a scan could not reach the entity.
    #[inline(always)]
    pub(crate) fn lies_with(&self, kind: &Kind, key: &[u8], equal: &[u8]) -> bool {
        let follows_id = kind.is_partitioned && kind.partition.is_none() && self.first_id().is_some();
        !follows_id
            || kind.key.map(|shape| key::partition(shape, key)) == Some(key::partition(self.equal, equal))
    }

    /// Inverts the fields that descend, in the sortable form of all fields of `order` or of the first ones.
    fn directed(&self, mut order: Entry) -> Entry {
        let Shape::Tuple(parts) = self.order else { return order };
        if !self.descends.contains(&true) {
            return order;
        }
        let mut from = 0;
        for (part, descends) in parts.iter().zip(self.descends) {
            let end = order.len().min(from + part.shape.extent().bytes);
            for byte in order.padded[from..end].iter_mut().filter(|_| *descends) {
                *byte = !*byte;
            }
            from = end;
        }
        order
    }
}

/// No kind has the number 0.
pub(crate) fn is_page(entity: EntityId) -> bool {
    text_id::tag_of(entity) & !LONG == 0
}

/// A value in a form of one length, whose bytes sort as the values do.
fn sortable(shape: &Shape, value: &[u8]) -> Entry {
    let mut entry: Entry = Entry::EMPTY;
    write_sortable(shape, value, &mut entry);
    entry
}

/// Most orders have only plain numbers. Where the compiler knows the shape, those take an instruction or two.
#[inline(always)]
fn write_sortable(shape: &Shape, mut value: &[u8], out: &mut Entry) {
    let mut rest = *shape;
    while let Shape::Tuple([first, later @ ..]) = rest {
        let length = match *first.shape {
            Shape::Time => size_of::<u64>(),
            Shape::Number(length @ ..=8, false) => length,
            _ => break,
        };
        let mut number = [0; size_of::<u64>()];
        number[..length].copy_from_slice(&value[..length]);
        out.extend(&u64::from_le_bytes(number).to_be_bytes()[number.len() - length..]);
        value = &value[length..];
        rest = Shape::Tuple(later);
    }
    if !matches!(rest, Shape::Tuple([])) {
        sort_into(&rest, &mut Reader::stored(value), out).expect("it was written from that shape");
    }
}

/// `None` if the bytes are no such value.
fn sort_into(shape: &Shape, reader: &mut StoredReader<'_>, out: &mut Entry) -> Option<()> {
    if let Shape::Tuple(parts) = shape {
        return parts.iter().try_for_each(|part| sort_into(part.shape, reader, out));
    }
    let (from, bytes): (usize, usize) = (out.len(), shape.extent().bytes);
    match *shape {
        Shape::Number(..) | Shape::Time | Shape::Decimal(_) | Shape::Id(Kind { key: None, .. }) => {
            out.extend(reader.take(bytes.min(ID_BYTES))?);
            out.padded[from..][..bytes].reverse();
            out.padded[from] ^= u8::from(matches!(shape, Shape::Number(_, true) | Shape::Decimal(_))) << 7;
        }
        Shape::Unit | Shape::Bool | Shape::Uuid | Shape::Enum(_) => out.extend(reader.take(bytes)?),
        Shape::Text(most) => out.extend(reader.text(most)?.as_bytes()),
        Shape::Label(most) => match reader.label_text(most)? {
            "" => {
                out.extend(&[0]);
                sort_into(&Shape::Uuid, reader, out)?;
            }
            text => {
                out.extend(&[1]);
                out.extend(text.as_bytes());
            }
        },
        Shape::Id(Kind { key: Some(key), .. }) => sort_into(key, reader, out)?,
        Shape::Option(value) if reader.byte()? == 1 => {
            out.extend(&[1]);
            sort_into(value, reader, out)?;
        }
        Shape::Option(_) => {}
        Shape::Array(item, count) => (0..count).try_for_each(|_| sort_into(item, reader, out))?,
        Shape::Tuple(_) | Shape::List(..) | Shape::Struct(_) => return None,
    }
    out.fill(0, from + bytes);
    Some(())
}

fn fields_of<T: Entity>(state: &T, id: &Id<T>, index: usize) -> Option<Fields> {
    let mut fields = Fields::default();
    state.write_fields(id, index, &mut fields).map(|()| fields)
}

/// Adds a new entity to its indexes.
#[inline(never)]
pub(crate) fn enter<T: Entity>(view: View<'_>, version: u16, id: &Id<T>, state: &T) {
    T::each_index(
        #[inline(always)]
        |at| {
            let index = &T::INDEXES[at];
            let mut fields = [Bytes::EMPTY; 2];
            if index.since <= version && state.write_fields(id, at, &mut fields).is_some() {
                let mut entry = Entry::EMPTY;
                index.write_entry(id, &fields, state.index_owner(at), &mut entry).insert(view, &entry);
            }
        },
    );
}

/// Moves an entity in its indexes. Where no indexed field has changed, it touches no page (A12).
pub(crate) fn keep<T: Entity>(view: View<'_>, version: u16, id: &Id<T>, states: [Option<&T>; 2]) {
    let fields = |state: &T, at: usize| fields_of(state, id, at);
    move_entries(view, version, T::INDEXES, states, fields, |index, fields| index.entry(id, fields));
}

/// The same for states in any form. `fields_of` gives a state's fields for the index at a place.
#[inline(always)]
pub(crate) fn move_entries<State>(
    view: View<'_>,
    version: u16,
    indexes: &[Declared],
    [old, new]: [Option<&State>; 2],
    fields_of: impl Fn(&State, usize) -> Option<Fields>,
    entry_of: impl Fn(&Declared, &Fields) -> (Tree, Entry),
) {
    let kept = || indexes.iter().enumerate().filter(|(_, index)| index.since <= version);
    // An entity may have one entry twice, as a transfer from an account to itself does.
    let has = |state: Option<&State>, index: &Declared, fields: &Fields| {
        state.is_some_and(|state| {
            kept()
                .any(|(at, other)| other.name == index.name && fields_of(state, at).as_ref() == Some(fields))
        })
    };
    for (at, index) in kept() {
        if let Some(fields) = old.and_then(|old| fields_of(old, at)).filter(|fields| !has(new, index, fields))
        {
            let (tree, entry) = entry_of(index, &fields);
            tree.remove(view, &entry);
        }
        if let Some(fields) = new.and_then(|new| fields_of(new, at)).filter(|fields| !has(old, index, fields))
        {
            let (tree, entry) = entry_of(index, &fields);
            tree.insert(view, &entry);
        }
    }
}

pub(crate) fn entries<T: Entity>(entity: EntityId, state: &[u8], version: u16) -> Vec<(Tree, Entry)> {
    let (id, (_, state)) =
        Id::stored(entity, state).zip(read_state::<T>(entity, state)).expect(crate::entity::MISFIT);
    let kept = T::INDEXES.iter().enumerate().filter(|(_, index)| index.since <= version);
    kept.filter_map(|(at, index)| Some(index.entry(&id, &fields_of(&state, &id, at)?))).collect()
}

/// Checks the trees, and compares them with the entities. All replicas would agree on a wrong tree, so no digest shows
/// one.
pub(crate) fn check(kinds: &[Kind], version: u16, states: &BTreeMap<EntityId, &[u8]>) -> Result<(), String> {
    let mut trees: BTreeMap<Tree, BTreeSet<Entry>> = BTreeMap::new();
    for (entity, state) in states {
        let entries = kinds
            .iter()
            .filter(|kind| kind.has(*entity))
            .flat_map(|kind| (kind.stored().entries)(kind, *entity, state, version));
        entries.for_each(|(tree, entry)| _ = trees.entry(tree).or_default().insert(entry));
    }
    let mut unclaimed: Pages<'_> = states.clone();
    unclaimed.retain(|entity, _| is_page(*entity));
    for (tree, entries) in trees {
        let mut entries = Vec::from_iter(entries);
        if let Some(series) = tree.series() {
            entries = series.check_end(&entries, &mut unclaimed)?;
        }
        let found = tree.check_invariants(&mut unclaimed)?;
        if !found.iter().copied().eq(entries.iter().map(|entry| &entry[..])) {
            return Err(format!(
                "the {} entries of the tree {} are not those of its {} entities",
                found.len(),
                tree.root,
                entries.len()
            ));
        }
    }
    let pages = unclaimed.len();
    if pages > 0 { Err(format!("{pages} pages of indexes belong to no entity")) } else { Ok(()) }
}
