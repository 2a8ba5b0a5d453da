//! Takes the reports of runtimes about their hosted programs.

use crate::check::invariant::InvariantError;
use crate::kernel::Kernel;
use crate::kernel::trace::TraceEvent;
use crate::node::hosted::{HostedEvent, Startup};
use crate::util::id::NodeId;

impl Kernel {
    #[cold]
    pub(super) fn on_hosted_event(&mut self, host: NodeId, event: HostedEvent) {
        match event {
            HostedEvent::Stall(text) => self.core.trace(Some(host), TraceEvent::Stall, &text),
            HostedEvent::Violation { property, message } => {
                let is_new = self.core.violations.iter().all(|known| known.property != property);
                if is_new && self.checks_invariant(property) {
                    let error = InvariantError::new(message).hosts(&[host]);
                    self.core.violated(vec![(property, error)]);
                }
            }
        }
    }

    /// Whether the run checks the invariant with this name.
    pub fn checks_invariant(&self, name: &str) -> bool {
        self.core.invariants.contains(&name)
    }

    /// The running hosts whose program is not ready.
    pub fn starting_hosts(&self) -> impl Iterator<Item = (NodeId, &Startup)> {
        (0..).zip(&self.core.hosts).filter_map(|(index, host)| {
            let startup = host.machine.startup()?;
            (host.is_up && startup.problem.is_some()).then_some((NodeId::host(index), startup))
        })
    }
}
