//! Finds an operation that ended in `fail`, but seems to have taken effect.
//!
//! Clients often record a timeout as `fail`. Most checkers drop such operations, so their evidence
//! shows a value that nothing wrote. This module knows no model: it checks the history again with
//! `info` in place of `fail`, and bisects for the operation that makes the difference. It never
//! changes a verdict.

use std::collections::BTreeMap;

use seedbed_checkers::history::{AnyHistory, Kind, OperationId, Outcome, Record};
use seedbed_checkers::process::Process;
use seedbed_checkers::verdict::{Evidence, Explanation, Verdict};
use serde_json::value::RawValue;

use super::{CheckConfig, CheckResult, FileFacts, Level};
use crate::formats::{Content, Format, Source};

/// The bisection then needs at most a dozen checks.
const SUSPECTS_MAX: usize = 1_000;
/// The limit of each of those checks is fixed, so that a larger budget does not delay the verdict.
const STEPS_PER_CHECK: u64 = 2_000_000;
/// A process cannot continue after an `info`, so each suspect moves to a client from here on.
const FIRST_SPARE_CLIENT: u32 = 2_000_000_000;

/// An operation that ended in `fail`.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Suspect {
    evidence: Evidence,
    lines: (usize, Option<usize>),
}

/// Identifies an operation in a file, and orders it. One line may have several operations.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Invocation {
    time_ns: u64,
    line: usize,
    process: Process,
}

impl Invocation {
    fn of(evidence: &Evidence, line: usize) -> Option<Invocation> {
        evidence.invocation.map(|(process, time_ns)| Invocation { time_ns, line, process })
    }
}

/// The failed operations of a history. Those nearest to the violation come first.
pub(super) fn suspects(
    history: &dyn AnyHistory,
    file: FileFacts<'_>,
    explanation: &Explanation,
) -> Vec<Suspect> {
    let last = explanation.operations.iter().map(|cited| cited.id.index()).max().unwrap_or(0);
    let mut failed: Vec<OperationId> = (0..history.len()).map(OperationId::at).collect();
    failed.retain(|id| matches!(history.any(*id).outcome, Outcome::Fail));
    failed.sort_by_key(|id| id.index().abs_diff(last));
    let suspect = |id| {
        let mut evidence = Evidence::new(history, id, "", "");
        if !file.is_timed {
            evidence.line.clone_from(&evidence.untimed_line);
        }
        Suspect { evidence, lines: file.lines[id.index()] }
    };
    failed.into_iter().take(SUSPECTS_MAX).map(suspect).collect()
}

/// If a failed operation explains the violation, adds it to the evidence with a note, and returns
/// true.
pub(super) fn cite_cause(source: &Source, config: &CheckConfig, result: &mut CheckResult) -> bool {
    use Format::{Cases, JepsenEdn, JepsenJson, JepsenLog, JsonLines};
    // The other formats have no `info` that a client could have recorded.
    if !matches!(source.format, JsonLines | JepsenEdn | JepsenJson | JepsenLog | Cases) {
        return false;
    }
    let cited = cited_invocations(result);
    let is_cited = |suspect: &Suspect| {
        Invocation::of(&suspect.evidence, suspect.lines.0).is_some_and(|own| cited.contains(&own))
    };
    let known = result.suspects.iter().find(|suspect| is_cited(suspect));
    let Some(cause) = known.or_else(|| find_cause(source, config, result)).cloned() else {
        return false;
    };
    result.notes.push(format!(
        "the operation at {} ended in `fail`, which means that it had no effect; if it timed out, \
         the client must record `info`",
        source.locations.describe(cause.lines)
    ));
    if let Verdict::Fail(explanation) = &mut result.verdict
        && !is_cited(&cause)
    {
        explanation.summary += "; a failed operation may have taken effect";
        let position = result.evidence_lines.iter().take_while(|at| **at <= cause.lines).count();
        explanation.operations.insert(position, cause.evidence);
        result.evidence_lines.insert(position, cause.lines);
    }
    true
}

fn cited_invocations(result: &CheckResult) -> Vec<Invocation> {
    let Verdict::Fail(explanation) = &result.verdict else { return Vec::new() };
    let cited = explanation.operations.iter().zip(&result.evidence_lines);
    cited.filter_map(|(evidence, (line, _))| Invocation::of(evidence, *line)).collect()
}

/// The first suspect with which the violation disappears.
fn find_cause<'a>(
    source: &Source,
    config: &CheckConfig,
    result: &'a CheckResult,
) -> Option<&'a Suspect> {
    let suspects = &result.suspects;
    // A dependency graph cites an aborted write by itself, as G1a.
    let is_from_graph = matches!(config.level, Level::Isolation(_)) && result.spent.is_none();
    if suspects.is_empty() || is_from_graph {
        return None;
    }
    let symptom = cited_invocations(result).into_iter().max()?;
    let mut config = config.clone();
    config.budget.steps = config.budget.steps.min(STEPS_PER_CHECK);
    let recheck =
        |count: usize| (config.model.check)(&with_info(source, &suspects[..count]), &config).ok();

    let mut changed = recheck(suspects.len())?;
    let has_no_other_cause = changed.verdict.is_pass();
    let may_persist = |other: &CheckResult| {
        let cited = cited_invocations(other);
        // An earlier violation with another cause could hide this one.
        let is_earlier = cited.iter().max().is_some_and(|last| *last < symptom);
        cited.contains(&symptom) || (is_earlier && !has_no_other_cause)
    };
    if may_persist(&changed) {
        return None;
    }
    // Invariant: the violation may persist with `low` suspects. `changed` has `high` suspects.
    let (mut low, mut high) = (0, suspects.len());
    while low + 1 < high {
        let middle = usize::midpoint(low, high);
        let other = recheck(middle)?;
        if may_persist(&other) {
            low = middle;
        } else {
            high = middle;
            changed = other;
        }
    }
    let is_decided = !matches!(changed.verdict, Verdict::Unknown(_));
    is_decided.then(|| &suspects[high - 1])
}

/// The history in which these operations have an unknown outcome.
fn with_info(source: &Source, suspects: &[Suspect]) -> Source {
    let moves = suspects.iter().zip((FIRST_SPARE_CLIENT..).map(Process::client));
    let mut source = source.clone();
    match &mut source.content {
        Content::Calls(untyped) => {
            let spares: BTreeMap<Option<Invocation>, Process> = moves
                .map(|(suspect, spare)| (Invocation::of(&suspect.evidence, suspect.lines.0), spare))
                .collect();
            for call in &mut untyped.calls {
                let (time_ns, line) = (call.invoked_ns, call.place.line);
                let invocation = Invocation { time_ns, line, process: call.process };
                if let Some(spare) = spares.get(&Some(invocation))
                    && let Some(end) = call.end.as_mut().filter(|end| end.kind == Kind::Fail)
                {
                    call.process = *spare;
                    end.kind = Kind::Info;
                }
            }
        }
        Content::JsonLines(text) => {
            let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
            for (&Suspect { lines: (begin, end), .. }, spare) in moves {
                rewrite_record(&mut lines[begin - 1], spare, Kind::Invoke);
                let end = end.expect("a failed operation has a completion");
                rewrite_record(&mut lines[end - 1], spare, Kind::Info);
            }
            *text = lines.join("\n");
        }
    }
    source
}

fn rewrite_record(line: &mut String, process: Process, kind: Kind) {
    let record: Record<&RawValue, &RawValue> =
        serde_json::from_str(line).expect("the first check has read this line");
    *line = serde_json::to_string(&Record { process, kind, ..record }).expect("a record is JSON");
}
