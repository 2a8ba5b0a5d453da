//! Support for the types of the format, which derive `Serialize`, `Deserialize` and `JsonSchema`.
//!
//! Some types have several notations, such as `"10ms"` and `{"uniform": ["1ms", "9ms"]}`. They
//! implement [`Notations`] instead of deriving `Deserialize`. serde's `untagged` would report only
//! that no variant matched. Do not use `flatten` either: it loses the path of an error, and accepts
//! unknown keys.

use std::fmt;
use std::marker::PhantomData;

use serde::de::value::SeqAccessDeserializer;
use serde::de::{self, IntoDeserializer, MapAccess, SeqAccess, Unexpected, Visitor};
use serde::{Deserialize, Serialize, Serializer};

/// Reads a type from several JSON types. A JSON type without a method is an error.
pub(crate) trait Notations: Sized {
    /// The text after "expected" in that error.
    const EXPECTED: &str;

    fn from_bool<E: de::Error>(value: bool) -> Result<Self, E> {
        Err(E::invalid_type(Unexpected::Bool(value), &Self::EXPECTED))
    }

    fn from_number<E: de::Error>(number: JsonNumber) -> Result<Self, E> {
        Err(number.unexpected(Self::EXPECTED))
    }

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        Err(E::invalid_type(Unexpected::Str(text), &Self::EXPECTED))
    }

    fn from_list<'de, A: SeqAccess<'de>>(_list: A) -> Result<Self, A::Error> {
        Err(de::Error::invalid_type(Unexpected::Seq, &Self::EXPECTED))
    }

    fn from_object<'de, A: MapAccess<'de>>(_object: A) -> Result<Self, A::Error> {
        Err(de::Error::invalid_type(Unexpected::Map, &Self::EXPECTED))
    }
}

/// Implements `Deserialize` for a type that implements [`Notations`].
macro_rules! deserialize_by_notations {
    ($type:ty) => {
        impl<'de> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                deserializer.deserialize_any($crate::notation::NotationVisitor::new())
            }
        }
    };
}

pub(crate) use deserialize_by_notations;

/// Calls the method of [`Notations`] that fits the JSON type.
pub(crate) struct NotationVisitor<T>(PhantomData<T>);

impl<T> NotationVisitor<T> {
    pub(crate) fn new() -> Self {
        NotationVisitor(PhantomData)
    }
}

impl<'de, T: Notations> Visitor<'de> for NotationVisitor<T> {
    type Value = T;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(T::EXPECTED)
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<T, E> {
        T::from_bool(value)
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<T, E> {
        T::from_number(JsonNumber::Whole(number))
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<T, E> {
        T::from_number(
            u64::try_from(number).map_or(JsonNumber::Negative(number), JsonNumber::Whole),
        )
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<T, E> {
        T::from_number(JsonNumber::Float(number))
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        T::from_text(text)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<T, A::Error> {
        T::from_list(list)
    }

    fn visit_map<A: MapAccess<'de>>(self, object: A) -> Result<T, A::Error> {
        T::from_object(object)
    }
}

/// A number in a file.
#[derive(Clone, Copy, Debug)]
pub(crate) enum JsonNumber {
    Whole(u64),
    Negative(i64),
    Float(f64),
}

impl JsonNumber {
    /// Reads the number as another type.
    pub(crate) fn read<'de, T: Deserialize<'de>, E: de::Error>(self) -> Result<T, E> {
        match self {
            JsonNumber::Whole(number) => T::deserialize(number.into_deserializer()),
            JsonNumber::Negative(number) => T::deserialize(number.into_deserializer()),
            JsonNumber::Float(number) => T::deserialize(number.into_deserializer()),
        }
    }

    /// The number if it is whole and not negative. Otherwise the error names what was `expected`.
    pub(crate) fn whole<E: de::Error>(self, expected: &str) -> Result<u64, E> {
        match self {
            JsonNumber::Whole(number) => Ok(number),
            other => Err(other.unexpected(expected)),
        }
    }

    fn unexpected<E: de::Error>(self, expected: &str) -> E {
        let found = match self {
            JsonNumber::Whole(number) => Unexpected::Unsigned(number),
            JsonNumber::Negative(number) => Unexpected::Signed(number),
            JsonNumber::Float(number) => Unexpected::Float(number),
        };
        E::invalid_type(found, &expected)
    }
}

/// Reads all items of a list.
pub(crate) fn read_list<'de, T: Deserialize<'de>, A: SeqAccess<'de>>(
    list: A,
) -> Result<Vec<T>, A::Error> {
    Vec::deserialize(SeqAccessDeserializer::new(list))
}

/// Reads a list of exactly two items.
pub(crate) fn read_pair<'de, T: Deserialize<'de>, A: SeqAccess<'de>>(
    list: A,
) -> Result<[T; 2], A::Error> {
    let items: Vec<T> = read_list(list)?;
    let length = items.len();
    items.try_into().map_err(|_| de::Error::invalid_length(length, &"a list of two"))
}

/// Reads the key of an object that must have exactly one. `item` describes the object: "a fault".
pub(crate) fn only_key<'de, A: MapAccess<'de>>(
    object: &mut A,
    item: &str,
) -> Result<String, A::Error> {
    match object.size_hint() {
        Some(keys) if keys != 1 => Err(de::Error::invalid_length(keys, &item)),
        _ => object.next_key()?.ok_or_else(|| de::Error::invalid_length(0, &item)),
    }
}

/// Writes a single item without the surrounding list.
pub(crate) fn write_one_or_many<T: Serialize, S: Serializer>(
    items: &[T],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    match items {
        [one] => one.serialize(serializer),
        many => many.serialize(serializer),
    }
}

/// For `#[serde(skip_serializing_if = "is_default")]`.
pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// For `#[serde(default = "one::<u32>")]`.
pub(crate) fn one<T: From<u8>>() -> T {
    T::from(1)
}

/// For `#[serde(skip_serializing_if = "is_one")]`.
pub(crate) fn is_one(count: &u32) -> bool {
    *count == 1
}
