//! Each model has three examples: a valid history in seedbed's format, the same history in Jepsen's
//! format, and a history with a violation.

use std::fmt;

use seedbed_checkers::{
    CounterOp, KvOp, LogOp, QueueOp, RegisterOp, SetOp, StackOp, Value, Verdict, VersionedKvOp,
};
use seedbed_checkers_extra::MessageOp;
use seedbed_checkers_extra::transactions::TransactionOp;
use seedbed_histories::check::{CheckConfig, Level, MODELS, ModelKind, check_history};
use seedbed_histories::formats::typed::{IdOp, Translate, typed};
use serde::de::DeserializeOwned;

use super::{checked, data, one_source};

#[test]
fn examples_hold_at_every_level() {
    for model in MODELS {
        for level in model.levels() {
            let config = CheckConfig { level, ..CheckConfig::of(model) };
            let result = check_history(&one_source(model.example), &config).unwrap();
            let name = level.name();
            match &result.verdict {
                Verdict::Pass => {}
                // The example uses compare-and-set, but these levels support only reads and writes.
                Verdict::Unknown(reason) if ["cas-register", "kv"].contains(&model.name) => {
                    assert!(
                        reason.message.contains("only reads and writes of registers"),
                        "{reason}"
                    );
                }
                other => panic!("{} {name}: {other}", model.name),
            }
            assert!(result.counts.total() > 3, "{} {name}", model.name);
        }
    }
}

#[test]
fn violations_report_their_lines() {
    // The model `etcd` has a format of its own.
    for model in MODELS.iter().filter(|model| model.name != "etcd") {
        let good = checked(&data(&format!("models/{}-good.edn", model.name)), model.name).unwrap();
        assert_eq!(good.verdict, Verdict::Pass, "{}", model.name);
        let text = data(&format!("models/{}-bad.edn", model.name));
        let bad = checked(&text, model.name).unwrap();
        let Verdict::Fail(explanation) = &bad.verdict else { panic!("{}: {bad:?}", model.name) };
        assert_eq!(explanation.operations.len(), bad.evidence_lines.len());
        for (begin, end) in &bad.evidence_lines {
            let lines: Vec<&str> = text.lines().collect();
            assert!(lines[begin - 1].contains(":invoke"), "{}: line {begin}", model.name);
            assert!(end.is_none_or(|end| !lines[end - 1].contains(":invoke")), "{}", model.name);
        }
    }
}

/// Asserts that both formats of the example parse to the same typed history.
fn same<O>(model: &str)
where
    O: Translate + DeserializeOwned + PartialEq + Clone + fmt::Debug,
    O::Ret: DeserializeOwned + PartialEq + fmt::Debug,
{
    let example = ModelKind::named(model).unwrap().example;
    let ours = typed::<O>(&one_source(example)).unwrap();
    let theirs = typed::<O>(&one_source(&data(&format!("models/{model}-good.edn")))).unwrap();
    assert_eq!(ours.history, theirs.history, "{model}");
    assert_eq!(ours.lines, theirs.lines, "{model}");
}

#[test]
fn examples_mean_the_same_in_both_formats() {
    same::<RegisterOp<Value>>("register");
    same::<RegisterOp<Value>>("cas-register");
    same::<KvOp<Value, Value>>("kv");
    same::<VersionedKvOp<Value, Value>>("versioned-kv");
    same::<CounterOp>("counter");
    same::<SetOp<Value>>("set");
    same::<QueueOp<Value>>("queue");
    same::<StackOp<Value>>("stack");
    same::<LogOp<Value>>("log");
    same::<TransactionOp<Value, Value>>("list-append");
    same::<TransactionOp<Value, Value>>("rw-register");
    same::<MessageOp<Value, Value>>("message-log");
    same::<IdOp>("unique-ids");
    // Lock and bank are omitted: Jepsen records a refusal as a failure, not as a result.
}

#[test]
fn models_and_levels_have_names_of_their_own() {
    let mut names: Vec<&str> = MODELS.iter().map(|model| model.name).collect();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), MODELS.len());
    for model in MODELS {
        let mut names: Vec<&str> = model.levels().into_iter().map(Level::name).collect();
        for (level, name) in model.levels().into_iter().zip(&names) {
            assert_eq!(model.level(name), Some(level));
            assert_eq!(model.level(&name.to_uppercase()), Some(level));
            assert!(!level.about().is_empty());
        }
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), model.levels().len(), "{}", model.name);
    }
    let transactions = ModelKind::named("rw-register").unwrap();
    assert_eq!(transactions.level("PL-3"), transactions.level("serializable"));
    assert_eq!(ModelKind::named("register").unwrap().level("PL-3"), None);
}
