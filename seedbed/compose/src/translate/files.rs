//! The steps that look into the roots and the mounts of services. They need consent.

use std::collections::BTreeSet;
use std::path::PathBuf;

use seedbed_commands::watch::first_unreadable;
use seedbed_scenarios::format::Errors;
use seedbed_server::find_test_commands;

use super::Application;
use crate::read::Result;

impl Application {
    /// This unpacks the images.
    pub(crate) fn find_test_commands(&mut self) -> Result<()> {
        for host in self.hosts.iter_mut().chain(&mut self.old_hosts) {
            let mut params = host.params.to_json();
            host.node.imports().reveal_json(&mut params);
            host.params.test_commands =
                find_test_commands(&params).map_err(|error| host.node.error(error))?;
        }
        Ok(())
    }

    /// Under Docker, a service can read all files of its mounts. Without them, a test may pass
    /// because it finds nothing to do.
    pub(crate) fn reject_unreadable_mounts(&mut self) -> Result<()> {
        let mut seen = BTreeSet::new();
        for mount in self.hosts.iter().chain(&self.old_hosts).flat_map(|host| &host.params.mounts) {
            let source = mount.real_path().filter(|source| seen.insert(source.clone()));
            if let Some(path) = source.as_deref().and_then(first_unreadable) {
                let reason = format!("you cannot read {}, so the service cannot", path.display());
                self.found.reject(&mount.node, "unreadable-files", &reason);
            }
        }
        Errors::check(std::mem::take(&mut self.found.errors))
    }

    /// The sources of all bind mounts, and the roots that are folders.
    pub(crate) fn mounted_paths(&self) -> Vec<PathBuf> {
        let mut paths = BTreeSet::new();
        for host in self.hosts.iter().chain(&self.old_hosts) {
            paths.extend(host.params.mounts.iter().filter_map(|mount| mount.real_path()));
            let root = host.node.imports().reveal(&host.params.root);
            if root.starts_with(['.', '/']) {
                paths.insert(root.into());
            }
        }
        paths.into_iter().collect()
    }
}
