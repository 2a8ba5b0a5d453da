//! Checks that the folders of the kernel and of the runner form layers.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The folders of a package. Each imports only the ones before it.
struct Layers {
    source: &'static str,
    folders: &'static [&'static str],
    /// The items of the crate's root that all folders may name.
    shared: &'static [&'static str],
}

const PACKAGES: [Layers; 3] = [
    Layers { source: "scenarios/run/src", folders: RUN_MODULES, shared: &[] },
    Layers {
        source: "sim/src",
        folders: &[
            "util", "clock", "disk", "network", "node", "check", "kernel", "runtime", "control",
        ],
        shared: &["message_kinds"],
    },
    Layers {
        source: "scenarios/src",
        folders: &["output", "generate", "load", "failure", "sweep", "harness"],
        shared: &["format", "run", "util"],
    },
];

/// The modules of `scenarios/run/src`. Each imports only the ones before it.
const RUN_MODULES: &[&str] = &[
    "util",
    "seed",
    "panics",
    "programs",
    "outcome",
    "series",
    "request",
    "trace",
    "setup",
    "checks",
    "world",
    "history",
    "faults",
    "steps",
    "measure",
    "drive",
    "script",
    "schedule",
    "directions",
    "properties",
    "prepare",
    "verdict",
    "record",
    "execute",
];

fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).expect("a readable folder");
    entries.map(|entry| entry.expect("a readable entry").path()).collect()
}

fn files_below(path: PathBuf) -> Vec<PathBuf> {
    if path.is_dir() {
        entries(&path).into_iter().flat_map(files_below).collect()
    } else {
        vec![path]
    }
}

/// Whether a line of code reaches outside the `allowed` folders. Each path must name its folder,
/// because a re-export of `lib.rs`, a `crate::{..}` group or `super::super` could hide any other.
fn breaks_layers(line: &str, allowed: &[&str]) -> bool {
    let is_allowed = |path: &str| {
        let first = path.split(|letter: char| !letter.is_alphanumeric() && letter != '_').next();
        first.is_some_and(|folder| allowed.contains(&folder))
    };
    line.contains("super::super") || !line.split("crate::").skip(1).all(is_allowed)
}

/// The lines of code below `path` that are wrong, with their places.
fn wrong_lines(path: PathBuf, is_wrong: impl Fn(&str) -> bool) -> Vec<String> {
    let mut wrong = Vec::new();
    for file in files_below(path) {
        let text = fs::read_to_string(&file).expect("a source file");
        for (index, line) in text.lines().enumerate() {
            // Links in documentation may point anywhere.
            if !line.trim_start().starts_with("//") && is_wrong(line) {
                wrong.push(format!("{}:{}: {}", file.display(), index + 1, line.trim()));
            }
        }
    }
    wrong
}

#[test]
fn every_file_belongs_to_a_layer() {
    for Layers { source, folders, .. } in PACKAGES {
        for path in entries(&in_repository(source)) {
            let name = path.file_stem().expect("a name").to_string_lossy();
            assert!(name == "lib" || folders.contains(&&*name), "move `{name}` into a layer");
        }
    }
}

#[test]
fn folders_import_only_lower_layers() {
    for Layers { source, folders, shared } in PACKAGES {
        let mut wrong = Vec::new();
        for (level, name) in folders.iter().enumerate() {
            let mut module = in_repository(source).join(name);
            if !module.is_dir() {
                module.set_extension("rs");
            }
            let root = if module.is_dir() { module.join("mod.rs") } else { module.clone() };
            let allowed = [&folders[..=level], shared].concat();
            wrong.extend(wrong_lines(root, |line| line.starts_with("use super::")));
            // An exported macro can name items only from the root.
            wrong.extend(wrong_lines(module, |line| {
                !line.contains("$crate::") && breaks_layers(line, &allowed)
            }));
        }
        let wrong = wrong.join("\n");
        assert!(wrong.is_empty(), "import `crate::FOLDER` in the order {folders:?}:\n{wrong}");
    }
}

#[test]
fn upward_and_hidden_imports_are_detected() {
    let allowed = ["util", "network"];
    assert!(!breaks_layers("use crate::util::time::SimTime;", &allowed));
    assert!(breaks_layers("use crate::kernel::Kernel;", &allowed));
    assert!(breaks_layers("None => crate::Limit::Time.raise(),", &allowed));
    assert!(breaks_layers("use crate::{kernel, util};", &allowed));
    assert!(breaks_layers("use super::super::kernel::Kernel;", &allowed));
}

/// The families of the course that build on others, and the ones that they may import.
const FAMILY_IMPORTS: [(&str, &[&str]); 8] = [
    ("bigtable", &["chubby", "gfs", "multi_raft"]),
    ("chubby", &["multi_raft"]),
    ("commit", &["paxos"]),
    ("dynamo", &["paxos"]),
    ("kafka", &["multi_raft"]),
    ("mapreduce_gfs", &["gfs"]),
    ("multi_paxos", &["paxos"]),
    ("sharding", &["multi_raft"]),
];

fn course_folders() -> Vec<(String, PathBuf)> {
    let mut folders = entries(&in_repository("protocols/course/src"));
    folders.retain(|path| path.is_dir());
    let name_of = |path: &Path| path.file_name().expect("a name").to_string_lossy().into_owned();
    folders.into_iter().map(|path| (name_of(&path), path)).collect()
}

/// A student should be able to read a family without reading the rest of the course.
#[test]
fn a_family_imports_only_the_families_that_it_runs() {
    for (family, folder) in course_folders() {
        let mut allowed = vec![family.as_str()];
        if let Some((_, others)) = FAMILY_IMPORTS.iter().find(|(name, _)| *name == family) {
            allowed.extend(*others);
        }
        let mut wrong = wrong_lines(folder.join("mod.rs"), |line| line.starts_with("use super::"));
        wrong.extend(wrong_lines(folder, |line| {
            breaks_layers(&line.replace("super::super", ""), &allowed)
        }));
        assert!(wrong.is_empty(), "{family} may import only {allowed:?}:\n{}", wrong.join("\n"));
    }
}

#[test]
fn every_family_is_registered() {
    let root = include_str!("../../../protocols/course/src/lib.rs");
    // Other families build on `multi_raft`, but it has no protocol of its own.
    for (family, _) in course_folders().iter().filter(|(name, _)| name != "multi_raft") {
        let is_listed = root.contains(&format!("\n    {family},\n"));
        assert!(is_listed, "add `{family}` to `families!` in protocols/course/src/lib.rs");
    }
}

/// The modules at the root of a package, each with the other root items that its code names.
fn root_imports(source: &Path) -> BTreeMap<String, BTreeSet<String>> {
    let mut imports = BTreeMap::<String, BTreeSet<String>>::new();
    for path in entries(source) {
        let module = path.file_stem().expect("a name").to_string_lossy().into_owned();
        let names = imports.entry(module.clone()).or_default();
        for file in files_below(path.clone()) {
            let text = fs::read_to_string(&file).expect("a source file");
            let code = text.split("#[cfg(test)]").next().unwrap_or_default();
            let is_child_of_root = file == path || file == path.join("mod.rs");
            let to_root = if is_child_of_root { "super::" } else { "super::super::" };
            for line in code.lines().filter(|line| !line.trim_start().starts_with("//")) {
                for rest in line.replace(to_root, "crate::").split("crate::").skip(1) {
                    let end = rest.find([':', ';', ')']).unwrap_or(rest.len());
                    names.insert(rest[..end].to_owned());
                }
            }
        }
        names.remove(&module);
    }
    imports
}

#[test]
fn the_modules_of_the_format_have_no_import_cycle() {
    const SHARED: [&str; 4] = ["path", "ranges", "units", "GLOSSARY"];
    let imports = root_imports(&in_repository("scenarios/format/src"));
    assert!(imports["loader"].contains("validate"), "the test must see the imports");
    for (module, names) in &imports {
        for name in names {
            // A re-export of `lib.rs` could hide any module.
            let is_known = imports.contains_key(name) || SHARED.contains(&name.as_str());
            assert!(is_known, "`{module}` must import `{name}` from its module");
        }
    }
    assert_no_cycle(imports);
}

/// Removes the lowest layer, until only cycles and the modules above them are left.
fn assert_no_cycle(mut imports: BTreeMap<String, BTreeSet<String>>) {
    while !imports.is_empty() {
        let left: BTreeSet<String> = imports.keys().cloned().collect();
        imports.retain(|_, names| !names.is_disjoint(&left));
        assert!(imports.len() < left.len(), "some of these import each other: {imports:?}");
    }
}

#[test]
fn the_files_of_the_fault_injector_have_no_import_cycle() {
    let folder = in_repository("scenarios/run/src/faults");
    // The module `plan/mod.rs` is `/plan`, and `plan/draws.rs` is `/plan/draws`.
    let module_of = |file: &Path| {
        let path = file.strip_prefix(&folder).expect("a file in the folder").with_extension("");
        let parts = path.iter().map(|part| part.to_string_lossy()).filter(|part| part != "mod");
        parts.map(|part| format!("/{part}")).collect::<String>()
    };
    let import = regex_lite::Regex::new(r"(?m)^use (self|super|crate::faults)((?:::[a-z_]+)*)::");
    let import = import.expect("a pattern");
    let mut imports = BTreeMap::new();
    for file in files_below(folder.clone()) {
        let (module, text) = (module_of(&file), fs::read_to_string(&file).expect("a source file"));
        let parent = module.rsplit_once('/').map_or("", |(parent, _)| parent);
        let resolve = |found: regex_lite::Captures<'_>| {
            let base = match &found[1] {
                "self" => &module,
                "super" => parent,
                _ => "",
            };
            format!("{base}{}", found[2].replace("::", "/"))
        };
        imports
            .insert(module.clone(), BTreeSet::from_iter(import.captures_iter(&text).map(resolve)));
    }
    assert!(imports["/plan/findings"].contains("/plan"), "the test must see the imports");
    assert_no_cycle(imports);
}
