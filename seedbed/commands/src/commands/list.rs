//! `list`: protocols, scenarios, checks, faults and so on, with a line about each.

use std::collections::BTreeSet;
use std::path::Path;

use clap::{Args, ValueEnum};
use seedbed_scenarios::format::names::suggest;
use seedbed_scenarios::format::{
    Entry, LoadedScenario, MeasureNeed, Setting, VARIANT, measure_name,
};
use seedbed_scenarios::harness::OpenScenario;
use seedbed_scenarios::load::library::ROOT;
use seedbed_scenarios::load::reference::words::option_lines;
use seedbed_scenarios::load::reference::{faults, pretty};
use serde_json::{Value, json};

use crate::next_steps::command_table;
use crate::text::indented;
use crate::{CommandError, Console, Exit, Format, ProgramInfo, Testbed};

/// The arguments of `list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    /// Lists only this category.
    what: Option<Kind>,
    /// Lists only the names that begin with this text: `list scenarios raft`. For bugs, give the
    /// protocol: `list bugs raft`.
    prefix: Option<String>,
    /// Shows one item in detail: `list faults --about crash`.
    #[arg(long, value_name = "NAME", requires = "what")]
    about: Option<String>,
}

/// A kind of thing that can be listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Kind {
    /// Protocols that scenarios can name.
    Protocols,
    /// The built-in scenarios, including the studies, which draw plots.
    Scenarios,
    /// Invariants, history checkers and bounds.
    Checks,
    /// Faults that scenarios can inject.
    Faults,
    /// Published bugs that you can plant with `params.bug`.
    Bugs,
    /// The models, levels and formats of `check-history`.
    Models,
}

/// The content of `list models`, which only the complete program has.
#[derive(Clone, Copy, Debug)]
pub struct ModelList {
    /// One object for each model.
    pub items: fn() -> Vec<Value>,
    /// The text for all models. It also explains the levels and formats.
    pub describe: fn() -> String,
}

/// The fields of items, in the order in which `--about` shows them.
const FIELDS: &str = "path kind of service transport roles selectors milestones message_kinds \
                      invariants bugs protocol bug property source area details models fields \
                      example needs evidence random measures presets params workloads studies \
                      levels";

impl ListArgs {
    pub fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
        info: &ProgramInfo,
    ) -> Result<Exit, CommandError> {
        let exit =
            self.print(testbed, console, info.models).unwrap_or_else(|error| console.report(error));
        if console.format == Format::Human && self.what != Some(Kind::Faults) {
            console.print_stderr(&testbed.missing_note());
        }
        Ok(exit)
    }

    fn print(
        &self,
        testbed: &Testbed,
        console: &Console,
        models: Option<ModelList>,
    ) -> Result<Exit, CommandError> {
        if self.what.is_none() && console.format == Format::Human {
            console.print(&overview(testbed, console));
            return Ok(Exit::Success);
        }
        if self.what == Some(Kind::Models) {
            let message =
                "this build lacks `check-history` and its models: use the program `seedbed`";
            let models = models.ok_or_else(|| CommandError::usage(message))?;
            if self.prefix.is_none() && self.about.is_none() && console.format == Format::Human {
                console.print(&(models.describe)());
                return Ok(Exit::Success);
            }
        }
        let kinds = Kind::value_variants().iter();
        let mut lists = Vec::new();
        for kind in kinds.filter(|kind| self.what.is_none_or(|only| only == **kind)) {
            let mut items = kind.items(testbed, models, self.prefix.as_deref().unwrap_or_default());
            if let Some(prefix) = &self.prefix {
                keep_prefix(&mut items, prefix)?;
            }
            if let Some(name) = &self.about {
                keep_one(&mut items, name)?;
                if *kind == Kind::Protocols {
                    items[0]["studies"] = studies_of(testbed, name).into();
                }
            }
            let name = kind.to_possible_value().map(|value| value.get_name().to_owned());
            lists.push((name.unwrap_or_default(), items));
        }
        let text = || if self.about.is_some() { all_about(&lists) } else { human(&lists) };
        console.print_result(|| lists.iter().cloned().collect(), text);
        Ok(Exit::Success)
    }
}

impl Kind {
    /// Everything of this kind: objects with `name`, `about` and more. The result may lack
    /// items whose names do not begin with `prefix`.
    fn items(self, testbed: &Testbed, models: Option<ModelList>, prefix: &str) -> Vec<Value> {
        match self {
            Kind::Protocols => protocols(testbed),
            Kind::Scenarios => built_in(testbed, prefix),
            Kind::Checks => checks(testbed),
            Kind::Faults => faults().iter().map(|entry| json!(entry)).collect(),
            Kind::Bugs => bugs(testbed),
            Kind::Models => models.map(|models| (models.items)()).unwrap_or_default(),
        }
    }
}

/// The text of `list` without arguments. It fits on one screen.
fn overview(testbed: &Testbed, console: &Console) -> String {
    let protocols = testbed.runner.catalog.protocols.keys();
    let protocols = protocols.map(String::as_str).collect::<Vec<&str>>().join(", ");
    let layout = textwrap::Options::new(80)
        .initial_indent("  ")
        .subsequent_indent("  ")
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    let mut examples = vec![
        ("list protocols", "one line about each protocol"),
        ("list scenarios", "the built-in scenarios"),
        ("list scenarios raft/bugs", "only names with this prefix"),
        ("list scenarios studies", "experiments that draw a plot"),
        ("list faults", "the faults that scenarios inject"),
        ("list faults --about crash", "one item in detail"),
        ("list checks", "invariants and history checkers"),
        ("list bugs", "the bugs that `params.bug` plants"),
    ];
    if !testbed.runner.catalog.protocols.contains_key("raft") {
        examples.retain(|(arguments, _)| !arguments.contains("raft"));
    }
    let protocols = textwrap::fill(&protocols, layout);
    format!("Protocols:\n{protocols}\n\nMore:\n{}", command_table(&console.program, &examples))
}

/// The built-in scenarios. Omits those that need a protocol that this program lacks.
fn built_in(testbed: &Testbed, prefix: &str) -> Vec<Value> {
    let mut paths = testbed.files.library.files_named(prefix);
    if paths.is_empty() {
        // The error about the prefix suggests one of all names.
        paths = testbed.files.library.files_named("");
    }
    let mut items = Vec::new();
    for path in paths {
        if let Some(LoadedScenario { scenario, document, .. }) = &load_if_runnable(testbed, &path) {
            let (name, about, is_study) =
                (&scenario.name, &scenario.about, document.plots.is_some());
            items.push(json!({ "name": name, "about": about, "path": path, "study": is_study }));
        }
    }
    items.sort_by(|one, other| text_of(one, "name").cmp(text_of(other, "name")));
    items
}

/// A built-in scenario is valid, so only the points that may choose a protocol need a look.
fn load_if_runnable(testbed: &Testbed, path: &Path) -> Option<LoadedScenario> {
    let file = testbed.open(path, &[]).ok()?.file;
    let load = |settings: &[Setting]| file.load(&testbed.files, settings, &testbed.runner.catalog);
    let loaded = load(&[]).ok()?;
    let fields = loaded.document.varied.iter().map(|written| &written.field);
    for field in fields.filter(|field| ["protocol", VARIANT].contains(&field.path.as_str())) {
        for value in &field.values {
            load(&[Setting::new(&field.path, value.clone()).ok()?]).ok()?;
        }
    }
    Some(loaded)
}

/// The name and the question of each built-in study that runs a protocol at any of its points.
fn studies_of(testbed: &Testbed, protocol: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for path in testbed.files.library.files_named("") {
        // Loading a scenario takes far longer than reading it.
        let Some(study) = testbed.open(&path, &[]).ok().filter(OpenScenario::is_study) else {
            continue;
        };
        let Ok(points) = study.load_each_value(&[]) else { continue };
        if points.iter().any(|point| point.scenario.protocol.names().any(|name| name == protocol)) {
            let scenario = &points[0].scenario;
            lines.push(format!("{}: {}", scenario.name, one_line(&scenario.about)));
        }
    }
    lines.sort();
    lines
}

fn text_of<'a>(item: &'a Value, field: &str) -> &'a str {
    item[field].as_str().unwrap_or_default()
}

fn protocols(testbed: &Testbed) -> Vec<Value> {
    let names =
        |entries: &[Entry]| -> Value { entries.iter().map(|entry| entry.name.as_str()).collect() };
    let protocols = testbed.runner.catalog.protocols.iter().map(|(name, entry)| {
        let service = entry.service.iter().map(|name| &testbed.runner.catalog.services[name]);
        let workloads = service.flat_map(|service| &service.workloads).flat_map(|kind| {
            let options = option_lines(&format!("{}.", kind.name), &kind.schema);
            [format!("{}: {}", kind.name, kind.about)].into_iter().chain(options)
        });
        // A script and a search come with their own measures, which their guides describe.
        let applies = |measure: &&Entry| match measure.need {
            Some(MeasureNeed::Script | MeasureNeed::Search) => false,
            need => need.is_none_or(|need| need.unmet_by_protocol(entry).is_none()),
        };
        let measures =
            entry.measures.iter().chain(&testbed.runner.catalog.measures).filter(applies);
        let measures = measures.map(|one| format!("{}: {}", measure_name(&one.name), one.about));
        let presets = entry.presets.iter().map(|one| format!("{}: {}", one.name, one.about));
        let transport = entry.transport.iter_names().map(|(need, _)| need.to_lowercase());
        json!({
            "name": name,
            "about": entry.about,
            "service": entry.service,
            "transport": transport.collect::<Vec<String>>(),
            "roles": names(&entry.roles),
            "selectors": names(&entry.selectors),
            "milestones": names(&entry.milestones),
            "message_kinds": entry.kinds,
            "invariants": names(&entry.invariants),
            "bugs": names(&entry.bugs),
            "measures": measures.collect::<Vec<String>>(),
            "presets": presets.collect::<Vec<String>>(),
            "params": option_lines("", &entry.schema),
            "workloads": workloads.collect::<Vec<String>>(),
        })
    });
    protocols.collect()
}

fn checks(testbed: &Testbed) -> Vec<Value> {
    let catalog = &testbed.runner.catalog;
    let mut items = Vec::new();
    let mut add = |name: &str, about: &str, kind: &str, of: &str| {
        let scope = if of == "all" { kind.to_owned() } else { format!("{kind} of {of}") };
        let about = if about.is_empty() { scope } else { format!("{scope}: {about}") };
        items.push(json!({ "name": name, "about": about, "kind": kind, "of": of }));
    };
    add("milestone", "a milestone is reached in time", "check", "all");
    add("without", "disables the named invariants", "check", "all");
    let mut add_all = |entries: &[Entry], kind: &str, of: &str| {
        for entry in entries.iter() {
            add(measure_name(&entry.name), &entry.about, kind, of);
        }
    };
    for entry in &catalog.checks {
        let is_measure = catalog.measures.iter().any(|measure| measure.name == entry.name);
        let kind = if is_measure { "bound" } else { "check" };
        add_all(std::slice::from_ref(entry), kind, "all");
    }
    add_all(&catalog.properties, "property", "all");
    for (name, service) in &catalog.services {
        add_all(&service.checks, "history checker", name);
    }
    for (name, protocol) in &catalog.protocols {
        add_all(&protocol.invariants, "invariant", name);
        add_all(&protocol.measures, "measure", name);
    }
    items
}

fn bugs(testbed: &Testbed) -> Vec<Value> {
    let mut items = Vec::new();
    for protocol in testbed.runner.catalog.protocols.keys() {
        for bug in testbed.runner.registry.bugs(protocol) {
            items.push(json!({
                "name": format!("{protocol}: {}", bug.name),
                "about": format!("{} (violates {}; {})", bug.about, bug.property, bug.source),
                "protocol": protocol,
                "bug": bug.name,
                "property": bug.property,
                "source": bug.source,
            }));
        }
    }
    items
}

/// Keeps only the items whose name, or whose path in the library, begins with `prefix`.
fn keep_prefix(items: &mut Vec<Value>, prefix: &str) -> Result<(), CommandError> {
    let path = format!("{ROOT}/{prefix}");
    let has_prefix = |item: &Value| {
        text_of(item, "name").starts_with(prefix) || text_of(item, "path").starts_with(&path)
    };
    if !items.iter().any(has_prefix) {
        let names = items.iter().map(|item| text_of(item, "name"));
        let first_parts: BTreeSet<&str> =
            names.filter_map(|name| name.split(['/', ':']).next()).collect();
        let help = suggest(prefix, first_parts).unwrap_or_else(|| "the list is empty".to_owned());
        let message = format!("no name begins with `{prefix}`; {help}");
        return Err(CommandError::usage(message));
    }
    items.retain(has_prefix);
    Ok(())
}

/// Keeps only the item with this name.
fn keep_one(items: &mut Vec<Value>, name: &str) -> Result<(), CommandError> {
    let known: Vec<&str> = items.iter().map(|item| text_of(item, "name")).collect();
    if !known.contains(&name) {
        let help = suggest(name, known).unwrap_or_else(|| "the list is empty".to_owned());
        let message = format!("unknown name `{name}`; {help}");
        return Err(CommandError::usage(message));
    }
    items.retain(|item| text_of(item, "name") == name);
    Ok(())
}

fn human(lists: &[(String, Vec<Value>)]) -> String {
    let mut text = String::new();
    for (_, items) in lists {
        let width = items.iter().map(|item| text_of(item, "name").len()).max().unwrap_or(0);
        for item in items {
            let (name, about) = (text_of(item, "name"), one_line(text_of(item, "about")));
            let mark = if item["study"] == true { "[study] " } else { "" };
            text += &format!("{name:width$}  {mark}{about}\n");
        }
        if items.is_empty() {
            text += "(none)\n";
        }
    }
    text
}

/// Formats all fields of the items, one paragraph per field.
fn all_about(lists: &[(String, Vec<Value>)]) -> String {
    let mut text = String::new();
    for item in lists.iter().flat_map(|(_, items)| items) {
        let (name, about) = (text_of(item, "name"), one_line(text_of(item, "about")));
        text += &format!("{name}: {about}\n");
        for key in FIELDS.split(' ') {
            text += &match &item[key] {
                Value::String(value) if key == "example" => {
                    format!("\n{key}:\n{}", indented(&pretty(&format!("[{value}]")), 2))
                }
                Value::String(value) if !value.is_empty() => {
                    format!("\n{key}: {}\n", one_line(value))
                }
                Value::Array(values) if !values.is_empty() => {
                    let lines: Vec<String> = values.iter().map(describe).collect();
                    format!("\n{key}:\n{}", indented(&lines.join("\n"), 2))
                }
                Value::Null | Value::String(_) | Value::Array(_) => String::new(),
                other => format!("\n{key}: {other}\n"),
            };
        }
    }
    text
}

/// Formats a plain name, a level, or a fault's field with its type, default and description.
fn describe(value: &Value) -> String {
    let Some(name) = value["name"].as_str() else {
        return value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    };
    let Some(sort) = value["type"].as_str() else {
        return format!("{name}: {}", text_of(value, "about"));
    };
    let note = match (value["required"].as_bool(), value["default"].as_str()) {
        (Some(true), _) => ", required".to_owned(),
        (_, Some(default)) => format!(", default {default}"),
        (_, None) => String::new(),
    };
    format!("{name} ({sort}{note}): {}", text_of(value, "about"))
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<&str>>().join(" ")
}
