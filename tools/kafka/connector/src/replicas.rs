//! The cluster. The replica on this host tells where the others are; after that any of them will do.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::sync::mpsc::SyncSender;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use assize_client::{Client, Options};
use assize_setup::config::WithoutCertificate::{Everybody, Loopback};
use assize_setup::config::{Address, Config};
use assize_tools::web::Web;
use assize_wire::ClusterId;
use serde_json::{Value, json};

use crate::Failure;
use crate::output::Line;
use crate::writer::slot_of;

/// The way to the replicas.
pub(crate) struct Replicas {
    web: Web,
    own: String,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    cluster: Option<String>,
    /// By replica: its addresses for HTTP and for clients.
    places: BTreeMap<u64, [Option<String>; 2]>,
    seen: Option<Instant>,
}

/// What comes of following the outcomes.
pub(crate) enum Followed {
    Outcome(Box<Line>),
    /// The outcomes through this slot are kept nowhere; the stream goes on after it.
    Gone(String),
    Nothing,
    Failed(Failure),
}

impl Replicas {
    pub(crate) fn new(config: &Config) -> Result<Replicas, Failure> {
        let mut own: Address = config.listen.http.clone().ok_or("the replica has no `[listen] http`")?;
        if own.host.parse().is_ok_and(|ip: std::net::IpAddr| ip.is_unspecified()) {
            // A certificate need not name localhost.
            let named = config.tls().and(config.federation.replicas.get(usize::from(config.replica)));
            own.host = named.map_or("localhost".to_owned(), |address| address.host.clone());
        }
        let web = Web::new(WITHIN, config.kafka.as_ref().and_then(|kafka| kafka.identity.as_deref()))?;
        let needs_none = matches!(config.listen.without_certificate, Some(Everybody | Loopback));
        if config.tls().is_some() && web.identity().is_none() && !needs_none {
            return Err(
                "the replica has [tls], so [kafka] needs an `identity`: `assize certificates --client kafka`"
                    .into(),
            );
        }
        Ok(Replicas { web, own: own.to_string(), known: Mutex::default() })
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Where they are asked by HTTP, the own one first.
    fn addresses(&self) -> Vec<String> {
        let known = self.known();
        let others =
            known.places.values().filter_map(|[http, _]| http.clone()).filter(|http| *http != self.own);
        [self.own.clone()].into_iter().chain(others).collect()
    }

    /// Learns where the replicas are, and returns the highest published slot.
    pub(crate) fn look(&self) -> Result<u64, Failure> {
        let mut first = None;
        for address in self.addresses() {
            match self.look_at(&address) {
                Ok(published) => return Ok(published),
                Err(failure) => first = first.or(Some(format!("the replica at {address}: {failure}"))),
            }
        }
        Err(first.unwrap_or_default().into())
    }

    fn look_at(&self, address: &str) -> Result<u64, Failure> {
        let seen = self.web.document(address, "/v1/cluster", None)?;
        let (by, replicas) =
            (seen["seen_by"].as_u64(), seen["replicas"].as_array().ok_or("it is no replica")?);
        let cluster = replicas
            .iter()
            .find(|of| of["replica"].as_u64() == by)
            .and_then(|of| of["status"]["cluster"].as_str());
        let (cluster, mut known) = (cluster.ok_or("it is no replica")?, self.known());
        if known.cluster.get_or_insert_with(|| cluster.to_owned()) != cluster {
            return Err("it belongs to another cluster now: restart assize-kafka".into());
        }
        known.seen = Some(Instant::now());
        for (number, replica) in (0..).zip(replicas) {
            let [http, client] = ["http", "client"].map(|port| replica[port].as_str().map(str::to_owned));
            // A replica may call itself by a loopback address, which is right only on its host.
            if address == self.own && client.is_some() {
                known
                    .places
                    .insert(number, [if Some(number) == by { Some(self.own.clone()) } else { http }, client]);
            }
        }
        Ok(replicas.iter().filter_map(|of| of["status"]["slots"]["published"].as_u64()).max().unwrap_or(0))
    }

    pub(crate) fn unseen_for(&self) -> Duration {
        self.known().seen.map_or(Duration::MAX, |seen| seen.elapsed())
    }

    /// The cluster's id.
    pub(crate) fn cluster(&self) -> Result<String, Failure> {
        if self.known().cluster.is_none() {
            self.look()?;
        }
        Ok(self.known().cluster.clone().unwrap_or_default())
    }

    pub(crate) fn client(&self) -> Result<Client, Failure> {
        let cluster =
            ClusterId(u128::from_str_radix(&self.cluster()?, 16).map_err(|_| "the cluster has no id")?);
        let addresses: Vec<String> =
            self.known().places.values().filter_map(|[_, client]| client.clone()).collect();
        let options = Options { cluster, call_timeout: 4 * WITHIN, ..Options::default() };
        Ok(Client::connect_as(&addresses, options, self.web.identity().cloned())?)
    }

    /// Gives the own replica the figures, and tells all how far Kafka has the outcomes. The next report repeats both.
    pub(crate) fn report(&self, figures: &Value, written_ns: Option<u64>) {
        let _ = self.web.document(&self.own, "/v1/kafka", Some(figures));
        for address in self.addresses().iter().filter(|_| written_ns.is_some()) {
            let _ = self.web.document(address, "/v1/kafka", Some(&json!({"written_ns": written_ns})));
        }
    }

    /// The position that `oldest`, `now` or a position means.
    pub(crate) fn resolve(&self, from: &str) -> Result<String, Failure> {
        let mut lines = self
            .stream(&self.own, from, "&limit=0")?
            .map_err(|oldest| format!("the oldest position is {oldest}"))?;
        Ok(lines
            .find_map(|line| Some(line.strip_prefix("id: ")?.to_owned()))
            .ok_or("the replica names no position")?)
    }

    /// Sends each outcome after a position once, from whichever replica has it, until nobody receives.
    pub(crate) fn follow(&self, mut after: String, to: &SyncSender<Followed>) -> Option<()> {
        let mut served = Instant::now();
        loop {
            let (addresses, mut gone, mut failure) = (self.addresses(), Vec::new(), None);
            for address in &addresses {
                to.send(Followed::Nothing).ok()?;
                // A silent replica is left, too: it may be cut off from the others.
                match self.look_at(address).and_then(|_| self.stream(address, &after, "")) {
                    Ok(Ok(lines)) => {
                        // A line that is cut off, or a problem, ends it.
                        for line in lines
                            .filter_map(|line| Some(line.strip_prefix("data: ")?.to_owned()))
                            .map_while(Line::parse)
                        {
                            after.clone_from(&line.position);
                            to.send(Followed::Outcome(Box::new(line))).ok()?;
                        }
                        served = Instant::now();
                    }
                    Ok(Err(oldest)) => gone.push(oldest),
                    Err(other) => failure = Some(format!("the replica at {address}: {other}")),
                }
            }
            // A replica that is down may still have them.
            let waited = served.elapsed() > ABSENT_WAITED_FOR;
            let nowhere = gone.len() == addresses.len() || waited;
            if let Some(oldest) = gone.into_iter().min_by_key(|oldest| slot_of(oldest)).filter(|_| nowhere) {
                after.clone_from(&oldest);
                to.send(Followed::Gone(oldest)).ok()?;
            } else if let Some(failure) = failure.filter(|_| waited) {
                to.send(Followed::Failed(failure.into())).ok()?;
            }
            thread::sleep(Duration::from_millis(100));
        }
    }

    /// The lines of a replica's stream until it falls silent; or the oldest position, if this one is gone.
    fn stream(
        &self,
        address: &str,
        from: &str,
        more: &str,
    ) -> Result<Result<impl Iterator<Item = String> + use<>, String>, Failure> {
        let asked = self
            .web
            .get(address, &format!("/v1/outcomes?from={from}{more}"))
            .header("accept", "text/event-stream");
        let asked = asked.config().timeout_recv_response(Some(WITHIN)).timeout_per_read(Some(WITHIN)).build();
        let (head, body) = asked.call().map_err(|error| self.web.in_words(&error))?.into_parts();
        if head.status.is_success() {
            return Ok(Ok(BufReader::with_capacity(64 << 10, body.into_reader())
                .lines()
                .map_while(Result::ok)));
        }
        let problem: Value = serde_json::from_reader(body.into_reader()).unwrap_or_default();
        let oldest =
            problem["oldest"].as_str().ok_or(problem["detail"].as_str().unwrap_or("it is no replica"))?;
        Ok(Err(oldest.to_owned()))
    }
}

const WITHIN: Duration = Duration::from_secs(3);
const ABSENT_WAITED_FOR: Duration = Duration::from_secs(60);
