//! What leaves a core: messages to cores, this one included, to peers, and notices for whoever runs it. What comes of
//! an input waits here until the core sends it on, so no part of a core calls another one back.
//!
//! Stripes and records of checkpoints do not come by here: they are large, and their bytes are copied from the buffer
//! in which they lie.

use alloc::collections::VecDeque;

use assize_wire::peer::{ControlMessage, Lane, PeerMessage, ShardMessage};
use assize_wire::{CoreId, ReplicaId, ShardId};

use crate::messages::{CoreMessage, ToControl};
use crate::notices::{CheckpointEnd, Notice};
use crate::output::Output;
use crate::standing::Standing;

/// To whom a message of this core goes.
#[derive(Clone, Copy, Debug)]
pub(crate) enum To {
    /// To one peer.
    One(ReplicaId),
    /// To every peer.
    All,
}

/// Of one core.
pub(crate) struct Outbox {
    core: CoreId,
    to_self: VecDeque<CoreMessage>,
    to_peers: VecDeque<(To, Lane, PeerMessage<'static>)>,
    outputs: VecDeque<Output>,
    /// What is counted of that.
    pub(crate) tally: Tally,
}

impl Outbox {
    /// Answers the loader or the publisher of modules.
    pub(crate) fn reply(&mut self, ask: u64, reply: assize_domain::modules::Reply) {
        self.tell(Output::Module(crate::ModuleOutput::Reply { ask, reply }));
    }

    /// Nothing has left this core.
    pub(crate) fn new(core: CoreId) -> Outbox {
        let (to_self, to_peers, outputs) = (VecDeque::new(), VecDeque::new(), VecDeque::new());
        Outbox { core, to_self, to_peers, outputs, tally: Tally::default() }
    }

    /// Sends to any core, this one included.
    pub(crate) fn send(&mut self, to: CoreId, message: CoreMessage) {
        if to == self.core {
            self.to_self.push_back(message);
        } else {
            self.outputs.push_back(Output::Message { to, message });
        }
    }

    /// Sends the same to every core.
    pub(crate) fn send_all(&mut self, at: &Standing, message: impl Fn() -> CoreMessage) {
        at.layout.cores().for_each(|core| self.send(core, message()));
    }

    /// Sends to the control core.
    pub(crate) fn send_control(&mut self, at: &Standing, message: ToControl) {
        self.send(at.layout.control, CoreMessage::Control(message));
    }

    /// Says something to the control cores of peers. What cannot be sent is asked for again, or said again.
    pub(crate) fn say_control(&mut self, to: To, message: ControlMessage) {
        self.to_peers.push_back((to, Lane::Control, PeerMessage::Control(message)));
    }

    /// The same to a shard of peers.
    pub(crate) fn say_shard(&mut self, to: To, shard: ShardId, message: ShardMessage<&'static [u8]>) {
        self.to_peers.push_back((to, Lane::Shard(shard), PeerMessage::Shard(message)));
    }

    /// The next message to peers.
    pub(crate) fn next_to_peers(&mut self) -> Option<(To, Lane, PeerMessage<'static>)> {
        self.to_peers.pop_front()
    }

    /// Tells whoever runs the core.
    pub(crate) fn tell(&mut self, output: Output) {
        self.outputs.push_back(output);
    }

    /// Tells the operator.
    pub(crate) fn notify(&mut self, notice: Notice) {
        self.tell(Output::Notice(notice));
    }

    /// Tells whoever runs the core how a checkpoint ended.
    pub(crate) fn tell_checkpoint(&mut self, end: CheckpointEnd) {
        match &end.result {
            Ok(_) => self.tally.checkpoints_taken += 1,
            Err(_) => self.tally.checkpoints_failed += 1,
        }
        self.tell(Output::Checkpoint(end));
    }

    /// The next message to this core.
    pub(crate) fn next_to_self(&mut self) -> Option<CoreMessage> {
        self.to_self.pop_front()
    }

    /// The next thing to be done outside.
    pub(crate) fn poll(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Whether this core has a message for itself.
    pub(crate) fn has_to_self(&self) -> bool {
        !self.to_self.is_empty()
    }

    /// Whether anything waits here.
    pub(crate) fn is_empty(&self) -> bool {
        self.to_self.is_empty() && self.outputs.is_empty()
    }
}

/// What a core counts for those who watch it alone.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    pub(crate) divergences: u64,
    pub(crate) checkpoints_taken: u64,
    pub(crate) checkpoints_failed: u64,
    pub(crate) effort: crate::Effort,
}
