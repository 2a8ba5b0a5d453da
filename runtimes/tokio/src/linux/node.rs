//! The handlers of a host that runs a program.
//!
//! Each handler is one *step*. It passes its event to the process, resumes ready threads until all
//! of them wait, and hands their effects to the kernel. The earliest deadline of those threads
//! becomes the host's wake-up timer.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::time::Duration;

use seedbed_linux::describe::Decoders;
use seedbed_linux::exits::{Excuses, ExitReason, KEEPS_RUNNING, STOP_GRACE};
use seedbed_sim::runtime::net::ConnectionEvent;
use seedbed_sim::runtime::{Obstacle, Runtime};
use seedbed_sim::{Answer, Context, NodeId, Op, OpId, VecMap};
use tokio::sync::mpsc::{self, UnboundedSender};

use super::calls::signals;
use super::ending::{BacktraceStyle, Ending};
use super::native::{Mode, heap, statics};
use super::panics::is_unrelated_panic;
use super::process::{Process, Run};
use super::thread::{STACK_BYTES, Thread, Wait};
use super::{external, testing};
use crate::host::{Host, Outputs, Request};
use crate::plumbing::{Event, HostTimer};

use crate::{Packet, Program};

thread_local! {
    /// Set only on the simulator's thread, in the process of a run.
    static RUN: Cell<Option<&'static Run>> = const { Cell::new(None) };
    /// The latest [`Instance`] of each host. The node itself is only the published state, so that
    /// invariants and pages see nothing else.
    static INSTANCES: RefCell<VecMap<NodeId, &'static dyn Any>> =
        const { RefCell::new(VecMap::new()) };
}

pub(super) fn allow_boots() {
    let run: &Run = Box::leak(Box::default());
    run.backtrace_style.set(BacktraceStyle::of_environment());
    run.gaps.borrow_mut().extend(statics::describe_gap());
    RUN.set(Some(run));
}

pub(crate) fn allow_panic(text: &str) {
    let run = Thread::current().expect("a hosted thread").process.run;
    run.allowed_panics.borrow_mut().push(text.to_owned());
}

pub(crate) fn address_of(host: NodeId) -> Ipv4Addr {
    Thread::current().expect("a hosted thread").process.io.borrow().sockets.address_of(host)
}

pub(crate) fn limit_stalls(longest: Duration) {
    let process = Thread::current().expect("a hosted thread").process;
    process.stalls.borrow_mut().max_ns = longest.as_nanos() as u64;
}

/// Keeps the readings of a clock from moving it. Call this before the boot has read one.
pub(crate) fn use_exact_clocks() {
    Thread::current().expect("a hosted thread").process.has_exact_clocks.set(true);
}

/// A process, with the parts that depend on the type of its program.
struct Instance<P: Program> {
    process: &'static Process,
    outputs: Outputs<P>,
    requests: Rc<RefCell<VecDeque<Request<P>>>>,
    /// The first request passes this sender to a new thread.
    request_sender: Cell<Option<UnboundedSender<Request<P>>>>,
    /// The deadline for which the host's timer is set.
    timer: Cell<Option<u64>>,
    decoders: RefCell<Decoders>,
    excuses: RefCell<Excuses>,
    /// Whether a graceful stop has begun.
    is_stopping: Cell<bool>,
    /// Whether a request or a packet has arrived.
    has_had_input: Cell<bool>,
}

/// The host's reaction to the end of its process.
enum Sequel {
    Stop,
    Restart,
}

pub(super) fn current_run() -> &'static Run {
    RUN.get().expect(
        "a hosted program needs a process of its own: run it with `sweep` or the command line, \
         and do not embed it in another node",
    )
}

pub(crate) fn boot<P: Program>(ctx: &mut Context<'_, P>, params: P::Params) -> P {
    let run = current_run();
    run.hosts_booted.update(|count| count.max(ctx.me().index() as u32 + 1));
    if external::boot(run, ctx) {
        return P::default();
    }
    if ctx.incarnation() > 1 {
        heap::release_after_crash();
    }
    let process = Process::new(run, ctx);
    let (request_sender, requests) = mpsc::unbounded_channel();
    let host = Host::new(ctx, params, requests);
    // Dropping the channel after a crash would wake the threads of the crashed process.
    let instance: &Instance<P> = Box::leak(Box::new(Instance {
        process,
        outputs: host.outputs(),
        requests: Rc::default(),
        request_sender: Cell::new(Some(request_sender)),
        timer: Cell::new(None),
        decoders: RefCell::default(),
        excuses: RefCell::default(),
        is_stopping: Cell::new(false),
        has_had_input: Cell::new(false),
    }));
    INSTANCES.with_borrow_mut(|all| all.insert(ctx.me(), instance));

    Runtime::of(ctx).set_recovering(true);
    process.begin_step(ctx);
    process.spawn(STACK_BYTES, move || run_main(host));
    let mut state = P::default();
    instance.finish_step(&mut state, ctx);
    state
}

/// The body of a program's main thread. It does what `#[tokio::main]` does.
fn run_main<P: Program>(host: Host<P>) -> ! {
    let runtime = P::runtime(host.params()).enable_all().build().expect("a valid runtime");
    let result = runtime.block_on(Box::pin(P::main(host)));
    drop(runtime);
    let ending = match result {
        Ok(()) => Ending::Exit(ExitReason::Code(0), "exited, because `main` returned".to_owned()),
        Err(error) => Ending::Exit(ExitReason::Code(1), format!("exited with an error: {error}")),
    };
    let thread = Thread::current().expect("a hosted thread");
    thread.run_exit_handlers();
    thread.end_process(ending)
}

/// Each handler has its own copy of this function. `Fiber::resume` explains why.
#[inline(always)]
pub(crate) fn handle<P: Program>(state: &mut P, ctx: &mut Context<'_, P>, event: Event<P>) {
    let Some(instance) = INSTANCES.with_borrow(|all| all.get(&ctx.me()).copied()) else {
        return external::handle(current_run(), ctx, event);
    };
    let instance = instance.downcast_ref::<Instance<P>>().expect("all hosts run the same program");
    let process = instance.process;
    process.begin_step(ctx);
    if !matches!(event, Event::Timer(_) | Event::Synced(..)) {
        instance.has_had_input.set(true);
    }
    match event {
        Event::Timer(HostTimer::WakeUp) => instance.timer.set(None),
        Event::Timer(HostTimer::Stop) => {
            instance.is_stopping.set(true);
            ctx.set_timer(HostTimer::Kill, STOP_GRACE);
            signals::terminate(process);
        }
        Event::Timer(HostTimer::HealthCheck) => unreachable!("only a real program has one"),
        Event::Timer(HostTimer::Kill) => return ctx.ready_to_stop(),
        Event::Datagram(packet) => process.io.borrow_mut().sockets.on_datagram(packet.payload),
        Event::Connection(connection, event) => {
            let event = ConnectionEvent::map(event, |packet| packet.payload);
            process.io.borrow_mut().sockets.on_connection(ctx, connection, event);
        }
        Event::Synced(token, result) => {
            process.io.borrow_mut().finished_syncs.insert(token.number(), result);
            process.wake_all(Wait::Sync(token.number()));
        }
        Event::Request(id, op) => {
            if P::DEDUPLICATES || process.run.started_operations.borrow_mut().insert(id) {
                instance.accept_request(id, op);
            } else {
                ctx.note(|| format!("skips {id}, because an earlier attempt may take effect"));
                // In a quiet period, the client would otherwise repeat this id for ever.
                ctx.answer(id, Answer::Unknown);
            }
        }
    }
    instance.finish_step(state, ctx);
}

impl<P: Program> Instance<P> {
    #[inline(never)]
    fn accept_request(&self, id: OpId, op: Op<P>) {
        // Sending on a channel runs tokio's code, which only a hosted thread may do.
        self.requests.borrow_mut().push_back((id, op));
        self.process.wake_all(Wait::Request);
        let Some(sender) = self.request_sender.take() else { return };
        let requests = self.requests.clone();
        self.process.spawn_helper(move |thread| {
            let next_request = || requests.borrow_mut().pop_front();
            loop {
                match next_request() {
                    // A program that has dropped its `Host` leaves the request unanswered.
                    Some(request) => drop(sender.send(request)),
                    None => Mode::Simulator.during(|| thread.wait_for(Wait::Request, None)),
                }
            }
        });
    }

    #[inline(always)]
    fn finish_step(&self, state: &mut P, ctx: &mut Context<'_, P>) {
        let ending = self.run_threads(state, ctx);
        if !self.process.run.woken.borrow().is_empty() {
            for other in self.process.run.woken.take() {
                Runtime::of(ctx).wake(other.host, other.incarnation);
            }
        }
        if let Some(trouble) = self.process.take_disk_trouble() {
            self.excuses.borrow_mut().note_disk_trouble(trouble, ctx.monotonic_clock());
        }
        if !self.process.refusals.borrow().is_empty() {
            for feature in self.process.refusals.take() {
                self.excuses.borrow_mut().note_refusal(ctx, feature);
            }
        }
        if !self.process.run.gaps.borrow().is_empty() {
            Runtime::of(ctx).footprint().gaps.extend(self.process.run.gaps.take());
        }
        let sequel = ending.map(|ending| self.judge(ctx, *ending));

        let mut decoders = self.process.is_traced().then(|| self.decoders.borrow_mut());
        self.process
            .io
            .borrow_mut()
            .sockets
            .flush(ctx, |kind, payload| Packet::described(kind, payload, decoders.as_deref_mut()));
        match sequel {
            Some(Sequel::Stop) => return ctx.ready_to_stop(),
            Some(Sequel::Restart) => return Runtime::of(ctx).restart_after_step(false),
            None => {}
        }

        let deadline = self.process.next_deadline();
        // tokio sleeps in the call with which it waits for input, so a timer extends a recovery.
        if (deadline.is_none() || self.has_had_input.get()) && self.process.is_idle() {
            Runtime::of(ctx).set_recovering(false);
        }
        if self.timer.replace(deadline) != deadline {
            match deadline {
                Some(at) => {
                    ctx.set_timer(HostTimer::WakeUp, Duration::from_nanos(at - self.process.now()))
                }
                None => ctx.cancel_timer(HostTimer::WakeUp),
            }
        }
    }

    /// Applies the rules of [`seedbed_linux::exits`]. It does not return if the run cannot go on.
    #[cold]
    fn judge(&self, ctx: &mut Context<'_, P>, ending: Ending) -> Sequel {
        let is_excused = |ctx: &mut Context<'_, P>, reason: &ExitReason, text: &str| {
            // A client's failure is the result of the test.
            let excuse = self.excuses.borrow().excuse(ctx, reason, &format!("\n{text}"));
            excuse.is_some() && !self.process.is_test_client()
        };
        match ending {
            Ending::Obstacle(Obstacle { property, message }) => {
                let message = format!("{} {message}", ctx.me());
                Runtime::of(ctx).give_up(Obstacle { property, message })
            }
            Ending::Failure(reason, text) => {
                self.process.run.excuse(ctx, &text);
                if !is_excused(ctx, &reason, &text) || is_unrelated_panic(&reason, &text) {
                    // This skips the panic hook, so the message keeps the location in the program.
                    std::panic::resume_unwind(Box::new(text));
                }
            }
            Ending::Exit(reason, text) => {
                ctx.note(|| format!("finds that its program {text}"));
                if self.is_stopping.get() && reason.is_orderly() {
                    return Sequel::Stop;
                }
                if !is_excused(ctx, &reason, &text) {
                    self.process.run.excuse(ctx, &text);
                    let message = format!("the program on {} {text}", ctx.me());
                    Runtime::of(ctx).violate(KEEPS_RUNNING, message);
                }
            }
        }
        Sequel::Restart
    }

    /// Runs threads until all of them wait, or the process ends.
    #[inline(always)]
    fn run_threads(&self, state: &mut P, ctx: &mut Context<'_, P>) -> Option<Box<Ending>> {
        let is_test = self.process.run.test.borrow().body.is_some();
        if is_test {
            testing::begin_step(self.process, ctx, self.is_stopping.get());
        }
        let mut ending = self.process.take_ending();
        let needs_kernel = || {
            self.process.is_traced()
                || self.process.has_ended()
                || testing::has_changes(self.process)
                || !self.outputs.is_empty()
        };
        while ending.is_none() && self.process.run_turns(needs_kernel) {
            if self.process.is_traced() {
                for line in self.process.take_lines() {
                    ctx.log(line.level, || line.text);
                }
            }
            if let Some(switch) = self.process.new_switch.take() {
                Runtime::of(ctx).note_stall(|| switch.to_string());
            }
            ending = self.process.take_ending();
            // A test's commands must reach the runner before the milestone that ends the run.
            testing::after_turn(self.process, ctx);
            if !self.outputs.is_empty() {
                self.outputs.apply(state, ctx, |refused| {
                    self.process.run.started_operations.borrow_mut().remove(&refused);
                });
            }
        }
        if is_test && ending.is_none() {
            testing::end_step(self.process, ctx);
        }
        ending
    }
}
