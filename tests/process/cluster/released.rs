//! What released programs stored opens whole. Three replicas that were killed, each with a checkpoint and slots above
//! it, are in an archive for each release; the README beside them says how they are made.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::replicas::{Cluster, REPLICAS, Running};
use crate::ctl::ctl_document;
use crate::faces::ask_until;
use crate::memory::{LEAST, Shop};
use crate::rng::Rng;
use crate::site::{Settings, assizectl};

/// An archive, and what every replica in it holds after slot 120, which lies above its checkpoint.
struct Released {
    commit: &'static str,
    /// The version of the engine in which it was written.
    version: u64,
    digest: &'static str,
    live_keys: u64,
}

const RELEASED: [Released; 2] = [
    Released { commit: "ce10057", version: 5, digest: "74ab72e9b230defc", live_keys: 121 },
    Released { commit: "5507424", version: 6, digest: "fae23df91a30f2f7", live_keys: 120 },
];

/// LowestOrdered, V9, V14. All stop and start with the new program, which is killed at any step of that, too. Nothing
/// is lost, and what was submitted then has no effect when it comes again.
#[test]
fn v9_what_released_programs_stored_opens_whole() {
    let mut rng = Rng::announced("released data");
    drop(assizectl());
    for Released { commit, version, digest, live_keys } in RELEASED {
        println!("{commit}, version {version}");
        let cluster = released_cluster(commit);
        // Each slot above the checkpoint comes to what was published then.
        for site in &cluster.sites {
            let data = site.data();
            let data = data.to_str().expect("a path in letters");
            let found = ctl_document(&["replay", "--to", "120", "--data", data], 0);
            assert_eq!(
                (&found["digest"], &found["live_keys"]),
                (&json!(digest), &json!(live_keys)),
                "{found}"
            );
        }
        let mut running = Running { cluster: &cluster, engines: (0..REPLICAS).map(|_| None).collect() };
        for _ in 0..4 {
            running.spawn_all();
            for replica in 0..REPLICAS {
                running.kill_in_recovery(replica, &mut rng);
            }
        }
        running.spawn_all();
        running.wait_until_serving();
        for replica in 0..REPLICAS {
            let switched = |status: &Value| status["engine"]["in_force"] == 9;
            ask_until(running.engine(replica), "/v1/status", |answer| switched(&answer.json()));
        }
        let http = running.engine(0).http();
        let set = ["members", "set", "--entity-capacity", "4000", "--http", &http];
        let all: Vec<String> = (0..REPLICAS).map(|replica| running.engine(replica).http()).collect();
        ask_until(running.engine(cluster.leader()), "/v1/status", |answer| {
            answer.json()["connected"][1].is_u64()
        });
        assert_eq!(ctl_document(&["upgrade", "--http", &all.join(",")], 0)["in_force"], 10);
        assert_eq!(ctl_document(&set, 0)["list"], 1);
        for (entity, quantity) in
            [("item:1:1", 923), ("item:1:2", 1980), ("item:1:3", 3077), ("item:1:4", 4321), ("item:1:9", 120)]
        {
            let found = ctl_document(&["get", "inventory", entity, "--http", &http], 0);
            assert_eq!(found["state"]["quantity"], quantity, "{entity}: {found}");
        }
        let sensor = ctl_document(&["get", "telemetry", "sensor:7:1", "--http", &http], 0);
        assert_eq!(sensor["state"]["alarm"]["raised"], true, "{sensor}");
        lower_the_memory(running);
    }
}

/// G2, V11: the cluster raises its capacities, and its replicas start with less memory than those need.
fn lower_the_memory(mut running: Running<'_>) {
    let (cluster, http) = (running.cluster, running.engine(0).http());
    ctl_document(
        &["members", "set", "--entity-capacity", "1Mi", "--warden-capacity", "1Mi", "--http", &http],
        0,
    );
    running.settle();
    cluster.sites.iter().for_each(|site| drop(site.more.replace(LEAST.to_owned())));
    let mut running = Running::start(cluster);
    let shop = Shop::open(&mut cluster.client(), 20_000);
    running.restart(0);
    shop.check(&mut cluster.client());
    let found = ctl_document(&["get", "inventory", "item:1:4", "--http", &running.engine(1).http()], 0);
    assert_eq!(found["state"]["quantity"], 4321);
    running.settle();
}

/// The three replicas in the archive of this release.
pub(crate) fn released_cluster(commit: &str) -> Cluster {
    let settings =
        Settings { segment_bytes: "1MiB", bytes_max: "64MiB", checkpoint_bytes: "1MiB", ..Settings::small() };
    let cores: [(&[&[u16]], bool); REPLICAS] =
        [(&[&[0], &[1]], false), (&[&[0, 1]], true), (&[&[1, 0]], false)];
    Cluster::placed(&settings, cores, |replica, data| unpack(commit, replica, data))
}

fn unpack(commit: &str, replica: usize, data: &Path) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/process/released");
    let mut tar = Command::new("tar");
    tar.arg("-xzf").arg(folder.join(format!("{commit}.tar.gz")));
    tar.arg("-C").arg(data.parent().expect("it has a folder")).arg(format!("replica-{replica}"));
    assert!(tar.status().expect("running tar").success());
    std::fs::rename(data.with_file_name(format!("replica-{replica}")), data).expect("moving the data");
}
