//! The plain serial model (D1): one event after the other in (slot, shard, index) order, with maps and no cleverness.
//! It shares with the engine the layouts and nothing else; of the bank's arithmetic it has its own. It runs along with
//! the log, slot by slot, so that whatever is told can be held against it at once.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;

use assize_domain::{EngineReason, StreamTime};
use assize_wire::event::Event;
use assize_wire::failed::Order;
use assize_wire::members::Parameters;
use assize_wire::outcome::{Origin, Outcome, Status};
use assize_wire::source::{SweepNote, carried};
use assize_wire::stripe::Stripe;
use assize_wire::submitters::{self, Submitter};
use assize_wire::version::ENGINE;
use assize_wire::{
    Control, DomainId, EngineVersion, EntityId, EventKey, Hash, List, Position, ShardId, Slot, Speaks,
};

use crate::bank::{BANK, INSUFFICIENT, NEXT_VERSION, NO_ACCOUNT, NOT_DUE, Op, UNREADABLE, VERSION, due_at};
use crate::calls::failed::{Logged, ModelFailed};
use crate::calls::is_of_payouts;
use crate::calls::model::ModelPayouts;
use crate::left::LoggedSlot;
use crate::model_sources::ModelSources;
use crate::model_transactions::Line;
use crate::modules::model::{Homes, ModelModules, is_leaders_own, is_of_modules};
use crate::reaching_bank::{is_page, state_of};
use crate::shape::Agreed;

/// How an event of the log ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ended {
    /// Its key.
    pub key: u128,
    /// How.
    pub status: Status,
    /// How the first submission of the key ended.
    pub first_status: Status,
    /// Why, if it was turned away.
    pub reason: u16,
    /// Where the first submission of the key is: this one, unless it is a duplicate.
    pub position: Position,
    /// What the domain returned.
    pub response: Vec<u8>,
}

/// What a shard must publish for its stripe of a slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ran {
    /// The digest of the outcomes and changes (see the Arbiter).
    pub digest: Hash,
    /// The outcomes, encoded.
    pub outcomes: Vec<u8>,
    /// Who submitted the events.
    pub submitters: Vec<u8>,
}

/// The model and what it found.
pub struct Model {
    pub(crate) agreed: Agreed,
    /// Every event of the log, by where it stands.
    pub ended: BTreeMap<Position, Ended>,
    /// What each stripe came to.
    pub ran: BTreeMap<(Slot, ShardId), Ran>,
    /// The balances before the log (slot 0), and after each slot.
    snapshots: BTreeMap<Slot, Arc<BTreeMap<u128, u64>>>,
    /// The last slot that ran.
    pub through: Slot,
    /// What evaluates the next slot (R5).
    pub logic: u16,
    /// The version of the engine that is in force.
    pub engine: u16,
    /// The first slot whose version of the engine compares what duplicates are answered with.
    compared_from: Option<Slot>,
    /// What was paid in, less what was taken out by closing.
    pub deposited: i128,
    /// The hash and the stream time of the last slot.
    tip: (Hash, u64),
    pub(crate) warden: Vec<Warden>,
    sources: ModelSources,
    pub(crate) modules: ModelModules,
    pub(crate) payouts: ModelPayouts,
    pub(crate) failed: ModelFailed,
    /// In a stripe that asks: whether a key has met a full slice (W13).
    is_cut: Option<bool>,
    /// By account the stripes that changed it, ascending.
    pub(crate) changed: HashMap<u128, Vec<(Slot, ShardId)>>,
    pub(crate) balances: Arc<BTreeMap<u128, u64>>,
    /// A bit for each entry of the index.
    pub(crate) amounts: u64,
    /// Accounts at each home now, and after each of the last slots with the capacity then, the oldest first (D5).
    pub(crate) at_home: Vec<usize>,
    counts: VecDeque<(Vec<usize>, u32)>,
    /// A longer TTL that keys still have, and the time until which they do (V12).
    longer_ttl: (u64, u64),
    /// By slot: keys of this time or before have expired after it.
    expired_through: BTreeMap<Slot, u64>,
}

/// The keys of one shard.
#[derive(Default)]
pub(crate) struct Warden {
    pub(crate) live: HashMap<u128, Recorded>,
    /// In the order of their recording, which is that of time.
    pub(crate) recorded: VecDeque<(u64, u128)>,
}

pub(crate) struct Recorded {
    pub(crate) body: Vec<u8>,
    pub(crate) by: Submitter,
    pub(crate) time: u64,
    /// Of its deadline, from version 8 on (W14).
    pub(crate) deadline: Option<StreamTime>,
    pub(crate) ended: Ended,
}

/// Accounts with their new balances.
pub(crate) type Changes = Vec<(u128, Option<u64>)>;

/// An event that was applied or not, and what it changed, in the order in which it names its accounts.
struct Evaluated {
    status: Status,
    reason: u16,
    response: Vec<u8>,
    changes: Vec<(u128, Option<u64>)>,
}

impl Model {
    /// Before the first slot.
    #[must_use]
    pub fn new(agreed: Agreed) -> Model {
        let shards = usize::from(agreed.routing.shards);
        let mut model = Model {
            agreed,
            ended: BTreeMap::new(),
            ran: BTreeMap::new(),
            snapshots: BTreeMap::new(),
            through: Slot::ZERO,
            logic: VERSION,
            engine: agreed.engine.0,
            compared_from: (agreed.engine > EngineVersion::FIRST).then_some(Slot(1)),
            deposited: 0,
            tip: (Hash::ZERO, 0),
            warden: (0..shards).map(|_| Warden::default()).collect(),
            sources: ModelSources::default(),
            modules: ModelModules::default(),
            payouts: ModelPayouts::default(),
            failed: ModelFailed::default(),
            is_cut: None,
            changed: HashMap::new(),
            balances: Arc::default(),
            amounts: 0,
            at_home: vec![0; shards],
            counts: VecDeque::from([(vec![0; shards], agreed.entity_capacity)]),
            longer_ttl: (0, 0),
            expired_through: BTreeMap::new(),
        };
        model.snapshot(Slot::ZERO);
        model
    }

    /// The balances after a slot that ran.
    #[must_use]
    pub fn balances_after(&self, slot: Slot) -> Arc<BTreeMap<u128, u64>> {
        self.snapshots
            .range(..=slot)
            .next_back()
            .map(|(_, balances)| Arc::clone(balances))
            .unwrap_or_default()
    }

    /// The last stripe at or before `at` that changed an account.
    #[must_use]
    pub fn changed(&self, account: u128, at: (Slot, ShardId)) -> Option<(Slot, ShardId)> {
        let changed = self.changed.get(&account)?;
        changed.iter().rev().find(|stripe| **stripe <= at).copied()
    }

    /// Runs a log, which must be one.
    pub fn run(agreed: Agreed, log: &[LoggedSlot]) -> Model {
        let mut model = Model::new(agreed);
        log.iter().for_each(|slot| model.push(slot));
        model
    }

    /// Runs the next slot of the log.
    ///
    /// # Panics
    /// When it does not follow the one before it: a chain of slots in which stream time never moves back (P4).
    pub fn push(&mut self, slot: &LoggedSlot) {
        let manifest = &slot.ordered.manifest;
        let (previous, time) = self.tip;
        assert_eq!(manifest.slot, self.through.next(), "a gap in the log");
        assert_eq!(manifest.previous, previous, "the log is no chain");
        assert!(manifest.time.0 >= time, "stream time moved back at slot {}", manifest.slot);
        // A slot without events is there for a checkpoint, for control events, or to move stream time (E11).
        let ordered = !manifest.stripes.is_empty() || !manifest.controls.is_empty();
        assert!(
            ordered || manifest.checkpoint || manifest.time.0 > time,
            "slot {} is for nothing",
            manifest.slot
        );
        assert_eq!(manifest.stripes.len(), slot.stripes.len());
        self.tip = (Hash::of(&manifest.encode()), manifest.time.0);
        assert_eq!(slot.ordered.hash, self.tip.0, "the hash of slot {} is another", manifest.slot);
        self.expire(manifest.slot);
        for (named, (shard, bytes)) in manifest.stripes.iter().zip(&slot.stripes) {
            assert_eq!((named.id.shard, named.id.hash), (*shard, Hash::of(bytes)));
            assert!(
                named.slices == 0 || self.engine >= EngineVersion::V8.0,
                "[versions] a stripe asks under version {}",
                self.engine
            );
            self.is_cut = (named.slices != 0).then_some(false);
            self.run_stripe(manifest.slot, (*shard, named.slices), bytes);
        }
        self.snapshot(manifest.slot);
        self.modules.end_slot(manifest.slot);
        for control in &manifest.controls {
            let to = match control {
                Control::SwitchLogic(to) if is_of_modules(to.domain) => {
                    self.modules.switch(manifest.slot, *to);
                    continue;
                }
                Control::SwitchLogic(to) => to,
                Control::List(list) => {
                    self.take_parameters(list);
                    continue;
                }
            };
            let in_force = if to.domain == ENGINE { &mut self.engine } else { &mut self.logic };
            let known = matches!(to.domain, ENGINE | BANK);
            assert!(known && to.version > *in_force, "slot {} switches to {to}", manifest.slot);
            *in_force = to.version;
        }
        if self.engine > EngineVersion::FIRST.0 {
            self.compared_from.get_or_insert(manifest.slot.next());
        }
        self.through = manifest.slot;
        self.counts.push_back((self.at_home.clone(), self.agreed.entity_capacity));
        if self.counts.len() > ROOM_LAG_SLOTS {
            self.counts.pop_front();
        }
    }

    /// By account, now.
    #[must_use]
    pub fn balances(&self) -> BTreeMap<u128, u64> {
        self.balances
            .iter()
            .map(|(account, it)| (*account, *it))
            .filter(|(account, _)| !is_page(*account))
            .collect()
    }

    /// Keys of this time or before have expired after a slot.
    #[must_use]
    pub fn expired_through(&self, slot: Slot) -> u64 {
        self.expired_through.get(&slot).copied().unwrap_or_default()
    }

    /// The stream time of the last slot.
    pub(crate) fn time(&self) -> u64 {
        self.tip.1
    }

    /// How long a key lives now.
    fn lifetime(&self) -> u64 {
        let (longer_ns, until) = self.longer_ttl;
        if self.tip.1 < until { longer_ns } else { self.agreed.ttl_ns }
    }

    /// What has expired stays so, whatever the TTL becomes.
    fn expire(&mut self, slot: Slot) {
        let through = self.tip.1.saturating_sub(self.lifetime()).max(self.expired_through(self.through));
        self.expired_through.insert(slot, through);
        for warden in &mut self.warden {
            while let Some((recorded, key)) = warden.recorded.pop_front_if(|(at, _)| *at <= through) {
                // A key that came again after its TTL was recorded again.
                if warden.live.get(&key).is_some_and(|live| live.time == recorded) {
                    warden.live.remove(&key);
                }
            }
        }
    }

    /// The older programs have stopped for good, and none had promised more than this.
    pub(crate) fn end_older_programs(&mut self, promised: assize_wire::Ballot) {
        self.agreed.last_older_ballot = Some(promised);
    }

    /// V10, V12: keys keep a longer TTL until the last deadline that it allowed has passed.
    fn take_parameters(&mut self, list: &List) {
        assert!(self.engine >= EngineVersion::V7.0, "[versions] a list under version {}", self.engine);
        let Parameters { ttl_ns, warden_capacity, entity_capacity, .. } = list.parameters;
        if ttl_ns != self.agreed.ttl_ns {
            let until = self.longer_ttl.1.max(self.tip.1 + self.agreed.ttl_ns);
            self.longer_ttl = if ttl_ns < self.lifetime() { (self.lifetime(), until) } else { (0, 0) };
        }
        self.agreed = Agreed { ttl_ns, warden_capacity, entity_capacity, ..self.agreed };
    }

    fn run_stripe(&mut self, slot: Slot, (shard, slices): (ShardId, u64), bytes: &[u8]) {
        let (hash, time) = self.tip;
        let mut digested = hash.0.to_vec();
        digested.extend_from_slice(&shard.0.to_le_bytes());
        if self.engine >= EngineVersion::TRIAL.0 {
            digested.extend_from_slice(&self.engine.to_le_bytes());
        }
        let mut outcomes = Vec::new();
        let stripe = Stripe::parse(bytes).unwrap();
        assert!(
            self.engine >= Speaks::THIS.lowest.0
                || self.agreed.last_older_ballot.is_none_or(|last| stripe.head.ballot <= last),
            "[versions] V14: slot {slot} has events that were admitted under version {}",
            self.engine
        );
        let events: Vec<Event<'_>> = stripe.events().map(Result::unwrap).collect();
        for (index, (&event, by)) in events.iter().zip(submitters::each(stripe.submitters)).enumerate() {
            let position = Position { slot, shard, index: index as u32 };
            if self.ended.contains_key(&position) {
                continue;
            }
            let keyed: Event<'_> = carried(&event).unwrap_or(event);
            assert!(
                (slices | 1 << shard.0) >> self.slice(keyed.key().0) & 1 == 1,
                "an event in a stripe that does not ask its slice"
            );
            let first = self.warden[self.slice(keyed.key().0)].live.get(&keyed.key().0);
            let has_deadline: bool = first.is_some_and(|first| first.deadline.is_some());
            let is_another: bool =
                first.and_then(|first| first.deadline).is_some_and(|deadline| deadline != keyed.deadline());
            let origin = |ended: &Ended| {
                Origin::new(shard, ended.position.shard, is_another && ended.position < position)
            };
            if event.is_head() {
                assert!(
                    self.engine >= EngineVersion::V7.0,
                    "[versions] a head under version {}",
                    self.engine
                );
                let count = u32::from_le_bytes(event.payload().try_into().unwrap()) as usize;
                let events = &events[index..=index + count];
                let lines = self.transact(events, by, time, position);
                self.note_failed(&Logged { events, by, position, time }, &lines[0].ended);
                for (index, Line { ended, domain, changes }) in (position.index..).zip(lines) {
                    let from: usize = outcomes.len();
                    crate::model_transactions::encode(&ended, domain, (index, origin(&ended)), &mut outcomes);
                    digested.extend_from_slice(&outcomes[from..]);
                    digested.extend(changes);
                    // The key is the head's alone.
                    let key: u128 = if index == position.index { ended.key } else { 0 };
                    self.ended.insert(Position { index, ..position }, Ended { key, ..ended });
                }
                continue;
            }
            let (event, (ended, changes)) = match carried(&event) {
                Some(inner) => self.carry((event, inner), by, time, position),
                None => (event, self.submit(&event, by, time, position)),
            };
            self.note_failed(&Logged { events: &[event], by, position, time }, &ended);
            let duplicate = ended.status == Status::Duplicate && event.number().is_none();
            let mut encoded = Vec::new();
            Outcome {
                key: EventKey(ended.key),
                domain: event.domain(),
                status: ended.status,
                first_status: ended.first_status,
                reason: ended.reason,
                index: position.index,
                original_slot: ended.position.slot,
                original_index: ended.position.index,
                origin: origin(&ended),
                number: event.number().unwrap_or(0),
                response: if duplicate { &[] } else { &ended.response },
            }
            .encode(&mut encoded);
            outcomes.extend_from_slice(&encoded);
            digested.extend_from_slice(&encoded);
            let first = ended.position.slot;
            match self.compared_from.filter(|_| duplicate) {
                Some(from) => digest_first_response(&mut digested, &ended, first >= from, has_deadline),
                None => digested.extend(self.digest(event.domain(), &changes)),
            }
            crate::seeds::trace!(
                "    {position:?} at {time}, until {}: {:?} {}",
                event.deadline().0,
                ended.status,
                ended.reason
            );
            self.ended.insert(position, ended);
        }
        self.ran.insert(
            (slot, shard),
            Ran { digest: Hash::of(&digested), outcomes, submitters: stripe.submitters.to_vec() },
        );
    }

    fn note_failed(&mut self, logged: &Logged<'_>, ended: &Ended) {
        if self.engine >= EngineVersion::V10.0 {
            self.failed.note(logged, ended, self.agreed.routing);
        }
    }

    /// What the Arbiter digests of the last event's changes. The model of modules keeps its own.
    pub(crate) fn digest(&mut self, domain: DomainId, changes: &Changes) -> Vec<u8> {
        let mut digested = Vec::new();
        if is_of_modules(domain) {
            self.modules.digest_changes(domain, &mut digested);
        } else if is_of_payouts(domain) {
            self.payouts.digest_changes(&mut digested);
        } else {
            digest_changes(&mut digested, changes, self.reaches());
        }
        digested
    }

    fn snapshot(&mut self, slot: Slot) {
        self.snapshots.insert(slot, Arc::clone(&self.balances));
    }

    fn submit(
        &mut self,
        event: &Event<'_>,
        by: Submitter,
        time: u64,
        position: Position,
    ) -> (Ended, Vec<(u128, Option<u64>)>) {
        let key = event.key().0;
        if let Some(number) = event.number() {
            return match self.sources.submit(event, number) {
                Some((status, reason, response)) => {
                    (ended(key, status, reason, position, &response), Vec::new())
                }
                None => self.apply_event(key, event, position),
            };
        }
        let nothing = |status, reason: u16| (ended(key, status, reason, position, &[]), Vec::new());
        let warden = &self.warden[self.slice(key)];
        if let Some(seen) = warden.live.get(&key) {
            let is_its = !seen.by.private_keys || seen.by.name() == by.name();
            return match is_its && seen.body == event.body() {
                true => (Ended { status: Status::Duplicate, ..seen.ended.clone() }, Vec::new()),
                false => nothing(Status::Conflict, 0),
            };
        }
        if is_of_modules(event.domain()) || is_of_payouts(event.domain()) || Order::of(event).is_some() {
            return (self.submit_beside_bank(event, by, position), Vec::new());
        }
        if (event.domain(), event.version()) != (BANK, VERSION) {
            return nothing(Status::Invalid, EngineReason::UnknownDomain as u16);
        }
        let op = match Op::decode(event.payload()) {
            None => return nothing(Status::Invalid, UNREADABLE),
            Some(Op::Transfer { from, to, .. }) if from == to => {
                return nothing(Status::Invalid, EngineReason::BadEntities as u16);
            }
            Some(op) => op,
        };
        if self.is_expired(event, time) {
            return nothing(Status::Expired, 0);
        }
        let is_timer = self.engine >= EngineVersion::V8.0 && matches!(op, Op::Mature { .. });
        if self.is_full(key, !is_timer) {
            return if is_timer { self.apply(key, &op, position) } else { nothing(Status::Full, 0) };
        }
        let (ended, changes) = self.apply(key, &op, position);
        self.record(event, event.body().to_vec(), by, &ended);
        (ended, changes)
    }

    fn is_expired(&self, event: &Event<'_>, time: u64) -> bool {
        event.deadline().0 <= time || event.deadline().0 > time + self.agreed.ttl_ns
    }

    /// An event with a new key, of another domain, or an order about a failed event.
    fn submit_beside_bank(&mut self, event: &Event<'_>, by: Submitter, position: Position) -> Ended {
        self.modules.note_event();
        let key = event.key().0;
        if self.is_expired(event, self.time()) {
            return ended(key, Status::Expired, 0, position, &[]);
        }
        let is_hook = is_of_payouts(event.domain()) && self.agreed.routing.is_timer_key(event.key());
        let needs_place = !is_leaders_own(event) && !is_hook;
        let is_full = self.is_full(key, needs_place);
        if is_full && needs_place {
            return ended(key, Status::Full, 0, position, &[]);
        }
        let (ended, _) = self.apply_event(key, event, position);
        if !is_full {
            self.record(event, event.body().to_vec(), by, &ended);
        }
        ended
    }

    /// Evaluates a valid event of any domain.
    pub(crate) fn apply_event(
        &mut self,
        key: u128,
        event: &Event<'_>,
        position: Position,
    ) -> (Ended, Changes) {
        if event.domain() == ENGINE {
            return (ended(key, Status::Applied, 0, position, &[]), Vec::new());
        }
        if is_of_payouts(event.domain()) {
            let ending = self.payouts.apply(event, position.slot, self.time());
            return (ended(key, ending.status, ending.reason, position, &ending.response), Vec::new());
        }
        if !is_of_modules(event.domain()) {
            return self.apply(key, &Op::decode(event.payload()).unwrap(), position);
        }
        let (counts, capacity) = &self.counts[0];
        let mut homes = Homes {
            routing: self.agreed.routing,
            engine: EngineVersion(self.engine),
            entities: &mut self.at_home,
            is_full: &|home| counts[home] >= *capacity as usize,
        };
        let ended = match self.modules.apply(event, &mut homes) {
            Ok(response) => ended(key, Status::Applied, 0, position, &response),
            Err((status, reason)) => ended(key, status, reason, position, &[]),
        };
        (ended, Vec::new())
    }

    /// A carrier takes its number only if its event ends for good (K34, K35), and that of a sweep only if its event is
    /// applied (A21). Also says whose outcome that is.
    fn carry<'a>(
        &mut self,
        (carrier, event): (Event<'a>, Event<'a>),
        by: Submitter,
        time: u64,
        position: Position,
    ) -> (Event<'a>, (Ended, Changes)) {
        let (before, key) = (self.sources.clone(), event.key().0);
        let note = SweepNote::of(&carrier);
        let is_outdated = note.is_some_and(|note| Some(note.version.get()) != self.modules.version());
        let outdated =
            is_outdated.then_some((Status::Invalid, assize_domain::SourceReason::OtherSender as u16));
        if let Some((status, reason)) = outdated.or_else(|| self.sources.take_carried(&carrier, &event)) {
            return (carrier, (ended(carrier.key().0, status, reason, position, &[]), Vec::new()));
        }
        let (mut outcome, changes) = match event.number() {
            Some(_) => self.apply_event(key, &event, position),
            None => self.submit(&event, by, time, position),
        };
        if (outcome.status, outcome.reason) == (Status::Rejected, EngineReason::NoRoom as u16) {
            outcome = ended(key, Status::Full, outcome.reason, position, &[]);
            let slice: usize = self.slice(key);
            if self.warden[slice].live.remove(&key).is_some() {
                self.warden[slice].recorded.pop_back();
            }
        }
        let is_of_sweep = note.is_some();
        assert!(
            !is_of_sweep || self.engine >= EngineVersion::V10.0,
            "[versions] a sweep's carrier under {}",
            self.engine
        );
        if !outcome.first_status.is_recorded() || is_of_sweep && outcome.status != Status::Applied {
            self.sources = before;
        }
        (event, (outcome, changes))
    }

    pub(crate) fn slice(&self, key: u128) -> usize {
        self.agreed.routing.shard_of_key(EventKey(key)).0.into()
    }

    /// Whether a new key finds no place. If it `cuts`, no later one of a stripe that asks does.
    pub(crate) fn is_full(&mut self, key: u128, cuts: bool) -> bool {
        let is_full: bool = self.is_cut == Some(true)
            || self.warden[self.slice(key)].live.len() >= self.agreed.warden_capacity as usize;
        self.is_cut = self.is_cut.map(|is_cut| is_cut || is_full && cuts);
        is_full
    }

    pub(crate) fn record(&mut self, event: &Event<'_>, body: Vec<u8>, by: Submitter, ended: &Ended) {
        let (slice, time) = (self.slice(ended.key), self.tip.1);
        let deadline: Option<StreamTime> = (self.engine >= EngineVersion::V8.0).then(|| event.deadline());
        self.warden[slice]
            .live
            .insert(ended.key, Recorded { body, by, time, deadline, ended: ended.clone() });
        self.warden[slice].recorded.push_back((time, ended.key));
    }

    pub(crate) fn apply(
        &mut self,
        key: u128,
        op: &Op,
        position: Position,
    ) -> (Ended, Vec<(u128, Option<u64>)>) {
        let Evaluated { status, reason, mut response, mut changes } = self.evaluate(op);
        self.follow(op, &mut changes, &mut response);
        changes.extend(self.note(op, status, reason));
        self.commit(op, &changes, position);
        (ended(key, status, reason, position, &response), changes)
    }

    pub(crate) fn commit(&mut self, op: &Op, changes: &Changes, position: Position) {
        self.store(op, changes);
        for (account, _) in changes {
            let stripes = self.changed.entry(*account).or_default();
            if stripes.last() != Some(&(position.slot, position.shard)) {
                stripes.push((position.slot, position.shard));
            }
        }
    }

    fn evaluate(&self, op: &Op) -> Evaluated {
        let balance = |account: &u128| self.balances.get(account).copied().unwrap_or(0);
        let rejected = |reason, response: &[u8]| Evaluated {
            status: Status::Rejected,
            reason,
            response: response.to_vec(),
            changes: Vec::new(),
        };
        let mut response = Vec::new();
        let (changes, extra) = match op {
            Op::PanicLate { .. } | Op::PanicEarly { .. } => {
                let (response, changes) = (Vec::new(), Vec::new());
                return Evaluated { status: Status::Fault, reason: 0, response, changes };
            }
            Op::Close { account } => match self.balances.get(account) {
                None => return rejected(NO_ACCOUNT, &[]),
                Some(balance) => {
                    response.extend(balance.to_le_bytes());
                    (vec![(*account, None)], 0)
                }
            },
            Op::Mature { account } => match due_at(balance(account)) {
                Some(due) if due <= self.tip.1 => (vec![(*account, Some(balance(account) + 1))], 0),
                _ => return rejected(NOT_DUE, &[]),
            },
            Op::Deposit { account, amount, extra } => {
                let after = balance(account) + amount;
                response.extend(after.to_le_bytes());
                (vec![(*account, Some(after))], *extra)
            }
            Op::Transfer { from, amount, .. } if balance(from) < *amount => {
                return rejected(INSUFFICIENT, &balance(from).to_le_bytes());
            }
            Op::Transfer { from, to, amount, extra } => {
                let (left, right) = (balance(from) - amount, balance(to) + amount);
                response.extend(left.to_le_bytes());
                response.extend(right.to_le_bytes());
                (vec![(*from, Some(left)), (*to, Some(right))], *extra)
            }
        };
        response.extend(std::iter::repeat_n(extra, usize::from(extra)));
        if self.logic == NEXT_VERSION {
            response.push(0xee);
        }
        // D5: what counts is how many there were a window of slots ago.
        let (counts, capacity) = &self.counts[0];
        let no_room = changes.iter().any(|(account, state)| {
            let is_new = state.is_some() && !self.balances.contains_key(account);
            is_new && counts[self.home(*account)] >= *capacity as usize
        });
        if no_room {
            return rejected(EngineReason::NoRoom as u16, &[]);
        }
        Evaluated { status: Status::Applied, reason: 0, response, changes }
    }

    fn store(&mut self, op: &Op, changes: &[(u128, Option<u64>)]) {
        if changes.is_empty() {
            return;
        }
        let balances = Arc::make_mut(&mut self.balances);
        for (account, state) in changes {
            let before = match state {
                Some(balance) => balances.insert(*account, *balance),
                None => balances.remove(account),
            };
            let home = usize::from(self.agreed.routing.home_of(BANK, EntityId(*account)).0);
            self.at_home[home] += usize::from(state.is_some());
            self.at_home[home] -= usize::from(before.is_some());
            match op {
                Op::Deposit { amount, .. } => self.deposited += i128::from(*amount),
                Op::Mature { .. } => self.deposited += 1,
                Op::Close { .. } => self.deposited -= i128::from(before.unwrap_or(0)),
                _ => {}
            }
        }
    }

    fn home(&self, account: u128) -> usize {
        self.agreed.routing.home_of(BANK, EntityId(account)).0.into()
    }
}

pub(crate) fn ended(key: u128, status: Status, reason: u16, position: Position, response: &[u8]) -> Ended {
    Ended { key, status, first_status: status, reason, position, response: response.to_vec() }
}

/// As the Arbiter digests what a duplicate's key remembers: as an entity of domain 0, whose state is the response, or
/// the first eight bytes of its hash where it is too long to lie beside the key.
fn digest_first_response(digested: &mut Vec<u8>, ended: &Ended, has_check: bool, has_deadline: bool) {
    let response = &ended.response[..];
    let most = if ended.first_status == Status::Rejected { 14 } else { 16 };
    let hash = if has_check { Hash::of(response) } else { Hash::ZERO };
    let leaves_room: bool =
        response.len() <= 12 || matches!(response, [_, _, _, _, _, _, 0, 0, _, _, _, _, _, _, 0, 0]);
    let state =
        if response.len() <= most && (leaves_room || !has_deadline) { response } else { &hash.0[..8] };
    digested.push(1);
    digested.extend_from_slice(&ENGINE.0.to_le_bytes());
    digested.extend_from_slice(&ended.key.to_le_bytes());
    digested.extend_from_slice(&[1, state.len() as u8]);
    digested.extend_from_slice(state);
}

/// As the Arbiter digests what an event changed: how many, and each as domain, id, present, length, state.
fn digest_changes(digested: &mut Vec<u8>, changes: &[(u128, Option<u64>)], reaches: bool) {
    digested.push(changes.len() as u8);
    for (account, state) in changes {
        digested.extend_from_slice(&BANK.0.to_le_bytes());
        digested.extend_from_slice(&account.to_le_bytes());
        let state = state.map(|it| if reaches { state_of(*account, it) } else { it.to_le_bytes().into() });
        digest_state(digested, state.as_deref(), is_page(*account));
    }
}

/// What follows the id there.
pub(crate) fn digest_state(digested: &mut Vec<u8>, state: Option<&[u8]>, is_page: bool) {
    digested.push(u8::from(state.is_some()) + 2 * u8::from(is_page));
    let state = state.unwrap_or_default();
    digested.push(state.len().min(253) as u8);
    if state.len() >= 253 {
        digested.extend((state.len() as u16).to_le_bytes());
    }
    digested.extend(state);
}

/// Slots between the count that decides whether there is room and the slot it decides for (D5).
const ROOM_LAG_SLOTS: usize = 8;
