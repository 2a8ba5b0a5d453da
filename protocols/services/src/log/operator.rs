//! The workload `operator`: membership changes and leadership transfers in a running cluster.

use seedbed_common::units::{Nanos, Probability, Rate};
use seedbed_common::{
    OptionsError, WorkloadKind, WorkloadPlan, client_config, eight_attempts, options, parse_options,
};
use seedbed_sim::{ClientView, Next, NodeId, Outcome, Rng, Target, Workload};
use serde::Deserialize;
use serde_json::Value;

use super::{Log, LogOp, LogRet};

pub(super) fn workload() -> WorkloadKind<Log> {
    WorkloadKind::new(
        "operator",
        "an operator changes the membership and transfers leadership",
        |options: OperatorOptions| options.plan(),
    )
}

options! {
    /// The options of the workload `operator`. After heal, every host becomes a voter again.
    struct OperatorOptions {
        /// The rate of operator requests, with random arrivals.
        #[range("1/1000h..1000000000/s", usual = "1/min..100000/s")]
        rate: Rate = Rate { count: 1, per: Nanos::from_secs(1) },
        /// The share of requests that transfer leadership. The others change the membership to a
        /// random set of voters and learners.
        #[range("0%..100%", usual = "0%..100%")]
        lead: Probability = Probability::from_ratio(1, 4),
        /// The minimum number of voters.
        #[range("1..1000000", usual = "1..7")]
        least: u32 = 3,
        /// How long the operator waits for a reply. A timeout does not cancel the change.
        #[range("1ns..1000h", usual = "50ms..10min")]
        timeout: Nanos = Nanos::from_secs(1),
    }
}

impl OperatorOptions {
    fn plan(&self) -> Result<WorkloadPlan<Log>, OptionsError> {
        let config = eight_attempts(client_config(1, Some(self.rate), self.timeout));
        let lead = self.lead;
        let least = self.least as usize;
        let program = move |_| -> Box<dyn Workload<Log>> { Box::new(Operator { lead, least }) };
        let cleanup = |hosts: &[NodeId]| {
            vec![(LogOp::Members { voters: hosts.to_vec(), learners: Vec::new() }, Target::Leader)]
        };
        Ok(WorkloadPlan { cleanup, ..WorkloadPlan::new(1, config, program) })
    }
}

struct Operator {
    lead: Probability,
    least: usize,
}

impl Workload<Log> for Operator {
    fn next(
        &mut self,
        client: &ClientView<'_>,
        _last: Option<(&LogOp, &Outcome<LogRet>)>,
        rng: &mut Rng,
    ) -> Next<LogOp> {
        let mut hosts = client.members.to_vec();
        rng.shuffle(&mut hosts);
        if rng.chance(self.lead) {
            return hosts
                .first()
                .map_or(Next::Done, |host| Next::Invoke(LogOp::Lead(*host), Target::Leader));
        }
        // The first hosts become voters, the next ones learners, and the rest leave.
        let least = self.least.min(hosts.len());
        let count = least + rng.below((hosts.len() - least) as u64 + 1) as usize;
        let mut learners = hosts.split_off(count);
        learners.truncate(rng.below(learners.len() as u64 + 1) as usize);
        Next::Invoke(LogOp::Members { voters: hosts, learners }, Target::Leader)
    }

    /// A leader refuses a transfer to a host that is no voter, but it must complete any change.
    fn repeat(
        &mut self,
        _: &ClientView<'_>,
        (op, _): (&LogOp, &Outcome<LogRet>),
        _: &mut Rng,
    ) -> Option<(LogOp, Target)> {
        matches!(op, LogOp::Members { .. }).then(|| (op.clone(), Target::Leader))
    }
}

/// The script syntax of an operator request.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OperatorRequest {
    members: Option<Vec<String>>,
    #[serde(default)]
    learners: Vec<String>,
    lead: Option<String>,
}

/// Reads `{"members": ["n1", "n2"], "learners": ["n3"]}` or `{"lead": "n2"}`.
pub(super) fn parse(value: &Value) -> Result<LogOp, OptionsError> {
    let expected = "use {\"members\": [\"n1\", ..], \"learners\": [..]} or {\"lead\": \"n1\"}";
    let wrong =
        |why: &str| OptionsError::new("", format!("invalid command `{value}`{why}: {expected}"));
    let request: OperatorRequest =
        parse_options(value).map_err(|error| wrong(&format!(" ({})", error.message)))?;
    match request {
        OperatorRequest { members: Some(voters), learners, lead: None } => {
            Ok(LogOp::Members { voters: hosts(&voters)?, learners: hosts(&learners)? })
        }
        OperatorRequest { members: None, learners, lead: Some(host) } if learners.is_empty() => {
            Ok(LogOp::Lead(host_of(&host)?))
        }
        OperatorRequest { .. } => Err(wrong("")),
    }
}

fn hosts(names: &[String]) -> Result<Vec<NodeId>, OptionsError> {
    names.iter().map(|name| host_of(name)).collect()
}

fn host_of(name: &str) -> Result<NodeId, OptionsError> {
    let number = name.strip_prefix('n').and_then(|number| number.parse::<u32>().ok());
    let index = number.and_then(|number| number.checked_sub(1)).filter(|index| *index < 1 << 30);
    index.map(NodeId::host).ok_or_else(|| {
        OptionsError::new("", format!("invalid host `{name}`: use n1, n2 and so on"))
    })
}
