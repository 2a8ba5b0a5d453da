//! Parsing, translating and checking external histories.

mod anomalies;
mod etcd;
mod evidence;
mod examples;
mod failed;
mod false_passes;
mod kafka;
mod meaning;
mod numbers;
mod outside;
mod reference;
mod sessions;
mod times;
mod workloads;

use seedbed_checkers::Verdict;
use seedbed_histories::check::{CheckConfig, CheckResult, ModelKind, check_history};
use seedbed_histories::formats::{Source, read};

/// Reads a file in `tests/data`.
pub(crate) fn data(name: &str) -> String {
    let path = format!("{}/data/{name}", env!("CARGO_MANIFEST_DIR"));
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{path}: {error}"))
}

pub(crate) fn one_source(text: &str) -> Source {
    let mut sources = read(text, None).unwrap_or_else(|error| panic!("{error}\n{text}"));
    assert_eq!(sources.len(), 1);
    sources.remove(0)
}

/// Checks the single history in `text` against `model`.
pub(crate) fn checked(text: &str, model: &str) -> Result<CheckResult, String> {
    let config = CheckConfig::of(ModelKind::named(model).expect("a model"));
    check_history(&one_source(text), &config).map_err(|error| error.to_string())
}

/// Checks a history. `options` is `MODEL [LEVEL]`.
pub(crate) fn judged_at(source: &Source, options: &str) -> CheckResult {
    let (model, level) = options.split_once(' ').unzip();
    let mut config = CheckConfig::of(ModelKind::named(model.unwrap_or(options)).expect("a model"));
    if let Some(level) = level {
        config.level = config.model.level(level).expect("a level");
    }
    check_history(source, &config).unwrap_or_else(|error| panic!("{error}"))
}

/// `pass`, `unknown`, or the violated clause.
pub(crate) fn outcome(result: &CheckResult) -> &str {
    match &result.verdict {
        Verdict::Pass => "pass",
        Verdict::Unknown(_) => "unknown",
        Verdict::Fail(explanation) => &explanation.clause,
    }
}

/// Builds a `history.txt` from sequential operations, written as
/// `PROCESS F ARGUMENT[ = ANSWER]; ...`. The answer `?` stands for `info`, and may precede a value.
/// `!` stands for `fail`.
pub(crate) fn history(operations: &str) -> String {
    let expand = |operation: &str| {
        let (asked, answer) = operation.split_once(" = ").unwrap_or((operation, ""));
        let [process, f, argument] = asked.trim().splitn(3, ' ').collect::<Vec<_>>()[..] else {
            panic!("malformed operation `{operation}`")
        };
        let (kind, answer) = match answer {
            "" => ("ok", argument),
            "?" => ("info", argument),
            "!" => ("fail", argument),
            _ if answer.starts_with('?') => ("info", &answer[1..]),
            _ => ("ok", answer),
        };
        format!("{process} :invoke :{f} {argument}\n{process} :{kind} :{f} {answer}\n")
    };
    operations.split(';').map(expand).collect()
}
