//! The protocols and bugs that each page covers.

use std::collections::BTreeSet;

use seedbed::prelude::BugInfo;
use seedbed_scenarios::Registry;

/// The protocol or protocol family of one page.
pub struct Subject {
    /// The name of the page.
    pub name: &'static str,
    pub locations: &'static [ProtocolFolder],
    pub title: &'static str,
    /// The invariants that detect actual damage. `--without-early` disables all others.
    pub damage: &'static [&'static str],
    /// The phrase that describes `damage` on the page.
    pub damage_words: &'static str,
    /// Each hosted protocol and its bugs. Lists only the bugs that affect this subject's service.
    pub inner: &'static [(&'static str, &'static [&'static str])],
    /// Published bugs that cannot be planted, as JSON.
    pub unplantable: &'static str,
}

/// A protocol with planted bugs, and the location of its scenarios.
#[derive(Debug, PartialEq, Eq)]
pub struct ProtocolFolder {
    /// The protocol's name in scenario files.
    pub protocol: &'static str,
    /// The folder under `scenarios/library`.
    pub folder: &'static str,
}

const fn location(protocol: &'static str, folder: &'static str) -> ProtocolFolder {
    ProtocolFolder { protocol, folder }
}

pub const SUBJECTS: [Subject; 12] = [
    Subject {
        name: "raft",
        locations: &[location("raft", "raft")],
        title: "Raft",
        damage: &[
            "election-safety",
            "leader-append-only",
            "log-matching",
            "leader-completeness",
            "state-machine-safety",
        ],
        damage_words: "only the invariants from figure 3 of the Raft paper",
        inner: &[],
        unplantable: include_str!("../../../unplantable/raft.json"),
    },
    Subject {
        name: "kv",
        locations: &[location("kv", "kv")],
        title: "the key/value store",
        damage: &[],
        damage_words: "no invariants",
        inner: &[(
            "raft",
            &["read-before-own-commit", "read-without-round", "lease-of-longest-timeout"],
        )],
        unplantable: include_str!("../../../unplantable/kv.json"),
    },
    Subject {
        name: "gossip",
        locations: &[
            location("swim", "swim"),
            location("heartbeat", "heartbeat"),
            location("epidemic", "gossip"),
            location("plumtree", "plumtree"),
            location("g-counter", "crdt"),
        ],
        title: "gossip",
        damage: &[],
        damage_words: "no invariants",
        inner: &[],
        unplantable: include_str!("../../../unplantable/gossip.json"),
    },
    Subject {
        name: "storage",
        locations: &[location("mapreduce", "mapreduce"), location("gfs", "gfs")],
        title: "GFS and MapReduce",
        damage: &[],
        damage_words: "no invariants",
        inner: &[],
        unplantable: include_str!("../../../unplantable/storage.json"),
    },
    Subject {
        name: "paxos",
        locations: &[location("paxos", "paxos"), location("ben-or", "flp")],
        title: "Paxos and Ben-Or's protocol",
        damage: &["one-value-chosen", "agreement"],
        damage_words: "only the invariants `one-value-chosen` and `agreement`",
        inner: &[],
        unplantable: "[]",
    },
    Subject {
        name: "multi-paxos",
        locations: &[
            location("multi-paxos", "multi-paxos"),
            location("multi-paxos-log", "multi-paxos-log"),
        ],
        title: "Multi-Paxos",
        damage: &["one-value-chosen"],
        damage_words: "only the invariant `one-value-chosen`",
        inner: &[],
        unplantable: include_str!("../../../unplantable/multi-paxos.json"),
    },
    Subject {
        name: "commit",
        locations: &[
            location("two-phase-commit", "two-phase-commit"),
            location("three-phase-commit", "three-phase-commit"),
            location("paxos-commit", "paxos-commit"),
        ],
        title: "the commit protocols",
        damage: &["agreement"],
        damage_words: "only the invariant `agreement`",
        inner: &[],
        unplantable: include_str!("../../../unplantable/commit.json"),
    },
    Subject {
        name: "dynamo",
        locations: &[location("dynamo", "dynamo"), location("cassandra", "cassandra")],
        title: "Dynamo and Cassandra",
        damage: &[],
        damage_words: "no invariants",
        inner: &[],
        unplantable: "[]",
    },
    Subject {
        name: "hat",
        locations: &[location("hat", "hat"), location("ramp", "ramp"), location("shop", "shop")],
        title: "available transactions and the shop",
        damage: &[],
        damage_words: "no invariants",
        inner: &[],
        unplantable: "[]",
    },
    Subject {
        name: "sharding",
        locations: &[
            location("sharded-kv", "sharded-kv"),
            location("spanner", "spanner"),
            location("outbox", "outbox"),
        ],
        title: "the sharded store, Spanner and the outbox",
        damage: &[],
        damage_words: "no invariants",
        inner: &[],
        unplantable: "[]",
    },
    Subject {
        name: "bigtable",
        locations: &[
            location("chubby", "chubby"),
            location("bigtable", "bigtable"),
            location("colossus", "colossus"),
        ],
        title: "Chubby, Bigtable and Colossus",
        damage: &[],
        damage_words: "no invariants",
        inner: &[],
        unplantable: "[]",
    },
    Subject {
        name: "kafka",
        locations: &[location("kafka", "kafka"), location("memcache", "memcache")],
        title: "Kafka and memcache",
        damage: &[],
        damage_words: "no invariants",
        inner: &[],
        unplantable: "[]",
    },
];

/// A planted bug. The setting `params.bug` or `params.<hosted protocol>.bug` enables it.
#[derive(Clone, Copy)]
pub struct Planted {
    pub bug: &'static BugInfo,
    pub location: &'static ProtocolFolder,
    /// The hosted protocol that contains the bug, if any.
    pub inside: Option<&'static str>,
}

impl Planted {
    /// The name of its row and scenario, such as `no-sessions` or `raft/read-without-round`.
    pub fn name(&self) -> String {
        match self.inside {
            Some(inner) => format!("{inner}/{}", self.bug.name),
            None => self.bug.name.to_owned(),
        }
    }

    /// The setting that enables or disables the bug.
    pub fn setting(&self, planted: bool) -> String {
        let value = if planted { self.bug.name } else { "null" };
        match self.inside {
            Some(inner) => format!("params.{inner}.bug={value}"),
            None => format!("params.bug={value}"),
        }
    }
}

impl Subject {
    /// All bugs, in page order. A bug that several protocols share is measured in the first one.
    pub fn bugs(&self, registry: &Registry) -> Vec<Planted> {
        let of = |location: &'static ProtocolFolder| {
            registry.bugs(location.protocol).iter().map(move |bug| Planted {
                bug,
                location,
                inside: None,
            })
        };
        let mut all: Vec<Planted> = self.locations.iter().flat_map(of).collect();
        let mut names = BTreeSet::new();
        all.retain(|planted| names.insert(planted.bug.name));
        for (inner, names) in self.inner {
            let location = &self.locations[0];
            let shown = registry.bugs(inner).iter().filter(|bug| names.contains(&bug.name));
            all.extend(shown.map(|bug| Planted { bug, location, inside: Some(inner) }));
        }
        all
    }

    /// The file stem of the page and of its results file.
    pub fn page(&self) -> String {
        format!("{}-bugs", self.name)
    }
}
