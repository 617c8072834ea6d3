//! Drawn chains of changes agree with a plain model, under kills, restores to the middle and other numbers of shards.
//!
//! `ASSIZE_PROCESS_CHAINS` sets how many chains run.

use std::collections::BTreeMap;

use assize_test_modules::meters::{Amount, Meters, Number};
use assize_test_support::rng::Rng;
use serde_json::{Value, json};

use super::changes::{await_walk, finish, listed, publish};
use super::{new_key, put};
use crate::applications::resharding::reshard;
use crate::engine::Engine;
use crate::faces::post;
use crate::site::{Settings, Site};

/// All entities get a new layout at the very switch.
struct Model {
    meters: Meters,
    /// The numbers of each meter.
    states: BTreeMap<u64, Vec<u64>>,
    /// Some requests with their first answers.
    answered: Vec<(Value, Value)>,
}

impl Model {
    fn switch_to(&mut self, new: Meters) {
        if let Some(former) = new.former.as_ref().filter(|_| new.state.number > self.meters.state.number) {
            for state in self.states.values_mut() {
                let value = |(at, field): (usize, &Number)| match former.state.source_of(field) {
                    _ if at == new.state.amount_at => state[former.state.amount_at] * former.factor,
                    Some(at) => state[at],
                    None => field.first.into(),
                };
                *state = new.state.fields.iter().enumerate().map(value).collect();
            }
        }
        self.meters = new;
    }

    /// Sends events in any layout and under any name that the first event has had.
    fn send(&mut self, engine: &Engine, rng: &mut Rng, count: usize) {
        let Meters { state, event, amounts, is_drop_retired, .. } = &self.meters;
        let (mut requests, mut expected) = (Vec::new(), Vec::new());
        for _ in 0..count {
            let meter = rng.below(METERS);
            let (event, answer) = if rng.below(8) == 0 {
                let answer = match *is_drop_retired {
                    true => json!("retired"),
                    false => self.states.remove(&meter).map_or(json!("not_found"), |_| json!(0)),
                };
                (json!({"drop": {"meter": meter}}), answer)
            } else {
                let layout = &amounts[rng.below(amounts.len() as u64) as usize];
                let name = if rng.below(2) == 0 { "add" } else { &event.now };
                let amount = rng.below(50);
                let numbers = self
                    .states
                    .entry(meter)
                    .or_insert_with(|| state.fields.iter().map(|it| it.first.into()).collect());
                numbers[state.amount_at] += amount * layout.factor;
                (json!({name: {"meter": meter, &layout.name: amount}}), json!(numbers[state.amount_at]))
            };
            requests.push(json!({"domain": "meters", "key": new_key(), "event": event}));
            expected.push(answer);
        }
        assert_eq!(answers(engine, &requests), expected);
        self.answered.extend(requests.into_iter().zip(expected).take(10));
    }

    fn compare(&self, engine: &Engine) {
        let fields = &self.meters.state.fields;
        let shown = |(id, numbers): (&u64, &Vec<u64>)| {
            let mut json = json!({"id": id, "note": ""});
            for (field, number) in fields.iter().zip(numbers).filter(|(field, _)| !field.is_retired) {
                field.name.was.iter().chain([&field.name.now]).for_each(|name| json[name] = json!(number));
            }
            json
        };
        let by_id = |mut all: Vec<Value>| {
            all.sort_by_key(|state| state["id"].as_u64());
            all
        };
        let expected = Vec::from_iter(self.states.iter().map(shown));
        assert_eq!(by_id(listed(engine, &[])), expected);
        for (name, at) in &self.meters.indexes {
            let found = listed(engine, &["--index", name]);
            assert!(
                found.is_sorted_by_key(|state| state[&fields[*at].name.now].as_u64()),
                "{name}: {found:?}"
            );
            assert_eq!(by_id(found), expected, "{name}");
        }
        let (requests, first): (Vec<Value>, Vec<Value>) = self.answered.iter().cloned().unzip();
        assert_eq!(answers(engine, &requests), first);
    }
}

/// The response or the reason of each.
fn answers(engine: &Engine, requests: &[Value]) -> Vec<Value> {
    let answers = post(engine, None, &requests.into()).json();
    let told = |answer: &Value| match answer["status"].as_str() {
        Some("applied") => answer["response"].clone(),
        Some("rejected") => answer["reason_name"].clone(),
        _ => panic!("{answer}"),
    };
    answers.as_array().unwrap_or_else(|| panic!("{answers}")).iter().map(told).collect()
}

/// One or more changes at once. Names end with the number of the step.
fn draw(old: &Meters, rng: &mut Rng, step: usize) -> Meters {
    let mut new = old.clone();
    let mut once_in = |times| rng.below(times) == 0;
    if once_in(2) {
        let mut fields = Vec::from_iter(
            old.state
                .fields
                .iter()
                .filter(|it| !it.is_retired)
                .map(|it| Number::of(&it.name.now, it.bytes, it.first)),
        );
        let amount = old.state.fields[old.state.amount_at].name.now.clone();
        fields.retain(|field| field.name.now == amount || !once_in(3));
        // With one byte more or less, the marked bytes would read as the first layout.
        fields.insert(
            if once_in(2) { 0 } else { fields.len() },
            Number::of(&format!("new{step}"), if once_in(2) { 1 } else { 2 }, step as u8),
        );
        let amount_at = fields.iter().position(|field| field.name.now == amount).unwrap();
        fields[amount_at].bytes = if once_in(3) { 16 } else { 8 };
        let place = |(name, at): &(String, usize)| {
            Some((name.clone(), fields.iter().position(|it| it.name.now == old.state.fields[*at].name.now)?))
        };
        new.indexes = old.indexes.iter().filter_map(place).collect();
        new = new.migrated(fields, amount_at, if once_in(2) { 1 } else { 3 });
    } else if once_in(3) {
        new.state.fields[old.state.amount_at].name.change(&format!("renamed{step}"));
    } else if let Some(at) = (0..old.state.fields.len()).find(|at| *at != old.state.amount_at && once_in(3)) {
        new.state.fields[at].is_retired = true;
        new.indexes.retain(|(_, indexed)| *indexed != at);
    }
    new.indexes.retain(|_| !once_in(5));
    if let Some(at) = (0..new.state.fields.len()).find(|at| !new.state.fields[*at].is_retired && once_in(2)) {
        let name = if once_in(2) { "first" } else { "second" };
        new.indexes.retain(|(known, _)| known != name);
        new.indexes.push((name.into(), at));
    }
    if once_in(4) {
        new.amounts.iter_mut().for_each(|amount| amount.factor *= 2);
        new.amounts.push(Amount { name: format!("amount{step}"), bytes: 8, factor: 1 });
    } else if once_in(4) {
        new.amounts.push(Amount { bytes: 16, ..old.amount().clone() });
    }
    if once_in(5) {
        new.event.change(&format!("add{step}"));
    }
    if once_in(5) {
        new.kind.change(&format!("meter{step}"));
    }
    if once_in(3) {
        new.response_bytes = (!once_in(3)).then_some(if once_in(2) { 8 } else { 16 });
    }
    new.note_bytes += u16::from(once_in(3));
    new.is_drop_retired ^= once_in(6);
    new
}

/// What a chain runs on.
trait Replicas {
    fn leader(&mut self) -> &Engine;
    fn disturb(&mut self, rng: &mut Rng);
}

struct Single {
    sites: [Site; 1],
    engine: Option<Engine>,
}

impl Replicas for Single {
    fn leader(&mut self) -> &Engine {
        self.engine.get_or_insert_with(|| self.sites[0].start())
    }

    /// Kills the replica, and perhaps goes on from its backup.
    fn disturb(&mut self, rng: &mut Rng) {
        if let Some(engine) = self.engine.take_if(|_| rng.below(2) == 0) {
            engine.kill();
            if rng.below(2) == 0 {
                reshard(&mut self.sites, 1 + rng.below(4) as u16);
            }
        }
    }
}

fn run_chain(replicas: &mut impl Replicas, rng: &mut Rng) {
    let mut model = Model { meters: Meters::first(), states: BTreeMap::new(), answered: Vec::new() };
    publish(replicas.leader(), &model.meters);
    model.send(replicas.leader(), rng, METERS as usize);
    for step in 1..=STEPS {
        let new = draw(&model.meters, rng, step);
        println!("{}", new.description());
        loop {
            let answer = put(replicas.leader(), "meters", &new.file());
            assert!([200, 202].contains(&answer.status), "{}", answer.body);
            if answer.status == 200 {
                model.switch_to(new.clone());
            }
            model.send(replicas.leader(), rng, 60);
            replicas.disturb(rng);
            model.compare(replicas.leader());
            if answer.status == 200 {
                break;
            }
            await_walk(replicas.leader());
        }
    }
    finish(replicas.leader(), &model.meters);
    model.compare(replicas.leader());
}

fn chains() -> usize {
    std::env::var("ASSIZE_PROCESS_CHAINS").map_or(1, |chains| chains.parse().unwrap())
}

#[test]
fn z42_drawn_chains_of_changes_agree_with_a_plain_model() {
    let mut rng = Rng::announced("changes");
    for _ in 0..chains() {
        let site = Site::formatted(Settings { cores: vec![vec![0, 1]], ..Settings::small() });
        let mut single = Single { sites: [site], engine: None };
        run_chain(&mut single, &mut rng);
        single.engine.unwrap().stop();
        // It checks the indexes.
        reshard(&mut single.sites, 3);
    }
}

#[cfg(feature = "long")]
#[test]
fn z42_three_replicas_agree_on_drawn_chains_while_leaders_die() {
    use crate::cluster::{Cluster, Running};

    struct Three<'a> {
        cluster: &'a Cluster,
        running: Running<'a>,
    }

    impl Replicas for Three<'_> {
        fn leader(&mut self) -> &Engine {
            self.running.engine(self.cluster.leader())
        }

        fn disturb(&mut self, rng: &mut Rng) {
            let Three { cluster, running } = self;
            let victim = if rng.below(2) == 0 { cluster.leader() } else { rng.below(3) as usize };
            running.kill(victim);
            running.spawn(victim);
            running.engine(victim).wait_until_serving();
        }
    }

    let mut rng = Rng::announced("changes");
    for _ in 0..chains() {
        let cluster = Cluster::formatted();
        let mut replicas = Three { cluster: &cluster, running: Running::start(&cluster) };
        run_chain(&mut replicas, &mut rng);
        replicas.running.settle();
    }
}

const METERS: u64 = 700;
const STEPS: usize = 5;
