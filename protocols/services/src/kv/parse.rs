//! The script syntax of operations: `{"put": ["x", "1"]}`.

use seedbed_common::{OptionsError, parse_options};
use serde_json::{Value, json};

use super::{KvOp, Text};

const FORMS: &str = "`{\"get\": \"x\"}`, `{\"put\": [\"x\", \"1\"]}`, \
                     `{\"append\": [\"x\", \"2\"]}`, `{\"delete\": \"x\"}`, \
                     `{\"compare_and_set\": [\"x\", \"1\", \"2\"]}`, \
                     `{\"transfer\": [\"x\", \"y\", 5]}`, `{\"get_versioned\": \"x\"}`, \
                     `{\"put_versioned\": [\"x\", \"1\", 0]}`, `{\"read\": \"x\"}`, \
                     `{\"write\": [\"x\", \"1\"]}`, \
                     `{\"put_many\": [\"x\", \"1\", \"y\", \"2\"]}`, \
                     `{\"with\": [\"quorum\", {\"get\": \"x\"}]}`, \
                     `{\"scan\": [\"a\", \"z\"]}`, \
                     `{\"configure\": {\"join\": [1]}}` or `\"read-all\"`";

pub(super) fn parse(value: &Value) -> Result<KvOp, OptionsError> {
    let wrong = || OptionsError::new("", format!("invalid operation `{value}`: write {FORMS}"));
    if value.as_str() == Some("read-all") {
        return Ok(KvOp::ReadAll);
    }
    let (name, given) = value
        .as_object()
        .filter(|object| object.len() == 1)
        .and_then(|object| object.iter().next())
        .ok_or_else(wrong)?;
    if name == "configure" {
        return parse_options(value);
    }
    let one = std::slice::from_ref(given);
    let given = given.as_array().map_or(one, Vec::as_slice);
    if let ("with", [level, op]) = (name.as_str(), given) {
        return Ok(KvOp::With(parse_options(level)?, Box::new(parse(op)?)));
    }
    // The arguments are strings, optionally followed by one number.
    let number = given.last().and_then(Value::as_u64);
    let texts = if number.is_some() { &given[..given.len() - 1] } else { given };
    let texts: Option<Vec<Text>> = texts.iter().map(|text| text.as_str().map(Text::from)).collect();
    Ok(match (name.as_str(), texts.as_deref(), number) {
        ("get", Some([key]), None) => KvOp::Get(key.clone()),
        ("delete", Some([key]), None) => KvOp::Delete(key.clone()),
        ("scan", Some([from, to]), None) => KvOp::Scan(from.clone(), to.clone()),
        ("put", Some([key, value]), None) => KvOp::Put(key.clone(), value.clone()),
        ("append", Some([key, value]), None) => KvOp::Append(key.clone(), value.clone()),
        ("compare_and_set", Some([key, old, new]), None) => {
            KvOp::CompareAndSet(key.clone(), old.clone(), new.clone())
        }
        ("transfer", Some([from, to]), Some(amount)) => {
            KvOp::Transfer(from.clone(), to.clone(), amount)
        }
        ("get_versioned", Some([key]), None) => KvOp::GetVersioned(key.clone()),
        ("put_versioned", Some([key, value]), Some(version)) => {
            KvOp::PutVersioned(key.clone(), value.clone(), version)
        }
        ("read", Some([key]), None) => KvOp::Read(key.clone()),
        ("write", Some([key, value]), None) => {
            KvOp::Write(key.clone(), value.clone(), Box::default())
        }
        ("put_many", Some(texts @ [_, ..]), None) if texts.len() % 2 == 0 => {
            KvOp::PutMany(texts.chunks(2).map(|pair| (pair[0].clone(), pair[1].clone())).collect())
        }
        _ => return Err(wrong()),
    })
}

/// The inverse of [`parse`]. Scripts have no syntax for a context.
pub(super) fn to_script(op: &KvOp) -> Value {
    match op {
        KvOp::Get(key) => json!({ "get": &**key }),
        KvOp::Put(key, value) => json!({ "put": [&**key, &**value] }),
        KvOp::Append(key, more) => json!({ "append": [&**key, &**more] }),
        KvOp::Delete(key) => json!({ "delete": &**key }),
        KvOp::CompareAndSet(key, old, new) => {
            json!({ "compare_and_set": [&**key, &**old, &**new] })
        }
        KvOp::Transfer(from, to, amount) => json!({ "transfer": [&**from, &**to, amount] }),
        KvOp::Read(key) => json!({ "read": &**key }),
        KvOp::Write(key, value, _) => json!({ "write": [&**key, &**value] }),
        KvOp::PutMany(pairs) => {
            let texts: Vec<&str> =
                pairs.iter().flat_map(|(key, value)| [&**key, &**value]).collect();
            json!({ "put_many": texts })
        }
        KvOp::With(level, op) => json!({ "with": [level, to_script(op)] }),
        KvOp::Configure(op) => json!({ "configure": op }),
        KvOp::Scan(from, to) => json!({ "scan": [&**from, &**to] }),
        KvOp::ReadAll => json!("read-all"),
        KvOp::GetVersioned(key) => json!({ "get_versioned": &**key }),
        KvOp::PutVersioned(key, value, version) => {
            json!({ "put_versioned": [&**key, &**value, version] })
        }
    }
}
