//! Events that have changed under their names (Z41). The version in an event's header is the number of its layout.

use alloc::vec::Vec;

use assize_domain::NotationError;
use serde_json::Value;

use crate::data::{Reader, Writer};
use crate::described::walk::{VERSION, is_whole};
use crate::described::widen::widen;
use crate::envelope::{LAYOUT, Wrapped};
use crate::interface::{Code, migrate};
use crate::json::{encode, variant_in};
use crate::logic::Signature;
use crate::reason::OwnReason;
use crate::shape::Shape;

/// Those of all events, by their numbers. It is empty if none has changed.
#[derive(Clone)]
pub(crate) struct EventLayouts(Vec<OfEvent>);

#[derive(Clone)]
pub(crate) struct OfEvent {
    pub(crate) layout: u8,
    pub(crate) is_retired: bool,
    /// The oldest comes first.
    pub(crate) formers: Vec<FormerEvent>,
}

#[derive(Clone)]
pub(crate) struct FormerEvent {
    pub(crate) layout: u8,
    /// An enum that has this layout in the place of the event.
    pub(crate) events: &'static Shape,
    pub(crate) way: Way,
}

/// How an event gets to the present layout.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Way {
    Function,
    /// This later layout takes all its JSON. It is the present one, or has a function.
    Widens(u8),
    /// It does not. Only its retries get an answer other than `retired`.
    Retired,
}

impl EventLayouts {
    pub(crate) fn new(all: Vec<OfEvent>) -> EventLayouts {
        let has_any = all.iter().any(|event| event.layout > 1 || event.is_retired);
        EventLayouts(if has_any { all } else { Vec::new() })
    }

    /// A client or a test that is built from the source has only the present layouts.
    pub(crate) fn of_source(signature: &Signature) -> EventLayouts {
        let all = (0..).zip(signature.variants()).map(|(number, variant)| OfEvent {
            layout: signature.layout_of(number).number,
            is_retired: variant.is_retired,
            formers: Vec::new(),
        });
        EventLayouts::new(all.collect())
    }

    /// Whether any event has a later layout than the first, or is retired.
    #[inline(always)]
    pub(crate) fn has_any(&self) -> bool {
        !self.0.is_empty()
    }

    /// Whether any event may have this version in its header.
    #[inline(always)]
    pub(crate) fn has(&self, version: u16) -> bool {
        version == LAYOUT || version > LAYOUT && self.0.iter().any(|event| version <= u16::from(event.layout))
    }

    /// Whether bytes can be read without the version in their header.
    #[inline(always)]
    pub(crate) fn needs_no_version(&self) -> bool {
        self.0.iter().all(|event| event.layout == 1)
    }

    /// The present layout of the author's event with these bytes.
    pub(crate) fn current_of(&self, bytes: &[u8]) -> u16 {
        self.of(bytes).map_or(LAYOUT, |event| event.layout.into())
    }

    fn of(&self, bytes: &[u8]) -> Option<&OfEvent> {
        self.0.get(usize::from(*bytes.first()?))
    }

    /// The layout of any event, unless it is the present one.
    ///
    /// # Errors
    /// The event has no such layout.
    #[inline(never)]
    pub(crate) fn former_of(&self, version: u16, payload: &[u8]) -> Result<Option<&FormerEvent>, OwnReason> {
        let bytes = match Wrapped::of(payload) {
            Wrapped::Event(_, bytes) => bytes,
            Wrapped::Inspect(_) => &[],
        };
        match self.of(bytes) {
            _ if version == self.current_of(bytes) => Ok(None),
            event => event.and_then(|event| event.former(version)).map(Some).ok_or(OwnReason::Malformed),
        }
    }

    pub(crate) fn is_retired(&self, version: u16, payload: &[u8]) -> bool {
        self.of(payload).is_some_and(|event| {
            event.is_retired || event.former(version).is_some_and(|former| former.way == Way::Retired)
        })
    }

    /// Appends the event that `json` is, and returns its layout. That is the oldest one which takes the JSON, so a
    /// retry from before a change has the same bytes.
    pub(crate) fn encode(
        &self,
        signature: &Signature,
        json: &Value,
        out: &mut Vec<u8>,
    ) -> Result<u16, NotationError> {
        let from = out.len();
        let mut encode_as = |events: &Shape, layout: u8| {
            out.truncate(from);
            encode(events, json, &mut Writer::event(u16::MAX, |piece| out.extend_from_slice(piece)))
                .map(|()| u16::from(layout))
        };
        if !self.has_any() {
            return encode_as(signature.events, 1);
        }
        let (at, fields) = variant_in(signature.variants(), json)?;
        let event = &self.0[at];
        let formers =
            |is_retired: bool| event.formers.iter().filter(move |it| (it.way == Way::Retired) == is_retired);
        if let Some(layout) = formers(false).find_map(|former| encode_as(former.events, former.layout).ok()) {
            return Ok(layout);
        }
        // A mistake is one in the newest layout that knows the names.
        let meant = formers(false).rfind(|former| knows_names(former.events, at, fields));
        let meant = meant.filter(|_| !knows_names(signature.events, at, fields));
        let (events, layout) = meant.map_or((signature.events, event.layout), |it| (it.events, it.layout));
        encode_as(events, layout).or_else(|error| {
            formers(true).find_map(|former| encode_as(former.events, former.layout).ok()).ok_or(error)
        })
    }

    /// An event of an earlier layout in the present one. It panics if the author's function fails.
    pub(crate) fn migrate(
        &self,
        signature: &Signature,
        code: Option<&dyn Code>,
        former: &FormerEvent,
        bytes: &[u8],
    ) -> Result<Vec<u8>, OwnReason> {
        let name = signature.variants()[usize::from(bytes[0])].name;
        let fail = |cause: &str| -> ! {
            panic!("the migration of the event `{name}` from layout {} has failed: {cause}", former.layout)
        };
        match former.way {
            Way::Retired => Err(OwnReason::Retired),
            Way::Widens(layout) => {
                let next = self.of(bytes).and_then(|event| event.former(layout.into()));
                let widened = widen(former.events, next.map_or(signature.events, |next| next.events), bytes)
                    .unwrap_or_else(|| fail("a value does not fit its wider type"));
                match next {
                    Some(next) => self.migrate(signature, code, next, &widened),
                    None => Ok(widened),
                }
            }
            Way::Function => {
                let new = migrate(code, 0, former.layout, bytes).unwrap_or_else(|cause| fail(&cause));
                // Rights go by the event that was sent.
                if new.first() != bytes.first()
                    || !is_whole(signature.events, Reader::event(&new, VERSION, |_, _: &[u8]| {}))
                {
                    fail("it must return the same event in its present layout");
                }
                Ok(new)
            }
        }
    }
}

/// Whether the event at this place has a field for each member.
fn knows_names(events: &Shape, at: usize, json: &Value) -> bool {
    let Shape::Enum(variants) = events else { return false };
    let (Shape::Struct(fields), Value::Object(members)) = (variants[at].shape, json) else { return false };
    members.keys().all(|name| fields.iter().any(|field| field.is_named(name)))
}

impl OfEvent {
    fn former(&self, version: u16) -> Option<&FormerEvent> {
        self.formers.iter().find(|former| version == u16::from(former.layout))
    }
}
