//! The two measures of the published simulator.

use seedbed_common::generate::{Declaration, RandomKind, between, json};
use seedbed_sim::Milestone;

use super::{BackoffParams, Contender};
use crate::fallacies::prelude::*;
use crate::fallacies::without_loss;

impl Protocol for Contender {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: BackoffParams::schema,
        roles: &[("server", "holds the row"), ("writer", "updates the row once")],
        main_measures: Some(&["completion_time_ns"]),
        defaults: boot_at_once,
        ..ProtocolInfo::new(
            "backoff",
            "writers that retry a compare-and-set, with backoff and jitter",
        )
    };

    fn properties(_: &Self::Params) -> Properties<Self> {
        Properties { milestones: milestones(), measures: measures(), ..Properties::default() }
    }

    fn contract(_: &BackoffParams, hosts: usize) -> Contract {
        Contract { tolerance: Tolerance::default(), ..default_contract::<Self>(hosts) }
    }

    fn check_roles(_: &BackoffParams, count: &dyn Fn(&str) -> u64) -> Result<(), String> {
        require_one(count, "server")
    }

    /// The writes have no ids, so a duplicate starts a second attempt of the same writer.
    fn generated_fields(_: &BackoffParams) -> Declaration {
        let latency = json!({ "uniform": ["11ms", "20ms"] });
        without_loss()
            .network(json!({ "latency": latency, "loss": "0%", "duplicate": "0%" }))
            .without_faults([RandomKind::Duplicate], "the writes have no ids")
            .params(json!({ "base": between("1ms", "100ms"), "cap": between("10ms", "2s") }))
            .nodes(json!({ "server": 1, "writer": between(1, 10) }))
            .checks(["all-written"])
    }
}

fn milestones() -> Vec<Milestone<Contender>> {
    let about = "each writer has updated the row exactly once";
    vec![Milestone::anywhere("all-written", about, |world, _, _: &Contender| {
        let writers = world.members().len() as u64 - 1;
        let version = node_with(world, "server").map(|node| node.server.version);
        version == Some(writers) && completion_time(world).is_some()
    })]
}

fn measures() -> Vec<Box<dyn Measure<Contender>>> {
    let no_writer = "no writer was running at the end";
    let unfinished = "a writer had not succeeded, or the server was down at the end";
    vec![
        at_end(
            "completion_time_ns",
            "the time until all writers have succeeded",
            no_writer,
            |world| {
                world.nodes().find(|(host, _)| world.role_of(*host) == "writer")?;
                Some(completion_time(world).map_or(f64::INFINITY, |time| time.as_nanos() as f64))
            },
        ),
        at_end(
            "calls",
            "the number of writes until all writers have succeeded",
            unfinished,
            |world| {
                let calls = node_with(world, "server")?.server.calls;
                completion_time(world).is_some().then_some(calls as f64)
            },
        ),
    ]
}

/// The time at which the last writer succeeded. `None` while any writer is still trying.
fn completion_time(world: &View<'_, Contender>) -> Option<Duration> {
    let mut latest = Duration::ZERO;
    for (host, node) in world.nodes() {
        if world.role_of(host) == "writer" {
            latest = latest.max(node.writer.finished_after?);
        }
    }
    Some(latest)
}
