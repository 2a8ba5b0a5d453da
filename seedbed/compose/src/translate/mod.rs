//! Turns the merged Compose files into hosts, and those into a scenario.

mod keys;
mod mounts;
mod networks;
mod roots;
mod scenario;
mod service;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use clap::Args;
use seedbed_commands::CommandError;
use seedbed_scenarios::format::names::list_names;
use seedbed_scenarios::format::{Errors, Size};

use crate::read::{Node, Project, Result, definition};
use keys::Diagnostics;
pub(crate) use mounts::MountSource;
use networks::Attachments;
pub(crate) use roots::HOST_ROOT;
use roots::RootFinder;
pub(crate) use scenario::TestPlan;
use service::{Condition, Service};

const REPLICAS_MAX: u32 = 100;

/// The names of the hosts of each service that the profiles enable.
type Replicas<'a> = BTreeMap<&'a str, Vec<String>>;

/// The arguments that choose the files and their services.
#[derive(Debug, Default, Args)]
pub struct ProjectFlags {
    /// Compose files, of which each changes those before it. A folder stands for its compose.yaml
    /// and compose.override.yaml. Defaults to the current folder.
    #[arg(value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// Reads variables from this file, and not from `.env`.
    #[arg(long = "env-file", value_name = "FILE")]
    pub env_files: Vec<PathBuf>,
    /// Also starts the services of this profile.
    #[arg(long = "profile", value_name = "NAME")]
    pub profiles: Vec<String>,
    /// Takes the programs from here, and not from each service's image: `host` for this machine, a
    /// folder, `oci:FOLDER:TAG`, `oci-archive:FILE` or `docker-archive:FILE`.
    #[arg(long, value_name = "ROOT")]
    pub root: Option<String>,
    /// Tests the application without a key that seedbed cannot honour: `cap_add,sysctls`.
    #[arg(long, value_name = "KEYS", value_delimiter = ',')]
    pub ignore: Vec<String>,
}

/// One replica of a service.
#[derive(Debug)]
pub(crate) struct Host {
    pub name: String,
    pub params: Service,
    networks: Attachments,
    memory: Option<Size>,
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
    /// The keys that the user has chosen to test without.
    pub(crate) ignored: BTreeSet<String>,
    /// The variables whose values are not in the Compose files.
    pub(crate) imported: BTreeSet<String>,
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
        let project = Project::read(&flags.files, &flags.env_files, shell, allowed)?;
        let tree = &project.tree;
        let mut ignorable = tree.read("x-seedbed.ignore", Node::texts)?.unwrap_or_default();
        ignorable.extend_from_slice(&flags.ignore);
        let mut found = Diagnostics { ignorable, ..Diagnostics::default() };
        found.classify(tree, keys::TOP);
        let replicas = found.keep(list_replicas(tree, &flags.profiles)).unwrap_or_default();
        let roots = RootFinder::new(&project, flags);
        let mut translator = Translator { project: &project, replicas, roots, found };
        let hosts = translator.read_hosts();
        let Translator { roots, found, replicas, .. } = translator;
        Errors::check(found.errors)?;
        roots.require_images()?;

        let usage = tree.scope.variables.usage.take();
        let mut notes = Vec::from_iter(roots.describe_builds());
        for (reason, keys) in &found.noted {
            notes.push(format!("ignoring {}: {reason}", list(keys)));
        }
        if !usage.unset.is_empty() {
            notes.push(format!(
                "these variables are not set, and are empty: {}",
                list(&usage.unset)
            ));
        }
        for (name, service) in tree.entries_of("services") {
            if !replicas.contains_key(name) && service.is_true("x-seedbed.driver")? {
                let profile = service.require("profiles")?.texts()?.remove(0);
                notes.push(format!("the driver `{name}` runs only with `--profile {profile}`"));
            }
        }
        let plan = TestPlan::read(tree, &replicas)?;
        Ok(Application {
            notes,
            hosts,
            plan,
            ignored: found.ignored,
            imported: usage.imported,
            project,
        })
    }

    pub(crate) fn has_driver(&self) -> bool {
        self.hosts.iter().any(|host| host.params.is_driver)
    }

    pub(crate) fn has_test_commands(&self) -> bool {
        self.hosts.iter().any(|host| !host.params.test_commands.is_empty())
    }
}

pub(crate) fn list(names: &BTreeSet<String>) -> String {
    list_names(&Vec::from_iter(names.iter().map(String::as_str)))
}

fn list_replicas<'a>(tree: &'a Node, chosen: &[String]) -> Result<Replicas<'a>> {
    let of_shell = tree.scope.variables.setting("COMPOSE_PROFILES").filter(|_| chosen.is_empty());
    let of_shell = of_shell.into_iter().flat_map(|names| names.split(',')).map(str::trim);
    let active: Vec<&str> = chosen.iter().map(String::as_str).chain(of_shell).collect();
    let services = tree.require("services")?;
    let mut known = BTreeSet::from(["*".to_owned()]);
    let mut replicas = BTreeMap::new();
    for (name, service) in services.entries() {
        let profiles = service.read("profiles", Node::texts)?.unwrap_or_default();
        let is_enabled = profiles.is_empty()
            || active.contains(&"*")
            || profiles.iter().any(|profile| active.contains(&profile.as_str()));
        known.extend(profiles);
        let scale = service.get("scale").or(service.get("deploy.replicas"));
        let names = match scale.map(Node::count).transpose()? {
            _ if !is_enabled => continue,
            None | Some(1) => vec![name.to_owned()],
            Some(count @ ..=REPLICAS_MAX) => {
                (1..=count).map(|number| format!("{name}-{number}")).collect()
            }
            Some(_) => return Err(service.error(format!("use at most {REPLICAS_MAX} replicas"))),
        };
        replicas.insert(name, names);
    }
    if let Some(wrong) = chosen.iter().find(|profile| !known.contains(*profile)) {
        return Err(services.unknown("profile", wrong, known.iter().map(String::as_str)));
    }
    if replicas.values().all(Vec::is_empty) {
        return Err(services.error("no service is enabled; add one, or use `--profile NAME`"));
    }
    Ok(replicas)
}

struct Translator<'a> {
    project: &'a Project,
    replicas: Replicas<'a>,
    roots: RootFinder<'a>,
    found: Diagnostics,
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
        mounts::reject_shared(&hosts, &mut self.found);
        networks::reject_ambiguous_names(&hosts, &mut self.found);
        hosts
    }

    fn read_service(&mut self, name: &str, node: &Node) -> Result<Vec<Host>> {
        let tree = &self.project.tree;
        if name == scenario::RUNNING {
            return Err(node.error("faults use this name as a selector; rename the service"));
        }
        self.found.classify(node, keys::SERVICE);
        let mounts = mounts::read_mounts(node, tree, &mut self.found);
        let networks = networks::read_attachments(name, node, tree, &mut self.found)?;
        let depends_on = self.read_dependencies(node)?;
        let limit = node.get("mem_limit").or(node.get("deploy.resources.limits.memory"));
        let limit = limit.filter(|_| !self.found.ignores("mem_limit"));
        let memory = limit.map(Node::size).transpose()?.filter(|size| size.0 > 0);
        let Some(root) = self.roots.find(name, node)? else { return Ok(Vec::new()) };
        let mut params = Service::read(node, root, mounts, depends_on)?;
        params.test_commands = seedbed_server::find_test_commands(&params.to_json())
            .map_err(|error| node.error(error))?;

        let mut hosts = Vec::new();
        for (number, replica) in (1..).zip(&self.replicas[name]) {
            let mut networks = networks.clone();
            if node.get("container_name").is_none() {
                for names in networks.values_mut() {
                    names.insert(format!("{}-{name}-{number}", self.project.name));
                }
            }
            hosts.push(Host {
                name: replica.clone(),
                params: params.clone(),
                networks,
                memory,
                node: node.clone(),
            });
        }
        Ok(hosts)
    }

    /// The hosts that a service waits for.
    fn read_dependencies(&self, service: &Node) -> Result<BTreeMap<String, Condition>> {
        const CONDITIONS: [(&str, Condition); 3] = [
            ("service_started", Condition::Started),
            ("service_healthy", Condition::Healthy),
            ("service_completed_successfully", Condition::Completed),
        ];
        let mut entries = BTreeMap::new();
        for link in service.items_of("links") {
            entries.insert(link.text()?.split(':').take(1).collect::<String>(), link);
        }
        for (name, entry) in service.entries_of("depends_on") {
            // `restart` applies only to the command `docker compose restart`.
            entry.check_keys("condition required restart")?;
            entries.insert(name.to_owned(), entry);
        }
        let mut dependencies = BTreeMap::new();
        for (name, entry) in entries {
            let condition = entry.read("condition", |name| name.choice(&CONDITIONS))?;
            let replicas = self.replicas.get(name.as_str());
            if replicas.is_none() && entry.read("required", Node::flag)? != Some(false) {
                definition(&self.project.tree, "services", &entry.with_scalar(name.as_str()))?;
                return Err(entry.error(format!("`{name}` is not enabled; add its `--profile`")));
            }
            for replica in replicas.into_iter().flatten() {
                dependencies.insert(replica.clone(), condition.unwrap_or(Condition::Started));
            }
        }
        Ok(dependencies)
    }
}
