//! What changes while a replica serves: its files (S17), who may stay (S18), and how long certificates last (S19).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use assize_domain::DomainRegistry;
use assize_metrics::{Extra, Kind};
use assize_setup::config::{ConfigError, ConfigFile, TlsSection};
use assize_tls::{Certificate, Stamp, date, listed};
use assize_wire::submitters::Submitter;
use rustls::pki_types::UnixTime;

use crate::list::AccessList;
use crate::trust::{Own, Trust};
use crate::{Entry, Gate, Happened, Pass, locked};

/// Each is read by itself, so that a broken certificate does not hold up a revocation.
enum Part {
    Identity(TlsSection, u8),
    Access(TlsSection),
    Secret,
}

impl Part {
    fn stamp(&self, file: &ConfigFile) -> Stamp {
        match self {
            Part::Identity(tls, _) => Stamp::of(listed(&tls.identity)),
            Part::Access(tls) => Stamp::of([&tls.access]),
            Part::Secret => Stamp::of([&file.config.federation.secret_file]),
        }
    }

    /// Reads it into `trust`, and says what is in force now.
    fn read(
        &self,
        file: &ConfigFile,
        domains: &DomainRegistry,
        trust: &mut Trust,
    ) -> Result<String, ConfigError> {
        let refuse = |key, why| {
            file.source.refuse(key, why, "a file like the one that `assize certificates` makes".into())
        };
        Ok(match self {
            Part::Identity(tls, replicas) => {
                let own = Own::read(tls, file.config.replica, *replicas)
                    .map_err(|why| refuse("tls.identity", why))?;
                let keys = &trust.own.insert(own).keys;
                let fingerprint = keys.own.as_ref().map_or("", |own| &own.fingerprint);
                format!("certificate sha256:{fingerprint}, authorities: {}", keys.authorities.len())
            }
            Part::Access(tls) => {
                trust.list = Arc::new(
                    AccessList::read(&tls.access, domains).map_err(|why| refuse("tls.access", why))?,
                );
                format!("access list {}", trust.list.hash)
            }
            Part::Secret => {
                trust.secrets = file.secrets()?;
                format!("secrets: {}", trust.secrets.len())
            }
        })
    }
}

pub(crate) struct Files {
    config: ConfigFile,
    /// Each with its stamp when it was read, and at the last look.
    parts: Vec<(Part, Stamp, Stamp)>,
}

impl Files {
    pub(crate) fn read(
        file: &ConfigFile,
        replicas: u8,
        domains: &DomainRegistry,
        trust: &mut Trust,
    ) -> Result<Files, ConfigError> {
        let of_tls =
            file.config.tls().map(|tls| [Part::Identity(tls.clone(), replicas), Part::Access(tls.clone())]);
        let parts = of_tls.into_iter().flatten().chain((replicas > 1).then_some(Part::Secret)).map(|part| {
            let stamp = part.stamp(file);
            part.read(file, domains, trust).map(|_| (part, stamp.clone(), stamp))
        });
        Ok(Files { config: file.clone(), parts: parts.collect::<Result<_, _>>()? })
    }
}

/// What the doors have met.
#[derive(Default)]
pub(crate) struct Seen {
    /// The certificate with which each identity last logged in.
    certificates: BTreeMap<Submitter, Certificate>,
    /// Each with the time when it last happened.
    troubles: BTreeMap<String, Instant>,
    anonymous_requests: u64,
    unusable_files: u64,
}

impl Seen {
    pub(crate) fn note_certificate(&mut self, by: Submitter, certificate: &Certificate) {
        self.certificates.insert(by, certificate.clone());
    }
}

impl Gate {
    /// Takes in changed files and cuts off whom they no longer let in. Returns the alarms that hold now. It is meant
    /// to be called once a second.
    pub fn look(&self) -> BTreeSet<String> {
        let mut alarms = self.read_changed();
        let trust = self.trust();
        self.live_passes().iter().for_each(|pass| pass.review(&trust, self));
        let mut seen = locked(&self.seen);
        seen.unusable_files = alarms.len() as u64;
        seen.certificates
            .retain(|_, of| trust.list.holder(of).is_ok() && !trust.list.revoked.contains(&of.fingerprint));
        seen.troubles.retain(|_, at| at.elapsed() < TROUBLE_LASTS);
        alarms.extend(seen.troubles.keys().cloned().chain(self.audit.failure()));
        drop(seen);
        let now = UnixTime::now().as_secs();
        let expiring = self.expiries().into_iter().filter_map(|((of, name), at)| {
            Some(format!(
                "the certificate of {of} {name} {}, on {}: replace it",
                nearness(at, now)?,
                date(at)
            ))
        });
        // Many clients' certificates may end on one day, and must not push other alarms out.
        alarms.extend(expiring.rev().take(ALARMS_OF_A_KIND_MAX));
        alarms
    }

    /// Raises an alarm that ends when it has not been raised for a while.
    pub fn trouble(&self, words: String) {
        let troubles = &mut locked(&self.seen).troubles;
        if troubles.len() < ALARMS_OF_A_KIND_MAX || troubles.contains_key(&words) {
            troubles.insert(words, Instant::now());
        }
    }

    /// Counts an HTTP request that was served without a proof.
    pub fn count_anonymous_request(&self) {
        locked(&self.seen).anonymous_requests += 1;
    }

    fn read_changed(&self) -> BTreeSet<String> {
        let (Files { config, parts }, mut alarms) = (&mut *locked(&self.files), BTreeSet::new());
        for (part, read, looked) in parts {
            let stamp = part.stamp(config);
            // An editor empties a file before it writes it, so a file counts once it has stood still for one look.
            if std::mem::replace(looked, stamp.clone()) != stamp || stamp == *read {
                continue;
            }
            let mut trust = Trust::clone(&self.trust());
            match part.read(config, &self.domains, &mut trust) {
                _ if part.stamp(config) != stamp => {}
                Ok(in_force) => {
                    (*read, *locked(&self.trust)) = (stamp, Arc::new(trust));
                    self.note(Entry::of_replica(Happened::Changed, in_force));
                }
                Err(error) => {
                    alarms.insert(format!(
                        "a changed file cannot be used, so the old one stays: {}",
                        error.found
                    ));
                }
            }
        }
        alarms
    }

    fn live_passes(&self) -> Vec<Arc<Pass>> {
        let mut passes = locked(&self.passes);
        passes.retain(|pass| pass.strong_count() > 0);
        passes.iter().filter_map(Weak::upgrade).collect()
    }

    fn expiries(&self) -> BTreeMap<(&'static str, String), u64> {
        let (trust, seen) = (self.trust(), locked(&self.seen));
        let Some(Own { keys, .. }) = &trust.own else { return BTreeMap::new() };
        let own = keys.own.iter().map(|own| (("replica", self.replica.to_string()), own.expires));
        let authorities = keys.authorities.iter().map(|of| (("issuer", of.subject.clone()), of.expires));
        own.chain(authorities)
            .chain(seen.certificates.iter().map(|(by, of)| (("client", by.to_string()), of.expires)))
            .collect()
    }

    /// For `/metrics`; none without TLS or an audit log.
    pub fn metrics(&self) -> Vec<Extra> {
        if !self.audit.is_on() {
            return Vec::new();
        }
        let many = |name: &'static str, help, samples| Extra {
            name,
            kind: if name.ends_with("_total") { Kind::Counter } else { Kind::Gauge },
            help,
            samples,
        };
        let one = |name, help, value| many(name, help, vec![(Vec::new(), value)]);
        let expiries = self
            .expiries()
            .into_iter()
            .map(|((of, name), at)| (vec![("of", of.to_owned()), ("name", name)], at));
        let list = vec![(vec![("hash", self.trust().list.hash.clone())], 1)];
        let anonymous = self.live_passes().iter().filter(|pass| pass.is_anonymous()).count() as u64;
        let ([refusals, lost], seen) = (self.audit.counts(), locked(&self.seen));
        vec![
            many(
                "assize_certificate_expiry_timestamp_seconds",
                "When a certificate ends",
                expiries.collect(),
            ),
            many("assize_access_list", "The access list in force", list),
            one("assize_access_files_unusable", "Changed files that cannot be used", seen.unusable_files),
            one("assize_access_refusals_total", "Connections and requests that were refused", refusals),
            one("assize_anonymous_connections", "Clients and peers without a certificate", anonymous),
            one(
                "assize_anonymous_requests_total",
                "HTTP requests served without a proof",
                seen.anonymous_requests,
            ),
            one("assize_audit_lost_total", "Lines that the audit log lost", lost),
        ]
    }
}

/// The words change at each step, so the alarm is raised again.
fn nearness(expires: u64, now: u64) -> Option<&'static str> {
    match expires.checked_sub(now).map(|left| left / 86_400) {
        None => Some("has expired"),
        Some(0) => Some("expires within a day"),
        Some(1..7) => Some("expires within a week"),
        Some(7..30) => Some("expires within 30 days"),
        Some(_) => None,
    }
}

const TROUBLE_LASTS: Duration = Duration::from_secs(15);
const ALARMS_OF_A_KIND_MAX: usize = 8;
