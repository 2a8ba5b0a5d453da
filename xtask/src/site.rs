//! Builds `docs/` with its failure pages and the playground in `target/site`, and checks all links.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use regex_lite::Regex;
use xshell::{Shell, cmd};

use crate::links::{files_below, links_of};

const STEP_THROUGH: &str = "Step through this run in your browser";
const FRONT_PAGE: &str = r#"<!doctype html><title>seedbed</title>
<meta http-equiv="refresh" content="0; url=docs/index.html">"#;

pub fn build() -> Result<()> {
    let (root, shell) = (crate::root(), crate::shell()?);
    let site = root.join("target/site");
    shell.remove_path(&site)?;
    cmd!(shell, "mdbook build docs").run().context("install mdBook with `.ci/install mdbook`")?;
    crate::wasm::build()?;
    shell.write_file(site.join("index.html"), FRONT_PAGE)?;
    let files = shell.read_dir(site.join("docs"))?;
    let has_index = files.iter().any(|file| file.to_string_lossy().contains("searchindex"));
    ensure!(has_index, "the site has no search index");

    let seedbed = crate::cargo::build_seedbed(&shell)?;
    let mut broken = Vec::new();
    let mut count = 0;
    for source in files_below(&root.join("docs"), "md")? {
        if source.ends_with("SUMMARY.md") {
            continue;
        }
        let page = site.join(source.strip_prefix(root)?).with_extension("html");
        ensure!(page.exists(), "add {} to docs/SUMMARY.md", source.display());
        add_pages_of_runs(&shell, &seedbed, &source, &page)?;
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

/// Writes the failure page of each picture in `pictures/runs`, and links it below the picture. The
/// picture shows the last `seedbed run` above it, which `seedbed/cli/tests/docs.rs` checks.
fn add_pages_of_runs(shell: &Shell, seedbed: &Path, source: &Path, page: &Path) -> Result<()> {
    let picture = Regex::new(r"\]\(\.\./pictures/runs/([a-z0-9-]+)\.svg\)")?;
    let mut html = shell.read_file(page)?;
    let mut arguments = None;
    for line in shell.read_file(source)?.lines() {
        if let Some(rest) = line.strip_prefix("$ seedbed run ") {
            arguments = shlex::split(rest);
        }
        let Some(name) = picture.captures(line).map(|found| found[1].to_owned()) else { continue };
        let arguments = arguments.as_ref().with_context(|| format!("no run precedes {name}"))?;
        let failure_page = page.with_file_name(format!("runs/{name}.html"));
        write_failure_page(shell, seedbed, arguments, &failure_page)?;

        let image = html.rfind(&format!("pictures/runs/{name}.svg")).context("a picture")?;
        let end = image + html[image..].find("</p>").context("a paragraph")?;
        let link = format!(r#"<a class="step-through" href="runs/{name}.html">{STEP_THROUGH}</a>"#);
        html.insert_str(end, &link);
    }
    Ok(shell.write_file(page, html)?)
}

fn write_failure_page(
    shell: &Shell,
    seedbed: &Path,
    arguments: &[String],
    page: &Path,
) -> Result<()> {
    let scratch = tempfile::tempdir()?;
    let _folder = shell.push_dir(scratch.path());
    cmd!(shell, "{seedbed} run {arguments...}").quiet().ignore_status().output()?;
    let pages = files_below(scratch.path(), "html")?;
    let written = pages.first().with_context(|| format!("`run {arguments:?}` has no failure"))?;
    Ok(shell.write_file(page, shell.read_file(written)?)?)
}

/// Copies a file or folder of the repository to the same place in the site, without the files
/// that git ignores. An example's folder may have gigabytes of those.
fn copy_into(shell: &Shell, site: &Path, original: &Path) -> Result<()> {
    if !original.exists() {
        return Ok(());
    }
    let list = cmd!(shell, "git ls-files -z --cached --others --exclude-standard -- {original}");
    for file in list.read()?.split_terminator('\0') {
        shell.write_file(site.join(file), shell.read_binary_file(file)?)?;
    }
    Ok(())
}

#[test]
fn the_summary_lists_each_page() {
    let docs = crate::root().join("docs");
    let summary = std::fs::read_to_string(docs.join("SUMMARY.md")).unwrap();
    for page in files_below(&docs, "md").unwrap() {
        let path = page.strip_prefix(&docs).unwrap().to_string_lossy().replace('\\', "/");
        let is_listed = path == "SUMMARY.md" || summary.contains(&format!("]({path})"));
        assert!(is_listed, "add {path} to docs/SUMMARY.md");
    }
}
