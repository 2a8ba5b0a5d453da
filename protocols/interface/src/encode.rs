//! Copies any serializable value into a [`Snapshot`], and from there into JSON.
//!
//! `serde_json::to_value` refuses maps whose keys are tuples or structs, and nodes have many of
//! those. Here such a key becomes its JSON text.
//!
//! Every protocol compiles the generic part of this file for each of its types. That part therefore
//! only passes references. A serializer that owns values would need cleanup code at every field.

use std::fmt::Display;
use std::io::Write as _;
use std::mem::{replace, take};

use serde::ser::{self, Serialize, Serializer};
use serde_json::{Error, Value};

use crate::snapshot::{Cell, CellKind, Snapshot};

/// A value as JSON. A part that fails to serialize becomes the text of its error.
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Value {
    to_json(Snapshot::default(), &writer(value))
}

fn to_json(mut snapshot: Snapshot, write: WritePart<'_>) -> Value {
    snapshot.fill(write);
    snapshot.to_json()
}

impl Snapshot {
    /// Replaces the content by a copy of `value`.
    pub fn take<T: Serialize + ?Sized>(&mut self, value: &T) {
        self.fill(&writer(value));
    }

    fn fill(&mut self, write: WritePart<'_>) {
        self.cells.clear();
        self.bytes.clear();
        let mut encoder = Encoder { snapshot: take(self), current: 0, to_skip: 0 };
        encoder.part("", write);
        *self = encoder.snapshot;
    }
}

type Name = &'static str;
type EncodeResult<T = ()> = Result<T, Error>;
type WritePart<'a> = &'a dyn Fn(&mut Encoder) -> EncodeResult;

/// Appends the cells of a value to a snapshot.
struct Encoder {
    snapshot: Snapshot,
    /// The cell of the value that is being written.
    current: usize,
    /// The number of items, keys and values that are still to be skipped. Only the first ones of a
    /// collection are skipped, so this is 0 whenever a part is written.
    to_skip: usize,
}

impl Encoder {
    /// Appends a cell that holds `null`, and returns its index.
    #[inline(always)]
    fn append(&mut self, name: Name) -> usize {
        let Snapshot { cells, bytes, .. } = &mut self.snapshot;
        let offset = bytes.len() as u32;
        cells.push(Cell { name, kind: CellKind::Null, number: 0, size: 1, offset });
        cells.len() - 1
    }

    /// Writes a field, an item, a key or the value of a key.
    #[inline(never)]
    fn part(&mut self, name: Name, write: WritePart<'_>) {
        let index = self.append(name);
        let outer = replace(&mut self.current, index);
        if let Err(error) = write(self) {
            self.replace_by_error(index, &error);
        }
        let innermost = replace(&mut self.current, outer);
        let cells = &mut self.snapshot.cells;
        let end = cells.len();
        // The cells after the first are the variants that the value has opened.
        for (position, cell) in (index..).zip(&mut cells[index..innermost + 1]) {
            cell.size = (end - position) as u32;
        }
    }

    #[cold]
    fn replace_by_error(&mut self, index: usize, error: &Error) {
        let Snapshot { cells, bytes, .. } = &mut self.snapshot;
        bytes.truncate(cells[index].offset as usize);
        cells.truncate(index + 1);
        self.current = index;
        self.to_skip = 0;
        self.set_bytes(CellKind::Text, error.to_string().as_bytes());
    }

    #[inline(always)]
    fn set(&mut self, kind: CellKind, number: u64) {
        let cell = &mut self.snapshot.cells[self.current];
        cell.kind = kind;
        cell.number = number;
    }

    #[inline(never)]
    fn set_bytes(&mut self, kind: CellKind, bytes: &[u8]) {
        self.snapshot.bytes.extend_from_slice(bytes);
        self.set(kind, bytes.len() as u64);
    }

    #[inline(never)]
    fn set_text(&mut self, text: &dyn Display) -> EncodeResult {
        let start = self.snapshot.bytes.len();
        write!(self.snapshot.bytes, "{text}").map_err(Error::io)?;
        self.set(CellKind::Text, (self.snapshot.bytes.len() - start) as u64);
        Ok(())
    }

    /// Makes the current value an enum, and continues with the content of its variant.
    #[inline(never)]
    fn open_variant(&mut self, variant: Name, kind: CellKind) {
        self.set(CellKind::Fields, 0);
        self.current = self.append(variant);
        self.set(kind, 0);
    }

    #[inline(never)]
    fn open_struct(&mut self, name: Name) {
        let kind = match name {
            _ if self.snapshot.items_max.is_none() => CellKind::Fields,
            "Duration" => CellKind::Duration,
            "OpId" => CellKind::Operation,
            _ => CellKind::Fields,
        };
        self.set(kind, 0);
    }

    /// Starts a list or a map. Returns the number of items or entries to omit.
    #[inline(never)]
    fn open_collection(&mut self, kind: CellKind, length: Option<usize>) -> usize {
        let length = length.unwrap_or(0);
        let omitted = self.snapshot.items_max.map_or(0, |max| length.saturating_sub(max));
        self.set(kind, omitted as u64);
        if omitted > 0 {
            self.part("length", &writer(&length));
        }
        omitted
    }

    /// Writes the next item, key or value, unless it is omitted.
    #[inline]
    fn item(&mut self, write: WritePart<'_>) {
        match self.to_skip {
            0 => self.part("", write),
            _ => self.to_skip -= 1,
        }
    }

    /// Marks the number that was just written as the id of a node.
    #[inline(never)]
    fn mark_node_id(&mut self) {
        let cell = &mut self.snapshot.cells[self.current];
        if cell.kind == CellKind::Unsigned && self.snapshot.items_max.is_some() {
            cell.kind = CellKind::Node;
        }
    }
}

/// Methods for values without parts. Each passes its arguments to a method of the encoder.
macro_rules! scalars {
    ($($method:ident($($name:tt: $type:ty),*) => $set:ident($kind:ident, $content:expr),)+) => {$(
        #[inline(never)]
        fn $method(self $(, $name: $type)*) -> EncodeResult {
            self.$set(CellKind::$kind, $content);
            Ok(())
        }
    )+};
}

/// Methods that start a compound value.
macro_rules! starts {
    ($this:ident: $($method:ident($($name:tt: $type:ty),*) $start:block)+) => {$(
        #[inline]
        fn $method($this $(, $name: $type)*) -> EncodeResult<Self> {
            $start
            Ok($this)
        }
    )+};
}

impl Serializer for &mut Encoder {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    scalars! {
        serialize_bool(value: bool) => set(Bool, value.into()),
        serialize_i8(value: i8) => set(Signed, i64::from(value) as u64),
        serialize_i16(value: i16) => set(Signed, i64::from(value) as u64),
        serialize_i32(value: i32) => set(Signed, i64::from(value) as u64),
        serialize_i64(value: i64) => set(Signed, value as u64),
        serialize_u8(value: u8) => set(Unsigned, value.into()),
        serialize_u16(value: u16) => set(Unsigned, value.into()),
        serialize_u32(value: u32) => set(Unsigned, value.into()),
        serialize_u64(value: u64) => set(Unsigned, value),
        serialize_f32(value: f32) => set(Float, f64::from(value).to_bits()),
        serialize_f64(value: f64) => set(Float, value.to_bits()),
        serialize_none() => set(Null, 0),
        serialize_unit() => set(Null, 0),
        serialize_unit_struct(_: Name) => set(Null, 0),
        serialize_i128(value: i128) => set_bytes(Text, value.to_string().as_bytes()),
        serialize_u128(value: u128) => set_bytes(Text, value.to_string().as_bytes()),
        serialize_char(value: char) => set_bytes(Text, value.to_string().as_bytes()),
        serialize_str(value: &str) => set_bytes(Text, value.as_bytes()),
        serialize_bytes(value: &[u8]) => set_bytes(Bytes, value),
        serialize_unit_variant(_: Name, _: u32, name: Name) => set_bytes(Text, name.as_bytes()),
    }

    starts! { self:
        serialize_seq(length: Option<usize>) {
            self.to_skip = self.open_collection(CellKind::List, length);
        }
        serialize_map(length: Option<usize>) {
            self.to_skip = 2 * self.open_collection(CellKind::Map, length);
        }
        serialize_tuple(_: usize) { self.open_collection(CellKind::List, None); }
        serialize_tuple_struct(_: Name, _: usize) { self.open_collection(CellKind::List, None); }
        serialize_struct(name: Name, _: usize) { self.open_struct(name); }
        serialize_tuple_variant(_: Name, _: u32, variant: Name, _: usize) {
            self.open_variant(variant, CellKind::List);
        }
        serialize_struct_variant(_: Name, _: u32, variant: Name, _: usize) {
            self.open_variant(variant, CellKind::Fields);
        }
    }

    /// Jumps over the omitted items, so that a long log costs as much as a short one.
    fn collect_seq<I>(self, items: I) -> EncodeResult
    where
        I: IntoIterator<Item: Serialize>,
    {
        let mut items = items.into_iter();
        let (least, most) = items.size_hint();
        let length = if most == Some(least) { most } else { None };
        let omitted = self.open_collection(CellKind::List, length);
        if omitted > 0 {
            items.nth(omitted - 1);
        }
        for item in items {
            self.part("", &writer(&item));
        }
        Ok(())
    }

    fn collect_str<T: Display + ?Sized>(self, value: &T) -> EncodeResult {
        self.set_text(&value)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> EncodeResult {
        value.serialize(self)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: Name,
        value: &T,
    ) -> EncodeResult {
        value.serialize(&mut *self)?;
        if name == "NodeId" {
            self.mark_node_id();
        }
        Ok(())
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: Name,
        _: u32,
        variant: Name,
        value: &T,
    ) -> EncodeResult {
        self.open_variant(variant, CellKind::Null);
        value.serialize(self)
    }
}

/// All uses of a type share this closure, so its `serialize` is compiled once.
fn writer<T: Serialize + ?Sized>(value: &T) -> impl Fn(&mut Encoder) -> EncodeResult {
    move |encoder| value.serialize(encoder)
}

/// Implements serde's traits for compound values, such as `SerializeSeq`.
macro_rules! compounds {
    ($($trait:ident: $($method:ident($($key:ident)?) => $add:ident),+;)+) => {$(
        impl ser::$trait for &mut Encoder {
            type Ok = ();
            type Error = Error;

            $(fn $method<T>(&mut self, $($key: Name,)? value: &T) -> EncodeResult
            where
                T: Serialize + ?Sized,
            {
                self.$add($($key,)? &writer(value));
                Ok(())
            })+

            #[inline]
            fn end(self) -> EncodeResult {
                // A collection may have fewer items than it announced.
                self.to_skip = 0;
                Ok(())
            }
        }
    )+};
}

compounds! {
    SerializeSeq: serialize_element() => item;
    SerializeTuple: serialize_element() => item;
    SerializeTupleStruct: serialize_field() => item;
    SerializeTupleVariant: serialize_field() => item;
    SerializeMap: serialize_key() => item, serialize_value() => item;
    SerializeStruct: serialize_field(key) => part;
    SerializeStructVariant: serialize_field(key) => part;
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use seedbed_sim::{NodeId, OpId};
    use serde_json::json;

    use super::*;

    #[test]
    fn readable_values_have_names_and_short_collections() {
        let host = NodeId::host(2);
        let id = OpId { client: NodeId::client(0), number: 7 };
        let map = BTreeMap::from([(1, 'a'), (2, 'b'), (3, 'c')]);
        let value = (host, id, std::time::Duration::from_millis(1500), vec![5, 6, 7], map);
        let list = json!({ "1": 6, "2": 7, "length": 3 });
        let map = json!({ "2": "b", "3": "c", "length": 3 });
        let readable = to_json(Snapshot::readable(2), &writer(&value));
        assert_eq!(readable, json!(["n3", "c1#7", "1.5s", list, map]));
        assert_eq!(encode(&value), json!(value));
    }

    #[test]
    fn it_agrees_with_serde_json_and_takes_any_key() {
        #[derive(serde::Serialize)]
        enum Shape {
            Unit,
            One(Option<i8>),
            Two(char, f64),
            Nested(Box<Shape>),
            Named { map: BTreeMap<u32, ()> },
        }
        let named = Shape::Named { map: BTreeMap::from([(1, ())]) };
        let nested = Shape::Nested(Box::new(named));
        let shapes = vec![Shape::Unit, Shape::One(Some(-1)), Shape::Two('a', 0.5), nested];
        assert_eq!(encode(&shapes), json!(shapes));
        assert_eq!(encode(&BTreeMap::from([((1, 2), "a")])), json!({ "[1,2]": "a" }));
    }

    #[test]
    fn a_part_that_fails_becomes_its_error() {
        let cell = std::cell::RefCell::new(1);
        let _borrowed = cell.borrow_mut();
        let value = ("before", &cell, "after");
        assert_eq!(encode(&value), json!(["before", "already mutably borrowed", "after"]));
    }

    #[test]
    fn parts_are_equal_wherever_they_stand() {
        let mut snapshot = Snapshot::default();
        snapshot.take(&[("a", "bc"), ("ab", "c"), ("a", "bd"), ("a", "bc")]);
        let items = Vec::from_iter(snapshot.root().expect("a value").children());
        let equal: Vec<bool> = items.iter().map(|(_, item)| *item == items[0].1).collect();
        assert_eq!(equal, [true, false, false, true]);
    }
}
