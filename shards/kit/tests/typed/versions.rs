//! One source with several versions, and the lock file that guards the old ones.

use assize_domain::{Domain, Notation, Payload};
use assize_kit::{Sandbox, Status, check_lock};
use assize_typed::*;
use serde_json::json;

use crate::{newest, payload, submit};

/// A source of the domain `meter`: what it adds to the first one, and its rule for `Use`.
macro_rules! meter {
    ($module:ident, $versions:expr, { $($fields:tt)* }, { $($new:tt)* }, { $($variants:tt)* },
     |$tx:ident, $id:ident, $units:ident| $rule:block, $timer:expr) => {
        mod $module {
            use assize_typed::*;

            #[derive(Entity)]
            #[entity(kind = 1, id = Text<20>, timer = timer)]
            pub(super) struct Meter {
                used: u32,
                $($fields)*
            }

            #[derive(Data)]
            pub(super) enum Event {
                Open { meter: Id<Meter>, $($fields)* },
                Use { meter: Id<Meter>, units: u16 },
                $($variants)*
            }

            #[derive(Reason)]
            #[allow(dead_code, reason = "not every version of the domain uses it")]
            pub(super) enum Refusal {
                Spent,
            }

            impl Logic for Event {
                const NAME: &str = "meter";
                const VERSIONS: Versions = $versions;
                type Response = Meter;
                type Reason = Refusal;

                #[allow(unreachable_patterns)]
                fn apply(self, $tx: &mut Tx) -> Result<Meter, Refusal> {
                    match self {
                        Event::Open { meter, .. } => $tx.create(meter, Meter { used: 0, $($new)* }),
                        Event::Use { meter: $id, units: $units } => $rule,
                        // A lock needs each event applied.
                        _ if *Self::VERSIONS.end() == 3 => Ok(Meter { used: 0, $($new)* }),
                        _ => reject(Refusal::Spent),
                    }
                }
            }

            fn timer(id: Id<Meter>, meter: &Meter) -> Option<(Time, Event)> {
                let timer: fn(Id<Meter>, &Meter) -> Option<Event> = $timer;
                timer(id, meter).map(|event| (Time(0), event))
            }
        }
    };
}

meter!(
    first,
    1..=1,
    {},
    {},
    {},
    |tx, id, units| { tx.update(id, |it| it.used += u32::from(units)) },
    |_, _| None
);

meter!(
    second,
    1..=3,
    { #[since(2)] limit: Option<u32>, #[since(3)] note: Option<u8>, },
    { limit: Some(50), note: None },
    { #[since(2)] Reset { meter: Id<Meter> }, },
    |tx, id, units| {
        require(tx.version() < 2 || tx.get(id)?.limit.is_none_or(|limit| u32::from(units) <= limit), Refusal::Spent)?;
        tx.update(id, |it| it.used += u32::from(units))
    },
    |_, _| None
);

meter!(
    other_rule,
    1..=1,
    {},
    {},
    {},
    |tx, id, units| { tx.update(id, |it| it.used += u32::from(units.min(1000))) },
    |_, _| None
);

meter!(
    other_field,
    1..=1, { limit: Option<u32>, }, { limit: None }, {},
    |tx, id, units| { tx.update(id, |it| it.used += u32::from(units)) },
    |_, _| None
);

meter!(
    added_field,
    1..=2, { #[added] limit: Option<u32>, }, { limit: None }, {},
    |tx, id, units| { tx.update(id, |it| it.used += u32::from(units)) },
    |_, _| None
);

meter!(
    endless_timer,
    1..=2, {}, {}, { #[since(2)] Reset { meter: Id<Meter> }, },
    |tx, id, units| { tx.update(id, |it| it.used += u32::from(units)) },
    |meter, _| Some(Event::Reset { meter })
);

meter!(
    underflow,
    1..=1,
    {},
    {},
    {},
    |tx, id, units| { tx.update(id, |it| it.used -= u32::from(units)) },
    |_, _| None
);

meter!(foreign_id, 1..=1, {}, {}, {}, |tx, _id, _units| { tx.get(Id::parse("fees").unwrap()) }, |_, _| None);

meter!(forgotten, 1..=1, { #[since(2)] limit: Option<u32>, }, { limit: None }, {}, |tx, id, _units| { tx.get(id) }, |_, _| None);

/// During an upgrade both programs evaluate version 1, and their outcomes are compared.
#[test]
fn a_new_program_runs_the_old_version_as_the_old_program_does() {
    let (mut old, mut new) = (Sandbox::<first::Event>::new(), Sandbox::<second::Event>::new());
    new.switch_to(1);
    for (event, status) in [
        (json!({"open": {"meter": "a", "limit": 5}}), Status::Invalid),
        (json!({"open": {"meter": "a"}}), Status::Applied),
        (json!({"use": {"meter": "a", "units": 60}}), Status::Applied),
        (json!({"reset": {"meter": "a"}}), Status::Invalid),
        (json!({"timer": {"entity": "meter:a", "event": {"reset": {"meter": "a"}}}}), Status::Invalid),
    ] {
        let event = payload::<second::Event>(event);
        let ending = old.submit_bytes(&event);
        assert_eq!((status, &ending), (ending.status, &new.submit_bytes(&event)));
    }
    new.switch_to(2);
    assert_eq!(submit(&mut new, json!({"use": {"meter": "a", "units": 60}})), Ok(json!({"used": 120})));
    assert_eq!(
        submit(&mut new, json!({"open": {"meter": "b", "limit": 1}})),
        Ok(json!({"used": 0, "limit": 50}))
    );
    assert_eq!(submit(&mut new, json!({"use": {"meter": "b", "units": 60}})), Err("spent"));
}

/// A key's body is a hash of these, so a retry gets its first answer.
#[test]
fn a_retry_has_the_same_bytes_after_an_upgrade() {
    let open = payload::<first::Event>(json!({"open": {"meter": "a"}}));
    assert_eq!(payload::<second::Event>(json!({"open": {"meter": "a", "limit": null}})), open);
    let mut new = Sandbox::<second::Event>::new();
    for (end, is_event) in
        [(&[0][..], false), (&[0, 0], false), (&[1, 5, 0, 0, 0, 0], false), (&[0, 1, 7], true)]
    {
        let event = Payload { version: 1, bytes: [&open.bytes, end].concat() };
        assert_eq!(new.submit_bytes(&event).status != Status::Invalid, is_event, "{end:?}");
        let json = newest::<second::Event>().event_to_json(1, &event.bytes);
        assert_eq!(json.map(payload::<second::Event>), is_event.then_some(event));
    }
}

#[test]
fn the_lock_takes_new_versions_and_refuses_changed_ones() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("meter.lock");
    let read = || std::fs::read_to_string(&path).unwrap();
    check_lock::<first::Event>(&path, None).unwrap();
    let first = read();
    for (refused, words) in [
        (check_lock::<other_rule::Event>(&path, None), "has another outcome"),
        (check_lock::<other_field::Event>(&path, None), "its types have changed"),
    ] {
        let said = refused.unwrap_err();
        assert!(
            said.contains(words) && said.contains("Add a version: set `const VERSIONS: Versions = 1..=2;`"),
            "{said}"
        );
    }
    assert_eq!(read(), first);
    check_lock::<second::Event>(&path, None).unwrap();
    assert!(read().starts_with(&first) && read().contains("\nversion 3\n"));
    assert!(
        check_lock::<first::Event>(&path, None)
            .unwrap_err()
            .contains("has version 2, which `VERSIONS` lacks")
    );
    std::fs::write(&path, &first[..first.len() / 2]).unwrap();
    assert!(check_lock::<first::Event>(&path, None).unwrap_err().contains("damaged"));
    check_lock::<other_rule::Event>(&path, Some(1)).unwrap();
    check_lock::<other_rule::Event>(&path, None).unwrap();
}

/// A replica with the old program would call an event with that field invalid.
#[test]
fn the_lock_takes_an_added_field_only_from_the_start() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("meter.lock");
    check_lock::<first::Event>(&path, None).unwrap();
    let said = check_lock::<added_field::Event>(&path, None).unwrap_err();
    assert!(said.contains("state meter.limit") && said.contains("`#[added]` is for modules"), "{said}");
    check_lock::<added_field::Event>(&path, Some(1)).unwrap();
    // Without the mark the field has the same schema, and other bytes.
    let said = check_lock::<other_field::Event>(&path, Some(2)).unwrap_err();
    assert!(said.contains("has another outcome"), "{said}");
}

#[test]
fn rules_that_panic_and_timers_that_stay_due_are_not_locked() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("meter.lock");
    for (refused, words) in [
        (check_lock::<underflow::Event>(&path, None), "subtract with overflow"),
        (check_lock::<foreign_id::Event>(&path, None), "used meter:fees, which the event does not hold"),
        // Version 1 lacks the timer's event, so it has no timer.
        (check_lock::<endless_timer::Event>(&path, None), "version 2 of meter: a timer stays due"),
    ] {
        let said = refused.unwrap_err();
        assert!(said.contains(words), "{said}");
    }
    assert!(!path.exists());
}

#[test]
fn a_since_needs_its_version() {
    let refused = Typed::<forgotten::Event>::of_version(1).map(|typed| typed.version());
    assert_eq!(refused, Err(TypedError::NoSuchVersion { domain: "meter", version: 2 }));
}
