//! A domain's types, in no language. Names of definitions are identifiers; all other names are those of the JSON.

/// All that a file is written from.
#[derive(Debug)]
pub(super) struct Domain {
    pub(super) name: String,
    /// The head of the file, line by line.
    pub(super) about: Vec<String>,
    /// Each refers only to earlier ones.
    pub(super) definitions: Vec<Definition>,
    pub(super) kinds: Vec<Kind>,
    /// The first fits every event. Those of single events follow, where the schema tells them apart.
    pub(super) responses: Vec<Response>,
}

#[derive(Debug)]
pub(super) struct Definition {
    /// In Pascal case, and unique even where case does not count.
    pub(super) name: String,
    pub(super) about: String,
    /// Whether a state or a response holds it. Only then it needs code that reads it.
    pub(super) is_read: bool,
    pub(super) form: Form,
}

#[derive(Debug)]
pub(super) enum Form {
    Record(Record),
    /// One of these texts.
    Words(Vec<String>),
    /// One of these definitions, none of which is a choice. A reader takes the first that the JSON fits.
    Choice(Vec<usize>),
}

#[derive(Debug)]
pub(super) struct Record {
    /// An event or a variant is an object with this one member, which holds the body.
    pub(super) tag: Option<String>,
    pub(super) body: Body,
    /// The required ones come first, in the domain's order.
    pub(super) fields: Vec<Field>,
    /// Of an event: its place in [`Domain::responses`].
    pub(super) response: Option<usize>,
}

/// How a record's fields stand in JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Body {
    /// As the members of an object.
    Members,
    /// There is one field, and it stands bare.
    Value,
    /// There is no field, and the JSON is `null`.
    Nothing,
}

#[derive(Debug)]
pub(super) struct Field {
    pub(super) name: String,
    pub(super) about: String,
    pub(super) of: Type,
    /// It may be left out. Its type is then [`Type::Nullable`], and a writer leaves out its null.
    pub(super) is_optional: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Type {
    /// Plain JSON, where the schema says nothing that the model has.
    Any,
    Bool,
    /// The server writes one above 2^53 - 1 as a text, and reads one above 64 bits only as a text.
    Integer {
        bits: u32,
        signed: bool,
    },
    Text,
    List(Box<Type>),
    /// What it holds is not nullable itself.
    Nullable(Box<Type>),
    /// A place in [`Domain::definitions`].
    Defined(usize),
}

/// A kind of entity.
#[derive(Debug)]
pub(super) struct Kind {
    pub(super) name: String,
    pub(super) state: Type,
    /// What events name such an entity by.
    pub(super) id: Type,
    /// This and the id make the entity's name.
    pub(super) prefix: String,
}

#[derive(Debug)]
pub(super) struct Response {
    /// In Pascal case.
    pub(super) name: String,
    /// Nullable, because a rejected event may have no response.
    pub(super) of: Type,
    /// What an applied event has, if this is its own type.
    pub(super) applied: Option<Type>,
}

impl Record {
    /// The members that tell it from the other records of a choice.
    pub(super) fn marks(&self) -> Vec<&str> {
        match &self.tag {
            Some(tag) => vec![tag],
            None => self
                .fields
                .iter()
                .filter(|field| !field.is_optional)
                .map(|field| field.name.as_str())
                .collect(),
        }
    }
}

impl Field {
    /// The type of what is written: an optional field's null never is.
    pub(super) fn written(&self) -> &Type {
        match &self.of {
            Type::Nullable(inner) if self.is_optional => inner,
            other => other,
        }
    }
}

impl Type {
    pub(super) fn or_null(self) -> Type {
        match self {
            Type::Nullable(_) => self,
            other => Type::Nullable(Box::new(other)),
        }
    }
}
