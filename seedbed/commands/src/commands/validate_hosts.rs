//! The table of hosts that `validate` prints.

use seedbed_scenarios::format::{HostGroup, Scenario, host_groups};
use serde_json::{Value, json};

/// The text shows at most this many groups of hosts.
const ROWS_MAX: usize = 40;

/// The hosts of a scenario, with their roles and zones.
#[derive(Debug)]
pub struct HostTable {
    scenario: String,
    groups: Vec<HostGroup>,
}

impl HostTable {
    pub fn of(scenario: &Scenario) -> HostTable {
        HostTable { scenario: scenario.name.clone(), groups: host_groups(scenario) }
    }

    pub fn to_text(&self) -> String {
        let mut rows = vec![["hosts", "role", "zone"].map(str::to_owned)];
        for group in self.groups.iter().take(ROWS_MAX) {
            let default_role = if group.is_spare { "node (spare)" } else { "node" };
            let role = group.role.as_deref().unwrap_or(default_role);
            let zone = group.zone.as_deref().unwrap_or("-");
            rows.push([group.selector().to_string(), role.to_owned(), zone.to_owned()]);
        }
        let width = |column: usize| rows.iter().map(|row| row[column].len()).max().unwrap_or(0);
        let (hosts_width, role_width) = (width(0), width(1));
        let mut text = format!("{}\n", self.scenario);
        for [hosts, role, zone] in &rows {
            text += &format!("  {hosts:hosts_width$}  {role:role_width$}  {zone}\n");
        }
        if self.groups.len() > ROWS_MAX {
            let omitted = self.groups.len() - ROWS_MAX;
            text += &format!("  ({omitted} omitted; `--format json` lists all)\n");
        }
        text
    }

    pub fn to_json(&self) -> Value {
        let groups = self.groups.iter().map(|group| {
            let HostGroup { role, zone, is_spare, .. } = group;
            json!({ "select": group.selector(), "role": role, "zone": zone, "spare": is_spare })
        });
        json!({ "scenario": self.scenario, "groups": groups.collect::<Value>() })
    }
}
