//! A typed domain allocates nothing on a core: not for an event, and not when it is asked what is due.

use assize_domain::{Cell, Domain, Entities, Event, Notation, Response, States, StreamTime, Verdict};
use assize_typed::Typed;
use assize_wire::EventKey;
use assize_wire::event::encode_event;
use serde_json::json;

use crate::counting::allocations;

#[path = "../../../shards/kit/tests/typed/bank.rs"]
mod bank;

#[test]
fn nothing_is_allocated_for_a_typed_event() {
    let bank = Typed::<bank::Bank>::of_version(1).unwrap();
    let (short, long) = ("alice", "123e4567-e89b-12d3-a456-426614174000");
    let (mut states, mut due) = (std::collections::BTreeMap::<_, Vec<u8>>::new(), 0);
    for json in [
        json!({"open": {"account": short}}),
        json!({"open": {"account": long}}),
        json!({"deposit": {"account": short, "amount": 9}}),
        json!({"transfer": {"from": short, "to": long, "amount": 5}}),
        json!({"reserve": {"hold": long, "account": long, "amount": 1, "seconds": 1}}),
    ] {
        let (payload, mut bytes) = (bank.event_from_json(&json).unwrap(), Vec::new());
        encode_event(&mut bytes, EventKey(1), StreamTime(1), bank.id(), payload.version, &payload.bytes)
            .unwrap();
        let (event, mut entities) = (Event::parse(&bytes).unwrap().0, Entities::new());
        let mut cells = [Cell::absent(), Cell::absent()];

        let before = allocations();
        bank.entities(&event, &mut entities).unwrap();
        let (ids, timers) = (entities.as_slice(), bank.timers().unwrap());
        cells.iter_mut().zip(ids).for_each(|(cell, id)| cell.load(states.get(id).map(Vec::as_slice)));
        let verdict =
            bank.evaluate(&event, StreamTime(0), &mut States::new(&mut cells), &mut Response::new());
        due += cells.iter().zip(ids).filter_map(|(cell, id)| timers.due(*id, cell.get()?)).count();
        assert_eq!((verdict, allocations() - before), (Verdict::Applied, 0), "{json}");

        states.extend(ids.iter().zip(&cells).map(|(id, cell)| (*id, cell.get().unwrap().to_vec())));
    }
    assert_eq!(due, 1);
}
