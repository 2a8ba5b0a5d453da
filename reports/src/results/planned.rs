//! Computes the planned number of runs from the header of a result file.

use std::collections::BTreeMap;

use seedbed_scenarios::load::Criteria;
use seedbed_scenarios::sweep::Seeds;
use serde::Deserialize;

use super::read::HeaderLine;

/// A scenario's entry in the header.
#[derive(Debug, Deserialize)]
pub(super) struct PlannedScenario {
    pub name: String,
    protocols: Vec<String>,
    /// The points of the grid at which each protocol runs, if the grid varies the protocol.
    #[serde(default)]
    points: BTreeMap<String, Vec<usize>>,
    #[serde(alias = "standard")]
    pub criteria: Criteria,
}

/// The total over all scenarios, protocols and points. `None` if it is unknown or unbounded.
pub(super) fn runs(header: &HeaderLine) -> Option<u64> {
    let seeds = Seeds::from_json(header.seeds.as_ref()?)?;
    let points: u64 = header.grid.vary.iter().map(|(_, values)| values.len() as u64).product();
    if let Seeds::Picked(picked) = &seeds {
        return Some(picked.values().map(|seeds| seeds.len() as u64).sum());
    }
    let mut runs = header.scenarios.as_ref()?.iter().map(|planned| {
        let points_of =
            |protocol| planned.points.get(protocol).map_or(points, |own| own.len() as u64);
        let units = planned.protocols.iter().map(points_of).fold(0, u64::saturating_add);
        Some(seeds.count(0, planned.criteria.own_seeds())?.saturating_mul(units))
    });
    runs.try_fold(0_u64, |sum, runs| sum.checked_add(runs?))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_header_says_how_many_runs_there_will_be() {
        let header = |seeds: Value, expect: Value| -> HeaderLine {
            let criteria = json!({
                "seeds": 200, "expect": expect, "sometimes": {}, "measures": [], "planted": false,
            });
            let scenario = json!({
                "name": "a", "hash": "00", "protocols": ["p", "q"], "criteria": criteria,
            });
            let header = json!({
                "format_version": 1, "seeds": seeds, "scenarios": [scenario],
                "grid": { "set": [], "vary": [["k", [1, 2, 3]]] },
            });
            serde_json::from_value(header).unwrap()
        };
        let range = json!({ "range": { "from": "0", "count": "10" } });
        assert_eq!(runs(&header(range.clone(), json!("pass"))), Some(60));
        let own = json!({ "own": { "from": "0" } });
        assert_eq!(runs(&header(own.clone(), json!("pass"))), Some(1200));
        let violation = json!({ "violation": { "property": "safe", "within_seeds": 7 } });
        assert_eq!(runs(&header(own, violation)), Some(42));
        assert_eq!(runs(&header(json!({ "rounds": { "from": "0" } }), json!("pass"))), None);
        let picked = json!({ "picked": { "0": ["5", "9"], "4": ["1"] } });
        assert_eq!(runs(&header(picked, json!("pass"))), Some(3));
        let mut by_protocol = header(range, json!("pass"));
        by_protocol.scenarios.as_mut().unwrap()[0].points =
            BTreeMap::from([("p".to_owned(), vec![0, 1]), ("q".to_owned(), vec![2])]);
        assert_eq!(runs(&by_protocol), Some(30));
        let bare: HeaderLine = serde_json::from_value(json!({ "format_version": 1 })).unwrap();
        assert_eq!(runs(&bare), None);
    }
}
