//! The names of output files in the shared file system.

use seedbed_services::jobs::{AttemptId, JobSpec, Task};

/// The committed output of a reduce task.
pub(crate) fn final_name(spec: &JobSpec, reduce: u32) -> String {
    format!("{}part-{reduce:05}", spec.folder())
}

/// The file to which a reduce attempt writes. No other attempt uses the same name.
pub(crate) fn temporary_name(task: Task, attempt: AttemptId) -> String {
    format!("{}{}-{}", temporary_folder(task.job), task.number, attempt.0)
}

pub(crate) fn temporary_folder(job: u32) -> String {
    format!("tmp/{job}/")
}
