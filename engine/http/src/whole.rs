//! What is derived reads too much and too little: a list of its members' values for an object, and no `10.0` where a
//! whole number is wanted.

use std::fmt;
use std::marker::PhantomData;

use assize_domain::notation::{WholeNumber, number_from_json};
use axum::Json;
use axum::extract::rejection::JsonRejection;
use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Deserializer, Error, MapAccess, Visitor};
use serde_json::{Number, Value};

use crate::Problem;

/// What is read from an object and nothing else.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Whole<T>(pub(crate) T);

/// What a body holds, or what the caller is told of it.
pub(crate) fn read<T>(body: Result<Json<Whole<T>>, JsonRejection>) -> Result<T, Problem> {
    match body {
        Ok(Json(Whole(read))) => Ok(read),
        Err(JsonRejection::MissingJsonContentType(_)) => Err(Problem::not_json()),
        Err(error) => Err(Problem::malformed(error.body_text())),
    }
}

/// What it is called where something else came.
pub(crate) trait Named {
    const NAME: &'static str;
}

impl<'de, T: Deserialize<'de> + Named> Deserialize<'de> for Whole<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Whole<T>, D::Error> {
        struct WholeVisitor<T>(PhantomData<T>);
        impl<'de, T: Deserialize<'de> + Named> Visitor<'de> for WholeVisitor<T> {
            type Value = Whole<T>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(T::NAME)
            }

            fn visit_map<A: MapAccess<'de>>(self, members: A) -> Result<Whole<T>, A::Error> {
                T::deserialize(MapAccessDeserializer::new(members)).map(Whole)
            }
        }
        from.deserialize_map(WholeVisitor(PhantomData))
    }
}

/// A member that is a whole number, however JSON writes it.
pub(crate) fn number<'de, T: WholeNumber, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
    let number = Number::deserialize(from)?;
    number_from_json(&Value::Number(number)).map_err(D::Error::custom)
}

/// The same where it may be missing or `null`.
pub(crate) fn perhaps_number<'de, T: WholeNumber, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<T>, D::Error> {
    let number = Option::<Number>::deserialize(from)?;
    number.map(|number| number_from_json(&Value::Number(number))).transpose().map_err(D::Error::custom)
}
