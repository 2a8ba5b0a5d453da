//! Generates `docs/reference/scenario.md` from the schema and the standard protocols.

use std::sync::LazyLock;

use seedbed_scenarios::format::{Entry, schema};
use seedbed_scenarios::load::reference::words::{SchemaDescriber, definition_words, option_lines};
use serde_json::Value;

use crate::assert_golden;
use crate::catalog::standard;
use crate::faults_page::{Page, faults_page, heading_of, link_to, sentence};

const INTRODUCTION: &str = "# Scenario files

<!-- Generated: `cargo xtask bless`. -->

A scenario is a JSON file that describes one experiment. `seedbed validate FILE` validates it, and
`--set PATH=VALUE` overrides a field from the command line. For completion in your editor, point
`$schema` at the output of `seedbed schema`.

Scenario and study files can have comments: `// to the end of the line` and `/* in between */`.
Comments do not change a run, or the hash of a scenario. Apart from comments, a file must be strict
JSON: for example, it cannot have a trailing comma. If your editor rejects comments, set the file's
language to *JSON with Comments*.

This page lists the [top-level fields](#top-level-fields), the options of each
[protocol](#protocol-options), and the [workloads and checks](#services) of each service.
[Faults](faults.md) and [scripts](scripts.md) have their own pages. For
examples, see the [tutorial](../guides/tutorial.md) and the [library](../../scenarios/library).

`validate` rejects a number outside its *valid* range, and warns about one outside its
*usual* range.

## Defaults

Only `protocol` is required. `seedbed validate FILE --print` shows the completed scenario.

- A file without `end`, `script` and `search` gets an end. If it lacks `workloads`, it also gets a
  light workload. MapReduce gets roles, and an input that lasts until the last fault has begun.
- The heal follows the last fault after the protocol's time to recover, and at least 10 s.
  MapReduce heals when its job is done, or after 10 minutes.
- If `measures` names `time_to_converge_after_heal`, and each fault has a `for`, the heal is at the
  end of the last fault.
- Otherwise all points of a `vary` share the latest default end, and the largest default input.";

/// Links to the page that explains a definition.
fn link(definition: &str) -> String {
    static FAULTS: LazyLock<String> = LazyLock::new(faults_page);
    if definition == "Step" {
        "[step](scripts.md)".to_owned()
    } else if definition == "TimedAction" {
        "[action](actions.md)".to_owned()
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

fn options(page: &mut Page<'_>, schema: &Value) {
    let items = option_lines("", schema).into_iter().map(|line| {
        let (name, rest) = line.split_at(line.find([' ', ':']).unwrap());
        format!("- `{name}`{rest}")
    });
    let list = items.collect::<Vec<String>>().join("\n");
    if !list.is_empty() {
        page.line(&list);
    }
}

fn entries(page: &mut Page<'_>, kind: &str, entries: &[Entry]) {
    for entry in entries {
        page.line(&format!("**{kind} `{}`**: {}", entry.name, sentence(&entry.about)));
        options(page, &entry.schema);
    }
}

#[test]
fn the_scenario_page_is_current() {
    let (schema, catalog) = (schema(), standard());
    let words = SchemaDescriber { root: &schema, link: Some(link) };
    let mut page = Page { words, faults: Vec::new(), schema: &schema, text: String::new() };
    page.line(INTRODUCTION);
    page.line("## Top-level fields");
    page.table(&page.words.fields(&schema));
    page.line(
        "`format_version`, `name`, `protocol` and `nodes` are required, in the file or \
         in its base. Any object can also have a `$comment`, which seedbed ignores.",
    );
    value_types(&mut page);
    page.line("## Protocol options");
    page.line(
        "These options go into `params`. `seedbed list protocols --about NAME` also prints a \
         protocol's selectors, milestones, invariants and planted bugs.",
    );
    for (name, protocol) in catalog.protocols.iter() {
        page.line(&format!("### Protocol {name}\n\nSummary: {}", sentence(&protocol.about)));
        if let Some(service) = &protocol.service {
            page.line(&format!("Service: [{service}](#service-{service})."));
        }
        options(&mut page, &protocol.schema);
    }
    page.line("## Services");
    page.line("Write a workload as `\"workloads\": [{ \"NAME\": { OPTIONS } }]`.");
    for (name, service) in catalog.services.iter() {
        page.line(&format!("### Service {name}"));
        entries(&mut page, "Workload", &service.workloads);
        entries(&mut page, "Check", &service.checks);
    }
    assert_golden("../docs/reference/scenario.md", &format!("{}\n", page.text.trim_end()));
}
