//! The files of an identity: PEM, keys, authorities and revocation lists.

use std::io::Write;
use std::sync::LazyLock;

use assize_tls::{Keys, PublicCertificate};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DnType, IsCa, Issuer, KeyIdMethod,
    KeyPair, RevokedCertParams, date_time_ymd,
};
use rustls::pki_types::UnixTime;

use crate::input;

/// The input takes the place of one part of a valid file, or is the whole text. Another authority never vouches for the
/// certificate of a stranger, and no message quotes the key.
pub(crate) fn identity(parser: u8, data: &[u8]) -> Option<()> {
    let mut parts: Vec<&[u8]> = OWN.iter().map(Vec::as_slice).collect();
    let text = match parts.get_mut(usize::from(parser % 5)) {
        Some(part) => {
            *part = data;
            pem(&parts).into_bytes()
        }
        None => data.to_vec(),
    };
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(&text).unwrap();
    let path = file.path().to_str().unwrap();
    let (keys, public) = (Keys::read(path), PublicCertificate::read(path));
    let secret = STANDARD.encode(&OWN[KEY]);
    for error in [keys.as_ref().err(), public.as_ref().err()].into_iter().flatten() {
        assert!(!error.to_string().contains(&secret[48..80]));
    }
    let keys = keys.ok()?;
    assert!(keys.verify(&[STRANGER[0][..].into()], UnixTime::now()).is_err());
    let _ = keys.verify_own();
    Some(())
}

fn pem(parts: &[&[u8]]) -> String {
    let section =
        |(label, der)| format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", STANDARD.encode(der));
    ["CERTIFICATE", "CERTIFICATE", "X509 CRL", "PRIVATE KEY"].into_iter().zip(parts).map(section).collect()
}

/// A certificate, its authority, a revocation list and the key.
fn issue() -> [Vec<u8>; 4] {
    let (own_key, key) = (KeyPair::generate().unwrap(), KeyPair::generate().unwrap());
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "authority");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let (authority, issuer) = (params.self_signed(&key).unwrap(), Issuer::new(params, key));
    let own = CertificateParams::new(["node".to_owned()]).unwrap().signed_by(&own_key, &issuer).unwrap();
    let time = date_time_ymd(2020, 1, 1);
    let revoked = RevokedCertParams {
        serial_number: 7.into(),
        revocation_time: time,
        reason_code: None,
        invalidity_date: None,
    };
    let list = CertificateRevocationListParams {
        this_update: time,
        next_update: date_time_ymd(2100, 1, 1),
        crl_number: 1.into(),
        issuing_distribution_point: None,
        revoked_certs: vec![revoked],
        key_identifier_method: KeyIdMethod::Sha256,
    };
    let list = list.signed_by(&issuer).unwrap();
    [own.der().to_vec(), authority.der().to_vec(), list.der().to_vec(), own_key.serialize_der()]
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let whole = pem(&OWN.each_ref().map(Vec::as_slice)).into_bytes();
    (0..).zip(OWN.iter().chain([&whole])).map(|(parser, part)| input(parser, &[part])).collect()
}

static OWN: LazyLock<[Vec<u8>; 4]> = LazyLock::new(issue);
static STRANGER: LazyLock<[Vec<u8>; 4]> = LazyLock::new(issue);
const KEY: usize = 3;
