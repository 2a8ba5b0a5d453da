//! The traits that a protocol implements: [`Node`], [`Message`] and [`Service`].
//!
//! The modules below have everything else that protocol code sees: its context, embedded protocols,
//! client workloads, and a harness for unit tests.

pub(crate) mod address_book;
pub(crate) mod assertions;
pub(crate) mod client;
pub(crate) mod config;
pub(crate) mod connections;
pub(crate) mod context;
pub(crate) mod disk_handle;
pub(crate) mod effects;
pub(crate) mod embedded;
pub(crate) mod files;
pub(crate) mod footprint;
pub(crate) mod foreign;
pub(crate) mod hosted;
pub(crate) mod inspection;
pub(crate) mod isolation;
pub(crate) mod logs;
pub(crate) mod machine;
pub(crate) mod or_crash;
pub(crate) mod payloads;
pub(crate) mod shared;
pub mod testing;

use std::borrow::Cow;
use std::fmt;
use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::disk::{DiskError, DiskResult};
use crate::network::{ConnectionId, TransportNeeds};
use crate::node::connections::ConnectionEvent;
use crate::node::context::Context;
use crate::node::files::SyncToken;
use crate::node::hosted::RuntimeSpec;
use crate::util::codec;
use crate::util::id::{NodeId, OpId};

/// The state machine of one host: a value with a few handlers.
///
/// A node does all I/O and reads all clocks through its [`Context`]. Each handler call is atomic,
/// and its effects apply when the handler returns. Disk writes reach the host's cache
/// immediately. Reports show the node's serialized state.
///
/// The smallest node has no clients, timers or options. [`Context`] shows how to add behaviour.
///
/// ```
/// # use seedbed_sim::*;
/// # use serde::{Deserialize, Serialize};
/// #[derive(Serialize)]
/// struct Greeter {
///     heard: VecSet<NodeId>,
/// }
/// #[derive(Clone, Debug, Serialize, Deserialize, Message)]
/// enum Msg {
///     Hello,
/// }
/// impl Node for Greeter {
///     type Service = ();
///     type Message = Msg;
///     type Timer = Never;
///     type Params = ();
///
///     fn boot(ctx: &mut Context<'_, Self>, _: &()) -> Self {
///         ctx.broadcast(Msg::Hello);
///         Greeter { heard: VecSet::new() }
///     }
///     fn on_message(&mut self, _: &mut Context<'_, Self>, from: NodeId, _: Msg) {
///         self.heard.insert(from);
///     }
/// }
/// ```
pub trait Node: Sized + Serialize + 'static {
    /// The client API, or `()` if the protocol has no clients.
    type Service: Service;
    /// The messages that nodes exchange.
    type Message: Message;
    /// A timer's tag. It may carry a value; see [`Context::add_timer`].
    type Timer: Clone + Eq + Debug + Serialize + 'static;
    /// The scenario's `params` object, typed.
    type Params: 'static;

    /// The timer that fires when the host is asked to stop gracefully, like SIGTERM. The node then
    /// keeps running until it calls [`Context::ready_to_stop`], so it must not wait without a
    /// limit. With `None`, a graceful stop runs no further handler.
    const STOP_TIMER: Option<Self::Timer> = None;

    /// The transports that the protocol depends on. Every run provides them, whatever its scenario
    /// says. By default the scenario chooses between datagrams and streams.
    const TRANSPORT: TransportNeeds = TransportNeeds::empty();

    /// Only a runtime for hosted programs sets this.
    #[doc(hidden)]
    const RUNTIME: Option<RuntimeSpec<Self>> = None;

    /// Creates the node at the first boot and at every restart. Only `ctx.disk()` survives a
    /// restart.
    ///
    /// After a process crash, the disk also shows writes that were never synced. Call
    /// [`DiskHandle::sync_before_recovery`](crate::DiskHandle::sync_before_recovery) before relying
    /// on them, or read them with `journal::open`.
    fn boot(ctx: &mut Context<'_, Self>, params: &Self::Params) -> Self;

    /// Handles a message from `from`, which may be this node.
    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Self::Message);

    /// Handles an expired timer. Timers do not repeat. A node without timers can omit this method.
    fn on_timer(&mut self, _ctx: &mut Context<'_, Self>, timer: Self::Timer) {
        panic!("timer {timer:?} fired: implement `Node::on_timer`");
    }

    /// Handles a client request. Call [`Context::reply`] now, in a later call, or never.
    /// The default suits a protocol without clients.
    fn on_request(&mut self, _ctx: &mut Context<'_, Self>, id: OpId, op: Op<Self>) {
        panic!("request {id} {op:?} arrived: implement `Node::on_request`");
    }

    /// Names a timer in traces and explanations, such as `election`. Defaults to its `Debug`
    /// output.
    fn describe_timer(timer: Self::Timer) -> String {
        format!("{timer:?}")
    }

    /// A fingerprint of all state that invariants read. If a call does not change the fingerprint,
    /// invariants skip that call, so idle hosts are cheap. The default, `None`, skips none.
    fn state_fingerprint(&self) -> Option<u64> {
        None
    }

    /// Returns `Some(self.clone())` if the node can be cloned. This only makes the search with
    /// `"order": "adversary"` faster: without a copy, it replays the run for every lookahead.
    fn try_clone(&self) -> Option<Self> {
        None
    }

    /// Handles a broken stream to `peer`. Messages in flight in both directions may be lost, and
    /// so may messages sent since the break. The next message opens a new stream. Never called on a
    /// datagram network.
    fn on_disconnect(&mut self, ctx: &mut Context<'_, Self>, peer: NodeId) {
        let _ = (ctx, peer);
    }

    /// Handles an event on a connection that the node has opened or accepted. See
    /// [`ConnectionCalls`](crate::runtime::net::ConnectionCalls) for an example. A node without
    /// connections can omit this method.
    #[doc(hidden)]
    fn on_connection(
        &mut self,
        _ctx: &mut Context<'_, Self>,
        connection: ConnectionId,
        event: ConnectionEvent<Self::Message>,
    ) {
        panic!("{connection:?} has the event {event:?}: implement `Node::on_connection`");
    }

    /// Handles a failed sync, once per affected file. The data may be lost even if a later sync
    /// succeeds, and the outputs that waited for the sync are dropped. Failed writes return their
    /// error directly instead.
    ///
    /// By default the host reboots. A restart of the process would not help, because the page cache
    /// would still show the lost data.
    fn on_disk_error(&mut self, ctx: &mut Context<'_, Self>, error: DiskError) {
        let _ = error;
        ctx.reboot();
    }

    /// Handles the end of a sync from [`Context::start_sync`] or [`crate::File::start_sync`]. After
    /// an error, the data may be lost even if a later sync succeeds. A node that starts no such
    /// sync can omit this method.
    fn on_synced(&mut self, _ctx: &mut Context<'_, Self>, token: SyncToken, _result: DiskResult) {
        panic!("sync {token:?} has ended: implement `Node::on_synced`");
    }
}

/// The client operations of the node `N`.
pub type Op<N> = <<N as Node>::Service as Service>::Op;
/// The return value of an operation.
pub type Ret<N> = <<N as Node>::Service as Service>::Ret;
/// An item that a node delivers to the layer above, such as a committed log entry.
pub type Item<N> = <<N as Node>::Service as Service>::Item;

/// A message between nodes. `#[derive(Message)]` creates one kind per enum variant.
/// See [`Node`] for an example. For a type of another crate, see [`Foreign`](crate::Foreign) and
/// [`message_kinds!`](crate::message_kinds).
pub trait Message: Clone + Debug + Serialize + DeserializeOwned + 'static {
    /// The names of all kinds, in the order of [`Message::kind`]: lower case with hyphens.
    fn kinds() -> Vec<Cow<'static, str>>;

    /// The length of [`Message::kinds`]. A message that contains this type needs it for every send.
    #[doc(hidden)]
    fn kind_count() -> usize {
        Self::kinds().len()
    }

    /// The index of this message's kind in [`Message::kinds`].
    fn kind(&self) -> usize;

    /// Writes the message's content for traces, explanations and pages. Defaults to its `Debug`
    /// output. With `#[message(display)]`, the derive macro uses `Display` instead.
    ///
    /// Leave out the kind, which an explanation prints before the content. Separate the items by
    /// commas, and begin with the most important one, because an explanation drops items from a
    /// long text.
    ///
    /// ```
    /// # use seedbed_sim::Message;
    /// # use serde::{Deserialize, Serialize};
    /// # use std::fmt;
    /// #[derive(Clone, Debug, Serialize, Deserialize, Message)]
    /// #[message(display)]
    /// struct Accept {
    ///     ballot: u64,
    ///     value: u64,
    /// }
    ///
    /// // An explanation says: n2 receives accept (ballot 3, value 7) from n1
    /// impl fmt::Display for Accept {
    ///     fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    ///         write!(f, "ballot {}, value {}", self.ballot, self.value)
    ///     }
    /// }
    /// ```
    ///
    /// # Errors
    /// Passes on the errors of `f`.
    fn describe(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Debug::fmt(self, f)
    }

    /// Whether this reply accepts or refuses its request. `None` for any other message. Pages mark
    /// the two outcomes. The derive macro takes `#[message(accepts = *granted)]` on a variant.
    fn accepts(&self) -> Option<bool> {
        None
    }

    /// The size on the wire in bytes. Defaults to the length of a compact binary encoding.
    fn size(&self) -> u64 {
        codec::size_of(self)
    }

    /// The digest and the size. The derive macro computes both in one pass, unless `size` is
    /// overridden.
    #[doc(hidden)]
    fn measure(&self) -> (u64, u64) {
        (codec::digest_of(self), self.size())
    }
}

/// The client API of a protocol: its operations and their return values.
///
/// Workloads and history checkers belong to a service. All protocols with the same service
/// therefore get the same tests.
///
/// The macro `service!` writes this implementation for you:
///
/// ```
/// # use seedbed_sim::*;
/// enum Tickets {}
/// impl Service for Tickets {
///     const NAME: &'static str = "tickets";
///     const RETRY: Retry = Retry::SameOperation; // Nodes must deduplicate by `OpId`.
///     type Op = ();
///     type Ret = u64;
///     type Item = Never;
/// }
/// ```
pub trait Service: 'static {
    /// The service's name in scenario files.
    const NAME: &'static str;
    /// An operation.
    type Op: Clone + Debug + Serialize + DeserializeOwned + 'static;
    /// The return value of an operation.
    type Ret: Clone + Debug + Serialize + DeserializeOwned + 'static;
    /// The type of item that nodes pass to [`Context::deliver`].
    type Item: Clone + Debug + Serialize + 'static;
    /// The clients' retry policy.
    const RETRY: Retry = Retry::Never;

    /// Whether this request is a step of an operation that goes on if the step succeeds, as the
    /// `begin` of a transaction is. A client sends the next step without waiting for its `rate`,
    /// and the measures count all the steps as one operation.
    fn is_partial(op: &Self::Op) -> bool {
        let _ = op;
        false
    }

    /// Describes an operation for people, such as `get x`. Defaults to its `Debug` output.
    fn describe_op(op: &Self::Op) -> String {
        format!("{op:?}")
    }

    /// Describes a return value for people. Defaults to its `Debug` output.
    fn describe_ret(ret: &Self::Ret) -> String {
        format!("{ret:?}")
    }

    /// Describes a delivered item for people. The text follows the word "reports", as in "n1
    /// reports index 3 as committed". Defaults to the item's `Debug` output.
    fn describe_item(item: &Self::Item) -> String {
        format!("{item:?}")
    }
}

/// A client's policy for attempts that time out. See [`Service`] for an example.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// No retry: the operation times out and ends `info`. For services that cannot deduplicate
    /// requests.
    Never,
    /// Retries at another host with the same [`OpId`].
    SameOperation,
}

/// The service of a node that has no clients.
impl Service for () {
    const NAME: &'static str = "none";
    type Op = Never;
    type Ret = Never;
    type Item = Never;
}

/// An uninhabited type, for a node without timers or messages, or a service without items. See
/// [`Node`] for an example.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, serde::Deserialize)]
pub enum Never {}

impl Message for Never {
    fn kinds() -> Vec<Cow<'static, str>> {
        Vec::new()
    }

    fn kind(&self) -> usize {
        match *self {}
    }
}

impl fmt::Display for Never {
    fn fmt(&self, _: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {}
    }
}

/// A host's answer to one attempt of an operation. See [`Context::reply`] for an example.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, serde::Deserialize)]
pub enum Answer<R> {
    /// The operation took effect and returned this value. Negative results, such as a failed
    /// compare or a missing key, are also `Done`.
    Done(R),
    /// This attempt will never take effect. The client may try `hint` instead.
    TryElsewhere {
        /// A host to try next, usually the presumed leader.
        hint: Option<NodeId>,
    },
    /// The operation did not take effect, and every other host would reject it too. The client
    /// believes this even after a lost attempt.
    Rejected,
    /// The host cannot tell whether the operation takes effect. That is also the answer to a retry
    /// whose session has expired.
    Unknown,
    /// This attempt returned the value, but the host does not deduplicate retries. If an earlier
    /// attempt may have taken effect, the operation ends `info`.
    DoneWithoutDedup(R),
}

impl<R> Answer<R> {
    /// Applies `change` to the return value.
    pub fn map<T>(self, change: impl FnOnce(R) -> T) -> Answer<T> {
        match self {
            Answer::Done(ret) => Answer::Done(change(ret)),
            Answer::TryElsewhere { hint } => Answer::TryElsewhere { hint },
            Answer::Rejected => Answer::Rejected,
            Answer::Unknown => Answer::Unknown,
            Answer::DoneWithoutDedup(ret) => Answer::DoneWithoutDedup(change(ret)),
        }
    }
}

impl<R: fmt::Display> fmt::Display for Answer<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Done(ret) | Answer::DoneWithoutDedup(ret) => ret.fmt(f),
            Answer::TryElsewhere { hint: Some(host) } => write!(f, "try {host}"),
            Answer::TryElsewhere { hint: None } => f.write_str("try another host"),
            Answer::Rejected => f.write_str("rejected"),
            Answer::Unknown => f.write_str("outcome unknown"),
        }
    }
}
