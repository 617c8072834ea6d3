//! The types of responses (Z45). A kept response must be readable without its event, and after its type has changed.
//!
//! So its head says which type it has. [`ANSWER`] stands for the first type that all events shared. [`TYPED_ANSWER`] is
//! followed by the event whose own type it is, or [`COMMON`], and by the number of types that this had before.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use assize_domain::Verdict;

use crate::envelope::{ANSWER, RESPONSE_HEAD_BYTES, TYPED_ANSWER};
use crate::logic::Signature;
use crate::shape::Shape;

/// Those of one version.
#[derive(Clone)]
pub(crate) struct Responses {
    /// Of the events that have no type of their own.
    common: ResponseTypes,
    /// By the numbers of the events. It is empty if none ever had a type of its own.
    own: Vec<ResponseTypes>,
}

#[derive(Clone)]
pub(crate) struct ResponseTypes {
    /// The oldest comes first.
    pub(crate) formers: Vec<&'static Shape>,
    pub(crate) current: Option<&'static Shape>,
}

/// How an event responds now.
pub(crate) struct ResponseType {
    pub(crate) shape: &'static Shape,
    head: [u8; TYPED_HEAD_BYTES],
}

/// A response, as it is read.
pub(crate) struct Answer<'a> {
    pub(crate) shape: &'static Shape,
    pub(crate) value: &'a [u8],
    /// The event whose own type it has.
    pub(crate) event: Option<u8>,
    /// The rules in force have this type, too.
    pub(crate) is_current: bool,
}

impl Responses {
    pub(crate) fn new(common: ResponseTypes, own: Vec<ResponseTypes>) -> Responses {
        let has_any = own.iter().any(|types| types.current.is_some() || !types.formers.is_empty());
        Responses { common, own: if has_any { own } else { Vec::new() } }
    }

    pub(crate) fn of_source(signature: &Signature) -> Responses {
        let only = |current| ResponseTypes { formers: Vec::new(), current };
        let own = (0..signature.variants().len() as u8).map(|event| signature.response_variant(event));
        Responses::new(
            only(Some(signature.response)),
            own.map(|own| only(own.map(|(_, shape)| shape))).collect(),
        )
    }

    /// Whether any event has a type of its own.
    pub(crate) fn has_own(&self) -> bool {
        self.own.iter().any(|types| types.current.is_some())
    }

    #[inline]
    pub(crate) fn of(&self, event: u8) -> ResponseType {
        let own = self.own.get(usize::from(event)).filter(|types| types.current.is_some());
        let (event, types) = own.map_or((COMMON, &self.common), |types| (event, types));
        ResponseType {
            shape: types.current.unwrap_or(&Shape::Unit),
            head: [TYPED_ANSWER, event, types.formers.len() as u8],
        }
    }

    /// Present and former ones.
    pub(crate) fn all(&self) -> impl Iterator<Item = &'static Shape> {
        self.own
            .iter()
            .chain([&self.common])
            .flat_map(|types| types.formers.iter().copied().chain(types.current))
    }

    /// The most that a response of this version takes, with its head.
    pub(crate) fn bytes_max(&self, version: u16) -> usize {
        let all = (0..self.own.len() as u8).chain([COMMON]).map(|event| self.of(event));
        all.map(|it| it.head().len() + it.shape.extent_in(version).bytes).max().unwrap_or(0)
    }

    /// `None` if the rules have not given it.
    pub(crate) fn parse<'a>(&self, response: &'a [u8]) -> Option<Answer<'a>> {
        let (event, before, value) = split(response)?;
        let types = event.map_or(Some(&self.common), |event| self.own.get(usize::from(event)))?;
        let is_current = before == types.formers.len();
        let shape = if is_current { types.current? } else { types.formers.get(before)? };
        Some(Answer { shape, value, event, is_current })
    }
}

impl ResponseType {
    #[inline]
    pub(crate) fn head(&self) -> &[u8] {
        if self.head == [TYPED_ANSWER, COMMON, 0] { &[ANSWER] } else { &self.head }
    }
}

fn split(response: &[u8]) -> Option<(Option<u8>, usize, &[u8])> {
    match response {
        [ANSWER, value @ ..] => Some((None, 0, value)),
        [TYPED_ANSWER, event, before, value @ ..] => {
            Some(((*event != COMMON).then_some(*event), (*before).into(), value))
        }
        _ => None,
    }
}

/// What the variant holds that `#[response]` names for an event, given the bytes of all that its rule has returned.
///
/// # Panics
/// If the rule has returned another variant.
pub(crate) fn own_value<'a>(signature: &Signature, event: u8, returned: &'a [u8]) -> Option<&'a [u8]> {
    let (variant, _) = signature.response_variant(event)?;
    let name = signature.variants()[usize::from(event)].name;
    assert!(
        returned[0] == variant,
        "the rule for `{name}` must return the variant that its `#[response]` names"
    );
    Some(&returned[1..])
}

/// Leaves only that of a response, behind the head of its type.
pub(crate) fn give_own_type(signature: &Signature, event: u8, verdict: Verdict, response: &mut Vec<u8>) {
    let Some(returned) = response.strip_prefix(&[ANSWER]) else { return };
    let Some(value) = own_value(signature, event, returned) else { return };
    let is_unit = matches!(signature.response_variant(event), Some((_, Shape::Unit)));
    let before_value = RESPONSE_HEAD_BYTES + returned.len() - value.len();
    let head = [TYPED_ANSWER, event, 0].into_iter().filter(|_| !is_unit || verdict != Verdict::Applied);
    response.splice(..before_value, head);
}

/// The opposite of [`own_value`].
pub(crate) fn with_variant<'a>(signature: &Signature, event: u8, value: &'a [u8]) -> Cow<'a, [u8]> {
    signature.response_variant(event).map_or(value.into(), |(variant, _)| [&[variant], value].concat().into())
}

/// The bytes of what a rule has returned, given its response.
pub(crate) fn as_returned<'a>(signature: &Signature, response: &'a [u8]) -> Option<Cow<'a, [u8]>> {
    match split(response) {
        Some((None, _, value)) => Some(value.into()),
        Some((Some(event), _, value)) => {
            signature.response_variant(event).map(|_| with_variant(signature, event, value))
        }
        None => response.is_empty().then_some(response.into()),
    }
}

/// In place of an event.
const COMMON: u8 = u8::MAX;
const TYPED_HEAD_BYTES: usize = 3;
