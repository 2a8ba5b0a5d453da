//! Writes the scenario, and traces its errors back to the Compose files.

use seedbed_scenarios::format::{Error, Errors, Nanos, Segment, Selector};
use serde_json::{Map, Value, json};

use super::service::Service;
use super::{Application, Host, Replicas};
use crate::read::{Node, Result};

/// The selector for all services but drivers and finished jobs.
pub(super) const RUNNING: &str = "running";
const MILLISECOND: u64 = 1_000_000;
const DEFAULT_SEEDS: u32 = 20;
const DEFAULT_WINDOW: Nanos = Nanos(10_000 * MILLISECOND);
const DEFAULT_LENGTHS: [Nanos; 2] = [Nanos(200 * MILLISECOND), Nanos(3_000 * MILLISECOND)];

/// The settings of `x-seedbed` at the top of the file.
#[derive(Clone, Debug)]
pub(crate) struct TestPlan {
    pub seeds: u64,
    pub has_faults: bool,
    /// The time in which faults begin.
    pub window: Option<Nanos>,
    pub setup_wait: Option<Nanos>,
    /// The shortest and the longest fault.
    lengths: [Nanos; 2],
    /// Further fields of the fault `random`. The scenario's reader checks them.
    random: Map<String, Value>,
    /// Further options of the protocol.
    params: Map<String, Value>,
}

impl TestPlan {
    pub(super) fn read(tree: &Node, replicas: &Replicas<'_>) -> Result<TestPlan> {
        let no_settings = tree.with_entries([]);
        let settings = tree.get("x-seedbed").unwrap_or(&no_settings);
        let faults = settings.get("faults").unwrap_or(&no_settings);
        faults.check_keys("during for kinds times select stable lose in optional")?;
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
        params.insert("process".to_owned(), settings.get("process").map(Node::to_json).into());
        Ok(TestPlan {
            seeds: settings.read("seeds", Node::count)?.unwrap_or(DEFAULT_SEEDS).into(),
            has_faults: faults.get("kinds").is_none_or(|kinds| !kinds.items().is_empty()),
            window: faults.read("during", Node::duration)?,
            setup_wait: settings.read("setup_wait", Node::duration)?,
            lengths: lengths.unwrap_or(DEFAULT_LENGTHS),
            random: random.collect(),
            params,
        })
    }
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
        without_empty_fields(json!(self))
    }
}

impl Host {
    fn selector(&self) -> Selector {
        Selector::for_host_name(&self.name)
    }

    fn name_and_aliases(&self) -> Vec<&String> {
        let aliases = self.all_names().into_iter().filter(|alias| **alias != self.name);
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
        params["services"] =
            self.hosts.iter().map(|host| (&host.name, host.params.to_json())).collect();
        let window = plan.window.unwrap_or(DEFAULT_WINDOW);
        let heal_at = Nanos(window.0.saturating_add(plan.lengths[1].0));
        let mut scenario = without_empty_fields(json!({
            "format_version": 1,
            "name": self.project.name,
            "protocol": "application",
            "params": params,
            "nodes": self.hosts.len(),
            "names": Vec::from_iter(self.hosts.iter().map(Host::name_and_aliases)),
            "hosts": self.host_settings(),
            "network": { "links": self.cut_links() },
            "faults_after": "setup-complete",
            "end": { "heal_at": heal_at, "heal_when": "drivers-done", "settle": "0s" },
            "seeds": plan.seeds,
        }));
        scenario["faults"] = self.faults(plan, window);
        scenario
    }

    fn faults(&self, plan: &TestPlan, window: Nanos) -> Value {
        if !plan.has_faults {
            return json!([]);
        }
        let mut kinds = vec!["crash", "pause"];
        if self.hosts.len() > 1 {
            kinds.extend(["partition", "reset"]);
        }
        let mut random = json!({
            "from": "0s", "until": window, "select": RUNNING,
            "kinds": kinds, "times": [6, 10], "for": plan.lengths,
        });
        for (key, value) in &plan.random {
            random[key] = value.clone();
        }
        json!([{ "random": random }])
    }

    fn host_settings(&self) -> Vec<Value> {
        let mut settings = vec![json!({ "select": "all", "disk": { "file_system": "ext4" } })];
        for host in &self.hosts {
            if let Some(memory) = host.memory {
                let params = json!({ "process": { "memory": memory } });
                settings.push(json!({ "select": host.selector(), "params": params }));
            }
        }
        settings
    }

    /// Docker drops all packets between services that share no network.
    fn cut_links(&self) -> Vec<Value> {
        let mut links = Vec::new();
        for host in &self.hosts {
            let isolated = self.hosts.iter().filter(|other| !host.reaches(other));
            let isolated: Vec<_> = isolated.map(Host::selector).collect();
            if !isolated.is_empty() {
                links.push(json!({ "from": host.selector(), "to": isolated, "loss": "100%" }));
            }
        }
        links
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
            [Key(field), Index(host), ..] if field == "names" => {
                (&self.hosts.get(*host)?.node, &[][..])
            }
            [Key(field), _, _, rest @ ..] if field == "faults" => {
                (tree.get("x-seedbed.faults")?, rest)
            }
            [Key(field), rest @ ..] if field == "params" => (tree.get("x-seedbed")?, rest),
            _ => (tree.get("x-seedbed")?, path),
        };
        Some(node.nearest(rest))
    }
}

fn without_empty_fields(value: Value) -> Value {
    let Value::Object(fields) = value else { return value };
    let fields = fields.into_iter().map(|(key, field)| (key, without_empty_fields(field)));
    fields.filter(|(_, field)| ![Value::Null, json!([]), json!({})].contains(field)).collect()
}
