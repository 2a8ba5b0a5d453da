//! The evidence of a violation is short and true.

use seedbed_checkers::{Explanation, Verdict};

use super::{checked, data, history, judged_at, one_source};

fn explanation(text: &str, options: &str) -> Explanation {
    match judged_at(&one_source(text), options).verdict {
        Verdict::Fail(explanation) => explanation,
        other => panic!("{options}: {other}"),
    }
}

/// Process 0 overwrites key 1. After 600 unrelated operations, `reader` gets the old value.
fn stale_read_after_bystanders(reader: u32) -> String {
    let mut operations = "0 put [1 1]; 0 put [1 2];".to_owned();
    for value in 10..210 {
        let key = 2 + value % 5;
        let read = format!("get [{key} nil] = [{key} {value}]");
        operations += &format!("0 put [{key} {value}]; 0 {read}; 1 {read};");
    }
    history(&format!("{operations} {reader} get [1 nil] = [1 1]"))
}

#[test]
fn bystanders_stay_out_of_the_evidence() {
    let (own, foreign) = (stale_read_after_bystanders(0), stale_read_after_bystanders(1));
    assert_eq!(explanation(&foreign, "kv linearizable").operations.len(), 3);
    for level in ["sequential", "causal", "causal-memory", "causal-convergence", "pram"] {
        let options = format!("kv {level}");
        assert_eq!(explanation(&own, &options).operations.len(), 3, "{level}");
        // Without real time, one write and its read must connect the two processes.
        assert_eq!(explanation(&foreign, &options).operations.len(), 5, "{level}");
    }
}

#[test]
fn the_named_state_includes_all_acknowledged_updates() {
    let found = explanation(&data("outside/counter-state.edn"), "counter");
    assert!(found.summary.contains("ends in state 8"), "{found}");
    assert!(!found.to_string().contains("does not matter"), "{found}");
}

#[test]
fn a_file_without_timestamps_gets_no_times() {
    let stale = checked(&history("0 write 1; 1 read nil = nil"), "register").unwrap();
    let timeline = stale.timeline.expect("a violation has a timeline");
    assert!(timeline.bars.iter().all(|bar| !bar.details.contains(" ns")), "{timeline:?}");
    let set = judged_at(&one_source(&history("0 add 1; 0 read nil = [1]")), "set rules");
    assert!(set.measures.values().all(|measure| !measure.is_object()), "{:?}", set.measures);
}
