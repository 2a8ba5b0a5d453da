//! The paper's conditions IC1 and IC2. Together they say that all loyal generals decide alike.

use seedbed_common::generate::{Declaration, between, json, one_of};
use seedbed_sim::Milestone;

use super::{General, GeneralParams};
use crate::fallacies::prelude::*;

impl Protocol for General {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: GeneralParams::schema,
        defaults: boot_at_once,
        ..ProtocolInfo::new(
            "oral-messages",
            "Byzantine agreement without signatures (Lamport et al. 1982)",
        )
    };

    fn properties(_: &GeneralParams) -> Properties<Self> {
        Properties {
            invariants: invariants(),
            milestones: vec![Milestone::anywhere(
                "all-decided",
                "all generals have decided",
                |world, _, _: &Self| world.nodes().all(|(_, node)| node.decision.is_some()),
            )],
            measures: vec![at_end::<Self>(
                "disagreement",
                "1 if loyal generals disagree, otherwise 0",
                "a general had not decided at the end",
                |world| {
                    let have_decided = world.nodes().all(|(_, node)| node.decision.is_some());
                    have_decided.then(|| if disagreement(world).is_some() { 1.0 } else { 0.0 })
                },
            )],
            ..Properties::default()
        }
    }

    fn contract(params: &GeneralParams, hosts: usize) -> Contract {
        let delay_max = Some(params.round.duration());
        Contract {
            tolerance: Tolerance { delay_max, ..Tolerance::default() },
            ..default_contract::<Self>(hosts)
        }
    }

    /// `traitor` is for single hosts. OM(m) tolerates m traitors among more than 3m generals.
    fn generated_fields(params: &GeneralParams) -> Declaration {
        let loyal = Declaration::new()
            .params(json!({ "traitor": false, "round": between("50ms", "1s") }))
            // The first order must not arrive before its receiver has booted.
            .network(json!({ "latency": { "uniform": ["11ms", "20ms"] } }))
            .checks(["all-decided"]);
        let (generals, traitors) = match params.relays {
            1 => (between(4, 7), one_of([["n1"], ["n2"], ["n4"]])),
            2 => (between(7, 8), one_of([["n1", "n2"], ["n2", "n7"]])),
            _ => return loyal,
        };
        let betrayed = loyal
            .clone()
            .nodes(generals)
            .hosts([json!({ "select": traitors, "params": { "traitor": true } })]);
        Declaration::one_of([loyal, betrayed.clone(), betrayed])
    }
}

fn invariants() -> Vec<Box<dyn Invariant<General>>> {
    let about = "all loyal generals decide alike, including a loyal commander";
    vec![state_invariant::<General>("loyal-agreement", about, |_, _, world| {
        let Some(Disagreement { attacker, retreater }) = disagreement(world) else {
            return Ok(());
        };
        let traitors = world.nodes().filter(|(_, node)| node.params.traitor);
        violation(format!(
            "loyal {attacker} attacks, but loyal {retreater} retreats; traitors among the {} \
             generals: {}",
            world.members().len(),
            words::list(traitors.map(|(host, _)| host))
        ))
    })]
}

/// A loyal general that attacks, and one that retreats.
struct Disagreement {
    attacker: NodeId,
    retreater: NodeId,
}

fn disagreement(world: &View<'_, General>) -> Option<Disagreement> {
    let loyal_with = |decision: bool| {
        let mut loyal = world.nodes().filter(|(_, node)| !node.params.traitor);
        loyal.find(|(_, node)| node.decision == Some(decision)).map(|(host, _)| host)
    };
    Some(Disagreement { attacker: loyal_with(true)?, retreater: loyal_with(false)? })
}
