//! Cases for [`crate::format::errors`]: invalid script steps.

/// The step that all cases replace.
const WAIT: &str = "{ \"wait\": \"1s\" }";

/// Each case has a title, a substring of the valid scenario, and its replacement.
pub const CASES: &[(&str, &str, &str)] = &[
    (
        "repeat with a reversed range",
        WAIT,
        r#"{ "repeat": { "times": [14, 5], "steps": [ { "wait": "1s" } ] } }"#,
    ),
    ("submit zero times", WAIT, r#"{ "submit": { "to": "n1", "op": 1, "times": 0 } }"#),
    ("unknown placeholder", WAIT, r#"{ "submit": { "to": "n1", "op": { "append": "$randon" } } }"#),
    ("a random text without a size", WAIT, r#"{ "submit": { "to": "n1", "op": "$random:long" } }"#),
    ("invalid index", WAIT, r#"{ "agree": { "op": 1, "on": 3, "within": "1s", "index": "nxt" } }"#),
    (
        "committed with both op and index",
        WAIT,
        r#"{ "committed": { "op": 1, "index": 1, "on": 9, "within": "1s" } }"#,
    ),
    ("repeat without times", WAIT, r#"{ "repeat": { "steps": [ { "wait": "1s" } ] } }"#),
    ("finish without beside", WAIT, r#"{ "finish": {} }"#),
    (
        "beside and finish inside beside",
        WAIT,
        r#"{ "beside": { "programs": 2, "steps": [
      { "beside": { "steps": [ { "wait": "1s" } ] } }, { "finish": {} } ] } }"#,
    ),
    (
        "a variable used outside its beside block",
        WAIT,
        r#"{ "beside": { "steps": [ { "bind": { "L": "leader" } } ] } },
    { "crash": { "select": "$L" } }"#,
    ),
    ("round outside repeat", WAIT, r#"{ "if": { "round": [0], "steps": [ { "wait": "1s" } ] } }"#),
    (
        "two conditions at once",
        WAIT,
        r#"{ "if": { "alive": "<3", "connected": "<3",
      "steps": [ { "wait": "1s" } ] } }"#,
    ),
    ("zero tries", WAIT, r#"{ "in_one_term": { "tries": 0, "steps": [ { "wait": "1s" } ] } }"#),
    (
        "measure with client message kinds",
        WAIT,
        r#"{ "measure": { "count": "messages", "at_most": 1,
      "kinds": ["client-request"], "steps": [ { "wait": "1s" } ] } }"#,
    ),
    (
        "expect_disk on an unknown host",
        WAIT,
        r#"{ "expect_disk": { "select": "n9", "files": [], "at_most": "2kB" } }"#,
    ),
    (
        "not_before greater than within",
        WAIT,
        r#"{ "ask": { "op": 1, "among": "$L", "not_before": "2s", "within": "1s" } }"#,
    ),
    ("answered with an unknown ref", WAIT, r#"{ "answered": { "ref": "many", "within": "1s" } }"#),
    (
        "expect_memory on an unknown host",
        WAIT,
        r#"{ "expect_memory": { "select": "n9", "at_most": "2kB" } }"#,
    ),
    ("heal with empty kinds", WAIT, r#"{ "heal": { "kinds": [] } }"#),
    ("heal with an unknown kind", WAIT, r#"{ "heal": { "kinds": ["partitions"] } }"#),
    ("drop_message with an unknown kind", WAIT, r#"{ "drop_message": { "kind": "vote-repl" } }"#),
    ("delay_message without by", WAIT, r#"{ "delay_message": { "from": "$L" } }"#),
    ("fire_timer on an unknown host", WAIT, r#"{ "fire_timer": { "host": "n9", "timer": "t" } }"#),
    (
        "actions that take time or do not exist",
        "\"script\":",
        r#""actions": [ { "at": "1s", "do": { "expect_leader": {} } },
    { "at": "1s", "do": { "wait": "1s" } }, { "at": "1s", "do": { "fire_time": {} } } ],
  "script":"#,
    ),
];
