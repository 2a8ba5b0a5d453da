//! The code that may be mutated, and the protocols that run it.

use anyhow::Result;
use regex_lite::Regex;

const CORE_GROUPS: [&str; 4] = ["raft", "kv", "gossip", "mapreduce"];
/// Code that belongs to no family of its own.
const SHARED: [&str; 2] = ["multi_raft", "services"];
/// The packages with mutants, without `seedbed-`.
const PACKAGES: [&str; 6] = ["course", "gossip", "kv", "mapreduce", "raft", "services"];
/// The key/value store: its node, its reads and leases, and its state machine.
const KV_PATHS: [&str; 4] =
    ["kv/src/", "raft/src/clients.rs", "services/src/kv/keys.rs", "services/src/kv/sessions.rs"];

/// The protocols whose sweeps test a file.
#[derive(Clone, Copy)]
pub struct Owner<'a> {
    pub family: &'a str,
    /// If this is empty, all protocols of the family share the budget.
    pub protocols: &'static [&'static str],
}

/// The owners of the paths below `protocols`. The first match applies.
const OWNERS: &[(&str, Owner<'_>)] = &[
    ("course/src/baselines/last_writer", only("baselines", &["last-writer-wins"])),
    ("course/src/baselines/primary_backup", only("baselines", &["primary-backup"])),
    ("course/src/bigtable/colossus", only("bigtable", &["colossus"])),
    ("course/src/bigtable", only("bigtable", &["bigtable"])),
    ("course/src/commit/paxos_commit", only("commit", &["paxos-commit"])),
    ("course/src/commit/three_phase", only("commit", &["three-phase-commit"])),
    ("course/src/commit/two_phase", only("commit", &["two-phase-commit"])),
    ("mapreduce/src/directory/extents", only("gfs", &["gfs"])),
    ("course/src/dynamo/cassandra", only("dynamo", &["cassandra"])),
    ("course/src/hat/ramp", only("hat", &["ramp"])),
    ("course/src/membership/heartbeat", only("membership", &["heartbeat"])),
    ("course/src/membership/swim", only("membership", &["swim"])),
    ("course/src/multi_raft", only("sharding", &["sharded-kv", "spanner"])),
    ("services/src/kv/keys", only("kv", &["kv"])),
    ("services/src/kv/sessions", only("kv", &["kv"])),
    ("course/src/sharding/outbox", only("sharding", &["outbox"])),
    ("course/src/sharding/sharded", only("sharding", &["sharded-kv"])),
    ("course/src/sharding/spanner", only("sharding", &["spanner"])),
];

const fn only(family: &'static str, protocols: &'static [&'static str]) -> Owner<'static> {
    Owner { family, protocols }
}

/// The package that contains a family, and the Rust path of its module.
pub fn locate(family: &str) -> (&str, String) {
    match family {
        "directory" => ("mapreduce", "seedbed_mapreduce::directory".to_owned()),
        _ if CORE_GROUPS.contains(&family) => (family, format!("seedbed_{family}")),
        _ => ("course", format!("seedbed_course::{family}")),
    }
}

pub fn owner(file: &str) -> Owner<'_> {
    let path = file.trim_start_matches("protocols/");
    if let Some((_, owner)) = OWNERS.iter().find(|(prefix, _)| path.starts_with(prefix)) {
        return *owner;
    }
    let family = if path.starts_with("mapreduce/src/directory/") {
        "directory"
    } else {
        path.trim_start_matches("course/src/").split('/').next().unwrap_or(path)
    };
    Owner { family, protocols: &[] }
}

pub fn families() -> Result<Vec<String>> {
    let mut families = CORE_GROUPS.map(String::from).to_vec();
    families.push("directory".to_owned());
    for module in crate::find_files(crate::root(), "protocols/course/src/*/mod.rs")? {
        let folder = module.iter().nth_back(1).expect("the folder of the module");
        families.push(folder.display().to_string());
    }
    families.retain(|name| !SHARED.contains(&name.as_str()));
    Ok(families)
}

/// The packages that have mutants.
pub fn packages() -> [String; 6] {
    PACKAGES.map(|name| format!("seedbed-{name}"))
}

pub fn groups() -> Result<Vec<String>> {
    let mut groups = families()?;
    groups.push("others".to_owned());
    Ok(groups)
}

pub fn is_in_group(file: &str, group: &str) -> bool {
    let path = file.trim_start_matches("protocols/");
    let is_kv = KV_PATHS.iter().any(|prefix| path.starts_with(prefix));
    let own_group = if is_kv { "kv" } else { owner(file).family };
    if group == "others" {
        return !CORE_GROUPS.contains(&own_group) && !SHARED.contains(&own_group);
    }
    own_group == group
}

/// The code that is not part of an algorithm; see `not-mutated.txt`.
pub struct Exclusions(Vec<Regex>);

impl Exclusions {
    pub fn new() -> Result<Exclusions> {
        let lines = include_str!("not-mutated.txt").lines();
        let patterns = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
        Ok(Exclusions(patterns.map(Regex::new).collect::<Result<_, _>>()?))
    }

    pub fn contain(&self, file: &str, function: &str) -> bool {
        let place = format!("{file} {function}");
        self.0.iter().any(|pattern| pattern.is_match(&place))
    }
}

#[test]
fn each_listed_path_exists() {
    for prefix in OWNERS.iter().map(|(prefix, _)| prefix).chain(&KV_PATHS) {
        crate::find_files(crate::root(), &format!("protocols/{prefix}*")).unwrap();
    }
}

#[test]
fn only_the_algorithm_is_mutated() {
    let exclusions = Exclusions::new().unwrap();
    let is_mutated =
        |file, function| !exclusions.contain(&format!("protocols/raft/src/{file}"), function);
    assert!(is_mutated("election.rs", "Raft::on_vote"));
    assert!(is_mutated("node.rs", "<impl Node for Raft>::on_timer"));
    assert!(!is_mutated("node.rs", "<impl Node for Raft>::describe_timer"));
    assert!(!is_mutated("bugs/faulty_code.rs", "vote_twice"));
    assert!(!is_mutated("invariants/logs.rs", "first_difference"));
    assert!(!is_mutated("lib.rs", "<impl Protocol for Raft>::contract"));
    assert!(!is_mutated("contract.rs", "waivers"));
}
