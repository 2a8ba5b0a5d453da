//! Storage code on an owned handle, under the crashes of scenarios.

use std::path::Path;
use std::time::Duration;

use seedbed_common::{Properties, Protocol, ProtocolInfo};
use seedbed_scenarios::failure::explain::explain;
use seedbed_scenarios::format::load_text;
use seedbed_scenarios::load::{RegistryRunner, ScenarioLoader};
use seedbed_scenarios::run::{RunOptions, RunOutput, TraceKind, TraceLevel, Verdict};
use seedbed_scenarios::{Registry, RunPlan};
use seedbed_sim::{
    Context, DiskResult, FileSystem, Invariant, LogLevel, Message, Node, NodeId, Observation,
    SyncToken, Watch, ensure, invariant,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::lines;

/// Counts every 100 ms, and announces each number once it is durable. After a restart, it announces
/// the number that it has recovered.
#[derive(Serialize)]
struct Counter {
    files: FileSystem,
    count: u64,
    #[serde(skip)]
    skips: Option<SkippedSync>,
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
struct Announcement(u64);

#[derive(Clone, Debug, Default, Deserialize)]
struct CounterParams {
    skips: Option<SkippedSync>,
}

/// The mistakes.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum SkippedSync {
    File,
    Directory,
    Recovery,
    /// The counter goes on after an error.
    Check,
}

const PERIOD: Duration = Duration::from_millis(100);

impl Counter {
    fn save(&self) -> DiskResult {
        let file = self.files.create("count.tmp")?;
        file.write_all_at(&self.count.to_le_bytes(), 0)?;
        if self.skips != Some(SkippedSync::File) {
            file.sync()?;
        }
        self.files.rename("count.tmp", "count")?;
        if self.skips != Some(SkippedSync::Directory) {
            self.files.sync_dir("/")?;
        }
        Ok(())
    }
}

impl Node for Counter {
    type Service = ();
    type Message = Announcement;
    type Timer = ();
    type Params = CounterParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &CounterParams) -> Self {
        let files = ctx.file_system();
        let bytes = files.read("count").unwrap_or_default();
        let count = bytes.try_into().map_or(0, u64::from_le_bytes);
        ctx.log(LogLevel::Info, || format!("recovered {count}"));
        if params.skips == Some(SkippedSync::Recovery) {
            ctx.send(ctx.me(), Announcement(count));
        }
        ctx.start_sync();
        Counter { files, count, skips: params.skips }
    }

    fn on_synced(&mut self, ctx: &mut Context<'_, Self>, _: SyncToken, result: DiskResult) {
        result.expect("the disk works");
        ctx.send(ctx.me(), Announcement(self.count));
        ctx.set_timer((), PERIOD);
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, (): ()) {
        self.count += 1;
        let saved = self.save();
        assert!(saved.is_ok() || self.skips == Some(SkippedSync::Check), "{saved:?}");
        ctx.send(ctx.me(), Announcement(self.count));
        ctx.set_timer((), PERIOD);
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Announcement) {}
}

impl Protocol for Counter {
    const INFO: ProtocolInfo = ProtocolInfo::new("counter", "counts in a file");

    fn properties(_: &CounterParams) -> Properties<Self> {
        Properties { invariants: invariants(), ..Properties::default() }
    }
}

fn invariants() -> Vec<Box<dyn Invariant<Counter>>> {
    let mut highest = 0;
    vec![invariant("monotonic", "the count never falls", Watch::SENT, move |seen, _| {
        let Observation::Sent { message: &Announcement(count), .. } = *seen else {
            return Ok(());
        };
        highest = count.max(highest);
        ensure(count == highest, || format!("{count} follows {highest}"))
    })]
}

fn scenario(skips: Option<&str>, file_system: &str, faults: &Value) -> Value {
    json!({
        "format_version": 2, "name": "test", "protocol": "counter", "nodes": 1,
        "boot_spread": "0",
        "params": { "skips": skips }, "faults": faults,
        "hosts": [{ "select": "all", "disk": { "latency": "20ms", "file_system": file_system } }],
        "end": { "heal_at": "5s", "settle": "5s" },
    })
}

fn plan(skips: Option<&str>, file_system: &str, faults: &Value) -> RunPlan {
    let scenario = scenario(skips, file_system, faults);
    let registry = Registry::new().with(seedbed_common::entry::<Counter>());
    let loaded = load_text(Path::new("test.json"), &scenario.to_string(), &[], &registry.catalog());
    let scenario = loaded.unwrap_or_else(|errors| panic!("{errors}")).scenario;
    registry.plans(&scenario).expect("a plan").remove(0)
}

/// The messages of the failures among 100 seeds.
fn failures(skips: Option<&str>, file_system: &str, faults: &Value) -> Vec<String> {
    let plan = plan(skips, file_system, faults);
    let mut messages = Vec::new();
    for seed in 0..100 {
        let record = plan.run(seed, &RunOptions::default()).record;
        if record.verdict != Verdict::Pass {
            assert_eq!(record.verdict, Verdict::Fail);
            messages.extend(record.message);
        }
    }
    messages
}

fn storm() -> Value {
    json!([{ "random": { "from": "100ms", "until": "4800ms", "kinds": ["crash"],
        "times": [40, 60], "for": ["1ms", "10ms"] } }])
}

/// A run with the line types of files, process crashes and logs.
pub(super) fn traced_storm() -> RunOutput {
    let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
    plan(None, "posix", &storm()).run(0, &options)
}

/// A run in which the counter panics, because the disk refuses its write.
pub(super) fn traced_full_disk() -> RunOutput {
    let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
    let faults = json!([{ "disk_full": { "at": "1s", "select": "n1", "free": "0B" } }]);
    plan(None, "posix", &faults).run(0, &options)
}

#[test]
fn a_trace_has_the_write_that_a_full_disk_refuses() {
    let output = traced_full_disk();
    let failed = lines(&output).iter().filter(|line| line.what == TraceKind::WriteFailed);
    let texts = Vec::from_iter(failed.map(|line| &line.text));
    assert!(matches!(texts[..], [text] if text.ends_with("the disk is full")), "{texts:?}");
}

#[test]
fn a_write_that_a_node_has_ignored_is_a_key_event() {
    let faults = json!([
        { "disk_full": { "at": "1s", "select": "n1", "free": "0B", "for": "1s" } },
        { "crash": { "at": "1900ms", "select": "n1", "for": "200ms" } },
    ]);
    let runner = RegistryRunner::new(Registry::new().with(seedbed_common::entry::<Counter>()));
    let unit = runner.prepare(&scenario(Some("check"), "posix", &faults), "counter").unwrap();
    let steps = explain(&runner, &unit, 0).expect("the count falls").explanation.steps;
    assert!(steps.iter().any(|step| step.text.contains("the disk is full")), "{steps:?}");
}

#[test]
fn a_storm_draws_both_kinds_of_crash_at_each_moment() {
    let output = traced_storm();
    let faults = lines(&output).iter().filter(|line| line.what == TraceKind::Fault);
    let texts: Vec<&str> = faults.map(|line| line.text.as_str()).collect();
    for verb in ["kill", "crash"] {
        for moment in ["for", "in a write takes effect", "between disk calls takes effect"] {
            let wanted = format!("{verb} n1 {moment}");
            assert!(texts.iter().any(|text| text.starts_with(&wanted)), "{wanted}: {texts:?}");
        }
    }
}

#[test]
fn a_storm_finds_each_missing_sync_and_passes_the_correct_code() {
    assert_eq!(failures(None, "posix", &storm()).len(), 0);
    for skips in ["file", "directory", "recovery"] {
        assert!(!failures(Some(skips), "posix", &storm()).is_empty(), "{skips}");
    }
}

#[test]
fn ext4_forgives_only_the_missing_sync_of_a_file_that_replaces_another() {
    let loses_later_count = |skips, file_system| {
        failures(Some(skips), file_system, &storm()).iter().any(|text| text != "0 follows 1")
    };
    // The first rename replaces no file, so ext4 does not store its data first.
    assert!(!loses_later_count("file", "ext4"));
    assert!(loses_later_count("file", "posix"));
    assert!(loses_later_count("directory", "ext4"));
}

#[test]
fn trusting_the_page_cache_fails_only_if_a_power_failure_follows_a_process_crash() {
    // The first save renames at 120 ms. After the restart, the read and the sync take 20 ms each.
    let crashes = |first: &str, second: &str| {
        json!([{ "crash": { "at": "125ms", "select": "n1", "lose": first, "for": "1ms" } },
            { "crash": { "at": "150ms", "select": "n1", "lose": second, "for": "1ms" } }])
    };
    assert_eq!(failures(Some("recovery"), "posix", &crashes("nothing", "strict")).len(), 100);
    assert_eq!(failures(Some("recovery"), "posix", &crashes("strict", "strict")).len(), 0);
    assert_eq!(failures(Some("recovery"), "posix", &crashes("nothing", "nothing")).len(), 0);
    assert_eq!(failures(None, "posix", &crashes("nothing", "strict")).len(), 0);
}
