//! From JSON to bytes and back, by a [`Shape`].

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use assize_domain::notation::{
    Members, moment, number_from_json, number_to_json, only_member, text_from_json,
};
use assize_domain::{EntityId, NotationError};
use serde_json::{Map, Value};

use crate::data::{Note, Reader, Writer};
use crate::entity::Kind;
use crate::id;
use crate::shape::{Part, Shape};
use crate::{Data, Uuid, decimal, key};

/// Calls a generic function with the integer type of so many bytes, with or without a sign.
macro_rules! with_integer {
    ($bytes:expr, $signed:expr, $function:ident($($argument:expr),*)) => {
        match ($bytes, $signed) {
            (1, false) => $function::<u8>($($argument),*),
            (2, false) => $function::<u16>($($argument),*),
            (4, false) => $function::<u32>($($argument),*),
            (8, false) => $function::<u64>($($argument),*),
            (_, false) => $function::<u128>($($argument),*),
            (1, true) => $function::<i8>($($argument),*),
            (2, true) => $function::<i16>($($argument),*),
            (4, true) => $function::<i32>($($argument),*),
            (8, true) => $function::<i64>($($argument),*),
            (_, true) => $function::<i128>($($argument),*),
        }
    };
}

pub(crate) use with_integer;

/// Writes the bytes of the value that `json` is.
pub(crate) fn encode(
    shape: &Shape,
    json: &Value,
    out: &mut Writer<impl FnMut(&[u8])>,
) -> Result<(), NotationError> {
    match *shape {
        Shape::Unit if json.is_null() => {}
        Shape::Unit => return Err(NotationError::new("must be null")),
        Shape::Bool => {
            // A table has only texts, and a spreadsheet writes `TRUE`.
            let flag: Option<bool> =
                json.as_bool().or_else(|| json.as_str()?.to_ascii_lowercase().parse().ok());
            flag.ok_or_else(|| NotationError::new("must be true or false"))?.write(out);
        }
        Shape::Number(bytes, signed) => with_integer!(bytes, signed, encode_number(json, out))?,
        Shape::Time => {
            // A time without a zone would be a guess.
            let has_zone = |text: &&str| text.get(10..).is_some_and(|time| time.contains(['Z', '+', '-']));
            let ns: Option<u64> = json.as_str().filter(has_zone).and_then(moment::from_lenient_text);
            ns.ok_or_else(|| {
                NotationError::new(
                    "must be a time in UTC or with an offset, such as 2027-01-15T08:00:00Z, from 1970 on",
                )
            })?
            .write(out);
        }
        Shape::Text(most) => {
            let text: &str = text_from_json(json)?;
            if text.len() > most || text.contains('\0') {
                let why =
                    format!("expected at most {most} bytes and no NUL; this text has {} bytes", text.len());
                return Err(NotationError::new(why));
            }
            out.text(text.as_bytes(), most);
        }
        Shape::Label(most) => encode_label(most, text_from_json(json)?, out)?,
        Shape::List(item, most) => {
            let items: Option<&Vec<Value>> = json.as_array().filter(|items| items.len() <= most);
            let items =
                items.ok_or_else(|| NotationError::new(format!("must be a list of at most {most} items")))?;
            out.length(items.len(), most);
            for (at, json) in items.iter().enumerate() {
                encode(item, json, out).map_err(|error| error.within_element(at))?;
            }
        }
        Shape::Uuid => json
            .as_str()
            .and_then(Uuid::parse)
            .ok_or_else(|| {
                NotationError::new("must be a UUID, such as 123e4567-e89b-12d3-a456-426614174000")
            })?
            .write(out),
        Shape::Decimal(scale) => {
            let text: Option<String> =
                json.as_str().map(str::to_string).or_else(|| Some(json.as_i64()?.to_string()));
            let why = || {
                format!(
                    "must be a text such as \"12.5\", with at most 18 digits, {scale} of them behind the point"
                )
            };
            text.and_then(|text| decimal::units_of(&text, scale))
                .ok_or_else(|| NotationError::new(why()))?
                .write(out);
        }
        Shape::Array(item, count) => encode_all(&mut core::iter::repeat_n(item, count), json, out)?,
        Shape::Tuple(parts) => encode_all(&mut parts.iter().map(|part| part.shape), json, out)?,
        Shape::Id(kind @ Kind { key: Some(shape), .. }) => out.bytes(&key::from_json(&kind, shape, json)?),
        Shape::Option(_) if json.is_null() => false.write(out),
        Shape::Option(value) => {
            true.write(out);
            encode(value, json, out)?;
        }
        Shape::Id(kind) => {
            let text: String = match json {
                Value::Number(_) if kind.text_bytes_max.is_none() => {
                    number_from_json::<u64>(json)?.to_string()
                }
                _ => text_from_json(json)?.to_string(),
            };
            let (entity, text) = id::from_text(&kind, &text)?;
            out.id(entity, text);
        }
        Shape::Struct(fields) => encode_fields(fields, json, out)?,
        Shape::Enum(variants) => encode_variant(variants, json, out)?,
    }
    Ok(())
}

fn encode_label(most: usize, text: &str, out: &mut Writer<impl FnMut(&[u8])>) -> Result<(), NotationError> {
    match Uuid::parse(text) {
        Some(uuid) => (0_u8, uuid).write(out),
        None if (1..=most).contains(&text.len()) && !text.contains('\0') => out.text(text.as_bytes(), most),
        None => {
            let why = format!(
                "must be a UUID, or a text of 1 to {most} bytes without NUL; this text has {}",
                text.len()
            );
            return Err(NotationError::new(why));
        }
    }
    Ok(())
}

fn encode_number<T: Data + assize_domain::notation::WholeNumber>(
    json: &Value,
    out: &mut Writer<impl FnMut(&[u8])>,
) -> Result<(), NotationError> {
    number_from_json::<T>(json).map(|number| number.write(out))
}

fn encode_all(
    shapes: &mut dyn ExactSizeIterator<Item = &Shape>,
    json: &Value,
    out: &mut Writer<impl FnMut(&[u8])>,
) -> Result<(), NotationError> {
    let items: Option<&Vec<Value>> = json.as_array().filter(|items| items.len() == shapes.len());
    let items =
        items.ok_or_else(|| NotationError::new(format!("must be a list of {} items", shapes.len())))?;
    shapes.zip(items).enumerate().try_for_each(|(at, (shape, json))| {
        encode(shape, json, out).map_err(|error| error.within_element(at))
    })
}

fn encode_fields(
    fields: &[Part],
    json: &Value,
    out: &mut Writer<impl FnMut(&[u8])>,
) -> Result<(), NotationError> {
    // An `Option` may be left out. The message about an unknown member names those, too.
    let is_known = |name: &String| fields.iter().any(|field| field.name == name);
    let all_known: bool = json.as_object().is_some_and(|members| members.keys().all(is_known));
    let is_left_out =
        |field: &Part| all_known && matches!(field.shape, Shape::Option(_)) && json.get(field.name).is_none();
    let names: Vec<&str> =
        fields.iter().filter(|field| !is_left_out(field)).map(|field| field.name).collect();
    Members::of(json, &names)?;
    for field in fields {
        let member: &Value = &json[field.name];
        let written: Result<(), NotationError> = match field.shape {
            Shape::Option(value) if field.is_added() => {
                out.begin_added(!member.is_null());
                if member.is_null() { Ok(()) } else { encode(value, member, out) }
            }
            shape => encode(shape, member, out),
        };
        written.map_err(|error| error.within(field.name))?;
    }
    Ok(())
}

fn encode_variant(
    variants: &[Part],
    json: &Value,
    out: &mut Writer<impl FnMut(&[u8])>,
) -> Result<(), NotationError> {
    let names: Vec<&str> = variants.iter().map(|variant| variant.name).collect();
    let (name, value): (&str, &Value) = match json {
        Value::String(name) => (name, &Value::Null),
        _ => only_member(json, &names)?,
    };
    let Some(at) = names.iter().position(|known| *known == name) else {
        return Err(NotationError::new(format!("expected one of {}", names.join(", "))));
    };
    out.bytes(&[at as u8]);
    encode(variants[at].shape, value, out).map_err(|error| error.within(name))
}

/// The value that all the bytes are.
pub(crate) fn decode_whole<'a>(shape: &Shape, mut reader: Reader<'a, impl Note<'a>>) -> Option<Value> {
    decode(shape, &mut reader).filter(|_| reader.is_done())
}

pub(crate) fn decode<'a>(shape: &Shape, reader: &mut Reader<'a, impl Note<'a>>) -> Option<Value> {
    Some(match *shape {
        Shape::Unit => Value::Null,
        Shape::Bool => bool::read(reader)?.into(),
        Shape::Number(16, true) => number_to_json(i128::read(reader)?),
        Shape::Number(16, false) => {
            let number = u128::read(reader)?;
            i128::try_from(number).map_or_else(|_| number.to_string().into(), number_to_json)
        }
        Shape::Number(bytes, signed) => {
            let mut wide: [u8; 16] = [0; 16];
            for byte in &mut wide[..bytes] {
                *byte = reader.byte()?;
            }
            let (number, unused_bits): (u128, usize) = (u128::from_le_bytes(wide), 8 * (wide.len() - bytes));
            match signed {
                true => number_to_json((number << unused_bits).cast_signed() >> unused_bits),
                false => number_to_json(number.cast_signed()),
            }
        }
        Shape::Time => moment::to_text(u64::read(reader)?).into(),
        Shape::Text(most) => reader.text(most)?.into(),
        Shape::Label(most) => match reader.label_text(most)? {
            "" => Uuid::read(reader)?.to_string().into(),
            text => text.into(),
        },
        Shape::List(item, most) => {
            let count: usize = reader.length(most)?;
            (0..count).map(|_| decode(item, reader)).collect::<Option<Value>>()?
        }
        Shape::Option(value) if bool::read(reader)? => decode(value, reader)?,
        Shape::Option(_) => Value::Null,
        Shape::Uuid => Uuid::read(reader)?.to_string().into(),
        Shape::Decimal(scale) => decimal::shown(i64::read(reader)?, scale).to_string().into(),
        Shape::Array(item, count) => (0..count).map(|_| decode(item, reader)).collect::<Option<Value>>()?,
        Shape::Tuple(parts) => {
            parts.iter().map(|part| decode(part.shape, reader)).collect::<Option<Value>>()?
        }
        Shape::Id(kind @ Kind { key: Some(_), .. }) => {
            // A key has the same bytes in a compact state.
            let mut key = Reader::stored(reader.rest());
            let text = key::to_text(&kind, &mut key)?;
            reader.take(reader.rest().len() - key.rest().len())?;
            text.into()
        }
        Shape::Id(kind) => {
            let (entity, text) = reader.id(&kind)?;
            id_to_json(&kind, entity, str::from_utf8(text).ok()?)
        }
        Shape::Struct(fields) => {
            let mut members: Map<String, Value> = Map::new();
            for field in fields {
                let shape: &Shape = match field.shape {
                    // Left out, so that what an older version wrote keeps its JSON.
                    Shape::Option(_) if field.is_added() && !reader.has_added(field.since)? => continue,
                    Shape::Option(value) if field.is_added() => value,
                    shape => shape,
                };
                members.insert(field.name.into(), decode(shape, reader)?);
            }
            members.into()
        }
        Shape::Enum(variants) => match variants.get(usize::from(reader.byte()?))? {
            Part { name, shape: Shape::Unit, .. } => (*name).into(),
            Part { name, shape, .. } => Map::from_iter([((*name).into(), decode(shape, reader)?)]).into(),
        },
    })
}

pub(crate) fn id_to_json(kind: &Kind, entity: EntityId, text: &str) -> Value {
    match kind.text_bytes_max.is_none() && id::is_well_formed(kind, entity) {
        true => number_to_json(entity.0 as u64),
        false => id::to_text(kind, entity, text).into(),
    }
}
