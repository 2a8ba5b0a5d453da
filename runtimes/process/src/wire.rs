//! The messages between a node and its supervisor.
//!
//! The node sends one [`Launch`], and learns whether it has started. Each [`StepInput`] is then
//! answered by one [`StepOutput`]. Before that, the supervisor may send queries about the host's
//! sockets and files; see `linux/queries.rs`.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use seedbed_linux::exits::ExitReason;
use seedbed_linux::owners::FileOwners;
use seedbed_linux::stalls::ThreadStall;
use seedbed_sim::codec;
use serde::{Deserialize, Serialize};

use crate::container::Container;

/// The working directory of a program without a container.
pub const DATA_FOLDER: &str = "/seedbed/data";
/// The default of `HOME`. It is empty and writable.
pub(crate) const HOME_FOLDER: &str = "/seedbed/home";
/// The path under which a program sees the folder in which seedbed runs. It is read-only.
pub const PROJECT_FOLDER: &str = "/seedbed/up3/up2/up1/project";
/// The file whose existence tells a program that the faults have ended.
pub const HEAL_FILE: &str = "/seedbed/sdk/faults-ended";
/// The folder of [`SDK_FILE`].
pub(crate) const SDK_FOLDER: &str = "/seedbed/sdk";
/// The file to which Antithesis' SDKs write.
pub(crate) const SDK_FILE: &str = "/seedbed/sdk/sdk.jsonl";
/// Some SDKs print these words and the file's path on standard output.
pub(crate) const SDK_NOTICE: &str = "Assertion output will be sent to";
/// The environment variable that names [`SDK_FILE`].
pub(crate) const SDK_FILE_VARIABLE: &str = "ANTITHESIS_SDK_LOCAL_OUTPUT";

/// An error that a program gets in place of a missing feature. The values are those of Linux.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "errno(3) defines these names")]
#[doc(hidden)]
pub enum SubstituteError {
    EPERM = 1,
    ENOENT = 2,
    EACCES = 13,
    EINVAL = 22,
    ENOTTY = 25,
    ENOSYS = 38,
    ENOPROTOOPT = 92,
    EOPNOTSUPP = 95,
    ENETUNREACH = 101,
}

/// The program to start, and its simulated machine.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Launch {
    pub(crate) command: Vec<String>,
    /// The programs of later commands.
    pub(crate) tools: Vec<String>,
    /// The program's environment variables, by name.
    pub(crate) environment: Vec<(String, String)>,
    pub(crate) host_name: String,
    /// The host's address. `None` if the program has no network.
    pub(crate) address: Option<Ipv4Addr>,
    /// Whether the working directory is the simulated disk.
    pub(crate) has_disk: bool,
    pub(crate) container: Option<Container>,
    pub(crate) is_daemon: bool,
    /// Whether standard output counts as standard error.
    pub(crate) logs_stdout: bool,
    pub(crate) reads_sdk_output: bool,
    pub(crate) seed: u64,
    /// The first user, if the host has simulated users.
    pub(crate) user: Option<String>,
    pub(crate) owners: Option<FileOwners>,
    pub(crate) cpus: u32,
    pub(crate) memory_bytes: u64,
    pub(crate) stall_max_ns: u64,
    pub(crate) timer_slack_ns: u64,
    pub(crate) cpu_limit: Duration,
    pub(crate) call_limit: u64,
    pub(crate) errors: BTreeMap<String, SubstituteError>,
    pub(crate) traces_calls: bool,
    pub(crate) dumps_crashes: bool,
    pub(crate) is_held: bool,
}

impl Launch {
    pub(crate) fn is_process_one(&self) -> bool {
        self.container.as_ref().is_some_and(|container| container.is_process_one)
    }
}

/// The host's clocks at the start of a step, and its new input.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct StepInput {
    pub(crate) monotonic_ns: u64,
    pub(crate) wall_ns: i64,
    #[serde(with = "codec::bytes")]
    pub(crate) stdin: Vec<u8>,
    /// The number of a signal that the program now gets.
    pub(crate) signal: Option<i32>,
    /// Whether [`HEAL_FILE`] now appears.
    pub(crate) announces_heal: bool,
    pub(crate) commands: Vec<CommandRequest>,
}

/// Identifies a further command among those of one program. A later command has a greater id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CommandId(pub(crate) u64);

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum CommandRequest {
    Start(CommandId, Vec<String>),
    Kill(CommandId),
}

/// How a further command has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CommandEnd {
    /// Its first process has ended.
    Exit(ExitReason),
    /// Its program is missing or cannot run. The text says why.
    NotStarted(String),
    /// The node has killed it, or the main program has ended.
    Killed,
}

/// Everything that a further command did in one step.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct CommandOutput {
    #[serde(with = "codec::bytes")]
    pub(crate) bytes: Vec<u8>,
    pub(crate) end: Option<CommandEnd>,
}

/// Everything that the program did in one step.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct StepOutput {
    #[serde(with = "codec::bytes")]
    pub(crate) stdout: Vec<u8>,
    #[serde(with = "codec::bytes")]
    pub(crate) stderr: Vec<u8>,
    /// If standard output is logged in `stderr` too, the position at which the program has last
    /// turned from it to standard error.
    pub(crate) turn_to_stderr: Option<usize>,
    /// The virtual time that the step took.
    pub(crate) busy_ns: u64,
    /// The time from the end of this step until a thread can run, if no input arrives.
    pub(crate) idle_ns: Option<u64>,
    /// The digest of all system calls so far.
    pub(crate) digest: u64,
    /// The system calls, if [`Launch::traces_calls`] is set.
    pub(crate) calls: Vec<TracedCall>,
    /// Whether the program can do nothing until it gets input, or a timeout ends.
    pub(crate) awaits_input: bool,
    /// The facts about the caller on which the run depends, by name.
    pub(crate) settings: Vec<(String, String)>,
    pub(crate) files_read: Vec<RealFile>,
    pub(crate) refused_calls: Vec<String>,
    /// Further refused calls, which have failed with an error of [`Launch::errors`].
    pub(crate) chosen_errors: Vec<String>,
    pub(crate) sdk_writes: Vec<SdkWrite>,
    /// A reason why `sdk_writes` may lack an assertion.
    pub(crate) sdk_problem: Option<String>,
    pub(crate) stalls: Vec<ThreadStall>,
    pub(crate) crashes: Vec<ChildCrash>,
    pub(crate) commands: BTreeMap<CommandId, CommandOutput>,
    pub(crate) ending: Option<Ending>,
}

/// A finished system call. The node describes it, because only the node knows the secrets.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct TracedCall {
    pub(crate) thread: i32,
    pub(crate) name: String,
    /// The descriptor, if the call writes.
    pub(crate) first_argument: u64,
    /// Its paths, and the bytes that it has written.
    pub(crate) data: Vec<CallData>,
    pub(crate) result: Option<i64>,
    pub(crate) file: Option<String>,
    pub(crate) time_ns: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct CallData(#[serde(with = "codec::bytes")] pub(crate) Vec<u8>);

/// A file or folder of the real machine that a program has used.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RealFile {
    /// The name in failure files, which is the same in every clone.
    pub(crate) name: String,
    /// The path outside the sandbox.
    pub(crate) path: String,
    /// Whether it is a part of the program under test.
    pub(crate) is_program: bool,
}

/// One write to [`SDK_FILE`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SdkWrite {
    pub(crate) thread: i32,
    #[serde(with = "codec::bytes")]
    pub(crate) bytes: Vec<u8>,
}

/// Why a supervisor takes no further step.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Ending {
    /// The program's first process has ended.
    Exit(ExitReason),
    /// A thread reaches no system call. The text names it.
    Stuck(String),
    /// The program has too much memory, or too many threads. The text says which.
    OutOfMemory(String),
    /// The program needs something that is not simulated. The text says what it does.
    NotSimulated(String),
}

/// A child process that has crashed or aborted by itself.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ChildCrash {
    pub(crate) name: String,
    pub(crate) reason: ExitReason,
}
