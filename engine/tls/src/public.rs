//! A second certificate, for callers who know a replica by a public name. Its issuer vouches for no client.

use std::sync::Arc;

use rustls::pki_types::UnixTime;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use crate::error::{early, expired};
use crate::pem::Parts;
use crate::{Certificate, TlsError};

/// A key, its certificate and the chain above that.
#[derive(Debug)]
pub struct PublicCertificate {
    /// What it says.
    pub certificate: Certificate,
    key: Arc<CertifiedKey>,
}

impl PublicCertificate {
    /// Reads one PEM file, or several that commas separate.
    ///
    /// # Errors
    /// What is wrong with them, and what to do.
    pub fn read(files: &str) -> Result<PublicCertificate, TlsError> {
        Parts::read(files, |parts| {
            let (certificate, key) = parts.own.ok_or("it has no key and no certificate for a host")?;
            let usage = x509_parser::parse_x509_certificate(&key.cert[0])?.1;
            if usage.extended_key_usage()?.is_some_and(|usage| !usage.value.server_auth) {
                Err("its certificate lacks the extended key usage serverAuth")?;
            }
            match UnixTime::now().as_secs() {
                now if now > certificate.expires => {
                    Err(format!("its certificate {}", expired(certificate.expires)))?
                }
                now if now < certificate.begins => {
                    Err(format!("its certificate {}", early(certificate.begins)))?
                }
                _ => Ok(PublicCertificate { certificate, key }),
            }
        })
    }
}

/// Shows the public certificate to whoever asks for one of its names, unless that is the replica's name among its
/// peers.
#[derive(Debug)]
pub(crate) struct ByName {
    pub(crate) own: Arc<CertifiedKey>,
    pub(crate) public: Option<(Arc<PublicCertificate>, String)>,
}

impl ResolvesServerCert for ByName {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let key = match (&self.public, hello.server_name()) {
            (Some((public, own)), Some(name)) if name != own && public.certificate.is_for(name) => {
                &public.key
            }
            _ => &self.own,
        };
        Some(Arc::clone(key))
    }
}
