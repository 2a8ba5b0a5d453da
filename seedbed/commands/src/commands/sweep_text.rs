//! The output of `sweep` and `merge`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

use seedbed_reports::align_columns;
use seedbed_reports::results::Results;
use seedbed_scenarios::format::Expect;
use seedbed_scenarios::format::units::Probability;
use seedbed_scenarios::harness::outcome::{is_unexpected, representative};
use seedbed_scenarios::run::RunRecord;
use seedbed_scenarios::sweep::{
    MergeOutcome, Overview, Summary, SweepEnd, SweepOutcome, SweepPlan, UnitTally, UnitVerdict,
    UnmetCriterion, WrittenFailure, describe_result,
};
use seedbed_scenarios::util::text::{abridge_around, count_of};
use serde_json::Value;

use super::sweep_measures::describe_measures;
use crate::pages::has_page;
use crate::progress::seeds_per_second;
use crate::text::{
    FailureBlock, failure_command, indented, push_field, push_wrapped, run_command, seconds,
    shell_path, wrap_list,
};
use crate::text::{describe_all_checks, describe_checks, describe_services, plain};
use crate::unit_report::{UnitReport, unit_names};
use crate::{Console, Exit, assertions};

/// The message of an expected violation is abridged to this length.
const EXAMPLE_CHARS_MAX: usize = 200;
/// How many failures are shown.
pub const FAILURES_MAX: usize = 10;

/// The exit code for a sweep's findings.
pub fn exit_of(verdicts: &[UnitVerdict], summary: &Summary) -> Exit {
    let findings = verdicts.iter().flat_map(|verdict| &verdict.findings);
    let exits = findings.map(|finding| match finding.is_violation {
        true => Exit::Violated,
        false => Exit::Unknown,
    });
    let none = if summary.seeds == 0 { Exit::NothingRan } else { Exit::Success };
    exits.fold(none, Exit::or)
}

/// Formats the result of a sweep: failures grouped by signature, one line per scenario, and counts.
pub fn describe(
    console: &Console,
    plan: &SweepPlan,
    outcome: &SweepOutcome,
    results: &Results,
    is_verbose: bool,
) -> String {
    let names = unit_names(&outcome.verdicts);
    let summary = &outcome.summary;
    let checks = summary.checks.to_report();
    let evidence = if is_verbose {
        describe_all_checks(checks.as_ref()) + &unreached_line(summary, !plan.shard.is_whole())
    } else {
        describe_checks(checks.as_ref())
    };
    failure_blocks(console, plan, outcome, is_verbose)
        + &scenario_lines(console, plan, outcome, true)
        + &service_tables(&outcome.tallies, &names)
        + &assertions::tables(&outcome.verdicts, &names, is_verbose)
        + &describe_measures(results, &names, is_verbose)
        + &verdict_counts(summary, &outcome.verdicts)
        + &evidence
        + &coverage(plan, outcome, is_verbose)
        + &no_progress_hint(console, plan, outcome)
        + &uncovered_table(plan, outcome)
}

/// Like [`describe`], without the measures, invariants and milestones of the protocol.
pub fn describe_without_protocol(
    console: &Console,
    plan: &SweepPlan,
    outcome: &SweepOutcome,
    is_verbose: bool,
) -> String {
    let names = unit_names(&outcome.verdicts);
    let mut text = failure_blocks(console, plan, outcome, is_verbose)
        + &scenario_lines(console, plan, outcome, true)
        + &service_tables(&outcome.tallies, &names)
        + &assertions::tables(&outcome.verdicts, &names, is_verbose)
        + &verdict_counts(&outcome.summary, &outcome.verdicts);
    if let Some(checks) = outcome.summary.checks.to_report() {
        let checks = if is_verbose { checks } else { checks.without_optional() };
        push_wrapped(&mut text, "skipped", &checks.describe_skipped().join("\n"));
    }
    text + &coverage(plan, outcome, is_verbose) + &uncovered_table(plan, outcome)
}

/// Whether failures are the answer of a sweep: a scenario has failed, or all are expected to.
pub fn is_about_failures(verdicts: &[UnitVerdict]) -> bool {
    verdicts.iter().any(is_violated) || verdicts.iter().all(|verdict| verdict.shown.is_some())
}

fn is_violated(verdict: &UnitVerdict) -> bool {
    verdict.findings.iter().any(|finding| finding.is_violation)
}

/// Like [`describe`], for a study or a failure. Omits whatever went as expected, so that the
/// study's table or the failure stays on the screen.
pub fn describe_briefly(
    console: &Console,
    plan: &SweepPlan,
    outcome: &SweepOutcome,
    is_study: bool,
) -> String {
    let SweepOutcome { verdicts, tallies, summary, .. } = outcome;
    let mut text = failure_blocks(console, plan, outcome, false);
    if verdicts.iter().any(|verdict| verdict.as_expected != Some(true) || verdict.shown.is_some()) {
        text += &scenario_lines(console, plan, outcome, false);
    } else {
        for warning in (Overview { tallies, verdicts }).describe_warnings() {
            let _ = writeln!(text, "warning: {}", plain(&warning));
        }
    }
    // The line of a scenario that is expected to fail has its counts already.
    if verdicts.iter().any(|verdict| verdict.shown.is_none()) {
        text += &verdict_counts(summary, verdicts);
    }
    if is_study {
        text += &describe_checks(summary.checks.to_report().as_ref());
    }
    text + &no_progress_hint(console, plan, outcome) + &uncovered_table(plan, outcome)
}

/// The table says where a question made no progress. One run is enough to find out why.
fn no_progress_hint(console: &Console, plan: &SweepPlan, outcome: &SweepOutcome) -> String {
    let units = plan.units.iter().zip(&outcome.verdicts);
    let mut commands =
        units.filter(|(_, verdict)| verdict.findings.is_empty()).filter_map(|(unit, verdict)| {
            run_command(console, unit, verdict.no_progress.first.as_ref()?.seed)
        });
    let hint = |command| format!("to see why a run made no progress: {command}\n");
    commands.next().map(hint).unwrap_or_default()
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
pub fn shown_failures<'a>(
    plan: &'a SweepPlan,
    outcome: &'a SweepOutcome,
) -> impl Iterator<Item = (u64, &'a WrittenFailure)> {
    outcome.summary.signatures.iter().filter_map(|signature| {
        let written = representative(plan, outcome, &signature.signature)?;
        is_unexpected(plan, written).then_some((signature.seeds, written))
    })
}

fn failure_blocks(
    console: &Console,
    plan: &SweepPlan,
    outcome: &SweepOutcome,
    is_verbose: bool,
) -> String {
    let mut text = String::new();
    let names = unit_names(&outcome.verdicts);
    let mut failures = shown_failures(plan, outcome);
    for (seeds, WrittenFailure { job, report, path, .. }) in failures.by_ref().take(FAILURES_MAX) {
        let (name, frequency) = (&names[job.unit], Some((seeds, outcome.summary.seeds)));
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

/// Prints the exemptions that `--require-reached` grants, and returns its findings.
pub fn require_reached(console: &Console, summary: &Summary) -> Vec<UnmetCriterion> {
    for (protocol, unreached) in &summary.unreached {
        for exemption in unreached.iter().flat_map(|unreached| &unreached.exempt) {
            console.print_stderr(&format!("note: `{protocol}` exempts {exemption}\n"));
        }
    }
    summary.require_reached()
}

/// Prints the findings of `--require-reached`, and returns their exit code.
pub fn report_unreached(console: &Console, findings: &[UnmetCriterion]) -> Exit {
    if findings.is_empty() {
        return Exit::Success;
    }
    for finding in findings {
        console.print_stderr(&format!("error: {}\n", finding.text));
    }
    console.print_stderr(
        "help: add seeds, faults or options, or list the names under `unreachable` in each \
         scenario, or in `Protocol::exemptions`\n",
    );
    Exit::Unknown
}

/// The seeds that a sweep has not run because it stopped early.
fn uncovered_table(plan: &SweepPlan, outcome: &SweepOutcome) -> String {
    let mut rows = Vec::new();
    let names = unit_names(&outcome.verdicts);
    for ((name, count), verdict) in names.into_iter().zip(&plan.counts).zip(&outcome.verdicts) {
        let wanted = if plan.total.is_some() {
            *count
        } else {
            plan.shard.count_of(verdict.unit.criteria.own_seeds())
        };
        if verdict.runs < wanted {
            let missing = format!("{} of {wanted} seeds did not run", wanted - verdict.runs);
            rows.push(vec![name, missing]);
        }
    }
    titled("not covered", rows)
}

fn verdict_counts(summary: &Summary, verdicts: &[UnitVerdict]) -> String {
    let Summary { seeds, pass, fail, unknown, .. } = summary;
    let mut failing = verdicts.iter().filter(|verdict| verdict.failed > 0);
    let is_expected = *fail > 0 && failing.all(|verdict| verdict.shown.is_some());
    let remark = if is_expected { " as expected" } else { "" };
    format!("{}: {pass} pass, {fail} fail{remark}, {unknown} unknown\n", count_of(*seeds, "seed"))
}

/// Formats merged shards. Only the names of their scenarios are available.
pub fn describe_merged(console: &Console, merged: &MergeOutcome, results: &Results) -> String {
    let names = unit_names(&merged.verdicts);
    let rows: Vec<Vec<String>> = names.iter().map(|name| vec![name.clone()]).collect();
    let mut text = verdict_lines(console, &rows, &UnitReport::of_merge(console, merged), &|_| None);
    text += &service_tables(&merged.tallies, &names);
    text += &assertions::tables(&merged.verdicts, &names, false);
    if results.sources[0].study.is_none()
        && exit_of(&merged.verdicts, &merged.summary) != Exit::Violated
    {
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
        let word = match verdict.as_expected {
            Some(true) if verdict.no_progress.count > 0 => result,
            Some(true) => console.green(&result),
            Some(false) if is_violated(verdict) => console.red(&result),
            Some(false) => console.yellow(&format!("unknown: {result}")),
            None => result,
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
    outcome: &SweepOutcome,
    is_complete: bool,
) -> String {
    let each_ran_once = is_complete && outcome.verdicts.iter().all(|verdict| verdict.runs == 1);
    let mut rows = Vec::new();
    if each_ran_once {
        let head = ["", "virtual time", "real time", "hosts", "messages", "bytes", "operations"];
        rows.push(head.map(str::to_owned).to_vec());
    }
    let mut reports = UnitReport::of_sweep(console, plan, outcome);
    // The blocks above describe these failures already.
    for (_, written) in shown_failures(plan, outcome).take(FAILURES_MAX) {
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
        let (name, totals) = (reports[index].name.clone(), &outcome.tallies[index].totals);
        rows.push(match each_ran_once {
            false => {
                vec![name]
            }
            true => vec![
                name,
                seconds(totals.virtual_time_ns),
                format!("{:.3}s", outcome.seconds[index]),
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
        let examples = outcome.written.iter().filter(|written| written.job.unit == index);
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
    let explain = failure_command(console, "explain", &example.path);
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

/// The seeds in which a fault took effect, or which reached a milestone.
struct Share {
    name: String,
    seeds: u64,
    of: u64,
    note: String,
    /// Whether the share is so low that it qualifies the verdict.
    is_low: bool,
}

impl Share {
    fn to_row(&self) -> Vec<String> {
        let Share { name, seeds, of, note, .. } = self;
        let percent = 100.0 * *seeds as f64 / (*of).max(1) as f64;
        vec![
            name.clone(),
            format!("{seeds} of {of} seeds"),
            format!("{percent:>5.1} %"),
            note.clone(),
        ]
    }
}

/// The tables of faults and milestones. Without `is_verbose`, they have only the low shares.
fn coverage(plan: &SweepPlan, outcome: &SweepOutcome, is_verbose: bool) -> String {
    let faults = fault_shares(plan, outcome);
    let milestones = milestone_shares(plan, outcome);
    let is_shown = |share: &&Share| is_verbose || share.is_low;
    let mut text = String::new();
    if !faults.iter().chain(&milestones).all(|share| is_shown(&share)) {
        let effective = faults.iter().filter(|share| share.seeds > 0);
        push_wrapped(&mut text, "faults", &wrap_list(effective.map(|share| share.name.clone())));
        push_field(&mut text, "details", "-v adds the share of seeds for each fault and milestone");
    }
    for (title, shares) in
        [("faults took effect in", faults), ("milestones reached in", milestones)]
    {
        text += &titled(title, shares.iter().filter(is_shown).map(Share::to_row).collect());
    }
    text
}

/// For each fault kind, the number of seeds in which it took effect. Kinds that never took effect
/// are listed too, because the sweep did not test them.
fn fault_shares(plan: &SweepPlan, outcome: &SweepOutcome) -> Vec<Share> {
    let summary = &outcome.summary;
    let mut runs: BTreeMap<&str, u64> = BTreeMap::new();
    let results = outcome.verdicts.iter().zip(&outcome.tallies);
    for (unit, (verdict, tally)) in plan.units.iter().zip(results) {
        if unit.criteria.is_generated {
            for kind in tally.faults.keys() {
                *runs.entry(kind).or_default() += verdict.runs;
            }
            continue;
        }
        for kind in unit.scenario.fault_kinds() {
            *runs.entry(kind.key()).or_default() += verdict.runs;
        }
        if !unit.scenario.buggify.is_off() {
            for place in summary.faults.keys().filter(|kind| kind.starts_with("buggify:")) {
                *runs.entry(place).or_default() += verdict.runs;
            }
        }
    }
    let rows = runs.into_iter().map(|(kind, of)| {
        let tally = summary.faults.get(kind).copied().unwrap_or_default();
        let times = tally.times as f64 / of.max(1) as f64;
        let note = format!("{times:.1} per seed");
        Share { name: kind.to_owned(), seeds: tally.seeds, of, note, is_low: tally.seeds == 0 }
    });
    rows.collect()
}

/// For each required milestone, the number of seeds that reached it.
fn milestone_shares(plan: &SweepPlan, outcome: &SweepOutcome) -> Vec<Share> {
    let mut reached: BTreeMap<&str, (u64, Probability, Probability)> = BTreeMap::new();
    for (unit, verdict) in plan.units.iter().zip(&outcome.verdicts) {
        for (name, wanted) in &unit.criteria.sometimes {
            let (of, least, most) = reached.entry(name).or_insert((0, *wanted, *wanted));
            *of += verdict.runs;
            (*least, *most) = ((*least).min(*wanted), (*most).max(*wanted));
        }
    }
    let rows = reached.into_iter().map(|(name, (of, least, most))| {
        let seeds = outcome.summary.sometimes.get(name).copied().unwrap_or(0);
        let is_low = (seeds as f64) < least.ratio() * of as f64;
        let [least, most] = [least, most].map(|chance| format!("{:.0}", chance.ratio() * 100.0));
        let wanted = if least == most { least } else { format!("{least} to {most}") };
        let mut criteria = plan.units.iter().map(|unit| &unit.criteria);
        let has_exempt_runs = criteria.any(|criteria| {
            criteria.sometimes.contains_key(name)
                && (criteria.planted || criteria.expects_violation())
        });
        let scope = if is_low && has_exempt_runs { " where no violation is expected" } else { "" };
        Share {
            name: name.to_owned(),
            seeds,
            of,
            note: format!("required {wanted} %{scope}"),
            is_low: is_low && !has_exempt_runs,
        }
    });
    rows.collect()
}

/// Formats a table with a title. Returns an empty string if the table is empty.
fn titled(title: &str, rows: Vec<Vec<String>>) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let lines = align_columns(&rows).into_iter().map(|line| format!("    {line}\n"));
    format!("  {title}\n{}", lines.collect::<String>())
}

/// The closing message for stderr. It gives the sweep's speed and says how to continue.
pub fn ending(out: Option<&Path>, outcome: &SweepOutcome) -> String {
    let host = &outcome.summary.host;
    let speed = format!(
        "{:.1} s, {}, {:.0} events/s, {}\n",
        host.wall_s,
        seeds_per_second(host.seeds_per_s),
        host.events_per_s,
        count_of(host.jobs, "job")
    );
    let (why, how) = match outcome.ended {
        SweepEnd::Complete => return speed,
        SweepEnd::TimeUp => ("time limit reached", "with --resume"),
        // With the same --fail-fast limit, a resumed sweep would stop immediately.
        SweepEnd::FailFast => ("stopped by --fail-fast", "with --resume and without --fail-fast"),
        SweepEnd::FatalRun => ("stopped, because a run could not start", "with --resume"),
        SweepEnd::WriteError => ("stopped, because a file could not be written", "with --resume"),
        SweepEnd::Interrupted => ("interrupted", "with --resume"),
    };
    let next = out.map(|out| {
        let out = shell_path(out);
        format!(": partial results are in {out}; to continue, repeat the command {how}")
    });
    let mut text = format!("{speed}{why}{}\n", next.unwrap_or_default());
    for RunRecord { scenario, seed, message, .. } in &outcome.interrupted {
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
