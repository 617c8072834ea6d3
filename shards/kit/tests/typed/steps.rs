//! The steps that each call of a rule counts. Logs replay by them, so they never change.

use assize_kit::Sandbox;
use assize_typed::*;
use serde_json::json;

use crate::submit;

#[derive(Entity)]
#[entity(kind = 1, id = u32, partition = 0)]
struct Plain {}

#[derive(Entity)]
#[entity(kind = 2, id = u32, partition = 0)]
#[index(by_rank, order(rank))]
struct Ranked {
    rank: u32,
}

#[derive(Data)]
enum Call {
    Find,
    CreateAgain,
    Update,
    UpdateBesideIndex,
    UpdateInIndex,
    RemoveAndCreate,
}

#[derive(Data)]
enum Calls {
    Begin { plain: Id<Plain>, ranked: Id<Ranked> },
    Repeat { plain: Id<Plain>, ranked: Id<Ranked>, call: Call, times: u32 },
}

#[derive(Reason)]
enum Never {}

impl Logic for Calls {
    const NAME: &str = "calls";
    type Response = ();
    type Reason = Never;

    fn apply(self, tx: &mut Tx) -> Result<(), Never> {
        match self {
            Calls::Begin { plain, ranked } => {
                tx.create(plain, Plain {})?;
                tx.create(ranked, Ranked { rank: 0 }).map(drop)
            }
            Calls::Repeat { plain, ranked, call, times } => (0..times).try_for_each(|_| match call {
                Call::Find => tx.get(plain).map(drop),
                Call::CreateAgain => tx.create::<_, Never>(plain, Plain {}).map(drop).or(Ok(())),
                Call::Update => tx.update(plain, |_| {}).map(drop),
                Call::UpdateBesideIndex => tx.update(ranked, |_| {}).map(drop),
                Call::UpdateInIndex => tx.update(ranked, |it| it.rank += 1).map(drop),
                Call::RemoveAndCreate => tx.remove(ranked).and_then(|it| tx.create(ranked, it)).map(drop),
            }),
        }
    }
}

#[test]
fn a5_each_call_counts_its_steps() {
    let mut calls = Sandbox::<Calls>::new();
    submit(&mut calls, json!({"begin": {"plain": 1, "ranked": 1}})).unwrap();
    for (call, steps) in [
        ("find", 1),
        ("create_again", 2),
        ("update", 2),
        ("update_beside_index", 3),
        ("update_in_index", 5),
        ("remove_and_create", 6),
    ] {
        let repeat = |times: u32| json!({"repeat": {"plain": 1, "ranked": 1, "call": call, "times": times}});
        assert!(submit(&mut calls, repeat(65_536 / steps)).is_ok(), "{call}");
        assert_eq!(submit(&mut calls, repeat(65_536 / steps + 1)), Err("too_much"), "{call}");
    }
}
