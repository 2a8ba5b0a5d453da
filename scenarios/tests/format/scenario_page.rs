//! Generates `docs/reference/scenario.md` from the schema.

use std::sync::LazyLock;

use seedbed_scenarios::format::{schema, schema_text};
use seedbed_scenarios::load::reference::words::{SchemaDescriber, definition_words};
use serde_json::Value;

use crate::format::assert_golden;
use crate::format::faults_page::{Page, faults_page, heading_of, link_to};
use crate::format::protocol_pages::run_example;

const INTRODUCTION: &str = "# Scenario files

<!-- Generated: `cargo xtask bless`. -->

A scenario is a JSON file that describes one experiment. `seedbed validate FILE` validates it, and
`--set PATH=VALUE` overrides a field from the command line. For completion in your editor, point
`$schema` at the output of `seedbed schema`.

Scenario files can have comments: `// to the end of the line` and `/* in between */`.
Comments do not change a run, or the hash of a scenario. Apart from comments, a file must be strict
JSON: for example, it cannot have a trailing comma. If your editor rejects comments, set the file's
language to *JSON with Comments*.

This page has what all scenarios share. [Each protocol](protocols/index.md) has a page with its
options, workloads and measures. [Faults](faults.md) and [scripts](scripts.md) have their own pages.

`validate` rejects a number outside its *valid* range, and warns about one outside its
*usual* range.";

const DEFAULTS: &str = "## Defaults

Only `protocol` is required. `seedbed validate FILE --print` shows the completed scenario.

- A file without `end`, `script` and `search` gets an end. A file without `workloads`,
  `script` and `search` gets a light workload, whether or not it has an `end`. MapReduce gets roles,
  and an input that lasts until the last fault has begun. A program gets the workload that its
  `params` name, and a server without a `client` gets none.
- The heal follows the last fault after the protocol's time to recover, and at least 10 s.
  MapReduce heals when its job is done, or after 10 minutes.
- If `measures` names `time_to_converge`, and each fault has a `for`, the heal is at the
  end of the last fault.
- Otherwise all points of a `vary` share the latest default end, and the largest default input.";

/// Links to the page that explains a definition.
fn link(definition: &str) -> String {
    static FAULTS: LazyLock<String> = LazyLock::new(faults_page);
    if definition == "Step" {
        "[step](scripts.md)".to_owned()
    } else if FAULTS.contains(&format!("\n### {}\n", heading_of(definition))) {
        link_to(definition).replace("(#", "(faults.md#")
    } else {
        link_to(definition)
    }
}

/// Explains each definition that the page links to, recursively.
fn value_types(page: &mut Page<'_>) {
    let mut pending: Vec<&String> = page.schema["$defs"].as_object().unwrap().keys().collect();
    while let Some(index) = pending.iter().position(|name| page.text.contains(&link_to(name))) {
        let name = pending.remove(index);
        page.line(&format!("### {}", definition_words(name)));
        page.definition(name);
    }
}

/// A short scenario for each common need. A test runs them.
const EXAMPLES: [(&str, &str); 4] = [
    ("Only the protocol is required:", r#"{ "protocol": "raft" }"#),
    (
        "`params` has the options of the protocol, and `faults` says what breaks when:",
        r#"{
  "protocol": "raft",
  "nodes": 5,
  "params": { "election_timeout": ["300ms", "600ms"] },
  "faults": [
    { "crash": { "at": "2s", "for": "1s", "select": "leader" } },
    { "partition": { "at": "5s", "for": "2s", "isolate": "leader" } }
  ]
}"#,
    ),
    (
        "`network` holds for the whole run, and `workloads` adds clients:",
        r#"{
  "protocol": "kv",
  "network": { "latency": { "uniform": ["5ms", "20ms"] }, "loss": "1%" },
  "workloads": [{ "kv": { "clients": 3, "rate": "20/s" } }],
  "end": { "heal_at": "5s" }
}"#,
    ),
    (
        "`checks` can add a deadline of your own to the promises of the protocol:",
        r#"{
  "protocol": "raft",
  "checks": ["promised", { "milestone": { "name": "leader-elected", "within": "2s" } }]
}"#,
    ),
];

/// The fields that most scenarios use, in the order in which they usually stand.
const COMMON_FIELDS: [&str; 10] = [
    "protocol",
    "nodes",
    "params",
    "network",
    "workloads",
    "faults",
    "end",
    "checks",
    "measures",
    "vary",
];

#[test]
fn the_scenario_page_is_current() {
    let schema = schema();
    let words = SchemaDescriber { root: &schema, link: Some(link) };
    let mut page = Page { words, faults: Vec::new(), schema: &schema, text: String::new() };
    page.line(INTRODUCTION);
    page.line("## Examples");
    for (text, example) in EXAMPLES {
        run_example(example);
        page.line(&format!("{text}\n\n```json\n{example}\n```"));
    }
    page.line(DEFAULTS);
    let mut fields = page.words.fields(&schema);
    fields.sort_by_key(|field| COMMON_FIELDS.iter().position(|name| *name == field.name));
    let (others, common) = fields.split_at(fields.len() - COMMON_FIELDS.len());
    page.line("## Top-level fields");
    page.table(common);
    page.line(
        "Fewer scenarios need the other fields. Any object can also have a `$comment`, and a file \
         that a command has written may contain [a few more fields](written-fields.md).",
    );
    page.table(others);
    value_types(&mut page);
    assert_golden("../docs/reference/scenario.md", &format!("{}\n", page.text.trim_end()));
}

#[test]
fn the_fields_that_editors_do_not_suggest_have_their_own_page() {
    let page = include_str!("../../../docs/reference/written-fields.md");
    let (table, _) = page.split_once("\n## ").unwrap();
    let schema: Value = schema_text().parse().unwrap();
    let mut hidden = 0;
    for object in schema["$defs"].as_object().unwrap().values().chain([&schema]) {
        for (pattern, _) in object["patternProperties"].as_object().into_iter().flatten() {
            let key = pattern.trim_matches(['^', '$']);
            assert!(object["properties"].get(key).is_none(), "{key} is suggested");
            assert!(table.contains(&format!("\n| `{key}`")), "the page lacks {key}");
            hidden += 1;
        }
    }
    assert_eq!(hidden, table.matches("\n| `").count());
}
