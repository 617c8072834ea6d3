//! The thread that makes, connects and destroys queue pairs. Each of these blocks for milliseconds, so no core does
//! them (Q2). It also watches the device (Q8), and ends with the last core and the last queue pair.

use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use assize_gate::{Gate, crew};
use assize_wire::limits::MEMBERS_MAX;
use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, unbounded};

use super::fallback::Pauses;
use super::passage::{DEVICE_LOST, Done, Job};
use super::stream::Queues;
use super::verbs::{CompletionQueue, Device, Pair};
use crate::config::{Config, FederationSection};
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

    pub(crate) fn of_mark(mark: u64) -> Ticket {
        Ticket { place: mark as u32, serial: (mark >> 32) as u32 }
    }
}

/// What the thread has done for a core.
pub struct Fitted(pub(crate) Fitting);

pub(crate) enum Fitting {
    Pair(Ticket, Done<Lease>),
    /// The device is open, or gone.
    Queue(Option<Arc<CompletionQueue>>),
}

impl fmt::Debug for Fitted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Fitted")
    }
}

enum Order {
    Do(Ticket, Job<Lease>, Rdma),
    Destroy(Box<dyn Send>),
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

/// What one core has of RDMA. Its completion queue comes to its [`Entrance`].
#[derive(Clone)]
pub struct Rdma {
    pub(crate) pauses: Arc<Pauses>,
    core: usize,
    orders: Sender<Order>,
}

impl Rdma {
    /// Opens the device and starts the thread. Returns one for each core, or none where RDMA is off.
    pub(crate) fn start(config: &Config, gate: &Arc<Gate>, cores: &[Entrance]) -> io::Result<Vec<Rdma>> {
        if config.federation.rdma().is_none() {
            return Ok(Vec::new());
        }
        // A core may own all lanes, and a link that is replaced has two queue pairs for a moment.
        let owned = config.cores.assignments.iter().map(|core| core.shards.len()).max().unwrap_or(0);
        let pairs = 2 * (owned + 1) * (MEMBERS_MAX - 1);
        let mut fitter =
            Fitter { settings: config.federation.clone(), cores: cores.to_vec(), pairs, open: None };
        fitter.open().unwrap_or_else(|why| tell_missing(&why));
        let (gate, pauses, (orders, ordered)) = (Arc::clone(gate), Arc::default(), unbounded());
        crew::spawn("rdma", move || {
            gate.leave_pinned_cpus();
            fitter.run(&ordered);
        })?;
        Ok((0..cores.len())
            .map(|core| Rdma { pauses: Arc::clone(&pauses), core, orders: orders.clone() })
            .collect())
    }

    /// The result comes to the core's [`Entrance`].
    pub(crate) fn order(&self, ticket: Ticket, job: Job<Lease>) {
        // If the thread is gone, the attempt runs out of time.
        drop(self.orders.send(Order::Do(ticket, job, self.clone())));
    }

    pub(crate) fn give_back(&self, queue: Arc<CompletionQueue>) {
        drop(self.orders.send(Order::Destroy(Box::new(queue))));
    }
}

struct Fitter {
    settings: FederationSection,
    cores: Vec<Entrance>,
    /// Of one core at most.
    pairs: usize,
    open: Option<(Arc<Device>, Vec<Arc<CompletionQueue>>)>,
}

impl Fitter {
    fn run(&mut self, orders: &Receiver<Order>) {
        loop {
            match orders.recv_timeout(Duration::from_secs(1)) {
                Ok(Order::Do(ticket, job, core)) => self.carry_out(ticket, job, core),
                Ok(Order::Destroy(it)) => drop(it),
                // A line has said why the device is missing.
                Err(RecvTimeoutError::Timeout) if self.open.is_none() => drop(self.open()),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            if self.open.take_if(|(device, _)| device.has_failed()).is_some() {
                tell_missing(DEVICE_LOST);
                (0..self.cores.len()).for_each(|core| self.tell(core, Fitting::Queue(None)));
            }
        }
    }

    fn open(&mut self) -> Result<(), String> {
        let device = Arc::new(Device::open(&self.settings).map_err(|missing| missing.to_string())?);
        let queues = (0..self.cores.len() as i32)
            .map(|core| CompletionQueue::new(&device, self.pairs, core).map(Arc::new));
        let queues: Vec<Arc<CompletionQueue>> = queues.collect::<Result<_, _>>()?;
        queues
            .iter()
            .cloned()
            .enumerate()
            .for_each(|(core, queue)| self.tell(core, Fitting::Queue(Some(queue))));
        self.open = Some((device, queues));
        Ok(())
    }

    fn carry_out(&self, ticket: Ticket, job: Job<Lease>, Rdma { core, orders, .. }: Rdma) {
        let done = match (job, &self.open) {
            (_, None) => Err(DEVICE_LOST.to_owned()),
            (Job::Make, Some((_, queues))) => Pair::new(&queues[core], ticket.to_mark()).map(|pair| {
                let own = pair.endpoint();
                Done::Made(Lease { pair: Some(Box::new(pair)), orders }, own)
            }),
            (Job::Connect(mut lease, theirs), _) => {
                lease.pair().connect(&theirs).map(|()| Done::Connected(lease))
            }
        };
        self.tell(core, Fitting::Pair(ticket, done.unwrap_or_else(Done::Failed)));
    }

    fn tell(&self, core: usize, fitting: Fitting) {
        self.cores[core].deliver(Arrival::Fitted(Fitted(fitting)));
    }
}

fn tell_missing(why: &str) {
    tracing::error!(code = %"rdma-missing", "RDMA cannot be used, so links stay on TCP until the device is there: {why}");
}

impl fmt::Debug for Rdma {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Rdma({:?})", self.pauses)
    }
}
