//! Turns any serializable value into JSON.
//!
//! `serde_json::to_value` refuses maps whose keys are tuples or structs, and nodes have many of
//! those. Here such a key becomes its JSON text.

use serde::ser::{self, Serialize, Serializer};
use serde_json::{Error, Map, Value};

/// A value as JSON. A part that fails to serialize becomes the text of its error.
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Value {
    value.serialize(Encoder::default()).unwrap_or_else(|error| error.to_string().into())
}

#[derive(Default)]
struct Encoder {
    /// The variant of an enum that the value belongs to.
    variant: Option<Name>,
    /// The elements of a list, or the key whose value comes next.
    items: Vec<Value>,
    fields: Map<String, Value>,
}

type Name = &'static str;
type EncodeResult<T = Value> = Result<T, Error>;

impl Encoder {
    #[inline(never)]
    fn insert(&mut self, key: Option<Name>, value: Value) -> EncodeResult<()> {
        let key = match key.map(Value::from).or_else(|| self.items.pop()).unwrap_or_default() {
            Value::String(text) => text,
            other => other.to_string(),
        };
        self.fields.insert(key, value);
        Ok(())
    }

    #[inline(never)]
    fn push(&mut self, value: Value) -> EncodeResult<()> {
        self.items.push(value);
        Ok(())
    }
}

fn tagged(variant: Option<Name>, value: Value) -> Value {
    match variant {
        Some(variant) => Value::from_iter([(variant, value)]),
        None => value,
    }
}

macro_rules! methods {
    ($output:ty: $($method:ident($($name:tt: $type:ty),*) => $value:expr,)+) => {
        $(fn $method(self $(, $name: $type)*) -> EncodeResult<$output> { Ok($value) })+
    };
    ($($method:ident($type:ty))+) => {
        methods! { Value: $($method(value: $type) => value.into(),)+ }
    };
}

impl Serializer for Encoder {
    type Ok = Value;
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    methods! {
        serialize_i8(i8) serialize_i16(i16) serialize_i32(i32) serialize_i64(i64)
        serialize_u8(u8) serialize_u16(u16) serialize_u32(u32) serialize_u64(u64)
        serialize_f32(f32) serialize_f64(f64)
        serialize_bool(bool) serialize_str(&str) serialize_bytes(&[u8])
    }

    methods! { Value:
        serialize_i128(value: i128) => value.to_string().into(),
        serialize_u128(value: u128) => value.to_string().into(),
        serialize_char(value: char) => value.to_string().into(),
        serialize_none() => Value::Null,
        serialize_unit() => Value::Null,
        serialize_unit_struct(_: Name) => Value::Null,
        serialize_unit_variant(_: Name, _: u32, variant: Name) => variant.into(),
    }

    methods! { Self:
        serialize_seq(_: Option<usize>) => Self::default(),
        serialize_tuple(_: usize) => Self::default(),
        serialize_tuple_struct(_: Name, _: usize) => Self::default(),
        serialize_map(_: Option<usize>) => Self::default(),
        serialize_struct(_: Name, _: usize) => Self::default(),
        serialize_tuple_variant(_: Name, _: u32, name: Name, _: usize) =>
            Self { variant: Some(name), ..Self::default() },
        serialize_struct_variant(_: Name, _: u32, name: Name, _: usize) =>
            Self { variant: Some(name), ..Self::default() },
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> EncodeResult {
        value.serialize(self)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: Name, value: &T) -> EncodeResult {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: Name,
        _: u32,
        variant: Name,
        value: &T,
    ) -> EncodeResult {
        Ok(tagged(Some(variant), encode(value)))
    }
}

/// Implements the traits for the parts of lists and objects.
macro_rules! compounds {
    ($(
        $trait:ident in $parts:ident:
        $($method:ident($($key:ident)?) $add:ident($($at:expr)?))+;
    )+) => {$(
        impl ser::$trait for Encoder {
            type Ok = Value;
            type Error = Error;

            $(fn $method<T>(&mut self, $($key: Name,)? value: &T) -> EncodeResult<()>
            where
                T: Serialize + ?Sized,
            {
                self.$add($($at,)? encode(value))
            })+

            fn end(self) -> EncodeResult {
                Ok(tagged(self.variant, self.$parts.into()))
            }
        }
    )+};
}

compounds! {
    SerializeSeq in items: serialize_element() push();
    SerializeTuple in items: serialize_element() push();
    SerializeTupleStruct in items: serialize_field() push();
    SerializeTupleVariant in items: serialize_field() push();
    SerializeMap in fields: serialize_key() push() serialize_value() insert(None);
    SerializeStruct in fields: serialize_field(key) insert(Some(key));
    SerializeStructVariant in fields: serialize_field(key) insert(Some(key));
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::encode;

    #[test]
    fn it_agrees_with_serde_json_and_takes_any_key() {
        #[derive(serde::Serialize)]
        enum Shape {
            Unit,
            One(Option<i8>),
            Two(char, f64),
            Named { map: BTreeMap<u32, ()> },
        }
        let named = Shape::Named { map: BTreeMap::from([(1, ())]) };
        let shapes = vec![Shape::Unit, Shape::One(Some(-1)), Shape::Two('a', 0.5), named];
        assert_eq!(encode(&shapes), json!(shapes));
        assert_eq!(encode(&BTreeMap::from([((1, 2), "a")])), json!({ "[1,2]": "a" }));
    }
}
