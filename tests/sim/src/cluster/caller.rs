//! Plays the leader's thread for calls, a shop that orders payouts, and an operator who decides about parked calls and
//! failed events. They share one connection to the leader, and give up whatever it loses.

use std::collections::{BTreeMap, VecDeque};

use assize_domain::calls::{Calls, Request, is_step};
use assize_domain::{Domain, EntityId, Event, Notation, Payload, StreamTime};
use assize_node::{CoreMessage, FailedWork};
use assize_wal::memory::Random;
use assize_wire::event::encode_event;
use assize_wire::failed::{FailedEvent, ORDER_VERSION};
use assize_wire::outcome::Status;
use assize_wire::transaction::encode_head;
use assize_wire::version::ENGINE;
use assize_wire::{EventKey, ShardId};
use serde_json::{Value, json};

use super::Cluster;
use super::world::ClusterWorld;
use crate::calls::DOMAIN;
use crate::calls::receiver::Receiver;
use crate::checkers::{Checkers, hold};
use crate::frames::{Said, event_of, hello, parse_frames, submit};
use crate::model::Ended;
use crate::shape::EPOCH_NS;

pub(super) struct Caller {
    random: Random,
    pub(super) receiver: Receiver,
    is_calm: bool,
    payouts: u64,
    /// Events of `payouts` that wait for the connection. An attempt names its call.
    steps: VecDeque<(Payload, Option<EntityId>)>,
    /// Requests on their way to the receiver.
    requests: Vec<Request>,
    /// Reruns and drops, each with its deadline. The operator sends each again and again, until that has passed.
    orders: Vec<Vec<Vec<u8>>>,
    connection: Option<Connection>,
}

struct Connection {
    replica: usize,
    socket: usize,
    received: Vec<u8>,
    requests: u64,
    /// The first event of each request that has no answer, and the call if that is an attempt.
    awaited: BTreeMap<u64, (Vec<u8>, Option<EntityId>)>,
}

impl Caller {
    pub(super) fn new(seed: u64) -> Caller {
        Caller {
            random: Random(seed ^ 0xca11),
            receiver: Receiver::default(),
            is_calm: false,
            payouts: 0,
            steps: VecDeque::new(),
            requests: Vec::new(),
            orders: Vec::new(),
            connection: None,
        }
    }

    pub(super) fn act(&mut self, cluster: &mut Cluster, checkers: &mut Checkers) {
        for replica in &mut cluster.replicas {
            std::mem::take(&mut replica.calls_due).into_iter().for_each(|due| self.take_due(due.entity));
            for work in std::mem::take(&mut replica.failed_work) {
                self.take_failed_work(&work, checkers);
            }
        }
        self.receive(cluster, checkers);
        match self.random.below(ACTS_ONE_IN) {
            0 | 1 if !self.is_calm => self.order_payout(checkers),
            2 if !self.is_calm => self.ask_for_failed_work(cluster),
            3 => self.settle_parked_call(checkers),
            4..12 => self.deliver(checkers),
            12..40 => self.send(cluster, checkers),
            _ => {}
        }
    }

    fn take_due(&mut self, call: EntityId) {
        if !self.is_calm && self.random.below(8) == 0 {
            self.steps.push_back((calls().postpone(call, 20), None));
        } else if !self.steps.iter().any(|(_, waiting)| *waiting == Some(call)) {
            self.steps.push_back((calls().attempt(call, TIMEOUT_MS), Some(call)));
        }
    }

    fn order_payout(&mut self, checkers: &Checkers) {
        let payouts = &checkers.model.payouts;
        if self.steps.len() > 2 || payouts.of_kind("payout").len() >= OPEN_CALLS_MAX {
            return;
        }
        self.payouts += 1;
        let account = self.random.below(ACCOUNTS);
        let name = self.payouts.to_string();
        self.queue(&match payouts.of_kind("account").len() as u64 {
            opened if opened <= account => json!({"open": {"account": opened, "balance": OPENED}}),
            _ => json!({"withdraw": {"account": account, "payout": name, "iban": name, "amount": 1}}),
        });
    }

    fn queue(&mut self, event: &Value) {
        self.steps.push_back((DOMAIN.event_from_json(event).expect("it is an event"), None));
    }

    /// One request reaches the receiver. Its report may get lost, or come twice.
    fn deliver(&mut self, checkers: &Checkers) {
        if self.requests.is_empty() {
            return;
        }
        let request = self.requests.swap_remove(self.random.below(self.requests.len() as u64) as usize);
        let heard = self.receiver.take(&request, self.is_calm, &mut self.random);
        let reports = if self.is_calm { 1 } else { [0, 1, 1, 1, 2][self.random.below(5) as usize] };
        self.steps.extend((0..reports).map(|_| (calls().report(&request, &heard), None)));
        self.receiver.check(&checkers.model.payouts, OPENED);
    }

    /// The operator looks a call up in the receiver's records, once no request can change those.
    fn settle_parked_call(&mut self, checkers: &Checkers) {
        if !self.is_idle() {
            return;
        }
        let calls = checkers.model.payouts.of_kind("payout");
        let Some(call) = calls.iter().find(|call| call["progress"]["phase"] == "parked") else { return };
        let key = call["progress"]["key"].as_str().map(|key| u128::from_str_radix(&key.replace('-', ""), 16));
        let answer = match self.receiver.has_paid(key.expect("a text").expect("a UUID")) {
            true => json!({"ok": {"id": "r"}}),
            false => json!({"refused": {"status": 402, "text": ""}}),
        };
        let entity = format!("payout:{}", call["id"].as_str().expect("a text"));
        self.queue(&json!({"call": {"entity": entity, "step": "answer", "answer": answer}}));
    }

    fn is_idle(&self) -> bool {
        let awaits = self.connection.as_ref().is_some_and(|it| !it.awaited.is_empty());
        self.steps.is_empty() && self.requests.is_empty() && !awaits
    }

    /// Any replica will do, however far it lags.
    fn ask_for_failed_work(&mut self, cluster: &mut Cluster) {
        let at = self.random.below(cluster.replicas.len() as u64) as usize;
        let replica = &mut cluster.replicas[at];
        if replica.is_up() && replica.quarantined.is_none() {
            let shard = ShardId(self.random.below(replica.shape.shards.into()) as u16);
            let owner = usize::from(replica.shape.layout().owner(shard).0);
            let message = CoreMessage::FailedWork { ask: 0, shard, only: None };
            replica.channels[replica.cores.len()][owner].push_back(message);
        }
    }

    fn take_failed_work(&mut self, work: &FailedWork, checkers: &Checkers) {
        let Some(event) = work.events.get(self.random.below(work.events.len() as u64 + 1) as usize) else {
            return;
        };
        let key = checkers.model.agreed.routing.rerun_key(event.id);
        let is_drop = self.random.below(3) == 0;
        self.orders.push(if is_drop {
            vec![drop_of(key, work.deadline)]
        } else {
            rerun_of(event, key, work.deadline)
        });
    }

    fn send(&mut self, cluster: &mut Cluster, checkers: &mut Checkers) {
        self.connect(cluster);
        let Some(connection) = self.connection.as_mut().filter(|it| it.awaited.len() < 2) else { return };
        let (events, call) = if !self.orders.is_empty() && !self.is_calm && self.random.below(4) == 0 {
            let at = self.random.below(self.orders.len() as u64) as usize;
            let (head, _) = Event::parse(&self.orders[at][0]).expect("it was encoded here");
            let has_expired = head.deadline().0 < checkers.model.time();
            (if has_expired { self.orders.remove(at) } else { self.orders[at].clone() }, None)
        } else {
            let Some((step, call)) = self.steps.pop_front() else { return };
            let model = &checkers.model;
            let deadline = model.time().max(EPOCH_NS + cluster.now_ns) + model.agreed.ttl_ns / 2;
            let number = self.random.next_u64();
            // The operator's steps get such keys, too. Else a full table would keep a call parked for a TTL.
            let key = match is_step(&step.bytes, || Some(&*DOMAIN)) {
                true => model.agreed.routing.timer_key(number).0,
                false => number.into(),
            };
            (vec![event_of(DOMAIN.id(), key, deadline, &step.bytes)], call)
        };
        events.iter().for_each(|event| checkers.submitted(event));
        connection.requests += 1;
        connection.awaited.insert(connection.requests, (events[0].clone(), call));
        cluster.replicas[connection.replica].send(connection.socket, &submit(connection.requests, &events));
    }

    fn connect(&mut self, cluster: &mut Cluster) {
        let leader = cluster.leader().filter(|at| !cluster.is_frozen(*at));
        let is_lost =
            |it: &Connection| !cluster.replicas[it.replica].is_open(it.socket) || leader != Some(it.replica);
        if self.connection.as_ref().is_some_and(is_lost) {
            self.hang_up(cluster);
        }
        let Some(at) = leader.filter(|_| self.connection.is_none()) else { return };
        let replica = &mut cluster.replicas[at];
        if replica.listening[0] && !replica.halted[0] {
            let socket = replica.connect(0);
            replica.send(socket, &hello());
            let awaited = BTreeMap::new();
            self.connection =
                Some(Connection { replica: at, socket, received: Vec::new(), requests: 0, awaited });
        }
    }

    fn hang_up(&mut self, cluster: &mut Cluster) {
        if let Some(Connection { replica, socket, .. }) = self.connection.take() {
            cluster.close_client(replica, socket);
        }
    }

    /// A request leaves only when its attempt is answered. The checkers hold that answer against the log (I2).
    fn receive(&mut self, cluster: &mut Cluster, checkers: &mut Checkers) {
        let Some(connection) = &mut self.connection else { return };
        connection.received.extend(cluster.replicas[connection.replica].receive(connection.socket));
        for said in parse_frames(&mut connection.received) {
            let (request, first) = match said {
                Said::Answers { request, answers } => (request, answers.into_iter().next()),
                Said::Refused { request, .. } => (request, None),
                _ => continue,
            };
            let (Some((event, Some(call))), Some((_, ended))) = (connection.awaited.remove(&request), first)
            else {
                continue;
            };
            let (event, _) = Event::parse(&event).expect("it was sent");
            let ended = Ended { key: event.key().0, ..ended };
            checkers.answered(&event, &ended);
            if ended.status == Status::Applied {
                let state = DOMAIN.inspected(&ended.response).flatten().expect("an attempt returns its call");
                self.requests.extend(calls().request(call, state));
            }
        }
    }
}

impl ClusterWorld {
    /// Until each call has ended. Then the accounts agree with the receiver, and the leader with the model.
    pub(super) fn finish_calls(&mut self) {
        let Some(mut caller) = self.caller.take() else { return };
        caller.is_calm = true;
        self.wait_within("each call ends", CALLS_END_WITHIN_STEPS, |world| {
            caller.act(&mut world.cluster, &mut world.checkers);
            // Time leaps while nothing is under way, and a step that waited for that would expire.
            caller.deliver(&world.checkers);
            caller.send(&mut world.cluster, &mut world.checkers);
            caller.is_idle() && world.checkers.model.payouts.of_kind("payout").is_empty()
        });
        caller.hang_up(&mut self.cluster);
        caller.receiver.check(&self.checkers.model.payouts, OPENED);
        self.caller = Some(caller);
        self.finish();
        self.check_failed_events();
    }

    fn check_failed_events(&mut self) {
        self.wait("each replica keeps the failed events of the log", |world| {
            let cores = world
                .cluster
                .replicas
                .iter()
                .filter(|replica| replica.leads().is_some())
                .flat_map(|it| &it.cores);
            let counts: Vec<usize> =
                cores.flat_map(|core| core.shard_gauges()).map(|it| it.failed.count()).collect();
            let kept = world.checkers.model.failed.kept().len();
            let is_over = !counts.is_empty() && world.cluster.is_idle();
            let found: usize = counts.iter().sum();
            hold!(
                "failed",
                !is_over || found == kept,
                "I10: the leader keeps {found}, and the log leaves {kept}"
            );
            is_over
        });
    }
}

fn calls() -> &'static dyn Calls {
    DOMAIN.calls().expect("it has calls")
}

fn drop_of(key: EventKey, deadline: StreamTime) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_event(&mut bytes, key, deadline, ENGINE, ORDER_VERSION, &[]).expect("it is short");
    bytes
}

fn rerun_of(failed: &FailedEvent, key: EventKey, deadline: StreamTime) -> Vec<Vec<u8>> {
    if !failed.head().is_head() {
        return vec![event_of(failed.head().domain(), key.0, deadline.0, failed.head().payload())];
    }
    let mut head = Vec::new();
    encode_head(&mut head, key, deadline, failed.members().count() as u32);
    [head].into_iter().chain(failed.members().map(|member| member.bytes().to_vec())).collect()
}

const ACTS_ONE_IN: u64 = 200;
const ACCOUNTS: u64 = 3;
const OPENED: u64 = 1000;
const OPEN_CALLS_MAX: usize = 12;
const TIMEOUT_MS: u32 = 100;

/// The pauses between attempts are seconds, and replicas send heartbeats meanwhile.
const CALLS_END_WITHIN_STEPS: u64 = 2_000_000;
