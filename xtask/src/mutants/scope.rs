//! The code that may be mutated, and the protocols that run it.

use anyhow::Result;
use regex_lite::Regex;

const CORE_GROUPS: [&str; 4] = ["raft", "kv", "gossip", "mapreduce"];
/// The folders of `protocols` that are not families.
const SHARED_PACKAGES: [&str; 6] =
    ["all", "common", "interface", "multi-raft", "services", "testing"];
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

/// The owners of the paths below `protocols` or `protocols/course`. The first match applies.
const OWNERS: &[(&str, Owner<'_>)] = &[
    ("baselines/src/last_writer", only("baselines", &["last-writer-wins"])),
    ("baselines/src/primary_backup", only("baselines", &["primary-backup"])),
    ("bigtable/src/colossus", only("bigtable", &["colossus"])),
    ("bigtable/src", only("bigtable", &["bigtable"])),
    ("commit/src/paxos_commit", only("commit", &["paxos-commit"])),
    ("commit/src/three_phase", only("commit", &["three-phase-commit"])),
    ("commit/src/two_phase", only("commit", &["two-phase-commit"])),
    ("directory/src/extents", only("gfs", &["gfs"])),
    ("dynamo/src/cassandra", only("dynamo", &["cassandra"])),
    ("gossip/src/epidemic", only("gossip", &["epidemic"])),
    ("gossip/src/plumtree", only("gossip", &["plumtree"])),
    ("hat/src/ramp", only("hat", &["ramp"])),
    ("membership/src/heartbeat", only("membership", &["heartbeat"])),
    ("membership/src/swim", only("membership", &["swim"])),
    ("multi-raft/src", only("sharding", &["sharded-kv", "spanner"])),
    ("services/src/kv/keys", only("kv", &["kv"])),
    ("services/src/kv/sessions", only("kv", &["kv"])),
    ("sharding/src/outbox", only("sharding", &["outbox"])),
    ("sharding/src/sharded", only("sharding", &["sharded-kv"])),
    ("sharding/src/spanner", only("sharding", &["spanner"])),
];

const fn only(family: &'static str, protocols: &'static [&'static str]) -> Owner<'static> {
    Owner { family, protocols }
}

/// The folder of a package below `protocols`, from the root of the repository.
pub fn folder(package: &str) -> String {
    let of_course = format!("protocols/course/{package}");
    if crate::root().join(&of_course).exists() { of_course } else { format!("protocols/{package}") }
}

pub fn owner(file: &str) -> Owner<'_> {
    let path = file.trim_start_matches("protocols/").trim_start_matches("course/");
    match OWNERS.iter().find(|(prefix, _)| path.starts_with(prefix)) {
        Some((_, owner)) => *owner,
        None => Owner { family: path.split('/').next().unwrap_or(path), protocols: &[] },
    }
}

pub fn families() -> Result<Vec<String>> {
    let mut families = Vec::new();
    let mut manifests = crate::find_files(crate::root(), "protocols/*/Cargo.toml")?;
    manifests.extend(crate::find_files(crate::root(), "protocols/course/*/Cargo.toml")?);
    for manifest in manifests {
        let folder = manifest.iter().nth_back(1).expect("the folder of the manifest");
        families.push(folder.display().to_string());
    }
    families.retain(|name| !SHARED_PACKAGES.contains(&name.as_str()));
    Ok(families)
}

/// The packages that have mutants.
pub fn packages() -> Result<Vec<String>> {
    let mut folders = families()?;
    folders.extend(["multi-raft", "services"].map(String::from));
    Ok(folders.iter().map(|folder| format!("seedbed-{folder}")).collect())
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
        return !CORE_GROUPS.contains(&own_group) && !SHARED_PACKAGES.contains(&own_group);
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
        crate::find_files(crate::root(), &format!("protocols/**/{prefix}*")).unwrap();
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
