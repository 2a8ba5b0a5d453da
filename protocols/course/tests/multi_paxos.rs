use seedbed_course::multi_paxos::protocols;
use seedbed_protocols_testing::{Conversation, assert_seeds_pass, str};

/// Runs a scenario on three hosts, whose timeouts make n1 the first leader and n2 the second.
/// `fields` are the other fields of the scenario. The transcript omits heartbeats.
fn conversation(fields: &str) -> Conversation {
    let cluster = r#"
        "nodes": 3, "network": { "latency": "10ms" }, "boot_spread": "0",
        "hosts": [
            { "select": "n1", "params": { "election_timeout": ["100ms", "100ms"] } },
            { "select": "n2", "params": { "election_timeout": ["200ms", "200ms"] } },
            { "select": "n3", "params": { "election_timeout": ["150ms", "1h"] } }
        ]"#;
    Conversation::new(protocols(), &format!("{{ {cluster}, {fields} }}"))
        .hide(&["heartbeat", "heartbeat-reply"])
        .hide_notes(&["applied", "as committed"])
}

/// n1 runs phase 1 once. Its own acceptor promises last, and here twice, because both replies
/// arrive during its sync. After that, each write takes one round trip.
#[test]
fn a_leader_runs_phase_1_once_and_phase_2_for_each_slot() {
    let scenario = r#"
        "protocol": "multi-paxos",
        "script": [
            { "wait": "150ms" },
            { "ask": { "among": "n1", "op": { "put": ["x", "1"] }, "within": "1s" } },
            { "ask": { "among": "n1", "op": { "put": ["y", "2"] }, "within": "1s" } }
        ]"#;
    conversation(scenario).assert_transcript(str![[r#"
  100 n1 -> n2, n3: p1a (ballot 1.n1)
  111 n2 -> n1: p1b (ballot 1.n1, 0 slots applied, no votes)
  111 n3 -> n1: p1b (ballot 1.n1, 0 slots applied, no votes)
  121 n1 -> n1, n1: p1b (ballot 1.n1, 0 slots applied, no votes)
  150 o1#1 asks: put x "1"
  150 n1 -> n2, n3, n1: p2a (ballot 1.n1, slot 1, o1#1 put x "1")
  150 n1 -> n1: p2b (ballot 1.n1, slot 1)
  160 n3 -> n1: p2b (ballot 1.n1, slot 1)
  160 n2 -> n1: p2b (ballot 1.n1, slot 1)
  170 n1 -> n2, n3: decision (slot 1, o1#1 put x "1")
  170 o1#1 returns done
  171 o1#2 asks: put y "2"
  171 n1 -> n2, n3, n1: p2a (ballot 1.n1, slot 2, o1#2 put y "2")
  171 n1 -> n1: p2b (ballot 1.n1, slot 2)
  181 n3 -> n1: p2b (ballot 1.n1, slot 2)
  181 n2 -> n1: p2b (ballot 1.n1, slot 2)
  191 n1 -> n2, n3: decision (slot 2, o1#2 put y "2")
  191 o1#2 returns done
pass
"#]]);
}

/// Both copies of the `p2a` for slot 1 are lost, and n1 crashes after its `p2a` for slot 2. n2
/// finds a vote in slot 2 and none in slot 1. It fills slot 1 with a no-op, so that it can apply
/// slot 2.
#[test]
fn a_new_leader_fills_a_hole_with_a_no_op() {
    let scenario = r#"
        "protocol": "multi-paxos",
        "script": [
            { "wait": "150ms" },
            { "message": { "from": "n1", "to": "n2", "kind": "p2a", "do": "lose" } },
            { "message": { "from": "n1", "to": "n3", "kind": "p2a", "do": "lose" } },
            { "submit": { "to": "n1", "op": { "put": ["x", "1"] } } },
            { "submit": { "to": "n1", "op": { "put": ["y", "2"] } } },
            { "wait": "15ms" },
            { "crash": { "select": "n1" } },
            { "wait": "300ms" }
        ]"#;
    conversation(scenario).since("150ms").assert_transcript(str![[r#"
  150 fault: loss of p2a message number 1 from n1 to n2
  150 fault: loss of p2a message number 1 from n1 to n3
  150 o1#1 submits to n1: put x "1"
  150 n1 -> n2 (lost), n3 (lost), n1: p2a (ballot 1.n1, slot 1, o1#1 put x "1")
  150 o2#2 submits to n1: put y "2"
  150 n1 -> n2, n3, n1: p2a (ballot 1.n1, slot 2, o2#2 put y "2")
  150 n1 -> n1: p2b (ballot 1.n1, slot 1)
  150 n1 -> n1: p2b (ballot 1.n1, slot 2)
  160 n3 -> n1: p2b (ballot 1.n1, slot 2)
  160 n2 -> n1: p2b (ballot 1.n1, slot 2)
  165 n1 crashes
  165 fault: crash n1
  170 n1 misses the p2b of n3
  170 n1 misses the p2b of n2
  360 n2 -> n1, n3: p1a (ballot 2.n2)
  370 n1 misses the p1a of n2
  370 n3 -> n2: p1b (ballot 2.n2, 0 slots applied, voted for o2#2 in slot 2 in ballot 1.n1)
  381 n2 -> n2: p1b (ballot 2.n2, 0 slots applied, voted for o2#2 in slot 2 in ballot 1.n1)
  381 n2 fills the hole in slot 1 with a no-op
  381 n2 -> n1, n3: p2a (ballot 2.n2, slot 1, no-op)
  381 n2 adopts o2#2 put y "2" for slot 2 from ballot 1.n1
  381 n2 -> n1, n3: p2a (ballot 2.n2, slot 2, o2#2 put y "2")
  381 n2 -> n2: p2a (ballot 2.n2, slot 1, no-op)
  381 n2 -> n2: p2a (ballot 2.n2, slot 2, o2#2 put y "2")
  381 n2 -> n2: p2b (ballot 2.n2, slot 1)
  382 n2 -> n2: p2b (ballot 2.n2, slot 2)
  391 n1 misses the p2a of n2
  391 n1 misses the p2a of n2
  391 n3 -> n2: p2b (ballot 2.n2, slot 1)
  391 n3 -> n2: p2b (ballot 2.n2, slot 2)
  401 n2 -> n1, n3: decision (slot 1, no-op)
  401 n2 -> n1, n3: decision (slot 2, o2#2 put y "2")
  411 n1 misses the decision of n2
  411 n1 misses the decision of n2
pass
"#]]);
}

/// The script of the next two tests. n1 and n3 choose a write that n2 does not see. n1 answers the
/// client and crashes, and its decision is lost.
const LEADER_CRASHES_AFTER_A_WRITE: &str = r#"
    "script": [
        { "wait": "150ms" },
        { "message": { "from": "n1", "to": "n2", "kind": "p2a", "do": "lose" } },
        { "partition": { "isolate": "n1", "kinds": ["decision"] } },
        { "ask": { "among": "n1", "op": { "put": ["x", "1"] }, "within": "1s" } },
        { "crash": { "select": "n1" } },
        { "wait": "280ms" },
        { "ask": { "among": "n2", "op": { "get": "x" }, "within": "1s" } }
    ]"#;

/// Raft would not elect n2, because its log lacks the write. Here n2 leads, finds the write in the
/// promise of n3, and proposes it again in its own ballot.
#[test]
fn a_host_that_lacks_a_chosen_command_can_lead() {
    let scenario = format!(r#""protocol": "multi-paxos", {LEADER_CRASHES_AFTER_A_WRITE}"#);
    conversation(&scenario).since("150ms").assert_transcript(str![[r#"
  150 fault: loss of p2a message number 1 from n1 to n2
  150 fault: isolate n1 (only decision messages)
  150 o1#1 asks: put x "1"
  150 n1 -> n2 (lost), n3, n1: p2a (ballot 1.n1, slot 1, o1#1 put x "1")
  150 n1 -> n1: p2b (ballot 1.n1, slot 1)
  160 n3 -> n1: p2b (ballot 1.n1, slot 1)
  170 n1 -> n2 (cut), n3 (cut): decision (slot 1, o1#1 put x "1")
  170 o1#1 returns done
  171 n1 crashes
  171 fault: crash n1
  332 n2 -> n1, n3: p1a (ballot 2.n2)
  342 n1 misses the p1a of n2
  342 n3 -> n2: p1b (ballot 2.n2, 0 slots applied, voted for o1#1 in slot 1 in ballot 1.n1)
  352 n2 -> n2: p1b (ballot 2.n2, 0 slots applied, no votes)
  352 n2 adopts o1#1 put x "1" for slot 1 from ballot 1.n1
  352 n2 -> n1, n3, n2: p2a (ballot 2.n2, slot 1, o1#1 put x "1")
  353 n2 -> n2: p2b (ballot 2.n2, slot 1)
  362 n1 misses the p2a of n2
  363 n3 -> n2: p2b (ballot 2.n2, slot 1)
  373 n2 -> n1 (cut), n3: decision (slot 1, o1#1 put x "1")
  451 o1#2 asks: get x
  451 n2 -> n1, n3, n2: p2a (ballot 2.n2, slot 2, o1#2 get x)
  451 n2 -> n2: p2b (ballot 2.n2, slot 2)
  461 n1 misses the p2a of n2
  461 n3 -> n2: p2b (ballot 2.n2, slot 2)
  471 n2 -> n1 (cut), n3: decision (slot 2, o1#2 get x)
  471 o1#2 returns "1"
pass
"#]]);
}

/// The same run, but n2 trusts its own log as a Raft leader does. It ignores the vote that n3
/// reports, and proposes the read in the slot of the acknowledged write.
#[test]
fn a_leader_that_keeps_only_its_own_votes_overwrites_a_chosen_command() {
    let bug = r#"
        "protocol": "multi-paxos", "params": { "bug": "own-votes-only" },
        "expect": { "violation": { "property": "safe-proposal", "within_seeds": 1 } }"#;
    let scenario = format!("{bug}, {LEADER_CRASHES_AFTER_A_WRITE}");
    conversation(&scenario).since("150ms").assert_transcript(str![[r#"
  150 fault: loss of p2a message number 1 from n1 to n2
  150 fault: isolate n1 (only decision messages)
  150 o1#1 asks: put x "1"
  150 n1 -> n2 (lost), n3, n1: p2a (ballot 1.n1, slot 1, o1#1 put x "1")
  150 n1 -> n1: p2b (ballot 1.n1, slot 1)
  160 n3 -> n1: p2b (ballot 1.n1, slot 1)
  170 n1 -> n2 (cut), n3 (cut): decision (slot 1, o1#1 put x "1")
  170 o1#1 returns done
  171 n1 crashes
  171 fault: crash n1
  332 n2 -> n1, n3: p1a (ballot 2.n2)
  342 n1 misses the p1a of n2
  342 n3 -> n2: p1b (ballot 2.n2, 0 slots applied, voted for o1#1 in slot 1 in ballot 1.n1)
  352 n2 -> n2: p1b (ballot 2.n2, 0 slots applied, no votes)
  451 o1#2 asks: get x
  451 n2 -> n1, n3: p2a (ballot 2.n2, slot 1, o1#2 get x)
safe-proposal is violated: in slot 1, n2 proposed o1#2 in ballot 2.n2, but it had to adopt o1#1 from ballot 1.n1
"#]]);
}

/// n3 misses a whole slot. The next heartbeat shows that, and n3 asks for the decision. Unlike a
/// Raft leader, n1 keeps no record of what n3 has.
#[test]
fn a_host_that_lags_asks_for_the_decisions() {
    let scenario = r#"
        "protocol": "multi-paxos",
        "script": [
            { "wait": "140ms" },
            { "partition": { "isolate": "n3" } },
            { "ask": { "among": "n1", "op": { "put": ["x", "1"] }, "within": "1s" } },
            { "heal": {} },
            { "wait": "50ms" }
        ]"#;
    conversation(scenario).hide(&["heartbeat-reply"]).since("140ms").assert_transcript(str![[r#"
  140 fault: isolate n3
  140 o1#1 asks: put x "1"
  140 n1 -> n2, n3 (cut), n1: p2a (ballot 1.n1, slot 1, o1#1 put x "1")
  140 n1 -> n1: p2b (ballot 1.n1, slot 1)
  150 n2 -> n1: p2b (ballot 1.n1, slot 1)
  160 n1 -> n2, n3 (cut): decision (slot 1, o1#1 put x "1")
  160 o1#1 returns done
  161 fault: heal all
  171 n1 -> n2, n3: heartbeat (ballot 1.n1, 1 slot applied)
  181 n3 -> n1: catch-up (0 slots applied)
  191 n1 -> n3: decisions (o1#1 put x "1" in slot 1)
pass
"#]]);
}

/// With a lease, the leader answers the read at once. The read takes no slot and no message.
#[test]
fn a_leader_with_a_lease_reads_locally() {
    let scenario = r#"
        "protocol": "multi-paxos", "params": { "reads": "lease" },
        "script": [
            { "wait": "150ms" },
            { "ask": { "among": "n1", "op": { "put": ["x", "1"] }, "within": "1s" } },
            { "ask": { "among": "n1", "op": { "get": "x" }, "within": "1s" } }
        ]"#;
    conversation(scenario).since("150ms").assert_transcript(str![[r#"
  150 o1#1 asks: put x "1"
  150 n1 -> n2, n3, n1: p2a (ballot 1.n1, slot 1, o1#1 put x "1")
  150 n1 -> n1: p2b (ballot 1.n1, slot 1)
  160 n3 -> n1: p2b (ballot 1.n1, slot 1)
  160 n2 -> n1: p2b (ballot 1.n1, slot 1)
  170 n1 -> n2, n3: decision (slot 1, o1#1 put x "1")
  170 o1#1 returns done
  171 o1#2 asks: get x
  171 o1#2 returns "1"
pass
"#]]);
}

/// Slot 1 removes n3. With a window of 2, the change takes effect in slot 3. No-ops fill the slots
/// up to there: n3 still votes in slot 2, and only learns the decision of slot 3.
#[test]
fn a_membership_change_takes_effect_a_window_later() {
    let scenario = r#"
        "protocol": "multi-paxos-log", "params": { "window": 2 },
        "script": [
            { "wait": "150ms" },
            { "ask": { "among": "n1", "op": { "members": ["n1", "n2"] }, "within": "1s" } },
            { "wait": "40ms" }
        ]"#;
    conversation(scenario).since("150ms").assert_transcript(str![[r#"
  150 o1#1 asks: set the voters to [n1, n2]
  150 n1 -> n2, n3, n1: p2a (ballot 1.n1, slot 1, o1#1 set the voters to [n1, n2])
  150 n1 -> n1: p2b (ballot 1.n1, slot 1)
  160 n3 -> n1: p2b (ballot 1.n1, slot 1)
  160 n2 -> n1: p2b (ballot 1.n1, slot 1)
  170 n1 -> n2, n3: decision (slot 1, o1#1 set the voters to [n1, n2])
  170 o1#1 returns done
  170 n1 -> n2, n3: p2a (ballot 1.n1, slot 2, no-op)
  170 n1 -> n2: p2a (ballot 1.n1, slot 3, no-op)
  170 n1 -> n1: p2a (ballot 1.n1, slot 2, no-op)
  170 n1 -> n1: p2a (ballot 1.n1, slot 3, no-op)
  170 n1 -> n1: p2b (ballot 1.n1, slot 2)
  171 n1 -> n1: p2b (ballot 1.n1, slot 3)
  180 n3 -> n1: p2b (ballot 1.n1, slot 2)
  180 n2 -> n1: p2b (ballot 1.n1, slot 2)
  181 n2 -> n1: p2b (ballot 1.n1, slot 3)
  190 n1 -> n2, n3: decision (slot 2, no-op)
  191 n1 -> n2, n3: decision (slot 3, no-op)
pass
"#]]);
}

/// A boot applied the snapshot and then crashed, so `applied-in-order` did not see the restart.
#[test]
fn a_boot_may_apply_entries_before_it_crashes() {
    assert_seeds_pass(protocols(), "multi-paxos-log/read-errors", &[0, 13]);
}
