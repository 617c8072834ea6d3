//! `[tls]`, and who may connect without it.

use std::path::PathBuf;

use assize_wire::ReplicaSet;
use serde::{Deserialize, Serialize};

use super::{Config, ConfigError, ConfigFile};

/// `[tls]`: the files with which a replica proves itself and knows others.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct TlsSection {
    /// Its key, its certificate and the authorities: a PEM file, or several that commas separate. Empty for no TLS.
    pub identity: String,
    /// A key and its chain for callers who ask for one of its names, in the same form. Empty for none.
    pub public: String,
    /// The access list.
    pub access: PathBuf,
    /// By id, also for members to come: the DNS name or URI in its certificate. Empty for `replica-N.CLUSTER.assize`.
    pub names: Vec<String>,
}

impl Default for TlsSection {
    fn default() -> TlsSection {
        TlsSection {
            identity: String::new(),
            public: String::new(),
            access: "tls/access.toml".into(),
            names: Vec::new(),
        }
    }
}

/// Who may do everything without a proof.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum WithoutCertificate {
    /// Nobody with TLS, since a proxy on this machine would let the world in. Without TLS: the replica's own user, its
    /// group and root.
    #[default]
    Auto,
    /// Nobody.
    Nobody,
    /// Whoever is on this machine.
    Loopback,
    /// Whoever reaches a port: the network is trusted.
    Everybody,
}

impl Config {
    /// Its `[tls]`, if that is switched on.
    #[must_use]
    pub fn tls(&self) -> Option<&TlsSection> {
        Some(&self.tls).filter(|tls| !tls.identity.is_empty())
    }
}

impl ConfigFile {
    pub(super) fn check_tls(&self, members: Option<ReplicaSet>) -> Result<(), ConfigError> {
        let Config { tls, listen, limits, .. } = &self.config;
        let refuse =
            |key, found: String, accepted: &str| Err(self.source.refuse(key, found, accepted.to_owned()));
        if tls.identity.is_empty() {
            // Whoever wrote one of these believes that the replica is closed.
            if *tls != TlsSection::default() || listen.without_certificate == Some(WithoutCertificate::Nobody)
            {
                let accepted = "the replica's key and certificate, since other keys ask for TLS: `assize certificates` makes them";
                return refuse("tls.identity", "nothing".into(), accepted);
            }
            return Ok(());
        }
        let names = tls.names.len();
        if names > 0 && members.is_some_and(|members| members.iter().any(|id| usize::from(id.0) >= names)) {
            return refuse("tls.names", format!("{names} names"), "one for each replica, by its id, or none");
        }
        if limits.stripe_bytes < 8 << 10 {
            let accepted =
                "at least 8KiB with TLS, so that the largest event fits beside its submitter's name";
            return refuse("limits.stripe_bytes", limits.stripe_bytes.to_string(), accepted);
        }
        Ok(())
    }

    /// S20: whether the replica may listen at an address that is not loopback. Returns a warning if everybody who
    /// reaches it may do everything.
    ///
    /// # Errors
    /// It has neither TLS nor the sentence that the network is trusted.
    pub fn check_exposed(&self, key: &str, address: &str) -> Result<Option<&'static str>, ConfigError> {
        match (self.config.listen.without_certificate, self.config.tls()) {
            (Some(WithoutCertificate::Everybody), _) => {
                Ok(Some("[listen] without_certificate says that this network is trusted"))
            }
            (_, Some(_)) => Ok(None),
            (_, None) => {
                let accepted = "a loopback address. For another one set [tls] identity (`assize certificates` makes the files), \
                                or say that the network is trusted: [listen] without_certificate = \"everybody\"";
                Err(self.source.refuse(
                    key,
                    format!("{address}, which other machines can reach"),
                    accepted.to_owned(),
                ))
            }
        }
    }
}
