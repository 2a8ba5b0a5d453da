//! The measures in the output of `sweep` and `merge`.

use seedbed_reports::results::Results;
use seedbed_reports::{MeasureRow, align_columns, measure_rows};

/// With more units than this, the tables would push the verdicts off the screen.
const UNITS_MAX: usize = 12;

/// One table for each unit, or only its first measure if there are many units. `names` has the name
/// of each unit.
pub fn describe_measures(results: &Results, names: &[String], is_verbose: bool) -> String {
    let mut tables: Vec<(&str, Vec<MeasureRow>)> = Vec::new();
    for (group, name) in results.groups.iter().zip(names).filter(|(group, _)| group.spread.runs > 0)
    {
        let title = if names.len() == 1 { "measure" } else { name };
        tables.push((title, measure_rows(&results.sources, group)));
    }
    if names.len() > UNITS_MAX && !is_verbose {
        let first_row = |(unit, rows): (&str, Vec<MeasureRow>)| {
            let row = rows.into_iter().next()?;
            Some(MeasureRow { name: format!("{unit}: {}", row.name), ..row })
        };
        tables = vec![("measure", tables.into_iter().filter_map(first_row).collect())];
    }

    let has_p99 = tables.iter().flat_map(|(_, rows)| rows).any(|row| row.p99.is_some());
    let (mut cells, mut remarks) = (Vec::new(), Vec::new());
    let mut add = |[name, median, p99, max]: [String; 4], remark: String| {
        cells.push(if has_p99 { vec![name, median, p99, max] } else { vec![name, median, max] });
        remarks.push(remark);
    };
    for (title, rows) in tables.into_iter().filter(|(_, rows)| !rows.is_empty()) {
        add([title, "median", "p99", "max"].map(str::to_owned), String::new());
        for MeasureRow { name, median, p99, max, remark, .. } in rows {
            add([format!("  {name}"), median.text, p99.unwrap_or("-".into()), max.text], remark);
        }
    }
    let mut text = String::new();
    for (line, remark) in align_columns(&cells).iter().zip(remarks) {
        text += format!("  {line}  {remark}").trim_end();
        text.push('\n');
    }
    text
}
