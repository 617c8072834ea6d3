//! A *description*: the types of one version of a domain, as JSON. It is all that the engine and its tools need to know
//! of a domain, beside the code that decides its events.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

/// One version of a domain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Description {
    /// The number of the interface between a module and the engine.
    pub interface: u16,
    /// The domain's name.
    pub name: String,
    /// Its number.
    pub id: u16,
    /// What one event may spend.
    pub fuel: u32,
    /// It reaches, also if none of its types needs that.
    #[serde(default, skip_serializing_if = "is_default")]
    pub reaches: bool,
    /// Its entities.
    pub kinds: Vec<KindType>,
    /// By their numbers, from 0.
    pub events: Vec<EventType>,
    /// What they return.
    pub response: Type,
    /// By their numbers, from 1.
    pub reasons: Vec<String>,
}

impl Description {
    /// Reads the JSON. [`Types::of`](crate::modules::Types::of) checks what it says.
    ///
    /// # Errors
    /// What is wrong with its form.
    pub fn from_json(json: &[u8]) -> Result<Description, String> {
        #[derive(Deserialize)]
        struct Head {
            interface: u16,
        }
        let unreadable = |error| format!("the description cannot be read: {error}");
        match serde_json::from_slice(json).map_err(unreadable)? {
            Head { interface: INTERFACE } => serde_json::from_slice(json).map_err(unreadable),
            Head { interface } => Err(format!(
                "the description is for interface {interface}, and this program has interface {INTERFACE}"
            )),
        }
    }

    /// Equal descriptions give equal texts.
    #[must_use]
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("it has only texts, numbers and lists")
    }

    /// The kind with this number.
    #[must_use]
    pub fn kind(&self, number: u8) -> Option<&KindType> {
        self.kinds.iter().find(|kind| kind.number == number)
    }
}

/// One variant of the events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EventType {
    /// Its name in JSON.
    pub name: String,
    /// What it holds.
    pub holds: Type,
    /// The KiB that its changes may take, if it has `#[reach]`. A query has 0.
    #[serde(default, skip_serializing_if = "is_default")]
    pub reach: Option<u8>,
}

/// One kind of entity.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct KindType {
    /// From 1 to 127.
    pub number: u8,
    /// Its name in JSON.
    pub name: String,
    /// What its ids are.
    pub id: IdType,
    /// JSON may leave out a first field of 0 in its key.
    pub has_default: bool,
    /// Its ids name a partition.
    pub partitioned: bool,
    /// The one partition of all its entities.
    pub partition: Option<u32>,
    /// `#[entity(compact)]`.
    pub compact: bool,
    /// `#[entity(history)]`.
    pub history: bool,
    /// It has a timer.
    pub timer: bool,
    /// Those of its state.
    pub fields: Vec<Field>,
    /// The place of the one with `#[owner]`.
    pub owner: Option<usize>,
    /// Several with one name fill the same trees.
    pub indexes: Vec<IndexType>,
    /// The numbers of its sweeps.
    pub sweeps: Vec<u16>,
    /// The one that runs under this version. A publish sets this.
    pub sweeping: Option<u16>,
}

/// What the ids of a kind are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IdType {
    /// A `u64`.
    #[default]
    Number,
    /// A text of at most so many bytes.
    Text(u8),
    /// A key.
    Key(Type),
}

/// One `#[index]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct IndexType {
    /// Its name.
    pub name: String,
    /// The fields that choose a tree.
    pub equal: Vec<IndexField>,
    /// Those that sort it.
    pub order: Vec<IndexField>,
    /// Its trees have tails.
    pub appends: bool,
    /// This version only fills it. A publish sets this.
    pub filling: bool,
}

/// One field of an index.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct IndexField {
    /// For people.
    pub name: String,
    /// It is a field of the key, and not of the state.
    pub of_key: bool,
    /// Its place there.
    pub at: usize,
    /// The index leaves out an entity that has `None` here.
    pub needed: bool,
    /// The highest value comes first.
    pub descends: bool,
}

/// A field or a variant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Field {
    /// Its name in JSON.
    pub name: String,
    /// What it holds.
    pub holds: Type,
    /// A value may end before this field.
    #[serde(default, skip_serializing_if = "is_default")]
    pub added: bool,
}

/// What a value is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Type {
    /// No bytes.
    Unit,
    /// `bool`.
    Bool,
    /// A number of so many bits.
    Unsigned(u8),
    /// The same with a sign.
    Signed(u8),
    /// A number with so many digits behind its point.
    Decimal(u32),
    /// A point in time.
    Time,
    /// 16 bytes.
    Uuid,
    /// A text of at most so many bytes.
    Text(u16),
    /// A UUID, or such a text.
    Label(u8),
    /// The id of an entity of the kind with this number.
    Id(u8),
    /// This, or nothing.
    Option(Box<Type>),
    /// At most so many of these.
    List(Box<Type>, u16),
    /// Exactly so many.
    Array(Box<Type>, u16),
    /// All of these, without names.
    Tuple(Vec<Type>),
    /// All of these.
    Struct(Vec<Field>),
    /// One of these.
    Enum(Vec<Field>),
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

pub(crate) const INTERFACE: u16 = 1;

/// The most JSON that a module may describe itself with.
pub const DESCRIPTION_BYTES_MAX: usize = 256 << 10;
