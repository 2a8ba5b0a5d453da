//! The invariant of fixed overlays.

use seedbed_sim::{Invariant, InvariantError, Observation, Watch, ensure, invariant};

use crate::plumtree::{Overlay, Plumtree};

/// The check is quadratic, so it covers only the links of this many hosts.
const CHECKED_HOSTS_MAX: usize = 100;

/// Comparisons work in both directions, so they hide a link that only one of its ends knows.
pub(super) fn overlay_shape() -> Box<dyn Invariant<Plumtree>> {
    let about = "a fixed overlay is symmetric, and has the configured shape";
    invariant::<Plumtree>("overlay-shape", about, Watch::BOOTED, |seen, world| {
        let Observation::Booted { host, node } = *seen else { return Ok(()) };
        let members = world.members();
        let Ok(own @ ..CHECKED_HOSTS_MAX) = members.binary_search(&host) else { return Ok(()) };
        for (other, peer) in members.iter().enumerate() {
            let is_linked = own != other
                && are_linked(node.params.overlay, members.len(), own.min(other), own.max(other));
            ensure(node.eager.contains(peer) == is_linked, || {
                let problem = if is_linked { "lacks its" } else { "has an extra" };
                InvariantError::new(format!("{host} {problem} link to {peer}"))
                    .hosts(&[host, *peer])
            })?;
        }
        Ok(())
    })
}

/// Whether the hosts at the positions `low < high` are neighbours when they boot.
fn are_linked(overlay: Overlay, hosts: usize, low: usize, high: usize) -> bool {
    match overlay {
        Overlay::Total => true,
        Overlay::Line => high - low == 1,
        Overlay::Grid => {
            let width = (hosts - 1).isqrt() + 1;
            (high / width - low / width) + (high % width).abs_diff(low % width) == 1
        }
        Overlay::Tree(children) => (high - 1) / children.get() as usize == low,
        Overlay::Hyparview(_) => false,
    }
}
