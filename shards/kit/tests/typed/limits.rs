//! The limits of an event: no tree's shape decides them, a rule can ask for them, and a refusal names them (A14, A15).

use assize_kit::{Draft, Kit, Sandbox};
use assize_typed::*;
use serde_json::{Value, json};

use crate::reach::domains;
use crate::{newest, submit};

/// Four entries fill a page, so that few events make deep trees.
#[derive(Entity)]
#[entity(kind = 1, id = (tree: u16, number: u16), partition = 0)]
#[index(rings, equal(tree), order(padding, number))]
pub(crate) struct Ring {
    padding: Text<110>,
}

#[derive(Data)]
#[reach(kib = 60)]
pub(crate) enum Forest {
    /// Each of so many trees gets the ring with the number of `first`. So they all split at once.
    Grow { first: Id<Ring>, trees: u16 },
    /// The same for as many trees as fit, and then for the tree 9999.
    GrowAll { first: Id<Ring> },
    #[reach(kib = 1)]
    GrowFew { first: Id<Ring> },
    /// Reads the ids of one tree so often.
    #[query]
    Walk { first: Id<Ring>, times: u16 },
    #[query]
    Survey { first: Id<Ring> },
}

#[derive(Reason)]
pub(crate) enum Never {}

impl Logic for Forest {
    const NAME: &str = "forest";
    type Response = u32;
    type Reason = Never;

    fn apply(self, tx: &mut Tx) -> Result<u32, Never> {
        let grow = |tx: &mut Tx, tree, first: Id<Ring>| {
            tx.create(Ring::id(tree, first.key().1), Ring { padding: Text::truncated("x".repeat(110)) })
                .map(drop)
        };
        let mut count = 0;
        match self {
            Forest::Grow { first, trees } => (0..trees).try_for_each(|tree| grow(tx, tree, first))?,
            Forest::GrowAll { first } | Forest::GrowFew { first } => {
                while tx.fits::<[Ring; 2]>() {
                    grow(tx, count as u16, first)?;
                    count += 1;
                }
                grow(tx, 9999, first)?;
            }
            Forest::Walk { first, times } => {
                count = (0..times).map(|_| tx.scan(Ring::rings(first.key().0), ..).count() as u32).sum();
            }
            Forest::Survey { first } => {
                while tx.fits::<Ring>() && tx.find(Ring::id(count as u16, first.key().1)).is_none() {
                    count += 1;
                }
            }
        }
        Ok(count)
    }
}

pub(crate) fn grow(number: u16, trees: u16) -> Value {
    json!({"grow": {"first": format!("0:{number}"), "trees": trees}})
}

#[test]
fn a14_an_event_fits_whatever_the_shape_of_its_trees() {
    let mut forest = Sandbox::<Forest>::new();
    for number in 0..22 {
        assert_eq!(submit(&mut forest, grow(number, 250)), Ok(json!(0)), "ring {number}");
    }
    assert_eq!(submit(&mut forest, grow(22, 251)), Err("too_much"));
    assert_eq!(forest.last_reason_text(), "it changes 251 entities, and the limit is 250");
    forest.check_indexes().unwrap();
}

#[test]
fn a14_pages_that_outgrow_their_piece_come_to_the_same_on_any_number_of_shards() {
    let events = (0..6).map(|number| Draft::from_json(&newest::<Forest>(), &grow(number, 130)).unwrap());
    let checked = Kit::new(domains::<Forest>).seeds(1).check_these(&events.collect::<Vec<_>>());
    checked.unwrap_or_else(|failure| panic!("{failure}"));
}

#[test]
fn a14_a_scan_counts_its_entries_and_not_its_pages() {
    let mut forest = Sandbox::<Forest>::new();
    for number in 0..255 {
        submit(&mut forest, grow(number, 1)).unwrap();
    }
    // Each walk takes one step more than it has entries, to find its end.
    let walk = |times: u16| json!({"walk": {"first": "0:0", "times": times}});
    assert_eq!(submit(&mut forest, walk(256)), Ok(json!(255 * 256)));
    assert_eq!(submit(&mut forest, walk(257)), Err("too_much"));
    assert!(forest.last_reason_text().contains("more than 65536 times"), "{}", forest.last_reason_text());
}

#[test]
fn a15_a_rule_that_asks_what_fits_goes_to_the_limit_and_not_beyond() {
    let mut forest = Sandbox::<Forest>::new();
    assert_eq!(submit(&mut forest, json!({"grow_all": {"first": "0:1"}})), Ok(json!(249)));
    // A change takes 133 bytes, so 7 fit 1 KiB.
    assert_eq!(submit(&mut forest, json!({"grow_few": {"first": "0:2"}})), Ok(json!(6)));
    assert_eq!(submit(&mut forest, json!({"survey": {"first": "0:3"}})), Ok(json!(2048)));
}

#[test]
fn a15_too_much_names_its_limit_and_its_figure() {
    let mut shelves = Sandbox::<crate::reach::Shelves>::new();
    for (event, bins, words) in [
        ("fill_few", 45, "its changes take 1035 bytes, and its `#[reach(kib = …)]` allows 1024"),
        ("count", 2049, "it uses more than 2048 entities, which is the limit"),
    ] {
        assert_eq!(submit(&mut shelves, json!({event: {"first": "1:0", "bins": bins}})), Err("too_much"));
        assert_eq!(shelves.last_reason_text(), words);
        assert!(shelves.last_response().is_null(), "released clients know no such response");
    }
}
