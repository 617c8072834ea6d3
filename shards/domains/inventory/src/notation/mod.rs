//! The domain in JSON: its events, states and answers. Examples of each are in the manual. All versions of
//! the logic share this notation.

mod events;
mod responses;
mod schema;

use alloc::string::{String, ToString};

use assize_domain::notation::{Schema, number_to_json};
use assize_domain::{EntityId, Mention, Notation, NotationError, Payload, Verdict};
use serde_json::{Value, json};

use crate::evaluate::InventoryDomain;
use crate::event::InventoryEvent;
use crate::ids::is_item;
use crate::item::{ItemState, NO_CEILING};
use crate::name::Named;
use crate::named_response::NamedResponse;
use crate::named_state::{NamedHold, NamedItem, named_by};
use crate::reservation::Settlement;
use crate::third_event::Action;

impl Notation for InventoryDomain {
    fn event_from_json(&self, json: &Value) -> Result<Payload, NotationError> {
        events::from_json(json)
    }

    fn event_to_json(&self, version: u16, payload: &[u8]) -> Option<Value> {
        events::to_json(version, payload)
    }

    fn entity_from_text(&self, text: &str) -> Result<EntityId, NotationError> {
        Named::parse(text).map(|named| named.id)
    }

    fn entity_to_text(&self, entity: EntityId) -> String {
        Named::from(entity).to_string()
    }

    fn name_in(&self, id: EntityId, mention: Mention<'_>) -> Option<String> {
        let name = match mention {
            Mention::State(state) => named_by(id, state)?.name,
            Mention::Response(response) => NamedResponse::parse(response)
                .map(|names| if is_item(id) { names.item } else { names.hold })?,
            Mention::Text(text) => Named::parse(text).ok()?.name,
            _ => return None,
        };
        // A response names one item, which may be another one.
        Some(Named { id, name }).filter(Named::is_hashed).map(|named| named.to_string())
    }

    fn state_to_json(&self, entity: EntityId, state: &[u8]) -> Option<Value> {
        if is_item(entity) { item_to_json(state) } else { reservation_to_json(state) }
    }

    fn response_to_json(
        &self,
        verdict: Verdict,
        event: Option<(u16, &[u8])>,
        response: &[u8],
    ) -> Option<Value> {
        responses::to_json(verdict, event, response)
    }

    /// An item lists its open reservations.
    fn owner(&self, entity: EntityId, state: &[u8]) -> Option<EntityId> {
        let reservation = NamedHold::parse(state).filter(|_| !is_item(entity))?.reservation;
        (reservation.settlement == Settlement::Open).then_some(reservation.item)
    }

    /// Its figures are stocks. Each amount that an event moves stands in that event, or in its hold.
    fn tells_effect(&self, _: &[u8]) -> bool {
        false
    }

    fn kind_of(&self, entity: EntityId) -> Option<&'static str> {
        Some(if is_item(entity) { "item" } else { "reservation" })
    }

    fn event_kind(&self, first: u8) -> Option<&'static str> {
        events::kind(first)
    }

    fn schema(&self) -> Option<Schema> {
        Some(schema::schema())
    }

    fn inspection(&self, entity: EntityId) -> Option<Payload> {
        Some(Action::First(InventoryEvent::Inspect { entity }).payload(&[]))
    }

    fn inspected<'a>(&self, response: &'a [u8]) -> Option<Option<&'a [u8]>> {
        let (_, state) =
            NamedResponse::parse(response).filter(|read| read.is_inspection)?.values.split_first()?;
        Some(Some(state).filter(|state| !state.is_empty()))
    }
}

fn ceiling_to_json(ceiling: u64) -> Value {
    if ceiling == NO_CEILING { Value::Null } else { number_to_json(ceiling) }
}

fn item_to_json(state: &[u8]) -> Option<Value> {
    let stock @ ItemState { quantity, reserved, floor, ceiling } = NamedItem::parse(state)?.stock;
    let mut json = json!({
        "quantity": number_to_json(quantity),
        "reserved": number_to_json(reserved),
        "available": number_to_json(stock.available()),
        "floor": number_to_json(floor),
        "ceiling": ceiling_to_json(ceiling),
    });
    if stock.shortfall() > 0 {
        json["shortfall"] = number_to_json(stock.shortfall());
    }
    Some(json)
}

fn reservation_to_json(state: &[u8]) -> Option<Value> {
    let hold = NamedHold::parse(state)?;
    let status = match hold.reservation.settlement {
        Settlement::Open => "open",
        Settlement::Confirmed => "confirmed",
        Settlement::Released => "released",
    };
    let quantity = number_to_json(hold.reservation.quantity);
    let mut json = json!({"item": hold.item().to_string(), "quantity": quantity, "status": status});
    if let Some(expires) = hold.expires {
        json["expires"] = assize_domain::notation::moment::to_text(expires.0).into();
    }
    Some(json)
}
