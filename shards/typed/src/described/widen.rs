//! Writes an event again in a layout that takes all its JSON (Z41). A publish has checked that it does.

use alloc::vec::Vec;

use assize_domain::EntityId;

use super::walk::{VERSION, walk, walk_field};
use crate::Data;
use crate::data::{Reader, Writer};
use crate::shape::{Part, Shape};

/// The bytes that the event's JSON would get in the new shape. `None` if a decimal has too many digits for that.
pub(crate) fn widen(old: &Shape, new: &Shape, bytes: &[u8]) -> Option<Vec<u8>> {
    let mut widened = Vec::with_capacity(2 * bytes.len());
    let mut out = Writer::event(VERSION, |piece| widened.extend_from_slice(piece));
    widen_value(old, new, &mut reader_of(bytes), &mut out)?;
    Some(widened)
}

type EventReader<'a> = Reader<'a, fn(EntityId, &'a [u8])>;

fn reader_of(bytes: &[u8]) -> EventReader<'_> {
    Reader::event(bytes, VERSION, |_, _| {})
}

fn widen_value(
    old: &Shape,
    new: &Shape,
    reader: &mut EventReader<'_>,
    out: &mut Writer<impl FnMut(&[u8])>,
) -> Option<()> {
    match (*old, *new) {
        (Shape::Option(old), Shape::Option(new)) => {
            let is_some = bool::read(reader)?;
            is_some.write(out);
            if is_some {
                widen_value(old, new, reader, out)?;
            }
        }
        (_, Shape::Option(new)) => {
            true.write(out);
            widen_value(old, new, reader, out)?;
        }
        (Shape::Number(bytes, is_signed), Shape::Number(new_bytes, _)) => {
            let number = reader.take(bytes)?;
            let is_negative = is_signed && number[bytes - 1] >= 0x80;
            out.bytes(number);
            out.bytes(&[if is_negative { u8::MAX } else { 0 }; 16][..new_bytes.checked_sub(bytes)?]);
        }
        (Shape::Decimal(scale), Shape::Decimal(new_scale)) => {
            i64::read(reader)?.checked_mul(10_i64.pow(new_scale.checked_sub(scale)?))?.write(out);
        }
        (Shape::Text(most), Shape::Text(new_most)) => out.text(reader.text(most)?.as_bytes(), new_most),
        (Shape::List(old, most), Shape::List(new, new_most)) => {
            let count = reader.length(most)?;
            out.length(count, new_most);
            (0..count).try_for_each(|_| widen_value(old, new, reader, out))?;
        }
        (Shape::Array(old, count), Shape::Array(new, _)) => {
            (0..count).try_for_each(|_| widen_value(old, new, reader, out))?;
        }
        (Shape::Tuple(old), Shape::Tuple(new)) => {
            old.iter().zip(new).try_for_each(|(old, new)| widen_value(old.shape, new.shape, reader, out))?;
        }
        (Shape::Enum(old), Shape::Enum(new)) => {
            let old = old.get(usize::from(reader.byte()?))?;
            let at = new.iter().position(|new| new.is_named(old.name))?;
            out.bytes(&[at as u8]);
            widen_value(old.shape, new[at].shape, reader, out)?;
        }
        (Shape::Struct(old), Shape::Struct(new)) => widen_fields(old, new, reader, out)?,
        _ => out.bytes(passed(reader, |reader| walk(old, reader))?),
    }
    Some(())
}

fn widen_fields(
    old: &[Part],
    new: &[Part],
    reader: &mut EventReader<'_>,
    out: &mut Writer<impl FnMut(&[u8])>,
) -> Option<()> {
    let values = old.iter().map(|field| passed(reader, |reader| walk_field(field, reader)));
    let values: Vec<&[u8]> = values.collect::<Option<_>>()?;
    for field in new {
        let found = old.iter().zip(&values).find(|(old, _)| field.is_named(old.name));
        let given = found.and_then(|(old, bytes)| match (old.shape, *bytes) {
            (Shape::Option(shape), [1, bytes @ ..]) => Some((*shape, bytes)),
            (Shape::Option(_), _) => None,
            given => Some(given),
        });
        match field.shape {
            _ if field.is_added() => out.begin_added(given.is_some()),
            Shape::Option(_) => given.is_some().write(out),
            shape if given.is_none() => out.smallest(shape),
            _ => {}
        }
        if let Some((old, bytes)) = given {
            let new = if let Shape::Option(value) = field.shape { value } else { field.shape };
            widen_value(old, new, &mut reader_of(bytes), out)?;
        }
    }
    Some(())
}

/// The bytes that `pass` takes from the reader.
fn passed<'a>(
    reader: &mut EventReader<'a>,
    pass: impl FnOnce(&mut EventReader<'a>) -> Option<()>,
) -> Option<&'a [u8]> {
    let from = reader.rest();
    pass(reader)?;
    Some(&from[..from.len() - reader.rest().len()])
}

#[cfg(test)]
mod tests {
    use alloc::boxed::Box;
    use alloc::vec;

    use serde_json::{Value, json};

    use super::*;

    /// A shape, a wider one, and JSON that both take.
    #[derive(Clone)]
    struct Case(&'static Shape, &'static Shape, Value);

    fn leak(shape: Shape) -> &'static Shape {
        Box::leak(Box::new(shape))
    }

    fn parts(parts: &[Part]) -> &'static [Part] {
        parts.to_vec().leak()
    }

    fn within_each_shape(Case(old, new, json): Case) -> Vec<Case> {
        let case = |old, new, json| Case(leak(old), leak(new), json);
        let byte = Part::plain("byte", &Shape::Number(1, false));
        let optional = Part::plain("optional", &Shape::Option(&Shape::Bool));
        let retired = Part { name: "retired", is_retired: true, ..byte };
        let [was, is] = [old, new].map(|shape| Part::plain("value", shape));
        let renamed = Part { name: "renamed", was: &["value"], ..is };
        let mut all = vec![
            case(Shape::List(old, 2), Shape::List(new, 300), json!([json, json])),
            case(Shape::Array(old, 1), Shape::Array(new, 1), json!([json])),
            case(Shape::Tuple(parts(&[was, byte])), Shape::Tuple(parts(&[is, byte])), json!([json, 7])),
            case(Shape::Enum(parts(&[was])), Shape::Enum(parts(&[byte, renamed])), json!({"value": json})),
            case(
                Shape::Struct(parts(&[was, retired, byte])),
                Shape::Struct(parts(&[byte, optional, renamed, Part { name: "other", ..retired }])),
                json!({"value": json, "byte": 7}),
            ),
        ];
        if !matches!(new, Shape::Option(_)) {
            all.push(Case(old, leak(Shape::Option(new)), json.clone()));
            all.extend([json, Value::Null].map(|json| case(Shape::Option(old), Shape::Option(new), json)));
        }
        all
    }

    fn bytes_of(shape: &Shape, json: &Value) -> Vec<u8> {
        let mut bytes = Vec::new();
        crate::json::encode(shape, json, &mut Writer::event(VERSION, |it| bytes.extend_from_slice(it)))
            .unwrap();
        bytes
    }

    #[test]
    fn z41_a_widened_event_has_the_bytes_of_its_json() {
        let mut cases = vec![
            Case(&Shape::Number(1, false), &Shape::Number(2, true), json!(200)),
            Case(&Shape::Number(2, true), &Shape::Number(16, true), json!(-300)),
            Case(&Shape::Decimal(1), &Shape::Decimal(3), json!("-1.5")),
            Case(&Shape::Text(5), &Shape::Text(300), json!("text")),
            Case(&Shape::Bool, &Shape::Bool, json!(true)),
        ];
        for _ in 0..3 {
            cases = cases.into_iter().flat_map(within_each_shape).collect();
            for Case(old, new, json) in &cases {
                assert_eq!(widen(old, new, &bytes_of(old, json)), Some(bytes_of(new, json)), "{json}");
            }
        }
        assert_eq!(widen(&Shape::Decimal(0), &Shape::Decimal(2), &i64::MAX.to_le_bytes()), None);
    }
}
