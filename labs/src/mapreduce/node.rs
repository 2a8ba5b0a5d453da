//! The protocol `mapreduce-lab`.

use std::collections::VecDeque;

use seedbed_common::{Properties, Protocol, ProtocolInfo};
use seedbed_sim::{Context, Milestone, Node, NodeId};
use serde::Serialize;

use super::Participant;
use super::checks::{self, BatchJob, JOB_FINISHED, JobEvent};
use super::context::{JobAction, JobContext};
use super::files::{Directory, FileChange, JobFiles, SharedFile};
use super::job::{JobParams, JobSetup};

const COORDINATOR: NodeId = NodeId::host(0);

/// The protocol `mapreduce-lab`. The first host is the coordinator `C`, and the others are workers
/// `W`.
#[derive(Serialize)]
#[serde(bound = "", transparent)]
pub struct MapReduceLab<C: Participant, W: Participant> {
    participant: JobRole<C, W>,
    #[serde(skip)]
    host: JobHost<C::Message, C::Timer>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum JobRole<C, W> {
    Coordinator(C),
    Worker(W),
}

/// The timers of a host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum JobTimer<T> {
    /// A timer of the participant.
    Own(T),
    /// A call of `map`, `reduce`, `write` or `rename` has taken its time.
    CallEnded,
}

enum JobInput<M, T> {
    Message { from: NodeId, message: M },
    Timer(T),
}

/// Plays out the calls of each handler over time.
struct JobHost<M, T> {
    setup: JobSetup,
    actions: VecDeque<JobAction<M, T>>,
    /// The factor on the times of the current handler.
    slowness: u32,
    is_busy: bool,
    /// The inputs that have arrived while the host was busy.
    inbox: VecDeque<JobInput<M, T>>,
}

impl<M, T> JobHost<M, T> {
    /// Calls a handler, and keeps its calls.
    fn call<N: Node, P: Participant<Message = M, Timer = T>, R>(
        &mut self,
        ctx: &mut Context<'_, N>,
        handle: impl FnOnce(&mut JobContext<'_, P>) -> R,
    ) -> R {
        let shared = self.setup.files.borrow();
        let mut inner = JobContext {
            me: ctx.me(),
            coordinator: COORDINATOR,
            now: ctx.monotonic_clock(),
            params: &self.setup.params,
            shared: &shared,
            changed: None,
            suspicion: None,
            actions: Vec::new(),
        };
        let result = handle(&mut inner);
        self.actions.extend(inner.actions);

        let takes_time = self.actions.iter().any(|action| matches!(action, JobAction::Wait(_)));
        self.slowness = 1;
        if takes_time && ctx.me() != COORDINATOR && ctx.rng().chance(self.setup.params.stragglers) {
            self.slowness = ctx.rng().range(15..41) as u32;
            ctx.note(|| format!("becomes a straggler, and is {} times slower", self.slowness));
        }
        result
    }
}

impl<C, W> MapReduceLab<C, W>
where
    C: Participant,
    W: Participant<Message = C::Message, Timer = C::Timer>,
{
    /// Carries out calls and handles inputs, until one takes time or none is left.
    fn advance(&mut self, ctx: &mut Context<'_, Self>) {
        while !self.host.is_busy {
            if let Some(action) = self.host.actions.pop_front() {
                self.carry_out(ctx, action);
                continue;
            }
            if self.host.setup.files.borrow().is_finished {
                return;
            }
            let Some(input) = self.host.inbox.pop_front() else { return };
            match &mut self.participant {
                JobRole::Coordinator(own) => self.host.call(ctx, |ctx| pass_on(own, ctx, input)),
                JobRole::Worker(own) => self.host.call(ctx, |ctx| pass_on(own, ctx, input)),
            }
        }
    }

    fn carry_out(&mut self, ctx: &mut Context<'_, Self>, action: JobAction<C::Message, C::Timer>) {
        match action {
            JobAction::Wait(time) => {
                self.host.is_busy = true;
                ctx.work(JobTimer::CallEnded, time * self.host.slowness);
            }
            JobAction::Send { to, message } => ctx.send(to, message),
            JobAction::SetTimer { timer, after } => {
                self.forget_firing(&timer);
                ctx.set_timer(JobTimer::Own(timer), after);
            }
            JobAction::CancelTimer(timer) => {
                self.forget_firing(&timer);
                ctx.cancel_timer(JobTimer::Own(timer));
            }
            JobAction::Change(change) => {
                ctx.deliver(JobEvent::of_change(&change));
                self.host.setup.files.borrow_mut().current.apply(change);
            }
            JobAction::Announce(event) => {
                match &event {
                    JobEvent::MapEnded(input) => {
                        self.host.setup.files.borrow_mut().unmapped.remove(input);
                    }
                    JobEvent::JobFinished => {
                        self.host.setup.files.borrow_mut().is_finished = true;
                        ctx.reached(JOB_FINISHED);
                    }
                    _ => {}
                }
                ctx.deliver(event);
            }
            JobAction::Note(text) => ctx.note(|| text),
        }
    }

    /// A timer that has fired during a handler must not survive that handler's change to it.
    fn forget_firing(&mut self, timer: &C::Timer) {
        self.host.inbox.retain(|input| !matches!(input, JobInput::Timer(fired) if fired == timer));
    }
}

fn pass_on<P: Participant>(
    participant: &mut P,
    ctx: &mut JobContext<'_, P>,
    input: JobInput<P::Message, P::Timer>,
) {
    match input {
        JobInput::Message { from, message } => participant.on_message(ctx, from, message),
        JobInput::Timer(timer) => participant.on_timer(ctx, timer),
    }
}

fn place_inputs<N: Node>(ctx: &mut Context<'_, N>, params: &JobParams) -> JobFiles {
    let inputs = params.draw_inputs(ctx.rng());
    let correct_output = params.correct_output(&inputs);
    let unmapped = inputs.keys().cloned().collect();
    let mut current = Directory::default();
    for (name, content) in inputs {
        let file = SharedFile { content: content.into(), is_partial: false, suspicion: None };
        current.apply(FileChange::Write { name, file });
    }
    JobFiles { current, unmapped, is_finished: false, correct_output }
}

impl<C, W> Node for MapReduceLab<C, W>
where
    C: Participant,
    W: Participant<Message = C::Message, Timer = C::Timer>,
{
    type Service = BatchJob;
    type Message = C::Message;
    type Timer = JobTimer<C::Timer>;
    type Params = JobSetup;

    fn boot(ctx: &mut Context<'_, Self>, setup: &JobSetup) -> Self {
        let (actions, inbox) = (VecDeque::new(), VecDeque::new());
        let mut host =
            JobHost { setup: setup.clone(), actions, slowness: 1, is_busy: false, inbox };
        let participant = if ctx.me() == COORDINATOR {
            setup.files.replace(place_inputs(ctx, &setup.params));
            JobRole::Coordinator(host.call(ctx, C::boot))
        } else {
            JobRole::Worker(host.call(ctx, W::boot))
        };
        let mut lab = MapReduceLab { participant, host };
        lab.advance(ctx);
        lab
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: C::Message) {
        self.host.inbox.push_back(JobInput::Message { from, message });
        self.advance(ctx);
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: JobTimer<C::Timer>) {
        match timer {
            JobTimer::Own(timer) => self.host.inbox.push_back(JobInput::Timer(timer)),
            JobTimer::CallEnded => self.host.is_busy = false,
        }
        self.advance(ctx);
    }

    fn describe_timer(timer: JobTimer<C::Timer>) -> String {
        match timer {
            JobTimer::Own(timer) => format!("{timer:?}"),
            JobTimer::CallEnded => "end of a call".to_owned(),
        }
    }
}

impl<C, W> Protocol for MapReduceLab<C, W>
where
    C: Participant,
    W: Participant<Message = C::Message, Timer = C::Timer>,
{
    const INFO: ProtocolInfo = ProtocolInfo {
        options: JobParams::schema,
        roles: &[("coordinator", "hands out the tasks"), ("worker", "runs tasks")],
        ..ProtocolInfo::new("mapreduce-lab", "a solution of the MapReduce lab")
    };

    fn properties(_: &JobSetup) -> Properties<Self> {
        Properties {
            invariants: checks::invariants(|lab: &Self| &lab.host.setup.files),
            milestones: vec![Milestone::reported(
                JOB_FINISHED,
                "the coordinator has called `finish_job`",
            )],
            measures: checks::measures(),
            ..Properties::default()
        }
    }

    fn check_roles(_: &JobSetup, count: &dyn Fn(&str) -> u64) -> Result<(), String> {
        match count("coordinator") {
            1 => Ok(()),
            _ => Err("`nodes` needs exactly one `coordinator`".to_owned()),
        }
    }
}
