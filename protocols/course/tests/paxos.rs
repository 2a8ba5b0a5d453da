use seedbed_course::paxos::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// No acceptor has voted, so n1 may propose its own value. Each phase takes one round trip.
#[test]
fn a_single_proposer_gets_its_value_chosen() {
    let scenario = r#"{
        "protocol": "paxos", "nodes": 3, "network": { "latency": "10ms" },
        "script": [
            { "wait": "10ms" },
            { "ask": { "among": "n1", "op": 7, "within": "1s" } },
            { "wait": "20ms" }
        ]
    }"#;
    Conversation::new(protocols(), scenario).assert_transcript(str![[r#"
   10 o1#1 asks: propose 7 in instance 1
   10 n1 -> n2, n3, n1: prepare (instance 1, ballot 1.n1)
   11 n1 -> n1: promise (instance 1, ballot 1.n1, no earlier vote)
   21 n3 -> n1: promise (instance 1, ballot 1.n1, no earlier vote)
   21 n2 -> n1: promise (instance 1, ballot 1.n1, no earlier vote)
   31 n1 -> n2, n3, n1: accept (instance 1, ballot 1.n1, value 7)
   31 n1 -> n1: accepted (instance 1, ballot 1.n1, value 7)
   41 n2 -> n1: accepted (instance 1, ballot 1.n1, value 7)
   42 n3 -> n1: accepted (instance 1, ballot 1.n1, value 7)
   51 n1 reports value 7 as decided in instance 1
   51 o1#1 returns 7
   51 n1 -> n2, n3: decided (instance 1, value 7)
   61 n2 reports value 7 as decided in instance 1
   61 n3 reports value 7 as decided in instance 1
pass
"#]]);
}

/// n1 and n2 choose 7 while n3 is cut off. n3 then proposes 8 while n1 is cut off. n2 is in both
/// majorities and reports its vote, so n3 must propose 7.
#[test]
fn a_later_proposer_adopts_the_chosen_value() {
    let scenario = r#"{
        "protocol": "paxos", "nodes": 3, "network": { "latency": "10ms" },
        "script": [
            { "wait": "10ms" },
            { "partition": { "isolate": "n3" } },
            { "ask": { "among": "n1", "op": 7, "within": "1s" } },
            { "heal": {} },
            { "partition": { "isolate": "n1" } },
            { "ask": { "among": "n3", "op": 8, "within": "1s", "ret": 7 } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).hide(&["decided"]).assert_transcript(str![[r#"
   10 fault: isolate n3
   10 o1#1 asks: propose 7 in instance 1
   10 n1 -> n2, n3 (cut), n1: prepare (instance 1, ballot 1.n1)
   11 n1 -> n1: promise (instance 1, ballot 1.n1, no earlier vote)
   21 n2 -> n1: promise (instance 1, ballot 1.n1, no earlier vote)
   31 n1 -> n2, n3 (cut), n1: accept (instance 1, ballot 1.n1, value 7)
   32 n1 -> n1: accepted (instance 1, ballot 1.n1, value 7)
   42 n2 -> n1: accepted (instance 1, ballot 1.n1, value 7)
   52 n1 reports value 7 as decided in instance 1
   52 o1#1 returns 7
   53 fault: heal all
   53 fault: isolate n1
   53 o1#2 asks: propose 8 in instance 1
   53 n3 -> n1 (cut), n2, n3: prepare (instance 1, ballot 1.n3)
   54 n3 -> n3: promise (instance 1, ballot 1.n3, no earlier vote)
   62 n2 reports value 7 as decided in instance 1
   63 n2 -> n3: promise (instance 1, ballot 1.n3, voted for 7 in ballot 1.n1)
   73 n3 adopts value 7 in instance 1
   73 n3 -> n1 (cut), n2, n3: accept (instance 1, ballot 1.n3, value 7)
   74 n3 -> n3: accepted (instance 1, ballot 1.n3, value 7)
   84 n2 -> n3: accepted (instance 1, ballot 1.n3, value 7)
   94 n3 reports value 7 as decided in instance 1
   94 o1#2 returns 7
pass
"#]]);
}

/// The same run, but n2 loses its disk in between. Its promise now reports no vote, so n3 proposes
/// 8, and two values are chosen.
#[test]
fn an_acceptor_that_loses_its_disk_lets_two_values_be_chosen() {
    let scenario = r#"{
        "protocol": "paxos", "nodes": 3, "network": { "latency": "10ms" }, "contract": "beyond",
        "script": [
            { "wait": "10ms" },
            { "partition": { "isolate": "n3" } },
            { "ask": { "among": "n1", "op": 7, "within": "1s" } },
            { "crash": { "select": "n2", "lose": "everything", "for": "15ms" } },
            { "wait": "20ms" },
            { "heal": {} },
            { "partition": { "isolate": "n1" } },
            { "ask": { "among": "n3", "op": 8, "within": "1s" } }
        ],
        "expect": { "violation": { "property": "one-value-chosen", "within_seeds": 1 } }
    }"#;
    Conversation::new(protocols(), scenario).hide(&["decided"]).assert_transcript(str![[r#"
   10 fault: isolate n3
   10 o1#1 asks: propose 7 in instance 1
   10 n1 -> n2, n3 (cut), n1: prepare (instance 1, ballot 1.n1)
   11 n1 -> n1: promise (instance 1, ballot 1.n1, no earlier vote)
   21 n2 -> n1: promise (instance 1, ballot 1.n1, no earlier vote)
   31 n1 -> n2, n3 (cut), n1: accept (instance 1, ballot 1.n1, value 7)
   32 n1 -> n1: accepted (instance 1, ballot 1.n1, value 7)
   42 n2 -> n1: accepted (instance 1, ballot 1.n1, value 7)
   52 n1 reports value 7 as decided in instance 1
   52 o1#1 returns 7
   53 n2 crashes
   53 fault: crash and wipe n2 for 15ms
   68 fault: crash and wipe n2 ends
   68 n2 restarts
   73 fault: heal all
   73 fault: isolate n1
   73 o1#2 asks: propose 8 in instance 1
   73 n3 -> n1 (cut), n2, n3: prepare (instance 1, ballot 1.n3)
   74 n3 -> n3: promise (instance 1, ballot 1.n3, no earlier vote)
   83 n2 -> n3: promise (instance 1, ballot 1.n3, no earlier vote)
   93 n3 -> n1 (cut), n2, n3: accept (instance 1, ballot 1.n3, value 8)
   94 n3 -> n3: accepted (instance 1, ballot 1.n3, value 8)
  104 n2 -> n3: accepted (instance 1, ballot 1.n3, value 8)
one-value-chosen is violated: in instance 1, ballot 1.n1 chose 7 and ballot 1.n3 chose 8
"#]]);
}

/// The duel of section 2.4, with the back-off removed. Each `accept` is slow, and arrives after the
/// rival's next `prepare`. No message is lost and no host crashes, but no value is ever chosen.
#[test]
fn two_proposers_without_a_back_off_preempt_each_other_forever() {
    let scenario = r#"{
        "protocol": "paxos", "params": { "bug": "no-backoff" },
        "nodes": 3, "network": { "latency": "1ms" },
        "script": [
            { "wait": "10ms" },
            { "delay": { "kinds": ["accept"], "by": "20ms" } },
            { "submit": { "to": "n1", "op": 7 } },
            { "submit": { "to": "n2", "op": 8 } }
        ],
        "end": { "when": "decided", "at_most": "1s" },
        "expect": { "violation": { "property": "decided", "within_seeds": 1 } }
    }"#;
    Conversation::new(protocols(), scenario).hide(&["promise"]).until("80ms").assert_transcript(
        str![[r#"
   10 fault: delay by 20ms everywhere (only accept messages)
   10 o1#1 submits to n1: propose 7 in instance 1
   10 n1 -> n2, n3, n1: prepare (instance 1, ballot 1.n1)
   13 n1 -> n2, n3, n1: accept (instance 1, ballot 1.n1, value 7)
   13 n1 -> n1: accepted (instance 1, ballot 1.n1, value 7)
   20 o2#2 submits to n2: propose 8 in instance 1
   20 n2 -> n1, n3, n2: prepare (instance 1, ballot 1.n2)
   22 n2 adopts value 7 in instance 1
   22 n2 -> n1, n3, n2: accept (instance 1, ballot 1.n2, value 7)
   23 n2 -> n2: accepted (instance 1, ballot 1.n2, value 7)
   34 n2 -> n1: nack (instance 1, promised ballot 1.n2)
   34 n3 -> n1: nack (instance 1, promised ballot 1.n2)
   35 n1 -> n2, n3, n1: prepare (instance 1, ballot 2.n1)
   37 n1 -> n2, n3, n1: accept (instance 1, ballot 2.n1, value 7)
   38 n1 -> n1: accepted (instance 1, ballot 2.n1, value 7)
   43 n1 -> n2: nack (instance 1, promised ballot 2.n1)
   43 n3 -> n2: nack (instance 1, promised ballot 2.n1)
   45 n2 -> n1, n3, n2: prepare (instance 1, ballot 3.n2)
   47 n2 adopts value 7 in instance 1
   47 n2 -> n1, n3, n2: accept (instance 1, ballot 3.n2, value 7)
   47 n2 -> n2: accepted (instance 1, ballot 3.n2, value 7)
   58 n2 -> n1: nack (instance 1, promised ballot 3.n2)
   58 n3 -> n1: nack (instance 1, promised ballot 3.n2)
   60 n1 -> n2, n3, n1: prepare (instance 1, ballot 4.n1)
   62 n1 -> n2, n3, n1: accept (instance 1, ballot 4.n1, value 7)
   62 n1 -> n1: accepted (instance 1, ballot 4.n1, value 7)
   68 n1 -> n2: nack (instance 1, promised ballot 4.n1)
   68 n3 -> n2: nack (instance 1, promised ballot 4.n1)
   70 n2 -> n1, n3, n2: prepare (instance 1, ballot 5.n2)
   72 n2 adopts value 7 in instance 1
   72 n2 -> n1, n3, n2: accept (instance 1, ballot 5.n2, value 7)
   73 n2 -> n2: accepted (instance 1, ballot 5.n2, value 7)
decided is violated: `decided` was not reached by 1.000s
"#]],
    );
}
