//! Pages whose sections can be regenerated separately.

use std::collections::BTreeMap;
use std::fs;

use super::reference;

/// Writes the reference page `file`: first `head`, then the sections in the order of `titles`. Only
/// the sections in `new` change. An empty text in `new` removes its section.
pub fn write_sections(file: &str, head: &str, titles: &[String], new: &BTreeMap<String, String>) {
    let path = reference(file);
    let old = fs::read_to_string(&path).unwrap_or_default();
    let known: BTreeMap<&str, &str> =
        old.split("\n## ").skip(1).filter_map(|section| section.split_once('\n')).collect();
    let mut page = head.to_owned();
    for title in titles {
        let text = new.get(title).map(String::as_str).or_else(|| known.get(&**title).copied());
        if let Some(text) = text.filter(|text| !text.is_empty()) {
            page.extend(["\n## ", title, "\n", text]);
        }
    }
    fs::write(path, page).expect("the page can be written");
}
