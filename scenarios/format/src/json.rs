//! How the types of the format are read from JSON, written, and described in the schema.
//!
//! Three macros declare a type together with its reader, writer and schema:
//! - `record!`: an object with fields.
//! - `one_key!`: an object with exactly one key, which names the variant: `{"crash": {..}}`.
//! - `words!`: one of a fixed set of strings.
//!
//! A type with several notations implements `JsonType` by hand, and its schema is in
//! `data/notations.json`.
//!
//! We avoid serde's derive macros. `flatten`, `tag` and `untagged` lose the path of an error, and
//! the generic visitors of 120 types took a minute to compile.

mod macros;

use seedbed_interface::{DecodeError, DecodeErrorKind, Segment};
use seedbed_sim::VecMap;
use serde_json::{Map, Value, json};

pub(crate) use self::macros::{field, json_by_serde, one_key, record, serde_by_json, words};
use crate::names::nearest;
use crate::path::Path;
use crate::ranges::Ranges;
use crate::selector::Selector;
use crate::units::{
    Amount, Bandwidth, Drift, Nanos, Probability, Quantity, SignedNanos, Size, Throughput,
};

/// A decoded value, or all of its errors.
pub(crate) type Read<T> = Result<T, DecodeErrors>;

/// The errors in a value. Never empty.
pub(crate) type DecodeErrors = Vec<DecodeError>;

/// Called with each list of selectors. A single selector is a list of one.
pub(crate) type SelectorVisitor<'v> = dyn FnMut(&Path, &mut [Selector]) + 'v;

/// A type that scenario files can hold.
pub(crate) trait JsonType: Sized + PartialEq {
    /// Its name in the schema.
    const NAME: &'static str = "";

    /// Reads a value.
    fn read(value: &Value) -> Read<Self>;

    /// Writes JSON that `read` accepts.
    fn write(&self) -> Value;

    /// The schema of the type. A named type returns a reference to its definition. It also adds the
    /// definition to `schemas`, unless `data/notations.json` already has it.
    fn schema(schemas: &mut Schemas) -> Value {
        let _ = schemas;
        reference(Self::NAME)
    }

    /// The value of a field that the file omits; `None` if the field is required.
    fn absent() -> Option<Self> {
        None
    }

    /// Visits every list of selectors, with its path.
    fn visit_selectors(&mut self, path: &Path, visit: &mut SelectorVisitor<'_>) {
        let _ = (path, visit);
    }
}

/// An error with a custom message.
pub(crate) fn wrong(message: impl Into<String>) -> DecodeErrors {
    vec![DecodeErrorKind::Custom(message.into()).into()]
}

/// Refuses a value outside its valid range.
pub(crate) fn check_range(ranges: Option<Ranges>, value: &Value) -> Read<()> {
    ranges.and_then(|ranges| ranges.refusal(value)).map(wrong).map_or(Ok(()), Err)
}

/// The error for a value of the wrong JSON type.
pub(crate) fn wrong_type(found: &Value, expected: &str) -> DecodeErrors {
    vec![*seedbed_interface::decode::wrong_type(found, &expected)]
}

/// The error for an unknown name.
pub(crate) fn unknown_name(name: &str, valid: &[&'static str]) -> DecodeErrors {
    vec![DecodeErrorKind::UnknownName(name.to_owned(), valid.to_vec()).into()]
}

/// The error for an unknown key. If the key resembles a valid one, also checks the value as if the
/// key were spelled correctly.
pub(crate) fn unknown_key<T: JsonType>(
    key: &str,
    value: &Value,
    valid: &[&'static str],
) -> DecodeErrors {
    let mut errors = unknown_name(key, valid);
    let meant = nearest(key, valid.iter().copied());
    let read = meant.map(|meant| T::read(&write_under(meant, value.clone())));
    for mut inner in read.and_then(Result::err).unwrap_or_default() {
        if let Some(first) = inner.path.0.first_mut() {
            *first = Segment::Key(key.to_owned());
            errors.push(inner);
        }
    }
    errors
}

/// Prepends a segment to the path of each error.
pub(crate) fn within(segment: &Segment, mut errors: DecodeErrors) -> DecodeErrors {
    errors.iter_mut().for_each(|error| error.path.0.insert(0, segment.clone()));
    errors
}

/// Returns the only key of an object, and its value. Errors describe the object with `what`, such
/// as "a fault".
pub(crate) fn only_entry<'v>(value: &'v Value, what: &'static str) -> Read<(&'v str, &'v Value)> {
    let Value::Object(fields) = value else {
        return Err(wrong_type(value, &format!("{what}, an object with one key")));
    };
    match (fields.len(), fields.iter().next()) {
        (1, Some((key, value))) => Ok((key, value)),
        _ => Err(vec![*seedbed_interface::decode::not_one_key(fields, what)]),
    }
}

/// Reads the value of a key, and adds the key to error paths.
pub(crate) fn read_under<T: JsonType>(key: &str, value: &Value) -> Read<T> {
    match T::read(value) {
        Ok(read) => Ok(read),
        Err(errors) => Err(within(&Segment::Key(key.to_owned()), errors)),
    }
}

/// Like [`read_under`], and checks the value's range.
pub(crate) fn read_in_range<T: JsonType>(
    key: &str,
    value: &Value,
    ranges: Option<Ranges>,
) -> Read<T> {
    let read = read_under(key, value)?;
    match check_range(ranges, value) {
        Ok(()) => Ok(read),
        Err(errors) => Err(within(&Segment::Key(key.to_owned()), errors)),
    }
}

/// An object with one key.
pub(crate) fn write_under(key: &str, value: Value) -> Value {
    json!({ key: value })
}

/// Reads one value, or a list of them: `"n1"` or `["n1", "n2"]`.
pub(crate) fn read_one_or_many<T: JsonType>(value: &Value, expected: &str) -> Read<Vec<T>> {
    match value {
        Value::Array(_) => Vec::read(value),
        Value::String(_) => T::read(value).map(|one| vec![one]),
        Value::Number(number) if number.is_u64() => T::read(value).map(|one| vec![one]),
        _ => Err(wrong_type(value, &format!("{expected}, or a list of them"))),
    }
}

/// Writes a single item without the surrounding list.
pub(crate) fn write_one_or_many<T: JsonType>(items: &[T]) -> Value {
    match items {
        [one] => one.write(),
        many => many.iter().map(JsonType::write).collect(),
    }
}

/// The schemas of named types that the macros declare.
#[derive(Default)]
pub(crate) struct Schemas(pub(crate) VecMap<String, Value>);

impl Schemas {
    /// Returns a reference to a type, and defines the type on first use. This allows recursive
    /// types.
    pub(crate) fn define(&mut self, name: &str, make: &dyn Fn(&mut Schemas) -> Value) -> Value {
        if !self.0.contains_key(name) {
            self.0.insert(name.to_owned(), Value::Null);
            let schema = make(self);
            self.0.insert(name.to_owned(), schema);
        }
        reference(name)
    }
}

fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/$defs/{name}") })
}

/// Extends a schema to allow null.
fn or_null(mut schema: Value) -> Value {
    if schema.get("$ref").is_some() {
        return json!({ "anyOf": [schema, { "type": "null" }] });
    }
    if let Some(name) = schema.get_mut("type") {
        *name = json!([name.take(), "null"]);
    }
    schema
}

/// Adds a doc comment to a schema.
pub(crate) fn describe(mut schema: Value, about: &[&str]) -> Value {
    let lines: Vec<&str> = about.iter().map(|line| line.trim()).collect();
    schema["description"] = json!(lines.join(" "));
    schema
}

/// The schema of an object with one key.
pub(crate) fn schema_under(
    key: &str,
    mut schema: Value,
    ranges: Option<Ranges>,
    about: &[&str],
) -> Value {
    if let Some(ranges) = ranges {
        ranges.describe(&mut schema);
    }
    let schema = json!({
        "type": "object", "properties": { key: schema }, "required": [key],
        "additionalProperties": false
    });
    describe(schema, about)
}

/// A field of a record.
pub(crate) struct Field<T> {
    pub(crate) key: &'static str,
    pub(crate) about: &'static [&'static str],
    /// The value to use if the file omits the field. `None` falls back to the type's default.
    pub(crate) default: Option<fn() -> T>,
    /// Whether writing omits the field if it has its default value.
    pub(crate) is_omitted: bool,
    /// The valid and usual ranges of the field. `None` falls back to the ranges of its unit.
    pub(crate) ranges: Option<Ranges>,
}

/// Reads the fields of one object and collects their errors.
pub(crate) struct Fields<'v> {
    fields: &'v Map<String, Value>,
    /// Probable typos, as `(intended key, actual key)`.
    typos: Vec<(&'static str, &'v String)>,
    errors: DecodeErrors,
}

impl<'v> Fields<'v> {
    /// Starts reading an object. Records an error for each key that is not in `keys`.
    pub(crate) fn of(value: &'v Value, keys: &[&'static str]) -> Read<Fields<'v>> {
        let fields = value.as_object().ok_or_else(|| wrong_type(value, "an object"))?;
        let (mut typos, mut errors) = (Vec::new(), Vec::new());
        for key in fields.keys().filter(|key| !keys.contains(&key.as_str())) {
            let absent = keys.iter().copied().filter(|known| !fields.contains_key(*known));
            typos.extend(nearest(key, absent).map(|meant| (meant, key)));
            let kind = DecodeErrorKind::UnknownKey(key.clone(), keys.to_vec());
            errors.push(DecodeError { path: Path::root().key(key), kind });
        }
        Ok(Fields { fields, typos, errors })
    }

    /// Returns the record, or its errors.
    pub(crate) fn finish<T>(self, record: Option<T>) -> Read<T> {
        record.filter(|_| self.errors.is_empty()).ok_or(self.errors)
    }
}

impl<T: JsonType> Field<T> {
    fn absent(&self) -> Option<T> {
        self.default.map_or_else(T::absent, |default| Some(default()))
    }

    /// Reads the field. Records an error and returns `None` if it is invalid, or required and
    /// missing.
    pub(crate) fn read(&self, fields: &mut Fields<'_>) -> Option<T> {
        let typo = fields.typos.iter().find(|(meant, _)| *meant == self.key);
        let key = typo.map_or(self.key, |(_, key)| key);
        let read = match fields.fields.get(key) {
            Some(value) => read_in_range(key, value, self.ranges),
            None => self.absent().ok_or_else(|| vec![DecodeErrorKind::MissingKey(self.key).into()]),
        };
        read.map_err(|errors| fields.errors.extend(errors)).ok()
    }

    pub(crate) fn write(&self, value: &T, fields: &mut Map<String, Value>) {
        if !self.is_omitted || self.absent().as_ref() != Some(value) {
            fields.insert(self.key.to_owned(), value.write());
        }
    }

    /// Adds this field to the record's schema.
    pub(crate) fn describe(&self, record: &mut Value, schemas: &mut Schemas) {
        let mut schema = T::schema(schemas);
        if let Some(ranges) = self.ranges {
            ranges.describe(&mut schema);
        }
        let default = self.absent().map(|default| (!self.is_omitted).then(|| default.write()));
        add_property(record, self.key, describe(schema, self.about), default);
    }
}

/// Adds a property to the schema of a record. `default` is `None` for a required property, and
/// `Some(None)` if the schema does not show the default.
fn add_property(record: &mut Value, key: &str, mut schema: Value, default: Option<Option<Value>>) {
    match (default, record.get_mut("required").and_then(Value::as_array_mut)) {
        (Some(Some(default)), _) => schema["default"] = default,
        (Some(None), _) => {}
        (None, Some(required)) => required.push(json!(key)),
        (None, None) => record["required"] = json!([key]),
    }
    record["properties"][key] = schema;
}

json_by_serde! {
    bool: { "type": "boolean" },
    String: { "type": "string" },
    Value: {},
    u32: { "type": "integer", "format": "uint32", "minimum": 0 },
    u64: { "type": "integer", "format": "uint64", "minimum": 0 },
    f64: { "type": "number", "format": "double" },
    Nanos: named, SignedNanos: named, Drift: named, Size: named, Bandwidth: named,
    Throughput: named, Probability: named, Amount: named, Quantity: named
}

/// A name with raw options, such as `{"kv": {"clients": 4}}`. The protocol or service decodes them
/// later.
#[derive(Clone, Debug, PartialEq)]
pub struct Named {
    /// The one key.
    pub name: String,
    /// Its value, undecoded.
    pub options: Value,
}

impl JsonType for Named {
    const NAME: &'static str = "Named";

    fn read(value: &Value) -> Read<Self> {
        let (name, options) = only_entry(value, "an entry")?;
        Ok(Named { name: name.to_owned(), options: options.clone() })
    }

    fn write(&self) -> Value {
        write_under(&self.name, self.options.clone())
    }
}

impl<T: JsonType> JsonType for Option<T> {
    fn read(value: &Value) -> Read<Self> {
        if value.is_null() { Ok(None) } else { T::read(value).map(Some) }
    }

    fn write(&self) -> Value {
        self.as_ref().map_or(Value::Null, T::write)
    }

    fn schema(schemas: &mut Schemas) -> Value {
        or_null(T::schema(schemas))
    }

    fn absent() -> Option<Self> {
        Some(None)
    }

    fn visit_selectors(&mut self, path: &Path, visit: &mut SelectorVisitor<'_>) {
        self.iter_mut().for_each(|inner| inner.visit_selectors(path, visit));
    }
}

impl<T: JsonType> JsonType for Box<T> {
    fn read(value: &Value) -> Read<Self> {
        T::read(value).map(Box::new)
    }

    fn write(&self) -> Value {
        T::write(self)
    }

    fn schema(schemas: &mut Schemas) -> Value {
        T::schema(schemas)
    }

    fn visit_selectors(&mut self, path: &Path, visit: &mut SelectorVisitor<'_>) {
        T::visit_selectors(self, path, visit);
    }
}

impl<T: JsonType> JsonType for Vec<T> {
    fn read(value: &Value) -> Read<Self> {
        let items = value.as_array().ok_or_else(|| wrong_type(value, "a list"))?;
        let (mut read, mut errors) = (Vec::with_capacity(items.len()), Vec::new());
        for (index, item) in items.iter().enumerate() {
            match T::read(item) {
                Ok(item) => read.push(item),
                Err(inner) => errors.extend(within(&Segment::Index(index), inner)),
            }
        }
        if errors.is_empty() { Ok(read) } else { Err(errors) }
    }

    fn write(&self) -> Value {
        self.iter().map(T::write).collect()
    }

    fn schema(schemas: &mut Schemas) -> Value {
        json!({ "type": "array", "items": T::schema(schemas) })
    }

    fn visit_selectors(&mut self, path: &Path, visit: &mut SelectorVisitor<'_>) {
        let items = self.iter_mut().enumerate();
        items.for_each(|(index, item)| item.visit_selectors(&path.index(index), visit));
    }
}

impl<T: JsonType> JsonType for VecMap<String, T> {
    fn read(value: &Value) -> Read<Self> {
        let fields = value.as_object().ok_or_else(|| wrong_type(value, "an object"))?;
        let (mut read, mut errors) = (VecMap::new(), Vec::new());
        // A loop compiles faster than `collect`, which instantiates a sort for each type.
        for (key, value) in fields {
            match read_under(key, value) {
                Ok(value) => drop(read.insert(key.clone(), value)),
                Err(inner) => errors.extend(inner),
            }
        }
        if errors.is_empty() { Ok(read) } else { Err(errors) }
    }

    fn write(&self) -> Value {
        self.iter().map(|(key, value)| (key.clone(), value.write())).collect()
    }

    fn schema(schemas: &mut Schemas) -> Value {
        json!({ "type": "object", "additionalProperties": T::schema(schemas) })
    }

    fn visit_selectors(&mut self, path: &Path, visit: &mut SelectorVisitor<'_>) {
        self.iter_mut().for_each(|(key, value)| value.visit_selectors(&path.key(key), visit));
    }
}

/// A range or a pair.
impl<A: JsonType, B: JsonType> JsonType for (A, B) {
    fn read(value: &Value) -> Read<Self> {
        let items = value.as_array().ok_or_else(|| wrong_type(value, "a list of two"))?;
        let [one, other] = items.as_slice() else {
            let (expected, found) = ("a list of two".to_owned(), format!("length {}", items.len()));
            return Err(vec![DecodeErrorKind::Mismatch { expected, found }.into()]);
        };
        let one = A::read(one).map_err(|errors| within(&Segment::Index(0), errors))?;
        let other = B::read(other).map_err(|errors| within(&Segment::Index(1), errors))?;
        Ok((one, other))
    }

    fn write(&self) -> Value {
        json!([self.0.write(), self.1.write()])
    }

    fn schema(schemas: &mut Schemas) -> Value {
        let items = [A::schema(schemas), B::schema(schemas)];
        json!({ "type": "array", "prefixItems": items, "minItems": 2, "maxItems": 2 })
    }

    fn visit_selectors(&mut self, path: &Path, visit: &mut SelectorVisitor<'_>) {
        self.0.visit_selectors(&path.index(0), visit);
        self.1.visit_selectors(&path.index(1), visit);
    }
}
