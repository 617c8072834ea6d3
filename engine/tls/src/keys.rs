//! What an identity's files hold, as rustls takes it (S14).

use std::fmt;
use std::sync::{Arc, OnceLock};

use rustls::client::Resumption;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, ServerConfig, version};
use webpki::KeyUsage;

use crate::authorities::{Authorities, OfClient, OfServer};
use crate::pem::{Parts, provider};
use crate::public::ByName;
use crate::{Certificate, PublicCertificate, TlsError, is_uri};

/// What is spoken inside TLS. ALPN names it, so that a wrong port is told as such.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// The client protocol.
    Client,
    /// The client protocol, from a replica that acts for an identity (S5).
    Gateway,
    /// The same, and the replica that is called proves the secret, too. It belongs to version 7 of the engine (S28).
    MutualGateway,
    /// The protocol between replicas.
    Peer,
    /// HTTP.
    Http,
}

impl Protocol {
    /// Its name in ALPN.
    #[must_use]
    pub fn name(self) -> &'static [u8] {
        match self {
            Protocol::Client => b"assize",
            Protocol::Gateway => b"assize-gateway",
            Protocol::MutualGateway => b"assize-gateway-2",
            Protocol::Peer => b"assize-peer",
            Protocol::Http => b"http/1.1",
        }
    }
}

/// The trusted authorities, and perhaps a key with its certificate.
pub struct Keys {
    /// Where they were read.
    pub files: String,
    /// The certificate of the key.
    pub own: Option<Certificate>,
    /// Every authority in the files.
    pub authorities: Vec<Certificate>,
    key: Option<Arc<CertifiedKey>>,
    client: ClientConfig,
    trusted: Arc<Authorities>,
}

/// The handshake of one connection that comes in.
#[derive(Debug)]
pub struct Accepting {
    /// For rustls.
    pub config: Arc<ServerConfig>,
    verifier: Arc<OfClient>,
}

impl Accepting {
    /// The certificate that the authorities did not vouch for.
    #[must_use]
    pub fn refused(&self) -> Option<&Certificate> {
        self.verifier.refused.get()
    }
}

impl Keys {
    /// Reads one PEM file, or several that commas separate. Their parts may stand in any order.
    ///
    /// # Errors
    /// What is wrong with them, and what to do.
    pub fn read(files: &str) -> Result<Keys, TlsError> {
        Parts::read(files, |Parts { own, authorities, crls }| {
            let trusted = Arc::new(Authorities::new(&authorities, crls)?);
            let client =
                ClientConfig::builder_with_provider(provider()).with_protocol_versions(&[&version::TLS13])?;
            let verifier = Arc::new(OfServer { authorities: Arc::clone(&trusted), uri: None });
            let mut client =
                client.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth();
            client.resumption = Resumption::disabled();
            let (own, key) = own.unzip();
            if let Some(key) = &key {
                client.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(Arc::clone(key)));
            }
            let authorities = authorities.into_iter().map(|(authority, _)| authority).collect();
            Ok(Keys { files: files.to_owned(), own, authorities, key, client, trusted })
        })
    }

    /// For connecting to a host.
    #[must_use]
    pub fn client(&self, protocol: Protocol) -> Arc<ClientConfig> {
        let mut client = self.client.clone();
        client.alpn_protocols = vec![protocol.name().into()];
        Arc::new(client)
    }

    /// For connecting to whoever has this name: a host, or a replica's URI.
    ///
    /// # Errors
    /// No certificate can have such a name.
    pub fn calling(
        &self,
        name: &str,
        protocol: Protocol,
    ) -> Result<(Arc<ClientConfig>, ServerName<'static>), TlsError> {
        let (mut client, (verifier, host)) = (self.client(protocol), self.expecting(name)?);
        Arc::make_mut(&mut client).dangerous().set_certificate_verifier(Arc::new(verifier));
        Ok((client, host))
    }

    fn expecting(&self, name: &str) -> Result<(OfServer, ServerName<'static>), TlsError> {
        let uri = is_uri(name).then(|| name.to_owned());
        // A handshake cannot ask for a URI.
        let host = ServerName::try_from(if uri.is_some() { "replica.assize" } else { name }.to_owned());
        let host = host.map_err(|_| TlsError::Other(format!("no certificate can name {name}")))?;
        Ok((OfServer { authorities: Arc::clone(&self.trusted), uri }, host))
    }

    /// For accepting one connection; none without a key. `public` comes with the replica's name among its peers.
    #[must_use]
    pub fn accepting(
        &self,
        protocols: &[Protocol],
        public: Option<(Arc<PublicCertificate>, String)>,
    ) -> Option<Accepting> {
        let verifier =
            Arc::new(OfClient { authorities: Arc::clone(&self.trusted), refused: OnceLock::new() });
        let mut server = ServerConfig::builder_with_provider(Arc::clone(self.client.crypto_provider()))
            .with_protocol_versions(&[&version::TLS13])
            .ok()?
            .with_client_cert_verifier(Arc::<OfClient>::clone(&verifier))
            .with_cert_resolver(Arc::new(ByName { own: self.key.clone()?, public }));
        server.alpn_protocols = protocols.iter().map(|protocol| protocol.name().into()).collect();
        // Some load balancers ask their questions in this version.
        server.alpn_protocols.extend(protocols.contains(&Protocol::Http).then(|| b"http/1.0".into()));
        server.ignore_client_order = true;
        // A ticket would outlive the certificate that it was given for.
        server.send_tls13_tickets = 0;
        server.session_storage = Arc::new(NoServerSessionStorage {});
        Some(Accepting { config: Arc::new(server), verifier })
    }

    /// Whether these authorities vouch for a client's chain at that time.
    ///
    /// # Errors
    /// Why not.
    pub fn verify(&self, chain: &[CertificateDer<'_>], at: UnixTime) -> Result<(), TlsError> {
        let verified = match chain {
            [leaf, shown @ ..] => self.trusted.verify_client(leaf, shown, at),
            [] => Err(rustls::Error::NoCertificatesPresented),
        };
        verified.map_err(|error| TlsError::of(&error, self))
    }

    /// Whether they still do without the authorities that are revoked.
    #[must_use]
    pub fn vouches_without(
        &self,
        chain: &[CertificateDer<'_>],
        at: UnixTime,
        is_revoked: &dyn Fn(&Certificate) -> bool,
    ) -> bool {
        chain
            .split_first()
            .is_some_and(|chain| self.trusted.has_path(chain, at, KeyUsage::client_auth(), is_revoked))
    }

    /// The own certificate, and the authorities that are sent with it.
    #[must_use]
    pub fn chain(&self) -> &[CertificateDer<'static>] {
        self.key.as_ref().map_or(&[], |key| &key.cert)
    }

    /// Whether a server who trusts the same authorities would accept the own certificate now.
    ///
    /// # Errors
    /// Why not.
    pub fn verify_own(&self) -> Result<(), TlsError> {
        let verified = self.verify(self.chain(), UnixTime::now());
        verified.map_err(|error| TlsError::Other(format!("{}: {error}", self.files)))
    }

    /// Whether such a client would, who calls this name.
    ///
    /// # Errors
    /// Why not.
    pub fn verify_own_as(&self, name: &str) -> Result<(), TlsError> {
        let (verifier, host) = self.expecting(name)?;
        let verified = match self.chain() {
            [leaf, shown @ ..] => {
                verifier.verify_server_cert(leaf, shown, &host, &[], UnixTime::now()).map(drop)
            }
            [] => Err(rustls::Error::NoCertificatesPresented),
        };
        verified.map_err(|error| TlsError::Other(format!("{}: {}", self.files, TlsError::of(&error, self))))
    }
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Keys({})", self.files)
    }
}
