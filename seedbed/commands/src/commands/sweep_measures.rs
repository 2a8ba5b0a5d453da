//! The main measures in the output of `sweep` and `merge`.

use seedbed_reports::{align_columns, measure_rows};
use seedbed_scenarios::sweep::Summary;

/// With more units than this, the tables would push the verdicts off the screen.
const UNITS_MAX: usize = 12;

/// One table for each unit, or only its first measure if there are many units. `names` has the name
/// of each unit.
pub fn describe_measures(summary: &Summary, names: &[String], is_verbose: bool) -> String {
    let is_brief = names.len() > UNITS_MAX && !is_verbose;
    let heading = |title: &str| [title, "median", "p99"].map(str::to_owned).to_vec();
    let (mut cells, mut remarks) = (Vec::new(), Vec::new());
    for (spread, name) in summary.histograms.iter().zip(names) {
        let Some(convergence) = summary.convergence.get(&spread.protocol) else { continue };
        let mut rows = measure_rows(spread, &convergence.measures);
        if rows.is_empty() {
            continue;
        }
        if is_brief {
            rows.truncate(1);
            rows[0].label = format!("{name}: {}", rows[0].label);
        }
        if !is_brief || cells.is_empty() {
            cells.push(heading(if is_brief || names.len() == 1 { "per run" } else { name }));
            remarks.push(String::new());
        }
        for row in rows {
            cells.push(vec![format!("  {}", row.label), row.median, row.p99]);
            remarks.push(row.remark);
        }
    }
    let mut text = String::new();
    for (line, remark) in align_columns(&cells).iter().zip(remarks) {
        text += format!("  {line}  {remark}").trim_end();
        text.push('\n');
    }
    text
}
