use seedbed_course::flp::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// Runs a protocol on three hosts, of which one may crash. The transcript omits the spreading of
/// the decision.
fn conversation(fields: &str) -> Conversation {
    let cluster = r#""nodes": 3, "network": { "latency": "10ms" }, "boot_spread": "0""#;
    Conversation::new(protocols(), &format!("{{ {cluster}, {fields} }}"))
        .hide(&["decided"])
        .hide_notes(&["as decided"])
}

/// n1 coordinates round 1. The others propose its estimate, and two equal proposals decide.
#[test]
fn the_hosts_decide_the_estimate_of_a_timely_coordinator() {
    let scenario = r#"
        "protocol": "rotating-coordinator",
        "script": [
            { "wait": "10ms" },
            { "beside": { "steps": [{ "submit": { "to": ["n2", "n3"], "op": 1 } }] } },
            { "ask": { "among": "n1", "op": 0, "within": "1s", "ret": 0 } }
        ]"#;
    conversation(scenario).assert_transcript(str![[r#"
   10 o1#1 asks: propose 0 in instance 1
   10 o2#2 submits to n2: propose 1 in instance 1
   10 o3#3 submits to n3: propose 1 in instance 1
   10 n3 -> n1, n2, n3: report (instance 1, round 1, estimate 1)
   10 n1 -> n2, n3, n1: report (instance 1, round 1, estimate 0)
   10 n2 -> n1, n3, n2: report (instance 1, round 1, estimate 1)
   11 n1 -> n2, n3, n1: proposal (instance 1, round 1, value 0)
   21 n2 -> n1, n3, n2: proposal (instance 1, round 1, value 0)
   21 n2 decides 0 in round 1 of instance 1
   21 n3 -> n1, n2, n3: proposal (instance 1, round 1, value 0)
   21 n3 decides 0 in round 1 of instance 1
   31 n1 decides 0 in round 1 of instance 1
   31 o1#1 returns 0
pass
"#]]);
}

/// FLP's argument: a slow coordinator looks like a crashed one. Here all reports take longer than
/// the timeout, so only the coordinator proposes a value in each round. No message is lost and no
/// host crashes, but the hosts never decide.
#[test]
fn slow_coordinators_prevent_a_decision() {
    let scenario = r#"
        "protocol": "rotating-coordinator",
        "script": [
            { "wait": "10ms" },
            { "delay": { "kinds": ["report"], "by": "100ms" } },
            { "beside": { "steps": [{ "submit": { "to": ["n2", "n3"], "op": 1 } }] } },
            { "submit": { "to": "n1", "op": 0 } }
        ],
        "end": { "when": "decided", "at_most": "2s" },
        "expect": { "violation": { "property": "decided", "within_seeds": 1 } }"#;
    conversation(scenario).until("135ms").assert_transcript(str![[r#"
   10 fault: delay by 100ms everywhere (only report messages)
   10 o1#1 submits to n1: propose 0 in instance 1
   10 o2#2 submits to n2: propose 1 in instance 1
   10 o3#3 submits to n3: propose 1 in instance 1
   10 n3 -> n1, n2, n3: report (instance 1, round 1, estimate 1)
   10 n1 -> n2, n3, n1: report (instance 1, round 1, estimate 0)
   10 n2 -> n1, n3, n2: report (instance 1, round 1, estimate 1)
   11 n1 -> n2, n3, n1: proposal (instance 1, round 1, value 0)
   60 n2 -> n1, n3, n2: proposal (instance 1, round 1, no value)
   60 n1 -> n2, n3: report (instance 1, round 1, estimate 0)
   60 n1 -> n2, n3: proposal (instance 1, round 1, value 0)
   60 n1 -> n1: report (instance 1, round 1, estimate 0)
   60 n1 -> n1: proposal (instance 1, round 1, value 0)
   60 n2 -> n1, n3, n2: report (instance 1, round 2, estimate 0)
   60 n3 -> n1, n2, n3: proposal (instance 1, round 1, no value)
   61 n3 -> n1, n2, n3: report (instance 1, round 2, estimate 0)
   61 n2 -> n1, n3, n2: proposal (instance 1, round 2, value 0)
   71 n1 -> n2, n3, n1: report (instance 1, round 2, estimate 0)
  110 n2 -> n1, n3: report (instance 1, round 2, estimate 0)
  110 n2 -> n1, n3: proposal (instance 1, round 2, value 0)
  110 n2 -> n2: report (instance 1, round 2, estimate 0)
  110 n2 -> n2: proposal (instance 1, round 2, value 0)
  111 n3 -> n1, n2, n3: proposal (instance 1, round 2, no value)
  111 n3 -> n1, n2, n3: report (instance 1, round 3, estimate 0)
  111 n3 -> n1, n2, n3: proposal (instance 1, round 3, value 0)
  120 n1 -> n2, n3, n1: proposal (instance 1, round 2, no value)
  120 n1 -> n2, n3, n1: report (instance 1, round 3, estimate 0)
  121 n2 -> n1, n3, n2: report (instance 1, round 3, estimate 0)
decided is violated: `decided` was not reached by 2.000s
"#]]);
}

/// All hosts start with the same estimate, so Ben-Or decides in round 1 without a coin.
#[test]
fn ben_or_decides_equal_estimates_in_one_round() {
    let scenario = r#"
        "protocol": "ben-or",
        "script": [
            { "wait": "10ms" },
            { "submit": { "to": "all", "op": 1 } },
            { "wait": "30ms" }
        ]"#;
    conversation(scenario).assert_transcript(str![[r#"
   10 o1#1 submits to n1: propose 1 in instance 1
   10 o2#2 submits to n2: propose 1 in instance 1
   10 o3#3 submits to n3: propose 1 in instance 1
   10 n3 -> n1, n2, n3: report (instance 1, round 1, estimate 1)
   10 n1 -> n2, n3, n1: report (instance 1, round 1, estimate 1)
   10 n2 -> n1, n3, n2: report (instance 1, round 1, estimate 1)
   21 n2 -> n1, n3, n2: proposal (instance 1, round 1, value 1)
   21 n1 -> n2, n3, n1: proposal (instance 1, round 1, value 1)
   21 n3 -> n1, n2, n3: proposal (instance 1, round 1, value 1)
   31 n1 decides 1 in round 1 of instance 1
   31 n3 decides 1 in round 1 of instance 1
   31 n2 decides 1 in round 1 of instance 1
pass
"#]]);
}

/// n3 is down, and n1 and n2 disagree. Neither value has a majority, so both propose nothing and
/// flip a coin. They decide in the first round in which the coins agree.
#[test]
fn ben_or_flips_coins_until_the_estimates_agree() {
    let scenario = r#"
        "protocol": "ben-or",
        "script": [
            { "wait": "10ms" },
            { "crash": { "select": "n3" } },
            { "beside": { "steps": [{ "submit": { "to": "n2", "op": 1 } }] } },
            { "ask": { "among": "n1", "op": 0, "within": "1s" } }
        ]"#;
    conversation(scenario).assert_transcript(str![[r#"
   10 n3 crashes
   10 fault: crash n3
   10 o1#1 asks: propose 0 in instance 1
   10 o2#2 submits to n2: propose 1 in instance 1
   10 n1 -> n2, n3, n1: report (instance 1, round 1, estimate 0)
   10 n2 -> n1, n3, n2: report (instance 1, round 1, estimate 1)
   20 n3 misses the report of n1
   20 n3 misses the report of n2
   21 n2 -> n1, n3, n2: proposal (instance 1, round 1, no value)
   21 n1 -> n2, n3, n1: proposal (instance 1, round 1, no value)
   31 n3 misses the proposal of n2
   31 n3 misses the proposal of n1
   31 n1 -> n2, n3, n1: report (instance 1, round 2, estimate 1)
   31 n2 -> n1, n3, n2: report (instance 1, round 2, estimate 1)
   41 n3 misses the report of n1
   41 n3 misses the report of n2
   42 n1 -> n2, n3, n1: proposal (instance 1, round 2, value 1)
   42 n2 -> n1, n3, n2: proposal (instance 1, round 2, value 1)
   52 n2 decides 1 in round 2 of instance 1
   52 n3 misses the proposal of n1
   52 n1 decides 1 in round 2 of instance 1
   52 o1#1 returns 1
   52 n3 misses the proposal of n2
pass
"#]]);
}

/// n1 decides and falls silent. n3 is down, and n2 has missed the proposal of n1. So n2 repeats its
/// messages forever, without a quorum. A correct host would answer them with `decided`.
#[test]
fn a_host_that_stops_after_deciding_blocks_the_others() {
    let scenario = r#"
        "protocol": "ben-or", "params": { "bug": "silent-after-deciding" },
        "script": [
            { "wait": "10ms" },
            { "crash": { "select": "n3" } },
            { "message": { "from": "n1", "to": "n2", "kind": "proposal", "do": "lose" } },
            { "ask": { "among": "n2", "op": 1, "within": "150ms" } }
        ],
        "expect": { "violation": { "property": "ask", "within_seeds": 1 } }"#;
    conversation(scenario).assert_transcript(str![[r#"
   10 n3 crashes
   10 fault: crash n3
   10 fault: loss of proposal message number 1 from n1 to n2
   10 o1#1 asks: propose 1 in instance 1
   10 n2 -> n1, n3, n2: report (instance 1, round 1, estimate 1)
   20 n3 misses the report of n2
   21 n1 -> n2, n3, n1: report (instance 1, round 1, estimate 1)
   22 n1 -> n2 (lost), n3, n1: proposal (instance 1, round 1, value 1)
   31 n3 misses the report of n1
   32 n2 -> n1, n3, n2: proposal (instance 1, round 1, value 1)
   32 n3 misses the proposal of n1
   42 n1 decides 1 in round 1 of instance 1
   42 n3 misses the proposal of n2
   81 n2 -> n1, n3: report (instance 1, round 1, estimate 1)
   81 n2 -> n1, n3: proposal (instance 1, round 1, value 1)
   81 n2 -> n2: report (instance 1, round 1, estimate 1)
   81 n2 -> n2: proposal (instance 1, round 1, value 1)
   91 n3 misses the report of n2
   91 n3 misses the proposal of n2
  131 n2 -> n1, n3: report (instance 1, round 1, estimate 1)
  131 n2 -> n1, n3: proposal (instance 1, round 1, value 1)
  131 n2 -> n2: report (instance 1, round 1, estimate 1)
  131 n2 -> n2: proposal (instance 1, round 1, value 1)
  141 n3 misses the report of n2
  141 n3 misses the proposal of n2
  160 o1#1 ends with an unknown outcome
ask is violated: script[3].ask: propose 1 in instance 1 was not answered within 150ms
"#]]);
}
