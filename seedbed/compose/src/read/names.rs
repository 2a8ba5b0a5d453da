//! The names of a project, and of its volumes and networks.

use std::collections::BTreeSet;
use std::path::{self, Path};

use super::node::{Node, Result};

/// Keeps the characters that Compose allows in the name of a project.
pub(super) fn plain_name(name: &str) -> Option<String> {
    let mut name = name.to_lowercase();
    name.retain(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter));
    Some(name.trim_start_matches(['-', '_']).to_owned()).filter(|name| !name.is_empty())
}

pub(super) fn name_of_folder(folder: &Path) -> String {
    let absolute = path_clean::clean(path::absolute(folder.join(".")).unwrap_or_default());
    let name = absolute.file_name().unwrap_or_default().to_string_lossy();
    plain_name(&name).unwrap_or_else(|| "application".to_owned())
}

/// Compose calls a volume or network without a `name` `PROJECT_KEY`, and the scenario calls it
/// `KEY`. If the `name` of another one is either of these, the full name decides whether the two
/// are the same.
pub(super) fn add_full_names(tree: &mut Node, project: &str) -> Result<()> {
    for kind in ["volumes", "networks"] {
        let Some(section) = tree.entries_mut()?.get_mut(kind) else { continue };
        let mut taken = BTreeSet::new();
        for (_, definition) in section.entries() {
            taken.extend(definition.read("name", |name| name.revealed().template())?);
        }
        let no_settings = section.with_entries([]);
        if kind == "networks" && !taken.is_empty() {
            section.entries_mut()?.entry("default".to_owned()).or_insert(no_settings);
        }
        for (key, definition) in section.entries_mut()? {
            let name = format!("{project}_{key}");
            let is_external =
                definition.get("external").is_some_and(|set| !matches!(set.flag(), Ok(false)));
            let is_unnamed = definition.get("name").is_none() && !is_external;
            if is_unnamed && (taken.contains(key) || taken.contains(&name)) {
                let name = definition.with_scalar(name);
                definition.entries_mut()?.insert("name".to_owned(), name);
            }
        }
    }
    Ok(())
}
