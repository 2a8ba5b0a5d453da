//! The limits on CPU. Computing takes no simulated time, but runtimes such as Java's and Go's size
//! their thread pools by these limits. A service therefore gets a machine with that many cores.

use super::keys::Diagnostics;
use crate::read::{Node, Result};

/// The most cores of a simulated machine.
const CORES_MAX: u32 = 64;
const DEFAULT_PERIOD_US: f64 = 100_000.0;

/// The lowest limit of a service, rounded up to whole cores.
pub(super) fn read_cores(service: &Node, found: &mut Diagnostics) -> Result<Option<u32>> {
    let mut limits = Vec::new();
    let cpus = service.get("deploy.resources.limits.cpus").or(service.get("cpus"));
    if let Some(cpus) = cpus.filter(|_| !found.ignores("cpus")) {
        limits.push(read_number(cpus)?);
    }
    if let Some(quota) = service.get("cpu_quota").filter(|_| !found.ignores("cpu_quota")) {
        let period = service.read("cpu_period", read_number)?.filter(|period| *period > 0.0);
        limits.push(read_number(quota)? / period.unwrap_or(DEFAULT_PERIOD_US));
    }
    if let Some(set) = service.get("cpuset").filter(|_| !found.ignores("cpuset")) {
        limits.push(count_cores(set)?.into());
    }
    // 0 and -1 mean no limit.
    let cores = limits.into_iter().filter(|limit| *limit > 0.0).map(|limit| limit.ceil() as u32);
    Ok(cores.min().map(|cores| cores.min(CORES_MAX)))
}

fn read_number(node: &Node) -> Result<f64> {
    node.text()?.parse().map_err(|_| node.error("expected a number, such as `1.5`"))
}

/// Counts the cores in a list such as `0-2,5`.
fn count_cores(set: &Node) -> Result<u32> {
    let mut count: u32 = 0;
    for range in set.text()?.split_terminator(',') {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        match [first, last].map(|core| core.trim().parse::<u32>()) {
            [Ok(first), Ok(last)] if first <= last => {
                count = count.saturating_add(last - first).saturating_add(1);
            }
            _ => return Err(set.error("expected cores, such as `0-2,5`")),
        }
    }
    Ok(count)
}
