//! What clients of a membership do.

use std::time::Duration;

use seedbed_sim::{ClientView, Next, NodeId, Outcome, Rng, Target, Workload};

use super::{Membership, MembershipOp, MembershipRet};
use crate::mix::{OperationMix, client_config};
use crate::options::options;
use crate::service::{WorkloadKind, WorkloadPlan, parse_options};
use crate::units::{Nanos, Rate};

/// Clients that want to know who is there.
pub(super) fn readers() -> WorkloadKind<Membership> {
    WorkloadKind {
        name: "readers",
        about: "each client asks random hosts who takes part",
        options: Readers::schema,
        build: |options| {
            let options: Readers = parse_options(options)?;
            let config = client_config(options.clients, Some(options.rate), Nanos::from_secs(1));
            let mix = OperationMix::<Membership>::new();
            Ok(mix.rest(Target::Any, |_| MembershipOp::Members).plan(options.clients, config))
        },
    }
}

/// Clients that send hosts away and call them back.
pub(super) fn churn() -> WorkloadKind<Membership> {
    WorkloadKind {
        name: "churn",
        about: "each client asks a random host to leave, and after a while to come back",
        options: Churn::schema,
        build: |options| {
            let options: Churn = parse_options(options)?;
            let config = client_config(options.clients, None, Nanos::from_secs(1));
            let (away, between) = (options.away.duration(), options.between.duration());
            let plan = WorkloadPlan::new(options.clients, config, move |_| {
                Box::new(Operator { away, between, sent_away: None, rests: true })
            });
            // Hosts that are away at the end come back.
            let amends = |hosts: &[NodeId]| {
                hosts.iter().map(|host| (MembershipOp::Join, Target::Host(*host))).collect()
            };
            Ok(WorkloadPlan { amends, ..plan })
        },
    }
}

options! {
    /// The options of the workload `readers`.
    struct Readers {
        /// How many clients.
        #[range("1..1000000", usual = "1..1000")]
        clients: u32 = 1,
        /// How many rolls are read in a time, over all clients.
        #[range("1/1000h..1000000000/s", usual = "1/min..100000/s")]
        rate: Rate = Rate { count: 10, per: Nanos::from_secs(1) },
    }
}

options! {
    /// The options of the workload `churn`.
    struct Churn {
        /// The number of clients. Each keeps at most one host away.
        #[range("1..1000000", usual = "1..1000")]
        clients: u32 = 1,
        /// How long a host is away.
        #[range("0s..1000h", usual = "100ms..10min")]
        away: Nanos = Nanos::from_secs(5),
        /// How long a client waits until it sends the next host away.
        #[range("0s..1000h", usual = "100ms..10min")]
        between: Nanos = Nanos::from_secs(5),
    }
}

/// Sends one host away at a time.
struct Operator {
    away: Duration,
    between: Duration,
    sent_away: Option<NodeId>,
    /// Whether it is to wait before it does the next thing.
    rests: bool,
}

impl Workload<Membership> for Operator {
    fn next(
        &mut self,
        client: &ClientView<'_>,
        _: Option<(&MembershipOp, &Outcome<MembershipRet>)>,
        rng: &mut Rng,
    ) -> Next<MembershipOp> {
        if std::mem::replace(&mut self.rests, false) {
            return Next::Wait(if self.sent_away.is_some() { self.away } else { self.between });
        }
        self.rests = true;
        if let Some(host) = self.sent_away.take() {
            return Next::Invoke(MembershipOp::Join, Target::Host(host));
        }
        let host = client.members[rng.below(client.members.len() as u64) as usize];
        self.sent_away = Some(host);
        Next::Invoke(MembershipOp::Leave, Target::Host(host))
    }
}
