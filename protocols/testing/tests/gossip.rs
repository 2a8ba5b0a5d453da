//! Short runs with their transcripts. `SNAPSHOTS=overwrite cargo test` rewrites the transcripts.

use seedbed_gossip::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// A run in which each message takes 10 ms. `fields` has the rest of the scenario.
fn conversation(fields: &str) -> Conversation {
    let scenario =
        format!(r#"{{ "network": {{ "latency": "10ms" }}, "boot_spread": "0", {fields} }}"#);
    Conversation::new(protocols(), &scenario)
}

/// The famous failure of rumor mongering. With k = 1, a host stops at its first unnecessary
/// contact. The rumor dies out, and one of the four hosts never reports the value.
#[test]
fn a_rumor_can_die_out_before_it_reaches_all_hosts() {
    conversation(
        r#""protocol": "gossip", "nodes": 4,
        "params": { "synchronous": true, "rumors": { "k": 1 }, "anti_entropy": null },
        "script": [{ "wait": "1ms" }, { "submit": { "to": "n1", "op": 7 } }, { "wait": "2s" }]"#,
    )
    .seed(2)
    .assert_transcript(str![[r#"
    1 o1#1 submits to n1: publish 7
    1 n1 reports value 7 as delivered
  100 n1 -> n2: rumors (value 7)
  110 n2 reports value 7 as delivered
  110 n2 -> n1: feedback (value 7 was new)
  200 n1 -> n3: rumors (value 7)
  200 n2 -> n1: rumors (value 7)
  210 n3 reports value 7 as delivered
  210 n3 -> n1: feedback (value 7 was new)
  210 n1 -> n2: feedback (value 7 was known)
  300 n1 -> n2: rumors (value 7)
  300 n2 stops spreading 7 after 1 contact counted as unnecessary
  300 n3 -> n1: rumors (value 7)
  310 n2 -> n1: feedback (value 7 was known)
  310 n1 -> n3: feedback (value 7 was known)
  400 n1 stops spreading 7 after 1 contact counted as unnecessary
  400 n3 stops spreading 7 after 1 contact counted as unnecessary
pass
"#]]);
}

/// The direct mail to n3 is lost. Anti-entropy finds that the checksums differ, and n3 gets the
/// value. In the next round all checksums are equal, and no state is sent.
#[test]
fn anti_entropy_makes_up_for_lost_mail() {
    conversation(
        r#""protocol": "gossip", "nodes": 3,
        "params": { "synchronous": true, "direct_mail": true, "rumors": null },
        "script": [
            { "wait": "1ms" },
            { "message": { "kind": "mail", "from": "n1", "to": "n3", "do": "lose" } },
            { "submit": { "to": "n1", "op": 7 } },
            { "wait": "2100ms" }
        ]"#,
    )
    .assert_transcript(str![[r#"
    1 fault: loss of mail message number 1 from n1 to n3
    1 o1#1 submits to n1: publish 7
    1 n1 reports value 7 as delivered
    1 n1 -> n2, n3 (lost): mail (value 7)
   11 n2 reports value 7 as delivered
 1000 n1 -> n3: checksum (b3e4)
 1000 n2 -> n3: checksum (b3e4)
 1000 n3 -> n2: checksum (0000)
 1010 n3 -> n1, n2: full-state (no values)
 1010 n2 -> n3: full-state (value 7)
 1020 n1 -> n3: full-state (value 7)
 1020 n2 -> n3: full-state (value 7)
 1020 n3 reports value 7 as delivered
 1020 n3 -> n2: full-state (value 7)
 2000 n1 -> n3: checksum (b3e4)
 2000 n2 -> n1: checksum (b3e4)
 2000 n3 -> n2: checksum (b3e4)
pass
"#]]);
}

/// n2 misses a withdrawal, and is away until the death certificate on n1 is dormant. When n2 offers
/// the old value, n1 reactivates the certificate, and n2 deletes the value.
#[test]
fn a_dormant_death_certificate_stops_an_old_value() {
    conversation(
        r#""protocol": "gossip", "nodes": 2,
        "params": {
            "synchronous": true, "direct_mail": true, "rumors": null,
            "anti_entropy": { "checksum": false }, "withdrawals": { "keep_for": "1s" }
        },
        "script": [
            { "wait": "1ms" },
            { "submit": { "to": "n1", "op": 7 } },
            { "wait": "50ms" },
            { "partition": { "isolate": "n2", "for": "1500ms" } },
            { "submit": { "to": "n1", "op": { "withdraw": 7 } } },
            { "wait": "2100ms" }
        ]"#,
    )
    .assert_transcript(str![[r#"
    1 o1#1 submits to n1: publish 7
    1 n1 reports value 7 as delivered
    1 n1 -> n2: mail (value 7)
   11 n2 reports value 7 as delivered
   51 fault: isolate n2 for 1.5s
   51 o2#2 submits to n1: withdraw 7
   51 n1 stores a death certificate for 7
   51 n1 -> n2 (cut): mail (value 7 withdrawn 0s ago)
 1000 n1 -> n2 (cut): full-state (value 7 withdrawn 949ms ago)
 1000 n2 -> n1 (cut): full-state (value 7)
 1551 fault: isolate n2 ends
 2000 n1 -> n2: full-state (no values)
 2000 n2 -> n1: full-state (value 7)
 2010 n2 -> n1: full-state (value 7)
 2010 n1 reactivates its death certificate for 7
 2010 n1 -> n2: full-state (value 7 withdrawn 0s ago)
 2020 n2 stores a death certificate for 7
pass
"#]]);
}
