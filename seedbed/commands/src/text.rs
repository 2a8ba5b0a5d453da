//! Output formatting shared by several commands.

use std::fmt::Write as _;
use std::path::Path;

use seedbed_reports::align_columns;
use seedbed_scenarios::failure::{Failure, FailureReport};
pub use seedbed_scenarios::harness::text::{panic_help, push_field, shell_path, shell_word};
use seedbed_scenarios::load::Unit;
use seedbed_scenarios::run::{CheckReport, RUN_PANICKED, RunRecord, Verdict};
use seedbed_scenarios::sweep::{Description, service_table};
use seedbed_scenarios::util::text::abridge_values;
pub use seedbed_scenarios::util::text::{plain, seconds};
use seedbed_sim::VecMap;
use seedbed_sim::runtime::Activity;
use serde_json::Value;

use crate::Console;
use crate::pages::has_page;
use crate::pasteable::permissions;

/// The width to which text is wrapped.
const COLUMNS: usize = 100;
/// The column at which [`push_field`] begins the content.
const FIELD_COLUMN: usize = 13;

/// The column at which the message of a failure begins.
pub(crate) const MESSAGE_COLUMN: usize = 5;

/// A failing run, as the terminal shows it.
pub struct FailureBlock<'a> {
    /// The failure.
    pub report: &'a FailureReport,
    /// The name of the scenario.
    pub name: &'a str,
    /// The failure file, which may not exist yet.
    pub path: &'a Path,
    /// In a sweep: the number of seeds that fail in this way, and that of all seeds.
    pub frequency: Option<(u64, u64)>,
    /// Whether to add the signature, the faults in force and the other commands.
    pub is_verbose: bool,
}

impl<'a> FailureBlock<'a> {
    /// The short block of a single run.
    pub fn new(report: &'a FailureReport, name: &'a str, path: &'a Path) -> FailureBlock<'a> {
        FailureBlock { report, name, path, frequency: None, is_verbose: false }
    }

    /// Says what failed, why, and what to run next.
    pub fn describe(&self, console: &Console) -> String {
        self.opening(console) + &self.story() + &self.closing(console)
    }

    /// What failed. Only for an application does this need the explanation.
    pub(crate) fn opening(&self, console: &Console) -> String {
        let FailureReport { failure, conditions, excerpt, .. } = self.report;
        let mut text = self.headline(console);
        text.extend(excerpt.get().map(|excerpt| excerpt.damage.as_str()));
        text += &message_lines(&failure.message);
        text + &indented(&plain(&conditions.join("\n")), MESSAGE_COLUMN)
    }

    /// The key events. Empty if the failure has no page.
    pub(crate) fn story(&self) -> String {
        self.report.excerpt.get().map(|excerpt| excerpt.story.clone()).unwrap_or_default()
    }

    /// The details, and what to run next.
    pub(crate) fn closing(&self, console: &Console) -> String {
        let FailureReport { failure, faults_active, excerpt, .. } = self.report;
        let mut text = String::new();
        if self.is_verbose {
            text.extend(excerpt.get().map(|excerpt| excerpt.details.as_str()));
        }
        if self.is_verbose || excerpt.get().is_none() {
            push_wrapped(&mut text, "in force", &faults_active.join("; "));
        }
        push_field(&mut text, "help", panic_help(failure));
        text + &describe_imports(failure) + &self.commands(console)
    }

    fn headline(&self, console: &Console) -> String {
        let (name, failure) = (self.name, &self.report.failure);
        let Failure { seed, property, .. } = failure;
        let (verdict, verb) = match failure.is_too_slow() {
            true => (console.yellow("UNKNOWN"), "end"),
            false => (console.red("FAIL"), "fail"),
        };
        let time = seconds(failure.virtual_time_ns);
        let mut text = format!("{verdict} {name} seed {seed}   {property}   t={time}");
        match self.frequency {
            None | Some((_, 1)) => {}
            Some((1, of)) => _ = write!(text, "   (1 of {of} seeds {verb}s this way)"),
            Some((seeds, of)) => {
                _ = write!(
                    text,
                    "   ({seeds} of {of} seeds {verb} this way; this is the shortest)"
                );
            }
        }
        text + "\n"
    }

    fn commands(&self, console: &Console) -> String {
        let failure = &self.report.failure;
        let arguments = shell_path(self.path) + &permissions(failure);
        let command = |name: &str| format!("{} {name} {arguments}", console.program);
        let mut text = String::new();
        if self.is_verbose {
            push_field(&mut text, "signature", &failure.signature);
            for name in ["replay", "inspect", "shrink"] {
                push_field(&mut text, name, &command(name));
            }
            if failure.external.is_some() {
                push_field(&mut text, "all logs", &command("export --to log"));
            }
        }
        if has_page(self.report) {
            push_field(&mut text, "page", &shell_path(&self.path.with_extension("html")));
        }
        // A panic outside a handler leaves no trace to explain.
        let next = if failure.property == RUN_PANICKED { "replay" } else { "explain" };
        push_field(&mut text, "next", &command(next));
        text
    }
}

/// Names the variables that a replay needs.
fn describe_imports(failure: &Failure) -> String {
    let mut text = String::new();
    let imported = Vec::from_iter(failure.permissions().variables);
    if !imported.is_empty() {
        let note = format!(
            "seedbed has not stored {}, so a replay needs the same values.",
            imported.join(", ")
        );
        push_wrapped(&mut text, "variables", &note);
    }
    text
}

/// The table of an application's services, below `title`. Empty without services.
pub fn describe_services(title: &str, services: &VecMap<String, Activity>, runs: u64) -> String {
    let mut rows = service_table(services, runs);
    // The exits are too long to align them to the right.
    let exits = Vec::from_iter(rows.iter_mut().filter_map(Vec::pop));
    let mut text = if rows.is_empty() { String::new() } else { format!("{title}\n") };
    for (counts, exits) in align_columns(&rows).iter().zip(exits) {
        let _ = writeln!(text, "  {counts}  {}", wrap(&exits, counts.len() + 4));
    }
    text
}

/// The field `defaults`. Empty unless seedbed has completed the scenario.
pub fn describe_defaults(description: &Description) -> String {
    let fields = description.defaults.iter().map(|(key, text)| format!("{key}: {text}"));
    let mut lines: Vec<String> = fields.collect();
    if !lines.is_empty() {
        lines.push("validate --print shows the scenario with these defaults filled in".to_owned());
    }
    let mut text = String::new();
    push_wrapped(&mut text, "defaults", &lines.join("\n"));
    text
}

pub(crate) const WITH_DEFAULT_WORKLOAD: &str = "with the default workload";

/// Adds to the last line of the output that seedbed has chosen the workload, if it has.
pub fn conclude_with_defaults(console: &Console, units: &[Unit]) {
    if units.iter().any(|unit| unit.scenario.defaulted.contains(&"workloads")) {
        console.conclude(WITH_DEFAULT_WORKLOAD.to_owned());
    }
}

/// The scenario that a seed has generated.
pub fn describe_generated(scenario: &Value) -> String {
    format!("// The seed has generated this scenario.\n{}", scenario_text(scenario))
}

/// A scenario as valid JSON, with one field or fault per line.
fn scenario_text(scenario: &Value) -> String {
    let mut lines = Vec::new();
    for (name, value) in scenario.as_object().into_iter().flatten() {
        let items = value.as_array().filter(|items| items.len() > 1 && items[0].is_object());
        let text = match items {
            _ if name == "$schema" => continue,
            Some(items) => {
                let items: Vec<String> = items.iter().map(Value::to_string).collect();
                format!("[\n    {}\n  ]", items.join(",\n    "))
            }
            None => value.to_string(),
        };
        lines.push(format!("  \"{name}\": {text}"));
    }
    format!("{{\n{}\n}}\n", lines.join(",\n"))
}

/// Indents every line of a text.
pub fn indented(text: &str, columns: usize) -> String {
    text.lines().map(|line| format!("{:columns$}{line}\n", "")).collect()
}

/// Like [`push_field`], and wraps the content. A command must stay on one line, so it is never
/// passed here.
pub fn push_wrapped(text: &mut String, name: &str, content: &str) {
    push_field(text, name, &wrap(content, FIELD_COLUMN));
}

/// Joins items with commas for [`push_wrapped`]. Breaks lines between the items, so that a name
/// stays beside its value.
pub fn wrap_list(items: impl IntoIterator<Item = String>) -> String {
    let mut lines: Vec<String> = Vec::new();
    for item in items {
        match lines.last_mut() {
            Some(line) if FIELD_COLUMN + line.len() + ", ".len() + item.len() < COLUMNS => {
                *line += &format!(", {item}");
            }
            _ => lines.push(item),
        }
    }
    lines.join(",\n")
}

/// Wraps a text that begins at the column `indent`. The further lines begin there too.
pub fn wrap(text: &str, indent: usize) -> String {
    let layout = textwrap::Options::new(COLUMNS.saturating_sub(indent))
        .break_words(false)
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    textwrap::wrap(text, layout).join(&format!("\n{:indent$}", ""))
}

/// The fields `checked` and `skipped`, without optional checks.
pub fn describe_checks(report: Option<&CheckReport>) -> String {
    describe_all_checks(report.map(CheckReport::without_optional).as_ref())
}

/// The same fields for `-v`.
pub fn describe_all_checks(report: Option<&CheckReport>) -> String {
    let mut text = String::new();
    if let Some(report) = report {
        push_wrapped(&mut text, "checked", &report.describe_checked());
        push_wrapped(&mut text, "skipped", &report.describe_skipped().join("\n"));
    }
    text
}

/// A run's message below its headline. The later lines may quote a program, so they keep their
/// backticks.
pub fn message_lines(message: &str) -> String {
    let message = abridge_values(message);
    let (first, rest) = message.split_once('\n').unwrap_or((&message, ""));
    indented(&plain(first), MESSAGE_COLUMN) + &indented(rest, MESSAGE_COLUMN)
}

/// Says how a run has ended, for a command that expected another result. An unknown run gives its
/// reason, such as a missing program.
pub fn describe_other_result(record: &RunRecord) -> String {
    let property = record.property.as_deref().unwrap_or_default();
    let result = match record.verdict {
        Verdict::Pass => "violates no property".to_owned(),
        Verdict::Fail => format!("violates {property}"),
        Verdict::Unknown => format!("has an unknown result ({property})"),
    };
    let reason = record.message.as_ref().map(|message| format!(": {}", plain(message)));
    format!("{} seed {} {result}{}", record.scenario, record.seed, reason.unwrap_or_default())
}
