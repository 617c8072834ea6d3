//! From a proof to a caller, by the files as they were last read.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};

use assize_node::Secret;
use assize_node::access::{Caller, Right};
use assize_setup::config::{TlsSection, WithoutCertificate};
use assize_tls::{Certificate, Keys, PublicCertificate, sha256};
use assize_wire::submitters::Submitter;
use assize_wire::{Members, ReplicaId};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{CommonState, Connection, ConnectionCommon};

use crate::list::{AccessList, normal_name};
use crate::locked;
use crate::users::{User, Users};

/// What somebody has shown.
#[derive(Clone, Debug)]
pub enum Proof {
    /// Nothing, and without TLS.
    Plain,
    /// The same where the owner of the caller's socket counts (S29). None if no open socket was found.
    Local(Option<Arc<User>>),
    /// Nothing, over TLS.
    Nothing,
    /// A certificate that rustls has verified.
    Certificate(Arc<Shown>),
    /// The hash of a token.
    Token(String),
}

/// The certificate of the other end of a connection.
#[derive(Debug)]
pub struct Shown {
    pub(crate) certificate: Certificate,
    chain: Vec<CertificateDer<'static>>,
    at: UnixTime,
    /// The last authorities that vouched for it.
    verified_by: Mutex<Option<Arc<Keys>>>,
    /// The last list that had revoked none of those.
    spared_by: Mutex<Option<Arc<AccessList>>>,
}

impl Proof {
    /// What a finished handshake showed, and with which keys it was verified, if that is known.
    pub(crate) fn of(connection: &CommonState, keys: Option<Arc<Keys>>) -> Proof {
        let chain = connection.peer_certificates().unwrap_or_default().to_vec();
        chain.first().and_then(|leaf| Certificate::parse(leaf)).map_or(Proof::Nothing, |certificate| {
            Proof::Certificate(Arc::new(Shown {
                certificate,
                chain,
                at: UnixTime::now(),
                verified_by: Mutex::new(keys),
                spared_by: Mutex::default(),
            }))
        })
    }

    /// Whether the connection lacks TLS.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        matches!(self, Proof::Plain | Proof::Local(_))
    }

    pub(crate) fn certificate(&self) -> Option<&Certificate> {
        let Proof::Certificate(shown) = self else { return None };
        Some(&shown.certificate)
    }

    /// The proof of an HTTP request on a connection with this one. A bearer token counts over TLS only (S20).
    #[must_use]
    pub fn with_authorization(&self, header: Option<&[u8]>) -> Proof {
        match header.and_then(|header| header.split_at_checked("Bearer ".len())) {
            Some((scheme, token)) if scheme.eq_ignore_ascii_case(b"Bearer ") && !self.is_plain() => {
                Proof::Token(sha256(token.trim_ascii()))
            }
            _ => self.clone(),
        }
    }
}

/// This replica's keys, and the names in the certificates of all replicas.
#[derive(Clone, Debug)]
pub(crate) struct Own {
    pub(crate) keys: Arc<Keys>,
    pub(crate) replicas: Names,
}

/// What the certificate of a replica names. The list has no say in that: a replica may have missed it (M17).
#[derive(Clone, Debug)]
pub(crate) enum Names {
    /// By id, as the configuration has them.
    Listed(Vec<String>),
    /// `replica-N.CLUSTER.assize`, of this cluster.
    Of(String),
}

impl Names {
    /// As the configuration has them, or else as the own certificate's `names` suggest.
    fn new(tls: &TlsSection, names: &[String]) -> Names {
        if !tls.names.is_empty() {
            return Names::Listed(tls.names.iter().map(|name| normal_name(name)).collect());
        }
        let cluster = names
            .iter()
            .find_map(|name| name.strip_prefix("replica-")?.strip_suffix(".assize")?.split_once('.'));
        Names::Of(cluster.map_or("CLUSTER", |(_, cluster)| cluster).to_owned())
    }

    /// The name of a replica. For one that the configuration lacks, it is one that says so in a message.
    pub(crate) fn of(&self, replica: usize) -> String {
        match self {
            Names::Listed(names) => names
                .get(replica)
                .cloned()
                .unwrap_or(format!("replica-{replica}.missing-in-tls-names.invalid")),
            Names::Of(cluster) => replica_name(replica, cluster),
        }
    }

    /// The replicas that a certificate with these names stands for.
    fn among(&self, names: &[String]) -> Vec<u8> {
        match self {
            Names::Listed(listed) => {
                (0..u8::MAX).zip(listed).filter(|(_, name)| names.contains(name)).map(|(id, _)| id).collect()
            }
            Names::Of(_) => {
                let id = |name: &String| name.strip_prefix("replica-")?.split_once('.')?.0.parse::<u8>().ok();
                let named =
                    names.iter().filter_map(|name| id(name).filter(|id| self.of((*id).into()) == *name));
                named.filter(|id| *id < u8::MAX).collect::<BTreeSet<u8>>().into_iter().collect()
            }
        }
    }
}

impl Own {
    /// Reads the files, if this replica could serve with them (S17). `before` is what it serves with now.
    pub(crate) fn read(tls: &TlsSection, own: u8, before: Option<&Own>) -> Result<Own, String> {
        let keys = Keys::read(&tls.identity).and_then(|keys| keys.verify_own().map(|()| keys));
        let keys = Arc::new(keys.map_err(|error| error.to_string())?);
        let names = keys.own.as_ref().map_or(&[][..], |own| &own.names);
        let replicas = before.map_or_else(|| Names::new(tls, names), |before| before.replicas.clone());
        let (file, wanted) = (&tls.identity, replicas.of(own.into()));
        let advice = match (before, tls.names.is_empty()) {
            (Some(_), true) => "issue that, with the right --cluster",
            (None, true) => "issue that, or set tls.names",
            (_, false) => "issue that, or correct tls.names",
        };
        match replicas.among(names).into_iter().find(|other| *other != own) {
            Some(other) if names.contains(&wanted) => {
                Err(format!("{file} names replica {other}, too: each replica needs a certificate of its own"))
            }
            Some(other) => Err(format!("this is replica {own}, and {file} belongs to replica {other}")),
            None if names.contains(&wanted) => {
                keys.verify_own_as(&wanted).map_err(|error| error.to_string())?;
                Ok(Own { keys, replicas })
            }
            None => Err(format!(
                "{file} is for {names:?}, and this replica needs {wanted}, without a wildcard: {advice}"
            )),
        }
    }
}

/// S2. A cluster has a name here and not its id, because a restored cluster has a new id.
pub(crate) fn replica_name(replica: usize, cluster: &str) -> String {
    format!("replica-{replica}.{cluster}.assize")
}

/// The name that the certificates of all replicas have, for a proxy that verifies only one.
pub(crate) fn shared_name(cluster: &str) -> String {
    format!("replicas.{cluster}.assize")
}

/// All that decides who somebody is.
#[derive(Clone, Debug)]
pub(crate) struct Trust {
    pub(crate) own: Option<Own>,
    pub(crate) public: Option<Arc<PublicCertificate>>,
    pub(crate) list: Arc<AccessList>,
    pub(crate) secrets: Vec<Secret>,
    /// By the newest list.
    pub(crate) members: Members,
    pub(crate) without_certificate: WithoutCertificate,
    /// With `"auto"` and no TLS.
    pub(crate) users: Option<Arc<Users>>,
}

impl Trust {
    pub(crate) fn identify(&self, proof: &Proof, from: IpAddr) -> Result<Caller, String> {
        let by = match proof {
            Proof::Plain | Proof::Nothing if self.needs_no_proof(from) => return Ok(Caller::trusted(from)),
            Proof::Local(user) => {
                self.users.as_ref().ok_or("this replica asks for no user")?.check(user.as_deref())?;
                return Ok(Caller::trusted(from));
            }
            Proof::Plain => {
                Err("this port speaks TLS: use --identity FILE or ASSIZE_IDENTITY, and https:// in a URL")?
            }
            Proof::Nothing => {
                Err("this port wants a certificate (--identity FILE), or over HTTP a token (ASSIZE_TOKEN)")?
            }
            Proof::Token(hash) => {
                *self.list.tokens.get(hash).ok_or("no identity in the access list has this token")?
            }
            Proof::Certificate(shown) => {
                self.verify(shown)?;
                if let Some(replica) = self.replica(proof) {
                    let by = Submitter::named(&format!("replica-{replica}")).unwrap_or_default();
                    let rights = [Right::Watch, Right::Replicate];
                    let may = if self.members.has_dropped(replica) { Vec::new() } else { rights.to_vec() };
                    return Ok(Caller { by, from, may });
                }
                self.list.holder(&shown.certificate)?
            }
        };
        Ok(Caller { by: self.submitter(by), from, may: self.list.rights[&by].clone() })
    }

    /// S9: while an application may still have instances without a certificate, they must share its keys.
    pub(crate) fn submitter(&self, by: Submitter) -> Submitter {
        by.with_private_keys(!self.is_open())
    }

    /// Whether callers need no identity. Without TLS the addresses of the ports limit them, and `users`.
    pub(crate) fn is_open(&self) -> bool {
        self.own.is_none() || self.without_certificate == WithoutCertificate::Everybody
    }

    pub(crate) fn needs_no_proof(&self, from: IpAddr) -> bool {
        self.is_open() || self.without_certificate == WithoutCertificate::Loopback && from.is_loopback()
    }

    /// The one replica that a certificate names.
    pub(crate) fn replica(&self, proof: &Proof) -> Option<ReplicaId> {
        let Proof::Certificate(shown) = proof else { return None };
        let [replica] = self.own.as_ref()?.replicas.among(&shown.certificate.names)[..] else { return None };
        Some(ReplicaId(replica))
    }

    /// S18: a connection outlives its certificate's date, but not its authority.
    fn verify(&self, shown: &Shown) -> Result<(), String> {
        let keys = &self.own.as_ref().ok_or("this replica has no [tls]")?.keys;
        let (mut verified_by, mut spared_by) = (locked(&shown.verified_by), locked(&shown.spared_by));
        if !verified_by.as_ref().is_some_and(|by| Arc::ptr_eq(by, keys)) {
            keys.verify(&shown.chain, shown.at).map_err(|error| error.to_string())?;
            (*verified_by, *spared_by) = (Some(Arc::clone(keys)), None);
        }
        if !spared_by.as_ref().is_some_and(|by| Arc::ptr_eq(by, &self.list)) {
            self.check_revoked(keys, &shown.certificate, &shown.chain, shown.at)?;
            *spared_by = Some(Arc::clone(&self.list));
        }
        Ok(())
    }

    fn check_revoked(
        &self,
        keys: &Keys,
        leaf: &Certificate,
        chain: &[CertificateDer<'_>],
        at: UnixTime,
    ) -> Result<(), String> {
        if self.list.has_revoked(leaf) {
            return Err("the access list has revoked the certificate: issue a new one, with a new key".into());
        }
        if !self.list.revoked.is_empty() && !keys.vouches_without(chain, at, &|of| self.list.has_revoked(of))
        {
            return Err(
                "the access list has revoked the certificate's authority: get one from another".into()
            );
        }
        Ok(())
    }

    /// Why a new caller or peer would refuse this replica now (S27).
    pub(crate) fn own_fault(&self) -> Option<String> {
        let keys = &self.own.as_ref()?.keys;
        let verified = keys.verify_own().map_err(|error| error.to_string());
        let own = keys.own.as_ref()?;
        verified.and_then(|()| self.check_revoked(keys, own, keys.chain(), UnixTime::now())).err()
    }

    /// S3: what the cluster's secrets come to on this connection. Whoever stands between two replicas has two
    /// connections, and cannot pass a proof from one to the other.
    pub(crate) fn secrets_on(&self, connection: &Connection) -> Vec<Secret> {
        match connection {
            Connection::Client(side) => self.secrets_on_side(side),
            Connection::Server(side) => self.secrets_on_side(side),
        }
    }

    pub(crate) fn secrets_on_side<Side>(&self, connection: &ConnectionCommon<Side>) -> Vec<Secret> {
        let derive = |secret: &Secret| {
            connection.export_keying_material([0; 32], b"EXPORTER-assize-secret", Some(&secret.0))
        };
        self.secrets.iter().map(|secret| Secret(derive(secret).expect("the handshake is over"))).collect()
    }
}
