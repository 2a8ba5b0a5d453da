//! Writes the scenario, and traces its errors back to the Compose files.

use std::collections::BTreeSet;

use seedbed_scenarios::format::{Error, Errors, Nanos, Segment, Selector};
use seedbed_server::{BootMode, FAULTS_DONE, FRESH_BOOT, UPGRADED};
use serde_json::{Map, Value, json};

use super::mounts::{Mount, MountSource};
use super::service::Service;
use super::{Application, Host, Replicas};
use crate::read::{Node, Resource, Result};

/// The selector for all services but drivers and finished jobs.
pub(super) const RUNNING: &str = "running";
const MILLISECOND: u64 = 1_000_000;
const UPGRADE_TIME_MAX: Nanos = Nanos::from_secs(600);
const CLIENTS_MIN: usize = 9;
const DEFAULT_SEEDS: u32 = 16;
const DEFAULT_WINDOW: Nanos = Nanos(10_000 * MILLISECOND);
/// The fewest and the most faults in that window.
const DEFAULT_TIMES: [u64; 2] = [6, 10];
/// A long run has this many times the window and the faults, but starts its programs only once.
const LONG_RUN_FACTOR: u64 = 4;
const DEFAULT_LENGTHS: [Nanos; 2] = [Nanos(200 * MILLISECOND), Nanos(3_000 * MILLISECOND)];

/// The settings of `x-seedbed` at the top of the file.
#[derive(Clone, Debug)]
pub(crate) struct TestPlan {
    pub seeds: u64,
    pub has_faults: bool,
    /// The time in which faults begin.
    window: Option<Nanos>,
    pub setup_wait: Option<Nanos>,
    pub upgrade: Option<UpgradePlan>,
    pub workload: Option<WorkloadPlan>,
    /// The services that have ended by themselves in the run without faults.
    pub finished: BTreeSet<String>,
    /// The shortest and the longest fault.
    lengths: [Nanos; 2],
    /// Further fields of the fault `random`. The scenario's reader checks them.
    random: Map<String, Value>,
    /// Further options of the protocol.
    pub params: Map<String, Value>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct UpgradePlan {
    pub has_rollbacks: bool,
}

/// The scenario's reader checks the name and the options.
#[derive(Clone, Debug)]
pub(crate) struct WorkloadPlan {
    pub name: String,
    options: Map<String, Value>,
}

impl WorkloadPlan {
    /// Reads `NAME` or `{NAME: OPTIONS}`.
    fn read(settings: &Node, hosts: &[Host]) -> Result<Option<WorkloadPlan>> {
        let client = hosts.iter().find_map(|host| host.node.get("x-seedbed.client"));
        let workload = match (settings.get("workload"), client) {
            (None, None) => return Ok(None),
            (Some(workload), Some(_)) => workload,
            (Some(workload), None) => {
                return Err(workload.error("a workload needs a service with `x-seedbed.client`"));
            }
            (None, Some(client)) => {
                return Err(client.error(
                    "a client needs a workload: add `x-seedbed: { workload: lin-kv }` at the top",
                ));
            }
        };
        let (name, options) = match Vec::from_iter(workload.entries())[..] {
            [] => (workload.text()?, Map::new()),
            [(name, options)] if options.is_map() => {
                let options =
                    options.entries().map(|(key, value)| (key.to_owned(), value.to_json()));
                (name.to_owned(), options.collect())
            }
            _ => return Err(workload.error("expected `NAME` or `{ NAME: { rate: 20/s } }`")),
        };
        Ok(Some(WorkloadPlan { name, options }))
    }

    fn to_json(&self, hosts: &[&Host]) -> Value {
        let asked = (1..).zip(hosts).filter(|(_, host)| host.params.client.is_some());
        let asked: Vec<u32> = asked.map(|(number, _)| number).collect();
        // Each client stays with one host, and waits while that host is down.
        let clients = CLIENTS_MIN.next_multiple_of(asked.len());
        let mut options =
            json!({ "hosts": asked, "clients": clients, "rate": "20/s", "timeout": "1s" });
        for (key, value) in &self.options {
            options[key] = value.clone();
        }
        json!([{ &self.name: options }])
    }
}

impl TestPlan {
    pub(super) fn read(tree: &Node, replicas: &Replicas<'_>, hosts: &[Host]) -> Result<TestPlan> {
        let no_settings = tree.with_entries([]);
        let settings = tree.get("x-seedbed").unwrap_or(&no_settings);
        let faults = settings.get("faults").unwrap_or(&no_settings);
        faults.check_keys("during for kinds times select stable lose in optional vary_density")?;
        check_selectors(faults, replicas, hosts)?;
        let lengths = faults.read("for", |pair| match pair.items() {
            [shortest, longest] => Ok([shortest.duration()?, longest.duration()?]),
            _ => Err(pair.error("expected two durations, such as `[200ms, 3s]`")),
        })?;
        let random = faults.entries().filter(|(key, _)| !["during", "for"].contains(key));
        let random = random.map(|(key, value)| match key {
            "select" => (key.to_owned(), expand_services(value, replicas)),
            _ => (key.to_owned(), value.to_json()),
        });
        let mut params = Map::new();
        for key in ["startup", "recovery", "driver_timeout"] {
            params.insert(key.to_owned(), json!(settings.read(key, Node::duration)?));
        }
        for key in ["boot", "process", "consistency_models"] {
            params.insert(key.to_owned(), settings.get(key).map(Node::to_json).into());
        }
        if params["boot"].is_null() && hosts.iter().any(|host| !host.params.is_driver) {
            params["boot"] = json!(BootMode::Mixed);
        }
        let mut random = Map::from_iter(random);
        if lengths.is_none() && !random.contains_key("times") {
            random.entry("vary_density").or_insert(true.into());
        }
        Ok(TestPlan {
            seeds: settings.read("seeds", Node::count)?.unwrap_or(DEFAULT_SEEDS).into(),
            has_faults: faults.get("kinds").is_none_or(|kinds| !kinds.items().is_empty()),
            window: faults.read("during", Node::duration)?,
            setup_wait: settings.read("setup_wait", Node::duration)?,
            lengths: lengths.unwrap_or(DEFAULT_LENGTHS),
            random,
            finished: BTreeSet::new(),
            upgrade: None,
            workload: WorkloadPlan::read(settings, hosts)?,
            params,
        })
    }

    /// Places the faults in the time for which the driver has worked in a run without them.
    pub(crate) fn fit_to(&mut self, work: Nanos) {
        // A driver that has outlasted the heal most likely waits for it, and fills a long run too.
        let waits_for_heal = self.has_long_runs()
            && (self.heal_after(DEFAULT_WINDOW).0..LONG_RUN_FACTOR * DEFAULT_WINDOW.0)
                .contains(&work.0);
        if !waits_for_heal {
            self.window.get_or_insert(work);
        }
    }

    /// Whether most seeds are long. A window or a number of faults from the file is exact.
    fn has_long_runs(&self) -> bool {
        let is_open = self.window.is_none() && !self.random.contains_key("times");
        self.has_faults && is_open && self.upgrade.is_none() && self.workload.is_none()
    }

    /// The time by which all faults that begin within a window have ended.
    fn heal_after(&self, window: Nanos) -> Nanos {
        Nanos(window.0.saturating_add(self.lengths[1].0))
    }
}

fn check_selectors(faults: &Node, replicas: &Replicas<'_>, hosts: &[Host]) -> Result<()> {
    let knows_leader = hosts.iter().any(|host| host.node.get("x-seedbed.log.leader").is_some());
    for selector in faults.items_of("select") {
        let name = selector.text().unwrap_or_default();
        selector.spend(Resource::Nodes, replicas.get(&*name).map_or(0, Vec::len))?;
        let is_role = ["leader", "follower"].contains(&&*name) && !replicas.contains_key(&*name);
        if is_role && !knows_leader {
            return Err(
                selector.error(format!("`{name}` needs a service with `x-seedbed.log.leader`"))
            );
        }
    }
    Ok(())
}

/// Replaces the name of each service by the selectors of its hosts.
fn expand_services(selectors: &Node, replicas: &Replicas<'_>) -> Value {
    let hosts_of = |selector: &Node| replicas.get(selector.text().ok()?.as_str());
    if selectors.items().iter().all(|selector| hosts_of(selector).is_none()) {
        return selectors.to_json();
    }
    let expand = |selector: &Node| match hosts_of(selector) {
        Some(hosts) => hosts.iter().map(|host| json!(Selector::for_host_name(host))).collect(),
        None => vec![selector.to_json()],
    };
    selectors.items().iter().flat_map(expand).collect()
}

impl Service {
    pub(super) fn to_json(&self) -> Value {
        let mut json = without_empty_fields(json!(self));
        // In a request, an empty object has a meaning.
        if let Some(client) = &self.client {
            json["client"] = client.clone();
        }
        json
    }
}

impl Host {
    fn selector(&self) -> Selector {
        Selector::for_host_name(&self.name)
    }

    /// This host, and its old version if it has one.
    fn versions<'a>(&'a self, old_hosts: &'a [Host]) -> impl Iterator<Item = &'a Host> {
        [self].into_iter().chain(old_hosts.iter().find(|old| old.name == self.name))
    }

    fn name_and_aliases<'a>(&'a self, old_hosts: &'a [Host]) -> Vec<&'a String> {
        let mut aliases = BTreeSet::from_iter(self.versions(old_hosts).flat_map(Host::all_names));
        aliases.remove(&self.name);
        [&self.name].into_iter().chain(aliases).collect()
    }
}

impl Application {
    /// The scenario that tests the application.
    #[must_use]
    pub fn scenario(&self) -> Value {
        self.scenario_with(&self.plan)
    }

    pub(crate) fn scenario_with(&self, plan: &TestPlan) -> Value {
        let mut params = Value::from(plan.params.clone());
        params["setup_wait"] = json!(plan.setup_wait);
        let short_window = plan.window.unwrap_or(DEFAULT_WINDOW);
        let factor = if plan.has_long_runs() { LONG_RUN_FACTOR } else { 1 };
        params["short_runs"] = json!((factor > 1).then(|| plan.heal_after(short_window)));
        // A disk may hold an imported value, which no file of seedbed may store.
        params["caches_boot"] = json!(self.imports.is_empty());
        params["keeps_page_cache"] = json!(true);
        let old_hosts = if plan.upgrade.is_some() { &self.old_hosts[..] } else { &[] };
        // The hosts that an upgrade removes come last.
        let is_removed = |old: &&Host| self.hosts.iter().all(|new| new.name != old.name);
        let hosts = Vec::from_iter(self.hosts.iter().chain(old_hosts.iter().filter(is_removed)));
        let heal_at = plan.heal_after(Nanos(factor * short_window.0));
        let mut scenario = without_empty_fields(json!({
            "kind": "scenario",
            "format_version": 2,
            "name": self.project.name,
            "protocol": "server",
            "params": params,
            "imports": self.imports,
            "nodes": hosts.len(),
            "names": Vec::from_iter(hosts.iter().map(|host| host.name_and_aliases(old_hosts))),
            "hosts": host_settings(&hosts),
            "network": { "links": cut_links(&hosts, old_hosts) },
            "faults_after": "setup-complete",
            "end": { "heal_at": heal_at, "heal_when": FAULTS_DONE, "settle": "0s" },
            "seeds": plan.seeds,
        }));
        scenario["faults"] = self.faults(plan, short_window, factor);
        scenario["params"]["services"] = services_of(&self.hosts);
        if let Some(UpgradePlan { has_rollbacks }) = plan.upgrade {
            let from = services_of(&self.old_hosts);
            scenario["params"]["upgrade"] =
                json!({ "from": from, "during": heal_at, "rollbacks": has_rollbacks });
        }
        if let Some(workload) = &plan.workload {
            scenario["params"]["workload"] = json!(workload.name);
            // A host that the upgrade removes cannot answer the final reads.
            scenario["workloads"] = workload.to_json(&hosts[..self.hosts.len()]);
            scenario["checks"] = json!(["promised"]);
            // The workload stops at the heal. It must outlast a short driver, and the upgrade.
            scenario["end"] = match plan.upgrade {
                Some(_) => {
                    let latest = Nanos(heal_at.0.saturating_add(UPGRADE_TIME_MAX.0));
                    json!({ "heal_at": latest, "heal_when": UPGRADED, "settle": "0s" })
                }
                None => json!({ "heal_at": heal_at, "settle": "0s" }),
            };
        }
        scenario
    }

    fn faults(&self, plan: &TestPlan, short_window: Nanos, factor: u64) -> Value {
        if !plan.has_faults {
            return json!([]);
        }
        let mut kinds = vec!["crash", "graceful_restart", "pause"];
        if self.hosts.len() > 1 {
            kinds.extend(["partition", "reset"]);
        }
        let window = Nanos(factor * short_window.0);
        let mut random = json!({
            "from": "0s", "until": window, "select": RUNNING,
            "kinds": kinds, "times": DEFAULT_TIMES.map(|times| factor * times), "for": plan.lengths,
        });
        for (key, value) in &plan.random {
            random[key] = value.clone();
        }
        let mut faults = vec![json!({ "random": random })];
        // Most bugs in durability need a power failure of a service with data at the right moment,
        // which the random faults bring to only a few runs.
        let stores = self.stores(plan);
        let has_usual_faults = plan.random.keys().all(|key| key == "vary_density");
        if has_usual_faults && !stores.is_empty() {
            faults.push(power_failures_at_writes(plan, &stores, window));
            // However long the run is, first writes reach the disk by themselves after 30 s.
            let early = short_window.min(DEFAULT_WINDOW);
            faults.extend(power_failures_after_first_boot(plan, &stores, early));
        }
        faults.into()
    }

    /// The services under test that can keep data in a volume or a bind mount.
    fn stores(&self, plan: &TestPlan) -> Vec<Selector> {
        let can_keep_data = |mount: &Mount| {
            let is_in_memory =
                matches!(mount.source, Some(MountSource::Tmpfs(_) | MountSource::Content(_)));
            !mount.is_read_only && !is_in_memory
        };
        let is_store = |host: &&Host| {
            let service = &host.params;
            let is_test = service.is_driver || !service.test_commands.is_empty();
            let is_job = service.is_job == Some(true) || plan.finished.contains(&host.name);
            !is_test && !is_job && service.mounts.iter().any(can_keep_data)
        };
        self.hosts.iter().filter(is_store).map(Host::selector).collect()
    }

    /// Moves an error of the scenario to the key that has caused it.
    pub(crate) fn locate(&self, error: &Error) -> Errors {
        match self.origin(&error.path().0).filter(|_| !error.is_command_line()) {
            Some(node) => node.error_with_help(error.message(), error.report().help),
            None => error.clone().into(),
        }
    }

    fn origin(&self, path: &[Segment]) -> Option<&Node> {
        use Segment::{Index, Key};
        let tree = &self.project.tree;
        let (node, rest) = match path {
            [_, Key(section), Key(name), rest @ ..] if section == "services" => {
                (&self.hosts.iter().find(|host| host.name == *name)?.node, rest)
            }
            [_, _, Key(section), Key(name), rest @ ..] if section == "from" => {
                (&self.old_hosts.iter().find(|host| host.name == *name)?.node, rest)
            }
            [Key(field), _, rest @ ..] if field == "workloads" => {
                (tree.get("x-seedbed.workload")?, rest)
            }
            [Key(field), Index(host), ..] if field == "names" => {
                (&self.hosts.get(*host)?.node, &[][..])
            }
            [Key(field), _, _, rest @ ..] if field == "faults" => {
                (tree.get("x-seedbed.faults")?, rest)
            }
            [Key(field), rest @ ..] if field == "params" => (tree.get("x-seedbed")?, rest),
            _ => (tree.get("x-seedbed")?, path),
        };
        let has_key = |own: &&Node| matches!(rest, [Key(key), ..] if own.entry(key).is_some());
        Some(node.get("x-seedbed").filter(has_key).unwrap_or(node).nearest(rest))
    }
}

/// Cuts the power of a store as it changes a file. The second such fault of a seed mostly waits for
/// a rare kind of change, such as a step of a compaction. More would cost too many restarts.
fn power_failures_at_writes(plan: &TestPlan, stores: &[Selector], window: Nanos) -> Value {
    json!({ "random": {
        "from": Nanos(window.0 / 10), "until": window, "select": stores,
        "kinds": ["crash"], "lose": ["writeback"], "in": [], "times": [2, 2], "for": plan.lengths,
        "trigger": { "on": ["disk"], "hits": ["host"], "after": "2ms" },
        "optional": "these services may change no file",
    } })
}

/// Cuts the power of each store while its first writes are unsynced, but after a driver has had
/// time to rely on them. The stores take turns, since they may be replicas of each other.
fn power_failures_after_first_boot(
    plan: &TestPlan,
    stores: &[Selector],
    window: Nanos,
) -> Vec<Value> {
    let (first, turn) = (window.0 / 20, window.0 / 2 / stores.len() as u64);
    let cut_power = |(place, store): (u64, &Selector)| {
        json!({ "crash": {
            "when": { "milestone": FRESH_BOOT }, "after": Nanos(first + place * turn),
            "select": store, "lose": "data", "for": plan.lengths[0],
            "optional": "a warm run has no first writes",
        } })
    };
    (0..).zip(stores).map(cut_power).collect()
}

fn host_settings(hosts: &[&Host]) -> Vec<Value> {
    let mut settings = vec![json!({ "select": "all", "disk": { "file_system": "ext4" } })];
    for host in hosts {
        if host.memory.is_some() || host.cores.is_some() {
            let process = json!({ "memory": host.memory, "cpus": host.cores });
            let params = json!({ "process": without_empty_fields(process) });
            settings.push(json!({ "select": host.selector(), "params": params }));
        }
    }
    settings
}

/// Docker drops all packets between services that share no network. Links do not change during a
/// run, so one of the old version stays open.
fn cut_links(hosts: &[&Host], old_hosts: &[Host]) -> Vec<Value> {
    let mut links = Vec::new();
    for host in hosts {
        let is_reached = |other: &Host| {
            host.versions(old_hosts)
                .any(|from| other.versions(old_hosts).any(|to| from.reaches(to)))
        };
        let isolated = hosts.iter().copied().filter(|other| !is_reached(other));
        let isolated: Vec<_> = isolated.map(Host::selector).collect();
        if !isolated.is_empty() {
            links.push(json!({ "from": host.selector(), "to": isolated, "loss": "100%" }));
        }
    }
    links
}

fn services_of(hosts: &[Host]) -> Value {
    hosts.iter().map(|host| (&host.name, host.params.to_json())).collect()
}

fn without_empty_fields(value: Value) -> Value {
    let Value::Object(fields) = value else { return value };
    let fields = fields.into_iter().map(|(key, field)| (key, without_empty_fields(field)));
    fields.filter(|(_, field)| ![Value::Null, json!([]), json!({})].contains(field)).collect()
}
