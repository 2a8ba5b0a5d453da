//! Shows a user all that a scenario passes to its external programs.
//!
//! Almost any option can run code: an argument, `LD_PRELOAD`, a configuration file, or a request
//! with a script. So the list leaves out no option, and shortens no value.

use serde_json::Value;

/// The other fields of a scenario whose content reaches a program.
const OTHER_INPUTS: [&str; 5] = ["actions", "imports", "inputs", "script", "search"];

/// One indented line for each option, including those of `hosts` and of faults.
pub(crate) fn describe_program_inputs(scenario: &Value) -> String {
    let mut text = String::new();
    add_lines(&mut text, "", scenario, false);
    text
}

fn add_lines(text: &mut String, path: &str, value: &Value, is_input: bool) {
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            for (key, field) in fields {
                let is_other_input = path.is_empty() && OTHER_INPUTS.contains(&key.as_str());
                let is_input = is_input || key == "params" || is_other_input;
                add_lines(text, &format!("{path}.{}", key.escape_debug()), field, is_input);
            }
        }
        // JSON escapes the control characters with which a file could hide a line.
        _ if is_input => *text += &format!("\n    {} = {value}", path.trim_start_matches('.')),
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                add_lines(text, &format!("{path}[{index}]"), item, false);
            }
        }
        _ => {}
    }
}
