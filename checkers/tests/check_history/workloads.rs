//! The workloads and file formats of Jepsen, Knossos and Maelstrom, and the size of the evidence.

use seedbed_checkers::linearizable::check_linearizable;
use seedbed_checkers::models::Kv;
use seedbed_checkers::{Budget, Value, Verdict};
use seedbed_histories::check::{CheckConfig, ModelKind, check_history};
use seedbed_histories::formats::{read, typed::typed};

use super::{checked, history, one_source};

/// Asserts that the operations pass with `right` in place of `$`, and fail with `wrong`.
/// `options` is `MODEL [LEVEL [INITIAL]]`.
#[track_caller]
fn check(options: &str, operations: &str, right: &str, wrong: &str) {
    let mut options = options.split(' ');
    let mut config = CheckConfig::of(options.next().and_then(ModelKind::named).unwrap());
    if let Some(level) = options.next() {
        config.level = config.model.level(level).unwrap();
    }
    config.initial = options.next().map(|initial| Value::Int(initial.parse().unwrap()));
    let [right, wrong] = [right, wrong].map(|value| {
        check_history(&one_source(&history(&operations.replace('$', value))), &config)
            .unwrap()
            .verdict
    });
    assert_eq!(right, Verdict::Pass);
    assert!(matches!(wrong, Verdict::Fail(_)), "{wrong}");
}

#[test]
fn registers_may_have_keys_and_versions() {
    check("register", "0 write [1 5]; 0 write [2 6]; 0 read [1 $]", "5", "6");
    check("register", "0 write [nil 5] = [1 5]; 0 read [nil nil] = [1 $]", "5", "6");
    let keyed = "0 read [7 [nil nil]]; 0 write [7 [nil 5]] = [7 [1 5]]; 0 read [7 nil] = [7 [1 $]]";
    check("register", keyed, "5", "6");
}

#[test]
fn transactions_may_repeat_values() {
    let twice = "0 txn [[:w 9 1]]; 0 txn [[:w 9 2]]; 0 txn [[:w 9 1]]; 1 txn [[:r 9 $]]";
    check("rw-register", twice, "1", "2");
    let initial = "0 txn [[:r 9 $]]; 0 txn [[:w 9 1]]; 0 txn [[:w 9 0]]";
    check("rw-register strict-serializable 0", initial, "0", "1");
}

#[test]
fn a_drain_empties_the_queue() {
    for options in ["queue", "queue unordered"] {
        check(options, "0 enqueue 1; 0 enqueue 2; 1 drain nil = $", "[1 2]", "[1]");
    }
    let error = read(&history("0 enqueue 1; 0 drain nil = 1"), None).unwrap_err();
    assert!(error.to_string().contains("must be a list"), "{error}");
}

#[test]
fn balances_may_be_a_list_or_nil() {
    check(
        "bank",
        "0 read nil = [5 5]; 0 transfer {:from 1 :to 0 :amount 5}; 0 read nil = [10 $]",
        "0",
        "nil",
    );
}

#[test]
fn only_final_reads_of_a_convergent_counter_count() {
    let operations = "0 add 2; 1 read nil = 0; 2 add 4 = ?; 1 read nil = 0; 1 read nil = $";
    check("counter eventual-convergence", operations, "6", "4");
}

#[test]
fn marks_select_the_final_reads_of_a_counter() {
    let mut config = CheckConfig::of(ModelKind::named("counter").unwrap());
    config.level = config.model.level("eventual-convergence").unwrap();
    for (marked, last) in [(1, 0), (0, 1)] {
        let text = format!(
            "{{:process 0 :type :ok :f :add :value 1}}
             {{:process 0 :type :ok :f :read :value {marked} :final? true}}
             {{:process 0 :type :ok :f :read :value {last}}}"
        );
        assert_eq!(
            check_history(&one_source(&text), &config).unwrap().verdict.is_pass(),
            marked == 1
        );
    }
}

#[test]
fn a_write_of_the_initial_value_hides_no_other_anomaly() {
    let operations = "0 txn [[:w 1 0]]; 0 txn [[:w 2 5]] = !; 1 txn [[:r 1 0] [:r 2 $]]";
    check("rw-register read-committed 0", operations, "0", "5");
}

#[test]
fn both_operations_are_found_in_every_file() {
    let records = history("0 write 1; 1 read nil = 1");
    let logged = |prefix| {
        let lines = ["Waiting for port"].into_iter().chain(records.lines());
        lines.map(|line| format!("{prefix}{line}\n")).collect::<String>()
    };
    let write = r#"{"type": "ok", "f": "write", "value": 1, "process": null}"#;
    let read = write.replace("write", "read");
    for text in [
        logged("INFO [jepsen worker 0] jepsen.print: "),
        "setup\n".repeat(2_000) + &logged("INFO jepsen worker 0 - jepsen.util "),
        logged("[main] jepsen.util - "),
        format!("2 :invoke :write 3\n2 :info :write 3\t10.0.0.1:80 (refused\n{records}"),
        format!("{records}2 :invoke :cas [1"),
        format!("{records}2 :invoke :read nil\n2 :ok :read"),
        format!("[{write},\n{read},\n{{\"ty"),
        "{:type :invoke :f :write :value 1} {:type :invoke :f :read}
         {:type :info :f :kill :process -1 :value [#'a/b #<Host n@1>]}
         {:type :ok :f :write :value 1} {:type :ok :f :read :value 1}"
            .to_owned(),
    ] {
        let result = checked(&text, "register").unwrap();
        assert_eq!((result.verdict, result.counts.ok), (Verdict::Pass, 2), "{text}");
    }
}

#[test]
fn doubtful_files_do_not_pass() {
    let (invoke, ok) = ("{:type :invoke :f :read}\n", "{:type :ok :f :read}\n");
    assert!(read(&format!("{invoke}{ok}{{:type\n{invoke}{ok}"), None).is_err(), "unclosed map");
    assert!(read(&format!("{invoke}{invoke}{ok}"), None).is_err(), "ambiguous end");
    let failed = checked("0 :invoke :cas [1 2]\n0 :fail :cas [1 2]", "cas-register").unwrap();
    assert_eq!(failed.counts.ok, 0);
}

#[test]
fn evidence_is_small_and_cheap_after_mixed_operations() {
    let round = r#"0 put [1 "a"]; 1 append [1 "b"]; 2 cas [1 ["ab" "c"]]; 3 get [1 "c"];"#;
    let text = history(&(round.repeat(2_500) + r#"0 put [1 "d"]; 3 get [1 "a"]"#));
    let history = typed(&one_source(&text)).unwrap().history;
    let model = Kv::<Value, Value>::new(Value::Nil);
    let report = check_linearizable(&model, &history, Budget::default());
    let violation = report.violation.expect("the last read is stale");
    assert_eq!(violation.operations.len(), 3);
    assert!(violation.spent.steps < 2 * report.spent.steps, "{}", violation.spent);
}

#[test]
fn completions_of_one_process_keep_their_order() {
    let config = CheckConfig::of(ModelKind::named("register").unwrap());
    let verdict = |reader: u32| {
        let text = format!("0 :ok :write 1\n0 :ok :write 2\n{reader} :ok :read 1\n");
        check_history(&one_source(&text), &config).unwrap().verdict
    };
    assert!(matches!(verdict(0), Verdict::Fail(_)));
    assert!(verdict(1).is_pass());
}
