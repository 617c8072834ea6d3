//! What an event may reach, its limits, and what the lock sees of it.

use assize_domain::notation::Draw;
use assize_domain::{DomainRegistry, Notation};
use assize_kit::{Draft, Kit, Sandbox, Scenario, Status, check_lock_with};
use assize_typed::*;
use serde_json::json;

use crate::{newest, payload, submit};

#[derive(Entity)]
#[entity(kind = 1, id = (shelf: u8, place: u16), partition = shelf)]
#[index(by_count, equal(shelf), order(count))]
pub(crate) struct Bin {
    count: u8,
}

#[derive(Data)]
#[reach]
pub(crate) enum Shelves {
    Fill {
        first: Id<Bin>,
        bins: u8,
    },
    #[reach(kib = 1)]
    FillFew {
        first: Id<Bin>,
        bins: u8,
    },
    /// The fullest bin of one shelf says which bin of the other gains.
    Pass {
        from: Id<Bin>,
        to: Id<Bin>,
    },
    #[query]
    Count {
        first: Id<Bin>,
        bins: u16,
    },
    Stray {
        first: Id<Bin>,
        password: Text<8>,
        shelf: u8,
    },
}

#[derive(Reason)]
pub(crate) enum Refusal {
    Empty,
}

thread_local!(static STRAY_COUNT: std::cell::Cell<u8> = const { std::cell::Cell::new(1) });

impl Logic for Shelves {
    const NAME: &str = "shelves";
    type Response = u16;
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<u16, Refusal> {
        let add = |tx: &mut Tx, bin, count| {
            tx.update(bin, |it: &mut Bin| it.count = it.count.wrapping_add(count))
                .or_else(|_: Rejection<Refusal>| tx.create(bin, Bin { count }))
        };
        match self {
            Shelves::Fill { first, bins } | Shelves::FillFew { first, bins } => {
                (0..bins.into()).try_fold(0, |_, at| add(tx, Bin::id(first.key().0, at), 1).map(|_| at))
            }
            Shelves::Pass { from, to } => {
                let fullest = tx.scan(Bin::by_count(from.key().0), ..).next_back().ok_or(Refusal::Empty)?;
                let count = tx.remove(fullest)?.count;
                let gained = add(tx, Bin::id(to.key().0, count.into()), count)?.count;
                add(tx, Bin::id(from.key().0, gained.into()), 1).map(|it| it.count.into())
            }
            Shelves::Count { first, bins } => {
                Ok((0..bins).filter_map(|at| tx.find(Bin::id(first.key().0, at))).count() as u16)
            }
            Shelves::Stray { password, shelf, .. } => {
                require(password == "sesame", Refusal::Empty)?;
                add(tx, Bin::id(shelf, 0), STRAY_COUNT.get()).map(|_| 0)
            }
        }
    }
}

pub(crate) fn domains<L: Logic>() -> DomainRegistry {
    let mut domains = DomainRegistry::new();
    Typed::<L>::register(&mut domains, |_| true).unwrap();
    domains
}

/// Drawn events come to the same on any number of shards, and from a checkpoint.
pub(crate) fn agree<L: Logic>(kit: Kit) {
    let (domain, events) = (newest::<L>(), newest::<L>().schema().unwrap().events);
    let checked = kit.seeds(3).faults_expected().check(|dice, now| {
        let entity = dice.below(40);
        let event =
            Draw { below: &mut |bound| dice.below(bound), entity: &mut || entity, now }.event(&events);
        Draft::from_json(&domain, &event).unwrap()
    });
    checked.unwrap_or_else(|failure| panic!("{failure}"));
}

#[test]
fn a2_homes_run_events_together_beside_those_of_other_domains() {
    let kit = Kit::new(|| {
        let mut domains = domains::<Shelves>();
        domains.register(newest::<crate::Bank>()).unwrap();
        domains
    });
    let checked = kit.seeds(4).faults_expected().check(|dice, _| {
        let [one, other] = [(); 2].map(|()| format!("{}:0", dice.below(5)));
        match dice.below(8) {
            0 => Draft::from_json(&newest::<crate::Bank>(), &json!({"open": {"account": one}})),
            1 => {
                Draft::from_json(&newest::<crate::Bank>(), &json!({"deposit": {"account": one, "amount": 9}}))
            }
            2 => Draft::from_json(
                &newest::<crate::Bank>(),
                &json!({"transfer": {"from": one, "to": other, "amount": 5}}),
            ),
            3 => Draft::from_json(
                &newest::<Shelves>(),
                &json!({"fill": {"first": one, "bins": dice.below(9)}}),
            ),
            _ => Draft::from_json(&newest::<Shelves>(), &json!({"pass": {"from": one, "to": other}})),
        }
        .unwrap()
    });
    checked.unwrap_or_else(|failure| panic!("{failure}"));
}

#[test]
fn a1_an_id_of_another_partition_is_a_fault() {
    let stray =
        |shelf| payload::<Shelves>(json!({"stray": {"first": "1:7", "password": "sesame", "shelf": shelf}}));
    assert_eq!(
        [1, 2].map(|shelf| Sandbox::<Shelves>::new().submit_bytes(&stray(shelf)).status),
        [Status::Applied, Status::Fault]
    );
}

#[test]
fn a5_too_much_is_rejected_and_changes_nothing() {
    // Each change counts 23 bytes.
    for (event, most) in [("fill_few", 44), ("fill", 250), ("count", 2048)] {
        let mut shelves = Sandbox::<Shelves>::new();
        assert_eq!(
            submit(&mut shelves, json!({event: {"first": "1:0", "bins": most + 1}})),
            Err("too_much"),
            "{event}"
        );
        assert!(shelves.get("bin:1:0").is_null());
        submit(&mut shelves, json!({event: {"first": "1:0", "bins": most}})).unwrap();
    }
}

#[test]
fn the_lock_needs_each_event_applied_and_then_sees_a_changed_rule() {
    let folder = tempfile::tempdir().unwrap();
    let check = |scenarios: &[Scenario<Shelves>]| {
        check_lock_with(&folder.path().join("shelves.lock"), None, scenarios)
    };
    assert!(check(&[]).unwrap_err().contains("never seen `stray` applied"));
    check(&[|it| drop(submit(it, json!({"stray": {"first": "1:0", "password": "sesame", "shelf": 1}})))])
        .unwrap();
    STRAY_COUNT.set(2);
    assert!(check(&[]).unwrap_err().contains("with another response, state or timer"));
}
