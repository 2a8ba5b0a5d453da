//! The field `protocol`.

use serde::de::{self, SeqAccess};
use serde::{Serialize, Serializer};

use crate::notation::{Notations, deserialize_by_notations, read_list, write_one_or_many};
#[cfg(test)]
use crate::schema::derive::*;

/// One protocol, or several that offer the same service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Protocols(pub Vec<String>);

impl Protocols {
    /// The protocols' names, in the order of the file.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// Whether the file gives a list, so that `params` are keyed by protocol.
    #[must_use]
    pub fn is_list(&self) -> bool {
        self.0.len() != 1
    }
}

impl Notations for Protocols {
    const EXPECTED: &str = "a name, or a list of them";

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        Ok(Protocols(vec![text.to_owned()]))
    }

    fn from_list<'de, A: SeqAccess<'de>>(list: A) -> Result<Self, A::Error> {
        read_list(list).map(Protocols)
    }
}

deserialize_by_notations!(Protocols);

impl Serialize for Protocols {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        write_one_or_many(&self.0, serializer)
    }
}

#[cfg(test)]
impl JsonSchema for Protocols {
    fn schema_name() -> Cow<'static, str> {
        "Protocols".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A protocol, or a list of protocols that offer the same service.",
            "anyOf": [
                { "type": "string" },
                {
                    "type": "array",
                    "items": { "type": "string" },
                    "minItems": 1,
                    "uniqueItems": true,
                },
            ],
        })
    }
}
