//! A cluster with TLS goes from 1 to 3 to 5 to 3 voters under load, and replaces every machine. Its leader is killed in
//! each kind of change, and the command is repeated.

use std::process::Stdio;

use super::Authority;
use crate::cluster::{Steady, check_results, events};
use crate::machines::Machines;
use crate::rng::Rng;
use crate::site::{LOOPBACK, Site, assizectl, free_ports};

/// M1 to M19. The load knows the address of replica 0 alone. How long nobody was answered is printed.
#[test]
fn a_cluster_grows_shrinks_and_replaces_every_machine_under_load() {
    let (mut rng, events, authority) = (Rng::announced("members"), events(10_000), Authority::new());
    drop(assizectl());
    let secure = |site: &Site| {
        authority
            .issue(&["--replicas", &format!("{}=localhost", site.settings.peers.as_ref().unwrap().replica)]);
        authority.secure(site);
    };
    let format = ["--warden-capacity", &(events / 2 + (512 << 10)).to_string(), "--entity-capacity", "4Ki"];
    let mut machines = Machines::found(&format, &["--identity", &authority.path("operator.pem")], secure);
    let load = Steady::start_at(vec![machines.sites[0].address()], events, authority.identity("client"));
    load.wait_for(5, &mut rng);

    let said = machines.add(&load, &mut rng, false);
    assert!(said.contains("member 2 needs `replica = 2`") && said.contains("assizectl join"), "{said}");
    machines.wait_for_voters(&[0, 1, 2]);
    load.wait_for(2, &mut rng);
    machines.add(&load, &mut rng, true);
    machines.wait_for_voters(&[0, 1, 2, 3, 4]);
    load.wait_for(2, &mut rng);

    assert!(machines.members(&["remove", "0", "3"], 11).contains("Add --confirm"));
    machines.interrupt(&["remove", "0", "3", "--confirm"], &load, &mut rng);
    let mut voters = vec![1, 2, 4];
    machines.wait_for_voters(&voters);
    machines.engines.retain(|id, _| voters.contains(id));

    for old in voters.clone() {
        load.wait_for(2, &mut rng);
        let (address, new) = (machines.set_up(), machines.sites.len() - 1);
        let replace = ["replace", &old.to_string(), &address];
        if old == 2 {
            machines.members(&replace, 0);
            machines.join(new);
            machines.interrupt(&replace, &load, &mut rng);
        } else {
            // The machine that goes is the leader's.
            machines.command(&["transfer-leadership", "--to", &old.to_string()]).output().unwrap();
            machines.members(&replace, 0);
            machines.join(new);
            machines.members(&["--watch"], 0);
            machines.expect_removed(old);
        }
        voters.retain(|id| *id != old);
        voters.push(new);
        machines.wait_for_voters(&voters);
        machines.engines.remove(&old);
    }

    let address = format!("{LOOPBACK}:{}", free_ports(2));
    machines.interrupt(&["move", "5", &address], &load, &mut rng);
    // If it was the one killed, it now waits at an address that nobody dials.
    let moved = machines.engines.remove(&5).unwrap();
    machines.wait_until_all_serve();
    moved.stop();
    machines.sites[5].settings.peers.as_mut().unwrap().listen = address;
    machines.start(5);
    machines.wait_until_all_serve();
    machines.interrupt(&["set", "--entity-capacity", "8Ki", "--warden-ttl", "48h"], &load, &mut rng);
    machines.list_until(|list| list["entity_capacity"] == 8192 && list["keys_live_ms"] == 48 * 3_600_000);

    let report = load.finish();
    println!("nobody was answered for {:.0} ms at most", report.run.longest_gap_ms);
    check_results(authority.client("client", &[machines.sites[7].address()]), &report);
    for engine in machines.engines.values() {
        let status = authority.ask(engine, "operator", "GET /v1/status", "").json();
        assert!(
            status["divergences"] == 0 && status["quarantined"] == false && status["replicas"] == 3,
            "{status}"
        );
    }
}

impl Machines<'_> {
    /// Orders two more voters, and starts them. Returns what the order has printed.
    fn add(&mut self, load: &Steady, rng: &mut Rng, kills: bool) -> String {
        let (one, other) = (self.set_up(), self.set_up());
        let add = ["add", &one, &other];
        let said = self.members(&add, 0);
        (self.sites.len() - 2..self.sites.len()).for_each(|id| self.join(id));
        if kills {
            self.interrupt(&add, load, rng);
        }
        said
    }

    /// Kills the leader and the command while that runs, starts the leader again, and repeats the command.
    fn interrupt(&mut self, order: &[&str], load: &Steady, rng: &mut Rng) {
        let leader = self.leader();
        let mut command = self.command(&[&["members"], order].concat());
        let mut command = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        // When the kill comes is part of the fault.
        load.wait_for_answers(rng.below(500));
        drop(self.engines.remove(&leader));
        command.kill().and_then(|()| command.wait()).unwrap();
        self.start(leader);
        self.members(order, 0);
    }

    fn wait_until_all_serve(&mut self) {
        self.engines.values_mut().for_each(crate::engine::Engine::wait_until_serving);
    }
}
