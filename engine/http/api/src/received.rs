//! An answer together with its JSON.

use std::ops::Deref;

use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// It is read as a `T`, and written as it came. So a tool that prints it keeps the members that it does not know, and
/// adds none that the replica lacks.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Received<T> {
    json: Value,
    answer: T,
}

impl<T> Deref for Received<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.answer
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Received<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Received<T>, D::Error> {
        let json = Value::deserialize(from)?;
        Ok(Received { answer: T::deserialize(&json).map_err(D::Error::custom)?, json })
    }
}

impl<T> Serialize for Received<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.json.serialize(to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Status;

    #[test]
    fn a_status_of_another_release_is_read_and_printed_as_it_came() {
        let text = r#"{"later":[1],"replica":2,"slots":{"later":0,"published":7}}"#;
        let status: Received<Status> = serde_json::from_str(text).expect("a status");
        assert_eq!((status.replica, status.slots.published, status.engine), (2, 7, None));
        assert_eq!(serde_json::to_string(&status).expect("JSON"), text);
    }
}
