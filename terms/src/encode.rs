//! Turns any serializable value into JSON.
//!
//! `serde_json::to_value` refuses maps whose keys are tuples or structs, and nodes have many of
//! those. Here such a key becomes its JSON text.

use seedbed_sim::{NodeId, OpId};
use serde::ser::{self, Serialize, Serializer};
use serde_json::{Error, Map, Value};

use crate::units::Nanos;

/// A value as JSON. A part that fails to serialize becomes the text of its error.
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Value {
    encode_with(value, None)
}

/// A value as JSON for people: hosts are `n1`, operations `c1#7` and durations `2.852s`.
///
/// Lists and maps keep only their last `items_max` items. A shortened list or map becomes an
/// object. The object has the original `length`, and the remaining items by index or key.
pub fn encode_readable<T: Serialize + ?Sized>(value: &T, items_max: usize) -> Value {
    encode_with(value, Some(items_max))
}

fn encode_with<T: Serialize + ?Sized>(value: &T, items_max: Option<usize>) -> Value {
    let encoder = Encoder { items_max, ..Encoder::default() };
    value.serialize(encoder).unwrap_or_else(|error| error.to_string().into())
}

#[derive(Default)]
struct Encoder {
    /// The maximum number of items per list or map. Only [`encode_readable`] sets a limit.
    items_max: Option<usize>,
    /// The name of the struct.
    name: Name,
    /// The number of omitted items.
    omitted: usize,
    /// The number of elements, keys and values that are still to be skipped.
    to_skip: usize,
    /// The variant of an enum that the value belongs to.
    variant: Option<Name>,
    /// For a list, the elements so far. For a map, the key that is waiting for its value.
    items: Vec<Value>,
    fields: Map<String, Value>,
}

type Name = &'static str;
type EncodeResult<T = Value> = Result<T, Error>;

impl Encoder {
    /// Starts a list or a map. `parts` is 1 for a list, and 2 (key and value) for a map.
    #[inline(never)]
    fn collection(self, length: Option<usize>, parts: usize) -> Encoder {
        let omitted = length.zip(self.items_max).map_or(0, |(all, max)| all.saturating_sub(max));
        Encoder { omitted, to_skip: omitted * parts, ..self }
    }

    #[inline(never)]
    fn finish(mut self, is_list: bool) -> Value {
        if self.omitted > 0 {
            let indices = (self.omitted..).map(|index| index.to_string());
            self.fields.extend(indices.zip(self.items));
            self.fields.insert("length".to_owned(), (self.omitted + self.fields.len()).into());
            return self.fields.into();
        }
        match self.items_max.and_then(|_| self.struct_text()) {
            Some(text) => text.into(),
            None if is_list => tagged(self.variant, self.items.into()),
            None => tagged(self.variant, self.fields.into()),
        }
    }

    fn struct_text(&self) -> Option<String> {
        let number = |name: &str| self.fields.get(name)?.as_u64();
        match self.name {
            "Duration" => {
                let whole = number("secs")?.saturating_mul(1_000_000_000);
                Some(Nanos(whole.saturating_add(number("nanos")?)).approximate())
            }
            "OpId" => {
                let id = OpId { client: NodeId::host(0), number: number("number")? }.to_string();
                Some(format!("{}#{}", self.fields.get("client")?.as_str()?, id.split_once('#')?.1))
            }
            _ => None,
        }
    }

    #[inline(never)]
    fn newtype(self, name: Name, value: Value) -> EncodeResult {
        let host = value.as_u64().filter(|_| name == "NodeId" && self.items_max.is_some());
        Ok(host.map_or(value, |number| NodeId::from_number(number as u32).to_string().into()))
    }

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
    ($this:ident -> $output:ty: $($method:ident($($name:tt: $type:ty),*) => $value:expr,)+) => {
        $(fn $method($this $(, $name: $type)*) -> EncodeResult<$output> { Ok($value) })+
    };
    ($($method:ident($type:ty))+) => {
        methods! { self -> Value: $($method(value: $type) => value.into(),)+ }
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

    methods! { self -> Value:
        serialize_i128(value: i128) => value.to_string().into(),
        serialize_u128(value: u128) => value.to_string().into(),
        serialize_char(value: char) => value.to_string().into(),
        serialize_none() => Value::Null,
        serialize_unit() => Value::Null,
        serialize_unit_struct(_: Name) => Value::Null,
        serialize_unit_variant(_: Name, _: u32, variant: Name) => variant.into(),
    }

    methods! { self -> Self:
        serialize_seq(length: Option<usize>) => self.collection(length, 1),
        serialize_tuple(_: usize) => self,
        serialize_tuple_struct(_: Name, _: usize) => self,
        serialize_map(length: Option<usize>) => self.collection(length, 2),
        serialize_struct(name: Name, _: usize) => Self { name, ..self },
        serialize_tuple_variant(_: Name, _: u32, name: Name, _: usize) =>
            Self { variant: Some(name), ..self },
        serialize_struct_variant(_: Name, _: u32, name: Name, _: usize) =>
            Self { variant: Some(name), ..self },
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> EncodeResult {
        value.serialize(self)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: Name,
        value: &T,
    ) -> EncodeResult {
        let value = encode_with(value, self.items_max);
        self.newtype(name, value)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: Name,
        _: u32,
        variant: Name,
        value: &T,
    ) -> EncodeResult {
        Ok(tagged(Some(variant), encode_with(value, self.items_max)))
    }
}

/// Implements serde's traits for compound values, such as `SerializeSeq`.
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
                if self.to_skip > 0 {
                    self.to_skip -= 1;
                    return Ok(());
                }
                self.$add($($at,)? encode_with(value, self.items_max))
            })+

            fn end(self) -> EncodeResult {
                Ok(self.finish(stringify!($parts) == "items"))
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

    use super::*;

    #[test]
    fn readable_values_have_names_and_short_collections() {
        let (host, id) = (NodeId::host(2), OpId { client: NodeId::client(0), number: 7 });
        let map = BTreeMap::from([(1, 'a'), (2, 'b'), (3, 'c')]);
        let value = (host, id, std::time::Duration::from_millis(1500), vec![5, 6, 7], map);
        let list = json!({ "1": 6, "2": 7, "length": 3 });
        let map = json!({ "2": "b", "3": "c", "length": 3 });
        assert_eq!(encode_readable(&value, 2), json!(["n3", "c1#7", "1.5s", list, map]));
        assert_eq!(encode(&value), json!(value));
    }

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
