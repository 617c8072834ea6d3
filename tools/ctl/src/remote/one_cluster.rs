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

    /// The first cluster that is named is the command's.
    pub(super) fn keep_to(&self, cluster: Option<&str>) -> Result<(), Failure> {
        let Some(cluster) = cluster else { return Ok(()) };
        let mut known = self.known.borrow_mut();
        let known: &str = known.get_or_insert_with(|| cluster.to_owned());
        if known == cluster {
            return Ok(());
        }
        Err(Failure::PassedOver(format!("it is a replica of another cluster: {cluster}, and not {known}")))
    }
}

/// The cluster of the replica that gave this answer to `/v1/cluster`.
pub(super) fn cluster_of_viewer(seen: &Value) -> Option<&str> {
    let own = seen["replicas"].as_array()?.iter().find(|replica| replica["replica"] == seen["seen_by"])?;
    own["status"]["cluster"].as_str()
}

fn cluster_in(about: &Value) -> Option<String> {
    Caller::deserialize(about).ok()?.cluster
}
