//! seedbed runs distributed systems on simulated hosts, injects faults, and replays every failure
//! exactly. You can test async code that already exists, or write a protocol as a state machine.
//!
//! # Test async code
//!
//! With the feature `tokio`, a [test](macro@test) starts hosts that run your unmodified code on the
//! real tokio. The seed decides all latencies and schedules, and what a crash leaves on a disk.
//!
//! ```
//! use seedbed::tokio::{Result, Sim};
//! use tokio::io::{AsyncReadExt, AsyncWriteExt};
//! use tokio::net::{TcpListener, TcpStream};
//!
//! async fn serve() -> Result {
//!     let listener = TcpListener::bind("0.0.0.0:80").await?;
//!     loop {
//!         let (mut client, _) = listener.accept().await?;
//!         client.write_u8(7).await?;
//!     }
//! }
//!
//! async fn ask() -> Result<u8> {
//!     Ok(TcpStream::connect("server:80").await?.read_u8().await?)
//! }
//!
//! #[seedbed::test(seeds = 20)]
//! async fn the_server_answers_after_a_crash(sim: Sim) -> Result {
//!     sim.host("server", serve).await;
//!     sim.crash("server");
//!     sim.restart("server").await;
//!     assert_eq!(sim.client("alice", ask()).await?, 7);
//!     Ok(())
//! }
//! ```
//!
//! The module [`tokio`] has the faults, and the check of linearizability.
//!
//! # Write a protocol
//!
//! A [`Node`] is the memory of one host, with a handler for each kind of event. In this one, the
//! first host keeps a register on its disk. The sweep generates clients and faults from each seed,
//! and checks that the clients saw a linearizable history.
//!
//! ```
//! use seedbed::models::{Register, RegisterOp, RegisterRet};
//! use seedbed::prelude::*;
//!
//! service!(pub Cell = "cell": RegisterOp<u64> => RegisterRet<u64>, display);
//!
//! impl TestableService for Cell {
//!     fn workloads() -> Vec<WorkloadKind<Self>> {
//!         vec![WorkloadKind::from_fn("mixed", "reads and writes", Target::Any, |client| {
//!             match client.rng.below(2) {
//!                 0 => RegisterOp::Read,
//!                 _ => RegisterOp::Write(client.unique()),
//!             }
//!         })]
//!     }
//!
//!     fn checks() -> Vec<CheckKind<Self>> {
//!         vec![CheckKind::linearizable(Register::new(0))]
//!     }
//! }
//!
//! #[derive(Serialize)]
//! struct Keeper {
//!     value: u64,
//! }
//!
//! impl Node for Keeper {
//!     type Service = Cell;
//!     type Message = Never;
//!     type Timer = Never;
//!     type Params = ();
//!
//!     // This runs at the first boot, and again after each crash.
//!     fn boot(ctx: &mut Context<'_, Self>, _: &()) -> Self {
//!         let mut log = journal::open(&mut ctx.disk(), "log").or_crash(ctx);
//!         Keeper { value: log.pop().unwrap_or(0) }
//!     }
//!
//!     fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: RegisterOp<u64>) {
//!         let first = ctx.members()[0];
//!         if ctx.me() != first {
//!             return ctx.try_elsewhere(id, Some(first));
//!         }
//!         let result = match op {
//!             RegisterOp::Read => RegisterRet::Value(self.value),
//!             RegisterOp::Write(value) => {
//!                 self.value = value;
//!                 journal::append(&mut ctx.disk(), "log", &value).or_crash(ctx);
//!                 RegisterRet::Done
//!             }
//!             RegisterOp::CompareAndSet(..) => return ctx.reject(id),
//!         };
//!         // The reply leaves when the disk has finished. Without this line, the sweep fails.
//!         ctx.sync();
//!         ctx.reply(id, result);
//!     }
//!
//!     fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Never) {}
//! }
//!
//! impl Protocol for Keeper {
//!     const INFO: ProtocolInfo = ProtocolInfo::new("keeper", "a register on one host");
//! }
//!
//! // Put this line into a `#[test]`.
//! sweep_protocol::<Keeper>().seeds(20).assert_passes();
//! ```
//!
//! From here, [`properties`] has the invariants that are checked after every event, and
//! [`contract`] says which faults a protocol must tolerate. With the feature `cli`, the function
//! [`main`] gives your package the commands `run`, `sweep`, `replay` and `shrink`. The command
//! `seedbed new NAME` writes such a package for you.
//!
//! # Features
//!
//! No feature is on by default, so a package builds only what it names.
//!
//! | feature | adds |
//! |---|---|
//! | `tokio` | the attribute [`test`](macro@test) and the module [`tokio`] |
//! | `programs` | also the module [`programs`], with which a test starts a real server |
//! | `compose` | also the services of a Compose file |
//! | `proptest` | `tokio`, and `tokio::draw`, which takes inputs from the strategies of proptest |
//! | `pages` | a failed test writes its page, in place of a trace for `seedbed report` |
//! | `library` | the built-in scenarios, which [`sweep`] then finds by name |
//! | `cli` | `pages`, `library`, and the function [`main`] with the commands and the plots |
//! | `play` | `cli`, and the command `play`, which shows your protocol in the browser |
//! | `serve` | `cli`, and the command `serve`, which runs your protocol as real processes |
//! | `search` | scenarios with a `search` over schedules |
//!
//! # Other packages
//!
//! `seedbed-services` has ready-made workloads and checks for logs, key/value stores and other
//! common APIs. To include built-in protocols, depend on their package, such as `seedbed-raft`, and
//! call [`Registry::with_family`]. `seedbed-checkers` checks histories without the simulator.
//!
//! This library sets no global allocator. Runs allocate a lot, so the packages that `seedbed new`
//! writes use `mimalloc`.

// The text above names the items of all features, whichever of them are on.
#![cfg_attr(
    not(all(feature = "cli", feature = "programs")),
    allow(rustdoc::broken_intra_doc_links)
)]

#[cfg(feature = "cli")]
mod cli;
#[cfg(feature = "proptest")]
mod inputs;
#[doc(hidden)]
pub mod internal;
pub mod prelude;
#[cfg(feature = "programs")]
pub mod programs;
mod registry;
mod sweep;
#[cfg(feature = "tokio")]
pub mod tokio;

#[doc(inline)]
pub use seedbed_common::{
    BugInfo, OptionsError, Protocol, ProtocolInfo, RoleKind, Status, bugs,
    generate::RandomKind,
    options, planted,
    units::{Nanos, Size},
};
#[doc(inline)]
pub use seedbed_derive::MessageOfSeedbed as Message;
/// Runs an async function as a simulation test, once for each seed. This needs the feature `tokio`.
///
/// ```
/// use seedbed::tokio::{Result, Sim};
///
/// #[seedbed::test(seeds = 10, disk_latency = "2ms")]
/// async fn each_host_has_its_own_disk(sim: Sim) -> Result {
///     sim.client("alice", tokio::fs::write("/data/note", "hello")).await?;
///     assert!(sim.client("bob", tokio::fs::read("/data/note")).await.is_err());
///     Ok(())
/// }
/// ```
///
/// The function may take a [`Sim`](tokio::Sim), and may return a `Result<()>`. The test
/// stops at the first failing seed. Outside Linux with glibc, it is ignored.
///
/// # Arguments
///
/// - `seeds = 100` is the number of runs, and the variable `SEEDBED_SEEDS` overrides it. The
///   default is 100, or 500 for the flavor `"multi_thread"`.
/// - `limit = "10min"` is the simulated time within which the test must return.
/// - `hosts = 32` is the most hosts that the test may add, including those of clients.
/// - `flavor = "current_thread"` is the runtime of each host, which then has a `LocalSet`. With
///   `"multi_thread"`, the seed looks for races between tasks, which needs `opt-level = 0` for the
///   test's package.
/// - `worker_threads = 2` sets the number of workers, and implies `"multi_thread"`.
/// - `stall_max = "10ms"` is the longest time for which the seed stalls a thread. A test that
///   asserts exact times needs `"0s"`.
///
/// Those are the defaults. The other arguments change the simulated machines:
///
/// - `latency = "1ms..10ms"` is the time that a packet takes, as one value or a range.
/// - `disk_latency = "2ms"` is the same for a sync, or a read from the device.
/// - `disk_capacity = "1MiB"` limits the size of each disk.
/// - `file_system = "ext4"` chooses the rules by which the names of files become durable, in place
///   of the stricter `"posix"`.
/// - `set = "network.loss=1%"` sets any other field of a scenario, and may repeat.
#[cfg(feature = "tokio")]
#[doc(inline)]
pub use seedbed_derive::simulation_test as test;
#[doc(inline)]
pub use seedbed_sim::{
    Context, Foreign, LocalTime, LogLevel, MessageTrait as Message, Never, Node, NodeId, OpId,
    Probability, Rng, SimTime, TransportNeeds, message_kinds,
};

#[cfg(feature = "cli")]
pub use crate::cli::main;
pub use crate::registry::Registry;
pub use crate::sweep::{Sweep, sweep, sweep_protocol};

/// What clients ask of a protocol, and how their results are checked after the run.
///
/// [`service!`](clients::service) names the types of operations and results.
/// [`TestableService`](clients::TestableService) then lists the workloads that choose operations,
/// and the checks that judge their history.
pub mod clients {
    #[doc(inline)]
    pub use seedbed_common::{
        CheckKind, ClientCall, ClientState, TestableService, WorkloadKind, service,
    };
    #[doc(inline)]
    pub use seedbed_sim::{Answer, Outcome, Retry, Service, Target};
}

/// The faults that a protocol tolerates, and what it then guarantees.
///
/// [`Protocol::contract`] returns the [`Contract`](contract::Contract). Generated scenarios stay
/// within it, and a written scenario that exceeds it has to say so.
pub mod contract {
    #[doc(inline)]
    pub use seedbed_common::{
        Backlog, BeyondTolerance, Circumstance, ClockTolerance, Contract, Guarantee, PropertySet,
        Tolerance, Waiver, default_contract,
    };
}

/// State that survives a crash.
///
/// Most nodes keep a log of records with [`journal`](disk::journal), make it durable with
/// [`Context::sync`], and answer errors with [`or_crash`](disk::OrCrash::or_crash). Code that needs
/// open files and directories uses [`Context::file_system`] instead.
pub mod disk {
    #[doc(inline)]
    pub use seedbed_sim::{
        DirEntry, DiskError, DiskErrorKind, DiskHandle, DiskResult, DiskView, File, FileSystem,
        Metadata, OpenFlags, OrCrash, SyncToken, disk::DiskOperation,
    };

    /// A write-ahead log of checksummed records. A crash may lose records at the end of the file,
    /// but only unsynced ones.
    ///
    /// ```
    /// use seedbed::prelude::*;
    ///
    /// fn next_term<N: Node>(ctx: &mut Context<'_, N>) -> u64 {
    ///     let mut terms: Vec<u64> = journal::open(&mut ctx.disk(), "terms").or_crash(ctx);
    ///     let term = terms.pop().unwrap_or(0) + 1;
    ///     journal::append(&mut ctx.disk(), "terms", &term).or_crash(ctx);
    ///     ctx.sync(); // `append` does not sync.
    ///     term
    /// }
    /// ```
    pub mod journal {
        #[doc(inline)]
        pub use seedbed_common::parts::journal::{JournalFile, append, inspect, open};
    }
}

/// A node that contains another protocol, as a key/value store contains Raft.
pub mod embed {
    #[doc(inline)]
    pub use seedbed_sim::{Embedded, EmbeddedOutput, Embeds, lift};
}

/// The hosts, networks and faults that a seed may choose for a protocol.
///
/// [`Protocol::generated_fields`] returns a [`Declaration`](generate::Declaration), and the
/// functions here leave its values to the seed.
///
/// ```
/// use seedbed::generate::{Declaration, between, one_of};
/// use seedbed::{RandomKind, prelude::json};
///
/// let declaration = Declaration::new()
///     .nodes(one_of([3, 5]))
///     .network(json!({ "loss": between("0%", "2%") }))
///     .without_faults([RandomKind::BitRot], "the protocol has no files");
/// ```
pub mod generate {
    #[doc(inline)]
    pub use seedbed_common::generate::{Declaration, between, maybe, one_of, some_of};
}

/// Specifications of common objects, against which a history is checked for linearizability.
///
/// A protocol passes one to [`CheckKind::linearizable`](clients::CheckKind::linearizable), and a
/// tokio test to `Sim::history`. For another kind of object, implement [`Model`](models::Model).
pub mod models {
    #[doc(inline)]
    pub use seedbed_checkers::models::{
        Append, Counter, CounterOp, CounterRet, Keyed, KeyedOp, Kv, KvOp, KvRet, Lock, LockOp,
        LockRet, Model, Queue, QueueOp, Register, RegisterOp, RegisterRet, Set, SetOp, SetRet,
        Stack, StackOp, TakeRet, Transition, VersionedKv, VersionedKvOp, VersionedKvRet,
    };
}

/// Drawings of a node's state, which [`Protocol::view`] returns for pages and the playground.
pub mod pictures {
    #[doc(inline)]
    pub use seedbed_common::{Picture, Shape, Tile, TileState};
}

/// What must hold after every event of a run, and what a run should reach.
///
/// [`Protocol::properties`] lists them. An [`invariant`](properties::invariant) looks at events,
/// such as a message that leaves a host, and a [`state_invariant`](properties::state_invariant)
/// looks at the nodes.
pub mod properties {
    #[doc(inline)]
    pub use seedbed_common::{
        Exemption, ExemptionKind, Measure, NamedSelector, Properties, RunTotals,
    };
    #[doc(inline)]
    pub use seedbed_sim::{
        HostValue, Invariant, InvariantError, InvariantResult, Milestone, Observation, Premise,
        View, Watch, ensure, invariant, state_invariant, violation,
    };
}
