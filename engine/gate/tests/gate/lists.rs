//! An access list that takes something away, whatever else is wrong with it.

use std::fs;

use assize_gate::{Gate, Proof};
use assize_node::access::Right;
use assize_tls::{Keys, sha256};

use crate::files::{alarms, connected, is_cut};
use crate::place::{Place, as_client, refused};

const OPERATOR: &str = "[operator]\ncertificates = ['operator.client.assize']\nmay = ['read', 'watch']\n";
const CLIENT: &str = "[client]\ncertificates = ['client.client.assize']\nmay = ['publish bank', 'read']\n";

fn gate_with(place: &Place, list: &str) -> std::sync::Arc<Gate> {
    place.write("access.toml", list);
    place.gate(0)
}

#[test]
fn s30_the_last_publisher_can_be_deleted() {
    let place = Place::new();
    let till = "[till]\nmay = ['submit bank']\n";
    let gate = gate_with(&place, &[CLIENT, till].concat());
    place.write("access.toml", till);
    assert_eq!(alarms(&gate), "");
    for gate in [gate, place.gate(0)] {
        refused(as_client(&gate, &place.identity("client")), "no identity lists");
    }
}

#[test]
fn s30_a_list_with_a_mistake_still_takes_an_identity_away() {
    let place = Place::new();
    let fingerprint = Keys::read(&place.path("client.pem")).unwrap().own.unwrap().fingerprint;
    let lists = [
        format!("{OPERATOR}[new]\nmay = ['write']"),
        format!("{OPERATOR}[new]\nmay = []\ncertificates = ['operator.client.assize']"),
        format!("{OPERATOR}tokens = ['pasted']"),
        format!("{OPERATOR}typo = 1"),
        format!("{OPERATOR}this is no TOML"),
        format!("[new]\nmay = ['read'\n{OPERATOR}"),
        format!("[new\n{OPERATOR}"),
        format!("{OPERATOR}[client]\n# certificates = ['client.client.assize']\nmay = ['read', 'nothing']"),
        format!("{OPERATOR}{CLIENT}[client]\nmay = []"),
        format!("{OPERATOR}{CLIENT}certificates = []"),
        format!("{OPERATOR}{CLIENT}revoked = ['{}']", &fingerprint[1..]),
        format!("{OPERATOR}{CLIENT}[stolen]\nrevokd = [{fingerprint}"),
    ];
    for list in lists {
        let gate = gate_with(&place, &[OPERATOR, CLIENT].concat());
        let [client, operator] = ["client", "operator"].map(|name| connected(&gate, &place.identity(name)));
        place.write("access.toml", &list);
        assert!(alarms(&gate).contains("cannot be used"), "{list}");
        assert_eq!([is_cut(&client), is_cut(&operator)], [true, false], "{list}");
        assert!(as_client(&gate, &place.identity("client")).is_err(), "{list}");
    }
}

#[test]
fn s30_a_list_with_a_mistake_takes_rights_and_tokens_away_and_gives_none() {
    let place = Place::new();
    let list = |tokens: [&str; 2], may: &str| {
        let tokens = tokens.map(|token| format!("sha256:{}", sha256(token.as_bytes())));
        format!("orders = {{ tokens = {tokens:?}, may = [{may}] }}\n")
    };
    let gate = gate_with(&place, &list(["kept", "old"], "'read', 'follow', 'submit *'"));
    place.write("access.toml", list(["kept", "new"], "'read', 'operate', 'submit bank', 'folow'"));
    assert!(alarms(&gate).contains("folow"));
    let may = |token: &str| {
        let caller = gate.identify(&Proof::Token(sha256(token.as_bytes())), [127, 0, 0, 1].into());
        caller.ok().map(|caller| caller.may)
    };
    assert!(matches!(may("kept").unwrap()[..], [Right::Read, Right::SubmitTo(_)]), "{:?}", may("kept"));
    assert_eq!([may("old"), may("new")], [None, None]);
}

#[test]
fn s30_a_list_that_is_gone_lets_nobody_in_until_it_is_back() {
    let place = Place::new();
    // A link keeps the file's stamp.
    let real = place.write("real.toml", CLIENT);
    let link = || std::os::unix::fs::symlink(&real, place.path("access.toml")).unwrap();
    fs::remove_file(place.path("access.toml")).unwrap();
    link();
    let gate = place.gate(0);
    fs::remove_file(place.path("access.toml")).unwrap();
    assert!(alarms(&gate).contains("cannot be used"));
    refused(as_client(&gate, &place.identity("client")), "no identity lists");
    link();
    assert_eq!(alarms(&gate), "");
    assert!(as_client(&gate, &place.identity("client")).is_ok());
}

#[test]
fn s2_the_certificates_of_all_replicas_share_a_name_for_a_proxy() {
    let place = Place::new();
    for replica in 0..3 {
        let names = Keys::read(&place.path(&format!("replica-{replica}.pem"))).unwrap().own.unwrap().names;
        assert!(names.contains(&"replicas.main.assize".to_owned()), "{names:?}");
    }
}

#[test]
fn s30_a_misspelt_domain_is_an_alarm_once_the_replica_knows_its_modules() {
    let place = Place::new();
    let gate = gate_with(&place, &format!("{CLIENT}[till]\nmay = ['submit bank', 'submit bnak']"));
    assert_eq!(alarms(&gate), "");
    gate.note_ready();
    let alarms = alarms(&gate);
    assert!(alarms.contains("till `submit bnak`") && !alarms.contains("bank"), "{alarms}");
}
