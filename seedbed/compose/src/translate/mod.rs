//! Turns the merged Compose files into hosts, and those into a scenario.

mod cores;
mod dependencies;
mod files;
mod keys;
mod modes;
mod mounts;
mod networks;
mod roots;
mod scenario;
mod service;
mod standalone;
mod tmpfs;
mod upgrade;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::rc::Rc;

use clap::Args;
use keys::Diagnostics;
pub(crate) use mounts::MountSource;
use networks::Attachments;
pub(crate) use roots::HOST_ROOT;
use roots::RootFinder;
pub(crate) use scenario::TestPlan;
use scenario::UpgradePlan;
use seedbed_commands::CommandError;
use seedbed_commands::files::expect_kind;
use seedbed_scenarios::format::FileKind;
use seedbed_scenarios::format::imports::{Import, ImportOrigin};
use seedbed_scenarios::format::names::list_names;
use seedbed_scenarios::format::{Errors, Size};
use service::Service;
pub use standalone::read_service;

use crate::read::{IMPORTS_MAX, Ledger, Node, Project, Resource, Result, Variables};
use crate::secrets::{describe_import, describe_origin};

const REPLICAS_MAX: u32 = 100;

/// The names of the hosts of each service that the profiles enable.
type Replicas<'a> = BTreeMap<&'a str, Vec<String>>;

/// The arguments that choose the files and their services.
#[derive(Debug, Default, Args)]
pub struct ProjectFlags {
    /// Compose files, where later ones override earlier ones. A folder stands for its compose.yaml
    /// and compose.override.yaml. Defaults to the current folder.
    #[arg(value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// Reads variables from this file instead of `.env`.
    #[arg(long = "env-file", value_name = "FILE")]
    pub env_files: Vec<PathBuf>,
    /// Also starts the services of this profile.
    #[arg(long = "profile", value_name = "NAME")]
    pub profiles: Vec<String>,
    /// Takes the programs from here instead of from each service's image: `host` for this machine,
    /// a folder, `oci:FOLDER:TAG`, `oci-archive:FILE` or `docker-archive:FILE`.
    #[arg(long, value_name = "ROOT")]
    pub root: Option<String>,
    /// Ignores Compose keys that seedbed does not know or cannot honour, such as `cap_add,sysctls`.
    #[arg(long, value_name = "KEYS", value_delimiter = ',')]
    pub ignore: Vec<String>,
    /// Stores the values of these variables in the results, so that a replay does not need them
    /// (separated by commas). By default, only their names are stored.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub store_env: Vec<String>,
    /// Starts with the old version in this Compose file, and upgrades it service by service during
    /// the faults. Repeat the option to add override files.
    #[arg(long, value_name = "OLD.yaml")]
    pub upgrade_from: Vec<PathBuf>,
    /// In half of the seeds, rolls some services back to the old version and then upgrades them
    /// again.
    #[arg(long, requires = "upgrade_from")]
    pub rollbacks: bool,
    /// Runs this command instead of a Compose application, in virtual time and without faults. It
    /// must exit with 0.
    #[arg(last = true, value_name = "COMMAND")]
    #[arg(conflicts_with_all = ["files", "env_files", "profiles", "upgrade_from"])]
    pub command: Vec<String>,
}

/// One replica of a service.
#[derive(Debug)]
pub(crate) struct Host {
    pub name: String,
    pub params: Service,

    networks: Attachments,
    memory: Option<Size>,
    cores: Option<u32>,
    /// The hosts in its `depends_on` that have `required: false`.
    optional_dependencies: BTreeSet<String>,
    node: Node,
}

/// The application that Compose files describe.
#[derive(Debug)]
pub struct Application {
    /// Facts about the translation that the user should know.
    pub notes: Vec<String>,
    /// Invariant: sorted by name, as the protocol numbers them.
    pub(crate) hosts: Vec<Host>,
    pub(crate) plan: TestPlan,
    /// The hosts of `--upgrade-from`, sorted by name.
    pub(crate) old_hosts: Vec<Host>,
    /// The values that the scenario uses, but does not contain.
    pub(crate) imports: BTreeMap<String, Import>,
    found: Diagnostics,
    project: Project,
}

impl Application {
    /// Reads the files, with these variables of the shell. It starts no program. Outside the
    /// folders of the files, it reads definitions only from `allowed`.
    pub fn read(
        flags: &ProjectFlags,
        shell: BTreeMap<String, String>,
        allowed: &[PathBuf],
    ) -> std::result::Result<Application, CommandError> {
        for file in flags.files.iter().chain(&flags.upgrade_from) {
            // A file that only changes another one has no key that shows its kind.
            if FileKind::of_file(file) != Some(FileKind::Yaml) {
                expect_kind(file, FileKind::Compose)?;
            }
        }
        let ledger = Rc::new(Ledger::default());
        ledger.imports.borrow_mut().storable.clone_from(&flags.store_env);
        let shell = Variables::of_shell(shell, ledger.clone());
        let project = match &flags.command[..] {
            [] => Project::read(&flags.files, &flags.env_files, shell.clone(), allowed)?,
            command => Project::of_command(command, shell.clone())?,
        };
        let mut found = Diagnostics { ignorable: flags.ignore.clone(), ..Diagnostics::default() };
        let mut notes = Vec::new();
        check_profiles(&project.tree, &flags.profiles)?;
        let (mut hosts, replicas) = read_version(&project, flags, &mut found, &mut notes)?;
        let mut plan = TestPlan::read(&project.tree, &replicas, &hosts)?;
        let mut old_hosts = Vec::new();
        if !flags.upgrade_from.is_empty() {
            let old = Project::read(&flags.upgrade_from, &flags.env_files, shell, allowed)?;
            old_hosts = read_version(&old, flags, &mut found, &mut Vec::new())?.0;
            old_hosts = upgrade::old_hosts(old_hosts, &hosts)?;
            upgrade::allow_old_memory(&old_hosts, &mut hosts);
            plan.upgrade = Some(UpgradePlan { has_rollbacks: flags.rollbacks });
        }

        for (reason, keys) in &found.noted {
            notes.push(format!("ignoring {}: {reason}", list(keys)));
        }
        let unset = ledger.unset.take();
        if !unset.is_empty() {
            notes.push(format!("these variables are not set, and are empty: {}", list(&unset)));
        }
        let incomplete = ledger.incomplete.take();
        if !incomplete.is_empty() {
            notes.push(format!(
                "the values of {} use a variable that is not set; a plain `$` needs single quotes",
                list(&incomplete)
            ));
        }
        let imports = BTreeMap::new();
        let mut application =
            Application { notes, hosts, plan, old_hosts, imports, found, project };
        application.imports = application.list_imports()?;

        Ok(application)
    }

    /// Fails if the scenario would contain an imported value.
    fn list_imports(&self) -> Result<BTreeMap<String, Import>> {
        let (mut text, tree) = (self.scenario().to_string(), &self.project.tree);
        // An error needs the table too.
        let table = tree.imports().clone();
        let referenced = table.with_ingredients(table.references(&text).map(|(key, _)| key));
        let used = Vec::from_iter(table.by_key.iter().filter(|(key, imported)| {
            referenced.contains(key.as_str())
                || matches!(imported.origin, ImportOrigin::SecretFile(_))
        }));
        if table.is_exhausted() {
            return Err(tree.error("the variables expand to too much text; use them less often"));
        }
        if table.by_key.len() > IMPORTS_MAX {
            return Err(tree.error(format!("the files may use at most {IMPORTS_MAX} variables")));
        }
        text.extend(used.iter().map(|(_, imported)| describe_origin(&imported.origin)));
        let stored = table.names_stored_in(&text);
        if !stored.is_empty() {
            let message = format!(
                "the results would contain the values of {}, which shape the test itself",
                list(&stored)
            );
            let names = Vec::from_iter(stored).join(",");
            let help = format!("if they are not secret, add `--store-env {names}`");
            return Err(tree.error_with_help(message, help));
        }
        let name = &self.project.name;
        Ok(used
            .into_iter()
            .map(|(key, value)| (key.clone(), describe_import(name, key, value)))
            .collect())
    }

    /// The keys that the user has chosen to test without.
    pub(crate) fn ignored(&self) -> &BTreeSet<String> {
        &self.found.ignored
    }

    pub(crate) fn has_driver(&self) -> bool {
        self.hosts.iter().any(|host| host.params.is_driver)
    }

    pub(crate) fn has_test_commands(&self) -> bool {
        self.hosts.iter().any(|host| !host.params.test_commands.is_empty())
    }
}

fn read_version<'a>(
    project: &'a Project,
    flags: &ProjectFlags,
    found: &mut Diagnostics,
    notes: &mut Vec<String>,
) -> std::result::Result<(Vec<Host>, Replicas<'a>), CommandError> {
    let tree = &project.tree;
    found.ignorable.extend(tree.read("x-seedbed.ignore", Node::texts)?.unwrap_or_default());
    found.classify(tree, keys::TOP);
    let replicas = found.keep(list_replicas(tree, &flags.profiles)).unwrap_or_default();
    let roots = RootFinder::new(project, flags);
    let mut translator = Translator { project, replicas: &replicas, roots, found };
    let hosts = translator.read_hosts();
    Errors::check(std::mem::take(&mut translator.found.errors))?;
    translator.roots.require_images("`--root host`")?;

    notes.extend(translator.roots.describe_builds());
    for (name, service) in tree.entries_of("services") {
        if !replicas.contains_key(name) && service.is_true("x-seedbed.driver")? {
            let profile = service.require("profiles")?.texts()?.remove(0);
            notes.push(format!("the driver `{name}` runs only with `--profile {profile}`"));
        }
    }
    Ok((hosts, replicas))
}

/// The old version of an upgrade need not have the profiles.
fn check_profiles(tree: &Node, chosen: &[String]) -> Result<()> {
    let mut known = BTreeSet::from(["*".to_owned()]);
    for (_, service) in tree.entries_of("services") {
        known.extend(service.read("profiles", Node::texts)?.unwrap_or_default());
    }
    match chosen.iter().find(|profile| !known.contains(*profile)) {
        Some(wrong) => Err(tree.require("services")?.unknown(
            "profile",
            wrong,
            known.iter().map(String::as_str),
        )),
        None => Ok(()),
    }
}

pub(crate) fn list(names: &BTreeSet<String>) -> String {
    list_names(&Vec::from_iter(names.iter().map(String::as_str)))
}

fn list_replicas<'a>(tree: &'a Node, chosen: &[String]) -> Result<Replicas<'a>> {
    // If no profile is chosen, the one with the empty name is active.
    let of_shell = tree.scope.variables.setting("COMPOSE_PROFILES").unwrap_or_default();
    let of_shell = of_shell.split(',').map(str::trim).filter(|_| chosen.is_empty());
    let active: Vec<&str> = chosen.iter().map(String::as_str).chain(of_shell).collect();
    let services = tree.require("services")?;
    let mut replicas = BTreeMap::new();
    for (name, service) in services.entries() {
        let profiles = service.read("profiles", Node::texts)?.unwrap_or_default();
        let is_enabled = profiles.is_empty()
            || active.contains(&"*")
            || profiles.iter().any(|profile| active.contains(&profile.as_str()));
        let scale = service.get("scale").or(service.get("deploy.replicas"));
        let names = match scale.map(Node::count).transpose()? {
            _ if !is_enabled => continue,
            None | Some(1) => vec![name.to_owned()],
            Some(count @ ..=REPLICAS_MAX) => {
                (1..=count).map(|number| format!("{name}-{number}")).collect()
            }
            Some(_) => return Err(service.error(format!("use at most {REPLICAS_MAX} replicas"))),
        };
        service.spend(Resource::Hosts, names.len())?;
        replicas.insert(name, names);
    }
    if replicas.values().all(Vec::is_empty) {
        return Err(services.error("no service is enabled; add one, or use `--profile NAME`"));
    }
    Ok(replicas)
}

struct Translator<'a> {
    project: &'a Project,
    replicas: &'a Replicas<'a>,
    roots: RootFinder<'a>,
    found: &'a mut Diagnostics,
}

impl Translator<'_> {
    fn read_hosts(&mut self) -> Vec<Host> {
        let mut hosts = Vec::new();
        for (name, node) in self.project.tree.entries_of("services") {
            if self.replicas.get(name).is_some_and(|names| !names.is_empty()) {
                let replicas = self.read_service(name, node);
                hosts.extend(self.found.keep(replicas).unwrap_or_default());
            }
        }
        hosts.sort_by(|one, other| one.name.cmp(&other.name));
        for pair in hosts.windows(2).filter(|pair| pair[0].name == pair[1].name) {
            let message = "a replica of another service has this name; rename one of the services";
            self.found.keep::<()>(Err(pair[1].node.error(message)));
        }

        dependencies::mark_optional(&mut hosts);
        networks::reject_ambiguous_names(&hosts, self.found);
        for mount in hosts.iter_mut().flat_map(|host| &mut host.params.mounts) {
            mount.hide_imports();
        }
        hosts
    }

    fn read_service(&mut self, name: &str, node: &Node) -> Result<Vec<Host>> {
        let tree = &self.project.tree;
        if name == scenario::RUNNING {
            return Err(node.error("faults use this name as a selector; rename the service"));
        }
        self.found.classify(node, keys::SERVICE);
        for file in node.items_of("env_file").iter().filter(|file| file.is_map()) {
            self.found.classify(file, keys::ENV_FILE);
        }
        let root = self.roots.find(name, node)?;
        let user = service::read_user(node, &root.config)?;
        let mounts = mounts::read_mounts(node, user.as_deref(), tree, self.found);
        let networks = networks::read_attachments(name, node, tree, self.replicas, self.found)?;
        let depends_on = dependencies::read(node, tree, self.replicas, self.found)?;
        let limit = node.get("mem_limit").or(node.get("deploy.resources.limits.memory"));
        let limit = limit.filter(|_| !self.found.ignores("mem_limit"));
        let memory = limit.map(Node::size).transpose()?.filter(|size| size.0 > 0);
        let cores = cores::read_cores(node, self.found)?;
        let params = Service::read(node, root, mounts, depends_on.conditions)?;
        let (count, bytes) =
            (self.replicas[name].len(), node.imports().revealed_len(&params.to_json().to_string()));
        node.spend(Resource::Bytes, count * bytes)?;
        node.spend(Resource::Nodes, count * (params.environment.len() + params.command.len()))?;
        node.spend(Resource::Mounts, count * params.mounts.len())?;
        node.spend(Resource::Names, count * networks.values().map(BTreeSet::len).sum::<usize>())?;

        let mut hosts = Vec::new();
        for (number, replica) in (1..).zip(&self.replicas[name]) {
            let mut networks = networks.clone();
            if node.get("container_name").is_none() {
                for names in networks.values_mut() {
                    let Project { name: project, separator, .. } = self.project;
                    names.insert(format!("{project}{separator}{name}{separator}{number}"));
                }
            }
            hosts.push(Host {
                name: replica.clone(),
                params: params.clone(),

                networks,
                memory,
                cores,
                optional_dependencies: depends_on.optional.clone(),
                node: node.clone(),
            });
        }
        Ok(hosts)
    }
}
