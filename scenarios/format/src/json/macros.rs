//! Macros that declare a type of the format together with its reader, writer and schema.

/// Declares a struct that is an object in files.
///
/// ```text
/// #[range("1..100", usual = "1..10")]                   // after the docs: valid and usual values
/// duration as "for": Option<Nanos>,                     // the key differs from the field's name
/// lose: CrashLoss = CrashLoss::Torn,                    // has a default, and is always written
/// disk: RestartDisk = RestartDisk::Kept => omitted,     // left out when it has its default
/// ```
macro_rules! record {
    (
        $(#[doc = $about:literal])+
        $(#[derive($($derive:ident),+)])?
        $vis:vis struct $name:ident {
            $(
                $(#[doc = $doc:literal])+
                $(#[range($valid:literal, usual = $usual:literal)])?
                $field:ident $(as $key:literal)?: $type:ty
                    $(= $default:expr $(=> $omitted:ident)?)?,
            )*
        }
        $(not_in_files { $(#[doc = $hidden_doc:literal])+ $hidden:ident: $hidden_type:ty, })?
    ) => {
        $(#[doc = $about])+
        #[derive(Clone, Debug, PartialEq $(, $($derive),+)?)]
        $vis struct $name {
            $($(#[doc = $doc])+ pub $field: $type,)*
            $($(#[doc = $hidden_doc])+ pub $hidden: $hidden_type,)?
        }

        impl $name {
            #[allow(dead_code, reason = "only whole files are told apart by their keys")]
            pub(crate) const KEYS: &[&str] = &[$($crate::json::field!(@key $field $($key)?)),*];

            const FIELDS: ($($crate::json::Field<$type>,)*) = ($($crate::json::Field {
                ranges: $crate::json::field!(@ranges $($valid $usual)?),
                ..$crate::json::field!(
                    $field $(as $key)?, [$($doc),+] $(, $default $(, $omitted)?)?
                )
            },)*);
        }

        #[allow(unused, clippy::let_unit_value, reason = "a record may have no fields")]
        impl $crate::json::JsonType for $name {
            const NAME: &'static str = stringify!($name);

            fn read(value: &serde_json::Value) -> $crate::json::Read<Self> {
                let ($($field,)*) = $name::FIELDS;
                let mut fields = $crate::json::Fields::of(value, &[$($field.key),*])?;
                $(let $field = $field.read(&mut fields);)*
                let record = || {
                    Some($name {
                        $($field: $field?,)*
                        $($hidden: <$hidden_type>::default(),)?
                    })
                };
                fields.finish(record())
            }

            fn write(&self) -> serde_json::Value {
                let ($($field,)*) = $name::FIELDS;
                let mut fields = serde_json::Map::new();
                $($field.write(&self.$field, &mut fields);)*
                serde_json::Value::Object(fields)
            }

            fn schema(schemas: &mut $crate::json::Schemas) -> serde_json::Value {
                schemas.define(Self::NAME, &|schemas| {
                    let ($($field,)*) = $name::FIELDS;
                    let record = serde_json::json!({
                        "type": "object", "properties": {}, "additionalProperties": false
                    });
                    let mut record = $crate::json::describe(record, &[$($about),+]);
                    $($field.describe(&mut record, schemas);)*
                    record
                })
            }

            fn visit_selectors(
                &mut self,
                path: &$crate::path::Path,
                visit: &mut $crate::json::SelectorVisitor<'_>,
            ) {
                let ($($field,)*) = $name::FIELDS;
                $(self.$field.visit_selectors(&path.key($field.key), visit);)*
            }
        }
    };
}

/// Builds the `Field` for one field of a record. Writing omits an `Option` that is `None`.
macro_rules! field {
    (@ranges) => { None };
    (@ranges $valid:literal $usual:literal) => {
        Some($crate::ranges::Ranges { valid: $valid, usual: $usual })
    };
    (@default) => { None };
    (@default $default:expr) => { Some(|| $default) };
    (@is_omitted) => { true };
    (@is_omitted $default:expr) => { false };
    (@is_omitted $default:expr, $omitted:ident) => { true };
    (@key $field:ident) => { stringify!($field) };
    (@key $field:ident $key:literal) => { $key };
    ($field:ident $(as $key:literal)?, [$($doc:literal),+]
        $(, $default:expr $(, $omitted:ident)?)?) => {
        $crate::json::Field {
            key: $crate::json::field!(@key $field $($key)?),
            about: &[$($doc),+],
            ranges: None,
            default: $crate::json::field!(@default $($default)?),
            is_omitted: $crate::json::field!(@is_omitted $($default $(, $omitted)?)?),
        }
    };
}

/// Declares an enum whose JSON form is an object with one key. The key names the variant.
macro_rules! one_key {
    (
        $(#[doc = $about:literal])+
        $(#[derive($($derive:ident),+)])?
        pub enum $name:ident: $what:literal {
            $(
                $(#[doc = $doc:literal])+
                $(#[range($valid:literal, usual = $usual:literal)])?
                $variant:ident($type:ty) = $key:literal,
            )+
        }
    ) => {
        $(#[doc = $about])+
        #[derive(Clone, Debug, PartialEq $(, $($derive),+)?)]
        pub enum $name {
            $($(#[doc = $doc])+ $variant($type),)+
        }

        impl $name {
            /// The keys, in the order in which the documentation lists them.
            pub const NAMES: &'static [&'static str] = &[$($key),+];

            /// The JSON key of this variant.
            #[must_use]
            pub fn key(&self) -> &'static str {
                match self { $($name::$variant(_) => $key,)+ }
            }
        }

        impl $crate::json::JsonType for $name {
            const NAME: &'static str = stringify!($name);

            fn read(value: &serde_json::Value) -> $crate::json::Read<Self> {
                let (key, inner) = $crate::json::only_entry(value, $what)?;
                match key {
                    $($key => {
                        let ranges = $crate::json::field!(@ranges $($valid $usual)?);
                        $crate::json::read_in_range(key, inner, ranges).map($name::$variant)
                    })+
                    _ => Err($crate::json::unknown_key::<$name>(key, inner, $name::NAMES)),
                }
            }

            fn write(&self) -> serde_json::Value {
                let inner = match self { $($name::$variant(inner) => inner.write(),)+ };
                $crate::json::write_under(self.key(), inner)
            }

            fn schema(schemas: &mut $crate::json::Schemas) -> serde_json::Value {
                schemas.define(Self::NAME, &|schemas| {
                    let forms = vec![$($crate::json::schema_under(
                        $key, <$type>::schema(schemas),
                        $crate::json::field!(@ranges $($valid $usual)?), &[$($doc),+],
                    )),+];
                    $crate::json::describe(serde_json::json!({ "oneOf": forms }), &[$($about),+])
                })
            }

            fn visit_selectors(
                &mut self,
                path: &$crate::path::Path,
                visit: &mut $crate::json::SelectorVisitor<'_>,
            ) {
                let path = path.key(self.key());
                match self { $($name::$variant(inner) => inner.visit_selectors(&path, visit),)+ }
            }
        }
    };
}

/// Declares an enum that is a string in files.
macro_rules! words {
    (
        $(#[doc = $about:literal])+
        $(#[derive($($derive:ident),+)])?
        pub enum $name:ident $(default $default:ident)? {
            $($(#[doc = $doc:literal])+ $variant:ident = $word:literal,)+
        }
    ) => {
        $(#[doc = $about])+
        #[derive(Clone, Copy, Debug, PartialEq, Eq $(, $($derive),+)?)]
        pub enum $name {
            $($(#[doc = $doc])+ $variant,)+
        }

        $(impl Default for $name {
            fn default() -> Self {
                $name::$default
            }
        })?

        impl $name {
            /// The JSON string of this variant.
            #[must_use]
            pub fn key(self) -> &'static str {
                match self { $($name::$variant => $word,)+ }
            }
        }

        impl $crate::json::JsonType for $name {
            const NAME: &'static str = stringify!($name);

            fn read(value: &serde_json::Value) -> $crate::json::Read<Self> {
                match value.as_str() {
                    $(Some($word) => Ok($name::$variant),)+
                    Some(word) => Err($crate::json::unknown_name(word, &[$($word),+])),
                    None => Err($crate::json::wrong_type(value, "a name")),
                }
            }

            fn write(&self) -> serde_json::Value {
                serde_json::Value::from(self.key())
            }

            fn schema(schemas: &mut $crate::json::Schemas) -> serde_json::Value {
                schemas.define(Self::NAME, &|_| {
                    let words = vec![$($crate::json::describe(
                        serde_json::json!({ "type": "string", "const": $word }), &[$($doc),+],
                    )),+];
                    $crate::json::describe(serde_json::json!({ "oneOf": words }), &[$($about),+])
                })
            }
        }
    };
}

/// Implements serde's traits through `JsonType`, for types that other crates store in files.
macro_rules! serde_by_json {
    ($($type:ident),+) => {$(
        impl<'de> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let value = serde_json::Value::deserialize(deserializer)?;
                <$type as $crate::json::JsonType>::read(&value)
                    .map_err(|errors| serde::de::Error::custom(&errors[0]))
            }
        }

        impl serde::Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                $crate::json::JsonType::write(self).serialize(serializer)
            }
        }
    )+};
}

/// Implements `JsonType` through serde's traits.
macro_rules! json_by_serde {
    ($($type:ident: $schema:tt),+) => {$(
        impl $crate::json::JsonType for $type {
            const NAME: &'static str = stringify!($type);

            fn read(value: &serde_json::Value) -> $crate::json::Read<Self> {
                let read = seedbed_interface::decode(value).map_err(|error| vec![*error])?;
                $crate::json::check_range($crate::schema::unit_ranges(Self::NAME), value)?;
                Ok(read)
            }

            fn write(&self) -> serde_json::Value {
                serde_json::json!(self)
            }

            $crate::json::json_by_serde!(@schema $schema);
        }
    )+};
    (@schema named) => {};
    (@schema $schema:tt) => {
        fn schema(_: &mut $crate::json::Schemas) -> serde_json::Value {
            serde_json::json!($schema)
        }
    };
}

pub(crate) use {field, json_by_serde, one_key, record, serde_by_json, words};
