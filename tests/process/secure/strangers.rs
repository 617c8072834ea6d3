//! What somebody without a certificate can do.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};

use assize_client::Stream;
use assize_tls::Protocol;
use assize_wire::ClusterId;
use socket2::{Domain, Socket, Type};

use super::{Authority, socket};
use crate::cluster::{Cluster, Running};
use crate::engine::DEADLINE;
use crate::load::adjust;
use crate::raw::{hello, is_closed};
use crate::rng::Rng;
use crate::site::{LOOPBACK, Settings, Site};

fn from_another_address(to: &str) -> TcpStream {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket.bind(&SocketAddr::from(([127, 0, 0, 2], 0)).into()).unwrap();
    socket.connect(&to.parse::<SocketAddr>().unwrap().into()).unwrap();
    socket.set_read_timeout(Some(DEADLINE)).unwrap();
    socket.into()
}

fn until_closed(mut stream: impl Read) -> String {
    let mut said = Vec::new();
    assert!(stream.read_to_end(&mut said).err().is_none_or(|error| is_closed(error.kind())));
    String::from_utf8_lossy(&said).into_owned()
}

#[test]
fn s22_s23_strangers_at_each_port_are_bounded_and_keep_nobody_out() {
    let mut rng = Rng::announced("strangers");
    let (authority, cluster) = (Authority::new(), Cluster::formatted());
    cluster.sites.iter().for_each(|site| authority.secure(site));
    let mut running = Running::start(&cluster);
    let (site, trusting) = (&cluster.sites[0], authority.identity("authority"));
    let request = b"GET /v1/whoami HTTP/1.1\r\nhost: a\r\nauthorization: Bearer a\r\ntransfer-encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n";
    for (address, protocol, first) in [
        (site.address(), Protocol::Client, hello(ClusterId(0))),
        (
            site.settings.peers.clone().unwrap().listen,
            Protocol::Peer,
            vec![0x16, 3, 1, 0, 6, 1, 0, 0, 2, 3, 3],
        ),
        (running.engine(0).http(), Protocol::Http, request.to_vec()),
    ] {
        let silent: Vec<TcpStream> = (0..300).map(|_| from_another_address(&address)).collect();
        running.restart(1);
        assert!(
            authority.client("client", &cluster.addresses()).submit(&[adjust(1, 1)]).unwrap()[0]
                .took_effect()
        );
        authority.client("client", &[site.address()]);
        assert_eq!(authority.ask(running.engine(0), "operator", "GET /v1/status", "").status, 200);
        for round in 0..200 {
            let mut bytes = first.clone();
            (0..rng.below(4))
                .for_each(|_| bytes[rng.below(first.len() as u64) as usize] = rng.below(256) as u8);
            let socket = socket(&address);
            let mut stream = if round % 2 == 0 {
                Stream::plain(socket)
            } else {
                Stream::tls(socket, &trusting, (0, LOOPBACK), protocol).unwrap()
            };
            stream.write_all(&bytes).unwrap();
            let _ = stream.socket.shutdown(Shutdown::Write);
            let said = until_closed(stream);
            // A changed byte may leave the path `/`, as in `/?1/whoami`. Over TLS everybody gets that page, to sign in.
            let is_empty_page =
                round % 2 == 1 && said.ends_with(include_str!("../../../engine/http/assets/index.html"));
            assert!(
                said.len() <= 7
                    || is_empty_page
                    || said.contains("this port ")
                    || said.starts_with("HTTP/1.") && said[9..].starts_with('4'),
                "{said:?}"
            );
        }
        let mut endless = socket(&address);
        endless.write_all(b"POST /v1/events HTTP/1.1\r\ncontent-length: 99999999\r\n\r\n").unwrap();
        assert!(endless.write_all(&vec![b' '; 32 << 20]).is_err(), "{protocol:?} reads without a bound");
        assert!(silent.into_iter().all(|socket| until_closed(socket).is_empty()));
    }
    let said = running.engine(0).said();
    assert!(
        said.contains("too many handshakes at once")
            && !said.contains("panicked")
            && !said.contains("a client was refused"),
        "{said}"
    );
}

/// The address is one for documentation, so nothing is ever opened to other machines.
#[test]
fn s20_a_configuration_stays_on_loopback_unless_it_says_otherwise() {
    let (authority, mut site) = (Authority::new(), Site::formatted(Settings::small()));
    site.settings.host = "192.0.2.1".to_owned();
    for who in [None, Some("auto"), Some("loopback")] {
        site.without_certificate.set(who);
        let mut refused = site.spawn();
        refused.wait_until_said("without_certificate = \"everybody\"", 1);
        assert_eq!(refused.wait().0.code(), Some(2), "{who:?}");
    }
    let said = |without_certificate| {
        site.without_certificate.set(without_certificate);
        let mut engine = site.spawn();
        engine.wait_until_said("waiting for it", 1);
        engine.said()
    };
    assert!(said(Some("everybody")).contains("says that this network is trusted"));
    authority.secure(&site);
    assert!(!said(Some("auto")).contains("is open"));
}
