//! Whether the authorities in an identity's files vouch for a chain (S26).
//!
//! Nothing above a trust anchor is checked, and not its own dates. So an intermediate whose issuer is in the files is
//! no anchor: it only completes the chains that others show.

use std::error::Error as StdError;
use std::sync::{Arc, OnceLock};

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, ServerName, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme,
};
use webpki::{EndEntityCert, KeyUsage, VerifiedPath};

use crate::Certificate;
use crate::pem::provider;

/// Those of one identity's files.
#[derive(Debug)]
pub(crate) struct Authorities {
    roots: Arc<RootCertStore>,
    /// In the order of `roots`.
    anchors: Vec<Certificate>,
    between: Vec<CertificateDer<'static>>,
    /// Of all of them. A browser offers only certificates that one of these has issued.
    subjects: Vec<DistinguishedName>,
    of_clients: Arc<dyn ClientCertVerifier>,
    of_servers: Arc<WebPkiServerVerifier>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Authorities {
    pub(crate) fn new(
        all: &[(Certificate, CertificateDer<'static>)],
        crls: Vec<CertificateRevocationListDer<'static>>,
    ) -> Result<Authorities, Box<dyn StdError>> {
        if all.is_empty() {
            Err("the authority's certificate is missing: append it, or name its file after a comma")?;
        }
        check_issuers(&crls, all)?;
        let (mut roots, mut anchors, mut between) = (RootCertStore::empty(), Vec::new(), Vec::new());
        for (authority, der) in all {
            if all.iter().any(|(other, _)| authority.is_below(other)) {
                between.push(der.clone());
            } else {
                roots.add(der.clone())?;
                anchors.push(authority.clone());
            }
        }
        let mut every = RootCertStore::empty();
        every.add_parsable_certificates(all.iter().map(|(_, der)| der.clone()));
        let (roots, provider) = (Arc::new(roots), provider());
        let unusable = |error| format!("{error}; a CRL must have version 2, and be no delta");
        let of_clients =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider));
        let of_clients = of_clients.with_crls(crls.clone()).allow_unknown_revocation_status();
        let of_servers =
            WebPkiServerVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider));
        let of_servers = of_servers.with_crls(crls).allow_unknown_revocation_status();
        Ok(Authorities {
            of_clients: of_clients.build().map_err(unusable)?,
            of_servers: of_servers.build().map_err(unusable)?,
            algorithms: provider.signature_verification_algorithms,
            subjects: every.subjects(),
            roots,
            anchors,
            between,
        })
    }

    pub(crate) fn verify_client(&self, leaf: &Der<'_>, shown: &[Der<'_>], at: UnixTime) -> Result<(), Error> {
        self.of_clients.verify_client_cert(leaf, &self.completed(shown), at)?;
        self.check_anchor(leaf, shown, at, KeyUsage::client_auth())
    }

    /// Whether a path leads from a client's certificate to an anchor without an authority that `is_out`.
    pub(crate) fn has_path(
        &self,
        (leaf, shown): (&Der<'_>, &[Der<'_>]),
        at: UnixTime,
        usage: KeyUsage,
        is_out: &dyn Fn(&Certificate) -> bool,
    ) -> bool {
        let check = |path: &VerifiedPath<'_>| {
            let place = self.roots.roots.iter().position(|root| std::ptr::eq(root, path.anchor()));
            let mut between = path.intermediate_certificates().map(|of| Certificate::parse(&of.der()));
            let is_whole = place.is_some_and(|place| !is_out(&self.anchors[place]))
                && between.all(|of| of.is_some_and(|of| !is_out(&of)));
            if is_whole { Ok(()) } else { Err(webpki::Error::CertRevoked) }
        };
        let (between, roots) = (self.completed(shown), &self.roots.roots);
        EndEntityCert::try_from(leaf).is_ok_and(|leaf| {
            leaf.verify_for_usage(self.algorithms.all, roots, &between, at, usage, None, Some(&check)).is_ok()
        })
    }

    fn check_anchor(
        &self,
        leaf: &Der<'_>,
        shown: &[Der<'_>],
        at: UnixTime,
        usage: KeyUsage,
    ) -> Result<(), Error> {
        let has_expired = |authority: &Certificate| authority.expires < at.as_secs();
        match self.anchors.iter().find(|anchor| has_expired(anchor)) {
            Some(anchor) if !self.has_path((leaf, shown), at, usage, &has_expired) => {
                let not_after = UnixTime::since_unix_epoch(std::time::Duration::from_secs(anchor.expires));
                Err(CertificateError::ExpiredContext { time: at, not_after }.into())
            }
            _ => Ok(()),
        }
    }

    fn completed<'a>(&'a self, shown: &'a [Der<'a>]) -> Vec<Der<'a>> {
        let missing = self.between.iter().filter(|known| !shown.contains(known));
        shown.iter().chain(missing).map(|der| Der::from(der.as_ref())).collect()
    }
}

/// rustls would pass over such a list, and nobody would know.
fn check_issuers(
    crls: &[CertificateRevocationListDer<'_>],
    all: &[(Certificate, Der<'_>)],
) -> Result<(), String> {
    let mut issuers = Vec::new();
    for der in crls {
        let (_, crl) = x509_parser::parse_x509_crl(der).or(Err("a CRL in it is damaged: copy it again"))?;
        let issuer = crl.issuer().to_string();
        if !all.iter().any(|(authority, _)| authority.subject == issuer) {
            return Err(format!("it has a CRL of {issuer}, and not that authority's certificate: append it"));
        }
        if issuers.contains(&issuer) {
            return Err(format!("it has two CRLs of {issuer}: keep the newer one"));
        }
        issuers.push(issuer);
    }
    Ok(())
}

/// For one connection that comes in.
#[derive(Debug)]
pub(crate) struct OfClient {
    pub(crate) authorities: Arc<Authorities>,
    /// The certificate, if it was refused.
    pub(crate) refused: OnceLock<Certificate>,
}

impl ClientCertVerifier for OfClient {
    /// Whoever shows no certificate may have a token, and otherwise deserves a sentence rather than an alert.
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.authorities.subjects
    }

    fn verify_client_cert(
        &self,
        leaf: &Der<'_>,
        shown: &[Der<'_>],
        at: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verified = self.authorities.verify_client(leaf, shown, at);
        if let Some(refused) = verified.as_ref().err().and_then(|_| Certificate::parse(leaf)) {
            self.refused.get_or_init(|| refused);
        }
        verified.map(|()| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(&self, message: &[u8], by: &Der<'_>, signed: &DigitallySignedStruct) -> Signed {
        self.authorities.of_clients.verify_tls12_signature(message, by, signed)
    }

    fn verify_tls13_signature(&self, message: &[u8], by: &Der<'_>, signed: &DigitallySignedStruct) -> Signed {
        self.authorities.of_clients.verify_tls13_signature(message, by, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.authorities.algorithms.supported_schemes()
    }
}

/// For connections that go out.
#[derive(Debug)]
pub(crate) struct OfServer {
    pub(crate) authorities: Arc<Authorities>,
    /// What a replica's certificate must name, in place of the connection's host.
    pub(crate) uri: Option<String>,
}

impl ServerCertVerifier for OfServer {
    fn verify_server_cert(
        &self,
        leaf: &Der<'_>,
        shown: &[Der<'_>],
        host: &ServerName<'_>,
        stapled: &[u8],
        at: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let OfServer { authorities, uri } = self;
        let Some(uri) = uri else {
            authorities.check_anchor(leaf, shown, at, KeyUsage::server_auth())?;
            return authorities.of_servers.verify_server_cert(
                leaf,
                &authorities.completed(shown),
                host,
                stapled,
                at,
            );
        };
        // rustls verifies a server only together with a host. A replica is a client, too.
        authorities.verify_client(leaf, shown, at)?;
        if !authorities.has_path((leaf, shown), at, KeyUsage::server_auth(), &|_| false) {
            Err(CertificateError::InvalidPurpose)?;
        }
        Certificate::parse(leaf)
            .filter(|of| of.names.contains(uri))
            .ok_or(CertificateError::NotValidForName)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(&self, message: &[u8], by: &Der<'_>, signed: &DigitallySignedStruct) -> Signed {
        self.authorities.of_servers.verify_tls12_signature(message, by, signed)
    }

    fn verify_tls13_signature(&self, message: &[u8], by: &Der<'_>, signed: &DigitallySignedStruct) -> Signed {
        self.authorities.of_servers.verify_tls13_signature(message, by, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.authorities.algorithms.supported_schemes()
    }
}

type Der<'a> = CertificateDer<'a>;
type Signed = Result<HandshakeSignatureValid, Error>;
