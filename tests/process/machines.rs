//! A cluster that begins with one replica, and gets and loses machines as an operator has it do.

use std::collections::BTreeMap;
use std::process::Command;

use assize_test_support::wait::wait_until;
use serde_json::Value;
use tempfile::TempDir;

use crate::cluster::{ClusterPlace, make_secret};
use crate::ctl::ctl;
use crate::engine::{DEADLINE, Engine};
use crate::site::{LOOPBACK, Peers, Settings, Site, assizectl, free_ports, text};

/// Every machine that was ever set up, by id.
pub(crate) struct Machines<'a> {
    pub sites: Vec<Site>,
    /// Those that run.
    pub engines: BTreeMap<usize, Engine>,
    /// What is done to each before its first start.
    prepare: Box<dyn Fn(&Site) + 'a>,
    /// Options of every `assizectl` that asks the cluster.
    options: Vec<String>,
    folder: TempDir,
    _place: ClusterPlace,
}

impl<'a> Machines<'a> {
    /// Replica 0 is formatted with these options, and serves.
    pub(crate) fn found(format: &[&str], options: &[&str], prepare: impl Fn(&Site) + 'a) -> Machines<'a> {
        let mut machines = Machines {
            sites: Vec::new(),
            engines: BTreeMap::new(),
            prepare: Box::new(prepare),
            options: options.iter().map(|option| option.to_string()).collect(),
            folder: tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap(),
            _place: ClusterPlace::take(),
        };
        make_secret(&machines.folder.path().join("secret"));
        machines.set_up();
        machines.sites[0].format(format);
        let agreed = ctl(&["agreed", "--json", "--data", machines.sites[0].data().to_str().unwrap()], 0);
        std::fs::write(machines.folder.path().join("agreed.json"), agreed.stdout).unwrap();
        machines.engines.insert(0, machines.sites[0].start());
        machines
    }

    /// A machine for the next id, with a configuration that names no peer. Returns where it will listen for them.
    pub(crate) fn set_up(&mut self) -> String {
        let (replica, listen) = (self.sites.len(), format!("{LOOPBACK}:{}", free_ports(2)));
        let secret = self.folder.path().join("secret");
        let cores = if replica % 2 == 0 { vec![vec![0, 1]] } else { vec![vec![1], vec![0]] };
        let site = Site::new(Settings {
            http_port: free_ports(1),
            peers: Some(Peers { replica, listen: listen.clone(), addresses: Vec::new(), secret }),
            ..Settings::on_fixed_ports(cores)
        });
        (self.prepare)(&site);
        std::fs::write(site.config(), site.config_text()).unwrap();
        self.sites.push(site);
        listen
    }

    /// `assizectl join` on a machine, and a start.
    pub(crate) fn join(&mut self, id: usize) {
        let joined = self.join_command(id).output().unwrap();
        assert!(joined.status.success(), "{}", text(&joined));
        self.start(id);
    }

    pub(crate) fn join_command(&self, id: usize) -> Command {
        let mut join = self.command(&["join"]);
        join.arg("--config")
            .arg(self.sites[id].config())
            .arg("--agreed")
            .arg(self.folder.path().join("agreed.json"));
        join
    }

    /// Starts one, and waits for nothing.
    pub(crate) fn start(&mut self, id: usize) {
        assert!(self.engines.insert(id, self.sites[id].spawn()).is_none(), "replica {id} runs");
    }

    pub(crate) fn http(&self, id: usize) -> String {
        format!("{LOOPBACK}:{}", self.sites[id].settings.http_port)
    }

    /// `assizectl`, asking all that run.
    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let http: Vec<String> = self.engines.keys().map(|id| self.http(*id)).collect();
        let mut command = assizectl();
        command.args(arguments).args(["--http", &http.join(",")]).args(&self.options);
        command
    }

    /// Runs `assizectl members` to its end, which must be this exit code. Returns all that it said.
    pub(crate) fn members(&self, arguments: &[&str], code: i32) -> String {
        let output = self.command(&[&["members"], arguments].concat()).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {}", text(&output));
        text(&output)
    }

    /// The first list of a leader of which this is true.
    pub(crate) fn list_until(&self, is: impl Fn(&Value) -> bool) -> Value {
        let look = || {
            let output = self.command(&["members", "--json"]).output().unwrap();
            serde_json::from_slice::<Value>(&output.stdout)
                .ok()
                .filter(|list| list["leader"] == list["seen_by"] && is(list))
        };
        let found = wait_until(2 * DEADLINE, || look().filter(|list| list["leader"].is_u64()));
        found.unwrap_or_else(|| {
            panic!("it does not come about: {}", text(&self.command(&["members"]).output().unwrap()))
        })
    }

    pub(crate) fn leader(&self) -> usize {
        self.list_until(|_| true)["leader"].as_u64().unwrap() as usize
    }

    /// Waits until these vote, and nobody else is a member.
    pub(crate) fn wait_for_voters(&self, ids: &[usize]) {
        self.list_until(|list| {
            let members = list["members"].as_array().unwrap();
            members.len() == ids.len()
                && members.iter().zip(ids).all(|(it, id)| it["id"] == *id && it["role"] == "voter")
        });
    }

    /// One that was dropped while it ran ends by itself, and so does its next start (M18).
    pub(crate) fn expect_removed(&mut self, id: usize) {
        for engine in [self.engines.remove(&id), None] {
            let (status, said) = engine.unwrap_or_else(|| self.sites[id].spawn()).wait();
            assert!(
                status.code() == Some(8) && said.contains("was removed from its cluster"),
                "{status}: {said}"
            );
        }
        assert!(self.sites[id].data().join("lock").exists());
    }
}
