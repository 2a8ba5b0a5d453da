//! `depends_on` and `links`, which order the first start.

use std::collections::{BTreeMap, BTreeSet};

use super::keys::{self, Diagnostics};
use super::service::Condition;
use super::{Host, Replicas};
use crate::read::{Node, Result, definition};

const CONDITIONS: [(&str, Condition); 3] = [
    ("service_started", Condition::Started),
    ("service_healthy", Condition::Healthy),
    ("service_completed_successfully", Condition::Completed),
];

/// The hosts that a service waits for.
#[derive(Default)]
pub(super) struct Dependencies {
    pub conditions: BTreeMap<String, Condition>,
    /// Those with `required: false`.
    pub optional: BTreeSet<String>,
}

pub(super) fn read(
    service: &Node,
    tree: &Node,
    replicas: &Replicas<'_>,
    found: &mut Diagnostics,
) -> Result<Dependencies> {
    let mut entries = BTreeMap::new();
    for link in service.items_of("links") {
        entries.insert(link.text()?.split(':').take(1).collect::<String>(), link);
    }
    for (name, entry) in service.entries_of("depends_on") {
        found.classify(entry, keys::DEPENDENCY);
        entries.insert(name.to_owned(), entry);
    }
    let mut dependencies = Dependencies::default();
    for (name, entry) in entries {
        let condition = entry.read("condition", |name| name.choice(&CONDITIONS))?;
        let is_required = entry.read("required", Node::flag)? != Some(false);
        let hosts = replicas.get(name.as_str());
        if hosts.is_none() && is_required {
            definition(tree, "services", &entry.with_scalar(name.as_str()))?;
            return Err(entry.error(format!("`{name}` is not enabled; add its `--profile`")));
        }
        for host in hosts.into_iter().flatten() {
            dependencies.conditions.insert(host.clone(), condition.unwrap_or(Condition::Started));
            if !is_required {
                dependencies.optional.insert(host.clone());
            }
        }
    }
    Ok(dependencies)
}

/// Marks each host whose failure would not stop `docker compose up`, although a service waits for
/// it to be healthy or to complete.
pub(super) fn mark_optional(hosts: &mut [Host]) {
    let unchecked = hosts.iter().filter(|host| host.params.healthcheck.is_none());
    let unchecked = BTreeSet::from_iter(unchecked.map(|host| host.name.clone()));
    let (mut optional, mut required) = (BTreeSet::new(), BTreeSet::new());
    for host in hosts.iter_mut() {
        for (name, condition) in &mut host.params.depends_on {
            let is_optional = host.optional_dependencies.contains(name);
            match condition {
                Condition::Started => {}
                // Compose gives up at once on a service that can never be healthy.
                Condition::Healthy if is_optional && unchecked.contains(name) => {
                    *condition = Condition::Started;
                }
                _ if is_optional => _ = optional.insert(name.clone()),
                _ => _ = required.insert(name.clone()),
            }
        }
    }
    for host in hosts {
        host.params.is_optional = optional.contains(&host.name) && !required.contains(&host.name);
    }
}
