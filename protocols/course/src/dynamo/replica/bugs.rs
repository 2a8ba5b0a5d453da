//! The code of Dynamo's planted bugs that concern the ring and handoff.

use seedbed_services::kv::Text;
use seedbed_sim::{Context, DiskResult, NodeId, VecSet};

use super::{HintKey, RingStore, Storage};

/// The state that planted bugs need. It stays empty without them.
#[derive(Debug, Default)]
pub(super) struct BugState {
    handoffs_tried: VecSet<NodeId>,
}

impl BugState {
    /// `handoff-tried-once`: records an attempt, and returns whether there was an earlier one.
    pub(super) fn has_tried_handoff(&mut self, home: NodeId) -> bool {
        !self.handoffs_tried.insert(home)
    }
}

/// `hint-deleted-when-sent`: if the message is lost, so are these copies.
pub(super) fn delete_hints<S: RingStore>(
    storage: &mut Storage<S>,
    ctx: &mut Context<'_, S>,
    home: NodeId,
    rows: &[(Text, S::Row)],
) -> DiskResult {
    for (key, _) in rows {
        storage.hints.set(&mut ctx.disk(), HintKey { home, key: key.clone() }, None)?;
    }
    Ok(())
}
