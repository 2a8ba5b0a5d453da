//! The table with a row for each service of an application.

use seedbed_sim::VecMap;
use seedbed_sim::runtime::Activity;

/// The head and the rows of the table. Empty without services.
#[must_use]
pub fn service_table(services: &VecMap<String, Activity>, runs: u64) -> Vec<Vec<String>> {
    let mut rows = Vec::new();
    for (name, activity) in services {
        let Activity { starts, exits, requests, answers, errors } = activity;
        let per_run = |total: u64| match total {
            _ if *requests == 0 => "-".to_owned(),
            _ if total.is_multiple_of(runs) => (total / runs).to_string(),
            _ => format!("{:.1}", total as f64 / runs as f64),
        };
        let exits = Vec::from_iter(exits.iter().map(|(kind, count)| format!("{count} x {kind}")));
        rows.push(vec![
            name.clone(),
            per_run(*requests),
            per_run(*answers),
            per_run(*errors),
            starts.to_string(),
            if exits.is_empty() { "none".to_owned() } else { exits.join(", ") },
        ]);
    }
    if !rows.is_empty() {
        let head =
            ["service", "requests/run", "answers/run", "errors/run", "all starts", "all exits"];
        rows.insert(0, head.map(str::to_owned).into());
    }
    rows
}
