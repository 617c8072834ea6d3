//! What all doors of a replica share.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, Weak};

use arc_swap::ArcSwap;
use assize_domain::DomainRegistry;
use assize_node::Secret;
use assize_node::access::{Caller, Denied, Right};
use assize_setup::config::{ConfigError, ConfigFile, Cores};
use assize_wire::Members;
use rustix::thread::{sched_getaffinity, sched_setaffinity};
use serde::Serialize;
use tokio::sync::Semaphore;

use crate::accept::with_certificate;
use crate::audit::Audit;
use crate::crew::Badge;
use crate::trust::Trust;
use crate::watch::{Files, Seen};
use crate::{Entry, Happened, Pass, Proof, locked};

/// One of a replica's three doors, by its key in `[listen]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Port {
    /// For clients.
    Client,
    /// For the other replicas.
    Federation,
    /// For HTTP.
    Http,
}

/// Decides who somebody is, and keeps the audit log.
pub struct Gate {
    pub(crate) domains: Arc<DomainRegistry>,
    /// Those of the program, and the modules.
    pub live_domains: crate::LiveDomains,
    /// `[modules] publish_on_loopback`.
    pub publish_on_loopback: bool,
    pub(crate) trust: ArcSwap<Trust>,
    pub(crate) files: Mutex<Files>,
    /// The connections that cores have.
    pub(crate) passes: Mutex<Vec<Weak<Pass>>>,
    pub(crate) seen: Mutex<Seen>,
    pub(crate) anonymous_requests: AtomicU64,
    pub(crate) audit: Arc<Audit>,
    pub(crate) replica: u8,
    /// The replica has been ready, so it knows the cluster's modules.
    pub(crate) knows_modules: AtomicBool,
    /// Bounds the refused users who are being told so.
    pub(crate) partings: Arc<Semaphore>,
    pub(crate) reporter: Mutex<Option<crate::inquiry::Reporter>>,
    cores: Cores,
    /// The crew waits for whoever holds the gate.
    _badge: Option<Badge>,
}

impl Gate {
    /// Reads the files that a valid configuration names, for a cluster of these members.
    ///
    /// # Errors
    /// One of them cannot be used.
    pub fn open(
        file: &ConfigFile,
        members: Members,
        domains: Arc<DomainRegistry>,
    ) -> Result<Arc<Gate>, ConfigError> {
        let gate: Arc<Gate> = Gate::before_start(file, members, domains)?;
        let logic =
            file.config.logic.iter().map(|(domain, version)| format!("; asks for {domain} {version}"));
        let list = if gate.has_tls() {
            format!("access list {}", gate.trust().list.hash)
        } else {
            "no TLS".to_owned()
        };
        gate.note(Entry::of_replica(Happened::Start, list + &logic.collect::<String>()));
        Ok(gate)
    }

    /// The same for a replica that only waits, of which the audit log notes no start.
    ///
    /// # Errors
    /// As [`Gate::open`].
    pub fn before_start(
        file: &ConfigFile,
        members: Members,
        domains: Arc<DomainRegistry>,
    ) -> Result<Arc<Gate>, ConfigError> {
        let config = &file.config;
        let (files, trust) = Files::read(file, members, &domains)?;
        let audit = Audit::start(config).map_err(|error| {
            file.source.refuse(
                "logging.audit",
                error.to_string(),
                "a file that this replica may append to".into(),
            )
        })?;

        Ok(Arc::new(Gate {
            publish_on_loopback: config.modules.publish_on_loopback,
            live_domains: Arc::clone(&domains).into(),
            domains,
            trust: ArcSwap::from_pointee(trust),
            files: Mutex::new(files),
            passes: Mutex::default(),
            seen: Mutex::default(),
            anonymous_requests: AtomicU64::new(0),
            audit,
            replica: config.replica,
            knows_modules: AtomicBool::new(false),
            partings: Arc::new(Semaphore::new(PARTINGS_MAX)),
            reporter: Mutex::default(),
            cores: config.cores.clone(),
            _badge: Badge::of_this_thread(),
        }))
    }

    /// Reads the same files, and does nothing else.
    ///
    /// # Errors
    /// As [`Gate::open`].
    pub fn check(file: &ConfigFile, members: Members, domains: &DomainRegistry) -> Result<(), ConfigError> {
        Files::read(file, members, domains).map(drop)
    }

    pub(crate) fn trust(&self) -> Arc<Trust> {
        self.trust.load_full()
    }

    /// Whether the replica has `[tls]`.
    pub fn has_tls(&self) -> bool {
        self.trust().own.is_some()
    }

    /// Whether a caller needs neither TLS nor an identity, wherever it reaches a port.
    pub fn is_open(&self) -> bool {
        self.trust.load().is_open()
    }

    /// Whether one of this replica's certificates is for that host, which is in lower case.
    pub fn is_certified_as(&self, host: &str) -> bool {
        let trust = self.trust();
        let own = trust.own.iter().filter_map(|own| own.keys.own.as_ref());
        own.chain(trust.public.iter().map(|public| &public.certificate)).any(|of| of.is_for(host))
    }

    /// The secret that this replica proves to its peers.
    pub fn secret(&self) -> Secret {
        self.trust().secrets[0].clone()
    }

    /// Who shows this proof from that address, by the files as they are now.
    ///
    /// # Errors
    /// Why it stands for nobody.
    pub fn identify(&self, proof: &Proof, from: IpAddr) -> Result<Caller, String> {
        self.trust.load().identify(proof, from)
    }

    /// Notes that a caller has come in.
    pub fn login(&self, port: Port, caller: &Caller, proof: &Proof) {
        let is_replica = caller.check(Right::Replicate).is_ok();
        let detail = match proof {
            // Replicas ask each other for their status several times a second while a dashboard is open.
            _ if is_replica && port == Port::Http => return,
            Proof::Plain | Proof::Local(_) | Proof::Nothing => "no proof".to_owned(),
            Proof::Token(hash) => format!("token sha256:{}...", &hash[..8]),
            Proof::Certificate(shown) => {
                if self.trust().replica(proof).is_none() {
                    locked(&self.seen).note_certificate(caller.by, shown);
                }
                shown.certificate.hashes_in_words()
            }
        };
        self.note(Entry::of(Happened::Login, port, caller, detail));
    }

    /// Notes that a proof stands for nobody.
    pub fn refuse(&self, port: Port, from: IpAddr, why: &str, proof: &Proof) {
        self.note(Entry::refusal(port, from, &with_certificate(why, proof.certificate())));
    }

    /// Notes a command that a program repeats all day: at first, and then once a minute.
    pub fn note_now_and_then(&self, entry: Entry) {
        if locked(&self.seen).is_due(&entry) {
            self.note(entry);
        }
    }

    /// Notes that a caller lacks a right, and returns the words for it.
    pub fn deny(&self, port: Port, denied: &Denied) -> String {
        let words = denied.in_words(&self.live_domains.get());
        self.note(Entry { by: denied.by, ..Entry::refusal(port, denied.from, &words) });
        words
    }

    /// Adds a line to the audit log. It never waits for the disk.
    pub fn note(&self, entry: Entry) {
        self.audit.note(entry);
    }

    /// Writes what the audit log still holds, before the process ends.
    pub fn flush(&self) {
        self.audit.write(true);
    }

    /// Keeps the calling thread off the CPUs of the pinned cores, if the host has others.
    pub fn leave_pinned_cpus(&self) {
        let Some(mut cpus) = sched_getaffinity(None).ok().filter(|_| self.cores.pin && self.has_tls()) else {
            return;
        };
        let pinned = self.cores.assignments.iter().map(|core| core.cpu).chain([self.cores.control]);
        pinned
            .map(|cpu| cpu.0 as usize)
            .filter(|cpu| *cpu < rustix::thread::CpuSet::MAX_CPU)
            .for_each(|cpu| cpus.unset(cpu));
        // The kernel refuses an empty set, and then the thread runs where it did.
        let _ = sched_setaffinity(None, &cpus);
    }
}

impl std::fmt::Debug for Gate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Gate(replica {})", self.replica)
    }
}

const PARTINGS_MAX: usize = 64;
