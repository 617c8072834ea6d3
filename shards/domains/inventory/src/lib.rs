//! A bundled domain: stock items per warehouse, moved, reserved and settled without ever going negative.
//!
//! It keeps no state, reads no clock and allocates nothing while it evaluates. The byte layouts are in
//! `engine/docs/formats/inventory.md`; the rules, in words, in `inventory.allium`.
//!
//! | module | is |
//! |---|---|
//! | [`ids`] | ids of items and reservations, which cannot collide |
//! | [`event`] | what a client asks: [`InventoryEvent`], encoded and parsed |
//! | [`item`] | the state of a stock item, and what may be done to it |
//! | [`reservation`] | the state of a reservation |
//! | [`quantities`] | what an answer returns |
//! | [`inspected`] | what an inspection returns: a state, or that there is none |
//! | [`reason`] | why an event is rejected or malformed |
//! | `notation` | events, states and answers in JSON |
//! | [`evaluate`] | the domain itself |
//! | `second`, `second_event` | version 2 of its logic, and the events that it adds |
//! | `third`, `third_event` | version 3, and the events that it adds |
//! | `fourth` | version 4 |
//! | `name`, `named_state`, `named_response` | text names, and the states and responses that hold them |
#![no_std]
#![forbid(unsafe_code)]
#![warn(missing_docs)]

extern crate alloc;

pub mod evaluate;
pub mod event;
mod expiry;
mod fourth;
pub mod ids;
pub mod inspected;
pub mod item;
mod name;
mod named_response;
mod named_state;
mod notation;
pub mod quantities;
pub mod reason;
pub mod reservation;
mod second;
mod second_event;
mod third;
mod third_event;

pub use evaluate::{INVENTORY, InventoryDomain, VERSION};
pub use event::{InventoryEvent, LINES_MAX, Line};
pub use fourth::{FOURTH_VERSION, FourthInventory, NOT_EMPTY};
pub use ids::{item_id, reservation_id};
pub use inspected::Inspected;
pub use item::{ItemState, NO_CEILING};
pub use name::{HOLD_BYTES_MAX, ITEM_NAME_BYTES_MAX, Named};
pub use named_response::NamedResponse;
pub use named_state::{NamedHold, NamedItem};
pub use quantities::{Quantities, rejected_line};
pub use reason::{Malformed, NameReason, Reason};
pub use reservation::{ReservationState, Settlement};
pub use second::SecondInventory;
pub use second_event::{SECOND_VERSION, SecondEvent};
pub use third::ThirdInventory;
pub use third_event::{Action, THIRD_VERSION, ThirdEvent};
