//! The files of `seedbed new` that have their original elsewhere in the repository.
//!
//! A published package cannot include files from outside its folder, so `seedbed/cli` has copies.

use std::fs;
use std::path::PathBuf;

use anyhow::Result;

/// The files of `examples/starter` that are part of the template.
const STARTER: [&str; 5] =
    ["README.md", "src/main.rs", "src/node.rs", "src/service.rs", "scenarios/faults.json"];

/// The same for `examples/tokio-starter`. Their copies are in the template's folder `tokio`.
const TOKIO_STARTER: [&str; 3] = ["README.md", "src/lib.rs", "tests/simulation.rs"];

struct TemplateFile {
    original: PathBuf,
    copy: PathBuf,
}

fn files() -> Vec<TemplateFile> {
    let root = crate::root();
    let file = |folder: &str, inside: &str, path: &str| TemplateFile {
        original: root.join(folder).join(path),
        copy: root.join("seedbed/cli/template").join(inside).join(path),
    };
    let mut files = vec![file(".", "", "clippy.toml")];
    files.extend(STARTER.map(|path| file("examples/starter", "", path)));
    files.extend(TOKIO_STARTER.map(|path| file("examples/tokio-starter", "tokio", path)));
    for handout in ["go.md", "kv.md", "mapreduce.md", "programs.md", "raft.md"] {
        files.push(file("docs/course/labs", "labs", handout));
    }
    files
}

/// Updates the copies. Leaves a current copy alone, so that cargo does not rebuild its package.
pub fn rewrite() -> Result<()> {
    for TemplateFile { original, copy } in files() {
        let content = fs::read(original)?;
        if fs::read(&copy).ok().as_ref() != Some(&content) {
            fs::write(copy, content)?;
        }
    }
    Ok(())
}

#[test]
fn the_template_equals_its_originals() {
    for TemplateFile { original, copy } in files() {
        let is_current = fs::read(original).unwrap() == fs::read(&copy).unwrap();
        assert!(is_current, "{} is out of date: run `cargo xtask bless`", copy.display());
    }
}
