//! The inputs and jobs of generated scenarios.

use seedbed_common::generate::{Declaration, Json, RandomKind, between, json, maybe, one_of};
use seedbed_common::units::Nanos;

/// The word on which the job `poison` crashes.
const POISON: &str = "xyzzy";

/// A line with a word of this length outlasts a map task's first read.
const LONG_WORD_BYTES: usize = 5_000;

/// The pauses of the longest series of jobs; see [`series_of`].
const SERIES_TIME: Nanos = Nanos::from_millis(40_000);

/// Adds one kind of input to `cluster`, and the jobs that suit it.
pub(crate) fn with_jobs(cluster: &Declaration) -> Declaration {
    let with = |input: Json, job: Json| {
        let series = series_of(&job);
        let workloads = one_of([json!([series]), json!([series, series])]);
        cluster.clone().inputs([input]).workloads(workloads)
    };
    let text = |files: Json, size: Json, hidden: Json| {
        let text = json!({ "files": files, "size": size, "words": 50, "hidden": hidden });
        json!({ "random_text": text })
    };
    let few_files = |hidden: Json| text(between(1, 5), between("200B", "2000B"), hidden);
    let any_split = maybe(between("256B", "4000B"));

    let plain = with(few_files(json!({})), text_job(&any_split));
    // Splits that are shorter than a line, and empty files.
    let tiny_files = text(between(1, 3), one_of(["0B", "1B", "100B"]), json!({}));
    let tiny_splits = with(tiny_files, text_job(&between("8B", "80B")));
    let one_job =
        |input: Json, job: Json| cluster.clone().inputs([input]).workloads([json!({ "job": job })]);
    let one_byte_files = |count: Json| text(count, json!("1B"), json!({}));
    let mut many_tasks = vec![one_job(one_byte_files(between(65, 90)), text_job(&Json::Null)); 4];
    // Hundreds of tasks cost several times as much as a usual seed, so they are rare.
    let mut many_reduces = text_job(&Json::Null);
    many_reduces["reduces"] = between(100, 300);
    let hundreds = [
        one_job(one_byte_files(between(200, 600)), text_job(&Json::Null)),
        one_job(few_files(json!({})), many_reduces),
    ];
    let reason = "hundreds of tasks would spend the whole run in the queue of a slow disk";
    many_tasks.extend(hundreds.map(|fields| fields.without_faults([RandomKind::DiskSlow], reason)));
    let many_tasks = Declaration::one_of(many_tasks);
    let long_word = json!({ "y".repeat(LONG_WORD_BYTES): 2 });
    let long_lines =
        with(text(json!(1), json!("500B"), long_word), text_job(&between("500B", "4000B")));
    let bad_lines = with(
        few_files(json!({ POISON: between(1, 2) })),
        json!({
            "run": "poison", "argument": POISON, "skip_bad_lines": true,
            "reduces": between(1, 4), "split": any_split,
        }),
    );
    let slow_or_crashing = with(
        few_files(json!({})),
        json!({ "run": one_of(["crash", "long", "reduce-timing"]), "reduces": between(3, 5) }),
    );
    let blank_files =
        json!({ "blank": { "files": between(1, 5), "size": between("1B", "4000B") } });
    let blank_job = json!({
        "run": one_of(["sort", "sort", "grep"]), "reduces": between(1, 5), "split": any_split,
    });
    let blank = with(blank_files.clone(), blank_job.clone());
    let partly_blank = cluster
        .clone()
        .inputs([blank_files, few_files(json!({}))])
        .workloads([series_of(&blank_job)]);
    // Jobs without input files prove nothing alone, so one job with input runs beside them.
    let mut job_without_input = text_job(&any_split);
    job_without_input["input"] = json!("missing");
    let without_input = cluster
        .clone()
        .inputs([few_files(json!({}))])
        .workloads([series_of(&job_without_input), json!({ "job": text_job(&any_split) })]);
    let mut kinds = vec![plain; 5];
    kinds.extend([tiny_splits, many_tasks, long_lines, bad_lines, slow_or_crashing]);
    kinds.extend([blank, partly_blank, without_input]);
    Declaration::one_of(kinds).work_time(SERIES_TIME)
}

fn text_job(split: &Json) -> Json {
    json!({
        "run": one_of(["wc", "wc", "indexer", "grep", "sort", "links"]),
        "argument": "st",
        // A few jobs read only one file.
        "input": one_of(["", "", "", "", "", "", "", "text-00000"]),
        "reduces": between(1, 4),
        "split": split,
    })
}

fn series_of(job: &Json) -> Json {
    json!({ "jobs": {
        "job": job,
        "times": between(1, 5),
        "pause": between("500ms", "10s"),
        "waits": one_of(["0%", "40%"]),
        "shared": one_of(["0%", "50%"]),
    }})
}
