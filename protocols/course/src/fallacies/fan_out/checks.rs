//! The deadline of a page, and the measures.

use seedbed_common::generate::{Declaration, between, json};
use seedbed_sim::Milestone;

use super::{FanOut, FanOutParams};
use crate::fallacies::prelude::*;
use crate::fallacies::without_loss;

impl Protocol for FanOut {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: FanOutParams::schema,
        roles: &[("web", "builds pages"), ("cache", "returns items")],
        main_measures: Some(&["page_time_ns"]),
        defaults: boot_at_once,
        ..ProtocolInfo::new(
            "fan-out",
            "pages from cached items: batches, parallel and hedged requests",
        )
    };

    fn properties(_: &FanOutParams) -> Properties<Self> {
        Properties {
            invariants: invariants(),
            milestones: milestones(),
            measures: measures(),
            ..Properties::default()
        }
    }

    fn contract(_: &FanOutParams, hosts: usize) -> Contract {
        Contract { tolerance: Tolerance::default(), ..default_contract::<Self>(hosts) }
    }

    fn check_roles(_: &FanOutParams, count: &dyn Fn(&str) -> u64) -> Result<(), String> {
        if count("cache") == 0 {
            return Err("no host has the role `cache`: add at least one".to_owned());
        }
        require_one(count, "web")
    }

    /// No deadline holds under every fault.
    fn generated_fields(_: &FanOutParams) -> Declaration {
        let params = json!({
            "deadline": "1000h", "pages": between(1, 5), "items": between(1, 100),
            "batch": between(1, 30), "parallel": between(1, 100),
        });
        Declaration::one_of([Declaration::new(), without_loss().checks(["all-built"])])
            .params(params)
            .nodes(json!({ "web": 1, "cache": between(1, 5) }))
    }
}

fn invariants() -> Vec<Box<dyn Invariant<FanOut>>> {
    vec![state_invariant::<FanOut>("deadline", "no finished page was late", |_, web, _| {
        let Some(&time) = web.page_times.last() else { return Ok(()) };
        let params = &web.params;
        ensure(time <= params.deadline.duration(), || {
            format!(
                "a web page waited {} for {} round trips, {} at a time; \
                 its deadline is {}",
                words::duration(time),
                params.requests(),
                params.parallel.min(params.requests()),
                params.deadline,
            )
        })
    })]
}

fn milestones() -> Vec<Milestone<FanOut>> {
    let about = "the web server has built all pages, and waits for no reply";
    vec![Milestone::anywhere("all-built", about, |_, _, web: &FanOut| {
        web.page_times.len() == web.params.pages as usize && web.in_flight.is_empty()
    })]
}

fn measures() -> Vec<Box<dyn Measure<FanOut>>> {
    let no_pages = "the web server was down at the end, or had no page to build";
    let unfinished = "the web server did not build all its pages";
    vec![
        at_end::<FanOut>("page_time_ns", "the mean time to build a page", no_pages, |world| {
            let web = node_with(world, "web")?;
            if web.page_times.len() < web.params.pages as usize {
                return Some(f64::INFINITY);
            }
            per_page(world, |web| web.page_times.iter().sum::<Duration>().as_nanos() as f64)
        }),
        at_end("late_pages", "the share of pages that missed the deadline", unfinished, |world| {
            per_page(world, |web| {
                let deadline = web.params.deadline.duration();
                web.page_times.iter().filter(|time| **time > deadline).count() as f64
            })
        }),
        at_end(
            "hedged_requests",
            "the share of requests that were sent twice",
            unfinished,
            |world| {
                per_page(world, |web| web.hedged_requests as f64 / f64::from(web.params.requests()))
            },
        ),
    ]
}

/// Divides a total by the number of pages. A stalled web server has no result.
fn per_page(world: &View<'_, FanOut>, total: fn(&FanOut) -> f64) -> Option<f64> {
    let web = node_with(world, "web")?;
    let has_finished = web.page_times.len() == web.params.pages as usize;
    (has_finished && web.params.pages > 0).then(|| total(web) / f64::from(web.params.pages))
}
