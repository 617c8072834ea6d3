//! What an author declares of a call, and which declarations are refused (I7).

use super::{Answer, Progress};
use crate::data::Reader;
use crate::describe::type_of;
use crate::description::{Field, KindType, Type};
use crate::entity::{Kind, MISFIT};
use crate::shape::Shape;
use crate::{Data, Entity, Id, Result, Tx};

/// [`answer`] with an author's hook.
pub struct Hook(pub fn(&mut Tx<'_>, &[u8]) -> u16);

impl Hook {
    /// That of a kind whose rules are in Rust.
    pub(crate) fn of(kind: &Kind) -> Option<&'static Hook> {
        kind.stored().call?.hook?.downcast_ref()
    }
}

/// Calls a hook with the id and the fields of an answered call. Returns the reason of its rejection, or 0.
///
/// # Panics
/// If the bytes are no such call.
pub fn answer<T: Entity, Reply: Data, R>(
    hook: impl FnOnce(&mut Tx<'_>, Id<T>, T, Answer<Reply>) -> Result<(), R>,
    progress: impl FnOnce(&T) -> &Progress<Reply>,
    tx: &mut Tx<'_>,
    call: &[u8],
) -> u16 {
    let (id, call): (Id<T>, T) = Reader::stored(call).whole().expect(MISFIT);
    let answer = progress(&call).answer().expect("only an answered call has its hook run");
    hook(tx, id, call, answer).map_or_else(|rejection| rejection.number, |()| 0)
}

/// Says why a kind cannot be a call, if it is declared as one.
pub(crate) fn check_call(kind: &KindType) -> core::result::Result<(), &'static str> {
    let Some(call) = &kind.call else { return Ok(()) };
    if !assize_domain::modules::is_name(&call.to) || call.to.len() > 64 {
        return Err("`to` names a section of the replicas' configuration, and is no URL: \
            it has at most 64 lower-case letters, digits, - and _, and begins with a letter");
    }
    if !is_path(&call.path) {
        return Err("`path` must begin with one `/`, must not have `..`, \
            and has at most 255 letters, digits and `-._~/?=&:@+,`");
    }
    if kind.timer || kind.compact || kind.history || !kind.indexes.is_empty() {
        return Err("a call cannot have a timer, an index, `compact` or `history`");
    }
    let [body, keep, progress] = &kind.fields[..] else { return Err(FIELDS) };
    let reply = reply_in(&progress.holds).ok_or(FIELDS)?;
    if [&body.name, &keep.name, &progress.name] != ["body", "keep", "progress"] || progress.added {
        return Err(FIELDS);
    }
    if ids_in(&body.holds) + ids_in(&reply) > 0 {
        return Err("only `keep` can hold ids, since an id may have only the hash of its text: \
            use a text or a number in `body` and in the reply");
    }
    if ids_in(&keep.holds) > super::step::KEPT_IDS_MAX {
        return Err("`keep` can hold at most 15 ids");
    }
    Ok(())
}

/// Says why a domain with these events cannot have calls.
pub(crate) fn check_events(events: &Shape) -> core::result::Result<(), &'static str> {
    let Shape::Enum(events) = events else { return Ok(()) };
    if events.len() > usize::from(assize_domain::calls::CALL_TAG) {
        return Err("a domain with calls has at most 253 events");
    }
    if events.iter().any(|event| event.name == "call") {
        return Err("the event `call` exists in every domain with calls: give yours another name");
    }
    Ok(())
}

/// Such a path stays below the destination's URL, and cannot end the line of a request.
fn is_path(path: &str) -> bool {
    let is_plain = |letter: u8| letter.is_ascii_alphanumeric() || b"-._~/?=&:@+,".contains(&letter);
    let begins_well = path.is_empty() || path.starts_with('/') && !path.starts_with("//");
    begins_well && path.len() <= 255 && path.bytes().all(is_plain) && !path.contains("..")
}

/// The type of the reply, if this is the type of some [`Progress`].
fn reply_in(progress: &Type) -> Option<Type> {
    let mut progress = progress.clone();
    let Type::Option(record) = &mut progress else { return None };
    let Type::Struct(fields) = &mut **record else { return None };
    let Type::Option(answer) = &mut fields.last_mut()?.holds else { return None };
    let Type::Enum(variants) = &mut **answer else { return None };
    let reply = core::mem::replace(&mut variants.first_mut()?.holds, Type::Unit);
    (progress == type_of(<Progress<()>>::SHAPE, u16::MAX)).then_some(reply)
}

/// The most ids that a value holds.
fn ids_in(holds: &Type) -> usize {
    let of_field = |field: &Field| ids_in(&field.holds);
    match holds {
        Type::Id(_) => 1,
        Type::Option(value) => ids_in(value),
        Type::List(item, count) | Type::Array(item, count) => ids_in(item) * usize::from(*count),
        Type::Tuple(items) => items.iter().map(ids_in).sum(),
        Type::Struct(fields) => fields.iter().map(of_field).sum(),
        Type::Enum(variants) => variants.iter().map(of_field).max().unwrap_or(0),
        _ => 0,
    }
}

const FIELDS: &str = "a call has the fields `body`, `keep` and `progress: Progress<Reply>`, in this order";
