//! Random placeholders in operations: `"$random"` and `"$random:5000B"`.

use serde_json::Value;

use crate::units::Size;

/// A placeholder for a random value in an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RandomValue {
    /// `$random`: a number.
    Number,
    /// `$random:5000B`: a string of this size.
    Text(Size),
}

const TEXT_MAX: Size = Size(16 << 20);

impl RandomValue {
    /// Parses `$random:5000B`. Returns `None` for an ordinary string.
    ///
    /// # Errors
    /// Fails if the text starts with `$` but is not a valid placeholder.
    pub fn parse(text: &str) -> Result<Option<RandomValue>, String> {
        let Some(word) = text.strip_prefix('$') else { return Ok(None) };
        match word.split_once(':') {
            None if word == "random" => Ok(Some(RandomValue::Number)),
            Some(("random", size)) => match Size::parse(size)? {
                size if size > TEXT_MAX => {
                    Err(format!("a random string of {size} is too long; the maximum is {TEXT_MAX}"))
                }
                size => Ok(Some(RandomValue::Text(size))),
            },
            _ => Err(format!("unknown placeholder `{text}`: write `$random` or `$random:5000B`")),
        }
    }
}

/// Copies an operation, and replaces each placeholder with a value from `draw`.
pub fn with_random(op: &Value, draw: &mut dyn FnMut(RandomValue) -> Value) -> Value {
    match op {
        Value::String(text) => match RandomValue::parse(text) {
            Ok(Some(value)) => draw(value),
            Ok(None) | Err(_) => op.clone(),
        },
        Value::Array(items) => items.iter().map(|item| with_random(item, draw)).collect(),
        Value::Object(fields) => {
            let fields = fields.iter();
            fields.map(|(key, value)| (key.clone(), with_random(value, draw))).collect()
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => op.clone(),
    }
}
