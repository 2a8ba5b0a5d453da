//! Entries whose options only a protocol or a service can decode.

use serde::de::MapAccess;
use serde::{Serialize, Serializer};
use serde_json::Value;

use crate::notation::{Notations, deserialize_by_notations, only_key};
#[cfg(test)]
use crate::schema::derive::*;

/// A name with raw options, such as `{"kv": {"clients": 4}}`. The protocol or service decodes them
/// later.
#[derive(Clone, Debug, PartialEq)]
pub struct Named {
    /// The one key.
    pub name: String,
    /// Its value, undecoded.
    pub options: Value,
}

impl Notations for Named {
    const EXPECTED: &str = "an entry, an object with one key";

    fn from_object<'de, A: MapAccess<'de>>(mut object: A) -> Result<Self, A::Error> {
        let name = only_key(&mut object, "an entry")?;
        Ok(Named { name, options: object.next_value()? })
    }
}

deserialize_by_notations!(Named);

impl Serialize for Named {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map([(&self.name, &self.options)])
    }
}

#[cfg(test)]
impl JsonSchema for Named {
    fn schema_name() -> Cow<'static, str> {
        "Named".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "An object that maps one name to its options. It may also have a \
                            `$comment`.",
            "type": "object",
            "minProperties": 1,
            "maxProperties": 2,
        })
    }
}
