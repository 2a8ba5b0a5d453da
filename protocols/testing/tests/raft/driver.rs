//! Runs Raft under load with random faults, heals the faults, and checks all properties.

use std::num::NonZeroU32;
use std::time::Duration;

use seedbed_common::units::{Nanos, Probability, Size};
use seedbed_common::{CLIENTS_FINISHED, CleanupOps, Protocol, TestableService};
use seedbed_raft::{Bug, Raft, RaftParams};
use seedbed_services::log::{Log, LogOptions, log_violations};
use seedbed_sim::control::{Config, HoldId, KernelFault, Simulation, Stop};
use seedbed_sim::rng::{Purpose, Streams};
use seedbed_sim::{CrashModel, Invariant, NodeId, Rng, SimTime};
use serde_json::json;

/// The settings of a run, except for the seed.
#[derive(Clone, Debug)]
pub struct Plan {
    pub hosts: u32,
    pub params: RaftParams,
    pub clients: u32,
    pub client_timeout: Nanos,
    /// The share of operations that are reads.
    pub reads: Probability,
    /// Whether an operator changes the members and transfers leadership.
    pub operator: bool,
    /// The minimum size of a command. With `None`, commands are plain numbers.
    pub payload: Option<Size>,
    /// The duration of the faults and the load.
    pub duration: Duration,
    /// The mean time between two faults.
    pub fault_interval: Duration,
    pub crash_models: Vec<CrashModel>,
    /// Whether the network drops, duplicates and reorders messages.
    pub is_lossy: bool,
}

impl Plan {
    pub fn new(hosts: u32) -> Self {
        Plan {
            hosts,
            params: RaftParams::default(),
            clients: 3,
            client_timeout: Nanos::from_millis(500),
            reads: Probability::default(),
            operator: false,
            payload: None,
            duration: Duration::from_secs(6),
            fault_interval: Duration::from_millis(200),
            crash_models: vec![
                CrashModel::Strict,
                CrashModel::Ordered,
                CrashModel::Torn,
                CrashModel::Reorder,
                CrashModel::Process,
            ],
            is_lossy: true,
        }
    }

    /// Sets election timeouts close to the network latency, so that many messages are stale.
    pub fn with_short_timeouts(mut self) -> Self {
        self.params.election_timeout = [Nanos::from_millis(15), Nanos::from_millis(30)];
        self.params.heartbeat = Nanos::from_millis(8);
        self
    }

    /// Uses figure 2 of the paper, without the extensions that make elections rare.
    pub fn plain(mut self) -> Self {
        self.params.pre_vote = false;
        self.params.check_quorum = false;
        self
    }

    /// Takes frequent snapshots, so that most lagging hosts need a snapshot. Uses small chunks.
    pub fn compacting(mut self) -> Self {
        self.params.snapshot_entries = NonZeroU32::new(10);
        self.params.snapshot_chunk = Size(200);
        self
    }

    /// Adds reads, membership changes and leadership transfers.
    pub fn operated(mut self) -> Self {
        self.operator = true;
        self.reads = Probability::from_ratio(3, 10);
        self
    }

    pub fn planting(mut self, bug: Bug) -> Self {
        self.params.bug = Some(bug);
        self
    }
}

#[derive(Debug)]
pub struct RunResult {
    /// The first violated property and its message.
    pub violation: Option<(String, String)>,
    /// The violated clauses of the log checker.
    pub clauses: Vec<String>,
    pub ok: u64,
    pub digest: u64,
    pub events: u64,
    pub milestones: Vec<&'static str>,
}

pub fn run(plan: &Plan, seed: u64) -> RunResult {
    run_with(plan, seed, Vec::new())
}

/// Runs one seed with further invariants.
pub fn run_with(plan: &Plan, seed: u64, further: Vec<Box<dyn Invariant<Raft>>>) -> RunResult {
    let mut run = Run::new(plan, seed, further);
    run.run_with_faults(plan);
    if run.sim.violations().is_empty() {
        run.heal(plan);
    }
    run.result()
}

struct Run {
    sim: Simulation<Raft>,
    rng: Rng,
    cleanup: Vec<CleanupOps<Log>>,
    holds: Vec<(SimTime, HoldId)>,
    unfinished: bool,
}

fn after(time: SimTime, span: Duration) -> SimTime {
    time.saturating_add(span)
}

impl Run {
    fn new(plan: &Plan, seed: u64, further: Vec<Box<dyn Invariant<Raft>>>) -> Self {
        let mut config = Config::new(seed, plan.hosts);
        config.clients = plan.clients;
        if plan.operator {
            config.clients += 1;
        }
        if plan.is_lossy {
            let link = &mut config.network.everywhere;
            link.loss = Probability::from_ratio(1, 50);
            link.duplicate = Probability::from_ratio(1, 20);
            link.reorder = Probability::from_ratio(1, 20);
        }
        let mut sim = Simulation::new(config, plan.params.clone());
        let mut invariants = Raft::properties(&plan.params).invariants;
        invariants.extend(further);
        sim.set_invariants(invariants);
        sim.set_milestones(Raft::properties(&RaftParams::default()).milestones);
        let options = LogOptions {
            clients: plan.clients,
            timeout: plan.client_timeout,
            payload: plan.payload,
            reads: plan.reads,
            ..LogOptions::default()
        };
        let mut groups = vec![options.plan().expect("good options")];
        if plan.operator {
            let kinds = Log::workloads();
            let kind = kinds.iter().find(|kind| kind.name == "operator").expect("an operator");
            let options = json!({ "rate": "3/s", "least": 2, "timeout": "1s" });
            groups.push((kind.build)(&options).expect("good options"));
        }
        for group in &groups {
            for number in 0..group.clients {
                sim.add_client((group.program)(number), group.config.clone(), SimTime::ZERO);
            }
        }
        let rng = Streams::new(seed).open(Purpose::Fault, 0);
        let cleanup = groups.iter().map(|group| group.cleanup).collect();
        Run { sim, rng, cleanup, holds: Vec::new(), unfinished: false }
    }

    fn run_with_faults(&mut self, plan: &Plan) {
        let end = after(SimTime::ZERO, plan.duration);
        let mut next = after(SimTime::ZERO, Duration::from_millis(300));
        while next < end {
            if self.sim.run(next) == Stop::Violation {
                return;
            }
            let now = self.sim.now();
            for (_, hold) in self.holds.extract_if(.., |(until, _)| *until <= now) {
                self.sim.release(hold);
            }
            self.inject_random_fault(plan);
            next = after(now, self.rng.duration(Duration::from_millis(1), plan.fault_interval * 2));
        }
        self.sim.run(end);
    }

    fn inject_random_fault(&mut self, plan: &Plan) {
        let hosts = self.sim.members().to_vec();
        let leader = Raft::properties(&RaftParams::default()).selectors[0]
            .resolve(&self.sim.view())
            .first()
            .copied();
        let any = hosts[self.rng.below(hosts.len() as u64) as usize];
        let target = leader.filter(|_| self.rng.below(2) == 0).unwrap_or(any);
        let span = self.rng.duration(Duration::from_millis(20), Duration::from_millis(1200));
        let fault = match self.rng.below(10) {
            0..=2 => {
                let pick = self.rng.below(plan.crash_models.len() as u64) as usize;
                KernelFault::Crash(target, Some(plan.crash_models[pick]))
            }
            3 | 4 => KernelFault::Cut(links_around(&hosts, &[target]).into()),
            5 | 6 => {
                let mut mixed = hosts.clone();
                self.rng.shuffle(&mut mixed);
                mixed.truncate(1 + self.rng.below(hosts.len() as u64 - 1) as usize);
                KernelFault::Cut(links_around(&hosts, &mixed).into())
            }
            7 => {
                let mut links = links_around(&hosts, &[target]);
                links.retain(|(from, _)| *from == target);
                KernelFault::Cut(links.into())
            }
            8 => KernelFault::Clog(links_around(&hosts, &[target]).into()),
            _ => KernelFault::Pause(target),
        };
        if let Some(hold) = self.sim.inject(fault) {
            self.holds.push((after(self.sim.now(), span), hold));
        }
    }

    /// Ends all faults and runs up to Raft's liveness bound.
    fn heal(&mut self, plan: &Plan) {
        self.sim.heal();
        let hosts = self.sim.members().to_vec();
        let mut final_operations: Vec<_> =
            self.cleanup.iter().flat_map(|cleanup| cleanup(&hosts)).collect();
        final_operations.extend(Log::final_operations(&hosts));
        self.sim.finish_clients(final_operations);
        let mut bound = Raft::contract(&plan.params, plan.hosts as usize).completion_time;
        // Pending operations must finish first, and clients detect lost messages only by timeout.
        bound += plan.client_timeout.duration() * (1 + plan.hosts);
        let end = after(self.sim.now(), bound);
        while self.sim.now() < end && !self.sim.clients().have_finished() {
            let until = after(self.sim.now(), Duration::from_millis(100)).min(end);
            if self.sim.run(until) == Stop::Violation {
                return;
            }
        }
        self.unfinished = !self.sim.clients().have_finished();
    }

    fn result(self) -> RunResult {
        let violations = self.sim.violations();
        let clauses: Vec<_> = log_violations(&self.sim.history()).into_iter().collect();
        let violation = match (violations.first(), clauses.first()) {
            (Some(first), _) => Some((first.property.clone(), first.message.clone())),
            (None, Some(clause)) => Some(("log-consistent".to_owned(), clause.to_string())),
            (None, None) if self.unfinished => {
                Some((CLIENTS_FINISHED.to_owned(), "a client could not finish".to_owned()))
            }
            (None, None) => None,
        };
        let reached = self.sim.milestones().times().filter(|times| times.first.is_some());
        RunResult {
            violation,
            clauses: clauses.into_iter().map(|found| found.clause).collect(),
            ok: self.sim.operations().ok,
            digest: self.sim.digest(),
            events: self.sim.events(),
            milestones: reached.map(|times| times.name).collect(),
        }
    }
}

/// The links between `group` and the rest, both ways.
fn links_around(hosts: &[NodeId], group: &[NodeId]) -> Vec<(NodeId, NodeId)> {
    let mut links = Vec::new();
    for inside in group {
        for outside in hosts.iter().filter(|host| !group.contains(host)) {
            links.push((*inside, *outside));
            links.push((*outside, *inside));
        }
    }
    links
}
