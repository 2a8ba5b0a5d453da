//! Faults of programs with sockets: lookups, resets, addresses and ports.

use seedbed_format::{CrashLoss, Nanos, Reset, RestartAddress};
use seedbed_sim::control::{DnsFault, KernelFault, PortFilter};
use seedbed_sim::{CrashModel, NodeId};
use serde_json::json;

use super::chosen::{ChosenEffect, ChosenFault, ResetTarget};
use super::hosts::target_crash;
use super::partitions::target_isolation;
use super::resolver::Resolver;
use crate::faults::hold::FaultTarget;
use crate::faults::text::describe_ports;
use crate::setup::build::duration;

pub(crate) fn target_dns_errors(hosts: &[NodeId]) -> FaultTarget {
    FaultTarget::of_hosts("DNS errors on", hosts, |host| KernelFault::Dns(host, DnsFault::Errors))
}

pub(crate) fn target_dns_slow(hosts: &[NodeId], by: Nanos) -> FaultTarget {
    let slow = DnsFault::Slow(duration(by));
    FaultTarget::of_hosts(&format!("DNS delay by {by} on"), hosts, |host| {
        KernelFault::Dns(host, slow)
    })
}

impl Resolver<'_> {
    pub(crate) fn target_reset(&mut self, reset: &Reset) -> Option<ResetTarget> {
        let mut ends = Vec::new();
        // A reset hits both directions, so `select` is just one end.
        for targets in [reset.select.as_ref().or(reset.from.as_ref()), reset.to.as_ref()] {
            let Some(targets) = targets else {
                let hosts = self.topology.hosts.iter().copied();
                ends.push(hosts.filter(|host| self.world.incarnation(*host) > 0).collect());
                continue;
            };
            let hosts = self.hosts(targets)?;
            self.taken.extend(&hosts);
            ends.push(hosts);
        }
        Some(ResetTarget::new(&ends[0], &ends[1], reset.ports.as_deref().unwrap_or_default()))
    }

    /// The filter of the fault that becomes active next. `None` without ports.
    pub(crate) fn port_filter(&self, ports: &[u16]) -> Option<PortFilter> {
        let label = self.active.latest + 1;
        (!ports.is_empty()).then(|| PortFilter { ports: ports.to_vec(), label })
    }

    /// Restricts a partition to these ports, if there are any.
    pub(crate) fn only_ports(&self, mut target: FaultTarget, ports: &[u16]) -> FaultTarget {
        let Some(filter) = self.port_filter(ports) else { return target };
        for hold in &mut target.holds {
            if let KernelFault::Cut(links) = &mut hold.fault {
                hold.fault = KernelFault::CutPorts(std::mem::take(links), filter.clone());
            }
        }
        target.text.push_str(&describe_ports(ports));
        target
    }

    /// Hosts share their name server, so half of its faults affect all of them.
    fn draw_askers(&mut self, pool: &[NodeId]) -> Option<Vec<NodeId>> {
        let host = *self.rng.pick(pool)?;
        Some(if self.rng.below(2) == 0 { vec![host] } else { pool.to_vec() })
    }

    pub(crate) fn draw_dns_errors(&mut self, pool: &[NodeId]) -> Option<ChosenFault> {
        let hosts = self.draw_askers(pool)?;
        Some(ChosenFault::on_hosts(target_dns_errors(&hosts), &hosts, json!({})))
    }

    /// The delay is log-uniform from 50 ms to 3.2 s, which is below the usual timeout of 5 s.
    pub(crate) fn draw_dns_slow(&mut self, pool: &[NodeId]) -> Option<ChosenFault> {
        let hosts = self.draw_askers(pool)?;
        let by = Nanos::from_millis(50 << self.rng.below(7));
        Some(ChosenFault::on_hosts(target_dns_slow(&hosts, by), &hosts, json!({ "by": by })))
    }

    pub(crate) fn draw_reset(&mut self, pool: &[NodeId]) -> Option<ChosenFault> {
        let mut pairs = Vec::new();
        for &host in pool {
            pairs.extend(
                self.world.network().connected_peers(host).into_iter().map(|peer| (host, peer)),
            );
        }
        let (from, to) = *self.rng.pick(&pairs)?;
        Some(ChosenFault {
            effect: ChosenEffect::Reset(ResetTarget::new(&[from], &[to], &[])),
            bodies: vec![json!({ "from": from.to_string(), "to": to.to_string() })],
        })
    }

    pub(crate) fn draw_new_address(&mut self, pool: &[NodeId]) -> Option<ChosenFault> {
        let host = self.draw_host_to_crash(pool)?;
        let body = json!({
            "select": host.to_string(),
            "lose": CrashLoss::Nothing,
            "address": RestartAddress::New,
        });
        let kill = target_crash(&[host], Some(CrashModel::Process));
        Some(ChosenFault { effect: ChosenEffect::NewAddress(kill), bodies: vec![body] })
    }

    pub(crate) fn draw_port_partition(&mut self, pool: &[NodeId]) -> Option<ChosenFault> {
        let mut listeners = Vec::new();
        for &host in pool {
            listeners.extend(
                self.world.network().listening_ports(host).into_iter().map(|port| (host, port)),
            );
        }
        let (host, port) = *self.rng.pick(&listeners)?;
        let isolation = target_isolation(&[host], &self.topology.members);
        let body = json!({ "isolate": host.to_string(), "ports": [port] });
        Some(ChosenFault::new(self.only_ports(isolation, &[port]), vec![body]))
    }
}
