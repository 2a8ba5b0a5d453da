//! [`Process`], a node's handle for its program.

mod commands;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use seedbed_common::options;
use seedbed_common::units::{Nanos, Size};
use seedbed_linux::exits::{DiskTrouble, Excuses, ExitReason, NO_CHILD_CRASHES, NOT_SIMULATED};
use seedbed_linux::machine;
use seedbed_linux::netstack::{SocketId, Sockets};
use seedbed_linux::owners::FileOwners;
use seedbed_linux::stalls::STALL_MAX;
use seedbed_sim::runtime::{Obstacle, RunView, Runtime};
use seedbed_sim::{Context, DiskResult, LogLevel, Node, SyncToken};

pub use self::commands::CommandProgress;
use self::commands::Commands;
use crate::call_trace::CallTrace;
use crate::container::Container;
use crate::log_tail::{LogTail, trace_line};
use crate::masker::Masker;
use crate::platform::{SharedVolumes, SupervisorLink, describe_machine};
use crate::sdk::{self, SdkReader};
use crate::wire::{ChildCrash, Ending, Launch, StepInput, StepOutput, SubstituteError};
use crate::{name_server, setup};

/// The exit of a shell, of `env` and of the dynamic linker if a file is missing.
const COMMAND_NOT_FOUND: ExitReason = ExitReason::Code(127);
/// A longer line is split, so that a program cannot fill the memory with one line.
pub(crate) const LINE_BYTES_MAX: usize = 64 << 20;
/// No limit of a run is longer.
const ENDLESS_SLEEP: Nanos = Nanos::from_secs(24 * 60 * 60);

// The properties of runs that end as unknown.
pub(crate) const CANNOT_START: &str = "cannot-start";
const SETUP_FAILED: &str = "setup-failed";
const OUT_OF_MEMORY: &str = "out-of-memory";
const BUSY_LOOP: &str = "busy-loop";

options! {
    /// The simulated machine of a program.
    pub struct ProcessOptions {
        /// The number of cores that the program sees. Its threads still take turns.
        #[range("1..64", usual = "1..4")]
        pub cpus: u32 = machine::CPUS,
        /// The memory that the program sees. If its processes use more, the run is unknown.
        #[range("16MiB..1024GiB", usual = "4GiB..8GiB")]
        pub memory: Size = Size(machine::MEMORY_BYTES),
        /// A thread may stall for this long at a system call, which reveals races. Stalls take at
        /// most about 5 % of the time. With 0, no thread stalls.
        #[range("0s..1min", usual = "0s..1s")]
        pub stall_max: Nanos = STALL_MAX,
        /// Whether the machine reboots if its program exits after a failed sync. Otherwise only the
        /// program restarts, and the page cache still shows the data that the sync has lost.
        pub reboots_after_failed_sync: bool = false,
        /// A sleep or a timeout ends up to this much later than requested. A larger value makes
        /// programs with short sleeps faster to simulate.
        #[range("1ns..1s", usual = "50us..5ms")]
        pub timer_slack: Nanos = Nanos(500_000),
        /// If a thread computes for this long without waiting, the run is unknown. This is real CPU
        /// time. All threads together get 20 times as much in each simulated second.
        #[range("100ms..24h", usual = "1s..10min")]
        pub cpu_limit: Nanos = Nanos::from_secs(5),
        /// Whether the program moves to the background. When its first process exits with 0, its
        /// only child takes its place.
        pub daemon: bool = false,
        /// If the program makes this many system calls within 5 simulated seconds, the run is
        /// unknown. Such a program never waits, and each second would take very long.
        #[range("1000..1000000000", usual = "1000000..10000000")]
        pub call_limit: u64 = 1_000_000,
        /// An error for each of these system calls, such as `{"seccomp": "ENOSYS"}`. A call returns
        /// it only where it would end the run as not simulated.
        pub errors: BTreeMap<String, SubstituteError> = BTreeMap::new(),
    }
}

/// A program, and its connection to the host.
#[derive(Clone, Debug, Default)]
pub struct ProcessSpec {
    /// The program and its arguments. The program is a path, or a name in `PATH`.
    pub command: Vec<String>,
    /// The programs of later [commands](Process::start_command). The sandbox shows them even if
    /// they are only in the user's own `PATH`.
    pub tools: Vec<String>,
    /// The environment variables by name. `PATH`, `HOME`, `LANG` and `TZ` have fixed defaults.
    pub environment: BTreeMap<String, String>,
    /// The first user, such as `postgres`, `0` or `70:70`. The host then has simulated users.
    /// Otherwise it has one user without privileges, who owns all files.
    pub user: Option<String>,
    /// The owners of the root's files, if it comes from an image.
    pub owners: Option<Arc<FileOwners>>,
    /// The result of `gethostname`, if it differs from the host's name in the scenario.
    pub host_name: Option<String>,
    /// The simulated machine.
    pub options: ProcessOptions,
    /// Whether its working directory is the host's disk. Otherwise that is an empty folder in
    /// memory. At most one program of a host may have the disk.
    pub has_disk: bool,
    /// Its root and its mounts, which need the disk. Otherwise it sees this machine, read-only.
    pub container: Option<Container>,
    /// The files behind each [`MountSource::Shared`](crate::MountSource::Shared).
    pub volumes: SharedVolumes,
    /// Its wall clock is ahead of that of the host by this time.
    pub clock_lead: Duration,
    /// Whether its standard output goes to the log too.
    pub logs_stdout: bool,
    /// Whether the run judges the assertions that it makes with one of Antithesis' SDKs.
    pub reads_sdk_output: bool,
    /// Whether the program never begins, so that only further commands run.
    pub is_held: bool,
    /// Advice for a user whose machine lacks the program.
    pub install_hint: Option<String>,
}

/// A program that runs on a simulated host. Dropping the handle kills the program.
#[derive(Debug)]
pub struct Process {
    link: SupervisorLink,
    /// The input that the next step delivers.
    stdin: Vec<u8>,
    signal: Option<i32>,
    announces_heal: bool,
    commands: Commands,
    clock_lead: Duration,
    has_disk: bool,
    stdout: LineBuffer,
    stderr: LineBuffer,
    log_tail: LogTail,
    call_trace: CallTrace,
    sdk: Option<SdkReader>,
    excuses: Excuses,
    reboots_after_failed_sync: bool,
    has_exited: bool,
    install_hint: Option<String>,
}

/// The results of one step that the node must handle.
#[derive(Debug, Default)]
pub struct Progress {
    /// The lines that the program has completed on its standard output.
    pub lines: Vec<String>,
    /// Its new log lines. The trace already has them. They may have secrets, as may `lines`.
    pub log: Vec<String>,
    /// Whether the program has told its SDK in this step that setup is complete.
    pub is_setup_complete: bool,
    /// Whether it has nothing to do but to wait for input.
    pub awaits_input: bool,
    /// Whether it has done nothing in this step, and only input can wake it. A sleep of over a day
    /// counts as endless.
    pub is_dormant: bool,
    /// Set if the program has ended in this step, unless a fault of the disk explains that.
    pub exit: Option<ExitReason>,
    /// The further commands that have news, oldest first.
    pub commands: Vec<CommandProgress>,
}

impl Process {
    /// Starts a program. It executes nothing before the first [step](Process::step), for which this
    /// call sets `timer`. Without `sockets`, it has no network.
    ///
    /// If the program cannot start, the run ends as unknown. The protocol must list the program in
    /// `Protocol::programs`, so that only the user can allow it.
    #[cfg_attr(not(has_runtime), allow(unused_variables, reason = "no program can start"))]
    pub fn start<N: Node>(
        ctx: &mut Context<'_, N>,
        spec: &ProcessSpec,
        sockets: Option<&Sockets>,
        timer: N::Timer,
    ) -> Process {
        describe_machine(Runtime::of(ctx).footprint());
        if spec.has_disk {
            Runtime::of(ctx).set_recovering(true);
        }

        if let Err(problem) = setup::prepare_disk(ctx, spec) {
            give_up(ctx, SETUP_FAILED, &problem);
        }

        let mut environment = spec.environment.clone();
        let sdk = spec.reads_sdk_output.then(|| SdkReader::new(&mut environment));
        let launch = Launch {
            command: spec.command.clone(),
            tools: spec.tools.clone(),
            environment: environment.into_iter().collect(),
            host_name: spec.host_name.clone().unwrap_or_else(|| RunView::of(ctx).host_name()),
            address: sockets.map(Sockets::own_address),
            has_disk: spec.has_disk,
            container: spec.container.clone(),
            logs_stdout: spec.logs_stdout,
            reads_sdk_output: spec.reads_sdk_output,
            seed: ctx.rng().next(),
            user: spec.user.clone(),
            owners: spec.owners.as_deref().cloned(),
            is_daemon: spec.options.daemon,
            cpus: spec.options.cpus,
            memory_bytes: spec.options.memory.0,
            stall_max_ns: spec.options.stall_max.0,
            timer_slack_ns: spec.options.timer_slack.0,
            cpu_limit: spec.options.cpu_limit.duration(),
            call_limit: spec.options.call_limit,
            errors: spec.options.errors.clone(),
            traces_calls: RunView::of(ctx).traces_calls(),
            dumps_crashes: RunView::of(ctx)
                .inspection()
                .is_some_and(|look| look.borrow().dumps_crashes),
            is_held: spec.is_held,
        };
        let link = SupervisorLink::start(ctx, &launch, &spec.volumes).unwrap_or_else(|problem| {
            let hint = spec.install_hint.as_ref().map(|hint| format!("\nto install it: {hint}"));
            let hint = hint.unwrap_or_default();
            give_up(ctx, CANNOT_START, &format!("cannot start its program: {problem}{hint}"))
        });
        ctx.set_timer(timer, Duration::ZERO);
        Process {
            link,
            stdin: Vec::new(),
            signal: None,
            announces_heal: false,
            commands: Commands::default(),
            clock_lead: spec.clock_lead,
            has_disk: spec.has_disk,
            stdout: LineBuffer::default(),
            stderr: LineBuffer::default(),
            log_tail: LogTail::default(),
            call_trace: CallTrace::new(),
            sdk,
            excuses: Excuses::default(),
            reboots_after_failed_sync: spec.options.reboots_after_failed_sync,
            has_exited: false,
            install_hint: spec.install_hint.clone(),
        }
    }

    /// Adds a line to the program's standard input. It arrives in the next step.
    pub fn write_line(&mut self, line: &str) {
        self.stdin.extend_from_slice(line.as_bytes());
        self.stdin.push(b'\n');
    }

    /// Sends the signal with this number in the next step.
    pub fn send_signal(&mut self, number: i32) {
        self.signal = Some(number);
    }

    /// Creates [`HEAL_FILE`](crate::HEAL_FILE) in the next step. That needs `reads_sdk_output`.
    pub fn announce_heal(&mut self) {
        self.announces_heal = true;
    }

    /// Takes a result of [`Sockets::take_changed`]. Returns whether the socket belongs to this
    /// program, which then needs a step.
    pub fn on_socket_change(&mut self, socket: SocketId) -> bool {
        self.link.on_socket_change(socket)
    }

    /// Takes the arguments of [`Node::on_synced`]. The program then needs a step.
    pub fn on_synced(&mut self, token: SyncToken, result: DiskResult) {
        self.link.on_synced(token, result);
    }

    /// Runs the program's threads until all of them wait, or for a bounded number of system calls.
    /// Call it after new input, and whenever `timer` fires. Then flush the `sockets`.
    ///
    /// The host is busy for one microsecond per system call. The program's standard error becomes
    /// the host's log. If the program ends soon after an error of its disk, the host restarts.
    /// If it ends soon after a refused call, the run is unknown.
    pub fn step<N: Node>(
        &mut self,
        ctx: &mut Context<'_, N>,
        mut sockets: Option<&mut Sockets>,
        timer: N::Timer,
    ) -> Progress {
        Runtime::of(ctx).obey_interrupt();
        if self.has_exited {
            let commands = self.commands.progress(BTreeMap::new(), true);
            return Progress { commands, ..Progress::default() };
        }
        if let Some(sockets) = &mut sockets {
            sockets.begin_step(ctx);
            sockets.set_name_server(name_server::answer);
        }
        let input = StepInput {
            monotonic_ns: ctx.monotonic_clock().as_nanos() as u64,
            wall_ns: (ctx.wall_clock() + self.clock_lead).nanos(),
            stdin: std::mem::take(&mut self.stdin),
            signal: self.signal.take(),
            announces_heal: std::mem::take(&mut self.announces_heal),
            commands: std::mem::take(&mut self.commands.requests),
        };
        let mut output = match self.link.step(ctx, input, sockets) {
            Ok(output) => output,
            Err(problem) => give_up(ctx, NOT_SIMULATED, &problem),
        };
        let now = ctx.monotonic_clock();
        for call in output.refused_calls.drain(..) {
            self.excuses.note_refusal(ctx, call);
        }
        for call in output.chosen_errors.drain(..) {
            let has_had_faults = RunView::of(ctx).has_had_faults();
            let footprint = Runtime::of(ctx).footprint();
            if has_had_faults && !footprint.refused_calls.contains(&call) {
                footprint.refused_after_fault.insert(call.clone());
            }
            self.excuses.note_refusal(ctx, call);
        }
        if let Some(trouble) = self.link.take_disk_trouble() {
            self.excuses.note_disk_trouble(trouble, now);
        }
        record(ctx, &mut output, &mut self.call_trace);
        let is_setup_complete = self.sdk.as_mut().is_some_and(|sdk| sdk.read(ctx, &mut output));
        self.has_exited = output.ending.is_some();
        let log = self.read_log(&output, now);
        for line in &log {
            trace_line(ctx, line);
        }
        if self.has_disk && output.awaits_input {
            Runtime::of(ctx).set_recovering(false);
        }
        match output.idle_ns {
            Some(idle_ns) => ctx.set_timer(timer, Duration::from_nanos(idle_ns)),
            None => ctx.cancel_timer(timer),
        }
        for crash in &output.crashes {
            self.on_child_crash(ctx, crash);
        }
        let exit = output.ending.and_then(|ending| self.end(ctx, ending));
        let commands = self.commands.progress(output.commands, self.has_exited);
        let mut lines = self.stdout.push(&output.stdout, self.has_exited);
        lines.retain(|line| !sdk::is_notice(line));
        Progress {
            lines,
            log,
            is_setup_complete,
            awaits_input: output.awaits_input,
            is_dormant: output.busy_ns == 0
                && output.idle_ns.is_none_or(|idle_ns| idle_ns > ENDLESS_SLEEP.0),
            exit,
            commands,
        }
    }

    /// Returns the reason for the program's end, if the node must handle it.
    fn end<N: Node>(&self, ctx: &mut Context<'_, N>, ending: Ending) -> Option<ExitReason> {
        let log = self.describe_log();
        let reason = match ending {
            Ending::Exit(reason) => reason,
            Ending::OutOfMemory(problem) => give_up(ctx, OUT_OF_MEMORY, &(problem + &log)),
            Ending::Stuck(problem) => give_up(ctx, BUSY_LOOP, &(problem + &log)),
            Ending::NotSimulated(problem) => give_up(ctx, NOT_SIMULATED, &(problem + &log)),
        };
        match self.excuses.excuse(ctx, &reason, &log) {
            // The program may work in the user's shell, which has another `PATH`.
            None if reason == COMMAND_NOT_FOUND && self.log_tail.says_not_found() => {
                let help = match &self.install_hint {
                    Some(hint) => format!("To install it: {hint}"),
                    None => "It gets no variable of your shell: set `PATH` in \
                             `params.environment`, or with `--env PATH`"
                        .to_owned(),
                };
                let problem =
                    format!("has a program that cannot find a command or a library. {help}{log}");
                give_up(ctx, CANNOT_START, &problem)
            }
            None => return Some(reason),
            Some(trouble) => {
                let has_failed_sync = trouble == DiskTrouble::FailedSync;
                Runtime::of(ctx)
                    .restart_after_step(has_failed_sync && self.reboots_after_failed_sync);
            }
        }
        None
    }

    /// Many servers do their work in children, and would hide a crash by starting a new one.
    fn on_child_crash<N: Node>(&self, ctx: &mut Context<'_, N>, crash: &ChildCrash) {
        let log = self.describe_log();
        if self.excuses.excuse(ctx, &crash.reason, &log).is_none() {
            let name = Masker::of_run().mask_process_name(&crash.name);
            let exit = self.describe_exit(&crash.reason);
            let message = format!("the child process `{name}` on {} {exit}{log}", ctx.me());
            Runtime::of(ctx).violate(NO_CHILD_CRASHES, message);
        }
    }

    /// Returns the lines that a step has added to the log, and keeps the last of them.
    fn read_log(&mut self, output: &StepOutput, now: Duration) -> Vec<String> {
        let (earlier, later) = output.stderr.split_at(output.turn_to_stderr.unwrap_or(0));
        let mut lines = self.stderr.push(earlier, false);
        self.log_tail.extend(&lines, now);
        // An exiting program flushes its buffered output, which may be old, and then says why.
        if output.turn_to_stderr.is_some() {
            self.log_tail.end_burst();
        }
        let later = self.stderr.push(later, self.has_exited);
        self.log_tail.extend(&later, now);
        lines.extend(later);
        lines
    }

    /// The latest lines of the program's log.
    pub fn log_tail(&self) -> &LogTail {
        &self.log_tail
    }

    /// Describes the end of the program in one line; see [`LogTail::describe_exit`].
    pub fn describe_exit(&self, exit: &ExitReason) -> String {
        self.log_tail.describe_exit(exit)
    }

    /// The latest lines of the program's log, as further lines of a message. Empty without a log.
    pub fn describe_log(&self) -> String {
        self.log_tail.describe("its log")
    }

    /// The standard output after the last complete line.
    pub fn unfinished_line(&self) -> String {
        String::from_utf8_lossy(&self.stdout.partial).into_owned()
    }
}

/// Passes the time, the digest and the footprint of a step to the kernel.
fn record<N: Node>(ctx: &mut Context<'_, N>, output: &mut StepOutput, trace: &mut CallTrace) {
    ctx.busy(Duration::from_nanos(output.busy_ns));
    Runtime::of(ctx).add_to_digest(output.digest);
    for call in output.calls.drain(..) {
        ctx.log(LogLevel::Debug, || trace.describe(&call));
    }
    Runtime::of(ctx).footprint().settings.extend(output.settings.drain(..));
    for file in output.files_read.drain(..) {
        if file.is_program {
            Runtime::of(ctx).footprint().program_files.insert(file.name.clone());
        }
        Runtime::of(ctx).footprint().files.insert(file.name, file.path);
    }
    for stall in &output.stalls {
        Runtime::of(ctx).note_stall(|| stall.to_string());
    }
}

/// Ends the run as unknown. `problem` continues a sentence that begins with the host.
pub(crate) fn give_up<N: Node>(
    ctx: &mut Context<'_, N>,
    property: &'static str,
    problem: &str,
) -> ! {
    let message = format!("{} {problem}", ctx.me());
    Runtime::of(ctx).give_up(Obstacle { property, message })
}

/// Splits a stream of bytes into lines.
#[derive(Debug, Default)]
struct LineBuffer {
    partial: Vec<u8>,
}

impl LineBuffer {
    /// Returns the lines that `bytes` complete. At the end of the stream, the rest is a line too.
    fn push(&mut self, bytes: &[u8], is_end: bool) -> Vec<String> {
        let mut lines = Vec::new();
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.partial.extend_from_slice(piece);
            if piece.ends_with(b"\n") || self.partial.len() > LINE_BYTES_MAX {
                lines.push(self.take_line());
            }
        }
        if is_end && !self.partial.is_empty() {
            lines.push(self.take_line());
        }
        lines
    }

    fn take_line(&mut self) -> String {
        let line = String::from_utf8_lossy(self.partial.trim_ascii_end()).into_owned();
        self.partial.clear();
        line
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_may_arrive_in_pieces() {
        let mut buffer = LineBuffer::default();
        assert_eq!(buffer.push(b"on", false), [""; 0]);
        assert_eq!(buffer.push(b"e\r\ntwo\nthr", false), ["one", "two"]);
        assert_eq!(buffer.push(b"ee", true), ["three"]);
    }
}
