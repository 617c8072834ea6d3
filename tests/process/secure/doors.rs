//! Valid callers get in, and a replica that they would refuse gives way.

use std::io::Write;
use std::thread;
use std::time::{Duration, SystemTime};

use assize_client::{Client, Options, Stream};
use assize_inventory::INVENTORY;
use assize_test_support::wait::wait_until;
use assize_tls::{Keys, Protocol};
use serde_json::json;

use super::{Authority, is_audited, replace, socket};
use crate::cluster::{Cluster, Running};
use crate::ctl::ctl;
use crate::engine::{DEADLINE, Engine};
use crate::faces::{Answer, adjust_body, read_answer};
use crate::site::{LOOPBACK, Settings, Site, text};

fn ask_until(authority: &Authority, engine: &Engine, request: &str, so: impl Fn(&Answer) -> bool) -> Answer {
    wait_until(DEADLINE, || Some(authority.ask(engine, "operator", request, "")).filter(&so))
        .expect("it never came")
}

#[test]
fn s27_a_leader_whose_certificate_has_expired_hands_over_and_is_not_ready() {
    let (authority, cluster) = (Authority::new(), Cluster::formatted());
    cluster.sites.iter().for_each(|site| authority.secure(site));
    let mut running = Running::start(&cluster);
    for replica in 0..3 {
        let answer = authority.ask(
            running.engine(replica),
            "client",
            "POST /v1/events",
            &adjust_body(1, 1).to_string(),
        );
        assert_eq!(answer.status, 200, "{}", answer.body);
    }
    let leads = |answer: &Answer| answer.json()["leader"].as_u64();
    let leader =
        leads(&ask_until(&authority, running.engine(0), "GET /v1/status", |answer| leads(answer).is_some()))
            .unwrap() as usize;
    // Whoever revokes what the logins of a client print must not hit a replica.
    running.engine(leader).wait_until_said("through replica-", 1);
    for line in running.engine(leader).said().lines().filter(|line| line.contains("through replica-")) {
        assert!(!line.contains("sha256:"), "{line}");
    }

    let file = authority.path(&format!("replica-{leader}.pem"));
    let good = std::fs::read_to_string(&file).unwrap();
    let short = tempfile::tempdir().unwrap();
    for name in ["authority.pem", "authority-key.pem"] {
        std::fs::copy(authority.path(name), short.path().join(name)).unwrap();
    }
    // A renewal must be valid when it is read. On a busy machine that may take more than one try.
    let engine = running.engine(leader);
    for seconds in [4, 8, 16] {
        let mut order = assize_gate::issue::Order::for_days(1);
        (order.replicas, order.valid.end) =
            (vec!["localhost".into(); 3], SystemTime::now() + Duration::from_secs(seconds));
        order.issue(short.path()).unwrap();
        let renewed = short.path().join(format!("replica-{leader}.pem"));
        let fingerprint = Keys::read(renewed.to_str().unwrap()).unwrap().own.unwrap().fingerprint;
        let refusals = || engine.said().matches("the old one stays").count();
        let (before, is_read) = (refusals(), || engine.said().contains(&fingerprint));
        replace(&file, &std::fs::read_to_string(renewed).unwrap());
        wait_until(DEADLINE, || (is_read() || refusals() > before).then_some(()))
            .expect("the file is looked at");
        if is_read() {
            break;
        }
    }
    running.engine(leader).wait_until_said("not ready: new callers and peers refuse its certificate", 1);
    let other = running.engine((leader + 1) % 3);
    ask_until(&authority, other, "GET /v1/status", |answer| {
        leads(answer).is_some_and(|now| now != leader as u64)
    });
    assert_eq!(
        authority.ask(other, "client", "GET /v1/entities/inventory/item:7:1", "").json()["state"]["quantity"],
        3
    );
    replace(&file, &good);
    running.engine(leader).wait_until_said("this replica is ready again", 1);
}

#[test]
fn s22_valid_callers_get_in_all_at_once_and_long_after_their_handshake() {
    let authority = Authority::new();
    let site = Site::formatted(Settings { connections_max: 512, ..Settings::small() });
    authority.secure(&site);
    let (engine, identity) = (site.start(), authority.identity("client"));
    let (http, address) = (engine.http(), engine.address().to_owned());
    let open = || Stream::tls(socket(&http), &identity, (0, LOOPBACK), Protocol::Http).unwrap();
    let who_am_i = |mut stream: Stream<_>, host: &str| {
        write!(stream, "GET /v1/whoami HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n").unwrap();
        read_answer(&mut stream).status
    };
    let mut pooled = open();
    pooled.flush().unwrap();
    // The stranger came later, so its time is over later.
    let mut stranger = socket(&http);
    let options = || Options { connect_timeout: DEADLINE, ..Options::default() };
    thread::scope(|scope| {
        for _ in 0..200 {
            scope.spawn(|| assert_eq!(who_am_i(open(), "localhost"), 200));
        }
        scope.spawn(|| Client::connect_as(&[&address], options(), Some(identity.clone())).map(drop).unwrap());
    });
    let _ = std::io::Read::read(&mut stranger, &mut [0]);
    assert_eq!(who_am_i(pooled, "replica-0.main.assize"), 200, "a name of its certificate");

    let many = json!(vec![adjust_body(1, 1); 10_000]).to_string();
    assert_eq!(authority.ask(&engine, "assize_guessed", "POST /v1/events", &many).status, 401);
    ctl(&["status", "--http", &format!("https://{http}"), "--identity", &authority.path("operator.pem")], 0);
    authority.ask(&engine, "operator", "POST /v1/kafka", r#"{"tasks": []}"#);
    engine.terminate();
    assert!(is_audited(&engine.wait().1, ["command", "operator", "http"], "POST /v1/kafka"));
}

#[test]
fn s4_the_right_to_read_allows_an_inspection_on_the_wire() {
    let (authority, site) = (Authority::new(), Site::formatted(Settings::small()));
    authority.grant("reader", &["read"]);
    authority.secure(&site);
    let engine = site.start();
    let mut reader = authority.client("reader", &[engine.address()]);
    let domains = assize_client::bundled_domains();
    let inspection = domains.notation(INVENTORY).unwrap().inspection(assize_wire::EntityId(7)).unwrap();
    reader.submit(&[assize_client::NewEvent::new(INVENTORY, inspection.version, inspection.bytes)]).unwrap();
    assert!(reader.submit(&[crate::load::adjust(1, 1)]).is_err());
}

#[test]
fn the_doctor_reads_the_files_of_tls() {
    let (authority, site) = (Authority::new(), Site::formatted(Settings::small()));
    authority.secure(&site);
    std::fs::remove_file(authority.path("replica-0.pem")).unwrap();
    let output = site.run("doctor", &[]);
    let said = text(&output);
    assert!(
        output.status.code() == Some(2)
            && said.contains("cannot serve here")
            && said.contains("tls.identity"),
        "{said}"
    );
}
