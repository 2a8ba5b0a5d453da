//! Lets a Rust test run a real program on one of its hosts.
//!
//! The process runtime implements these traits, and the tokio runtime calls them. Neither depends
//! on the other, so a test without programs builds no supervisor.

use std::time::Duration;

use seedbed_sim::{Context, DiskResult, Node, SyncToken};

use crate::netstack::Sockets;

/// Each run of a Rust test has its own process. They share the results of setup commands through
/// the file that this variable names.
pub const SETUP_STORE_VARIABLE: &str = "SEEDBED_SETUP_STORE";

/// The description of a real program.
#[diagnostic::on_unimplemented(
    note = "pass a `seedbed::programs::Command`, which needs the feature `programs` of `seedbed`"
)]
#[doc(hidden)]
pub trait ExternalProgram {
    /// Starts the program at a boot of its host. If that fails, the run ends as unknown.
    fn start<N: Node<Timer: Copy>>(
        &self,
        ctx: &mut Context<'_, N>,
        sockets: &Sockets,
        timers: ProgramTimers<N::Timer>,
    ) -> Box<dyn RunningProgram<N>>;
}

/// The timers that a program sets. It needs a [step](RunningProgram::step) after each.
#[derive(Clone, Copy, Debug)]
pub struct ProgramTimers<T> {
    /// A thread can run.
    pub wake_up: T,
    /// A check of its health is due.
    pub health: T,
}

/// One boot of a real program. Dropping it kills the program.
pub trait RunningProgram<N: Node> {
    /// Runs it until it waits, and judges its exit. Returns its new log lines, which the trace
    /// already has. The caller then flushes the sockets.
    fn step(&mut self, ctx: &mut Context<'_, N>, sockets: &mut Sockets) -> Vec<String>;

    /// Its state after the latest step.
    fn status(&self) -> &ProgramStatus;

    /// Takes the arguments of [`Node::on_synced`]. The program then needs a step.
    fn on_synced(&mut self, token: SyncToken, result: DiskResult);

    /// Sends the stop signal in the next step. Returns the time after which the caller kills it.
    fn begin_stop(&mut self) -> Duration;
}

/// The state of a [`RunningProgram`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProgramStatus {
    /// It is not ready, for this reason.
    Starting(String),
    /// It serves requests.
    Ready,
    /// It has done its work, or has obeyed the stop signal.
    Ended,
    /// It has exited, and its host must boot again.
    Restarting,
}
