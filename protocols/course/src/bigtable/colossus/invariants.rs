//! The invariant of Colossus.

use seedbed_common::parts::journal;
use seedbed_sim::{Invariant, InvariantError, NodeId, ensure, state_invariant};

use super::Colossus;
use super::d_server::path_of;
use super::message::{Fragment, FragmentId};

/// A fragment that a job is about to name in a row, with its holder.
#[derive(Debug)]
pub(super) struct PlacedFragment {
    pub holder: NodeId,
    pub id: FragmentId,
}

pub(super) fn fragments_durable() -> Box<dyn Invariant<Colossus>> {
    let about = "a fragment is durable before a file's row names it";
    state_invariant("fragments-durable", about, |host, node: &Colossus, world| {
        for &PlacedFragment { holder, id } in &node.placed {
            let found = journal::inspect::<Fragment>(&world.durable(holder), &path_of(id));
            ensure(!found.is_empty() || world.disk_has_lost_writes(holder), || {
                let text =
                    format!("{host} counts {id} as stored, but it is not durable on {holder}");
                InvariantError::new(text).hosts(&[host, holder])
            })?;
        }
        Ok(())
    })
}
