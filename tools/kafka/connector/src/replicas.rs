//! The cluster. The replica on this host tells where the others are; after that any of them will do.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use assize_api::{
    Caller, ClusterStatus, DomainAnswer, Outcome, Problem, ShardStatus, Source, Sources, Status,
};
use assize_client::{Client, Options};
use assize_setup::config::WithoutCertificate::{Everybody, Loopback};
use assize_setup::config::{Address, Config};
use assize_tools::web::Web;
use assize_wire::ClusterId;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::Failure;
use crate::output::position::{Place, position_of};
use crate::rights::Rights;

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
    places: BTreeMap<u8, [Option<String>; 2]>,
    /// The number of the list of members that `places` follows.
    list: u64,
    seen: Option<Instant>,
}

/// Why a replica gives no outcomes after a position.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    /// It has none before this position.
    #[error("the oldest position is {0}")]
    Gone(String),
    /// A restore has kept only the slots through this one.
    #[error("a restore has given up this position, and kept the slots through {0}")]
    Undone(u64),
}

impl Replicas {
    pub(crate) fn new(config: &Config) -> Result<Replicas, Failure> {
        let mut own: Address = config.listen.http.clone().ok_or("the replica has no `[listen] http`")?;
        if own.host.parse().is_ok_and(|ip: std::net::IpAddr| ip.is_unspecified()) {
            // A certificate need not name localhost.
            let named = config.tls().and(config.federation.peers().find(|(id, _)| id.0 == config.replica));
            own.host = named.map_or("localhost".to_owned(), |(_, peer)| peer.address.host.clone());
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
    pub(crate) fn addresses(&self) -> Vec<String> {
        let known = self.known();
        let others =
            known.places.values().filter_map(|[http, _]| http.clone()).filter(|http| *http != self.own);
        [self.own.clone()].into_iter().chain(others).collect()
    }

    fn read<T: DeserializeOwned>(&self, address: &str, path: &str) -> Result<T, Failure> {
        Ok(serde_json::from_value(self.web.document(address, path, None)?).map_err(|_| NO_REPLICA)?)
    }

    /// The first answer that any replica gives.
    fn ask_any<T>(&self, ask: impl Fn(&str) -> Result<T, Failure>) -> Result<T, Failure> {
        let mut first = None;
        for address in self.addresses() {
            match ask(&address) {
                Ok(answer) => return Ok(answer),
                Err(failure) => first = first.or(Some(format!("the replica at {address}: {failure}"))),
            }
        }
        Err(first.unwrap_or_default().into())
    }

    /// Learns where the replicas are, and returns the highest published slot.
    pub(crate) fn look(&self) -> Result<u64, Failure> {
        self.ask_any(|address| self.look_at(address))
    }

    fn look_at(&self, address: &str) -> Result<u64, Failure> {
        let seen: ClusterStatus = self.read(address, "/v1/cluster")?;
        let own: &Status =
            seen.replica(seen.seen_by).and_then(|own| own.status.as_ref()).ok_or(NO_REPLICA)?;
        let mut known = self.known();
        if *known.cluster.get_or_insert_with(|| own.cluster.clone()) != own.cluster {
            return Err("it belongs to another cluster now: restart assize-kafka".into());
        }
        known.seen = Some(Instant::now());
        // A replica that was away may know fewer members than this program does.
        if own.list >= known.list {
            known.list = own.list;
            known.places.retain(|id, _| seen.replica(*id).is_some());
            for replica in &seen.replicas {
                // A replica may call itself by a loopback address, which is right only on its host.
                let is_itself: bool = replica.replica == seen.seen_by;
                if replica.client.is_some() && (address == self.own || !is_itself) {
                    let http = if is_itself { Some(self.own.clone()) } else { replica.http.clone() };
                    known.places.insert(replica.replica, [http, replica.client.clone()]);
                }
            }
        }
        Ok(seen.replicas.iter().filter_map(|of| Some(of.status.as_ref()?.slots.published)).max().unwrap_or(0))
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

    /// What this program's identity may do.
    pub(crate) fn rights(&self) -> Result<Rights, Failure> {
        Ok(Rights(self.ask_any(|address| self.read::<Caller>(address, "/v1/whoami"))?.may))
    }

    /// A replica that is not ready may lack the last modules.
    fn ready(&self, address: &str) -> Result<Caller, Failure> {
        let about: Caller = self.read(address, "/v1/whoami")?;
        if about.ready == Some(false) { Err("it is not ready".into()) } else { Ok(about) }
    }

    /// The names of the cluster's domains.
    pub(crate) fn domain_names(&self) -> Result<Vec<String>, Failure> {
        Ok(self.ask_any(|address| self.ready(address))?.domain_names)
    }

    /// A domain, if the cluster has it. Of a module the leader is asked, too: a follower loads it a moment later.
    pub(crate) fn domain(&self, name: &str) -> Result<Option<DomainAnswer>, Failure> {
        self.ask_any(|address| {
            let about = self.ready(address)?;
            let answer = self.domain_at(address, name)?;
            let is_module = answer.as_ref().is_some_and(|answer| answer.module.is_some());
            let leader = about.leader.filter(|leader| is_module && *leader != about.replica);
            let leader = leader.and_then(|leader| self.known().places.get(&leader)?[0].clone());
            Ok(leader.and_then(|leader| self.domain_at(&leader, name).ok()?).or(answer))
        })
    }

    fn domain_at(&self, address: &str, name: &str) -> Result<Option<DomainAnswer>, Failure> {
        let asked = self
            .web
            .get(address, &format!("/v1/domains/{name}"))
            .config()
            .timeout_global(Some(WITHIN))
            .build();
        let (head, body) = asked.call().map_err(|error| self.web.in_words(&error))?.into_parts();
        let body = BufReader::new(body.into_reader());
        match head.status.as_u16() {
            200 => Ok(Some(serde_json::from_reader(body).map_err(|_| NO_REPLICA)?)),
            400 | 404 => Ok(None),
            _ => Err(serde_json::from_reader::<_, Problem>(body).map_err(|_| NO_REPLICA)?.detail.into()),
        }
    }

    /// By shard, as the first replica that answers has them.
    pub(crate) fn tables(&self) -> Result<Vec<ShardStatus>, Failure> {
        self.ask_any(|address| {
            let Status { shards, .. } = self.read(address, "/v1/status")?;
            if shards.is_empty() { Err(NO_REPLICA.into()) } else { Ok(shards) }
        })
    }

    /// The ordered sources, at this slot or later.
    pub(crate) fn sources(&self, slot: u64) -> Result<Vec<Source>, Failure> {
        let ask = |address: &str| {
            let asked = self.web.get(address, "/v1/sources").config().timeout_global(Some(WITHIN)).build();
            let (head, body) = asked.call().map_err(|error| self.web.in_words(&error))?.into_parts();
            let body = BufReader::new(body.into_reader());
            if !head.status.is_success() {
                return Err(serde_json::from_reader::<_, Problem>(body)
                    .map_err(|_| NO_REPLICA)?
                    .detail
                    .into());
            }
            let listed: Option<Sources> = serde_json::from_reader(body).ok();
            let listed = listed.filter(|listed| listed.slot >= slot);
            Ok(listed.ok_or_else(|| format!("it has not reached slot {slot}"))?.sources)
        };
        // A replica tells how far it is a moment after it has published.
        self.ask_any(ask).or_else(|_| {
            thread::sleep(Duration::from_millis(100));
            self.ask_any(ask)
        })
    }

    /// A page of a domain's entities, in JSON. Only the replica that began a list can go on with it.
    pub(crate) fn entities(&self, domain: &str, from: Option<&str>) -> Result<String, Failure> {
        let from = from.map(|from| format!("?from={from}")).unwrap_or_default();
        Ok(self.web.document(&self.own, &format!("/v1/entities/{domain}{from}"), None)?.to_string())
    }

    /// The position that `oldest`, `now` or a position means.
    pub(crate) fn resolve(&self, from: &str) -> Result<Result<String, Refusal>, Failure> {
        let position = |lines| {
            BufReader::new(lines).lines().find_map(|line| Some(line.ok()?.strip_prefix("id: ")?.to_owned()))
        };
        self.ask_any(|address| {
            match self.stream(address, &format!("{from}&limit=0"), "text/event-stream")? {
                Ok((lines, _)) => Ok(Ok(position(lines).ok_or("it names no position")?)),
                Err(refusal) => Ok(Err(refusal)),
            }
        })
    }

    /// The first outcome after a position, if one is published and kept.
    pub(crate) fn outcome_after(&self, position: &str) -> Result<Option<Outcome<'static>>, Failure> {
        self.ask_any(|address| {
            let Ok((mut lines, _)) =
                self.stream(address, &format!("{position}&limit=1&follow=false"), LINES)?
            else {
                return Ok(None);
            };
            let mut line = String::new();
            lines.read_to_string(&mut line)?;
            Ok(serde_json::from_str(&line).ok())
        })
    }

    /// The outcome at a place, if there is one.
    pub(crate) fn outcome_at(&self, place: Place) -> Result<Option<Outcome<'static>>, Failure> {
        let before = match place {
            [slot, 0, 0, _] => slot.saturating_sub(1).to_string(),
            [slot, shard, 0, _] => format!("{slot}.{}.{}", shard - 1, u32::MAX),
            [slot, shard, index, _] => format!("{slot}.{shard}.{}", index - 1),
        };
        Ok(self.outcome_after(&before)?.filter(|line| line.position == position_of(place)))
    }

    /// A replica's outcomes until it falls silent, and whether they are stripes. A cluster with modules sends lines in
    /// any case.
    pub(crate) fn follow(
        &self,
        address: &str,
        after: &str,
        stripes: bool,
    ) -> Result<Result<(impl Read + use<>, bool), Refusal>, Failure> {
        self.look_at(address)?;
        self.stream(address, after, if stripes { STRIPES } else { LINES })
    }

    fn stream(
        &self,
        address: &str,
        from: &str,
        form: &str,
    ) -> Result<Result<(impl Read + use<>, bool), Refusal>, Failure> {
        let asked = self.web.get(address, &format!("/v1/outcomes?from={from}")).header("accept", form);
        // Otherwise the stored position would fall behind while only domains change that it may not follow.
        let asked = asked.header("assize-every-position", "1");
        let asked = asked.config().timeout_recv_response(Some(WITHIN)).timeout_per_read(Some(WITHIN)).build();
        let (head, body) = asked.call().map_err(|error| self.web.in_words(&error))?.into_parts();
        if head.status.is_success() {
            return Ok(Ok((
                body.into_reader(),
                head.headers.get("content-type").is_some_and(|kind| kind == STRIPES),
            )));
        }
        let problem: Problem = serde_json::from_reader(body.into_reader()).map_err(|_| NO_REPLICA)?;
        let undone = problem.slot.filter(|_| head.status == 409).map(Refusal::Undone);
        Ok(Err(undone.or(problem.oldest.map(Refusal::Gone)).ok_or(problem.detail)?))
    }
}

const NO_REPLICA: &str = "it is no replica";
const LINES: &str = "application/x-ndjson";
const STRIPES: &str = "application/vnd.assize.stripes-1";
const WITHIN: Duration = Duration::from_secs(3);
