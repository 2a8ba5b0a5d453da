//! The invariant that a forged heartbeat violates.

use seedbed_common::generate::{Declaration, json, maybe, one_of};
use seedbed_common::parts::leader;
use seedbed_common::{Exemption, Picture, Status};
use seedbed_raft::Message::AppendReply;
use seedbed_raft::{AppendOutcome, Raft, RaftParams};
use seedbed_services::log::{generated_clients, generated_operator};
use seedbed_sim::{Milestone, Observation, Watch, invariant, lift};

use super::{ForgedRaft, ForgedRaftParams, RAFT};
use crate::fallacies::prelude::*;

impl Protocol for ForgedRaft {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: ForgedRaftParams::schema,
        ..ProtocolInfo::new("forged-raft", "Raft with a host that forges heartbeats")
    };

    fn properties(_: &ForgedRaftParams) -> Properties<Self> {
        Properties { invariants: invariants(), milestones: milestones(), ..Properties::default() }
    }

    fn contract(_: &ForgedRaftParams, hosts: usize) -> Contract {
        Contract { tolerance: tolerance(hosts), ..default_contract::<Self>(hosts) }
    }

    fn status(&self) -> Status {
        self.raft.status()
    }

    fn view(&self, picture: &mut Picture) {
        self.raft.view(picture);
    }

    fn exemptions() -> Vec<Exemption> {
        vec![
            Exemption::needs_untolerated_fault(
                &["disk-damage-noticed"],
                "only bit rot damages Raft's files",
            ),
            Exemption::unused_part(
                &[
                    "snapshot-taken",
                    "snapshot-installed",
                    "install-snapshot",
                    "install-reply",
                    "snapshot-saved",
                ],
                "Raft runs with its default options, which take no snapshots",
            ),
            Exemption::unused_part(&["keep-alive"], "Raft's default options send none"),
        ]
    }

    /// A forger shows what happens without authentication.
    fn generated_fields(_: &ForgedRaftParams) -> Declaration {
        let mut clients = generated_clients();
        clients["log"]["barriers"] = one_of(["0%", "0%", "20%"]);
        Declaration::new()
            .params(json!({ "forge_after": null }))
            .workloads([clients, maybe(generated_operator())])
            .checks(["promised"])
    }
}

fn invariants() -> Vec<Box<dyn Invariant<ForgedRaft>>> {
    let about = "a host accepts append-entries only from the elected leader of the term";
    // Every term and host that has won an election.
    let mut elected = VecSet::new();
    let watches = Watch::HANDLED | Watch::SENT;
    let elected_leader =
        invariant::<ForgedRaft>("elected-leader", about, watches, move |seen, _| match *seen {
            Observation::Handled { host, node } => {
                if let Some(term) = leader::leading_term(node) {
                    elected.insert((term, host));
                }
                Ok(())
            }
            Observation::Sent { from, to, message: &AppendReply { term, outcome, .. } } => {
                let is_accepted = matches!(outcome, AppendOutcome::Matched { .. });
                ensure(!is_accepted || elected.contains(&(term, to)), || {
                    format!(
                        "{from} obeys a forged heartbeat from {to}, \
                     which was not elected in term {term}"
                    )
                })
            }
            _ => Ok(()),
        });
    // The forger forges no replies, so Raft's own quorums must still be complete.
    let mut all = vec![elected_leader];
    for inner in Raft::properties(&RaftParams::default()).invariants {
        if inner.name().ends_with("-quorum") {
            all.push(lift(inner, RAFT, |node: &ForgedRaft| &*node.raft));
        }
    }
    all
}

fn milestones() -> Vec<Milestone<ForgedRaft>> {
    let inner = Raft::properties(&RaftParams::default()).milestones.into_iter();
    inner.map(|milestone| milestone.lift(RAFT, |node: &ForgedRaft| &*node.raft)).collect()
}

fn tolerance(hosts: usize) -> Tolerance {
    let crashes = Raft::contract(&RaftParams::default(), hosts).tolerance.crashes;
    Tolerance { crashes, ..Tolerance::default() }
}
