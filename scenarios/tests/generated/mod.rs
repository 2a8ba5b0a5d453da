//! Random scenarios, generated from the schema, with and without injected mistakes.
//!
//! Most generated scenarios must run to completion. None may panic, hang or be non-deterministic.
//! The loader must report at least 90 % of the injected mistakes at the right location.

mod coverage;
mod draw;
mod fits;
mod knowledge;
mod mistakes;
mod names;
mod scenario;
mod text;
mod writer;

use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use seedbed_extent::{extent, is_full};
use seedbed_scenarios::format::{Catalog, Errors, FaultKind, LoadedScenario, load_text, schema};
use seedbed_scenarios::run::{RunOptions, RunRecord, TraceLevel, Verdict};
use seedbed_scenarios::{Registry, RunPlan};
use serde_json::Value;

use crate::format::schema::assert_accepted;
use crate::generated::draw::Draw;
use crate::generated::mistakes::{Mistake, MistakeKind};
use crate::generated::names::Names;
use crate::generated::text::Text;

/// The number of scenarios to generate.
const SCENARIOS: u64 = 300;
/// The maximum number of extra scenarios, generated to fill gaps in coverage.
const EXTRA_SCENARIOS: u64 = 600;

fn load(scenario: &Value, catalog: &Catalog) -> Result<LoadedScenario, Errors> {
    load_text(Path::new("generated.json"), &format!("{scenario:#}"), &[], catalog)
}

/// Raft has no sockets, so the tests of programs cover their faults and fields.
fn schema_without_sockets() -> Value {
    let mut schema = schema();
    let definitions = schema["$defs"].as_object_mut().expect("an object");
    for name in ["DnsErrors", "DnsSlow", "Reset", "RestartAddress"] {
        definitions.remove(name);
    }
    let needs_sockets = |key: &Value| {
        FaultKind::ALL.iter().any(|kind| kind.traits().needs_sockets && key == kind.key())
    };
    for definition in definitions.values_mut() {
        if let Some(Value::Array(forms)) = definition.get_mut("oneOf") {
            forms.retain(|form| !needs_sockets(form.get("const").unwrap_or(&form["required"][0])));
        }
        if let Some(Value::Object(fields)) = definition.get_mut("properties") {
            fields.retain(|key, _| !["address", "ports"].contains(&key.as_str()));
        }
    }
    schema
}

/// Runs a scenario twice, the second time with a full trace.
fn run_twice(plan: &RunPlan, seed: u64) -> RunRecord {
    let first = plan.run(seed, &RunOptions::default()).record;
    let traced = RunOptions { trace: TraceLevel::Full, history: true, ..RunOptions::default() };
    let second = plan.run(seed, &traced).record;
    assert_eq!(first, second, "the second, traced run gave a different record");
    first
}

/// The outcome of loading and running one scenario.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Refused(String),
    Ended(Verdict),
    /// The run of this scenario reached a limit.
    ReachedLimit(String),
}

fn load_and_run(registry: &Registry, catalog: &Catalog, scenario: &Value, number: u64) -> Outcome {
    let loaded = match load(scenario, catalog) {
        Ok(loaded) => loaded,
        Err(errors) => {
            let report = &errors.reports()[0];
            return Outcome::Refused(format!("{}: {}", report.path, report.message));
        }
    };
    assert_accepted(scenario, format!("scenario {number}"));
    let plan = match registry.plans(&loaded.scenario) {
        Ok(plans) => plans.into_iter().next().expect("a plan for the one protocol"),
        Err(error) => return Outcome::Refused(error.to_string()),
    };
    let record = run_twice(&plan, number);
    let property = record.property.unwrap_or_default();
    assert_ne!(property, "node-panicked", "{:?}", record.message);
    match record.verdict {
        Verdict::Unknown if property == "limits" => Outcome::ReachedLimit(scenario.to_string()),
        ended => Outcome::Ended(ended),
    }
}

type Tally<K> = BTreeMap<K, u64>;

fn count<K: Ord>(tally: &mut Tally<K>, key: K) {
    *tally.entry(key).or_default() += 1;
}

/// Forms that the generator cannot cover, each with the reason.
const EXEMPT_FORMS: &[(&str, &str)] = &[
    ("Scenario.$schema", "only editors use it"),
    ("Scenario.extends", "the `format` tests cover it"),
    ("Scenario.generate", "`tests/run/templates.rs` covers it"),
    ("Scenario.generate_without", "it needs `generate`"),
    ("Scenario.faults_after", "`tests/run/ends.rs` covers it"),
    ("Scenario.quiet_periods", "`tests/run/quiet_periods.rs` covers it"),
    ("End.heal_when", "`tests/run/ends.rs` covers it"),
    ("Scenario.optional_workloads", "`tests/run/evidence.rs` covers it"),
    ("Scenario.actions", "the tests of the playground cover it"),
    ("Scenario.known", "the tests of the command line cover it"),
    ("Scenario.vary", "the tests of the command line cover it"),
    ("Scenario.variants", "the tests of the command line cover it"),
    ("Scenario.plots", "the tests of the command line cover it"),
    ("Scenario.imports", "the tests of the command line cover it"),
    ("Scenario.preset", "the tests of the command line cover it"),
    ("Scenario.names", "`tests/run/names.rs` covers it"),
    ("Crash.only", "the tests of programs cover it"),
    ("Crash.point", "`tests/run/crash_points.rs` covers it"),
    ("Scenario.inputs", "Raft takes no input files"),
    ("Measure.part", "it needs a new name; `tests/run/availability.rs` covers it"),
    ("Nodes: object", "no protocol of the registry has host roles yet"),
    ("Protocols: array", "the generator uses only one protocol"),
    ("Step: object", "the generator skips service-defined steps"),
];

/// Definitions of input files, which Raft does not use. The `format` tests and the MapReduce
/// scenarios cover them.
const INPUT_DEFINITIONS: [&str; 4] = ["Input", "RandomText", "Numbers", "Blank"];

/// The definitions of `actions` and of [`knowledge::TARGETED_STEPS`].
const ACTION_DEFINITIONS: [&str; 6] =
    ["TimedAction", "Reconnect", "ChosenMessage", "FireTimer", "HoldTimers", "SingleRequest"];

/// Whether a form is exempt from coverage.
fn is_exempt(form: &str) -> bool {
    let (owner, rest) = form.split_once([':', '.']).unwrap_or((form, ""));
    // The generator builds single-key objects, such as faults, without `$comment`.
    form.ends_with(".$comment")
        || ["MeasurePart", "GeneratedFields", "GeneratedField", "KnownBug", "NamedHost"]
            .contains(&owner)
        || ["VariedFields", "VariedField", "Import", "ImportOrigin"].contains(&owner)
        || ["Variant", "Plots", "PlotSpec", "PlotStatistic"].contains(&owner)
        || ["Published", "PublishedCurve", "PublishedPoint"].contains(&owner)
        || ACTION_DEFINITIONS.contains(&owner)
        || (owner == "Step" && knowledge::TARGETED_STEPS.contains(&rest.trim()))
        || INPUT_DEFINITIONS.contains(&owner)
        || owner == "QuietPeriod"
        || EXEMPT_FORMS.iter().any(|(uncovered, _)| *uncovered == form)
}

/// The outcomes and coverage of a batch of scenarios.
#[derive(Default)]
struct Batch {
    outcomes: Tally<Outcome>,
    covered: coverage::Forms,
}

/// Generates and runs one scenario per number, and stops early once `wanted` is covered. Each
/// scenario prefers choices that lead to uncovered forms.
fn run_batch(numbers: impl Iterator<Item = u64>, mut wanted: coverage::Forms) -> Batch {
    let registry =
        Registry::from_iter(seedbed_course::all_protocols()).with_search(seedbed_search::plan);
    let catalog = registry.catalog();
    let schema = schema_without_sockets();
    let names = Names::new(&catalog, "raft");
    let mut batch = Batch::default();
    let mut missing = coverage::leading_to(&schema, &wanted);
    for number in numbers {
        if wanted.is_empty() {
            break;
        }
        let scenario = scenario::write(&schema, &names, number, &missing);
        let run = || load_and_run(&registry, &catalog, &scenario, number);
        let outcome = catch_unwind(AssertUnwindSafe(run))
            .unwrap_or_else(|_| panic!("scenario {number} panics:\n{scenario:#}"));
        if matches!(outcome, Outcome::Ended(_)) {
            coverage::note(&scenario, &schema, &schema, "Scenario", &mut batch.covered);
            let left = wanted.len();
            wanted.retain(|form| !batch.covered.contains(form));
            if wanted.len() < left {
                missing = coverage::leading_to(&schema, &wanted);
            }
        }
        count(&mut batch.outcomes, outcome);
    }
    batch
}

/// Like [`run_batch`], but two threads take alternate numbers.
fn run_batch_in_parallel(numbers: Range<u64>, wanted: &coverage::Forms) -> Batch {
    let mut all = Batch::default();
    std::thread::scope(|scope| {
        let halves = [0, 1].map(|first| {
            let numbers = (numbers.start + first..numbers.end).step_by(2);
            scope.spawn(move || run_batch(numbers, wanted.clone()))
        });
        for half in halves {
            let half = half.join().expect("no scenario panics");
            for (outcome, n) in half.outcomes {
                *all.outcomes.entry(outcome).or_default() += n;
            }
            all.covered.extend(half.covered);
        }
    });
    all
}

#[test]
fn generated_scenarios_complete_and_cover_the_schema() {
    let mut uncovered = coverage::possible(&schema_without_sockets());
    uncovered.retain(|form| !is_exempt(form));
    let possible = uncovered.len();
    let Batch { outcomes, mut covered } =
        run_batch_in_parallel(0..extent(30, SCENARIOS), &uncovered);
    let of = |wanted: fn(&Outcome) -> bool| -> u64 {
        outcomes.iter().filter(|(outcome, _)| wanted(outcome)).map(|(_, count)| count).sum()
    };
    let ended = of(|outcome| matches!(outcome, Outcome::Ended(_)));
    let limited = of(|outcome| matches!(outcome, Outcome::ReachedLimit(_)));
    let all: u64 = outcomes.values().sum();
    println!("{outcomes:#?}\n{ended} of {all} completed");
    assert!(ended * 100 >= all * 60, "only {ended} of {all} completed: {outcomes:#?}");
    assert_eq!(limited, 0, "a short scenario reached a limit: {outcomes:#?}");
    if !is_full() {
        return;
    }

    // Covering every form of the schema takes many more scenarios.
    uncovered.retain(|form| !covered.contains(form));
    covered
        .extend(run_batch_in_parallel(SCENARIOS..SCENARIOS + EXTRA_SCENARIOS, &uncovered).covered);
    uncovered.retain(|form| !covered.contains(form));
    println!("covered {} of {possible} forms", possible - uncovered.len());
    assert!(uncovered.is_empty(), "no completed scenario covers {uncovered:#?}");
    let stale: Vec<&str> =
        EXEMPT_FORMS.iter().map(|(form, _)| *form).filter(|form| covered.contains(*form)).collect();
    assert!(stale.is_empty(), "remove these covered forms from EXEMPT_FORMS: {stale:?}");
}

/// Checks that the loader reports the mistake with the right path, line and word. Otherwise returns
/// the actual reports.
fn check_report(mistake: &Mistake, catalog: &Catalog) -> Result<(), String> {
    let text = Text::new(&mistake.scenario);
    let Err(errors) = load_text(Path::new("mistake.json"), &text.text, &[], catalog) else {
        return Err("accepted".to_owned());
    };
    let line = text.line(&mistake.place);
    let place = mistake.place.to_string();
    let reports = errors.reports();
    let right = reports.iter().any(|report| {
        let named = mistake.word.as_ref().is_none_or(|word| report.message.contains(word.as_str()));
        report.path == place && report.line == Some(line) && named
    });
    if right {
        Ok(())
    } else {
        Err(reports.iter().map(|report| format!("{report}")).collect::<String>())
    }
}

#[test]
fn mistakes_are_reported_at_their_location() {
    let catalog = Registry::from_iter(seedbed_course::all_protocols())
        .with_search(seedbed_search::plan)
        .catalog();
    let schema = schema_without_sockets();
    let names = Names::new(&catalog, "raft");
    let mut made: Tally<MistakeKind> = Tally::new();
    let mut wrong: Tally<MistakeKind> = Tally::new();
    for number in 0..extent(50, SCENARIOS) {
        let scenario = scenario::write(&schema, &names, number, &coverage::Forms::new());
        if load(&scenario, &catalog).is_err() {
            continue;
        }
        let mut draw = Draw::new(number);
        for kind in MistakeKind::ALL {
            let Some(mistake) = mistakes::make(&scenario, &schema, kind, &mut draw) else {
                continue;
            };
            count(&mut made, kind);
            if let Err(reports) = check_report(&mistake, &catalog) {
                println!("{number} {kind:?} at {}: {reports}", mistake.place);
                count(&mut wrong, kind);
            }
        }
    }
    println!("injected {made:?}, misreported {wrong:?}");
    let (made, wrong): (u64, u64) = (made.values().sum(), wrong.values().sum());
    assert!(
        made > extent(150, 1_000) && wrong * 10 <= made,
        "{wrong} of {made} mistakes were misreported"
    );
}
