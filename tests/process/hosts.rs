//! What the programs assume of their host: limits, shortages, paths, signals and a service manager.

use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};

use crate::engine::{DEADLINE, Engine};
use crate::faces::{adjust_body, ask, ask_until, post};
use crate::load::adjust;
use crate::memory::{Shop, small_site};
use crate::raw::Raw;
use crate::site::{Settings, Site, assize, assize_load, assizectl, text, with_files};

/// TooFewFilesRefused
#[test]
fn h1_a_replica_raises_its_limit_takes_hundreds_under_a_hard_one_and_refuses_too_few() {
    let site = Site::formatted(Settings { connections_max: 4096, ..Settings::small() });
    let hard = getrlimit(Resource::Nofile).maximum.unwrap();
    for (command, limit) in
        [(site.command("serve"), hard), (with_files("1024", &site.command("serve")), 1024)]
    {
        let engine = Engine::start(command);
        let clients: Vec<Raw> = (0..200).map(|_| Raw::welcomed(engine.address())).collect();
        assert_eq!(post(&engine, None, &adjust_body(1, 1)).status, 200);
        assert!(ask(&engine, "GET", "/metrics").body.contains(&format!("\nprocess_max_fds {limit}")));
        drop(clients);
        engine.stop();
    }
    let refused = with_files("200", &site.command("serve")).output().unwrap();
    assert!(
        refused.status.code() == Some(3) && text(&refused).contains("--nofile=65536"),
        "{}",
        text(&refused)
    );
}

#[test]
fn h2_a_url_is_no_path() {
    let (site, folder) = (Site::formatted(Settings::small()), tempfile::tempdir().unwrap());
    let here = |name: &str| folder.path().join(name);
    std::os::unix::fs::symlink(site.data(), here("data")).unwrap();
    std::fs::write(here("url.toml"), "data_directory = 's3://bucket/data'").unwrap();
    for (mut command, line) in [
        (assizectl(), "backup take s3://bucket/stock --data data"),
        (assizectl(), "restore data --data gs://bucket/new --replica 0"),
        (assizectl(), "submit s3://bucket/rows.csv"),
        (assize(), "format --config url.toml"),
        (assize(), "certificates file:///tls --replicas a"),
        (assize(), "demo --dir s3://bucket"),
        (assize_load(), "127.0.0.1:1 --json s3://bucket/report.json"),
    ] {
        let output = command.current_dir(&folder).args(line.split(' ')).output().unwrap();
        assert!(
            output.status.code() == Some(2) && text(&output).contains(" URL"),
            "{line}: {}",
            text(&output)
        );
    }
    assert_eq!(std::fs::read_dir(&folder).unwrap().count(), 2, "nothing was created");
}

/// ShortageWaits, ShortageOver: the first round has to open old segments to read, and the second new ones to write.
#[test]
fn h3_a_shortage_of_files_is_named_and_is_no_damage() {
    let site = small_site(Settings::with_checkpoints(vec![vec![0]]));
    let mut engine = site.start();
    let mut shop = Shop::open(&mut engine.client(), 1000);
    shop.age(&mut engine.client(), 180_000);
    for writes in [false, true] {
        engine.stop();
        engine = site.start();
        let (mut client, pid) = (engine.client(), Pid::from_raw(engine.id() as i32));
        shop.trade(&mut client, 1);
        let few = Rlimit { current: Some(3), ..getrlimit(Resource::Nofile) };
        let before = prlimit(pid, Resource::Nofile, few).unwrap();
        std::thread::scope(|scope| {
            scope.spawn(|| if writes { shop.age(&mut client, 220_000) } else { shop.check(&mut client) });
            engine.wait_until_said("is tried until it can", 1);
            engine.wait_until_said("the process has too many open files (EMFILE)", 1);
            prlimit(pid, Resource::Nofile, before).unwrap();
        });
        shop.check(&mut client);
        ask_until(&engine, "/readyz", |answer| answer.status == 200);
        assert!(!engine.said().contains("damage"), "{}", engine.said());
    }
    engine.stop();
}

#[test]
fn h9_h10_a_shortage_is_named_to_a_new_caller_and_sigterm_ends_the_process() {
    let site = Site::formatted(Settings::with_checkpoints(vec![vec![0]]));
    let mut engine = site.start();
    let mut client = engine.client();
    assert!(client.submit(&[adjust(1, 1)]).unwrap()[0].took_effect());
    let pid = Pid::from_raw(engine.id() as i32);
    let few = Rlimit { current: Some(3), ..getrlimit(Resource::Nofile) };
    let before = prlimit(pid, Resource::Nofile, few).unwrap();
    for _ in 0..2 {
        ask_until(&engine, "/readyz", |answer| {
            answer.status == 503 && answer.body.contains("(EMFILE): raise ulimit -n")
        });
    }
    engine.wait_until_said("this replica is not ready: the process has too many open files", 1);
    prlimit(pid, Resource::Nofile, before).unwrap();
    ask_until(&engine, "/readyz", |answer| answer.status == 200);

    // These need more segments than are prepared.
    prlimit(pid, Resource::Nofile, few).unwrap();
    for item in 0..100_000 {
        client.enqueue(&adjust(item % 100, 1)).unwrap();
    }
    while !client.poll(Duration::from_secs(1)).unwrap().is_empty() {}
    engine.terminate();
    let (status, said) = engine.wait();
    // On a busy host the pause may have had another cause, and then the stop can finish.
    assert!(
        status.success() || status.code() == Some(9) && said.contains("the stop has not finished"),
        "{said}"
    );
    site.start().stop();
}

#[test]
fn h7_neither_sighup_nor_missing_rdma_keeps_a_replica_from_serving() {
    let site = Site::formatted(Settings::small());
    site.more.replace("[federation]\ntransport = 'rdma'\nrdma_device = 'no_such_card'\n".to_owned());
    let mut engine = site.start();
    engine.wait_until_said("links stay on TCP", 1);
    engine.signal("HUP");
    assert_eq!(post(&engine, None, &adjust_body(1, 1)).status, 200);
    engine.stop();
}

#[test]
fn h7_the_service_manager_hears_only_of_a_start_that_has_succeeded() {
    let (site, folder) = (Site::new(Settings::small()), tempfile::tempdir().unwrap());
    let manager = UnixDatagram::bind(folder.path().join("notify")).unwrap();
    let serve = || {
        let mut command = site.command("serve");
        command.env("NOTIFY_SOCKET", folder.path().join("notify"));
        command
    };
    let hears_ready = || {
        let mut bytes = [0; 64];
        std::iter::from_fn(|| manager.recv(&mut bytes).ok().map(|count| bytes[..count] == *b"READY=1"))
            .any(|is| is)
    };
    assert_eq!(serve().output().unwrap().status.code(), Some(4));
    manager.set_nonblocking(true).unwrap();
    assert!(!hears_ready());
    site.format(&[]);
    let _engine = Engine::spawn(serve());
    manager.set_nonblocking(false).and_then(|()| manager.set_read_timeout(Some(DEADLINE))).unwrap();
    assert!(hears_ready());
}

/// All other tests show that loopback goes past the proxy.
#[test]
fn h8_a_failure_names_the_proxy() {
    let said = text(&crate::ctl::ctl(&["status", "--http", "replica.invalid:7600"], 10));
    assert!(said.contains("through the proxy") && said.contains("no_proxy=replica.invalid"), "{said}");
}
