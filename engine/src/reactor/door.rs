//! The threads that accept connections and shake hands: one for clients, and one for peers, so that strangers at the
//! client port cannot delay replicas (S10). They hand a core the connections that may come in.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use assize_gate::{Admitted, Gate, Lobby, Port, crew, inquiry};
use assize_node::Dial;
use assize_wire::CoreId;
use crossbeam_channel::{Receiver, Sender, unbounded};
use tokio::net::TcpListener;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::Listener;
use crate::rdma::Fitted;

/// A connection for a core, or a queue pair for one of its connections.
#[derive(Debug)]
pub enum Arrival {
    /// Somebody came in. The permit bounds the descriptors that wait for the core.
    Accepted(Port, Admitted, OwnedSemaphorePermit),
    /// How a dial ended. If nobody is there, the thread has said so.
    Dialed(Dial, Option<Admitted>),
    /// What became of a queue pair.
    Fitted(Fitted),
}

/// Where a core takes in connections, and how it is woken for them.
#[derive(Clone)]
pub struct Entrance {
    sender: Sender<Arrival>,
    wake: Arc<dyn Fn() + Send + Sync>,
}

impl Entrance {
    /// The end that the threads have, and the one that the core has.
    #[must_use]
    pub fn new(wake: Arc<dyn Fn() + Send + Sync>) -> (Entrance, Receiver<Arrival>) {
        let (sender, receiver) = unbounded();
        (Entrance { sender, wake }, receiver)
    }

    /// False if the core is gone, and needs no more connections.
    pub(crate) fn deliver(&self, arrival: Arrival) -> bool {
        let is_there = self.sender.send(arrival).is_ok();
        (self.wake)();
        is_there
    }
}

/// The way to one of the two threads, which ends when no core has it any more.
#[derive(Clone, Debug)]
pub struct Door(UnboundedSender<(CoreId, std::net::TcpListener)>);

impl Door {
    /// Starts the thread.
    ///
    /// # Errors
    /// The host has no thread or descriptor left.
    pub fn start(port: Port, gate: &Arc<Gate>, entrances: &[Entrance]) -> io::Result<Door> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().enable_time().build()?;
        let (door, mut listeners) = unbounded_channel();
        let (gate, entrances, lobby) = (Arc::clone(gate), entrances.to_vec(), Arc::new(Lobby::new(port)));
        let serve = async move {
            gate.leave_pinned_cpus();
            while let Some((CoreId(core), listener)) = listeners.recv().await {
                let listener = TcpListener::from_std(listener).expect("a listener can be waited for");
                let entrance = entrances[usize::from(core)].clone();
                tokio::spawn(accept(listener, port, Arc::clone(&gate), Arc::clone(&lobby), entrance));
            }
        };
        crew::spawn(format!("door-{port:?}").to_lowercase(), move || runtime.block_on(serve))?;
        Ok(Door(door))
    }

    /// A core's port takes connections from now on.
    pub(crate) fn open(&self, core: CoreId, listener: &Listener) -> io::Result<()> {
        self.0
            .send((core, listener.listen()?))
            .map_err(|_| io::Error::other("the thread that accepts has ended"))
    }
}

async fn accept(listener: TcpListener, port: Port, gate: Arc<Gate>, lobby: Arc<Lobby>, entrance: Entrance) {
    let waiting = Arc::new(Semaphore::new(WAITING_MAX));
    let inquiries = Arc::new(Semaphore::new(if port == Port::Federation { INQUIRIES_MAX } else { 0 }));
    loop {
        let (mut socket, from) = match listener.accept().await {
            Ok((socket, from)) => (socket, from.ip().to_canonical()),
            // The core has shut the listener down.
            Err(error) if error.raw_os_error() == Some(libc::EINVAL) => return,
            Err(error) if is_shortage(&error) => {
                tracing::warn!(
                    code = %"accept-failed", %error, ?port,
                    "no more connections can be accepted: raise the limit on open files (ulimit -n)"
                );
                // It would fail again at once: others wait in the backlog until something is free.
                tokio::time::sleep(SHORTAGE_PAUSE).await;
                continue;
            }
            // It broke while it waited.
            Err(_) => continue,
        };
        let seat = lobby.enter(&gate, from).await;
        let (has_tls, gate, waiting, entrance) =
            (gate.has_tls(), Arc::clone(&gate), Arc::clone(&waiting), entrance.clone());
        // While strangers take these places, peers still come in at once. Only an empty replica must ask again.
        let may_inquire: Option<OwnedSemaphorePermit> = Arc::clone(&inquiries).try_acquire_owned().ok();
        let may_wait: bool = has_tls || may_inquire.is_some();
        let admit = async move {
            let seat = seat?;
            if let Some(permit) = may_inquire
                && inquiry::begins(&mut socket).await
            {
                let link: Admitted =
                    seat.during(gate.accept(port, socket, from, Arc::clone(&seat))).await??;
                seat.leave();
                return tokio::task::spawn_blocking(move || drop((inquiry::answer(&gate, link), permit)))
                    .await
                    .ok();
            }
            let admitted = async {
                Some((
                    gate.accept(port, socket, from, Arc::clone(&seat)).await?,
                    waiting.acquire_owned().await.ok()?,
                ))
            };
            let (admitted, permit) = seat.during(admitted).await??;
            seat.leave();
            entrance.deliver(Arrival::Accepted(port, admitted, permit)).then_some(())
        };
        if may_wait {
            tokio::spawn(admit);
            // Handshakes that are under way come before new ones.
            tokio::task::yield_now().await;
        } else {
            admit.await;
        }
    }
}

/// Whether an accept failed for want of something that other connections may give back.
fn is_shortage(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE | libc::ENOBUFS | libc::ENOMEM))
}

/// Connections that one turn of a core takes, so that it stays short.
const WAITING_MAX: usize = 64;
const SHORTAGE_PAUSE: Duration = Duration::from_millis(250);
const INQUIRIES_MAX: usize = 16;
