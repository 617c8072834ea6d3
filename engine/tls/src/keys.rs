//! What an identity's files hold, as rustls takes it (S14).

use std::fmt;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;

use rustls::client::Resumption;
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CipherSuite, ClientConfig, RootCertStore, ServerConfig, version};

use crate::{Certificate, TlsError, listed, read_text};

/// What is spoken inside TLS. ALPN names it, so that a wrong port is told as such.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// The client protocol.
    Client,
    /// The client protocol, from a replica that acts for an identity (S5).
    Gateway,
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
    /// Every authority in the files is trusted.
    pub authorities: Vec<Certificate>,
    key: Option<Arc<CertifiedKey>>,
    client: ClientConfig,
    verifier: Arc<dyn ClientCertVerifier>,
}

impl Keys {
    /// Reads one PEM file, or several that commas separate. Their parts may stand in any order.
    ///
    /// # Errors
    /// What is wrong with them, and what to do.
    pub fn read(files: &str) -> Result<Keys, TlsError> {
        let text: String = listed(files).map(read_pem).collect::<Result<_, _>>()?;
        Keys::parse(files, &text).map_err(|why| TlsError::Other(format!("{files}: {why}")))
    }

    fn parse(files: &str, text: &str) -> Result<Keys, Box<dyn std::error::Error>> {
        // The parser's own errors quote lines, which may be part of a key.
        const DAMAGED: &str = "a part of it is damaged or cut off: copy it again";
        let certificates = CertificateDer::pem_slice_iter(text.as_bytes())
            .map(|der| der.ok().and_then(|der| Some((Certificate::parse(&der)?, der))));
        let certificates: Vec<_> = certificates.collect::<Option<_>>().ok_or(DAMAGED)?;
        let (authorities, leaves): (Vec<_>, Vec<_>) =
            certificates.into_iter().partition(|(of, _)| of.is_authority);
        let private: Vec<_> =
            PrivateKeyDer::pem_slice_iter(text.as_bytes()).collect::<Result<_, _>>().or(Err(DAMAGED))?;
        let provider = provider();
        let key = match (&private[..], &leaves[..]) {
            ([], []) => None,
            ([private], [(_, leaf)]) => {
                let between =
                    authorities.iter().filter(|(of, _)| of.subject != of.issuer).map(|(_, der)| der);
                let chain = [leaf].into_iter().chain(between).cloned().collect();
                let key = CertifiedKey::from_der(chain, private.clone_key(), &provider).map_err(|error| match error {
                    rustls::Error::InconsistentKeys(_) => "the key belongs to another certificate".to_owned(),
                    error => format!("use X.509 version 3 with a key of P-256, P-384, Ed25519 or RSA from 2048 bits ({error})"),
                });
                Some(Arc::new(key?))
            }
            ([], _) => {
                Err("the certificate's private key is missing: append it, or name its file after a comma")?
            }
            (_, []) => Err("the key's certificate is missing; that of an authority does not count")?,
            _ => Err("it holds several keys or certificates beside the authorities: keep one of each")?,
        };
        if authorities.is_empty() {
            Err("the authority's certificate is missing: append it, or name its file after a comma")?;
        }
        let mut roots = RootCertStore::empty();
        authorities.iter().try_for_each(|(_, der)| roots.add(der.clone()))?;
        let roots = Arc::new(roots);
        // Whoever shows no certificate may have a token, and otherwise deserves a sentence rather than an alert.
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider));
        let verifier = verifier.allow_unauthenticated().build()?;
        let client =
            ClientConfig::builder_with_provider(provider).with_protocol_versions(&[&version::TLS13])?;
        let mut client = client.with_root_certificates(roots).with_no_client_auth();
        client.resumption = Resumption::disabled();
        if let Some(key) = &key {
            client.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(Arc::clone(key)));
        }
        let own = leaves.into_iter().next().map(|(own, _)| own);
        let authorities = authorities.into_iter().map(|(authority, _)| authority).collect();
        Ok(Keys { files: files.to_owned(), own, authorities, key, client, verifier })
    }

    /// For connecting.
    #[must_use]
    pub fn client(&self, protocol: Protocol) -> Arc<ClientConfig> {
        let mut client = self.client.clone();
        client.alpn_protocols = vec![protocol.name().into()];
        Arc::new(client)
    }

    /// For accepting; none without a key.
    #[must_use]
    pub fn server(&self, protocols: &[Protocol]) -> Option<Arc<ServerConfig>> {
        let mut server = ServerConfig::builder_with_provider(Arc::clone(self.client.crypto_provider()))
            .with_protocol_versions(&[&version::TLS13])
            .ok()?
            .with_client_cert_verifier(Arc::clone(&self.verifier))
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(self.key.clone()?)));
        server.alpn_protocols = protocols.iter().map(|protocol| protocol.name().into()).collect();
        server.ignore_client_order = true;
        // A ticket would outlive the certificate that it was given for.
        server.send_tls13_tickets = 0;
        server.session_storage = Arc::new(NoServerSessionStorage {});
        Some(Arc::new(server))
    }

    /// Whether these authorities vouch for a client's chain at that time.
    ///
    /// # Errors
    /// Why not.
    pub fn verify(&self, chain: &[CertificateDer<'_>], at: UnixTime) -> Result<(), TlsError> {
        let verified = match chain {
            [leaf, between @ ..] => self.verifier.verify_client_cert(leaf, between, at).map(drop),
            [] => Err(rustls::Error::NoCertificatesPresented),
        };
        verified.map_err(|error| TlsError::of(&error, self))
    }

    /// Whether somebody who trusts the same authorities would accept the own certificate now.
    ///
    /// # Errors
    /// Why not.
    pub fn verify_own(&self) -> Result<(), TlsError> {
        let verified = self.verify(self.key.as_ref().map_or(&[], |key| &key.cert), UnixTime::now());
        verified.map_err(|error| TlsError::Other(format!("{}: {error}", self.files)))
    }
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Keys({})", self.files)
    }
}

fn read_pem(file: &str) -> Result<String, TlsError> {
    let refuse = |why: &dyn fmt::Display| TlsError::Other(format!("{file}: {why}"));
    let text = read_text(file.as_ref()).map_err(|error| refuse(&error))?;
    if !text.contains("-----BEGIN ") {
        return Err(refuse(
            &"it is not PEM: convert DER with `openssl x509`, and PKCS#12 with `openssl pkcs12 -noenc`",
        ));
    }
    if text.contains("ENCRYPTED PRIVATE KEY") || text.contains(",ENCRYPTED") {
        return Err(refuse(&"the key has a passphrase: remove it with `openssl pkey`"));
    }
    let is_open = std::fs::metadata(file).is_ok_and(|file| file.mode() & 0o007 != 0);
    if is_open && text.contains("PRIVATE KEY-----") {
        return Err(refuse(&"others may read the key: `chmod 600` it"));
    }
    // `cat` joins two markers where a file lacks its last line end.
    Ok(text.replace("----------", "-----\n-----").lines().flat_map(|line| [line.trim(), "\n"]).collect())
}

fn provider() -> Arc<CryptoProvider> {
    #[allow(
        deprecated,
        reason = "it has no post-quantum key exchange, but seals faster: engine/DECISIONS.md"
    )]
    let mut provider = ring::default_provider();
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    // P-384 costs ring milliseconds, and a stranger could ask for it.
    provider.kx_groups = vec![ring::kx_group::X25519, ring::kx_group::SECP256R1];
    Arc::new(provider)
}
