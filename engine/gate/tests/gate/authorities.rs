//! Certificates as other authorities issue them, their limits, and their revocation.

use std::io::{Read, Write};
use std::time::{Duration, SystemTime};

use assize_gate::issue::Order;
use assize_gate::{Gate, Port};
use assize_tls::{Identity, Keys, Protocol};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, CustomExtension, DnType,
    GeneralSubtree, IsCa, Issuer, KeyIdMethod, KeyPair, NameConstraints, RevokedCertParams, SanType,
};

use crate::files::{alarms, connected};
use crate::place::{Place, as_client, call, connect, meet, refused};

/// An authority, and the certificates from it up to its root.
struct Signer {
    issuer: Issuer<'static, KeyPair>,
    own: String,
    above: String,
}

impl Signer {
    fn of(place: &Place) -> Signer {
        let (own, key) =
            (place.read("authority.pem"), KeyPair::from_pem(&place.read("authority-key.pem")).unwrap());
        Signer { issuer: Issuer::from_ca_cert_pem(&own, key).unwrap(), own, above: String::new() }
    }

    fn authority(name: &str, above: Option<&Signer>, change: impl FnOnce(&mut CertificateParams)) -> Signer {
        let (mut params, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        change(&mut params);
        let own =
            above.map_or_else(|| params.self_signed(&key), |above| params.signed_by(&key, &above.issuer));
        Signer {
            own: own.unwrap().pem(),
            above: above.map_or(String::new(), Signer::chain),
            issuer: Issuer::new(params, key),
        }
    }

    fn chain(&self) -> String {
        format!("{}{}", self.own, self.above)
    }

    /// An identity's file.
    fn issue(&self, name: &str, change: impl FnOnce(&mut CertificateParams)) -> String {
        self.issue_for(&KeyPair::generate().unwrap(), name, change)
    }

    fn issue_for(&self, key: &KeyPair, name: &str, change: impl FnOnce(&mut CertificateParams)) -> String {
        let mut params = CertificateParams::new([name.to_owned(), "localhost".to_owned()]).unwrap();
        params.extended_key_usages = vec![ClientAuth, ServerAuth];
        change(&mut params);
        key.serialize_pem() + &params.signed_by(key, &self.issuer).unwrap().pem() + &self.chain()
    }
}

const CLIENT: &str = "client.client.assize";
const REPLICA: &str = "replica-0.main.assize";
const HOUR: Duration = Duration::from_hours(1);

fn identity(place: &Place, file: &str) -> Identity {
    Identity::read(&place.write("someone.pem", file)).unwrap()
}

fn revoke(place: &Place, line: &str) {
    place.write(
        "access.toml",
        place.read("access.toml") + &format!("[stolen]\nmay = []\nrevoked = [{line:?}]\n"),
    );
}

fn audit(place: &Place, gate: &Gate) -> String {
    gate.flush();
    place.read("audit")
}

/// The same identity with (r, n - s) for its signature (r, s). That needs no key.
fn with_other_signature(file: &str) -> String {
    let (high, low) =
        (0xffff_ffff_0000_0000_ffff_ffff_ffff_ffff_u128, 0xbce6_faad_a717_9e84_f3b9_cac2_fc63_2551_u128);
    let body = file.split("-----BEGIN CERTIFICATE-----").nth(1).unwrap().split("-----").next().unwrap();
    let der = STANDARD.decode(body.replace('\n', "")).unwrap();
    let signature = 4 + 4 + usize::from(u16::from_be_bytes([der[6], der[7]])) + 12;
    let (r, s) = der[signature + 5..].split_at(2 + usize::from(der[signature + 6]));
    let s = [&[0; 32][..], &s[2..]].concat();
    let [s_high, s_low] =
        [32, 16].map(|back| u128::from_be_bytes(s[s.len() - back..][..16].try_into().unwrap()));
    let (other_low, borrow) = low.overflowing_sub(s_low);
    let mut other =
        [&[0][..], &(high - s_high - u128::from(borrow)).to_be_bytes(), &other_low.to_be_bytes()].concat();
    while other[0] == 0 && other[1] < 0x80 {
        other.remove(0);
    }
    let pair = [r, &[2, other.len() as u8], &other].concat();
    let whole = [&der[4..signature], &[3, pair.len() as u8 + 3, 0, 0x30, pair.len() as u8], &pair].concat();
    let twin = [&[0x30, 0x82][..], &(whole.len() as u16).to_be_bytes(), &whole].concat();
    file.replace(body, &format!("\n{}\n", STANDARD.encode(twin)))
}

#[test]
fn s18_a_revoked_certificate_stays_out_in_its_other_form() {
    let place = Place::new();
    let (gate, twin) = (place.gate(0), identity(&place, &with_other_signature(&place.read("client.pem"))));
    assert_eq!(as_client(&gate, &twin).unwrap(), "client");
    let fingerprint = Keys::read(&place.path("client.pem")).unwrap().own.unwrap().fingerprint.to_uppercase();
    let pairs: Vec<&str> = (0..32).map(|at| &fingerprint[2 * at..][..2]).collect();
    revoke(&place, &format!("sha256 Fingerprint={}", pairs.join(":")));
    assert_eq!(alarms(&gate), "");
    refused(as_client(&gate, &twin), "has revoked");
    assert!(audit(&place, &gate).lines().any(|line| line.contains("refused") && line.contains(CLIENT)));
}

#[test]
fn s18_what_a_login_prints_revokes_the_key_also_in_a_renewal() {
    let (place, key) = (Place::new(), KeyPair::generate().unwrap());
    let issue = |serial: u64| {
        Signer::of(&place).issue_for(&key, CLIENT, |params| params.serial_number = Some(serial.into()))
    };
    let gate = place.gate(0);
    as_client(&gate, &identity(&place, &issue(1))).unwrap();
    let audit = audit(&place, &gate);
    revoke(&place, &audit.split_once("key sha256:").unwrap().1[..64]);
    assert_eq!(alarms(&gate), "");
    refused(as_client(&gate, &identity(&place, &issue(2))), "has revoked");
}

#[test]
fn s27_a_replica_that_is_revoked_knows_it() {
    let place = Place::new();
    let gate = place.gate(0);
    revoke(&place, &Keys::read(&place.path("replica-0.pem")).unwrap().own.unwrap().fingerprint);
    assert!(
        alarms(&gate).contains("nobody accepts this replica's certificate") && gate.own_fault().is_some()
    );
}

#[test]
fn s17_a_renewal_that_nobody_could_use_leaves_the_old_certificate_in_force() {
    let place = Place::new();
    let (gate, signer) = (place.gate(0), Signer::of(&place));
    for (file, words) in [
        (signer.issue("replica-0.shop.assize", |_| {}), "--cluster"),
        (signer.issue(REPLICA, |params| params.extended_key_usages = vec![ClientAuth]), "serverAuth"),
    ] {
        place.write("replica-0.pem", file);
        let alarms = alarms(&gate);
        assert!(alarms.contains("the old one stays") && alarms.contains(words), "{alarms}");
        assert!(as_client(&gate, &place.identity("client")).is_ok());
    }
    refused(place.gate_with(0, |text| text).map(drop), "serverAuth");
}

#[test]
fn s26_the_limits_of_an_authority_hold_below_an_intermediate() {
    let place = Place::new();
    let names =
        ["main.assize", "client.client.assize", "localhost"].map(|name| GeneralSubtree::DnsName(name.into()));
    let constraints = NameConstraints { permitted_subtrees: names.into(), excluded_subtrees: Vec::new() };
    let root = Signer::authority("root", None, |params| params.name_constraints = Some(constraints));
    let good = Signer::authority("good", Some(&root), |_| {});
    let old =
        Signer::authority("old", Some(&root), |params| params.not_after = (SystemTime::now() - HOUR).into());
    let stolen = Signer::authority("stolen", Some(&root), |_| {});
    let listed = RevokedCertParams {
        serial_number: 7.into(),
        revocation_time: SystemTime::now().into(),
        reason_code: None,
        invalidity_date: None,
    };
    let crl = CertificateRevocationListParams {
        this_update: (SystemTime::now() - HOUR).into(),
        next_update: (SystemTime::now() + HOUR).into(),
        crl_number: 1.into(),
        issuing_distribution_point: None,
        revoked_certs: vec![listed],
        key_identifier_method: KeyIdMethod::Sha256,
    };
    let crl = crl.signed_by(&good.issuer).unwrap().pem().unwrap();
    place.write("replica-0.pem", good.issue(REPLICA, |_| {}) + &old.own + &stolen.own + &crl);
    revoke(&place, &Keys::read(&place.write("stolen.pem", &stolen.own)).unwrap().authorities[0].fingerprint);
    let gate = place.gate(0);
    let ask = |file: String| as_client(&gate, &identity(&place, &file));
    assert_eq!(ask(good.issue(CLIENT, |_| {})).unwrap(), "client");
    assert!(
        ask(good.issue("operator.client.assize", |_| {})).is_err(),
        "its name is outside of the constraints"
    );
    assert!(ask(old.issue(CLIENT, |_| {})).is_err(), "its authority has expired");
    refused(ask(stolen.issue(CLIENT, |_| {})), "revoked the certificate's authority");
    refused(ask(good.issue(CLIENT, |params| params.serial_number = Some(7.into()))), "revoked");
}

#[test]
fn s19_alarms_follow_the_lifetime_and_the_earliest_date_in_use() {
    let (place, now) = (Place::new(), SystemTime::now());
    let gate = place.gate(0);
    let issue = |valid| place.issue(Order { clients: vec!["client".into()], valid, ..Order::for_days(1) });
    issue(now - HOUR..now + 23 * HOUR);
    as_client(&gate, &place.identity("client")).unwrap();
    assert_eq!(alarms(&gate), "", "a certificate for a day is new");
    issue(now - 22 * HOUR..now + 2 * HOUR);
    let old = connected(&gate, &place.identity("client"));
    issue(now - HOUR..now + 23 * HOUR);
    as_client(&gate, &place.identity("client")).unwrap();
    assert!(alarms(&gate).contains("client client expires within 3 hours"));
    drop(old);
    assert_eq!(alarms(&gate), "");

    let ending = Signer::authority("twice", None, |params| params.not_after = (now + 72 * HOUR).into());
    place.write(
        "replica-0.pem",
        place.read("replica-0.pem") + &ending.own + &Signer::authority("twice", None, |_| {}).own,
    );
    assert!(alarms(&gate).contains("expires within a week"));
    assert_eq!(gate.metrics()[0].samples.iter().filter(|(labels, _)| labels[0].1 == "issuer").count(), 3);
}

#[test]
fn a_uri_is_a_name_of_a_client_and_of_a_replica() {
    let place = Place::new();
    let of = |uri: &str| {
        let name = SanType::URI(uri.try_into().unwrap());
        Signer::of(&place).issue("unused", |params| params.subject_alt_names = vec![name])
    };
    place.write("access.toml", "[orders]\ncertificates = ['spiffe://shop/Orders']\nmay = ['read']\n");
    assert_eq!(as_client(&place.gate(0), &identity(&place, &of("spiffe://shop/Orders"))).unwrap(), "orders");
    place.write("replica-0.pem", of("spiffe://shop/0"));
    let names = "tls.names = ['spiffe://shop/0', 'spiffe://shop/1', 'spiffe://shop/2']\n";
    let gate = place.gate_with(0, |text| text + names).unwrap();
    assert_eq!(gate.own_fault(), None);
}

#[test]
fn a_public_certificate_is_shown_to_callers_and_its_issuer_vouches_for_nobody() {
    let (place, public) = (Place::new(), Signer::authority("public", None, |_| {}));
    let file = place.write(
        "public.pem",
        public.issue("stock.example.com", |params| params.extended_key_usages = vec![ServerAuth]),
    );
    let gate = place.gate_with(0, |text| text + &format!("tls.public = '{file}'\n")).unwrap();
    let ask = |file: String| {
        call(&gate, Port::Client, &identity(&place, &file), "stock.example.com", Protocol::Client)
    };
    assert_eq!(ask(place.read("client.pem") + &public.own).unwrap(), "client");
    assert!(ask(public.issue(CLIENT, |_| {})).is_err());
}

#[test]
fn what_cannot_be_used_is_named() {
    let place = Place::new();
    let mut extension = CustomExtension::from_oid_content(&[1, 2, 3, 4], vec![5, 0]);
    extension.set_criticality(true);
    let file = Signer::of(&place).issue(REPLICA, |params| params.custom_extensions = vec![extension]);
    place.write("replica-0.pem", file);
    refused(place.gate_with(0, |text| text).map(drop), "critical extension 1.2.3.4");
    place.write("replica-0.pem", Signer::of(&place).issue("*.main.assize", |_| {}));
    refused(place.gate_with(0, |text| text).map(drop), "without a wildcard");
}

#[test]
fn a_write_after_a_failed_read_is_an_error() {
    let place = Place::new();
    let caller = |address| {
        let mut stream = connect(address, &place.identity("client"), "localhost", Protocol::Client);
        stream.flush().unwrap();
        (stream.read(&mut [0; 1]).is_err(), stream.write_all(b"more").is_err())
    };
    let no_record = [&[23, 3, 3, 0, 32][..], &[7; 32]].concat();
    let spoil = |admitted: assize_gate::Admitted| {
        (&admitted.pass.socket).write_all(&no_record).unwrap();
        admitted
    };
    assert_eq!(meet(&place.gate(0), Port::Client, caller, spoil).0, (true, true));
}
