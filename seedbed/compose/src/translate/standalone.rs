//! One service as the program of a Rust test. The test replaces the rest of the file.

use std::path::{Path, PathBuf};
use std::rc::Rc;

use seedbed_commands::CommandError;
use seedbed_scenarios::format::Errors;
use seedbed_server::{Command, standalone_command};
use serde_json::json;

use super::keys::Diagnostics;
use super::roots::RootFinder;
use super::{ProjectFlags, Replicas, Translator};
use crate::read::{Node, Project, Variables, definition};
use crate::secrets::shell_variables;

/// Reads one service of a Compose file, whatever its profiles and its number of replicas.
///
/// # Errors
/// If that service is unknown or invalid, or if its image is missing.
pub fn read_service(file: &Path, name: &str) -> Result<Command, CommandError> {
    let shell = Variables::of_shell(shell_variables(), Rc::default());
    // The test is code of the user, and could read any file itself.
    let project = Project::read(&[file.to_owned()], &[], shell, &[PathBuf::from("/")])?;
    let (tree, flags) = (&project.tree, ProjectFlags::default());
    let node = definition(tree, "services", &tree.require("services")?.with_scalar(name))?;

    let replicas: Replicas<'_> =
        tree.entries_of("services").map(|(name, _)| (name, vec![name.to_owned()])).collect();
    let ignorable = tree.read("x-seedbed.ignore", Node::texts)?.unwrap_or_default();
    let found = &mut Diagnostics { ignorable, ..Diagnostics::default() };
    let roots = RootFinder::new(&project, &flags);
    let mut translator = Translator { project: &project, replicas: &replicas, roots, found };
    let host = translator.read_service(name, node)?.remove(0);
    Errors::check(std::mem::take(&mut translator.found.errors))?;
    translator.roots.require_images("`x-seedbed: { root: host }`")?;

    let mut service = host.params.to_json();
    tree.imports().reveal_json(&mut service);
    let mut process = tree.get("x-seedbed.process").map_or(json!({}), Node::to_json);
    if let Some((options, memory)) = process.as_object_mut().zip(host.memory) {
        options.insert("memory".to_owned(), json!(memory));
    }
    if let Some((options, cores)) = process.as_object_mut().zip(host.cores) {
        options.insert("cpus".to_owned(), json!(cores));
    }
    Ok(standalone_command(&service, &process).map_err(|problem| node.error(problem))?)
}
