//! The thread that serves.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use assize_gate::{Gate, Io, Lobby, Port, Proof, crew};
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
use tokio::sync::{Notify, Semaphore, oneshot, watch};
use tokio::time::{sleep, timeout};

use crate::guard::Visit;
use crate::hosts::Reached;
use crate::routes::{restarting, router, submit_directly};
use crate::silence::Silence;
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

    /// Serves on a thread of its own, until the result is dropped.
    ///
    /// # Errors
    /// The thread, or what it runs on, cannot be had.
    pub fn serve(self, faces: Faces) -> io::Result<Serving> {
        let (gate, limits, gateway) = (Arc::clone(&faces.gate), faces.limits, faces.gateway.clone());
        self.spawn(Routes(router(faces.clone()), Some(Arc::new(faces))), gate, limits, move || {
            gateway.close()
        })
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
        self.spawn(Routes(restarting(limits, why), None), gate, limits, || ())
    }

    fn spawn(
        self,
        router: Routes,
        gate: Arc<Gate>,
        limits: HttpLimits,
        at_end: impl FnOnce() + Send + 'static,
    ) -> io::Result<Serving> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().enable_time().build()?;
        let ((_wanted, unwanted), (drain, draining)) = (oneshot::channel(), watch::channel(()));
        crew::spawn("http", move || {
            runtime.block_on(async {
                select(pin!(accept(self.listener, router, gate, limits, draining)), unwanted).await;
                drain.send_replace(());
                // Each connection has a receiver. A stream of outcomes never ends by itself, and is cut off.
                let _ = timeout(DRAINED_WITHIN, drain.closed()).await;
            });
            // The requests go first: each of them relies on an answer from the gateway.
            drop(runtime);
            at_end();
        })?;
        Ok(Serving { _wanted })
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
async fn accept(
    listener: TcpListener,
    router: Routes,
    gate: Arc<Gate>,
    limits: HttpLimits,
    draining: watch::Receiver<()>,
) {
    let listener = tokio::net::TcpListener::from_std(listener);
    let listener = listener.unwrap_or_else(|error| panic!("a listener cannot be waited for: {error}"));
    let room = Arc::new(Semaphore::new(limits.connections_max));
    let room_to_tell = Arc::new(Semaphore::new(TOLD_AT_ONCE_MAX));
    let lobby = Lobby::new(Port::Http);
    gate.leave_pinned_cpus();
    loop {
        let (stream, from) = match listener.accept().await {
            Ok((stream, from)) => (stream, from.ip().to_canonical()),
            Err(error) => {
                // A connection that broke before it was accepted, or no descriptor left for another one.
                tracing::warn!(code = %"http-accept-failed", %error, "an HTTP connection cannot be accepted");
                sleep(ACCEPTED_AGAIN_AFTER).await;
                continue;
            }
        };
        let (room, gate, router, reached) =
            (Arc::clone(&room), Arc::clone(&gate), router.clone(), tune(&stream, limits));
        let draining = draining.clone();
        if gate.has_tls() {
            let seat = lobby.enter(&gate, from).await;
            tokio::spawn(async move {
                let seat = seat?;
                let visited = async {
                    let (proof, stream) = gate.accept_http(stream, from, Arc::clone(&seat)).await?;
                    let visit = Arc::new(Visit::new(from, reached, proof, Arc::clone(&seat), room));
                    visit.welcome(&gate);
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
            tokio::task::yield_now().await;
            continue;
        }
        let visit = Visit::new(from, reached, Proof::Plain, Arc::default(), room);
        if visit.take_place() {
            tokio::spawn(serve(Box::new(stream), router, limits, Arc::new(visit), draining));
        } else if let Ok(place) = Arc::clone(&room_to_tell).try_acquire_owned() {
            // Whoever comes while many are being told is closed without a word, and so is whoever does not listen.
            tokio::spawn(async move {
                let _ = timeout(TOLD_WITHIN, turn_away(stream, limits.connections_max)).await;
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
            return Either::Left(submit_directly(faces, visit, request.map(axum::body::Body::new)).map(Ok));
        }
        request.extensions_mut().insert(Arc::clone(visit));
        Either::Right(service.call(request))
    });
    let mut server = http1::Builder::new();
    server
        .timer(Silence::new(limits.request_timeout, limits.idle_timeout))
        .header_read_timeout(limits.request_timeout)
        .max_headers(limits.headers_max)
        .max_buf_size(limits.head_bytes_max);
    let mut connection = pin!(server.serve_connection(TokioIo::new(stream), service));
    let is_to_end = pin!(async {
        // Whoever was accepted gets one answer at least.
        asked.notified().await;
        draining.changed().await
    });
    let served = match select(connection.as_mut(), is_to_end).await {
        Either::Left((served, _)) => served,
        Either::Right((_, mut connection)) => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = served {
        tracing::debug!(%error, "an HTTP connection ended early");
    }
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

const TOLD_AT_ONCE_MAX: usize = 64;
