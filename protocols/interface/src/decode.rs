//! Decodes JSON values into Rust types, and locates the first error.
//!
//! [`decode`] differs from `serde_json::from_value` in two ways:
//! - Its error has the path of the wrong value or key.
//! - It reads a struct only from an object. `serde_json` also accepts a list of the fields in
//!   declaration order, such as `"end": ["40s", "10s"]`.

use std::fmt::{self, Display};

use serde::de::value::{BorrowedStrDeserializer, MapAccessDeserializer};
use serde::de::{
    self, DeserializeOwned, DeserializeSeed, Deserializer, Expected, MapAccess, SeqAccess,
    Unexpected, Visitor,
};
use serde::forward_to_deserialize_any;
use serde_json::{Map, Value, map};

use crate::path::{Path, Segment};

/// Why a value cannot be read as a type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodeError {
    /// The path of the invalid value. For an unknown key, the path ends in that key.
    pub path: Path,
    /// The kind of error.
    pub kind: DecodeErrorKind,
}

/// The cause of a [`DecodeError`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DecodeErrorKind {
    /// An unknown key of an object, and the valid keys.
    UnknownKey(String, Vec<&'static str>),
    /// An unknown variant name, and the valid names.
    UnknownName(String, Vec<&'static str>),
    /// A required key is absent.
    MissingKey(&'static str),
    /// An object must have exactly one key, the variant's name, but has none or several.
    NotOneKey {
        /// The expected item, such as "a fault".
        item: &'static str,
        /// The keys that the object has.
        keys: Vec<String>,
    },
    /// A value has the wrong type, length or range.
    Mismatch {
        /// A description of the valid values.
        expected: String,
        /// A description of the actual value.
        found: String,
    },
    /// A message from the type's own parser.
    Custom(String),
}

impl From<DecodeErrorKind> for DecodeError {
    fn from(kind: DecodeErrorKind) -> DecodeError {
        DecodeError { path: Path::root(), kind }
    }
}

impl Display for DecodeErrorKind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut unknown = |noun: &str, name: &str, valid: &[&str]| {
            write!(formatter, "unknown {noun} `{name}`")?;
            match valid {
                [] => Ok(()),
                [one] => write!(formatter, "; expected `{one}`"),
                many => write!(formatter, "; expected one of `{}`", many.join("`, `")),
            }
        };
        match self {
            Self::UnknownKey(key, valid) => unknown("key", key, valid),
            Self::UnknownName(name, valid) => unknown("name", name, valid),
            Self::MissingKey(key) => write!(formatter, "`{key}` is missing"),
            Self::NotOneKey { item, keys } => {
                write!(formatter, "{item} must have exactly one key, but has {}", keys.len())
            }
            Self::Mismatch { expected, found } => {
                write!(formatter, "expected {expected}, found {found}")
            }
            Self::Custom(message) => formatter.write_str(message),
        }
    }
}

/// Reads a value as a type.
///
/// # Errors
/// Returns the first error, with its path.
pub fn decode<T: DeserializeOwned>(value: &Value) -> Result<T, Box<DecodeError>> {
    T::deserialize(Strict(value))
}

impl DecodeError {
    /// Prepends a segment to the path.
    #[cold]
    #[must_use]
    pub fn within(mut self: Box<Self>, segment: Segment) -> Box<Self> {
        self.path.0.insert(0, segment);
        self
    }

    /// Prepends a key to the path.
    #[cold]
    #[must_use]
    pub fn within_key(self: Box<Self>, key: &str) -> Box<Self> {
        self.within(Segment::Key(key.to_owned()))
    }
}

impl Display for DecodeError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.path.0.is_empty() {
            write!(formatter, "{}: ", self.path)?;
        }
        self.kind.fmt(formatter)
    }
}

impl std::error::Error for DecodeError {}

impl de::Error for Box<DecodeError> {
    fn custom<M: Display>(message: M) -> Self {
        Box::new(DecodeErrorKind::Custom(message.to_string()).into())
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        let found = match found {
            Unexpected::Unit => "null".to_owned(),
            Unexpected::Bool(bool) => bool.to_string(),
            Unexpected::Unsigned(number) => format!("the number {number}"),
            Unexpected::Signed(number) => format!("the number {number}"),
            // JSON notation prints `1e+20` instead of all digits.
            Unexpected::Float(number) => format!("the number {}", Value::from(number)),
            Unexpected::Str(text) => format!("the text {text:?}"),
            Unexpected::Seq => "a list".to_owned(),
            Unexpected::Map => "an object".to_owned(),
            Unexpected::UnitVariant => "a name without a value".to_owned(),
            _ => found.to_string(),
        };
        mismatch(expected, found)
    }

    fn invalid_value(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::invalid_type(found, expected)
    }

    fn invalid_length(length: usize, expected: &dyn Expected) -> Self {
        mismatch(expected, format!("length {length}"))
    }

    fn unknown_variant(name: &str, valid: &'static [&'static str]) -> Self {
        Box::new(DecodeErrorKind::UnknownName(name.to_owned(), valid.to_vec()).into())
    }

    fn unknown_field(key: &str, valid: &'static [&'static str]) -> Self {
        Box::new(DecodeErrorKind::UnknownKey(key.to_owned(), valid.to_vec()).into())
    }

    fn missing_field(key: &'static str) -> Self {
        Box::new(DecodeErrorKind::MissingKey(key).into())
    }
}

/// Builds a type mismatch error. serde names the expected type in Rust terms, such as `u32`. This
/// function translates those names into JSON terms, for display only.
fn mismatch(expected: &dyn Expected, found: String) -> Box<DecodeError> {
    let name = expected.to_string();
    let expected = match name.as_str() {
        "u8" | "u16" | "u32" | "u64" | "usize" | "i8" | "i16" | "i32" | "i64" => "a whole number",
        "a nonzero u32" | "a nonzero u64" | "a nonzero usize" => "a whole number above 0",
        "f32" | "f64" => "a number",
        "a boolean" => "true or false",
        "unit" => "null",
        "a sequence" => "a list",
        "a tuple of size 2" => "a list of two",
        "newtype variant" | "tuple variant" | "struct variant" => "an object",
        other => other,
    };
    Box::new(DecodeErrorKind::Mismatch { expected: expected.to_owned(), found }.into())
}

/// The error for a value of the wrong JSON type.
#[cold]
#[must_use]
pub fn wrong_type(found: &Value, expected: &dyn Expected) -> Box<DecodeError> {
    let found = match found {
        Value::Null => Unexpected::Unit,
        Value::Bool(bool) => Unexpected::Bool(*bool),
        Value::Number(number) => match (number.as_u64(), number.as_i64()) {
            (Some(number), _) => Unexpected::Unsigned(number),
            (None, Some(number)) => Unexpected::Signed(number),
            (None, None) => Unexpected::Float(number.as_f64().unwrap_or(f64::NAN)),
        },
        Value::String(text) => Unexpected::Str(text),
        Value::Array(_) => Unexpected::Seq,
        Value::Object(_) => Unexpected::Map,
    };
    de::Error::invalid_type(found, expected)
}

/// The error for an object that must have exactly one key. `item` describes the object.
#[cold]
#[must_use]
pub fn not_one_key(object: &Map<String, Value>, item: &'static str) -> Box<DecodeError> {
    Box::new(DecodeErrorKind::NotOneKey { item, keys: object.keys().cloned().collect() }.into())
}

#[derive(Clone, Copy)]
struct Strict<'de>(&'de Value);

/// The remaining entries of a list, and the index of the next one.
struct Entries<'de> {
    entries: std::slice::Iter<'de, Value>,
    index: usize,
}

/// The remaining fields of an object, and the field whose key was read last.
struct Fields<'de> {
    fields: map::Iter<'de>,
    last: Option<(&'de String, &'de Value)>,
}

// Inlining would compile each protocol's option types several times.
impl<'de> Deserializer<'de> for Strict<'de> {
    type Error = Box<DecodeError>;

    #[inline(never)]
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        match self.0 {
            Value::Array(list) => {
                let mut entries = Entries { entries: list.iter(), index: 0 };
                let read = visitor.visit_seq(&mut entries)?;
                match entries.entries.len() {
                    0 => Ok(read),
                    _ => Err(de::Error::invalid_length(list.len(), &"a shorter list")),
                }
            }
            Value::Object(map) => {
                let mut fields = Fields { fields: map.iter(), last: None };
                let read = visitor.visit_map(&mut fields)?;
                match fields.fields.len() {
                    0 => Ok(read),
                    _ => Err(de::Error::invalid_length(map.len(), &"an object with fewer keys")),
                }
            }
            Value::Null => visitor.visit_unit(),
            Value::Bool(bool) => visitor.visit_bool(*bool),
            Value::String(text) => visitor.visit_borrowed_str(text),
            Value::Number(number) => match (number.as_u64(), number.as_i64()) {
                (Some(number), _) => visitor.visit_u64(number),
                (None, Some(number)) => visitor.visit_i64(number),
                (None, None) => visitor.visit_f64(number.as_f64().unwrap_or(f64::NAN)),
            },
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        match self.0 {
            Value::Null => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        self.deserialize_map(visitor)
    }

    #[inline(never)]
    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        match self.0 {
            Value::Object(map) => visitor.visit_map(&mut Fields { fields: map.iter(), last: None }),
            other => Err(wrong_type(other, &"an object")),
        }
    }

    #[inline(never)]
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        match self.0 {
            Value::String(name) => visitor.visit_enum(BorrowedStrDeserializer::new(name)),
            Value::Object(map) if map.len() == 1 => {
                let fields = &mut Fields { fields: map.iter(), last: None };
                visitor.visit_enum(MapAccessDeserializer::new(fields))
            }
            Value::Object(map) => Err(not_one_key(map, "this object")),
            other => Err(wrong_type(other, &"a name or an object")),
        }
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit
        unit_struct seq tuple tuple_struct identifier ignored_any
    }
}

impl<'de> SeqAccess<'de> for &mut Entries<'de> {
    type Error = Box<DecodeError>;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, Self::Error> {
        let Some(entry) = self.entries.next() else {
            return Ok(None);
        };
        self.index += 1;
        let read = seed.deserialize(Strict(entry)).map(Some);
        read.map_err(|error| error.within(Segment::Index(self.index - 1)))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.entries.len())
    }
}

impl<'de> MapAccess<'de> for &mut Fields<'de> {
    type Error = Box<DecodeError>;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, Self::Error> {
        self.last = self.fields.next();
        let Some((key, _)) = self.last else {
            return Ok(None);
        };
        let read = seed.deserialize(BorrowedStrDeserializer::<Self::Error>::new(key)).map(Some);
        read.map_err(|error| error.within_key(key))
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<S::Value, Self::Error> {
        let Some((key, value)) = self.last.take() else {
            return Err(de::Error::custom("a value was asked for before its key"));
        };
        seed.deserialize(Strict(value)).map_err(|error| error.within_key(key))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.fields.len())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::Deserialize;
    use serde_json::json;

    use super::*;

    #[derive(Debug, PartialEq, Deserialize)]
    #[serde(deny_unknown_fields, rename_all = "snake_case")]
    struct Limits {
        events: u64,
        #[serde(default)]
        pairs: Vec<(u64, u64)>,
        #[serde(default)]
        shapes: BTreeMap<String, Shape>,
    }

    #[derive(Debug, PartialEq, Deserialize)]
    #[serde(rename_all = "snake_case")]
    enum Shape {
        Point,
        Circle(f64),
    }

    fn error_of(value: &Value) -> String {
        decode::<Limits>(value).expect_err("a mistake").to_string()
    }

    #[test]
    fn values_are_read() {
        let value = json!({
            "events": 5, "pairs": [[1, 2]], "shapes": { "a": "point", "b": { "circle": 2 } }
        });
        let shapes = [("a".to_owned(), Shape::Point), ("b".to_owned(), Shape::Circle(2.0))];
        let expected = Limits { events: 5, pairs: vec![(1, 2)], shapes: shapes.into() };
        assert_eq!(decode(&value), Ok(expected));
    }

    #[test]
    fn an_unknown_key_is_kept_verbatim() {
        let key = "x`, expected `y";
        let error = decode::<Limits>(&json!({ key: 1 })).expect_err("an unknown key");
        let valid = vec!["events", "pairs", "shapes"];
        assert_eq!(error.kind, DecodeErrorKind::UnknownKey(key.to_owned(), valid));
    }

    #[test]
    fn errors_have_a_path() {
        for (value, expected) in [
            (json!([5, []]), "expected an object, found a list"),
            (json!({}), "`events` is missing"),
            (json!({ "events": null }), "events: expected a whole number, found null"),
            (json!({ "events": 1e20 }), "events: expected a whole number, found the number 1e+20"),
            (
                json!({ "event": 5 }),
                "event: unknown key `event`; expected one of `events`, `pairs`, `shapes`",
            ),
            (
                json!({ "events": 5, "pairs": [[1, 2], [3, "x"]] }),
                "pairs[1][1]: expected a whole number, found the text \"x\"",
            ),
            (
                json!({ "events": 5, "pairs": [[1, 2, 3]] }),
                "pairs[0]: expected a shorter list, found length 3",
            ),
            (
                json!({ "events": 5, "shapes": { "a": { "circle": "x" } } }),
                "shapes.a.circle: expected a number, found the text \"x\"",
            ),
            (
                json!({ "events": 5, "shapes": { "a": "square" } }),
                "shapes.a: unknown name `square`; expected one of `point`, `circle`",
            ),
        ] {
            assert_eq!(error_of(&value), expected);
        }
    }
}
