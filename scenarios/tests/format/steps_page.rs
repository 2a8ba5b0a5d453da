//! Generates `docs/reference/scripts.md`.

use std::fmt::Write as _;

use seedbed_scenarios::format::schema;
use seedbed_scenarios::load::reference::pretty;
use seedbed_scenarios::load::reference::words::{
    SchemaDescriber, choices, definition_words, one_line,
};
use serde_json::Value;

use crate::format::faults_page::{sentence, table};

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
    ("drop_message", r#"{ "drop_message": { "kind": "vote-reply", "to": "n1" } }"#),
    ("delay_message", r#"{ "delay_message": { "from": "leader", "by": "200ms" } }"#),
    ("deliver_message", r#"{ "deliver_message": { "from": "n2", "to": "n1" } }"#),
    ("fire_timer", r#"{ "fire_timer": { "host": "n1", "timer": "election" } }"#),
    ("hold_timers", r#"{ "hold_timers": { "timer": "election" } }"#),
    ("release_timers", r#"{ "release_timers": {} }"#),
    ("reconnect", r#"{ "reconnect": { "from": "n1", "to": ["n2", "n3"] } }"#),
    ("request", r#"{ "request": { "to": "leader", "op": 7 } }"#),
];

const WALKTHROUGH: &str = r#"## Direct one election

The scenario `raft/lost-vote` lets the hosts boot, and lets only `n1` time out. It then drops one
vote, and expects `n1` to win:

```json
"script": [
  { "hold_timers": { "timer": "election" } },
  { "wait": "100ms" },
  { "fire_timer": { "host": "n1", "timer": "election" } },
  { "drop_message": { "kind": "vote-reply" } },
  { "expect_leader": { "among": "n1", "within": "1s" } }
]
```

A step that moves a message takes the oldest match in flight, or waits for the next one. It cannot
move a message that uses a connection, or that waits for bandwidth or in an inbox. Likewise,
`fire_timer` waits until the timer is set and `request` until a host is up, and both take the first
running host that matches. If a step has waited for 5 s, the run ends as *unknown* and says why,
except that in a `repeat` without `times` a step waits for its message until the script finishes.

For the contract, `fire_timer` and `hold_timers` count as clocks that stop, and a run beyond the
contract checks only the invariants that `checks` names. None of these steps has any effect after
the final heal, so a run that tries one there cannot pass.

The steps that take no time can also be [actions](written-fields.md#actions), with fixed times.
[The playground](../guides/playground.md#keep-it) saves its clicks as a script.

"#;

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
    page.push_str(WALKTHROUGH);
    let mut described: Vec<(&str, &Value)> = Vec::new();
    for (verb, example) in STEP_EXAMPLES {
        let forms = choices(&schema["$defs"]["Step"]);
        let form = forms.into_iter().find(|form| form["required"][0] == **verb);
        let Some(form) = form else { continue };
        let inner = words.resolve(&form["properties"][*verb]);
        let _ = writeln!(page, "## {verb}\n\n{}\n", sentence(&about(form, inner)));
        let twin = described.iter().find(|(_, definition)| *definition == inner);
        match (words.fields(inner).as_slice(), twin) {
            ([], _) => {}
            (_, Some((twin, _))) => page += &format!("It takes the fields of `{twin}`.\n\n"),
            (fields, None) => page += &table(fields),
        }
        described.push((verb, inner));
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
    // Several verbs share this definition, so it does not say what each of them does.
    if *inner == schema()["$defs"]["ChosenMessage"] {
        return one_line(&form["description"]);
    }
    if own.is_empty() { one_line(&form["description"]) } else { own }
}
