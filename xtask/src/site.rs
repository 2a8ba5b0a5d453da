//! Builds `docs/` as a site with search in `target/site`, and checks every link and anchor.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use walkdir::WalkDir;
use xshell::{Shell, cmd};

use crate::links::{files_below, links_of};

pub fn build() -> Result<()> {
    let (root, shell) = (crate::root(), crate::shell()?);
    let site = root.join("target/site");
    shell.remove_path(&site)?;
    cmd!(shell, "mdbook build docs").run().context("install mdBook with `.ci/install mdbook`")?;
    let files = shell.read_dir(site.join("docs"))?;
    let has_index = files.iter().any(|file| file.to_string_lossy().contains("searchindex"));
    ensure!(has_index, "the site has no search index");

    let mut broken = Vec::new();
    let mut count = 0;
    for source in files_below(&root.join("docs"), "md")? {
        if source.ends_with("SUMMARY.md") {
            continue;
        }
        let page = site.join(source.strip_prefix(root)?).with_extension("html");
        ensure!(page.exists(), "add {} to docs/SUMMARY.md", source.display());
        for link in links_of(&page)? {
            // Pages link to scenarios and examples, so the site gets a copy of those.
            if let Ok(inside) = link.target.strip_prefix(&site) {
                copy_into(&shell, &site, &root.join(inside))?;
            }
            count += 1;
            if !link.is_alive() {
                broken.push(link.describe(&source));
            }
        }
    }
    ensure!(count > 0, "found no link: the layout of the pages has changed");
    ensure!(broken.is_empty(), "{}", broken.join("\n"));
    println!("{}", site.join("docs/index.html").display());
    Ok(())
}

/// Copies a file or folder of the repository to the same place in the site, if it exists.
fn copy_into(shell: &Shell, site: &Path, original: &Path) -> Result<()> {
    if !original.exists() {
        return Ok(());
    }
    for entry in WalkDir::new(original) {
        let file = entry?.into_path();
        if file.is_file() {
            let copy = site.join(file.strip_prefix(crate::root())?);
            shell.write_file(copy, shell.read_binary_file(&file)?)?;
        }
    }
    Ok(())
}
