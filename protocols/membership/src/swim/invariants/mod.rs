//! The invariants of SWIM, in addition to those of the membership service.

mod claims;
mod news;
mod probes;
mod suspicions;

use seedbed_services_extra::membership::{MemberStatus, MemberUpdate, no_resurrection};
use seedbed_sim::{Invariant, NodeId};

use super::{Swim, SwimParams};

pub(super) fn all(params: &SwimParams) -> Vec<Box<dyn Invariant<Swim>>> {
    let mut all = vec![
        claims::own_word(),
        claims::evidence_kept(),
        no_resurrection(),
        claims::news_ends(params.retransmit.get().into()),
    ];
    if params.suspicion.is_some() {
        all.push(suspicions::verdict_after_suspicion(params.shortest_suspicion(1)));
        all.push(suspicions::suspicion_ends(params.clone()));
        if params.helpers > 0 {
            all.push(suspicions::accusation_after_help());
        }
    }
    all.extend([probes::probes_decide(), news::news_spreads()]);
    all
}

/// Whether `host` reports that it has left. If it rejoins, it starts with empty state.
fn is_own_leave(host: NodeId, change: &MemberUpdate) -> bool {
    change.member == host && change.status == MemberStatus::Left
}
