//! The trait [`Program`], and the macro that turns a program into a node.

use seedbed_sim::Node;
use seedbed_sim::runtime::net::Payload;
use tokio::runtime::Builder;

use crate::plumbing::HostTimer;
use crate::{Decoder, Host, Packet};

/// Any error of a program.
pub type Error = Box<dyn std::error::Error + Send + Sync>;

/// The result of a program's `main`.
pub type Result<T = ()> = std::result::Result<T, Error>;

/// Async code that runs on every host.
///
/// The implementing type is the state that the program [publishes](Host::publish). Invariants,
/// selectors and pages see only that. [`hosted!`](crate::hosted) makes the type a [`Node`], and it
/// then implements `Protocol` like any other.
///
/// ```
/// use seedbed::prelude::*;
/// use seedbed::tokio::Result;
/// use seedbed_tokio::{Host, Program, hosted};
///
/// #[derive(Default, Serialize)]
/// struct Boots {
///     count: usize,
/// }
///
/// hosted!(Boots);
///
/// impl Program for Boots {
///     async fn main(host: Host<Boots>) -> Result {
///         let earlier = tokio::fs::read("/data/boots").await.unwrap_or_default();
///         tokio::fs::write("/data/boots", [&earlier[..], b"."].concat()).await?;
///         host.publish(Boots { count: earlier.len() + 1 });
///         std::future::pending().await
///     }
/// }
///
/// impl Protocol for Boots {
///     const INFO: ProtocolInfo = ProtocolInfo::new("boots", "counts its boots");
///
///     fn properties(_: &()) -> Properties<Boots> {
///         let bounded = state_invariant::<Boots>("bounded", "at most 9 boots", |host, node, _| {
///             ensure(node.count <= 9, || format!("{host} has booted {} times", node.count))
///         });
///         Properties { invariants: vec![bounded], ..Properties::default() }
///     }
/// }
/// ```
pub trait Program: Node<Message = Packet<Self>, Timer = HostTimer> + Default {
    /// The message kinds that counters, plots and faults distinguish. See [`Program::kind_of`].
    const KINDS: &'static [&'static str] = &["data"];

    /// Whether the program recognises a repeated operation by its id, and executes it only once.
    ///
    /// The clients of services such as `kv` repeat an operation that has no answer. By default, no
    /// host receives such a repetition, unless the earlier attempt was refused. Set this to test
    /// the program's own deduplication.
    const DEDUPLICATES: bool = false;

    /// Runs at every boot. If it returns, the process exits. That violates `keeps-running`, except
    /// in a graceful stop. A panic in any task or thread violates `node-panicked`. If an error of
    /// the disk explains the end, the host restarts the program instead.
    fn main(host: Host<Self>) -> impl Future<Output = Result>;

    /// The runtime for [`Program::main`]. The default has one thread. All drivers get enabled.
    fn runtime(params: &Self::Params) -> Builder {
        let _ = params;
        Builder::new_current_thread()
    }

    /// The index in [`Program::KINDS`] of a datagram, or of the bytes of one write. TCP keeps no
    /// message boundaries, so the bytes may begin in the middle of a message.
    fn kind_of(payload: &Payload) -> usize {
        let _ = payload;
        0
    }

    /// Creates the decoder for one direction of a connection, given its first bytes. Each datagram
    /// gets a decoder of its own. With `None`, pages show HTTP/1, HTTP/2 and text as such, and
    /// other bytes by their number.
    fn decoder(first: &Payload) -> Option<Box<dyn Decoder>> {
        let _ = first;
        None
    }
}

/// Implements `Node` for a [`Program`], which has an example.
///
/// `hosted!(Store, service = Kv, params = StoreParams)` also names its service and its options.
/// Each of them defaults to `()`.
#[macro_export]
macro_rules! hosted {
    (@or_unit) => { () };
    (@or_unit $type:ty) => { $type };
    ($program:ty $(, service = $service:ty)? $(, params = $params:ty)? $(,)?) => {
        const _: () = {
            use $crate::plumbing::{self as plumbing, Event as HostEvent, sim as kernel};

            impl kernel::Node for $program {
                type Service = $crate::hosted!(@or_unit $($service)?);
                type Params = $crate::hosted!(@or_unit $($params)?);
                type Message = $crate::Packet<Self>;
                type Timer = plumbing::HostTimer;
                const STOP_TIMER: Option<Self::Timer> = Some(plumbing::HostTimer::Stop);
                const TRANSPORT: kernel::TransportNeeds = plumbing::Sockets::TRANSPORT;
                const RUNTIME: Option<kernel::runtime::RuntimeSpec<Self>> =
                    Some(plumbing::runtime_spec());

                fn boot(ctx: &mut kernel::Context<'_, Self>, params: &Self::Params) -> Self {
                    plumbing::boot(ctx, Clone::clone(params))
                }

                #[inline(always)]
                fn on_message(
                    &mut self,
                    ctx: &mut kernel::Context<'_, Self>,
                    _: kernel::NodeId,
                    packet: Self::Message,
                ) {
                    plumbing::handle(self, ctx, HostEvent::Datagram(packet));
                }

                #[inline(always)]
                fn on_connection(
                    &mut self,
                    ctx: &mut kernel::Context<'_, Self>,
                    connection: kernel::runtime::net::ConnectionId,
                    event: kernel::runtime::net::ConnectionEvent<Self::Message>,
                ) {
                    plumbing::handle(self, ctx, HostEvent::Connection(connection, event));
                }

                #[inline]
                fn on_timer(&mut self, ctx: &mut kernel::Context<'_, Self>, timer: Self::Timer) {
                    plumbing::handle(self, ctx, HostEvent::Timer(timer));
                }

                fn on_request(
                    &mut self,
                    ctx: &mut kernel::Context<'_, Self>,
                    id: kernel::OpId,
                    op: kernel::Op<Self>,
                ) {
                    plumbing::handle(self, ctx, HostEvent::Request(id, op));
                }

                fn on_synced(
                    &mut self,
                    ctx: &mut kernel::Context<'_, Self>,
                    token: kernel::SyncToken,
                    result: kernel::DiskResult,
                ) {
                    plumbing::handle(self, ctx, HostEvent::Synced(token, result));
                }

                fn describe_timer(timer: Self::Timer) -> String {
                    timer.name().to_owned()
                }
            }
        };
    };
}
