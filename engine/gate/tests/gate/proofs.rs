//! Who is let in as whom, and what the others are told.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use assize_gate::issue::Order;
use assize_gate::{Admitted, Gate, Port};
use assize_tls::{Keys, Protocol, TlsError};
use assize_wire::ReplicaId;
use assize_wire::submitters::Submitter;

use crate::place::{Place, as_client, call, connect, meet, refused};

#[test]
fn s1_each_mistake_with_a_certificate_is_told_in_words() {
    let (place, other, now, day) = (Place::new(), Place::new(), SystemTime::now(), Duration::from_hours(24));
    for (name, valid) in [
        ("late", now - 2 * day..now - day),
        ("early", now + day..now + 2 * day),
        ("unlisted", now..now + day),
    ] {
        place.issue(Order { clients: vec![name.into()], valid, ..Order::for_days(1) });
    }
    place.write("foreign.pem", other.read("client.pem") + &place.read("authority.pem"));
    let (gate, client) = (place.gate(0), place.identity("client"));
    assert_eq!(as_client(&gate, &client).unwrap(), "client");
    for (name, words) in [
        ("late", "late.pem, which expired on 2"),
        ("early", "early.pem, which is valid only from 2"),
        ("unlisted", "no identity lists the certificate unlisted.client.assize"),
        ("foreign", "an authority that it does not trust (CN=Assize authority"),
        ("authority", "this port wants a certificate"),
    ] {
        refused(as_client(&gate, &place.identity(name)), words);
    }
    refused(as_client(&gate, &other.identity("client")), "its certificate is from another authority");
    refused(
        call(&gate, Port::Client, &client, "b.example", Protocol::Client),
        "other names than b.example (replica-0.main.assize, replicas.main.assize, localhost",
    );
    refused(call(&gate, Port::Client, &client, "localhost", Protocol::Http), "wrong port");
    gate.flush();
    assert!(place.read("audit").contains("its certificate expired on"));
}

#[test]
fn s1_a_certificate_that_fits_two_identities_or_is_revoked_stands_for_nobody() {
    let place = Place::new();
    let own = place.read("replica-0.pem");
    place.issue(Order { cluster: Some("other".into()), replicas: vec!["a+b".into()], ..Order::for_days(1) });
    place.write("both.pem", place.read("replica-0.pem"));
    place.write("replica-0.pem", own);
    let revoked = Keys::read(&place.path("client.pem")).unwrap().own.unwrap().fingerprint.to_uppercase();
    let more = format!(
        "revoked = ['{revoked}']\n[a]\nmay = []\ncertificates = ['a']\n[b]\nmay = []\ncertificates = ['b']"
    );
    place.write("access.toml", place.read("access.toml") + &more);
    let (gate, client) = (place.gate(0), place.identity("client"));
    refused(as_client(&gate, &place.identity("both")), "fits both a and b");
    refused(as_client(&gate, &client), "has revoked");
    // The same client takes its new file up by itself.
    place.issue(Order { clients: vec!["client".into()], ..Order::for_days(1) });
    assert_eq!(as_client(&gate, &client).unwrap(), "client");
}

fn link(from: &Arc<Gate>, expected: u8, to: &Gate) -> (std::io::Result<Admitted>, Option<Admitted>) {
    meet(
        to,
        Port::Federation,
        |address| from.dial(ReplicaId(expected), || TcpStream::connect(address)),
        |admitted| admitted,
    )
}

#[test]
fn s2_s3_replicas_prove_which_they_are_and_each_connection_has_its_own_secret() {
    let place = Place::new();
    let (zero, two) = (place.gate(0), place.gate(2));
    let [first, second] = [(); 2].map(|()| {
        let (dialer, acceptor) = link(&two, 0, &zero);
        let (dialer, acceptor) = (dialer.unwrap().proofs, acceptor.unwrap().proofs);
        assert_eq!((dialer.certified, acceptor.certified), (Some(ReplicaId(0)), Some(ReplicaId(2))));
        assert_eq!(dialer.secrets, acceptor.secrets);
        dialer.secrets
    });
    assert_ne!(first, second);
    refused(link(&two, 1, &zero).0, "other names than replica-1.main.assize");
    refused(
        call(&zero, Port::Federation, &place.identity("operator"), "localhost", Protocol::Peer),
        "`replicate`",
    );
    place.issue(Order { cluster: Some("other".into()), replicas: vec!["a".into(); 3], ..Order::for_days(1) });
    refused(
        call(&zero, Port::Federation, &place.identity("replica-1"), "localhost", Protocol::Peer),
        "replica-1.other.assize",
    );
    refused(place.gate_with(2, |text| text.replace("replica-2", "replica-1")), "belongs to replica 1");
}

#[test]
fn s5_only_a_replica_with_the_secret_acts_for_others() {
    let place = Place::new();
    let (gate, orders) = (place.gate(0), Submitter::named("orders").unwrap());
    assert_eq!(as_client(&gate, &place.gate(1).acting_for(orders).unwrap()).unwrap(), "orders");
    refused(
        call(&gate, Port::Client, &place.identity("operator"), "localhost", Protocol::Gateway),
        "`replicate`",
    );
    place.write("assize-secret", "0".repeat(64));
    assert!(as_client(&gate, &place.gate(1).acting_for(orders).unwrap()).is_err());
    gate.flush();
    assert!(place.read("audit").contains("it lacks the cluster's secret"));
}

#[test]
fn s28_a_gateway_believes_no_replica_that_lacks_the_secret() {
    let place = Place::new();
    let forwarding = place.gate(1);
    let identity = forwarding.acting_for(Submitter::named("orders").unwrap()).unwrap();
    let hear = |address| {
        let (mut stream, mut said) = (connect(address, &identity, "localhost", Protocol::Client), [0; 7]);
        stream.flush().and_then(|()| stream.read_exact(&mut said)).map(|()| said)
    };
    let say = |mut admitted: Admitted| {
        let mut sealed = Vec::new();
        admitted.records.as_mut().unwrap().seal(b"applied", &mut sealed);
        (&admitted.pass.socket).write_all(&sealed).unwrap();
    };
    assert_eq!(&meet(&place.gate(0), Port::Client, hear, say).0.unwrap(), b"applied");

    // A thief of the authority has a certificate, and sends back what it was told.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let keys = Keys::read(&place.path("replica-0.pem")).unwrap();
    let config = keys.accepting(&[Protocol::MutualGateway], None).unwrap().config;
    std::thread::scope(|scope| {
        let heard = scope.spawn(|| hear(listener.local_addr().unwrap()));
        let connection = rustls::ServerConnection::new(config).unwrap();
        let (mut thief, mut proof) =
            (rustls::StreamOwned::new(connection, listener.accept().unwrap().0), [0; 32]);
        thief.read_exact(&mut proof).unwrap();
        thief.write_all(&[&proof[..], b"applied"].concat()).unwrap();
        refused(heard.join().unwrap(), "does not prove the cluster's secret");
    });
}

#[test]
fn m17_any_id_is_a_replica_until_the_list_has_dropped_it() {
    let place = Place::new();
    place.issue(Order { replicas: vec!["200=d".into()], ..Order::for_days(1) });
    let (zero, late, orders) = (place.gate(0), place.gate(200), Submitter::named("orders").unwrap());
    assert_eq!(link(&late, 0, &zero).1.unwrap().proofs.certified, Some(ReplicaId(200)));
    assert_eq!(as_client(&zero, &late.acting_for(orders).unwrap()).unwrap(), "orders");
    zero.handle_members(assize_wire::Members {
        number: 9,
        next_id: 201,
        ..assize_wire::Members::first(3, 2)
    });
    // A gateway believes no word without the proof, so only the audit log has the reason.
    assert!(as_client(&zero, &late.acting_for(orders).unwrap()).is_err());
    zero.flush();
    assert!(place.read("audit").contains("replicate"), "{}", place.read("audit"));
    assert!(link(&late, 0, &zero).1.unwrap().caller.may.is_empty(), "it may still be told the list");
}

#[test]
fn s21_a_replica_falls_back_to_plain_on_a_trusted_network_only() {
    let place = Place::new();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let answered = std::cell::RefCell::new(Vec::new());
    let connect = || {
        let socket = TcpStream::connect(listener.local_addr()?)?;
        let (mut plain, _) = listener.accept()?;
        plain.write_all(b"no record at all")?;
        answered.borrow_mut().push(plain);
        Ok(socket)
    };
    for (trusted, falls_back) in [("auto", false), ("loopback", false), ("everybody", true)] {
        let gate =
            place.gate_with(1, |text| text + &format!("listen.without_certificate = '{trusted}'")).unwrap();
        match gate.dial(ReplicaId(0), connect) {
            Ok(admitted) => assert!(falls_back && admitted.records.is_none()),
            Err(error) => assert!(!falls_back && TlsError::inside(&error) == Some(&TlsError::Plain)),
        }
    }
}
