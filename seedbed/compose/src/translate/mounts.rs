//! `volumes`, `tmpfs`, `secrets` and `configs`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use seedbed_scenarios::format::Size;
use seedbed_scenarios::format::imports::ImportOrigin;
use serde::Serialize;

use super::keys::{self, Diagnostics};
use crate::read::{Node, Result, definition};
use crate::secrets::value_of_file;

const SECRETS_FOLDER: &str = "/run/secrets";

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Mount {
    pub target: String,
    /// `None` for an anonymous volume.
    #[serde(flatten)]
    pub source: Option<MountSource>,
    #[serde(skip_serializing_if = "Option::is_none")]
    size: Option<Size>,
    #[serde(rename = "read_only")]
    pub is_read_only: bool,
    #[serde(skip)]
    pub node: Node,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum MountSource {
    Volume(String),
    Bind(PathBuf),
    Tmpfs(bool),
    Content(String),
}

/// The mounts of a service. A later one replaces an earlier one with the same target.
pub(super) fn read_mounts(service: &Node, tree: &Node, found: &mut Diagnostics) -> Vec<Mount> {
    let mut results = Vec::new();
    for volume in service.items_of("volumes") {
        let mount = long_form(&volume.revealed()).and_then(|long| read_volume(&long, tree, found));
        results.push(mount.map(|mount| Mount { node: volume.clone(), ..mount }));
    }
    for tmpfs in service.items_of("tmpfs") {
        results.push(read_tmpfs(tmpfs));
    }
    for (section, folder) in [("secrets", SECRETS_FOLDER), ("configs", "/")] {
        for grant in service.items_of(section) {
            let file = definition(tree, section, grant.get("source").unwrap_or(grant));
            results.push(file.and_then(|file| read_grant(grant, file, folder, found)));
        }
    }
    let mut by_target = BTreeMap::new();
    for mount in results.into_iter().filter_map(|result| found.keep(result)) {
        by_target.insert(mount.target.clone(), mount);
    }
    let (special, mounts): (Vec<_>, _) = by_target.into_values().partition(Mount::is_special);
    for mount in special {
        let reason = "a service cannot use the sockets, devices or kernel of this machine";
        found.reject(&mount.node, "special-files", reason);
    }
    mounts
}

/// Expands `SOURCE:TARGET:OPTIONS`.
fn long_form(volume: &Node) -> Result<Node> {
    if volume.is_map() {
        return Ok(volume.clone());
    }
    let text = volume.text()?;
    let (source, target, options) = match text.split(':').collect::<Vec<_>>()[..] {
        [target] => (None, target, ""),
        [source, target] if !source.is_empty() => (Some(source), target, ""),
        [source, target, options] if !source.is_empty() => (Some(source), target, options),
        _ => return Err(volume.error("expected `SOURCE:TARGET` or `SOURCE:TARGET:ro`")),
    };
    let has = |option| volume.with_scalar(options.split(',').any(|other| other == option));
    let is_bind = source.is_some_and(|source| source.starts_with(['.', '/', '~']));
    Ok(volume.with_entries([
        ("type", volume.with_scalar(if is_bind { "bind" } else { "volume" })),
        ("source", volume.with_scalar(source)),
        ("target", volume.with_scalar(target)),
        ("read_only", has("ro")),
        ("volume", volume.with_entries([("nocopy", has("nocopy"))])),
    ]))
}

fn read_volume(volume: &Node, tree: &Node, found: &mut Diagnostics) -> Result<Mount> {
    found.classify(volume, keys::MOUNT);
    let kind = volume.require("type")?;
    let source = match kind.text()?.as_str() {
        "bind" => Some(MountSource::Bind(volume.require("source")?.file()?)),
        "tmpfs" => Some(MountSource::Tmpfs(true)),
        "volume" => volume.read("source", |name| {
            let defined = definition(tree, "volumes", name)?;
            found.classify(defined, keys::VOLUME);
            defined.get("name").unwrap_or(name).text().map(MountSource::Volume)
        })?,
        other => return Err(kind.unknown("type of mount", other, ["bind", "volume", "tmpfs"])),
    };
    let target = absolute("/", &volume.require("target")?.text()?);
    let size = volume.read("tmpfs.size", Node::size)?.filter(|size| size.0 > 0);
    Ok(Mount {
        target,
        source,
        size,
        is_read_only: volume.is_true("read_only")?,
        node: volume.clone(),
    })
}

fn read_tmpfs(tmpfs: &Node) -> Result<Mount> {
    let text = tmpfs.text()?;
    let (target, options) = text.split_once(':').unwrap_or((&text, ""));
    let size = options.split(',').find_map(|option| option.strip_prefix("size="));
    let size = size.map(|size| tmpfs.with_scalar(size).size()).transpose()?;
    Ok(Mount {
        size: size.filter(|size| size.0 > 0),
        target: absolute("/", target),
        source: Some(MountSource::Tmpfs(true)),
        is_read_only: options.split(',').any(|option| option == "ro"),
        node: tmpfs.clone(),
    })
}

/// A secret or config that is a file stays outside of the scenario.
fn read_grant(grant: &Node, file: &Node, folder: &str, found: &mut Diagnostics) -> Result<Mount> {
    if grant.is_map() {
        found.classify(grant, keys::FILE_GRANT);
    }
    file.charge_copy()?;
    found.classify(file, keys::PROVIDED_FILE);
    let source = if let Some(path) = file.get("file") {
        if !path.file()?.exists() {
            return Err(path.error("no such file"));
        }
        if folder == SECRETS_FOLDER {
            import_secret(grant, path)?;
        }
        MountSource::Bind(path.file()?)
    } else if let Some(name) = file.get("environment") {
        let value = name.scope.variables.import(&name.text()?);
        MountSource::Content(value.ok_or_else(|| name.error("this variable is not set"))?)
    } else {
        MountSource::Content(file.read("content", Node::template)?.unwrap_or_default())
    };
    let name = grant.get("target").or(grant.get("source")).unwrap_or(grant).text()?;
    let target = absolute(folder, &name);
    Ok(Mount { target, source: Some(source), size: None, is_read_only: true, node: grant.clone() })
}

/// Gives the file an entry in `imports`, so that a failure file has no cheap hash of it.
fn import_secret(grant: &Node, path: &Node) -> Result<()> {
    let (name, file) = (grant.get("source").unwrap_or(grant).text()?, path.file()?);
    path.scope.admit(&file).map_err(|problem| path.error(problem))?;
    let value = value_of_file(&file).map_err(|error| path.error(error.to_string()))?;
    path.imports().add(&name, &value, &ImportOrigin::SecretFile(file));
    Ok(())
}

fn absolute(folder: &str, path: &str) -> String {
    path_clean::clean(Path::new(folder).join(path)).display().to_string()
}

impl Mount {
    /// Puts the references back into the source of a bind mount. No other part can have one.
    pub(super) fn hide_imports(&mut self) {
        let template = self.node.to_template_json().to_string();
        let mut imports = self.node.imports();
        let is_in_target =
            imports.references(&template).any(|(_, value)| self.target.contains(value));
        match &mut self.source {
            Some(MountSource::Bind(path)) if !is_in_target => {
                *path = imports.hide(&template, &path.to_string_lossy()).into()
            }
            _ => imports.expose(&template),
        }
    }

    /// The source of a bind mount on this machine.
    pub fn real_path(&self) -> Option<PathBuf> {
        let Some(MountSource::Bind(path)) = &self.source else { return None };
        Some(self.node.imports().reveal(&path.to_string_lossy()).into())
    }

    fn is_special(&self) -> bool {
        let Some(MountSource::Bind(path)) = &self.source else { return false };
        ["/dev", "/proc", "/sys"].iter().any(|folder| path.starts_with(folder))
            || path.ends_with("docker.sock")
            || (path.exists() && !path.is_file() && !path.is_dir())
    }
}
