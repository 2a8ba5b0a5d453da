//! Generates `docs/reference/faults.md`.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use seedbed_scenarios::format::{Area, FaultSpec, schema};
use seedbed_scenarios::load::reference::words::{self, Field, SchemaDescriber, definition_words};
use seedbed_scenarios::load::reference::{COMMON_KEYS, FaultEntry, fault_entries, pretty};
use serde_json::Value;

use crate::format::placement::PLACEMENTS;

/// Heading, path in a scenario, and schema definition of each settings object.
const SETTINGS: &[(&str, &str, &str)] = &[
    ("Network", "network", "NetworkSettings"),
    ("Single links", "network.links[..]", "LinkSettings"),
    ("Single hosts", "hosts[..]", "HostSettings"),
    ("Clocks", "hosts[..].clock", "ClockSettings"),
    ("Disks", "hosts[..].disk", "DiskSettings"),
];

/// The heading under which the page explains a definition of the schema.
pub fn heading_of(definition: &str) -> String {
    let settings = SETTINGS.iter().find(|(.., name)| *name == definition);
    let timing = PLACEMENTS.iter().find(|section| section.definitions.contains(&definition));
    match (settings, timing) {
        (Some((heading, ..)), _) => (*heading).to_owned(),
        (None, Some(section)) => section.title.to_owned(),
        // Anchors must be unique. If a fault kind has the same name, prefix this heading with "a".
        (None, None) => match definition_words(definition) {
            words if FaultSpec::NAMES.contains(&words.as_str()) => format!("a {words}"),
            words => words,
        },
    }
}

/// The page, in Markdown.
pub fn faults_page() -> String {
    let schema = schema();
    let words = SchemaDescriber { root: &schema, link: Some(link_to) };
    let page = Page { faults: fault_entries(&words), words, schema: &schema, text: String::new() };
    page.write()
}

pub fn link_to(definition: &str) -> String {
    format!("[{}](#{})", definition_words(definition), anchor(&heading_of(definition)))
}

/// The Markdown anchor of a heading.
fn anchor(words: &str) -> String {
    let kept = words.chars().filter(|c| c.is_alphanumeric() || [' ', '-', '_'].contains(c));
    kept.map(|c| if c == ' ' { '-' } else { c.to_ascii_lowercase() }).collect()
}

pub struct Page<'s> {
    pub words: SchemaDescriber<'s>,
    pub faults: Vec<FaultEntry>,
    pub schema: &'s Value,
    pub text: String,
}

fn title(area: Area) -> (&'static str, &'static str) {
    match area {
        Area::Network => {
            ("Network faults", "These faults affect messages between connected hosts.")
        }
        Area::Partitions => ("Partitions", "These faults disconnect hosts."),
        Area::Hosts => ("Host faults", "These faults stop, start or slow down hosts."),
        Area::Clocks => ("Clock faults", "These faults change the time that a host reads."),
        Area::Disks => ("Disk faults", "These faults affect reads, writes and stored data."),
        Area::Sockets => {
            ("Socket faults", "These faults need a program with [sockets](sockets.md#faults).")
        }
        Area::Composite => ("Composite faults", "These faults combine other faults."),
    }
}

impl Page<'_> {
    fn write(mut self) -> String {
        self.line("# Faults");
        self.line(
            "<!-- Generated from the format's types and docs: `cargo xtask bless` rewrites it. -->",
        );
        self.line(
            "This page lists the faults that a scenario can inject, and the base settings of \
             network, clocks and disks. `seedbed list faults` prints a summary, and `seedbed \
             list faults --about crash` describes one kind. A test runs every example on this \
             page against Raft, or against a program if it needs sockets.",
        );
        self.contents();
        for area in Area::ALL {
            self.area(area);
        }
        self.common_fields();
        self.placements();
        self.settings();
        self.values();
        self.text.trim_end().to_owned() + "\n"
    }

    /// Appends a paragraph.
    pub fn line(&mut self, text: &str) {
        let _ = write!(self.text, "{text}\n\n");
    }

    fn contents(&mut self) {
        self.line("## Contents");
        for area in Area::ALL {
            let names: Vec<&str> = self.kinds(area).map(|fault| fault.name.as_str()).collect();
            if !names.is_empty() {
                let heading = title(area).0;
                let item = contents_line(heading, &names);
                self.text.push_str(&item);
            }
        }
        let sections: Vec<&str> = PLACEMENTS.iter().map(|section| section.title).collect();
        self.text.push_str(&contents_line(COMMON_TITLE, &[]));
        self.text.push_str(&contents_line(PLACEMENT_TITLE, &sections));
        let settings: Vec<&str> = SETTINGS.iter().map(|(heading, ..)| *heading).collect();
        self.text.push_str(&contents_line(SETTINGS_TITLE, &settings));
        self.text.push_str(&contents_line(VALUES_TITLE, &[]));
        self.text.push('\n');
    }

    fn kinds(&self, area: Area) -> impl Iterator<Item = &FaultEntry> {
        self.faults.iter().filter(move |fault| fault.area == area.name())
    }

    fn area(&mut self, area: Area) {
        let faults: Vec<FaultEntry> = self.kinds(area).cloned().collect();
        if faults.is_empty() {
            return;
        }
        let (heading, about) = title(area);
        self.line(&format!("## {heading}"));
        self.line(about);
        let shared = shared_fields(&faults);
        if !shared.is_empty() {
            self.line("Several of them share these fields:");
            self.table(&shared);
        }
        for fault in faults {
            self.fault(&fault, &shared, heading);
        }
    }

    /// `shared` has the fields that are described once, under the heading `area`.
    fn fault(&mut self, fault: &FaultEntry, shared: &[Field], area: &str) {
        self.line(&format!("### {}", fault.name));
        // Skip the summary if the details repeat it.
        let first_word = |text: &str| text.split_whitespace().next().map(str::to_owned);
        if first_word(&fault.about) == first_word(&fault.details) {
            self.line(&fault.details);
        } else {
            self.line(format!("{} {}", fault.about, fault.details).trim_end());
        }
        self.line(&format!("**In the real world.** {}", sentence(fault.models)));
        let (described, own): (Vec<Field>, Vec<Field>) =
            fault.fields.iter().cloned().partition(|field| shared.contains(field));
        if !own.is_empty() {
            self.table(&own);
        }
        if !described.is_empty() {
            self.line(&format!("**[Shared fields](#{}):** {}.", anchor(area), names(&described)));
        }
        let needs = if fault.needs.is_empty() { "" } else { ", " };
        let example = format!("{{ \"faults\": [ {} ]{needs}{} }}", fault.example, fault.needs);
        self.json(&example);
        self.line(&format!("**In the results.** {}", sentence(fault.evidence)));
    }

    fn json(&mut self, example: &str) {
        self.line(&format!("```json\n{}\n```", pretty(example)));
    }

    pub fn table(&mut self, fields: &[Field]) {
        self.text.push_str(&table(fields));
    }

    /// Writes the fields that the fault kinds share.
    fn common_fields(&mut self) {
        self.line(&format!("## {COMMON_TITLE}"));
        self.line(
            "These fields apply to all kinds except `random`. A fault in `faults` needs exactly \
             one of `at`, `when` and `every`. A fault in a script or a sequence takes none of \
             them.",
        );
        let fields = self.words.fields(&self.schema["$defs"]["Heal"]);
        let common = fields.into_iter().filter(|field| COMMON_KEYS.contains(&field.name.as_str()));
        self.table(&common.collect::<Vec<Field>>());
    }

    fn placements(&mut self) {
        self.line(&format!("## {PLACEMENT_TITLE}"));
        for section in PLACEMENTS {
            self.line(&format!("### {}", section.title));
            self.line(section.text);
            for name in section.definitions {
                self.members(name);
            }
            self.json(&format!("{{ {} }}", section.example));
        }
    }

    fn settings(&mut self) {
        self.line(&format!("## {SETTINGS_TITLE}"));
        self.line(
            "Unlike faults, these settings apply for the whole run, even after the heal. A few \
             more, such as `zones` and `buggify`, are \
             [top-level fields](scenario.md#top-level-fields) of the scenario.",
        );
        let mut described: Vec<Field> = Vec::new();
        for (heading, place, name) in SETTINGS {
            self.line(&format!("### {heading}"));
            let fields = self.words.fields(&self.schema["$defs"][*name]);
            let (repeated, own): (Vec<Field>, Vec<Field>) =
                fields.into_iter().partition(|field| described.contains(field));
            self.line(&format!("These fields go into `{place}`:"));
            self.table(&own);
            if !repeated.is_empty() {
                self.line(&format!("It also takes {}, as described above.", names(&repeated)));
            }
            described.extend(own);
        }
    }

    /// Explains each value type that the tables mention.
    fn values(&mut self) {
        self.line(&format!("## {VALUES_TITLE}"));
        let mut needed = BTreeSet::new();
        for name in
            ["Fault", "End", "Contract"].iter().chain(SETTINGS.iter().map(|(.., name)| name))
        {
            self.add_needed(&self.schema["$defs"][*name], &mut needed);
        }
        let has_section = |name: &String| {
            SETTINGS.iter().any(|(.., definition)| definition == name)
                || PLACEMENTS.iter().any(|section| section.definitions.contains(&name.as_str()))
        };
        let kinds = self.schema["$defs"]["Fault"]["oneOf"].as_array().into_iter().flatten();
        let kinds: BTreeSet<&str> = kinds
            .filter_map(|kind| {
                words::definition_name(&kind["properties"][kind["required"][0].as_str()?])
            })
            .collect();
        let mut values: Vec<(String, String)> = needed
            .into_iter()
            .filter(|name| !kinds.contains(name.as_str()) && !has_section(name))
            .map(|name| (heading_of(&name), name))
            .collect();
        values.push((heading_of("Fault"), "Fault".to_owned()));
        values.sort();
        values.dedup();
        for (heading, name) in values {
            self.line(&format!("### {heading}"));
            self.definition(&name);
        }
    }

    /// Collects the definitions that a schema refers to, recursively.
    fn add_needed(&self, schema: &Value, found: &mut BTreeSet<String>) {
        match schema {
            Value::Object(fields) => {
                if let Some(name) = words::definition_name(schema)
                    && found.insert(name.to_owned())
                {
                    self.add_needed(&self.schema["$defs"][name], found);
                }
                for inner in fields.values() {
                    self.add_needed(inner, found);
                }
            }
            Value::Array(items) => items.iter().for_each(|inner| self.add_needed(inner, found)),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }

    /// Describes a definition of the schema, and lists its members.
    pub fn definition(&mut self, name: &str) {
        let definition = &self.schema["$defs"][name];
        let description = words::one_line(&definition["description"]);
        if !description.is_empty() {
            self.line(&(sentence(&description) + &words::range_sentence(definition)));
        }
        if name == "Fault" {
            return self.line("The kinds are listed [above](#contents).");
        }
        self.members(name);
    }

    /// Writes the fields or the alternatives of a definition.
    fn members(&mut self, name: &str) {
        let definition = &self.schema["$defs"][name];
        let fields = self.words.fields(definition);
        if !fields.is_empty() {
            self.table(&fields);
        }
        let choices = words::choices(definition);
        for choice in &choices {
            let form = self.words.sort(choice).replace("`\"", "`").replace("\"`", "`");
            let about = words::one_line(&choice["description"]);
            let about = if about.is_empty() { String::new() } else { format!(": {about}") };
            let _ = writeln!(self.text, "- {form}{about}");
        }
        if !choices.is_empty() {
            self.text.push('\n');
        }
    }
}

/// The fields that at least three of the faults describe in the same words, one for each name.
fn shared_fields(faults: &[FaultEntry]) -> Vec<Field> {
    let mut shared: Vec<Field> = Vec::new();
    for field in faults.iter().flat_map(|fault| &fault.fields) {
        let users = faults.iter().filter(|fault| fault.fields.contains(field)).count();
        if users >= 3 && shared.iter().all(|known| known.name != field.name) {
            shared.push(field.clone());
        }
    }
    shared
}

fn names(fields: &[Field]) -> String {
    Vec::from_iter(fields.iter().map(|field| format!("`{}`", field.name))).join(", ")
}

/// Formats fields as a table, followed by an empty line.
pub fn table(fields: &[Field]) -> String {
    let mut text = "| field | type | default | meaning |\n|---|---|---|---|\n".to_owned();
    for field in fields {
        let absent = match (&field.default, field.is_required) {
            (_, true) => "**required**".to_owned(),
            (Some(default), false) => format!("`{default}`"),
            (None, false) => "–".to_owned(),
        };
        let cells = [&format!("`{}`", field.name), &field.sort, &absent, &field.about];
        let cells = cells.map(|cell| cell.replace('|', "\\|"));
        let _ = writeln!(text, "| {} |", cells.join(" | "));
    }
    text.push('\n');
    text
}

const COMMON_TITLE: &str = "Fields that every fault has";
const PLACEMENT_TITLE: &str = "When faults happen, and how they end";
const SETTINGS_TITLE: &str = "Base settings";
const VALUES_TITLE: &str = "Value types";

fn contents_line(heading: &str, inner: &[&str]) -> String {
    let inner: Vec<String> =
        inner.iter().map(|name| format!("[{name}](#{})", anchor(name))).collect();
    let colon = if inner.is_empty() { "" } else { ": " };
    format!("- [{heading}](#{}){colon}{}\n", anchor(heading), inner.join(", "))
}

/// Collapses whitespace, and adds a full stop unless the text ends in punctuation.
pub fn sentence(text: &str) -> String {
    let text = text.split_whitespace().collect::<Vec<&str>>().join(" ");
    if text.ends_with(['.', ')', '!', '?']) { text } else { format!("{text}.") }
}
