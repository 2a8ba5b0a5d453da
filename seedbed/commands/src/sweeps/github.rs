//! Reports to GitHub Actions: an annotation for each unmet test, and a table in the job summary.

use std::env;
use std::fs::OpenOptions;
use std::io::Write as _;

use seedbed_scenarios::harness::text::escape;

use crate::Console;
use crate::junit::{TestResult, TestStatus};
use crate::text::plain;

/// A row of the job summary.
pub(super) struct SummaryRow<'a> {
    pub test: &'a TestResult,
    /// The number of seeds, if the test is a unit of the sweep.
    pub runs: Option<u64>,
    /// What the row says if the test has no findings.
    pub result: String,
}

/// Does nothing outside GitHub Actions.
pub(super) fn report(console: &Console, rows: &[SummaryRow<'_>]) {
    if env::var("GITHUB_ACTIONS").as_deref() != Ok("true") {
        return;
    }
    for row in rows.iter().filter(|row| row.test.is_unmet()) {
        annotate(console, row.test);
    }
    let Some(path) = env::var_os("GITHUB_STEP_SUMMARY") else { return };
    let file = OpenOptions::new().create(true).append(true).open(path);
    if let Err(error) = file.and_then(|mut file| file.write_all(table(rows).as_bytes())) {
        console.print_stderr(&format!("GITHUB_STEP_SUMMARY: {error}\n"));
    }
}

fn annotate(console: &Console, test: &TestResult) {
    let level = if test.status == TestStatus::Violated { "error" } else { "warning" };
    let title = escape_command(&test.name).replace(':', "%3A").replace(',', "%2C");
    let text = escape_command(&format!("{}\n{}", plain(test.findings.trim_end()), test.replay));
    console.print_stderr(&format!("{}{level} title={title}::{text}\n", console.verbatim("::")));
}

/// Escapes text for a workflow command, which must be one line.
fn escape_command(text: &str) -> String {
    text.trim_end().replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}

/// The blank lines keep the table apart from whatever else the step adds to the summary.
fn table(rows: &[SummaryRow<'_>]) -> String {
    let mut table = String::from("\n\n| scenario | seeds | |\n|---|---:|---|\n");
    for SummaryRow { test, runs, result } in rows {
        let mut cell = escape_markdown(result);
        if test.is_unmet() {
            cell = format!("<b>{}</b>", escape_markdown(&plain(test.findings.trim_end())));
            for command in test.replay.lines() {
                cell += &format!("<br><code>{}</code>", escape_markdown(command));
            }
        }
        let runs = runs.map(|runs| runs.to_string()).unwrap_or_default();
        table += &format!("| {} | {runs} | {cell} |\n", escape_markdown(&test.name));
    }
    table + "\n"
}

/// Keeps a text from meaning anything in a cell of a table. GitHub reads `$` as mathematics.
fn escape_markdown(text: &str) -> String {
    let mut escaped = String::new();
    for letter in escape(text).chars() {
        match letter {
            '\n' => escaped += "<br>",
            '\\' | '`' | '*' | '_' | '~' | '[' | ']' | '<' | '>' | '&' | '|' | '$' => {
                escaped += &format!("&#{};", u32::from(letter));
            }
            _ => escaped.push(letter),
        }
    }
    escaped
}
