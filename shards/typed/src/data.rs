//! Values as bytes: [`Data`], and what it reads from and writes to. Each value has exactly one encoding.

use alloc::vec::Vec;

use assize_domain::EntityId;

use crate::Uuid;
use crate::entity::Kind;
use crate::id;
use crate::shape::{Reaches, Shape, length_bytes};
use crate::sink::{Room, Sink};

// Only tiny implementations may have `inline(always)`. A build without optimisation obeys that, too, and then keeps the
// locals of all fields of all events in one frame of the stack.
/// A value in an event, a state or a response. `#[derive(Data)]` implements it; nobody does so by hand.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be part of an event, a state or a response",
    label = "it has no fixed size, or no single encoding",
    note = "use `u8` to `i128`, `bool`, `Decimal<N>`, `Uuid`, `Time`, `Text<N>`, `List<T, N>`, `Option<T>`, `Id<T>`",
    note = "or a `Label<N>`, an array, a tuple, or a type with `#[derive(Data)]`",
    note = "for a `String` use `Text<N>`, for a `Vec` use `List<T, N>`, and for a float use `Decimal<N>`"
)]
pub trait Data: Sized {
    #[doc(hidden)]
    const SHAPE: &'static Shape;

    /// What `#[reach]` and `#[query]` say of the variants.
    #[doc(hidden)]
    const REACHES: &'static [Reaches] = &[];

    #[doc(hidden)]
    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<Self>;

    #[doc(hidden)]
    fn write(&self, writer: &mut Writer<impl Sink>);

    /// Reads a value and passes it on. An enum calls `then` once for each variant, so the compiler knows in each call
    /// how many ids there were, and where.
    #[doc(hidden)]
    #[inline(always)]
    fn read_then<'a, N: Note<'a>, R>(
        mut reader: Reader<'a, N>,
        then: impl FnOnce(Self, Reader<'a, N>) -> Option<R>,
    ) -> Option<R> {
        then(Self::read(&mut reader)?, reader)
    }

    /// The derive writes this into the author's crate, so it shows whether that crate checks for overflows.
    #[doc(hidden)]
    fn add_one(number: u8) -> u8 {
        number.wrapping_add(1)
    }
}

/// Hears of each id in an event, with its text if the event carries one.
pub trait Note<'a> {
    /// The next id.
    fn note(&mut self, entity: EntityId, text: &'a [u8]);

    /// The next id is this key. Its name may cost a hash, so only who needs that computes it. Returns the name, or
    /// zero.
    fn note_key(&mut self, _kind: &Kind, _key: &'a [u8]) -> EntityId {
        EntityId(0)
    }
}

impl<'a, F: FnMut(EntityId, &'a [u8])> Note<'a> for F {
    #[inline(always)]
    fn note(&mut self, entity: EntityId, text: &'a [u8]) {
        self(entity, text);
    }
}

/// Bytes that are being read.
pub struct Reader<'a, N> {
    rest: &'a [u8],
    /// What a later version added is not read.
    version: u16,
    /// Only an event has this, and only there a long id is followed by its text.
    note: Option<N>,
    /// A long id is an error if this is false. Code for short ids alone is much faster.
    takes_long_ids: bool,
    /// The bytes are the fields of a `compact` kind.
    pub(crate) is_compact: bool,
    /// The rules have stored these bytes, so it does not check the characters of texts again.
    pub(crate) is_trusted: bool,
}

/// A reader that hears of no ids.
pub(crate) type StoredReader<'a> = Reader<'a, fn(EntityId, &'a [u8])>;

impl<'a> StoredReader<'a> {
    /// Over the fields of a state of this kind.
    #[inline(always)]
    pub(crate) fn state(kind: &Kind, fields: &'a [u8]) -> StoredReader<'a> {
        Reader { is_compact: kind.is_compact, ..Reader::stored(fields) }
    }

    /// Over a key or a response.
    #[inline(always)]
    pub(crate) fn stored(bytes: &'a [u8]) -> StoredReader<'a> {
        Reader {
            rest: bytes,
            version: u16::MAX,
            note: None,
            takes_long_ids: true,
            is_compact: false,
            is_trusted: false,
        }
    }
}

impl<'a, N: Note<'a>> Reader<'a, N> {
    #[inline(always)]
    pub(crate) fn event(bytes: &'a [u8], version: u16, note: N) -> Reader<'a, N> {
        Reader {
            rest: bytes,
            version,
            note: Some(note),
            takes_long_ids: true,
            is_compact: false,
            is_trusted: false,
        }
    }

    #[inline(always)]
    pub(crate) fn with_long_ids(self, takes_long_ids: bool) -> Reader<'a, N> {
        Reader { takes_long_ids, ..self }
    }

    /// The one value that all the bytes are.
    #[inline(always)]
    pub(crate) fn whole<T: Data>(mut self) -> Option<T> {
        let value: T = T::read(&mut self)?;
        self.is_done().then_some(value)
    }

    /// Reads a large value in a function of its own. That gets a copy of the reader, so this one can stay in registers.
    #[inline(always)]
    fn apart<T: Data>(&mut self) -> Option<T> {
        #[inline(never)]
        fn read<'a, T: Data>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<T> {
            T::read(reader)
        }
        core::hint::cold_path();
        let mut copy = Reader { note: self.note.take(), ..*self };
        let value = read(&mut copy);
        self.rest = copy.rest;
        self.note = copy.note;
        value
    }

    /// What heard of the ids, if all the bytes were read.
    #[inline(always)]
    pub(crate) fn finish(self) -> Option<N> {
        if self.is_done() { self.note } else { None }
    }

    #[inline(always)]
    pub(crate) fn rest(&self) -> &'a [u8] {
        self.rest
    }

    #[inline(always)]
    pub(crate) fn is_done(&self) -> bool {
        self.rest.is_empty()
    }

    /// Whether the version that is read has what version `since` added.
    #[inline(always)]
    pub fn knows(&self, since: u16) -> bool {
        since == 1 || since <= self.version
    }

    /// The next byte.
    #[inline(always)]
    pub fn byte(&mut self) -> Option<u8> {
        self.array().map(u8::from_le_bytes)
    }

    #[inline(always)]
    pub(crate) fn array<const BYTES: usize>(&mut self) -> Option<[u8; BYTES]> {
        let (array, rest) = self.rest.split_first_chunk()?;
        self.rest = rest;
        Some(*array)
    }

    #[inline]
    pub(crate) fn text(&mut self, bytes_max: usize) -> Option<&'a str> {
        let length: usize = self.length(bytes_max)?;
        str::from_utf8(self.take(length)?).ok().filter(|text| !text.contains('\0'))
    }

    /// The text of a label. It is empty if a UUID follows, which has no other encoding.
    #[inline(always)]
    pub(crate) fn label_text(&mut self, bytes_max: usize) -> Option<&'a str> {
        match self.length(bytes_max)? {
            0 => Some(""),
            length => checked_label(self.take(length)?),
        }
    }

    #[inline(always)]
    pub(crate) fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.rest.split_at_checked(length)?;
        self.rest = rest;
        Some(taken)
    }

    /// Of a text or a list with this bound.
    #[inline(always)]
    pub(crate) fn length(&mut self, most: usize) -> Option<usize> {
        let length: u16 =
            if length_bytes(most) == 1 { self.byte()?.into() } else { u16::from_le_bytes(self.array()?) };
        Some(length.into()).filter(|length| *length <= most)
    }

    /// The bytes of the key that is an id of this kind, behind its name or zero.
    #[inline(always)]
    pub(crate) fn key<K: Data>(&mut self, kind: &Kind) -> Option<(EntityId, &'a [u8])> {
        self.take_key(kind, length_of::<K>(self.rest)?)
    }

    /// The same for a key that is known to have this length.
    #[inline(always)]
    pub(crate) fn take_key(&mut self, kind: &Kind, length: usize) -> Option<(EntityId, &'a [u8])> {
        let key: &[u8] = self.take(length)?;
        match &mut self.note {
            Some(note) => Some((note.note_key(kind, key), key)),
            None => Some((EntityId(0), key)),
        }
    }

    /// An id, and its text if one follows. Whether the two belong together is decided against the entity's state.
    #[inline(always)]
    pub(crate) fn id(&mut self, kind: &Kind) -> Option<(EntityId, &'a [u8])> {
        // The byte in memory is compared in one instruction. That of the number takes three.
        let tag: u8 = *self.rest.get(id::ID_BYTES - 1)?;
        let entity = EntityId(u128::from_le_bytes(self.array()?));
        let mut text: &[u8] = &[];
        if tag != kind.number {
            if !self.takes_long_ids || !kind.has(entity) {
                return None;
            }
            if self.note.is_some() {
                (text, self.rest) = id::split_long_text(kind.text_bytes_max?, self.rest)?;
            }
        }
        if let Some(note) = &mut self.note {
            note.note(entity, text);
        }
        Some((entity, text))
    }

    /// A field that version `since` added.
    #[inline]
    pub fn added<T: Data>(&mut self, since: u16) -> Option<Option<T>> {
        if self.has_added(since)? { T::read(self).map(Some) } else { Some(None) }
    }

    /// Whether such a field has a value.
    #[inline]
    pub(crate) fn has_added(&mut self, since: u16) -> Option<bool> {
        match self.byte() {
            None => Some(false),
            // A `None` at the end takes no byte. Written out, it would be a second encoding.
            Some(0) if !self.is_done() => Some(false),
            Some(1) if self.knows(since) => Some(true),
            Some(_) => None,
        }
    }
}

/// Of the value at the front of these bytes.
#[inline]
fn length_of<T: Data>(bytes: &[u8]) -> Option<usize> {
    let mut reader = Reader::stored(bytes);
    T::read(&mut reader)?;
    Some(bytes.len() - reader.rest.len())
}

#[inline(never)]
fn checked_label(bytes: &[u8]) -> Option<&str> {
    str::from_utf8(bytes).ok().filter(|text| !text.contains('\0') && Uuid::parse(text).is_none())
}

/// Where bytes go.
pub struct Writer<O> {
    out: O,
    /// What a later version added is not written.
    version: u16,
    is_event: bool,
    /// It writes the fields of a `compact` kind.
    pub(crate) is_compact: bool,
    /// Added fields without a value, whose bytes are only written if one with a value follows.
    nones: usize,
    /// A variant of a later version was written, so the bytes must not be used.
    pub(crate) is_too_new: bool,
}

impl<O: FnMut(&[u8])> Writer<O> {
    #[inline(always)]
    pub(crate) fn stored(version: u16, out: O) -> Writer<O> {
        Writer::to(version, out)
    }

    #[inline(always)]
    pub(crate) fn event(version: u16, out: O) -> Writer<O> {
        Writer { is_event: true, ..Writer::to(version, out) }
    }
}

impl<O: Sink> Writer<O> {
    #[inline(always)]
    fn to(version: u16, out: O) -> Writer<O> {
        Writer { out, version, is_event: false, is_compact: false, nones: 0, is_too_new: false }
    }

    /// Writes a value that the rules have made.
    #[inline(always)]
    fn whole(mut self, value: &impl Data) -> O {
        value.write(&mut self);
        assert!(!self.is_too_new, "the rules used a variant that their version lacks: check `tx.version()`");
        self.out
    }

    #[inline(always)]
    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        self.out.put(bytes);
    }

    /// The first `length` of these bytes. The others are zeros.
    #[inline(always)]
    pub(crate) fn padded(&mut self, padded: &[u8], length: usize) {
        self.out.put_padded(padded, length);
    }

    #[inline(always)]
    pub(crate) fn length(&mut self, length: usize, most: usize) {
        self.bytes(&(length as u16).to_le_bytes()[..length_bytes(most)]);
    }

    #[inline]
    pub(crate) fn text(&mut self, text: &[u8], most: usize) {
        self.length(text.len(), most);
        self.bytes(text);
    }

    #[inline]
    pub(crate) fn id(&mut self, entity: EntityId, text: &str) {
        self.bytes(&entity.0.to_le_bytes());
        if self.is_event && id::is_long(entity) {
            self.text(text.as_bytes(), u8::MAX.into());
        }
    }

    /// Begins a variant that version `since` added.
    #[inline(always)]
    pub fn variant(&mut self, number: u8, since: u16) {
        self.is_too_new |= since > 1 && since > self.version;
        self.bytes(&[number]);
    }

    /// A field that version `since` added. An earlier version leaves it out, as the program that lacked it did.
    #[inline]
    pub fn added<T: Data>(&mut self, since: u16, value: &Option<T>) {
        let value: Option<&T> = value.as_ref().filter(|_| since <= self.version);
        self.begin_added(value.is_some());
        if let Some(value) = value {
            value.write(self);
        }
    }

    #[inline]
    pub(crate) fn begin_added(&mut self, has_value: bool) {
        if has_value {
            (0..core::mem::take(&mut self.nones)).for_each(|_| self.bytes(&[0]));
            self.bytes(&[1]);
        } else {
            self.nones += 1;
        }
    }
}

/// Writes the fields of a state, or a response, and returns their length.
#[inline(always)]
pub(crate) fn store(value: &impl Data, version: u16, room: &mut [u8]) -> usize {
    room.len() - Writer::to(version, Room(room)).whole(value).0.len()
}

/// The same for the fields of a state of this kind.
#[inline(always)]
pub(crate) fn store_state(kind: &Kind, state: &impl Data, room: &mut [u8]) -> usize {
    room.len()
        - Writer { is_compact: kind.is_compact, ..Writer::to(u16::MAX, Room(room)) }.whole(state).0.len()
}

/// Writes the fields of a state of this kind at the end of a buffer.
#[inline(always)]
pub(crate) fn append_state<T: Data>(kind: &Kind, state: &T, version: u16, out: &mut Vec<u8>) {
    let is_compact = kind.is_compact;
    // Clearing the room for the longest value costs less than a check of the buffer for each field, unless that is
    // long.
    let most = kind.field_bytes(const { T::SHAPE.extent() });
    if most > 1024 {
        _ = Writer { is_compact, ..Writer::stored(version, |piece| out.extend_from_slice(piece)) }
            .whole(state);
        return;
    }
    let from = out.len();
    out.resize(from + most, 0);
    let writer = Writer { is_compact, ..Writer::to(version, Room(&mut out[from..][..most])) };
    let unused = writer.whole(state).0.len();
    out.truncate(from + most - unused);
}

/// Writes a response piece by piece.
#[inline(always)]
pub(crate) fn emit(value: &impl Data, version: u16, out: impl FnMut(&[u8])) {
    _ = Writer::stored(version, out).whole(value);
}

macro_rules! numbers {
    ($($type:ty)*) => {
        $(impl Data for $type {
            const SHAPE: &'static Shape = &Shape::Number(size_of::<$type>(), <$type>::MIN != 0);

            #[inline(always)]
            fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<$type> {
                reader.array().map(<$type>::from_le_bytes)
            }

            #[inline(always)]
            fn write(&self, writer: &mut Writer<impl Sink>) {
                writer.bytes(&self.to_le_bytes());
            }
        })*
    };
}

numbers!(u8 u16 u32 u64 i8 i16 i32 i64);

impl Data for () {
    const SHAPE: &'static Shape = &Shape::Unit;

    fn read<'a>(_: &mut Reader<'a, impl Note<'a>>) -> Option<()> {
        Some(())
    }

    fn write(&self, _: &mut Writer<impl Sink>) {}
}

impl Data for bool {
    const SHAPE: &'static Shape = &Shape::Bool;

    #[inline]
    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<bool> {
        reader.byte().filter(|byte| *byte <= 1).map(|byte| byte == 1)
    }

    #[inline]
    fn write(&self, writer: &mut Writer<impl Sink>) {
        writer.bytes(&[u8::from(*self)]);
    }
}

impl<T: Data> Data for Option<T> {
    const SHAPE: &'static Shape = &Shape::Option(T::SHAPE);

    #[inline]
    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<Option<T>> {
        match reader.byte()? {
            0 => Some(None),
            1 if const { size_of::<T>() <= 16 } => T::read(reader).map(Some),
            1 => reader.apart().map(Some),
            _ => None,
        }
    }

    #[inline(always)]
    fn write(&self, writer: &mut Writer<impl Sink>) {
        self.is_some().write(writer);
        if let Some(value) = self {
            value.write(writer);
        }
    }
}
