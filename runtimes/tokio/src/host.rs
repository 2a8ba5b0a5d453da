//! [`Host`], the link between a program and its test.

use std::collections::VecDeque;
use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use seedbed_sim::{Answer, Context, Item, NodeId, Op, OpId, Ret};
use tokio::sync::mpsc::UnboundedReceiver;

use crate::{Program, Result, platform};

/// One boot of a host, as its program sees it. Clones are cheap, and any thread may use them.
///
/// The program does its own I/O with tokio and `std`. This type only tells it who it is, brings the
/// requests of seedbed's clients, and takes what invariants should see. [`Program`] has an example.
pub struct Host<P: Program>(Arc<HostState<P>>);

pub(crate) type Request<P> = (OpId, Op<P>);

struct HostState<P: Program> {
    me: NodeId,
    role: String,
    /// The initial members.
    members: Vec<NodeId>,
    incarnation: u32,
    params: P::Params,
    requests: tokio::sync::Mutex<UnboundedReceiver<Request<P>>>,
    outputs: Outputs<P>,
}

/// A call that needs the kernel.
enum Output<P: Program> {
    Answer(OpId, Answer<Ret<P>>),
    Publish(P),
    Deliver(Item<P>),
    Reached(&'static str),
    Note(String),
    Buggify(&'static str, Arc<OnceLock<bool>>),
}

/// The calls that wait for the kernel. It takes them whenever a thread stops running.
pub(crate) struct Outputs<P: Program>(Arc<OutputQueue<P>>);

struct OutputQueue<P: Program> {
    waiting: Mutex<VecDeque<Output<P>>>,
    /// Most turns have no output, and this spares them the lock.
    has_any: AtomicBool,
}

impl<P: Program> Outputs<P> {
    pub(crate) fn is_empty(&self) -> bool {
        !self.0.has_any.load(Ordering::Relaxed)
    }

    /// Calls `on_refusal` for each attempt that is certain to have no effect.
    #[inline(never)]
    pub(crate) fn apply(&self, state: &mut P, ctx: &mut Context<'_, P>, on_refusal: impl Fn(OpId)) {
        // A thread holds the lock only if a fault has stopped it, which ends the run.
        let Ok(mut outputs) = self.0.waiting.try_lock() else { return };
        self.0.has_any.store(false, Ordering::Relaxed);
        while let Some(output) = outputs.pop_front() {
            match output {
                Output::Answer(id, answer) => {
                    if matches!(answer, Answer::TryElsewhere { .. } | Answer::Rejected) {
                        on_refusal(id);
                    }
                    ctx.answer(id, answer);
                }
                Output::Publish(published) => *state = published,
                Output::Deliver(item) => ctx.deliver(item),
                Output::Reached(milestone) => ctx.reached(milestone),
                // The copy frees the hosted memory now, as in a run without a trace.
                Output::Note(text) => ctx.note(|| text.clone()),
                Output::Buggify(site, decision) => {
                    decision.get_or_init(|| ctx.buggify(site));
                }
            }
        }
    }
}

impl<P: Program> Host<P> {
    pub(crate) fn new(
        ctx: &Context<'_, P>,
        params: P::Params,
        requests: UnboundedReceiver<Request<P>>,
    ) -> Host<P> {
        let outputs = OutputQueue { waiting: Mutex::default(), has_any: AtomicBool::new(false) };
        Host(Arc::new(HostState {
            me: ctx.me(),
            role: ctx.role().to_owned(),
            members: ctx.members().to_vec(),
            incarnation: ctx.incarnation(),
            params,
            requests: requests.into(),
            outputs: Outputs(Arc::new(outputs)),
        }))
    }

    pub(crate) fn outputs(&self) -> Outputs<P> {
        Outputs(self.0.outputs.0.clone())
    }

    fn push(&self, output: Output<P>) {
        let queue = &self.0.outputs.0;
        queue.waiting.lock().unwrap_or_else(PoisonError::into_inner).push_back(output);
        queue.has_any.store(true, Ordering::Relaxed);
    }

    /// This host. Its `Display` form, such as `n1`, is also its host name.
    pub fn me(&self) -> NodeId {
        self.0.me
    }

    /// This host's role in the scenario. The default is `node`.
    pub fn role(&self) -> &str {
        &self.0.role
    }

    /// The initial members, in order. They include this host unless it is a spare.
    pub fn members(&self) -> Vec<NodeId> {
        self.0.members.clone()
    }

    /// The current address of a port on any host, for code that takes no names. `n1` begins with
    /// 10.0.0.1.
    pub fn address_of(&self, host: NodeId, port: u16) -> SocketAddr {
        (platform::node::address_of(host), port).into()
    }

    /// The number of times this host has booted, starting at 1.
    pub fn incarnation(&self) -> u32 {
        self.0.incarnation
    }

    /// The scenario's `params`.
    pub fn params(&self) -> &P::Params {
        &self.0.params
    }

    /// Waits for the next request of a client. Pass its id to [`Host::answer`], or never answer it.
    pub async fn next_request(&self) -> (OpId, Op<P>) {
        self.0.requests.lock().await.recv().await.expect("the sender outlives the process")
    }

    /// Answers a request. Return [`Answer::Unknown`] unless the outcome is certain.
    pub fn answer(&self, id: OpId, answer: Answer<Ret<P>>) {
        self.push(Output::Answer(id, answer));
    }

    /// Answers each request in a task of its own. It never returns. Every host must answer,
    /// because the final operations of most services ask each of them.
    pub async fn serve<F>(&self, mut execute: impl FnMut(OpId, Op<P>) -> F) -> Result
    where
        F: Future<Output = Answer<Ret<P>>> + Send + 'static,
        Host<P>: Send,
    {
        loop {
            let (id, op) = self.next_request().await;
            let (host, answer) = (self.clone(), execute(id, op));
            tokio::spawn(async move {
                let answer = answer.await;
                host.answer(id, answer);
            });
        }
    }

    /// Replaces the state that invariants, selectors and pages see. They see only the last value of
    /// each step. Each boot starts with the default.
    pub fn publish(&self, state: P) {
        self.push(Output::Publish(state));
    }

    /// Reports an item of the service, such as a committed log entry, to its invariants.
    pub fn deliver(&self, item: Item<P>) {
        self.push(Output::Deliver(item));
    }

    /// Marks a milestone as reached. Declare it with `Milestone::reported`.
    pub fn reached(&self, milestone: &'static str) {
        self.push(Output::Reached(milestone));
    }

    /// Adds a note to the trace. Unlike a log line, a note can be part of a failure's explanation.
    pub fn note(&self, text: impl Into<String>) {
        self.push(Output::Note(text.into()));
    }

    /// Sets the length of the longest stall for the rest of this boot, up to a minute. The seed
    /// stalls threads to reveal races. The default is 10 ms, and 0 means none.
    pub fn limit_stalls(&self, longest: Duration) {
        platform::node::limit_stalls(longest.min(Duration::from_secs(60)));
    }

    /// Lets each later panic whose message contains `text` unwind as usual, on every host. Any
    /// other panic fails the run, even if the program catches it.
    pub fn allow_panic(&self, text: &str) {
        platform::node::allow_panic(text);
    }

    /// Returns true if the program should take an unusual but legal path. It is always false unless
    /// the scenario enables buggify. Other threads of the host may run during the call.
    pub fn buggify(&self, site: &'static str) -> bool {
        let decision = Arc::new(OnceLock::new());
        self.push(Output::Buggify(site, decision.clone()));
        std::thread::yield_now();
        *decision.get().expect("the kernel decides while the thread yields")
    }
}

impl<P: Program> Clone for Host<P> {
    fn clone(&self) -> Host<P> {
        Host(self.0.clone())
    }
}

impl<P: Program> fmt::Debug for Host<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Host").field(&self.0.me).finish()
    }
}
