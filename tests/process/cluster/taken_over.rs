//! Replicas that begin again from a checkpoint of the others: one that was gone for so long that nobody has the log
//! that it lacks, and one that computed wrongly and is rebuilt (R3).

use super::replicas::{Cluster, REPLICAS, Running};
use super::steady::{Steady, check_all, events};
use crate::engine::Engine;
use crate::faces::{ask, ask_until};
use crate::rng::Rng;
use crate::site::{Settings, text};

/// Of each shard.
const KEYS: u64 = 512 << 10;
/// Checkpoints that the others take meanwhile, each after the smallest segment there is. The first of them may end
/// below what the one that is gone has.
const CHECKPOINTS: usize = 4;

/// P7, C7: what it lacks is gone from the logs of the others, so it takes a checkpoint over and starts again from it;
/// and then it is as good as any.
#[test]
fn c7_a_follower_that_was_gone_for_long_takes_a_checkpoint_over_and_goes_on() {
    let mut rng = Rng::announced("take over");
    let events = events(60_000);
    let cluster = Cluster::of(&Settings::small(), KEYS, |_| {});
    let mut running = Running::start(&cluster);
    let load = Steady::start(&cluster, events);
    load.wait_for(10, &mut rng);
    let leader = cluster.leader();
    let follower = (leader + 1 + rng.below(REPLICAS as u64 - 1) as usize) % REPLICAS;
    running.kill(follower);
    // A replica keeps its log for a peer that it saw go, while there is room. After a start it has seen none go.
    for other in (0..REPLICAS).filter(|other| *other != follower) {
        running.restart(other);
    }
    load.until_checkpoints(running.engine(leader), CHECKPOINTS);
    running.spawn(follower);
    take_over(running.engine(follower), &load);
    needs(&mut running, follower, &load, &mut rng);
    let report = load.finish();
    check_all(running, &report);
}

/// ReplicaRebuilt: what it evaluated is replaced by what the others did, and what it accepted stays. It is kept alive
/// by a fault on purpose until it is found out.
#[test]
fn r3_a_replica_that_computed_wrongly_is_rebuilt_and_is_one_of_them_again() {
    const WRONG: usize = 2;
    let mut rng = Rng::announced("rebuild");
    let events = events(60_000);
    let cluster = Cluster::of(&Settings { allow_faults: true, ..Settings::small() }, KEYS, |_| {}).founded();
    // The others have a leader before it comes.
    let engines = cluster.sites.iter().enumerate();
    let engines = engines.map(|(replica, site)| (replica != WRONG).then(|| site.spawn()));
    let mut running = Running { cluster: &cluster, engines: engines.collect() };
    running.wait_until_serving();
    let mut command = cluster.sites[WRONG].command("serve");
    command.args(["--fault", "wrong-outcome@40"]);
    running.engines[WRONG] = Some(Engine::spawn(command));
    running.engine(WRONG).wait_until_serving();
    let load = Steady::start(&cluster, events);
    load.until_said(running.engine(WRONG), "quarantined: slot", 1);
    load.wait_for(5, &mut rng);
    running.engines[WRONG].take().expect("it runs").stop();
    let rebuild = cluster.sites[WRONG].run("rebuild", &[]);
    assert!(
        rebuild.status.success() && text(&rebuild).contains("it was quarantined: slot"),
        "{}",
        text(&rebuild)
    );
    running.spawn(WRONG);
    take_over(running.engine(WRONG), &load);
    needs(&mut running, WRONG, &load, &mut rng);
    let report = load.finish();
    check_all(running, &report);
}

/// It takes a checkpoint over, perhaps one after the other, and comes to where the others are. H5: it answers by HTTP
/// all the while, at one port.
fn take_over(engine: &mut Engine, load: &Steady) {
    engine.wait_until_said("http 127.", 1);
    let http = engine.http();
    load.wait_for_answers(1);
    ask_until(engine, "/readyz", |answer| {
        assert!(matches!(answer.status, 200 | 503) && ask(engine, "GET", "/healthz").status == 200);
        answer.status == 200 && engine.said().matches("http 127.").count() > 1
    });
    assert_eq!(engine.http(), http);
    stands(engine, load);
    let said = engine.said();
    assert!(said.contains("starting again from the checkpoint that the state transfer brought"), "{said}");
    assert!(said.contains("starting from the checkpoint after this slot"), "{said}");
    println!("{} checkpoints were taken over", said.matches("starting again from").count());
}

/// It takes checkpoints with the others: it has executed what they have.
fn stands(engine: &mut Engine, load: &Steady) {
    engine.wait_until_serving();
    load.until_checkpoints(engine, 1);
}

/// The others die one after the other, so that nothing is answered without it; and then it dies itself.
fn needs(running: &mut Running<'_>, replica: usize, load: &Steady, rng: &mut Rng) {
    for other in (0..REPLICAS).filter(|other| *other != replica).chain([replica]) {
        running.kill(other);
        load.wait_for(5, rng);
        running.spawn(other);
        stands(running.engine(other), load);
    }
}
