//! What changes while a replica serves: its files (S17), who may stay (S18), and what it tells of both.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use assize_domain::DomainRegistry;
use assize_metrics::{Extra, Kind};
use assize_node::Secret;
use assize_setup::config::{ConfigError, ConfigFile, TlsSection, WithoutCertificate};
use assize_tls::{Certificate, PublicCertificate, Stamp, listed, read_text};
use assize_wire::Members;
use assize_wire::submitters::Submitter;
use rustls::pki_types::UnixTime;

use crate::expiry::{Expiry, expiries};
use crate::list::AccessList;
use crate::narrowed::narrowed;
use crate::trust::{Own, Trust};
use crate::users::Users;
use crate::{Entry, Gate, Happened, Pass, Shown, locked};

/// Each is read by itself, so that a broken certificate does not hold up a revocation.
enum Part {
    Identity(TlsSection),
    Public(TlsSection),
    Access(TlsSection),
    Secret,
}

impl Part {
    fn stamp(&self, file: &ConfigFile) -> Stamp {
        match self {
            Part::Identity(tls) => Stamp::of(listed(&tls.identity)),
            Part::Public(tls) => Stamp::of(listed(&tls.public)),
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
            Part::Identity(tls) => {
                let own = Own::read(tls, file.config.replica, trust.own.as_ref())
                    .map_err(|why| refuse("tls.identity", why))?;
                let keys = &trust.own.insert(own).keys;
                let fingerprint = keys.own.as_ref().map_or("", |own| &own.fingerprint);
                format!("certificate sha256:{fingerprint}, authorities: {}", keys.authorities.len())
            }
            Part::Public(tls) => {
                let public = PublicCertificate::read(&tls.public).map_err(|why| {
                    file.source.refuse(
                        "tls.public",
                        why.to_string(),
                        "a key, its certificate and their chain".into(),
                    )
                })?;
                format!(
                    "public certificate sha256:{}",
                    trust.public.insert(Arc::new(public)).certificate.fingerprint
                )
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
        members: Members,
        domains: &DomainRegistry,
    ) -> Result<(Files, Trust), ConfigError> {
        // A cluster of one has no file for it, and proves it only to itself.
        let mut secret = [0; 32];
        getrandom::fill(&mut secret).expect("the system has random numbers");
        let (secrets, without_certificate) =
            (vec![Secret(secret)], file.config.listen.without_certificate.unwrap_or_default());
        let goes_by_users = without_certificate == WithoutCertificate::Auto && file.config.tls().is_none();
        let users = goes_by_users.then(|| Arc::new(Users::new()));
        let mut trust = Trust {
            own: None,
            public: None,
            list: Arc::default(),
            secrets,
            members,
            without_certificate,
            users,
        };
        let mut parts = Vec::new();
        if let Some(tls) = file.config.tls() {
            parts.extend([Part::Identity(tls.clone()), Part::Access(tls.clone())]);
            parts.extend((!tls.public.is_empty()).then(|| Part::Public(tls.clone())));
        }
        let parts = parts.into_iter().chain((!members.is_alone()).then_some(Part::Secret)).map(|part| {
            let stamp = part.stamp(file);
            part.read(file, domains, &mut trust).map(|_| (part, stamp.clone(), stamp))
        });
        let parts = parts.collect::<Result<_, _>>()?;
        Ok((Files { config: file.clone(), parts }, trust))
    }
}

/// What the doors have met.
#[derive(Default)]
pub(crate) struct Seen {
    /// The certificate with which each identity last logged in.
    certificates: BTreeMap<Submitter, Certificate>,
    /// Those of all logins, for as long as their connections last.
    connected: Vec<(Submitter, Weak<Shown>)>,
    /// Commands that are repeated all day, with the time of their last line.
    repeated: BTreeMap<Entry, Instant>,
    /// Each HTTP connection without a proof has a clone.
    anonymous_visits: Arc<()>,
    /// Why others would refuse this replica.
    own_fault: Option<String>,
    /// Each with the time when it last happened.
    troubles: BTreeMap<String, Instant>,
    unusable_files: u64,
}

impl Seen {
    pub(crate) fn note_certificate(&mut self, by: Submitter, shown: &Arc<Shown>) {
        self.certificates.insert(by, shown.certificate.clone());
        self.connected.push((by, Arc::downgrade(shown)));
    }

    pub(crate) fn is_due(&mut self, entry: &Entry) -> bool {
        !self.repeated.contains_key(entry) && self.repeated.insert(entry.clone(), Instant::now()).is_none()
    }
}

impl Gate {
    /// Takes in changed files and cuts off whom they no longer let in. Returns the alarms that hold now. It is meant
    /// to be called once a second.
    pub fn look(&self) -> BTreeSet<String> {
        let mut alarms = self.read_changed();
        let unusable_files = alarms.len() as u64;
        let trust = self.trust();
        trust.users.iter().for_each(|users| users.look());
        if self.knows_modules.load(Relaxed) {
            alarms
                .extend(trust.list.misspelt(&self.live_domains.get()).into_iter().take(ALARMS_OF_A_KIND_MAX));
        }
        self.live_passes().iter().for_each(|pass| pass.review(&trust, self));
        let own_fault = trust.own_fault();
        let mut seen = locked(&self.seen);
        seen.unusable_files = unusable_files;
        seen.certificates.retain(|_, of| trust.list.holder(of).is_ok() && !trust.list.has_revoked(of));
        seen.connected.retain(|(_, shown)| shown.strong_count() > 0);
        seen.repeated.retain(|_, at| at.elapsed() < REPEATED_AFTER);
        seen.troubles.retain(|_, at| at.elapsed() < TROUBLE_LASTS);
        seen.own_fault = own_fault.map(|why| format!("nobody accepts this replica's certificate: {why}"));
        alarms
            .extend(seen.troubles.keys().cloned().chain(self.audit.failure()).chain(seen.own_fault.clone()));
        drop(seen);
        let now = UnixTime::now().as_secs();
        let expiring = self.expiries().into_iter().filter_map(|expiry| expiry.alarm(now));
        // Many clients' certificates may end on one day, and must not push other alarms out.
        alarms.extend(expiring.take(ALARMS_OF_A_KIND_MAX));
        alarms
    }

    /// The replica is ready, so a right for a domain that it does not know is a mistake from now on.
    pub fn note_ready(&self) {
        self.knows_modules.store(true, Relaxed);
    }

    /// A replica that was alone is about to get peers: it reads the cluster's secret from now on (M15).
    ///
    /// # Errors
    /// The file cannot be used.
    pub fn take_secret(&self) -> Result<(), ConfigError> {
        let Files { config, parts } = &mut *locked(&self.files);
        if parts.iter().all(|(part, ..)| !matches!(part, Part::Secret)) {
            let (mut trust, stamp) = (Trust::clone(&self.trust()), Part::Secret.stamp(config));
            let in_force: String = Part::Secret.read(config, &self.domains, &mut trust)?;
            self.trust.store(Arc::new(trust));
            parts.push((Part::Secret, stamp.clone(), stamp));
            self.note(Entry::of_replica(Happened::Changed, in_force));
        }
        Ok(())
    }

    /// The list has changed. A replica that it has dropped loses its rights (M17).
    pub fn handle_members(&self, members: Members) {
        // Whoever changes the trust holds the files meanwhile.
        let _files = locked(&self.files);
        let trust = Trust { members, ..Trust::clone(&self.trust()) };
        self.trust.store(Arc::new(trust));
    }

    /// Raises an alarm that ends when it has not been raised for a while.
    pub fn trouble(&self, words: String) {
        let troubles = &mut locked(&self.seen).troubles;
        if troubles.len() < ALARMS_OF_A_KIND_MAX || troubles.contains_key(&words) {
            troubles.insert(words, Instant::now());
        }
    }

    /// Why new callers and peers would refuse this replica, as of the last look (S27).
    pub fn own_fault(&self) -> Option<String> {
        locked(&self.seen).own_fault.clone()
    }

    /// Counts an HTTP request that was served without a proof.
    pub fn count_anonymous_request(&self) {
        self.anonymous_requests.fetch_add(1, Relaxed);
    }

    /// Counts the connection of such a request, while the result lives.
    pub fn count_anonymous_connection(&self) -> Arc<()> {
        Arc::clone(&locked(&self.seen).anonymous_visits)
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
                    *read = stamp;
                    self.trust.store(Arc::new(trust));
                    self.note(Entry::of_replica(Happened::Changed, in_force));
                }
                Err(error) if let Part::Access(tls) = part => {
                    // Even the old file is read again when it comes back.
                    *read = Stamp::of([&tls.access; 0]);
                    self.narrow(&read_text(&tls.access).unwrap_or_default());
                    alarms.insert(format!(
                        "a changed file cannot be used, so only what both it and the old list allow is allowed: {}",
                        error.found
                    ));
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

    /// S30: takes away what this text of the access list does not repeat.
    fn narrow(&self, text: &str) {
        let trust = self.trust();
        let list = Arc::new(narrowed(&trust.list, text, &self.domains));
        if list.hash != trust.list.hash {
            self.note(Entry::of_replica(Happened::Changed, format!("access list {}, in part", list.hash)));
            self.trust.store(Arc::new(Trust { list, ..Trust::clone(&trust) }));
        }
    }

    fn live_passes(&self) -> Vec<Arc<Pass>> {
        let mut passes = locked(&self.passes);
        passes.retain(|pass| pass.strong_count() > 0);
        passes.iter().filter_map(Weak::upgrade).collect()
    }

    fn expiries(&self) -> Vec<Expiry> {
        let (trust, seen) = (self.trust(), locked(&self.seen));
        let connected: Vec<_> =
            seen.connected.iter().filter_map(|(by, shown)| Some((by, shown.upgrade()?))).collect();
        let clients = connected.iter().map(|(by, shown)| (*by, &shown.certificate)).chain(&seen.certificates);
        expiries(self.replica, &trust, clients)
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
        let expiries = self.expiries();
        let dates = |date: fn(&Expiry) -> u64| {
            expiries.iter().map(|expiry| (expiry.labels(), date(expiry))).collect()
        };
        let list = vec![(vec![("hash", self.trust().list.hash.clone())], 1)];
        let anonymous = self.live_passes().iter().filter(|pass| pass.is_anonymous()).count() as u64;
        let ([refusals, lost], seen) = (self.audit.counts(), locked(&self.seen));
        let anonymous = anonymous + Arc::strong_count(&seen.anonymous_visits) as u64 - 1;
        vec![
            many(
                "assize_certificate_expiry_timestamp_seconds",
                "When a certificate ends",
                dates(|expiry| expiry.ends),
            ),
            many(
                "assize_certificate_alarm_timestamp_seconds",
                "When the alarm about its end begins",
                dates(Expiry::alarm_begins),
            ),
            many("assize_access_list", "The access list in force", list),
            one("assize_access_files_unusable", "Changed files that cannot be used", seen.unusable_files),
            one("assize_access_refusals_total", "Connections and requests that were refused", refusals),
            one("assize_anonymous_connections", "Open connections without a proof", anonymous),
            one(
                "assize_anonymous_requests_total",
                "HTTP requests served without a proof",
                self.anonymous_requests.load(Relaxed),
            ),
            one("assize_audit_lost_total", "Lines that the audit log lost", lost),
        ]
    }
}

const REPEATED_AFTER: Duration = Duration::from_secs(60);
const TROUBLE_LASTS: Duration = Duration::from_secs(15);
const ALARMS_OF_A_KIND_MAX: usize = 8;
