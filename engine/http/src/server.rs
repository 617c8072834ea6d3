//! Accepts connections, and gives each to the thread that has the fewest (B35). One more thread runs the requests
//! which would hold those up (B30).

use std::cell::OnceCell;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use assize_gate::{Gate, Io, Lobby, Port, crew};
use axum::Router;
use futures_util::FutureExt;
use futures_util::future::{Either, select};
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use rustix::net::sockopt::set_tcp_user_timeout;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::{Notify, Semaphore, oneshot, watch};
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};

use crate::guard::Visit;
use crate::hosts::Reached;
use crate::routes::{restarting, router, submit_directly};
use crate::shares::Shares;
use crate::silence::Silence;
use crate::threads::{TaskThread, new_runtime, place};
use crate::{Faces, HttpLimits, Problem};

/// A socket on which somebody may connect already; who does waits until it is served.
#[derive(Debug)]
pub struct Bound {
    listener: TcpListener,
    address: SocketAddr,
}

impl Bound {
    /// Listens there.
    ///
    /// # Errors
    /// The address cannot be listened on.
    pub fn listen(address: SocketAddr) -> io::Result<Bound> {
        let listener = TcpListener::bind(address)?;
        // The standard library leaves room for 128, and a proxy opens more at once.
        rustix::net::listen(&listener, BACKLOG)?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        Ok(Bound { listener, address })
    }

    /// Where it listens: on a port that was free, if 0 was wanted.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The port of it.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.address.port()
    }

    /// The socket, which does not block.
    #[must_use]
    pub fn listener(&self) -> &TcpListener {
        &self.listener
    }

    /// A second handle of the socket. The port stays open for as long as one of them lives.
    ///
    /// # Errors
    /// The process has no file left.
    pub fn try_clone(&self) -> io::Result<Bound> {
        Ok(Bound { listener: self.listener.try_clone()?, address: self.address })
    }

    /// Serves until the result is dropped. Each entry of `cpus` gives one thread, and may pin it. Without any
    /// there is one thread.
    ///
    /// # Errors
    /// A thread, or what it runs on, cannot be had.
    pub fn serve(self, faces: &Faces, cpus: &[Option<u32>]) -> io::Result<Serving> {
        let aside = TaskThread::start("http-aside", Arc::clone(&faces.gate), None)?;
        let first = OnceCell::new();
        let routes = |handle: &Handle, cpu: Option<u32>| {
            let gateway = faces.gateway.for_thread(handle, cpu, first.get());
            first.get_or_init(|| gateway.clone());
            let faces = Faces { gateway, ..faces.clone() };
            Routes(router(faces.clone()), Some(Arc::new(faces)))
        };
        self.spawn(&routes, cpus, Some(aside), Arc::clone(&faces.gate), faces.limits)
    }

    /// The same for a replica that has not started: it lives, and answers all else with 503 (H5).
    ///
    /// # Errors
    /// As [`Bound::serve`].
    pub fn stand_by(
        self,
        gate: Arc<Gate>,
        limits: HttpLimits,
        why: Arc<Mutex<Option<String>>>,
    ) -> io::Result<Serving> {
        let routes = Routes(restarting(limits, why), None);
        // It has no request that takes turns.
        self.spawn(&|_, _| routes.clone(), &[], None, gate, limits)
    }

    fn spawn(
        self,
        routes: &dyn Fn(&Handle, Option<u32>) -> Routes,
        cpus: &[Option<u32>],
        aside: Option<TaskThread>,
        gate: Arc<Gate>,
        limits: HttpLimits,
    ) -> io::Result<Serving> {
        let runtime = new_runtime()?;
        let shares =
            Shares::new(limits, aside.as_ref().map_or(runtime.handle(), |aside| &aside.handle).clone());
        let desk = |handle: &Handle, cpu: Option<u32>| Desk {
            handle: handle.clone(),
            routes: routes(handle, cpu),
            shares: Arc::new(shares.for_thread()),
            drain: watch::Sender::new(()),
        };
        let first_cpu = cpus.first().copied().flatten();
        let mut desks = vec![desk(runtime.handle(), first_cpu)];
        let mut others = Vec::new();
        for cpu in cpus.iter().skip(1) {
            let thread = TaskThread::start("http", Arc::clone(&gate), *cpu)?;
            desks.push(desk(&thread.handle, *cpu));
            others.push(thread);
        }
        let (_wanted, unwanted) = oneshot::channel();
        crew::spawn("http", move || {
            place(&gate, first_cpu);
            runtime.block_on(async {
                select(pin!(accept(self.listener, &desks, gate, limits)), unwanted).await;
                // A stream of outcomes never ends by itself, and is cut off.
                let _ = timeout(DRAINED_WITHIN, drain(&desks)).await;
            });
            // The requests go first: each of them relies on an answer from a gateway.
            drop(runtime);
            others.into_iter().chain(aside).for_each(TaskThread::end);
            for faces in desks.iter().filter_map(|desk| desk.routes.1.as_ref()) {
                faces.gateway.close();
            }
        })?;
        Ok(Serving { _wanted })
    }
}

/// What the connections of one thread are served with.
struct Desk {
    handle: Handle,
    routes: Routes,
    shares: Arc<Shares>,
    /// Each of its connections has a receiver.
    drain: watch::Sender<()>,
}

impl Desk {
    /// From now on this thread's runtime watches the socket.
    fn adopt(&self, stream: TcpStream) -> io::Result<TcpStream> {
        let _within = self.handle.enter();
        TcpStream::from_std(stream.into_std()?)
    }
}

/// Asks all connections to end, and waits for that.
async fn drain(desks: &[Desk]) {
    for desk in desks {
        desk.drain.send_replace(());
    }
    for desk in desks {
        desk.drain.closed().await;
    }
}

/// All routes, and the faces unless the replica is between two starts.
#[derive(Clone)]
struct Routes(Router, Option<Arc<Faces>>);

/// The server runs as long as this lives. Then it accepts no more, answers what it has, and closes.
#[must_use = "the server ends with it"]
#[derive(Debug)]
pub struct Serving {
    _wanted: oneshot::Sender<()>,
}

/// Accepts for ever, and serves each connection in a task of its own, as many at once as the limits allow.
async fn accept(listener: TcpListener, desks: &[Desk], gate: Arc<Gate>, limits: HttpLimits) {
    let listener = tokio::net::TcpListener::from_std(listener);
    let listener = listener.unwrap_or_else(|error| panic!("a listener cannot be waited for: {error}"));
    let room_to_tell = Arc::new(Semaphore::new(TOLD_AT_ONCE_MAX));
    let lobby = Lobby::new(Port::Http);
    loop {
        let accepted = listener.accept().await;
        let desk = desks.iter().min_by_key(|desk| desk.drain.receiver_count()).expect("this thread has one");
        let (stream, from) = match accepted.and_then(|(stream, from)| Ok((desk.adopt(stream)?, from))) {
            Ok((stream, from)) => (stream, from.ip().to_canonical()),
            Err(error) => {
                // A connection that broke before it was accepted, or no descriptor left for another one.
                tracing::warn!(code = %"http-accept-failed", %error, "an HTTP connection cannot be accepted");
                sleep(ACCEPTED_AGAIN_AFTER).await;
                continue;
            }
        };
        let shares = Arc::clone(&desk.shares);
        let gate = Arc::clone(&gate);
        let router = desk.routes.clone();
        let reached = tune(&stream, limits);
        let draining = desk.drain.subscribe();
        if gate.has_tls() {
            let seat = lobby.enter(&gate, from).await;
            desk.handle.spawn(async move {
                let seat = seat?;
                let visited = async {
                    let (proof, stream) = gate.accept_http(stream, from, Arc::clone(&seat)).await?;
                    let visit = Arc::new(Visit::new(from, reached, proof, Arc::clone(&seat), shares));
                    visit.welcome(&gate).await;
                    select(
                        pin!(serve(stream, router, limits, Arc::clone(&visit), draining)),
                        pin!(visit.cut_off(&gate)),
                    )
                    .await;
                    Some(())
                };
                seat.during(visited).await
            });
            // Callers who are here come before new handshakes.
            yield_now().await;
            continue;
        }
        let proof = gate.plain_proof(&stream).await;
        let visit = Arc::new(Visit::new(from, reached, proof, Arc::default(), shares));
        visit.find_place().await;
        if visit.has_place() {
            desk.handle.spawn(async move {
                let served = serve(Box::new(stream), router, limits, Arc::clone(&visit), draining);
                select(pin!(served), pin!(visit.cut_off(&gate))).await;
            });
        } else if let Ok(place) = Arc::clone(&room_to_tell).try_acquire_owned() {
            // Whoever comes while many are being told is closed without a word, and so is whoever does not listen.
            desk.handle.spawn(async move {
                if is_probe(&stream).await {
                    let _ =
                        timeout(TOLD_WITHIN, serve(Box::new(stream), router, limits, visit, draining)).await;
                } else {
                    let _ = timeout(TOLD_WITHIN, turn_away(stream, limits.connections_max)).await;
                }
                drop(place);
            });
        }
    }
}

/// Sets a socket's options, and says which address of this machine it reached.
fn tune(stream: &TcpStream, limits: HttpLimits) -> Option<Reached> {
    // Small answers must not wait for the acknowledgement of earlier ones. Whoever takes nothing of an answer for so
    // long is gone, or keeps a place from others. A socket that cannot be told so still works.
    let _ = stream.set_nodelay(true);
    let unread_ms = u32::try_from(limits.idle_timeout.as_millis()).unwrap_or(u32::MAX);
    let _ = set_tcp_user_timeout(stream, unread_ms);
    stream.local_addr().ok().map(Reached)
}

async fn serve(
    stream: Box<dyn Io>,
    Routes(router, faces): Routes,
    limits: HttpLimits,
    visit: Arc<Visit>,
    mut draining: watch::Receiver<()>,
) {
    let asked = &Notify::new();
    let service = TowerToHyperService::new(router);
    let (visit, faces) = (&visit, faces.as_deref());
    let service = service_fn(move |mut request: Request<Incoming>| {
        asked.notify_one();
        if let (Some(faces), &hyper::Method::POST, "/v1/events") =
            (faces, request.method(), request.uri().path())
        {
            return Either::Left(async move {
                let response = submit_directly(faces, visit, request.map(axum::body::Body::new)).await;
                // Any other event has waited for its outcome.
                if !response.status().is_success() {
                    yield_now().await;
                }
                Ok(response)
            });
        }
        request.extensions_mut().insert(Arc::clone(visit));
        // A caller that sends requests ahead gets one answer at each turn of the connections, as all others do (B30).
        let response = service.call(request);
        Either::Right(yield_now().then(|()| response))
    });
    let mut server = http1::Builder::new();
    server
        .timer(Silence::new(limits.request_timeout, limits.idle_timeout))
        .header_read_timeout(limits.request_timeout)
        .max_headers(limits.headers_max)
        .max_buf_size(limits.head_bytes_max);
    let mut connection = pin!(server.serve_connection(TokioIo::new(stream), service));
    let silent = visit.has_place().then(|| visit.shares.silent.enter(&visit.closer));
    let is_to_end = pin!(async {
        // Whoever was accepted gets one answer at least.
        asked.notified().await;
        drop(silent);
        draining.changed().await
    });
    let served = pin!(async {
        match select(connection.as_mut(), is_to_end).await {
            Either::Left((served, _)) => served,
            Either::Right((_, mut connection)) => {
                connection.as_mut().graceful_shutdown();
                connection.await
            }
        }
    });
    if let Either::Left((Err(error), _)) = select(served, pin!(visit.closer.notified())).await {
        tracing::debug!(%error, "an HTTP connection ended early");
    }
}

/// Whether a connection asks `/healthz` or `/readyz`, which need no place (B32).
async fn is_probe(stream: &TcpStream) -> bool {
    let mut first = [0; 16];
    let _ = timeout(PROBE_ASKS_WITHIN, stream.peek(&mut first)).await;
    let mut words = first.split(|byte| b" ?".contains(byte));
    matches!(words.nth(1), Some(b"/healthz" | b"/readyz"))
}

/// There are too many connections: says so, and waits until the other side closes. One that is closed with a request
/// unread takes the answer with it.
async fn turn_away(mut stream: TcpStream, connections_max: usize) -> io::Result<()> {
    let problem = Problem::too_many_connections(connections_max);
    let body =
        serde_json::to_string(&problem).unwrap_or_else(|error| panic!("a problem is no JSON: {error}"));
    let head =
        "HTTP/1.1 503 Service Unavailable\r\ncontent-type: application/problem+json\r\nconnection: close";
    let answer = format!("{head}\r\nretry-after: 1\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    stream.write_all(answer.as_bytes()).await?;
    stream.shutdown().await?;
    let mut unread = [0; 4096];
    while stream.read(&mut unread).await? > 0 {}
    Ok(())
}

const ACCEPTED_AGAIN_AFTER: Duration = Duration::from_millis(100);

const DRAINED_WITHIN: Duration = Duration::from_secs(1);

const BACKLOG: i32 = 4096;

const TOLD_WITHIN: Duration = Duration::from_secs(1);

const PROBE_ASKS_WITHIN: Duration = Duration::from_millis(100);

const TOLD_AT_ONCE_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use assize_gate::Proof;
    use axum::http::Uri;

    use super::*;

    #[test]
    fn b30_callers_that_send_requests_ahead_take_turns() {
        let runtime = new_runtime().unwrap();
        let limits = HttpLimits::default();
        let shares = Arc::new(Shares::new(limits, runtime.handle().clone()));
        let served = Arc::new(Mutex::new(String::new()));
        let noted = Arc::clone(&served);
        let router =
            Router::new().fallback(async move |uri: Uri| noted.lock().unwrap().push_str(&uri.path()[1..]));
        let (_keep_serving, draining) = watch::channel(());
        runtime.block_on(async {
            let mut callers = Vec::new();
            for name in ["a", "b"] {
                let (mut caller, stream) = tokio::io::duplex(1 << 16);
                let request = |more: &str| format!("GET /{name} HTTP/1.1\r\nhost: assize\r\n{more}\r\n");
                let requests = request("").repeat(11) + &request("connection: close\r\n");
                caller.write_all(requests.as_bytes()).await.unwrap();
                let visit = Visit::new(
                    Ipv4Addr::LOCALHOST.into(),
                    None,
                    Proof::Plain,
                    Arc::default(),
                    shares.clone(),
                );
                let routes = Routes(router.clone(), None);
                tokio::spawn(serve(Box::new(stream), routes, limits, Arc::new(visit), draining.clone()));
                callers.push(caller);
            }
            for mut caller in callers {
                caller.read_to_end(&mut Vec::new()).await.unwrap();
            }
        });
        let served = served.lock().unwrap();
        assert_eq!(served.len(), 24);
        assert!(!served.contains("aaaa") && !served.contains("bbbb"), "{served}");
    }
}
