//! A tree beside a sorted set, and damaged trees beside their check.

use alloc::collections::BTreeSet;
use alloc::vec;

use assize_domain::reach::{Call, Change, Draft, Loaded, Reach, Scope, Source};
use assize_domain::{Event, Homes, StreamTime, Verdict};
use assize_wire::event::EVENT_HEADER_BYTES;
use assize_wire::outcome::Status;

use super::*;

#[test]
fn a11_long_entries_make_a_deep_tree_that_is_a_sorted_set() {
    for seed in 0..6 {
        assert!(grow_and_empty(ENTRY_BYTES_MAX, 120, seed) >= 3);
    }
}

#[test]
fn a11_entries_that_fill_a_page_to_its_last_byte_are_a_sorted_set() {
    for seed in 0..3 {
        // Five cells fill a leaf of the first tree, and an inner page of the second.
        assert!(grow_and_empty(101, 80, seed) >= 2);
        assert!(grow_and_empty(95, 80, seed) >= 2);
    }
}

#[test]
fn a11_short_entries_are_a_sorted_set() {
    assert!(grow_and_empty(2, 520, 0) >= 1);
    assert!(grow_and_empty(24, 400, 2) >= 2);
}

#[test]
fn a25_a_tree_with_a_tail_is_a_sorted_set() {
    for seed in 0..3 {
        assert!(grow_and_empty_in(Store::with_tail(ENTRY_BYTES_MAX), 120, seed) >= 2);
        assert!(grow_and_empty_in(Store::with_tail(101), 60, seed) >= 1);
    }
    assert!(grow_and_empty_in(Store::with_tail(24), 300, 1) >= 1);
}

#[test]
fn a25_an_entry_that_rises_reads_one_page_and_only_it_is_digested_and_the_bytes_stay_as_they_are() {
    let mut store = Store::with_tail(30);
    for number in 0..2000 {
        let rising = entry(number, 30);
        if number % 16 > 0 {
            assert!(store.run(1, &|view| store.tree.insert(view, &rising)).is_some(), "{number}");
            assert_eq!(store.digested_by(&rising), [rising.to_vec()]);
        }
        store.insert(&rising);
    }
    let full = store.pages.values().filter(|page| page[0] == 0 && page.len() == HEAD_BYTES + 16 * 30);
    assert_eq!(full.count(), 125);
    let all =
        store.pages.iter().flat_map(|(name, page)| name.0.to_le_bytes().into_iter().chain(page.clone()));
    assert_eq!(
        assize_wire::Hash::of(&all.collect::<Vec<u8>>()).0[..4],
        [119, 120, 176, 174],
        "logs would replay otherwise"
    );
}

#[test]
fn a28_an_append_without_a_load_comes_to_the_same_whatever_the_event_does_next() {
    let mut loading = Store::with_tail(101);
    let tree = loading.tree;
    for last in (10..130).step_by(10) {
        loading.insert(&entry(last, 101));
        let showing = Store { shows: true, ..loading.clone() };
        let needs_no_load = showing.run(0, &|view| tree.insert(view, &entry(last + 1, 101))).is_some();
        assert_eq!(needs_no_load, last % 50 > 0, "only a full tail is loaded");
        // Each digit of a case is one step.
        for case in 0..5_u16.pow(4) {
            let rules = |view: View<'_>| {
                let mut savepoint = view.savepoint();
                for step in 0..4 {
                    match case / 5_u16.pow(step.into()) % 5 {
                        0 => tree.insert(view, &entry(last + 1 + step, 101)),
                        1 => tree.insert(view, &entry(last - 1 - step, 101)),
                        2 => {
                            let highest = tree.seek(view, Bound::Unbounded, true, &|_| {});
                            highest.inspect(|highest| tree.remove(view, highest));
                        }
                        3 => savepoint = view.savepoint(),
                        _ => {
                            view.roll_back(savepoint);
                            savepoint = view.savepoint();
                        }
                    }
                }
            };
            let [mut expected, mut found] =
                [&loading, &showing].map(|store| store.run(usize::MAX, &rules).unwrap());
            let digested = |change: Change<'_>| {
                (change.entity, change.is_append, change.appended().or(change.state).map(<[u8]>::to_vec))
            };
            assert!(
                found.result().1.map(digested).eq(expected.result().1.map(digested)),
                "case {case} after {last}"
            );
        }
    }
}

#[test]
fn a28_pages_that_were_not_loaded_count_and_are_folded_whole() {
    let mut loading = Store::with_tail(101);
    let tree = loading.tree;
    // Their entries would fit a piece, and the whole pages do not.
    let insert_in_all = |view: View<'_>, number| {
        for root in 0..200 {
            Tree { root: EntityId(tree.root.0 + root), ..tree }.insert(view, &entry(number, 101));
        }
    };
    for number in 0..4 {
        loading.change(&|view| insert_in_all(view, number));
    }
    let showing = Store { shows: true, ..loading.clone() };
    let expected = loading.run(usize::MAX, &|view| insert_in_all(view, 4)).unwrap().pages_digest().unwrap();
    assert_eq!(showing.run(0, &|view| insert_in_all(view, 4)).unwrap().pages_digest(), Some(expected));
}

#[test]
fn a25_a_tail_that_has_decayed_shows_in_the_digest_of_the_event_that_makes_it_a_leaf() {
    let mut store = Store::with_tail(30);
    (0..16).for_each(|number| store.insert(&entry(number, 30)));
    let mut decayed = store.clone();
    decayed.pages.get_mut(&store.tree.name(TAIL)).unwrap()[HEAD_BYTES + 5] ^= 1;
    assert_ne!(decayed.digested_by(&entry(16, 30)), store.digested_by(&entry(16, 30)));
}

#[test]
fn a25_the_check_names_a_tail_that_is_missing_or_lies_below_its_tree() {
    let mut store = Store::with_tail(30);
    (0..20).for_each(|number| store.insert(&entry(number, 30)));
    let tail = store.tree.name(TAIL);
    store.pages.get_mut(&tail).unwrap()[HEAD_BYTES + 1] = 3;
    assert!(store.entries().unwrap_err().contains("cell 0 out of order"));
    store.pages.remove(&tail);
    assert!(store.entries().unwrap_err().contains("is missing"));
}

#[test]
fn a11_the_check_names_each_damage() {
    // The root has the leaves 1, 2 and 3. They begin with the entries 0, 4 and 8.
    const WIDTH: usize = ENTRY_BYTES_MAX;
    const SECOND_CELL: usize = HEAD_BYTES + WIDTH + NUMBER_BYTES;
    let mut store = Store::new(WIDTH);
    for number in 0..10 {
        store.insert(&entry(number, WIDTH));
    }
    let finds = |page: u64, words: &str, damage: fn(&mut Vec<u8>)| {
        let mut damaged = store.clone();
        damage(damaged.pages.get_mut(&store.tree.name(page)).unwrap());
        let found = damaged.entries().unwrap_err();
        assert!(found.contains(words), "{words}: {found}");
    };
    assert_eq!(store.entries().unwrap().len(), 10);
    finds(1, "has 7 bytes", |leaf| leaf.truncate(HEAD_BYTES));
    finds(1, "has 607 bytes", |leaf| leaf.extend([0; WIDTH]));
    finds(1, "ends within a cell", |leaf| leaf.truncate(100));
    finds(0, "has level 0, not 1", |root| root[0] = 2);
    finds(2, "is no root", |leaf| leaf[1] = 1);
    finds(0, "above the root's count of 2", |root| root[1] = 2);
    finds(1, "cell 1 out of order", |leaf| leaf[HEAD_BYTES + WIDTH..][..WIDTH].fill(0));
    finds(0, "cell 3 out of order", |root| root[SECOND_CELL + 1] = 2);
    finds(0, "cell 0 out of order", |root| root[SECOND_CELL + 1] = 5);
    finds(0, "reached twice", |root| root[SECOND_CELL + WIDTH] = 1);
    finds(0, "1 pages have leaked", |root| root.truncate(root.len() - WIDTH - NUMBER_BYTES));
}

#[test]
#[should_panic(expected = "an entry of 3 bytes in a tree of width 4")]
fn a11_an_entry_of_another_width_is_refused() {
    Store::new(4).insert(&entry(1, 3));
}

/// Fills a tree up to so many entries and empties it, twice. Returns the highest level that its root has had.
fn grow_and_empty(width: usize, entries_max: usize, seed: u64) -> u8 {
    grow_and_empty_in(Store::new(width), entries_max, seed)
}

fn grow_and_empty_in(mut store: Store, entries_max: usize, seed: u64) -> u8 {
    let width = store.tree.width;
    let mut model = BTreeSet::new();
    let mut dice = Dice(seed);
    let mut level_max = 0;
    for phase in 0..4 {
        let grows = phase % 2 == 0;
        let mut step: u16 = 0;
        while model.len() != if grows { entries_max } else { 0 } {
            step += 1;
            // Rising entries split a page at its end. Falling ones get below the first cell of inner pages.
            let number = match (seed + phase / 2) % 3 {
                0 => dice.below(4 * entries_max) as u16,
                1 => step + dice.below(3) as u16,
                _ => u16::MAX - step - dice.below(3) as u16,
            };
            let drawn = entry(number, width);
            if (dice.below(8) > 0) == grows {
                store.insert(&drawn);
                model.insert(drawn);
            } else {
                // One in eight is probably not there.
                let near = model.range(drawn..).next().or(model.first()).filter(|_| dice.below(8) > 0);
                let gone = near.copied().unwrap_or(drawn);
                store.remove(&gone);
                model.remove(&gone);
            }
            let place = format!("width {width}, seed {seed}, phase {phase}, step {step}");
            let entries = store.entries().unwrap_or_else(|why| panic!("{place}: {why}"));
            assert!(entries.into_iter().eq(model.iter().map(|entry| &entry[..])), "{place}: other entries");
            let bound = model.iter().nth(dice.below(model.len() + 1)).unwrap_or(&drawn);
            compare_seeks(&store, &model, bound, &place);
            level_max = level_max.max(store.pages.get(&store.tree.root).map_or(0, |root| root[0]));
        }
    }
    level_max
}

fn compare_seeks(store: &Store, model: &BTreeSet<Entry>, bound: &Entry, place: &str) {
    store.run(usize::MAX, &|view| {
        for from in [Bound::Included(bound), Bound::Excluded(bound), Bound::Unbounded] {
            let above = model.range((from, Bound::Unbounded)).next();
            let below = model.range((Bound::Unbounded, from)).next_back();
            assert!(store.tree.seek(view, from, false, &|_| {}).as_ref() == above, "{place}: upwards");
            assert!(store.tree.seek(view, from, true, &|_| {}).as_ref() == below, "{place}: in reverse");
        }
    });
}

fn entry(number: u16, width: usize) -> Entry {
    let mut entry = Entry::of(&number.to_be_bytes());
    entry.fill(number as u8, width);
    entry
}

/// One tree, and all its pages.
#[derive(Clone)]
struct Store {
    tree: Tree,
    pages: BTreeMap<EntityId, Vec<u8>>,
    changes: usize,
    /// Its source shows pages (A28).
    shows: bool,
}

impl Store {
    fn new(width: usize) -> Store {
        Store {
            tree: Tree { root: EntityId(1 << 127), width, has_tail: false },
            pages: BTreeMap::new(),
            changes: 0,
            shows: false,
        }
    }

    fn with_tail(width: usize) -> Store {
        let store = Store::new(width);
        Store { tree: Tree { has_tail: true, ..store.tree }, ..store }
    }

    /// The bytes that the piece of an insert would have of each page.
    fn digested_by(&self, entry: &[u8]) -> Vec<Vec<u8>> {
        let mut draft = self.run(usize::MAX, &|view| self.tree.insert(view, entry)).unwrap();
        draft.result().1.map(|change| change.state.unwrap()[change.unchanged..].to_vec()).collect()
    }

    fn insert(&mut self, entry: &[u8]) {
        let tree = self.tree;
        self.change(&|view| tree.insert(view, entry));
    }

    fn remove(&mut self, entry: &[u8]) {
        let tree = self.tree;
        self.change(&|view| tree.remove(view, entry));
    }

    /// A first run misses some pages. It counts for nothing, and must not fail an assertion either (A3).
    fn change(&mut self, rules: &(dyn Fn(View<'_>) + Sync)) {
        self.changes += 1;
        let done = self.run(self.changes % 8, rules).or_else(|| self.run(usize::MAX, rules));
        for change in done.unwrap().result().1 {
            match change.state {
                Some(page) => self.pages.insert(change.entity, page.to_vec()),
                None => self.pages.remove(&change.entity),
            };
        }
    }

    /// Evaluates one event. None if it has missed a page, because it needs more than so many loads.
    fn run(&self, loads: usize, rules: &(dyn Fn(View<'_>) + Sync)) -> Option<Draft> {
        let header = vec![0; EVENT_HEADER_BYTES];
        let call = Call {
            reach: &Rules(rules),
            homes: Homes::NONE,
            event: Event::parse(&header).unwrap().0,
            named: &[self.tree.root],
            now: StreamTime(0),
            engine: assize_wire::EngineVersion::NEWEST,
            source: &Cache { pages: &self.pages, loads_left: loads.into(), shows: self.shows },
            response_bytes_max: 0,
        };
        let mut draft = Draft::default();
        let ended = draft.run(&call, |body| {
            body();
            true
        })?;
        assert_eq!(ended, (Status::Applied, 0));
        Some(draft)
    }

    fn entries(&self) -> Result<Vec<&[u8]>, String> {
        let mut unclaimed = self.pages.iter().map(|(name, page)| (*name, &page[..])).collect();
        let entries = self.tree.check_invariants(&mut unclaimed)?;
        match unclaimed.len() {
            0 => Ok(entries),
            pages => Err(format!("{pages} pages have leaked")),
        }
    }
}

struct Cache<'a> {
    pages: &'a BTreeMap<EntityId, Vec<u8>>,
    loads_left: core::cell::Cell<usize>,
    shows: bool,
}

impl Source for Cache<'_> {
    fn show(&self, page: EntityId, look: &mut dyn FnMut(&[u8])) -> Option<Loaded> {
        look(self.pages.get(&page).filter(|_| self.shows)?);
        Some(Loaded { is_present: true, has_room: true, token: 0 })
    }

    fn load(&self, entity: EntityId, out: &mut Vec<u8>) -> Option<Loaded> {
        self.loads_left.set(self.loads_left.get().checked_sub(1)?);
        let page = self.pages.get(&entity);
        out.extend_from_slice(page.map_or(&[], Vec::as_slice));
        Some(Loaded { is_present: page.is_some(), has_room: true, token: 0 })
    }
}

/// A domain whose only event is a closure, and whose entities are all pages.
struct Rules<'a>(&'a (dyn Fn(View<'_>) + Sync));

impl Reach for Rules<'_> {
    fn changed_bytes_max(&self) -> usize {
        0
    }

    fn response_bytes_max(&self) -> usize {
        0
    }

    fn scope(&self, _: &[u8]) -> Scope {
        Scope { follows: true, ..Scope::default() }
    }

    fn evaluate(&self, _: &Event<'_>, _: StreamTime, view: View<'_>) -> Verdict {
        (self.0)(view);
        Verdict::Applied
    }

    fn is_page(&self, _: EntityId) -> bool {
        true
    }
}

/// A linear congruential generator.
struct Dice(u64);

impl Dice {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % bound
    }
}
