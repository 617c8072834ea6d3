//! Typed domains: an author writes structs, an enum and one function. This crate gives them byte layouts, JSON, a JSON
//! Schema, text ids, timers and versions. It never decides an event: [`Logic::apply`] does.
//!
//! ```
//! use assize_typed::*;
//!
//! #[derive(Entity)]
//! #[entity(kind = 1, id = u64)]
//! pub struct Show {
//!     free: u32,
//! }
//!
//! #[derive(Data)]
//! pub enum Seats {
//!     Open { show: Id<Show>, seats: u32 },
//!     Book { show: Id<Show> },
//! }
//!
//! #[derive(Reason)]
//! pub enum Refusal {
//!     SoldOut,
//! }
//!
//! impl Logic for Seats {
//!     const NAME: &str = "seats";
//!     type Response = Show;
//!     type Reason = Refusal;
//!
//!     fn apply(self, tx: &mut Tx) -> Result<Show, Refusal> {
//!         match self {
//!             Seats::Open { show, seats } => tx.create(show, Show { free: seats }),
//!             Seats::Book { show } => {
//!                 require(tx.get(show)?.free > 0, Refusal::SoldOut)?;
//!                 tx.update(show, |show| show.free -= 1)
//!             }
//!         }
//!     }
//! }
//! ```
//!
//! `engine/docs/coding/domain.md` is the guide, and `engine/docs/reference/typed-bytes.md` has the bytes.
#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;

mod checks;
mod compact;
mod compiled;
mod data;
mod decimal;
mod describe;
mod described;
mod description;
mod domain;
mod entity;
mod envelope;
mod error;
mod exports;
mod guest;
mod id;
mod index;
mod interface;
mod json;
mod key;
mod label;
mod list;
mod logic;
mod naming;
mod notation;
mod reach;
mod reason;
mod rows;
mod schema;
mod senders;
mod shape;
mod sink;
mod step;
mod text;
mod time;
mod tuple;
mod tx;
mod uuid;

pub use assize_derive::{Data, Entity, Reason};
pub use data::Data;
pub use decimal::Decimal;
pub use domain::Typed;
pub use entity::Entity;
pub use error::TypedError;
pub use id::Id;
pub use index::{Index, Scan};
pub use label::Label;
pub use list::List;
pub use logic::{Logic, Versions};
pub use reason::{Reason, Rejection, Result, reject, require};
pub use text::Text;
pub use time::Time;
pub use tx::Tx;
pub use uuid::Uuid;

/// What derived code uses. It may change in any commit.
#[doc(hidden)]
pub mod derived {
    pub use assize_domain::EntityId;
    pub use assize_imports::{export, fail};

    pub use crate::checks::{check_data, check_entity};
    pub use crate::data::{Note, Reader, Writer};
    pub use crate::entity::{Kind, Owner, Stored, Sweep, Timer};
    pub use crate::exports::Exports;
    pub use crate::id::Key;
    pub use crate::index::{Column, Declared, Fields, IndexedState, Tree};
    pub use crate::key::Bytes;
    pub use crate::senders::{ask, logic_of, swept};
    pub use crate::shape::{Part, Reaches, Shape};
    pub use crate::sink::Sink;
    pub use crate::step::Step;
}

/// What the engine and its tools use to make a domain of a description. It may change in any commit.
#[doc(hidden)]
pub mod modules {
    pub use crate::described::{Described, Types};
    pub use crate::description::{
        DESCRIPTION_BYTES_MAX, Description, EventType, Field, IdType, IndexField, IndexType, KindType, Type,
    };
    pub use crate::domain::{Call, Rules};
    pub use crate::index::scan::INDEX_NOT_WHOLE;
    pub use crate::interface::{Code, Export, Host, INPUT_BYTES_MAX, Import, Invocation, Memory};
}
