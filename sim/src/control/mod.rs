//! The controls of a run, for the scenario runner and for tests that drive the kernel themselves.
//!
//! Create a [`Simulation`] from a [`Config`], and call [`Kernel::run`] in a loop. Each [`Stop`]
//! returns control to the caller. The documentation of `seedbed_sim` has an example.
//!
//! | to | use |
//! |---|---|
//! | stop at a time or a condition | [`Kernel::wake_at`], [`Kernel::watch`] |
//! | start and end a [`KernelFault`] | [`Kernel::inject`], [`Kernel::release`], [`Kernel::heal`] |
//! | run workloads | [`ClientDriver`], [`ClientProgress`] |
//! | pass one operation to a host | [`OperatorDriver`], [`OperatorView`] |
//! | move single messages and timers | [`ManualDriver`], [`ManualView`] |
//! | choose every delivery | [`ScheduleDriver`], [`ScheduleView`] |
//! | see every event | [`Tracer`], [`Observer`] |
//! | look at files and programs | [`Inspector`] |
//! | read the results | [`Violation`], [`MilestoneLog`], [`MessageCounts`], [`NetworkView`] |
//!
//! A fault *holds* its links or its host until it is released. The kernel has no selectors, random
//! faults or verdicts: the caller chooses the faults and checks the histories.

pub use crate::check::milestone::MilestoneTimes;
pub use crate::check::observer::{Observer, ObserverEvent};
pub use crate::disk::{DiskFault, FailureMode, FileSystemKind, Rate, SpaceLimit};
pub use crate::kernel::activity::TrafficMark;
pub use crate::kernel::counters::MessageCounts;
pub use crate::kernel::simulation::{
    RESTARTED, STREAM_BROKEN, Simulation, UNSYNCED_DATA_KEPT, UNSYNCED_DATA_LOST,
};
pub use crate::kernel::trace::{MessageFate, OutcomeKind, TraceEntry, TraceEvent, Tracer};
pub use crate::kernel::{
    ClientDriver, ClientProgress, ClockFault, Condition, ConvergenceTimes, CrashPoint, CrashTiming,
    FastWorld, Input, InputEvent, Inspector, Kernel, KernelFault, LateResult, ManualDriver,
    ManualView, MilestoneLog, NODE_PANICKED, NetworkView, OperatorDriver, OperatorView,
    Outstanding, PassedPoint, PendingMessage, ProgramReports, ScheduleDriver, ScheduleView,
    StepEvent, StepWatcher, Stop, Submission, Taken, TrafficSample, UnfinishedClient,
    UnsentOperation, Violation, panic_message,
};
pub use crate::network::{
    BusyPeriod, CLIENT_REPLY, CLIENT_REPLY_KIND, CLIENT_REQUEST, CLIENT_REQUEST_KIND, Capacity,
    ConnectionTimeouts, LinkConfig, LinkFilter, Links, MessageAction, MessageRule, NetworkConfig,
    NodeSet, PortFilter, Shaping, SwitchPortsConfig, Transport, ZonesConfig,
};
pub use crate::node::address_book::DnsFault;
pub use crate::node::client::{AnyWorkload, OperationCounts};
pub use crate::node::config::{Config, Cpu, DiskConfig, HostConfig, Limits};
pub use crate::node::logs::LogLine;
pub use crate::node::shared::Buggify;
pub use crate::util::debug_tree::DebugTree;
pub use crate::util::host_names::HostNames;
pub use crate::util::id::HoldId;
pub use crate::util::limit::Limit;
pub use crate::util::value::Value;
