//! The trait [`Program`], and the macros that turn a program into a node.

use seedbed_sim::Node;
use seedbed_sim::sockets::Payload;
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
/// use seedbed_tokio::{Host, Program, Result, hosted};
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
                const WAKE_TIMER: Option<Self::Timer> = Some(plumbing::HostTimer::WakeUp);
                const RUNTIME_INVARIANTS: &'static [(&'static str, &'static str)] =
                    &[plumbing::EXIT_INVARIANT];
                const TRANSPORT: kernel::TransportNeeds = kernel::sockets::Sockets::TRANSPORT;
                const ISOLATION: Option<kernel::Isolation> = Some(plumbing::ISOLATION);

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
                    connection: kernel::ConnectionId,
                    event: kernel::ConnectionEvent<Self::Message>,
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

/// Declares a protocol from one async function for each role. The [crate](crate) has an example.
///
/// Each function takes a [`Host`](crate::Host) and returns a [`Result`](crate::Result). A role's
/// name resolves to the addresses of its hosts. The protocol's name is that of the type.
///
/// The role `client` is special. Its function must return `Ok`, and an error fails the run like a
/// panic. The milestone `clients-done` holds once all clients have returned. A run that has not
/// reached it 60 s after its end fails. Any other role must keep running.
#[macro_export]
macro_rules! programs {
    ($visibility:vis $name:ident { $($role:ident => $main:path),+ $(,)? }) => {
        /// The state of a host.
        #[derive(Debug, Default)]
        $visibility struct $name($crate::plumbing::Progress);

        $crate::hosted!($name);

        const _: () = {
            use $crate::plumbing::{self as plumbing, common, serde, sim as kernel};

            impl serde::Serialize for $name {
                fn serialize<S>(&self, to: S) -> ::std::result::Result<S::Ok, S::Error>
                where
                    S: serde::Serializer,
                {
                    serde::Serialize::serialize(&self.0, to)
                }
            }

            impl $crate::Program for $name {
                async fn main(host: $crate::Host<Self>) -> $crate::Result {
                    let result = match host.role() {
                        $(stringify!($role) => $main(host.clone()).await,)+
                        other => panic!("unknown role `{other}`"),
                    };
                    plumbing::conclude(&host, result, $name).await
                }
            }

            impl common::Protocol for $name {
                const INFO: common::ProtocolInfo = common::ProtocolInfo {
                    roles: &[$((stringify!($role), concat!("runs `", stringify!($main), "`"))),+],
                    ..common::ProtocolInfo::new(stringify!($name), "")
                };

                fn properties(_: &()) -> common::Properties<Self> {
                    common::Properties {
                        invariants: plumbing::clients_return(&[$(stringify!($role)),+]),
                        milestones: vec![plumbing::clients_done(|node: &Self| &node.0)],
                        ..common::Properties::default()
                    }
                }

                fn check_roles(
                    _: &(),
                    count: &dyn Fn(&str) -> u64,
                ) -> ::std::result::Result<(), String> {
                    plumbing::check_roles(&[$(stringify!($role)),+], count)
                }

                fn generated_fields(_: &()) -> common::generate::Declaration {
                    plumbing::generated_fields(&[$(stringify!($role)),+])
                }
            }
        };
    };
}
