//! Lets the code of a hosted test direct the run.

use std::any::Any;
use std::rc::Rc;

use crate::kernel::Kernel;
use crate::kernel::core::InternalEvent;
use crate::util::host_names::HostNames;
use crate::util::id::NodeId;

impl Kernel {
    /// Takes the command behind a [`Stop::Command`](crate::Stop::Command).
    pub fn take_command(&mut self) -> Rc<dyn Any> {
        self.core.commands.pop_front().expect("each `Stop::Command` has a command")
    }

    /// The names and aliases of all hosts.
    pub fn host_names(&self) -> &HostNames {
        &self.core.shared.host_names
    }

    /// Names a host. If it is a spare that has never joined, it boots, and counts as an initial
    /// member from now on.
    pub fn admit(&mut self, host: NodeId, name: &str) {
        self.core.shared.host_names.insert(host, name, &[]);
        self.core.shared.address_book().borrow_mut().names = self.host_names().clone();
        let state = &mut self.core.hosts[host.index()];
        if !state.is_spare || self.joined.contains(&host) {
            return;
        }
        state.is_spare = false;
        // A member counts as up before its first boot.
        self.core.up += 1;
        let members = &mut self.core.shared.members;
        members.insert(members.partition_point(|member| *member < host), host);
        self.core.push_internal(self.core.now, InternalEvent::Boot { host, after: 0 });
    }

    /// Tells the caller of [`Context::watch_hosts`](crate::Context::watch_hosts), if there is one.
    pub(super) fn report_down(&mut self, down: NodeId) {
        let Some(host) = self.core.host_watcher else { return };
        self.core.shared.gone_down.push(down);
        let incarnation = self.incarnation(host);
        self.core.push_internal(self.core.now, InternalEvent::WokenByPeer { host, incarnation });
    }
}
