//! The invariants of Colossus. The option `bigtable.check_rules` enables the rules of jobs and of
//! the custodian.

mod repairs;
mod requests;

use seedbed_common::parts::host_rule::{RuleHost, of_each_host};
use seedbed_common::parts::journal;
use seedbed_common::parts::step_events::event_invariant;
use seedbed_services::kv::{Keys, Text};
use seedbed_sim::{Invariant, InvariantError, NodeId, ensure};

use super::d_server::path_of;
use super::message::{Fragment, FragmentId};
use super::{Colossus, ColossusParams};

type ColossusHost<'a> = RuleHost<'a, Colossus>;

/// An event of the current step, for invariants. It has no effect on the protocol.
#[derive(Debug)]
pub(super) enum JobEvent {
    /// A job is about to name this fragment and its holder in a row.
    Acknowledged { holder: NodeId, id: FragmentId },
    /// The job of this client has sent a `Fetch` or a `Store`.
    Requested { client: NodeId, id: FragmentId },
    /// The retry timer has fired.
    RetryFired,
    /// The custodian has scanned these rows, and will repair the files with the keys `damaged`.
    Scanned { rows: Keys, damaged: Vec<Text> },
}

pub(super) fn all(params: &ColossusParams) -> Vec<Box<dyn Invariant<Colossus>>> {
    let mut all = vec![fragments_durable()];
    if params.bigtable.check_rules {
        all.push(of_each_host::<Colossus, requests::RequestRule>(
            "requests-paced",
            "a job asks D servers for just the fragments that it lacks, and repeats that on time",
        ));
        all.push(of_each_host::<Colossus, repairs::RepairRule>(
            "repair-rule",
            "the custodian notices dead D servers, and replaces each fragment that it can",
        ));
    }
    all
}

fn fragments_durable() -> Box<dyn Invariant<Colossus>> {
    let about = "a fragment is durable before a file's row names it";
    event_invariant("fragments-durable", about, Colossus::events, |host, _, event, world| {
        let JobEvent::Acknowledged { holder, id } = *event else { return Ok(()) };
        let found = journal::inspect::<Fragment>(&world.durable(holder), &path_of(id));
        ensure(!found.is_empty() || world.disk_has_lost_writes(holder), || {
            let text = format!("{host} relies on {id}, which is not durable on {holder}");
            InvariantError::new(text).hosts(&[host, holder])
        })
    })
}

fn has_retry_fired(host: &ColossusHost<'_>) -> bool {
    host.node.events.iter().any(|event| matches!(event, JobEvent::RetryFired))
}
