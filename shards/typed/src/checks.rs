//! An author's mistakes that the compiler finds. Each panic here is a compile error. Descriptions get these checks.

use assize_domain::modules::FUEL_MAX;
use assize_domain::reach::{LARGE_RESPONSE_BYTES_MAX, LARGE_STATE_BYTES_MAX};
use assize_domain::{
    ENTITY_STATE_BYTES_MAX, EVENT_ENTITIES_MAX, WIDE_EVENT_ENTITIES_MAX, WIDE_STATE_BYTES_MAX,
};
use assize_wire::limits::EVENT_PAYLOAD_BYTES_MAX;

use self::Piece::{Number, Words};
use crate::entity::Kind;
use crate::envelope::{OWN_HEAD_BYTES, RESPONSE_HEAD_BYTES};
use crate::id::Key;
use crate::index::{Declared, ENTRY_BYTES_MAX};
use crate::key::KEY_BYTES_MAX;
use crate::logic::Signature;
use crate::shape::{Extent, Part, Shape};
use crate::{Entity, Logic};

/// Refuses a type that has no single encoding, in bytes or in JSON.
pub const fn check_data(name: &str, shape: &Shape) {
    let mut mistake = Mistake::NONE;
    find_in_data(name, shape, &mut mistake);
    mistake.raise();
}

pub(crate) const fn find_in_data(name: &str, shape: &Shape, mistake: &mut Mistake) {
    const OPEN: &str = "` holds a type with `since` fields, which may only stand last and in no list. \
        Use a struct without `since` in that place";
    match *shape {
        Shape::Text(most) | Shape::List(_, most) if most > EVENT_PAYLOAD_BYTES_MAX => mistake.note(&[
            Words("`"),
            Words(name),
            Words("` has a `Text` or a `List` that is longer than 4096"),
        ]),
        Shape::Label(0 | 256..) => {
            mistake.note(&[Words("`"), Words(name), Words("` needs a `Label` of 1 to 255 bytes")])
        }
        Shape::Option(Shape::Option(_) | Shape::Unit) => mistake.note(&[
            Words("`"),
            Words(name),
            Words("` has an `Option` of something that JSON writes as null, too. Use an enum"),
        ]),
        Shape::Decimal(19..) => {
            mistake.note(&[Words("`"), Words(name), Words("` has a `Decimal` with more than 18 digits")])
        }
        Shape::List(item, _) | Shape::Array(item, _) if item.is_open() => {
            mistake.note(&[Words("`"), Words(name), Words(OPEN)])
        }
        Shape::List(inner, _) | Shape::Option(inner) | Shape::Array(inner, _) => {
            find_in_data(name, inner, mistake)
        }
        Shape::Struct(parts) | Shape::Enum(parts) | Shape::Tuple(parts) => {
            let mut at: usize = 0;
            while at < parts.len() {
                find_in_data(name, parts[at].shape, mistake);
                if !matches!(shape, Shape::Enum(_)) && at + 1 < parts.len() && parts[at].shape.is_open() {
                    mistake.note(&[Words("`"), Words(name), Words(OPEN)]);
                }
                at += 1;
            }
        }
        _ => {}
    }
}

/// Refuses an entity whose state could be too large.
pub const fn check_entity<T: Entity>(name: &str, is_wide: bool, is_large: bool) {
    let mut mistake = Mistake::NONE;
    if matches!(T::Key::TEXT_BYTES_MAX, Some(0)) {
        mistake.note(&[Words("the ids of `"), Words(name), Words("` need at least one byte")]);
    }
    find_in_key(name, &T::KIND, T::INDEXES, &mut mistake);
    let limit: usize = if is_large {
        LARGE_STATE_BYTES_MAX
    } else if is_wide {
        WIDE_STATE_BYTES_MAX
    } else {
        ENTITY_STATE_BYTES_MAX
    };
    find_in_state(name, &T::KIND, T::SHAPE, limit, &mut mistake);
    mistake.raise();
}

pub(crate) const fn find_in_state(
    name: &str,
    kind: &Kind,
    state: &Shape,
    limit: usize,
    mistake: &mut Mistake,
) {
    let fields = kind.field_bytes(state.extent());
    let id = kind.text_bytes();
    if fields + id > limit {
        mistake.note(&[
            Words("a state of `"),
            Words(name),
            Words("` can take "),
            Number(fields + id),
            Words(" bytes, "),
            Number(id),
            Words(" of them for its id. The limit is "),
            Number(limit),
            Words(": shorten a text or a list, or move fields to a second entity"),
            Words(if limit == LARGE_STATE_BYTES_MAX {
                ""
            } else {
                ". With `wide` in `#[entity(…)]` it may take 232, and with `large` 3900"
            }),
        ]);
    }
}

/// Refuses a key or an index that has no order, or is too long.
pub(crate) const fn find_in_key(name: &str, kind: &Kind, mut indexes: &[Declared], mistake: &mut Mistake) {
    if let Some(key) = kind.key
        && (kind.key_bytes > KEY_BYTES_MAX || !is_sorted(key, true))
    {
        mistake.note(&[
            Words("the key of `"),
            Words(name),
            Words("` may have 47 bytes of numbers, `Uuid`, `Time`, `Text` and `Label`"),
        ]);
    }
    while let [index, rest @ ..] = indexes {
        let (the, name) = (Words("the index `"), Words(index.name));
        if !is_sorted(index.equal, false) || !is_sorted(index.order, false) {
            mistake.note(&[the, name, Words("` cannot have a list, a struct, or an enum with fields")]);
        } else if index.equal.extent().bytes > ENTRY_BYTES_MAX || index.name.len() > ENTRY_BYTES_MAX {
            mistake.note(&[
                the,
                name,
                Words("` may have 120 bytes in the fields of `equal`, and in its name"),
            ]);
        } else if index.order.extent().bytes + kind.key_bytes > ENTRY_BYTES_MAX {
            mistake.note(&[
                the,
                name,
                Words("` may have 120 bytes in the fields of `order` and the id together"),
            ]);
        } else if kind.partition.is_none()
            && kind.is_partitioned
            && let Some(first) = index.first_id()
            && !(first.is_partitioned && first.key.is_some())
        {
            mistake.note(&[
                the,
                name,
                Words("` lies in the partition of its first id, so that kind needs a key and `partition`"),
            ]);
        }
        indexes = rest;
    }
}

const fn is_sorted(shape: &Shape, is_key: bool) -> bool {
    match *shape {
        Shape::Number(..)
        | Shape::Uuid
        | Shape::Time
        | Shape::Text(_)
        | Shape::Label(_)
        | Shape::Tuple([])
        | Shape::Enum([]) => true,
        Shape::Tuple([first, rest @ ..]) => {
            !(is_key && matches!(first.shape, Shape::Tuple(_)))
                && is_sorted(first.shape, is_key)
                && is_sorted(&Shape::Tuple(rest), is_key)
        }
        _ if is_key => false,
        Shape::Enum([first, rest @ ..]) => {
            matches!(first.shape, Shape::Unit) && is_sorted(&Shape::Enum(rest), false)
        }
        Shape::Option(inner) | Shape::Array(inner, _) => is_sorted(inner, false),
        _ => !matches!(shape, Shape::List(..) | Shape::Struct(_)),
    }
}

/// Refuses a domain whose events or responses the engine could not take.
pub(crate) const fn check_logic<L: Logic>() {
    let mut mistake = Mistake::NONE;
    if *L::VERSIONS.start() == 0 || *L::VERSIONS.start() > *L::VERSIONS.end() {
        mistake.note(&[
            Words("the `VERSIONS` of `"),
            Words(L::NAME),
            Words("` must be a range such as `1..=2`"),
        ]);
    }
    find_in_signature(&Signature::of::<L>(), L::WIDE_EVENTS, &mut mistake);
    mistake.raise();
}

pub(crate) const fn find_in_signature(signature: &Signature, is_wide: bool, mistake: &mut Mistake) {
    let Shape::Enum(events) = *signature.events else {
        return mistake.note(&[
            Words("the events of `"),
            Words(signature.name),
            Words("` must be the variants of an enum"),
        ]);
    };
    if signature.fuel == 0 || signature.fuel > FUEL_MAX {
        mistake.note(&[Words("`FUEL` must lie between 1 and "), Number(FUEL_MAX as usize)]);
    }
    let mut at: usize = 0;
    while at < events.len() {
        check_event(&events[at], is_wide, mistake);
        at += 1;
    }
    find_in_data("Response", signature.response, mistake);
    let (bytes, limit) = (signature.response.extent().bytes, LARGE_RESPONSE_BYTES_MAX - RESPONSE_HEAD_BYTES);
    if bytes > limit {
        let what = Words("` can take ");
        mistake.note(&[
            Words("a response of `"),
            Words(signature.name),
            what,
            Number(bytes),
            Words(" bytes. The limit is "),
            Number(limit),
        ]);
    }
    let mut kinds: Kinds = [None; 1 << u8::BITS];
    check_kinds(signature.events, &mut kinds, mistake);
    check_kinds(signature.response, &mut kinds, mistake);
}

const fn check_event(event: &Part, is_wide: bool, mistake: &mut Mistake) {
    let ids_max: usize = if is_wide { WIDE_EVENT_ENTITIES_MAX } else { EVENT_ENTITIES_MAX };
    let (the, name) = (Words("the event `"), Words(event.name));
    let Extent { bytes, text_bytes, ids, .. } = event.shape.extent();
    let (bytes, limit): (usize, usize) = (1 + bytes + text_bytes, EVENT_PAYLOAD_BYTES_MAX - OWN_HEAD_BYTES);
    if equal(event.name, "inspect") || equal(event.name, "timer") {
        mistake.note(&[the, name, Words("` exists in every typed domain: give yours another name")]);
    } else if ids == 0 {
        mistake.note(&[the, name, Words("` touches no entity: give it an `Id` field")]);
    } else if ids > ids_max {
        mistake.note(&[
            the,
            name,
            Words("` can hold "),
            Number(ids),
            Words(" ids. The limit is "),
            Number(ids_max),
            Words(if is_wide { "" } else { ", or 64 with `const WIDE_EVENTS: bool = true`" }),
        ]);
    } else if bytes > limit {
        mistake.note(&[
            the,
            name,
            Words("` can take "),
            Number(bytes),
            Words(" bytes. The limit is "),
            Number(limit),
            Words(": shorten a list or a text in it"),
        ]);
    }
}

/// The kinds that were seen, by their numbers.
type Kinds = [Option<&'static Kind>; 1 << u8::BITS];

const fn check_kinds(shape: &'static Shape, kinds: &mut Kinds, mistake: &mut Mistake) {
    match shape {
        Shape::Id(kind) => match kinds[kind.number as usize].replace(kind) {
            Some(other) if !equal(other.path, kind.path) => mistake.note(&[
                Words("`"),
                Words(other.path),
                Words("` and `"),
                Words(kind.path),
                Words("` both have kind "),
                Number(kind.number as usize),
                Words(": give each entity its own"),
            ]),
            _ => {}
        },
        Shape::List(inner, _) | Shape::Option(inner) | Shape::Array(inner, _) => {
            check_kinds(inner, kinds, mistake)
        }
        Shape::Struct(parts) | Shape::Enum(parts) | Shape::Tuple(parts) => {
            let mut at: usize = 0;
            while at < parts.len() {
                check_kinds(parts[at].shape, kinds, mistake);
                at += 1;
            }
        }
        _ => {}
    }
}

const fn equal(one: &str, other: &str) -> bool {
    let (one, other, mut at): (&[u8], &[u8], usize) = (one.as_bytes(), other.as_bytes(), 0);
    while at < one.len() && at < other.len() && one[at] == other[at] {
        at += 1;
    }
    at == one.len() && at == other.len()
}

/// A piece of a message. `format!` does not run while compiling.
#[derive(Clone, Copy)]
enum Piece<'a> {
    Words(&'a str),
    Number(usize),
}

/// The message about the first mistake that was found.
pub(crate) struct Mistake {
    message: [u8; 2048],
    length: usize,
}

impl Mistake {
    pub(crate) const NONE: Mistake = Mistake { message: [0; 2048], length: 0 };

    const fn note(&mut self, pieces: &[Piece<'_>]) {
        if self.length == 0 {
            self.length = write(pieces, &mut self.message);
        }
    }

    pub(crate) const fn message(&self) -> Option<&str> {
        match str::from_utf8(self.message.split_at(self.length).0) {
            Ok(message) if self.length > 0 => Some(message),
            _ => None,
        }
    }

    const fn raise(&self) {
        if let Some(message) = self.message() {
            panic!("{}", message);
        }
    }
}

/// Returns the length of the message.
const fn write(mut pieces: &[Piece<'_>], message: &mut [u8]) -> usize {
    let mut length = 0;
    while let [piece, rest @ ..] = pieces {
        let room: &mut [u8] = message.split_at_mut(length).1;
        match *piece {
            Words(words) => {
                room.split_at_mut(words.len()).0.copy_from_slice(words.as_bytes());
                length += words.len();
            }
            Number(mut number) => {
                let mut digits: usize = if number == 0 { 1 } else { number.ilog10() as usize + 1 };
                length += digits;
                while digits > 0 {
                    digits -= 1;
                    room[digits] = b'0' + (number % 10) as u8;
                    number /= 10;
                }
            }
        }
        pieces = rest;
    }
    length
}
