//! The sockets of a core whose bytes may travel by RDMA: it gives their passages what the device, the thread for queue
//! pairs and the clock have to say, and carries out what they ask for.

use std::sync::Arc;

use assize_node::Core;
use assize_wire::ReplicaId;
use io_uring::{opcode, types};

use super::Sockets;
use crate::rdma::{Completion, CompletionQueue, Fitted, Fitting, Job, Lease, Passage, Rdma, Ticket};
use crate::reactor::numbers::RdmaNumbers;
use crate::reactor::ring::{Ring, TAG_RDMA};
use crate::reactor::socket::{Owner, Socket};

const WATCH: u64 = (TAG_RDMA as u64) << 56;

/// How often the passages hear the time.
const TICK_NS: u64 = 100_000_000;

/// What a socket to a peer has, where RDMA is on.
pub(in crate::reactor) struct Carrier {
    pub(in crate::reactor) passage: Passage<Lease>,
    /// Where the receive on TCP points once the peer has moved. It only waits for the end (Q7).
    pub(in crate::reactor) stray: u8,
    /// Once it has proved itself.
    peer: Option<ReplicaId>,
    /// Of its last attempt.
    serial: Option<u32>,
    was_announced: bool,
}

/// What a core has, where RDMA is on.
pub(super) struct Driver {
    rdma: Rdma,
    /// While the device is open.
    queue: Option<Arc<CompletionQueue>>,
    /// Whether the ring polls this queue, or still an earlier one.
    is_watching: bool,
    /// Those of the sockets that have a [`Carrier`].
    places: Vec<u32>,
    serial: u32,
    completions: Vec<(Ticket, Completion)>,
    /// Whether the next completion gives a notification.
    will_notify: bool,
    next_tick: u64,
    numbers: RdmaNumbers,
}

impl Driver {
    pub(super) fn new(rdma: Rdma) -> Driver {
        Driver {
            rdma,
            queue: None,
            is_watching: false,
            places: Vec::new(),
            serial: 0,
            completions: Vec::new(),
            will_notify: false,
            next_tick: 0,
            numbers: RdmaNumbers::default(),
        }
    }

    pub(super) fn carrier(&mut self, place: u32) -> Box<Carrier> {
        self.places.push(place);
        Box::new(Carrier {
            passage: Passage::new(),
            stray: 0,
            peer: None,
            serial: None,
            was_announced: false,
        })
    }

    pub(super) fn forget(&mut self, place: u32) {
        self.places.retain(|other| *other != place);
    }

    /// Counts and tells a failure, and hands on a job.
    fn take_outputs(&mut self, place: u32, carrier: &mut Carrier) {
        let Some(peer) = carrier.peer else { return };
        if let Some(why) = carrier.passage.poll_failure() {
            self.numbers.failures += 1;
            self.rdma.pauses.note_failure(peer, &why);
        }
        if carrier.passage.could_offer() && self.queue.is_some() && !self.rdma.pauses.is_paused(peer) {
            carrier.passage.offer();
        }
        if let Some(job) = carrier.passage.poll_job() {
            if matches!(job, Job::Make) {
                self.serial = Ticket::after(self.serial);
                carrier.serial = Some(self.serial);
            }
            let serial = carrier.serial.expect("an attempt begins with making a queue pair");
            self.rdma.order(Ticket { place, serial }, job);
        }
        if carrier.passage.has_moved() && !std::mem::replace(&mut carrier.was_announced, true) {
            self.rdma.pauses.note_moved(peer);
        }
    }
}

impl Sockets {
    /// Has the ring wake the core for notifications of the completion queue.
    fn watch_rdma(&mut self, ring: &mut Ring) {
        if let Some(Driver { queue: Some(queue), is_watching, .. }) = &mut self.rdma
            && !std::mem::replace(is_watching, true)
        {
            ring.push(
                opcode::PollAdd::new(types::Fd(queue.descriptor()), libc::POLLIN as u32)
                    .build()
                    .user_data(WATCH),
            );
        }
    }

    /// That wake has come.
    pub(in crate::reactor) fn rdma_notified(&mut self, ring: &mut Ring) {
        let Some(driver) = &mut self.rdma else { return };
        (driver.will_notify, driver.is_watching) = (false, false);
        if driver.queue.as_ref().is_some_and(|queue| queue.take_notification()) {
            self.watch_rdma(ring);
        }
    }

    /// Comes before the core sleeps. True if it must not, because something has completed (Q6).
    pub(in crate::reactor) fn prepare_rdma_to_park(&mut self, core: &mut Core, ring: &mut Ring) -> bool {
        let Some(driver) = &mut self.rdma else { return false };
        if !std::mem::replace(&mut driver.will_notify, true) {
            driver.queue.iter().for_each(|queue| queue.ask_to_notify());
        }
        self.take_completions(core, ring)
    }

    /// Takes in what has completed, and then the time. True if anything had completed.
    pub(in crate::reactor) fn reap_rdma(&mut self, now_ns: u64, core: &mut Core, ring: &mut Ring) -> bool {
        let any = self.take_completions(core, ring);
        let Some(driver) = self.rdma.as_mut().filter(|driver| now_ns >= driver.next_tick) else { return any };
        driver.next_tick = now_ns + TICK_NS;
        for place in driver.places.clone() {
            if let Some(carrier) = self.carrier(place) {
                carrier.passage.handle_time(now_ns);
            }
            self.tend(place, core, ring);
        }
        any
    }

    /// When [`Sockets::reap_rdma`] must be called even if nothing completes.
    pub(in crate::reactor) fn rdma_deadline(&self) -> Option<u64> {
        self.rdma.as_ref().filter(|driver| !driver.places.is_empty()).map(|driver| driver.next_tick)
    }

    pub(in crate::reactor) fn rdma_numbers(&self) -> RdmaNumbers {
        let Some(driver) = &self.rdma else { return RdmaNumbers::default() };
        let carriers = self.with_carrier().filter_map(|socket| socket.rdma.as_ref());
        RdmaNumbers { links: carriers.filter(|it| it.passage.has_moved()).count() as u64, ..driver.numbers }
    }

    pub(super) fn with_carrier(&self) -> impl Iterator<Item = &Socket> {
        let places = self.rdma.iter().flat_map(|driver| &driver.places);
        places.filter_map(|place| self.places[*place as usize].as_ref())
    }

    pub(super) fn fitted(&mut self, Fitted(fitting): Fitted, core: &mut Core, ring: &mut Ring) {
        match fitting {
            Fitting::Queue(queue) => self.replace_queue(queue, core, ring),
            Fitting::Pair(ticket, done) => {
                if let Some(carrier) = self.holder(ticket) {
                    carrier.passage.handle_done(done);
                    self.tend(ticket.place, core, ring);
                }
            }
        }
    }

    fn replace_queue(&mut self, queue: Option<Arc<CompletionQueue>>, core: &mut Core, ring: &mut Ring) {
        let Some(driver) = &mut self.rdma else { return };
        driver.will_notify = false;
        if let Some(lost) = std::mem::replace(&mut driver.queue, queue) {
            driver.rdma.give_back(lost);
            // The poll would keep the device open.
            ring.push(opcode::PollRemove::new(WATCH).build().user_data(WATCH + 1));
            for place in driver.places.clone() {
                self.carrier(place).into_iter().for_each(|carrier| carrier.passage.handle_device_lost());
                self.tend(place, core, ring);
            }
        }
        self.watch_rdma(ring);
    }

    /// True if there were any.
    pub(super) fn take_completions(&mut self, core: &mut Core, ring: &mut Ring) -> bool {
        let Some(driver) = &mut self.rdma else { return false };
        let Some(queue) = &driver.queue else { return false };
        queue.poll(|mark, completion| driver.completions.push((Ticket::of_mark(mark), completion)));
        if driver.completions.is_empty() {
            return false;
        }
        let mut completions = std::mem::take(&mut driver.completions);
        let mut rest = completions.drain(..).peekable();
        while let Some((ticket, completion)) = rest.next() {
            let Some(carrier) = self.holder(ticket) else { continue };
            let is_failure = matches!(rest.peek(), Some((_, Completion::Failed(_))));
            carrier.passage.handle_completion(completion);
            // A run of completions of one link is dealt with at once. What came before a failure is still read.
            if is_failure || rest.peek().is_none_or(|(next, _)| *next != ticket) {
                if carrier.passage.has_arrived() {
                    self.receive(ticket.place, core, ring);
                }
                self.tend(ticket.place, core, ring);
            }
        }
        drop(rest);
        self.rdma.as_mut().expect("it was there above").completions = completions;
        true
    }

    /// Comes after every input of a passage: carries out what it asks for, and sends what can be sent now.
    pub(super) fn tend(&mut self, place: u32, core: &mut Core, ring: &mut Ring) {
        let (Some(driver), Some(socket)) = (&mut self.rdma, &mut self.places[place as usize]) else { return };
        let (Some(carrier), Owner::Peer(link), false) = (&mut socket.rdma, socket.owner, socket.dead) else {
            return;
        };
        carrier.peer = carrier.peer.or_else(|| core.proved_peer(link));
        driver.take_outputs(place, carrier);
        if carrier.passage.has_ended() {
            return self.end(place, core);
        }
        if !socket.sending {
            self.send(place, core, ring);
        }
        if let Some(carrier) = self.carrier(place) {
            carrier.passage.return_credits();
        }
    }

    /// Sends on the queue pair for as long as it takes bytes.
    pub(super) fn send_by_rdma(&mut self, place: u32, core: &mut Core) {
        let (Some(driver), Some(socket)) = (&mut self.rdma, &mut self.places[place as usize]) else { return };
        let (bytes, is_flushed) = socket.write_rdma(core);
        driver.numbers.sent_bytes += bytes as u64;
        let Some(carrier) = &mut socket.rdma else { return };
        driver.take_outputs(place, carrier);
        if carrier.passage.has_ended() || (socket.closing && is_flushed) {
            self.end(place, core);
        }
    }

    fn carrier(&mut self, place: u32) -> Option<&mut Carrier> {
        self.places[place as usize].as_mut()?.rdma.as_deref_mut()
    }

    fn holder(&mut self, ticket: Ticket) -> Option<&mut Carrier> {
        self.carrier(ticket.place).filter(|carrier| carrier.serial == Some(ticket.serial))
    }
}
