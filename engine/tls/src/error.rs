//! What is wrong with a certificate or a connection, and what to do about it.

use std::{fmt, io};

use rustls::pki_types::UnixTime;
use rustls::{AlertDescription as Alert, CertificateError, Error};

use crate::{Keys, date};

/// A failure that another try will not mend. "It" is the other side.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TlsError {
    /// The other side does not speak TLS.
    Plain,
    /// Anything else, in words.
    Other(String),
}

impl TlsError {
    /// Explains an error of rustls on a connection that uses these keys.
    #[must_use]
    pub fn of(error: &Error, keys: &Keys) -> TlsError {
        TlsError::Other(match error {
            Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType) => return TlsError::Plain,
            Error::InvalidCertificate(error) => format!("its certificate {}", of_theirs(error, keys)),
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

    /// The one that an I/O error carries.
    #[must_use]
    pub fn inside(error: &io::Error) -> Option<&TlsError> {
        error.get_ref()?.downcast_ref()
    }
}

fn of_theirs(error: &CertificateError, keys: &Keys) -> String {
    match error {
        CertificateError::ExpiredContext { not_after, .. } => expired(not_after.as_secs()),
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
        CertificateError::InvalidPurposeContext { required, .. } => {
            format!("is not meant for {required}: issue one with that extended key usage")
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
        (Alert::UnsupportedCertificate, _) => "lacks the extended key usage for this role".into(),
        (Alert::BadCertificate, _) => "may be for another name than it expects".into(),
        _ => return format!("it ended the connection with the TLS alert {alert:?}"),
    };
    format!("it refuses the certificate in {}, which {why}", keys.files)
}

fn expired(at: u64) -> String {
    format!("expired on {}: replace it", date(at))
}

fn early(from: u64) -> String {
    format!("is valid only from {}: wait, or set this machine's clock", date(from))
}

impl fmt::Display for TlsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            TlsError::Plain => {
                "it does not speak TLS: give it [tls], or leave out --identity and ASSIZE_IDENTITY"
            }
            TlsError::Other(words) => words,
        })
    }
}

impl std::error::Error for TlsError {}

impl From<TlsError> for io::Error {
    fn from(error: TlsError) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, error)
    }
}
