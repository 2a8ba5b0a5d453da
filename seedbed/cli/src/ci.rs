//! Reports results to CI services as a JUnit file, or as GitHub annotations and a summary table.

use std::env;
use std::fs::OpenOptions;
use std::io::{self, Write as _};

use seedbed_reports::escape_xml;
use seedbed_scenarios::format::Errors;
use seedbed_scenarios::sweep::{Finding, SweepOutcome, SweepPlan};

use crate::Console;
use crate::commands::unit_name;
use crate::text::replay_command;

/// The JUnit result of a unit: `(element name, unexpected findings, replay command)`. Each finding
/// is on its own line.
///
/// The element is:
/// - `failure` for a violation
/// - `error` if the runs proved nothing
/// - `skipped` if a shard leaves the judgement to `merge`
/// - empty if the result is as expected
type TestResult = (&'static str, String, String);

fn result_of(unit: usize, console: &Console, outcome: &SweepOutcome) -> TestResult {
    let judgement = &outcome.judgements[unit];
    let broken = outcome.broken.iter().filter(|broken| broken.unit == unit);
    let mut findings: Vec<String> =
        broken.map(|broken| format!("seed {} is non-deterministic", broken.seed)).collect();
    let is_violated = !findings.is_empty() || judgement.findings.iter().any(|it| it.is_violation);
    findings.extend(judgement.findings.iter().map(|it| it.text.clone()));
    let element = match (findings.is_empty(), is_violated) {
        (true, _) if judgement.as_expected.is_none() => "skipped",
        (true, _) => "",
        (false, true) => "failure",
        (false, false) => "error",
    };
    let written = outcome.written.iter().find(|written| written.job.unit == unit);
    let replay = written.map(|written| replay_command(console, &written.path)).unwrap_or_default();
    (element, findings.join("\n"), replay)
}

/// A JUnit file in which each scenario is a test.
pub fn junit(
    console: &Console,
    plan: &SweepPlan,
    outcome: &SweepOutcome,
    invalid: &[Errors],
    unreached: &[Finding],
) -> String {
    let mut cases = String::new();
    let mut add_error = |name: &str, message: &str| {
        let name = escape_xml(name);
        let error = format!("<error message=\"{}\"/>", escape_xml(message));
        cases +=
            &format!("    <testcase name=\"{name}\" classname=\"{name}\">{error}</testcase>\n");
    };
    for report in invalid.iter().map(|errors| errors.list()[0].report()) {
        add_error(report.file.as_deref().unwrap_or("unreadable file"), &report.to_string());
    }
    for (index, finding) in unreached.iter().enumerate() {
        add_error(&format!("require-reached {}", index + 1), &finding.text);
    }
    for (index, unit) in plan.units.iter().enumerate() {
        let (element, findings, replay) = result_of(index, console, outcome);
        let name = escape_xml(&unit_name(plan, unit));
        let (class, seconds) = (escape_xml(&unit.scenario.name), outcome.seconds[index]);
        let message = escape_xml(findings.lines().next().unwrap_or_default());
        let text = escape_xml(&format!("{findings}\n{replay}"));
        let result = match element {
            "" => String::new(),
            "skipped" => "<skipped/>".to_owned(),
            _ => format!("<{element} message=\"{message}\">{text}</{element}>"),
        };
        cases += &format!(
            "    <testcase name=\"{name}\" classname=\"{class}\" time=\"{seconds:.3}\">{result}\
             </testcase>\n"
        );
    }
    // Escaping removes every `<` from the texts, so this pattern matches only XML tags.
    let count = |element: &str| cases.matches(&format!("<{element}")).count();
    let counts = format!(
        "tests=\"{}\" failures=\"{}\" errors=\"{}\" skipped=\"{}\"",
        count("testcase"),
        count("failure"),
        count("error"),
        count("skipped")
    );
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
         <testsuites name=\"seedbed\" {counts}>\n  <testsuite name=\"scenarios\" {counts}>\n\
         {cases}  </testsuite>\n</testsuites>\n"
    )
}

/// Reports to GitHub Actions, if the sweep runs there. Writes an annotation to stderr for each
/// scenario with an unexpected result, and adds a table to the job summary.
pub fn report_to_github(
    console: &Console,
    plan: &SweepPlan,
    outcome: &SweepOutcome,
) -> io::Result<()> {
    if env::var("GITHUB_ACTIONS").as_deref() != Ok("true") {
        return Ok(());
    }
    let mut page = String::from("| scenario | seeds | |\n|---|---:|---|\n");
    for (index, unit) in plan.units.iter().enumerate() {
        let (name, runs) = (unit_name(plan, unit), outcome.judgements[index].runs);
        let (element, findings, replay) = result_of(index, console, outcome);
        let result = match element {
            "" => "as expected".to_owned(),
            "skipped" => "not judged here".to_owned(),
            _ => {
                let level = if element == "failure" { "error" } else { "warning" };
                let title = escape_command(&name).replace(':', "%3A").replace(',', "%2C");
                let text = escape_command(&format!("{findings}\n{replay}"));
                let command = console.verbatim("::");
                console.print_stderr(&format!("{command}{level} title={title}::{text}\n"));
                let cell = findings.replace('|', "\\|").replace('\n', "<br>");
                format!("**{cell}** `{replay}`")
            }
        };
        page += &format!("| {name} | {runs} | {result} |\n");
    }
    let Some(path) = env::var_os("GITHUB_STEP_SUMMARY") else { return Ok(()) };
    OpenOptions::new().create(true).append(true).open(path)?.write_all(page.as_bytes())
}

/// Escapes text for a GitHub workflow command, which must be one line.
fn escape_command(text: &str) -> String {
    text.trim_end().replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}
