//! Quiet periods find the stalls that a later fault would repair, and operations that starve.

use std::path::Path;

use seedbed_common::{Protocol, ProtocolInfo};
use seedbed_scenarios::Registry;
use seedbed_scenarios::format::load_text;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{RunOptions, RunOutput, RunRecord, TraceKind, TraceLevel, Verdict};
use seedbed_services::kv::{Keys, Kv, KvOp, Sessions};
use seedbed_services::log::{Log, LogOp, LogRet};
use seedbed_sim::{Answer, Context, Message, Node, NodeId, OpId};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::run::lines;
use crate::run::templates::{runner, unit};

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
struct Unused;

/// A store on one host.
#[derive(Debug, Default, Serialize)]
struct LoneStore {
    keys: Keys,
    sessions: Sessions,
    on_retry: RetryAnswer,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct LoneStoreParams {
    on_retry: RetryAnswer,
}

/// The answer to an operation that the store has already executed.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
enum RetryAnswer {
    #[default]
    FirstResult,
    SessionExpired,
    Silence,
    Rejection,
}

impl Node for LoneStore {
    type Service = Kv;
    type Message = Unused;
    type Timer = ();
    type Params = LoneStoreParams;

    fn boot(_: &mut Context<'_, Self>, params: &LoneStoreParams) -> Self {
        LoneStore { on_retry: params.on_retry, ..LoneStore::default() }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Unused) {}

    fn on_timer(&mut self, _: &mut Context<'_, Self>, (): ()) {}

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: KvOp) {
        match (self.sessions.cached_reply(id), self.on_retry) {
            (None, _) => {
                let result = self.keys.apply(&op);
                self.sessions.record(id, 0, result.clone());
                ctx.reply(id, result);
            }
            (Some(result), RetryAnswer::FirstResult) => ctx.reply(id, result.clone()),
            (Some(_), RetryAnswer::SessionExpired) => ctx.answer(id, Answer::Unknown),
            (Some(_), RetryAnswer::Silence) => {}
            (Some(_), RetryAnswer::Rejection) => ctx.reject(id),
        }
    }
}

impl Protocol for LoneStore {
    const INFO: ProtocolInfo = ProtocolInfo::new("lone-store", "a store on one host");
}

/// A log that always serves reads, but ignores appends between its first restart and its second.
#[derive(Debug, Serialize)]
struct StallingLog;

impl Node for StallingLog {
    type Service = Log;
    type Message = Unused;
    type Timer = ();
    type Params = ();

    fn boot(_: &mut Context<'_, Self>, (): &()) -> Self {
        StallingLog
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Unused) {}

    fn on_timer(&mut self, _: &mut Context<'_, Self>, (): ()) {}

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: LogOp) {
        match op {
            LogOp::Read => ctx.reply(id, LogRet::Log(Default::default())),
            _ if ctx.incarnation() == 2 => {}
            _ => ctx.reject(id),
        }
    }
}

impl Protocol for StallingLog {
    const INFO: ProtocolInfo = ProtocolInfo::new("stalling-log", "a log that stalls for one boot");
}

fn run_on_one_host<P: Protocol>(mut scenario: Value, has_quiet_period: bool) -> RunRecord {
    scenario["protocol"] = json!(P::INFO.name);
    scenario["nodes"] = json!(1);
    scenario["end"] = json!({ "heal_at": "5s" });
    if has_quiet_period {
        scenario["quiet_periods"] = json!([{ "at": "2s", "for": "1s" }]);
    }
    let registry = Registry::new().with(seedbed_common::entry::<P>());
    let loaded = load_text(Path::new("test.json"), &scenario.to_string(), &[], &registry.catalog());
    let scenario = loaded.unwrap_or_else(|errors| panic!("{errors}")).scenario;
    registry.plans(&scenario).expect("a plan")[0].run(0, &RunOptions::default()).record
}

/// The violated property, if the store's replies are lost for a moment.
fn violation_of_store(on_retry: RetryAnswer, has_quiet_period: bool) -> Option<String> {
    let scenario = json!({
        "params": { "on_retry": on_retry },
        "workloads": [{ "kv": { "clients": 4, "rate": "100/s", "timeout": "1s",
            "mix": { "append": 1 } } }],
        "faults": [{ "loss": { "at": "1900ms", "for": "100ms", "chance": "100%", "from": "n1" } }],
    });
    run_on_one_host::<LoneStore>(scenario, has_quiet_period).property
}

#[test]
fn an_operation_that_starves_under_its_id_fails_only_with_a_quiet_period() {
    assert_eq!(violation_of_store(RetryAnswer::Silence, false), None);
    assert_eq!(violation_of_store(RetryAnswer::Silence, true).unwrap(), "clients-finished");
    assert_eq!(violation_of_store(RetryAnswer::FirstResult, true), None);
}

#[test]
fn a_client_believes_a_rejection_but_not_an_expired_session() {
    assert_eq!(violation_of_store(RetryAnswer::Rejection, false).unwrap(), "linearizable");
    assert_eq!(violation_of_store(RetryAnswer::SessionExpired, true), None);
}

#[test]
fn no_later_fault_repairs_a_stall() {
    let restart = |at| json!({ "crash": { "at": at, "select": "n1", "for": "10ms" } });
    let scenario = json!({
        "workloads": [{ "log": { "rate": "50/s", "reads": "50%" } }],
        "faults": [restart("1s"), restart("3s")], "checks": [],
    });
    assert_eq!(run_on_one_host::<StallingLog>(scenario.clone(), false).verdict, Verdict::Pass);
    let record = run_on_one_host::<StallingLog>(scenario, true);
    assert!(record.violates("clients-finished"), "{:?}", record.message);
    assert!(record.message.unwrap().contains("still waits for `append"));
    assert_eq!(record.faults.values().sum::<u64>(), 1, "the second crash is dropped");
}

fn raft(mut scenario: Value) -> RunOutput {
    scenario["nodes"] = json!(3);
    scenario["quiet_periods"] = json!([{ "at": "2s", "for": "1s" }]);
    scenario["end"] = json!({ "heal_at": "4s" });
    let runner = runner();
    let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
    runner.run(&unit(runner, "raft", scenario), 0, &options)
}

#[test]
fn a_quiet_period_ends_the_active_faults_and_postpones_the_later_ones() {
    let output = raft(json!({
        "workloads": [{ "log": { "rate": "20/s" } }],
        "faults": [
            { "crash": { "at": "1s", "select": "all", "for": "1h" } },
            { "pause": { "at": "2500ms", "select": "n1", "for": "100ms" } },
        ],
    }));
    assert_eq!(output.record.verdict, Verdict::Pass, "{:?}", output.record.message);
    let milliseconds_of = |text: &str| {
        let mut faults = lines(&output).iter().filter(|line| line.what == TraceKind::Fault);
        faults.find(|line| line.text.contains(text)).expect(text).time_ns / 1_000_000
    };
    let end = milliseconds_of("quiet period ends");
    assert!((3_000..4_000).contains(&end), "{end}");
    assert_eq!(milliseconds_of("pause n1"), end + 500);
    assert_eq!(milliseconds_of("heal everything"), end + 2_000);
}

#[test]
fn a_short_timeout_or_a_slow_world_is_no_stall() {
    let impatient = raft(json!({ "workloads": [{ "log": { "rate": "20/s", "timeout": "1ms" } }] }));
    assert_eq!(impatient.record.verdict, Verdict::Pass, "{:?}", impatient.record.message);
    let slow = raft(json!({ "workloads": [{ "log": {} }], "network": { "latency": "900ms" } }));
    assert!(slow.record.is_too_slow(), "{:?}", slow.record.message);
}
