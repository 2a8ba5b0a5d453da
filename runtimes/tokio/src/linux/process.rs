//! One boot of a program on one host, and the scheduler of its threads.
//!
//! Many stacks point to a process, so each part has its own cell. No code suspends its thread while
//! it borrows a cell.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use seedbed_linux::exits::NOT_SIMULATED;
use seedbed_linux::machine::{ClockKind, SECOND_NS, UPTIME_AT_START_NS, WALL_CLOCK_AT_START_S};
use seedbed_linux::stalls::{CALLS_PER_PREEMPTION, STALL_MAX, Stalls};
use seedbed_linux::time::{Clocks, is_cpu_clock};
use seedbed_sim::control::LogLine;
use seedbed_sim::runtime::{Obstacle, RunView, Runtime};
use seedbed_sim::{Context, Node, NodeId, OpId, Rng};

use super::calls::signals::Signals;
use super::calls::{FutexKey, Io};
use super::ending::{BacktraceStyle, Ending};
use super::hangs::WaitingPlace;
use super::native::statics::Statics;
use super::native::{heap, traps};
use super::switching::counters::{self, Counters};
use super::switching::{Schedule, Sites, SwitchNote};
use super::thread::{Finalizers, Thread, Wait};
use crate::testing::state::TestState;

const WALL_CLOCK_AT_START_NS: i64 = (WALL_CLOCK_AT_START_S * SECOND_NS) as i64;

/// The state that all processes of a run share.
#[derive(Default)]
pub(super) struct Run {
    /// The threads that wait on each futex, oldest first. A crash leaves its threads here.
    pub(super) futexes: RefCell<BTreeMap<FutexKey, Vec<&'static Thread>>>,
    /// The process that has opened each descriptor. A run never reuses a number.
    pub(super) descriptor_owners: RefCell<Vec<&'static Process>>,
    pub(super) test: RefCell<TestState>,
    /// The operations that a program has received and not refused.
    pub(super) started_operations: RefCell<BTreeSet<OpId>>,
    /// The number of the highest host that has booted, from 1.
    pub(super) hosts_booted: Cell<u32>,
    /// The number of entries of `RunView::halts` that `test` reflects.
    pub(super) halts_seen: Cell<usize>,
    /// All boots so far.
    pub(super) processes: RefCell<Vec<&'static Process>>,
    /// Where the threads and tasks of a stuck test wait.
    pub(super) places: RefCell<Vec<WaitingPlace>>,
    /// The other processes that the current step has woken.
    pub(super) woken: RefCell<Vec<&'static Process>>,
    /// Whether any process has woken another through a shared value.
    pub(super) shares_values: Cell<bool>,
    /// A panic unwinds as usual if its message contains one of these texts.
    pub(super) allowed_panics: RefCell<Vec<String>>,
    pub(super) backtrace_style: Cell<Option<BacktraceStyle>>,
    pub(super) sites: RefCell<Sites>,
    pub(super) counters: RefCell<Counters>,
    /// The warnings of the current step. See `Footprint::gaps`.
    pub(super) gaps: RefCell<Vec<String>>,
    /// The latest name outside the simulation that a host has looked up.
    pub(super) outside_name: RefCell<Option<String>>,
    /// The number of readings of all clocks. See [`Process::read_clock`].
    clock_readings: Cell<u64>,
}

impl Run {
    /// Ends the run as unknown if the simulation may have caused a failure of the running host.
    pub(super) fn excuse<N: Node>(&self, ctx: &mut Context<'_, N>, failure: &str) {
        let outside_name = self.outside_name.borrow().clone();
        // `std` and hyper report a failed lookup with these words.
        let is_lookup =
            ["failed to lookup address", "dns error"].iter().any(|text| failure.contains(text));
        let obstacle = match outside_name.filter(|_| is_lookup) {
            Some(name) => {
                let message = format!(
                    "{} needs the host name `{name}`, which seedbed does not simulate",
                    ctx.me()
                );
                Some(Obstacle { property: NOT_SIMULATED, message })
            }
            None => counters::obstacle_in(self, ctx.me()),
        };
        if let Some(mut obstacle) = obstacle {
            obstacle.message += &format!("\nthe failure: {failure}");
            Runtime::of(ctx).give_up(obstacle);
        }
    }
}

/// Processes are never freed. A crash only stops resuming their threads.
pub(super) struct Process {
    pub(super) run: &'static Run,
    /// The position among all boots of the run, from 0.
    pub(super) number: u32,
    pub(super) host: NodeId,
    pub(super) incarnation: u32,
    pub(super) io: RefCell<Io>,
    /// The results of the threads that have ended, by handle.
    pub(super) results: RefCell<BTreeMap<usize, usize>>,
    /// The calls of this step that have found nothing to do.
    pub(super) polls: Cell<u32>,
    /// The time that its threads have spent in loops around a clock. Other work takes no time.
    pub(super) cpu_time_ns: Cell<u64>,
    /// The limits that the program has changed, by resource.
    pub(super) limits: RefCell<BTreeMap<u32, libc::rlimit>>,
    pub(super) signals: RefCell<Signals>,
    pub(super) statics: Statics,
    /// Whether another process has woken this one since its last step.
    is_woken: Cell<bool>,
    pub(super) stalled_threads: Cell<u32>,
    /// True only during [`Process::release_locks`].
    pub(super) is_halted: Cell<bool>,
    pub(super) stalls: RefCell<Stalls>,
    /// The switch that has just suspended a thread. The node takes it for the trace.
    pub(super) new_switch: Cell<Option<Box<SwitchNote>>>,
    pub(super) schedule: RefCell<Schedule>,
    pub(super) exit_handlers: Finalizers,
    /// The hidden files and missing calls for which the program got an error in this step.
    pub(super) refusals: RefCell<Vec<String>>,
    /// Both clocks stand still during a step.
    monotonic_ns: Cell<u64>,
    wall_ns: Cell<i64>,
    /// The time by which the program's readings are ahead of them.
    clock_lead_ns: Cell<u64>,
    /// Whether the test asserts exact times, so that a reading must not move a clock.
    pub(super) has_exact_clocks: Cell<bool>,
    /// The simulated time of the latest step.
    step_time: Cell<Duration>,
    /// Whether a fault has stopped the monotonic clock. A stall would then never end.
    is_frozen: Cell<bool>,
    pub(super) threads: RefCell<Vec<&'static Thread>>,
    /// The number of `threads` that are not helpers.
    program_threads: Cell<usize>,
    threads_created: Cell<u32>,
    rng: RefCell<Rng>,
    /// The program's random bytes. With a stream of their own, an extra call does not change them.
    entropy: RefCell<Rng>,
    /// `None` unless the run is traced.
    lines: Option<RefCell<Vec<LogLine>>>,
    /// Whether each line also goes to the terminal at once.
    prints_log: bool,
    ending: Cell<Option<Box<Ending>>>,
}

impl Process {
    pub(super) fn new<N: Node>(run: &'static Run, ctx: &mut Context<'_, N>) -> &'static Process {
        let Some(statics) = Statics::fresh(run.test.borrow().package.folder) else {
            let message = format!("this machine has no memory for the statics of {}", ctx.me());
            Runtime::of(ctx).give_up(Obstacle { property: "limits", message })
        };
        let prints_log = RunView::of(ctx).inspection().is_some_and(|look| look.borrow().prints_log);
        let process: &Process = Box::leak(Box::new(Process {
            run,
            number: run.processes.borrow().len() as u32,
            host: ctx.me(),
            incarnation: ctx.incarnation(),
            io: RefCell::new(Io::new(ctx)),
            results: RefCell::default(),
            polls: Cell::new(0),
            cpu_time_ns: Cell::new(0),
            limits: RefCell::default(),
            signals: RefCell::new(Signals::new()),
            statics,
            is_woken: Cell::new(false),
            stalled_threads: Cell::new(0),
            is_halted: Cell::new(false),
            stalls: RefCell::new(Stalls::new(ctx.rng().fork(), STALL_MAX.0)),
            new_switch: Cell::new(None),
            exit_handlers: RefCell::default(),
            clock_lead_ns: Cell::new(0),
            has_exact_clocks: Cell::new(false),
            refusals: RefCell::default(),
            monotonic_ns: Cell::new(0),
            wall_ns: Cell::new(0),
            step_time: Cell::default(),
            is_frozen: Cell::new(false),
            threads: RefCell::default(),
            program_threads: Cell::new(0),
            threads_created: Cell::new(0),
            rng: RefCell::new(ctx.rng().fork()),
            entropy: RefCell::new(ctx.rng().fork()),
            schedule: RefCell::new(Schedule::new(ctx.rng().next())),
            lines: (ctx.is_traced() || prints_log).then(RefCell::default),
            prints_log,
            ending: Cell::new(None),
        }));
        run.processes.borrow_mut().push(process);
        if prints_log && process.incarnation > 1 {
            process.print(RunView::of(ctx).simulated_time(), "boots again");
        }
        process
    }

    /// Reads the host's clocks.
    #[inline(always)]
    pub(super) fn begin_step<N: Node>(&self, ctx: &Context<'_, N>) {
        traps::begin_step();
        self.polls.set(0);
        self.is_woken.set(false);
        let monotonic_ns = UPTIME_AT_START_NS + ctx.monotonic_clock().as_nanos() as u64;
        if self.step_time.replace(RunView::of(ctx).simulated_time())
            != RunView::of(ctx).simulated_time()
        {
            self.is_frozen.set(monotonic_ns == self.now());
        }
        if self.is_frozen.get() {
            self.wake_all(Wait::Stall);
        }
        self.monotonic_ns.set(monotonic_ns);
        self.wall_ns.set(WALL_CLOCK_AT_START_NS.saturating_add(ctx.wall_clock().nanos()));
        let mut io = self.io.borrow_mut();
        io.sockets.begin_step(ctx);
        io.fire_timers(self);
    }

    /// The monotonic clock, in nanoseconds.
    pub(super) fn now(&self) -> u64 {
        self.monotonic_ns.get()
    }

    /// The wall clock, in nanoseconds since 1970.
    pub(super) fn wall_clock(&self) -> u64 {
        self.wall_ns.get().max(0) as u64
    }

    /// A reading for the program. On a real machine, work takes time, so each reading is at least a
    /// nanosecond later than the last. All boots share that lead, or a restart would undo it.
    #[inline]
    pub(super) fn read_clock(&self, clock: i32) -> u64 {
        if !self.is_frozen.get() && !self.has_exact_clocks.get() && !heap::is_logging() {
            self.run.clock_readings.update(|count| count + 1);
            self.clock_lead_ns.set(self.run.clock_readings.get());
        }
        self.time_on(clock) + self.lead_on(clock)
    }

    /// Creates a thread, and returns its handle. If that fails, the run ends.
    pub(super) fn spawn(
        &'static self,
        stack_bytes: usize,
        body: impl FnOnce() -> usize + 'static,
    ) -> usize {
        let number = self.threads_created.replace(self.threads_created.get() + 1);
        let Some(thread) = Thread::new(self, number, stack_bytes, body) else {
            self.end(Ending::out_of("threads"));
            return 0;
        };
        self.threads.borrow_mut().push(thread);
        self.count_threads();
        thread.handle.get()
    }

    pub(super) fn has_thread(&self, handle: usize) -> bool {
        self.threads.borrow().iter().any(|thread| thread.handle.get() == handle)
    }

    /// The oldest thread of the program that meets a condition.
    pub(super) fn find_thread(
        &self,
        is_wanted: impl Fn(&Thread) -> bool,
    ) -> Option<&'static Thread> {
        self.threads
            .borrow()
            .iter()
            .copied()
            .find(|thread| !thread.is_helper.get() && is_wanted(thread))
    }

    /// The number of the program's threads.
    pub(super) fn thread_count(&self) -> usize {
        self.program_threads.get()
    }

    /// Call this after each change of `threads`, or of [`Thread::is_helper`].
    pub(super) fn count_threads(&self) {
        let count = self.threads.borrow().iter().filter(|thread| !thread.is_helper.get()).count();
        self.program_threads.set(count);
    }

    /// The result of `getpid`. It differs between the boots of a host.
    pub(super) fn id(&self) -> i32 {
        1_000 * self.incarnation as i32
    }

    pub(super) fn generate_stall(&self) -> Option<u64> {
        if self.is_frozen.get() {
            return None;
        }
        self.stalls.borrow_mut().generate(self.thread_count(), self.now())
    }

    pub(super) fn grant_stall(&self, word: u64) -> Option<u64> {
        if self.is_frozen.get() { None } else { self.stalls.borrow_mut().grant(word, self.now()) }
    }

    /// Whether the scheduler could choose any other thread now, even a helper.
    pub(super) fn has_ready_thread_besides(&self, running: &Thread) -> bool {
        self.wake_io_waiters();
        self.threads.borrow().iter().any(|other| other.number != running.number && other.is_ready())
    }

    /// Whether another thread could run in place of this one.
    pub(super) fn has_rival_of(&self, running: &Thread) -> bool {
        self.wake_io_waiters();
        let could_run = |other: &Thread| other.is_ready() || other.wait.get() == Wait::Preemption;
        self.find_thread(|other| other.number != running.number && could_run(other)).is_some()
    }

    /// A random word for the preemption at a system call, if that has one.
    pub(super) fn generate_preemption(&self) -> Option<u64> {
        let word = self.rng.borrow_mut().next();
        word.is_multiple_of(CALLS_PER_PREEMPTION).then_some(word / CALLS_PER_PREEMPTION)
    }

    /// Whether no thread is stalled, or waits for a sync.
    #[inline]
    pub(super) fn is_idle(&self) -> bool {
        let is_syncing = |thread: &&Thread| matches!(thread.wait.get(), Wait::Sync(_));
        !self.threads.borrow().iter().any(is_syncing) && self.stalled_threads.get() == 0
    }

    /// Gives this process a step after that of the running one, unless it has crashed.
    pub(super) fn request_step(&'static self) {
        if !self.is_woken.replace(true) {
            self.run.woken.borrow_mut().push(self);
        }
    }

    /// Gives turns to the ready threads, until one ends or `needs_kernel` holds. Returns false if
    /// all threads wait instead. The statics of this process stay in place between the turns.
    #[inline(always)]
    pub(super) fn run_turns(&'static self, needs_kernel: impl Fn() -> bool) -> bool {
        let Some(mut thread) = self.next_thread() else { return false };
        let mut has_ended = false;
        let may_have_more = self.statics.during(
            #[inline(always)]
            || loop {
                has_ended = thread.resume();
                self.flush_mappings();
                if has_ended || needs_kernel() {
                    return true;
                }
                let Some(next) = self.next_thread() else { return false };
                thread = next;
            },
        );
        if has_ended {
            self.remove_thread(thread);
        }
        may_have_more
    }

    #[inline(always)]
    fn next_thread(&self) -> Option<&'static Thread> {
        self.wake_io_waiters();
        self.pick_ready_thread().or_else(|| self.schedule.borrow_mut().end_preemption())
    }

    /// Ends the stalls of a host that has just crashed or paused. A stalled thread may hold a lock
    /// that the test shares, so each runs on to its next system call, as if just before the fault.
    pub(super) fn release_locks(&self) {
        self.wake_all(Wait::Stall);
        self.is_halted.set(true);
        let mut ending = self.take_ending();
        while ending.is_none()
            && let Some(thread) = self.pick_ready_thread()
        {
            if self.statics.during(|| thread.resume()) {
                self.remove_thread(thread);
            }
            ending = self.take_ending();
        }
        self.ending.set(ending);
        self.is_halted.set(false);
    }

    #[inline(always)]
    fn wake_io_waiters(&self) {
        if self.io.borrow_mut().take_change() {
            self.wake_all(Wait::Io);
        }
    }

    #[cold]
    fn remove_thread(&self, thread: &Thread) {
        thread.free();
        self.threads.borrow_mut().retain(|other| other.number != thread.number);
        self.count_threads();
        self.wake_all(Wait::Join);
    }

    #[inline(always)]
    fn pick_ready_thread(&self) -> Option<&'static Thread> {
        let threads = self.threads.borrow();
        let first = threads.iter().position(|thread| thread.is_ready())?;
        match threads[first..] {
            [last] => Some(last),
            _ => self.pick_among(&threads[first..]),
        }
    }

    #[inline(never)]
    fn pick_among(&self, threads: &[&'static Thread]) -> Option<&'static Thread> {
        let mut ready = threads.iter().copied().filter(|thread| thread.is_ready());
        match ready.clone().count() {
            0 | 1 => ready.next(),
            count => ready.nth(self.random_below(count as u64) as usize),
        }
    }

    #[inline]
    pub(super) fn wake_all(&self, event: Wait) {
        for thread in self.threads.borrow().iter().filter(|thread| thread.wait.get() == event) {
            thread.wait.set(Wait::Nothing);
        }
    }

    /// The earliest time at which a thread or a timer needs another step.
    #[inline(always)]
    pub(super) fn next_deadline(&self) -> Option<u64> {
        let threads = self.threads.borrow();
        let deadlines = threads.iter().filter_map(|thread| thread.deadline.get());
        let io = self.io.borrow();
        let delay_ns = deadlines.chain(io.timer_deadlines()).map(|at| at.left_ns(self)).min()?;
        Some(self.now().saturating_add(delay_ns))
    }

    pub(super) fn random_below(&self, bound: u64) -> u64 {
        self.rng.borrow_mut().below(bound)
    }

    pub(super) fn fill_random(&self, buffer: &mut [u8]) {
        for chunk in buffer.chunks_mut(size_of::<u64>()) {
            chunk.copy_from_slice(&self.entropy.borrow_mut().next().to_le_bytes()[..chunk.len()]);
        }
    }

    pub(super) fn is_traced(&self) -> bool {
        self.lines.is_some()
    }

    fn print(&self, time: Duration, text: &str) {
        print_live(time, &self.host_name(), text);
    }

    pub(super) fn log(&self, line: LogLine) {
        if self.prints_log {
            self.print(self.step_time.get(), &format!("{}: {}", line.level, line.text));
        }
        if let Some(lines) = &self.lines {
            lines.borrow_mut().push(line);
        }
    }

    /// A fault may have stopped a thread that was adding a line. Those lines are lost.
    pub(super) fn take_lines(&self) -> Vec<LogLine> {
        let lines = self.lines.as_ref().and_then(|lines| lines.try_borrow_mut().ok());
        lines.map(|mut lines| std::mem::take(&mut *lines)).unwrap_or_default()
    }

    pub(super) fn end(&self, ending: Ending) {
        self.ending.set(Some(Box::new(ending)));
    }

    #[inline]
    pub(super) fn has_ended(&self) -> bool {
        let ending = self.ending.take();
        let has_ended = ending.is_some();
        self.ending.set(ending);
        has_ended
    }

    #[inline]
    pub(super) fn take_ending(&self) -> Option<Box<Ending>> {
        self.ending.take()
    }
}

impl Clocks for Process {
    #[inline]
    fn lead_on(&self, clock: i32) -> u64 {
        if is_cpu_clock(clock) { 0 } else { self.clock_lead_ns.get() }
    }

    #[inline]
    fn time_on(&self, clock: i32) -> u64 {
        match ClockKind::of(clock) {
            Some(ClockKind::Wall) => self.wall_clock(),
            Some(ClockKind::Process(_) | ClockKind::Thread(_)) => self.cpu_time_ns.get(),
            Some(ClockKind::Monotonic) | None => self.now(),
        }
    }
}

/// Prints a log line at once, for `--nocapture`.
pub(super) fn print_live(time: Duration, host: &str, text: &str) {
    let (seconds, micros) = (time.as_secs(), time.subsec_micros());
    traps::print_to_stderr(&format!("{seconds:3}.{micros:06}s {host} {text}\n"));
}
