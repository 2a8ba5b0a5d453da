//! Checks the API documentation of the library `seedbed`, and lists its public items.
//!
//! The library consists of re-exports. rustdoc's JSON does not follow those into other packages,
//! and needs a nightly compiler, so the listing comes from the pages that a user would read.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use regex_lite::Regex;
use xshell::{Shell, cmd};

use crate::links::{files_below, links_of};

/// Any change to the public API shows up as a change to this file.
const LISTING: &str = "seedbed/api.txt";

/// The page of one public item.
struct ItemPage {
    file: PathBuf,
    /// Such as `struct`.
    kind: String,
    /// Such as `seedbed::disk::File`.
    path: String,
    /// The page without its last sections, which show the traits of other crates.
    html: String,
}

/// Builds the documentation of all packages, and checks that of the library. With
/// `SNAPSHOTS=overwrite`, it writes the listing instead of comparing it.
pub fn check(shell: &Shell) -> Result<()> {
    // rustdoc would leave the pages of removed items in place.
    shell.remove_path(folder())?;
    let document = cmd!(shell, "cargo doc --workspace --all-features --no-deps --quiet");
    document.env("RUSTDOCFLAGS", "-D warnings").run()?;

    let items = item_pages()?;
    ensure!(!items.is_empty(), "found no item: the layout of rustdoc's pages has changed");
    let mut problems = broken_links()?;
    problems.extend(repeated_names(&items));
    for item in &items {
        problems.extend(links_to_internals(item)?);
    }
    ensure!(problems.is_empty(), "{}", problems.join("\n"));

    let listing = listing(&items)?;
    if shell.var("SNAPSHOTS").is_ok_and(|value| value == "overwrite") {
        shell.write_file(LISTING, &listing)?;
    }
    let is_current = shell.read_file(LISTING)? == listing;
    ensure!(is_current, "the public API differs from {LISTING}: run `cargo xtask bless`");
    println!("the API has {} items, and no broken link", items.len());
    Ok(())
}

fn folder() -> PathBuf {
    crate::root().join("target/doc/seedbed")
}

fn own_part(page: &Path) -> Result<String> {
    let mut html = fs::read_to_string(page)?;
    for section in
        ["trait-implementations", "synthetic-implementations", "foreign-impls", "implementors"]
    {
        html.truncate(html.find(&format!("id=\"{section}\"")).unwrap_or(html.len()));
    }
    Ok(html)
}

fn item_pages() -> Result<Vec<ItemPage>> {
    let mut items = Vec::new();
    for file in files_below(&folder(), "html")? {
        let place = file.strip_prefix(folder())?.with_extension("");
        let mut segments = Vec::from_iter(place.iter().filter_map(|segment| segment.to_str()));
        let Some((kind, name)) = segments.pop().and_then(|last| last.split_once('.')) else {
            continue;
        };
        let html = own_part(&file)?;
        if !html.contains("http-equiv=\"refresh\"") {
            let path = [&["seedbed"], &segments[..], &[name]].concat().join("::");
            items.push(ItemPage { kind: kind.to_owned(), path, html, file });
        }
    }
    items.sort_by_key(|item| (item.file.parent().map(Path::to_owned), item.path.clone()));
    Ok(items)
}

/// rustdoc does not check the links in documentation that it copies from another package.
fn broken_links() -> Result<Vec<String>> {
    // rustdoc prints a link that it cannot resolve as it was written.
    let unresolved = Regex::new(r"\[<code>[^<]+</code>\]")?;
    let mut broken = Vec::new();
    for page in files_below(&folder(), "html")? {
        let mut links = links_of(&page)?;
        // rustdoc names a script with the implementors of a trait even if it writes none.
        links.retain(|link| link.target.extension().is_none_or(|extension| extension != "js"));
        let dead = links.into_iter().filter(|link| !link.is_alive());
        broken.extend(dead.map(|link| link.describe(&page)));
        for found in unresolved.find_iter(&own_part(&page)?) {
            broken.push(format!("{}: unresolved link {}", page.display(), found.as_str()));
        }
    }
    Ok(broken)
}

/// Each item has one path, and each name one meaning. Only a derive macro shares its name.
fn repeated_names(items: &[ItemPage]) -> Vec<String> {
    let mut names = BTreeSet::new();
    let named = items.iter().filter(|item| item.kind != "derive");
    let repeated = named.filter(|item| !names.insert(item.path.rsplit("::").next()));
    repeated.map(|item| format!("{}: another item has this name", item.path)).collect()
}

/// A reader must never be sent to one of our internal packages.
fn links_to_internals(item: &ItemPage) -> Result<BTreeSet<String>> {
    let link = Regex::new(r#"href="(?:\.\./)+(seedbed_[^"]*)""#)?;
    let targets = link.captures_iter(&item.html).map(|found| found[1].to_owned());
    let internal = targets.filter(|target| !target.starts_with("seedbed_checkers/"));
    let advice = "export that item, or hide what mentions it";
    Ok(internal.map(|target| format!("{} links to {target}: {advice}", item.path)).collect())
}

/// One line for each item, and below it one for each field, variant, constant and method.
fn listing(items: &[ItemPage]) -> Result<String> {
    let kinds = "method|tymethod|structfield|variant|associatedconstant|associatedtype";
    let member = Regex::new(&format!(r#"id="(?:{kinds})\.(\w+)""#))?;
    let mut text =
        "# The public API of the library. `cargo xtask bless` writes this file.\n".to_owned();
    for item in items {
        writeln!(text, "{} {}", item.kind, item.path)?;
        let names = member.captures_iter(&item.html).map(|found| found[1].to_owned());
        for name in BTreeSet::from_iter(names) {
            writeln!(text, "    {name}")?;
        }
    }
    Ok(text)
}

#[test]
fn no_guide_starter_or_lab_names_a_hidden_path() {
    let folders = ["docs/guides", "docs/course", "labs/solutions/src", "seedbed/cli/template"];
    let examples = ["own-protocol", "paper-raft", "starter", "tokio-starter", "two-phase-commit"];
    let folders = folders.map(PathBuf::from).into_iter();
    let hidden = Regex::new(r"seedbed::internal|seedbed_(common|interface|sim|tokio)::").unwrap();
    for folder in folders.chain(examples.map(|name| Path::new("examples").join(name))) {
        for extension in ["md", "rs"] {
            for file in files_below(&crate::root().join(&folder), extension).unwrap() {
                let text = fs::read_to_string(&file).unwrap();
                assert!(!hidden.is_match(&text), "{} uses a hidden item", file.display());
            }
        }
    }
}
