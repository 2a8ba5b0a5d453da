//! MapReduce: one program over many files, on many hosts, some of which fail (Dean & Ghemawat,
//! "MapReduce: Simplified Data Processing on Large Clusters", OSDI 2004).
//!
//! # The idea
//!
//! Whoever can say what he wants as two functions gets the rest for nothing. The *map* function
//! takes a line of the input and says any number of pairs: a key, a value. The *reduce* function
//! takes a key with all of its values and says lines of the output. To count words, map says
//! `(word, 1)` for each one, and reduce adds up ([`Job`] has the two functions, [`jobs`] has
//! examples).
//!
//! Neither function depends on anything but what it is given. That is what makes the system simple:
//! whatever was lost can be computed again, and comes out the same.
//!
//! # A job's way
//!
//! 1. A client hands the job in at the *coordinator*, which looks up the input files and makes a
//!    map task of each file, or of each piece of one.
//! 2. *Workers* say now and then that they are there, and get tasks: map tasks first, if possible
//!    where their input is on the disk.
//! 3. A map task reads its lines, divides what the function says among the reduce tasks, by a hash
//!    of the key, and keeps the parts on its own disk. Values of a key that can be put together are
//!    ([`Job::combine`]), so that less has to travel.
//! 4. A reduce task fetches its part from every worker that has some, sorts, calls the function for
//!    each key, and writes the output to the file system: under a name that nobody else has.
//! 5. The coordinator gives that file its final name. When every reduce task has got there, the job
//!    is over, and its client is told.
//!
//! # When something fails (section 3.3)
//!
//! - A worker that is silent for too long is given up. Its tasks are given to others; so are the
//!   map tasks that it has *finished*, because their results were on its disk. Output of reduce
//!   tasks is safe in the file system.
//! - A worker that was given up and is not dead may finish what somebody else has finished too. Of
//!   map tasks the first report counts. Of reduce tasks the coordinator chooses one run, writes
//!   down which, and renames that one's file: no other run can ever put its output there.
//! - The coordinator may crash. It finds the jobs and the chosen runs in its journal, and hears
//!   from the workers what they have.
//! - A task that takes long is given to an idle worker as well, when there is nothing else to give
//!   out (section 3.6): one slow machine must not hold up all.
//! - A line that crashes whoever reads it is passed over after the second time, if the job asks for
//!   that (section 4.6).
//!
//! # How this differs from the paper
//!
//! - The coordinator renames the output, not the worker: so that only one can. The paper leaves it
//!   to the file system that the last one wins.
//! - Workers ask for tasks, as in the lab of MIT 6.5840, where the paper's master gives them out.
//! - A master that dies is the end of a job in the paper. Here it goes on.
//! - A worker that restarts has forgotten what it had, although its disk may hold it.
//!
//! # What is left out
//!
//! Jobs that run at the same time (they come one after the other), functions whose results vary,
//! input and output in other forms than lines, and status pages: a scenario's report has more.
//!
//! # What takes how long
//!
//! Computing takes the time of its bytes at `map_rate` and `reduce_rate`, on a host of full speed,
//! and does not keep the host from other things. Disks and the network take the time that the
//! scenario gives them. Files may be *blank* ([`seedbed_services::Content`]): then nothing is
//! computed, and all the rest is as it would be, so that a terabyte can be sorted in a minute.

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

use seedbed_sim::{Invariant, Milestone, View};

pub use bugs::{BUGS, Bug};
pub use jobs::{Job, JobSet, Mapped, Record, Reduced, Standard};
pub use message::Message;
pub use node::{MapReduce, Timer};
pub use params::Params;

use message::{FILES, RunId};
use node::{COORDINATOR, WORKER};
use seedbed_services::files::{self, FileSystem};
use seedbed_services::jobs::{JobSpec, Programs, Task};
use seedbed_services::measure::{Flow, Measure};
use seedbed_services::protocol::{self, Delivered, HostPlace, Protocol, Schema};
use seedbed_services::{InputFile, Strain, Tolerance};
use worker::Worker;

/// The names of a set of jobs, for the service.
#[derive(Debug)]
pub struct Names<J>(PhantomData<J>);

impl<J: JobSet> Programs for Names<J> {
    fn known() -> Vec<(&'static str, &'static str)> {
        J::jobs().iter().map(|job| (job.name(), job.about())).collect()
    }
}

/// Where the output of a reduce task belongs.
fn final_name(spec: &JobSpec, number: u32) -> String {
    format!("{}part-{number:05}", spec.folder())
}

/// Where a run of a reduce task writes.
fn temporary_name(task: Task, run: RunId) -> String {
    format!("{}{}-{run}", temporary_folder(task.job), task.number)
}

fn temporary_folder(job: u32) -> String {
    format!("tmp/{job}/")
}

impl<F: FileSystem, J: JobSet> Protocol for MapReduce<F, J> {
    const NAME: &'static str = F::MAPREDUCE.0;
    const ABOUT: &'static str = F::MAPREDUCE.1;
    const OPTIONS: fn() -> Schema = || {
        let mut schema = Params::<()>::schema();
        schema["properties"]["files"]["properties"] = F::OPTIONS()["properties"].take();
        schema
    };
    const TAKES_INPUTS: bool = true;

    fn standing(&self) -> Vec<u64> {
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

    fn roles() -> &'static [(&'static str, &'static str)] {
        &[
            (COORDINATOR, "gives out tasks; there is one"),
            (WORKER, "runs tasks, and keeps the results of map tasks"),
        ]
    }

    fn bugs() -> &'static [protocol::Bug] {
        BUGS
    }

    fn planted(params: &Self::Params) -> Option<&'static str> {
        params.bug.map(Bug::name).or_else(|| F::planted(&params.files))
    }

    fn deliver(
        params: &Self::Params,
        inputs: &[InputFile],
        hosts: &[HostPlace<'_>],
    ) -> Vec<Delivered> {
        let options = F::hosted(&params.files, COORDINATOR);
        let inner = F::deliver(&options, inputs, hosts).into_iter();
        inner.map(|(host, path, bytes)| (host, format!("{FILES}/{path}"), bytes)).collect()
    }

    fn outputs(world: &View<'_, Self>) -> Vec<(String, Vec<u8>)> {
        world.project(FILES, MapReduce::files, |inner| files::outputs(inner))
    }

    fn tolerance(params: &Self::Params, hosts: usize) -> Tolerance {
        F::tolerance(&params.files, hosts)
    }

    fn promises_beyond(params: &Self::Params, strain: Strain, property: &str) -> bool {
        F::promises_beyond(&params.files, strain, property)
    }

    /// Whoever is silent is given up, and then the job is done again from the beginning, if need
    /// be.
    fn liveness_bound(params: &Self::Params, hosts: usize) -> Duration {
        let patience = 2 * params.worker_timeout.duration();
        F::liveness_bound(&params.files, hosts) + patience + JOB_TIME
    }
}

/// What a job of the library takes at most when nothing is wrong.
const JOB_TIME: Duration = Duration::from_secs(40);
