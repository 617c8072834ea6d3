//! Writes the description of a version whose types the compiler knows.

use alloc::vec::Vec;

use crate::description::{
    Description, EventType, Field, INTERFACE, IdType, IndexField, IndexType, KindType, Type,
};
use crate::entity::Kind;
use crate::index::Declared;
use crate::logic::Signature;
use crate::shape::{Part, Shape, of_version};

/// It leaves out what later versions have added.
pub(crate) fn describe(signature: &Signature, version: u16, kinds: &[Kind], reaches: bool) -> Description {
    let Shape::Enum(variants) = *signature.events else { unreachable!("other events do not compile") };
    let events = (0..).zip(of_version(variants, version)).map(|(number, variant)| {
        let reach = signature.reaches.iter().rfind(|it| it.variant == number && it.since <= version);
        EventType {
            name: variant.name.into(),
            holds: type_of(variant.shape, version),
            reach: reach.map(|it| it.kib),
        }
    });
    Description {
        interface: INTERFACE,
        name: signature.name.into(),
        id: signature.id,
        fuel: signature.fuel,
        reaches,
        kinds: kinds.iter().map(|kind| kind_of(kind, version)).collect(),
        events: events.collect(),
        response: type_of(signature.response, version),
        reasons: signature.reasons.iter().map(|name| (*name).into()).collect(),
    }
}

fn kind_of(kind: &Kind, version: u16) -> KindType {
    let stored = kind.stored();
    let Type::Struct(fields) = type_of(stored.shape, version) else {
        unreachable!("other entities do not compile")
    };
    let indexes = stored.indexes.iter().filter(|index| index.since <= version);
    let sweeps: Vec<u16> =
        stored.sweeps.iter().map(|sweep| sweep.version).filter(|it| *it <= version).collect();
    KindType {
        number: kind.number,
        name: kind.name.into(),
        id: match (kind.key, kind.text_bytes_max) {
            (Some(key), _) => IdType::Key(type_of(key, version)),
            (None, Some(most)) => IdType::Text(most.try_into().unwrap_or(u8::MAX)),
            (None, None) => IdType::Number,
        },
        has_default: kind.has_default,
        partitioned: kind.is_partitioned,
        partition: kind.partition,
        compact: kind.is_compact,
        history: stored.is_history,
        timer: stored.timer.is_some(),
        owner: stored.owner_field.filter(|at| *at < fields.len()),
        fields,
        indexes: indexes.map(|index| index_of(index, version)).collect(),
        sweeping: sweeps.contains(&version).then_some(version),
        sweeps,
    }
}

fn index_of(index: &Declared, version: u16) -> IndexType {
    let fields = |part: usize, descends: &[bool]| {
        let columns = index.columns[part].iter().zip(index.fields[part]).enumerate();
        let fields = columns.map(|(at, (column, name))| IndexField {
            name: (*name).into(),
            of_key: column.is_of_key,
            at: column.at,
            needed: column.is_needed,
            descends: descends.get(at) == Some(&true),
        });
        fields.collect()
    };
    IndexType {
        name: index.name.into(),
        equal: fields(0, &[]),
        order: fields(1, index.descends),
        appends: index.appends,
        filling: !index.is_whole_in(version),
    }
}

fn type_of(shape: &Shape, version: u16) -> Type {
    let field = |part: &Part, added: bool| Field {
        name: part.name.into(),
        holds: type_of(part.shape, version),
        added,
    };
    match *shape {
        Shape::Unit => Type::Unit,
        Shape::Bool => Type::Bool,
        Shape::Number(bytes, false) => Type::Unsigned(8 * bytes as u8),
        Shape::Number(bytes, true) => Type::Signed(8 * bytes as u8),
        Shape::Decimal(scale) => Type::Decimal(scale),
        Shape::Time => Type::Time,
        Shape::Uuid => Type::Uuid,
        Shape::Text(most) => Type::Text(most as u16),
        Shape::Label(most) => Type::Label(most as u8),
        Shape::Id(kind) => Type::Id(kind.number),
        Shape::Option(value) => Type::Option(type_of(value, version).into()),
        Shape::List(item, most) => Type::List(type_of(item, version).into(), most as u16),
        Shape::Array(item, count) => Type::Array(type_of(item, version).into(), count as u16),
        Shape::Tuple(parts) => Type::Tuple(parts.iter().map(|part| type_of(part.shape, version)).collect()),
        Shape::Struct(parts) => {
            Type::Struct(of_version(parts, version).map(|it| field(it, it.is_added())).collect())
        }
        Shape::Enum(parts) => Type::Enum(of_version(parts, version).map(|it| field(it, false)).collect()),
    }
}
