//! Fake runs for tests of sweeps.

use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use seedbed_sim::{Subject, VecMap};
use serde_json::{Value, json};
use tempfile::TempDir;
use walkdir::WalkDir;

use super::*;
use crate::failure::Build;
use crate::format::Scenario;
use crate::load::{Point, Runner, ScenarioGrid, Unit};
use crate::run::{
    Recording, RunDigest, RunOptions, RunOutput, RunRecord, TraceLevel, Verdict, ViolationPoint,
    Warning,
};

/// The property of a fake run that has tested nothing.
pub(super) const UNTESTED: &str = "partition";

/// Decides how a fake run ends.
pub(super) type Ending = dyn Fn(&Unit, u64) -> (Verdict, &'static str) + Sync;

/// Runs whose outcome is a function of unit and seed.
pub(super) struct Fake {
    pub(super) ending: Box<Ending>,
    /// The seed of every run, in start order.
    pub(super) made: Mutex<Vec<u64>>,
    /// Sets `stop` after this many runs, like Ctrl-C.
    pub(super) stop_after: u64,
    pub(super) stop: AtomicBool,
    /// Makes runs non-deterministic.
    pub(super) drifts: bool,
    pub(super) count: AtomicU64,
    /// The paths of the idle faults of a seed.
    pub(super) idle_faults: fn(u64) -> Vec<&'static str>,
    /// The field `workloads` of a seed's record.
    pub(super) workloads: fn(u64) -> Value,
}

impl Fake {
    pub(super) fn new(
        ending: impl Fn(&Unit, u64) -> (Verdict, &'static str) + Sync + 'static,
    ) -> Fake {
        Fake {
            ending: Box::new(ending),
            made: Mutex::new(Vec::new()),
            stop_after: u64::MAX,
            stop: AtomicBool::new(false),
            drifts: false,
            count: AtomicU64::new(0),
            idle_faults: |_| Vec::new(),
            workloads: |_| json!({}),
        }
    }

    /// The distinct seeds that ran.
    pub(super) fn seeds(&self) -> Vec<u64> {
        let mut seeds = self.made.lock().unwrap().clone();
        seeds.sort();
        seeds.dedup();
        seeds
    }
}

impl Runner for Fake {
    fn run(&self, unit: &Unit, seed: u64, options: &RunOptions) -> RunOutput {
        let before = self.count.fetch_add(1, Ordering::Relaxed);
        if before + 1 >= self.stop_after {
            self.stop.store(true, Ordering::Relaxed);
        }
        self.made.lock().unwrap().push(seed);
        let (verdict, property) = (self.ending)(unit, seed);
        let failed = verdict == Verdict::Fail;
        let events = 20 + seed % 7;
        let drift = if self.drifts { before } else { 0 };
        let digests: Vec<u64> = (1..=events)
            .map(|event| seed * 1000 + event + if event >= 5 { drift } else { 0 })
            .collect();
        let digest = *digests.last().unwrap();
        let mut output = output_of(unit, seed, verdict, (!property.is_empty()).then_some(property));
        for path in (self.idle_faults)(seed) {
            output.record.idle_faults.insert(path.to_owned(), format!("{path} is idle"));
            output.record.warnings.insert(Warning::IdleFault, format!("{path} is idle"));
        }
        output.record.tested_nothing = property == UNTESTED;
        output.record.workloads = serde_json::from_value((self.workloads)(seed)).unwrap();
        output.record.events = events;
        output.record.digest = RunDigest(digest);
        output.violation = failed.then(|| ViolationPoint {
            unsynced: Vec::new(),
            event: events,
            time_ns: 7,
            host: Some("n1".into()),
            subject: Subject::default(),
            is_invariant: true,
        });
        output.recording = (options.trace != TraceLevel::Off)
            .then(|| Recording { digests, ..Recording::default() });
        output
    }
}

pub(super) fn output_of(
    unit: &Unit,
    seed: u64,
    verdict: Verdict,
    property: Option<&str>,
) -> RunOutput {
    let record = RunRecord {
        format_version: crate::format::FORMAT_VERSION,
        scenario: unit.scenario.name.clone(),
        protocol: unit.protocol.clone(),
        seed,
        verdict,
        property: property.map(str::to_owned),
        message: property
            .map(|property| format!("{property} in {} {seed}", ["even", "odd"][seed as usize % 2])),
        virtual_time_ns: 1_000_000,
        milestones: if seed.is_multiple_of(2) {
            VecMap::from([("even".to_owned(), 5)])
        } else {
            VecMap::new()
        },
        measures: VecMap::from([("load".to_owned(), seed as f64 / 3.0)]),
        faults: VecMap::from([("crash".to_owned(), seed % 3)]),
        ..RunRecord::default()
    };
    RunOutput { record, ..RunOutput::default() }
}

/// A minimal scenario, overridden by `fields`.
pub(super) fn scenario(name: &str, fields: Value) -> ScenarioGrid {
    at_points(name, fields, &[Point::new()])
}

pub(super) fn at_points(name: &str, fields: Value, points: &[Point]) -> ScenarioGrid {
    let mut json = json!({
        "format_version": 2, "name": name, "protocol": "flood", "nodes": 3,
        "end": {"heal_at": "1s", "settle": "1s"},
    });
    for (key, value) in fields.as_object().unwrap() {
        json[key] = value.clone();
    }
    let scenario = Scenario::from_json(&json).unwrap();
    points.iter().map(|point| (point.clone(), scenario.clone(), json.clone())).collect()
}

pub(super) fn build() -> Build {
    Build {
        version: "0.1.0".into(),
        commit: "abc".into(),
        stream_layout: 1,
        executable: crate::util::canonical::hex(1),
    }
}

/// A temporary folder.
pub(super) struct Folder(TempDir);

impl Folder {
    pub(super) fn new() -> Folder {
        Folder(TempDir::new().unwrap())
    }

    pub(super) fn path(&self) -> &Path {
        self.0.path()
    }

    /// The content of every file except `summary.json`, which contains real times.
    pub(super) fn contents(&self) -> VecMap<String, String> {
        let mut found = VecMap::new();
        for entry in WalkDir::new(self.path()) {
            let path = entry.unwrap().into_path();
            if path.is_file() && !path.ends_with("summary.json") {
                let name = path.strip_prefix(self.path()).unwrap().display().to_string();
                found.insert(name, std::fs::read_to_string(&path).unwrap());
            }
        }
        found
    }
}

pub(super) struct NoObserver;

impl SweepObserver for NoObserver {
    fn finished(&self, _: Progress) {}

    fn stuck(&self, _: &SweepPlan, _: &ActiveRun) {}
}

pub(super) fn run_plan(
    plan: &SweepPlan,
    header: &Header,
    build: &Build,
    runner: &dyn Runner,
    options: &SweepOptions<'_>,
    observer: &dyn SweepObserver,
) -> Result<SweepReport, StoreError> {
    Executor { plan, build: &|| build.clone(), runner, options, observer }.execute(header)
}
