//! How an empty replica asks another one for its report, at the port for peers (F1).
//!
//! It sends a mark, shakes hands as any peer does, and sends a nonce. The answer is sealed with the cluster's secret
//! under that nonce. So only a replica can read it or make it, also without TLS, and an old answer is worthless.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_tls::sealed;
use assize_wire::ReplicaId;
use tokio::io::AsyncReadExt;

use crate::{Admitted, Gate, locked};

/// Makes this replica's report, if it has one now.
pub type Reporter = Arc<dyn Fn() -> Option<Vec<u8>> + Send + Sync>;

/// The replica answers with this from now on.
pub fn report_with(gate: &Gate, reporter: Reporter) {
    *locked(&gate.reporter) = Some(reporter);
}

/// Whether a new connection is an inquiry. Of any other one it consumes nothing.
pub async fn begins(socket: &mut tokio::net::TcpStream) -> bool {
    let mut first = [0; MARK.len()];
    let _ = tokio::time::timeout(MARKED_WITHIN, socket.peek(&mut first)).await;
    first == *MARK && socket.read_exact(&mut first).await.is_ok()
}

/// Answers one. It blocks.
///
/// # Errors
/// The connection failed.
pub fn answer(gate: &Gate, mut link: Admitted) -> io::Result<()> {
    let is_dropped: bool = link.proofs.certified.is_some_and(|id| gate.trust().members.has_dropped(id));
    let (nonce, reporter) = (receive(&mut link, NONCE_BYTES)?, locked(&gate.reporter).clone());
    let Some(report) = reporter.filter(|_| !is_dropped).and_then(|reporter| reporter()) else {
        return Ok(());
    };
    let report: Vec<u8> =
        sealed::seal(&link.proofs.secrets[0].0, &[&nonce[..], &[gate.replica]].concat(), report);
    send(&mut link, &[&(report.len() as u32).to_le_bytes()[..], &report].concat())?;
    link.pass.socket.shutdown(Shutdown::Write)
}

/// The report of a replica. It blocks.
///
/// # Errors
/// Why there is none.
pub fn ask(gate: &Arc<Gate>, peer: ReplicaId, address: (&str, u16)) -> io::Result<Vec<u8>> {
    let mut link: Admitted = gate.dial(peer, || {
        let address = address
            .to_socket_addrs()?
            .min_by_key(std::net::SocketAddr::is_ipv6)
            .ok_or(io::ErrorKind::NotFound)?;
        let mut socket = TcpStream::connect_timeout(&address, ANSWERED_WITHIN)?;
        socket.write_all(MARK).map(|()| socket)
    })?;
    let mut nonce = [0; NONCE_BYTES];
    getrandom::fill(&mut nonce).expect("the system has random numbers");
    send(&mut link, &nonce)?;
    let length = u32::from_le_bytes(receive(&mut link, 4)?.try_into().expect("four were asked for")) as usize;
    if length > REPORT_BYTES_MAX {
        return Err(io::Error::other(
            "it gives no report: it may be of an earlier release, or differ in [tls]",
        ));
    }
    let report: Vec<u8> = receive(&mut link, length)?;
    sealed::open(
        link.proofs.secrets.iter().map(|secret| &secret.0),
        &[&nonce[..], &[peer.0]].concat(),
        &report,
    )
    .ok_or_else(|| io::Error::other("it has another secret, or another id"))
}

fn send(link: &mut Admitted, bytes: &[u8]) -> io::Result<()> {
    let mut wire: Vec<u8> = Vec::new();
    match &mut link.records {
        Some(records) => records.seal(bytes, &mut wire),
        None => wire.extend_from_slice(bytes),
    }
    link.pass.socket.set_write_timeout(Some(ANSWERED_WITHIN))?;
    (&link.pass.socket).write_all(&wire)
}

fn receive(Admitted { pass, records, .. }: &mut Admitted, length: usize) -> io::Result<Vec<u8>> {
    let (mut bytes, mut filled, until) = (vec![0; length], 0, Instant::now() + ANSWERED_WITHIN);
    let read = |into: &mut [u8]| {
        pass.socket.set_read_timeout(Some(
            until.checked_duration_since(Instant::now()).ok_or(io::ErrorKind::TimedOut)?,
        ))?;
        match (&pass.socket).read(into) {
            Ok(0) => Err(io::Error::other("it closed the connection")),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Err(io::ErrorKind::TimedOut.into()),
            read => read,
        }
    };
    while filled < length {
        filled += match records {
            None => read(&mut bytes[filled..])?,
            Some(records) => match records.open(&mut bytes[filled..])? {
                0 => read(records.space()).map(|count| records.handle_received(count)).map(|()| 0)?,
                opened => opened,
            },
        };
    }
    Ok(bytes)
}

const MARK: &[u8; 8] = b"inquiry1";
/// With the mark it is longer than a frame's header, so a replica of an earlier release refuses it at once.
const NONCE_BYTES: usize = 64;
const REPORT_BYTES_MAX: usize = 1 << 20;
const MARKED_WITHIN: Duration = Duration::from_millis(250);
const ANSWERED_WITHIN: Duration = Duration::from_secs(2);
