//! A ring that restarts leaves nothing behind. `ASSIZE_RING_RESTARTS=100` makes a long run.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;

use assize_client::{Client, Identity, Options, Stream};
use assize_test_support::wait::wait_until;
use assize_tls::Protocol;

use super::{of, restart, serve, serves, stop_file};
use crate::cluster::Cluster;
use crate::engine::{DEADLINE, Engine};
use crate::load::{Load, adjust};
use crate::rng::Rng;
use crate::site::{LOOPBACK, Settings, Site, assize, free_ports, text};

/// The ring has every kind of thread: it dials peers, audits, sweeps, and has HTTP callers who never hang up.
#[test]
fn threads_descriptors_and_memory_stay_level_while_a_ring_restarts_beside_another() {
    let restarts = std::env::var("ASSIZE_RING_RESTARTS").map_or(8, |count| count.parse().expect("a number"));
    let mut rng = Rng::announced("restarts of a ring");
    let (tls, mut cluster) = (tempfile::tempdir().unwrap(), Cluster::formatted().founded());
    let identity = secure(&cluster, tls.path());
    cluster.sites[2].settings.http_port = free_ports(1);
    let steady = Site::new(Settings::with_checkpoints(vec![vec![0]]));
    steady.format(&["--warden-capacity", "2Mi", "--entity-capacity", "4Ki"]);
    let mut peers = [cluster.sites[0].spawn(), cluster.sites[1].spawn()];
    peers.iter_mut().for_each(Engine::wait_until_serving);
    let ring = &cluster.sites[2];
    fs::write(stop_file(ring), "").expect("the stop file");
    let mut command = serve(&[ring, &steady]);
    // Otherwise freed memory stays resident for longer than this test runs, and looks like a leak.
    command.env("MIMALLOC_PURGE_DELAY", "0");
    let mut engine = Engine::spawn(command);
    serves(&mut engine, &steady, 1);
    // A new thread has the name of the ring's own until it first runs.
    let has_names = |held: &Held| held.threads.iter().filter(|name| *name == "ring").count() == 1;
    let without_it =
        wait_until(DEADLINE, || Some(Held::by(&engine)).filter(has_names)).expect("named threads");
    let load = Load::one_by_one(&steady.address(), 2, &mut rng);
    let options = Options { connect_timeout: DEADLINE, call_timeout: DEADLINE, ..Options::default() };
    let mut client =
        Client::connect_as(&cluster.addresses(), options, Some(identity.clone())).expect("a leader");

    fs::remove_file(stop_file(ring)).expect("the stop file");
    let (mut callers, mut resident) = (Vec::new(), Vec::new());
    for start in 1..=restarts + 1 {
        restart(&engine, ring);
        serves(&mut engine, ring, start);
        client.submit(&[adjust(1, 1)]).expect("an answer");
        callers = ["/v1/outcomes", "/v1/entities/inventory"].map(|path| get(ring, &identity, path)).into();
        load.wait_for_answers(20);
        resident.push(Held::by(&engine).resident_kib);
    }
    let with_it = Held::by(&engine);
    for kind in ["audit", "dial-0", "door-client", "gateway", "outcomes", "sweeper"] {
        let count = |held: &Held| held.threads.iter().filter(|name| *name == kind).count();
        assert_eq!(count(&with_it), count(&without_it) + 1, "{kind} in {:?}", with_it.threads);
    }

    fs::write(stop_file(ring), "").expect("the stop file");
    engine.signal("HUP");
    engine.wait_until_said(&of(ring, "the replica has stopped"), restarts + 1);
    load.finish();
    // The kernel lists a thread for a moment after its end, and the other ring has yet to see its clients go.
    let kinds = |held: &Held| (held.threads.clone(), held.descriptors.clone());
    let is_level = wait_until(DEADLINE, || (kinds(&Held::by(&engine)) == kinds(&without_it)).then_some(()));
    assert!(is_level.is_some(), "before: {:?}\nafter: {:?}", kinds(&without_it), kinds(&Held::by(&engine)));
    drop(callers);
    // The first starts fill the allocator's heaps, and buffers come and go. So the lowest values count.
    let lowest = |from: usize| resident[from..=from + restarts / 4].iter().min().expect("a start");
    println!("resident KiB after each start: {resident:?}");
    assert!(*lowest(restarts - restarts / 4) < lowest(restarts / 4) + GROWTH_KIB_MAX, "{resident:?}");
    let said = engine.said();
    assert!(!said.contains("has failed") && said.lines().all(|line| line.contains("replica.toml")), "{said}");
    engine.stop();
}

/// For the other ring's keys, and the allocator's noise.
const GROWTH_KIB_MAX: u64 = 32 << 10;

/// What a process has.
struct Held {
    /// By name, without the kernel's workers.
    threads: Vec<String>,
    /// By kind, and files by their data directory: a running log has now more and now fewer open.
    descriptors: Vec<String>,
    resident_kib: u64,
}

impl Held {
    fn by(engine: &Engine) -> Held {
        let process = Path::new("/proc").join(engine.id().to_string());
        let all =
            |folder| fs::read_dir(process.join(folder)).expect("it runs").flatten().map(|entry| entry.path());
        let names = all("task").filter_map(|task| fs::read_to_string(task.join("comm")).ok());
        let is_own = |name: &String| !name.starts_with("iou-") && name != "replay";
        let mut threads: Vec<String> = names.map(|name| name.trim().to_owned()).filter(is_own).collect();
        let targets = all("fd").filter_map(|fd| fs::read_link(fd).ok()?.into_os_string().into_string().ok());
        let kind = |target: String| match target.rsplit_once("/data/") {
            Some((site, _)) => site.to_owned(),
            None => target.replace(|letter: char| letter.is_ascii_digit(), ""),
        };
        let mut descriptors: Vec<String> =
            targets.filter(|target| !target.ends_with("/data")).map(kind).collect();
        threads.sort();
        descriptors.sort();
        descriptors.dedup_by(|one, other| one == other && one.starts_with('/'));
        let status = fs::read_to_string(process.join("status")).expect("it runs");
        let resident =
            status.split_once("VmRSS:").and_then(|(_, rest)| rest.split_whitespace().next()?.parse().ok());
        Held { threads, descriptors, resident_kib: resident.expect("its memory") }
    }
}

/// Gives the cluster TLS and logic that sweeps. Returns a client's identity.
fn secure(cluster: &Cluster, folder: &Path) -> Identity {
    let made = assize().arg("certificates").arg(folder).output().expect("running assize");
    assert!(made.status.success(), "{}", text(&made));
    let access = fs::read_to_string(folder.join("access.toml")).expect("the access list");
    let (before, _) = access.split_once("\n[client]").expect("the client's section");
    let client = "[client]\ncertificates = ['client.client.assize']\nmay = ['submit *', 'read', 'follow']";
    fs::write(folder.join("access.toml"), format!("{before}\n{client}\n")).expect("the access list");
    for (replica, site) in cluster.sites.iter().enumerate() {
        let (identity, access) = (folder.join(format!("replica-{replica}.pem")), folder.join("access.toml"));
        site.more.replace(format!(
            "[logic]\ninventory = 3\n[tls]\nidentity = {identity:?}\naccess = {access:?}\n"
        ));
    }
    Identity::read(folder.join("client.pem").to_str().expect("a path")).expect("an identity")
}

/// A connection whose request has succeeded, and which stays open.
fn get(site: &Site, identity: &Identity, path: &str) -> Stream<TcpStream> {
    let socket = TcpStream::connect((LOOPBACK, site.settings.http_port)).expect("connecting");
    socket.set_read_timeout(Some(DEADLINE)).expect("a time limit");
    let mut stream = Stream::tls(socket, identity, (0, LOOPBACK), Protocol::Http).expect("TLS");
    write!(stream, "GET {path} HTTP/1.1\r\nhost: assize\r\n\r\n").expect("asking");
    let mut status = [0; 12];
    stream.read_exact(&mut status).expect("an answer");
    assert_eq!(String::from_utf8_lossy(&status), "HTTP/1.1 200", "{path}");
    stream
}
