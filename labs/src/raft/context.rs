//! The calls through which a server acts.

use std::any::type_name;
use std::fmt;
use std::time::Duration;

use seedbed_sim::{NodeId, Rng, codec};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Raft;
use super::service::Applied;

/// A call that takes effect when the handler has returned and its state is on the disk.
pub(crate) enum RaftOutput<R: Raft> {
    Send { to: NodeId, message: R::Message },
    SetTimer { timer: R::Timer, after: Duration },
    CancelTimer(R::Timer),
    Apply(Applied),
    Note(String),
}

/// A server's access to the world.
///
/// The calls of one handler take effect together, after it has returned. The state of
/// [`RaftContext::save`] reaches the disk first, wherever the call stands in the handler.
pub struct RaftContext<'a, R: Raft> {
    pub(crate) me: NodeId,
    pub(crate) servers: &'a [NodeId],
    pub(crate) now: Duration,
    pub(crate) rng: &'a mut Rng,
    /// The content of the server's file. It is empty before the first save.
    pub(crate) saved: &'a mut Vec<u8>,
    pub(crate) has_saved: bool,
    pub(crate) outputs: Vec<RaftOutput<R>>,
}

impl<R: Raft> fmt::Debug for RaftContext<'_, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RaftContext").field("me", &self.me).finish_non_exhaustive()
    }
}

impl<R: Raft> RaftContext<'_, R> {
    /// This server.
    pub fn me(&self) -> NodeId {
        self.me
    }

    /// All other servers. The list never changes.
    pub fn peers(&self) -> Vec<NodeId> {
        self.servers.iter().copied().filter(|server| *server != self.me).collect()
    }

    /// The time on this server's clock. Only differences within one boot have a meaning.
    pub fn now(&self) -> Duration {
        self.now
    }

    /// A random duration between `low` and `high`.
    pub fn random_duration(&mut self, low: Duration, high: Duration) -> Duration {
        self.rng.duration(low, high)
    }

    /// Sends a message. The network may lose, delay, reorder or duplicate it.
    pub fn send(&mut self, to: NodeId, message: R::Message) {
        self.outputs.push(RaftOutput::Send { to, message });
    }

    /// Makes the timer fire once. If it is already set, the new time replaces the old one.
    pub fn set_timer(&mut self, timer: R::Timer, after: Duration) {
        self.outputs.push(RaftOutput::SetTimer { timer, after });
    }

    /// Stops the timer, if it is set.
    pub fn cancel_timer(&mut self, timer: R::Timer) {
        self.outputs.push(RaftOutput::CancelTimer(timer));
    }

    /// Replaces the persistent state. A crash leaves either the old or the new state.
    pub fn save<T: Serialize>(&mut self, state: &T) {
        *self.saved = codec::encode(state);
        self.has_saved = true;
    }

    /// The state of the last [`RaftContext::save`], or `None` if there was none.
    ///
    /// # Panics
    /// If `T` is not the type that was saved.
    #[track_caller]
    pub fn load<T: DeserializeOwned>(&self) -> Option<T> {
        if self.saved.is_empty() {
            return None;
        }
        match codec::decode(self.saved) {
            Ok(state) => Some(state),
            Err(error) => panic!("the saved state is not a `{}`: {error}", type_name::<T>()),
        }
    }

    /// Passes a committed command to the state machine.
    pub fn apply(&mut self, index: u64, command: String) {
        self.outputs.push(RaftOutput::Apply(Applied::Command { index, command }));
    }

    /// Replaces the state of the state machine with a snapshot of all commands up to `index`.
    pub fn apply_snapshot(&mut self, index: u64, data: String) {
        self.outputs.push(RaftOutput::Apply(Applied::Snapshot { index, data }));
    }

    /// Adds a line to this step on the page of a failure. Use it in place of `println!`.
    pub fn note(&mut self, text: impl Into<String>) {
        self.outputs.push(RaftOutput::Note(text.into()));
    }
}
