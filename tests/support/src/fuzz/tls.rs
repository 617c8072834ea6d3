//! What a stranger's bytes meet before anybody is identified.

#![allow(unreachable_pub, reason = "the fuzz targets reach it, and a test includes the file")]

use std::sync::{Arc, LazyLock};

use assize_gate::Proof;
use assize_gate::issue::Order;
use assize_tls::{Certificate, Keys, Protocol, Records, date};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{ClientConnection, ServerConnection};

/// A replica's keys, and its certificate.
static REPLICA: LazyLock<(Arc<Keys>, CertificateDer<'static>)> = LazyLock::new(|| {
    let folder = tempfile::tempdir().unwrap();
    Order::for_days(30).issue(folder.path()).unwrap();
    let file = folder.path().join("replica-0.pem");
    (Arc::new(Keys::read(file.to_str().unwrap()).unwrap()), CertificateDer::from_pem_file(file).unwrap())
});

/// The input as it is, and as changes to a whole value: three bytes say where, and what to flip.
fn as_it_is_and_as_changes(data: &[u8], whole: &[u8]) -> [Vec<u8>; 2] {
    let mut changed = whole.to_vec();
    for [low, high, flipped] in data.as_chunks().0 {
        changed[usize::from(u16::from_le_bytes([*low, *high])) % whole.len()] ^= flipped;
    }
    [data.to_vec(), changed]
}

/// The first bytes at a port never finish a handshake, and never become a request.
pub fn handshake(data: &[u8]) {
    let (keys, mut hello) = (&REPLICA.0, Vec::new());
    let mut client =
        ClientConnection::new(keys.client(Protocol::Client), "localhost".try_into().unwrap()).unwrap();
    client.write_tls(&mut hello).unwrap();
    for bytes in as_it_is_and_as_changes(data, &hello) {
        let server =
            ServerConnection::new(keys.accepting(&[Protocol::Client], None).unwrap().config).unwrap();
        let mut records = Records::new(server.into(), Arc::clone(keys));
        for piece in bytes.chunks(100) {
            records.space()[..piece.len()].copy_from_slice(piece);
            records.handle_received(piece.len());
            let Ok(opened) = records.open(&mut [0; 16]) else { break };
            assert!(opened == 0 && records.connection().is_handshaking());
        }
    }
}

/// No changed certificate is believed, and no header counts without TLS.
pub fn proof(data: &[u8]) {
    let (keys, whole) = &*REPLICA;
    for der in as_it_is_and_as_changes(data, whole) {
        assert!(Certificate::parse(&der).is_none_or(|of| date(of.expires).ends_with("UTC")));
        assert_eq!(keys.verify(&[der[..].into()], UnixTime::now()).is_ok(), der == **whole);
    }
    for header in as_it_is_and_as_changes(data, b"Bearer assize_0123") {
        assert!(matches!(Proof::Plain.with_authorization(Some(&header)), Proof::Plain));
        let is_token = matches!(Proof::Nothing.with_authorization(Some(&header)), Proof::Token(_));
        assert_eq!(is_token, header.to_ascii_lowercase().starts_with(b"bearer "));
    }
}
