//! The paper's conditions IC1 and IC2. Together they say that all loyal generals decide alike.

use super::{General, GeneralParams};
use crate::prelude::*;

impl Protocol for General {
    const NAME: &'static str = "oral-messages";
    const ABOUT: &'static str = "Byzantine agreement without signatures (Lamport et al. 1982)";
    const OPTIONS: fn() -> Schema = GeneralParams::schema;

    fn tolerance(_: &GeneralParams, _: usize) -> Tolerance {
        Tolerance::default()
    }

    fn invariants(_: &GeneralParams) -> Vec<Box<dyn Invariant<Self>>> {
        let about = "all loyal generals decide alike, including a loyal commander";
        vec![state_invariant::<Self>("loyal-agreement", about, |_, _, world| {
            let Some((attacker, retreater)) = disagreement(world) else { return Ok(()) };
            let traitors = world.nodes().filter(|(_, node)| node.params.traitor);
            let traitors: Vec<String> = traitors.map(|(host, _)| host.to_string()).collect();
            seedbed_sim::violation(format!(
                "loyal {attacker} attacks, but loyal {retreater} retreats; traitors among the {} \
                 generals: {}",
                world.members().len(),
                if traitors.is_empty() { "none".to_owned() } else { traitors.join(" ") }
            ))
        })]
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        vec![at_end::<Self>("disagreement", "1 if loyal generals disagree, otherwise 0", |world| {
            let have_decided = world.nodes().all(|(_, node)| node.decision.is_some());
            have_decided.then(|| f64::from(disagreement(world).is_some()))
        })]
    }
}

/// A loyal general that attacks, and one that retreats.
fn disagreement(world: &View<'_, General>) -> Option<(NodeId, NodeId)> {
    let loyal = |attack| {
        world.nodes().find(|(_, node)| !node.params.traitor && node.decision == Some(attack))
    };
    Some((loyal(true)?.0, loyal(false)?.0))
}
