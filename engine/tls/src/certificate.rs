//! What a certificate says. Whether that is true is for rustls to verify.

use ring::digest::{SHA256, digest};
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::time::ASN1Time;

use crate::twins::twins;

/// The parts of a certificate that names, alarms and messages need.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// Its DNS names, in lower case, and its URIs. The common name never counts (S1).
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
    /// The [`sha256`] of its public key, in DER. A renewal may have the same.
    pub key: String,
    /// The fingerprints of its other forms.
    twins: Vec<String>,
    /// What it calls its own key, and its issuer's.
    key_ids: [Option<Vec<u8>>; 2],
    /// The number of a critical extension that rustls does not know.
    pub(crate) unknown_extension: Option<String>,
}

impl Certificate {
    /// Reads it from DER.
    #[must_use]
    pub fn parse(der: &[u8]) -> Option<Certificate> {
        let (_, parsed) = x509_parser::parse_x509_certificate(der).ok()?;
        let names = parsed.subject_alternative_name().ok()?;
        let names = names.iter().flat_map(|names| &names.value.general_names).filter_map(|name| match name {
            GeneralName::DNSName(name) => Some(name.to_ascii_lowercase()),
            GeneralName::URI(name) => Some((*name).to_owned()),
            _ => None,
        });
        let mut key_ids = [None, None];
        for extension in parsed.extensions() {
            match extension.parsed_extension() {
                ParsedExtension::SubjectKeyIdentifier(id) => key_ids[0] = Some(id.0.to_vec()),
                ParsedExtension::AuthorityKeyIdentifier(of) => {
                    key_ids[1] = of.key_identifier.as_ref().map(|id| id.0.to_vec());
                }
                _ => {}
            }
        }
        let critical = parsed.extensions().iter().filter(|extension| extension.critical);
        let mut critical = critical.map(|extension| extension.oid.to_id_string());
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
            key: sha256(parsed.public_key().raw),
            twins: twins(der).iter().map(|twin| sha256(twin)).collect(),
            key_ids,
            unknown_extension: critical.find(|number| !KNOWN_EXTENSIONS.contains(&number.as_str())),
        })
    }

    /// Every hash by which a list may revoke it: its key's, and its fingerprint in each form.
    pub fn hashes(&self) -> impl Iterator<Item = &String> {
        [&self.key, &self.fingerprint].into_iter().chain(&self.twins)
    }

    /// Its hashes for the audit log, in a form that the access list takes.
    #[must_use]
    pub fn hashes_in_words(&self) -> String {
        format!("key sha256:{} of certificate sha256:{}", self.key, self.fingerprint)
    }

    /// Whether it names itself as its issuer.
    #[must_use]
    pub fn is_root(&self) -> bool {
        self.subject == self.issuer
    }

    /// Whether it names that one as its issuer.
    pub(crate) fn is_below(&self, other: &Certificate) -> bool {
        let ids = self.key_ids[1].as_ref().zip(other.key_ids[0].as_ref());
        !self.is_root() && self.issuer == other.subject && ids.is_none_or(|(named, has)| named == has)
    }

    /// Whether it is for this host, which is in lower case. A wildcard stands for one label.
    #[must_use]
    pub fn is_for(&self, host: &str) -> bool {
        let above = host.split_once('.').map(|(_, above)| above);
        self.names.iter().any(|name| name == host || above.is_some() && name.strip_prefix("*.") == above)
    }
}

/// Whether a name is a URI, such as SPIFFE's, and no DNS name. Its case counts.
#[must_use]
pub fn is_uri(name: &str) -> bool {
    name.contains(':') && name.parse::<std::net::IpAddr>().is_err()
}

/// Key usage, alternative names, basic constraints, name constraints, CRL distribution points, extended key usage.
const KNOWN_EXTENSIONS: [&str; 6] =
    ["2.5.29.15", "2.5.29.17", "2.5.29.19", "2.5.29.30", "2.5.29.31", "2.5.29.37"];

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
