use seedbed_course::membership::protocols;
use seedbed_protocols_testing::{Conversation, assert_seeds_pass, str};

/// Three SWIM members whose periods of 1 s start together. Each message takes 10 ms.
fn swim(script: &str) -> Conversation {
    let scenario = format!(
        r#"{{
            "protocol": "swim", "nodes": 3, "network": {{ "latency": "10ms" }}, "boot_spread": "0",
            "params": {{ "synchronous": true, "compare": null, "reconnect": null }},
            "script": {script}
        }}"#
    );
    Conversation::new(protocols(), &scenario)
}

/// Members that gossip heartbeats once a second, and declare a peer dead after 3 s of silence.
fn heartbeats(nodes: u32, script: &str) -> Conversation {
    let scenario = format!(
        r#"{{
            "protocol": "heartbeat", "nodes": {nodes}, "network": {{ "latency": "10ms" }},
            "params": {{ "detector": {{ "after": "3s" }}, "forget_after": "6s" }},
            "script": {script}
        }}"#
    );
    Conversation::new(protocols(), &scenario)
}

/// The link between n1 and n2 is cut, so their pings to each other get no ack. n3 pings on their
/// behalf and forwards the acks. No member is suspected.
#[test]
fn an_indirect_probe_gets_around_a_broken_link() {
    swim(r#"[{ "partition": { "groups": [["n1"], ["n2"]] } }, { "wait": "2900ms" }]"#)
        .assert_transcript(str![[r#"
    0 fault: partition {n1}|{n2}
 1000 n1 -> n2 (cut): ping (probe 1)
 1000 n2 -> n1 (cut): ping (probe 1)
 1000 n3 -> n1: ping (probe 1)
 1010 n1 -> n3: ack (probe 1)
 1200 n1 -> n3: ping-request (probe 1 of n2)
 1200 n2 -> n3: ping-request (probe 1 of n1)
 1210 n3 -> n2: ping (probe 1 for n1)
 1210 n3 -> n1: ping (probe 1 for n2)
 1220 n2 -> n3: ack (probe 1 for n1)
 1220 n1 -> n3: ack (probe 1 for n2)
 1230 n3 -> n1, n2: ack (probe 1)
 2000 n1 -> n3: ping (probe 2)
 2000 n2 -> n3: ping (probe 2)
 2000 n3 -> n2: ping (probe 2)
 2010 n3 -> n1, n2: ack (probe 2)
 2010 n2 -> n3: ack (probe 2)
pass
"#]]);
}

/// n3 crashes. Indirect probes fail too, so it becomes a suspect. The suspicion is piggybacked on
/// other messages. Six periods later, n3 is declared dead. The transcript omits pings and acks.
#[test]
fn a_crashed_member_is_suspected_and_then_declared_dead() {
    swim(r#"[{ "wait": "10ms" }, { "crash": { "select": "n3" } }, { "wait": "9500ms" }]"#)
        .only(&["ping-request"])
        .assert_transcript(str![[r#"
   10 n3 crashes
   10 fault: crash n3
 2200 n1 -> n2: ping-request (probe 2 of n3)
 2200 n2 -> n1: ping-request (probe 2 of n3)
 3000 n1 ends its probe of n3 without an ack
 3000 n1 reports n3 as suspected (version 0)
 3000 n2 ends its probe of n3 without an ack
 3000 n2 reports n3 as suspected (version 0)
 3200 n1 -> n2: ping-request (probe 3 of n3, n3 is suspected in incarnation 0 by n1)
 3200 n2 -> n1: ping-request (probe 3 of n3, n3 is suspected in incarnation 0 by n2)
 4000 n1 ends its probe of n3 without an ack
 4000 n2 ends its probe of n3 without an ack
 6200 n1 -> n2: ping-request (probe 6 of n3)
 6200 n2 -> n1: ping-request (probe 6 of n3)
 7000 n1 ends its probe of n3 without an ack
 7000 n2 ends its probe of n3 without an ack
 7200 n1 -> n2: ping-request (probe 7 of n3)
 8000 n1 ends its probe of n3 without an ack
 8200 n2 -> n1: ping-request (probe 8 of n3)
 9000 n2 reports n3 as dead (version 0)
 9000 n1 reports n3 as dead (version 0)
 9000 n2 ends its probe of n3 without an ack
pass
"#]]);
}

/// The famous false positive. n3 loses the network for a moment, so its probe fails and it suspects
/// the healthy n1. n1 hears of the suspicion, and refutes it with incarnation 1.
#[test]
fn a_suspect_refutes_with_a_higher_incarnation() {
    swim(
        r#"[
            { "partition": { "isolate": "n3", "for": "1900ms" } },
            { "wait": "3500ms" }
        ]"#,
    )
    .assert_transcript(str![[r#"
    0 fault: isolate n3 for 1.9s
 1000 n1 -> n2: ping (probe 1)
 1000 n2 -> n1: ping (probe 1)
 1000 n3 -> n1 (cut): ping (probe 1)
 1010 n2 -> n1: ack (probe 1)
 1010 n1 -> n2: ack (probe 1)
 1200 n3 -> n2 (cut): ping-request (probe 1 of n1)
 1900 fault: isolate n3 ends
 2000 n1 -> n3: ping (probe 2)
 2000 n2 -> n3: ping (probe 2)
 2000 n3 ends its probe of n1 without an ack
 2000 n3 reports n1 as suspected (version 0)
 2000 n3 -> n2: ping (probe 2, n1 is suspected in incarnation 0 by n3)
 2010 n3 -> n1, n2: ack (probe 2, n1 is suspected in incarnation 0 by n3)
 2010 n2 reports n1 as suspected (version 0)
 2010 n2 -> n3: ack (probe 2, n1 is suspected in incarnation 0 by n3)
 2020 n1 learns that others list it as suspected in incarnation 0
 2020 n1 reports n1 as alive (version 1)
 3000 n1 -> n2: ping (probe 3, sender in incarnation 1, n1 is alive in incarnation 1)
 3000 n2 -> n3: ping (probe 3, n1 is suspected in incarnation 0 by n3)
 3000 n3 -> n1: ping (probe 3, n1 is suspected in incarnation 0 by n3)
 3010 n2 reports n1 as alive (version 1)
 3010 n2 -> n1: ack (probe 3, n1 is alive in incarnation 1)
 3010 n3 -> n2: ack (probe 3, n1 is suspected in incarnation 0 by n3)
 3010 n1 -> n3: ack (probe 3, sender in incarnation 1, n1 is alive in incarnation 1)
 3020 n3 reports n1 as alive (version 1)
pass
"#]]);
}

/// The counts grow until n2 crashes. n1 then declares it dead after 3 s, and keeps its entry for
/// another 6 s.
#[test]
fn a_member_whose_count_stops_is_declared_dead_and_later_forgotten() {
    heartbeats(2, r#"[{ "wait": "2s" }, { "crash": { "select": "n2" } }, { "wait": "11s" }]"#)
        .assert_transcript(str![[r#"
  286 n2 -> n1: heartbeats (n2 at count 0)
  296 n1 reports n2 as alive (version 0)
  296 n1 -> n2: heartbeats-reply (n1 at count 0, n2 at count 0)
  306 n2 reports n1 as alive (version 0)
  647 n1 -> n2: heartbeats (n1 at count 1, n2 at count 0)
  657 n2 -> n1: heartbeats-reply (n2 at count 0, n1 at count 1)
  663 n2 -> n1: heartbeats (n2 at count 1, n1 at count 1)
  673 n1 -> n2: heartbeats-reply (n1 at count 1, n2 at count 1)
 1647 n1 -> n2: heartbeats (n1 at count 2, n2 at count 1)
 1657 n2 -> n1: heartbeats-reply (n2 at count 1, n1 at count 2)
 1663 n2 -> n1: heartbeats (n2 at count 2, n1 at count 2)
 1673 n1 -> n2: heartbeats-reply (n1 at count 2, n2 at count 2)
 2000 n2 crashes
 2000 fault: crash n2
 2647 n1 -> n2: heartbeats (n1 at count 3, n2 at count 2)
 2657 n2 misses the heartbeats of n1
 3647 n1 -> n2: heartbeats (n1 at count 4, n2 at count 2)
 3657 n2 misses the heartbeats of n1
 4647 n1 -> n2: heartbeats (n1 at count 5, n2 at count 2)
 4657 n2 misses the heartbeats of n1
 5647 n1 reports n2 as dead (version 2)
 5668 n1 -> n2: heartbeats (n1 at count 6, n2 at count 2)
 5678 n2 misses the heartbeats of n1
10668 n1 -> n2: heartbeats (n1 at count 11, n2 at count 2)
10678 n2 misses the heartbeats of n1
11647 n1 reports n2 as forgotten (version 2)
pass
"#]]);
}

/// After its restart, n2 counts from 0, and n1 would ignore those counts as stale. n2 finds its old
/// count in the list of n1, and continues above it.
#[test]
fn a_restarted_member_overtakes_its_old_count() {
    heartbeats(
        2,
        r#"[
            { "wait": "5s" },
            { "crash": { "select": "n2", "for": "100ms" } },
            { "wait": "2s" }
        ]"#,
    )
    .since("4s")
    .assert_transcript(str![[r#"
 4647 n1 -> n2: heartbeats (n1 at count 5, n2 at count 4)
 4657 n2 -> n1: heartbeats-reply (n2 at count 4, n1 at count 5)
 4663 n2 -> n1: heartbeats (n2 at count 5, n1 at count 5)
 4673 n1 -> n2: heartbeats-reply (n1 at count 5, n2 at count 5)
 5000 n2 crashes
 5000 fault: crash n2 for 100ms
 5100 fault: crash n2 ends
 5100 n2 restarts
 5647 n1 -> n2: heartbeats (n1 at count 6, n2 at count 5)
 5657 n2 reports n1 as alive (version 6)
 5657 n2 finds n2 listed at count 5, above its 1
 5657 n2 -> n1: heartbeats-reply (n2 at count 6, n1 at count 6)
 6333 n2 -> n1: heartbeats (n2 at count 7, n1 at count 6)
 6343 n1 -> n2: heartbeats-reply (n1 at count 6, n2 at count 7)
 6647 n1 -> n2: heartbeats (n1 at count 7, n2 at count 7)
 6657 n2 -> n1: heartbeats-reply (n2 at count 7, n1 at count 7)
pass
"#]]);
}

/// Regression seeds: a leave reached no remaining member.
#[test]
fn a_lost_leave_is_repeated() {
    assert_seeds_pass(protocols(), "heartbeat/leaving", &[30, 147]);
}

/// Regression seeds: no member contacted a host that had left and then restarted.
#[test]
fn a_host_that_left_and_restarted_is_found_again() {
    assert_seeds_pass(protocols(), "heartbeat/leaving", &[287, 578]);
}
