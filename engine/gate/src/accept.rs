//! The handshake of a connection that comes in. A core sees it only when it is known who calls (S10).

use std::cell::Cell;
use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, Shutdown};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;
use std::time::Duration;

use assize_node::access::{Caller, Right};
use assize_node::{LinkProofs, Secret};
use assize_tls::{Certificate, Keys, Protocol, Records, TlsError};
use assize_wire::frame::{FrameKind, FrameWriter};
use assize_wire::message::{Refused, RefusedCode};
use assize_wire::peer::{PeerKind, PeerProof, PeerRefusal, PeerRefused, write_peer_frame};
use assize_wire::submitters::{NAME_BYTES_MAX, Submitter};
use rustls::ConnectionCommon;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, Interest};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::lobby::Metered;
use crate::trust::Trust;
use crate::{Entry, Gate, Happened, Port, Proof, Seat, locked};

/// A connection with TLS or without.
pub trait Io: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

/// A connection for a core.
#[derive(Debug)]
pub struct Admitted {
    /// Its socket.
    pub pass: Arc<Pass>,
    /// Its TLS, which may hold bytes that came with the handshake (S11).
    pub records: Option<Records>,
    /// Who calls, if it is a client.
    pub caller: Caller,
    /// What is left to prove, if it is a peer.
    pub proofs: LinkProofs,
}

/// A socket, and the grounds on which it was let in. The gate shuts it down when they no longer hold (S18).
#[derive(Debug)]
pub struct Pass {
    /// The socket.
    pub socket: std::net::TcpStream,
    port: Port,
    proof: Proof,
    caller: Caller,
    /// Any of them may be the one that a replica proved.
    secrets: Vec<Secret>,
    cut: AtomicBool,
}

impl Pass {
    pub(crate) fn is_anonymous(&self) -> bool {
        self.caller.by.is_nobody()
    }

    pub(crate) fn review(&self, trust: &Trust, gate: &Gate) {
        let why = match trust.identify(&self.proof, self.caller.from) {
            Err(why) => why,
            // The cores end the links of a replica that was dropped, once they have told it so.
            Ok(caller)
                if self.port == Port::Federation && caller.may.is_empty() && caller.by == self.caller.by =>
            {
                return;
            }
            Ok(caller) if caller != self.caller => "its rights have changed".to_owned(),
            Ok(_) if self.secrets.iter().all(|secret| trust.secrets.contains(secret)) => return,
            Ok(_) => "a secret was withdrawn".to_owned(),
        };
        if !self.cut.swap(true, Ordering::Relaxed) && self.socket.shutdown(Shutdown::Both).is_ok() {
            gate.note(Entry::of(Happened::Cut, self.port, &self.caller, why));
        }
    }
}

enum Greeted {
    Plain(Metered, Proof),
    Tls(Box<TlsStream<Metered>>, Arc<Keys>),
}

impl Greeted {
    fn proof(&self) -> Proof {
        match self {
            Greeted::Plain(_, proof) => proof.clone(),
            Greeted::Tls(stream, keys) => Proof::of(stream.get_ref().1, Some(Arc::clone(keys))),
        }
    }

    fn speaks(&self, protocol: Protocol) -> bool {
        let Greeted::Tls(stream, _) = self else { return false };
        stream.get_ref().1.alpn_protocol() == Some(protocol.name())
    }

    fn into_io(self) -> Box<dyn Io> {
        match self {
            Greeted::Plain(stream, _) => Box::new(stream),
            Greeted::Tls(stream, _) => stream,
        }
    }
}

impl Gate {
    /// The handshake at the HTTP port, where each request is identified by itself.
    pub async fn accept_http(
        &self,
        socket: TcpStream,
        from: IpAddr,
        seat: Arc<Seat>,
    ) -> Option<(Proof, Box<dyn Io>)> {
        let greeted = self.contain(self.greet(Port::Http, Metered(socket, seat), from)).await?;
        Some((greeted.proof(), greeted.into_io()))
    }

    /// The handshake at a port of a core. Whoever is refused is told why, and so is the audit log.
    pub async fn accept(
        &self,
        port: Port,
        socket: TcpStream,
        from: IpAddr,
        seat: Arc<Seat>,
    ) -> Option<Admitted> {
        let greeted = self.contain(self.greet(port, Metered(socket, seat), from)).await?;
        let (trust, proof) = (self.trust(), greeted.proof());
        let wants_answer = greeted.speaks(Protocol::MutualGateway);
        let is_gateway = wants_answer || greeted.speaks(Protocol::Gateway);
        let caller = trust.identify(&proof, from).and_then(|caller| match caller.check(Right::Replicate) {
            // A replica that was dropped is told the list there, and nothing else (M17).
            Err(_) if port == Port::Federation && !is_gateway && trust.replica(&proof).is_some() => {
                Ok(caller)
            }
            Err(denied)
                if is_gateway || port == Port::Federation && !(caller.by.is_nobody() && trust.is_open()) =>
            {
                Err(denied.in_words(&self.domains))
            }
            _ => Ok(caller),
        });
        let caller = match caller {
            Ok(caller) => caller,
            Err(why) => {
                self.refuse(port, from, &why, &proof);
                self.turn_away(greeted, refusal(port, &proof, why)).await;
                return None;
            }
        };
        let mut introduction = [0; INTRODUCTION_BYTES];
        let (Metered(socket, _), records) = match greeted {
            Greeted::Plain(socket, _) => (socket, None),
            Greeted::Tls(mut stream, keys) => {
                if is_gateway {
                    stream.read_exact(&mut introduction).await.ok()?;
                }
                if wants_answer {
                    let side = stream.get_ref().1;
                    let mut secrets = trust.secrets.iter().zip(trust.secrets_on_side(side));
                    let proved = secrets.find(|(_, derived)| {
                        introduced(&introduction, std::slice::from_ref(derived)).is_some()
                    });
                    let proof: Vec<u8> =
                        proved.map(|(secret, _)| answer(secret, side).to_vec()).unwrap_or_default();
                    stream.write_all(&proof).await.and(stream.flush().await).ok()?;
                }
                let (socket, connection) = stream.into_inner();
                (socket, Some(Records::new(connection.into(), keys)))
            }
        };
        let socket = socket.into_std().ok()?;
        socket.set_nonblocking(false).ok()?;
        let mut admitted = self.admit(&trust, port, (socket, records), proof.clone(), caller);
        if is_gateway {
            let Some(by) = introduced(&introduction, &admitted.proofs.secrets) else {
                self.note(Entry::of(
                    Happened::Refused,
                    port,
                    &admitted.caller,
                    "it lacks the cluster's secret".into(),
                ));
                return None;
            };
            // The replica that took the request has checked its rights (S5).
            let through = std::mem::replace(
                &mut admitted.caller,
                Caller { by: trust.submitter(by), ..Caller::trusted(from) },
            );
            // The certificate is the replica's. Whoever took its hash for the caller's would revoke the replica.
            self.note(Entry::of(Happened::Login, port, &admitted.caller, format!("through {}", through.by)));
            return Some(admitted);
        }
        self.login(port, &admitted.caller, &proof);
        Some(admitted)
    }

    /// What a caller shows to a replica without TLS.
    pub async fn plain_proof(&self, socket: &TcpStream) -> Proof {
        match &self.trust().users {
            Some(users) => Proof::Local(users.behind(socket).await),
            None => Proof::Plain,
        }
    }

    async fn turn_away(&self, greeted: Greeted, words: Vec<u8>) {
        match greeted {
            // Without TLS a port takes one caller after the other, so a refused one must hold no seat and no turn.
            Greeted::Plain(Metered(socket, _), Proof::Local(_)) => {
                let Ok(place) = Arc::clone(&self.partings).try_acquire_owned() else { return };
                let socket = Metered(socket, Arc::default());
                tokio::spawn(async move {
                    let _ = timeout(PARTED_WITHIN, part(socket, &words)).await;
                    drop(place);
                });
            }
            greeted => part(greeted.into_io(), &words).await,
        }
    }

    pub(crate) fn admit(
        &self,
        trust: &Trust,
        port: Port,
        (socket, records): (std::net::TcpStream, Option<Records>),
        proof: Proof,
        caller: Caller,
    ) -> Admitted {
        let certified = trust.replica(&proof);
        let secrets =
            if certified.is_some() || port == Port::Federation { trust.secrets.clone() } else { Vec::new() };
        let derived = records
            .as_ref()
            .map_or_else(|| secrets.clone(), |records| trust.secrets_on(records.connection()));
        let pass = Arc::new(Pass {
            socket,
            port,
            proof,
            caller: caller.clone(),
            secrets,
            cut: AtomicBool::new(false),
        });
        locked(&self.passes).push(Arc::downgrade(&pass));
        Admitted { pass, records, caller, proofs: LinkProofs { secrets: derived, certified } }
    }

    async fn greet(&self, port: Port, socket: Metered, from: IpAddr) -> Option<Greeted> {
        let trust = self.trust();
        let Some(own) = &trust.own else {
            // Peers prove the secret instead.
            let proof =
                if port == Port::Federation { Proof::Plain } else { self.plain_proof(&socket.0).await };
            return Some(Greeted::Plain(socket, proof));
        };
        let mut first = [0];
        socket.0.peek(&mut first).await.ok().filter(|bytes| *bytes > 0)?;
        if first != [HANDSHAKE_RECORD] {
            return Some(Greeted::Plain(socket, Proof::Plain));
        }
        // Whoever gave up in the backlog gets no handshake, or those behind would wait until they give up, too.
        socket.0.ready(Interest::READABLE).await.ok().filter(|ready| !ready.is_read_closed())?;
        socket.0.set_nodelay(true).ok()?;
        let protocols: &[Protocol] = match port {
            Port::Client => &[Protocol::Client, Protocol::Gateway, Protocol::MutualGateway],
            Port::Federation => &[Protocol::Peer],
            Port::Http => &[Protocol::Http],
        };
        let (keys, name) = (Arc::clone(&own.keys), own.replicas.of(self.replica.into()));
        let accepting = keys.accepting(protocols, trust.public.clone().map(|public| (public, name)))?;
        match TlsAcceptor::from(Arc::clone(&accepting.config)).accept(socket).into_fallible().await {
            Ok(stream) => Some(Greeted::Tls(Box::new(stream), keys)),
            Err((error, socket)) => {
                // A client that has found the leader drops its other connections halfway.
                if matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::Other) {
                    let why = explained(error, &keys, accepting.refused()).to_string();
                    self.note(Entry::refusal(port, from, &with_certificate(&why, accepting.refused())));
                }
                part(socket, &[]).await;
                None
            }
        }
    }

    /// S23: a panic over a stranger's bytes ends that connection, and not the replica.
    async fn contain<T>(&self, work: impl Future<Output = Option<T>>) -> Option<T> {
        let mut work = pin!(work);
        poll_fn(|context| {
            IN_HANDSHAKE.set(true);
            let polled = catch_unwind(AssertUnwindSafe(|| work.as_mut().poll(context)));
            IN_HANDSHAKE.set(false);
            polled.unwrap_or_else(|_| {
                self.trouble("a handshake panicked, and its connection was closed: report this fault".into());
                Poll::Ready(None)
            })
        })
        .await
    }
}

thread_local! {
    static IN_HANDSHAKE: Cell<bool> = const { Cell::new(false) };
}

/// Whether a panic on this thread is caught now.
#[must_use]
pub fn is_in_handshake() -> bool {
    IN_HANDSHAKE.get()
}

/// Puts an error of `tokio_rustls` into words.
pub(crate) fn explained(error: io::Error, keys: &Keys, shown: Option<&Certificate>) -> io::Error {
    error
        .downcast::<rustls::Error>()
        .map_or_else(|other| other, |error| TlsError::about(&error, keys, shown).into())
}

/// A refusal for the audit log, with the certificate that was shown.
pub(crate) fn with_certificate(why: &str, shown: Option<&Certificate>) -> String {
    let Some(shown) = shown else { return why.to_owned() };
    let name = shown.names.first().unwrap_or(&shown.subject);
    // A stranger chooses the name, and must not push the rest out of the line.
    format!("{name:.80} ({}): {why}", shown.hashes_in_words())
}

/// What a replica that acts for an identity says first: the secret as derived for this connection, and the name.
pub(crate) fn introduction(secret: &Secret, by: Submitter) -> Vec<u8> {
    let mut bytes = [&secret.0, by.name().unwrap_or_default().as_bytes()].concat();
    bytes.resize(INTRODUCTION_BYTES, 0);
    bytes
}

/// What the replica that is called says first. It does not follow from the introduction, which an impostor gets (S28).
pub(crate) fn answer<Side>(secret: &Secret, connection: &ConnectionCommon<Side>) -> [u8; 32] {
    let derived = connection.export_keying_material([0; 32], b"EXPORTER-assize-answer", Some(&secret.0));
    derived.expect("the handshake is over")
}

fn introduced(introduction: &[u8], secrets: &[Secret]) -> Option<Submitter> {
    let (proof, name) = introduction.split_first_chunk()?;
    secrets.iter().find(|secret| PeerProof(*proof).matches(&PeerProof(secret.0)))?;
    Submitter::named(str::from_utf8(name).ok()?.trim_end_matches('\0'))
}

fn refusal(port: Port, proof: &Proof, text: String) -> Vec<u8> {
    let (mut frame, is_plain) = (Vec::new(), matches!(proof, Proof::Plain));
    if port == Port::Federation {
        let text = if is_plain { "this port speaks TLS: give every replica [tls]".into() } else { text };
        write_peer_frame(&mut frame, PeerKind::Refused, |out| {
            PeerRefused { code: PeerRefusal::BadReplica, text }.encode(out)
        });
    } else {
        // Clients of the first release know this code, and give up at it.
        let code = if is_plain { RefusedCode::BadFrame } else { RefusedCode::Denied };
        let writer = FrameWriter::begin(&mut frame, FrameKind::Refused, 0);
        Refused { code, retry_after_us: 0, text }.encode(&mut frame);
        writer.finish(&mut frame);
    }
    frame
}

/// Sends last words, and reads on: a socket that is closed with bytes unread takes them with it.
async fn part(mut stream: impl Io, words: &[u8]) {
    if stream.write_all(words).await.is_ok() && stream.shutdown().await.is_ok() {
        while let Ok(1..) = stream.read(&mut [0; 1024]).await {}
    }
}

const PARTED_WITHIN: Duration = Duration::from_secs(1);
const HANDSHAKE_RECORD: u8 = 0x16;
const INTRODUCTION_BYTES: usize = 32 + NAME_BYTES_MAX;
