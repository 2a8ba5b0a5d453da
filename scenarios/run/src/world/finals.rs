//! The operations that clients send after the final heal.

use std::time::Duration;

use seedbed_interface::{AnyService, ClientPlan, Contract, HOSTS_PER_READER};
use seedbed_sim::control::{Kernel, Value};
use seedbed_sim::{NodeId, SimTime, Target};

use crate::setup::readers::{count_reading_clients, is_shared_out};

pub(crate) struct FinalOperations {
    service: &'static dyn AnyService,
    /// The time that hosts get to converge. It starts at the heal and ends with the final
    /// operations.
    pub(crate) convergence: Duration,
    /// See [`Contract::replicates_to_joined_hosts`].
    pub(crate) asks_joined_hosts: bool,
    /// See [`Contract::serves_reads_on_every_host`].
    insists_on_each_host: bool,
    workloads: Vec<ClientPlan>,
    /// The time of the heal, once it has come.
    pub(crate) begun_at: Option<SimTime>,
    /// The hosts that get the final operations.
    hosts: Vec<NodeId>,
    /// The length of the history when the clients last began to repeat their final operations.
    pub(crate) last_round: Option<usize>,
}

impl FinalOperations {
    pub(super) fn new(
        service: &'static dyn AnyService,
        workloads: Vec<ClientPlan>,
        contract: &Contract,
    ) -> FinalOperations {
        FinalOperations {
            service,
            convergence: contract.convergence_time,
            asks_joined_hosts: contract.replicates_to_joined_hosts,
            insists_on_each_host: contract.serves_reads_on_every_host,
            workloads,
            begun_at: None,
            hosts: Vec::new(),
            last_round: None,
        }
    }

    /// Stops the workloads. Clients then retry the final operations on `hosts` until they succeed.
    pub(crate) fn begin(&mut self, hosts: &[NodeId], kernel: &mut Kernel) {
        // A host that has left does not reply, and a host with bit rot may refuse to start.
        let mut asked = hosts.to_vec();
        asked.retain(|host| !kernel.has_left(*host) && !kernel.disk(*host).has_bit_rot());
        self.hosts = asked;
        self.begun_at = Some(kernel.now());
        self.begin_round(self.convergence, kernel);
    }

    /// Makes the clients, which have finished, repeat their final operations after `wait`.
    pub(crate) fn repeat(&mut self, wait: Duration, kernel: &mut Kernel) {
        self.last_round = Some(kernel.records().len());
        self.begin_round(wait, kernel);
    }

    fn begin_round(&self, wait: Duration, kernel: &mut Kernel) {
        let hosts = &self.hosts;
        let cleanup = self.workloads.iter().flat_map(|plan| (plan.cleanup)(hosts)).collect();
        let readers = count_reading_clients(kernel.clients().configs().count(), hosts.len());
        let share = if is_shared_out(self.service, hosts) {
            HOSTS_PER_READER.max(hosts.len().div_ceil(readers.max(1)))
        } else {
            hosts.len()
        };
        let finals_of = |client: u32| {
            let first = client as usize * share;
            let own = (first..first + share).map(|position| hosts[position % hosts.len()]);
            self.operations_for(&Vec::from_iter(own))
        };
        kernel.clients_mut().finish(cleanup, wait, readers as u32, &finals_of);
    }

    /// The final operations of a client that reads these hosts.
    fn operations_for(&self, hosts: &[NodeId]) -> Vec<(Value, Target)> {
        let mut finals = self.service.final_operations(hosts);
        for (_, target) in &mut finals {
            if let (Target::Preferred(host), true) = (*target, self.insists_on_each_host) {
                *target = Target::Host(host);
            }
        }
        finals.extend(self.workloads.iter().flat_map(|plan| (plan.final_operations)(hosts)));
        finals
    }

    /// Whether the final reads would follow a redirect, if the contract allowed it.
    pub(crate) fn ignores_redirects(&self) -> bool {
        let reads = self.service.final_operations(&self.hosts);
        let may_follow = reads.iter().any(|(_, target)| matches!(target, Target::Preferred(_)));
        may_follow && self.insists_on_each_host
    }

    /// The number of clients in each workload.
    pub(crate) fn client_counts(&self) -> impl Iterator<Item = u32> {
        self.workloads.iter().map(|plan| plan.clients)
    }

    pub(crate) fn hosts(&self) -> &[NodeId] {
        &self.hosts
    }

    /// Whether the final operations have begun, and each of these hosts can answer them.
    pub(crate) fn reach_all(&self, hosts: &[NodeId]) -> bool {
        hosts.iter().all(|host| self.hosts.contains(host))
    }

    /// Whether a workload changes the cluster itself, so that it has something to undo.
    pub(crate) fn has_operator(&self, hosts: &[NodeId]) -> bool {
        self.workloads.iter().any(|plan| !(plan.cleanup)(hosts).is_empty())
    }

    /// The numbers of the clients whose workloads leave nothing to undo, unlike an operator's.
    pub(crate) fn clients_without_cleanup(&self) -> Vec<u32> {
        let mut clients = Vec::new();
        let mut first = 0;
        for plan in &self.workloads {
            if (plan.cleanup)(&self.hosts).is_empty() {
                clients.extend(first..first + plan.clients);
            }
            first += plan.clients;
        }
        clients
    }
}
