//! Runs a subject through the scenario runner, as a user's program would run.

use std::fmt::Write as _;

use seedbed_common::Protocol;
use seedbed_scenarios::Registry;
use seedbed_scenarios::load::{RegistryRunner, Runner, ScenarioLoader};
use seedbed_scenarios::run::{RunOptions, RunOutput, TraceLevel, Verdict};
use serde_json::{Value, json};

use super::guest::{FINISHED, FINISHED_LINE, HostedJob, JOB_VARIABLE, Job, SubjectOffset};
use super::transcript::Entry;
use super::{Subject, native};
use crate::gaps::GAPS;

/// The number of seeds in which a result or a verdict must be right.
const SEEDS: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Runtime {
    Process,
    Tokio,
}

/// A subject in a scenario. By default that has one host and no faults. The run ends as soon as
/// the subject returns on any host.
#[derive(Clone)]
pub struct Trial {
    runtime: Runtime,
    job: Job,
    scenario: Value,
    traces_calls: bool,
}

/// The result of a [`Trial`] with one seed.
pub struct TrialRun {
    pub output: RunOutput,
    /// The entries of all hosts and boots.
    pub entries: Vec<Entry>,
}

impl Trial {
    pub fn new(runtime: Runtime, subject: Subject) -> Trial {
        let end = json!({ "when": FINISHED, "at_most": "3h" });
        let scenario = json!({ "format_version": 2, "name": "subject", "nodes": 1, "end": end });
        Trial { runtime, job: Job::new(subject), scenario, traces_calls: false }
            .with("checks", json!(["keeps-running"]))
    }

    /// Runs this subject at each boot but the first. The run then ends only when it returns.
    pub fn after_restart(mut self, subject: Subject) -> Trial {
        self.job.later_boots = Some(SubjectOffset::of(subject));
        self
    }

    /// Passes a text to the subject, as `Transcript::input`.
    pub fn input(mut self, input: impl Into<String>) -> Trial {
        self.job.input = input.into();
        self
    }

    /// Sets a field of the scenario.
    pub fn with(mut self, field: &str, value: Value) -> Trial {
        self.scenario[field] = value;
        self
    }

    pub fn faults(self, faults: Value) -> Trial {
        self.with("faults", faults).with("contract", json!("beyond"))
    }

    pub fn tracing_calls(self) -> Trial {
        Trial { traces_calls: true, ..self }
    }

    pub fn run(&self, seed: u64) -> TrialRun {
        let mut scenario = self.scenario.clone();
        let program = std::env::current_exe().unwrap().display().to_string();
        let (name, protocol) = match self.runtime {
            Runtime::Tokio => {
                scenario["params"] = json!(self.job);
                (HostedJob::INFO.name, seedbed_common::entry::<HostedJob>())
            }
            Runtime::Process => {
                let params = &mut scenario["params"];
                params["command"] = json!([program]);
                params["vars"] = json!({ "job": json!(self.job).to_string() });
                params["environment"][JOB_VARIABLE] = json!("{{ vars.job }}");
                params["log"]["milestones"] = json!({ FINISHED: format!("^{FINISHED_LINE}") });
                ("server", seedbed_server::protocols()[0])
            }
        };
        scenario["protocol"] = json!(name);
        let runner = RegistryRunner::new(Registry::new().with(protocol).allowing_program(program));
        let options = RunOptions {
            trace: TraceLevel::Full,
            calls: self.traces_calls,
            ..RunOptions::default()
        };
        let unit = runner.prepare(&scenario, name).expect("a valid scenario");
        let output = runner.run(&unit, seed, &options);
        let lines = output.recording.iter().flat_map(|recording| &recording.lines);
        let entries = lines.filter_map(|line| Entry::parse(&line.text)).collect();
        TrialRun { output, entries }
    }

    pub fn run_natively(&self) -> Vec<Entry> {
        native::run(&self.job, tempfile::tempdir().unwrap().path())
    }

    /// Returns whether the current test is in the table of gaps. If so, its run must be unknown.
    pub fn check_gap(&self) -> bool {
        let thread = std::thread::current();
        let (subject, _) = thread.name().and_then(|test| test.rsplit_once("::")).unwrap();
        let is_gap = GAPS.iter().any(|gap| gap.runtime == self.runtime && gap.subject == subject);
        if is_gap {
            let run = self.run(0);
            assert!(run.is_not_simulated(), "a gap must end as unknown: {}", run.describe());
        }
        is_gap
    }

    pub fn assert_as_on_linux(&self) {
        let real = self.run_natively();
        assert!(!real.is_empty(), "the subject records nothing");
        if self.check_gap() {
            return;
        }
        for seed in 0..SEEDS {
            if let Some(differences) = self.run(seed).differences_from(&real) {
                panic!("seed {seed} differs from Linux:\n{differences}");
            }
        }
    }

    #[track_caller]
    pub fn assert_verdict(&self, expected: Verdict) {
        if self.check_gap() {
            return;
        }
        for seed in 0..SEEDS {
            let run = self.run(seed);
            assert_eq!(run.verdict(), expected, "{}", run.describe());
        }
    }
}

impl TrialRun {
    pub fn verdict(&self) -> Verdict {
        self.output.record.verdict
    }

    pub fn is_not_simulated(&self) -> bool {
        let property = self.output.record.property.as_deref();
        self.verdict() == Verdict::Unknown && property == Some("not-simulated")
    }

    /// The texts of the entries. The run must have passed.
    #[track_caller]
    pub fn texts(&self) -> Vec<&str> {
        assert_eq!(self.verdict(), Verdict::Pass, "{}", self.describe());
        self.entries.iter().map(|entry| entry.text.as_str()).collect()
    }

    pub fn describe(&self) -> String {
        let record = &self.output.record;
        let message = record.message.as_deref().unwrap_or_default();
        let (seed, verdict, last) = (record.seed, record.verdict, self.entries.last());
        format!("seed {seed} ends as {verdict:?}: {message}\nlast entry: {last:?}")
    }

    /// Describes all entries that differ from those of a native run, and an early end.
    pub fn differences_from(&self, real: &[Entry]) -> Option<String> {
        let mut text = String::new();
        for (real, simulated) in real.iter().zip(&self.entries) {
            if real != simulated {
                writeln!(text, "{}\n  Linux:   {}", real.place, real.text).unwrap();
                writeln!(text, "  seedbed: {}", simulated.text).unwrap();
            }
        }
        if self.verdict() != Verdict::Pass || self.entries.len() != real.len() {
            let (count, expected) = (self.entries.len(), real.len());
            writeln!(text, "after {count} of {expected} entries, {}", self.describe()).unwrap();
        }
        (!text.is_empty()).then_some(text)
    }
}
