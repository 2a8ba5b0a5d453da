//! Builds the playground as a static site on WebAssembly.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use flate2::Compression;
use flate2::write::GzEncoder;
use xshell::{Shell, cmd};

use crate::tools::{RUST_WASM, prepend_to_path};
use crate::{find_files, root};

const TARGET: &str = "wasm32-unknown-unknown";
/// The most bytes that a visitor downloads, with gzip.
const DOWNLOAD_MAX: usize = 5_000_000;

/// A later file replaces an earlier one with the same name.
const PAGE_FILES: [&str; 4] = [
    "reports/src/html/base.css",
    "reports/src/viewer/assets/*",
    "seedbed/play/page/*",
    "seedbed/play/wasm/site/*",
];

/// Writes `target/site/play`, and returns that folder.
pub fn build() -> Result<PathBuf> {
    let (shell, site) = (crate::shell()?, root().join("target/site/play"));
    shell.remove_path(&site)?;
    let module = compile()?;
    cmd!(shell, "cargo run --locked --quiet --manifest-path xtask/bindgen/Cargo.toml")
        .args(["--target-dir", "target/wasm/bindgen", "--"])
        .args([&module, &site])
        .run()?;
    for pattern in PAGE_FILES {
        for file in find_files(root(), pattern)? {
            shell.copy_file(file, &site)?;
        }
    }
    shell.write_file(site.join("library.json"), pack_library(&shell)?)?;
    let size = compressed_size(&shell, &site)?;
    println!("the playground has {size} bytes with gzip");
    ensure!(size <= DOWNLOAD_MAX, "the playground may have at most {DOWNLOAD_MAX} bytes");
    Ok(site)
}

/// Uses the toolchain from `.ci/install` if there is one, and otherwise the usual one.
fn compile() -> Result<PathBuf> {
    let shell = crate::shell()?;
    prepend_to_path(&shell, RUST_WASM.program_folders())?;
    cmd!(shell, "cargo build --locked --package seedbed-play-wasm --profile site")
        .args(["--target", TARGET, "--target-dir", "target/wasm", "--ignore-rust-version"])
        .run()
        .context(format!("this needs `rustup target add {TARGET}`, or `.ci/install rust-wasm`"))?;
    Ok(root().join(format!("target/wasm/{TARGET}/site/seedbed_play_wasm.wasm")))
}

/// The text of each built-in scenario by its path, as JSON.
fn pack_library(shell: &Shell) -> Result<String> {
    let (library, mut texts) = (root().join("scenarios/library"), BTreeMap::new());
    for file in find_files(&library, "**/*.json")? {
        let path = file.strip_prefix(&library)?.to_string_lossy().replace('\\', "/");
        texts.insert(path, shell.read_file(&file)?);
    }
    Ok(serde_json::to_string(&texts)?)
}

fn compressed_size(shell: &Shell, folder: &Path) -> Result<usize> {
    let mut size = 0;
    for file in shell.read_dir(folder)? {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(&shell.read_binary_file(file)?)?;
        size += encoder.finish()?.len();
    }
    Ok(size)
}

#[cfg(test)]
mod tests {
    #[test]
    fn both_halves_of_wasm_bindgen_have_one_version() {
        let version_in = |lock: &'static str| {
            let mut lines = lock.lines();
            lines.find(|line| *line == r#"name = "wasm-bindgen-shared""#).and(lines.next()).unwrap()
        };
        assert_eq!(
            version_in(include_str!("../bindgen/Cargo.lock")),
            version_in(include_str!("../../Cargo.lock")),
            "update xtask/bindgen/Cargo.toml"
        );
    }
}
