//! Cases from random scenarios: invalid ones, and those that a healthy protocol once failed.

use std::collections::BTreeMap;

use seedbed_extent::extent;
use seedbed_scenarios::run::{RunOptions, TraceKind, TraceLevel, Verdict};
use serde_json::{Value, json};

use crate::run::consensus::{passing, try_plan, try_run};
use crate::run::templates::{runner, unit};

/// Runs the scenario that `seed` once generated. Each change of the generator would lose the case.
fn passing_saved(protocol: &str, seed: u64) {
    passing(&format!("../tests/samples/generated/{protocol}-{seed}"), json!({}), seed);
}

/// A late `begin` reopened a session, and late steps of two other transactions committed in it.
#[test]
fn late_steps_of_other_transactions_do_not_join_a_session() {
    passing_saved("spanner", 4_394_473_779_060_721);
}

/// A loss of 100 % outlasted the heal of the core, and the contract did not count it as a cut.
#[test]
fn a_total_loss_outside_the_core_is_no_failure_of_progress() {
    passing_saved("spanner", 3_278_420_695_614_393);
}

/// In the first, a client chased a leadership that the operator kept moving. In the second, the
/// operator itself kept naming a successor that was no voter.
#[test]
fn an_operation_that_the_hosts_refuse_does_not_count_as_starved() {
    for seed in [1_462_851, 1_464_377] {
        let run = try_run(&format!("../tests/samples/generated/raft-{seed}"), json!({}), seed);
        let record = run.unwrap_or_else(|errors| panic!("{errors}")).record;
        assert_ne!(record.verdict, Verdict::Fail, "{:?}", record.message);
        assert!(record.checks.unwrap().skipped["steady-progress"].contains("declined"));
    }
}

/// The read went to random hosts of the core, and timed out before it could follow their hint.
#[test]
fn a_final_read_of_any_host_reaches_a_leader_outside_the_core() {
    passing_saved("kv", 1_476_299);
}

/// Runs 30 generated scenarios. As in a sweep, up to a quarter of them may test nothing.
fn assert_generated_seeds_pass(settings: &Value) {
    let plan = try_plan("suites/generated.base", settings);
    let plan = plan.unwrap_or_else(|errors| panic!("{errors}"));
    let mut untested = 0;
    for seed in 0..extent(2, 30) {
        let record = plan.run(seed, &RunOptions::default()).record;
        if record.tested_nothing {
            untested += 1;
        } else {
            assert_eq!(record.verdict, Verdict::Pass, "seed {seed}: {:?}", record.message);
        }
    }
    assert!(untested <= extent(1, 7), "{untested} runs have tested nothing");
}

/// On a stream, a message may leave after its host's next step, and a break is a step of its own.
#[test]
fn healthy_protocols_keep_their_rules_on_streams() {
    let on_streams = |protocol| json!({ "protocol": protocol, "network.transport": "stream" });
    for protocol in ["raft", "hat", "multi-paxos"] {
        assert_generated_seeds_pass(&on_streams(protocol));
    }
    passing("suites/generated.base", on_streams("bigtable"), 0);
}

/// Rounds of equal length paused this seed's transactions before each commit, so all were aborted.
#[test]
fn resumed_clients_get_to_run_a_transaction_without_a_pause() {
    let record = passing("../tests/samples/short-lock-timeout", json!({}), 15);
    assert!(record.checks.is_some_and(|checks| checks.checked.contains("operations-resume")));
}

#[test]
fn a_heartbeat_must_be_shorter_than_its_timeout() {
    for (protocol, option) in [
        ("raft", "heartbeat"),
        ("kv", "raft.heartbeat"),
        ("multi-paxos", "heartbeat"),
        ("chubby", "raft.heartbeat"),
        ("bigtable", "chubby.raft.heartbeat"),
        ("colossus", "bigtable.gfs.heartbeat"),
        ("sharded-kv", "groups.raft.heartbeat"),
        ("spanner", "groups.raft.heartbeat"),
        ("outbox", "groups.raft.heartbeat"),
        ("kafka", "broker_heartbeat_interval"),
    ] {
        let settings = json!({ format!("params.{option}"): "5s" });
        let result = try_run(&format!("{protocol}/quickstart"), settings, 0);
        let error = result.map(drop).expect_err(protocol).to_string();
        assert!(error.contains(option) && error.contains("must be shorter than"), "{error}");
    }
}

#[test]
fn paxos_commit_finishes_although_a_round_trip_exceeds_its_timeout() {
    let settings = json!({ "network.latency": "60ms", "network.loss": "5%", "faults": [] });
    for seed in 0..10 {
        passing("paxos-commit/quickstart", settings.clone(), seed);
    }
}

#[test]
fn colossus_reads_from_slow_disks() {
    let hosts = json!([{ "select": "all", "disk": { "latency": "10ms" } }]);
    passing("colossus/quickstart", json!({ "hosts": hosts, "faults": [], "end.heal_at": "8s" }), 0);
}

/// Twelve final reads of 240 stripes each need much more disk time than a client's first timeout.
#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn colossus_finishes_many_reads_of_many_stripes() {
    let settings = json!({
        "params.data": 1, "params.parity": 1,
        "nodes.d-server": ["n5", "n6"],
        "hosts": [{ "select": "d-server", "disk": { "latency": "10ms" } }],
        "workloads": [{ "appends": { "clients": 12, "rate": "20/s" } }],
        "faults": [], "sometimes": {}, "end.heal_at": "12s", "checks": ["appends-kept"],
    });
    passing("colossus/quickstart", settings, 0);
}

/// In its first step after the pause, Chubby's master appends to Raft's log. Its own session
/// expires too, so Bigtable calls Chubby again. The invariants must still see the append.
#[test]
fn invariants_see_all_of_a_step_that_calls_chubby_twice() {
    let settings = json!({
        "params.chubby.raft.check_quorum": false,
        "hosts": [{ "select": "all", "disk": { "latency": "500us" } }],
        "faults": [{ "pause": { "at": "4s", "select": "node", "for": "4s" } }],
        "sometimes": {},
    });
    for seed in 0..extent(2, 20) {
        passing("bigtable/quickstart", settings.clone(), seed);
    }
}

/// A broker crashes at a disk error. Without syncs, too many such crashes lose records.
#[test]
fn random_disk_errors_count_as_crashes_where_crashes_lose_data() {
    let settings = |replicas: u32| {
        json!({ "params.replication_factor": replicas, "sometimes": {},
            "faults[0].random.kinds": ["write_errors"],
            "faults[0].random.optional": "one replica tolerates no crash",
            "faults[1].random.optional": "one replica tolerates no crash" })
    };
    let errors = |replicas| {
        let runs = (0..3).map(|seed| passing("kafka/quickstart", settings(replicas), seed));
        runs.filter(|record| record.faults.get("write_errors") > Some(&0)).count()
    };
    assert_eq!(errors(1), 0);
    assert!(errors(3) > 0);
}

#[test]
fn a_protocol_without_recovery_tolerates_no_restart() {
    let crash = json!({ "crash": { "at": "1s", "select": "n1", "for": "1s" } });
    let roll = json!({ "rolling_restart": { "at": "1s", "select": "all" } });
    for fault in [crash, roll] {
        let result = try_run("ladder/causal", json!({ "faults": [fault] }), 0);
        let error = result.map(drop).expect_err("a restart").to_string();
        assert!(error.contains("does not tolerate hosts that are down"), "{error}");
    }
}

/// The truncation that removes a partial write can fail like the write itself.
#[test]
fn a_directory_stays_readable_after_many_failed_writes() {
    let errors = json!({ "at": "2s", "select": "all", "chance": "50%", "for": "4s" });
    for seed in 0..5 {
        passing("baselines/directory", json!({ "faults": [{ "write_errors": errors }] }), seed);
    }
}

#[test]
fn a_coordinator_recovers_a_job_with_a_split_size() {
    let crash = json!({ "at": "500ms", "select": "coordinator", "for": "100ms" });
    passing("mapreduce/splits", json!({ "faults": [{ "crash": crash }] }), 0);
}

#[test]
fn a_counter_keeps_its_additions_after_many_failed_writes() {
    let errors = json!({ "at": "1s", "select": "all", "chance": "50%", "for": "2s" });
    let crash = json!({ "at": "5s", "select": "all", "for": "1s" });
    let faults = json!([{ "write_errors": errors }, { "crash": crash }]);
    for seed in 0..5 {
        passing("crdt/quickstart", json!({ "faults": faults }), seed);
    }
}

/// One acknowledgement confirms both a hint and a row of the same key.
#[test]
fn a_row_that_was_handed_off_is_not_lost() {
    passing("cassandra/join-and-leave", json!({}), 179);
}

/// Power failures in quick succession once lost both copies of a record.
#[test]
fn generated_power_failures_stay_within_the_contract_of_kafka() {
    let settings = json!({
        "protocol": "kafka", "params.acks": "all", "params.log_flush_interval_messages": null,
        "params.replication_factor": 2, "params.min_insync_replicas": 2,
    });
    assert_generated_seeds_pass(&settings);
}

/// A throttled clone of the commit log's chunk once blocked Bigtable for minutes.
#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn a_slow_clone_does_not_block_colossus() {
    passing_saved("colossus", 1134);
}

/// Each retry of a scan once read all its blocks again, until the disks never caught up.
#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn retries_do_not_overload_the_disks_of_colossus() {
    passing_saved("colossus", 3626);
}

/// While GFS was slow, a tablet server once held a reply for each retry, and then sent 15 copies.
#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn retries_do_not_multiply_the_replies_of_bigtable() {
    const CLIENTS: usize = 4;
    let pause = json!({ "pause": { "at": "4s", "select": "gfs-master", "for": "3s" } });
    let plan = try_plan("bigtable/quickstart", &json!({ "faults": [pause] })).expect("a plan");
    let output = plan.run(0, &RunOptions { trace: TraceLevel::Full, ..RunOptions::default() });
    let mut copies = BTreeMap::new();
    for line in crate::run::lines(&output) {
        if line.what == TraceKind::Sent && line.kind.as_deref() == Some("reply") {
            *copies.entry((line.event, line.peer, &line.text)).or_insert(0) += 1;
        }
    }
    // The replies for different clients may have the same text.
    let most = copies.into_values().max().expect("a reply");
    assert!(most <= CLIENTS, "one step sent {most} equal replies");
}

/// Restarted hosts once kept gossiping a dead member, until another host had forgotten its death.
#[test]
fn restarts_do_not_revive_a_dead_member() {
    passing_saved("heartbeat", 20_816_000_164);
}

/// A host forgets a member that is only cut off. It hears of that member just after its crash.
#[test]
fn a_member_that_was_forgotten_while_it_ran_may_be_rediscovered() {
    passing_saved("swim", 104_607_057_000_592);
}

/// The low count of a restarted member reaches a host only after the member's next crash.
#[test]
fn a_forgotten_member_may_return_in_a_new_incarnation() {
    passing_saved("heartbeat", 20_816_008_988);
}

/// A late request once created a removed SSTable again, and the empty file caused a panic.
#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn an_sstable_that_was_created_again_counts_as_missing() {
    passing_saved("colossus", 5404);
}

/// A short write of Raft's term and vote once looked like bit rot, so the host never booted again.
#[test]
fn a_failed_write_is_not_mistaken_for_bit_rot() {
    passing_saved("spanner", 1433);
}

/// A crash once undid the deletion of only the later segments, and recovery refused the gap.
#[test]
fn raft_boots_with_the_remains_of_a_discarded_log() {
    passing_saved("raft", 20817000308);
}

/// A triggered loss of snapshots outlasted the heal, on a link from a leader outside the core.
#[test]
fn a_loss_of_one_kind_does_not_starve_the_core() {
    passing_saved("raft", 1396);
}

/// A delayed request once removed a host again, after the cleanup had made all hosts voters.
#[test]
fn the_cleanup_follows_all_requests_of_the_operator() {
    passing_saved("raft", 6018769);
    passing_saved("raft", 6022763);
}

/// `stale-not-named` once blamed a replica for an overwritten record, and an unfinished clone.
#[test]
fn only_a_stale_replica_counts_as_stale() {
    passing_saved("gfs", 20817000450);
    passing_saved("gfs", 20817000746);
}

/// A chunkserver ignored each order to delete an excess replica, because its version was higher.
#[test]
fn gfs_trims_a_replica_of_an_unfinished_grant() {
    passing_saved("gfs", 6003568);
}

/// Offers of new versions once filled the disks' queues, so that every reply came too late.
#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn gfs_recovers_from_overloaded_disks() {
    passing_saved("mapreduce-gfs", 6003028);
}

/// `log-matching` once compared a batch with its successor, because the leader had cleaned it.
#[test]
fn a_batch_may_be_cleaned_before_it_counts_as_committed() {
    passing_saved("kafka", 6003969);
}

/// Purged chunks once counted as the load of their chunkservers, and blocked rebalancing.
#[test]
fn gfs_rebalances_after_a_purge() {
    passing_saved("gfs", 4);
}

/// A lease once listed a chunkserver that was declared dead, so its chunk was never repaired.
#[test]
fn a_lease_leaves_out_a_dead_chunkserver() {
    passing_saved("gfs", 1263);
}

/// A restarted master once counted replicas from very late heartbeats, and trimmed the real one.
#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn a_restarted_master_confirms_replicas_before_it_trims_one() {
    passing_saved("bigtable", 3_100_137);
}

/// Such a master once stayed in office, and let all sessions expire.
#[test]
fn a_chubby_master_resigns_after_a_failed_transfer() {
    passing_saved("chubby", 8_200_471);
}

#[test]
fn an_acknowledgement_may_leave_after_its_entries_are_replaced() {
    passing_saved("bigtable", 8_200_212);
}

#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn rules_do_not_see_old_events_at_a_disk_error() {
    passing_saved("bigtable", 8_200_613);
}

/// This seed once lost all replies to reads, on a link that a heal of the core does not repair.
#[test]
fn the_loss_of_one_kind_ends_before_a_heal_of_the_core() {
    passing("suites/generated.base", json!({ "protocol": "kv" }), 9_300_986);
}

/// The library once dropped an abandoned read silently, so its client's timeout hardly grew.
#[test]
fn gfs_finishes_reads_that_outlast_their_first_timeouts() {
    passing_saved("gfs", 2_102_927_243);
}

/// The attempt once started again, and joined the replies to two reads of the same offset.
#[test]
fn a_cancelled_map_attempt_stays_cancelled() {
    passing_saved("mapreduce", 91_008_647);
}

/// Each detour was once due just when the operation timed out, so the client never took one.
#[test]
fn a_client_with_short_timeouts_leaves_a_circle_of_stale_hints() {
    passing_saved("raft", 1_046_762_946_338_676);
}

/// Such a host has an empty state until its crash takes effect.
#[test]
fn a_host_that_fails_to_recover_has_not_lost_its_writes() {
    passing_saved("hat", 91_000_995);
}

#[test]
fn traffic_may_grow_while_hosts_join() {
    passing_saved("plumtree", 91_009_729);
}

/// The coordinator once gave the lost task back to that worker at each of its heartbeats.
#[test]
fn a_job_ends_although_a_worker_can_only_send() {
    passing("../tests/samples/deaf-worker", json!({}), 0);
}

#[test]
fn each_core_protocol_gets_every_class_of_fault_and_base_setting() {
    let classes = [
        "\"clock_step\"",
        "\"drift\"",
        "\"offset\"",
        "\"links\"",
        "thin links",
        "\"disk_slow\"",
        "\"core_only\"",
        "\"lasting\"",
        "\"quiet_periods\"",
        "\"coincidence 2\"",
    ];
    let runner = runner();
    for (protocol, params) in [
        ("raft", json!({ "reads": "lease" })),
        ("kv", json!({})),
        ("gossip", json!({})),
        ("mapreduce", json!({})),
    ] {
        let unit = unit(runner, protocol, json!({ "generate": true, "params": params }));
        let mut missing = classes.to_vec();
        for seed in 0..100 {
            let scenario = unit.for_seed(seed).json.to_string();
            missing.retain(|class| !scenario.contains(class));
            if missing.is_empty() {
                break;
            }
        }
        assert!(missing.is_empty(), "{protocol} never gets {missing:?}");
    }
}

/// Each operation once had the same ballot while the wall clock was before its epoch.
#[test]
fn serial_operations_end_although_the_clock_stands_still() {
    passing_saved("cassandra", 168);
}

#[test]
fn the_lease_of_a_chubby_master_survives_the_drift_of_the_contract() {
    passing_saved("colossus", 261);
}

/// `writes-kept` once took such a write for atomic.
#[test]
fn a_write_with_an_unknown_outcome_may_reach_one_of_two_chunks() {
    passing_saved("gfs", 2_542_747_873_940_713);
}

/// The time for which the master held a `keep-alive` once had no margin for drift.
#[test]
fn a_session_ends_after_its_lease_although_the_master_has_a_fast_clock() {
    passing_saved("chubby", 2_542_747_873_941_093);
}

/// The grace period counts on the wall clock.
#[test]
fn a_clock_that_jumps_beyond_the_grace_period_may_purge_a_tombstone() {
    passing_saved("cassandra", 2_542_747_873_940_744);
}

/// A slow host restarted just before the final reads.
#[test]
fn a_final_read_of_one_replica_need_not_be_linearizable() {
    passing_saved("cassandra", 2_542_747_873_940_586);
}

/// The host was not a voter at the commit index that it had recovered.
#[test]
fn a_restarted_host_campaigns_until_its_removal_commits() {
    passing_saved("raft", 1_246_471_025_936_147);
}

/// The invariant once expected the output of the erased job in the folder of the other one.
#[test]
fn a_job_that_was_never_durable_leaves_its_folder_to_another() {
    passing_saved("mapreduce", 7_018_493);
}

/// Blind partners once sent no feedback, so the host spread its rumors for ever.
#[test]
fn a_host_gets_feedback_from_blind_partners() {
    passing_saved("gossip", 581);
}

/// A worker that could only send repeated its completion for ever.
#[test]
fn a_map_output_that_cannot_be_fetched_moves_to_another_worker() {
    passing_saved("mapreduce", 1_246_471_025_937_818);
}

/// Each copy once caused another probe, until the run reached its limit on events.
#[test]
fn duplicated_acknowledgements_do_not_multiply() {
    passing_saved("kv", 1_246_471_025_940_400);
}

/// The cycle once stood still while the wall clock was negative.
#[test]
fn a_clock_that_is_set_far_back_does_not_freeze_a_rumor() {
    passing_saved("gossip", 331);
}

/// A power failure lost the new term, and kept the failed write of the vote.
#[test]
fn a_failed_write_does_not_tear_the_only_durable_vote() {
    passing_saved("raft", 1_426_665_577_278_528);
}

#[test]
fn some_seeds_mix_options_spare_the_leader_or_have_a_large_cluster() {
    let texts = |protocol: &str| {
        let template = unit(runner(), protocol, json!({ "generate": true }));
        (0..150).map(move |seed| Value::clone(&template.for_seed(seed).json))
    };
    let raft = Vec::from_iter(texts("raft"));
    let has = |list: &Value, pointer: &str| {
        list.as_array().unwrap().iter().any(|entry| entry.pointer(pointer).is_some())
    };
    assert!(raft.iter().any(|scenario| has(&scenario["hosts"], "/params")));
    assert!(raft.iter().any(|scenario| has(&scenario["faults"], "/rolling_restart/params")));
    assert!(
        raft.iter().any(|scenario| scenario["faults"][0]["random"]["name"] == "follower storm")
    );
    assert!(texts("gossip").any(|scenario| scenario["nodes"].as_u64() >= Some(30)));
}
