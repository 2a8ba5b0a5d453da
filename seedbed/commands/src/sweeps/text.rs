//! The output of `sweep` and `merge`.

use std::fmt::Write as _;
use std::path::Path;

use seedbed_reports::align_columns;
use seedbed_reports::results::Results;
use seedbed_scenarios::format::Expect;
use seedbed_scenarios::run::RunRecord;
use seedbed_scenarios::sweep::{
    Standing, Summary, SweepEnd, SweepPlan, SweepReport, UnitTally, UnitVerdict, WrittenFailure,
    describe_result,
};
use seedbed_scenarios::util::text::{abridge_around, count_of};
use serde_json::Value;

use super::coverage::{coverage, uncovered_table};
use super::measures::describe_measures;
use super::unit_report::{UnitReport, seed_command, unit_names};
use crate::pages::has_page;
use crate::pasteable::failure_command;
use crate::progress::seeds_per_second;
use crate::text::{FailureBlock, indented, push_field, push_wrapped, seconds, shell_path};
use crate::text::{describe_all_checks, describe_checks, describe_services, plain};
use crate::{Console, assertions};

/// The message of an expected violation is abridged to this length.
const EXAMPLE_CHARS_MAX: usize = 200;
/// How many failures are shown.
pub const FAILURES_MAX: usize = 10;

/// Formats the result of a sweep: failures grouped by signature, one line per scenario, and counts.
pub fn describe(
    console: &Console,
    plan: &SweepPlan,
    sweep: &SweepReport,
    results: &Results,
    is_verbose: bool,
) -> String {
    let names = unit_names(&sweep.verdicts);
    let summary = &sweep.summary;
    let checks = summary.checks.to_report();
    let evidence = if is_verbose {
        describe_all_checks(checks.as_ref()) + &unreached_line(summary, !plan.shard.is_whole())
    } else {
        describe_checks(checks.as_ref())
    };
    failure_blocks(console, plan, sweep, is_verbose)
        + &scenario_lines(console, plan, sweep, true)
        + &service_tables(&sweep.tallies, &names)
        + &assertions::tables(&sweep.verdicts, &names, is_verbose)
        + &describe_measures(results, &names, is_verbose)
        + &verdict_counts(summary, &sweep.verdicts)
        + &evidence
        + &coverage(plan, sweep, is_verbose)
        + &no_progress_hint(console, sweep)
        + &uncovered_table(plan, sweep)
}

/// Like [`describe`], without the measures, invariants and milestones of the protocol.
pub fn describe_without_protocol(
    console: &Console,
    plan: &SweepPlan,
    sweep: &SweepReport,
    is_verbose: bool,
) -> String {
    let names = unit_names(&sweep.verdicts);
    let mut text = failure_blocks(console, plan, sweep, is_verbose)
        + &scenario_lines(console, plan, sweep, true)
        + &service_tables(&sweep.tallies, &names)
        + &assertions::tables(&sweep.verdicts, &names, is_verbose)
        + &verdict_counts(&sweep.summary, &sweep.verdicts);
    if let Some(checks) = sweep.summary.checks.to_report() {
        let checks = if is_verbose { checks } else { checks.without_optional() };
        push_wrapped(&mut text, "skipped", &checks.describe_skipped().join("\n"));
    }
    text + &coverage(plan, sweep, is_verbose) + &uncovered_table(plan, sweep)
}

/// Whether failures are the answer of a sweep: a scenario has failed, or all are expected to.
pub fn is_about_failures(verdicts: &[UnitVerdict]) -> bool {
    verdicts.iter().any(is_violated)
        || verdicts.iter().all(|verdict| verdict.expected_violation_seed.is_some())
}

fn is_violated(verdict: &UnitVerdict) -> bool {
    verdict.standing() == Standing::Violated
}

/// Like [`describe`], for a study or a failure. Omits whatever went as expected, so that the
/// study's table or the failure stays on the screen.
pub fn describe_briefly(
    console: &Console,
    plan: &SweepPlan,
    sweep: &SweepReport,
    is_study: bool,
) -> String {
    let SweepReport { verdicts, summary, .. } = sweep;
    let mut text = failure_blocks(console, plan, sweep, false);
    if verdicts.iter().any(|verdict| {
        verdict.standing() != Standing::Expected || verdict.expected_violation_seed.is_some()
    }) {
        text += &scenario_lines(console, plan, sweep, false);
    } else {
        for warning in sweep.overview().describe_warnings() {
            let _ = writeln!(text, "warning: {}", plain(&warning));
        }
    }
    // The line of a scenario that is expected to fail has its counts already.
    if verdicts.iter().any(|verdict| verdict.expected_violation_seed.is_none()) {
        text += &verdict_counts(summary, verdicts);
    }
    if is_study {
        text += &describe_checks(summary.checks.to_report().as_ref());
    }
    text + &no_progress_hint(console, sweep) + &uncovered_table(plan, sweep)
}

/// The table says where a question made no progress. One run is enough to find out why.
fn no_progress_hint(console: &Console, sweep: &SweepReport) -> String {
    for (unit, verdict) in sweep.verdicts.iter().enumerate() {
        if let Some(run) = &verdict.no_progress.first
            && verdict.findings.is_empty()
            && let Some(command) = seed_command(console, sweep, unit, run.seed)
        {
            return format!("to see why a run made no progress: {command}\n");
        }
    }
    String::new()
}

fn service_tables(tallies: &[UnitTally], names: &[String]) -> String {
    let mut text = String::new();
    for (tally, name) in tallies.iter().zip(names) {
        let title = format!("services of {name} in {}:", count_of(tally.runs, "run"));
        text += &describe_services(&title, &tally.services, tally.runs);
    }
    text
}

/// The shortest unexpected failure of each signature, with the number of its seeds.
pub fn shown_failures(sweep: &SweepReport) -> impl Iterator<Item = (u64, &WrittenFailure)> {
    sweep.summary.signatures.iter().filter_map(|signature| {
        let written = sweep.representative(&signature.signature)?;
        sweep.is_unexpected(written).then_some((signature.seeds, written))
    })
}

fn failure_blocks(
    console: &Console,
    plan: &SweepPlan,
    sweep: &SweepReport,
    is_verbose: bool,
) -> String {
    let mut text = String::new();
    let names = unit_names(&sweep.verdicts);
    let mut failures = shown_failures(sweep);
    for (seeds, WrittenFailure { job, report, path, .. }) in failures.by_ref().take(FAILURES_MAX) {
        let (name, frequency) = (&names[job.unit], Some((seeds, sweep.summary.seeds)));
        text += &FailureBlock { report, name, path, frequency, is_verbose }.describe(console);
        if is_verbose && plan.units[job.unit].criteria.is_generated {
            push_field(&mut text, "generated", &summarize_generated(&report.failure.scenario));
        }
        text.push('\n');
    }
    let others = failures.count() as u64;
    if others > 0 {
        let _ = writeln!(text, "and {}\n", count_of(others, "more kind") + " of failure");
    }
    text
}

/// The hosts and the options of a generated scenario. The failure file has all of it.
fn summarize_generated(scenario: &Value) -> String {
    format!("nodes {}, params {}", scenario["nodes"], scenario["params"]).replace('"', "")
}

/// Counts the required milestones and message kinds that no seed has reached. Empty if there are
/// none. The page and `summary.json` have their names.
fn unreached_line(summary: &Summary, is_shard: bool) -> String {
    let mut protocols = Vec::new();
    let (mut milestones, mut kinds) = (0, 0);
    for (protocol, unreached) in &summary.unreached {
        let Some(unreached) = unreached else { continue };
        if !unreached.milestones.is_empty() || !unreached.kinds.is_empty() {
            protocols.push(protocol);
        }
        milestones += unreached.milestones.len() as u64;
        kinds += unreached.kinds.len() as u64;
    }
    let owner = match protocols[..] {
        [] => return String::new(),
        [protocol] => protocol.clone(),
        _ => count_of(protocols.len() as u64, "protocol"),
    };
    let note = if is_shard { "by this shard" } else { "see --require-reached" };
    let (milestones, kinds) = (count_of(milestones, "milestone"), count_of(kinds, "message kind"));
    format!("  not reached in {owner}: {milestones}, {kinds} ({note})\n")
}

/// Prints the findings of `--require-reached`, and the exemptions that it has granted.
pub fn print_unreached(console: &Console, report: &SweepReport) {
    let circumstances = &report.header.circumstances;
    if !circumstances.requires_reached {
        return;
    }
    if !circumstances.shard.is_whole() {
        let hint =
            "hint: a shard has only some of the seeds, so `merge` checks --require-reached\n";
        return console.print_stderr(hint);
    }
    for (protocol, unreached) in &report.summary.unreached {
        for exemption in unreached.iter().flat_map(|unreached| &unreached.exempt) {
            console.print_stderr(&format!("note: `{protocol}` exempts {exemption}\n"));
        }
    }
    let findings = report.unreached();
    for finding in &findings {
        console.print_stderr(&format!("error: {}\n", finding.text));
    }
    if !findings.is_empty() {
        console.print_stderr(
            "help: add seeds, faults or options, or list the names under `unreachable` in each \
             scenario, or in `Protocol::exemptions`\n",
        );
    }
}

fn verdict_counts(summary: &Summary, verdicts: &[UnitVerdict]) -> String {
    let Summary { seeds, pass, fail, unknown, .. } = summary;
    let mut failing = verdicts.iter().filter(|verdict| verdict.failed > 0);
    let is_expected = *fail > 0 && failing.all(|verdict| verdict.expected_violation_seed.is_some());
    let remark = if is_expected { " as expected" } else { "" };
    format!("{}: {pass} pass, {fail} fail{remark}, {unknown} unknown\n", count_of(*seeds, "seed"))
}

/// Formats merged shards, whose scenario files are not loaded.
pub fn describe_merged(console: &Console, merged: &SweepReport, results: &Results) -> String {
    let names = unit_names(&merged.verdicts);
    let rows: Vec<Vec<String>> = names.iter().map(|name| vec![name.clone()]).collect();
    let mut text = verdict_lines(console, &rows, &UnitReport::all_of(console, merged), &|_| None);
    text += &service_tables(&merged.tallies, &names);
    text += &assertions::tables(&merged.verdicts, &names, false);
    if results.sources[0].study.is_none() && !merged.verdicts.iter().any(is_violated) {
        text += &describe_measures(results, &names, false);
    }
    for signature in &merged.summary.signatures {
        let seeds = count_of(signature.seeds, "seed");
        let _ = writeln!(text, "signature {}  in {seeds}", signature.signature);
    }
    text + &verdict_counts(&merged.summary, &merged.verdicts)
        + &describe_checks(merged.summary.checks.to_report().as_ref())
}

/// Formats one line per verdict. Any unexpected findings and an example follow below that line.
/// `rows` may begin with a header.
fn verdict_lines(
    console: &Console,
    rows: &[Vec<String>],
    reports: &[UnitReport],
    example_of: &dyn Fn(usize) -> Option<String>,
) -> String {
    let mut lines = align_columns(rows);
    let width = lines.iter().map(|line| line.chars().count()).max().unwrap_or(0);
    let header: Vec<String> = lines.drain(..rows.len() - reports.len()).collect();
    let mut text = indented(&header.join("\n"), 0);
    for (index, (line, report)) in lines.iter().zip(reports).enumerate() {
        let verdict = &report.verdict;
        let result = describe_result(std::slice::from_ref(verdict));
        let word = match verdict.standing() {
            Standing::Violated => console.red(&result),
            Standing::Unknown => console.yellow(&format!("unknown: {result}")),
            Standing::Expected if verdict.no_progress.count == 0 => console.green(&result),
            Standing::Expected | Standing::Open => result,
        };
        let _ = writeln!(text, "{line:width$}  {word}");
        for (finding, command) in report.findings() {
            text += &indented(&plain(&finding.text), 4);
            text += &indented(command.unwrap_or_default(), 6);
        }
        for below in verdict.warnings.iter().map(|warning| plain(warning)).chain(example_of(index))
        {
            text += &indented(&below, 4);
        }
    }
    text
}

/// One line per scenario. If each scenario ran once, the line shows that run's statistics.
///
/// Unless `is_complete`, a failing scenario has no warnings, and omits what a failure's block says.
fn scenario_lines(
    console: &Console,
    plan: &SweepPlan,
    sweep: &SweepReport,
    is_complete: bool,
) -> String {
    let each_ran_once = is_complete && sweep.verdicts.iter().all(|verdict| verdict.runs == 1);
    let mut rows = Vec::new();
    if each_ran_once {
        let head = ["", "virtual time", "real time", "hosts", "messages", "bytes", "operations"];
        rows.push(head.map(str::to_owned).to_vec());
    }
    let mut reports = UnitReport::all_of(console, sweep);
    // The blocks above describe these failures already.
    for (_, written) in shown_failures(sweep).take(FAILURES_MAX) {
        reports[written.job.unit].omit_failure(&written.report.failure.signature);
    }
    if !is_complete {
        for report in reports.iter_mut().filter(|report| report.verdict.failed > 0) {
            report.verdict.warnings.clear();
        }
        if let [only] = &reports[..]
            && is_violated(&only.verdict)
            && only.findings().next().is_none()
        {
            return String::new();
        }
    }
    for (index, unit) in plan.units.iter().enumerate() {
        let (name, totals) = (reports[index].name.clone(), &sweep.tallies[index].totals);
        rows.push(match each_ran_once {
            false => {
                vec![name]
            }
            true => vec![
                name,
                seconds(totals.virtual_time_ns),
                format!("{:.3}s", sweep.execution.seconds[index]),
                unit.scenario.nodes.count().to_string(),
                totals.messages.to_string(),
                totals.bytes.to_string(),
                totals.operations.to_string(),
            ],
        });
    }
    if each_ran_once && !console.terminal {
        for row in rows.iter_mut() {
            drop(row.remove(2));
        }
    }
    verdict_lines(console, &rows, &reports, &|index| {
        let Expect::Violation(expected) = &plan.units[index].criteria.expect else { return None };
        let is_other = |written: &&WrittenFailure| {
            let failure = &written.report.failure;
            !expected.matches(&failure.property, &failure.message)
        };
        // Prefer the expected violation. If it is missing, another failure may be the reason.
        let examples = sweep.failures.iter().filter(|written| written.job.unit == index);
        let example = examples.min_by_key(is_other)?;
        let key_words = expected.message_contains.as_deref().unwrap_or_default();
        Some(describe_example(console, example, key_words))
    })
}

/// The first line of a failure's message, and where to see the rest.
fn describe_example(console: &Console, example: &WrittenFailure, key_words: &str) -> String {
    let failure = &example.report.failure;
    let message = abridge_message(&failure.message, key_words);
    let headline =
        format!("for example, seed {} violates {}: {message}", failure.seed, failure.property);
    let explain = failure_command(console, "explain", &example.path, failure);
    if has_page(&example.report) {
        let page = shell_path(&example.path.with_extension("html"));
        format!("{headline}\nsee {page}, or {explain}")
    } else {
        format!("{headline}\nsee {explain}")
    }
}

/// Shortens the first line of a message, and keeps the `key_words` in it.
fn abridge_message(message: &str, key_words: &str) -> String {
    let line = message.lines().next().unwrap_or_default();
    let is_wanted = |word: &str| key_words.split_whitespace().any(|key| word.contains(key));
    abridge_around(&plain(line), EXAMPLE_CHARS_MAX, is_wanted)
}

/// The closing message for stderr. It gives the sweep's speed and says how to continue.
pub fn ending(out: Option<&Path>, sweep: &SweepReport) -> String {
    let host = &sweep.summary.host;
    let speed = format!(
        "{:.1} s, {}, {:.0} events/s, {}\n",
        host.wall_s,
        seeds_per_second(host.seeds_per_s),
        host.events_per_s,
        count_of(host.jobs, "job")
    );
    let (why, how) = match sweep.header.circumstances.ended {
        SweepEnd::Complete => return speed,
        SweepEnd::TimeUp => ("time limit reached", "with --resume"),
        // With the same --fail-fast limit, a resumed sweep would stop immediately.
        SweepEnd::FailFast => ("stopped by --fail-fast", "with --resume and without --fail-fast"),
        SweepEnd::FatalRun => ("stopped, because a run could not start", "with --resume"),
        SweepEnd::WriteError => ("stopped, because a file could not be written", "with --resume"),
        SweepEnd::Interrupted | SweepEnd::Unfinished => ("interrupted", "with --resume"),
    };
    let next = out.map(|out| {
        let out = shell_path(out);
        format!(": partial results are in {out}; to continue, repeat the command {how}")
    });
    let mut text = format!("{speed}{why}{}\n", next.unwrap_or_default());
    for RunRecord { scenario, seed, message, .. } in &sweep.execution.interrupted {
        let message = message.as_deref().unwrap_or_default();
        text += &indented(&format!("{scenario} seed {seed}: {message}"), 2);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_abridged_message_keeps_its_key_words() {
        let filler = "filler ".repeat(40);
        let message = format!("n1 exited: {filler}Error(checksum mismatch) {filler}end\nbacktrace");
        let abridged = abridge_message(&message, "checksum mismatch");
        assert!(abridged.contains("Error(checksum mismatch)"), "{abridged}");
        assert!(abridged.len() <= EXAMPLE_CHARS_MAX, "{abridged}");
    }
}
