use seedbed_course::commit::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// A scenario with these `fields`, and two participants after the coordinators. Each message takes
/// 10 ms, and the timeout is 100 ms. The transcript leaves out the work before the commit.
fn conversation(protocol: &str, coordinators: u32, fields: &str) -> Conversation {
    let scenario = format!(
        r#"{{
            "protocol": "{protocol}",
            "nodes": {{ "coordinator": {coordinators}, "participant": 2 }},
            "network": {{ "latency": "10ms" }}, "boot_spread": "0",
            {fields}
        }}"#
    );
    Conversation::new(protocols(), &scenario)
        .hide(&["begin", "work", "work-done"])
        .hide_notes(&["holding key"])
}

/// One transaction at n1, without faults.
const ONE_TRANSACTION: &str = r#""script": [
    { "wait": "10ms" },
    { "ask": { "among": "n1", "op": { "begin": {} }, "within": "1s" } },
    { "wait": "50ms" }
]"#;

/// The coordinator decides after the last vote. The client need not wait for the acknowledgements,
/// which only let the coordinator forget.
#[test]
fn two_phase_commit_commits_after_all_votes() {
    conversation("two-phase-commit", 1, ONE_TRANSACTION).assert_transcript(str![[r#"
   10 o1#1 asks: transaction on key 0
   40 n1 -> n2, n3: prepare (o1#1)
   50 n2 reports o1#1 as prepared
   50 n3 reports o1#1 as prepared
   50 n3 -> n1: vote (o1#1, yes)
   50 n2 -> n1: vote (o1#1, yes)
   60 n1 decides to commit o1#1
   61 n1 -> n2, n3: commit (o1#1)
   61 o1#1 returns committed after reading [0, 0]
   71 n2 reports o1#1 as committed
   71 n3 reports o1#1 as committed
   72 n2 -> n1: ack (o1#1)
   72 n3 -> n1: ack (o1#1)
pass
"#]]);
}

/// The coordinator crashes before the votes arrive. Both participants are in doubt, so asking each
/// other does not help. They keep their locks until the coordinator is back, and presumes abort.
#[test]
fn two_phase_commit_blocks_while_the_coordinator_is_down() {
    let fields = r#""params": { "cooperative": true },
    "script": [
        { "wait": "10ms" },
        { "submit": { "to": "n1", "op": { "begin": {} } } },
        { "wait": "35ms" },
        { "crash": { "select": "n1", "for": "250ms" } },
        { "wait": "400ms" }
    ]"#;
    conversation("two-phase-commit", 1, fields).assert_transcript(str![[r#"
   10 o1#1 submits to n1: transaction on key 0
   40 n1 -> n2, n3: prepare (o1#1)
   50 n2 reports o1#1 as prepared
   50 n3 reports o1#1 as prepared
   50 n3 -> n1: vote (o1#1, yes)
   50 n2 -> n1: vote (o1#1, yes)
   55 n1 crashes
   55 fault: crash n1 for 250ms
   60 n1 misses the vote of n3
   60 n1 misses the vote of n2
  150 n2 -> n3, n1: inquiry (o1#1)
  150 n3 -> n2, n1: inquiry (o1#1)
  160 n1 misses the inquiry of n2
  160 n1 misses the inquiry of n3
  250 n2 -> n3, n1: inquiry (o1#1)
  250 n3 -> n2, n1: inquiry (o1#1)
  260 n1 misses the inquiry of n2
  260 n1 misses the inquiry of n3
  305 fault: crash n1 ends
  305 n1 restarts
  350 n2 -> n3, n1: inquiry (o1#1)
  350 n3 -> n2, n1: inquiry (o1#1)
  360 n1 has no record of o1#1, and presumes abort
  360 n1 -> n2: outcome (o1#1, abort)
  360 n1 has no record of o1#1, and presumes abort
  360 n1 -> n3: outcome (o1#1, abort)
  370 n2 reports o1#1 as aborted
  370 n3 reports o1#1 as aborted
pass
"#]]);
}

/// Only n2 gets the decision before the coordinator crashes. n3 learns it from n2.
#[test]
fn cooperative_termination_helps_if_a_participant_knows_the_outcome() {
    let fields = r#""params": { "cooperative": true },
    "script": [
        { "wait": "10ms" },
        { "crash": { "select": "n1", "in": "send", "kind": "commit" } },
        { "submit": { "to": "n1", "op": { "begin": {} } } },
        { "wait": "300ms" }
    ]"#;
    conversation("two-phase-commit", 1, fields).assert_transcript(str![[r#"
   10 fault: crash n1 after it sends commit
   10 o1#1 submits to n1: transaction on key 0
   40 n1 -> n2, n3: prepare (o1#1)
   50 n2 reports o1#1 as prepared
   50 n3 reports o1#1 as prepared
   50 n3 -> n1: vote (o1#1, yes)
   50 n2 -> n1: vote (o1#1, yes)
   60 n1 decides to commit o1#1
   61 n1 -> n2: commit (o1#1)
   61 n1 crashes
   61 fault: crash n1 after it sends commit takes effect
   71 n2 reports o1#1 as committed
   72 n2 -> n1: ack (o1#1)
   82 n1 misses the ack of n2
  150 n3 -> n2, n1: inquiry (o1#1)
  160 n2 -> n3: outcome (o1#1, commit)
  160 n1 misses the inquiry of n3
  170 n3 reports o1#1 as committed
pass
"#]]);
}

/// The round of `pre-commit` and `ack` comes between the votes and the decision.
#[test]
fn three_phase_commit_pre_commits_before_it_decides() {
    conversation("three-phase-commit", 1, ONE_TRANSACTION).assert_transcript(str![[r#"
   10 o1#1 asks: transaction on key 0
   40 n1 -> n2, n3: can-commit (o1#1)
   50 n2 reports o1#1 as prepared
   50 n3 reports o1#1 as prepared
   50 n3 -> n1: yes (o1#1)
   50 n2 -> n1: yes (o1#1)
   60 n1 -> n2, n3: pre-commit (o1#1)
   70 n2 is pre-committed in o1#1
   70 n3 is pre-committed in o1#1
   71 n2 -> n1: ack (o1#1)
   71 n3 -> n1: ack (o1#1)
   81 n1 decides to commit o1#1
   82 n1 -> n2, n3: do-commit (o1#1)
   82 o1#1 returns committed after reading [0, 0]
   92 n2 reports o1#1 as committed
   92 n3 reports o1#1 as committed
pass
"#]]);
}

/// The coordinator crashes after one `pre-commit`. The lowest survivor, n2, becomes the backup. It
/// finds a pre-committed participant, repeats phase 2, and commits without the coordinator.
#[test]
fn three_phase_commit_does_not_block_after_a_crash() {
    let fields = r#""script": [
        { "wait": "10ms" },
        { "crash": { "select": "n1", "in": "send", "kind": "pre-commit" } },
        { "submit": { "to": "n1", "op": { "begin": {} } } },
        { "wait": "500ms" }
    ]"#;
    conversation("three-phase-commit", 1, fields).assert_transcript(str![[r#"
   10 fault: crash n1 after it sends pre-commit
   10 o1#1 submits to n1: transaction on key 0
   40 n1 -> n2, n3: can-commit (o1#1)
   50 n2 reports o1#1 as prepared
   50 n3 reports o1#1 as prepared
   50 n3 -> n1: yes (o1#1)
   50 n2 -> n1: yes (o1#1)
   60 n1 -> n2: pre-commit (o1#1)
   60 n1 crashes
   60 fault: crash n1 after it sends pre-commit takes effect
   70 n2 is pre-committed in o1#1
   71 n2 -> n1: ack (o1#1)
   81 n1 misses the ack of n2
  150 n3 -> n1, n2, n3: state-request (o1#1)
  150 n3 -> n3: state-report (o1#1, uncertain)
  160 n1 misses the state-request of n3
  160 n2 -> n3: state-report (o1#1, pre-committed)
  170 n2 -> n1, n3, n2: state-request (o1#1)
  170 n2 -> n2: state-report (o1#1, pre-committed)
  180 n1 misses the state-request of n2
  180 n3 -> n2: state-report (o1#1, uncertain)
  270 n2 takes over o1#1 with the participants [n2, n3]
  270 n2 -> n3, n2: state-request (o1#1)
  270 n2 -> n2: state-report (o1#1, pre-committed)
  280 n3 -> n2: state-report (o1#1, uncertain)
  290 n2 -> n3, n2: pre-commit (o1#1)
  290 n2 -> n2: ack (o1#1)
  300 n3 is pre-committed in o1#1
  301 n3 -> n2: ack (o1#1)
  311 n2 decides to commit o1#1
  312 n2 -> n3, n2: do-commit (o1#1)
  312 n2 reports o1#1 as committed
  322 n3 reports o1#1 as committed
pass
"#]]);
}

/// The same crash, and a partition between the participants. Each takes the other for crashed, and
/// becomes a backup. n3 is uncertain and aborts, while n2 is pre-committed and commits.
#[test]
fn three_phase_commit_decides_twice_in_a_partition() {
    let fields = r#""contract": "beyond",
    "script": [
        { "wait": "10ms" },
        { "partition": { "groups": [["n2"], ["n3"]], "kinds": ["state-request", "abort"] } },
        { "crash": { "select": "n1", "in": "send", "kind": "pre-commit" } },
        { "submit": { "to": "n1", "op": { "begin": {} } } },
        { "wait": "500ms" }
    ],
    "expect": { "violation": { "property": "agreement", "within_seeds": 1 } }"#;
    conversation("three-phase-commit", 1, fields).assert_transcript(str![[r#"
   10 fault: partition {n2}|{n3} (only state-request, abort messages)
   10 fault: crash n1 after it sends pre-commit
   10 o1#1 submits to n1: transaction on key 0
   40 n1 -> n2, n3: can-commit (o1#1)
   50 n2 reports o1#1 as prepared
   50 n3 reports o1#1 as prepared
   50 n3 -> n1: yes (o1#1)
   50 n2 -> n1: yes (o1#1)
   60 n1 -> n2: pre-commit (o1#1)
   60 n1 crashes
   60 fault: crash n1 after it sends pre-commit takes effect
   70 n2 is pre-committed in o1#1
   71 n2 -> n1: ack (o1#1)
   81 n1 misses the ack of n2
  150 n3 -> n1, n2 (cut), n3: state-request (o1#1)
  150 n3 -> n3: state-report (o1#1, uncertain)
  160 n1 misses the state-request of n3
  170 n2 -> n1, n3 (cut), n2: state-request (o1#1)
  170 n2 -> n2: state-report (o1#1, pre-committed)
  180 n1 misses the state-request of n2
  250 n3 takes over o1#1 with the participants [n3]
  250 n3 -> n3: state-request (o1#1)
  250 n3 -> n3: state-report (o1#1, uncertain)
  250 n3 decides to abort o1#1
  250 n3 -> n2 (cut), n3: abort (o1#1)
  250 n3 reports o1#1 as aborted
  270 n2 takes over o1#1 with the participants [n2]
  270 n2 -> n2: state-request (o1#1)
  270 n2 -> n2: state-report (o1#1, pre-committed)
  270 n2 -> n2: pre-commit (o1#1)
  270 n2 -> n2: ack (o1#1)
  270 n2 decides to commit o1#1
  271 n2 -> n3, n2: do-commit (o1#1)
  271 n2 reports o1#1 as committed
agreement is violated: in o1#1, n2 decided `commit`, but n3 decided `abort`
"#]]);
}

/// The votes go to two of the three acceptors, as ballot 0. The leader n1 only counts the `p2b`.
#[test]
fn paxos_commit_stores_the_votes_at_a_majority() {
    conversation("paxos-commit", 3, ONE_TRANSACTION).assert_transcript(str![[r#"
   10 o1#1 asks: transaction on key 0
   40 n1 -> n4, n5: prepare (o1#1)
   50 n4 reports o1#1 as prepared
   50 n5 reports o1#1 as prepared
   50 n5 -> n1, n2: vote (o1#1, yes)
   50 n4 -> n1, n2: vote (o1#1, yes)
   61 n1 -> n1: p2b (o1#1, ballot 0, commit)
   61 n2 -> n1: p2b (o1#1, ballot 0, commit)
   71 n1 learns that ballot 0 chose to commit o1#1
   71 n1 -> n4, n5: commit (o1#1)
   71 o1#1 returns committed after reading [0, 0]
   81 n4 reports o1#1 as committed
   81 n5 reports o1#1 as committed
pass
"#]]);
}

/// The crash that blocks two-phase commit: n1 fails before the votes arrive. n2 runs a higher
/// ballot, finds both votes, and so must propose yes in both instances.
#[test]
fn paxos_commit_finishes_without_its_first_leader() {
    let fields = r#""script": [
        { "wait": "10ms" },
        { "submit": { "to": "n1", "op": { "begin": {} } } },
        { "wait": "35ms" },
        { "crash": { "select": "n1" } },
        { "wait": "300ms" }
    ]"#;
    conversation("paxos-commit", 3, fields).assert_transcript(str![[r#"
   10 o1#1 submits to n1: transaction on key 0
   40 n1 -> n4, n5: prepare (o1#1)
   50 n4 reports o1#1 as prepared
   50 n5 reports o1#1 as prepared
   50 n5 -> n1, n2: vote (o1#1, yes)
   50 n4 -> n1, n2: vote (o1#1, yes)
   55 n1 crashes
   55 fault: crash n1
   60 n1 misses the vote of n5
   60 n1 misses the vote of n4
   61 n2 -> n1: p2b (o1#1, ballot 0, commit)
   71 n1 misses the p2b of n2
  150 n4 -> n2: inquiry (o1#1)
  150 n5 -> n2: inquiry (o1#1)
  160 n2 -> n1, n3, n2: p1a (o1#1, ballot 1.n2)
  160 n2 -> n2: p1b (o1#1, ballot 1.n2, accepted [yes, yes])
  170 n1 misses the p1a of n2
  171 n3 -> n2: p1b (o1#1, ballot 1.n2, accepted [none, none])
  181 n2 -> n1, n3, n2: p2a (o1#1, ballot 1.n2, votes [yes, yes])
  181 n2 -> n2: p2b (o1#1, ballot 1.n2, commit)
  191 n1 misses the p2a of n2
  192 n3 -> n2: p2b (o1#1, ballot 1.n2, commit)
  202 n2 learns that ballot 1.n2 chose to commit o1#1
  202 n2 -> n4, n5, n1: commit (o1#1)
  212 n4 reports o1#1 as committed
  212 n5 reports o1#1 as committed
  212 n1 misses the commit of n2
pass
"#]]);
}

/// n5 is never asked for its vote. The new leader finds no value in n5's instance, and proposes no.
#[test]
fn paxos_commit_chooses_no_for_a_silent_participant() {
    let fields = r#""script": [
        { "wait": "10ms" },
        { "message": { "from": "n1", "to": "n5", "kind": "prepare", "do": "lose" } },
        { "submit": { "to": "n1", "op": { "begin": {} } } },
        { "wait": "300ms" }
    ]"#;
    conversation("paxos-commit", 3, fields).assert_transcript(str![[r#"
   10 fault: loss of prepare message number 1 from n1 to n5
   10 o1#1 submits to n1: transaction on key 0
   40 n1 -> n4, n5 (lost): prepare (o1#1)
   50 n4 reports o1#1 as prepared
   50 n4 -> n1, n2: vote (o1#1, yes)
  150 n4 -> n2: inquiry (o1#1)
  160 n2 -> n1, n3, n2: p1a (o1#1, ballot 1.n2)
  161 n2 -> n2: p1b (o1#1, ballot 1.n2, accepted [yes, none])
  171 n3 -> n2: p1b (o1#1, ballot 1.n2, accepted [none, none])
  171 n1 -> n2: p1b (o1#1, ballot 1.n2, accepted [yes, none])
  181 n2 -> n1, n3, n2: p2a (o1#1, ballot 1.n2, votes [yes, no])
  181 n2 -> n2: p2b (o1#1, ballot 1.n2, abort)
  192 n1 -> n2: p2b (o1#1, ballot 1.n2, abort)
  192 n3 -> n2: p2b (o1#1, ballot 1.n2, abort)
  202 n2 learns that ballot 1.n2 chose to abort o1#1
  202 n2 -> n4, n5, n1: abort (o1#1)
  212 n4 reports o1#1 as aborted
  212 n5 reports o1#1 as aborted
pass
"#]]);
}
