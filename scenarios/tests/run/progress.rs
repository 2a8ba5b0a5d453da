//! Progress is judged in two stages. Only a system that is stuck even in a fast world fails.

use std::path::Path;
use std::time::Duration;

use seedbed_common::{Protocol, ProtocolInfo};
use seedbed_scenarios::Registry;
use seedbed_scenarios::format::load_text;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{RunOptions, RunOutput, RunRecord, Verdict, Warning};
use seedbed_sim::{Context, Message, Node, NodeId, OpId};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::run::templates::{runner, unit};
use crate::run::tick::Numbers;

const MINUTE_NS: u64 = 60_000_000_000;

/// A host that stops serving after a second, and serves again after some rounds of waiting. It
/// states no estimate, and reports no backlog.
#[derive(Debug, Serialize)]
struct Sleeper {
    is_serving: bool,
    rounds: u64,
    params: SleeperParams,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct SleeperParams {
    /// The length of a round.
    seconds: u64,
    /// `None` means that the rounds never end.
    rounds: Option<u64>,
    /// Whether a round is work for the processor, and not a timer.
    works: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
struct Unused;

impl Node for Sleeper {
    type Service = Numbers;
    type Message = Unused;
    type Timer = ();
    type Params = SleeperParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &SleeperParams) -> Self {
        ctx.set_timer((), Duration::from_secs(1));
        Sleeper { is_serving: true, rounds: 0, params: params.clone() }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Unused) {}

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, (): ()) {
        self.is_serving = self.params.rounds == Some(self.rounds);
        if self.is_serving {
            return;
        }
        self.rounds += 1;
        let round = Duration::from_secs(self.params.seconds);
        if self.params.works { ctx.work((), round) } else { ctx.set_timer((), round) }
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, number: u64) {
        if self.is_serving { ctx.reply(id, number) } else { ctx.reject(id) }
    }
}

impl Protocol for Sleeper {
    const INFO: ProtocolInfo = ProtocolInfo::new("sleeper", "a host that stops serving for a time");
}

fn sleeper(params: Value, checks: Value) -> RunRecord {
    let scenario = json!({
        "format_version": 2, "name": "test", "protocol": "sleeper", "nodes": 1, "params": params,
        "workloads": [{ "adds": { "clients": 1 } }], "end": { "heal_at": "2s" }, "checks": checks,
    });
    let registry = Registry::new().with(seedbed_common::entry::<Sleeper>());
    let loaded = load_text(Path::new("test.json"), &scenario.to_string(), &[], &registry.catalog());
    let scenario = loaded.unwrap_or_else(|errors| panic!("{errors}")).scenario;
    registry.plans(&scenario).expect("a plan")[0].run(0, &RunOptions::default()).record
}

fn run_changed(protocol: &str, mut fields: Value, changes: &Value) -> RunOutput {
    for (key, value) in changes.as_object().expect("an object") {
        fields[key] = value.clone();
    }
    let runner = runner();
    runner.run(&unit(runner, protocol, fields), 0, &RunOptions::default())
}

fn raft(changes: Value) -> RunOutput {
    let fields = json!({
        "nodes": 3, "workloads": [{ "log": { "clients": 2, "rate": "20/s" } }],
        "end": { "heal_at": "2s" },
    });
    run_changed("raft", fields, &changes)
}

fn mapreduce(changes: Value) -> RunRecord {
    let fields = json!({
        "nodes": { "coordinator": 1, "worker": 2 }, "workloads": [{ "job": { "run": "wc" } }],
        "inputs": [{ "random_text": { "files": 1, "size": "4KiB" } }], "end": { "heal_at": "2s" },
    });
    run_changed("mapreduce", fields, &changes).record
}

#[track_caller]
fn assert_too_slow(record: &RunRecord, cause: &str) {
    let message = record.message.as_deref().unwrap_or_default();
    assert!(record.is_too_slow(), "{:?}: {message}", record.verdict);
    assert!(message.lines().next().unwrap().ends_with(cause), "{message}");
}

#[test]
fn a_bad_environment_is_too_slow_and_the_verdict_names_its_setting() {
    let on_all = |key: &str, value: Value| json!({ "hosts": [{ "select": "all", key: value }] });
    for (changes, cause) in [
        (json!({ "network": { "latency": "900ms" } }), "`latency`"),
        (
            json!({ "network": { "latency": "900ms", "loss": "10%", "port": "10gbit" } }),
            "`latency`",
        ),
        (json!({ "network": { "loss": "98%" } }), "`loss`"),
        (json!({ "network": { "bandwidth": "200bit" } }), "`bandwidth`"),
        (on_all("disk", json!({ "latency": "2s" })), "`disk`"),
        (on_all("handler_time", json!("400ms")), "a processor"),
    ] {
        let output = raft(changes);
        assert_too_slow(&output.record, cause);
        assert!(output.violation.is_some(), "its page needs the moment of the stall");
        let skipped = output.record.checks.expect("a report").skipped;
        assert_eq!(skipped["clients-finished"], "it held only with a faster network and hosts");
    }
}

#[test]
fn a_time_that_ends_in_the_fast_world_is_not_reported() {
    let changes = json!({ "network": { "latency": "900ms" }, "measures": ["time_to_converge"] });
    let record = raft(changes).record;
    assert!(record.unfinished.iter().any(|name| name == "time_to_converge_ns"));
    assert!(!record.milestones_after_heal.contains_key("leader-elected"));
}

#[test]
fn a_stated_deadline_is_missed_in_the_scenario_s_own_world() {
    let deadline = json!({ "name": "leader-elected", "within": "20min", "after": "heal" });
    let changes = json!({ "network": { "loss": "100%" }, "checks": [{ "milestone": deadline }] });
    assert!(raft(changes).record.violates("leader-elected"));

    let bound = json!([{ "clients_finished_ns": { "at_most": "2min" } }]);
    let record = sleeper(json!({ "seconds": 10, "rounds": 100, "works": true }), bound);
    assert!(record.violates("clients_finished"), "{:?}", record.message);
}

#[test]
fn a_limit_in_the_second_stage_gives_unknown() {
    let params = json!({ "mute": true });
    let workloads = json!([{ "adds": { "clients": 2 } }]);
    let limits = json!({ "events": 100_000 });
    let record =
        crate::run::run(json!({ "params": params, "workloads": workloads, "limits": limits }));
    assert_eq!((record.verdict, record.property.as_deref()), (Verdict::Unknown, Some("limits")));
}

#[test]
fn a_cluster_that_cannot_work_in_any_world_does_not_fail() {
    let leave = |select: Value| json!({ "leave": { "at": "1s", "select": select } });
    let majority = raft(json!({ "faults": [leave(json!("leader")), leave(json!("follower"))] }));
    let coordinator = mapreduce(json!({ "faults": [leave(json!("coordinator"))],
        "params": { "map_rate": "1KB/s" } }));
    let no_slots = mapreduce(json!({ "params": { "map_slots": 0 } }));
    for (record, reason) in [
        (majority.record, "too many hosts have left"),
        (coordinator, "was the last coordinator"),
        (no_slots, "params.map_slots"),
    ] {
        let message = record.message.unwrap_or_default();
        assert!(record.verdict == Verdict::Unknown && message.contains(reason), "{message}");
    }
}

#[test]
fn a_job_may_take_any_time() {
    let record = mapreduce(json!({ "params": { "map_rate": "1B/s" } }));
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
    assert!(record.virtual_time_ns > 60 * MINUTE_NS);
}

#[test]
fn the_options_of_single_hosts_count_for_the_estimate() {
    let hosts = json!([{ "select": "all", "params": { "election_timeout": ["20min", "40min"],
        "heartbeat": "1min" } }]);
    let record = raft(json!({ "hosts": hosts, "optional_workloads": "no leader comes so soon" }));
    assert_eq!(record.record.verdict, Verdict::Pass, "{:?}", record.record.message);
}

#[test]
fn a_deadline_of_the_clients_holds_without_a_promise_and_despite_a_limit() {
    let deadline = json!({ "clients_finished_ns": { "at_most": "20s" } });
    let unpromised = json!([deadline, { "without": ["clients-finished"] }]);
    assert!(sleeper(json!({ "seconds": 1 }), unpromised).violates("clients_finished"));

    let record =
        crate::run::run(json!({ "params": { "mute": true }, "limits": { "events": 100_000 },
        "workloads": [{ "adds": { "clients": 2 } }], "checks": [deadline] }));
    assert!(record.violates("clients_finished"), "{:?}", record.message);
}

#[test]
fn hosts_that_never_converge_miss_a_bound_on_that_time() {
    let bound = json!([{ "time_to_converge_ns": { "at_most": "1s" } }]);
    let changes = json!({ "network": { "loss": "100%" }, "workloads": [], "checks": bound });
    assert!(raft(changes).record.violates("time_to_converge"));
}

#[test]
fn a_periodic_timer_and_periodic_work_are_no_progress() {
    for (seconds, works) in [(1, false), (3_600, false), (20, true)] {
        let record = sleeper(json!({ "seconds": seconds, "works": works }), json!([]));
        assert!(record.violates("clients-finished"), "{:?}", record.message);
        assert!(record.virtual_time_ns > 15 * MINUTE_NS);
    }
}

#[test]
fn a_protocol_with_long_timeouts_does_not_fail() {
    for (seconds, rounds) in [(1, 600), (7_200, 1), (7_200, 3)] {
        let record = sleeper(json!({ "seconds": seconds, "rounds": rounds }), json!([]));
        assert_too_slow(&record, "the protocol's own timing");
    }
}

#[test]
fn work_that_will_end_is_progress() {
    let record = sleeper(json!({ "seconds": 100_000, "rounds": 1, "works": true }), json!([]));
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
    assert!(record.warnings.is_empty(), "{:?}", record.warnings);
    // Nothing shows that this chain of work ends, but a fast processor gets through it.
    assert!(
        sleeper(json!({ "seconds": 60, "rounds": 500, "works": true }), json!([])).is_too_slow()
    );
}

#[test]
fn a_cut_that_outlasts_the_heal_stays_in_the_fast_world() {
    let record = crate::run::run(json!({
        "params": { "core": [2, 3] }, "workloads": [{ "adds": { "clients": 1 } }],
        "faults": [{ "crash": { "at": "1s", "select": "n1" } }],
        "end": { "heal_at": "2s", "core_only": true },
    }));
    assert!(record.violates("clients-finished"), "{:?}", record.message);
}

#[test]
fn hosts_that_converge_only_in_a_fast_world_are_too_slow() {
    let links = json!([{ "from": "n1", "to": ["n2", "n3"], "loss": "100%" }]);
    let fields = json!({
        "nodes": 3, "workloads": [{ "adds": {} }], "network": { "links": links },
        "end": { "heal_at": "2s" },
    });
    let runner = runner();
    let record = runner.run(&unit(runner, "g-counter", fields), 0, &RunOptions::default()).record;
    assert_too_slow(&record, "`loss`");
}

#[test]
fn a_milestone_without_a_deadline_goes_through_both_stages() {
    let check = |name: &str| json!([{ "milestone": { "name": name, "after": "heal" } }]);
    assert_eq!(crate::run::run(json!({ "checks": check("heard") })).verdict, Verdict::Pass);
    assert!(crate::run::run(json!({ "checks": check("never") })).violates("never"));
    let checks = check("leader-elected");
    let changes = json!({ "network": { "loss": "100%" }, "workloads": [], "checks": checks });
    assert_too_slow(&raft(changes).record, "`loss`");
}

#[test]
fn a_named_check_with_nothing_to_watch_is_no_pass_unless_it_is_optional() {
    for name in ["stable-leader", "operations-resume"] {
        let verdict =
            |check: Value| raft(json!({ "workloads": [], "checks": [check] })).record.verdict;
        assert_eq!(verdict(json!(name)), Verdict::Unknown, "{name}");
        assert_eq!(verdict(json!({ name: { "optional": "a test" } })), Verdict::Pass, "{name}");
    }
}

#[test]
fn a_leader_that_is_elected_after_the_faults_has_not_proved_stable() {
    let pause = json!({ "pause": { "at": "20ms", "select": "n1", "for": "10ms" } });
    let record = raft(json!({ "faults": [pause], "checks": ["stable-leader"] })).record;
    assert_eq!(record.verdict, Verdict::Unknown);
}

#[test]
fn settle_is_optional_and_no_deadline() {
    assert_eq!(raft(json!({})).record.virtual_time_ns, 5_000_000_000);
    let record = raft(json!({ "end": { "heal_at": "2s", "settle": "0s" } })).record;
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
    assert!(record.warnings.is_empty());
}

#[test]
fn a_core_that_has_lost_a_host_is_not_healed_alone() {
    // Any core has at least one of the two pairs' hosts.
    for leaving in [["n1", "n2"], ["n3", "n4"]] {
        let faults = json!([
            { "leave": { "at": "1s", "select": leaving } },
            { "partition": { "at": "1500ms", "isolate": "all" } },
        ]);
        let end = json!({ "heal_at": "2s", "core_only": true });
        let record = raft(json!({ "nodes": 5, "faults": faults, "end": end })).record;
        assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
    }
}

#[test]
fn a_core_need_not_finish_if_an_operator_changes_the_voters() {
    let fields = json!({
        "nodes": 5, "workloads": [{ "log": { "rate": "20/s" } }, { "operator": {} }],
        "faults": [{ "crash": { "at": "4s", "select": ["n1", "n2"] } }],
        "end": { "heal_at": "5s", "core_only": true },
    });
    let runner = runner();
    for protocol in ["raft", "multi-paxos-log"] {
        let unit = unit(runner, protocol, fields.clone());
        for seed in 0..10 {
            let record = runner.run(&unit, seed, &RunOptions::default()).record;
            assert_ne!(record.verdict, Verdict::Fail, "{protocol}: {:?}", record.message);
            assert!(record.checks.unwrap().skipped.contains_key("clients-finished"));
        }
    }
}

#[test]
fn raft_promises_no_progress_without_randomized_timeouts() {
    let params = json!({ "election_timeout": ["150ms", "150ms"], "pre_vote": false });
    let record = raft(json!({ "params": params, "boot_spread": "0s" })).record;
    assert_eq!(record.verdict, Verdict::Unknown);
    assert!(record.message.unwrap().contains("votes may split for ever"));
}

/// A round trip of 15 ms suits timeouts of 150 ms, so the latency is not to blame.
#[test]
fn split_votes_are_blamed_on_the_timeouts_and_only_as_a_guess() {
    let changes = json!({
        "nodes": 5, "network": { "latency": "7.5ms" }, "boot_spread": "1ms",
        "params": { "election_timeout": ["150ms", "150ms"] },
    });
    let record = raft(changes).record;
    assert_too_slow(&record, "the cause may be an unsuitable option");
    assert!(record.made_no_progress && record.message.unwrap().contains("votes may split"));
}

#[test]
fn a_bound_on_the_convergence_time_is_a_deadline() {
    let bound = json!({ "time_to_converge_ns": { "at_most": "10min" } });
    let links = json!([{ "from": ["n1", "n2"], "to": "n3", "loss": "100%" }]);
    let fields = json!({
        "nodes": 3, "workloads": [{ "broadcast": { "clients": 3 } }],
        "network": { "links": links }, "end": { "heal_at": "2s" },
    });
    // Only `nothing-lost` makes the world fast.
    for checks in [json!([bound]), json!([bound, "nothing-lost"])] {
        let record = run_changed("gossip", fields.clone(), &json!({ "checks": checks })).record;
        assert!(record.violates("time_to_converge"), "{:?}", record.message);
    }
}

#[test]
fn a_run_that_cannot_go_on_still_fails_by_a_wrong_result() {
    let no_majority = json!({ "faults": [{ "leave": { "at": "1900ms", "select": "majority" } }] });
    for mut changes in [no_majority, json!({ "limits": { "events": 600 } })] {
        changes["workloads"] = json!([{ "log": { "rate": "20/s", "reads": "50%" } }]);
        assert_eq!(raft(changes.clone()).record.verdict, Verdict::Unknown);
        changes["params"] = json!({ "bug": "index-from-zero" });
        let record = raft(changes).record;
        assert!(record.violates("log-consistent"), "{:?}", record.message);
    }
}

#[test]
fn raft_promises_no_progress_if_one_host_leaves_and_another_has_bit_rot() {
    let faults = json!([
        { "leave": { "at": "1s", "select": "n1" } },
        { "bit_rot": { "at": "2s", "select": "n2" } },
        { "crash": { "at": "3s", "select": "n2", "for": "500ms" } },
    ]);
    let record = raft(json!({ "faults": faults, "end": { "heal_at": "5s" } })).record;
    assert_ne!(record.verdict, Verdict::Fail, "{:?}", record.message);
    assert!(record.checks.unwrap().skipped["clients-finished"].contains("bit rot"));
}

#[test]
fn gossip_must_converge_even_after_a_crash() {
    let fields = json!({
        "nodes": 5, "workloads": [{ "broadcast": {} }], "end": { "heal_at": "3s" },
        "faults": [{ "crash": { "at": "1s", "select": "n2", "for": "1s" } }],
    });
    for protocol in ["gossip", "plumtree"] {
        let record = run_changed(protocol, fields.clone(), &json!({})).record;
        assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
        assert!(record.checks.unwrap().checked.contains("replicas-equal"), "{protocol}");
    }
}

#[test]
fn gossip_need_not_converge_if_hosts_leave_gaps() {
    let fields = json!({
        "nodes": 12, "workloads": [{ "broadcast": { "clients": 6 } }], "end": { "heal_at": "3s" },
        "faults": [{ "leave": { "at": "100ms", "select": ["n1..n4", "n7..n10"] } }],
    });
    let cases = [("gossip", json!({ "nearness": 8 })), ("plumtree", json!({ "overlay": "line" }))];
    for (protocol, params) in cases {
        let record = run_changed(protocol, fields.clone(), &json!({ "params": params })).record;
        assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
        assert!(record.checks.unwrap().skipped["replicas-equal"].contains("leave"), "{protocol}");
    }
}

#[test]
fn a_single_member_need_not_stop_its_rumors_if_a_host_joins() {
    let fields = json!({
        "nodes": 1, "spare": 1, "workloads": [{ "broadcast": {} }], "end": { "heal_at": "3s" },
        "faults": [{ "join": { "at": "1s", "select": "n2" } }],
        "checks": ["promised", { "milestone": { "name": "rumors-stopped", "after": "heal" } }],
    });
    let record = run_changed("gossip", fields, &json!({})).record;
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
}

#[test]
fn a_last_replica_gets_a_warning_and_cannot_pass_a_named_comparison() {
    let fields = json!({
        "nodes": 2, "workloads": [{ "broadcast": {} }], "end": { "heal_at": "3s" },
        "faults": [{ "leave": { "at": "2s", "select": "n2" } }], "checks": ["replicas-equal"],
    });
    let named = run_changed("gossip", fields.clone(), &json!({})).record;
    assert!(named.tested_nothing, "{:?}", named.message);
    assert_eq!(named.property.as_deref(), Some("replicas-equal"));

    let record =
        run_changed("gossip", fields, &json!({ "checks": ["reads-sound", "promised"] })).record;
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
    assert!(record.warnings[&Warning::UnreadHost].contains("asked only n1"));
}

#[test]
fn a_joined_host_gets_a_final_read_or_a_warning() {
    let fields = json!({
        "nodes": 3, "spare": 2, "workloads": [{ "broadcast": {} }], "end": { "heal_at": "3s" },
        "faults": [{ "join": { "at": "1s", "select": "n5" } }],
    });
    let pushes = json!({ "params": { "anti_entropy": { "exchange": "push", "checksum": false } } });
    let unread = run_changed("gossip", fields.clone(), &pushes).record;
    assert!(unread.warnings[&Warning::UnreadHost].contains("and not n5;"));

    let read = run_changed("gossip", fields, &json!({})).record;
    assert_eq!(read.verdict, Verdict::Pass, "{:?}", read.message);
    assert!(!read.warnings.contains_key(&Warning::UnreadHost));
    assert!(read.operations.ok > unread.operations.ok);
}
