//! The names that a scenario gives its hosts.

use serde::de::{self, SeqAccess};
use serde::{Serialize, Serializer};

use crate::notation::{Notations, deserialize_by_notations, read_list, write_one_or_many};
#[cfg(test)]
use crate::schema::derive::*;

/// The longest name that Linux can give a host.
const NAME_BYTES_MAX: usize = 64;

/// The name of one host, and its aliases.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedHost {
    /// The name in selectors, reports and `hostname`.
    pub name: String,
    /// Further names under which programs can look up the host.
    pub aliases: Vec<String>,
}

pub(crate) fn check_host_name(name: &str) -> Result<(), String> {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    if name.chars().all(is_allowed) && (1..=NAME_BYTES_MAX).contains(&name.len()) {
        return Ok(());
    }
    Err(format!(
        "invalid host name `{name}`: use 1 to {NAME_BYTES_MAX} letters, digits, `-`, `_` and `.`"
    ))
}

impl Notations for NamedHost {
    const EXPECTED: &str = "a name such as \"db\", or a list of a name and its aliases";

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        check_host_name(text).map_err(E::custom)?;
        Ok(NamedHost { name: text.to_owned(), aliases: Vec::new() })
    }

    fn from_list<'de, A: SeqAccess<'de>>(list: A) -> Result<Self, A::Error> {
        let names: Vec<String> = read_list(list)?;
        for name in &names {
            check_host_name(name).map_err(de::Error::custom)?;
        }
        let Some((name, aliases)) = names.split_first() else {
            return Err(de::Error::custom("the list is empty: write a name, and then its aliases"));
        };
        Ok(NamedHost { name: name.clone(), aliases: aliases.to_vec() })
    }
}

deserialize_by_notations!(NamedHost);

impl Serialize for NamedHost {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        write_one_or_many(&[std::slice::from_ref(&self.name), &self.aliases].concat(), serializer)
    }
}

#[cfg(test)]
impl JsonSchema for NamedHost {
    fn schema_name() -> Cow<'static, str> {
        "NamedHost".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let name = json_schema!({ "type": "string", "pattern": "^[A-Za-z0-9_.-]{1,64}$" });
        json_schema!({
            "description": "The name of a host, or a list of its name and its aliases. Programs \
                            can look up an alias, and several hosts may share one.",
            "anyOf": [name, { "type": "array", "items": name, "minItems": 1 }],
        })
    }
}
