//! What a certificate says. Whether that is true is for rustls to verify.

use ring::digest::{SHA256, digest};
use x509_parser::extensions::GeneralName;
use x509_parser::time::ASN1Time;

/// The parts of a certificate that names, alarms and messages need.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// Its DNS names, in lower case. The common name never counts (S1).
    pub names: Vec<String>,
    /// Its subject.
    pub subject: String,
    /// Its issuer.
    pub issuer: String,
    /// The first second in which it is valid, since the Unix epoch.
    pub begins: u64,
    /// The last one.
    pub expires: u64,
    /// Whether it may sign others.
    pub is_authority: bool,
    /// Its [`sha256`].
    pub fingerprint: String,
}

impl Certificate {
    /// Reads it from DER.
    #[must_use]
    pub fn parse(der: &[u8]) -> Option<Certificate> {
        let (_, parsed) = x509_parser::parse_x509_certificate(der).ok()?;
        let names = parsed.subject_alternative_name().ok()?;
        let names = names.iter().flat_map(|names| &names.value.general_names).filter_map(|name| match name {
            GeneralName::DNSName(name) => Some(name.to_ascii_lowercase()),
            _ => None,
        });
        Some(Certificate {
            names: names.collect(),
            subject: parsed.subject().to_string(),
            issuer: parsed.issuer().to_string(),
            begins: parsed.validity().not_before.timestamp().try_into().unwrap_or(0),
            expires: parsed.validity().not_after.timestamp().try_into().unwrap_or(0),
            // Roots of version 1 have no extension to say so.
            is_authority: parsed.is_ca()
                || parsed.extensions().is_empty() && parsed.subject() == parsed.issuer(),
            fingerprint: sha256(der),
        })
    }
}

/// SHA-256 in hexadecimal, as `sha256sum` prints it.
#[must_use]
pub fn sha256(bytes: &[u8]) -> String {
    digest(&SHA256, bytes).as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Seconds since the Unix epoch, for people.
#[must_use]
pub fn date(seconds: u64) -> String {
    let at = ASN1Time::from_timestamp(seconds.min(LAST_SECOND) as i64)
        .expect("not after the year 9999")
        .to_datetime();
    format!("{} {:02}:{:02} UTC", at.date(), at.hour(), at.minute())
}

/// The last that a certificate can name: the end of the year 9999.
const LAST_SECOND: u64 = 253_402_300_799;
