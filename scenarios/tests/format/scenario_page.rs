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

A scenario is a JSON file that describes one experiment. This page lists the fields that all
scenarios share, while [faults](faults.md), [scripts](scripts.md) and the options of
[each protocol](protocols/index.md) have pages of their own.

`seedbed validate FILE` finds mistakes in a scenario. It rejects a number outside its *valid* range,
and warns about one outside its *usual* range. To catch them while you type, point `$schema` at the
output of `seedbed schema`, which also knows choices such as `$one_of` and the names of older
formats. It leaves the options of protocols and workloads to `validate`, as well as missing fields
in a file with `vary`, `variants` or `known`. It does check a value that those replace, so omit
such a field instead of writing a placeholder. You can override any field from the command line with
`--set PATH=VALUE`.

A file must be strict JSON, without trailing commas, except that it may contain `//` and `/* */`
comments, which change neither a run nor the scenario's hash. If your editor rejects them, set the
file's language to *JSON with Comments*. The sweep of a folder takes its `.json` and `.jsonc` files,
in upper or lower case.

A scenario must be UTF-8, or UTF-16 with a byte order mark.

Values need their unit, in files and in flags, and you can write them in the usual ways: `1m30s`,
`2 seconds`, `.5s`, `10Mbit`, `0.5/s` or `1 %`. A comma in a number is refused, because `1,500`
means different things in different countries.";

const DEFAULTS: &str = "## Defaults

seedbed fills in whatever you leave out, and `seedbed validate FILE --print` shows the result.

Unless a file contains a `script` or a `search`, it gets a light workload and an end. MapReduce also
gets roles, and an input that lasts until the last fault has begun. A program gets the workload that
its `params` name, and a server without a `client` gets none.

The default heal comes after the last fault, once the protocol has had its time to recover, which is
at least 10 s. MapReduce heals when its job is done, or after 10 minutes. If you measure a p99
of the default workload and no fault has a `for`, that time is 100 s, and 1,000 s for a p999. All
points of a `vary` share the latest default end, and the largest default input. The exception is
`time_to_converge` for a protocol that cannot converge under load, unlike logs, gossip and CRDTs. If
each fault has a `for`, its heal comes as soon as the last one ends.

Clients retry a silent request wherever a workload has the option `retries`. A workload without a
`timeout` gets at least 32 times a round trip and a sync, from the mean latencies of the network,
its zones and the disks. Its usual timeout also grows with the protocol's, so Raft's clients wait
6 s in place of 1 s if an election may take 2 s. The default workload also allows for the fault
`delay`, and has more clients for the same rate once such an exchange takes over 200 ms. Kafka and
Chubby run on TCP in reality, so their `transport` is `stream`, unless the scenario is generated,
has a script or a search, or duplicates messages.

`vary` and `--set` also reach what the file leaves out. `workloads[0].kv.rate` changes the rate of
the default workload, and `hosts[0].disk.latency` adds an entry for all hosts if `hosts` has none.";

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
        "`params` sets the protocol's options, and `faults` says what breaks when:",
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
        let fields = object["patternProperties"].as_object().into_iter().flatten();
        for (pattern, _) in fields.filter(|(_, field)| field["deprecated"] != true) {
            let key = pattern.trim_matches(['^', '$']);
            assert!(object["properties"].get(key).is_none(), "{key} is suggested");
            assert!(table.contains(&format!("\n| `{key}`")), "the page lacks {key}");
            hidden += 1;
        }
    }
    assert_eq!(hidden, table.matches("\n| `").count());
}
