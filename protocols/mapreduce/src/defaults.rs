//! The job and the input of a scenario that names none.

use std::time::Duration;

use seedbed_common::generate::{Json, json};
use seedbed_common::{ScenarioDefaults, ScenarioOutline, parse_options};

use crate::invariants::OUTPUT_COMPARED;
use crate::params::{MapReduceParams, processing_time};
use crate::streaming::STREAMING;

/// At the default rate, a map task takes one second.
const FILE_MEGABYTES: u64 = 20;
const FILES_MIN: u64 = 16;
const FILES_MAX: u64 = 10_000;

/// Runs the user's commands if there are any. Otherwise sorts blank files.
pub(crate) fn scenario_defaults(outline: &ScenarioOutline<'_>) -> ScenarioDefaults {
    let params: MapReduceParams<Json> = parse_options(outline.params).unwrap_or_default();
    let (input, job) = if params.map.is_some() {
        let text = json!({ "random_text": { "files": 8, "size": "20KiB" } });
        (text, json!({ "run": STREAMING, "reduces": 4 }))
    } else {
        let size = format!("{FILE_MEGABYTES}MB");
        let blank = json!({ "blank": { "files": file_count(outline, &params), "size": size } });
        (blank, json!({ "run": "sort", "reduces": 8 }))
    };
    ScenarioDefaults {
        inputs: Some(json!([input])),
        workloads: Some(json!([{ "job": job }])),
        finished_when: Some(OUTPUT_COMPARED),
        ..ScenarioDefaults::default()
    }
}

/// Enough files to keep all workers busy until the last fault has begun.
fn file_count(outline: &ScenarioOutline<'_>, params: &MapReduceParams<Json>) -> u64 {
    let task_time =
        processing_time(FILE_MEGABYTES * 1_000_000, params.map_rate).max(Duration::from_nanos(1));
    let waves = outline.last_fault.as_nanos().div_ceil(task_time.as_nanos()) as u64;
    let slots = outline.hosts.saturating_sub(1).saturating_mul(params.map_slots.into());
    waves.saturating_mul(slots).clamp(FILES_MIN, FILES_MAX)
}
