//! MapReduce: fault-tolerant batch processing (Dean & Ghemawat, "MapReduce: Simplified Data
//! Processing on Large Clusters", OSDI 2004).
//!
//! # Overview
//!
//! A [`Job`] consists of two functions. *Map* takes an input line and emits key/value pairs.
//! *Reduce* takes a key with all of its values and emits output lines. To count words, map emits
//! `(word, 1)` for each word, and reduce sums the values. See [`jobs`] for examples.
//!
//! Both functions are deterministic, so the system recovers lost results by computing them again.
//! Each execution of a task is an *attempt*, called `run` in messages and node state.
//!
//! # How a job runs
//!
//! 1. A client submits the job to the *coordinator*, which creates a map task for each input file
//!    or split.
//! 2. *Workers* send heartbeats and receive tasks. Map tasks come first, and preferably go to
//!    workers that have the input on their disk.
//! 3. A map task partitions its output by a hash of the key and stores it on the local disk.
//!    [`Job::combine`] can merge a key's values first to save traffic.
//! 4. A reduce task fetches its partition from the workers, sorts it, and calls the reduce function
//!    for each key. It writes the output to a temporary file in the shared file system.
//! 5. The coordinator commits the task by renaming that file. When all reduce tasks have committed,
//!    it replies to the client.
//!
//! # Failures (section 3.3)
//!
//! - When a worker times out, its tasks are reassigned. This includes its *completed* map tasks,
//!   because their output was on its disk. Reduce output is safe in the file system.
//! - A worker that is wrongly presumed dead may complete a reassigned task. For a map task, the
//!   first report wins. For a reduce task, the coordinator logs which attempt it chose and commits
//!   only that one.
//! - A restarted coordinator recovers jobs and chosen attempts from its journal, and all other
//!   state from the workers.
//! - When no task is waiting, idle workers run backup attempts of slow tasks (section 3.6). This
//!   keeps one straggler from delaying the job.
//! - A job can choose to skip lines that have crashed a worker twice (section 4.6).
//!
//! # How this differs from the paper
//!
//! - The coordinator renames the output, so only one attempt can commit. In the paper, workers
//!   rename it and the last rename wins.
//! - Workers poll for tasks, as in the MIT 6.5840 lab. In the paper, the master pushes them.
//! - A job survives a crash of the coordinator. The paper aborts it.
//! - A restarted worker does not reuse the map output on its disk.
//!
//! # Not implemented
//!
//! Concurrent jobs, non-deterministic functions, formats other than lines, and status pages.
//!
//! # Timing
//!
//! A host at full speed processes data at `map_rate` and `reduce_rate`, and handles other events
//! meanwhile. The scenario sets the speed of disks and the network. *Blank* files
//! ([`seedbed_common::Content`]) have a size but no data. They take the same simulated time
//! without the computation, so a terabyte sort can be simulated in a minute.

mod bugs;
mod compute;
mod coordinator;
mod invariants;
pub mod jobs;
mod measures;
mod message;
mod node;
mod params;
mod worker;

use std::marker::PhantomData;
use std::time::Duration;

use seedbed_gfs::Gfs;
use seedbed_gfs::directory::Directory;
use seedbed_sim::{Invariant, Milestone, View};

pub use bugs::{BUGS, Bug};
pub use jobs::{Job, JobSet, MapEmitter, Record, ReduceEmitter, Standard};
pub use message::JobMessage;
pub use node::{JobTimer, MapReduce};
pub use params::MapReduceParams;

use message::{AttemptId, FILES};
use node::{COORDINATOR, WORKER};
use seedbed_common::services::files::{self, FileSystem};
use seedbed_common::services::jobs::{JobSpec, Programs, Task};
use seedbed_common::{
    AnyProtocol, FaultClass, Flow, HostInfo, InitialFile, InputFile, Measure, Protocol, RoleKind,
    Schema, Status, Tolerance, entry,
};
use worker::Worker;

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<MapReduce<Directory>>(), entry::<MapReduce<Gfs>>()]
}

/// The names of a set of jobs, for the service.
#[derive(Debug)]
pub struct JobNames<J>(PhantomData<J>);

impl<J: JobSet> Programs for JobNames<J> {
    fn known() -> Vec<(&'static str, &'static str)> {
        J::jobs().iter().map(|job| (job.name(), job.about())).collect()
    }
}

/// The path of a reduce task's committed output.
fn final_name(spec: &JobSpec, number: u32) -> String {
    format!("{}part-{number:05}", spec.folder())
}

/// The path to which a reduce attempt writes.
fn temporary_name(task: Task, run: AttemptId) -> String {
    format!("{}{}-{}", temporary_folder(task.job), task.number, run.0)
}

fn temporary_folder(job: u32) -> String {
    format!("tmp/{job}/")
}

impl<F: FileSystem, J: JobSet> Protocol for MapReduce<F, J> {
    const NAME: &'static str = F::MAPREDUCE.0;
    const ABOUT: &'static str = F::MAPREDUCE.1;
    const OPTIONS: fn() -> Schema = || {
        let mut schema = MapReduceParams::<()>::schema();
        schema["properties"]["files"]["properties"] = F::OPTIONS()["properties"].take();
        schema
    };
    const TAKES_INPUTS: bool = true;

    fn progress(&self) -> Vec<u64> {
        self.worker().map(Worker::counts).unwrap_or_default()
    }

    fn invariants(params: &Self::Params) -> Vec<Box<dyn Invariant<Self>>> {
        let inner = F::invariants(&params.files).into_iter();
        let lifted = inner.map(|it| seedbed_sim::lift(it, FILES, MapReduce::files));
        invariants::all().into_iter().chain(lifted).collect()
    }

    fn milestones() -> Vec<Milestone<Self>> {
        F::milestones().into_iter().map(|it| it.lift(FILES, MapReduce::files)).collect()
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        measures::all()
    }

    fn flows() -> Vec<Flow<Self>> {
        vec![
            Flow { name: "input", moved: |host| host.moved().input },
            Flow { name: "shuffle", moved: |host| host.moved().shuffle },
            Flow { name: "output", moved: |host| host.moved().output },
        ]
    }

    fn status(&self) -> Status {
        let (name, kind) = match self.worker().map(Worker::has_attempts) {
            None => ("coordinator", RoleKind::Leader),
            Some(false) => ("idle", RoleKind::Follower),
            Some(true) => ("busy", RoleKind::Candidate),
        };
        Status { name: name.into(), epoch: None, kind }
    }

    fn roles() -> &'static [(&'static str, &'static str)] {
        &[
            (COORDINATOR, "assigns tasks; exactly one host"),
            (WORKER, "runs tasks and stores map output"),
        ]
    }

    fn bugs() -> &'static [seedbed_common::BugInfo] {
        BUGS
    }

    fn place_inputs(
        params: &Self::Params,
        inputs: &[InputFile],
        hosts: &[HostInfo<'_>],
    ) -> Vec<InitialFile> {
        let options = F::embedded_params(&params.files, COORDINATOR);
        let inner = F::place_inputs(&options, inputs, hosts).into_iter();
        inner.map(|(host, path, bytes)| (host, format!("{FILES}/{path}"), bytes)).collect()
    }

    fn outputs(world: &View<'_, Self>) -> Vec<(String, Vec<u8>)> {
        world.project(FILES, MapReduce::files, |inner| files::outputs(inner))
    }

    fn tolerance(params: &Self::Params, hosts: usize) -> Tolerance {
        F::tolerance(&params.files, hosts)
    }

    fn holds_beyond_tolerance(
        params: &Self::Params,
        fault_class: FaultClass,
        property: &str,
    ) -> bool {
        F::holds_beyond_tolerance(&params.files, fault_class, property)
    }

    /// The time to detect failed workers and run the whole job again.
    fn liveness_bound(params: &Self::Params, hosts: usize) -> Duration {
        let patience = 2 * params.worker_timeout.duration();
        F::liveness_bound(&params.files, hosts) + patience + JOB_TIME
    }
}

/// The longest time that a job in the scenario library takes without faults.
const JOB_TIME: Duration = Duration::from_secs(40);
