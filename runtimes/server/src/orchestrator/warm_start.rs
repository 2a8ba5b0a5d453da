//! The end of a first boot, and the start of a run from its disks.

use std::sync::Arc;

use super::service::Stage;
use super::{Orchestrator, Phase};
use crate::first_boot::FirstBoot;

impl Orchestrator {
    /// Like `docker compose stop`, it stops each service after those that depend on it.
    pub(super) fn stop_unneeded_services(&mut self) {
        while let Some(name) = self.next_to_stop() {
            for state in self.services.values_mut() {
                state.has_lost_peer = true;
            }
            let state = self.update(&name);
            state.is_stopping = state.stage == Stage::Running;
            state.stage = Stage::Absent;
        }
    }

    fn next_to_stop(&self) -> Option<String> {
        self.unfinished().find(|name| !self.is_needed(name)).map(str::to_owned)
    }

    /// A service may depend on a database only through the job that migrates it.
    fn is_needed(&self, name: &str) -> bool {
        let services = self.services.iter();
        let mut dependents =
            services.filter(|(other, _)| self.service(other).depends_on.contains_key(name));
        dependents.any(|(other, state)| state.is_active() || self.is_needed(other))
    }

    pub(crate) fn has_stopped_all(&self) -> bool {
        self.phase == Phase::Stopping && !self.services.values().any(|state| state.is_active())
    }

    /// Takes over the shared volumes and the completed jobs. Each host restores its own disk.
    pub(crate) fn continue_from(&mut self, boot: Arc<FirstBoot>) {
        self.volumes.restore(&boot.volumes);
        self.is_setup_reported = boot.is_setup_reported;
        for name in &boot.completed_jobs {
            self.update(name).skip_job();
        }
        self.first_boot = Some(boot);
    }
}
