//! A command works on one cluster, and never chooses between two (F12).

use std::collections::BTreeMap;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use assize_api::Caller;
use serde::Deserialize;
use serde_json::Value;

use super::{Cluster, Failure, fetch};
use crate::exit::Ended;

impl Cluster {
    /// Asks all addresses side by side for their cluster, and keeps to that one from now on. After the first answer it
    /// waits for the others only for `patience`.
    pub(super) fn find_the_one(&self, patience: Duration) -> Result<(), Ended> {
        self.known.take();
        if self.addresses.len() < 2 {
            return Ok(());
        }
        let answers: BTreeMap<usize, String> = self.ask_all(patience)?;
        let mut clusters: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (at, cluster) in &answers {
            clusters.entry(cluster).or_default().push(&self.addresses[*at]);
        }
        if clusters.len() > 1 {
            let line =
                |(cluster, at): (&&str, &Vec<&str>)| format!("\n  cluster {cluster}: {}", at.join(", "));
            return Err(Ended::No(format!(
                "the addresses answer for different clusters. Stop the wrong replica, or leave it out of --http{}",
                clusters.iter().map(line).collect::<String>()
            )));
        }
        if let Some((at, cluster)) = answers.into_iter().next() {
            self.known.replace(Some(cluster));
            // Those before it may hang, and were waited for already.
            self.first.set(at);
        }
        Ok(())
    }

    /// The cluster of each address that names one, by its place.
    fn ask_all(&self, patience: Duration) -> Result<BTreeMap<usize, String>, Ended> {
        let (sender, receiver) = mpsc::channel();
        for (at, address) in self.addresses.iter().cloned().enumerate() {
            let sender = sender.clone();
            let web = Arc::clone(&self.web);
            let path: &str = self.about();
            let within: Duration = self.within;
            let ask = move || {
                let cluster = fetch(&web, &address, path, within).ok().and_then(|about| cluster_in(&about));
                cluster.map(|cluster| sender.send((at, cluster)).is_ok())
            };
            thread::Builder::new()
                .spawn(ask)
                .map_err(|error| Ended::Io("starting a thread".to_owned(), error))?;
        }
        drop(sender);
        let mut answers: BTreeMap<usize, String> = receiver.recv().into_iter().collect();
        let until: Instant = Instant::now() + patience;
        while let Ok((at, cluster)) = receiver.recv_timeout(until.saturating_duration_since(Instant::now())) {
            answers.insert(at, cluster);
        }
        Ok(answers)
    }

    /// Passes over an address at which another cluster has come up since the command began.
    pub(super) fn check_its_cluster(&self, address: &str) -> Result<(), Failure> {
        match self.document_of(address, self.about(), self.within) {
            Ok(about) => self.keep_to(cluster_in(&about).as_deref()),
            Err(failure @ Failure::PassedOver(_)) => Err(failure),
            // It starts, or the caller may not ask this. The question that follows has its own answer.
            Err(_) => Ok(()),
        }
    }

    /// The first cluster that is named is the command's. A replica of the first release may name none.
    pub(super) fn keep_to(&self, cluster: Option<&str>) -> Result<(), Failure> {
        let Some(cluster) = cluster else { return Ok(()) };
        let mut known = self.known.borrow_mut();
        let known: &str = known.get_or_insert_with(|| cluster.to_owned());
        if known == cluster { Ok(()) } else { Err(Failure::PassedOver(of_another(cluster, known))) }
    }

    /// An older replica shows whatever answers at its members' addresses. This marks those of another cluster as not
    /// reached, in the document of `/v1/cluster`.
    pub(super) fn leave_strangers_out(&self, seen: &mut Value) -> Result<(), Failure> {
        let cluster_of = |replica: &Value| replica["status"]["cluster"].as_str().map(str::to_owned);
        let seen_by: Value = seen["seen_by"].clone();
        let Some(Value::Array(replicas)) = seen.get_mut("replicas") else { return Ok(()) };
        let own = replicas.iter().find(|replica| replica["replica"] == seen_by).and_then(cluster_of);
        let Some(own) = own else { return Ok(()) };
        for replica in replicas {
            if let Some(other) = cluster_of(replica).filter(|other| *other != own) {
                if replica["reached"] == true {
                    replica["problem"] = of_another(&other, &own).into();
                }
                replica["reached"] = false.into();
                for member in ["status", "age_ms", "http", "client"] {
                    replica[member] = Value::Null;
                }
            }
        }
        self.keep_to(Some(&own))
    }
}

fn cluster_in(about: &Value) -> Option<String> {
    Caller::deserialize(about).ok()?.cluster
}

fn of_another(cluster: &str, known: &str) -> String {
    format!("it is a replica of another cluster: {cluster}, and not {known}")
}
