//! Parsing, translating and checking external histories.

mod anomalies;
mod etcd;
mod evidence;
mod examples;
mod false_passes;
mod kafka;
mod meaning;
mod outside;
mod reference;
mod sessions;
mod workloads;

use seedbed_checkers::Verdict;
use seedbed_judge::formats::{Source, read};
use seedbed_judge::judge::{Judgement, ModelKind, Question, judge};

/// Reads a file in `tests/data`.
pub(crate) fn data(name: &str) -> String {
    let path = format!("{}/tests/data/{name}", env!("CARGO_MANIFEST_DIR"));
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{path}: {error}"))
}

pub(crate) fn one_source(text: &str) -> Source {
    let mut sources = read(text, None).unwrap_or_else(|error| panic!("{error}\n{text}"));
    assert_eq!(sources.len(), 1);
    sources.remove(0)
}

/// Checks the single history in `text` against `model`.
pub(crate) fn judged(text: &str, model: &str) -> Result<Judgement, String> {
    let question = Question::of(ModelKind::named(model).expect("a model"));
    judge(&one_source(text), &question).map_err(|error| error.to_string())
}

/// Checks a history. `options` is `MODEL [LEVEL]`.
pub(crate) fn judged_at(source: &Source, options: &str) -> Judgement {
    let (model, level) = options.split_once(' ').unzip();
    let mut question = Question::of(ModelKind::named(model.unwrap_or(options)).expect("a model"));
    if let Some(level) = level {
        question.level = question.model.level(level).expect("a level");
    }
    judge(source, &question).unwrap_or_else(|error| panic!("{error}"))
}

/// `pass`, `unknown`, or the violated clause.
pub(crate) fn outcome(judgement: &Judgement) -> &str {
    match &judgement.verdict {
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
