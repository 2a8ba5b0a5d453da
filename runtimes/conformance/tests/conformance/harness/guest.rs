//! The side of the harness that runs as the program: natively, or on a simulated host.

use std::fs::{self, File};
use std::time::Duration;
use std::{env, io, thread};

use seedbed_common::{Contract, Properties, Protocol, ProtocolInfo, default_contract};
use seedbed_sim::Milestone;
use seedbed_tokio::{Host, Program, hosted};
use serde::{Deserialize, Serialize};

use super::transcript::print_line;
use super::{Subject, Transcript, native};

/// With this variable, the test executable runs a [`Job`] instead of its tests.
pub const JOB_VARIABLE: &str = "CONFORMANCE_JOB";
/// The line that a program prints after its last subject.
pub const FINISHED_LINE: &str = "the subject has finished";
/// The milestone for that line.
pub const FINISHED: &str = "marked";
/// The subject's folder. It exists after the first boot.
const FOLDER: &str = "subject";

/// Identifies a subject in any process of this executable, by its distance from another function.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub struct SubjectOffset(isize);

impl SubjectOffset {
    fn base() -> isize {
        BEFORE_MAIN as usize as isize
    }

    pub fn of(subject: Subject) -> SubjectOffset {
        SubjectOffset(subject as usize as isize - SubjectOffset::base())
    }

    fn subject(self) -> Subject {
        // SAFETY: `of` has computed the offset from a function of this type in this executable.
        unsafe { std::mem::transmute::<isize, Subject>(SubjectOffset::base() + self.0) }
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Job {
    pub first_boot: SubjectOffset,
    /// If this is set, the job finishes only after a restart.
    pub later_boots: Option<SubjectOffset>,
    pub input: String,
    pub is_native: bool,
}

impl Job {
    pub fn new(subject: Subject) -> Job {
        Job { first_boot: SubjectOffset::of(subject), ..Job::default() }
    }

    /// Runs the subject of this boot. Returns whether the job has finished.
    fn run(self) -> io::Result<bool> {
        let is_first_boot = !fs::exists(FOLDER)?;
        if is_first_boot {
            fs::create_dir(FOLDER)?;
            File::open(".")?.sync_all()?;
        }
        env::set_current_dir(FOLDER)?;
        let offset = self.later_boots.filter(|_| !is_first_boot).unwrap_or(self.first_boot);
        offset.subject()(&mut Transcript { input: self.input }, &env::current_dir()?)?;
        Ok(!is_first_boot || self.later_boots.is_none())
    }
}

/// The test harness has not started any thread yet, so a subject receives all of its signals.
#[unsafe(link_section = ".init_array")]
#[used]
static BEFORE_MAIN: extern "C" fn() = run_as_program;

extern "C" fn run_as_program() {
    let Ok(job) = env::var(JOB_VARIABLE) else { return };
    let job: Job = serde_json::from_str(&job).unwrap();
    // Rust's runtime would do this before `main`.
    unsafe { libc::signal(libc::SIGPIPE, libc::SIG_IGN) };
    let is_native = job.is_native;
    if is_native {
        native::drop_privileges();
    }
    match std::panic::catch_unwind(|| job.run().expect("the subject succeeds")) {
        Ok(true) => print_line(FINISHED_LINE),
        Ok(false) => {}
        Err(_) => std::process::exit(101),
    }
    if is_native {
        std::process::exit(0);
    }
    // A server must not exit.
    loop {
        thread::park();
    }
}

/// The program for the tokio runtime.
#[derive(Default, Serialize)]
pub struct HostedJob {}

hosted!(HostedJob, params = Job);

impl Program for HostedJob {
    async fn main(host: Host<HostedJob>) -> seedbed_tokio::Result {
        env::set_current_dir("/data")?;
        let job = host.params().clone();
        if tokio::task::spawn_blocking(|| job.run()).await?.expect("the subject succeeds") {
            host.reached(FINISHED);
        }
        std::future::pending().await
    }
}

impl Protocol for HostedJob {
    const INFO: ProtocolInfo = ProtocolInfo::new("hosted-job", "");

    fn properties(_: &Self::Params) -> Properties<Self> {
        Properties {
            milestones: vec![Milestone::reported(FINISHED, FINISHED_LINE)],
            ..Properties::default()
        }
    }

    fn contract(_: &Job, hosts: usize) -> Contract {
        Contract { completion_time: Duration::ZERO, ..default_contract::<Self>(hosts) }
    }
}
