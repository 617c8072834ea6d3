//! What the cores, the loader and the publisher say to each other about modules.

use alloc::boxed::Box;
use alloc::sync::Arc;

use assize_domain::DomainRegistry;
use assize_domain::modules::{Reply, Request};
use assize_wire::{LogicVersion, LogicVersions};

/// To any core.
#[derive(Clone)]
pub enum ModuleMessage {
    /// From the shell to the core of shard 0, which is the home of the catalog.
    Request {
        /// The reply has this number.
        ask: u64,
        /// What is asked.
        request: Request,
    },
    /// The publisher gives its [`Request::Switch`] up. This takes the same way, so it cannot overtake that.
    Withdraw,
    /// The core takes no new events. Each pause has a higher number.
    Pause(u64),
    /// A core has forwarded its last event before this pause.
    Flushed(u64),
    /// The core takes events again.
    Resume,
    /// To the core of shard 0, which passes it on. So the publisher's next request cannot overtake the switch there.
    Reply {
        /// The number of a [`Request::Switch`].
        ask: u64,
        /// How that has ended.
        reply: Box<Reply>,
    },
    /// The core goes by these domains from now on.
    Adopt(Arc<DomainRegistry>),
    /// The rules are so slow that only so many events should be inside.
    Slow(u32),
}

/// To the control core.
#[derive(Clone)]
pub enum ModuleNews {
    /// A [`Request::Switch`].
    Switch {
        /// The reply has this number.
        ask: u64,
        /// The new version.
        to: LogicVersion,
        /// The one that must be in force until then.
        follows: Option<u16>,
    },
    /// A [`ModuleMessage::Withdraw`].
    Withdraw,
    /// All events that a core got before this pause are published.
    Drained(u64),
    /// From the shell: the registry for [`ModuleOutput::Wanted`].
    Loaded(Arc<DomainRegistry>),
    /// A core has that registry.
    Adopted,
}

/// To the shell.
#[derive(Clone, Debug)]
pub enum ModuleOutput {
    /// No slot runs until the shell has loaded the modules among these versions.
    Wanted(LogicVersions),
    /// This version is stored, and will probably be wanted soon.
    Sealed(LogicVersion),
    /// What a request has come to.
    Reply {
        /// Its number.
        ask: u64,
        /// The reply.
        reply: Reply,
    },
}
