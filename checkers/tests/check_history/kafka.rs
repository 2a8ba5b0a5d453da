//! Each error of Jepsen's Kafka checker is found, and its legal neighbours pass.

use super::{checked, data, outcome};

/// Builds a history in EDN from sequential calls: `PROCESS F ARGUMENT[ = RESULT]; ...`. `F` may end
/// in `?` for `info` or `!` for `fail`. `&` makes a call overlap the next one. Further keys follow
/// the result.
fn edn(calls: &str) -> String {
    let (mut text, mut completions) = (String::new(), String::new());
    for call in calls.split_inclusive([';', '&']) {
        let content = call.trim_end_matches([';', '&']).trim();
        let [process, f, rest] = content.splitn(3, ' ').collect::<Vec<_>>()[..] else {
            panic!("malformed call `{call}`")
        };
        let (argument, result) = rest.split_once(" = ").unwrap_or((rest, rest));
        let kind = match f.chars().last() {
            Some('?') => "info",
            Some('!') => "fail",
            _ => "ok",
        };
        let head = format!("{{:process {process} :f :{}", f.trim_end_matches(['?', '!']));
        text += &format!("{head} :type :invoke :value {argument}}}\n");
        completions += &format!("{head} :type :{kind} :value {result}}}\n");
        if !call.ends_with('&') {
            text += &std::mem::take(&mut completions);
        }
    }
    text
}

#[track_caller]
fn expect(expected: &str, calls: &str) {
    let result = checked(&edn(calls), "message-log").unwrap();
    assert_eq!(outcome(&result), expected, "{}", result.verdict);
}

/// Sends `a`, `b` and `c` to key 7. Offset 2 is a gap.
const SENDS: &str = "0 send [[:send 7 :a]] = [[:send 7 [0 :a]]];
    0 send [[:send 7 :b]] = [[:send 7 [1 :b]]]; 0 send [[:send 7 :c]] = [[:send 7 [3 :c]]]";
const ALL: &str = "[0 :a] [1 :b] [3 :c]";

fn poll(process: u32, messages: &str) -> String {
    format!("{process} poll [[:poll]] = [[:poll {{7 [{messages}]}}]]")
}

/// The three messages, which consumer 9 has seen, and then `calls`.
fn after_all(calls: &str) -> String {
    format!("{SENDS}; {}; {calls}", poll(9, ALL))
}

#[test]
fn logs_have_exactly_the_sent_messages() {
    expect("pass", &after_all(&poll(1, "[1 :b]")));
    expect("inconsistent-offsets", &after_all(&poll(1, "[1 :a]")));
    expect("inconsistent-offsets", &after_all("1 txn! [[:poll]] = [[:poll {7 [[1 :a]]}]]"));
    expect("duplicate", &after_all(&poll(1, "[4 :c]")));
    expect("unexpected", &after_all(&poll(1, "[4 :d]")));
    expect("G1a", &after_all(&format!("0 send! [[:send 7 :d]]; {}", poll(1, "[4 :d]"))));
    expect("pass", &after_all(&format!("0 send? [[:send 7 :d]]; {}", poll(1, "[4 :d]"))));
}

#[test]
fn some_consumer_sees_each_committed_message() {
    let rest = poll(2, "[1 :b] [3 :c]");
    expect("lost-write", &format!("{SENDS}; {rest}"));
    expect("pass", &format!("{SENDS}; 1 txn? [[:poll]] = [[:poll {{7 [[0 :a]]}}]]; {rest}"));
    // The poll of `e` proves that the transaction committed, and so `d` must appear.
    let half_seen = "0 txn? [[:send 7 :d] [:send 8 :e]] = [[:send 7 [2 :d]] [:send 8 :e]];
        1 poll [[:poll]] = [[:poll {8 [[0 :e]]}]]";
    expect("lost-write", &after_all(half_seen));
}

#[test]
fn the_last_polls_find_a_lost_end() {
    assert_eq!(
        outcome(&checked(&data("outside/kafka-tail-lost.edn"), "message-log").unwrap()),
        "unseen"
    );
    let first = format!("{SENDS}; 1 assign [7]; {}", poll(1, "[0 :a]"));
    let nothing = "1 poll [[:poll]] = [[:poll {}]]";
    expect("unknown", &first);
    expect("unseen", &format!("{first}; {nothing}"));
    expect("pass", &format!("{first}; {nothing}; {}", poll(1, "[1 :b] [3 :c]")));
    expect("unknown", &format!("{first}; 1 assign [8]; {nothing}"));
    expect("unseen", &format!("0 send [[:send 7 :a]]; 1 assign [7]; {nothing}"));
    expect("unknown", &format!("1 assign [7]; {nothing}; 0 send [[:send 7 :a]]"));
}

#[test]
fn a_consumer_continues_where_it_stopped() {
    let (first, last) = (poll(1, "[0 :a]"), poll(1, "[3 :c]"));
    expect("poll-skip", &after_all(&format!("{first}; {last}")));
    expect("nonmonotonic-poll", &after_all(&format!("{first}; {first}")));
    expect("nonmonotonic-poll", &after_all(&format!("{first}; 1 assign [7 8]; {first}")));
    for reset in ["assign [8]", "assign [7] :seek-to-beginning? true", "subscribe [7]"] {
        expect("pass", &after_all(&format!("{first}; 1 {reset}; {first}")));
    }
    expect("int-poll-skip", &after_all(&poll(1, "[0 :a] [3 :c]")));
    expect("int-nonmonotonic-poll", &after_all(&poll(1, "[1 :b] [0 :a]")));
    let twice = "1 subscribe [7];
        1 txn [[:poll] [:poll]] = [[:poll {7 [[0 :a]]}] [:poll {7 [[0 :a]]}]]";
    expect("int-nonmonotonic-poll", &after_all(twice));
    expect("pass", &after_all(&format!("{twice} :rebalance-log [{{:keys [7]}}]")));
    let other_key = format!("{twice} :rebalance-log [{{:keys [8]}}]");
    expect("int-nonmonotonic-poll", &after_all(&other_key));
    expect("poll-skip", &after_all(&format!("{first}; 1 send! [[:send 7 :d]]; {last}")));
    expect("pass", &after_all(&format!("{first}; 1 poll! [[:poll]]; {last}")));
}

#[test]
fn sends_keep_their_order() {
    let swapped = poll(1, "[0 :b] [1 :a]");
    expect("int-nonmonotonic-send", &format!("0 send [[:send 7 :a] [:send 7 :b]]; {swapped}"));
    expect(
        "nonmonotonic-send",
        &format!("0 send [[:send 7 :a]]; 0 send [[:send 7 :b]]; {swapped}"),
    );
    let late = "0 send [[:send 7 :a]] = [[:send 7 [1 :a]]]";
    let early = "2 send [[:send 7 :b]] = [[:send 7 [0 :b]]]";
    expect("send-order", &format!("{late}; {early}; {swapped}"));
    expect("pass", &format!("{late} & {early}; {swapped}"));
    let interleaved = "0 txn [[:send 7 :a] [:send 7 :c]] & 2 txn [[:send 7 :b]]";
    expect("pass", &format!("{interleaved}; {}", poll(1, ALL)));
}

#[test]
fn polls_see_only_earlier_commits() {
    let transaction = |process: u32, key: u32, polled_key: u32| {
        let send = format!("[:send {key} :a]");
        format!("{process} txn [{send} [:poll]] = [{send} [:poll {{{polled_key} [[0 :a]]}}]]")
    };
    expect("precommitted-read", &transaction(0, 7, 7));
    expect("G1c", &format!("{} & {}", transaction(0, 7, 8), transaction(1, 8, 7)));
    let unanswered = transaction(1, 8, 7).replace("txn", "txn?");
    expect("G1c", &format!("{} & {unanswered}", transaction(0, 7, 8)));
    let (polled, sent) = (poll(1, "[0 :a]"), "0 send [[:send 7 :a]]");
    expect("G1c-realtime", &format!("{polled}; {sent}"));
    expect("pass", &format!("{polled} & {sent}"));
}

#[test]
fn a_key_in_a_json_map_is_the_same_as_its_number() {
    let text = r#"[{"process": 0, "type": "invoke", "f": "send", "value": [["send", 9, 1]]},
        {"process": 0, "type": "ok", "f": "send", "value": [["send", 9, [0, 1]]]},
        {"process": 0, "type": "invoke", "f": "poll", "value": [["poll"]]},
        {"process": 0, "type": "ok", "f": "poll", "value": [["poll", {"9": [[0, 1]]}]]}]"#;
    assert_eq!(outcome(&checked(text, "message-log").unwrap()), "pass");
}

#[test]
fn a_malformed_poll_is_not_an_empty_one() {
    for result in ["5", "{7 5}"] {
        let text = edn(&format!("0 poll [[:poll]] = [[:poll {result}]]"));
        let error = checked(&text, "message-log").unwrap_err();
        assert!(error.starts_with("line 2: expected"), "{error}");
    }
}
