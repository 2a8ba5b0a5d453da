//! The invariant `orders-obeyed`.
//!
//! A worker that keeps useless attempts or outputs leaks slots and disk space. One that discards
//! too much only causes more attempts. The output shows neither mistake.

use seedbed_services::files::FileSystem;
use seedbed_services::jobs::{AttemptId, Task, TaskKind};
use seedbed_sim::{InvariantError, Observation, Watch, ensure, invariant};

use super::JobInvariant;
use crate::jobs::JobSet;
use crate::message::JobMessage;
use crate::node::MapReduce;
use crate::worker::Worker;

/// Everything that a worker holds for its jobs.
#[derive(Debug, PartialEq, Eq)]
struct Holdings {
    running: Vec<(AttemptId, Task)>,
    /// The reports of map tasks that it resends. Those of reduce tasks show in the output.
    reports: Vec<(AttemptId, Task)>,
    /// The attempts whose map output it stores.
    outputs: Vec<(AttemptId, Task)>,
}

impl Holdings {
    fn of(worker: &Worker) -> Holdings {
        let outputs = worker.map_outputs.values().map(|output| &output.completion);
        let reports = worker.unacknowledged.iter().map(|(id, report)| (*id, report.task));
        Holdings {
            running: worker.attempts.iter().map(|(id, attempt)| (*id, attempt.task)).collect(),
            reports: reports.filter(|(_, task)| task.kind == TaskKind::Map).collect(),
            outputs: outputs.map(|report| (report.attempt, report.task)).collect(),
        }
    }

    /// The holdings after `message`, or `None` if it is not an order that this invariant checks.
    fn after<M>(worker: &Worker, message: &JobMessage<M>) -> Option<Holdings> {
        match message {
            JobMessage::Stop(stopped) => {
                let mut holdings = Holdings::of(worker);
                holdings.running.retain(|(id, _)| id != stopped);
                Some(holdings)
            }
            JobMessage::Forget { job } => {
                let mut holdings = Holdings::of(worker);
                for list in [&mut holdings.running, &mut holdings.reports, &mut holdings.outputs] {
                    list.retain(|(_, task)| task.job != *job);
                }
                Some(holdings)
            }
            JobMessage::Tell { job } => {
                let mut holdings = Holdings::of(worker);
                let outputs = holdings.outputs.iter().filter(|(_, task)| task.job == *job);
                holdings.reports.extend(outputs);
                holdings.reports.sort_unstable();
                holdings.reports.dedup();
                Some(holdings)
            }
            // A duplicate must not start a completed attempt again.
            JobMessage::Run(run) if worker.unacknowledged.contains_key(&run.attempt) => {
                Some(Holdings::of(worker))
            }
            _ => None,
        }
    }
}

pub(super) fn orders_obeyed<F: FileSystem, J: JobSet>() -> JobInvariant<F, J> {
    let mut expected = None;
    let about = "a worker stops, forgets and reports exactly what the coordinator names";
    let watch = Watch::RECEIVED | Watch::HANDLED;
    invariant::<MapReduce<F, J>>("orders-obeyed", about, watch, move |seen, world| match *seen {
        Observation::Received { to, message, .. } => {
            let worker = world.node(to).and_then(MapReduce::worker);
            expected = worker.and_then(|worker| Holdings::after(worker, message));
            Ok(())
        }
        Observation::Handled { host, node } => {
            let (Some(expected), Some(worker)) = (expected.take(), node.worker()) else {
                return Ok(());
            };
            let actual = Holdings::of(worker);
            ensure(actual == expected, || {
                let message = format!("after an order, {host} has {actual:?}, not {expected:?}");
                InvariantError::new(message).hosts(&[host])
            })
        }
        _ => Ok(()),
    })
}
