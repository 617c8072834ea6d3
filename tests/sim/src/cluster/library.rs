//! A program that uses the client library, as it is, beside the clients that speak the protocol by hand. It submits
//! requests of a few events, with deadlines that often pass while they are under way, and remembers what it was told.
//! What it was told must be so in the log, whoever led when.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use assize_client::{
    AnswerOwned, Completion, Core, LaneAction, LaneId, NewEvent, Options, Outcome, Tick, Ticket,
};
use assize_domain::DomainRegistry;
use assize_wal::memory::Random;
use assize_wire::event::Event;
use assize_wire::frame::{Frame, FrameKind, Parsed};
use assize_wire::message::Submit;
use assize_wire::outcome::Status;
use assize_wire::transaction::Summary;
use assize_wire::{EventKey, Position, ShardId};

use super::Cluster;
use crate::bank::{BANK, Bank, Op, VERSION};
use crate::checkers::{Checkers, hold};
use crate::model::Model;
use crate::modules::edition::{Edition, TALLY};
use crate::options::Mix;
use crate::seeds::trace;

/// The program, and its connections.
pub(super) struct Library {
    core: Core,
    /// How many addresses it was given.
    given: usize,
    /// By lane: a replica and a socket there.
    sockets: Vec<Option<(usize, usize)>>,
    random: Random,
    lifetime_ns: u64,
    transaction_percent: u64,
    /// It gives some events deadlines of its own, from passed ones to those beyond the TTL (N18).
    pub(super) draws_deadlines: bool,
    /// Most of its requests are transactions of the module, if there is one.
    pub(super) uses_modules: bool,
    /// The tickets of transactions, and those with keys of their own, to be submitted again.
    transactions: (BTreeSet<Ticket>, Vec<NewEvent>),
    /// When the log last decided one of its events.
    decided_at: Tick,
    /// It gives a connection up that has brought no answer for so long.
    patience: Duration,
    domains: DomainRegistry,
    /// Of each request the events, with the accounts that they touch.
    requests: Vec<Vec<(Ticket, Vec<u128>)>>,
    told: BTreeMap<Ticket, (EventKey, Outcome)>,
}

impl Library {
    pub(super) fn new(
        replicas: usize,
        follows_members: bool,
        transaction_percent: u64,
        seed: u64,
    ) -> Library {
        let mut random = Random(seed ^ 0x11b2_a27e);
        let mut domains = DomainRegistry::new();
        domains.register(Bank(VERSION)).expect("it is the only one");
        let any = |random: &mut Random, of: [u64; 3]| Duration::from_millis(of[random.below(3) as usize]);
        let options = Options {
            key_lifetime: any(&mut random, [5, 40, 5_000]),
            request_timeout: any(&mut random, [5, 50, 1_000]),
            silence_timeout: any(&mut random, [50, 400, 5_000]),
            answer_timeout: any(&mut random, [50, 400, 5_000]),
            ..Options::default()
        };
        Library {
            lifetime_ns: options.key_lifetime.as_nanos() as u64,
            patience: options.answer_timeout.min(options.silence_timeout),
            core: if follows_members {
                Core::new(replicas, options).with_roster()
            } else {
                Core::new(replicas, options)
            },
            given: replicas,
            transaction_percent,
            draws_deadlines: false,
            uses_modules: false,
            transactions: Default::default(),
            sockets: Vec::new(),
            decided_at: Tick(0),
            random,
            domains,
            requests: Vec::new(),
            told: BTreeMap::new(),
        }
    }

    /// Events under way.
    pub(super) fn unanswered(&self) -> usize {
        self.core.unanswered()
    }

    /// Its next timer, while it has events under way.
    pub(super) fn due(&self, cluster: &Cluster) -> Option<u64> {
        (self.unanswered() > 0).then(|| self.core.next_timeout(tick(cluster)).0)
    }

    /// Perhaps submits a request.
    pub(super) fn act(&mut self, mix: &Mix, edition: Option<Edition>, cluster: &Cluster) {
        if self.core.welcome().is_none() || self.random.below(ACT_ONE_IN) > 0 {
            return;
        }
        if let Some(edition) = edition.filter(|_| self.uses_modules && self.random.below(4) > 0) {
            return self.transact_with_module(edition, mix, cluster);
        }
        if self.transaction_percent > 0 && self.random.below(100) < self.transaction_percent {
            return self.transact(mix, cluster);
        }
        let count = 1 + self.random.below(REQUEST_EVENTS_MAX);
        let ops: Vec<Op> = (0..count).map(|_| mix.draw_op(&mut self.random)).collect();
        self.submit(&ops, cluster);
    }

    /// Submits one transaction of the module's events, with a few of the bank's among them.
    fn transact_with_module(&mut self, edition: Edition, mix: &Mix, cluster: &Cluster) {
        let mut events = Vec::new();
        for _ in 0..=self.random.below(MODULE_TRANSACTION_EVENTS_MAX) {
            events.push(match self.random.below(8) {
                0 => NewEvent::new(BANK, VERSION, mix.draw_op(&mut self.random).encode()),
                _ => NewEvent::new(TALLY, VERSION, edition.draw_event(&mut self.random)),
            });
        }
        let whole = NewEvent::all(&events).expect("they are plain");
        self.transactions.0.extend(self.core.enqueue(&whole, draw_key(&mut self.random), tick(cluster)));
    }

    /// Submits a few transactions, or an earlier one again: as it was, or with another last event.
    fn transact(&mut self, mix: &Mix, cluster: &Cluster) {
        let Library { core, random, domains, transactions: (all, keyed), .. } = self;
        let event_of = |op: &Op| NewEvent::new(BANK, VERSION, op.encode());
        if !keyed.is_empty() && random.below(4) == 0 {
            let mut again: NewEvent =
                keyed[keyed.len() - 1 - random.below(keyed.len().min(8) as u64) as usize].clone();
            if random.below(4) == 0 {
                // The amount of its last event.
                let at: usize = again.payload.len() - 46;
                again.payload[at] ^= 1;
            }
            let key: EventKey = again.key.expect("it has one");
            all.extend(core.enqueue(&again, key, tick(cluster)));
            return;
        }
        let (mut events, mut accounts): (Vec<NewEvent>, Vec<Vec<u128>>) = (Vec::new(), Vec::new());
        for _ in 0..=random.below(3) {
            let most: u64 = [2, 6, TRANSACTION_EVENTS_MAX][random.below(3) as usize];
            let mut ops: Vec<Op> = (0..=random.below(most)).map(|_| mix.draw_op(random)).collect();
            if random.below(2) == 0 {
                // Each account is paid into first, so that long ones are applied, too.
                ops.retain(|op| !matches!(op, Op::Transfer { from, to, .. } if from == to));
                let paid = |op: Op| [Op::Deposit { account: op.accounts()[0], amount: 1000, extra: 0 }, op];
                ops = ops.into_iter().take(25).flat_map(paid).collect();
            }
            let Ok(mut whole) = NewEvent::all(&ops.iter().map(event_of).collect::<Vec<NewEvent>>()) else {
                continue;
            };
            if random.below(2) == 0 {
                // A retry needs the first deadline.
                let ttl_ns: u64 = core.welcome().map_or(0, |welcome| welcome.warden_ttl_ns);
                let deadline =
                    core.clock().deadline(tick(cluster), Duration::from_nanos(self.lifetime_ns), ttl_ns);
                whole = whole.with_key(draw_key(random)).with_deadline(deadline);
                keyed.push(whole.clone());
            }
            accounts.push(ops.iter().flat_map(Op::accounts).collect());
            events.push(whole);
        }
        let tickets = core.enqueue_in_order(&events, domains, tick(cluster), || Ok(draw_key(random)));
        let tickets: Vec<Ticket> = tickets.expect("transactions of the bank fit");
        trace!("library at {:?}: transacts {tickets:?}", tick(cluster));
        all.extend(&tickets);
        // One that is submitted again may take effect by that later submission.
        let drawn = tickets.into_iter().zip(accounts).zip(&events).filter(|(_, event)| event.key.is_none());
        self.requests.push(drawn.map(|(entry, _)| entry).collect());
    }

    /// Whether the library can know stream time. While that is ahead of the clocks it moves only with slots,
    /// and a deadline leaves an eighth of the TTL for the error: half for the pause, half for the last answer's age.
    pub(super) fn knows_the_time(&self, cluster: &Cluster) -> bool {
        self.core
            .welcome()
            .is_some_and(|welcome| cluster.now_ns - self.decided_at.0 < welcome.warden_ttl_ns / 16)
    }

    /// Submits a deposit that must be taken, whatever happened before, unless its deadline or patience is too short.
    pub(super) fn submit_one_more(&mut self, cluster: &Cluster) -> Option<Ticket> {
        let ttl_ns = self.core.welcome()?.warden_ttl_ns;
        let deposit = Op::Deposit { account: 0, amount: 1, extra: 0 };
        // With hashes of four bits, one look-up reads most cold keys. That can take longer than the least patience.
        let is_slow: bool =
            cluster.replicas.iter().any(|replica| replica.shape.budget.grain.hash_mask != u64::MAX);
        let is_patient: bool = !is_slow || self.patience > Duration::from_millis(50);
        (self.lifetime_ns.min(ttl_ns) >= CALM_LIFETIME_NS && is_patient)
            .then(|| self.submit(&[deposit], cluster))
    }

    /// Submits a request, and returns its last event's ticket.
    fn submit(&mut self, ops: &[Op], cluster: &Cluster) -> Ticket {
        let Library { core, random, domains, draws_deadlines, .. } = self;
        let ttl_ns = core.welcome().map_or(0, |welcome| welcome.warden_ttl_ns);
        let mut events = Vec::new();
        for op in ops {
            let mut event = NewEvent::new(BANK, VERSION, op.encode());
            // Whoever chooses the key must hear of the first submission, too, and keys of other shards must wait.
            event.key = (random.below(2) == 0).then(|| draw_key(random));
            if *draws_deadlines && ops.len() > 1 && random.below(3) > 0 {
                let ahead_ns =
                    [random.below(ttl_ns / 2), random.below(20_000_000), ttl_ns + random.below(20_000_000)];
                let ahead_ns = ahead_ns[random.below(10).saturating_sub(7) as usize];
                event.deadline = Some(assize_wire::StreamTime(core.clock().now(tick(cluster)).0 + ahead_ns));
            }
            events.push(event);
        }
        let tickets = core.enqueue_in_order(&events, domains, tick(cluster), || Ok(draw_key(random)));
        let tickets = tickets.expect("events of the bank fit");
        trace!("library at {:?}: submits {tickets:?}, clock {:?}", tick(cluster), core.clock());
        if random.below(2) == 0 {
            // Deadlines that the program knows stay.
            tickets.iter().for_each(|ticket| assert!(core.pending(*ticket).is_some(), "{ticket} is gone"));
        }
        let last = tickets[tickets.len() - 1];
        self.requests.push(tickets.into_iter().zip(ops.iter().map(Op::accounts)).collect());
        last
    }

    /// Does what the library wants, and brings it what came.
    pub(super) fn step(&mut self, cluster: &mut Cluster, checkers: &mut Checkers) {
        let now = tick(cluster);
        self.core.handle_timeout(now);
        self.sockets.resize(self.core.lanes(), None);
        for lane in (0..self.core.lanes()).map(LaneId) {
            match self.core.poll_lane(lane, now) {
                LaneAction::None => {}
                LaneAction::Connect(site, port) => self.connect(lane, site.0, port, cluster),
                LaneAction::Close => self.lose(lane, cluster),
            }
            let Some((replica, socket)) = self.sockets[lane.0] else { continue };
            let sent = self.core.output(lane).to_vec();
            if !sent.is_empty() {
                note_submitted(&sent, checkers);
                cluster.replicas[replica].send(socket, &sent);
                self.core.handle_written(lane, sent.len());
            }
            self.receive(lane, (replica, socket), cluster);
        }
        while let Some(Completion { ticket, key, outcome, deadline }) = self.core.poll_completion() {
            trace!(
                "library at {now:?}: {ticket} until {deadline} ends as {outcome:?}, clock {:?}",
                self.core.clock()
            );
            if matches!(&outcome, Outcome::Answered(answer) if answer.status.is_recorded()) {
                self.decided_at = now;
            }
            let before = self.told.insert(ticket, (key, outcome));
            hold!("library", before.is_none(), "{ticket} is done with twice");
        }
    }

    /// The replica at a site. The name of one that is gone for good leads to another, as the manual asks.
    fn replica_at(&self, site: usize, cluster: &Cluster) -> Option<usize> {
        let Some(place) = site.checked_sub(self.given) else {
            return (site..cluster.replicas.len()).chain(0..site).find(|at| !cluster.replicas[*at].retired);
        };
        self.core.roster().at(place).map(|(id, _)| id.0.into()).filter(|at| *at < cluster.replicas.len())
    }

    fn connect(&mut self, lane: LaneId, site: usize, port: Option<u16>, cluster: &mut Cluster) {
        let Some(at) = self.replica_at(site, cluster) else {
            return self.core.handle_lost(lane, tick(cluster));
        };
        let (now, frozen) = (tick(cluster), cluster.is_frozen(at));
        let replica = &mut cluster.replicas[at];
        let core = port.map_or(0, |shard| replica.shape.layout().owner(ShardId(shard)).0.into());
        let serves = replica.is_up() && !frozen && replica.listening.get(core) == Some(&true);
        if serves && !replica.halted[core] {
            self.sockets[lane.0] = Some((at, replica.connect(core)));
            self.core.handle_connected(lane, now);
        } else {
            self.core.handle_lost(lane, now);
        }
    }

    fn receive(&mut self, lane: LaneId, (replica, socket): (usize, usize), cluster: &mut Cluster) {
        let mut came = &cluster.replicas[replica].receive(socket)[..];
        while !came.is_empty() {
            let space = self.core.space(lane);
            let count = space.len().min(came.len());
            space[..count].copy_from_slice(&came[..count]);
            came = &came[count..];
            if let Err(error) = self.core.handle_received(lane, count, tick(cluster)) {
                // One that is refused for good says so once, and is closed.
                assert!(came.is_empty(), "{error}, and {} bytes more", came.len());
                return self.lose(lane, cluster);
            }
        }
        if !cluster.replicas[replica].is_open(socket) {
            self.lose(lane, cluster);
        }
    }

    fn lose(&mut self, lane: LaneId, cluster: &mut Cluster) {
        if let Some((replica, socket)) = self.sockets[lane.0].take() {
            cluster.close_client(replica, socket);
        }
        self.core.handle_lost(lane, tick(cluster));
    }

    /// What the program was told is so in the whole log.
    pub(super) fn check(&self, model: &Model) {
        let mut recorded: BTreeMap<u128, Vec<(Position, Status)>> = BTreeMap::new();
        for (position, ended) in &model.ended {
            if ended.status.is_recorded() && ended.key != 0 {
                recorded.entry(ended.key).or_default().push((*position, ended.status));
            }
        }
        self.check_order(&recorded, model);
        for (ticket, (key, outcome)) in &self.told {
            let recorded = recorded.get(&key.0).map_or(&[][..], Vec::as_slice);
            hold!("library", recorded.len() <= 1, "N24: key {key} is evaluated more than once: {recorded:?}");
            let Outcome::Answered(answer) = outcome else { continue };
            if self.transactions.0.contains(ticket) && answer.first_status.is_recorded() {
                check_members(answer, model);
            }
            match answer.status {
                // Two bodies had this key, or the same one was submitted again after its deadline.
                Status::Conflict | Status::Expired if self.is_sent_again(*key) => {}
                Status::Duplicate if self.is_sent_again(*key) => {
                    let first = [(answer.position, answer.first_status)];
                    hold!(
                        "library",
                        recorded == first,
                        "O16: {key} was told {answer:?}, the log has {recorded:?}"
                    );
                }
                Status::Expired => {
                    hold!(
                        "library",
                        recorded.is_empty(),
                        "N1: {key} will never take effect, and did: {recorded:?}"
                    );
                }
                Status::Full | Status::Invalid => {}
                status => {
                    let told = [(answer.position, status)];
                    hold!("library", recorded == told, "{key} was told {answer:?}, the log has {recorded:?}");
                }
            }
        }
    }

    fn is_sent_again(&self, key: EventKey) -> bool {
        self.transactions.1.iter().any(|whole| whole.key == Some(key))
    }

    /// Events of one request that share an account stand in the log in their order, whatever was told of them.
    fn check_order(&self, recorded: &BTreeMap<u128, Vec<(Position, Status)>>, model: &Model) {
        let copies_of = |ticket: &Ticket| -> Vec<(Position, Status)> {
            let copies = model.ended.iter().filter(|(_, ended)| ended.key == self.told[ticket].0.0);
            copies.map(|(at, ended)| (*at, ended.status)).collect()
        };
        let place_of =
            |ticket: &Ticket| recorded.get(&self.told.get(ticket)?.0.0)?.first().map(|(at, _)| *at);
        for request in &self.requests {
            let mut last: BTreeMap<u128, (Ticket, Position)> = BTreeMap::new();
            for (ticket, accounts) in request {
                let Some(place) = place_of(ticket) else { continue };
                for account in accounts {
                    if let Some((before, earlier)) = last.insert(*account, (*ticket, place)) {
                        hold!(
                            "library",
                            earlier <= place,
                            "N15: {ticket} at {place:?} runs before {before} at {earlier:?}, whose copies ended as {:?}",
                            copies_of(&before)
                        );
                    }
                }
            }
        }
    }

    /// How an event ended, if it did.
    pub(super) fn status_of(&self, ticket: Ticket) -> Option<Status> {
        match &self.told.get(&ticket)?.1 {
            Outcome::Answered(answer) => Some(answer.status),
            Outcome::Unknown => None,
        }
    }
}

/// O16: each member was told what the log has, also by a duplicate.
fn check_members(answer: &AnswerOwned, model: &Model) {
    let count: Option<u16> =
        model.ended.get(&answer.position).and_then(|head| Some(Summary::parse(&head.response)?.count));
    hold!(
        "library",
        count == Some(answer.members().count() as u16),
        "O16: {answer:?} has not {count:?} members"
    );
    for member in answer.members() {
        let logged =
            model.ended.get(&member.position).map(|ended| (ended.status, ended.reason, &ended.response));
        let told = Some((member.first_status, member.reason, &member.response));
        hold!("library", logged == told, "O16: a member was told {member:?}, the log has {logged:?}");
    }
}

fn draw_key(random: &mut Random) -> EventKey {
    EventKey(u128::from(random.next_u64()) << 64 | u128::from(random.next_u64()))
}

fn tick(cluster: &Cluster) -> Tick {
    Tick(cluster.now_ns)
}

/// The checkers know every event that a replica may have.
fn note_submitted(mut sent: &[u8], checkers: &mut Checkers) {
    while let Ok(Parsed::Whole { frame, bytes }) = Frame::parse(sent) {
        sent = &sent[bytes..];
        if frame.kind != FrameKind::Submit {
            continue;
        }
        let mut rest = Submit::parse(frame.payload).expect("the library sends submissions").events;
        while !rest.is_empty() {
            let (event, after) = Event::parse(rest).expect("the library sends events");
            checkers.submitted(event.bytes());
            rest = after;
        }
    }
}

/// Once nothing goes wrong an event is decided within that time.
const CALM_LIFETIME_NS: u64 = 2_000_000_000;
/// It submits something in one of so many steps.
const ACT_ONE_IN: u64 = 60;
/// Events of a request.
const REQUEST_EVENTS_MAX: u64 = 5;
/// Members of a transaction: a few more than the agreed stripe allows.
pub(super) const TRANSACTION_EVENTS_MAX: u64 = 56;
/// Those of a module's transaction. With their head they fit any stripe of such a run.
pub(super) const MODULE_TRANSACTION_EVENTS_MAX: u64 = 6;
