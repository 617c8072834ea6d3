//! The same source gives the same bytes compiled in and as a module (Z1). So do the templates in TypeScript (Z17).
//!
//! `tests/authors/run` builds the modules, and names their folder in `ASSIZE_MODULES`.

mod depot;

use std::collections::BTreeMap;

use assize_domain::calls::{CALL_TAG, Heard};
use assize_domain::notation::Draw;
use assize_domain::reach::ReachReason;
use assize_domain::{Domain, DomainRegistry, EntityId, Payload, StreamTime};
use assize_kit::{Books, Dice, Draft, Status};
use assize_module::{Candidate, Runtime, STACK_BYTES};
use assize_typed::{Logic, Typed};
use serde_json::{Value, json};

fn books(domain: impl Domain) -> Books {
    let mut domains = DomainRegistry::new();
    domains.register(domain).unwrap();
    Books::new(domains)
}

/// `sensible` may make a drawn event one that the rules take. Returns the events, each with its reason.
fn compare<L: Logic>(module: &str, runtime: Runtime, sensible: fn(&mut Value)) -> Vec<(Value, u16)> {
    let folder = std::env::var("ASSIZE_MODULES").expect("ASSIZE_MODULES");
    let candidate =
        Candidate::of(&std::fs::read(format!("{folder}/{module}.wasm")).unwrap(), runtime).unwrap();
    let compiled = || Typed::<L>::of_version(1).unwrap();
    let domains: [&dyn Domain; 2] = [&compiled(), &candidate.domain(1)];
    assert_alike(domains, |it| (it.description(), it.notation().unwrap().schema().unwrap().to_json(it)));
    assert_alike(domains, |it| {
        ((0..=255).map(|tag| it.placement(tag)).collect::<Vec<_>>(), it.reach().map(|it| it.indexes()))
    });
    let notation = domains[0].notation().unwrap();
    let schema = notation.schema().unwrap();
    let mut both = [books(compiled()), books(candidate.domain(1))];
    let mut dice = Dice::new(1);
    let mut entities = Dice::new(2);
    let mut timers = Vec::new();
    let mut states = BTreeMap::new();
    let mut changing = BTreeMap::new();
    let mut ended = Vec::new();
    let mut refunds = 0;
    for at in 0..6000 {
        let now = StreamTime((1_800_000_000 + at) * 1_000_000_000);
        let mut draw =
            Draw { below: &mut |bound| dice.below(bound), entity: &mut || at / 60 + entities.below(6), now };
        let mut event = draw.event(&schema.events);
        if !dice.once_in(4) {
            sensible(&mut event);
        }
        let mut payload = timers
            .pop_if(|_| dice.once_in(if domains[0].calls().is_some() { 4 } else { 40 }))
            .unwrap_or_else(|| notation.event_from_json(&event).unwrap())
            .bytes;
        if dice.once_in(8) {
            let at = dice.below(payload.len() as u64) as usize;
            payload[at] ^= 1 << dice.below(8);
        }
        let draft = Draft { domain: domains[0].id(), version: 1, payload };
        let [ending, of_module] = both.each_mut().map(|books| books.submit(&draft, now));
        let sent = notation.event_to_json(1, &draft.payload).unwrap_or_default();
        assert_eq!(ending, of_module, "{sent}");
        ended.push((sent, ending.reason));
        // Only the hook of a refused call changes two entities without being an event of the domain.
        refunds += usize::from(draft.payload[0] >= CALL_TAG && ending.changes.len() == 2);
        assert_alike(domains, |it| it.notation().unwrap().tells_effect(&ending.response));
        if ending.status == Status::Applied && !ending.changes.is_empty() {
            *changing.entry(draft.payload[0]).or_insert(0) += 1;
        }
        for change in ending.changes {
            if let Some(state) = &change.state {
                assert_alike(domains, |it| it.notation().unwrap().owner(change.entity, state));
                assert_alike(domains, |it| it.notation().unwrap().state_to_json(change.entity, state));
                assert_alike(domains, |it| it.timers()?.due(change.entity, state));
                let status = [200, 402, 500][dice.below(3) as usize];
                timers.extend(assert_alike(domains, |it| next_step(it, change.entity, state, status)));
            }
            states.insert(change.entity, change.state);
        }
    }
    candidate.check_invariants();
    assert!(refunds > 0 || domains[0].calls().is_none(), "no hook of a call has run");
    let states: BTreeMap<EntityId, &[u8]> =
        states.iter().filter_map(|(id, state)| Some((*id, state.as_deref()?))).collect();
    assert_eq!(domains[1].reach().map_or(Ok(()), |reach| reach.check(&states)), Ok(()));
    println!("{}: the events that have changed anything, by their first byte: {changing:?}", L::NAME);
    assert!(changing.values().filter(|count| **count >= 10).count() >= 6);
    ended
}

/// The event of a timer. For a call it is the step that a leader would take next, whose receiver gives this status.
fn next_step(domain: &dyn Domain, entity: EntityId, state: &[u8], status: u16) -> Option<Payload> {
    let event = domain.timers()?.event(entity, state);
    match domain.calls().and_then(|calls| Some((calls, calls.request(entity, state)?))) {
        Some((calls, request)) if request.attempt == 0 => Some(calls.attempt(entity, 0)),
        Some((calls, request)) => Some(calls.report(&request, &Heard::Response { status, body: b"{}" })),
        None => event,
    }
}

#[track_caller]
fn assert_alike<T: PartialEq + std::fmt::Debug>(
    domains: [&dyn Domain; 2],
    ask: impl Fn(&dyn Domain) -> T,
) -> T {
    let [compiled, of_module] = domains.map(ask);
    assert_eq!(compiled, of_module);
    compiled
}

#[test]
fn z1_the_bank_gives_the_same_bytes_as_a_module() {
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
    thread.spawn(|| compare::<bank::Bank>("bank", Runtime::Compiler, |_| {})).unwrap().join().unwrap();
}

/// Two accounts in one set of books with one currency, and few of the options.
fn plain(event: &mut Value) {
    for (name, value) in event.as_object_mut().into_iter().flatten() {
        *value = match (name.as_str(), value.take()) {
            ("currency", _) => json!("EUR"),
            ("debit", _) => json!("a"),
            ("credit", _) => json!("b"),
            ("account", Value::String(id)) => {
                json!(if id.ends_with(['1', '3', '5', '7']) { "a" } else { "b" })
            }
            ("transfer", Value::String(id)) => json!(id.rsplit(':').next()),
            ("limit", _) => json!("none"),
            ("at" | "balancing", _) => Value::Null,
            ("through", _) => json!("2020-01-01T00:00:00Z"),
            ("if_empty", _) => json!(true),
            (_, other) => other,
        };
        plain(value);
    }
    event.as_array_mut().into_iter().flatten().for_each(plain);
}

#[test]
fn z1_the_ledger_gives_the_same_bytes_as_a_module() {
    compare::<ledger::Ledger>("ledger", Runtime::Interpreter, plain);
}

#[test]
fn z17_the_bank_gives_the_same_bytes_in_typescript() {
    compare::<bank::Bank>("bank-typescript", Runtime::Interpreter, |_| {});
}

#[test]
fn z17_the_ledger_gives_the_same_bytes_in_typescript() {
    compare::<ledger::Ledger>("ledger-typescript", Runtime::Interpreter, plain);
}

#[test]
fn z1_all_other_features_give_the_same_bytes_as_a_module() {
    // The dice alone take no parcel that exists beyond the limit on steps.
    let ended = compare::<depot::Depot>("depot", Runtime::Interpreter, |event| {
        if let Some(more) = event.pointer_mut("/churn/more").filter(|more| **more == 40) {
            *more = json!(41);
        }
    });
    let at_limit = ended.iter().filter(|(event, _)| matches!(event["churn"]["more"].as_u64(), Some(40..44)));
    let reasons: Vec<u16> = at_limit.map(|(_, reason)| *reason).collect();
    let is_of_limit = |reason: &u16| ReachReason::from_number(*reason).is_some();
    assert!(reasons.contains(&0) && reasons.iter().any(is_of_limit), "{reasons:?}");
}
