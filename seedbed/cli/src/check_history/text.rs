//! The output of `check-history`.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use seedbed_checkers::Verdict as Answer;
use seedbed_commands::junit::{TestResult, TestStatus};
use seedbed_commands::text::{indented, push_field, shell_path};
use seedbed_commands::{Console, ModelList};
use seedbed_histories::check::{CheckConfig, CheckResult, Level, MODELS, ModelKind};
use seedbed_histories::formats::{Format as HistoryFormat, Locations};
use seedbed_reports::compare::verdict_name;
use seedbed_scenarios::run::Verdict;
use serde_json::{Map, Value, json};

/// Text output shows only the last operations of the evidence, up to this number.
const EVIDENCE_MAX: usize = 30;

/// A history with its result.
#[derive(Debug)]
pub struct CheckedHistory {
    /// The file.
    pub path: PathBuf,
    /// The name of the history, in a file with several.
    pub name: Option<String>,
    /// The format of the file.
    pub format: HistoryFormat,
    /// The meaning of the result's line numbers.
    pub locations: Locations,
    /// Assumptions that the parser made.
    pub notes: Vec<String>,
    /// The checker's result.
    pub result: CheckResult,
}

impl CheckedHistory {
    /// The equivalent run verdict.
    pub fn verdict(&self) -> Verdict {
        match &self.result.verdict {
            Answer::Fail(_) => Verdict::Fail,
            Answer::Unknown(_) => Verdict::Unknown,
            Answer::Pass if self.result.counts.ok == 0 => Verdict::Unknown,
            Answer::Pass => Verdict::Pass,
        }
    }

    fn title(&self) -> String {
        let name = self.name.as_ref().map(|name| format!(": {name}")).unwrap_or_default();
        format!("{}{name}", self.path.display())
    }

    /// The result for `--junit`.
    pub fn to_test(&self) -> TestResult {
        let (status, findings) = match &self.result.verdict {
            Answer::Fail(why) => (TestStatus::Violated, format!("{}: {}", why.clause, why.summary)),
            Answer::Unknown(reason) => (TestStatus::Unknown, reason.to_string()),
            Answer::Pass if self.verdict() == Verdict::Unknown => {
                (TestStatus::Unknown, "no operation succeeded".to_owned())
            }
            Answer::Pass => (TestStatus::AsExpected, String::new()),
        };
        TestResult::new(&self.title(), status, findings)
    }

    /// Formats the result as text. `html` is the timeline file, if one was requested.
    pub fn describe(&self, console: &Console, config: &CheckConfig, html: Option<&Path>) -> String {
        let CheckResult { counts, spent, measures, timeline, notes, .. } = &self.result;
        let (model, level) = (config.model.name, config.level.name());
        let word = console.verdict(self.verdict());
        let mut text = format!("{word} {}   {model} {level}\n", self.title());
        text += &self.describe_verdict();
        let mut line = |name: &str, content: String| push_field(&mut text, name, &content);
        let (ok, fail, info, format) = (counts.ok, counts.fail, counts.info, self.format);
        line("operations", format!("{ok} ok, {fail} fail, {info} info ({format})"));
        let mut numbers = Vec::new();
        for (name, value) in measures {
            let title = name.replace('_', " ");
            match value {
                Value::Array(names) if names.iter().all(Value::is_string) => {
                    let names: Vec<&str> = names.iter().filter_map(Value::as_str).collect();
                    line(name, if names.is_empty() { "nothing".into() } else { names.join(", ") });
                }
                Value::Object(quantiles) => line(&title, durations(quantiles).unwrap_or_default()),
                Value::Array(_) | Value::Null => {}
                number => numbers.push(format!("{title} {number}")),
            }
        }
        line("counted", numbers.join(", "));
        if let Some(spent) = spent {
            let (steps, states, budget) = (spent.steps, spent.states, config.budget);
            let (steps_max, states_max) = (budget.steps, budget.states);
            line(
                "search",
                format!("{steps} of {steps_max} steps, {states} of {states_max} stored states"),
            );
        }
        for note in self.notes.iter().chain(notes) {
            line("note", note.clone());
        }
        match html {
            Some(path) if timeline.is_some() => line("timeline", path.display().to_string()),
            _ => {
                if let Some((name, options)) = self.next_step(config) {
                    let (program, path) = (&console.program, shell_path(&self.path));
                    let command =
                        format!("{program} check-history {path} --model {model} --level {level}");
                    line(name, format!("{command} {options}"));
                }
            }
        }
        text
    }

    /// The reason for the verdict, with the operations that show it.
    fn describe_verdict(&self) -> String {
        let CheckResult { verdict, evidence_lines, counts, .. } = &self.result;
        let mut text = String::new();
        match verdict {
            Answer::Pass if counts.total() == 0 => {
                text += "     the history is empty, so nothing was checked\n";
            }
            Answer::Pass if counts.ok == 0 => {
                text += "     no operation succeeded, so nothing was checked\n";
            }
            Answer::Pass => {}
            Answer::Unknown(reason) => text += &format!("     {reason}\n"),
            Answer::Fail(explanation) => {
                let summary = format!("{}: {}", explanation.clause, explanation.summary);
                text += &indented(&summary, 5);
                let place = |lines: &_| self.locations.describe(*lines);
                let places: Vec<String> = evidence_lines.iter().map(place).collect();
                let width = places.iter().map(String::len).max().unwrap_or(0);
                let hidden = places.len().saturating_sub(EVIDENCE_MAX);
                if hidden > 0 {
                    let _ = writeln!(text, "       ({hidden} omitted; `--format json` lists all)");
                }
                for (evidence, place) in explanation.operations.iter().zip(&places).skip(hidden) {
                    let _ = writeln!(text, "       {place:width$}  {}", evidence.line);
                }
            }
        }
        text
    }

    /// A suggested follow-up command: its label and its extra options.
    fn next_step(&self, config: &CheckConfig) -> Option<(&'static str, String)> {
        match &self.result.verdict {
            Answer::Fail(_) if self.result.timeline.is_some() => {
                Some(("timeline", "--out history.html".to_owned()))
            }
            Answer::Unknown(reason) if reason.is_out_of_budget => {
                let spent = self.result.spent.unwrap_or_default();
                let budget = config.budget;
                let raise = if spent.states >= budget.states {
                    format!("--budget-states {}", budget.states.saturating_mul(10))
                } else {
                    format!("--budget-steps {}", budget.steps.saturating_mul(10))
                };
                Some(("retry", raise))
            }
            Answer::Fail(_) | Answer::Unknown(_) | Answer::Pass => None,
        }
    }

    fn to_json(&self) -> Value {
        let CheckResult { verdict, evidence_lines, counts, spent, measures, notes, .. } =
            &self.result;
        let notes = [&self.notes[..], notes].concat();
        let (reason, explanation) = match verdict {
            Answer::Pass => (None, None),
            Answer::Unknown(reason) => (Some(reason), None),
            Answer::Fail(explanation) => {
                let operations = explanation.operations.iter().zip(evidence_lines);
                let operations = operations.map(|(evidence, (begin, end))| {
                    if self.locations == Locations::Lines {
                        json!({ "text": evidence.line, "line": begin, "end_line": end })
                    } else {
                        let place = self.locations.describe((*begin, *end));
                        json!({ "text": evidence.line, "place": place })
                    }
                });
                let explanation = json!({
                    "clause": explanation.clause,
                    "summary": explanation.summary,
                    "operations": operations.collect::<Value>(),
                });
                (None, Some(explanation))
            }
        };
        json!({
            "file": self.path.display().to_string(),
            "name": self.name,
            "format": self.format.name(),
            "verdict": verdict_name(self.verdict()),
            "reason": reason,
            "explanation": explanation,
            "operations": { "ok": counts.ok, "fail": counts.fail, "info": counts.info },
            "spent": spent,
            "measures": measures,
            "notes": notes,
        })
    }
}

/// Formats duration quantiles. Returns `None` if there are no samples.
fn durations(quantiles: &Map<String, Value>) -> Option<String> {
    let milliseconds = |name: &str| {
        let nanos = quantiles.get(name)?.as_u64()?;
        Some(format!("{}.{:03} ms", nanos / 1_000_000, nanos / 1_000 % 1_000))
    };
    let count = quantiles.get("count")?.as_u64().filter(|count| *count > 0)?;
    let (half, most) = (milliseconds("p50_ns")?, milliseconds("p99_ns")?);
    let greatest = milliseconds("greatest_ns")?;
    Some(format!("p50 {half}, p99 {most}, max {greatest} (n={count})"))
}

/// All results as one JSON object.
pub fn to_json(all: &[CheckedHistory], config: &CheckConfig) -> Value {
    json!({
        "format_version": 1,
        "model": config.model.name,
        "level": config.level.name(),
        "budget": config.budget,
        "histories": all.iter().map(CheckedHistory::to_json).collect::<Value>(),
    })
}

/// The content of `list models`.
pub const MODEL_LIST: ModelList = ModelList { items: model_items, describe: describe_models };

fn model_items() -> Vec<Value> {
    let level_json = |level: Level| json!({ "name": level.name(), "about": level.about() });
    let model_json = |model: &ModelKind| {
        let levels: Value = model.levels().into_iter().map(level_json).collect();
        json!({ "name": model.name, "about": model.about, "levels": levels })
    };
    MODELS.iter().map(model_json).collect()
}

fn describe_models() -> String {
    let mut text = String::from("models (the first level is the default):\n");
    let width = MODELS.iter().map(|model| model.name.len()).max().unwrap_or(0);
    let mut levels = Vec::new();
    for model in MODELS {
        let names: Vec<&str> = model.levels().iter().map(|level| level.name()).collect();
        let _ = writeln!(text, "  {:width$}  {}", model.name, model.about);
        let _ = writeln!(text, "  {:width$}    {}", "", names.join(", "));
        for level in model.levels() {
            if !levels.contains(&level) {
                levels.push(level);
            }
        }
    }
    let width = levels.iter().map(|level| level.name().len()).max().unwrap_or(0);
    let row = |(name, about)| format!("  {name:width$}  {about}\n");
    let levels = levels.iter().map(|level| row((level.name(), level.about())));
    let formats = HistoryFormat::ALL.iter().map(|format| row((format.name(), format.about())));
    let (levels, formats) = (levels.collect::<String>(), formats.collect::<String>());
    text + &format!("levels:\n{levels}formats:\n{formats}")
}
