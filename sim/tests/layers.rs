//! Checks that the folders of `src` form layers: each imports only the ones below it.

use std::fs;
use std::path::{Path, PathBuf};

/// From the bottom to the top.
const LAYERS: [&str; 7] = ["util", "clock", "disk", "network", "node", "check", "kernel"];

fn source_folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("src")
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
    // Links in documentation may point anywhere.
    if line.trim_start().starts_with("//") {
        return false;
    }
    let is_allowed = |path: &str| {
        let first = path.split(|letter: char| !letter.is_alphanumeric() && letter != '_').next();
        first.is_some_and(|folder| allowed.contains(&folder))
    };
    line.contains("super::super") || !line.split("crate::").skip(1).all(is_allowed)
}

#[test]
fn every_file_belongs_to_a_layer() {
    for path in entries(&source_folder()) {
        let name = path.file_name().expect("a name").to_string_lossy();
        assert!(name == "lib.rs" || LAYERS.contains(&&*name), "move `{name}` into a layer");
    }
}

#[test]
fn folders_import_only_lower_layers() {
    let mut wrong = Vec::new();
    for (level, layer) in LAYERS.iter().enumerate() {
        let folder = source_folder().join(layer);
        for path in files_below(folder.clone()) {
            let text = fs::read_to_string(&path).expect("a source file");
            let is_top_of_layer = path == folder.join("mod.rs");
            for (index, line) in text.lines().enumerate() {
                let imports_root = is_top_of_layer && line.starts_with("use super::");
                // An exported macro, and all that it refers to, can be named only from the root.
                let is_macro = line.contains("$crate::") || line.contains("crate::message_kinds!");
                if imports_root || (!is_macro && breaks_layers(line, &LAYERS[..=level])) {
                    wrong.push(format!("{}:{}: {}", path.display(), index + 1, line.trim()));
                }
            }
        }
    }
    let wrong = wrong.join("\n");
    assert!(wrong.is_empty(), "import `crate::FOLDER` in the order {LAYERS:?}:\n{wrong}");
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
