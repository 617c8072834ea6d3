//! What a plug-in author implements: [`Domain`], and the [`DomainRegistry`] that the engine is started with.
//!
//! A domain sees its arguments and nothing else: no clock, no I/O, no randomness, no state of its own. Every replica
//! calls it with the same arguments and must get the same bytes. It never decides order, and it never learns which
//! shard or replica it runs on.
//!
//! Most authors let `shards/typed/` implement these traits: see `engine/template/`.
//! `engine/docs/coding/domain-by-hand.md` says
//! how to do it by hand.
#![no_std]
#![forbid(unsafe_code)]
#![warn(missing_docs)]

extern crate alloc;

pub mod notation;
mod placement;
#[doc(hidden)]
pub mod reach;
mod reasons;
mod registry;
mod states;
pub mod text_id;

pub use assize_wire::event::Event;
pub use assize_wire::limits::{
    ENTITY_STATE_BYTES_MAX, EVENT_ENTITIES_MAX, RESPONSE_BYTES_MAX, WIDE_EVENT_ENTITIES_MAX,
    WIDE_STATE_BYTES_MAX,
};
pub use assize_wire::{DomainId, EntityId, LogicVersion, LogicVersions, StreamTime};
pub use notation::{Mention, Notation, NotationError, Payload};
#[doc(hidden)]
pub use placement::Homes;
pub use placement::{Placement, partition_of};
pub use reasons::{ENGINE_REASONS, EngineReason, SourceReason, TransactionReason};
pub use registry::{DomainRegistry, RegistryError};
pub use states::{CALLS_MAX, Cell, Entities, Response, States};

#[doc(hidden)]
pub const TIMER_TAG: u8 = assize_wire::annex::Tag::TIMER;

/// One kind of business: entity types, event types and the logic that evaluates them.
pub trait Domain: Send + Sync + 'static {
    /// Its number, the same for ever; events and outcomes name it. From 1 on.
    fn id(&self) -> DomainId;

    /// Its name, for people, and for whoever addresses it by name: lower-case letters, digits, `-` and `_`, the first a
    /// letter.
    fn name(&self) -> &'static str;

    /// The version of its logic. Agreed: every replica runs the same one at every slot (R5). A running cluster is
    /// brought to a new one by a program that has both, registered side by side under the same id and name.
    fn version(&self) -> u16;

    /// Whether it reads events of this version. Clients go on sending the form that they know while a cluster moves to
    /// new logic, so new logic should read what the one before it did. An event that it does not read is `invalid`.
    fn reads(&self, version: u16) -> bool {
        version == self.version()
    }

    /// Whether a new cluster, too, begins with the version before this one, and switches only when `[logic]` says so.
    /// For a version that gives existing clients other answers.
    fn is_opt_in(&self) -> bool {
        false
    }

    /// The most bytes that a state of one of its entities takes, at most [`WIDE_STATE_BYTES_MAX`]. The largest state
    /// sizes the records of all domains, and older wire clients cannot read one above [`ENTITY_STATE_BYTES_MAX`].
    fn state_bytes_max(&self) -> usize;

    /// The most entities of one event, from [`EVENT_ENTITIES_MAX`] to [`WIDE_EVENT_ENTITIES_MAX`]. More make the
    /// stripes of a replica that keeps changes smaller.
    fn entities_max(&self) -> usize {
        EVENT_ENTITIES_MAX
    }

    /// Where the entities live whose ids have this top byte. An event runs fastest if all its entities share a
    /// partition. Once a version may have created such an entity, no later one can change this.
    fn placement(&self, _tag: u8) -> Placement {
        Placement::Hashed
    }

    /// Adds every entity that `event` may touch to `entities`, each once: a function of the event's bytes alone (X6).
    /// [`States`] is later indexed in the same order.
    ///
    /// # Errors
    /// [`InvalidEvent`] when the bytes are not an event of this domain; its outcome is `invalid` on every replica.
    fn entities(&self, event: &Event<'_>, entities: &mut Entities) -> Result<(), InvalidEvent>;

    /// Evaluates `event` at stream time `now`. Changes to `states` take effect only with [`Verdict::Applied`];
    /// `response` is returned with either verdict.
    ///
    /// A panic is the outcome `fault`, and so is a call without end of `states` or `response` ([`CALLS_MAX`]). A loop
    /// that calls nothing, or a recursion that fills the stack, cannot be stopped: bound both by the event's bytes.
    /// Otherwise an operator has to declare the event a fault (`assize declare-fault`).
    fn evaluate(
        &self,
        event: &Event<'_>,
        now: StreamTime,
        states: &mut States<'_>,
        response: &mut Response,
    ) -> Verdict;

    /// A rejection's reason in words, for people.
    fn reason(&self, reason: u16) -> Option<&'static str>;

    /// A reason's name for programs, which never changes. `TooLittle` is shown as `too_little`.
    fn reason_name(&self, _reason: u16) -> Option<&'static str> {
        None
    }

    /// Its events, states and answers in JSON, for people and for systems that do not write byte layouts. Nothing if it
    /// has none: then they are bytes everywhere.
    fn notation(&self) -> Option<&dyn Notation> {
        None
    }

    /// How to remove the entities that earlier versions left and this one has no use for. The leader does so once this
    /// version is in force, if its `[logic]` names the version.
    fn sweep(&self) -> Option<&dyn Sweep> {
        None
    }

    /// Which of its entities are due, and when. A domain without timers pays nothing for them.
    fn timers(&self) -> Option<&dyn Timers> {
        None
    }

    /// What evaluates its events in place of [`Domain::evaluate`]. Only typed domains have that.
    #[doc(hidden)]
    fn reach(&self) -> Option<&dyn reach::Reach> {
        None
    }
}

/// See [`Domain::timers`]. A timer is a function of a state: changing or removing the entity moves or cancels it.
pub trait Timers {
    /// When an entity in this state is due. The engine asks at each change of a state, so this should not allocate.
    fn due(&self, entity: EntityId, state: &[u8]) -> Option<StreamTime>;

    /// Whether entities whose ids have this top byte can be due at all. The engine never asks about the others.
    fn watches(&self, _tag: u8) -> bool {
        true
    }

    /// The event that the leader submits once the entity is due. It may run late, twice, or on a newer state. So it
    /// must check again that the entity is due, and must leave it not due.
    fn event(&self, entity: EntityId, state: &[u8]) -> Option<Payload>;
}

/// See [`Domain::sweep`].
pub trait Sweep {
    /// Whether this entity should go.
    fn is_left_over(&self, entity: EntityId, state: &[u8]) -> bool;

    /// An event that removes these entities, at most [`EVENT_ENTITIES_MAX`]. It must check each again: other events
    /// may come first.
    fn removal(&self, entities: &[EntityId]) -> Payload;
}

/// What a domain says of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It took effect.
    Applied,
    /// It was refused for this reason (above 0) and changed nothing.
    Rejected(u16),
}

/// The event's bytes are not one of the domain's events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidEvent {
    /// The domain's own number for what is wrong, below [`ENGINE_REASONS`].
    pub reason: u16,
}
