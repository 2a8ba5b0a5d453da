//! The promises of SWIM. None depends on a timeout, or on how often a host gossips.

mod claims;
mod suspicions;

use seedbed_services_extra::membership::no_resurrection;
use seedbed_sim::{Invariant, Premise};

use super::{Swim, SwimParams};

pub(super) fn all(params: &SwimParams) -> Vec<Box<dyn Invariant<Swim>>> {
    let mut all = vec![claims::own_word(), claims::evidence_kept(), no_resurrection()];
    if params.suspicion.is_some() {
        all.push(suspicions::verdict_after_suspicion().given(Premise::Milestone("declared-dead")));
        if params.helpers > 0 {
            all.push(suspicions::accusation_after_help().given(Premise::Message("ping")));
        }
    }
    all
}
