//! `volumes`, `tmpfs`, `shm_size`, `secrets` and `configs`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use seedbed_scenarios::format::imports::ImportOrigin;
use serde::Serialize;

use super::keys::{self, Diagnostics};
use super::modes::Mode;
use super::tmpfs::TmpfsOptions;
use crate::read::{Node, Result, definition};
use crate::secrets::value_of_file;

const SECRETS_FOLDER: &str = "/run/secrets";

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Mount {
    pub target: String,
    /// `None` for an anonymous volume.
    #[serde(flatten)]
    pub source: Option<MountSource>,
    #[serde(flatten)]
    options: Option<MountOptions>,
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

/// The further fields of a mount in memory.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
enum MountOptions {
    Tmpfs(TmpfsOptions),
    Content { mode: Mode, owner: String },
}

/// The mounts of a service that runs as `user`. A later one replaces an earlier one with the same
/// target.
pub(super) fn read_mounts(
    service: &Node,
    user: Option<&str>,
    tree: &Node,
    found: &mut Diagnostics,
) -> Vec<Mount> {
    let mut results = Vec::new();
    results.extend(service.get("shm_size").and_then(|size| read_shared_memory(size).transpose()));
    for volume in service.items_of("volumes") {
        let mount = long_form(&volume.revealed()).and_then(|long| read_volume(&long, tree, found));
        results.push(mount.map(|mount| Mount { node: volume.clone(), ..mount }));
    }
    for tmpfs in service.items_of("tmpfs") {
        results.push(read_tmpfs(tmpfs, found));
    }
    for (section, folder) in [("secrets", SECRETS_FOLDER), ("configs", "/")] {
        for grant in service.items_of(section) {
            let file = definition(tree, section, grant.get("source").unwrap_or(grant));
            results.push(file.and_then(|file| {
                let grant = Grant { service, user, node: grant, folder };
                grant.read(file, found)
            }));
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
    let access = options.split(',').rfind(|option| ["ro", "rw"].contains(option));
    let is_bind = source.is_some_and(|source| source.starts_with(['.', '/', '~']));
    Ok(volume.with_entries([
        ("type", volume.with_scalar(if is_bind { "bind" } else { "volume" })),
        ("source", volume.with_scalar(source)),
        ("target", volume.with_scalar(target)),
        ("read_only", volume.with_scalar(access == Some("ro"))),
        ("volume", volume.with_entries([("nocopy", has("nocopy"))])),
    ]))
}

fn read_volume(volume: &Node, tree: &Node, found: &mut Diagnostics) -> Result<Mount> {
    found.classify(volume, keys::MOUNT);
    let kind = volume.require("type")?;
    let mut options = None;
    let source = match kind.text()?.as_str() {
        "bind" => Some(read_bind_source(volume)?),
        "tmpfs" => {
            options = Some(MountOptions::Tmpfs(TmpfsOptions::of_volume(volume)?));
            Some(MountSource::Tmpfs(true))
        }
        "volume" => volume.read("source", |name| {
            let defined = definition(tree, "volumes", name)?;
            found.classify(defined, keys::VOLUME);
            defined.get("name").unwrap_or(name).text().map(MountSource::Volume)
        })?,
        other => return Err(kind.unknown("type of mount", other, ["bind", "volume", "tmpfs"])),
    };
    let target = absolute("/", &volume.require("target")?.text()?);
    Ok(Mount {
        target,
        source,
        options,
        is_read_only: volume.is_true("read_only")?,
        node: volume.clone(),
    })
}

fn read_bind_source(volume: &Node) -> Result<MountSource> {
    let source = volume.require("source")?;
    let path = source.file()?;
    if volume.read("bind.create_host_path", Node::flag)? == Some(false) && !path.exists() {
        return Err(source.error("no such file or folder, and `create_host_path` is false"));
    }
    Ok(MountSource::Bind(path))
}

fn read_tmpfs(tmpfs: &Node, found: &mut Diagnostics) -> Result<Mount> {
    let text = tmpfs.text()?;
    let (target, options) = text.split_once(':').unwrap_or((&text, ""));
    Ok(Mount::of_tmpfs(target, TmpfsOptions::parse(options, tmpfs, found)?, tmpfs))
}

/// `None` for a size of 0, which stands for the default.
fn read_shared_memory(node: &Node) -> Result<Option<Mount>> {
    let size = Some(node.size()?).filter(|size| size.0 > 0);
    Ok(size.map(|size| Mount::of_tmpfs("/dev/shm", TmpfsOptions::of_shared_memory(size), node)))
}

/// The use of a secret or a config by a service.
struct Grant<'a> {
    service: &'a Node,
    user: Option<&'a str>,
    node: &'a Node,
    /// A relative target starts here.
    folder: &'a str,
}

impl Grant<'_> {
    /// Compose mounts a `file`, which stays outside of the scenario. It copies any other content
    /// into the container, where the mode decides who may change it.
    fn read(&self, definition: &Node, found: &mut Diagnostics) -> Result<Mount> {
        let (grant, file) = (self.node, definition.get("file"));
        if grant.is_map() {
            found.classify(grant, if file.is_some() { keys::FILE_GRANT } else { keys::TEXT_GRANT });
        }
        definition.charge_copy()?;
        found.classify(definition, keys::PROVIDED_FILE);
        let (source, options) = if let Some(path) = file {
            if !path.file()?.exists() {
                return Err(path.error("no such file"));
            }
            if self.folder == SECRETS_FOLDER {
                import_secret(grant, path)?;
            }
            (MountSource::Bind(path.file()?), None)
        } else {
            let mode = grant.read("mode", Mode::read)?.unwrap_or(Mode(0o444));
            let options = MountOptions::Content { mode, owner: self.read_owner()? };
            (MountSource::Content(read_content(definition)?), Some(options))
        };
        let name = grant.get("target").or(grant.get("source")).unwrap_or(grant).text()?;
        Ok(Mount {
            target: absolute(self.folder, &name),
            source: Some(source),
            options,
            is_read_only: file.is_some() || self.service.is_true("read_only")?,
            node: grant.clone(),
        })
    }

    /// With `uid` or `gid`, Compose copies the file as `docker cp --archive` does. The user of the
    /// container then takes precedence over both numbers.
    fn read_owner(&self) -> Result<String> {
        let (uid, gid) = (self.read_id("uid")?, self.read_id("gid")?);
        if let Some(user) = self.user.filter(|_| uid.is_some() || gid.is_some()) {
            return Ok(user.to_owned());
        }
        Ok(format!("{}:{}", uid.as_deref().unwrap_or("0"), gid.as_deref().unwrap_or("0")))
    }

    /// A number, or the reference to a variable with one.
    fn read_id(&self, key: &str) -> Result<Option<String>> {
        let is_set = |id: &&Node| id.revealed().to_template_json() != "";
        let Some(id) = self.node.get(key).filter(is_set) else { return Ok(None) };
        id.revealed().count()?;
        id.template().map(Some)
    }
}

fn read_content(definition: &Node) -> Result<String> {
    let Some(name) = definition.get("environment") else {
        return Ok(definition.read("content", Node::template)?.unwrap_or_default());
    };
    let value = name.scope.variables.import(&name.text()?);
    value.ok_or_else(|| name.error("this variable is not set"))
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
    fn of_tmpfs(target: &str, options: TmpfsOptions, node: &Node) -> Mount {
        Mount {
            target: absolute("/", target),
            source: Some(MountSource::Tmpfs(true)),
            is_read_only: options.is_read_only,
            options: Some(MountOptions::Tmpfs(options)),
            node: node.clone(),
        }
    }

    /// Puts the references back into the source of a bind mount. A content and its owner still have
    /// theirs, and no other part can have one.
    pub(super) fn hide_imports(&mut self) {
        let template = self.node.to_template_json().to_string();
        let mut imports = self.node.imports();
        let is_in_target =
            imports.references(&template).any(|(_, value)| self.target.contains(value));
        match &mut self.source {
            Some(MountSource::Bind(path)) if !is_in_target => {
                *path = imports.hide(&template, &path.to_string_lossy()).into()
            }
            Some(MountSource::Content(_)) if !is_in_target => {}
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
