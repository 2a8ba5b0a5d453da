//! The two measures of the published simulator.

use super::{BackoffParams, Contender};
use crate::prelude::*;
use seedbed_common::generate::{Declaration, between, json};

impl Protocol for Contender {
    const NAME: &'static str = "backoff";
    const ABOUT: &'static str = "writers that retry a compare-and-set, with backoff and jitter";
    const MAIN_MEASURES: &'static [&'static str] = &["completion_time_ns"];
    const OPTIONS: fn() -> Schema = BackoffParams::schema;

    fn roles() -> &'static [(&'static str, &'static str)] {
        &[("server", "holds the row"), ("writer", "updates the row once")]
    }

    fn check_roles(_: &BackoffParams, count: &dyn Fn(&str) -> u64) -> Result<(), String> {
        require_one(count, "server")
    }

    fn tolerance(_: &BackoffParams, _: usize) -> Tolerance {
        Tolerance::default()
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        vec![
            at_end("completion_time_ns", "the time until all writers have succeeded", |world| {
                Some(completion_time(world).map_or(f64::INFINITY, |time| time.as_nanos() as f64))
            }),
            at_end("calls", "the number of writes until all writers have succeeded", |world| {
                let calls = node_with(world, "server")?.server.calls;
                completion_time(world).is_some().then_some(calls as f64)
            }),
        ]
    }

    fn generated_fields(_: &BackoffParams) -> Declaration {
        Declaration::new().nodes(json!({ "server": 1, "writer": between(1, 10) }))
    }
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
