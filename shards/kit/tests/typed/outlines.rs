//! Outlines: the entities of an event without the hashes of its keys.

use assize_domain::reach::name_of_stand_in;
use assize_domain::{Domain, Entities, EntityId, Notation};
use assize_kit::{Dice, Kit};
use assize_typed::*;
use assize_wire::Hash;
use serde_json::json;

use crate::reach::{agree, domains};
use crate::{newest, payload};

#[derive(Entity)]
#[entity(kind = 1, id = (hall: u16, name: Label<20>), partition = hall)]
struct Guest {}

#[derive(Entity)]
#[entity(kind = 2, id = (hall: u16, name: Label<20>), partition = hall)]
struct Table {}

/// Its home follows from its hash, so it gets no stand-in.
#[derive(Entity)]
#[entity(kind = 3, id = (hall: u16, name: Label<20>))]
struct Waiter {}

#[derive(Data)]
enum Dinner {
    Seat { waiter: Id<Waiter>, table: Id<Table>, guests: List<Id<Guest>, 24> },
}

#[derive(Reason)]
enum Never {}

impl Logic for Dinner {
    const NAME: &str = "dinner";
    const WIDE_EVENTS: bool = true;
    type Response = ();
    type Reason = Never;

    fn apply(self, tx: &mut Tx) -> Result<(), Never> {
        let Dinner::Seat { guests, .. } = self;
        for guest in guests {
            match tx.find(guest) {
                Some(_) => tx.remove(guest)?,
                None => tx.create(guest, Guest {})?,
            };
        }
        Ok(())
    }
}

#[test]
fn a26_an_outline_has_each_entity_once_at_its_home_and_its_hashes_give_the_true_names() {
    let domain = newest::<Dinner>();
    let partition = |entity: &EntityId| domain.placement((entity.0 >> 120) as u8).partition(*entity);
    let mut dice = Dice::new(1);
    let mut without_outline = 0;
    for count in (2..=26).cycle().take(400) {
        let keys = Vec::from_iter((0..count).map(|_| format!("{}:n{}", dice.below(3), dice.below(9))));
        let event =
            payload::<Dinner>(json!({"seat": {"waiter": keys[0], "table": keys[1], "guests": keys[2..]}}));
        let mut names = Vec::new();
        for (at, key) in keys.iter().enumerate() {
            let name = domain
                .entity_from_text(&format!("{}:{key}", ["waiter", "table", "guest"][at.min(2)]))
                .unwrap();
            if !names.contains(&name) {
                names.push(name);
            }
        }
        let mut outline = Entities::new();
        let mut hashes = Vec::new();
        let mut note = |place, key: &[u8]| hashes.push((place, Hash::of(key).0));
        if !domain.reach().unwrap().outline(&event.bytes, &mut outline, &mut note) {
            assert!(names.len() >= 16, "{keys:?}");
            without_outline += 1;
            continue;
        }
        let mut outline = outline.as_slice().to_vec();
        assert!(outline.iter().map(partition).eq(names.iter().map(partition)), "{keys:?}");
        assert_eq!(hashes.len(), names.len() - 1);
        for (place, hash) in hashes {
            outline[place] = name_of_stand_in(outline[place], &hash);
        }
        assert_eq!(outline, names, "{keys:?}");
    }
    assert!(without_outline > 10);
}

#[test]
fn a26_the_shards_name_long_keys_as_plain_calls_do() {
    agree::<Dinner>(Kit::new(domains::<Dinner>));
}

/// Each of its kinds has a partition, and each is named in another way.
mod harbour {
    use assize_typed::*;

    #[derive(Entity)]
    #[entity(kind = 1, id = (port: u16, name: Label<20>), partition = port)]
    pub(super) struct Ship {}

    #[derive(Entity)]
    #[entity(kind = 2, id = (port: u16, number: u32), partition = port)]
    pub(super) struct Berth {}

    #[derive(Entity)]
    #[entity(kind = 3, id = (port: u16, row: u32, number: u64), partition = port, compact)]
    pub(super) struct Container {}

    #[derive(Data)]
    pub(super) enum Harbour {
        Load { ship: Id<Ship>, berth: Option<Id<Berth>>, containers: List<Id<Container>, 3> },
    }

    impl Logic for Harbour {
        const NAME: &str = "harbour";
        type Response = ();
        type Reason = super::Never;

        fn apply(self, _: &mut Tx) -> Result<(), super::Never> {
            Ok(())
        }
    }
}

#[test]
fn a31_one_stand_in_has_the_home_of_all_ids_if_they_share_a_partition_and_are_few() {
    let domain = newest::<harbour::Harbour>();
    let reach = domain.reach().unwrap();
    let partition = |entity: EntityId| domain.placement((entity.0 >> 120) as u8).partition(entity);
    let mut dice = Dice::new(1);
    let mut with_stand_in = 0;
    for _ in 0..500 {
        let has_berth = dice.once_in(2);
        let count = 1 + usize::from(has_berth) + dice.below(4) as usize;
        let ports = Vec::from_iter((0..count).map(|_| if dice.once_in(6) { 300 } else { 65_535 }));
        let berth = has_berth.then(|| format!("{}:4", ports[1]));
        let containers = ports[1 + usize::from(has_berth)..].iter().map(|port| format!("{port}:2:9"));
        let ship = format!("{}:ada", ports[0]);
        let event = json!({"load": {"ship": ship, "berth": berth, "containers": Vec::from_iter(containers)}});
        let bytes = payload::<harbour::Harbour>(event).bytes;
        let stand_in = reach.stand_in_for_all(&bytes, 4);
        let is_expected = count <= 4 && ports.iter().all(|port| *port == ports[0]);
        assert_eq!(stand_in.map(partition), is_expected.then_some(Some(ports[0])), "{ports:?}");
        with_stand_in += usize::from(is_expected);
        assert_eq!(reach.stand_in_for_all(&bytes[..bytes.len() - 1], 4), None, "it is cut");
        assert_eq!(reach.stand_in_for_all(&[&bytes[..], &[0]].concat(), 4), None, "it is too long");
    }
    assert!((100..400).contains(&with_stand_in), "{with_stand_in}");
}

#[test]
fn a31_an_id_without_a_partition_gets_no_stand_in() {
    let event = payload::<Dinner>(json!({"seat": {"waiter": "0:a", "table": "0:b", "guests": []}}));
    assert_eq!(newest::<Dinner>().reach().unwrap().stand_in_for_all(&event.bytes, 16), None);
}
