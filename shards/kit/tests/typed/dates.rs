//! Dates as the bounds of an index.

use assize_domain::Domain;
use assize_domain::reach::IndexScan;
use assize_kit::Sandbox;
use assize_typed::*;
use serde_json::{Value, json};

use crate::{newest, submit};

#[derive(Entity)]
#[entity(kind = 1, id = u64)]
#[index(by_time, order(at))]
#[index(by_end, order(end))]
#[index(by_label, order(label))]
#[index(at_time, equal(at))]
struct Visit {
    at: Time,
    end: Option<Time>,
    label: Text<30>,
}

#[derive(Data)]
enum Diary {
    Enter { visit: Id<Visit>, at: Time, label: Text<30> },
}

#[derive(Reason)]
enum Refusal {
    NoTime,
}

impl Logic for Diary {
    const NAME: &str = "diary";
    const VERSIONS: Versions = 1..=1;
    type Response = ();
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<(), Refusal> {
        let Diary::Enter { visit, at, label } = self;
        require(at.0 > 0, Refusal::NoTime)?;
        tx.create(visit, Visit { at, end: Some(at), label }).map(drop)
    }
}

/// An empty text is no bound.
fn between(index: &str, after: &str, until: &str) -> IndexScan {
    let bound = |text: &str| Vec::from_iter((!text.is_empty()).then(|| Value::from(text)));
    IndexScan { index: index.into(), after: bound(after), until: bound(until), ..IndexScan::default() }
}

#[test]
fn u33_a_date_is_a_bound_at_the_end_of_its_day() {
    let mut diary = Sandbox::<Diary>::new();
    let times = [
        "2026-11-30T23:59:59.999999999Z",
        "2026-12-01T00:00:00Z",
        "2026-12-31T23:00:00Z",
        "2026-12-31T23:59:59.999999999Z",
        "2027-01-01T00:00:00Z",
    ];
    for (visit, at) in times.into_iter().enumerate() {
        submit(&mut diary, json!({"enter": {"visit": visit, "at": at, "label": at}})).unwrap();
    }
    let mut visits =
        |scan: IndexScan| Value::from_iter(diary.scan_range(scan).iter().map(|it| it["id"].clone()));
    for index in ["by_time", "by_end"] {
        assert_eq!(visits(between(index, "2026-11-30", "2026-12-31")), json!([1, 2, 3]));
        assert_eq!(visits(between(index, "2026-11-30+01:00", "2026-12-31+01:00")), json!([0, 1]));
        assert_eq!(visits(between(index, "2026-12-31Z", "2026-12-31-05:00")), json!([4]));
        assert_eq!(visits(between(index, "", "2026-12-01T00:00:00Z")), json!([0, 1]));
    }
    assert_eq!(visits(between("by_label", "", "2026-12-31")), json!([0, 1]), "a text stays as it is");
}

#[test]
fn what_is_no_day_is_no_bound_and_no_day_equals_a_time() {
    let diary = newest::<Diary>();
    let reach = diary.reach().unwrap();
    // The last is what a URL makes of a plus that has no escape.
    for text in ["2026-02-30", "31.12.2026", "2026-12-31+25:00", "2026-12-31 01:00"] {
        assert!(reach.scan(&between("by_time", "", text)).is_err(), "{text}");
    }
    let at = |text: &str| reach.scan(&IndexScan { equal: vec![text.into()], ..between("at_time", "", "") });
    assert!(at("2026-12-31").is_err() && at("2026-12-31T00:00:00Z").is_ok());
}
