//! What is wrong with a certificate or a connection, and what to do about it.

use std::io;

use rustls::pki_types::UnixTime;
use rustls::{AlertDescription as Alert, CertificateError, Error, ExtendedKeyPurpose};
use x509_parser::asn1_rs::{FromDer, Oid};

use crate::{Certificate, Keys, date};

/// A failure that another try will not mend. "It" is the other side.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TlsError {
    /// The other side does not speak TLS.
    #[error("it does not speak TLS: give it [tls], or leave out --identity and ASSIZE_IDENTITY")]
    Plain,
    /// Anything else, in words.
    #[error("{0}")]
    Other(String),
}

impl TlsError {
    /// Explains an error of rustls on a connection that uses these keys.
    #[must_use]
    pub fn of(error: &Error, keys: &Keys) -> TlsError {
        TlsError::Other(match error {
            Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType) => return TlsError::Plain,
            Error::InvalidCertificate(error) => format!("its certificate {}", of_theirs(error, keys)),
            Error::InvalidCertRevocationList(error) => {
                format!(
                    "a CRL in {} does not fit its authority, which needs the key usage cRLSign ({error:?})",
                    keys.files
                )
            }
            Error::NoCertificatesPresented => "it has no key and no certificate of its own".into(),
            Error::NoApplicationProtocol | Error::AlertReceived(Alert::NoApplicationProtocol) => {
                "this is the wrong port: [listen] has one for clients, one for replicas and one for HTTP"
                    .into()
            }
            Error::AlertReceived(alert) => of_ours(*alert, keys),
            Error::PeerIncompatible(_) => "it offers no TLS 1.3 with a common algorithm".into(),
            Error::DecryptError => "bytes were changed on the way".into(),
            other => format!("TLS failed: {other}"),
        })
    }

    /// The same, if the other side's certificate is known.
    #[must_use]
    pub fn about(error: &Error, keys: &Keys, shown: Option<&Certificate>) -> TlsError {
        match shown.and_then(|shown| shown.unknown_extension.as_ref()) {
            Some(number) => TlsError::Other(format!("its certificate {}", unknown_extension(number))),
            None => TlsError::of(error, keys),
        }
    }

    /// The one that an I/O error carries.
    #[must_use]
    pub fn inside(error: &io::Error) -> Option<&TlsError> {
        error.get_ref()?.downcast_ref()
    }
}

fn of_theirs(error: &CertificateError, keys: &Keys) -> String {
    match error {
        CertificateError::ExpiredContext { not_after, .. } => {
            let is_ours = keys.own.as_ref().is_some_and(|own| own.expires == not_after.as_secs());
            match keys.authorities.iter().find(|of| of.expires == not_after.as_secs() && !is_ours) {
                Some(of) => format!("is from the authority {}, which {}", of.subject, expired(of.expires)),
                None => expired(not_after.as_secs()),
            }
        }
        CertificateError::NotValidYetContext { not_before, .. } => early(not_before.as_secs()),
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            let trusted: Vec<&str> = keys.authorities.iter().take(3).map(|of| of.subject.as_str()).collect();
            format!(
                "is from another authority than {} trusts ({}): add that authority there, or issue a new certificate",
                keys.files,
                trusted.join("; ")
            )
        }
        CertificateError::NotValidForNameContext { expected, presented } => {
            let names: Vec<&str> =
                presented.iter().map(|name| name.split(['(', ')']).nth(1).unwrap_or(name)).collect();
            let (expected, names) = (expected.to_str(), names.join(", ").replace('"', ""));
            format!(
                "is for other names than {expected} ({names}): use one of those, or issue one for {expected}"
            )
        }
        CertificateError::InvalidPurposeContext { required: ExtendedKeyPurpose::ClientAuth, .. } => {
            "lacks the extended key usage clientAuth: issue one that has it. One for servers alone belongs in [tls] public".into()
        }
        CertificateError::InvalidPurposeContext { .. } | CertificateError::InvalidPurpose => {
            "lacks the extended key usage serverAuth: issue one that has it".into()
        }
        CertificateError::NotValidForName => "is for another replica than the one that was called".into(),
        CertificateError::Revoked => format!("is revoked by a CRL in {}: issue a new one", keys.files),
        CertificateError::UnsupportedSignatureAlgorithmContext { signature_algorithm_id, .. } => {
            format!("is signed by {}: {SIGNATURES}", algorithm(signature_algorithm_id))
        }
        CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { signature_algorithm_id, public_key_algorithm_id } => {
            let (signature, key) = (algorithm(signature_algorithm_id), algorithm(public_key_algorithm_id));
            format!("is signed by {signature} with a key of {key}: {SIGNATURES}")
        }
        other => format!("cannot be used: {other}"),
    }
}

/// An alert is only a number, so the own certificate has to explain it.
fn of_ours(alert: Alert, keys: &Keys) -> String {
    let now = UnixTime::now().as_secs();
    let why = match (alert, &keys.own) {
        (_, Some(own)) if own.expires < now => expired(own.expires),
        (_, Some(own)) if own.begins > now => early(own.begins),
        (Alert::CertificateExpired, _) => "is not valid by its clock: compare the clocks".into(),
        (Alert::UnknownCA | Alert::DecryptError, Some(own)) => {
            format!(
                "is from an authority that it does not trust ({}): add that one there, or issue a new certificate",
                own.issuer
            )
        }
        (Alert::CertificateRevoked, _) => "is revoked: issue a new one".into(),
        (Alert::UnsupportedCertificate, _) => "lacks the extended key usage for this role".into(),
        (Alert::BadCertificate, _) => "may be for another name than it expects".into(),
        _ => return format!("it ended the connection with the TLS alert {alert:?}"),
    };
    format!("it refuses the certificate in {}, which {why}", keys.files)
}

const SIGNATURES: &str =
    "use an authority with P-256 or P-384 and SHA-256 or SHA-384, Ed25519, or RSA from 2048 bits";

/// The name of an algorithm, or of its curve, from the content of its identifier.
fn algorithm(identifier: &[u8]) -> String {
    let Ok((parameters, first)) = Oid::from_der(identifier) else { return "an unknown algorithm".into() };
    let number = Oid::from_der(parameters).map_or(first, |(_, curve)| curve).to_id_string();
    let name = match number.as_str() {
        "1.2.840.10045.4.1" => "ECDSA with SHA-1",
        "1.2.840.10045.4.3.1" => "ECDSA with SHA-224",
        "1.2.840.10045.4.3.2" => "ECDSA with SHA-256",
        "1.2.840.10045.4.3.3" => "ECDSA with SHA-384",
        "1.2.840.10045.4.3.4" => "ECDSA with SHA-512",
        "1.2.840.113549.1.1.4" => "RSA with MD5",
        "1.2.840.113549.1.1.5" => "RSA with SHA-1",
        "1.2.840.113549.1.1.10" => "RSA-PSS",
        "1.3.101.113" => "Ed448",
        "1.3.132.0.10" => "secp256k1",
        "1.3.132.0.35" => "P-521",
        _ => return format!("the algorithm {number}"),
    };
    name.into()
}

pub(crate) fn unknown_extension(number: &str) -> String {
    format!(
        "has the critical extension {number}, which is not known here: issue one where it is not critical"
    )
}

pub(crate) fn expired(at: u64) -> String {
    format!("expired on {}: replace it", date(at))
}

pub(crate) fn early(from: u64) -> String {
    format!("is valid only from {}: wait, or set this machine's clock", date(from))
}

impl From<TlsError> for io::Error {
    fn from(error: TlsError) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, error)
    }
}
