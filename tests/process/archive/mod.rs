//! A follower and a restore beside a store that loses, spoils, delays and refuses objects.
//!
//! A real replica is recorded once, at a dozen moments. Each run then lets the follower's own tasks follow those
//! moments in one thread, on a clock of its own. `ASSIZE_ARCHIVE_SEEDS=0..2000` runs other seeds.
//!
//! | file | is |
//! |---|---|
//! | `history.rs` | the recorded replica |
//! | `store.rs` | the store, its faults and the clock |
//! | `run.rs` | one run, and what must hold in it |
//! | `canaries.rs` | deliberate faults that a run must find |

#[cfg(feature = "canaries")]
mod canaries;
mod history;
mod run;
mod store;

use std::sync::Mutex;

use assize_test_support::sweep;

use history::History;

/// A canary is armed for the whole process.
static ALONE: Mutex<()> = Mutex::new(());

#[test]
fn y10_a_restore_has_the_promised_slot_or_an_alarm_stands() {
    let _alone = ALONE.lock();
    let given = std::env::var("ASSIZE_ARCHIVE_SEEDS").ok();
    let seeds = match given.as_ref().and_then(|seeds| seeds.split_once("..")) {
        Some((first, end)) => first.parse().unwrap()..end.parse().unwrap(),
        None => 0..sweep::cases(20),
    };
    let mut tally = run::Tally::default();
    for seed in seeds {
        if let Err(why) = run::run(History::recorded(), seed, &mut tally) {
            panic!("{why}\nASSIZE_ARCHIVE_SEEDS={seed}..{} makes the same choices again", seed + 1);
        }
    }
    println!("{tally:?}");
    assert!(given.is_some() || tally.alarms > 0 && tally.promises_kept > 0 && tally.pruned > 0, "{tally:?}");
}

#[test]
fn y10_an_alarm_stands_while_the_first_base_does_not_come() {
    let _alone = ALONE.lock();
    let alarm = run::alarm_without_a_base(History::recorded()).unwrap();
    assert!(alarm.as_ref().is_some_and(|text| text.contains("no base")), "{alarm:?}");
}

#[test]
fn y5_pruning_keeps_the_objects_that_a_listing_has_twice() {
    let _alone = ALONE.lock();
    run::run_calmly(History::recorded(), |store| store.lists_twice = true).unwrap();
}

#[test]
fn y10_names_that_no_follower_writes_disturb_none() {
    let _alone = ALONE.lock();
    let highest = u64::MAX;
    let strays = [
        "bases/1-1".to_owned(),
        format!("bases/{highest}-{highest}"),
        "slots/99999".to_owned(),
        format!("slots/{highest}"),
        "marks/1".to_owned(),
        format!("marks/{highest}"),
        "keys/7-notes".to_owned(),
        "pieces/notes".to_owned(),
    ];
    let plant = |store: &mut store::State| {
        for name in &strays {
            store.plant(name);
        }
    };
    run::run_calmly(History::recorded(), plant).unwrap();
}
