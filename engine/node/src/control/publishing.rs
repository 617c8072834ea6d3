//! The leader brings a module into force (Z8).
//!
//! Admission decides the homes of an event and the room for its outcome by the version in force. So the cores take no
//! new events from the order on, and the switch gets its slot when the last one is published. Then no event is
//! admitted under one version and evaluated under another.

use alloc::boxed::Box;

use assize_domain::modules::Reply;
use assize_wire::canary::{self, Canary};
use assize_wire::limits::DOMAINS_MAX;
use assize_wire::manifest::Manifest;
use assize_wire::{Ballot, Control, LogicVersion, LogicVersions, ShardId};

use crate::messages::CoreMessage;
use crate::module_messages::ModuleMessage;
use crate::outbox::Outbox;
use crate::standing::Standing;

#[derive(Default)]
pub(super) struct Publishing {
    order: Option<Order>,
    /// The number of the last pause, and how many cores still have events from before it.
    pause: u64,
    undrained: usize,
}

#[derive(Clone, Copy)]
pub(super) struct Order {
    pub(super) ask: u64,
    pub(super) to: LogicVersion,
    pub(super) follows: Option<u16>,
    /// Under which the cores admit events.
    pub(super) ballot: Ballot,
}

impl Order {
    fn fits(&self, in_force: &LogicVersions) -> bool {
        in_force.get(self.to.domain) == self.follows
            && (self.follows.is_some() || in_force.iter().count() < DOMAINS_MAX)
    }
}

impl Publishing {
    pub(super) fn handle_order(&mut self, order: Order, at: &Standing, out: &mut Outbox) {
        if self.order.is_some() || order.ballot == Ballot::NONE {
            return out.reply(order.ask, Reply::NotLeading);
        }
        self.order = Some(order);
        self.pause += 1;
        if !canary::armed(Canary::AdmittedAcrossSwitch) {
            self.undrained = at.layout.cores().count();
            out.send_all(at, || CoreMessage::Module(ModuleMessage::Pause(self.pause)));
        }
    }

    /// Once the cores are drained, a slot may have the switch (Z29).
    pub(super) fn handle_withdrawal(&mut self, at: &Standing, out: &mut Outbox) {
        if self.undrained > 0 {
            self.end(Reply::Busy, at, out);
        }
    }

    pub(super) fn handle_drained(&mut self, pause: u64) {
        self.undrained -= usize::from(pause == self.pause);
    }

    /// What the next slot under this ballot orders, if no other control event is open.
    #[inline]
    pub(super) fn to_order(&self, ballot: Ballot, in_force: &LogicVersions) -> Option<Control> {
        let order = self
            .order
            .filter(|order| self.undrained == 0 && order.ballot == ballot && order.fits(in_force))?;
        Some(Control::SwitchLogic(order.to))
    }

    /// The cores have heard of this slot.
    pub(super) fn handle_told(&mut self, manifest: &Manifest, at: &Standing, out: &mut Outbox) {
        if self.order.is_some_and(|order| manifest.switches().any(|version| version == order.to)) {
            self.end(Reply::Switched(manifest.slot), at, out);
        }
    }

    /// Ends an order that can come to nothing.
    #[inline]
    pub(super) fn step(&mut self, ballot: Ballot, in_force: &LogicVersions, at: &Standing, out: &mut Outbox) {
        match self.order {
            Some(order) if order.ballot != ballot => self.end(Reply::NotLeading, at, out),
            Some(order) if !order.fits(in_force) => self.end(Reply::Overtaken, at, out),
            _ => {}
        }
    }

    fn end(&mut self, reply: Reply, at: &Standing, out: &mut Outbox) {
        if let Some(order) = self.order.take() {
            out.send_all(at, || CoreMessage::Module(ModuleMessage::Resume));
            let reply = ModuleMessage::Reply { ask: order.ask, reply: Box::new(reply) };
            out.send(at.layout.owner(ShardId(0)), CoreMessage::Module(reply));
        }
    }
}
