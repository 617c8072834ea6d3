//! Makes shapes and kinds of a description. It refuses all that the derives and the compiler would refuse.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_domain::reach::LARGE_STATE_BYTES_MAX;

use super::record;
use crate::checks::{Mistake, find_in_data, find_in_key, find_in_signature, find_in_state};
use crate::description::{Description, Field, IdType, IndexField, IndexType, KindType, Type};
use crate::entity::{Kind, Stored, StoredAt};
use crate::id::ID_BYTES;
use crate::index::{Column, Declared};
use crate::logic::Signature;
use crate::shape::{Part, Reaches, Shape};

/// The types of a description that has passed the checks.
#[derive(Clone)]
pub struct Types {
    pub(super) description: Arc<Description>,
    pub(super) signature: Signature,
    pub(super) kinds: Vec<Kind>,
}

/// Leaves the function with this message unless the condition holds.
macro_rules! ensure {
    ($holds:expr, $($message:tt)*) => {
        let holds: bool = $holds;
        if !holds {
            return Err(format!($($message)*));
        }
    };
}

impl Types {
    /// The stable traits lend names for ever, so this never frees what it makes. Call it once for each description.
    ///
    /// # Errors
    /// The first mistake.
    pub fn of(description: Description) -> Result<Types, String> {
        check_names("kinds", description.kinds.iter().map(|kind| &kind.name), 127)?;
        let mut ids = Ids(Vec::new());
        for kind in &description.kinds {
            ensure!(
                ids.0.iter().all(|other| other.number != kind.number),
                "two kinds have the number {}",
                kind.number
            );
            ids.0.push(id_of(kind).map_err(|why| within(kind, &why))?);
        }
        let mut kinds = Vec::new();
        for (kind, id) in description.kinds.iter().zip(&ids.0) {
            kinds.push(ids.kind(kind, id).map_err(|why| within(kind, &why))?);
        }
        kinds.sort_by_key(|kind| kind.number);
        Ok(Types { signature: ids.signature(&description)?, kinds, description: Arc::new(description) })
    }
}

fn within(kind: &KindType, why: &str) -> String {
    format!("the kind `{}`: {why}", kind.name)
}

/// A kind as far as its ids need it.
fn id_of(described: &KindType) -> Result<Kind, String> {
    ensure!((1..=127).contains(&described.number), "its number must lie between 1 and 127");
    let name = text(&described.name);
    let plain = Kind {
        number: described.number,
        name,
        path: name,
        text_bytes_max: None,
        is_partitioned: described.partitioned,
        key: None,
        key_bytes: ID_BYTES,
        has_default: described.has_default,
        is_compact: false,
        key_is_name: false,
        partition: None,
        stored: StoredAt::Described(&Stored { name: record::name, ..Stored::NOTHING }),
    };
    let kind = match &described.id {
        IdType::Number => plain,
        IdType::Text(most) => Kind { text_bytes_max: Some((*most).into()), ..plain },
        IdType::Key(key) => plain.keyed(Ids(Vec::new()).whole(name, key)?, true, described.partition),
    };
    ensure!(kind.text_bytes_max != Some(0), "its ids need at least one byte");
    ensure!(
        described.partition.is_none() || kind.key.is_some() && kind.is_partitioned,
        "only a partitioned kind with a key can have one partition"
    );
    ensure!(
        !kind.has_default
            || matches!(kind.key, Some(Shape::Tuple([Part { shape: Shape::Number(..=8, false), .. }, _]))),
        "only an unsigned number at the front of a key of two fields can have a default"
    );
    check(|mistake| find_in_key(name, &kind, &[], mistake))?;
    Ok(kind.compact(described.compact))
}

/// The kinds that a type may name.
struct Ids(Vec<Kind>);

impl Ids {
    fn signature(&self, description: &Description) -> Result<Signature, String> {
        ensure!(
            assize_domain::modules::is_name(&description.name) && description.name.len() <= 64,
            "a domain's name has at most 64 lower-case letters, digits, - and _, and begins with a letter"
        );
        ensure!(description.id != 0, "a domain's number must not be 0");
        check_names("reasons", description.reasons.iter(), 255)?;
        let variants = description.events.iter().map(|it| Field {
            name: it.name.clone(),
            holds: it.holds.clone(),
            added: false,
        });
        let events = self.whole("the events", &Type::Enum(variants.collect()))?;
        let mut reaches = Vec::new();
        for (event, variant) in description.events.iter().zip(0..) {
            let Some(kib) = event.reach else { continue };
            ensure!(kib <= 60, "the event `{}` may reach 60 KiB at most", event.name);
            reaches.push(Reaches { variant, since: 1, kib, is_query: kib == 0, kinds: &[] });
        }
        let signature = Signature {
            name: text(&description.name),
            id: description.id,
            events,
            response: self.whole("Response", &description.response)?,
            reaches: reaches.leak(),
            reasons: list(description.reasons.iter().map(|name| text(name))),
            ids: events.extent().ids,
            fuel: description.fuel,
        };
        check(|mistake| find_in_signature(&signature, true, mistake))?;
        Ok(signature)
    }

    fn kind(&self, described: &KindType, id: &Kind) -> Result<Kind, String> {
        ensure!(described.fields.iter().all(|field| field.name != "id"), "its JSON has an `id` already");
        ensure!(described.indexes.len() <= INDEXES_MAX, "it has more than {INDEXES_MAX} indexes");
        let shape = self.whole(id.name, &Type::Struct(described.fields.clone()))?;
        let Shape::Struct(fields) = *shape else { unreachable!("it was made of a struct") };
        let is_id = |at: usize| {
            matches!(fields.get(at), Some(Part { shape: Shape::Id(_) | Shape::Option(Shape::Id(_)), .. }))
        };
        ensure!(described.owner.is_none_or(is_id), "its owner must be an id, or an `Option` of one");
        let mut indexes = Vec::new();
        for index in &described.indexes {
            check_names("indexes", [&index.name].into_iter(), 1)?;
            indexes.push(
                index_of(index, id, fields).map_err(|why| format!("the index `{}` {why}", index.name))?,
            );
            let first = described.indexes.iter().find(|other| other.name == index.name).unwrap_or(index);
            ensure!(is_alike(described, first, index), "the index `{}` is declared in two forms", index.name);
        }
        check(|mistake| find_in_key(id.name, id, &indexes, mistake))?;
        check(|mistake| find_in_state(id.name, id, shape, LARGE_STATE_BYTES_MAX, mistake))?;
        let stored = Stored {
            shape,
            owner: record::owner,
            owner_field: described.owner,
            indexes: indexes.leak(),
            is_history: described.history,
            entries: record::entries,
            ..id.stored()
        };
        Ok(Kind { stored: StoredAt::Described(leak(stored)), ..*id })
    }

    /// The shape of a state, a key, the events or the response.
    fn whole(&self, name: &str, holds: &Type) -> Result<&'static Shape, String> {
        ensure!(
            values_in(holds, DEPTH_MAX) <= VALUES_MAX,
            "`{name}` can hold more than {VALUES_MAX} values, or nests more than {DEPTH_MAX} types"
        );
        let shape = self.shape(holds)?;
        check(|mistake| find_in_data(name, shape, mistake))?;
        Ok(shape)
    }

    fn shape(&self, holds: &Type) -> Result<&'static Shape, String> {
        Ok(leak(match holds {
            Type::Unit => Shape::Unit,
            Type::Bool => Shape::Bool,
            Type::Unsigned(bits) | Type::Signed(bits) => {
                ensure!(
                    *bits >= 8 && bits.is_power_of_two(),
                    "a number has 8, 16, 32, 64 or 128 bits, not {bits}"
                );
                Shape::Number((bits / 8).into(), matches!(holds, Type::Signed(_)))
            }
            Type::Decimal(scale) => Shape::Decimal(*scale),
            Type::Time => Shape::Time,
            Type::Uuid => Shape::Uuid,
            Type::Text(most) => Shape::Text((*most).into()),
            Type::Label(most) => Shape::Label((*most).into()),
            Type::Id(number) => {
                let kind = self.0.iter().find(|kind| kind.number == *number);
                Shape::Id(
                    *kind
                        .ok_or_else(|| format!("an id names the kind {number}, which is not known there"))?,
                )
            }
            Type::Option(value) => Shape::Option(self.shape(value)?),
            Type::List(item, most) => Shape::List(self.shape(item)?, (*most).into()),
            Type::Array(item, count) => Shape::Array(self.shape(item)?, (*count).into()),
            Type::Tuple(items) => {
                ensure!((1..=TUPLE_MAX).contains(&items.len()), "a tuple has 1 to {TUPLE_MAX} values");
                tuple(items.iter().map(|item| self.shape(item)).collect::<Result<_, _>>()?)
            }
            Type::Struct(fields) => {
                check_names("fields", fields.iter().map(|field| &field.name), VALUES_MAX)?;
                let mut from_added = fields.iter().skip_while(|field| !field.added);
                ensure!(
                    from_added.all(|field| field.added && matches!(field.holds, Type::Option(_))),
                    "added fields stand last, and each is an `Option`"
                );
                Shape::Struct(self.parts(fields)?)
            }
            Type::Enum(variants) => {
                check_names("variants", variants.iter().map(|variant| &variant.name), 254)?;
                ensure!(!variants.is_empty(), "an enum needs a variant");
                ensure!(variants.iter().all(|variant| !variant.added), "only a field can be `added`");
                Shape::Enum(self.parts(variants)?)
            }
        }))
    }

    fn parts(&self, fields: &[Field]) -> Result<&'static [Part], String> {
        let mut parts = Vec::new();
        for field in fields {
            parts.push(Part {
                name: text(&field.name),
                since: (!field.added).into(),
                shape: self.shape(&field.holds)?,
            });
        }
        Ok(parts.leak())
    }
}

fn index_of(index: &IndexType, kind: &Kind, fields: &[Part]) -> Result<Declared, String> {
    let key = kind.key.map(crate::key::fields).unwrap_or_default();
    let shape_of = |columns: &[IndexField]| {
        ensure!(columns.len() <= TUPLE_MAX, "has more than {TUPLE_MAX} fields");
        let shapes = columns.iter().map(|column| match column.of_key {
            true => key.get(column.at).copied(),
            false => fields.get(column.at).map(|field| field.shape),
        });
        Ok(leak(tuple(shapes.collect::<Option<_>>().ok_or("names a field that the kind lacks")?)))
    };
    let order = shape_of(&index.order)?;
    let both = [&index.equal, &index.order];
    let column =
        |field: &IndexField| Column { is_of_key: field.of_key, at: field.at, is_needed: field.needed };
    let declared = Declared {
        name: text(&index.name),
        since: if index.filling { VERSION } else { 1 },
        equal: shape_of(&index.equal)?,
        order,
        order_bytes: order.bytes_max(),
        fields: both.map(|fields| list(fields.iter().map(|field| text(&field.name)))),
        columns: both.map(|fields| list(fields.iter().map(column))),
        descends: list(index.order.iter().map(|field| field.descends)),
        is_sparse: index.equal.iter().any(|field| field.needed),
        appends: index.appends,
    };
    let begins_with_partition = index.equal.first().is_some_and(|first| first.of_key && first.at == 0)
        || kind.key.is_some() && declared.first_id().is_some();
    ensure!(
        !kind.is_partitioned || kind.partition.is_some() || begins_with_partition,
        "lies in one partition, so `equal` must begin with the first field of the key, or with an id"
    );
    Ok(declared)
}

/// Whether two declarations can fill the same trees. Their fields exist.
fn is_alike(kind: &KindType, one: &IndexType, other: &IndexType) -> bool {
    let form = |field: &IndexField| match &kind.id {
        IdType::Key(Type::Tuple(parts)) if field.of_key => (&parts[field.at], field.descends),
        IdType::Key(only) if field.of_key => (only, field.descends),
        _ => (&kind.fields[field.at].holds, field.descends),
    };
    one.appends == other.appends
        && one.filling == other.filling
        && one.equal.iter().map(form).eq(other.equal.iter().map(form))
        && one.order.iter().map(form).eq(other.order.iter().map(form))
}

/// The most values that one of this type holds, itself included. That bounds its bytes, its JSON, and a walk over it.
fn values_in(holds: &Type, depth: usize) -> usize {
    let Some(depth) = depth.checked_sub(1) else { return VALUES_MAX + 1 };
    let inner = match holds {
        Type::Option(value) => values_in(value, depth),
        Type::List(item, count) | Type::Array(item, count) => {
            values_in(item, depth) * usize::from(*count).max(1)
        }
        Type::Tuple(items) => items.iter().map(|item| values_in(item, depth)).sum(),
        Type::Struct(fields) => fields.iter().map(|field| values_in(&field.holds, depth)).sum(),
        Type::Enum(variants) => {
            variants.iter().map(|variant| values_in(&variant.holds, depth)).max().unwrap_or(0)
        }
        _ => 0,
    };
    1 + inner.min(VALUES_MAX)
}

/// Names go into paths, messages and generated code, so they are those that a program could have.
fn check_names<'a>(of: &str, names: impl Iterator<Item = &'a String>, most: usize) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    for name in names {
        let bare = name.strip_prefix("r#").filter(|_| of == "indexes").unwrap_or(name);
        ensure!(
            (1..=NAME_BYTES_MAX).contains(&bare.len())
                && bare.chars().all(|it| it.is_alphanumeric() || it == '_'),
            "the names of {of} have 1 to {NAME_BYTES_MAX} letters, digits and _"
        );
        ensure!(seen.insert(name), "two {of} are called `{name}`");
    }
    ensure!(seen.len() <= most, "there are more than {most} {of}");
    Ok(())
}

fn check(find: impl FnOnce(&mut Mistake)) -> Result<(), String> {
    let mut mistake = Mistake::NONE;
    find(&mut mistake);
    mistake.message().map_or(Ok(()), |message| Err(message.into()))
}

fn tuple(shapes: Vec<&'static Shape>) -> Shape {
    match shapes.is_empty() {
        true => Shape::Unit,
        false => Shape::Tuple(list(shapes.into_iter().map(|shape| Part { name: "", since: 1, shape }))),
    }
}

fn leak<T>(value: T) -> &'static T {
    Box::leak(Box::new(value))
}

fn list<T>(items: impl Iterator<Item = T>) -> &'static [T] {
    Box::leak(items.collect())
}

fn text(text: &str) -> &'static str {
    Box::leak(text.into())
}

/// What `since` is compared with in every description. Only an index that is being filled is so new.
pub(super) const VERSION: u16 = 2;

const DEPTH_MAX: usize = 24;
const VALUES_MAX: usize = 16_384;
const TUPLE_MAX: usize = 16;
const INDEXES_MAX: usize = 32;
const NAME_BYTES_MAX: usize = 120;
