//! Steady load by the load generator's library, through whatever happens to the replicas; and what must hold when it is
//! over.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use assize_client::{Client, Identity};
use assize_inventory::{INVENTORY, ItemState, item_id};
use assize_test_support::wait::wait_until;
use assize_tools::load::{LoadPlan, LoadReport, Mix, Phase, Progress, ProgressLine, Rate, run};
use assize_wire::EntityId;

use super::model::Model;
use super::replicas::{Cluster, Running};
use crate::engine::{DEADLINE, Engine};
use crate::load::check_journal;
use crate::rng::Rng;

/// Events that a scenario sends if nothing else is asked for by `ASSIZE_PROCESS_EVENTS`.
pub(crate) fn events(default: u64) -> u64 {
    match std::env::var(EVENTS) {
        Ok(text) => text.parse().unwrap_or_else(|_| panic!("{EVENTS} is {text:?}; expected a number")),
        Err(_) => default,
    }
}

/// A load under way, on a thread of its own. Each phase sends a fixed count, so a slow host gets no longer log.
pub(crate) struct Steady {
    answered: Arc<AtomicU64>,
    quota: Arc<AtomicU64>,
    stop: Arc<AtomicBool>,
    thread: JoinHandle<LoadReport>,
    events: u64,
    /// The most that are sent and not answered.
    under_way: u64,
}

impl Steady {
    /// Sends `events` events, 64 in a request, at a rate; and more if its phases add up to more.
    pub(crate) fn start(cluster: &Cluster, events: u64) -> Steady {
        Steady::of(cluster.addresses(), events, rate_for(events), 64, None, WAREHOUSE)
    }

    /// The same over TLS, in another warehouse.
    pub(crate) fn start_as(cluster: &Cluster, events: u64, identity: Identity) -> Steady {
        Steady::of(cluster.addresses(), events, rate_for(events), 64, Some(identity), WAREHOUSE + 1)
    }

    /// The same of a cluster that is known by these addresses.
    pub(crate) fn start_at(addresses: Vec<String>, events: u64, identity: Identity) -> Steady {
        Steady::of(addresses, events, rate_for(events), 64, Some(identity), WAREHOUSE)
    }

    /// Each as soon as another one is answered, one in a request: all that the replicas can take, in many slots of few
    /// events.
    pub(crate) fn one_by_one(cluster: &Cluster, events: u64) -> Steady {
        Steady::of(cluster.addresses(), events, Rate::Max, 1, None, WAREHOUSE)
    }

    fn of(
        addresses: Vec<String>,
        events: u64,
        rate: Rate,
        batch: usize,
        identity: Option<Identity>,
        warehouse: u64,
    ) -> Steady {
        let (answered, stop) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicBool::new(false)));
        let quota = Arc::new(AtomicU64::new(events / AFTER_PHASE));
        let plan = LoadPlan {
            rate,
            batch,
            connections: 8,
            // What was late is made up for, without drowning in it whoever has just begun to lead.
            depth: Some(2),
            accounts: ITEMS,
            stock: STOCK,
            mix: Mix::Mixed,
            duplicates: 5.0,
            duration: Duration::from_secs(24 * 3600),
            warehouse: Some(warehouse),
            identity,
            drain_limit: DEADLINE,
            journal: true,
            stop: Some(Arc::clone(&stop)),
            answered: Some(Arc::clone(&answered)),
            quota: Some(Arc::clone(&quota)),
            ..LoadPlan::new(addresses)
        };
        let under_way = (plan.connections * plan.depth.unwrap() * batch) as u64;
        let thread = std::thread::spawn(move || {
            run(&plan, &mut Unseen).unwrap_or_else(|error| panic!("the load generator: {error}"))
        });
        Steady { answered, quota, stop, thread, events, under_way }
    }

    /// Waits until that part of the events was sent and answered from now on, and some more by chance.
    pub(crate) fn wait_for(&self, percent: u64, rng: &mut Rng) {
        self.wait_until_answered(
            self.answered() + self.under_way + self.events * percent / 100 + rng.below(self.events / 20 + 1),
        );
    }

    fn wait_until_answered(&self, target: u64) {
        self.quota
            .fetch_max(target.saturating_sub(self.answered()) + self.events / AFTER_PHASE, Ordering::Relaxed);
        let is_over = || self.answered() >= target || self.thread.is_finished();
        let over = wait_until(self.patience(), || is_over().then_some(()));
        assert!(over.is_some(), "{} events answered, waiting for {target}", self.answered());
        assert!(!self.thread.is_finished(), "the load ended before {target} events were answered");
    }

    /// Waits for so many more answers.
    pub(crate) fn wait_for_answers(&self, count: u64) {
        self.wait_until_answered(self.answered() + count);
    }

    /// Goes on until a replica has said `text` so many times in all. It is for what only events bring about, such as a
    /// checkpoint, and never for a replica that has to catch up.
    pub(crate) fn until_said(&self, engine: &Engine, text: &str, times: usize) {
        let most = self.answered() + 10 * self.events;
        while engine.said().matches(text).count() < times {
            assert!(self.answered() < most, "it does not say {text:?} {times} times");
            self.wait_for_answers(self.under_way);
        }
    }

    /// The same until it has taken so many checkpoints more.
    pub(crate) fn until_checkpoints(&self, engine: &Engine, count: usize) {
        const ACTIVE: &str = "a checkpoint is active";
        self.until_said(engine, ACTIVE, engine.said().matches(ACTIVE).count() + count);
    }

    /// Waits for the end of the load: all that was sent is answered, nothing with what nobody wants, and the books
    /// balance.
    pub(crate) fn finish(self) -> LoadReport {
        // Some are answered after the last fault, however many were before it.
        self.wait_until_answered(self.events.max(self.answered() + self.under_way + self.events / 20 + 1));
        self.stop.store(true, Ordering::Relaxed);
        let ended = wait_until(self.patience(), || self.thread.is_finished().then_some(()));
        assert!(ended.is_some(), "the load does not end, with {} events answered", self.answered());
        let report = self.thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        let counts = report.run.counts;
        println!("{counts:?}, {} retried calls, gaps {:?}", report.run.retried_calls, report.run.gaps);
        assert!(report.books.ok, "{}", report.books);
        assert_eq!(counts.events_sent, counts.events_answered, "{counts:?}");
        assert_eq!((counts.errors, counts.conflicts, report.run.failed_calls), (0, 0, 0), "{counts:?}");
        assert!(counts.events_answered >= self.events && counts.duplicates > 0, "{counts:?}");
        assert!(counts.applied > 0 && counts.rejected > 0, "the load shows too little: {counts:?}");
        report
    }

    /// No scenario stands still for so long.
    fn patience(&self) -> Duration {
        2 * DEADLINE + Duration::from_secs(self.events / 1000)
    }

    fn answered(&self) -> u64 {
        self.answered.load(Ordering::Relaxed)
    }
}

/// What must hold of replicas that all run, and of which nobody is owed anything: the model's outcomes and items, the
/// first answer for every key that is sent again, and one state on all of them.
pub(crate) fn check_all(mut running: Running<'_>, report: &LoadReport) {
    check_results(running.cluster.client(), report);
    running.wait_until_serving();
    running.settle();
}

/// The same without the replicas' states.
pub(crate) fn check_results(mut client: Client, report: &LoadReport) {
    let items = (0..ITEMS as u64).map(|item| (item_id(WAREHOUSE, item).0, STOCK)).collect();
    let model = Model::check(items, &report.journal);
    check_journal(&mut client, &report.journal);
    let ids: Vec<EntityId> = model.held.keys().map(|id| EntityId(*id)).collect();
    let states = client.read(INVENTORY, &ids).unwrap_or_else(|error| panic!("reading the items: {error}"));
    let quantity =
        |state: Option<Vec<u8>>| ItemState::parse(&state.expect("it exists")).expect("an item").quantity;
    let found: BTreeMap<u128, u64> =
        ids.iter().map(|id| id.0).zip(states.into_iter().map(quantity)).collect();
    assert_eq!(found, model.held, "the items are not what the model says");
}

struct Unseen;

impl Progress for Unseen {
    fn phase(&mut self, _: Phase) {}

    fn line(&mut self, _: &ProgressLine) {}
}

/// Slow enough that the events after a phase last for a second or so.
fn rate_for(events: u64) -> Rate {
    Rate::PerSecond((events as f64 / 5.0).clamp(2_000.0, 20_000.0))
}

/// After each phase one in so many of all events follows, so that the next fault meets a load.
const AFTER_PHASE: u64 = 4;

const ITEMS: usize = 500;
/// Little, so that some events are rejected.
const STOCK: u64 = 400;
const WAREHOUSE: u64 = 8;
const EVENTS: &str = "ASSIZE_PROCESS_EVENTS";
