//! The mark `compact`.

use assize_domain::{Domain, Notation};
use assize_kit::{Kit, Sandbox};
use assize_typed::Logic;
use serde_json::{Value, json};

use crate::reach::{agree, domains};
use crate::{newest, payload, submit};

/// One domain, with the marks that are given.
macro_rules! meters {
    ($module:ident $($mark:tt)*) => {
        mod $module {
            use assize_typed::*;

            #[derive(Entity)]
            #[entity(kind = 1, id = u128, partition = 0)]
            pub(super) struct Owner {}

            #[derive(Entity)]
            #[entity(kind = 2, id = (site: u16, line: u32, number: u64), partition = site, wide $($mark)*)]
            #[index(by_drift, equal(site), order(drift))]
            pub(super) struct Meter {
                drift: i128,
                owner: Option<Id<Owner>>,
                totals: List<u128, 2>,
            }

            #[derive(Data)]
            pub(super) enum Meters {
                /// Returns the state before.
                Set { meter: Id<Meter>, state: Meter },
            }

            #[derive(Reason)]
            pub(super) enum Never {}

            impl Logic for Meters {
                const NAME: &str = "meters";
                type Response = Option<Meter>;
                type Reason = Never;

                fn apply(self, tx: &mut Tx) -> Result<Option<Meter>, Never> {
                    let Meters::Set { meter, state } = self;
                    let before = tx.find(meter);
                    match before {
                        Some(_) => tx.update(meter, |it| *it = state)?,
                        None => tx.create(meter, state)?,
                    };
                    Ok(before)
                }
            }
        }
    };
}

meters!(plain);
meters!(compact, compact);

fn set(meter: &str, drift: i128, owner: Option<&str>, totals: &[u128]) -> Value {
    let totals = Vec::from_iter(totals.iter().map(u128::to_string));
    json!({"set": {"meter": meter, "state": {"drift": drift.to_string(), "owner": owner, "totals": totals}}})
}

#[test]
fn a27_rules_and_readers_see_the_same_numbers_of_each_length_with_the_mark_and_without() {
    let mut plain = Sandbox::<plain::Meters>::new();
    let mut compact = Sandbox::<compact::Meters>::new();
    let numbers = (0..128).flat_map(|bit| [1_u128 << bit, (1 << bit) - 1, u128::MAX << bit]);
    for (at, number) in numbers.enumerate() {
        let meter = format!("65535:{}:{}", at % 5, u64::MAX);
        let event = set(&meter, number.cast_signed(), (at % 2 == 0).then_some("7"), &[!number, number]);
        assert_eq!(submit(&mut compact, event.clone()).unwrap(), submit(&mut plain, event).unwrap());
        assert_eq!(compact.get(&format!("meter:{meter}")), plain.get(&format!("meter:{meter}")));
        assert_eq!(compact.scan("by_drift", &["65535"]), plain.scan("by_drift", &["65535"]));
    }
    assert_eq!(compact.scan("by_drift", &["65535"]).len(), 5);
    compact.check_indexes().unwrap();
}

#[test]
fn a27_the_bytes_of_a_compact_state_and_its_name_stay_as_they_are() {
    let event = set("258:3:4", -2, None, &[0, 0x1_0000]);
    let bytes = payload::<compact::Meters>(event.clone());
    assert_eq!(bytes, payload::<plain::Meters>(event), "events keep their form");
    let change = Sandbox::<compact::Meters>::new().submit_bytes(&bytes).changes.remove(0);
    assert_eq!(change.entity.0.to_le_bytes(), [2, 1, 3, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 0, 2]);
    assert_eq!(change.state.unwrap(), [1, 3, 0, 2, 0, 3, 0, 0, 1]);

    let domain = newest::<compact::Meters>();
    assert_eq!(domain.placement(2).partition(change.entity), Some(258));
    assert_eq!(domain.entity_to_text(change.entity), "meter:258:3:4");
    assert!(domain.state_to_json(change.entity, &[1, 3, 0, 0]).is_some());
    for second_form in [&[2, 3, 0, 0, 0][..], &[&[17; 18][..], &[0, 0]].concat(), &[2, 3]] {
        assert_eq!(domain.state_to_json(change.entity, second_form), None);
    }
}

#[test]
fn a27_the_lock_refuses_to_add_or_remove_the_mark() {
    fn refuses<Before: Logic, After: Logic>() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("meters.lock");
        assize_kit::check_lock::<Before>(&path, None).unwrap();
        let why = assize_kit::check_lock::<After>(&path, None).unwrap_err();
        assert!(why.contains("the kind `meter` cannot get or lose the mark `compact`"), "{why}");
    }
    refuses::<plain::Meters, compact::Meters>();
    refuses::<compact::Meters, plain::Meters>();
}

#[test]
fn a27_the_shards_place_and_store_compact_kinds_as_plain_calls_do() {
    agree::<compact::Meters>(Kit::new(domains::<compact::Meters>));
}
