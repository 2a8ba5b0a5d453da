//! Generates `docs/reference/scripts.md`.

use std::fmt::Write as _;

use seedbed_scenarios::format::schema;
use seedbed_scenarios::load::reference::pretty;
use seedbed_scenarios::load::reference::words::{
    SchemaDescriber, choices, definition_words, one_line,
};
use serde_json::Value;

use crate::faults_page::{sentence, table};

/// A JSON example for each verb. A test checks that they parse.
pub const STEP_EXAMPLES: &[(&str, &str)] = &[
    (
        "submit",
        r#"{ "submit": { "to": "$L", "op": "$random", "times": 50,
            "expect": { "accepted": true, "index": "next" }, "bind": "many" } }"#,
    ),
    (
        "ask",
        r#"{ "ask": { "op": { "get": "x" }, "among": "$minority", "not_before": "1s",
            "within": "5s", "ret": { "value": "1" } } }"#,
    ),
    ("answered", r#"{ "answered": { "ref": "many", "within": "1s", "done": false } }"#),
    ("agree", r#"{ "agree": { "op": 20, "on": 3, "within": "10s", "retry": true } }"#),
    ("committed", r#"{ "committed": { "ref": "many", "on": 5, "within": "10s" } }"#),
    ("not_committed", r#"{ "not_committed": { "index": 4, "for": "2s" } }"#),
    ("wait", r#"{ "wait": ["0ms", "499ms"] }"#),
    (
        "repeat",
        r#"{ "repeat": { "times": 10, "steps": [
            { "agree": { "op": "$random", "on": 3, "within": "10s", "index": "next" } } ] } }"#,
    ),
    (
        "chance",
        r#"{ "chance": { "p": "10%", "steps": [ { "crash": { "select": "leader" } } ],
            "else": [ { "wait": "12ms" } ] } }"#,
    ),
    ("if", r#"{ "if": { "alive": "<3", "steps": [ { "restart": { "select": "random" } } ] } }"#),
    (
        "in_one_term",
        r#"{ "in_one_term": { "tries": 5, "pause": "3s", "steps": [
            { "expect_leader": { "bind": "L" } },
            { "submit": { "to": "$L", "op": 1, "expect": { "accepted": true } } } ] } }"#,
    ),
    (
        "beside",
        r#"{ "beside": { "programs": 3, "steps": [ { "repeat": { "steps": [
            { "submit": { "to": "all", "op": "$random", "wait": "380ms" } } ] } } ] } }"#,
    ),
    ("finish", r#"{ "finish": {} }"#),
    (
        "measure",
        r#"{ "measure": { "count": "messages", "at_most": 75, "per": "operation", "steps": [
            { "repeat": { "times": 500, "steps": [
                { "agree": { "op": "$random", "on": 3, "within": "1s" } } ] } } ] } }"#,
    ),
    ("expect_leader", r#"{ "expect_leader": { "within": "5s", "bind": "L1" } }"#),
    ("expect_no_leader", r#"{ "expect_no_leader": { "for": "2s" } }"#),
    ("expect_one_term", r#"{ "expect_one_term": { "for": "2s" } }"#),
    (
        "expect_disk",
        r#"{ "expect_disk": { "select": "all", "files": ["state", "log"], "at_most": "2kB" } }"#,
    ),
    ("expect_memory", r#"{ "expect_memory": { "select": "n1", "at_most": "20MB" } }"#),
    ("bind", r#"{ "bind": { "L1": "leader", "other": "$L1+1" } }"#),
];

/// Definitions that only steps use. The page explains them at the end.
const VALUES: &[&str] = &["Comparison", "ExpectReply", "Indexes", "Times"];

/// The page, in Markdown.
pub fn steps_page() -> String {
    let schema = schema();
    let words = SchemaDescriber { root: &schema, link: None };
    let mut page = String::from(
        "# Scripts\n\n\
         <!-- Generated from the format's types and docs: `cargo xtask bless` rewrites it. -->\n\n\
         A `script` is a list of steps that run in order, like the tests of a course lab. Each \
         step is an object with one key, its verb. A failed expectation violates the property \
         named after the verb, such as `expect-leader`. [Any fault except \
         `random`](faults.md#in-a-script) can also be a step. A scenario without `end` ends with \
         its script.\n\n",
    );
    for (verb, example) in STEP_EXAMPLES {
        let forms = choices(&schema["$defs"]["Step"]);
        let form = forms.into_iter().find(|form| form["required"][0] == **verb);
        let Some(form) = form else { continue };
        let inner = words.resolve(&form["properties"][*verb]);
        let _ = writeln!(page, "## {verb}\n\n{}\n", sentence(&about(form, inner)));
        match words.fields(inner).as_slice() {
            [] => {}
            fields => page.push_str(&table(fields)),
        }
        let _ = writeln!(page, "```json\n{}\n```\n", pretty(example));
    }
    page.push_str("## Value types\n\n");
    for name in VALUES {
        let definition = &schema["$defs"][*name];
        let about = sentence(&one_line(&definition["description"]));
        let _ = writeln!(page, "**{}**: {about}\n", definition_words(name));
        match words.fields(definition).as_slice() {
            [] => {}
            fields => page.push_str(&table(fields)),
        }
    }
    page.truncate(page.trim_end().len());
    page.push('\n');
    page
}

/// The description of a step. Prefers the text of the step's definition, which is more detailed.
fn about(form: &Value, inner: &Value) -> String {
    let own = one_line(&inner["description"]);
    if own.is_empty() { one_line(&form["description"]) } else { own }
}
