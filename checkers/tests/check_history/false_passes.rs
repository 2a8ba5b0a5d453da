//! Histories that prove nothing must not pass, and those that contradict themselves are refused.

use seedbed_checkers::Verdict;
use seedbed_histories::check::{CheckConfig, ModelKind, check_chosen_level};

use super::{checked, data, history, judged_at, one_source, outcome};

#[test]
fn a_history_without_an_observation_is_unknown() {
    let blind = [
        ("register", "0 write 1; 1 read nil = !"),
        ("register causal", "0 write 1; 1 read nil = ?"),
        ("cas-register", "0 write 1; 1 cas [2 3] = !"),
        ("kv", r#"0 append [1 "a"]; 0 delete [1 nil]; 1 get [1 nil] = ?"#),
        ("counter", "0 add 1"),
        ("counter rules", "0 add 1; 1 read nil = !"),
        ("set", "0 add 1; 0 remove 1"),
        ("queue", "0 enqueue 1; 1 dequeue nil = ?"),
        ("queue unordered", "0 enqueue 1"),
        ("stack", "0 push 1"),
        ("list-append", "0 txn [[:append 1 1]]; 1 txn [[:r 1 nil]] = !"),
        ("rw-register read-committed", "0 txn [[:w 1 1]]; 1 txn [[:r 1 nil]] = ?"),
        ("log", "0 append 5 = 1"),
        ("message-log", "0 send [1 5] = [1 0]"),
        ("message-log", "0 send [[:send 1 5]] = [[:send 1 [0 5]]]"),
        ("bank", "0 transfer {:from 1 :to 2 :amount 3}"),
    ];
    for (options, operations) in blind {
        let result = judged_at(&one_source(&history(operations)), options);
        assert_eq!(outcome(&result), "unknown", "{options}: {operations}");
    }
    let verdict = checked(&data("outside/no-read-succeeded.edn"), "register").unwrap().verdict;
    assert!(verdict.to_string().contains("no read succeeded"), "{verdict}");
}

#[test]
fn a_history_without_a_write_is_unknown_unless_a_read_is_wrong() {
    let unwritten = [
        ("register", "0 read nil = nil"),
        ("register causal", "0 read nil = nil"),
        ("kv", "0 get [1 nil] = [1 nil]"),
        ("counter", "0 read nil = 0"),
        ("set", "0 read nil = []"),
        ("queue", "0 dequeue nil = nil"),
        ("stack", "0 pop nil = nil"),
        ("list-append", "0 txn [[:r 1 nil]] = [[:r 1 []]]"),
        ("log", "0 read nil = []"),
    ];
    for (options, operations) in unwritten {
        let verdict = judged_at(&one_source(&history(operations)), options).verdict;
        assert!(verdict.to_string().contains("has no write"), "{options}: {verdict}");
    }
    let judge = |operations| judged_at(&one_source(&history(operations)), "register");
    assert_eq!(outcome(&judge("0 read nil = 1")), "linearizable");
    assert_eq!(outcome(&judge("0 write 1 = !; 0 read nil = nil")), "pass");
}

#[test]
fn a_chosen_level_about_real_time_needs_invocations() {
    let verdict = |level: &str, read: &str| {
        let source = one_source(&format!(
            "{{:process 0, :type :ok, :f :txn, :value [[:append 1 1]]}}
             {{:process 1, :type :ok, :f :txn, :value [[:r 1 {read}]]}}"
        ));
        let mut config = CheckConfig::of(ModelKind::named("list-append").unwrap());
        config.level = config.model.level(level).unwrap();
        check_chosen_level(&source, &config).unwrap().verdict
    };
    assert!(matches!(verdict("strict-serializable", "[]"), Verdict::Unknown(_)));
    assert!(matches!(verdict("strict-serializable", "[2]"), Verdict::Fail(_)));
    assert!(verdict("strong-session-serializable", "[]").is_pass());
}

#[test]
fn a_completion_must_not_contradict_its_invocation() {
    let contradictions = [
        ("list-append", "0 txn [[:append 1 1]] = [[:append 1 2]]"),
        ("list-append", "0 txn [[:append 1 1]] = [[:append 1 1] [:append 1 2]]"),
        ("list-append", "0 txn [[:r 1 nil]] = [[:r 2 []]]"),
        ("rw-register", "0 txn [[:w 1 1] [:r 1 nil]] = [[:r 1 nil] [:w 1 1]]"),
        ("register", "0 write 1 = 2"),
        ("register", "0 write [1 5] = [2 5]; 0 read [1 nil] = [1 5]"),
        ("cas-register", "0 cas [1 2] = [1 3]"),
        ("kv", r#"0 put [1 "a"] = [1 "b"]"#),
        ("set", "0 add 1 = 2"),
        ("queue", "0 enqueue 1 = 2"),
        ("bank", "0 transfer {:from 1 :to 2 :amount 3} = {:from 1 :to 2 :amount 4}"),
        ("message-log", "0 send [[:send 1 5]] = [[:send 1 [0 6]]]"),
        ("message-log", "0 send [[:send 1 5]] = [[:send 2 [0 5]]]"),
        ("message-log", "0 send [[:send 1 5] [:send 1 6]] = [[:send 1 [0 5]]]"),
    ];
    let texts = contradictions.map(|(model, operations)| (model, history(operations)));
    let file = ("list-append", data("outside/completion-drops-a-write.edn"));
    for (model, text) in texts.into_iter().chain([file]) {
        let error = checked(&text, model).expect_err(&text);
        assert!(error.starts_with("line 2: the completion"), "{error}");
        assert!(error.contains("on line 1"), "{error}");
    }
}

#[test]
fn a_completion_must_have_the_key_of_its_invocation() {
    let text = "{:process 0 :type :invoke :f :get :key 1}\n{:process 0 :type :ok :f :get :key 2}";
    let error = seedbed_histories::formats::read(text, None).unwrap_err().to_string();
    assert!(error.starts_with("line 2: process 0 completes `get` on key 2"), "{error}");
}

#[test]
fn an_acknowledgement_contradicts_nothing() {
    for acknowledgement in ["nil", "true", ":ok", r#""OK""#] {
        let text = history(&format!(r#"0 write "a" = {acknowledgement}; 0 read nil = "a""#));
        assert_eq!(outcome(&checked(&text, "register").unwrap()), "pass");
    }
}

#[test]
fn a_bank_may_omit_an_empty_account() {
    let text = data("outside/bank-empty-account.edn");
    assert_eq!(outcome(&checked(&text, "bank").unwrap()), "pass");
    let lost = checked(&text.replace("{0 64}", "{0 60}"), "bank").unwrap();
    assert_eq!(outcome(&lost), "total");
    assert_eq!(lost.evidence_lines, [(1, Some(2)), (5, Some(6))], "the first read sets the total");
}

#[test]
fn polls_with_offsets_find_a_lost_end_and_a_message_from_the_future() {
    let outcome_of = |operations: &str| {
        outcome(&checked(&history(operations), "message-log").unwrap()).to_owned()
    };
    let first_is_polled = "0 send [1 5] = [1 0]; 0 send [1 6] = [1 1]; 1 poll [1 0] = [1 [[0 5]]]";
    assert_eq!(outcome_of(first_is_polled), "unknown");
    assert_eq!(outcome_of(&format!("{first_is_polled}; 1 poll [1 1] = [1 [[1 6]]]")), "pass");
    assert_eq!(outcome_of(&format!("{first_is_polled}; 1 poll [1 1] = [1 []]")), "unseen");
    let beyond = "1 poll [1 2] = [1 []]";
    assert_eq!(outcome_of(&format!("{first_is_polled}; {beyond}")), "unknown");
    assert_eq!(
        outcome_of(&format!("{first_is_polled}; 1 poll [1 1] = [1 []]; {beyond}")),
        "unseen"
    );
    assert_eq!(outcome_of("1 poll [1 0] = [1 [[0 5]]]; 0 send [1 5] = [1 0]"), "expected");
}
