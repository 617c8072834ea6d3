//! The thread that makes, connects and destroys queue pairs. Each of these blocks for milliseconds, so no core does
//! them (Q2). The thread ends with the last core and the last queue pair.

use std::fmt;
use std::io;
use std::sync::Arc;

use assize_gate::{Gate, crew};
use assize_wire::limits::MEMBERS_MAX;
use crossbeam_channel::{Sender, unbounded};

use super::fallback::Pauses;
use super::passage::{Done, Job};
use super::stream::{Completion, Queues};
use super::verbs::{CompletionQueue, Device, Pair};
use crate::config::Config;
use crate::reactor::{Arrival, Entrance};

/// Names one attempt of one socket of a core: results and completions may outlive either.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ticket {
    pub(crate) place: u32,
    /// 24 bits of it count.
    pub(crate) serial: u32,
}

impl Ticket {
    /// The serial number after this one.
    pub(crate) fn after(serial: u32) -> u32 {
        (serial + 1) % (1 << 24)
    }

    fn to_mark(self) -> u64 {
        u64::from(self.serial) << 32 | u64::from(self.place)
    }

    fn of_mark(mark: u64) -> Ticket {
        Ticket { place: mark as u32, serial: (mark >> 32) as u32 }
    }
}

/// What the thread has done for a core.
pub struct Fitted {
    pub(crate) ticket: Ticket,
    pub(crate) done: Done<Lease>,
}

impl fmt::Debug for Fitted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Fitted({:?})", self.ticket)
    }
}

enum Order {
    Do(Ticket, Job<Lease>, Rdma),
    Destroy(Box<Pair>),
}

/// A queue pair that goes back to the thread when it is dropped.
pub(crate) struct Lease {
    pair: Option<Box<Pair>>,
    orders: Sender<Order>,
}

impl Lease {
    fn pair(&mut self) -> &mut Pair {
        self.pair.as_mut().expect("only the drop takes it")
    }
}

impl Queues for Lease {
    fn send(&mut self, buffer: usize, bytes: &[u8], credits: u32) -> Result<(), String> {
        self.pair().send(buffer, bytes, credits)
    }

    fn receive(&mut self, buffer: usize) -> Result<(), String> {
        self.pair().receive(buffer)
    }

    fn copy(&self, buffer: usize, from: usize, to: &mut [u8]) {
        self.pair.as_ref().expect("only the drop takes it").copy(buffer, from, to);
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        // If the thread is gone, the pair is destroyed here.
        if let Some(pair) = self.pair.take() {
            drop(self.orders.send(Order::Destroy(pair)));
        }
    }
}

/// What one core has of RDMA.
#[derive(Clone)]
pub struct Rdma {
    pub(crate) queue: Arc<CompletionQueue>,
    pub(crate) pauses: Arc<Pauses>,
    entrance: Entrance,
    orders: Sender<Order>,
}

impl Rdma {
    /// Opens the device and starts the thread. Returns one for each core, or none where RDMA is off.
    pub(crate) fn start(config: &Config, gate: &Arc<Gate>, cores: &[Entrance]) -> io::Result<Vec<Rdma>> {
        let Some((name, gid_index)) = config.federation.rdma() else { return Ok(Vec::new()) };
        let device =
            Device::open(name, gid_index).map_err(|missing| io::Error::other(missing.to_string()))?;
        let (device, pauses, (orders, ordered)) = (Arc::new(device), Arc::default(), unbounded());
        let gate = Arc::clone(gate);
        crew::spawn("rdma", move || {
            gate.leave_pinned_cpus();
            for order in ordered {
                match order {
                    Order::Do(ticket, job, core) => core.carry_out(ticket, job),
                    Order::Destroy(pair) => drop(pair),
                }
            }
        })?;
        // A core may own all lanes, and a link that is replaced has two queue pairs for a moment.
        let owned = config.cores.assignments.iter().map(|core| core.shards.len()).max().unwrap_or(0);
        let pairs = 2 * (owned + 1) * (MEMBERS_MAX - 1);
        let of_core = |entrance: &Entrance| {
            let queue = Arc::new(CompletionQueue::new(&device, pairs).map_err(io::Error::other)?);
            Ok(Rdma {
                queue,
                pauses: Arc::clone(&pauses),
                entrance: entrance.clone(),
                orders: orders.clone(),
            })
        };
        cores.iter().map(of_core).collect()
    }

    /// The result comes to the core's [`Entrance`].
    pub(crate) fn order(&self, ticket: Ticket, job: Job<Lease>) {
        // If the thread is gone, the attempt runs out of time.
        drop(self.orders.send(Order::Do(ticket, job, self.clone())));
    }

    /// Appends all completions that there are.
    pub(crate) fn poll(&self, out: &mut Vec<(Ticket, Completion)>) {
        self.queue.poll(|mark, completion| out.push((Ticket::of_mark(mark), completion)));
    }

    fn carry_out(&self, ticket: Ticket, job: Job<Lease>) {
        let done = match job {
            Job::Make => Pair::new(&self.queue, ticket.to_mark()).map(|pair| {
                let own = pair.endpoint();
                Done::Made(Lease { pair: Some(Box::new(pair)), orders: self.orders.clone() }, own)
            }),
            Job::Connect(mut lease, theirs) => lease.pair().connect(&theirs).map(|()| Done::Connected(lease)),
        };
        self.entrance.deliver(Arrival::Fitted(Fitted { ticket, done: done.unwrap_or_else(Done::Failed) }));
    }
}

impl fmt::Debug for Rdma {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Rdma({:?})", self.pauses)
    }
}
