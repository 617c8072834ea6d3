//! What rings may not share.

use std::fs;

use super::{restart, serve, serves, single};
use crate::engine::{Engine, client_of};
use crate::load::adjust;
use crate::site::{Settings, Site, text, with_files};

fn edit(site: &Site, from: &str, to: &str) {
    assert!(site.config_text().contains(from), "{from}");
    fs::write(site.config(), site.config_text().replace(from, to)).expect("writing the configuration");
}

#[test]
fn a_start_refuses_what_rings_cannot_share_and_starts_none_of_them() {
    let (first, second) = (single(), single());
    let link = second.data().with_file_name("link");
    std::os::unix::fs::symlink(first.data(), &link).expect("a link");
    let (data, next_port) = (second.data(), first.settings.port + 1);
    for (from, to, reason) in [
        (
            &*second.address(),
            &*format!("localhost:{next_port}"),
            &*format!("port {next_port}, which the replica"),
        ),
        (data.to_str().unwrap(), link.to_str().unwrap(), "a directory that no other replica has"),
        ("idle = \"park\"", "idle = \"spin\"", "spins on every CPU"),
        ("format = \"text\"", "format = \"json\"", "all replicas of a process write one log"),
    ] {
        let command = serve(&[&first, &second]);
        edit(&second, from, to);
        let (status, said) = Engine::spawn(command).wait();
        assert!(status.code() == Some(2) && said.contains(reason) && !said.contains("recovered"), "{said}");
    }
    let output =
        serve(&[&first, &second]).args(["--stages", "stages.json"]).output().expect("running assize");
    assert!(output.status.code() == Some(2) && text(&output).contains("one --config"), "{}", text(&output));
}

#[test]
fn rings_divide_the_open_files() {
    let (first, second) = (single(), single());
    let (status, said) = Engine::spawn(with_files("400", &serve(&[&first, &second]))).wait();
    assert!(status.code() == Some(3) && said.contains("need 528 open files together"), "{said}");
    // Either ring alone would have all its 64 clients a core.
    let mut engine = Engine::spawn(with_files("600", &serve(&[&first, &second])));
    engine.wait_until_said("wanted=64 allowed=40", 2);
    engine.stop();
}

#[test]
fn the_tables_of_all_rings_are_compared_with_the_memory() {
    // The default capacities take more than 5 GiB when they are full.
    let status = fs::read_to_string("/proc/meminfo").expect("the host's memory");
    let kib: u64 = status.split_whitespace().nth(1).and_then(|kib| kib.parse().ok()).expect("a number");
    let sites: Vec<Site> = (0..=kib / (5 << 20)).map(|_| Site::new(Settings::small())).collect();
    sites.iter().for_each(|site| site.format(&[]));
    let mut engine = Engine::spawn(with_files("$(ulimit -Hn)", &serve(&sites.iter().collect::<Vec<_>>())));
    engine
        .wait_until_said("the memory runs out before the tables of all replicas of this process are full", 1);
    assert!(!engine.said().contains("before the tables are full"), "one ring alone is too large");
    engine.stop();
}

#[test]
fn a_ring_goes_on_when_its_new_configuration_is_refused() {
    let (first, second) = (single(), single());
    let mut engine = Engine::spawn(serve(&[&first, &second]));
    serves(&mut engine, &second, 1);
    edit(&second, &second.address(), &first.address());
    restart(&engine, &second);
    engine.wait_until_said("the replica stays as it is", 1);
    client_of(&second.address()).submit(&[adjust(1, 5)]).expect("an answer");
    assert!(!engine.said().contains("stopping"), "{}", engine.said());
    engine.stop();
}
