//! The interface for runtimes, which host programs that were not written for seedbed.
//!
//! A runtime is a [`Node`](crate::Node) that stands for a whole operating system. So it needs calls
//! and knowledge with which a protocol could cheat. They are here, and not on its context.
//!
//! | to | use |
//! |---|---|
//! | declare a runtime | [`RuntimeSpec`] |
//! | report a violation, an assertion or an obstacle | [`Runtime`] |
//! | read the true time, or the names of hosts | [`RunView`] |
//! | implement sockets | [`net`] |
//! | implement the system calls on files | [`Inodes`] |
//! | let the user look inside | [`Inspection`] |
//! | let hosts use the same files | [`SharedDisk`] |
//!
//! ```
//! use seedbed_sim::runtime::{RunView, Runtime};
//! use seedbed_sim::{Context, Node};
//!
//! fn on_exit<N: Node>(ctx: &mut Context<'_, N>, code: i32) {
//!     let host = RunView::of(ctx).host_name();
//!     Runtime::of(ctx).violate("no-crashes", format!("{host} has exited with code {code}"));
//! }
//! ```

mod handle;
pub mod net;

pub use self::handle::{RunView, Runtime};
pub use crate::node::assertions::{
    ASSERTIONS, ASSERTIONS_INVARIANT, Assertion, AssertionKind, AssertionOutcome, SourceLocation,
};
pub use crate::node::files::{Inodes, SharedDisk};
pub use crate::node::footprint::Footprint;
pub use crate::node::hosted::CitedCall;
pub use crate::node::hosted::{Activity, PacketFormat, RECOVERS, RuntimeSpec, Startup};
pub use crate::node::inspection::{DiskLayout, HostRequest, Inspection};
pub use crate::node::isolation::{IsolatedJob, Isolation, IsolationError, Obstacle};
pub use crate::node::shared::Halt;
