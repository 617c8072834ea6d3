//! What the Docket wants done: said to peers, told to cores, written to the superblock. What concerns the log of
//! stripes is handed back, for this part never sees one.

use alloc::sync::Arc;

use assize_consensus::{Effect, Proposal};
use assize_wal::{BlockBuffer, Entry};
use assize_wire::accept::{ACCEPT_HEADER_BYTES, Accept};
use assize_wire::manifest::{ChosenList, Manifest, Ordered};
use assize_wire::peer::{ControlMessage, DocketMessage};
use assize_wire::{Ballot, ReplicaId, Slot};

use super::Control;
use super::superblock::Change;
use crate::limits::CHECKPOINT_NEEDED_TOLD_NS;
use crate::messages::CoreMessage;
use crate::notices::Notice;
use crate::outbox::{Outbox, To};
use crate::output::Output;
use crate::standing::Standing;

/// What is to be done with the log of stripes.
pub(crate) enum DiskWork {
    /// An accept record is to be written.
    Accept(Entry, BlockBuffer),
    /// A peer lacks slots that the Docket no longer has in memory.
    ReadAccepts {
        /// The peer.
        to: ReplicaId,
        /// The first that it lacks.
        from: Slot,
        /// The last that is chosen.
        through: Slot,
    },
}

impl Control {
    /// Does what the Docket wants done.
    pub(crate) fn carry_out(&mut self, effect: Effect, at: &Standing, out: &mut Outbox) -> Option<DiskWork> {
        match effect {
            // What is lost is said again with the next heartbeat, or after the next election timeout.
            Effect::Send { to, message } => {
                if let DocketMessage::Heartbeat { ballot, sequence, .. } = message {
                    self.leadership.lease.handle_sent(ballot, sequence);
                    self.clocks.handle_heartbeat(to, sequence, at.now.monotonic_ns);
                }
                self.say(to, message, at, out);
            }
            Effect::SendList { to, list } => out.say_control(To::One(to), ControlMessage::List(list)),
            Effect::Adopt(list) => self.adopt(list, at, out),
            Effect::WriteLock(version) => self.superblock.write(Change::Lock(version)),
            Effect::WritePromise(ballot) => self.superblock.write(Change::Promise(ballot)),
            Effect::WriteGenerations(known) => {
                self.superblock.write(Change::Generations(known));
                // No core talks any more to a disk that was replaced.
                out.send_all(at, || CoreMessage::Generations(known));
            }
            Effect::EndRejoin => self.superblock.write(Change::Rejoined),
            Effect::WriteAccept(proposal) => return Some(self.accept(proposal)),
            Effect::WantStripe { stripe, from } => {
                let from = from.unwrap_or(at.greeting.replica);
                let message = CoreMessage::WantStripe { id: stripe.id, bytes: stripe.bytes, from };
                out.send(at.layout.owner(stripe.id.shard), message);
            }
            Effect::ResetElectionTimer => self.leadership.election.reset(at.now.monotonic_ns),
            // Events are admitted once all that was inherited is executed: see `tell_leading`.
            Effect::Lead { .. } => {}
            Effect::Unlead { named } => {
                let named = Arc::new(named);
                self.told.lead = Ballot::NONE;
                self.leadership.forget_leading_watchers();
                self.told.open = false;
                out.send_all(at, || CoreMessage::Unlead { named: Arc::clone(&named) });
            }
            Effect::HandedOver { to } => self.leadership.handed_over(to, at),
            Effect::Voided(stripes) => {
                let stripes = Arc::new(stripes);
                out.send_all(at, || CoreMessage::Voided(Arc::clone(&stripes)));
            }
            Effect::Release { below } => {
                self.releases.push_back((self.docket.watermarks().chosen, below));
            }
            Effect::ReadChosen { to, from } => {
                let through = self.docket.watermarks().chosen;
                return Some(DiskWork::ReadAccepts { to, from, through });
            }
            Effect::WantCheckpoint { from, chosen } => {
                self.coordinator.handle_slot_gone();
                self.tell_checkpoint_needed(from, chosen, at, out);
            }
            Effect::Alarm(alarm) => self.take_alarm(alarm, at, out),
        }
        None
    }

    /// At a start: the log has every slot above this one (E21).
    pub(crate) fn handle_kept_log(&mut self, above: Slot) {
        self.docket.handle_kept_log(above);
        self.coordinator.handle_kept_log(above);
    }

    /// The Docket goes by a newer list: so does everything else.
    fn adopt(&mut self, list: ChosenList, at: &Standing, out: &mut Outbox) {
        let (own, members) = (at.greeting.replica, list.summary());
        self.superblock.write(Change::List(list.clone()));
        for gone in self.meetings.handle_members(&members).iter() {
            self.logic.handle_disconnected(gone);
            self.part_from(gone);
            self.membership.survey.failure_domains.remove(&gone);
            self.forget_set_back(gone, out);
        }
        self.leadership.handle_members(&members, own);
        self.clocks.voters = members.voters;
        self.logic.others = members.all.without(own);
        self.coordinator.handle_members(&members);
        self.write_checkpoint();
        out.send_all(at, || CoreMessage::List(list.clone()));
        out.tell(Output::List(list.clone()));
        self.membership.handle_list(list, out);
    }

    /// A slot is accepted here once its record is durable.
    fn accept(&mut self, proposal: Proposal) -> DiskWork {
        let Proposal { ballot, slot, fresh, ordered, bytes, chosen } = proposal;
        let Manifest { checkpoint, .. } = ordered.manifest;
        self.coordinator.handle_formed(slot, log_bytes(&ordered.manifest), checkpoint);
        self.logic.handle_formed(&ordered.manifest);
        let payload = Accept::encode(ballot, fresh, chosen, &bytes);
        let mut buffer = BlockBuffer::for_record(payload.len());
        buffer.extend_from_slice(&payload);
        DiskWork::Accept(Entry::Accept { slot, ballot, manifest: ordered.hash }, buffer)
    }

    /// Sends a peer the slots that it lacks, as they were read; none if the log does not reach back so far any more: it
    /// needs a checkpoint (P7).
    pub(crate) fn send_fetched(
        &mut self,
        to: ReplicaId,
        slots: alloc::vec::Vec<Arc<Ordered>>,
        at: &Standing,
        out: &mut Outbox,
    ) {
        let (ballot, chosen) = (self.docket.promised(), self.told.chosen);
        self.say(to, DocketMessage::Fetched { ballot, slots, chosen }, at, out);
    }

    /// Says something for the Docket, with what is said with each: the clock, and what is known of disks.
    fn say(&self, to: ReplicaId, message: DocketMessage, at: &Standing, out: &mut Outbox) {
        let (clock_ns, generations) = (at.now.wall_ns, self.docket.generations());
        out.say_control(To::One(to), ControlMessage::Docket { clock_ns, generations, message });
    }

    /// Every answer of such a peer says it, many times a second: an operator reads it now and then.
    fn tell_checkpoint_needed(&mut self, from: ReplicaId, chosen: Slot, at: &Standing, out: &mut Outbox) {
        let (now, told) = (at.now.monotonic_ns, &mut self.told.checkpoint_needed);
        if told.is_none_or(|told| now >= told + CHECKPOINT_NEEDED_TOLD_NS) {
            *told = Some(now);
            out.notify(Notice::CheckpointNeeded { from, chosen });
        }
    }
}

/// What a slot takes of the logs: its stripes, and twice its accept record.
pub(super) fn log_bytes(manifest: &Manifest) -> u64 {
    let stripes = manifest.stripes.iter().map(|stripe| BlockBuffer::record_bytes(stripe.bytes as usize));
    let accept = BlockBuffer::record_bytes(manifest.encoded_bytes() + ACCEPT_HEADER_BYTES);
    (stripes.sum::<usize>() + 2 * accept) as u64
}
