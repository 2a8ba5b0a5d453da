//! Checks the source tree against the rules in ARCHITECTURE.md and CONTRIBUTING.md.

use std::fs;
use std::path::{Path, PathBuf};

/// The longest line, in characters.
const COLUMNS_MAX: usize = 100;
/// The maximum number of lines in a source file, excluding tests.
const LINES_MAX: usize = 700;

fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
}

/// Every Rust file of the project, excluding build output.
fn sources() -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![root().to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("a readable folder") {
            let path = entry.expect("a readable entry").path();
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if path.is_dir() && name != "target" && !name.starts_with('.') {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}

/// The seedbed crates that a manifest lists under `[dependencies]`.
fn own_dependencies(manifest: &str) -> Vec<String> {
    let text = fs::read_to_string(root().join(manifest)).expect("a manifest");
    let section = text.split("\n[dependencies]\n").nth(1).unwrap_or_default();
    let section = section.split("\n[").next().unwrap_or_default();
    let names = section.lines().filter_map(|line| line.split(['.', ' ', '=']).next());
    names.filter(|name| name.starts_with("seedbed")).map(str::to_owned).collect()
}

/// Enforces the map in ARCHITECTURE.md. The runner and the protocols must not depend on each other,
/// and the kernel must not depend on either.
#[test]
fn dependencies_point_one_way() {
    const SERVICES: &[&str] = &["seedbed-checkers", "seedbed-sim", "seedbed-interface"];
    const PROTOCOLS: &[&str] = &["seedbed-checkers", "seedbed-common", "seedbed-sim"];
    const ON_PAXOS: &[&str] = &["seedbed-paxos", "seedbed-common", "seedbed-sim"];
    let allowed: [(&str, &[&str]); 19] = [
        ("sim/derive", &[]),
        ("sim", &["seedbed-derive", "seedbed-outcome"]),
        ("checkers", &["seedbed-outcome"]),
        ("terms", &["seedbed-sim"]),
        ("protocols/common", SERVICES),
        ("protocols/baselines", PROTOCOLS),
        ("protocols/commit", ON_PAXOS),
        ("protocols/crdt", PROTOCOLS),
        ("protocols/flp", PROTOCOLS),
        ("protocols/gossip", PROTOCOLS),
        ("protocols/membership", PROTOCOLS),
        ("protocols/multi-paxos", ON_PAXOS),
        ("protocols/paxos", PROTOCOLS),
        ("protocols/raft", PROTOCOLS),
        ("protocols/gfs", PROTOCOLS),
        ("format", &["seedbed-sim", "seedbed-interface"]),
        ("scenarios", &["seedbed-format", "seedbed-sim", "seedbed-interface"]),
        ("reports", &["seedbed-checkers", "seedbed-scenarios"]),
        (
            "cli",
            &[
                "seedbed-checkers",
                "seedbed-reports",
                "seedbed-scenarios",
                "seedbed-sim",
                "seedbed-interface",
            ],
        ),
    ];
    for (package, allowed) in allowed {
        for name in own_dependencies(&format!("{package}/Cargo.toml")) {
            assert!(allowed.contains(&name.as_str()), "{package} must not depend on {name}");
        }
    }
}

/// Cargo would skip these tests without a warning.
#[test]
fn packages_without_test_programs_have_no_tests() {
    for path in sources() {
        let Some(folder) = path.ancestors().find(|it| it.ends_with("src")) else { continue };
        let manifest = fs::read_to_string(folder.with_file_name("Cargo.toml")).unwrap_or_default();
        let text = fs::read_to_string(&path).expect("a source file");
        let has_tests = ["#[test]", "/// ```\n", "//! ```\n"].iter().any(|it| text.contains(it));
        let is_skipped = manifest.contains("[lib]\ntest = false");
        assert!(!(is_skipped && has_tests), "{}: remove `[lib]` from its package", path.display());
    }
}

/// Keeps JSON, file access and threads out of the kernel.
#[test]
fn the_kernel_has_almost_no_dependencies() {
    let text = fs::read_to_string(root().join("sim/Cargo.toml")).expect("a manifest");
    let section = text.split("\n[dependencies]\n").nth(1).expect("a section");
    let section = section.split("\n[").next().unwrap_or_default();
    let names: Vec<&str> = section
        .lines()
        .filter(|line| !line.is_empty())
        .filter_map(|line| line.split(['.', ' ', '=']).next())
        .collect();
    assert_eq!(
        names,
        ["bitflags", "libm", "rand_chacha", "seedbed-derive", "seedbed-outcome", "serde", "slab"]
    );
}

/// `sim` and `protocols` must not use threads, files, the environment, real time or hash order.
#[test]
fn simulated_code_has_no_hidden_inputs() {
    let banned = ["std::thread", "std::fs", "std::env", "SystemTime", "Instant::", "HashMap<"];
    for path in sources() {
        let inside = path.strip_prefix(root()).expect("inside").to_string_lossy().into_owned();
        let is_simulated = inside.starts_with("sim/src") || inside.starts_with("protocols/");
        if !is_simulated || inside.contains("/tests/") {
            continue;
        }
        let text = fs::read_to_string(&path).expect("a source file");
        for word in banned {
            assert!(!text.contains(word), "{inside} mentions {word}");
        }
        assert!(!text.contains("debug_assert"), "{inside}: debug and release must agree");
    }
}

#[test]
fn lines_and_files_are_short() {
    let mut wrong = Vec::new();
    for path in sources() {
        let inside = path.strip_prefix(root()).expect("inside").to_string_lossy().into_owned();
        let text = fs::read_to_string(&path).expect("a source file");
        for (number, line) in text.lines().enumerate() {
            if line.chars().count() > COLUMNS_MAX {
                wrong.push(format!("{inside}:{}: longer than {COLUMNS_MAX}", number + 1));
            }
        }
        let code = text.split("#[cfg(test)]").next().unwrap_or_default().lines().count();
        if code > LINES_MAX && !inside.contains("tests/") {
            wrong.push(format!("{inside}: {code} lines, more than {LINES_MAX}; split the file"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn type_names_are_unique_in_each_crate() {
    let mut seen = std::collections::BTreeMap::new();
    for path in sources() {
        let inside = path.strip_prefix(root()).expect("inside").to_string_lossy().into_owned();
        let Some((package, _)) = inside.split_once("/src/") else { continue };
        let text = fs::read_to_string(&path).expect("a source file");
        for line in text.lines().take_while(|line| *line != "#[cfg(test)]") {
            // Macros such as `options!` declare indented structs.
            let indented = line.strip_prefix("    ").filter(|it| it.contains("struct "));
            let line = indented.filter(|it| !it.contains('$')).unwrap_or(line);
            let mut words = line.split(' ').skip_while(|word| word.starts_with("pub"));
            if let Some("struct" | "enum" | "trait" | "type") = words.next() {
                let name = words.next().and_then(|rest| rest.split(['<', '(', ':', ';']).next());
                let key = format!("{package}::{}", name.expect("a name"));
                if let Some(other) = seen.insert(key.clone(), inside.clone()) {
                    panic!("{key} is defined in both {other} and {inside}");
                }
            }
        }
    }
}
