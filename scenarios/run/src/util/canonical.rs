//! Canonical JSON, and hashes of values and files.
//!
//! This module sorts keys itself. Another crate could enable `preserve_order` in `serde_json`, and
//! that must not change a checksum.

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::LazyLock;

use seedbed_sim::VecMap;
use seedbed_sim::digest::Digest;
use serde::Serialize;
use serde_json::{Map, Value, to_string, to_string_pretty};

const BLOCK_BYTES: u64 = 1 << 20;

/// The JSON form of one of our own types.
pub fn to_json<T: Serialize>(data: &T) -> Value {
    serde_json::to_value(data).expect("all keys are texts or numbers")
}

/// The value with the keys of every object sorted.
#[must_use]
pub fn sorted(value: &Value) -> Value {
    match value {
        Value::Object(fields) => {
            let entries: VecMap<&String, &Value> = fields.iter().collect();
            let fields = entries.into_iter().map(|(key, value)| (key.clone(), sorted(value)));
            Value::Object(fields.collect::<Map<String, Value>>())
        }
        Value::Array(items) => Value::Array(items.iter().map(sorted).collect()),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value.clone(),
    }
}

/// The value on one line, keys sorted.
#[must_use]
pub fn line(value: &Value) -> String {
    to_string(&in_order(value)).expect("a JSON value can be written")
}

/// The value on several lines, keys sorted.
#[must_use]
pub fn pretty(value: &Value) -> String {
    to_string_pretty(&in_order(value)).expect("a JSON value can be written") + "\n"
}

/// The inverse of [`line()`].
///
/// # Errors
/// Fails if the line is not JSON.
#[inline(never)]
pub fn parse_line(line: &[u8]) -> serde_json::Result<Value> {
    serde_json::from_slice(line)
}

/// A sweep writes a line for each seed, so it avoids the sorted copy if `serde_json` sorts anyway.
fn in_order(value: &Value) -> Cow<'_, Value> {
    static SORTS_KEYS: LazyLock<bool> = LazyLock::new(|| {
        Map::from_iter(["b", "a"].map(|key| (key.to_owned(), Value::Null))).keys().is_sorted()
    });
    if *SORTS_KEYS { Cow::Borrowed(value) } else { Cow::Owned(sorted(value)) }
}

/// A 64-bit hash of a value, independent of the order of its keys.
#[must_use]
pub fn hash_value(value: &Value) -> u64 {
    hash_bytes(line(value).as_bytes())
}

/// A 64-bit hash of bytes.
#[must_use]
pub fn hash_bytes(bytes: &[u8]) -> u64 {
    let mut digest = Digest::new();
    digest.fold_bytes(bytes);
    digest.value()
}

/// A 64-bit hash of a file's content.
///
/// # Errors
/// Fails if the file cannot be read.
pub fn hash_file(path: &Path) -> io::Result<u64> {
    hash_source(File::open(path)?)
}

/// Like [`hash_file`], for content that is already in memory.
#[must_use]
pub fn hash_content(bytes: &[u8]) -> u64 {
    hash_source(bytes).expect("reading a slice cannot fail")
}

fn hash_source(mut file: impl Read) -> io::Result<u64> {
    let mut digest = Digest::new();
    let mut block = Vec::new();
    loop {
        block.clear();
        // Always fill the block, except at the end of the file. Otherwise a short read would move
        // the block boundaries and change the hash.
        let length = file.by_ref().take(BLOCK_BYTES).read_to_end(&mut block)?;
        digest.fold_bytes(&block);
        if (length as u64) < BLOCK_BYTES {
            return Ok(digest.value());
        }
    }
}

/// Formats a hash or digest as 16 hex digits.
#[must_use]
pub fn hex(hash: u64) -> String {
    format!("{hash:016x}")
}

/// Parses exactly 16 hex digits.
#[must_use]
pub fn parse_hex(text: &str) -> Option<u64> {
    let plain = text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    if plain { u64::from_str_radix(text, 16).ok() } else { None }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn keys_are_sorted_at_every_depth() {
        let value: Value = serde_json::from_str(r#"{"b":[{"z":1,"a":2}],"a":null}"#).unwrap();
        assert_eq!(line(&value), r#"{"a":null,"b":[{"a":2,"z":1}]}"#);
    }

    #[test]
    fn the_hash_does_not_depend_on_the_order_of_keys() {
        let one: Value = serde_json::from_str(r#"{"b":1,"a":2}"#).unwrap();
        assert_eq!(hash_value(&one), hash_value(&json!({"a": 2, "b": 1})));
        assert_ne!(hash_value(&one), hash_value(&json!({"a": 1, "b": 2})));
    }

    #[test]
    fn hashes_are_pinned_because_files_carry_them() {
        assert_eq!(hex(hash_bytes(b"seedbed")), "030bd5f4d1eac977");
    }

    #[test]
    fn only_sixteen_hex_digits_are_a_digest() {
        assert_eq!(parse_hex("00000000000000ff"), Some(255));
        assert_eq!(parse_hex("ff"), None);
        assert_eq!(parse_hex("+0000000000000ff"), None);
        assert_eq!(parse_hex("00000000000000fg"), None);
    }
}
