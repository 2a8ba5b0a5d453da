//! The MapReduce lab (Dean and Ghemawat 2004). A student implements [`Participant`] for the
//! coordinator and for the workers, and [`MapReduceLab`] runs them.

mod checks;
mod context;
mod files;
mod job;
mod node;

use std::fmt::Debug;

use seedbed_sim::{Message, NodeId};
use serde::Serialize;

pub use context::JobContext;
pub use job::{output_name, partition};
pub use node::MapReduceLab;

/// The coordinator or a worker.
///
/// A handler takes the time of its calls to `map`, `reduce`, `write` and `rename`. The participant
/// handles nothing else meanwhile, and a crash can fall into any of those calls.
pub trait Participant: Sized + Serialize + 'static {
    /// The messages: an enum with `#[derive(Message)]`. Both participants use the same type.
    type Message: Message;
    /// The names of the timers. Both participants use the same type.
    type Timer: Clone + Eq + Debug + Serialize + 'static;

    /// Creates the participant, at the first start and after each crash.
    fn boot(ctx: &mut JobContext<'_, Self>) -> Self;

    /// Handles a message.
    fn on_message(&mut self, ctx: &mut JobContext<'_, Self>, from: NodeId, message: Self::Message);

    /// Handles a timer that has fired.
    fn on_timer(&mut self, ctx: &mut JobContext<'_, Self>, timer: Self::Timer);
}
