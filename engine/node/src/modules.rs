//! What each core does for modules: it serves the catalog, pauses before a switch, takes up a new registry, and lets
//! fewer events in while the rules are slow.

use alloc::sync::Arc;
use alloc::vec::Vec;

use assize_domain::modules::{CATALOG, Reply, Request};
use assize_domain::{DomainRegistry, Payload};
use assize_shards::{DueEvent, Published};
use assize_wire::peer::{ShardMessage, ShardNews};
use assize_wire::{DomainId, LogicVersion, ShardId};

use crate::admission::Usher;
use crate::clients::Clients;
use crate::execution::Execution;
use crate::limits::NOTABLE_FUEL;
use crate::messages::Unfilled;
use crate::messages::{ConnectionId, CoreMessage, ToControl};
use crate::module_messages::{ModuleMessage, ModuleNews, ModuleOutput};
use crate::outbox::{Outbox, To};
use crate::output::Output;
use crate::sizing::{Sizes, Sizing};
use crate::standing::Standing;
use crate::storage::Storage;
use crate::timers::Firing;

pub(crate) struct Modules {
    sizing: Sizing,
    /// The request for the versions in force. In a new cluster it waits for the first slot, which brings them.
    asking: Option<u64>,
    /// The request whose events are under way, and whether any of them is published.
    storing: Option<u64>,
    has_stored: bool,
    /// The pause for which this core has not said that it is drained.
    draining: Option<u64>,
    /// The last pause that any core has flushed for, and how many have.
    flushed_for: u64,
    flushed: usize,
    /// The fuel of the shards at the last look, and the events that were published since.
    fuel_seen: u64,
    events: u64,
}

/// The other parts of the core.
pub(crate) struct Parts<'a> {
    pub(crate) admission: &'a mut Usher,
    pub(crate) clients: &'a mut Clients,
    pub(crate) storage: &'a mut Storage<Unfilled>,
    pub(crate) execution: &'a mut Execution,
    pub(crate) firing: &'a mut Firing,
}

impl Modules {
    pub(crate) fn new(sizing: Sizing) -> Modules {
        Modules {
            sizing,
            asking: None,
            storing: None,
            has_stored: false,
            draining: None,
            flushed_for: 0,
            flushed: 0,
            fuel_seen: 0,
            events: 0,
        }
    }

    pub(crate) fn handle_message(
        &mut self,
        message: ModuleMessage,
        parts: Parts<'_>,
        at: &Standing,
        out: &mut Outbox,
    ) {
        match message {
            ModuleMessage::Request { ask, request } => self.take_request(ask, request, parts, at, out),
            ModuleMessage::Withdraw => out.send_control(at, ToControl::Module(ModuleNews::Withdraw)),
            ModuleMessage::Pause(pause) => {
                parts.admission.is_paused = true;
                self.draining = Some(pause);
                // Messages between two cores keep their order, so no forwarded event comes behind this one.
                while let Some((to, forwarded)) = parts.admission.poll_message() {
                    out.send(to, forwarded);
                }
                out.send_all(at, || CoreMessage::Module(ModuleMessage::Flushed(pause)));
            }
            ModuleMessage::Flushed(pause) if pause > self.flushed_for => {
                self.flushed_for = pause;
                self.flushed = 1;
            }
            ModuleMessage::Flushed(pause) => self.flushed += usize::from(pause == self.flushed_for),
            ModuleMessage::Resume => {
                parts.admission.is_paused = false;
                self.draining = None;
            }
            ModuleMessage::Reply { ask, reply } => out.reply(ask, *reply),
            ModuleMessage::Adopt(domains) => {
                if !Arc::ptr_eq(&domains, &parts.admission.domains) {
                    self.adopt(domains, parts, at, out);
                }
                out.send_control(at, ToControl::Module(ModuleNews::Adopted));
            }
            ModuleMessage::Slow(events) => parts.clients.trust_only(events),
        }
    }

    fn take_request(
        &mut self,
        ask: u64,
        request: Request,
        parts: Parts<'_>,
        at: &Standing,
        out: &mut Outbox,
    ) {
        let Parts { admission, clients, storage, execution, firing } = parts;
        match request {
            Request::Read(ids) if at.quarantine.is_none() => execution.read_catalog(ask, &ids),
            Request::InForce => self.asking = Some(ask),
            Request::Room => {
                let shard = execution.shards.iter().find(|shard| shard.id() == ShardId(0));
                let shard = shard.expect("only the core of shard 0 is asked");
                let (_, capacity) = shard.capacities();
                out.reply(ask, Reply::Room { entities: shard.counters().entities, capacity });
            }
            Request::Store(events) if at.is_admitting() && !admission.is_paused => {
                let event = |bytes| DueEvent {
                    domain: CATALOG.domain,
                    payload: Payload { version: CATALOG.version, bytes },
                };
                let events: Vec<DueEvent> = events.into_iter().map(event).collect();
                firing.submit(PUBLISHER, ShardId(0), &events, (admission, clients, &mut storage.room), at);
                self.storing = Some(ask);
                self.has_stored = false;
            }
            Request::Switch { to, follows } => {
                out.send_control(at, ToControl::Module(ModuleNews::Switch { ask, to, follows }))
            }
            _ => out.reply(ask, Reply::NotLeading),
        }
    }

    /// No slot is under way, so the sizes may change.
    fn adopt(&self, domains: Arc<DomainRegistry>, parts: Parts<'_>, at: &Standing, out: &mut Outbox) {
        let Parts { admission, clients, storage, execution, .. } = parts;
        let Sizes { limits, room, mut bound } = self.sizing.for_domains(&domains, &at.layout);
        storage.room.resize(&room);
        storage.measure_room();
        for shard in &mut execution.shards {
            shard.adopt(Arc::clone(&domains));
            if let Some(events) = room.events_with_changes() {
                out.say_shard(To::All, shard.id(), ShardMessage::News(ShardNews::StripeEvents(events)));
            }
        }
        clients.adopt(Arc::clone(&domains), &limits);
        clients.trust_only(TRUSTED_AT_FIRST);
        bound.follow(&admission.bound);
        admission.bound = bound;
        admission.limits = limits;
        admission.domains = domains;
    }

    /// Says what has ended.
    #[inline]
    pub(crate) fn step(&mut self, admission: &Usher, at: &Standing, out: &mut Outbox) {
        if let Some(ask) = self.asking.take_if(|_| !admission.awaits_switch(at)) {
            out.reply(
                ask,
                if at.is_admitting() { Reply::InForce(admission.logic) } else { Reply::NotLeading },
            );
        }
        let is_stored = || !admission.seats[0].owed().any(|(to, _)| to.connection == PUBLISHER);
        if let Some(ask) = self.storing.take_if(|_| !at.is_admitting() || is_stored()) {
            let ended = if self.has_stored { Reply::Stored } else { Reply::Busy };
            out.reply(ask, if at.is_admitting() { ended } else { Reply::NotLeading });
        }
        let is_drained = |pause: &mut u64| {
            *pause == self.flushed_for && self.flushed == at.layout.cores().count() && admission.is_drained()
        };
        if let Some(pause) = self.draining.take_if(is_drained) {
            out.send_control(at, ToControl::Module(ModuleNews::Drained(pause)));
        }
    }

    /// A stripe of a cluster with modules is published. The shards of this core have spent so much fuel so far.
    pub(crate) fn note_published(
        &mut self,
        published: &Published,
        fuel: u64,
        at: &Standing,
        out: &mut Outbox,
    ) {
        for outcome in published.outcomes.iter() {
            self.events += 1;
            self.has_stored |= outcome.domain == CATALOG.domain;
            if outcome.domain == CATALOG.domain
                && let ([version, domain], []) = outcome.response.as_chunks()
            {
                let sealed = LogicVersion {
                    domain: DomainId(u16::from_le_bytes(*domain)),
                    version: u16::from_le_bytes(*version),
                };
                out.tell(Output::Module(ModuleOutput::Sealed(sealed)));
            }
        }
        let spent = fuel - self.fuel_seen;
        if spent >= NOTABLE_FUEL {
            self.fuel_seen = fuel;
            let events = FUEL_INSIDE_MAX.saturating_mul(core::mem::take(&mut self.events)) / spent;
            if events < SLOW_BELOW_EVENTS {
                out.send_all(at, || CoreMessage::Module(ModuleMessage::Slow(events as u32)));
            }
        }
    }
}

/// No connection has this index.
const PUBLISHER: ConnectionId = ConnectionId { index: u32::MAX - 1, generation: 0 };

/// Every event may loop under a new module, and `--back` then waits for those that are inside.
const TRUSTED_AT_FIRST: u32 = 16;

/// What the events inside a core should spend at most, at the rate of the last ones. Each slot of a publish waits
/// behind them, perhaps in the interpreter.
const FUEL_INSIDE_MAX: u64 = 4_000_000;
const SLOW_BELOW_EVENTS: u64 = 1024;
