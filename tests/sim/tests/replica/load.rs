//! Random load on replicas of every shape: what clients are told is what the serial model says of the log that is left.

use assize_wal::memory::Random;
use assize_wire::outcome::Status;

use assize_sim::cluster::ClusterWorld;
use assize_sim::replica::Seen;
use assize_sim::seeds::{all_seeds, caught, each_counted_seed, each_seed};
use assize_sim::shape::Shape;

/// D1, C3, C8, W1, W2, P4: each event is answered once, as the serial model says; reads are linearizable; the log is
/// a chain; stream time never moves back though the wall clock does.
///
/// AnsweredOnce, NeverAnsweredTwice, SlotPublished, ReadSeen, DurableBeforeChosen, ChosenBeforeEvaluated,
/// EvaluatedBeforePublished, ReadsAtThePublishedEdge, EventsForwarded, DuplicateFilled, OneChain,
/// StreamTimeNeverBack.
#[test]
fn answers_and_reads_are_those_of_the_serial_model() {
    let mut seen = Seen::default();
    let mut statuses = std::collections::BTreeMap::<u8, u64>::new();
    let (mut long_fills, mut reads) = (0, 0);
    each_counted_seed("answers_and_reads", 0..200, |seed| {
        let shape = Shape::random(&mut Random(seed));
        let mut world = ClusterWorld::serving(shape, seed);
        // A timer may come before the disk has answered. Whoever then has had no place for a second hears `busy` (B15).
        let mut has_stalled = false;
        for _ in 0..600 {
            let before_ns = world.cluster.now_ns;
            world.run(1);
            has_stalled |= world.cluster.now_ns - before_ns > 900_000_000;
        }
        world.finish();
        world.check_disk();
        // N16 turns other requests away with the one that N17 cuts off, so not each `busy` has a refusal of its own.
        let busy = world.statuses().get(&(Status::Busy as u8));
        assert!(
            busy.is_none_or(|_| has_stalled || world.clients.busy_behind_refusal > 0),
            "nothing was refused"
        );
        let replica = &world.replica().seen;
        seen.forwarded += replica.forwarded;
        seen.stages += replica.stages;
        let answers = world.history().events.iter().flat_map(|event| &event.answers);
        long_fills +=
            answers.filter(|told| told.status == Status::Duplicate && told.response.len() > 16).count();
        reads += world.history().reads;
        world.statuses().iter().for_each(|(status, count)| *statuses.entry(*status).or_default() += count);
    });
    if !all_seeds() {
        return;
    }
    assert!(seen.forwarded > 1000 && seen.stages > 1000, "{seen:?}");
    assert!(long_fills > 100 && reads > 1000, "{long_fills} long fills, {reads} reads");
    use Status::{Applied, Conflict, Duplicate, Expired, Fault, Invalid, Rejected};
    for status in [Applied, Rejected, Fault, Duplicate, Conflict, Expired, Invalid] {
        assert!(statuses.contains_key(&(status as u8)), "no event ended as {status}");
    }
}

/// B15, N17: where the log refuses nothing, every event waits for its turn.
#[test]
fn load_alone_makes_nobody_busy() {
    each_seed("load_alone", 0..100, |seed| {
        let mut world = ClusterWorld::serving(Shape::random(&mut Random(seed)), seed);
        (world.clients.mix.odd_percent, world.clients.mix.tight_percent) = (0, 0);
        world.run(600);
        world.finish();
        world.check_disk();
        assert!(!world.statuses().contains_key(&(Status::Busy as u8)), "{:?}", world.statuses());
    });
}

/// Slots come steadily, but each takes a hundred times what it should.
#[test]
fn a_crawl_is_found_out() {
    let mut world = ClusterWorld::serving(
        Shape { stripe_events: 1, window: 1, ttl_ns: u64::MAX / 8, ..Shape::smallest() },
        1,
    );
    (world.replica().disk.habits.stall_one_in, world.replica().disk.habits.stall_moves) = (2, 5_000);
    world.run(400);
    let said = caught(|| world.finish()).unwrap_err();
    assert!(said.contains("[liveness]") && world.checkers.log().len() > 10, "{said}");
}
