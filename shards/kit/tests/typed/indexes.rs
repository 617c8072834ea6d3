//! Indexes, beside a sorted set.

use std::collections::{BTreeMap, BTreeSet};

use assize_domain::reach::IndexScan;
use assize_kit::{Dice, Kit, Sandbox};
use assize_typed::*;
use assize_wire::Hash;
use serde_json::{Value, json};

use crate::{payload, submit};

/// Its entries are long, so that few of them make a deep tree.
#[derive(Entity)]
#[entity(kind = 1, id = u64)]
#[index(ranked, order(rank, name), since = 2)]
struct Player {
    rank: i16,
    name: Text<90>,
    games: u32,
}

#[derive(Data)]
enum League {
    Rank {
        player: Id<Player>,
        rank: i16,
    },
    Leave {
        player: Id<Player>,
    },
    /// Removes 20 at most, while it scans them.
    #[since(3)]
    #[reach]
    Drop {
        any: Id<Player>,
        from: i16,
        below: i16,
    },
}

#[derive(Reason)]
enum Refusal {
    Nobody,
}

impl Logic for League {
    const NAME: &str = "league";
    const VERSIONS: Versions = 1..=3;
    type Response = List<Id<Player>, 20>;
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<Self::Response, Refusal> {
        let mut dropped = List::new();
        match self {
            League::Rank { player, rank } if tx.find(player).is_some() => {
                _ = tx.update(player, |it| (it.rank, it.games) = (rank, it.games + 1))?
            }
            League::Rank { player, rank } => {
                _ = tx.create(
                    player,
                    Player { rank, name: Text::truncated(format_args!("{:03}", player.number())), games: 0 },
                )?
            }
            League::Leave { player } => _ = tx.remove(player)?,
            League::Drop { from, below, .. } => {
                for player in tx
                    .scan(Player::ranked(), (from, Text::default())..(below, Text::default()))
                    .rev()
                    .take(20)
                {
                    tx.remove(player).and_then(|_| dropped.push(player))?;
                }
                require(!dropped.is_empty(), Refusal::Nobody)?;
            }
        }
        Ok(dropped)
    }
}

fn rank(player: u64, rank: i64) -> Value {
    json!({"rank": {"player": player, "rank": rank}})
}

#[test]
fn a11_a_tree_is_a_sorted_set_and_keeps_its_bytes() {
    let (mut league, mut dice, mut ranks, mut written) =
        (Sandbox::<League>::new(), Dice::new(7), BTreeMap::new(), Vec::new());
    for round in 0..3000 {
        let (player, low) = (dice.below(400), dice.below(600) as i64 - 300);
        let high = low + dice.below(80) as i64;
        let within = |low, high| {
            Vec::from_iter(
                BTreeSet::from_iter(ranks.iter().map(|(id, rank)| (*rank, *id)))
                    .range((low, 0)..(high, 0))
                    .map(|it| it.1),
            )
        };
        match dice.below(if round < 2500 { 100 } else { 30 }) {
            0 => {
                let expected = Vec::from_iter(within(low, high).into_iter().rev().take(20));
                assert_eq!(
                    submit(&mut league, json!({"drop": {"any": 0, "from": low, "below": high}}))
                        .unwrap_or(json!([])),
                    json!(expected)
                );
                ranks.retain(|id, _| !expected.contains(id));
            }
            reverse @ (1 | 2) => {
                let (after, until, reverse) = (vec![low.into()], vec![high.into()], reverse == 1);
                let mut found = league.scan_range(IndexScan {
                    index: "ranked".into(),
                    after,
                    until,
                    reverse,
                    limit: 3,
                    ..IndexScan::default()
                });
                if reverse {
                    found.reverse();
                }
                assert_eq!(
                    Vec::from_iter(found.iter().map(|it| it["id"].as_u64().unwrap())),
                    within(low + 1, high + 1)
                );
                league.check_indexes().unwrap();
            }
            3..30 => assert_eq!(
                submit(&mut league, json!({"leave": {"player": player}})).is_ok(),
                ranks.remove(&player).is_some()
            ),
            _ => {
                ranks.insert(player, low);
                for change in league.submit_bytes(&payload::<League>(rank(player, low))).changes {
                    written.extend(
                        change.entity.0.to_le_bytes().into_iter().chain(change.state.into_iter().flatten()),
                    );
                }
            }
        }
    }
    ranks.keys().for_each(|player| drop(submit(&mut league, json!({"leave": {"player": player}}))));
    league.check_indexes().unwrap();
    assert_eq!(
        Hash::of(&written).0[..4],
        [148, 130, 220, 158],
        "logs of earlier releases would replay otherwise"
    );
}

#[test]
fn a12_a_tally_shows_each_missing_entity_and_each_missing_page() {
    let (mut league, domain) = (Sandbox::<League>::new(), crate::newest::<League>());
    let changes =
        (0..100).flat_map(|player| league.submit_bytes(&payload::<League>(rank(player, 5))).changes);
    let states: BTreeMap<_, _> = changes.map(|change| (change.entity, change.state.unwrap())).collect();
    let reach = assize_domain::Domain::reach(&domain).unwrap();
    let tally = |states: &BTreeMap<_, Vec<u8>>| -> Option<i64> {
        states
            .iter()
            .map(|(entity, state)| reach.tally(*entity, state, &mut |page| states.get(&page).cloned()).ok())
            .sum()
    };
    assert!(tally(&states) == Some(0) && states.len() > 102);
    for gone in states.keys() {
        let mut rest = states.clone();
        rest.remove(gone);
        assert_eq!(tally(&rest).map(i64::signum), (!reach.is_page(*gone)).then_some(-1));
    }
}

#[test]
fn a12_an_update_of_other_fields_touches_no_page() {
    let mut league = Sandbox::<League>::new();
    assert_eq!(
        [5, 5, 6].map(|to| league.submit_bytes(&payload::<League>(rank(1, to))).changes.len()),
        [2, 1, 2]
    );
}

#[test]
fn a_new_index_gets_the_entities_that_exist() {
    let mut league = Sandbox::<League>::new();
    league.switch_to(1);
    (0..50).for_each(|player| {
        assert_eq!(league.submit_bytes(&payload::<League>(rank(player, 0))).changes.len(), 1)
    });
    league.switch_to(3);
    assert_eq!(league.scan("ranked", &[]).len(), 50);
    crate::reach::agree::<League>(Kit::new(crate::reach::domains::<League>));
}
