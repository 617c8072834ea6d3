//! The parts of an identity's files, in whatever order they stand.

use std::error::Error;
use std::fmt;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;

use rustls::CipherSuite;
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;

use crate::error::unknown_extension;
use crate::{Certificate, TlsError, listed, read_text};

/// What the files hold.
pub(crate) struct Parts {
    /// A certificate, and its key with the chain that is sent.
    pub(crate) own: Option<(Certificate, Arc<CertifiedKey>)>,
    pub(crate) authorities: Vec<(Certificate, CertificateDer<'static>)>,
    pub(crate) crls: Vec<CertificateRevocationListDer<'static>>,
}

impl Parts {
    /// Reads one PEM file, or several that commas separate, and has `make` use them.
    pub(crate) fn read<T>(
        files: &str,
        make: impl FnOnce(Parts) -> Result<T, Box<dyn Error>>,
    ) -> Result<T, TlsError> {
        let text: String = listed(files).map(read_pem).collect::<Result<_, _>>()?;
        Parts::parse(text.as_bytes()).and_then(make).map_err(|why| TlsError::Other(format!("{files}: {why}")))
    }

    fn parse(text: &[u8]) -> Result<Parts, Box<dyn Error>> {
        // The parser's own errors quote lines, which may be part of a key.
        const DAMAGED: &str = "a part of it is damaged or cut off: copy it again";
        let certificates = CertificateDer::pem_slice_iter(text)
            .map(|der| der.ok().and_then(|der| Some((Certificate::parse(&der)?, der))));
        let certificates: Vec<_> = certificates.collect::<Option<_>>().ok_or(DAMAGED)?;
        let (mut authorities, mut leaves) = (Vec::new(), Vec::new());
        for found in certificates {
            let kind = if found.0.is_authority { &mut authorities } else { &mut leaves };
            // A chain and a bundle of authorities often overlap.
            if !kind.contains(&found) {
                kind.push(found);
            }
        }
        let private: Vec<_> =
            PrivateKeyDer::pem_slice_iter(text).collect::<Result<_, _>>().or(Err(DAMAGED))?;
        let crls =
            CertificateRevocationListDer::pem_slice_iter(text).collect::<Result<_, _>>().or(Err(DAMAGED))?;
        let own = match (&private[..], &leaves[..]) {
            ([], []) => None,
            ([private], [(own, leaf)]) => {
                if let Some(number) = &own.unknown_extension {
                    Err(format!("its certificate {}", unknown_extension(number)))?;
                }
                let between = authorities.iter().filter(|(of, _)| !of.is_root()).map(|(_, der)| der);
                let chain = [leaf].into_iter().chain(between).cloned().collect();
                let key = CertifiedKey::from_der(chain, private.clone_key(), &provider()).map_err(|error| match error {
                    rustls::Error::InconsistentKeys(_) => "the key belongs to another certificate".to_owned(),
                    error => format!("use X.509 version 3 with a key of P-256, P-384, Ed25519 or RSA from 2048 bits ({error})"),
                });
                Some((own.clone(), Arc::new(key?)))
            }
            ([], _) => {
                Err("the certificate's private key is missing: append it, or name its file after a comma")?
            }
            (_, []) => Err("the key's certificate is missing; that of an authority does not count")?,
            _ => Err("it holds several keys or certificates beside the authorities: keep one of each")?,
        };
        Ok(Parts { own, authorities, crls })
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
        return Err(refuse(
            &"others may read the key: `chmod 600` it. For a Secret of Kubernetes set `defaultMode: 0440` and `fsGroup`",
        ));
    }
    // `cat` joins two markers where a file lacks its last line end.
    Ok(text.replace("----------", "-----\n-----").lines().flat_map(|line| [line.trim(), "\n"]).collect())
}

/// The ciphers of every connection.
#[must_use]
pub fn provider() -> Arc<CryptoProvider> {
    #[allow(
        deprecated,
        reason = "it has no post-quantum key exchange, but seals faster: engine/docs/internals/runtime.md"
    )]
    let mut provider = ring::default_provider();
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    // P-384 costs ring milliseconds, and a stranger could ask for it.
    provider.kx_groups = vec![ring::kx_group::X25519, ring::kx_group::SECP256R1];
    Arc::new(provider)
}
