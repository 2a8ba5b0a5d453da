//! MIT's labs: the pages that say where each of their assertions is checked, and proofs that the
//! scenarios can fail.

mod kv;
mod mapreduce;
mod raft;

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use seedbed_scenarios::Registry;
use seedbed_scenarios::format::{Fault, Step, load};
use seedbed_scenarios::run::{RunOptions, Verdict};
use serde_json::Value;

use crate::golden::assert_golden;

/// A lab, and the page about it.
struct Lab {
    title: &'static str,
    /// Where the page is.
    page: &'static str,
    about: &'static str,
    /// What prints MIT's tables.
    commands: &'static [&'static str],
    /// What MIT's tester does in every test, and what does it here. Names of properties and steps
    /// stand in backticks: a test looks whether they exist.
    tester: &'static [(&'static str, &'static str)],
    parts: &'static [Part],
}

/// Tests that belong together.
struct Part {
    title: &'static str,
    /// The folder of their scenarios, under `labs`.
    folder: &'static str,
    /// MIT's tests in its order, each with its scenario.
    tests: &'static [(&'static str, &'static str)],
}

/// The steps that demand something: each of them stands for an assertion of MIT's.
const DEMANDS: &[&str] = &[
    "agree",
    "answered",
    "committed",
    "not_committed",
    "measure",
    "in_one_term",
    "expect_leader",
    "expect_no_leader",
    "expect_one_term",
    "expect_disk",
    "expect_memory",
];

/// What history checkers and bounds stand for.
const CHECKS: &[(&str, &str)] = &[
    (
        "linearizable",
        "every change is there once and in its client's order, and the history is linearizable",
    ),
    ("mutual-exclusion", "one client at a time has the lock"),
    ("operations_ok", "so many operations are done in this time"),
    ("operations_info", "a client is told `maybe` at least once"),
    ("jobs-over", "the job is done, and its client is told"),
    ("job_time_ns", "the job takes that long"),
    ("map_runs", "map tasks are begun so many times"),
    ("maps_at_once", "so many map tasks run at the same time"),
    ("reduces_at_once", "so many keys are reduced at the same time"),
    ("workers_used", "so many workers have something to do"),
];

/// The fields of a step that are its bounds.
const BOUNDS: &[&str] = &[
    "accepted",
    "on",
    "index",
    "ret",
    "done",
    "not_before",
    "within",
    "for",
    "at_least",
    "at_most",
    "tries",
    "files",
    "kinds",
];

/// How a comment begins that says what MIT asserts there.
const ASSERTS: &str = "Asserts: ";

fn library(folder: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(folder)
}

fn read(path: &Path) -> Value {
    let text = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{path:?}: {error}"));
    serde_json::from_str(&text).expect("a scenario is JSON")
}

/// Where the scenario of a test is.
fn scenario_of(folder: &str, file: &str) -> PathBuf {
    library("library").join(format!("labs/{folder}/{file}.json"))
}

/// An assertion of MIT's, and the step that checks it.
struct Assertion {
    claim: String,
    /// `script[2].agree`
    step: String,
    /// `on 3, within 10s`
    bounds: String,
}

/// Every assertion that the comments of steps name. A step that demands something says what for.
fn assertions(steps: &Value, path: &str, found: &mut Vec<Assertion>) {
    for (index, step) in steps.as_array().into_iter().flatten().enumerate() {
        let comment = step["$comment"].as_str().unwrap_or_default();
        let fields = step.as_object().expect("a step is an object");
        let (verb, options) = fields.iter().find(|(key, _)| *key != "$comment").expect("a verb");
        let place = format!("{path}[{index}].{verb}");
        let claim = comment.strip_prefix(ASSERTS);
        let demands = DEMANDS.contains(&verb.as_str())
            || ["expect", "ret", "not_before"].iter().any(|key| options.get(*key).is_some());
        // A request may be made for its reply or only for its effect.
        let is_free = verb == "ask" && !demands;
        assert!(claim.is_some() == demands || is_free, "{place}: does it stand for an assertion?");
        if let Some(claim) = claim {
            let bounds = bounds(&stripped(step));
            found.push(Assertion { claim: claim.to_owned(), step: place.clone(), bounds });
        }
        for key in ["steps", "else"] {
            assertions(&options[key], &format!("{place}.{key}"), found);
        }
    }
}

/// The bounds of a step as it is read, with those that the file leaves out.
fn bounds(step: &Value) -> String {
    let step: Step = serde_json::from_value(step.clone()).expect("a step");
    let whole = serde_json::json!(step);
    let options = &whole[step.key()];
    let options = options.get("expect").unwrap_or(options);
    let given = BOUNDS.iter().filter_map(|key| Some((key, options.get(*key)?)));
    let told = given.map(|(key, value)| format!("{} {}", key.replace('_', " "), plain(value)));
    told.collect::<Vec<String>>().join(", ")
}

fn plain(value: &Value) -> String {
    value.to_string().replace('"', "").replace(',', ", ")
}

/// The same without comments.
fn stripped(value: &Value) -> Value {
    match value {
        Value::Array(items) => items.iter().map(stripped).collect(),
        Value::Object(fields) => {
            let fields = fields.iter().filter(|(key, _)| *key != "$comment");
            fields.map(|(key, inner)| (key.clone(), stripped(inner))).collect()
        }
        other => other.clone(),
    }
}

/// A field of a scenario, or else of the one that it extends, and the name of the file that has it.
fn field(path: &Path, key: &str) -> Option<(Value, String)> {
    let scenario = read(path);
    if let Some(value) = scenario.get(key) {
        let name = path.file_name().expect("a file").to_string_lossy().into_owned();
        return Some((value.clone(), name));
    }
    field(&path.with_file_name(scenario["extends"].as_str()?), key)
}

fn write_test(page: &mut String, test: &str, path: &Path) {
    let scenario = read(path);
    let inside = path.strip_prefix(library("")).expect("it is one of ours");
    let about = scenario["about"].as_str().expect("a scenario says what it is about");
    let about = about.split_once(": ").map_or(about, |(_, about)| about);
    let _ = writeln!(page, "### {test}\n");
    let link = format!("[{0}](../../scenarios/{0})", inside.display());
    let _ = writeln!(page, "{link}: {about}\n");
    if let Some(line) = scenario["$comment"].as_str() {
        let _ = writeln!(page, "{line}\n");
    }
    let mut found = Vec::new();
    if let Some((steps, from)) = field(path, "script") {
        if from != path.file_name().expect("a file").to_string_lossy() {
            let _ = writeln!(page, "The script is that of `{from}`.\n");
        }
        assertions(&steps, "script", &mut found);
    }
    let checks = field(path, "checks").map(|(checks, _)| checks).unwrap_or_default();
    found.extend(checks.as_array().into_iter().flatten().map(checked));
    assert!(!found.is_empty(), "{path:?} checks nothing");
    let _ = writeln!(page, "| MIT asserts | checked by | bounds |\n|---|---|---|");
    for Assertion { claim, step, bounds } in found {
        let _ = writeln!(page, "| {claim} | `{step}` | {bounds} |");
    }
    page.push('\n');
}

/// What one of the `checks` stands for.
fn checked(check: &Value) -> Assertion {
    let fields = check.as_object().into_iter().flatten().next();
    let (name, bound) = match (check.as_str(), fields) {
        (Some(name), _) => (name, String::new()),
        (None, Some((name, bound))) => (name.as_str(), plain(bound).replace(['{', '}'], "")),
        (None, None) => panic!("{check} is no check"),
    };
    let claim = CHECKS.iter().find(|(known, _)| *known == name).expect("a check that is explained");
    Assertion { claim: claim.1.to_owned(), step: name.to_owned(), bounds: bound.replace('_', " ") }
}

fn page(lab: &Lab) -> String {
    let mut page = format!(
        "# {}\n\n\
         <!-- Generated from the scenarios' comments: `UPDATE_GOLDEN=1 cargo test -p \
         seedbed-scenarios --test run labs` rewrites it. -->\n\n{}\n\n```console\n",
        lab.title, lab.about
    );
    lab.commands.iter().for_each(|command| page.push_str(&format!("$ {command}\n")));
    page.push_str(
        "```\n\n\
         prints what MIT's tests print when they pass: time, servers, messages, bytes and \
         commands.\n\n\
         ## What MIT's tester does in every test\n\n| there | here |\n|---|---|\n",
    );
    for (there, here) in lab.tester {
        let _ = writeln!(page, "| {there} | {here} |");
    }
    page.push('\n');
    for Part { title, folder, tests } in lab.parts {
        let _ = writeln!(page, "## {title}\n");
        let tests = tests.iter();
        tests.for_each(|(test, file)| write_test(&mut page, test, &scenario_of(folder, file)));
    }
    page.truncate(page.trim_end().len());
    page.push('\n');
    page
}

/// What is violated first within a few seeds of a scenario with these settings.
fn violated(path: &Path, settings: &[String]) -> Option<String> {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let loaded = load(path, settings, &registry.catalog()).expect("a fine scenario");
    let plans = registry.plans(&loaded.scenario).expect("plans");
    let run = |seed| plans[0].run(seed, &RunOptions::default()).record;
    (0..20).map(run).find(|record| record.verdict == Verdict::Fail)?.property
}

const LABS: [&Lab; 3] = [&mapreduce::LAB, &raft::LAB, &kv::LAB];

#[test]
fn the_pages_of_labs_are_current() {
    LABS.iter().for_each(|lab| assert_golden(lab.page, &page(lab)));
}

/// Every file is a test of MIT's.
#[test]
fn every_scenario_of_the_labs_is_on_a_page() {
    for part in LABS.iter().flat_map(|lab| lab.parts) {
        let alike = LABS.iter().flat_map(|lab| lab.parts).filter(|it| it.folder == part.folder);
        let tests = alike.flat_map(|part| part.tests);
        let wanted: BTreeSet<String> = tests.map(|(_, file)| format!("{file}.json")).collect();
        let folder = library("library").join("labs").join(part.folder);
        let entries = std::fs::read_dir(folder).expect("a folder");
        let names = entries.map(|entry| entry.expect("an entry").file_name());
        let there: BTreeSet<String> =
            names.map(|name| name.to_string_lossy().into_owned()).collect();
        assert_eq!(there, wanted);
    }
}

/// What the pages say of the tester exists.
#[test]
fn the_pages_of_labs_name_what_there_is() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let catalog = registry.catalog();
    let invariants = catalog.protocols.values().flat_map(|protocol| &protocol.invariants);
    let checkers = catalog.services.values().flat_map(|service| &service.checks);
    let properties =
        invariants.chain(checkers).chain(&catalog.invariants).chain(&catalog.properties);
    let mut known: BTreeSet<&str> = properties.map(|entry| entry.name.as_str()).collect();
    known.extend(Step::NAMES.iter().chain(Fault::NAMES).chain(&["isolate", "params", "halves"]));
    known.extend(CHECKS.iter().map(|(name, _)| *name));
    for (_, here) in LABS.iter().flat_map(|lab| lab.tester) {
        let named = here.split('`').skip(1).step_by(2);
        named.for_each(|name| assert!(known.contains(name), "there is no `{name}`"));
    }
}
