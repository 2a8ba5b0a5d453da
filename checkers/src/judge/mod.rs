//! Any history, any model, any level: what the command `seedbed judge` does, as functions.
//!
//! ```
//! use seedbed_checkers::{Verdict, formats, judge};
//!
//! let text = r#"
//! {:process 0, :type :invoke, :f :write, :value 1}
//! {:process 0, :type :ok,     :f :write, :value 1}
//! {:process 1, :type :invoke, :f :read}
//! {:process 1, :type :ok,     :f :read,  :value nil}
//! "#;
//! let histories = formats::read(text, None).unwrap();
//! let register = judge::ModelKind::named("register").unwrap();
//! let question = judge::Question::of(register);
//! let judgement = judge::judge(&histories[0], &question).unwrap();
//! assert!(matches!(judgement.verdict, Verdict::Fail(_)), "the read is stale");
//! assert_eq!(judgement.evidence_lines.last(), Some(&(4, Some(5))));
//! ```
//!
//! [`MODELS`] lists the models; each has levels, of which the first is meant if none is named.

use std::fmt;

use crate::budget::{Budget, Spent};
use crate::formats::Source;
use crate::formats::typed::Typed;
use crate::history::{AnyHistory, HistoryError, OperationId, Outcome};
use crate::timeline::Timeline;
use crate::value::Value;
use crate::verdict::Verdict;

mod doubts;
mod levels;
mod models;
mod multi_register;
mod objects;
mod reference;
mod scanned;
mod stores;
mod transactional;

pub use levels::Level;
pub use models::{Initial, MODELS, ModelKind};
pub use reference::reference_page;
pub use stores::{
    KvHistory, VersionedKvHistory, linearizable_kv, linearizable_versioned_kv, session_guarantees,
};

/// What is asked of a history.
#[derive(Clone, Debug)]
pub struct Question {
    /// What it is a history of.
    pub model: &'static ModelKind,
    /// What is promised.
    pub level: Level,
    /// What an object holds before anybody has touched it, or its keys that are missing.
    pub initial: Option<Value>,
    /// What a search may cost.
    pub budget: Budget,
    /// From when on everything should have settled, for [`Level::EventualConvergence`].
    pub quiet_ns: u64,
}

impl Question {
    /// The usual question about a model: its first level, nothing there at first, and the usual
    /// budget.
    pub fn of(model: &'static ModelKind) -> Question {
        let level = model.levels().into_iter().next().unwrap_or(Level::Rules);
        let budget = Budget::default();
        Question { model, level, initial: None, budget, quiet_ns: 0 }
    }
}

/// How many operations ended in which way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Took place.
    pub ok: usize,
    /// Did not.
    pub fail: usize,
    /// Nobody knows.
    pub info: usize,
}

impl Counts {
    /// All of them.
    pub fn total(self) -> usize {
        self.ok + self.fail + self.info
    }
}

impl std::ops::AddAssign for Counts {
    fn add_assign(&mut self, other: Counts) {
        self.ok += other.ok;
        self.fail += other.fail;
        self.info += other.info;
    }
}

/// What came of it.
#[derive(Clone, Debug, PartialEq)]
pub struct Judgement {
    /// The verdict.
    pub verdict: Verdict,
    /// For each operation of the verdict's explanation the lines of its invocation and of its
    /// end, if the file has one.
    pub evidence_lines: Vec<(usize, Option<usize>)>,
    /// The operations of the history.
    pub counts: Counts,
    /// What the search has cost; `None` where nothing is searched.
    pub spent: Option<Spent>,
    /// What was measured beside the verdict, by name: numbers, or lists of names.
    pub measures: serde_json::Map<String, serde_json::Value>,
    /// The operations that contradict each other as a picture, where there is one.
    pub timeline: Option<Timeline>,
    /// What the verdict depends on, in sentences.
    pub notes: Vec<String>,
}

/// Judges a history. Where a file may mean two things, only what is wrong in both is a violation.
///
/// # Errors
/// If an operation or an answer is none of the model's, with its line.
///
/// # Panics
/// If the level is none of the model's.
pub fn judge(source: &Source, question: &Question) -> Result<Judgement, HistoryError> {
    let (model, level) = (question.model, question.level);
    assert!(model.levels().contains(&level), "{} has no level {}", model.name, level.name());
    let judgement = (question.model.judge)(source, question)?;
    match &judgement.verdict {
        Verdict::Fail(_) => doubts::second_opinion(source, question, judgement),
        Verdict::Pass if doubts::has_no_answer(source) => {
            let Counts { ok, fail, info } = judgement.counts;
            Ok(Judgement { counts: Counts { ok: 0, fail: ok + fail, info }, ..judgement })
        }
        Verdict::Pass => doubts::check_process_order(source, question, judgement),
        Verdict::Unknown(_) => Ok(judgement),
    }
}

/// The lines of each operation's invocation and end, and whether the times are of a clock.
type Lines<'a> = (&'a [(usize, Option<usize>)], bool);

impl Judgement {
    /// A verdict about a typed history, with the lines of its evidence.
    fn about<O, R>(typed: &Typed<O, R>, verdict: Verdict, spent: Option<Spent>) -> Judgement
    where
        O: fmt::Display,
        R: fmt::Display,
    {
        Judgement::of(&typed.history, (&typed.lines, typed.is_timed), verdict, spent)
    }

    fn of(
        history: &dyn AnyHistory,
        (lines, is_timed): Lines<'_>,
        mut verdict: Verdict,
        spent: Option<Spent>,
    ) -> Judgement {
        let mut evidence_lines = Vec::new();
        if let Verdict::Fail(explanation) = &mut verdict {
            for evidence in &mut explanation.operations {
                evidence_lines.push(lines[evidence.id.index()]);
                if !is_timed {
                    let interval = history.any(evidence.id).interval().to_string();
                    evidence.line = evidence.line.replacen(&interval, "", 1);
                }
            }
        }
        let mut counts = Counts::default();
        for index in 0..history.len() {
            match history.any(OperationId::at(index)).outcome {
                Outcome::Ok(_) => counts.ok += 1,
                Outcome::Fail => counts.fail += 1,
                Outcome::Info => counts.info += 1,
            }
        }
        let (measures, timeline, notes) = (serde_json::Map::new(), None, Vec::new());
        Judgement { verdict, evidence_lines, counts, spent, measures, timeline, notes }
    }
}
