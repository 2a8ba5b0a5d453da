//! The names under which services find each other, and the isolation between networks.

use std::collections::{BTreeMap, BTreeSet};

use super::keys::{self, Diagnostics};
use super::{Host, Replicas};
use crate::read::{Node, Resource, Result, definition};

const NAME_BYTES_MAX: usize = 255;

/// The names of a host in each of its networks.
pub(super) type Attachments = BTreeMap<String, BTreeSet<String>>;

pub(super) fn read_attachments(
    name: &str,
    service: &Node,
    tree: &Node,
    replicas: &Replicas<'_>,
    found: &mut Diagnostics,
) -> Result<Attachments> {
    let mut names = BTreeSet::from([name.to_owned()]);
    names.extend(service.read("hostname", Node::text)?);
    names.extend(service.read("container_name", Node::text)?);
    let enabled = tree.entries_of("services").filter(|(name, _)| replicas.contains_key(name));
    for link in enabled.flat_map(|(_, other)| other.items_of("links")) {
        if let Some((target, alias)) = link.text()?.split_once(':')
            && target == name
        {
            names.insert(alias.to_owned());
        }
    }
    names.remove("");
    match service.read("network_mode", Node::text)?.as_deref() {
        Some("none") => return Ok(Attachments::new()),
        Some("bridge") => return Ok([("bridge".to_owned(), names)].into()),
        _ => {}
    }
    let no_settings = service.with_entries([]);
    let mut networks: Vec<_> = service.entries_of("networks").collect();
    if networks.is_empty() {
        networks.push(("default", &no_settings));
    }
    let mut attachments = Attachments::new();
    for (key, settings) in networks {
        let network = match definition(tree, "networks", &settings.with_scalar(key)) {
            Err(_) if key == "default" => &no_settings,
            other => other?,
        };
        network.charge_copy()?;
        settings.spend(Resource::Names, names.len())?;
        found.classify(network, keys::NETWORK);
        found.classify(settings, keys::ATTACHMENT);
        let network = network.read("name", Node::text)?.unwrap_or_else(|| key.to_owned());
        if network.len() > NAME_BYTES_MAX {
            return Err(settings.error(format!("a name may have at most {NAME_BYTES_MAX} bytes")));
        }
        let known = attachments.entry(network).or_insert_with(|| names.clone());
        known.extend(settings.read("aliases", Node::texts)?.unwrap_or_default());
    }
    Ok(attachments)
}

impl Host {
    pub(super) fn all_names(&self) -> BTreeSet<&String> {
        self.networks.values().flatten().collect()
    }

    pub(super) fn reaches(&self, other: &Host) -> bool {
        self.name == other.name
            || self.networks.keys().any(|name| other.networks.contains_key(name))
    }

    /// Whether Docker would answer this host's lookup of `name` with `other`.
    fn finds(&self, other: &Host, name: &str) -> bool {
        let mut shared = self.networks.keys().filter_map(|network| other.networks.get(network));
        shared.any(|names| names.contains(name))
    }
}

/// The simulated resolver gives all hosts the same answer, so a name must have one meaning.
pub(super) fn reject_ambiguous_names(hosts: &[Host], found: &mut Diagnostics) {
    let mut owners = BTreeMap::<&str, Vec<&Host>>::new();
    for host in hosts {
        for name in host.all_names() {
            owners.entry(name).or_default().push(host);
        }
    }
    for (name, owners) in owners.iter().filter(|(_, owners)| owners.len() > 1) {
        for asker in hosts {
            let (visible, hidden): (Vec<&Host>, Vec<&Host>) =
                owners.iter().partition(|owner| asker.finds(owner, name));
            if let ([_, ..], [owner, ..]) = (&visible[..], &hidden[..]) {
                let reason = format!(
                    "the name `{name}` means another service in the networks of `{}`",
                    asker.name
                );
                found.reject(&owner.node, "ambiguous-names", &reason);
                break;
            }
        }
    }
}
