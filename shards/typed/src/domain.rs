//! [`Typed`]: makes a [`Domain`] of a [`Logic`]. It runs on a replica's cores, and allocates nothing for an event.

use alloc::vec::Vec;
use core::any::TypeId;
use core::hint::black_box;
use core::marker::PhantomData;

use assize_domain::{
    Domain, DomainId, DomainRegistry, EVENT_ENTITIES_MAX, Entities, EntityId, Event, InvalidEvent, Notation,
    Payload, Placement, RESPONSE_BYTES_MAX, Response, States, StreamTime, Timers, Verdict,
    WIDE_EVENT_ENTITIES_MAX, WIDE_STATE_BYTES_MAX,
};

use crate::checks::check_logic;
use crate::data::{Note, Reader, Writer, store};
use crate::entity::{Kind, Timer, split_state};
use crate::envelope::{ANSWER, INSPECT, LAYOUT, RESPONSE_HEAD_BYTES, TIMER, Wrapped, inspect, own_event};
use crate::id::{LONG, is_hash_of};
use crate::logic::kinds_of;
use crate::reach::{Bounds, indexes};
use crate::reason::{OwnReason, words};
use crate::shape::Shape;
use crate::{Data, Logic, Time, Tx, TypedError};

/// One version of a [`Logic`], as the engine takes it.
pub struct Typed<L> {
    pub(crate) version: u16,
    /// Those of all versions, which share one notation.
    pub(crate) kinds: Vec<Kind>,
    /// Those that this version has.
    pub(crate) kinds_in_use: Vec<Kind>,
    pub(crate) bounds: Bounds,
    /// The most that a state takes in its record. A shard asks for this at each step.
    record_bytes: usize,
    timers: Vec<(Kind, Timer)>,
    logic: PhantomData<fn() -> L>,
}

/// Calls a method with room for the ids of `L`'s events. That room is cleared for each event, so it should be small.
macro_rules! with_ids {
    ($self:ident.$method:ident::<_ $(, $more:literal)?>($($argument:expr),*)) => {
        match const { L::SHAPE.extent().ids } {
            0..=2 => $self.$method::<2 $(, $more)?>($($argument),*),
            3..=4 => $self.$method::<4 $(, $more)?>($($argument),*),
            5..=EVENT_ENTITIES_MAX => $self.$method::<EVENT_ENTITIES_MAX $(, $more)?>($($argument),*),
            _ => $self.$method::<WIDE_EVENT_ENTITIES_MAX $(, $more)?>($($argument),*),
        }
    };
}

impl<L: Logic> Typed<L> {
    /// Adds every version of `L`. `assize::main!` and `assize::register` call this.
    ///
    /// This crate cannot catch a panic, so `panics` must call its argument and say whether that panicked.
    ///
    /// # Errors
    /// [`TypedError`] says what to change.
    pub fn register(
        domains: &mut DomainRegistry,
        panics: impl FnOnce(fn()) -> bool,
    ) -> Result<(), TypedError> {
        if !panics(|| _ = black_box(L::add_one(black_box(u8::MAX)))) {
            return Err(TypedError::Wraps { domain: L::NAME });
        }
        L::VERSIONS.into_iter().try_for_each(|version| {
            domains.register(Typed::<L>::of_version(version)?).map_err(TypedError::Registry)
        })
    }

    /// One version, for tests and clients.
    ///
    /// # Errors
    /// [`TypedError`] for a mistake that the compiler cannot see.
    pub fn of_version(version: u16) -> Result<Typed<L>, TypedError> {
        const { check_logic::<L>() };
        let kinds: Vec<Kind> = kinds_of::<L>(u16::MAX);
        let shapes =
            [L::SHAPE, L::Response::SHAPE].into_iter().chain(kinds.iter().map(|kind| (kind.stored)().shape));
        // One version fills a new index, and the next one scans it (A13).
        let whole = kinds
            .iter()
            .flat_map(indexes)
            .filter(|index| index.since > 1)
            .map(|index| index.since.saturating_add(1));
        let newest: u16 = shapes
            .map(Shape::newest)
            .chain(L::REACHES.iter().map(|it| it.since))
            .chain(whole)
            .chain(kinds.iter().flat_map(|kind| (kind.stored)().sweeps).map(|sweep| sweep.version))
            .max()
            .unwrap_or(1);
        if newest > *L::VERSIONS.end() {
            return Err(TypedError::NoSuchVersion { domain: L::NAME, version: newest });
        }
        if !L::VERSIONS.contains(&version) {
            return Err(TypedError::NoSuchVersion { domain: L::NAME, version });
        }
        for (at, kind) in kinds.iter().enumerate() {
            if let Some(other) =
                kinds[..at].iter().find(|it| it.number == kind.number || it.name == kind.name)
            {
                return Err(TypedError::SameKind { one: other.path, other: kind.path });
            }
        }
        let timers: Vec<(Kind, Timer)> =
            kinds.iter().filter_map(|kind| Some((*kind, (kind.stored)().timer?))).collect();
        let sweeps =
            kinds.iter().flat_map(|kind| (kind.stored)().sweeps.iter().map(move |sweep| (kind, sweep.logic)));
        let mut senders = timers.iter().map(|(kind, timer)| (kind, timer.logic)).chain(sweeps);
        if let Some((kind, _)) = senders.find(|(_, logic)| logic() != TypeId::of::<L>()) {
            return Err(TypedError::ForeignTimer { domain: L::NAME, entity: kind.path });
        }
        let kinds_in_use: Vec<Kind> = kinds_of::<L>(version);
        Ok(Typed {
            version,
            record_bytes: kinds.iter().filter_map(|kind| bytes_in_record(kind, version)).max().unwrap_or(0),
            kinds,
            timers,
            bounds: Bounds::of::<L>(version, &kinds_in_use),
            kinds_in_use,
            logic: PhantomData,
        })
    }

    /// An event's bytes, for the client library. A long text id carries only its hash, so it cannot create an entity.
    #[must_use]
    pub fn encode(event: &L) -> Payload {
        let mut bytes: Vec<u8> = Vec::new();
        event.write(&mut Writer::event(u16::MAX, |piece| bytes.extend_from_slice(piece)));
        Payload { version: LAYOUT, bytes }
    }

    /// What an applied event or a query has returned.
    #[must_use]
    pub fn decode(response: &[u8]) -> Option<L::Response> {
        Reader::stored(if response.is_empty() { response } else { response.strip_prefix(&[ANSWER])? }).whole()
    }

    /// Names the entities of one of the author's events. `None` if it is malformed, or has a long id without `LONG`.
    #[inline(always)]
    fn list<const IDS: usize, const LONG: bool>(&self, bytes: &[u8], entities: &mut Entities) -> Option<()> {
        let reader = Reader::event(bytes, self.version, Ids::<IDS>::new()).with_long_ids(LONG);
        L::read_then(
            reader,
            #[inline(always)]
            |_, reader| {
                let Ids { ids, count } = reader.finish()?;
                // A loop with a constant bound is unrolled.
                for (at, entity) in ids.iter().enumerate() {
                    if at < count {
                        entities.push(*entity);
                    }
                }
                Some(())
            },
        )
    }

    /// [`Domain::entities`] for any bytes.
    #[inline(never)]
    fn list_any(&self, payload: &[u8], entities: &mut Entities) -> Option<()> {
        match Wrapped::of(payload) {
            Wrapped::Inspect(entity) => entities.push(entity),
            Wrapped::Event(None, [INSPECT, ..]) => entities.push(self.named_by_own(payload)?),
            Wrapped::Event(_, bytes) => with_ids!(self.list::<_, true>(bytes, entities))?,
        }
        Some(())
    }

    /// Evaluates an event of the author's that has only short ids. `None` for any other.
    #[inline(always)]
    fn run_short<const IDS: usize>(&self, bytes: &[u8], call: &mut Call<'_>) -> Option<Verdict> {
        let reader = Reader::event(bytes, self.version, Ids::<IDS>::new()).with_long_ids(false);
        L::read_then(
            reader,
            #[inline(always)]
            |event, reader| Some(self.apply(event, &reader.finish()?, &[], call)),
        )
    }

    /// [`Domain::evaluate`] for any event.
    #[inline(never)]
    fn run_any<'a, const IDS: usize>(&self, payload: &'a [u8], mut call: Call<'_>) -> Verdict {
        let (timer, bytes): (Option<EntityId>, &[u8]) = match Wrapped::of(payload) {
            Wrapped::Inspect(entity) => {
                return inspect(entity, call.states.get(0), |piece| call.response.extend_from_slice(piece));
            }
            Wrapped::Event(timer, bytes) => (timer, bytes),
        };
        let (mut ids, mut texts, mut texts_fit): (Ids<IDS>, [&[u8]; IDS], bool) =
            (Ids::new(), [&[]; IDS], true);
        let reader = Reader::event(bytes, self.version, |entity, text: &'a [u8]| {
            let at: usize = ids.add(entity);
            if !text.is_empty() {
                texts_fit &= is_text_of(&self.kinds, entity, text, call.states.get(at));
                texts[at] = text;
            }
        });
        let event: L = reader.whole().expect("its entities were read from these bytes");
        if !texts_fit {
            return Verdict::Rejected(OwnReason::WrongId.number());
        }
        if let Some(entity) = timer {
            let at: Option<usize> = ids.as_slice().iter().position(|id| *id == entity);
            if !at
                .and_then(|at| call.states.get(at))
                .is_some_and(|state| self.is_due(entity, state, call.now, bytes))
            {
                return Verdict::Rejected(OwnReason::NotDue.number());
            }
        }
        self.apply(event, &ids, &texts, &mut call)
    }

    #[inline(always)]
    fn apply<const IDS: usize>(
        &self,
        event: L,
        ids: &Ids<IDS>,
        texts: &[&[u8]],
        call: &mut Call<'_>,
    ) -> Verdict {
        let (first, others) = ([ids.ids[0], ids.ids[1]], if IDS > 2 { &ids.ids[2..] } else { &[] });
        let mut tx = Tx {
            states: call.states.reborrow(),
            first,
            others,
            texts,
            now: call.now,
            version: self.version,
            rows: None,
        };
        let answer: L::Response = match event.apply(&mut tx) {
            Ok(answer) => answer,
            Err(rejection) => return Verdict::Rejected(rejection.number),
        };
        if !matches!(L::Response::SHAPE, Shape::Unit) {
            let mut bytes: [u8; RESPONSE_BYTES_MAX] = [ANSWER; RESPONSE_BYTES_MAX];
            let length: usize = store(&answer, self.version, &mut bytes[RESPONSE_HEAD_BYTES..]);
            call.response.extend_from_slice(&bytes[..RESPONSE_HEAD_BYTES + length]);
        }
        Verdict::Applied
    }

    /// Whether the entity's timer gives exactly this event, and its time has come.
    pub(crate) fn is_due(&self, entity: EntityId, state: &[u8], now: Time, event: &[u8]) -> bool {
        let mut rest: Option<&[u8]> = Some(event);
        let due: Option<Time> =
            self.ask(entity, state, &mut |piece| rest = rest.and_then(|rest| rest.strip_prefix(piece)));
        due.is_some_and(|due| due <= now) && rest.is_some_and(<[u8]>::is_empty)
    }

    #[inline]
    fn ask(&self, entity: EntityId, state: &[u8], out: &mut dyn FnMut(&[u8])) -> Option<Time> {
        let (_, timer) = self.timers.iter().find(|(kind, _)| kind.has(entity))?;
        (timer.ask)(entity, state, self.version, out)
    }
}

impl<L: Logic> Domain for Typed<L> {
    fn id(&self) -> DomainId {
        DomainId(L::ID)
    }

    fn name(&self) -> &'static str {
        L::NAME
    }

    fn version(&self) -> u16 {
        self.version
    }

    fn reads(&self, version: u16) -> bool {
        version == LAYOUT
    }

    fn placement(&self, tag: u8) -> Placement {
        let has_pages =
            |kind: &Kind| kind.is_partitioned && indexes(kind).any(|index| index.since <= self.version);
        if tag == LONG && self.kinds_in_use.iter().any(has_pages) {
            return Placement::Number { shift: 0 };
        }
        let kind = self.kinds_in_use.iter().find(|kind| kind.has(EntityId(u128::from(tag) << 120)));
        kind.map_or(Placement::Unused, |kind| kind.placement(tag))
    }

    fn entities_max(&self) -> usize {
        EVENT_ENTITIES_MAX.max(const { L::SHAPE.extent().ids })
    }

    fn state_bytes_max(&self) -> usize {
        self.record_bytes
    }

    fn entities(&self, event: &Event<'_>, entities: &mut Entities) -> Result<(), InvalidEvent> {
        let payload: &[u8] = event.payload();
        let named: Option<()> = if self.bounds.is_needed && entities.as_slice().is_empty() {
            let named = self.name_entities(payload, None, entities);
            if named.is_none() {
                entities.clear();
            }
            named
        } else {
            with_ids!(self.list::<_, false>(payload, entities))
        };
        named
            .or_else(|| self.list_any(payload, entities))
            .ok_or(InvalidEvent { reason: OwnReason::Malformed.number() })
    }

    fn evaluate(
        &self,
        event: &Event<'_>,
        now: StreamTime,
        states: &mut States<'_>,
        response: &mut Response,
    ) -> Verdict {
        let (payload, mut call) =
            (event.payload(), Call { now: Time(now.0), states: states.reborrow(), response });
        match with_ids!(self.run_short::<_>(payload, &mut call)) {
            Some(verdict) => verdict,
            None => with_ids!(self.run_any::<_>(payload, call)),
        }
    }

    fn reason_name(&self, reason: u16) -> Option<&'static str> {
        OwnReason::from_number(reason).map(OwnReason::identifier).or_else(|| words::<L::Reason>(reason))
    }

    fn reason(&self, reason: u16) -> Option<&'static str> {
        words::<L::Reason>(reason)
    }

    fn reach(&self) -> Option<&dyn assize_domain::reach::Reach> {
        self.bounds.is_needed.then_some(self)
    }

    fn notation(&self) -> Option<&dyn Notation> {
        Some(self)
    }

    fn timers(&self) -> Option<&dyn Timers> {
        (!self.timers.is_empty()).then_some(self)
    }
}

impl<L: Logic> Timers for Typed<L> {
    fn due(&self, entity: EntityId, state: &[u8]) -> Option<StreamTime> {
        self.ask(entity, state, &mut |_| {}).map(|due| StreamTime(due.0))
    }

    fn watches(&self, tag: u8) -> bool {
        self.timers.iter().any(|(kind, _)| kind.has(EntityId(u128::from(tag) << 120)))
    }

    fn event(&self, entity: EntityId, state: &[u8]) -> Option<Payload> {
        let mut payload: Payload = own_event(TIMER, entity);
        self.ask(entity, state, &mut |piece| payload.bytes.extend_from_slice(piece))?;
        Some(payload)
    }
}

/// None for a large kind, which does not widen the records (A8).
fn bytes_in_record(kind: &Kind, version: u16) -> Option<usize> {
    let sizes = [u16::MAX, version].map(|version| kind.state_bytes(version));
    sizes.into_iter().find(|bytes| *bytes <= WIDE_STATE_BYTES_MAX)
}

/// What the engine passes beside an event.
struct Call<'a> {
    now: Time,
    states: States<'a>,
    response: &'a mut Response,
}

/// An event's ids, each once. Equal ids share a state.
struct Ids<const MOST: usize> {
    /// Zeros from `count` on. No kind has that id.
    ids: [EntityId; MOST],
    count: usize,
}

impl<const MOST: usize> Ids<MOST> {
    #[inline(always)]
    fn new() -> Ids<MOST> {
        Ids { ids: [EntityId(0); MOST], count: 0 }
    }

    /// Returns its place.
    #[inline(always)]
    fn add(&mut self, entity: EntityId) -> usize {
        if let Some(at) = self.as_slice().iter().position(|known| *known == entity) {
            return at;
        }
        self.ids[self.count] = entity;
        self.count += 1;
        self.count - 1
    }

    #[inline(always)]
    fn as_slice(&self) -> &[EntityId] {
        &self.ids[..self.count]
    }
}

impl<const MOST: usize> Note<'_> for Ids<MOST> {
    #[inline(always)]
    fn note(&mut self, entity: EntityId, _: &[u8]) {
        self.add(entity);
    }

    #[inline]
    fn note_key(&mut self, kind: &Kind, key: &[u8]) -> EntityId {
        let entity = crate::key::name(kind, key);
        self.add(entity);
        entity
    }
}

/// Only the text of an absent entity is hashed. A stored text was checked when its entity was created.
pub(crate) fn is_text_of(kinds: &[Kind], entity: EntityId, text: &[u8], state: Option<&[u8]>) -> bool {
    match state {
        Some(state) => split_state(entity, state).is_some_and(|(head, _)| head[1..] == *text),
        None => str::from_utf8(text)
            .is_ok_and(|text| kinds.iter().any(|kind| kind.has(entity) && is_hash_of(kind, entity, text))),
    }
}
