//! Looks inside a run that has reached its moment.

use std::path::Path;

use seedbed_sim::NodeId;
use seedbed_sim::control::Inspector;
use seedbed_sim::runtime::{HostRequest, Inspection};

use crate::record::output::{HostSummary, Inspected};
use crate::request::{InspectOptions, InspectTask};
use crate::world::World;

/// Call it before the first event.
pub(super) fn attach(world: &mut World, options: &InspectOptions) {
    let mut inspector = Inspector::of(world);
    inspector.attach(Inspection {
        prints_log: options.prints_log,
        dumps_crashes: matches!(options.task, Some(InspectTask::Cores { .. })),
        ..Inspection::default()
    });
    if let Some(event) = options.last_event {
        inspector.stop_after(event);
    }
    if let Some(event) = options.breakpoint {
        inspector.break_after(event);
    }
}

pub(super) fn inspect(world: &mut World, options: &InspectOptions) -> Inspected {
    let present =
        world.hosts.iter().filter(|host| world.takes_part(**host) || world.incarnation(**host) > 0);
    let hosts = Vec::from_iter(present.map(|host| summarise(world, *host)));
    let mut files = Vec::new();
    let mut outcome = Ok(());
    match options.task.clone() {
        None => {}
        Some(InspectTask::Files { host: Some(host), after_power_failure }) => {
            files = Inspector::of(world).files(host, after_power_failure);
        }
        Some(InspectTask::Files { host: None, after_power_failure }) => {
            for host in &hosts {
                let own = Inspector::of(world).files(host.id, after_power_failure);
                files.extend(own.into_iter().map(|file| file.below(Path::new(&host.name))));
            }
        }
        Some(InspectTask::Cores { host }) => {
            if let Some(host) = host {
                // A paused program writes its cores before it executes anything.
                outcome = ask(
                    world,
                    host,
                    HostRequest::Cores,
                    world.is_paused(host) && world.is_up(host),
                );
            }
            files = Inspector::of(world).take_cores();
        }
        Some(InspectTask::Command { host, words, heals }) => {
            outcome = ask(world, host, HostRequest::Command(words), heals);
        }
    }
    Inspected {
        hosts,
        files,
        problem: outcome.err().map(|text| world.host_names().substitute(&text)),
    }
}

fn ask(world: &mut World, host: NodeId, request: HostRequest, heals: bool) -> Result<(), String> {
    if heals {
        world.heal();
    } else if let Some(state) = outage_of(world, host) {
        let other_way = if request == HostRequest::Cores { "" } else { ", or add --heal" };
        return Err(format!(
            "{host} is {state} at that moment: choose another with --at{other_way}"
        ));
    }
    Inspector::of(world).ask(host, request)
}

fn outage_of(world: &World, host: NodeId) -> Option<&'static str> {
    if world.is_up(host) { world.is_paused(host).then_some("paused") } else { Some("down") }
}

fn summarise(world: &World, id: NodeId) -> HostSummary {
    let own = world.any_node(id).map(|node| world.protocol.status(node).name);
    let status = outage_of(world, id).or(own.as_deref().filter(|name| !name.is_empty()));
    HostSummary {
        id,
        name: world.host_names().of(id),
        status: status.unwrap_or("up").to_owned(),
        boots: world.incarnation(id),
        has_unsynced_writes: world.disk(id).has_unsynced_writes(),
    }
}
