//! `n1:2` is the second entry in the log of n1. In a version vector, it stands for the first two.

use seedbed_course::optimistic::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// With the total order, a write goes through the sequencer n1. It returns when its own host has
/// applied it. A read needs no message.
#[test]
fn a_write_waits_for_the_sequencer() {
    let scenario = r#"{
        "protocol": "shared-memory", "nodes": 3, "network": { "latency": "1ms" },
        "params": { "delivery": "total" },
        "script": [
            { "wait": "10ms" },
            { "ask": { "among": "n2", "within": "1s", "op": { "put": ["x", "1"] } } },
            { "ask": { "among": "n3", "within": "1s", "op": { "get": "x" } } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).assert_transcript(str![[r#"
   10 o1#1 asks: put x "1"
   10 n2 -> n1: sequence (put x "1" of o1#1)
   11 n1 -> n2, n3: updates (n1:1 put x "1" of o1#1)
   12 o1#1 returns done
   12 o1#2 asks: get x
   12 o1#2 returns "1"
pass
"#]]);
}

/// A question is written on n1, and its answer on n2. The link from n1 to n3 is slow, so the answer
/// reaches n3 first.
fn question_and_answer(delivery: &str) -> Conversation {
    let scenario = r#"{
        "protocol": "shared-memory", "nodes": 3,
        "params": { "delivery": "DELIVERY", "exchange": "1s" },
        "network": { "latency": "1ms", "links": [{ "from": "n1", "to": "n3", "latency": "50ms" }] },
        "script": [
            { "wait": "10ms" },
            { "ask": { "among": "n1", "within": "1s", "op": { "put": ["question", "lunch?"] } } },
            { "wait": "5ms" },
            { "ask": { "among": "n2", "within": "1s", "op": { "put": ["answer", "yes"] } } },
            { "wait": "5ms" },
            { "ask": { "among": "n3", "within": "1s", "op": "read-all" } },
            { "wait": "50ms" },
            { "ask": { "among": "n3", "within": "1s", "op": "read-all" } }
        ]
    }"#;
    Conversation::new(protocols(), &scenario.replace("DELIVERY", delivery))
}

/// The answer names the question as its dependency, so n3 holds it back until the question arrives.
#[test]
fn causal_delivery_holds_back_an_answer() {
    question_and_answer("causal").assert_transcript(str![[r#"
   10 o1#1 asks: put question "lunch?"
   10 n1 -> n2, n3: updates (n1:1 put question "lunch?" of o1#1)
   10 o1#1 returns done
   15 o1#2 asks: put answer "yes"
   15 n2 -> n1, n3: updates (n2:1 put answer "yes" of o1#2 after [n1:1])
   15 o1#2 returns done
   20 o1#3 asks: read all
   20 o1#3 returns []
   70 o1#4 asks: read all
   70 o1#4 returns [answer "yes", question "lunch?"]
pass
"#]]);
}

/// The two writes have different origins, so nothing orders them. n3 shows the answer without its
/// question.
#[test]
fn fifo_delivery_shows_an_answer_before_its_question() {
    question_and_answer("fifo").assert_transcript(str![[r#"
   10 o1#1 asks: put question "lunch?"
   10 n1 -> n2, n3: updates (n1:1 put question "lunch?" of o1#1)
   10 o1#1 returns done
   15 o1#2 asks: put answer "yes"
   15 n2 -> n1, n3: updates (n2:1 put answer "yes" of o1#2)
   15 o1#2 returns done
   20 o1#3 asks: read all
   20 o1#3 returns [answer "yes"]
   70 o1#4 asks: read all
   70 o1#4 returns [answer "yes", question "lunch?"]
pass
"#]]);
}

/// n1 sells the only seat without asking n2. n2 hears of the sale in time, and refuses the next
/// order.
#[test]
fn a_shop_sells_by_what_it_knows() {
    let scenario = r#"{
        "protocol": "shop", "nodes": 2, "network": { "latency": "1ms" }, "params": { "stock": 1 },
        "script": [
            { "wait": "10ms" },
            { "ask": { "among": "n1", "within": "1s", "op": { "order": 1 } } },
            { "wait": "5ms" },
            { "ask": { "among": "n2", "within": "1s", "op": { "order": 1 } } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).assert_transcript(str![[r#"
   10 o1#1 asks: order 1 seat
   10 n1 -> n2: bookings (n1:1 sale of 1 seat for o1#1)
   10 o1#1 returns sold
   16 o1#2 asks: order 1 seat
   16 o1#2 returns sold out
pass
"#]]);
}

/// During a partition, both hosts sell the only seat. Their logs meet afterwards. Both rank the
/// orders alike, so only the seller of the later order apologizes.
#[test]
fn a_shop_apologizes_for_a_wrong_guess() {
    let scenario = r#"{
        "protocol": "shop", "nodes": 2, "network": { "latency": "1ms" }, "params": { "stock": 1 },
        "script": [
            { "wait": "10ms" },
            { "partition": { "groups": ["n1", "n2"], "for": "50ms" } },
            { "ask": { "among": "n1", "within": "1s", "op": { "order": 1 } } },
            { "ask": { "among": "n2", "within": "1s", "op": { "order": 1 } } },
            { "wait": "220ms" },
            { "ask": { "among": "n1", "within": "1s", "op": "statement" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).assert_transcript(str![[r#"
   10 fault: partition {n1}|{n2} for 50ms
   10 o1#1 asks: order 1 seat
   10 n1 -> n2 (cut): bookings (n1:1 sale of 1 seat for o1#1)
   10 o1#1 returns sold
   11 o1#2 asks: order 1 seat
   11 n2 -> n1 (cut): bookings (n2:1 sale of 1 seat for o1#2)
   11 o1#2 returns sold
   60 fault: partition {n1}|{n2} ends
  100 n1 -> n2: version (has [n1:1])
  101 n2 -> n1: bookings (n2:1 sale of 1 seat for o1#2)
  104 n2 -> n1: version (has [n2:1])
  106 n1 -> n2: bookings (n1:1 sale of 1 seat for o1#1)
  200 n1 -> n2: version (has [n1:1, n2:1])
  204 n2 -> n1: version (has [n1:1, n2:1])
  204 n2 refunds the order o1#2, which exceeds the stock
  205 n2 -> n1: bookings (n2:2 apology for o1#2)
  232 o1#3 asks: statement
  232 o1#3 returns 2 charges, 1 refund, 1 of 1 seat held
pass
"#]]);
}
