//! A JSON pretty-printer that keeps the order of keys and puts short values on one line.

use std::fmt;

use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::Value;

const COLUMNS_MAX: usize = 96;

/// JSON whose keys keep their order.
#[derive(Deserialize)]
#[serde(untagged)]
enum Json {
    List(Vec<Json>),
    Object(#[serde(deserialize_with = "in_order")] Vec<(String, Json)>),
    Plain(Value),
}

/// Formats a JSON text. Invalid JSON is returned unchanged.
#[must_use]
pub fn pretty(text: &str) -> String {
    match serde_json::from_str::<Json>(text) {
        Ok(json) => {
            let mut out = String::new();
            json.write(0, 0, &mut out);
            out
        }
        Err(_) => text.to_owned(),
    }
}

impl Json {
    /// Formats the value on one line.
    fn line(&self) -> String {
        match self {
            Json::Plain(value) => value.to_string(),
            Json::List(items) => {
                let items: Vec<String> = items.iter().map(Json::line).collect();
                format!("[{}]", items.join(", "))
            }
            Json::Object(fields) if fields.is_empty() => "{}".to_owned(),
            Json::Object(fields) => {
                let fields =
                    fields.iter().map(|(key, value)| format!("\"{key}\": {}", value.line()));
                format!("{{ {} }}", fields.collect::<Vec<String>>().join(", "))
            }
        }
    }

    /// Writes the value, on several lines if needed. The first line starts at column `taken`.
    fn write(&self, depth: usize, taken: usize, out: &mut String) {
        let line = self.line();
        if depth > 0 && taken + line.len() <= COLUMNS_MAX {
            out.push_str(&line);
            return;
        }
        let (open, close, entries): (char, char, Vec<(String, &Json)>) = match self {
            Json::Plain(_) => return out.push_str(&line),
            Json::List(items) => {
                ('[', ']', items.iter().map(|item| (String::new(), item)).collect())
            }
            Json::Object(fields) => {
                let fields = fields.iter().map(|(key, value)| (format!("\"{key}\": "), value));
                ('{', '}', fields.collect())
            }
        };
        let indent = "  ".repeat(depth + 1);
        out.push(open);
        for (at, (key, value)) in entries.iter().enumerate() {
            out.push_str(if at == 0 { "\n" } else { ",\n" });
            out.push_str(&indent);
            out.push_str(key);
            value.write(depth + 1, indent.len() + key.len() + 1, out);
        }
        out.push('\n');
        out.push_str(&"  ".repeat(depth));
        out.push(close);
    }
}

/// Reads an object without sorting its keys.
fn in_order<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<(String, Json)>, D::Error> {
    struct Fields;
    impl<'de> Visitor<'de> for Fields {
        type Value = Vec<(String, Json)>;
        fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
            formatter.write_str("an object")
        }
        fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
            std::iter::from_fn(|| map.next_entry().transpose()).collect()
        }
    }
    input.deserialize_map(Fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_fits_is_on_one_line_and_keys_keep_their_order() {
        let short = r#"{"z":1,"a":[true,null,"x"]}"#;
        assert_eq!(pretty(short), "{\n  \"z\": 1,\n  \"a\": [true, null, \"x\"]\n}");
        let long = format!(r#"{{"list":["{0}","{0}"]}}"#, "x".repeat(60));
        assert_eq!(pretty(&long).lines().count(), 6);
        assert_eq!(pretty("no json"), "no json");
    }
}
