//! Checks the dependencies of every package against the map in ARCHITECTURE.md.

use std::collections::{BTreeMap, BTreeSet};

use cargo_metadata::{DependencyKind, MetadataCommand};

/// The folders of the packages that each package needs directly, by the package's own folder.
/// Dependencies of tests and benchmarks do not count.
type Graph = BTreeMap<String, BTreeSet<String>>;

fn graph() -> Graph {
    let metadata = MetadataCommand::new().no_deps().exec().expect("cargo reads the workspace");
    let root = &metadata.workspace_root;
    let folder = |path: &cargo_metadata::camino::Utf8Path| {
        path.strip_prefix(root).expect("a folder of the repository").as_str().replace('\\', "/")
    };
    let mut graph = Graph::new();
    for package in &metadata.packages {
        let needed = package.dependencies.iter().filter(|to| to.kind == DependencyKind::Normal);
        let folders = needed.filter_map(|to| to.path.as_deref()).map(folder).collect();
        graph.insert(folder(package.manifest_path.parent().expect("a folder")), folders);
    }
    graph
}

fn is_family(folder: &str) -> bool {
    let name = folder.strip_prefix("protocols/");
    name.is_some_and(|name| !["all", "common", "interface", "testing"].contains(&name))
}

/// Whether the package in the folder `from` may depend on the one in `to`. Returns `None` if
/// there is no rule for `from`.
fn is_allowed(from: &str, to: &str) -> Option<bool> {
    let allowed: &[&str] = match from {
        "checkers/outcome" | "scenarios/library" | "sim/derive" => &[],
        "checkers" => &["checkers/outcome"],
        "sim" => &["checkers/outcome", "sim/derive"],
        "protocols/interface" => &["sim"],
        "protocols/common" => &["checkers", "protocols/interface", "sim"],
        "protocols/all" => return Some(is_family(to) || to == "protocols/interface"),
        "protocols/testing" => &["protocols/interface", "scenarios"],
        "scenarios/format" => &["protocols/interface", "sim"],
        "scenarios" => &["protocols/interface", "scenarios/format", "sim"],
        "reports" => &["checkers", "scenarios"],
        "seedbed/cli" => &["checkers", "protocols/interface", "reports", "scenarios", "sim"],
        "seedbed" => return Some(!is_family(to) && to != "runtimes/tokio"),
        "seedbed/tests/cli" => &["seedbed"],
        "xtask" => return Some(!is_family(to)),
        "runtimes/describe" => &["sim"],
        "runtimes/tokio" => &["protocols/common", "runtimes/describe", "sim"],
        "runtimes/process" => &["protocols/common", "protocols/interface", "sim"],
        "runtimes/maelstrom" => &["checkers", "protocols/common", "runtimes/process", "sim"],
        "runtimes/server" => &[
            "checkers",
            "protocols/common",
            "runtimes/describe",
            "runtimes/maelstrom",
            "runtimes/process",
            "sim",
        ],
        "labs" => &["checkers", "protocols/common", "sim"],
        "labs/programs" => &["labs", "protocols/common", "runtimes/process", "sim"],
        "labs/solutions" => &["labs", "seedbed"],
        "examples/tokio-starter" => &["runtimes/tokio", "seedbed"],
        _ if from.starts_with("examples/") => &["seedbed"],
        _ if is_family(from) && is_family(to) => return Some(true),
        _ if is_family(from) => &["checkers", "protocols/common", "sim"],
        _ => return None,
    };
    Some(allowed.contains(&to))
}

/// The folders of all packages that are built before the one in `from`.
fn built_for(graph: &Graph, from: &str) -> BTreeSet<String> {
    let mut built = graph[from].clone();
    for to in &graph[from] {
        built.extend(built_for(graph, to));
    }
    built
}

#[test]
fn dependencies_point_down() {
    for (from, needed) in graph() {
        let has_rule = is_allowed(&from, "sim").is_some();
        assert!(has_rule, "add the package in `{from}` to this test, and to ARCHITECTURE.md");
        for to in needed {
            assert_eq!(is_allowed(&from, &to), Some(true), "{from} must not depend on {to}");
        }
    }
}

#[test]
fn every_family_is_registered() {
    let graph = graph();
    for family in graph.keys().filter(|folder| is_family(folder)) {
        let name = format!("seedbed_{}", family["protocols/".len()..].replace('-', "_"));
        assert!(
            graph["protocols/all"].contains(family),
            "add {family} to protocols/all/Cargo.toml"
        );
        let is_listed = seedbed::protocols::FAMILIES.contains(&name.as_str());
        assert!(is_listed, "add {name} to protocols/all/src/lib.rs");
    }
}

#[test]
fn every_family_tests_itself() {
    let metadata = MetadataCommand::new().no_deps().exec().expect("cargo reads the workspace");
    for family in graph().keys().filter(|folder| is_family(folder)) {
        let test = metadata.workspace_root.join(family).join("tests/library.rs");
        assert!(test.exists(), "copy protocols/baselines/tests/library.rs to {family}");
    }
}

#[test]
fn a_family_builds_only_the_families_that_it_runs() {
    let graph = graph();
    for (from, unwanted) in
        [("kafka", "sharding"), ("bigtable", "sharding"), ("bigtable", "mapreduce")]
    {
        let built = built_for(&graph, &format!("protocols/{from}"));
        assert!(!built.contains(&format!("protocols/{unwanted}")), "{from} builds {unwanted}");
    }
}

/// Only `protocols/all` lists families, and only the feature `standard` brings it in.
#[test]
fn standard_is_the_only_feature() {
    let metadata = MetadataCommand::new().no_deps().exec().expect("cargo reads the workspace");
    for package in &metadata.packages {
        let features: Vec<&str> = package.features.keys().map(String::as_str).collect();
        let expected: &[&str] =
            if *package.name == "seedbed" { &["default", "standard"] } else { &[] };
        assert_eq!(features, expected, "the features of {}", package.name);
    }
}
