//! What happens to one ring does not happen to the other.

use std::fs;
use std::io::Write;
use std::net::TcpStream;

use super::{of, restart, serve, serves, single, stop_file};
use crate::cluster::{Cluster, Running};
use crate::engine::{Engine, client_of};
use crate::faces::read_answer;
use crate::load::{Load, adjust, quantities_of};
use crate::rng::Rng;
use crate::site::{LOOPBACK, Settings, Site, free_ports, text};

#[test]
fn two_rings_have_their_own_states_and_every_line_names_its_ring() {
    let (first, second) = (single(), single());
    let engine = Engine::spawn(serve(&[&first, &second]));
    for (site, quantity) in [(&first, 5), (&second, 7)] {
        client_of(&site.address()).submit(&[adjust(1, quantity)]).expect("an answer");
    }
    let found = [&first, &second].map(|site| quantities_of(&mut client_of(&site.address()), &[1]));
    assert_eq!(found, [[5], [7]]);
    engine.terminate();
    let (status, said) = engine.wait();
    assert_eq!(status.code(), Some(0), "{said}");
    for site in [&first, &second] {
        assert!(said.contains(&of(site, "stopped: what was answered is durable")), "{said}");
    }
    let is_named = |line: &str| [&first, &second].iter().any(|site| line.ends_with(of(site, "").trim_end()));
    assert!(said.lines().all(is_named), "{said}");
}

#[test]
fn a_ring_whose_disk_fails_stays_down_until_it_is_restarted_and_loses_nothing() {
    let mut rng = Rng::announced("a ring fails");
    let (steady, failing) = (single(), single());
    let mut engine = Engine::spawn(serve(&[&steady, &failing]));
    let loads = [&steady, &failing].map(|site| Load::start(&site.address(), 1, &mut rng));
    loads[1].wait_for_answers(500);
    // Its next segment cannot be made.
    let away = failing.data().with_extension("away");
    fs::rename(failing.data(), &away).expect("moving the directory");
    fs::write(failing.data(), "").expect("a file in its place");
    engine.wait_until_said(&of(&failing, "the replica has failed and stays down code=6"), 1);
    assert!(TcpStream::connect(failing.address()).is_err(), "its port is still open");
    loads[0].wait_for_answers(500);
    fs::remove_file(failing.data()).and_then(|()| fs::rename(&away, failing.data())).expect("mending it");
    restart(&engine, &failing);
    serves(&mut engine, &failing, 2);
    loads[1].wait_for_answers(500);
    loads.into_iter().for_each(|load| drop(load.finish()));
    assert_eq!(engine.said().matches(&of(&steady, &format!("serving {}", steady.address()))).count(), 1);
    engine.stop();
}

/// R3: the stop file frees the data directory for `rebuild`, and the take-over restarts only this ring.
#[test]
fn a_ring_is_stopped_rebuilt_and_takes_a_checkpoint_over_while_the_other_serves() {
    let mut rng = Rng::announced("a ring is rebuilt");
    let (steady, cluster) = (single(), Cluster::of(&Settings::small(), 512 << 10, |_| {}).founded());
    let engines = vec![Some(cluster.sites[0].spawn()), Some(cluster.sites[1].spawn()), None];
    let (mut running, rebuilt) = (Running { cluster: &cluster, engines }, &cluster.sites[2]);
    running.wait_until_serving();
    let mut engine = Engine::spawn(serve(&[&steady, rebuilt]));
    let load = Load::start(&steady.address(), 1, &mut rng);
    cluster.client().submit(&[adjust(1, 5)]).expect("an answer");
    serves(&mut engine, rebuilt, 1);
    fs::write(stop_file(rebuilt), "").expect("the stop file");
    engine.signal("HUP");
    engine.wait_until_said(&of(rebuilt, "the replica has stopped"), 1);
    let rebuild = rebuilt.run("rebuild", &[]);
    assert!(rebuild.status.success(), "{}", text(&rebuild));
    fs::remove_file(stop_file(rebuilt)).expect("the stop file");
    engine.signal("HUP");
    engine.wait_until_said("starting again from the checkpoint that the state transfer brought", 1);
    engine.wait_until_said("starting from the checkpoint after this slot", 1);
    // From here on nothing is answered without it.
    running.kill(0);
    cluster.client().submit(&[adjust(1, 2)]).expect("an answer");
    assert_eq!(quantities_of(&mut cluster.client(), &[1]), [7]);
    load.wait_for_answers(500);
    load.finish();
    assert_eq!(engine.said().matches(&of(&steady, &format!("serving {}", steady.address()))).count(), 1);
    engine.stop();
}

#[test]
fn the_exit_code_is_that_of_the_first_ring_that_is_down_after_a_failure() {
    let (good, empty, blocked) = (single(), Site::new(Settings::small()), single());
    let _taken = std::net::TcpListener::bind(blocked.address()).expect("its port");
    let mut engine = Engine::spawn(serve(&[&good, &blocked, &empty]));
    engine.wait_until_said(&of(&empty, "stays down code=4"), 1);
    engine.wait_until_said(&of(&blocked, "stays down code=2"), 1);
    // SIGHUP alone starts no ring that failed, and stops none.
    engine.signal("HUP");
    client_of(&good.address()).submit(&[adjust(1, 5)]).expect("an answer");
    engine.terminate();
    let (status, said) = engine.wait();
    assert_eq!((status.code(), said.matches("stays down").count()), (Some(2), 2), "{said}");
    // When no ring is left, the process ends by itself.
    let (status, said) = Engine::spawn(serve(&[&empty, &Site::new(Settings::small())])).wait();
    assert_eq!(status.code(), Some(4), "{said}");
}

#[test]
fn a_ring_that_the_host_refused_something_starts_again_by_itself() {
    let (held, refused) = (single(), single());
    fs::write(stop_file(&held), "").expect("the stop file");
    // A start removes this file, and cannot remove a folder.
    let obstacle = refused.data().join("outcomes-held");
    fs::create_dir(&obstacle).expect("a folder");
    let mut engine = Engine::spawn(serve(&[&held, &refused]));
    engine.wait_until_said(&of(&refused, "the replica has failed and starts again code=3"), 1);
    fs::remove_dir(&obstacle).expect("the folder");
    serves(&mut engine, &refused, 1);
    assert!(TcpStream::connect(held.address()).is_err(), "it runs in spite of its stop file");
    engine.stop();
}

#[test]
fn u1_a_list_of_entities_goes_on_after_a_restart_of_its_ring() {
    let (other, mut listed) = (single(), single());
    listed.settings.http_port = free_ports(1);
    let mut engine = Engine::spawn(serve(&[&other, &listed]));
    let events: Vec<_> = (0..4000).map(|item| adjust(item, 1)).collect();
    client_of(&listed.address()).submit(&events).expect("answers");
    let list = |query: &str| {
        let mut stream = TcpStream::connect((LOOPBACK, listed.settings.http_port)).expect("connecting");
        write!(stream, "GET /v1/entities/inventory{query} HTTP/1.0\r\nhost: assize\r\n\r\n").expect("asking");
        read_answer(&mut stream)
    };
    let next = format!("?from={}", list("").json()["next"].as_str().expect("a second page"));
    let names = || -> std::collections::BTreeSet<String> {
        list(&format!("{next}&limit=100")).json()["entities"]
            .as_array()
            .expect("a page")
            .iter()
            .map(|of| of["entity"].to_string())
            .collect()
    };
    let before = names();
    restart(&engine, &listed);
    serves(&mut engine, &listed, 2);
    assert_eq!((before.len(), names()), (100, before));
    engine.stop();
}

#[test]
fn d4_a_deadly_event_ends_all_rings_and_names_the_configuration_of_its_own() {
    let (other, hit) = (single(), single());
    other.deadly.set(true);
    let mut engine = Engine::spawn(serve(&[&other, &hit]));
    let mut client = client_of(&hit.address());
    client.enqueue(&adjust(1, 13)).expect("an event");
    let ended = assize_test_support::wait::wait_until(crate::engine::DEADLINE, || {
        client.poll(std::time::Duration::ZERO).expect("polling sockets");
        (!engine.is_running()).then_some(())
    });
    let (status, said) = ended.map(|()| engine.wait()).expect("the process ends");
    assert_eq!(status.code(), None, "{said}");
    assert!(said.contains(&format!("declare-fault --config {} --slot", hit.config().display())), "{said}");
}
