//! Events in JSON, both ways.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use assize_domain::notation::{Members, number_from_json, number_to_json, only_member, text_from_json};
use assize_domain::{EVENT_ENTITIES_MAX, Entities, EntityId, NotationError, Payload, Sweep};
use serde_json::{Value, json};

use super::ceiling_to_json;
use crate::event::{InventoryEvent, LINES_MAX, Line};
use crate::ids::is_item;
use crate::item::NO_CEILING;
use crate::name::{ITEM_FORM, Named, RESERVATION_FORM};
use crate::third_event::{Action, ThirdEvent};
use crate::{SecondEvent, SecondInventory};

pub(super) fn from_json(json: &Value) -> Result<Payload, NotationError> {
    let (kind, members) = only_member(json, &KINDS)?;
    Reader::default().event(kind, members).map_err(|error| error.within(kind))
}

/// Reads one event, and collects the names in it.
#[derive(Default)]
struct Reader<'a> {
    names: Vec<Named<'a>>,
}

impl<'a> Reader<'a> {
    fn event(&mut self, kind: &str, json: &'a Value) -> Result<Payload, NotationError> {
        let lines;
        let action = match kind {
            "adjust" => {
                let members = Members::of(json, &["item", "delta", "reason"])?;
                let item = self.item(members, "item")?;
                let (delta, reason) = (members.number("delta")?, members.number("reason")?);
                Action::First(InventoryEvent::Adjust { item, delta, reason })
            }
            "set_limits" => {
                let members = Members::of(json, &["item", "floor", "ceiling"])?;
                let item = self.item(members, "item")?;
                let (floor, ceiling) = (members.number("floor")?, members.read("ceiling", ceiling)?);
                Action::First(InventoryEvent::SetLimits { item, floor, ceiling })
            }
            "transfer" => self.transfer(json)?,
            "transfer_lines" => {
                lines = Members::of(json, &["lines"])?.read("lines", |json| self.lines(json))?;
                Action::First(InventoryEvent::TransferLines { lines: &lines })
            }
            "reserve" | "confirm" | "release" | "expire" => self.of_a_reservation(kind, json)?,
            "inspect" => {
                let entity = Members::of(json, &["entity"])?.read("entity", |json| self.entity(json))?.id;
                Action::First(InventoryEvent::Inspect { entity })
            }
            "forget" => {
                let list = Members::of(json, &["reservations"])?
                    .read("reservations", |json| self.reservations(json));
                return Ok(SecondInventory.removal(&list?));
            }
            "create" => Action::Create { item: self.item(Members::of(json, &["item"])?, "item")? },
            "remove" => Action::Remove { item: self.item(Members::of(json, &["item"])?, "item")? },
            "count" => {
                let members = Members::of(json, &["item", "quantity"])?;
                Action::Count { item: self.item(members, "item")?, quantity: members.number("quantity")? }
            }
            other => panic!("'{other}' is among the kinds that are accepted, and nothing reads it"),
        };
        Ok(action.payload(&self.names))
    }

    fn transfer(&mut self, json: &'a Value) -> Result<Action<'static>, NotationError> {
        let has_create = json.get("create").is_some();
        let members = Members::of(json, &TRANSFER_MEMBERS[..3 + usize::from(has_create)])?;
        let line = self.line(members)?;
        let (source, destination, quantity) = (line.source(), line.destination(), line.quantity());
        Ok(match has_create && members.read("create", flag)? {
            true => Action::TransferCreating { source, destination, quantity },
            false => Action::First(InventoryEvent::Transfer { source, destination, quantity }),
        })
    }

    fn of_a_reservation(&mut self, kind: &str, json: &'a Value) -> Result<Action<'static>, NotationError> {
        let has_quantity = kind == "reserve" || kind == "confirm" && json.get("quantity").is_some();
        let expires: bool = kind == "reserve" && json.get("expires_in_s").is_some();
        let count: usize = 2 + usize::from(has_quantity) + usize::from(expires);
        let members = Members::of(json, &["item", "reservation", "quantity", "expires_in_s"][..count])?;
        let seconds: Option<u32> = if expires { members.read("expires_in_s", seconds)? } else { None };
        let item = self.item(members, "item")?;
        let reservation = members.read("reservation", |json| self.reservation(json))?;
        let quantity = has_quantity.then(|| members.number("quantity")).transpose()?;
        Ok(match (kind, quantity) {
            ("reserve", Some(quantity)) => match seconds {
                Some(seconds) => Action::ReserveExpiring { item, reservation, quantity, seconds },
                None => Action::First(InventoryEvent::Reserve { item, reservation, quantity }),
            },
            ("expire", _) => Action::Expire { item, reservation },
            (_, Some(quantity)) => Action::Second(SecondEvent::ConfirmPart { item, reservation, quantity }),
            ("confirm", None) => Action::First(InventoryEvent::Confirm { item, reservation }),
            (_, None) => Action::First(InventoryEvent::Release { item, reservation }),
        })
    }

    fn reservations(&mut self, json: &'a Value) -> Result<Vec<EntityId>, NotationError> {
        let list = json.as_array().filter(|list| (1..=EVENT_ENTITIES_MAX).contains(&list.len()));
        let list = list.ok_or_else(|| {
            NotationError::new(format!("give a list of 1 to {EVENT_ENTITIES_MAX} reservations"))
        })?;
        let list = list.iter().enumerate();
        list.map(|(at, json)| self.reservation(json).map_err(|error| error.within_element(at))).collect()
    }

    fn lines(&mut self, json: &'a Value) -> Result<Vec<Line>, NotationError> {
        let found = json.as_array().map_or(0, Vec::len);
        let Some(lines) = json.as_array().filter(|_| (1..=LINES_MAX).contains(&found)) else {
            let found = if json.is_array() { format!("{found} lines") } else { "no list".into() };
            return Err(NotationError::new(format!("{found}; expected a list of 1 to {LINES_MAX} lines")));
        };
        let line = |(at, json): (usize, &'a Value)| {
            let line = Members::of(json, &TRANSFER_MEMBERS[..3]).and_then(|members| self.line(members));
            line.map_err(|error| error.within_element(at))
        };
        lines.iter().enumerate().map(line).collect()
    }

    fn line(&mut self, members: Members<'a>) -> Result<Line, NotationError> {
        Ok(Line::new(
            self.item(members, "source")?,
            self.item(members, "destination")?,
            members.number("quantity")?,
        ))
    }

    fn entity(&mut self, json: &'a Value) -> Result<Named<'a>, NotationError> {
        let named = Named::parse(text_from_json(json)?)?;
        if !named.name.is_empty() {
            self.names.push(named);
        }
        Ok(named)
    }

    fn item(&mut self, members: Members<'a>, member: &str) -> Result<EntityId, NotationError> {
        members.read(member, |json| match self.entity(json)? {
            named if is_item(named.id) => Ok(named.id),
            named => Err(NotationError::new(format!("{named} is not an item; expected {ITEM_FORM}"))),
        })
    }

    fn reservation(&mut self, json: &'a Value) -> Result<EntityId, NotationError> {
        match self.entity(json)? {
            named if !is_item(named.id) => Ok(named.id),
            named => {
                Err(NotationError::new(format!("{named} is not a reservation; expected {RESERVATION_FORM}")))
            }
        }
    }
}

fn ceiling(json: &Value) -> Result<u64, NotationError> {
    if json.is_null() { Ok(NO_CEILING) } else { number_from_json(json) }
}

/// `null`, as of an empty cell, means never.
fn seconds(json: &Value) -> Result<Option<u32>, NotationError> {
    match Some(json).filter(|json| !json.is_null()).map(number_from_json).transpose()? {
        Some(0) => {
            Err(NotationError::new("must be above 0; leave it out for a reservation that never expires"))
        }
        seconds => Ok(seconds),
    }
}

/// A table has only texts, and a spreadsheet writes `TRUE`.
fn flag(json: &Value) -> Result<bool, NotationError> {
    let flag = json.as_bool().or_else(|| json.as_str()?.to_ascii_lowercase().parse().ok());
    flag.ok_or_else(|| NotationError::new("must be true or false"))
}

pub(super) fn to_json(version: u16, payload: &[u8]) -> Option<Value> {
    let mut entities = Entities::new();
    let event = ThirdEvent::parse(version, payload, &mut entities).ok()?;
    let name = |id: EntityId| -> String {
        event.named(entities.as_slice()).find(|named| named.id == id).unwrap_or(id.into()).to_string()
    };
    let transfer = |source: EntityId, destination: EntityId, quantity: u64| -> Value {
        json!({"source": name(source), "destination": name(destination), "quantity": number_to_json(quantity)})
    };
    let part = |item: EntityId, reservation: EntityId, quantity: u64| -> Value {
        json!({"item": name(item), "reservation": name(reservation), "quantity": number_to_json(quantity)})
    };
    Some(match event.action {
        Action::First(InventoryEvent::Adjust { item, delta, reason }) => {
            json!({"adjust": {"item": name(item), "delta": number_to_json(delta), "reason": reason}})
        }
        Action::First(InventoryEvent::SetLimits { item, floor, ceiling }) => {
            let (floor, ceiling) = (number_to_json(floor), ceiling_to_json(ceiling));
            json!({"set_limits": {"item": name(item), "floor": floor, "ceiling": ceiling}})
        }
        Action::First(InventoryEvent::Transfer { source, destination, quantity }) => {
            json!({"transfer": transfer(source, destination, quantity)})
        }
        Action::First(InventoryEvent::TransferLines { lines }) => {
            let line = |line: &Line| transfer(line.source(), line.destination(), line.quantity());
            json!({"transfer_lines": {"lines": lines.iter().map(line).collect::<Vec<_>>()}})
        }
        Action::First(InventoryEvent::Reserve { item, reservation, quantity }) => {
            json!({"reserve": part(item, reservation, quantity)})
        }
        Action::First(InventoryEvent::Confirm { item, reservation }) => {
            json!({"confirm": {"item": name(item), "reservation": name(reservation)}})
        }
        Action::First(InventoryEvent::Release { item, reservation }) => {
            json!({"release": {"item": name(item), "reservation": name(reservation)}})
        }
        Action::First(InventoryEvent::Inspect { entity }) => json!({"inspect": {"entity": name(entity)}}),
        Action::Second(SecondEvent::ConfirmPart { item, reservation, quantity }) => {
            json!({"confirm": part(item, reservation, quantity)})
        }
        Action::Second(forget) => {
            json!({"forget": {"reservations": forget.entities().map(name).collect::<Vec<_>>()}})
        }
        Action::ReserveExpiring { item, reservation, quantity, seconds } => {
            let mut members = part(item, reservation, quantity);
            members["expires_in_s"] = seconds.into();
            json!({"reserve": members})
        }
        Action::Expire { item, reservation } => {
            json!({"expire": {"item": name(item), "reservation": name(reservation)}})
        }
        Action::Remove { item } => json!({"remove": {"item": name(item)}}),
        Action::Create { item } => json!({"create": {"item": name(item)}}),
        Action::Count { item, quantity } => {
            json!({"count": {"item": name(item), "quantity": number_to_json(quantity)}})
        }
        Action::TransferCreating { source, destination, quantity } => {
            let mut members = transfer(source, destination, quantity);
            members["create"] = true.into();
            json!({"transfer": members})
        }
    })
}

/// Kinds 9, 13 and 14 are forms of older events.
pub(super) fn kind(number: u8) -> Option<&'static str> {
    const PLACES: [usize; 16] = [0, 1, 2, 3, 4, 5, 6, 7, 5, 8, 9, 10, 2, 4, 11, 12];
    Some(KINDS[*PLACES.get(usize::from(number.checked_sub(1)?))?])
}

/// What an event is called, in the order of the numbers of their kinds.
const KINDS: [&str; 13] = [
    "adjust",
    "set_limits",
    "transfer",
    "transfer_lines",
    "reserve",
    "confirm",
    "release",
    "inspect",
    "forget",
    "create",
    "count",
    "expire",
    "remove",
];

/// Only a transfer of its own may have the last one.
const TRANSFER_MEMBERS: [&str; 4] = ["source", "destination", "quantity", "create"];
