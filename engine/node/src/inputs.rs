//! What a core is given, and what it wants done outside, where that concerns one part of it alone. Nothing follows from
//! it but at the next [`Core::step`].

use alloc::vec::Vec;

use assize_shards::Shard;
use assize_shards::disk::Place;
use assize_wire::ReplicaId;
use assize_wire::peer::Lane;

use crate::access::Caller;
use crate::core::Core;
use crate::federation::{Dial, Landing, LinkId, LinkProofs};
use crate::limits::{IDLE_MARK_NS, ReadLimits};
use crate::messages::{ConnectionId, ConnectionRef, CoreMessage};
use crate::output::Output;
use crate::standing::Now;

impl Core {
    /// The time of what follows, as a clock just showed it that runs on while the machine is suspended (P11). Never
    /// moves back on the monotonic clock.
    pub fn handle_now(&mut self, now: Now) {
        let before = self.standing.now;
        assert!(now.monotonic_ns >= before.monotonic_ns, "{now:?} is before {before:?}");
        (self.standing.now, self.standing.leap_ns) = (self.clock.steadied(now), self.clock.leap_ns());
        self.standing.watch.handle_now(now.monotonic_ns);
        for (seat, slot) in self.execution.take_just_ran() {
            self.admission.seats[seat].held.handle_evaluated(slot, now.monotonic_ns);
        }
        if let Some(control) = &mut self.control {
            control.handle_now(now.monotonic_ns);
        }
    }

    /// From now on it checks all that its logs keep once in so many nanoseconds (G19).
    pub fn scrub_every(&mut self, period_ns: u64) {
        assert!(period_ns > 0, "a pass takes time");
        self.storage.scrubber.period_ns = Some(period_ns);
    }

    /// From now on it holds leaps of the wall clock back (E10).
    pub fn guard_clock(&mut self, guard: crate::LeapGuard) {
        self.clock.guard = guard;
    }

    /// From now on small stripes keep at least this distance under a steady stream of events (B25).
    pub fn commit_every(&mut self, interval_ns: u64) {
        self.admission.group_commit = crate::admission::GroupCommit::new(interval_ns);
    }

    /// From now on the reads and queries of its clients have these bounds.
    pub fn limit_reads(&mut self, limits: ReadLimits) {
        self.clients.limit_reads(limits);
    }

    /// So many events may come before the next deadline without giving it anything to do; at least 1 (B25).
    #[must_use]
    pub fn events_awaited(&self) -> usize {
        if self.admission.has_unpublished() { 1 } else { self.admission.group_commit.awaited.max(1) as usize }
    }

    /// It neither asks these domains about timers nor fires any (T7). Comes before the first step.
    pub fn hold_timers(&mut self, domains: &[assize_wire::DomainId]) {
        self.execution.shards.iter_mut().for_each(|shard| shard.timers.hold(domains));
    }

    /// A client connected. One too many is told so and closed.
    pub fn handle_opened(&mut self, caller: Caller) -> ConnectionId {
        self.clients.open(caller, self.standing.now.monotonic_ns)
    }

    /// The socket of a connection is gone.
    pub fn handle_closed(&mut self, id: ConnectionId) {
        if self.clients.close(id) {
            let connection = ConnectionRef { core: self.standing.id, connection: id };
            self.out.send_all(&self.standing, || CoreMessage::ReaderGone(connection));
        }
    }

    /// A connection that may bring more events: [`Core::handle_received`] is to be called with the bytes that it left,
    /// before anything else, and [`Core::step`] after that.
    pub fn poll_turn(&mut self) -> Option<ConnectionId> {
        let refused = !self.standing.is_admitting();
        if self.admission.takes_nothing(&self.standing) && !refused {
            return None;
        }
        self.clients.next_turn(refused)
    }

    /// A connection that may bring more reads: [`Core::handle_received`] is to be called with the bytes that it left.
    /// This is asked until it names none, and only once for each look at the sockets and the disk: that is a round.
    pub fn poll_reader(&mut self) -> Option<ConnectionId> {
        self.clients.next_reader(&self.standing)
    }

    /// Whether [`Core::poll_reader`] has something to do.
    #[must_use]
    pub fn has_reader(&self) -> bool {
        self.clients.has_reader(&self.standing)
    }

    /// The next connection that has bytes to send or is to be closed.
    pub fn poll_connection(&mut self) -> Option<ConnectionId> {
        self.clients.poll_connection()
    }

    /// Whether a connection's client does not read, so that its socket is to be closed now, whatever is being sent.
    pub fn is_given_up(&mut self, id: ConnectionId) -> bool {
        self.clients.is_given_up(id)
    }

    /// Moves the bytes that wait to be sent on a connection to the end of `out`; true if it is to be closed after them.
    /// It is called again once they are sent, and not before: that is what tells a client that does not read.
    pub fn take_bytes(&mut self, id: ConnectionId, out: &mut Vec<u8>) -> bool {
        self.clients.take_bytes(id, out)
    }

    /// Somebody connected to this core's port for peers.
    pub fn handle_peer_accepted(&mut self) -> LinkId {
        self.federation.handle_accepted(self.standing.now.monotonic_ns)
    }

    /// A dial of [`Core::poll_dial`] succeeded.
    pub fn handle_peer_dialed(&mut self, peer: ReplicaId, lane: Lane) -> LinkId {
        self.federation.handle_dialed(peer, lane, self.standing.now.monotonic_ns)
    }

    /// What a new link must prove, if that is more or newer than the secret of the start. Comes before its first bytes.
    pub fn handle_peer_proofs(&mut self, link: LinkId, proofs: LinkProofs) {
        self.federation.handle_proofs(link, proofs);
    }

    /// A dial of [`Core::poll_dial`] failed.
    pub fn handle_peer_dial_failed(&mut self, peer: ReplicaId, lane: Lane) {
        self.federation.handle_dial_failed(peer, lane, self.standing.now.monotonic_ns);
    }

    /// Bytes of a peer that have not been consumed yet; returns as [`Core::handle_received`] does.
    pub fn handle_peer_received(&mut self, link: LinkId, bytes: &[u8]) -> (usize, usize) {
        self.federation.handle_received(link, bytes, self.standing.now.monotonic_ns)
    }

    /// Bytes of a peer of which [`Core::handle_peer_received`] consumed nothing, for more are needed. If they are the
    /// beginning of something long, all are taken, and the rest may be received into what is returned. That goes to
    /// [`Core::handle_peer_landed`] once it is full; until then nothing else that the link received comes here.
    pub fn begin_peer_landing(&mut self, link: LinkId, bytes: &[u8]) -> Option<Landing> {
        let Core { federation, admission, .. } = self;
        federation.begin_landing(link, bytes, |payload_bytes| admission.take_buffer(payload_bytes))
    }

    /// The rest of what a link received is there.
    pub fn handle_peer_landed(&mut self, link: LinkId, landing: Landing) {
        self.federation.handle_landed(link, landing, self.standing.now.monotonic_ns);
    }

    /// The socket of a link is gone.
    pub fn handle_peer_closed(&mut self, link: LinkId) {
        self.federation.handle_closed(link, self.standing.now.monotonic_ns);
    }

    /// The next connection to a peer that is to be made.
    pub fn poll_dial(&mut self) -> Option<Dial> {
        self.federation.poll_dial()
    }

    /// The next link that has bytes to send or is to be closed.
    pub fn poll_peer_link(&mut self) -> Option<LinkId> {
        self.federation.poll_link()
    }

    /// The peer of a link, while both have proved themselves.
    pub fn proved_peer(&mut self, link: LinkId) -> Option<ReplicaId> {
        self.federation.proved_peer(link)
    }

    /// The next note for the shell that came on a link, after its peer's proof.
    pub fn poll_peer_note(&mut self, link: LinkId) -> Option<crate::PeerNote> {
        self.federation.poll_note(link)
    }

    /// Whether a link's socket is to be closed now, whatever is being sent.
    pub fn is_peer_given_up(&mut self, link: LinkId) -> bool {
        self.federation.is_given_up(link)
    }

    /// Moves the bytes that wait to be sent on a link to the end of `out`; true if it is to be closed after them.
    pub fn take_peer_bytes(&mut self, link: LinkId, out: &mut Vec<u8>) -> bool {
        self.federation.take_bytes(link, out)
    }

    /// A message of another core, of the boot thread or of the shell.
    pub fn handle_message(&mut self, message: CoreMessage) {
        self.out.send(self.standing.id, message);
    }

    /// Whether the next [`Core::step`] may take long: what is to be done outside had better be begun before it, and
    /// what has arrived be handed in.
    #[must_use]
    pub fn wants_pause(&self) -> bool {
        self.execution.pause.is_wanted()
    }

    /// Whether other cores may wait for what this one says in its next steps, or it for what they say.
    #[must_use]
    pub fn is_lending(&self) -> bool {
        self.execution.is_long() && self.execution.shards.len() < self.standing.layout.shards().into()
    }

    /// The next thing to be done outside.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.poll()
    }

    /// When [`Core::step`] must be called again even if nothing arrives, in monotonic nanoseconds.
    #[must_use]
    pub fn next_deadline(&self) -> Option<u64> {
        let Core { standing: at, clients, admission, storage, execution, checkpoints, .. } = self;
        let idle = storage.log_busy_since.map(|since| since + IDLE_MARK_NS);
        let checkpoint = match at.quarantine {
            None => checkpoints.next_step(&execution.shards, storage, at),
            Some(_) => checkpoints.take_over_due(at),
        };
        let control =
            self.control.as_ref().and_then(|control| control.next_due(storage.log.has_unwritten(), at));
        let own = [idle, clients.next_due(), storage.outcomes.next_due(), checkpoint, admission.queue_due()];
        let gathered = storage.gathered_at(at.now.monotonic_ns);
        let undecided = at.undecided_until;
        let stop = (at.stopping && !at.drained && undecided > at.now.monotonic_ns).then_some(undecided);
        let of_peers = [stop, self.federation.next_deadline(), storage.stripes.wanted.next_due()];
        let has_work = execution.due(at).is_some() || self.has_reader() || self.out.has_to_self();
        let work = has_work.then_some(at.now.monotonic_ns);
        let others = [work, execution.copies_due(at), control, gathered, self.health.next_due(at)];
        let timers: Option<u64> = self.firing.next_due(&execution.shards, admission, at);
        own.into_iter()
            .chain(of_peers)
            .chain(others)
            .chain([
                timers,
                execution.chores_due(at),
                storage.scrubber.next_due(),
                storage.full_alarm_due(),
                self.repair.next_due(),
                self.purge.map(|purge| purge.due),
                checkpoints.sending_due(at),
            ])
            .flatten()
            .min()
    }

    /// Panics when a promise of a part of this core is broken.
    pub fn check_invariants(&self) {
        self.execution.shards.iter().for_each(Shard::check_invariants);
        self.storage.check_invariants();
        self.control.iter().for_each(|control| control.check_invariants());
        self.federation.check_invariants();
        self.clients.check_invariants();
        self.admission.check_invariants(&self.standing);
        self.repair.check_invariants(&self.storage, self.standing.now.monotonic_ns);
    }

    /// The same for the rows of its shards. `read` gives blocks of the disk.
    pub fn check_rows(&self, mut read: impl FnMut(Place) -> Option<Vec<u8>>) {
        let shards = self.execution.shards.iter().filter(|_| self.standing.quarantine.is_none());
        shards.for_each(|shard| shard.store.check_rows(&mut read));
    }
}
