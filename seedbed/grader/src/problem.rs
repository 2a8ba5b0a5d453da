//! The reason why a test gives no points.

use std::path::PathBuf;

use seedbed_commands::text::shell_path;
use serde::Serialize;
use textwrap::WordSplitter;

/// The width to which the text of a rule is wrapped.
const COLUMNS: usize = 100;
const NO_VERDICT: &str = "no verdict";

/// A test's shortest failing run, or another reason why it has no verdict.
#[derive(Clone, Debug, Default, Serialize)]
pub struct TestProblem {
    pub property: String,
    pub rule: String,
    /// Whether the run has broken that rule. Otherwise it is only the subject of the test.
    pub is_rule_certain: bool,
    pub message: String,
    /// A string, because JSON readers may round large numbers. Empty if no seed is the cause.
    pub seed: String,
    pub file: Option<PathBuf>,
    pub page: Option<PathBuf>,
    /// The file with all prints of a program, if it has any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log: Option<PathBuf>,
    pub replay: Option<String>,
    /// How the test is stricter than the course's own, if that may be the cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stricter: Option<String>,
}

impl TestProblem {
    pub fn nondeterministic(seed: u64) -> TestProblem {
        TestProblem {
            property: "deterministic".to_owned(),
            rule: "The handout: a solution uses no HashMap, thread, real clock or static variable."
                .to_owned(),
            is_rule_certain: true,
            message: "two runs of the same seed differ".to_owned(),
            seed: seed.to_string(),
            ..TestProblem::default()
        }
    }

    pub fn stuck(seed: u64, seconds: f64) -> TestProblem {
        TestProblem {
            property: "handler-returns".to_owned(),
            rule: "The handout: each method returns at once. Look for an endless loop.".to_owned(),
            is_rule_certain: true,
            message: format!("the run has not ended after {seconds:.0} s, so the grading stops"),
            seed: seed.to_string(),
            ..TestProblem::default()
        }
    }

    pub fn out_of_time() -> TestProblem {
        let message = "some seeds did not run: raise --for".to_owned();
        TestProblem { property: "time limit".to_owned(), message, ..TestProblem::default() }
    }

    pub fn unknown(seed: u64, why: &str) -> TestProblem {
        TestProblem { seed: seed.to_string(), ..TestProblem::without_verdict(why) }
    }

    /// The runs together lack a verdict, and no single seed is to blame.
    pub fn without_verdict(why: &str) -> TestProblem {
        let (property, message) = (NO_VERDICT.to_owned(), why.to_owned());
        TestProblem { property, message, ..TestProblem::default() }
    }

    pub fn is_unknown(&self) -> bool {
        self.property == NO_VERDICT
    }

    pub fn internal_error(seed: u64, why: &str) -> TestProblem {
        TestProblem { property: "internal error".to_owned(), ..TestProblem::unknown(seed, why) }
    }

    /// All that the student should read about it, as indented lines.
    pub fn describe(&self) -> String {
        let mut text = match self.seed.as_str() {
            "" => labelled("seen", &self.message),
            seed => labelled("seen", &format!("seed {seed}: {}", self.message)),
        };
        text += &self.describe_rule();
        for (label, path) in [("page", &self.page), ("log", &self.log)] {
            if let Some(path) = path {
                text += &copyable(label, &shell_path(path));
            }
        }
        text + &self.describe_replay()
    }

    pub fn describe_rule(&self) -> String {
        let rule = labelled(if self.is_rule_certain { "rule" } else { "topic" }, &self.rule);
        rule + &labelled("note", self.stricter.as_deref().unwrap_or_default())
    }

    pub fn describe_replay(&self) -> String {
        self.replay.as_deref().map(|command| copyable("replay", command)).unwrap_or_default()
    }
}

/// Wraps each line of a text. The first line starts with `first`, and all others are as indented.
pub fn wrapped(first: &str, content: &str) -> String {
    let rest = " ".repeat(first.len());
    let options = textwrap::Options::new(COLUMNS)
        .break_words(false)
        .word_splitter(WordSplitter::NoHyphenation);
    let mut text = String::new();
    for (number, line) in content.lines().enumerate() {
        let indent = if number == 0 { first } else { &rest };
        // An indented line is code or a log, which a break would spoil.
        text += &match line.starts_with(' ') {
            true => format!("{indent}{line}"),
            false => textwrap::fill(
                line,
                options.clone().initial_indent(indent).subsequent_indent(&rest),
            ),
        };
        text.push('\n');
    }
    text
}

/// The result is empty if `content` is.
fn labelled(label: &str, content: &str) -> String {
    wrapped(&format!("        {label:<8}"), content)
}

/// A path or a command stays on one line, so that it can be copied.
fn copyable(label: &str, content: &str) -> String {
    format!("        {label:<8}{content}\n")
}
