//! Which users of the host get in without TLS.

use std::fs;
use std::io::{Read, Write};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::process::Command;

use assize_client::{Client, Options};
use rustix::process::Uid;

use super::socket;
use crate::cluster::namespaces::{in_namespaces, sh};
use crate::engine::Engine;
use crate::faces::{adjust_body, ask, post};
use crate::load::{adjust, quantities_of};
use crate::site::{Settings, Site};

const OWNER: u32 = 4000;
const BY_FIRST_GROUP: u32 = 4001;
const BY_FURTHER_GROUP: u32 = 4002;
const STRANGER: u32 = 4003;
const NAMELESS: u32 = 4004;

/// A socket belongs to the user of the thread that opens it.
fn as_user<T>(user: u32, work: impl FnOnce() -> T) -> T {
    let change = |user| rustix::thread::set_thread_res_uid(Uid::ROOT, user, Uid::ROOT).unwrap();
    change(Uid::from_raw(user));
    // Only root can end the replica after a failure.
    let done = catch_unwind(AssertUnwindSafe(work));
    change(Uid::ROOT);
    done.unwrap_or_else(|panic| resume_unwind(panic))
}

/// The replica runs as [`OWNER`]. The capability lets it reach the build's folder.
fn start(site: &Site) -> Engine {
    let serve = site.command("serve");
    let mut command = Command::new("setpriv");
    command.args([format!("--reuid={OWNER}"), format!("--regid={OWNER}")]);
    command.args(["--clear-groups", "--inh-caps=+dac_override", "--ambient-caps=+dac_override"]);
    command.arg(serve.get_program()).args(serve.get_args());
    Engine::start(command)
}

#[test]
fn s29_only_the_replicas_user_its_group_and_root_get_in() {
    in_namespaces("secure::users::s29_only_the_replicas_user_its_group_and_root_get_in", || {
        let site = Site::formatted(Settings::small());
        let users = site.config().with_file_name("passwd");
        let groups = site.config().with_file_name("group");
        let entries = "first:x:4001:4000::/:\nfurther:x:4002:4002::/:\nstranger:x:4003:4003::/:\n";
        fs::write(&users, entries).unwrap();
        fs::write(&groups, "assize:x:4000:further\n").unwrap();
        sh(&format!("chown -R {OWNER}:{OWNER} {:?}", site.data()));
        sh(&format!("mount --bind {users:?} /etc/passwd && mount --bind {groups:?} /etc/group"));
        site.without_certificate.set(None);
        let engine = start(&site);
        for user in [0, OWNER, BY_FIRST_GROUP, BY_FURTHER_GROUP] {
            as_user(user, || {
                assert_eq!(post(&engine, None, &adjust_body(1, 1)).status, 200, "{user}");
                assert!(engine.client().submit(&[adjust(1, 1)]).unwrap()[0].took_effect(), "{user}");
            });
        }
        let _silent = as_user(STRANGER, || socket(engine.address()));
        for user in [STRANGER, NAMELESS] {
            as_user(user, || {
                let answer = post(&engine, None, &adjust_body(1, 100));
                assert!(answer.status == 401 && answer.body.contains("the group assize"), "{}", answer.body);
                for path in ["/", "/metrics", "/v1/domains/inventory", "/v1/entities/inventory"] {
                    assert_eq!(ask(&engine, "GET", path).status, 401, "{path}");
                }
                for path in ["/healthz", "/readyz"] {
                    assert_eq!(ask(&engine, "GET", path).status, 200, "{path}");
                }
                let refused = Client::connect_as(&[engine.address()], Options::default(), None).err();
                assert!(refused.unwrap().to_string().contains("the group assize"));
            });
        }
        assert_eq!(quantities_of(&mut engine.client(), &[1]), [8]);

        let mut client = as_user(BY_FURTHER_GROUP, || crate::raw::Raw::welcomed(engine.address()));
        let mut outcomes = as_user(BY_FURTHER_GROUP, || socket(&engine.http()));
        outcomes.write_all(b"GET /v1/outcomes?from=now HTTP/1.1\r\nhost: assize\r\n\r\n").unwrap();
        outcomes.read_exact(&mut [0; 12]).unwrap();
        fs::write(&groups, "assize:x:4000:\n").unwrap();
        outcomes.read_to_end(&mut Vec::new()).expect("the stream ends with the membership");
        assert!(client.read().is_none());
        engine.stop();

        for who in ["loopback", "everybody"] {
            site.without_certificate.set(Some(who));
            let engine = start(&site);
            as_user(STRANGER, || {
                assert_eq!(post(&engine, None, &adjust_body(1, 1)).status, 200, "{who}");
                assert!(engine.client().submit(&[adjust(1, 1)]).unwrap()[0].took_effect(), "{who}");
            });
            engine.stop();
        }
    });
}
