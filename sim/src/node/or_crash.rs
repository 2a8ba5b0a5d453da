//! [`OrCrash`]: the usual answer to an error of the disk.

use crate::disk::{DiskOperation, DiskResult};
use crate::node::Node;
use crate::node::context::Context;

/// Adds [`or_crash`](OrCrash::or_crash) to the result of a disk operation.
pub trait OrCrash<T> {
    /// Returns the value, or stops this host if the disk has failed.
    ///
    /// Disks fail in generated scenarios, so `unwrap` and `expect` would fail the run. Few
    /// protocols can go on without their disk, and the safe answer is to crash and recover. After
    /// a failed sync, this method [reboots](Context::reboot) the machine, because the page cache
    /// would otherwise keep showing data that the disk has lost.
    ///
    /// After an error the method returns the default value, and the rest of the handler
    /// [has no effect](Context::crash), so you need no early return. That code still runs,
    /// however, and must not panic on the default value. For a value without a default, such as
    /// an open file, write `result.map(Some).or_crash(ctx)`.
    ///
    /// ```
    /// # use seedbed_sim::*;
    /// fn vote<N: Node>(ctx: &mut Context<'_, N>, candidate: NodeId, yes: N::Message) {
    ///     ctx.disk().append("votes", b"term 3").or_crash(ctx);
    ///     ctx.sync();
    ///     ctx.send(candidate, yes); // Leaves only if the vote is durable.
    /// }
    /// ```
    fn or_crash<N: Node>(self, ctx: &mut Context<'_, N>) -> T;
}

impl<T: Default> OrCrash<T> for DiskResult<T> {
    fn or_crash<N: Node>(self, ctx: &mut Context<'_, N>) -> T {
        self.unwrap_or_else(|error| {
            ctx.note(|| format!("stops itself: {error}"));
            match error.operation {
                DiskOperation::Sync => ctx.reboot(),
                _ => ctx.crash(),
            }
            T::default()
        })
    }
}
