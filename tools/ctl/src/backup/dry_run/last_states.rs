//! What a publish would do to the entities that exist: its new indexes and its new sweeps meet each of them (Z22).
//!
//! Each event of a sweep runs on the last states, and its result is dropped.

use std::sync::Arc;

use assize_domain::reach::{KindSweep, Transition};
use assize_domain::{Entities, EntityId, Event, Payload};
use assize_node::agreed::Agreed;
use assize_node::retrace::{Retrace, RetraceError};
use assize_node::sweep::{Job, Sweep};
use assize_wire::event::encode_event;
use assize_wire::outcome::Status;
use assize_wire::{EventKey, StreamTime};

use super::example::answer;
use super::new_rules::{NewRules, Scratch, Sent};
use super::past::Past;
use crate::backup::indexes::{each_entity, name_of};
use crate::backup::sweeps::{Offline, unfinished};
use crate::exit::Ended;
use crate::print::on_one_line;
use crate::stopped::entity;

/// The entities of which one thing holds, and the first of them in words.
#[derive(Default)]
struct Cases {
    count: u64,
    first: String,
}

impl Cases {
    fn add(&mut self, words: impl FnOnce() -> String) {
        self.count += 1;
        if self.count == 1 {
            self.first = words();
        }
    }

    fn and_others(&self) -> String {
        if self.count > 1 { format!(", and {} more", self.count - 1) } else { String::new() }
    }
}

/// What a sweep's event does.
enum Swept {
    Nothing,
    /// The first state that it changes, in words.
    Changes(String),
    /// Why it is not applied.
    Fails(String),
}

/// A sentence for each thing that would change or fail.
pub(super) fn try_on(states: &mut Retrace, agreed: &Agreed, rules: &NewRules) -> Result<Vec<String>, Ended> {
    let mut findings = Vec::new();
    if unfinished(states, agreed, rules.old)?.iter().any(|job| matches!(job, Job::Send(_))) {
        findings.push("A backfill had not ended by then. The rest of it was not tried.".to_owned());
    }
    let domain = rules.domain();
    let Some(reach) = domain.reach().filter(|reach| reach.may_misfit() || !reach.sweeps().is_empty()) else {
        return Ok(findings);
    };
    let sweeps = not_begun(states, agreed, rules)?;
    if sweeps.len() < reach.sweeps().len() {
        findings.push(
            "A backfill has run before, and would go on where it stopped. It was not tried.".to_owned(),
        );
    }
    let [mut misfits, mut changes, mut failures]: [Cases; 3] = Default::default();
    let mut events: u64 = 0;
    let mut scratch = Scratch::default();
    each_entity(states, agreed, domain, |states, entity, state| {
        let name = || name_of(domain, entity, state);
        if let Some(index) = reach.misfit(entity, state).filter(|_| reach.may_misfit()) {
            misfits.add(|| format!("`{index}` has no place for {}", name()));
        }
        if let Some(event) = sweeps.iter().find_map(|sweep| reach.sweep(*sweep, entity, state)) {
            events += 1;
            match run(&event, states, agreed, rules, &mut scratch)? {
                Swept::Nothing => {}
                Swept::Changes(what) => changes.add(|| format!("That for {} leaves {what}", name())),
                Swept::Fails(why) => failures.add(|| format!("{} ({why})", name())),
            }
        }
        Ok(())
    })?;
    if misfits.count > 0 {
        findings.push(format!(
            "The publish would fail: the new index {}{}.",
            misfits.first,
            misfits.and_others()
        ));
    }
    if let Cases { count: count @ 1.., first } = changes {
        findings.push(format!(
            "The new backfill would change states with {count} of its {events} events. {first}."
        ));
    }
    if failures.count > 0 {
        findings.push(format!("The new backfill would wait at {}{}.", failures.first, failures.and_others()));
    }
    Ok(findings)
}

/// The new sweeps that no earlier publish has begun. Only those meet each entity.
fn not_begun(states: &mut Retrace, agreed: &Agreed, rules: &NewRules) -> Result<Vec<KindSweep>, Ended> {
    let mut offline = Offline { states, agreed, publish: &mut |_| unreachable!("it only reads") };
    let mut sweeps = Vec::new();
    for mut sweep in Sweep::all_of(&Arc::new(rules.domains.clone()), rules.new, agreed, 0) {
        offline.catch_up(&mut sweep)?;
        if let Job::Send(of_kind) = sweep.job()
            && !sweep.bookmark().is_stored
        {
            sweeps.push(of_kind);
        }
    }
    Ok(sweeps)
}

fn run(
    payload: &Payload,
    states: &mut Retrace,
    agreed: &Agreed,
    rules: &NewRules,
    scratch: &mut Scratch,
) -> Result<Swept, RetraceError> {
    let domain = rules.old.domain;
    let mut bytes = Vec::new();
    let encoded =
        encode_event(&mut bytes, EventKey(0), StreamTime(0), domain, payload.version, &payload.bytes);
    let event = encoded.ok().and_then(|_| Event::parse(&bytes).ok()).map(|(event, _)| event);
    let Some(event) = event.filter(|event| rules.domain().entities(event, &mut Entities::new()).is_ok())
    else {
        return Ok(Swept::Fails(Status::Invalid.to_string()));
    };
    let now = states.tip().time;
    let mut failure = None;
    let mut read =
        |id: EntityId| states.state(agreed, domain, id).map_err(|error| failure = Some(error)).ok()?;
    let tried = rules.run(
        Sent { event, key: event.key(), by: Default::default(), now },
        &Past::before(std::iter::empty(), &mut read),
        scratch,
    );
    let changed = tried.run.changes().find(|it| it.before != it.after && !rules.is_page(it.entity));
    let swept = match (&tried.fault, changed) {
        (Some(why), _) => Swept::Fails(format!("fault: {}", on_one_line(why))),
        _ if tried.run.ended.0 != Status::Applied => Swept::Fails(answer(event, tried.run, rules)),
        (_, Some(Transition { entity, after: after @ Some(_), .. })) => {
            Swept::Changes(entity::state(domain, entity, after, &rules.domains).to_string())
        }
        (_, Some(Transition { entity, before, .. })) => {
            Swept::Changes(format!("no {}", name_of(rules.domain(), entity, before.unwrap_or_default())))
        }
        (_, None) => Swept::Nothing,
    };
    failure.map_or(Ok(swept), Err)
}
