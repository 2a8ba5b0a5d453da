//! Generates hosts that run with different options, as they do during an upgrade.

use serde_json::{Value, json};

use super::{Draft, chance, merge_missing};
use crate::format::Path;

impl Draft<'_> {
    /// Other values for about half of the options that the protocol lets its hosts mix, as an
    /// override of `params`. The options that the scenario has `fixed` keep their values.
    pub(super) fn other_options(&self, params: &Value, fixed: &Value) -> Option<Value> {
        let mut changes = json!({});
        for name in &self.declared.mixable_options {
            let mut rng = self.streams.open(&format!("other {name}"));
            let is_fixed = Path::parse(name).is_ok_and(|path| path.find(fixed).is_some());
            if is_fixed || chance(&mut rng, 1, 2) {
                continue;
            }
            let Some(change) = self.generator.params.other_value(name, params, &mut rng) else {
                continue;
            };
            let mut all = changes.clone();
            merge_missing(&mut all, change.clone());
            // A new heartbeat must also suit the old timeout, which other hosts still have.
            if self.can_mix(params, &change) && self.can_mix(params, &all) {
                changes = all;
            }
        }
        (changes != json!({})).then_some(changes)
    }

    /// Whether the new options suit each other, and keep the seed's faults and checks valid.
    fn can_mix(&self, params: &Value, changes: &Value) -> bool {
        let mut changed = changes.clone();
        merge_missing(&mut changed, params.clone());
        let Ok(changed) = self.generator.protocol.params(&changed) else { return false };
        if changed.check().is_err() {
            return false;
        }
        let contract = changed.contract(self.hosts.len());
        contract.suitable_options.is_ok()
            && contract.tolerance == self.contract.tolerance
            && contract.guarantees == self.contract.guarantees
    }

    /// An entry of `hosts` that starts some hosts with the other options.
    pub(super) fn hosts_with_other_options(&self) -> Option<Value> {
        let params = self.other_options.as_ref()?;
        let mut rng = self.streams.open("mixed hosts");
        if self.hosts.len() < 2 || self.has_rolling_restart() {
            return None;
        }
        let mut hosts = self.hosts.clone();
        rng.shuffle(&mut hosts);
        hosts.truncate(rng.range(1..hosts.len() as u64) as usize);
        Some(json!({ "select": hosts, "params": params }))
    }

    /// Whether the seed wants to restart its hosts in turn. That is then how options change.
    pub(super) fn has_rolling_restart(&self) -> bool {
        chance(&mut self.streams.open("graceful stops"), 1, 6)
    }

    /// Two in three rolling restarts are upgrades, and one in ten other seeds mixes options too.
    pub(super) fn wants_other_options(&self) -> bool {
        let thirtieths = if self.has_rolling_restart() { 20 } else { 3 };
        chance(&mut self.streams.open("mixed options"), thirtieths, 30)
    }
}
