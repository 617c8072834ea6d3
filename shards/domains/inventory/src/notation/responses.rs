//! Responses in JSON.

use alloc::format;
use alloc::vec::Vec;

use assize_domain::notation::number_to_json;
use assize_domain::{Entities, Verdict};
use serde_json::{Value, json};

use super::{item_to_json, reservation_to_json};
use crate::SecondEvent;
use crate::event::InventoryEvent;
use crate::ids::is_item;
use crate::inspected::{ABSENT, ITEM, RESERVATION};
use crate::named_response::NamedResponse;
use crate::quantities::{Quantities, rejected_line};
use crate::third_event::{Action, ThirdEvent};

pub(super) fn to_json(verdict: Verdict, event: Option<(u16, &[u8])>, response: &[u8]) -> Option<Value> {
    if response.is_empty() {
        return Some(Value::Null);
    }
    let action = match event {
        Some((version, payload)) => {
            Some(ThirdEvent::parse(version, payload, &mut Entities::new()).ok()?.action)
        }
        None => None,
    };
    let NamedResponse { values, is_inspection, item, hold } = NamedResponse::parse(response)?;
    let mut json = match verdict {
        Verdict::Rejected(_) if values.is_empty() => Value::Null,
        Verdict::Rejected(_) => {
            let may_say_a_line =
                matches!(action, None | Some(Action::First(InventoryEvent::TransferLines { .. })));
            json!({"line": number_to_json(rejected_line(values).filter(|_| may_say_a_line)?)})
        }
        Verdict::Applied if is_inspection => inspected_to_json(action, values)?,
        Verdict::Applied => quantities_to_json(action, Quantities::parse(values)?)?,
    };
    // Whoever has the event knows the names.
    for (member, prefix, name) in [("item", "sku", item), ("reservation", "hold", hold)] {
        if action.is_none() && !name.is_empty() {
            json[member] = format!("{prefix}:{name}").into();
        }
    }
    Some(json)
}

/// What an inspection found. Nothing if this event returns no such thing.
fn inspected_to_json(action: Option<Action<'_>>, values: &[u8]) -> Option<Value> {
    let of_an_item = match action {
        Some(Action::First(InventoryEvent::Inspect { entity })) => Some(is_item(entity)),
        Some(_) => return None,
        None => None,
    };
    let state = match values.split_first()? {
        (&ABSENT, []) => Value::Null,
        (&ITEM, state) if of_an_item != Some(false) => item_to_json(state)?,
        (&RESERVATION, state) if of_an_item != Some(true) => reservation_to_json(state)?,
        _ => return None,
    };
    Some(json!({"state": state}))
}

/// What the quantities are that this event returned. Nothing if they are not as many as it returns.
fn quantities_to_json(action: Option<Action<'_>>, quantities: Quantities<'_>) -> Option<Value> {
    let object = |members: &[&str], from: usize| -> Value {
        let values = quantities.iter().skip(from).map(number_to_json);
        let mut object = serde_json::Map::new();
        members.iter().zip(values).for_each(|(member, value)| drop(object.insert((*member).into(), value)));
        Value::Object(object)
    };
    let members: &[&str] = match action {
        None => {
            return Some(json!({"quantities": quantities.iter().map(number_to_json).collect::<Vec<_>>()}));
        }
        Some(Action::First(InventoryEvent::Inspect { .. })) => return None,
        Some(Action::First(InventoryEvent::TransferLines { lines })) => {
            let each = (0..lines.len()).map(|at| object(&["source", "destination"], 2 * at));
            return (quantities.len() == 2 * lines.len()).then(|| json!({"lines": each.collect::<Vec<_>>()}));
        }
        Some(
            Action::First(InventoryEvent::Adjust { .. } | InventoryEvent::SetLimits { .. })
            | Action::Create { .. },
        ) => &["quantity"],
        Some(Action::First(InventoryEvent::Transfer { .. }) | Action::TransferCreating { .. }) => {
            &["source", "destination"]
        }
        Some(Action::Count { .. }) if quantities.len() == 3 => &["previous", "quantity", "shortfall"],
        Some(Action::Count { .. }) => &["previous", "quantity"],
        Some(Action::Second(SecondEvent::Forget { .. }) | Action::Remove { .. }) => &["removed"],
        Some(
            Action::First(_) | Action::Second(_) | Action::ReserveExpiring { .. } | Action::Expire { .. },
        ) => &["quantity", "reserved"],
    };
    (quantities.len() == members.len()).then(|| object(members, 0))
}
