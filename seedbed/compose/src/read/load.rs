//! Merges files with each other, and with those that they include or extend.

use std::path::{Path, PathBuf};
use std::rc::Rc;

use seedbed_scenarios::format::FileKind;

use super::merge::{merge, settle};
use super::node::{Content, Node, Result, Scope};
use super::settings::add_env_files;
use super::tags::Removals;
use super::yaml::{self, Document};
use super::{definition, file_error, folder_of, read_source};

/// A longer chain of `include` or `extends` counts as a cycle.
const DEPTH_MAX: usize = 16;
/// The parts of an included file that the including one gains.
const INCLUDED_SECTIONS: [&str; 6] =
    ["services", "volumes", "networks", "secrets", "configs", "models"];

/// The last `name` in the files.
pub(super) fn project_name(files: &[PathBuf], scope: &Rc<Scope>) -> Result<Option<String>> {
    let mut name = None;
    for file in files {
        let source = read_source(file, scope, None, is_compose_file(file))?;
        name = yaml::parse_name(&source, scope)?.or(name);
    }
    name.as_ref().map(Node::text).transpose()
}

fn is_compose_file(file: &Path) -> bool {
    FileKind::of_file(file) == Some(FileKind::Compose)
}

fn parse_file(file: &Path, scope: &Rc<Scope>, named_by: Option<&Node>) -> Result<Vec<Document>> {
    let may_be_quoted = named_by.is_none() && is_compose_file(file);
    let mut documents = yaml::parse(&read_source(file, scope, named_by, may_be_quoted)?, scope)?;
    for document in &mut documents {
        document.tree.entries_mut()?;
    }
    Ok(documents)
}

pub(super) fn load_files(
    files: &[PathBuf],
    scope: &Rc<Scope>,
    named_by: Option<&Node>,
    depth: usize,
) -> Result<Node> {
    let mut documents = Vec::new();
    for file in files {
        for mut document in parse_file(file, scope, named_by)? {
            let includes = document.tree.entries_mut()?.remove("include");
            for entry in includes.iter().flat_map(Node::items) {
                include(load_included(entry, depth + 1)?, &mut document, scope)?;
            }
            let original = document.tree.clone();
            if let Some(services) = document.tree.entries_mut()?.get_mut("services") {
                for (name, service) in services.entries_mut()? {
                    let place = Definitions { tree: &original, removals: &document.removals };
                    *service = extend(name, service, place, scope, depth)?;
                }
            }
            documents.push(document);
        }
    }
    Ok(merge_documents(documents, scope, &files[0], named_by)?.tree)
}

/// The result has the tags of the last document.
fn merge_documents(
    documents: Vec<Document>,
    scope: &Rc<Scope>,
    file: &Path,
    named_by: Option<&Node>,
) -> Result<Document> {
    let first = documents.first().ok_or_else(|| file_error(file, "it is empty", named_by))?;
    let mut merged = Document { tree: first.tree.with_entries([]), removals: Removals::default() };
    for Document { tree, removals } in documents {
        let changed = Vec::from_iter(tree.entries_of("services").map(|(name, _)| name.to_owned()));
        removals.apply(&mut merged.tree)?;
        merge(&mut merged.tree, tree, scope)?;
        merged.removals = removals;
        if let Some(services) = merged.tree.entries_mut()?.get_mut("services") {
            for name in changed {
                if let Some(service) = services.entries_mut()?.get_mut(&name) {
                    settle(service, scope)?;
                }
            }
        }
    }
    Ok(merged)
}

/// Adds the definitions of an included project. Those that `document` already has are put on top.
fn include(mut included: Node, document: &mut Document, scope: &Rc<Scope>) -> Result<()> {
    for (key, mut section) in std::mem::take(included.entries_mut()?) {
        let sections = document.tree.entries_mut()?;
        if !INCLUDED_SECTIONS.contains(&key.as_str()) {
            // The translation reports an unknown key.
            if key != "name" && key != "x-seedbed" {
                sections.entry(key).or_insert(section);
            }
            continue;
        }
        let own = sections.entry(key.clone()).or_insert_with(|| section.with_entries([]));
        for (name, mut base) in std::mem::take(section.entries_mut()?) {
            if let Some(changes) = own.entries_mut()?.remove(&name) {
                document.removals.apply_within(&key, &name, &mut base)?;
                merge(&mut base, changes, scope)?;
            }
            own.entries_mut()?.insert(name, base);
        }
    }
    Ok(())
}

fn load_included(entry: &Node, depth: usize) -> Result<Node> {
    if depth > DEPTH_MAX {
        return Err(entry.error("the files include each other"));
    }
    if entry.is_map() {
        entry.check_keys("path env_file project_directory")?;
    }
    let paths_of = |list: &[Node]| list.iter().map(Node::file).collect::<Result<Vec<_>>>();
    let files = paths_of(entry.get("path").unwrap_or(entry).items())?;
    let first = files.first().ok_or_else(|| entry.error("expected the path of a file"))?;
    let folder = entry.read("project_directory", Node::file)?.unwrap_or_else(|| folder_of(first));
    let mut env_files = paths_of(entry.items_of("env_file"))?;
    if env_files.is_empty() && folder.join(".env").is_file() {
        env_files.push(folder.join(".env"));
    }
    let variables = add_env_files(&entry.scope, &env_files)?;
    let scope = Rc::new(Scope { folder, variables, readable: entry.scope.readable.clone() });
    let mut tree = load_files(&files, &scope, Some(entry), depth)?;
    if let Some(services) = tree.entries_mut()?.get_mut("services") {
        for service in services.entries_mut()?.values_mut().filter(|service| service.is_map()) {
            inherit_variables(service, &scope)?;
        }
    }
    Ok(tree)
}

/// Gives `environment: [NAME]` its value from the variables of an included project. Compose leaves
/// the notation `{NAME: }` to the main project.
fn inherit_variables(service: &mut Node, scope: &Scope) -> Result<()> {
    if let Some(Node { content: Content::List(items), .. }) =
        service.entries_mut()?.get_mut("environment")
    {
        for item in items {
            if let Some(value) = scope.variables.import(&item.revealed().template()?) {
                *item = item.with_scalar(format!("{}={value}", item.template()?));
            }
        }
    }
    Ok(())
}

/// The file in which `extends` finds a service.
#[derive(Clone, Copy)]
struct Definitions<'a> {
    tree: &'a Node,
    removals: &'a Removals,
}

/// A service on top of the one that its `extends` names.
fn extend(
    name: &str,
    service: &Node,
    own: Definitions<'_>,
    scope: &Rc<Scope>,
    depth: usize,
) -> Result<Node> {
    let Some(reference) = service.get("extends") else { return Ok(service.clone()) };
    if depth > DEPTH_MAX {
        return Err(reference.error("the services extend each other"));
    }
    if reference.is_map() {
        reference.check_keys("service file")?;
    }
    let other = reference.read("file", |node| {
        let file = node.file()?;
        let scope = Rc::new(Scope { folder: folder_of(&file), ..Scope::clone(scope) });
        merge_documents(parse_file(&file, &scope, Some(node))?, &scope, &file, Some(node))
    })?;
    let place = match &other {
        Some(Document { tree, removals }) => Definitions { tree, removals },
        None => own,
    };
    let base_name = reference.get("service").unwrap_or(reference);
    let base = definition(place.tree, "services", base_name)?;
    base.charge_copy()?;
    let base = extend(&base_name.text()?, base, place, scope, depth + 1)?;
    let mut extended = service.with(base.content);
    own.removals.apply_within("services", name, &mut extended)?;
    merge(&mut extended, service.clone(), scope)?;
    extended.entries_mut()?.remove("extends");
    Ok(extended)
}
