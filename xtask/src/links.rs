//! Checks the links and anchors of generated HTML pages.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use path_clean::PathClean;
use percent_encoding::percent_decode_str;
use regex_lite::Regex;
use walkdir::WalkDir;

/// A link to a local file.
pub struct Link {
    /// The file that it leads to.
    pub target: PathBuf,
    /// The part after `#`, or nothing.
    anchor: String,
}

impl Link {
    /// Whether the file and its anchor exist.
    pub fn is_alive(&self) -> bool {
        // Rustdoc's links to source lines have no anchor in the page; a script finds them.
        let is_line_number = self.anchor.chars().all(|letter| "0123456789-".contains(letter));
        // The playground's script reads anchors such as `challenge=NAME`.
        if is_line_number || self.anchor.contains('=') {
            return self.target.exists();
        }
        let id = format!("id=\"{}\"", self.anchor);
        // Rustdoc redirects from the private path of an item to its public one, with the anchor.
        let redirect = "http-equiv=\"refresh\"";
        let page = fs::read_to_string(&self.target);
        page.is_ok_and(|page| page.contains(&id) || page.contains(redirect))
    }

    /// The line that reports this link as broken.
    pub fn describe(&self, page: &Path) -> String {
        format!("{}: broken link to {}#{}", page.display(), self.target.display(), self.anchor)
    }
}

/// Reads a page without its blanket implementations. Rustdoc copies those from other crates, such
/// as `tracing`, with links that we cannot fix.
fn read_page(page: &Path) -> Result<String> {
    let mut html = fs::read_to_string(page).with_context(|| page.display().to_string())?;
    html.truncate(html.find("<h2 id=\"blanket-implementations\"").unwrap_or(html.len()));
    Ok(html)
}

/// The local links in the `main` element of a page.
pub fn links_of(page: &Path) -> Result<Vec<Link>> {
    let html = read_page(page)?;
    let main = html.split("<main>").nth(1).and_then(|rest| rest.split("</main>").next());
    let attribute = Regex::new(r#"(?:href|src)="([^"]+)""#)?;
    let mut links = Vec::new();
    for found in attribute.captures_iter(main.unwrap_or_default()) {
        let url = &found[1];
        if url.starts_with("https:") || url.starts_with("http:") {
            continue;
        }
        let (path, anchor) = url.split_once('#').unwrap_or((url, ""));
        let path = percent_decode_str(path).decode_utf8()?;
        let target = if path.is_empty() { page.to_owned() } else { page.with_file_name(&*path) };
        links.push(Link { target: target.clean(), anchor: anchor.to_owned() });
    }
    Ok(links)
}

/// The files with this extension in `folder` and its subfolders, in order.
pub fn files_below(folder: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in WalkDir::new(folder).sort_by_file_name() {
        let path = entry?.into_path();
        if path.extension().is_some_and(|found| found == extension) {
            files.push(path);
        }
    }
    Ok(files)
}

#[test]
fn missing_files_and_anchors_are_broken() {
    let folder = tempfile::tempdir().unwrap();
    let page = folder.path().join("a page.html");
    let urls = ["#here", "a%20page.html#here", "https://example.org", "#there", "other.html"];
    let links: String = urls.iter().map(|url| format!("<a href=\"{url}\"></a>")).collect();
    fs::write(&page, format!("<main><p id=\"here\">{links}</p></main>")).unwrap();
    let alive: Vec<bool> = links_of(&page).unwrap().iter().map(Link::is_alive).collect();
    assert_eq!(alive, [true, true, false, false]);
}
