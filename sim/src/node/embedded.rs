//! Nesting: a node that embeds another protocol.
//!
//! The embedded protocol gets its own directory, random stream, timers and message kinds. The outer
//! handler receives its replies and deliveries in order. Both protocols append to one effect list.
//! If either protocol syncs, the later outputs of both wait.

use std::borrow::Cow;
use std::ops::Deref;

use serde::{Serialize, Serializer};

use crate::disk::{DiskError, DiskResult};
use crate::network::ConnectionId;
use crate::node::connections::ConnectionEvent;
use crate::node::context::Context;
use crate::node::effects::{Effects, InnerOutput, RawEffect};
use crate::node::files::SyncToken;
use crate::node::{Answer, Item, Message, Node, Ret};
use crate::util::id::OpId;
use crate::util::rng::hash_name;

/// A node that can carry the messages and timers of an embedded protocol `S` inside its own.
///
/// See the example of [`Embedded`].
pub trait Embeds<S: Node>: Node {
    /// Wraps a message of the embedded protocol.
    fn message(message: S::Message) -> Self::Message;
    /// Wraps a timer of the embedded protocol.
    fn timer(timer: S::Timer) -> Self::Timer;
    /// Unwraps a message of the embedded protocol. Returns `None` for other messages.
    fn inner(message: &Self::Message) -> Option<&S::Message>;

    /// Wraps a message of one of [several instances](Embedded::boot_instance).
    fn instance_message(_instance: u32, message: S::Message) -> Self::Message {
        Self::message(message)
    }

    /// Wraps a timer of one of [several instances](Embedded::boot_instance).
    fn instance_timer(_instance: u32, timer: S::Timer) -> Self::Timer {
        Self::timer(timer)
    }
}

/// The message kinds of `M`, prefixed with `directory`: `raft/append-entries`.
pub fn embedded_kinds<M: Message>(directory: &str) -> Vec<Cow<'static, str>> {
    M::kinds().iter().map(|kind| Cow::Owned(format!("{directory}/{kind}"))).collect()
}

/// An output of an embedded protocol to the enclosing node.
///
/// See the example of [`Embedded`].
#[derive(Debug)]
pub enum EmbeddedOutput<S: Node> {
    /// The embedded protocol delivered an item.
    Delivered(Item<S>),
    /// The embedded protocol answered an operation from the enclosing node.
    Replied(OpId, Answer<Ret<S>>),
    /// The embedded protocol accepted an operation at this position. The operation may still be
    /// lost.
    Accepted(OpId, u64),
}

/// An embedded protocol, stored as a field of the enclosing node.
///
/// ```
/// # use seedbed_sim::*;
/// /// Runs any protocol, and passes on its replies.
/// #[derive(serde::Serialize)]
/// struct Proxy<S: Node>(Embedded<S>);
///
/// impl<S: Node> Embeds<S> for Proxy<S> {
///     fn message(message: S::Message) -> S::Message { message }
///     fn timer(timer: S::Timer) -> S::Timer { timer }
///     fn inner(message: &S::Message) -> Option<&S::Message> { Some(message) }
/// }
///
/// fn pass_on<S: Node>(ctx: &mut Context<'_, Proxy<S>>, outputs: Vec<EmbeddedOutput<S>>) {
///     for output in outputs {
///         if let EmbeddedOutput::Replied(id, answer) = output {
///             ctx.answer(id, answer);
///         }
///     }
/// }
///
/// impl<S: Node> Node for Proxy<S> {
///     type Service = S::Service;
///     type Message = S::Message;
///     type Timer = S::Timer;
///     type Params = S::Params;
///
///     fn boot(ctx: &mut Context<'_, Self>, params: &S::Params) -> Self {
///         Proxy(Embedded::boot(ctx, "inner", params).0)
///     }
///
///     fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: S::Message) {
///         let ((), outputs) = self.0.run(ctx, |node, ctx| node.on_message(ctx, from, message));
///         pass_on(ctx, outputs);
///     }
///
///     // `on_timer` and `on_request` forward in the same way.
/// }
///
/// fn lifted<S: Node>(invariant: Box<dyn Invariant<S>>) -> Box<dyn Invariant<Proxy<S>>> {
///     lift(invariant, "inner", |proxy| &proxy.0)
/// }
/// ```
#[derive(Debug)]
pub struct Embedded<S: Node> {
    node: S,
    scratch: Effects<S>,
    namespace: Namespace,
}

#[derive(Debug)]
struct Namespace {
    /// Ends with a slash.
    directory: String,
    /// Identifies the protocol's random stream.
    nest: u64,
    instance: u32,
}

impl<S: Node> Deref for Embedded<S> {
    type Target = S;

    fn deref(&self) -> &S {
        &self.node
    }
}

impl<S: Node> Serialize for Embedded<S> {
    fn serialize<Z: Serializer>(&self, serializer: Z) -> Result<Z::Ok, Z::Error> {
        self.node.serialize(serializer)
    }
}

impl<S: Node> Embedded<S> {
    /// Boots the embedded protocol under `directory` (a plain name such as `raft`). Also returns
    /// the outputs of the boot.
    pub fn boot<N: Embeds<S>>(
        ctx: &mut Context<'_, N>,
        directory: &str,
        params: &S::Params,
    ) -> (Self, Vec<EmbeddedOutput<S>>) {
        Self::boot_instance(ctx, directory, 0, params)
    }

    /// Boots one of several instances of a protocol, each under its own `directory`.
    /// [`Embeds::instance_message`] and [`Embeds::instance_timer`] receive the number `instance`.
    ///
    /// Panics unless the [`Node::TRANSPORT`] of `N` includes that of `S`.
    pub fn boot_instance<N: Embeds<S>>(
        ctx: &mut Context<'_, N>,
        directory: &str,
        instance: u32,
        params: &S::Params,
    ) -> (Self, Vec<EmbeddedOutput<S>>) {
        assert!(
            N::TRANSPORT.contains(S::TRANSPORT),
            "the embedded protocol `{directory}` needs {:?}: add that to `Node::TRANSPORT` of the \
             enclosing node",
            S::TRANSPORT
        );
        let directory = [ctx.directory, directory, "/"].concat();
        let namespace = Namespace { nest: hash_name(&directory), directory, instance };
        let mut scratch = Effects::default();
        let (node, upward) = within(&namespace, &mut scratch, ctx, |ctx| S::boot(ctx, params));
        (Embedded { node, scratch, namespace }, upward)
    }

    /// Runs a handler of the embedded protocol. Returns the handler's result and its outputs, in
    /// order.
    pub fn run<N: Embeds<S>, T>(
        &mut self,
        ctx: &mut Context<'_, N>,
        handle: impl FnOnce(&mut S, &mut Context<'_, S>) -> T,
    ) -> (T, Vec<EmbeddedOutput<S>>) {
        let Embedded { node, scratch, namespace } = self;
        within(namespace, scratch, ctx, |ctx| handle(node, ctx))
    }

    /// The embedded node, for a change that needs no [`Context`].
    pub fn node_mut(&mut self) -> &mut S {
        &mut self.node
    }

    /// Forwards an event to the embedded protocol and returns that protocol's outputs. Returns
    /// `None` if the protocol did not open or accept the connection.
    ///
    /// Panics if the peer has sent a message that [`Embeds::inner`] does not unwrap.
    #[doc(hidden)]
    pub fn connection_event<N: Embeds<S>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        connection: ConnectionId,
        event: &ConnectionEvent<N::Message>,
    ) -> Option<Vec<EmbeddedOutput<S>>> {
        if !ctx.machine.connections()?.is_under(connection, &self.namespace.directory) {
            return None;
        }
        let event = event.clone().map(|message| {
            N::inner(&message).expect("a message of the protocol that owns the connection").clone()
        });
        let ((), upward) = self.run(ctx, |node, ctx| node.on_connection(ctx, connection, event));
        Some(upward)
    }

    /// Forwards the end of a sync to the embedded protocol and returns that protocol's outputs.
    /// Returns `None` if the protocol did not start the sync.
    pub fn synced<N: Embeds<S>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        token: SyncToken,
        result: &DiskResult,
    ) -> Option<Vec<EmbeddedOutput<S>>> {
        let directory = &self.namespace.directory;
        if !ctx.machine.with_disk(|disk| disk.contents_mut().is_under(token.root, directory)) {
            return None;
        }
        let ((), upward) = self.run(ctx, |node, ctx| node.on_synced(ctx, token, result.clone()));
        Some(upward)
    }

    /// Forwards a sync error to the embedded protocol and returns that protocol's outputs. The
    /// forwarded path is relative to the protocol's directory. Returns `None` for a file outside
    /// it.
    pub fn disk_error<N: Embeds<S>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        error: &DiskError,
    ) -> Option<Vec<EmbeddedOutput<S>>> {
        // If the caller is embedded too, the path is already relative to its directory.
        let path = error.path.strip_prefix(&self.namespace.directory[ctx.directory.len()..])?;
        // An embedded protocol sees paths relative to its directory.
        let error = DiskError { path: path.into(), ..error.clone() };
        let ((), upward) = self.run(ctx, |node, ctx| node.on_disk_error(ctx, error));
        Some(upward)
    }
}

/// Calls `handle` with the embedded protocol's context, and collects its outputs.
fn within<N: Embeds<S>, S: Node, T>(
    namespace: &Namespace,
    scratch: &mut Effects<S>,
    ctx: &mut Context<'_, N>,
    handle: impl FnOnce(&mut Context<'_, S>) -> T,
) -> (T, Vec<EmbeddedOutput<S>>) {
    let mut inner = Context {
        me: ctx.me,
        time: ctx.time,
        shared: ctx.shared,
        machine: ctx.machine,
        effects: scratch,
        directory: &namespace.directory,
        nest: namespace.nest,
    };
    let result = handle(&mut inner);
    // The last calls of owned handles must follow the protocol's other effects.
    inner.effects();
    if scratch.list.is_empty() {
        return (result, Vec::new());
    }
    (result, translate(namespace, scratch, ctx))
}

/// Wraps the embedded protocol's effects and appends them to those of the enclosing node.
fn translate<S: Node, N: Embeds<S>>(
    &Namespace { nest, instance, .. }: &Namespace,
    scratch: &mut Effects<S>,
    ctx: &mut Context<'_, N>,
) -> Vec<EmbeddedOutput<S>> {
    let mut upward = Vec::new();
    let watched = ctx.shared.watches_inner;
    let Effects { list, payloads, timers, answers, items, .. } = scratch;
    for mut effect in list.drain(..) {
        let outer = &mut *ctx.effects;
        match &mut effect {
            RawEffect::Send { to, message } => {
                outer.send(*to, N::instance_message(instance, payloads.take(message.payload)));
                continue;
            }
            RawEffect::Broadcast { message } => {
                outer.broadcast(N::instance_message(instance, payloads.take(message.payload)));
                continue;
            }
            RawEffect::Network(call) => {
                let call = call.map(|message| payloads.take(message.payload));
                ctx.push_embedded_call(call, |message| N::instance_message(instance, message));
                continue;
            }
            RawEffect::SetTimer { timer, .. }
            | RawEffect::CancelTimer { timer }
            | RawEffect::Work { timer, .. } => {
                let tag = timers[*timer as usize].clone();
                *timer = outer.keep_timer(N::instance_timer(instance, tag));
            }
            RawEffect::Reply { .. } => {
                let (id, answer) = answers.remove(0);
                if watched {
                    let output = Box::new(EmbeddedOutput::<S>::Replied(id, answer.clone()));
                    outer.add(|| RawEffect::Inner(InnerOutput { nest, output }));
                }
                upward.push(EmbeddedOutput::Replied(id, answer));
                continue;
            }
            RawEffect::Accepted { id, position } => {
                upward.push(EmbeddedOutput::Accepted(*id, *position));
                continue;
            }
            RawEffect::Deliver { item } => {
                let item = items.remove(*item);
                if watched {
                    let output = Box::new(EmbeddedOutput::<S>::Delivered(item.clone()));
                    outer.add(|| RawEffect::Inner(InnerOutput { nest, output }));
                }
                upward.push(EmbeddedOutput::Delivered(item));
                continue;
            }
            RawEffect::Inner(_)
            | RawEffect::Sync(_)
            | RawEffect::Block { .. }
            | RawEffect::Notify(_)
            | RawEffect::Log(_)
            | RawEffect::Digest(_)
            | RawEffect::WorkReported
            | RawEffect::Reached(_)
            | RawEffect::Note(_)
            | RawEffect::Hosted(_)
            | RawEffect::Crash
            | RawEffect::ReadyToStop
            | RawEffect::DiskAt(_)
            | RawEffect::Bookmark(_)
            | RawEffect::Cut { .. }
            | RawEffect::Nothing => {}
        }
        outer.list.push(effect);
    }
    timers.clear();
    upward
}
