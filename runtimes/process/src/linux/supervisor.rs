//! The state of one host, and the step that runs its threads.
//!
//! Exactly one thread runs at a time, from one stop to the next. That is a *turn*. The seed chooses
//! the thread for each turn, so a run does not depend on the real scheduler.

use std::arch::x86_64::CpuidResult;
use std::collections::BTreeMap;
use std::os::fd::OwnedFd;

use nix::libc;
use nix::sys::resource::Resource;
use seedbed_linux::stalls::{CALLS_PER_PREEMPTION, StallPoint, Stalls, ThreadStall};
use seedbed_sim::Rng;
use seedbed_sim::digest::Digest;
use seedbed_sim::rng::{Purpose, Streams};
use syscalls::Sysno;

use super::calls::{
    DataFiles, FileTable, IpcObjects, KeptDescriptors, SdkFile, SocketMirrors, StandIns,
    StandardStreams, Timers, Users,
};
use super::clock::Clock;
use super::commands::RunningCommand;
use super::image::ForkSide;
use super::inspection::Session;
use super::layout::Layout;
use super::native::kernel;

use super::queries::{NodeChannel, StepStart};
use super::thread::{Thread, ThreadState, Wait};
use super::tracee::{Tracee, Waiter};
use super::usage::UsageWatch;
use super::{cannot, image, watchdog};
use crate::wire::{CommandId, HEAL_FILE, Launch, StepInput, StepOutput};

/// The most turns in one step. The host's outputs and inputs wait until its step ends.
const TURNS_PER_STEP: u32 = 200;

#[derive(Debug)]
pub(super) struct TracedProcess {
    /// The descriptor through which the supervisor borrows those of the process.
    pub(super) handle: OwnedFd,
    /// `None` for the main process, with which the program ends.
    pub(super) parent: Option<Tracee>,
    /// The further command from which it descends.
    pub(super) command: Option<CommandId>,
    /// The thread that has created the process.
    pub(super) creator: Option<Tracee>,
    /// The signal that it gets when that thread ends, or 0.
    pub(super) orphan_signal: i32,
    /// The value of `PR_GET_DUMPABLE`.
    pub(super) is_dumpable: bool,
    /// The soft and hard limits that it or an ancestor has set.
    pub(super) limits: BTreeMap<Resource, [u64; 2]>,
    /// The signals that other processes have sent to it, one bit each.
    pub(super) foreign_signals: u64,
    /// Its name when it last received a signal. The name of a dead process may be gone.
    pub(super) name: String,
}

impl TracedProcess {
    pub(super) fn new(handle: OwnedFd) -> TracedProcess {
        TracedProcess {
            handle,
            parent: None,
            command: None,
            creator: None,
            orphan_signal: 0,
            is_dumpable: true,
            limits: BTreeMap::new(),
            foreign_signals: 0,
            name: String::new(),
        }
    }
}

/// A process that has ended, and that its parent may still wait for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Zombie {
    pub(super) id: Tracee,
    pub(super) parent: Tracee,
}

#[derive(Debug)]
pub(super) struct Supervisor {
    pub(super) launch: Launch,
    pub(super) node: NodeChannel,
    pub(super) clock: Clock,
    pub(super) layout: Layout,
    pub(super) usage: UsageWatch,
    /// The program's random bytes. With a stream of their own, an extra call does not change them.
    pub(super) entropy: Rng,
    pub(super) rng: Rng,
    pub(super) waiter: Waiter,
    pub(super) threads: BTreeMap<Tracee, Thread>,
    pub(super) processes: BTreeMap<Tracee, TracedProcess>,
    pub(super) zombies: Vec<Zombie>,
    pub(super) commands: BTreeMap<CommandId, RunningCommand>,
    /// How often a child has taken the place of the main process.
    pub(super) handovers: u32,
    pub(super) streams: StandardStreams,
    pub(super) files: FileTable,
    pub(super) data: DataFiles,
    pub(super) sdk_file: Option<SdkFile>,
    pub(super) sockets: SocketMirrors,
    pub(super) descriptors: KeptDescriptors,
    pub(super) timers: Timers,
    pub(super) stand_ins: StandIns,
    pub(super) ipc: IpcObjects,
    /// `None` if the host has only one user.
    pub(super) users: Option<Users>,
    /// The command of a user who looks inside.
    pub(super) session: Option<Session>,
    pub(super) stalls: Stalls,
    /// Whether the current turn may close the last descriptor of a socket or a file.
    pub(super) may_close: bool,
    /// Whether a Unix socket has had `FIOASYNC`. The real kernel then sends SIGIO by itself.
    pub(super) has_async_socket: bool,
    /// Whether this step has written to a simulated socket, a shared volume or standard output.
    pub(super) has_sent: bool,
    /// The answers of CPUID by leaf and subleaf. The instruction is slow in a virtual machine.
    pub(super) cpuid_answers: BTreeMap<[u32; 2], CpuidResult>,
    /// Counts the changes that may make a descriptor ready or a child waitable.
    pub(super) epoch: u64,
    /// Counts the turns in which a thread executed code.
    pub(super) turn: u64,
    /// Covers each finished system call, with its time, its result and the data that it wrote.
    pub(super) digest: Digest,
    /// The arguments of the current call, if calls are traced.
    pub(super) call_details: String,
    /// The output of the current step.
    pub(super) output: StepOutput,
}

impl Supervisor {
    /// Also returns the program's ends of its standard streams.
    pub(super) fn new(
        launch: Launch,
        mut layout: Layout,
        node: NodeChannel,
    ) -> Result<(Supervisor, [OwnedFd; 3]), String> {
        let sdk_file = launch.reads_sdk_output.then(SdkFile::create).transpose();
        let clock = Clock::new().map_err(cannot("create the clock"))?;
        let (streams, stdio) = StandardStreams::new().map_err(cannot("create pipes"))?;
        let data = DataFiles::new(&launch).map_err(cannot("inspect the data folder"))?;
        let output = StepOutput {
            settings: std::mem::take(&mut layout.settings).into_iter().collect(),
            files_read: Vec::from_iter(layout.program.take()),
            ..StepOutput::default()
        };
        let stall_rng = Streams::new(launch.seed).open_named(Purpose::Host, 0, "stalls");
        let stalls = Stalls::new(stall_rng, launch.stall_max_ns);
        let supervisor = Supervisor {
            layout,
            usage: UsageWatch::default(),
            entropy: Streams::new(launch.seed).open_named(Purpose::Host, 0, "entropy"),
            rng: Streams::new(launch.seed).open(Purpose::Host, 0),
            launch,
            node,
            clock,
            waiter: Waiter::default(),
            threads: BTreeMap::new(),
            processes: BTreeMap::new(),
            zombies: Vec::new(),
            commands: BTreeMap::new(),
            streams,
            files: FileTable::new().map_err(cannot("inspect the mounts"))?,
            data,
            sdk_file: sdk_file.map_err(cannot("create the file for SDK output"))?,
            sockets: SocketMirrors::new().map_err(cannot("prepare the sockets"))?,
            descriptors: KeptDescriptors::default(),
            timers: Timers::default(),
            stand_ins: StandIns::default(),
            ipc: IpcObjects::default(),
            users: None,
            session: None,
            stalls,
            may_close: false,
            has_async_socket: false,
            handovers: 0,
            has_sent: false,
            cpuid_answers: BTreeMap::new(),
            epoch: 0,
            turn: 0,
            digest: Digest::new(),
            call_details: String::new(),
            output,
        };
        Ok((supervisor, stdio))
    }

    /// Starts the program inside the sandbox.
    pub(super) fn start_program(&mut self, mut stdio: [OwnedFd; 3]) -> Result<(), String> {
        if self.launch.container.as_ref().is_some_and(|container| container.has_null_input) {
            stdio[0] = std::fs::File::open("/dev/null").map_err(cannot("open /dev/null"))?.into();
        }
        let side = if self.launch.is_process_one() { ForkSide::Parent } else { ForkSide::Child };
        let first = image::spawn(&self.launch, &self.launch.command, stdio.each_ref(), side)?;
        if !self.launch.is_process_one() {
            self.create_streams_of_init().map_err(cannot("fill /proc/1/fd"))?;
        }
        kernel::start_ticking(watchdog::TICK).map_err(cannot("start the watchdog"))?;
        if !self.adopt(first) {
            return Err(self.streams.startup_error());
        }
        if self.launch.is_held {
            self.thread(first).stalled_until_ns = u64::MAX;
        }
        Ok(())
    }

    fn on_host_requests(&mut self, input: &mut StepInput) {
        if let Some(signal) = input.signal {
            self.signal_main_process(signal);
        }
        if input.announces_heal {
            // This fails only if the program has taken the name itself.
            let _ = std::fs::File::create_new(HEAL_FILE);
        }
        for request in input.commands.drain(..) {
            if self.output.ending.is_none() {
                self.on_command_request(request);
                self.finish_turn();
            }
        }
    }

    /// Runs threads until all of them wait, or until the step is long enough.
    pub(super) fn step(&mut self, start: StepStart) -> StepOutput {
        let StepStart { mut input, sockets, syncs, changes, inspection } = start;
        // The usage of a program grows only during its steps.
        kernel::take_tick();
        self.clock.synchronize(input.monotonic_ns, input.wall_ns);
        let started_ns = self.clock.now();
        self.fill_mirror();
        self.repeat_changes(changes);
        self.streams.add_input(&input.stdin);
        self.on_socket_events(&sockets);
        self.on_finished_syncs(&syncs);
        if let Some(task) = inspection {
            self.begin_inspection(task);
        }
        self.feed_session();
        self.on_host_requests(&mut input);
        self.run_threads();
        self.flush_mappings();
        self.publish_locks();
        self.has_sent = false;
        let session_delay_ns = self.review_session();
        let mut output = std::mem::take(&mut self.output);
        output.digest = self.digest.value();
        output.busy_ns = self.clock.now() - started_ns;
        if output.ending.is_none() {
            let lead_ns = started_ns - input.monotonic_ns;
            let on_kernel_clock = |delay_ns: u64| match delay_ns {
                0 => 0,
                _ => delay_ns.saturating_add(lead_ns),
            };
            let delays = self.next_delay_ns().into_iter().chain(session_delay_ns);
            output.idle_ns = delays.min().map(on_kernel_clock);
            output.awaits_input = output.idle_ns != Some(0) && self.awaits_input();
        }
        output
    }

    fn run_threads(&mut self) {
        let mut previous = None;
        for _ in 0..TURNS_PER_STEP {
            if self.output.ending.is_some() || self.sockets.delivery_delay_ns(self.clock.now()) > 0
            {
                break;
            }
            if self.streams.feed_stdin() {
                self.epoch += 1;
            }
            self.fire_timers();
            let Some(thread) = self.choose_thread(previous) else { break };
            // A crash must be able to fall between a reply and a later write.
            if self.has_sent && self.is_at_disk_change(thread) {
                break;
            }
            let epoch = self.epoch;
            self.take_turn(thread);
            if self.has_async_socket && self.epoch != epoch {
                for process in Vec::from_iter(self.processes.keys().copied()) {
                    self.note_signal_to(process);
                }
            }
            self.finish_turn();
            previous = Some(thread);
        }
    }

    fn finish_turn(&mut self) {
        if std::mem::take(&mut self.may_close) {
            self.close_unused_sockets();
            self.publish_closes();
            self.close_removed_files();
        }
        self.collect_file_events();
    }

    /// Whether all threads wait, and one of them for a descriptor. A main thread that only sleeps
    /// has more to do. Further commands do not count.
    fn awaits_input(&self) -> bool {
        let mut has_reader = false;
        for (id, thread) in &self.threads {
            if self.processes[&thread.process].command.is_some() {
                continue;
            }
            let ThreadState::Blocked(wait) = thread.state else { return false };
            let call = thread.registers.orig_rax as i64;
            let sleeps = [libc::SYS_nanosleep, libc::SYS_clock_nanosleep].contains(&call);
            if wait == Wait::Sync || (sleeps && *id == thread.process) {
                return false;
            }
            let awaits_child = [libc::SYS_wait4, libc::SYS_waitid].contains(&call);
            has_reader |= matches!(wait, Wait::Change { .. }) && !awaits_child;
        }
        has_reader
    }

    /// The time until a thread or a timer needs the next step.
    fn next_delay_ns(&mut self) -> Option<u64> {
        /// The kernel's time ends after 584 years, and programs sleep longer to mean "for ever".
        const DELAY_MAX_NS: u64 = 1 << 55;

        if self.streams.feed_stdin() {
            self.epoch += 1;
        }
        let delivery_ns = self.sockets.delivery_delay_ns(self.clock.now());
        let threads = self.threads.values();
        let delays =
            threads.filter_map(|thread| thread.delay_ns(&self.clock, self.epoch, self.turn));
        let delay_ns = delays.chain(self.timers.delay_ns(&self.clock)).min()?;
        Some(delay_ns.clamp(delivery_ns, DELAY_MAX_NS))
    }

    fn choose_thread(&mut self, previous: Option<Tracee>) -> Option<Tracee> {
        let can_run =
            |thread: &Thread| thread.delay_ns(&self.clock, self.epoch, self.turn) == Some(0);
        let can_continue = previous.and_then(|id| self.threads.get(&id)).is_some_and(can_run);
        if can_continue && self.rng.below(CALLS_PER_PREEMPTION) != 0 {
            return previous;
        }
        let runnable = self.threads.iter().filter(|(_, thread)| can_run(thread));
        let runnable: Vec<Tracee> = runnable.map(|(id, _)| *id).collect();
        self.rng.pick(&runnable).copied()
    }

    /// Handles the thread's system call, if it is at one, and runs the thread to its next stop.
    fn take_turn(&mut self, id: Tracee) {
        let signal = match self.thread(id).state {
            ThreadState::Ready { signal } => signal,
            ThreadState::Spinning { .. } => 0,
            ThreadState::AtCall | ThreadState::Blocked(_) => {
                if !self.handle_call(id) {
                    return;
                }
                0
            }
            ThreadState::InVfork { .. } => unreachable!("such a thread cannot run"),
        };
        self.turn += 1;
        let thread = self.thread(id);
        // The real kernel delivers pending signals when the thread continues.
        thread.may_have_signal = false;
        let throttle_ns = std::mem::take(&mut thread.throttle_ns);
        let (process, started_ns) = (thread.process, self.clock.now());
        self.run_to_stop(id, signal);
        self.clock.charge(id, process, self.clock.now() - started_ns + throttle_ns);
    }

    /// Lets the seed stall a thread at its current call. Returns whether the thread stalls.
    pub(super) fn maybe_stall(&mut self, id: Tracee, point: StallPoint) -> bool {
        let now_ns = self.clock.now();
        let Some(length_ns) = self.stalls.generate(self.threads.len(), now_ns) else {
            return false;
        };
        let thread = self.thread(id);
        thread.stalled_until_ns = thread.stalled_until_ns.max(now_ns + length_ns);
        let call = Sysno::new(thread.registers.orig_rax as usize).map_or("?", |call| call.name());
        let thread = id.0.as_raw() as u32;
        self.output.stalls.push(ThreadStall { thread, call: call.to_owned(), point, length_ns });
        true
    }

    pub(super) fn thread(&mut self, id: Tracee) -> &mut Thread {
        self.threads.get_mut(&id).expect("a known thread")
    }
}
