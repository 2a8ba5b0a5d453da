//! The points of a sweep: all combinations of the values of `--set` and `--vary`.

use seedbed_sim::VecSet;
use serde_json::Value;

use crate::format::VariedField;
use crate::load::Point;

/// The greatest number of points. A sweep loads a scenario for each, and no plot could show more.
const POINTS_MAX: usize = 2_000;

/// Parses the argument of `--vary`: `network.loss=1%,2%`. Values are JSON, but strings need no
/// quotes.
///
/// # Errors
/// Fails if the syntax, the path or the values are invalid.
pub fn parse_vary(text: &str) -> Result<VariedField, String> {
    let wrong = |why: &str| format!("in `--vary {text}`: {why}");
    let (path, list) = text
        .split_once('=')
        .ok_or_else(|| wrong("missing `=`: write `--vary network.loss=1%,2%`"))?;
    let items = split_list(list).ok_or_else(|| wrong("a bracket or a quote is not closed"))?;
    if items.iter().any(|item| item.trim().is_empty()) {
        return Err(wrong("a value is empty"));
    }
    let field = VariedField::new(path, items.into_iter().map(read_value).collect());
    field.check().map_err(|why| wrong(&why))?;
    Ok(field)
}

/// JSON if it parses, else a string.
fn read_value(text: &str) -> Value {
    let text = text.trim();
    serde_json::from_str(text).unwrap_or_else(|_| Value::from(text))
}

/// Splits at commas outside of brackets and quotes; `None` if one of those is left open.
fn split_list(text: &str) -> Option<Vec<&str>> {
    let mut items = Vec::new();
    let mut start = 0;
    let mut depth = 0_u32;
    let mut quoted = false;
    let mut escaped = false;
    for (offset, letter) in text.char_indices() {
        match letter {
            _ if escaped => escaped = false,
            '\\' if quoted => escaped = true,
            '"' => quoted = !quoted,
            _ if quoted => {}
            '[' | '{' => depth += 1,
            ']' | '}' => depth = depth.checked_sub(1)?,
            ',' if depth == 0 => {
                items.push(&text[start..offset]);
                start = offset + 1;
            }
            _ => {}
        }
    }
    items.push(&text[start..]);
    if quoted || depth > 0 { None } else { Some(items) }
}

/// All combinations of the values. The first `--vary` changes slowest. There is always at least one
/// point.
///
/// # Errors
/// Fails if a path is given twice or there are too many points.
pub fn grid_points(set: &[(String, Value)], vary: &[VariedField]) -> Result<Vec<Point>, String> {
    let mut paths = set.iter().map(|(path, _)| path).chain(vary.iter().map(|vary| &vary.path));
    let mut seen = VecSet::new();
    if let Some(path) = paths.find(|path| !seen.insert(*path)) {
        return Err(format!("`{path}` is set or varied twice"));
    }
    if vary.iter().map(|vary| vary.values.len()).fold(1, usize::saturating_mul) > POINTS_MAX {
        return Err(format!("the grid has more than {POINTS_MAX} points: vary fewer values"));
    }
    let mut points = vec![set.iter().cloned().collect::<Point>()];
    for vary in vary {
        let widened = points.iter().flat_map(|point| {
            vary.values.iter().map(|value| {
                let mut point = point.clone();
                point.insert(vary.path.clone(), value.clone());
                point
            })
        });
        points = widened.collect();
    }
    Ok(points)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_list_is_the_inside_of_an_array_with_bare_words() {
        let vary = parse_vary("params.k=1,2.5,1%,\"a,b\",[1,2],{\"x\":[3,4]},true").unwrap();
        assert_eq!(vary.path, "params.k");
        assert_eq!(
            vary.values,
            [
                json!(1),
                json!(2.5),
                json!("1%"),
                json!("a,b"),
                json!([1, 2]),
                json!({"x": [3, 4]}),
                json!(true)
            ]
        );
    }

    #[test]
    fn mistakes_are_named() {
        for wrong in ["params.k", "params.k=", "k=1,,2", "k=[1,2", "k=\"a", "k=1]", "=1", "k=1,1"] {
            assert!(parse_vary(wrong).is_err(), "{wrong}");
        }
        assert!(parse_vary("expect=pass").unwrap_err().to_string().contains("share"));
        assert!(parse_vary("measures[0].mean=1").is_err());
    }

    #[test]
    fn the_first_vary_is_outermost() {
        let set = [("c".to_owned(), json!(0))];
        let vary = [parse_vary("a=1,2").unwrap(), parse_vary("b=x,y").unwrap()];
        let points = grid_points(&set, &vary).unwrap();
        let texts: Vec<String> = points.iter().map(|point| json!(point).to_string()).collect();
        assert_eq!(
            texts,
            [
                r#"{"a":1,"b":"x","c":0}"#,
                r#"{"a":1,"b":"y","c":0}"#,
                r#"{"a":2,"b":"x","c":0}"#,
                r#"{"a":2,"b":"y","c":0}"#
            ]
        );
        assert_eq!(grid_points(&[], &[]).unwrap(), [Point::new()]);
        assert!(grid_points(&set, &[parse_vary("c=1").unwrap()]).is_err());
    }
}
