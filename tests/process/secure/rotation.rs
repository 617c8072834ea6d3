//! The steps of `engine/docs/operating/security.md`, one replica after the other, while no call fails.

use std::fs;

use assize_client::Client;

use super::{Authority, replace};
use crate::cluster::{Cluster, Running, Steady};
use crate::faces::{adjust_body, post};
use crate::load::check_journal;
use crate::rng::Rng;

const CHANGED: &str = "\"event\":\"changed\"";

#[test]
fn s9_s21_tls_is_switched_on_under_load_and_old_keys_keep_their_answers() {
    let mut rng = Rng::announced("switching TLS on");
    let (authority, cluster) = (Authority::new(), Cluster::for_events(200_000));
    let mut running = Running::start(&cluster);
    let load = Steady::start(&cluster, 10_000);
    for (replica, site) in cluster.sites.iter().enumerate() {
        load.wait_for(10, &mut rng);
        authority.secure(site);
        site.without_certificate.set(Some("everybody"));
        running.restart(replica);
        assert_eq!(
            post(running.engine(replica), Some("k"), &adjust_body(1, 1)).json()["duplicate"],
            replica > 0
        );
    }
    let anonymous = load.finish();
    let load = Steady::start_as(&cluster, 10_000, authority.identity("client"));
    for (replica, site) in cluster.sites.iter().enumerate() {
        load.wait_for(10, &mut rng);
        site.without_certificate.set(None);
        running.restart(replica);
    }
    for report in [load.finish(), anonymous] {
        check_journal(&mut authority.client("client", &cluster.addresses()), &report.journal);
    }
    let refused = Client::connect(&cluster.addresses(), Default::default()).unwrap_err().to_string();
    assert!(refused.contains("this port speaks TLS"), "{refused}");
    running.settle();
}

#[test]
fn s17_the_authority_all_certificates_and_the_secret_are_replaced_under_load() {
    let mut rng = Rng::announced("replacing secrets");
    let (used, new, mut cluster) = (Authority::new(), Authority::new(), Cluster::for_events(1_000_000));
    let [old_secret, new_secret] = [&used, &new].map(|of| of.read("assize-secret"));
    for (replica, site) in cluster.sites.iter_mut().enumerate() {
        let secret = used.path(&format!("secret-{replica}"));
        replace(&secret, &old_secret);
        site.settings.peers.as_mut().unwrap().secret = secret.into();
        used.secure(site);
    }
    let mut running = Running::start(&cluster);
    let load = Steady::start_as(&cluster, 10_000, used.identity("client"));
    let secrets = [old_secret.clone() + &new_secret, new_secret.clone() + &old_secret, new_secret];
    for (step, secrets) in secrets.iter().enumerate() {
        let renew = |file: &str| {
            let steps = [
                used.read(file) + &new.read("authority.pem"),
                new.read(file) + &used.read("authority.pem"),
                new.read(file),
            ];
            replace(used.path(file), &steps[step]);
        };
        renew("client.pem");
        for replica in 0..3 {
            let before = running.engine(replica).said().matches(CHANGED).count();
            load.wait_for_answers(1);
            renew(&format!("replica-{replica}.pem"));
            replace(used.path(&format!("secret-{replica}")), secrets);
            running.engine(replica).wait_until_said(CHANGED, before + 2);
            if replica == 0 {
                // New connections, while one replica is a step ahead of the others.
                running.kill(1);
                running.spawn(1);
                running.wait_until_serving();
            }
        }
        load.wait_for(10, &mut rng);
    }
    check_journal(&mut new.client("client", &cluster.addresses()), &load.finish().journal);
    for engine in running.engines.iter().flatten() {
        assert!(!engine.said().contains("\"event\":\"refused\""), "{}", engine.said());
    }
    running.kill(2);
    fs::write(used.path("secret-2"), old_secret).unwrap();
    running.spawn(2);
    running.engine(2).wait_until_said("that it has the cluster's secret", 1);
}
