//! Files as people save them, and as they change.

use std::fs;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, SystemTime};

use assize_gate::issue::Order;
use assize_gate::{Admitted, Gate, Port};
use assize_tls::{Identity, Keys, Protocol};

use crate::place::{Place, as_client, connect, meet, refused};

/// A change counts at the second look.
pub(crate) fn alarms(gate: &Gate) -> String {
    gate.look();
    gate.look().into_iter().collect()
}

pub(crate) fn connected(gate: &Gate, identity: &Identity) -> (impl Sized + use<>, Admitted) {
    let caller = |address| connect(address, identity, "localhost", Protocol::Client).into_records().unwrap();
    let (caller, admitted) = meet(gate, Port::Client, caller, |admitted| admitted);
    (caller, admitted.unwrap())
}

pub(crate) fn is_cut((_, admitted): &(impl Sized, Admitted)) -> bool {
    (&admitted.pass.socket).write(b"?").is_err()
}

#[test]
fn files_work_however_they_were_saved() {
    let place = Place::new();
    let forms: [fn(&str) -> Vec<u8>; 6] = [
        |text| format!("\u{feff}{}", text.replace('\n', "\r\n")).into(),
        |text| text.replace('\n', "\r").into(),
        |text| text.replace('\n', " \n\n  ").into(),
        |text| [b"# M\xfcller\n", text.replace("-----\n-----", "----------").trim().as_bytes()].concat(),
        |text| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        |text| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    let clean = ["access.toml", "client.pem"].map(|file| (file, place.read(file)));
    for form in forms {
        clean.iter().for_each(|(file, text)| drop(place.write(file, form(text))));
        assert_eq!(as_client(&place.gate(0), &place.identity("client")).unwrap(), "client");
    }
}

#[test]
fn parts_of_an_identity_may_be_files_of_their_own_and_a_missing_one_is_named() {
    let place = Place::new();
    let parts = |file| {
        place
            .read(file)
            .split("-----BEGIN")
            .skip(1)
            .map(|part| format!("-----BEGIN{part}"))
            .collect::<Vec<_>>()
    };
    let [key, own, authority] =
        [0, 1, 2].map(|part| place.write(&format!("part-{part}"), &parts("client.pem")[part]));
    let other_key = place.write("other", &parts("operator.pem")[0]);
    assert!(Keys::read(&format!("{authority}, {own},{key}")).unwrap().verify_own().is_ok());
    for (files, words) in [
        (format!("{own},{authority}"), "private key is missing"),
        (format!("{key},{authority}"), "the key's certificate is missing"),
        (format!("{key},{own}"), "the authority's certificate is missing"),
        (format!("{other_key},{own},{authority}"), "the key belongs to another certificate"),
        (place.write("cut", &place.read("client.pem")[..500]), "damaged or cut off"),
        (place.write("der", [0x30, 0x82, 1, 0xff]), "not PEM"),
        (place.write("wide", "-\0-\0"), "UTF-16 without a byte order mark"),
        (place.write("locked", "-----BEGIN ENCRYPTED PRIVATE KEY-----"), "passphrase"),
        ("/dev/zero".into(), "longer than 4 MiB"),
    ] {
        refused(Keys::read(&files), words);
    }
    fs::set_permissions(&key, fs::Permissions::from_mode(0o644)).unwrap();
    for advice in ["chmod 600", "defaultMode: 0440", "fsGroup"] {
        refused(Keys::read(&format!("{key},{own},{authority}")), advice);
    }
}

#[test]
fn s17_s18_a_broken_file_keeps_the_old_one_and_holds_no_revocation_up() {
    let place = Place::new();
    let (gate, list, own) = (place.gate(0), place.read("access.toml"), place.read("replica-0.pem"));
    let [client, operator] = ["client", "operator"].map(|name| connected(&gate, &place.identity(name)));
    place.write("access.toml", "");
    gate.look();
    assert!(!is_cut(&client), "a file that is being written does not count");
    place.write("access.toml", list.replace("\"submit *\", \"read\", \"follow\"]", "\"read\"]"));
    place.write("replica-0.pem", "broken");
    assert!(alarms(&gate).contains("the old one stays"));
    assert_eq!([is_cut(&client), is_cut(&operator)], [true, false]);
    assert!(as_client(&gate, &place.identity("operator")).is_ok());
    place.write("replica-0.pem", own);
    assert_eq!(alarms(&gate), "");
}

#[test]
fn s18_connections_end_with_their_authority_and_with_their_secret() {
    let (place, new) = (Place::new(), Place::new());
    let gate = place.gate(0);
    let (client, replica) =
        (connected(&gate, &place.identity("client")), connected(&gate, &gate.engine_identity().unwrap()));
    place.write("replica-0.pem", new.read("replica-0.pem") + &place.read("authority.pem"));
    place.write("assize-secret", new.read("assize-secret") + &place.read("assize-secret"));
    assert_eq!((alarms(&gate).as_str(), is_cut(&client), is_cut(&replica)), ("", false, false));
    place.write("assize-secret", new.read("assize-secret"));
    assert_eq!((alarms(&gate).as_str(), is_cut(&client), is_cut(&replica)), ("", false, true));
    place.write("replica-0.pem", new.read("replica-0.pem"));
    assert_eq!((alarms(&gate).as_str(), is_cut(&client)), ("", true));
}

#[test]
fn s19_expiry_is_an_alarm_weeks_ahead_until_the_certificate_is_renewed() {
    let place = Place::new();
    let gate = place.gate(0);
    for (days, words) in [(29, "within 30 days"), (5, "within a week"), (40, "")] {
        let valid = SystemTime::now() - Duration::from_hours(365 * 24)..Order::for_days(days).valid.end;
        place.issue(Order {
            replicas: vec!["a".into()],
            clients: vec!["client".into()],
            valid,
            cluster: None,
        });
        as_client(&gate, &place.identity("client")).unwrap();
        let alarms = alarms(&gate);
        for whose in ["replica 0", "client client"] {
            assert_eq!(alarms.contains(&format!("{whose} expires {words}")), days < 30, "{alarms}");
        }
    }
    let expires = Keys::read(&place.path("replica-0.pem")).unwrap().own.unwrap().expires;
    assert!(
        gate.metrics()[0].samples.contains(&(vec![("of", "replica".into()), ("name", "0".into())], expires))
    );
}

#[test]
fn s25_a_full_disk_under_the_audit_log_is_an_alarm_and_stops_nobody() {
    let place = Place::new();
    let gate = place.gate_with(0, |text| text.replace(&place.path("audit"), "/dev/full")).unwrap();
    assert!(as_client(&gate, &place.identity("client")).is_ok());
    gate.flush();
    assert!(alarms(&gate).contains("the audit log loses lines: No space"));
    let lost = gate.metrics().into_iter().find(|metric| metric.name == "assize_audit_lost_total").unwrap();
    assert_eq!(lost.samples[0].1, 2, "the start and the login");
}
