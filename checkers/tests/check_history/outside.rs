//! Regression tests for histories from other tools that seedbed once misread.

use seedbed_checkers::Verdict;
use seedbed_histories::check::{CheckConfig, CheckResult, ModelKind, check_history};

use super::{checked, data, judged_at, one_source};

fn outside(name: &str) -> String {
    data(&format!("outside/{name}"))
}

/// Checks a file. `model` is `MODEL [LEVEL]`.
fn judged_as(name: &str, model: &str) -> CheckResult {
    judged_at(&one_source(&outside(name)), model)
}

#[test]
fn valid_histories_pass() {
    let right = [
        ("failed-cas.edn", "cas-register"),
        ("history.txt", "register"),
        ("jepsen.log", "register"),
        ("counter-nil.edn", "counter"),
        ("versioned-register.edn", "register"),
        ("versioned-register.edn", "cas-register"),
        ("versioned-register.edn", "versioned-kv"),
        ("keyed-without-reads.edn", "cas-register"),
        ("keyed-answer-without-key.edn", "set"),
        ("cas-of-three.edn", "kv"),
        ("cas-of-three.edn", "cas-register"),
        ("kafka-ok.edn", "message-log"),
        ("broadcast-ok.edn", "set rules"),
        ("drain.edn", "queue"),
        ("drain.edn", "queue rules"),
        ("transactions-by-other-names.edn", "rw-register"),
    ];
    for (name, model) in right {
        let verdict = judged_as(name, model).verdict;
        assert_eq!(verdict, Verdict::Pass, "{name} as {model}: {verdict}");
    }
}

/// These files have one write each, in a form that seedbed once refused.
#[test]
fn single_writes_are_read() {
    let writes = [
        ("no-process.edn", "list-append"),
        ("client-for-process.json", "kv"),
        ("time_ns-in-maps.json", "register"),
        ("cut-off.edn", "register"),
    ];
    for (name, model) in writes {
        let result = judged_as(name, model);
        assert_eq!(result.counts.total(), 1, "{name} as {model}");
        assert!(!matches!(result.verdict, Verdict::Fail(_)), "{name} as {model}");
    }
}

#[test]
fn invalid_histories_fail() {
    let wrong = [
        ("only-ends.edn", "list-append"),
        ("kafka-lost.edn", "message-log"),
        ("broadcast-lost.edn", "set rules"),
        ("future-read.json", "list-append read-committed"),
        ("mutex-without-owner.edn", "lock"),
        ("began-with-0.edn", "register"),
        ("number-read-as-text.edn", "register"),
    ];
    for (name, model) in wrong {
        let verdict = judged_as(name, model).verdict;
        assert!(matches!(verdict, Verdict::Fail(_)), "{name} as {model}: {verdict}");
    }
}

#[test]
fn notes_say_what_else_a_file_may_mean() {
    let notes = |name: &str, model: &str| judged_as(name, model).notes.join("\n");
    assert!(notes("failed-cas.edn", "cas-register").contains("without an error (1)"));
    assert!(notes("began-with-0.edn", "register").contains("passes with `--initial 0`"));
    assert!(notes("number-read-as-text.edn", "register").contains("83 was written as a number"));
    let cut_off = one_source(&outside("cut-off.edn"));
    assert_eq!(cut_off.notes, ["the last record, on line 2, is cut off and was ignored"]);
    let transactions = one_source(&outside("transactions-by-other-names.edn"));
    assert_eq!(transactions.operation_names(), ["txn"]);
    assert_eq!(judged_as("nothing-succeeded.edn", "register").counts.ok, 0);
    let Verdict::Fail(explanation) = judged_as("mutex-without-owner.edn", "lock").verdict else {
        panic!("two clients hold the lock");
    };
    assert_eq!(explanation.summary, "c1 acquired the lock while c0 held it");
}

/// The file uses Knossos' `:read` and `:write` on registers whose initial value is 0.
#[test]
fn transactions_may_begin_with_a_value() {
    let source = one_source(&outside("read-write-micro-ops.edn"));
    let mut config = CheckConfig::of(ModelKind::named("rw-register").expect("a model"));
    let found = check_history(&source, &config).unwrap().verdict;
    assert!(matches!(found, Verdict::Fail(_)), "no transaction wrote 0: {found}");
    config.initial = Some(0.into());
    assert_eq!(check_history(&source, &config).unwrap().verdict, Verdict::Pass);
}

/// Shows that the files are really checked: changing one value makes each fail.
#[test]
fn a_changed_answer_is_found_in_every_form() {
    let changes = [
        ("history.txt", "register", ":ok\t:read\t1", ":ok\t:read\t7"),
        (
            "versioned-register.edn",
            "versioned-kv",
            ":read, :value [0 [1 4]]",
            ":read, :value [0 [1 5]]",
        ),
        ("keyed-answer-without-key.edn", "set", ":read, :value [0 1]", ":read, :value [0 1 2]"),
        ("drain.edn", "queue", ":drain, :value [2]", ":drain, :value [1]"),
        ("counter-nil.edn", "counter", ":ok, :f :read, :value nil", ":ok, :f :read, :value 3"),
    ];
    for (name, model, right, wrong) in changes {
        let text = outside(name);
        assert!(text.contains(right), "{name}");
        let verdict = checked(&text.replace(right, wrong), model).unwrap().verdict;
        assert!(matches!(verdict, Verdict::Fail(_)), "{name} as {model}: {verdict}");
    }
}

/// The history is invalid under either interpretation of a failed compare-and-set.
#[test]
fn a_violation_under_both_interpretations_fails() {
    let text = outside("failed-cas.edn").replace(":read, :value 1", ":read, :value 7");
    let result = checked(&text, "cas-register").unwrap();
    assert!(matches!(result.verdict, Verdict::Fail(_)), "no operation wrote 7");
}

/// The evidence stays small although thousands of writes precede the stale read.
#[test]
fn a_stale_read_is_shown_with_few_operations() {
    let mut text = String::new();
    for time in 0..10_000 {
        let value = time % 5;
        for kind in ["invoke", "ok"] {
            text += &format!("{{:process 0, :type :{kind}, :f :write, :value {value}}}\n");
        }
    }
    text += "{:process 1, :type :invoke, :f :read}\n{:process 1, :type :ok, :f :read, :value 2}";
    let Verdict::Fail(explanation) = checked(&text, "register").unwrap().verdict else {
        panic!("the last value written is 4");
    };
    assert_eq!(explanation.operations.len(), 3, "{explanation:?}");
}

#[test]
fn a_current_value_with_an_old_version_does_not_pass() {
    let verdict = judged_as("stale-version.edn", "register").verdict.to_string();
    assert!(verdict.contains("line 8 has a lower version than line 6"), "{verdict}");
}
