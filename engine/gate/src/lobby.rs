//! The bounds on connections that have proved nothing yet: how many, how often, how long, how many bytes (S22).

use std::collections::BTreeMap;
use std::future::pending;
use std::io;
use std::net::{IpAddr, Ipv6Addr};
use std::pin::{Pin, pin};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use futures_util::future::{Either, select};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::{Entry, Gate, Port, locked};

/// The strangers at one door.
#[derive(Debug)]
pub struct Lobby(Mutex<Seats>);

#[derive(Debug)]
struct Seats {
    port: Port,
    /// The oldest first.
    taken: Vec<Taken>,
    second: Option<Instant>,
    /// Who came in this second.
    came: BTreeMap<IpAddr, u32>,
    came_in_all: u32,
    /// When a connection from each address last proved itself.
    proved: BTreeMap<IpAddr, Instant>,
    /// When the lobby last began to wait for an address that had proved nothing.
    grace: Option<Instant>,
}

#[derive(Debug)]
struct Taken {
    source: IpAddr,
    since: Instant,
    seat: Weak<Seat>,
    /// The seat's own, which outlives it.
    left: Arc<AtomicBool>,
}

/// One stranger's place. It is free again when it is dropped, or left.
#[derive(Debug, Default)]
pub struct Seat {
    evicted: Notify,
    left: Arc<AtomicBool>,
    bytes: AtomicUsize,
    /// What it may send beyond [`BYTES_MAX`].
    more_bytes: AtomicUsize,
}

/// Why a newcomer has no seat.
#[derive(Debug, PartialEq, Eq)]
enum NoSeat {
    /// One is about to be free.
    Yet,
    Refused(&'static str),
}

impl Port {
    /// How many strangers it has room for.
    #[must_use]
    pub fn seats(self) -> usize {
        match self {
            Port::Client => 256,
            Port::Federation => 64,
            Port::Http => 128,
        }
    }
}

impl Lobby {
    /// An empty one.
    #[must_use]
    pub fn new(port: Port) -> Lobby {
        Lobby(Mutex::new(Seats::new(port)))
    }

    /// A seat for a new connection. Without one it is to be closed at once. While this waits, further connections
    /// wait in the kernel's backlog.
    pub async fn enter(&self, gate: &Gate, from: IpAddr) -> Option<Arc<Seat>> {
        loop {
            let seat = locked(&self.0).seat(from, gate.trust().needs_no_proof(from), Instant::now());
            match seat {
                Ok(seat) => return Some(seat),
                Err(NoSeat::Yet) => sleep(ASKED_AGAIN_AFTER).await,
                Err(NoSeat::Refused(why)) => {
                    gate.note(Entry::refusal(locked(&self.0).port, from, why));
                    return None;
                }
            }
        }
    }
}

impl Seats {
    fn new(port: Port) -> Seats {
        let (came, proved) = (BTreeMap::new(), BTreeMap::new());
        Seats { port, taken: Vec::new(), second: None, came, came_in_all: 0, proved, grace: None }
    }

    fn seat(&mut self, from: IpAddr, trusted: bool, now: Instant) -> Result<Arc<Seat>, NoSeat> {
        // One machine may have a whole /64.
        let source = match from {
            IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
            v4 => v4,
        };
        self.tidy(now);
        let is_modest = self.came.get(&source).is_none_or(|came| *came < MODEST_PER_SECOND);
        if !trusted && self.came_in_all >= if is_modest { 2 * PER_SECOND } else { PER_SECOND } {
            let is_known = self.proved.contains_key(&source);
            return Err(if is_known { NoSeat::Yet } else { NoSeat::Refused("too many handshakes a second") });
        }
        if self.taken.len() >= self.port.seats() {
            let victim = self.victim(source, now);
            if self.is_waited_for(victim.map_or(source, |victim| self.taken[victim].source), now) {
                return Err(NoSeat::Yet);
            }
            let victim = victim.ok_or(NoSeat::Refused("too many handshakes at once"))?;
            self.taken.remove(victim).seat.upgrade().inspect(|seat| seat.evicted.notify_one());
        }
        *self.came.entry(source).or_default() += 1;
        self.came_in_all += 1;
        let seat = Arc::<Seat>::default();
        self.taken.push(Taken {
            source,
            since: now,
            seat: Arc::downgrade(&seat),
            left: Arc::clone(&seat.left),
        });
        Ok(seat)
    }

    fn tidy(&mut self, now: Instant) {
        if self.second.is_none_or(|second| now - second >= SECOND) {
            (self.second, self.came, self.came_in_all) = (Some(now), BTreeMap::new(), 0);
            self.proved.retain(|_, at| now - *at < PATIENCE);
        }
        for free in
            self.taken.extract_if(.., |taken| taken.left.load(Relaxed) || taken.seat.strong_count() == 0)
        {
            // It may have been left long ago, while nobody came.
            if free.left.load(Relaxed) && now - free.since < WITHIN {
                self.proved.insert(free.source, now);
            }
        }
    }

    /// Whether newcomers wait for the handshakes of the address that fills the lobby. A proxy opens hundreds of
    /// connections at once, and they prove themselves one after the other. At first it looks like a flood, so an
    /// address that has proved nothing is waited for, too, but only briefly and seldom.
    fn is_waited_for(&mut self, source: IpAddr, now: Instant) -> bool {
        if self.proved.contains_key(&source) {
            return true;
        }
        let began = self.grace.filter(|began| now - *began < GRACE_EVERY).unwrap_or(now);
        self.grace = Some(began);
        now - began < PATIENCE
    }

    /// The oldest seat of the address that has most. An address takes a seat from itself only after a second, or a
    /// burst of honest connections would push each other out and none would finish.
    fn victim(&self, newcomer: IpAddr, now: Instant) -> Option<usize> {
        let mut held = BTreeMap::from([(newcomer, 0)]);
        self.taken.iter().for_each(|taken| *held.entry(taken.source).or_default() += 1);
        let most = *held.values().max()?;
        self.taken.iter().position(|Taken { source, since, .. }| {
            held[source] == most && (held[&newcomer] < most || now - *since >= SECOND)
        })
    }
}

impl Seat {
    /// The connection has proved itself, and these bounds end.
    pub fn leave(&self) {
        self.left.store(true, Relaxed);
    }

    /// The connection may send so much more, which is thrown away.
    pub fn allow(&self, bytes: usize) {
        self.more_bytes.store(bytes, Relaxed);
    }

    /// Runs `work`, unless the seat's time ends or another takes it before it is left.
    pub async fn during<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let over = async {
            let _ = timeout(WITHIN, self.evicted.notified()).await;
            if self.left.load(Relaxed) {
                pending::<()>().await;
            }
        };
        match select(pin!(work), pin!(over)).await {
            Either::Left((done, _)) => Some(done),
            Either::Right(_) => None,
        }
    }
}

/// A socket from which only so much is read until its seat is left.
pub(crate) struct Metered(pub(crate) TcpStream, pub(crate) Arc<Seat>);

impl AsyncRead for Metered {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Metered(socket, seat) = self.get_mut();
        if !seat.left.load(Relaxed) && seat.bytes.load(Relaxed) >= BYTES_MAX + seat.more_bytes.load(Relaxed) {
            return Poll::Ready(Err(io::Error::other("too many bytes without a proof")));
        }
        let before = into.filled().len();
        let read = Pin::new(socket).poll_read(context, into);
        seat.bytes.fetch_add(into.filled().len() - before, Relaxed);
        read
    }
}

impl AsyncWrite for Metered {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write_vectored(context, parts)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}

const SECOND: Duration = Duration::from_secs(1);
const WITHIN: Duration = Duration::from_secs(5);
const PATIENCE: Duration = Duration::from_secs(2);
const GRACE_EVERY: Duration = Duration::from_secs(10);
const ASKED_AGAIN_AFTER: Duration = Duration::from_millis(2);
const BYTES_MAX: usize = 48 << 10;
/// As many again are kept for addresses that have had few.
const PER_SECOND: u32 = 1_000;
const MODEST_PER_SECOND: u32 = 32;

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    fn address(network: u16, host: u16) -> IpAddr {
        [0x2001, 0xdb8, 0, network, 0, 0, 0, host].into()
    }

    #[test]
    fn s22_a_flooding_network_loses_its_own_seats() {
        let (mut lobby, now) = (Seats::new(Port::Federation), Instant::now());
        let honest = lobby.seat(address(1, 0), false, now).unwrap();
        let flood: Vec<_> =
            (0..500).filter_map(|host| lobby.seat(address(2, host), false, now).ok()).collect();
        assert_eq!(flood.len(), 63);
        assert_eq!(lobby.seat(address(3, 0), false, now).unwrap_err(), NoSeat::Yet);
        let _another = lobby.seat(address(3, 0), false, now + PATIENCE).unwrap();
        let _later = lobby.seat(address(2, 0), false, now + PATIENCE).unwrap();
        let evicted = [&honest, &flood[0], &flood[1], &flood[2]]
            .map(|seat| seat.evicted.notified().now_or_never().is_some());
        assert_eq!(evicted, [false, true, true, false]);
    }

    #[test]
    fn s22_a_burst_waits_for_as_long_as_its_connections_prove_themselves() {
        let (mut lobby, began) = (Seats::new(Port::Http), Instant::now());
        let mut seats: Vec<_> = (0..128).map(|_| lobby.seat(address(1, 0), false, began).unwrap()).collect();
        for second in 0..5 {
            let now = began + second * SECOND;
            assert_eq!(lobby.seat(address(1, 0), false, now).unwrap_err(), NoSeat::Yet);
            seats.remove(0).leave();
            seats.push(lobby.seat(address(1, 0), false, now).unwrap());
        }
        assert!(seats.iter().all(|seat| seat.evicted.notified().now_or_never().is_none()));
        assert!(lobby.seat(address(2, 0), false, began + 7 * SECOND).is_ok(), "the rest proves nothing");
    }

    #[test]
    fn s22_handshakes_a_second_are_bounded_and_some_are_kept_for_others() {
        let (mut lobby, now) = (Seats::new(Port::Client), Instant::now());
        let mut seated = |network: fn(u16) -> u16, now| {
            (0..5_000).filter(|n| lobby.seat(address(network(*n), 0), false, now).is_ok()).count()
        };
        assert_eq!(seated(|_| 0, now), 1_000);
        assert_eq!(seated(|_| 1, now), 32);
        assert_eq!(seated(|n| n, now), 968);
        assert_eq!(seated(|_| 0, now + SECOND), 1_000);
    }
}
