//! The mark `numbered`, beside an index without it.

use std::collections::BTreeMap;

use assize_domain::reach::IndexScan;
use assize_domain::{Domain, EntityId};
use assize_kit::{Dice, Draft, Kit, Sandbox};
use assize_typed::Logic;
use assize_wire::Hash;
use assize_wire::outcome::Status;
use serde_json::{Value, json};

use crate::{newest, payload, submit};

/// One domain, with the mark that is given.
macro_rules! tills {
    ($module:ident $($mark:tt)*) => {
        mod $module {
            use core::ops::Bound;

            use assize_typed::*;

            #[derive(Entity)]
            #[entity(kind = 1, id = (shop: u16, till: u32, number: u64), partition = shop, history)]
            #[index(roll, equal(shop, clerk), order(day, number) $($mark)*)]
            #[index(by_day, equal(shop), order(day), since = 2)]
            pub(super) struct Slip {
                clerk: u8,
                day: u16,
                copies: u8,
            }

            #[derive(Data)]
            #[reach]
            pub(super) enum Tills {
                /// Prints so many slips from this one on, and takes all back if `regrets`.
                Print { slip: Id<Slip>, clerk: u8, day: u16, slips: u8, regrets: bool },
                Copy { slip: Id<Slip>, day: Option<u16> },
                Tear { slip: Id<Slip> },
                /// Moves so many of the first slips through this day to the end, with the day `to`.
                Turn { slip: Id<Slip>, through: u16, to: u16, slips: u8 },
                /// Each bit of `sides` takes a number from one end of the range.
                #[query]
                Read { slip: Id<Slip>, bounds: [(u8, u16, u64); 2], sides: u8 },
            }

            #[derive(Reason)]
            pub(super) enum Refusal {
                Regretted,
            }

            impl Logic for Tills {
                const NAME: &str = "tills";
                const VERSIONS: core::ops::RangeInclusive<u16> = 1..=3;
                type Response = List<u64, 100>;
                type Reason = Refusal;

                fn apply(self, tx: &mut Tx) -> Result<Self::Response, Refusal> {
                    let mut numbers = List::new();
                    match self {
                        Tills::Print { slip, clerk, day, slips, regrets } => {
                            let (shop, till, first) = slip.key();
                            _ = tx.attempt(|tx| {
                                for number in (first..=u64::MAX).take(slips.into()) {
                                    tx.create(Slip::id(shop, till, number), Slip { clerk, day, copies: 0 })?;
                                }
                                require(!regrets, Refusal::Regretted)
                            });
                        }
                        Tills::Copy { slip, day } => {
                            tx.update(slip, |it| *it = Slip { day: day.unwrap_or(it.day), copies: 1, ..*it })?;
                        }
                        Tills::Tear { slip } => _ = tx.remove(slip)?,
                        Tills::Turn { slip, through, to, slips } => {
                            let roll = || Slip::roll(slip.key().0, 0);
                            for first in tx.scan(roll(), ..=(through, u64::MAX)).take(slips.into()) {
                                let (shop, till, last) = tx.scan(roll(), ..).next_back().unwrap().key();
                                tx.create(Slip::id(shop, till, last + 1), Slip { clerk: 0, day: to, copies: 0 })?;
                                tx.remove(first)?;
                                numbers.push(first.key().2)?;
                            }
                        }
                        Tills::Read { slip, bounds, sides } => {
                            let [lower, upper] = bounds.map(|(form, day, number)| match form {
                                0 => Bound::Unbounded,
                                1 | 2 => Bound::Included((day, number)),
                                _ => Bound::Excluded((day, number)),
                            });
                            let mut scan = tx.scan(Slip::roll(slip.key().0, 0), (lower, upper));
                            let take = |bit: u8| if sides >> bit & 1 == 1 { scan.next_back() } else { scan.next() };
                            for id in (0..8).filter_map(take) {
                                numbers.push(id.key().2)?;
                            }
                        }
                    }
                    Ok(numbers)
                }
            }
        }
    };
}

tills!(plain);
tills!(numbered, numbered);

use numbered::Tills;

/// In the version that has only the index `roll`.
fn tills<L: Logic>() -> Sandbox<L> {
    let mut tills = Sandbox::new();
    tills.switch_to(1);
    tills
}

fn slip(number: u64) -> Value {
    json!([0, 7, number.to_string()])
}

fn print(slip: Value, day: u64, slips: u64, regrets: bool) -> Value {
    json!({"print": {"slip": slip, "clerk": 0, "day": day, "slips": slips, "regrets": regrets}})
}

fn turn(through: u64, to: u64, slips: u64) -> Value {
    json!({"turn": {"slip": slip(0), "through": through, "to": to, "slips": slips}})
}

fn roll() -> IndexScan {
    IndexScan { index: "roll".into(), equal: vec![0.into(), 0.into()], ..IndexScan::default() }
}

#[test]
fn a30_a_series_gives_what_a_tree_gives_within_any_bounds_from_both_ends_and_in_pages() {
    for first in [0, 1, 63, 64, 1 << 40] {
        let mut plain = tills::<plain::Tills>();
        let mut numbered = tills::<Tills>();
        let mut dice = Dice::new(first);
        // By number, from the first one on.
        let mut days = Vec::new();
        let mut both = |event: Value| {
            let answer = submit(&mut plain, event.clone()).unwrap();
            assert_eq!(submit(&mut numbered, event.clone()).unwrap(), answer, "{event}");
            answer.as_array().unwrap().len()
        };
        let mut found = 0;
        for day in 1..80 {
            let slips = 1 + dice.below(40);
            let regrets = day > 1 && dice.once_in(5);
            both(print(slip(first + days.len() as u64), day, slips, regrets));
            days.extend((0..slips).filter(|_| !regrets).map(|_| day));
            let turned = both(turn(dice.below(day + 1), day, dice.below(5)));
            days.extend((0..turned).map(|_| day));
            for _ in 0..25 {
                let near = dice.below(days.len() as u64);
                let bounds = [near, near + dice.below(9)].map(|at| {
                    let day = days.get(at as usize).map_or(day, |day| day + u64::from(dice.once_in(9)));
                    json!([dice.below(5), day, first + at])
                });
                found += both(json!({"read": {"slip": slip(0), "bounds": bounds, "sides": dice.below(256)}}));
            }
        }
        assert!(
            found > 5000 && days.len() > 64 * 18,
            "{found} found, and {} fill more than a leaf",
            days.len()
        );
        numbered.check_indexes().unwrap();
        for after in (0..80).step_by(7) {
            let until = vec![(after + dice.below(9)).into()];
            let limit = dice.below(9) as u16;
            let scan =
                IndexScan { after: vec![after.into()], until, reverse: after % 2 == 1, limit, ..roll() };
            assert_eq!(numbered.scan_range(scan.clone()), plain.scan_range(scan));
        }
    }
}

#[test]
fn a30_a_scan_gives_what_the_rules_add_within_its_bounds_meanwhile() {
    let mut tills = tills::<Tills>();
    submit(&mut tills, print(slip(62), 1, 2, false)).unwrap();
    assert_eq!(submit(&mut tills, turn(2, 2, 5)), Ok(json!([62, 63, 64, 65, 66])));
    assert_eq!(submit(&mut tills, turn(2, 3, 5)), Ok(json!([67, 68])));
    tills.check_indexes().unwrap();
}

#[test]
fn a29_whatever_would_break_a_series_is_a_fault_that_says_why_and_changes_nothing() {
    let mut tills = tills::<Tills>();
    submit(&mut tills, print(slip(5), 3, 3, false)).unwrap();
    for (event, words) in [
        (print(slip(9), 3, 1, false), "takes the number 8 next, not 9"),
        (print(slip(4), 3, 1, false), "takes the number 8 next, not 4"),
        (print(slip(8), 2, 1, false), "the number 8 must not come before 7"),
        (print(json!([0, 8, 8]), 3, 1, false), "may differ only in their number"),
        (print(json!([0, 8, 6]), 3, 1, false), "may differ only in their number"),
        (print(slip(u64::MAX), 3, 1, false), "the highest number"),
        (json!({"tear": {"slip": slip(6)}}), "which is 5"),
        (json!({"tear": {"slip": slip(7)}}), "which is 5"),
        (json!({"copy": {"slip": slip(7), "day": 4}}), "changed a field"),
        (json!({"copy": {"slip": slip(5), "day": 2}}), "takes the number 8 next, not 5"),
    ] {
        let ending = tills.submit_bytes(&payload::<Tills>(event.clone()));
        assert_eq!((ending.status, ending.changes.len()), (Status::Fault, 0), "{event}");
        let panic = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| submit(&mut tills, event)));
        let said = panic.unwrap_err().downcast::<String>().unwrap();
        assert!(said.contains(words) && said.contains("`roll`"), "{said}");
    }
    submit(&mut tills, json!({"copy": {"slip": slip(6)}})).unwrap();
    assert_eq!(Vec::from_iter(tills.scan_range(roll()).iter().map(|slip| slip["copies"].clone())), [0, 1, 0]);
}

#[test]
fn a29_a_series_that_loses_its_last_entity_leaves_no_page_and_may_begin_anywhere() {
    let mut tills = tills::<Tills>();
    submit(&mut tills, print(slip(63), 3, 3, false)).unwrap();
    for number in 63..66 {
        submit(&mut tills, json!({"tear": {"slip": slip(number)}})).unwrap();
        tills.check_indexes().unwrap();
    }
    submit(&mut tills, print(json!([0, 8, 2]), 1, 1, false)).unwrap();
    assert_eq!(tills.scan_range(roll()).len(), 1);
}

#[test]
fn a29_the_sweep_for_another_index_leaves_a_series_as_it_is() {
    let mut tills = tills::<Tills>();
    submit(&mut tills, print(slip(1), 3, 70, false)).unwrap();
    tills.switch_to(2);
    tills.sweep();
    tills.switch_to(3);
    tills.check_indexes().unwrap();
    assert_eq!([tills.scan_range(roll()).len(), tills.scan("by_day", &["0"]).len()], [70; 2]);
}

/// The states of 130 slips and of their pages.
fn printed() -> BTreeMap<EntityId, Vec<u8>> {
    let changes = tills::<Tills>().submit_bytes(&payload::<Tills>(print(slip(1), 3, 130, false))).changes;
    changes.into_iter().map(|change| (change.entity, change.state.unwrap())).collect()
}

#[test]
fn a29_a_series_stores_its_end_and_its_milestones_and_their_bytes_stay_as_they_are() {
    let domain = newest::<Tills>();
    let mut pages = printed();
    pages.retain(|entity, _| domain.reach().unwrap().is_page(*entity));
    let entry = |number| [0, 3, 0, 0, 0, 0, 0, 0, 0, number, 0, 0, 7, 0, 0, 0, number, 0, 0, 0, 0, 0, 0, 0];
    let root = [&[0; 7][..], &entry(64), &entry(128)].concat();
    let end = [&[255, 130, 0, 0, 0, 0, 0][..], &entry(130)].concat();
    let hash = u128::from_le_bytes(*Hash::of(b"\x01\x04roll\0\0\0").0.first_chunk().unwrap());
    let name = |hash: u128| EntityId(1 << 127 | hash << 40 >> 8);
    assert_eq!(pages, [(name(hash), root), (name(hash ^ 0x7c_15f3_9cc1 << 48), end)].into());
}

#[test]
fn a29_both_checks_show_each_missing_entity_and_each_missing_page() {
    let domain = assize_typed::Typed::<Tills>::of_version(1).unwrap();
    let reach = domain.reach().unwrap();
    let pass = |states: &BTreeMap<_, Vec<u8>>| {
        let mut page = |page| states.get(&page).cloned();
        let tally: Option<i64> =
            states.iter().map(|(entity, state)| reach.tally(*entity, state, &mut page).ok()).sum();
        [
            tally == Some(0),
            reach.check(&states.iter().map(|(entity, state)| (*entity, &state[..])).collect()).is_ok(),
        ]
    };
    let states = printed();
    assert_eq!(pass(&states), [true; 2]);
    for gone in states.keys() {
        let mut rest = states.clone();
        rest.remove(gone);
        assert_eq!(pass(&rest), [false; 2], "{gone}");
    }
}

#[test]
fn a30_the_shards_keep_and_search_a_series_as_plain_calls_do() {
    let domain = newest::<Tills>();
    let checked = Kit::new(crate::reach::domains::<Tills>).seeds(3).faults_expected().check(|dice, _| {
        let event = match dice.below(4) {
            0 => print(slip(0), 1, 100, false),
            _ => turn(dice.below(3), 2, dice.below(9)),
        };
        Draft::from_json(&domain, &event).unwrap()
    });
    checked.unwrap_or_else(|failure| panic!("{failure}"));
}
