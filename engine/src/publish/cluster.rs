//! The replicas that a publish asks. It finds them by `/v1/whoami`, because an author may have no right but `publish`.

use std::collections::BTreeMap;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use assize_api::{Caller, DomainAnswer, Problem, Status};
use assize_tools::web::{Web, in_words, is_this_machine, proxy_advice};
use serde::de::DeserializeOwned;
use ureq::Body;
use ureq::http::Response;

use super::command::ClusterOptions;
use crate::config::FormatArgs;

pub(super) struct Cluster {
    pub(super) web: Arc<Web>,
    within: Duration,
    /// Those of the command line, and those that replicas have named.
    addresses: Vec<String>,
    /// Behind a published port, another cluster may listen where a replica says that its peers are.
    id: Option<String>,
    /// By replica. Without TLS only such an address may publish, though the same replica answers at others, too.
    loopback: BTreeMap<u8, String>,
}

/// Why a request has brought no document.
pub(super) enum Trouble {
    /// A replica has said why.
    Problem(Box<Problem>),
    /// None has answered. It may have acted all the same.
    Silence(String),
}

impl Cluster {
    /// Checks the options, and asks nobody yet.
    pub(super) fn of(options: &ClusterOptions) -> Result<Cluster, String> {
        let web = Web::new(options.timeout, options.identity.as_deref())?;
        let has_tls = web.identity().is_some();
        let addresses = options
            .http
            .iter()
            .map(|text| address_of(text, has_tls).map_err(|why| format!("--http {text}: {why}")))
            .collect::<Result<_, _>>()?;
        Ok(Cluster {
            web: Arc::new(web),
            within: options.timeout,
            addresses,
            id: None,
            loopback: BTreeMap::new(),
        })
    }

    /// Learns which cluster the command line means. It never chooses between two (F12).
    pub(super) fn meet(&mut self) -> Result<(), String> {
        let answers = self.ask_all(self.within);
        let mut patience = Duration::MAX;
        let mut said = String::new();
        while let Ok((address, answer)) = answers.recv_timeout(patience) {
            match answer {
                // Such a release does not say who leads.
                Ok(Caller { ready: None, .. }) => said += &format!("\n  {address}: {TOO_OLD}"),
                Ok(caller) if self.id.is_some() && self.id != caller.cluster => {
                    return Err(
                        "the addresses answer for different clusters: leave the wrong one out of --http"
                            .into(),
                    );
                }
                Ok(caller) => {
                    self.learn(caller.addresses);
                    self.id = caller.cluster;
                    if self.web.identity().is_none() && is_this_machine(&address) {
                        self.loopback.insert(caller.replica, address);
                    }
                    patience = OTHERS_WITHIN;
                }
                Err(trouble) => said += &format!("\n  {}", trouble.at(&address)),
            }
        }
        if self.id.is_some() { Ok(()) } else { Err(format!("no replica can be asked:{said}")) }
    }

    /// The address of a replica that says that it leads, or what each one has said.
    pub(super) fn leader(&mut self) -> Result<String, String> {
        let mut said = String::new();
        for (address, answer) in self.ask_all(self.within) {
            let words = match answer {
                Ok(caller) if caller.cluster != self.id => {
                    format!("{address}: it belongs to another cluster")
                }
                Ok(caller) => {
                    self.learn(caller.addresses);
                    match caller.leader {
                        Some(leader) if leader == caller.replica => {
                            return Ok(self.loopback.get(&leader).cloned().unwrap_or(address));
                        }
                        Some(leader) => {
                            format!("{address}: replica {leader} leads; add its address to --http")
                        }
                        None => format!("{address}: it hears no leader"),
                    }
                }
                Err(trouble) => trouble.at(&address),
            };
            said += &format!("\n  {words}");
        }
        Err(format!("no leader answers:{said}"))
    }

    /// Waits briefly until each member that answers serves this version. Returns those that do not.
    pub(super) fn await_members(&self, domain: &str, version: u16) -> Vec<String> {
        let mut late: Vec<String> = self
            .ask_all(OTHERS_WITHIN)
            .into_iter()
            .filter(|(_, answer)| answer.as_ref().is_ok_and(|caller| caller.cluster == self.id))
            .map(|(address, _)| address)
            .collect();
        let began = Instant::now();
        loop {
            late.retain(|address| !self.version(address, domain).is_ok_and(|served| served >= version));
            if late.is_empty() || began.elapsed() > SERVED_WITHIN {
                return late;
            }
            // No route waits for a version, so this asks again.
            thread::sleep(Duration::from_millis(20));
        }
    }

    /// How many entities a shard takes, if that is limited and this domain keeps history. `format` has chosen the limit
    /// without the module. Only a caller with the right `watch` learns it.
    pub(super) fn capacity_for_history(&mut self, domain: &str) -> Option<u64> {
        let leader = self.leader().ok()?;
        let answer: DomainAnswer = self.get(&leader, &format!("/v1/domains/{domain}")).ok()?;
        answer.description?["kinds"].as_array()?.iter().find(|kind| kind["history"] == true)?;
        let status: Status = self.get(&leader, "/v1/status").ok()?;
        Some(status.shards.first()?.entities_capacity).filter(|capacity| *capacity != FormatArgs::UNLIMITED)
    }

    /// What the leader says of a domain, if it has that and answers.
    pub(super) fn describe(&mut self, domain: &str) -> Option<DomainAnswer> {
        let leader = self.leader().ok()?;
        self.get(&leader, &format!("/v1/domains/{domain}")).ok()
    }

    /// The version of a module that is in force at a replica.
    pub(super) fn version(&self, address: &str, domain: &str) -> Result<u16, Trouble> {
        let answer: DomainAnswer = self.get(address, &format!("/v1/domains/{domain}"))?;
        Ok(answer.versions.last().copied().unwrap_or_default())
    }

    pub(super) fn get<T: DeserializeOwned>(&self, address: &str, path: &str) -> Result<T, Trouble> {
        get(&self.web, address, path, self.within)
    }

    fn learn(&mut self, addresses: Vec<String>) {
        self.addresses.extend(addresses);
        self.addresses.sort();
        self.addresses.dedup();
    }

    /// Side by side, so that a replica that hangs holds nothing up.
    fn ask_all(&self, within: Duration) -> mpsc::Receiver<(String, Result<Caller, Trouble>)> {
        let (sender, answers) = mpsc::channel();
        for address in self.addresses.clone() {
            let sender = sender.clone();
            let web = Arc::clone(&self.web);
            thread::spawn(move || {
                let answer = get(&web, &address, "/v1/whoami", within);
                drop(sender.send((address, answer)));
            });
        }
        answers
    }
}

impl Trouble {
    /// In words, with the address that was asked.
    pub(super) fn at(&self, address: &str) -> String {
        match self {
            Trouble::Problem(problem) if problem.title == "No such path" => format!("{address}: {TOO_OLD}"),
            Trouble::Problem(problem) => format!("{address}: {}", problem.detail),
            Trouble::Silence(why) => format!("{address}: {why}{}", proxy_advice(address).unwrap_or_default()),
        }
    }
}

fn get<T: DeserializeOwned>(web: &Web, address: &str, path: &str, within: Duration) -> Result<T, Trouble> {
    document(web.get(address, path).config().timeout_global(Some(within)).build().call(), within)
}

/// What an answer holds.
pub(super) fn document<T: DeserializeOwned>(
    answer: Result<Response<Body>, ureq::Error>,
    within: Duration,
) -> Result<T, Trouble> {
    let silence = |error: ureq::Error| Trouble::Silence(in_words(&error, within));
    let (head, mut body) = answer.map_err(silence)?.into_parts();
    let body = body.read_to_vec().map_err(silence)?;
    let stranger =
        |_| Trouble::Silence(format!("it answers HTTP, but is no Assize replica ({})", head.status));
    match head.status.is_success() {
        true => serde_json::from_slice(&body).map_err(stranger),
        false => Err(serde_json::from_slice(&body).map_or_else(stranger, Trouble::Problem)),
    }
}

/// `HOST:PORT` of what may be a URL. The identity decides whether TLS is spoken.
fn address_of(text: &str, has_tls: bool) -> Result<String, &'static str> {
    let address = match text.split_once("://") {
        Some(("https", _)) if !has_tls => return Err("give --identity, which names the authority to trust"),
        Some(("http", _)) if has_tls => return Err("with --identity the address begins with https://"),
        Some(("http" | "https", rest)) => rest.trim_end_matches('/'),
        _ => text,
    };
    match address.rsplit_once(':') {
        Some((host, port)) if !host.is_empty() && !host.contains('/') && port.parse::<u16>().is_ok() => {
            Ok(address.to_owned())
        }
        _ => Err("expected HOST:PORT, such as localhost:7600"),
    }
}

const TOO_OLD: &str = "its release takes no modules: upgrade the cluster first";

/// So long it waits for a replica that it can do without.
const OTHERS_WITHIN: Duration = Duration::from_secs(1);

const SERVED_WITHIN: Duration = Duration::from_secs(10);
