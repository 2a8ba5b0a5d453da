//! The library behind `seedbed check-history`: checks a history against a model at a given level.
//!
//! ```
//! use seedbed_checkers::Verdict;
//! use seedbed_histories::{check, formats};
//!
//! let text = r#"
//! {:process 0, :type :invoke, :f :write, :value 1}
//! {:process 0, :type :ok,     :f :write, :value 1}
//! {:process 1, :type :invoke, :f :read}
//! {:process 1, :type :ok,     :f :read,  :value nil}
//! "#;
//! let histories = formats::read(text, None).unwrap();
//! let register = check::ModelKind::named("register").unwrap();
//! let config = check::CheckConfig::of(register);
//! let result = check::check_history(&histories[0], &config).unwrap();
//! assert!(matches!(result.verdict, Verdict::Fail(_)), "the read is stale");
//! assert_eq!(result.evidence_lines.last(), Some(&(4, Some(5))));
//! ```
//!
//! [`MODELS`] lists the models. The first level of each model is its default.

use std::fmt;

use seedbed_checkers::budget::{Budget, Spent};
use seedbed_checkers::history::{AnyHistory, HistoryError, OperationId, Outcome};
use seedbed_checkers::timeline::Timeline;
use seedbed_checkers::value::Value;
use seedbed_checkers::verdict::Verdict;

use crate::formats::typed::Typed;
use crate::formats::{Content, Source};

mod ambiguity;
mod etcd;
mod failed;
mod levels;
mod models;
mod multi_register;
mod objects;
mod orders;
mod reference;
mod scanned;
mod transactional;

pub use levels::Level;
pub use models::{Initial, MODELS, ModelKind};
pub use reference::reference_page;

/// The parameters of a check.
#[derive(Clone, Debug)]
pub struct CheckConfig {
    /// The model that the history should follow.
    pub model: &'static ModelKind,
    /// The guarantee to check.
    pub level: Level,
    /// The initial value of the object, or the value of a missing key.
    pub initial: Option<Value>,
    /// The limits of the search.
    pub budget: Budget,
    /// The time from which reads must agree, for [`Level::EventualConvergence`].
    pub quiet_ns: u64,
}

impl CheckConfig {
    /// The default check of a model: its first level, no initial value and the default budget.
    pub fn of(model: &'static ModelKind) -> CheckConfig {
        let level = model.levels().into_iter().next().unwrap_or(Level::Rules);
        let budget = Budget::default();
        CheckConfig { model, level, initial: None, budget, quiet_ns: 0 }
    }
}

/// The number of operations with each outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Operations that succeeded.
    pub ok: usize,
    /// Operations that had no effect.
    pub fail: usize,
    /// Operations with an unknown outcome.
    pub info: usize,
    /// Successful operations whose result says something about the state, such as reads.
    pub observations: usize,
    /// Operations that may change the state, whatever their outcome.
    pub writes: usize,
}

impl Counts {
    /// The number of all operations.
    pub fn total(self) -> usize {
        self.ok + self.fail + self.info
    }
}

impl std::ops::AddAssign for Counts {
    fn add_assign(&mut self, other: Counts) {
        self.ok += other.ok;
        self.fail += other.fail;
        self.info += other.info;
        self.observations += other.observations;
        self.writes += other.writes;
    }
}

/// The result of a check.
#[derive(Clone, Debug, PartialEq)]
pub struct CheckResult {
    /// The verdict.
    pub verdict: Verdict,
    /// The invocation and completion lines of each operation in the verdict's explanation.
    pub evidence_lines: Vec<(usize, Option<usize>)>,
    /// The number of operations with each outcome.
    pub counts: Counts,
    /// The cost of the search, or `None` if the check does not search.
    pub spent: Option<Spent>,
    /// Additional results by name. Each is a number or a list of names.
    pub measures: serde_json::Map<String, serde_json::Value>,
    /// A timeline of the conflicting operations, if available.
    pub timeline: Option<Timeline>,
    /// Assumptions and hints for the user.
    pub notes: Vec<String>,
    /// The operations that ended in `fail`, and might explain the violation.
    suspects: Vec<failed::Suspect>,
}

/// Checks a history. An ambiguous file fails only if it fails under every interpretation. The
/// verdict is unknown if operations succeeded, but none of them observed the state or none is a
/// write, or if the lines and the timestamps give different verdicts.
///
/// # Errors
/// If an operation or a result does not fit the model.
///
/// # Panics
/// If the model does not support the level.
pub fn check_history(source: &Source, config: &CheckConfig) -> Result<CheckResult, HistoryError> {
    let result = check_as_listed(source, config)?;
    match &source.time_order {
        Some(order) => orders::compare(result, order, config),
        None => Ok(result),
    }
}

/// Like [`check_history`], for a level that the user has chosen. If that level is about real time
/// and the file has no order in real time, the history can violate it, but cannot pass.
///
/// # Errors
/// See [`check_history`].
pub fn check_chosen_level(
    source: &Source,
    config: &CheckConfig,
) -> Result<CheckResult, HistoryError> {
    let result = check_history(source, config)?;
    let has_only_ends = matches!(&source.content, Content::Calls(calls) if calls.has_only_ends);
    if !(result.verdict.is_pass() && has_only_ends && config.level.is_about_real_time()) {
        return Ok(result);
    }
    let why = format!(
        "{}: the file does not say when its operations began, so their order in real time was \
         not checked. Record the invocations, or choose a level that ignores real time",
        config.level.name()
    );
    Ok(CheckResult { verdict: Verdict::unknown(why), ..result })
}

fn check_as_listed(source: &Source, config: &CheckConfig) -> Result<CheckResult, HistoryError> {
    let (model, level) = (config.model, config.level);
    assert!(model.levels().contains(&level), "{} has no level {}", model.name, level.name());
    // An initial value from the user stands for an earlier write, whose loss a read would show.
    let was_written_before = config.initial.as_ref().is_some_and(|value| *value != Value::Nil);
    let mut config = config.clone();
    if config.initial.is_none() {
        config.initial.clone_from(&source.initial);
    }
    let config = &config;
    let result = (config.model.check)(source, config)?;
    match &result.verdict {
        Verdict::Fail(_) => ambiguity::recheck_failure(source, config, result),
        Verdict::Pass if ambiguity::has_no_answer(source) => {
            let Counts { ok, fail, .. } = result.counts;
            let counts = Counts { ok: 0, fail: ok + fail, observations: 0, ..result.counts };
            Ok(CheckResult { counts, ..result })
        }
        Verdict::Pass if result.counts.ok > 0 && result.counts.observations == 0 => {
            Ok(CheckResult { verdict: Verdict::unobserved(level.name()), ..result })
        }
        Verdict::Pass
            if result.counts.ok > 0 && result.counts.writes == 0 && !was_written_before =>
        {
            let name = level.name();
            let why = format!("{name}: the history has no write, so a stale read would not show");
            Ok(CheckResult { verdict: Verdict::nothing_to_check(why), ..result })
        }
        Verdict::Pass => ambiguity::check_process_order(
            source,
            config,
            ambiguity::check_versions(source, config, result),
        ),
        Verdict::Unknown(_) => Ok(result),
    }
}

/// The parts of a [`Typed`] history that do not depend on its model.
#[derive(Clone, Copy)]
struct FileFacts<'a> {
    lines: &'a [(usize, Option<usize>)],
    is_timed: bool,
    observations: usize,
    writes: usize,
}

impl FileFacts<'_> {
    fn of<O, R>(typed: &Typed<O, R>) -> FileFacts<'_> {
        let Typed { lines, is_timed, observations, writes, .. } = typed;
        FileFacts { lines, is_timed: *is_timed, observations: *observations, writes: *writes }
    }
}

impl CheckResult {
    /// A verdict about a typed history, with the lines of its evidence.
    fn about<O, R>(typed: &Typed<O, R>, verdict: Verdict, spent: Option<Spent>) -> CheckResult
    where
        O: fmt::Display,
        R: fmt::Display,
    {
        CheckResult::of(&typed.history, FileFacts::of(typed), verdict, spent)
    }

    fn of(
        history: &dyn AnyHistory,
        file: FileFacts<'_>,
        mut verdict: Verdict,
        spent: Option<Spent>,
    ) -> CheckResult {
        let FileFacts { lines, is_timed, observations, writes } = file;
        let mut evidence_lines = Vec::new();
        let mut suspects = Vec::new();
        if let Verdict::Fail(explanation) = &mut verdict {
            suspects = failed::suspects(history, file, explanation);
            for evidence in &mut explanation.operations {
                evidence_lines.push(lines[evidence.id.index()]);
                if !is_timed {
                    evidence.line.clone_from(&evidence.untimed_line);
                }
            }
        }
        let mut counts = Counts { observations, writes, ..Counts::default() };
        for index in 0..history.len() {
            match history.any(OperationId::at(index)).outcome {
                Outcome::Ok(_) => counts.ok += 1,
                Outcome::Fail => counts.fail += 1,
                Outcome::Info => counts.info += 1,
            }
        }
        let (measures, timeline, notes) = (serde_json::Map::new(), None, Vec::new());
        CheckResult { verdict, evidence_lines, counts, spent, measures, timeline, notes, suspects }
    }
}
