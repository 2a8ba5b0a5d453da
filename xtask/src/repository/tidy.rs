//! Checks the source tree against the rules in ARCHITECTURE.md and CONTRIBUTING.md.

use std::fs;
use std::path::{Path, PathBuf};

use walkdir::{DirEntry, WalkDir};

/// The longest line, in characters.
const COLUMNS_MAX: usize = 100;
/// The maximum number of lines in a source file, excluding tests.
const LINES_MAX: usize = 700;

fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
}

/// Every Rust file of the project, excluding build output.
fn sources() -> Vec<PathBuf> {
    let is_source = |entry: &DirEntry| {
        let name = entry.file_name().to_string_lossy();
        entry.depth() == 0 || (name != "target" && !name.starts_with('.'))
    };
    let walk = WalkDir::new(root()).sort_by_file_name().into_iter().filter_entry(is_source);
    let paths = walk.map(|entry| entry.expect("a readable folder").into_path());
    paths.filter(|path| path.extension().is_some_and(|extension| extension == "rs")).collect()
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
        [
            "bitflags",
            "libm",
            "log",
            "rand_chacha",
            "seedbed-derive",
            "seedbed-outcome",
            "serde",
            "slab",
            "tracing-core"
        ]
    );
}

/// `sim` and `protocols` must not use threads, files, the environment, real time or hash order.
#[test]
fn simulated_code_has_no_hidden_inputs() {
    let banned = ["std::thread", "std::fs", "std::env", "SystemTime", "Instant::", "HashMap<"];
    for path in sources() {
        let inside = path.strip_prefix(root()).expect("inside").to_string_lossy().into_owned();
        let is_simulated = inside.starts_with("sim/src") || inside.starts_with("protocols/");
        if !is_simulated || inside.contains("/tests/") || inside.starts_with("protocols/testing") {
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
        let mut is_in_transcript = false;
        for (number, line) in text.lines().enumerate() {
            // The lines of a recorded transcript cannot be wrapped.
            is_in_transcript = (is_in_transcript && !line.starts_with("\"#]"))
                || (inside.contains("/tests/") && line.ends_with("r#\"") && line.contains("str!["));
            if line.chars().count() > COLUMNS_MAX && !is_in_transcript {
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

/// People read a protocol to learn it. See "Code that teaches" in CONTRIBUTING.md.
#[test]
fn closures_have_real_names_and_protocols_plain_loops() {
    for path in sources() {
        let inside = path.strip_prefix(root()).expect("inside").to_string_lossy().into_owned();
        if inside == file!() {
            continue;
        }
        let text = fs::read_to_string(&path).expect("a source file");
        for name in ["|it|", "|&it|", "|it:"] {
            assert!(!text.contains(name), "{inside} has `{name}`");
        }
        let is_protocol = inside.starts_with("protocols/");
        assert!(!is_protocol || !text.contains(".for_each("), "{inside} has `.for_each(`");
    }
}

#[test]
fn type_names_are_unique_in_each_crate() {
    let mut seen = std::collections::BTreeMap::new();
    for path in sources() {
        let inside = path.strip_prefix(root()).expect("inside").to_string_lossy().into_owned();
        // Each family of the course is read on its own, so it counts as a crate here.
        let package_and_file = match inside.strip_prefix("protocols/course/src/") {
            Some(in_course) => in_course.split_once('/'),
            None => inside.split_once("/src/"),
        };
        let Some((package, _)) = package_and_file else { continue };
        let text = fs::read_to_string(&path).expect("a source file");
        for line in text.lines().take_while(|line| *line != "#[cfg(test)]") {
            // Macros such as `options!` declare indented structs.
            let indented = line.strip_prefix("    ").filter(|rest| rest.contains("struct "));
            let line = indented.filter(|rest| !rest.contains('$')).unwrap_or(line);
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
