//! Builds a simulation from a scenario.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use seedbed_format::{self as format, FileSystemRules, Nanos, Scenario, Silence, Speed};
use seedbed_interface::{
    AnyParams, AnyProtocol, AnyRun, ClientPlan, Contract, HostInfo, OptionsError, Setup,
};
use seedbed_sim::clock::Uncertainty;
use seedbed_sim::control::{
    Buggify, Config, Cpu, DiskConfig, FileSystemKind, HostConfig, NetworkConfig,
};
use seedbed_sim::{ClientConfig, CrashModel, NodeId, SimTime};
use serde_json::Value;

use super::network::build_network;
use super::readers::{Reader, count_readers};
use super::topology::{NO_ROLE, Topology};

/// The configuration of one run.
pub(crate) struct RunSetup {
    pub(crate) config: Config,
    pub(crate) params: Rc<dyn AnyParams>,
    /// The contract of the protocol with `params`.
    pub(crate) contract: Contract,
    /// The params of each host, parsed and as JSON. Faults merge their overrides into the JSON.
    pub(crate) host_params: Vec<(Rc<dyn AnyParams>, Rc<Value>)>,
    pub(crate) workloads: Vec<ClientPlan>,
    silences: Vec<Silence>,
    pub(crate) topology: Topology,
    /// The external programs that any host may start, at any boot.
    pub(crate) programs: BTreeSet<String>,
}

/// Parses the options of the protocol and the workloads, and configures hosts and network.
pub(crate) fn build(
    protocol: &dyn AnyProtocol,
    scenario: &Scenario,
    seed: u64,
) -> Result<RunSetup, OptionsError> {
    let name = protocol.name();
    let params = read_params(protocol, "params", scenario.params_of(name))?;
    let workloads = build_workloads(protocol, scenario)?;
    let clients = count_clients(protocol, scenario, &workloads)?;
    let topology = Topology::new(scenario, clients, protocol.info().auxiliary_roles);
    let mut hosts = empty_hosts(scenario);
    for host in &topology.auxiliary {
        hosts[host.index()].auxiliary = true;
    }
    let mut variants = vec![Rc::new(scenario.params_of(name).clone())];
    let mut host_params = vec![(params.clone(), variants[0].clone()); hosts.len()];
    for (index, entry) in scenario.hosts.iter().enumerate() {
        let mut own = None;
        if entry.params.is_some() {
            let path = format!("hosts[{index}].params");
            let given = Rc::new(scenario.params_of_host(name, entry));
            variants.push(given.clone());
            own = Some((read_params(protocol, &path, &given)?, given));
        }
        for host in topology.fixed_targets(&entry.select) {
            apply_settings(&mut hosts[host.index()], entry);
            if let Some(own) = &own {
                host_params[host.index()].clone_from(own);
            }
        }
    }
    // Drop unused params. Later entries may have replaced them on every host.
    variants.retain(|variant| Rc::strong_count(variant) > 1);
    let of_faults = read_fault_params(protocol, scenario, &variants)?;
    let all_params = host_params.iter().map(|(params, _)| params).chain(&of_faults);
    let programs = all_params.flat_map(|params| params.programs()).collect();
    let network = build_network(scenario, &topology);
    deliver_inputs(scenario, &*params, &network, &topology, &mut hosts);
    let config = Config {
        seed,
        hosts,
        host_names: scenario.host_names(),
        clients,
        network,
        boot_spread: duration(scenario.boot_spread),
        restart_after: Duration::from_secs(1),
        crash_model: CrashModel::Torn,
        inbox: 10_000,
        limits: seedbed_sim::control::Limits {
            events: scenario.limits.events,
            events_per_instant: scenario.limits.events_per_instant,
            memory: scenario.limits.memory.0,
        },
        buggify: Buggify { on: scenario.buggify.on, fires: scenario.buggify.fires },
    };
    let silences = scenario.silences.clone();
    let contract = params.contract(topology.members.len());
    Ok(RunSetup { config, params, contract, host_params, workloads, silences, topology, programs })
}

/// The settings of a scenario's hosts, and the options of each, for nodes outside a simulation.
///
/// # Errors
/// Fails if the protocol rejects its options.
pub fn hosts_of(
    protocol: &dyn AnyProtocol,
    scenario: &Scenario,
) -> Result<(Config, Vec<Value>), OptionsError> {
    let RunSetup { config, host_params, .. } = build(protocol, scenario, 0)?;
    Ok((config, host_params.iter().map(|(_, json)| Value::clone(json)).collect()))
}

/// The external programs that the hosts of a scenario start.
///
/// # Errors
/// Fails if the protocol rejects its options.
pub fn programs_of(
    protocol: &'static dyn AnyProtocol,
    scenario: &Scenario,
) -> Result<Vec<String>, OptionsError> {
    Ok(build(protocol, scenario, 0)?.programs.into_iter().collect())
}

/// Counts the clients. Fails if clients and hosts together exceed the memory limit.
fn count_clients(
    protocol: &dyn AnyProtocol,
    scenario: &Scenario,
    workloads: &[ClientPlan],
) -> Result<u32, OptionsError> {
    let mut clients: u64 = workloads.iter().map(|plan| u64::from(plan.clients)).sum();
    clients += count_readers(protocol.service(), scenario.nodes.count(), clients);
    // Unused host numbers below the highest one also take memory.
    let last = scenario.nodes.hosts().last().map_or(0, |host| host.number);
    let (hosts, limit) = (u64::from(last) + u64::from(scenario.spare), scenario.limits.memory);
    let needed = seedbed_sim::control::Limits::initial_memory(hosts, clients);
    u32::try_from(clients).ok().filter(|_| needed <= limit.0).ok_or_else(|| {
        let needed =
            format::Size(needed.next_multiple_of(if needed < 1 << 20 { 1 << 10 } else { 1 << 20 }));
        let message = format!(
            "{hosts} hosts and {clients} clients need about {needed} of memory, and \
             `limits.memory` is {limit}: use fewer, or raise the limit"
        );
        OptionsError::new(if clients > hosts { "workloads" } else { "nodes" }, message)
    })
}

impl RunSetup {
    /// Creates the simulation and adds its clients.
    pub(crate) fn simulation(
        &self,
        protocol: &dyn AnyProtocol,
        is_checked: &dyn Fn(&str) -> bool,
        is_measured: &dyn Fn(&str) -> bool,
    ) -> Box<dyn AnyRun> {
        let mut run = protocol.start(Setup {
            config: self.config.clone(),
            params: self.params.clone(),
            host_params: self.host_params.iter().map(|(params, _)| params.clone()).collect(),
            is_checked,
            is_measured,
        });
        for silence in &self.silences {
            let start = SimTime::from_nanos(silence.at.0);
            run.kernel_mut()
                .clients_mut()
                .add_silence(start..start.saturating_add(silence.duration.duration()));
        }
        // Clients begin when every host has booted.
        let start = SimTime::ZERO + self.config.boot_spread;
        let mut number = 0;
        for plan in &self.workloads {
            for _ in 0..plan.clients {
                run.kernel_mut().clients_mut().add(
                    (plan.program)(number),
                    plan.config.clone(),
                    start,
                );
                number += 1;
            }
        }
        if let Some(plan) = self.workloads.first() {
            // Readers share the timeouts of the workload, which suit the scenario's network.
            let config = ClientConfig { interval: None, ..plan.config.clone() };
            for _ in number..self.topology.clients {
                run.kernel_mut().clients_mut().add(Box::new(Reader), config.clone(), start);
            }
        }
        run
    }
}

/// Puts the scenario's input files on the disks that the protocol chooses.
fn deliver_inputs(
    scenario: &Scenario,
    params: &dyn AnyParams,
    network: &NetworkConfig,
    topology: &Topology,
    hosts: &mut [HostConfig],
) {
    let zone_of = |host: NodeId| network.zones.hosts.get(host.index()).copied().flatten();
    let members = topology.with_roles().into_iter();
    let members: Vec<HostInfo<'_>> =
        members.map(|(host, role)| HostInfo { host, role, zone: zone_of(host) }).collect();
    for (host, path, bytes) in params.place_inputs(&scenario.loaded_inputs.files, &members) {
        hosts[host.index()].files.push((path, bytes));
    }
}

/// Reads all params that a host may have after a fault has changed them.
fn read_fault_params(
    protocol: &dyn AnyProtocol,
    scenario: &Scenario,
    variants: &[Rc<Value>],
) -> Result<Vec<Rc<dyn AnyParams>>, OptionsError> {
    let mut all = Vec::new();
    for (path, over) in scenario.fault_params() {
        for params in variants {
            let mut params = Value::clone(params);
            scenario.merge_params(protocol.name(), &mut params, over);
            all.push(read_params(protocol, &path, &params)?);
        }
    }
    Ok(all)
}

pub(crate) fn read_params(
    protocol: &dyn AnyProtocol,
    path: &str,
    value: &Value,
) -> Result<Rc<dyn AnyParams>, OptionsError> {
    let wrong = |error: OptionsError| {
        let inside = if error.path.is_empty() { "" } else { "." };
        OptionsError::new(format!("{path}{inside}{}", error.path), error.message)
    };
    let params = protocol.params(value).map_err(|error| wrong(error.into()))?;
    params.check().map_err(wrong)?;
    Ok(params)
}

fn build_workloads(
    protocol: &dyn AnyProtocol,
    scenario: &Scenario,
) -> Result<Vec<ClientPlan>, OptionsError> {
    let plans = scenario.workloads.iter().enumerate().map(|(index, workload)| {
        let message = match protocol.service().plan(&workload.name, &workload.options) {
            Some(Ok(plan)) => return Ok(plan),
            Some(Err(error)) => error.to_string(),
            None => format!("protocol `{}` has no such workload", protocol.name()),
        };
        Err(OptionsError::new(format!("workloads[{index}].{}", workload.name), message))
    });
    plans.collect()
}

/// One entry for every host number up to the highest. Unused numbers are marked as absent.
fn empty_hosts(scenario: &Scenario) -> Vec<HostConfig> {
    let listed = scenario.nodes.hosts();
    let count = listed.iter().map(|host| host.number).max().unwrap_or(0);
    let gap = HostConfig { present: false, ..HostConfig::new(NO_ROLE) };
    let mut hosts = vec![gap; count as usize];
    for host in listed {
        let slot = &mut hosts[host.number as usize - 1];
        slot.present = true;
        if let Some(role) = host.role {
            slot.role = role;
        }
    }
    let spare = HostConfig { spare: true, ..HostConfig::new(NO_ROLE) };
    hosts.extend(scenario.spare_hosts().map(|_| spare.clone()));
    hosts
}

fn apply_settings(host: &mut HostConfig, settings: &format::HostSettings) {
    if let Some(clock) = &settings.clock {
        host.clock_offset_ns = clock.offset.0;
        host.clock_drift_ppm = clock.drift.ppm;
        host.clock_uncertainty = clock.uncertainty.map(|given| Uncertainty {
            poll: duration(given.poll),
            drift_bound_ppm: u32::try_from(given.drift_bound.ppm).unwrap_or(0),
            error: duration(given.error),
        });
    }
    if settings.cpu.is_some() || settings.handler_time.is_some() {
        host.cpu = cpu(settings.cpu, settings.handler_time);
    }
    if let Some(disk) = &settings.disk {
        if let Some(latency) = &disk.latency {
            let latency = latency.distribution();
            host.disk = DiskConfig { read: latency.clone(), sync: latency, ..host.disk.clone() };
        }
        host.disk.throughput = disk.throughput.map(|rate| rate.0).or(host.disk.throughput);
        host.disk.capacity = disk.capacity.map(|size| size.0).or(host.disk.capacity);
        match disk.file_system {
            Some(FileSystemRules::Posix) => host.disk.file_system = FileSystemKind::Posix,
            Some(FileSystemRules::Ext4) => host.disk.file_system = FileSystemKind::Ext4,
            None => {}
        }
    }
}

pub(crate) fn cpu(speed: Option<Speed>, step: Option<Nanos>) -> Cpu {
    Cpu { speed_ppm: speed.unwrap_or(Speed::FULL).ppm, step: step.map_or(Duration::ZERO, duration) }
}

pub(crate) fn duration(time: Nanos) -> Duration {
    Duration::from_nanos(time.0)
}
