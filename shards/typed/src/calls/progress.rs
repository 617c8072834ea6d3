//! [`Progress`] and [`Answer`]: how far a call is, and how it has ended.

use crate::data::{Note, Reader, Writer};
use crate::shape::{Part, Shape};
use crate::sink::Sink;
use crate::{Data, Text, Time, Uuid};

/// How a call has ended. `R` holds the members of the reply that the rules want, or is `()`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer<R> {
    /// The receiver has accepted it.
    Ok(R),
    /// The receiver has refused it, and no attempt can have taken effect.
    Refused {
        /// The HTTP status.
        status: u16,
        /// The start of the response.
        text: Text<100>,
    },
}

/// The last field of a call. The engine keeps it, whatever the rules store there.
///
/// A call is an entity with `#[entity(call(to = "payments", path = "/v1/payouts", answer = paid))]`, and the fields
/// `body`, `keep` and `progress`. `fn paid(&mut Tx, Id<T>, T, Answer<R>) -> Result<(), Reason>` runs once with its
/// answer. With `reach` beside it, that may use any entity in the partitions of the call and of the ids in `keep`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress<R>(Option<(Record, Option<Answer<R>>)>);

impl<R> Progress<R> {
    /// That of a call which the rules create.
    pub const NEW: Progress<R> = Progress(None);

    /// Whether the call may have taken effect. An event that changes or removes it then is rejected as `call_sent`.
    #[must_use]
    pub fn is_sent(&self) -> bool {
        self.0.as_ref().is_some_and(|(record, _)| record.is_sent())
    }

    /// The same with another type of reply, for a migration. `convert` only runs if an answer waits for its hook.
    #[must_use]
    pub fn map<New>(self, convert: impl FnOnce(R) -> New) -> Progress<New> {
        let converted = |answer| match answer {
            Answer::Ok(reply) => Answer::Ok(convert(reply)),
            Answer::Refused { status, text } => Answer::Refused { status, text },
        };
        Progress(self.0.map(|(record, answer)| (record, answer.map(converted))))
    }

    #[doc(hidden)]
    #[must_use]
    pub fn answer(&self) -> Option<Answer<R>>
    where
        R: Data,
    {
        // Through its bytes, so that a reply need not be `Clone`.
        let mut bytes = alloc::vec::Vec::new();
        crate::data::emit(self.0.as_ref()?.1.as_ref()?, u16::MAX, |piece| bytes.extend_from_slice(piece));
        Reader::stored(&bytes).whole()
    }
}

/// The part of a call's progress that has the same type in all calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Data)]
pub(super) struct Record {
    pub(super) key: Uuid,
    pub(super) phase: Phase,
    pub(super) attempts: u16,
    /// When its first attempt began, or the first one after an operator's retry. Until then it is 0.
    pub(super) since: Time,
    pub(super) due: Time,
    /// Of the last response, or 0.
    pub(super) status: u16,
    /// An attempt that is over may have taken effect.
    pub(super) in_doubt: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Data)]
pub(super) enum Phase {
    /// For its next attempt.
    Waiting,
    /// An attempt has no report yet.
    Sending,
    /// It waits for an operator.
    Parked,
    /// It waits for its hook.
    Answered,
}

impl Record {
    pub(super) fn is_sent(&self) -> bool {
        self.in_doubt || matches!(self.phase, Phase::Sending | Phase::Answered)
    }
}

impl<R: Data> Data for Answer<R> {
    const SHAPE: &'static Shape =
        &Shape::Enum(&[Part::plain("ok", R::SHAPE), Part::plain("refused", REFUSED)]);

    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<Answer<R>> {
        match reader.byte()? {
            0 => R::read(reader).map(Answer::Ok),
            1 => Some(Answer::Refused { status: Data::read(reader)?, text: Data::read(reader)? }),
            _ => None,
        }
    }

    fn write(&self, writer: &mut Writer<impl Sink>) {
        match self {
            Answer::Ok(reply) => {
                writer.variant(0, 1);
                reply.write(writer);
            }
            Answer::Refused { status, text } => {
                writer.variant(1, 1);
                status.write(writer);
                text.write(writer);
            }
        }
    }
}

impl<R: Data> Data for Progress<R> {
    const SHAPE: &'static Shape = &Shape::Option(&Shape::Struct(&with_answer(<Option<Answer<R>>>::SHAPE)));

    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<Progress<R>> {
        Data::read(reader).map(Progress)
    }

    fn write(&self, writer: &mut Writer<impl Sink>) {
        self.0.write(writer);
    }
}

/// The bytes of a [`Progress`] through the variant of its answer. A migration must keep those.
pub(crate) fn without_reply(progress: &[u8]) -> &[u8] {
    // A byte for each of the two options, and one for the variant.
    &progress[..progress.len().min(Record::SHAPE.extent_in(1).bytes + 3)]
}

const REFUSED: &Shape =
    &Shape::Struct(&[Part::plain("status", u16::SHAPE), Part::plain("text", <Text<100>>::SHAPE)]);

/// The fields of a [`Record`], and one more.
const fn with_answer(answer: &'static Shape) -> [Part; 8] {
    let Shape::Struct(fields) = Record::SHAPE else { unreachable!() };
    let mut parts = [Part::plain("answer", answer); 8];
    parts.split_at_mut(7).0.copy_from_slice(fields);
    parts
}
