//! The deterministic kernel of seedbed. It runs protocol code on virtual hosts in a single-threaded
//! discrete-event simulation of network, clocks and disks.
//!
//! The configuration and the seed fully determine a run. Its [digest](control::Kernel::digest) is
//! the same on every machine, in debug and release builds, and with or without a trace. The kernel
//! depends on no protocol, reads no files, starts no threads and never reads the real clock.
//!
//! | you write | you need |
//! |---|---|
//! | a protocol, its invariants or its workloads | only the root of this crate |
//! | a runtime for hosted programs | also [`runtime`] |
//! | code that sets up a run, injects faults and reads the results | [`control`] |
//!
//! # An echo node
//!
//! Two hosts exchange `Ping` and `Pong` for one simulated second.
//!
//! ```
//! use std::time::Duration;
//!
//! use seedbed_sim::control::{Config, Simulation, Stop};
//! use seedbed_sim::{Context, Message, Node, NodeId, SimTime};
//! use serde::{Deserialize, Serialize};
//!
//! /// The messages that the nodes exchange.
//! #[derive(Clone, Debug, Serialize, Deserialize, Message)]
//! enum EchoMessage {
//!     Ping,
//!     Pong,
//! }
//!
//! /// The node: a value with a few handlers. Reports show its serialized state.
//! #[derive(Serialize)]
//! struct Echo {
//!     pongs: u64,
//! }
//!
//! impl Node for Echo {
//!     type Service = (); // no clients
//!     type Message = EchoMessage;
//!     type Timer = (); // one timer, so it needs no tag
//!     type Params = Duration; // how long to wait before the next ping
//!
//!     fn boot(ctx: &mut Context<'_, Self>, wait: &Duration) -> Self {
//!         if ctx.me() == NodeId::host(0) {
//!             ctx.set_timer((), *wait);
//!         }
//!         Echo { pongs: 0 }
//!     }
//!
//!     fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: ()) {
//!         ctx.broadcast(EchoMessage::Ping);
//!     }
//!
//!     fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: EchoMessage) {
//!         match message {
//!             EchoMessage::Ping => ctx.send(from, EchoMessage::Pong),
//!             EchoMessage::Pong => {
//!                 self.pongs += 1;
//!                 ctx.set_timer((), Duration::from_millis(10));
//!             }
//!         }
//!     }
//! }
//!
//! let run = |seed: u64| {
//!     let mut sim = Simulation::<Echo>::new(Config::new(seed, 2), Duration::from_millis(20));
//!     assert_eq!(sim.run(SimTime::ZERO + Duration::from_secs(1)), Stop::Until);
//!     let echo = sim.view().node(NodeId::host(0)).expect("a host that is up");
//!     (echo.pongs, sim.digest())
//! };
//! let (pongs, digest) = run(7);
//! assert!(pongs > 20, "a round trip takes 2 to 20 ms: {pongs}");
//! assert_eq!(run(7), (pongs, digest), "one seed, one run");
//! assert_ne!(run(8).1, digest);
//! ```
//!
//! [`testing::NodeHarness`] tests a single node without a simulator.
//!
//! # Concepts
//!
//! - A [`Node`] is the state machine on a *host*. It does all I/O through its [`Context`]. One
//!   handler call is atomic. The kernel applies its *effects* when the handler
//!   returns.
//! - A [`Message`] travels between nodes as a datagram or over an ordered stream.
//! - A [`Service`] defines the operations that clients can invoke. Each client runs a [`Workload`]
//!   on its own host and adds [`ClientRecord`]s to the history.
//! - Each host has a [`disk`] and two clocks ([`clock`]). A power failure may lose unsynced writes,
//!   and a process crash leaves them in the page cache. [`Context::sync`] makes earlier writes
//!   durable before later outputs leave the host. [`FileSystem`] offers the same disk to code that
//!   was written for the standard library's files.
//! - A disk may also fail ([`DiskError`]), lose acknowledged writes, corrupt data or slow down.
//! - An [`Invariant`] must always be true and checks each [`Observation`]. A [`Milestone`] is a
//!   state that a run should reach. Both read the simulation through a [`View`].
//! - A node may embed another protocol: [`Embedded`], [`Embeds`], and [`lift`] for its invariants.

// A folder imports only folders that come before it in this order, which
// `xtask/src/repository/layers.rs` checks: util, clock, disk, network, node, check, kernel,
// runtime, control.
mod check;
pub mod clock;
pub mod control;
pub mod disk;
mod kernel;
mod network;
mod node;
pub mod runtime;
mod util;

pub use check::invariant::{
    Invariant, InvariantError, InvariantResult, Observation, Subject, Watch, ensure, invariant,
    state_invariant, violation,
};
pub use check::lift::lift;
pub use check::milestone::{HostValue, Milestone};
pub use check::premise::Premise;
pub use check::view::View;
pub use disk::{
    CrashModel, Cursor, DirEntry, DiskError, DiskErrorKind, DiskResult, DiskView, Metadata,
    OpenFlags,
};
pub use network::TransportNeeds;
pub use node::client::{
    ClientConfig, ClientRecord, ClientView, HistoryEvent, Next, Outcome, Target, Workload,
};
pub use node::context::Context;
pub use node::disk_handle::DiskHandle;
pub use node::embedded::{Embedded, EmbeddedOutput, Embeds, embedded_kinds};
pub use node::files::{File, FileSystem, SyncToken};
pub use node::foreign::Foreign;
#[doc(hidden)]
pub use node::foreign::listed_kinds;
pub use node::logs::LogLevel;
pub use node::or_crash::OrCrash;
pub use node::{Answer, Item, Message, Never, Node, Op, Ret, Retry, Service, testing};
// The library `seedbed` pairs this trait with another derive macro, so it needs the trait alone.
#[doc(hidden)]
pub use node::Message as MessageTrait;
pub use seedbed_derive::Message;
pub use util::distribution::Distribution;
pub use util::id::{NodeId, OpId};
pub use util::rng::{Probability, Rng};
pub use util::time::{LocalTime, SimTime};
pub use util::vec_map::{VecMap, VecSet};
pub use util::{codec, digest, distribution, rng};
