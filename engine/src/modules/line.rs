//! How the loader and the publisher talk to the cores of their replica.

use std::sync::Arc;
use std::time::Duration;

use assize_domain::DomainRegistry;
use assize_domain::modules::{Reply, Request};
use assize_node::{CoreMessage, ModuleMessage, ModuleNews, ToControl};
use assize_wire::{CoreId, ShardId};

use crate::boot::Replica;
use crate::questions::Questions;
use crate::reactor::Mailbox;

pub(super) struct Line {
    /// The owner of shard 0.
    catalog: Mailbox,
    control: Mailbox,
    questions: Questions<Reply>,
}

impl Line {
    pub(super) fn new(replica: &Replica) -> Line {
        let mailbox = |core: CoreId| replica.mailboxes[usize::from(core.0)].clone();
        let catalog = mailbox(replica.layout.owner(ShardId(0)));
        Line { catalog, control: mailbox(replica.layout.control), questions: Questions::default() }
    }

    pub(super) fn answer(&self, ask: u64, reply: Reply) {
        self.questions.answer(ask, reply);
    }

    /// `None` if the replica ends, or if `waits` says no. That is asked now and then.
    pub(super) fn ask_while(&self, request: Request, waits: impl FnMut() -> bool) -> Option<Reply> {
        let message = |ask| CoreMessage::Module(ModuleMessage::Request { ask, request });
        self.questions.ask_while(&self.catalog, message, LOOKED_EVERY, waits)
    }

    pub(super) fn withdraw_switch(&self) {
        self.catalog.post(CoreMessage::Module(ModuleMessage::Withdraw));
        self.catalog.wake();
    }

    pub(super) fn tell_loaded(&self, domains: Arc<DomainRegistry>) {
        self.control.post(CoreMessage::Control(ToControl::Module(ModuleNews::Loaded(domains))));
        self.control.wake();
    }

    pub(super) fn close(&self) {
        self.questions.close();
    }
}

impl assize_module::Replica for &Line {
    /// It has no timeout: a core answers as soon as it can, and no slot runs without the loader's module.
    async fn ask(&mut self, request: Request) -> Option<Reply> {
        self.ask_while(request, || true)
    }
}

const LOOKED_EVERY: Duration = Duration::from_millis(100);
