//! Parsing, translating and checking external histories.

mod anomalies;
mod examples;
mod meaning;
mod outside;
mod reference;
mod workloads;

use seedbed_checkers::formats::{Source, read};
use seedbed_checkers::judge::{Judgement, ModelKind, Question, judge};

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
