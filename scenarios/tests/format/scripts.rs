//! Mistakes in scripts: what stands in the place of the one step of the good scenario of
//! [`crate::errors`].

/// The step that all cases replace.
const WAIT: &str = "{ \"wait\": \"1s\" }";

/// What is wrong, the piece of the good scenario, and what stands there instead.
pub const CASES: &[(&str, &str, &str)] = &[
    (
        "a number of times that runs backwards",
        WAIT,
        r#"{ "repeat": { "times": [14, 5], "steps": [ { "wait": "1s" } ] } }"#,
    ),
    ("a submission of no times", WAIT, r#"{ "submit": { "to": "n1", "op": 1, "times": 0 } }"#),
    (
        "a random value that is none",
        WAIT,
        r#"{ "submit": { "to": "n1", "op": { "append": "$randon" } } }"#,
    ),
    ("a random text without a size", WAIT, r#"{ "submit": { "to": "n1", "op": "$random:long" } }"#),
    (
        "an index that is none",
        WAIT,
        r#"{ "agree": { "op": 1, "on": 3, "within": "1s", "index": "nxt" } }"#,
    ),
    (
        "two things committed at once",
        WAIT,
        r#"{ "committed": { "op": 1, "index": 1, "on": 9, "within": "1s" } }"#,
    ),
    ("an end that never comes", WAIT, r#"{ "repeat": { "steps": [ { "wait": "1s" } ] } }"#),
    ("a wait for nobody", WAIT, r#"{ "finish": {} }"#),
    (
        "company that has company",
        WAIT,
        r#"{ "beside": { "programs": 2, "steps": [
      { "beside": { "steps": [ { "wait": "1s" } ] } }, { "finish": {} } ] } }"#,
    ),
    (
        "a name that another program has bound",
        WAIT,
        r#"{ "beside": { "steps": [ { "bind": { "L": "leader" } } ] } },
    { "crash": { "select": "$L" } }"#,
    ),
    (
        "a round where there are none",
        WAIT,
        r#"{ "if": { "round": [0], "steps": [ { "wait": "1s" } ] } }"#,
    ),
    (
        "two conditions at once",
        WAIT,
        r#"{ "if": { "alive": "<3", "connected": "<3",
      "steps": [ { "wait": "1s" } ] } }"#,
    ),
    ("no try at all", WAIT, r#"{ "in_one_term": { "tries": 0, "steps": [ { "wait": "1s" } ] } }"#),
    (
        "messages that no host sends to another",
        WAIT,
        r#"{ "measure": { "count": "messages", "at_most": 1,
      "kinds": ["client-request"], "steps": [ { "wait": "1s" } ] } }"#,
    ),
    (
        "a disk of nobody",
        WAIT,
        r#"{ "expect_disk": { "select": "n9", "files": [], "at_most": "2kB" } }"#,
    ),
    (
        "an answer that comes too late and too soon",
        WAIT,
        r#"{ "ask": { "op": 1, "among": "$L", "not_before": "2s", "within": "1s" } }"#,
    ),
    ("answers to nothing", WAIT, r#"{ "answered": { "ref": "many", "within": "1s" } }"#),
    ("a memory of nobody", WAIT, r#"{ "expect_memory": { "select": "n9", "at_most": "2kB" } }"#),
    ("a heal of no kind", WAIT, r#"{ "heal": { "kinds": [] } }"#),
    ("a heal of a kind that is none", WAIT, r#"{ "heal": { "kinds": ["partitions"] } }"#),
];
