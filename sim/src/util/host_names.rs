//! The names that a scenario or a test gives its hosts.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::util::id::NodeId;

/// The names and aliases of hosts. A host without a name is known by its id, such as `n2`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostNames {
    /// By index of the host: its name, followed by its aliases.
    hosts: Arc<Vec<Vec<String>>>,
}

impl HostNames {
    /// Names a host. Several hosts may share an alias.
    pub fn insert(&mut self, host: NodeId, name: &str, aliases: &[String]) {
        let hosts = Arc::make_mut(&mut self.hosts);
        if hosts.len() <= host.index() {
            hosts.resize(host.index() + 1, Vec::new());
        }
        hosts[host.index()] = [&[name.to_owned()], aliases].concat();
    }

    /// Whether no host has a name.
    pub fn is_empty(&self) -> bool {
        self.hosts.is_empty()
    }

    /// The name of a host, if it has one.
    pub fn get(&self, host: NodeId) -> Option<&str> {
        self.all_of(host).first().map(String::as_str)
    }

    /// The name of a host or client, or else its id.
    pub fn of(&self, host: NodeId) -> String {
        self.get(host).map_or_else(|| host.to_string(), str::to_owned)
    }

    /// The further names under which programs can look up a host.
    pub fn aliases(&self, host: NodeId) -> &[String] {
        self.all_of(host).get(1..).unwrap_or_default()
    }

    /// The host with exactly this name.
    pub fn find(&self, name: &str) -> Option<NodeId> {
        self.ids().find(|host| self.get(*host) == Some(name))
    }

    /// The hosts with this name or alias. Like DNS, it ignores case.
    pub fn lookup(&self, name: &str) -> Vec<NodeId> {
        let is_wanted = |known: &String| known.eq_ignore_ascii_case(name);
        self.ids().filter(|host| self.all_of(*host).iter().any(is_wanted)).collect()
    }

    /// Replaces each id in a text by the name of its host.
    pub fn substitute(&self, text: &str) -> String {
        let is_separator = |letter: char| !letter.is_alphanumeric();
        let mut named = String::with_capacity(text.len());
        for piece in text.split_inclusive(is_separator) {
            let word = piece.trim_end_matches(is_separator);
            let host = word.starts_with('n').then(|| word.parse().ok()).flatten();
            named += host.and_then(|host| self.get(host)).unwrap_or(word);
            named += &piece[word.len()..];
        }
        named
    }

    fn ids(&self) -> impl Iterator<Item = NodeId> {
        (0..self.hosts.len() as u32).map(NodeId::host)
    }

    fn all_of(&self, host: NodeId) -> &[String] {
        self.hosts.get(host.index()).filter(|_| !host.is_client()).map_or(&[], Vec::as_slice)
    }
}
