//! Fits the old version of an application to the new one, for `--upgrade-from`.

use std::collections::BTreeSet;

use seedbed_commands::CommandError;

use super::Host;
use super::mounts::Mount;
use crate::read::Result;

/// Returns the hosts of the old version without its drivers. The new version's files say how the
/// test talks to a service, unless the old ones do.
pub(super) fn old_hosts(
    mut old: Vec<Host>,
    new: &[Host],
) -> std::result::Result<Vec<Host>, CommandError> {
    let successor = |old: &Host| new.iter().find(|host| host.name == old.name);
    old.retain(|host| {
        !host.params.is_driver && !successor(host).is_some_and(|new| new.params.is_driver)
    });
    for host in &mut old {
        let Some(new) = successor(host) else { continue };
        host.params.client = host.params.client.take().or(new.params.client.clone());
        host.params.log = host.params.log.take().or(new.params.log.clone());
        for mount in &new.params.mounts {
            check_mount(mount, &host.params.mounts)?;
        }
    }
    check_names(new, &old)?;
    check_names(&old, new)?;
    let definition = |host: &Host| (host.name.clone(), host.params.to_json());
    let tested = new.iter().filter(|host| !host.params.is_driver);
    if old.iter().map(definition).eq(tested.map(definition)) {
        return Err(CommandError::usage(
            "--upgrade-from: both versions have the same services, so nothing would be upgraded\n  \
             help: let the old files name the old images, or mount the old code",
        ));
    }
    Ok(old)
}

/// A host has one limit of memory, which must suffice for both versions.
pub(super) fn allow_old_memory(old: &[Host], new: &mut [Host]) {
    for host in new {
        if let Some(old) = old.iter().find(|old| old.name == host.name) {
            host.memory = host.memory.zip(old.memory).map(|(new, old)| new.max(old));
        }
    }
}

/// Names resolve to the same hosts during a whole run. So a host that exists in only one version
/// must not share a name: lookups would return it while it is absent.
fn check_names(version: &[Host], other_version: &[Host]) -> Result<()> {
    let is_in_both = |host: &&Host| other_version.iter().any(|other| other.name == host.name);
    let taken = BTreeSet::from_iter(other_version.iter().flat_map(Host::all_names));
    for host in version.iter().filter(|host| !is_in_both(host)) {
        if let Some(name) = host.all_names().intersection(&taken).next() {
            let message = format!("an upgrade cannot change which hosts have the name `{name}`");
            let help = "give the service the same name and replicas in both versions";
            return Err(host.node.error_with_help(message, help.to_owned()));
        }
    }
    Ok(())
}

/// The simulated disk keeps the copy of a writable bind mount. That is right for data, but the
/// service would go on with its old code.
fn check_mount(new: &Mount, old: &[Mount]) -> Result<()> {
    let source_of = |mount: &Mount| mount.real_path().filter(|_| !mount.is_read_only);
    let before = old.iter().find(|mount| mount.target == new.target).and_then(source_of);
    match (before, source_of(new)) {
        (Some(before), Some(after)) if before != after && after.exists() => {
            let message = "an upgrade cannot change the source of a writable bind mount";
            Err(new.node.error_with_help(
                message,
                "add `:ro` for code, or use a volume for data".to_owned(),
            ))
        }
        _ => Ok(()),
    }
}
