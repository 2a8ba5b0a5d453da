//! A thread of a hosted program, and the ways in which it waits.

use std::cell::{Cell, RefCell};

use seedbed_linux::exits::ExitReason;
use seedbed_linux::scheduling::ThreadSettings;
use seedbed_linux::stalls::StallPoint;
use seedbed_linux::time::Deadline;

use super::calls::signals;
use super::ending::Ending;
use super::native::Mode;
use super::native::fiber::{self, Fiber};
use super::native::overrides::destroy_keys;
use super::process::Process;
use super::{hangs, logs, panics, switching};

/// The stack of a main thread on Linux, and of a thread that asks for no size.
pub(super) const STACK_BYTES: usize = 8 << 20;
/// The room for a thread's name, with its final zero.
pub(super) const NAME_BYTES: usize = 16;

/// The calls in one step that may find nothing to do before the caller counts as busy-waiting.
const POLLS_PER_STEP: u32 = 1_000;
/// The same for clock reads of one thread, without any other call between them.
const CLOCK_READS_IN_A_ROW: u32 = 10_000;
/// The simulated time that passes while a thread busy-waits, in nanoseconds.
const BUSY_WAIT_NS: u64 = 1_000_000;

/// The event that lets a thread continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    /// The thread is ready to run.
    Nothing,
    /// Only its deadline.
    Time,
    /// The end of a stall.
    Stall,
    /// Enough progress of other threads, or a wait of all of them.
    Preemption,
    /// A signal, even one that the thread blocks.
    Signal,
    /// A change of any descriptor.
    Io,
    /// A `FUTEX_WAKE`.
    Futex,
    /// The end of the sync with this number.
    Sync(u64),
    /// The end of any other thread.
    Join,
    /// A request of a client.
    Request,
    /// The next step of the host, before which the runner executes a command of the test.
    NextStep,
    /// A condition for which a task of the test waits.
    DueWaiter,
}

/// Hosted code that runs at the end of a thread or a process.
pub(super) type Finalizers = RefCell<Vec<Box<dyn FnOnce()>>>;

/// Each of them may add further ones.
fn run_in_reverse(finalizers: &Finalizers) {
    let next = || finalizers.borrow_mut().pop();
    while let Some(finalizer) = next() {
        Mode::Hosted.during(finalizer);
    }
}

/// Threads are never freed, because a crash leaves their stacks in place.
pub(super) struct Thread {
    pub(super) process: &'static Process,
    /// The position in the order of creation, from 0.
    pub(super) number: u32,
    pub(super) name: Cell<[u8; NAME_BYTES]>,
    pub(super) settings: Cell<ThreadSettings>,
    pub(super) wait: Cell<Wait>,
    /// The time at which the wait ends.
    pub(super) deadline: Cell<Option<Deadline>>,
    /// `None` while the thread runs, and after its end.
    fiber: Cell<Option<Box<Fiber>>>,
    /// The value of `pthread_self`.
    pub(super) handle: Cell<usize>,
    pub(super) clock_reads: Cell<u32>,
    /// The switch points since its last wait for an event.
    pub(super) points_in_a_row: Cell<u32>,
    /// The same within its current log line, which must not change the other count.
    pub(super) points_in_log_line: Cell<u32>,
    /// Whether it holds the lock of the dynamic linker, which all hosts share.
    pub(super) is_loading_library: Cell<bool>,
    pub(super) blocked_signals: Cell<u64>,
    /// Whether the thread belongs to this runtime, and not to the program.
    pub(super) is_helper: Cell<bool>,
    /// Whether the panic that is about to unwind is an allowed one.
    pub(super) may_unwind: Cell<bool>,
    /// Whether it is resumed only to capture its stack.
    is_asked_for_place: Cell<bool>,
    destructors: Finalizers,
}

thread_local! {
    static CURRENT: Cell<Option<&'static Thread>> = const { Cell::new(None) };
}

impl Thread {
    /// Creates a thread that is ready to run `body` as hosted code.
    pub(super) fn new(
        process: &'static Process,
        number: u32,
        stack_bytes: usize,
        body: impl FnOnce() -> usize + 'static,
    ) -> Option<&'static Thread> {
        let thread: &'static Thread = Box::leak(Box::new(Thread {
            process,
            number,
            name: Thread::current().map(|creator| creator.name.clone()).unwrap_or_default(),
            settings: Thread::current().map(|creator| creator.settings.clone()).unwrap_or_default(),
            wait: Cell::new(Wait::Nothing),
            deadline: Cell::new(None),
            fiber: Cell::new(None),
            handle: Cell::new(0),
            clock_reads: Cell::new(0),
            points_in_a_row: Cell::new(0),
            points_in_log_line: Cell::new(0),
            is_loading_library: Cell::new(false),
            blocked_signals: Cell::new(
                Thread::current().map_or(0, |creator| creator.blocked_signals.get()),
            ),
            is_helper: Cell::new(false),
            may_unwind: Cell::new(false),
            is_asked_for_place: Cell::new(false),
            destructors: RefCell::default(),
        }));
        let fiber = Fiber::new(&process.statics, stack_bytes, move || thread.run(body))?;
        thread.handle.set(fiber.handle());
        thread.fiber.set(Some(Box::new(fiber)));
        Some(thread)
    }

    fn run(&'static self, body: impl FnOnce() -> usize) {
        CURRENT.set(Some(self));
        let result = Mode::Hosted.during(|| {
            vary_futures_select(self.process.random_below(u8::MAX.into()));
            logs::subscribe();
            if self.number == 0 { panics::guard_main(self, body) } else { body() }
        });
        run_in_reverse(&self.destructors);
        destroy_keys();
        self.process.results.borrow_mut().insert(self.handle.get(), result);
        CURRENT.set(None);
    }

    /// The hosted thread whose stack the caller is on.
    #[inline]
    pub(super) fn current() -> Option<&'static Thread> {
        CURRENT.get()
    }

    #[inline]
    pub(super) fn is_ready(&self) -> bool {
        self.wait.get() == Wait::Nothing
            || self.deadline.get().is_some_and(|at| at.is_due(self.process))
    }

    /// Runs the thread until it waits. Returns true if it has ended instead. The statics of its
    /// process must be in place.
    #[inline(always)]
    pub(super) fn resume(&self) -> bool {
        self.wait.set(Wait::Nothing);
        self.deadline.set(None);
        let mut fiber = self.fiber.take().expect("the thread is suspended");
        let has_ended = fiber.resume();
        self.fiber.set(Some(fiber));
        has_ended
    }

    /// Frees the stack of a thread that has ended.
    pub(super) fn free(&self) {
        self.fiber.take().expect("the thread has ended").free();
    }

    /// The result of `gettid`.
    pub(super) fn id(&self) -> i32 {
        self.process.id() + self.number as i32
    }

    /// Ends the thread's wait for the sake of a signal, if Linux would.
    pub(super) fn interrupt(&self) {
        if matches!(self.wait.get(), Wait::Signal | Wait::Io | Wait::Futex | Wait::Join) {
            self.wait.set(Wait::Nothing);
        }
    }

    /// Lets the seed stall or preempt the running thread at the call with this number.
    #[inline]
    pub(super) fn maybe_switch(&self, call: i64, point: StallPoint) {
        if self.is_helper.get() {
            return;
        }
        // A single thread has no races.
        if self.process.thread_count() > 1 {
            switching::on_system_call(self, call, point);
        }
        if point == StallPoint::Before && self.process.is_halted.get() {
            self.wait_for(Wait::NextStep, None);
        }
        signals::deliver(self);
    }

    /// Like [`Thread::wait_until`], with a reading of the monotonic clock.
    #[inline(never)]
    pub(super) fn wait_for(&self, event: Wait, deadline: Option<u64>) {
        self.wait_until(event, deadline.map(Deadline::monotonic));
    }

    /// Suspends the thread until the event or the deadline. A signal may end the wait earlier.
    #[inline]
    pub(super) fn wait_until(&self, event: Wait, deadline: Option<Deadline>) {
        // A handler may cause the event, so the caller must look again.
        if matches!(event, Wait::Io | Wait::Join) && signals::deliver(self) {
            return;
        }
        // An idle worker of tokio waits in one of these ways.
        if matches!(event, Wait::Io | Wait::Futex) {
            self.points_in_a_row.set(0);
        }
        self.wait.set(event);
        self.deadline.set(deadline);
        fiber::suspend();
        if self.is_asked_for_place.get() {
            self.tell_place();
        }
        logs::unsubscribe_if_replaced();
    }

    /// Makes a waiting thread note its place. It goes on waiting.
    pub(super) fn ask_for_place(&self) {
        let mut fiber = self.fiber.take().expect("the thread is suspended");
        self.is_asked_for_place.set(true);
        self.process.statics.during(|| fiber.resume());
        self.fiber.set(Some(fiber));
    }

    #[cold]
    fn tell_place(&self) {
        while self.is_asked_for_place.take() {
            hangs::note_thread_place();
            fiber::suspend();
        }
    }

    /// Lets the seed choose again among the ready threads, including this one.
    pub(super) fn let_others_run(&self) {
        self.wait_for(Wait::Nothing, None);
    }

    /// Counts a call that has found nothing to do. Time stands still during a step, so a thread
    /// that polls for long must sleep. Returns true if it has slept.
    #[inline(always)]
    pub(super) fn count_poll(&self) -> bool {
        let is_busy_waiting = self.is_next_poll_a_wait();
        self.process.polls.set(self.process.polls.get() + 1);
        if is_busy_waiting {
            self.wait_for(Wait::Io, Some(self.process.now() + BUSY_WAIT_NS));
        }
        is_busy_waiting
    }

    /// Whether [`Thread::count_poll`] would sleep.
    pub(super) fn is_next_poll_a_wait(&self) -> bool {
        self.process.polls.get() >= POLLS_PER_STEP
    }

    /// Like [`Thread::count_poll`], for a thread that waits for the clock to move.
    #[inline]
    pub(super) fn count_clock_read(&self) {
        if self.is_next_clock_read_a_wait() {
            self.clock_reads.set(0);
            self.process.cpu_time_ns.set(self.process.cpu_time_ns.get() + BUSY_WAIT_NS);
            self.wait_for(Wait::Time, Some(self.process.now() + BUSY_WAIT_NS));
        } else {
            self.clock_reads.set(self.clock_reads.get() + 1);
        }
    }

    /// Whether [`Thread::count_clock_read`] would sleep.
    #[inline]
    pub(super) fn is_next_clock_read_a_wait(&self) -> bool {
        self.clock_reads.get() >= CLOCK_READS_IN_A_ROW
    }

    /// Waits for the end of another thread, and returns its result.
    pub(super) fn join(&self, handle: usize) -> usize {
        loop {
            if let Some(result) = self.process.results.borrow_mut().remove(&handle) {
                return result;
            }
            if !self.process.has_thread(handle) {
                let problem = "joins a thread of another process. Use a channel instead";
                self.end_process(Ending::shared_value(problem));
            }
            self.wait_for(Wait::Join, None);
        }
    }

    /// Registers the destructor of a thread-local.
    pub(super) fn at_end(&self, destructor: Box<dyn FnOnce()>) {
        self.destructors.borrow_mut().push(destructor);
    }

    /// Does what the C library's `exit` does before the process ends.
    pub(super) fn run_exit_handlers(&self) {
        run_in_reverse(&self.destructors);
        run_in_reverse(&self.process.exit_handlers);
    }

    /// Ends the process with this code.
    pub(super) fn exit(&self, code: i32) -> ! {
        self.end_process(Ending::exit(ExitReason::Code(code)))
    }

    /// Stops all threads of the process for ever, and leaves the reason for the node.
    pub(super) fn end_process(&self, ending: Ending) -> ! {
        Mode::Simulator.enter();
        self.process.end(ending);
        fiber::suspend();
        unreachable!("a thread of an ended process was resumed");
    }
}

/// `futures::select!` has a generator for each thread, with a fixed seed. Skipping some of its
/// numbers makes its choices depend on the seed of the run.
fn vary_futures_select(skips: u64) {
    use futures_util::FutureExt;
    use futures_util::future::ready;
    for _ in 0..skips {
        let choice = async {
            futures_util::select! { () = ready(()) => {}, () = ready(()) => {} }
        };
        choice.now_or_never();
    }
}
