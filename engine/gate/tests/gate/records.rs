//! Bytes through a connection, however they are cut up.

use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;

use assize_gate::{Admitted, Port};
use assize_tls::{Keys, Protocol, Stream};
use rustls::{ClientConnection, HandshakeKind, StreamOwned};

use crate::place::{Place, connect, meet, refused};

/// Sends back what comes, as a core drives its records.
fn echo(Admitted { pass, records, .. }: Admitted, mut left: usize) -> io::Result<()> {
    let (mut records, mut socket, mut plain) = (records.unwrap(), &pass.socket, [0; 5_000]);
    while left > 0 {
        let (opened, mut sealed) = (records.open(&mut plain)?, Vec::new());
        records.seal(&plain[..opened], &mut sealed);
        socket.write_all(&sealed)?;
        left -= opened;
        if opened == 0 {
            let received = socket.read(records.space())?;
            assert!(received > 0, "{left} bytes are missing");
            records.handle_received(received);
        }
    }
    Ok(())
}

/// Moves so many bytes at a time, and would block at every other call.
struct Halting(TcpStream, usize, bool);

impl Halting {
    fn allowed(&mut self, bytes: usize) -> io::Result<usize> {
        self.2 ^= true;
        if self.2 { Err(ErrorKind::WouldBlock.into()) } else { Ok(bytes.min(self.1)) }
    }
}

impl Read for Halting {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.allowed(bytes.len()).and_then(|allowed| self.0.read(&mut bytes[..allowed]))
    }
}

impl Write for Halting {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.allowed(bytes.len()).and_then(|allowed| self.0.write(&bytes[..allowed]))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn s11_bytes_arrive_one_by_one_and_in_one_packet_with_the_handshake() {
    let place = Place::new();
    let (gate, sent) = (place.gate(0), (0..10_000u32).flat_map(u32::to_le_bytes).collect::<Vec<u8>>());
    for piece in [1, 1_000, usize::MAX] {
        let caller = |address| {
            let socket = Halting(TcpStream::connect(address).unwrap(), piece, false);
            let mut stream =
                Stream::tls(socket, &place.identity("client"), (0, "127.0.0.1"), Protocol::Client).unwrap();
            let (mut back, blocks) = (Vec::new(), |error: io::Error| error.kind() == ErrorKind::WouldBlock);
            while stream.write(&sent).is_err_and(blocks) {}
            while stream.read_to_end(&mut back).is_err_and(blocks) {}
            back
        };
        assert!(
            meet(&gate, Port::Client, caller, |admitted| echo(admitted, sent.len())).0 == sent,
            "{piece}"
        );
    }
}

#[test]
fn s14_s15_keys_change_on_the_way_and_no_session_is_resumed() {
    let place = Place::new();
    let gate = place.gate(0);
    let mut config = Keys::read(&place.path("client.pem")).unwrap().client(Protocol::Client);
    std::sync::Arc::make_mut(&mut config).resumption = Default::default();
    let caller = |address| {
        let connection = ClientConnection::new(config.clone(), "localhost".try_into().unwrap()).unwrap();
        let (mut stream, mut back) =
            (StreamOwned::new(connection, TcpStream::connect(address).unwrap()), [0]);
        stream.sock.set_nodelay(true).unwrap();
        for round in 0..100 {
            stream.write_all(&[round]).and_then(|()| stream.read_exact(&mut back)).unwrap();
            assert_eq!(back, [round]);
            stream.conn.refresh_traffic_keys().unwrap();
        }
        assert_eq!(stream.conn.tls13_tickets_received(), 0);
        stream.conn.handshake_kind()
    };
    for _ in 0..2 {
        assert_eq!(
            meet(&gate, Port::Client, caller, |admitted| echo(admitted, 100)).0,
            Some(HandshakeKind::Full)
        );
    }
}

#[test]
fn the_wire_hides_a_record_and_a_changed_one_ends_the_connection() {
    let place = Place::new();
    let caller = |address| {
        let (mut socket, records) =
            connect(address, &place.identity("client"), "localhost", Protocol::Client)
                .into_records()
                .unwrap();
        let (mut records, mut sealed) = (records.unwrap(), Vec::new());
        records.seal(b"payload", &mut sealed);
        assert!(!sealed.windows(7).any(|bytes| bytes == b"payload"));
        // Its echo shows that the handshake is over. Then the same record comes again.
        socket.write_all(&sealed).and_then(|()| socket.read_exact(&mut sealed.clone())).unwrap();
        socket.write_all(&sealed).unwrap();
    };
    refused(
        meet(&place.gate(0), Port::Client, caller, |admitted| echo(admitted, 14)).1.unwrap(),
        "changed on the way",
    );
}
