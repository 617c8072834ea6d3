//! Holds that expire (version 3). The engine fires `expire`, which releases the hold if its time has come.

use assize_domain::{EntityId, Payload, StreamTime, Timers};

use crate::ids::is_item;
use crate::name::Named;
use crate::named_state::{NamedHold, is_unnamed};
use crate::third::ThirdInventory;
use crate::third_event::Action;

impl Timers for ThirdInventory {
    fn due(&self, entity: EntityId, state: &[u8]) -> Option<StreamTime> {
        // Reading a hold hashes its item's name, and most holds never expire.
        if is_item(entity) || is_unnamed(state) || state.ends_with(&[0; 8]) {
            return None;
        }
        NamedHold::parse(state)?.expires
    }

    fn watches(&self, tag: u8) -> bool {
        !is_item(EntityId(u128::from(tag) << 120))
    }

    fn event(&self, entity: EntityId, state: &[u8]) -> Option<Payload> {
        let hold: NamedHold<'_> = NamedHold::parse(state)?;
        let action = Action::Expire { item: hold.reservation.item, reservation: entity };
        Some(action.payload(&[hold.item(), Named { id: entity, name: hold.name }]))
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use assize_domain::{Cell, Domain, Entities, Event, Notation, Response, States, Verdict};
    use assize_wire::EventKey;
    use assize_wire::event::encode_event;
    use serde_json::{Value, json};

    use super::*;
    use crate::{INVENTORY, InventoryDomain};

    const SECOND: u64 = 1_000_000_000;

    fn run(payload: &Payload, now: u64, cells: &mut [Cell; 2]) -> Verdict {
        let (mut bytes, mut entities) = (Vec::new(), Entities::new());
        encode_event(&mut bytes, EventKey(1), StreamTime(1), INVENTORY, payload.version, &payload.bytes)
            .unwrap();
        let event = Event::parse(&bytes).unwrap().0;
        ThirdInventory.entities(&event, &mut entities).unwrap();
        let mut states = States::new(&mut cells[..entities.as_slice().len()]);
        ThirdInventory.evaluate(&event, StreamTime(now), &mut states, &mut Response::new())
    }

    fn payload(json: &Value) -> Payload {
        let payload = InventoryDomain.event_from_json(json).unwrap();
        assert_eq!(InventoryDomain.event_to_json(payload.version, &payload.bytes).as_ref(), Some(json));
        payload
    }

    /// The last pair would have a state of 32 bytes.
    #[test]
    fn t3_a_hold_expires_once_and_never_early_whatever_names_it() {
        let names = [
            ("sku:1:a", "hold:h"),
            ("item:1:7", "reservation:9"),
            ("item:1:7", "hold:h"),
            ("sku:1:abcde", "hold:1234-67"),
        ];
        for (item, hold) in names {
            let (mut cells, id) = ([Cell::absent(), Cell::absent()], Named::parse(hold).unwrap().id);
            let reserve = |seconds| {
                payload(
                    &json!({"reserve": {"item": item, "reservation": hold, "quantity": 2, "expires_in_s": seconds}}),
                )
            };
            run(&payload(&json!({"count": {"item": item, "quantity": 5}})), 0, &mut cells);
            assert_eq!(run(&reserve(10), 7, &mut cells), Verdict::Applied);
            let state = cells[1].get().unwrap().to_vec();
            assert_eq!(ThirdInventory.due(id, &state), Some(StreamTime(10 * SECOND + 7)), "{hold}");
            let expire = ThirdInventory.event(id, &state).unwrap();
            assert_eq!(expire, payload(&json!({"expire": {"item": item, "reservation": hold}})));
            assert_eq!(run(&expire, 10 * SECOND + 6, &mut cells), Verdict::Rejected(14));
            assert_eq!(run(&expire, 10 * SECOND + 7, &mut cells), Verdict::Applied);
            let stock = InventoryDomain
                .state_to_json(Named::parse(item).unwrap().id, cells[0].get().unwrap())
                .unwrap();
            assert_eq!((cells[1].get(), &stock["available"]), (None, &json!(5)));
            assert_eq!(
                run(&expire, 11 * SECOND, &mut cells),
                Verdict::Rejected(14),
                "a new leader fires it again"
            );
            assert_eq!(run(&reserve(10), 11 * SECOND, &mut cells), Verdict::Applied);
            assert_eq!(
                run(&expire, 12 * SECOND, &mut cells),
                Verdict::Rejected(14),
                "the hold was made anew"
            );
        }
    }

    #[test]
    fn a_hold_without_a_time_never_expires_and_no_time_is_zero() {
        let (mut cells, id) = ([Cell::absent(), Cell::absent()], Named::parse("hold:h").unwrap().id);
        run(&payload(&json!({"count": {"item": "sku:1:a", "quantity": 5}})), 0, &mut cells);
        let mut reserve = json!({"reserve": {"item": "sku:1:a", "reservation": "hold:h", "quantity": 2}});
        run(&payload(&reserve), 0, &mut cells);
        assert_eq!(ThirdInventory.due(id, cells[1].get().unwrap()), None);
        let expire = payload(&json!({"expire": {"item": "sku:1:a", "reservation": "hold:h"}}));
        assert_eq!(run(&expire, u64::MAX, &mut cells), Verdict::Rejected(14));
        reserve["reserve"]["expires_in_s"] = 0.into();
        assert!(InventoryDomain.event_from_json(&reserve).is_err());
    }
}
