//! The table of a study: a row for each point, and a column for each measure.

use seedbed_scenarios::format::{PlotSpec, PlotStatistic};

use super::context::{Member, PlotContext};
use crate::results::{Group, Quantity};

/// The values of a study, formatted for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StudyTable {
    /// The column headings. The first is empty, because that column has the labels of the points.
    pub headings: Vec<String>,
    /// One row for each point, with one cell for each heading.
    pub rows: Vec<Vec<String>>,
    /// Says which statistic the cells show.
    pub caption: String,
}

impl StudyTable {
    /// The table in Markdown, with aligned columns and without the caption.
    #[must_use]
    pub fn to_markdown(&self) -> String {
        let escape = |cell: &String| cell.replace(char::is_control, "?").replace('|', "\\|");
        let all = [&self.headings].into_iter().chain(&self.rows);
        let mut rows: Vec<Vec<String>> = all.map(|row| row.iter().map(escape).collect()).collect();
        let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max();
        let widths: Vec<usize> = (0..self.headings.len()).filter_map(width).collect();
        rows.insert(1, widths.iter().map(|width| "-".repeat(*width)).collect());
        let line = |row: &Vec<String>| {
            let cells = row.iter().zip(&widths).map(|(cell, width)| format!("| {cell:width$} "));
            cells.chain(["|\n".to_owned()]).collect::<String>()
        };
        rows.iter().map(line).collect()
    }
}

pub(super) fn table(context: &PlotContext<'_>) -> StudyTable {
    let grid: Vec<_> = context.varied.iter().map(|path| (path, context.values_of(path))).collect();
    let mut members: Vec<&Member<'_>> = context.members.iter().collect();
    members.sort_by_cached_key(|member| {
        let place = |path, values: &[_]| {
            values.iter().position(|value| Some(*value) == member.group.spread.point.get(path))
        };
        grid.iter().map(|(path, values)| place(*path, values)).collect::<Vec<_>>()
    });
    let headings = [String::new()].into_iter().chain(context.studied().iter().map(heading));
    let mut rows = Vec::new();
    for member in members {
        let cells =
            context.studied().iter().map(|spec| cell(member.group, spec).unwrap_or("-".into()));
        rows.push([member.label.clone()].into_iter().chain(cells).collect());
    }
    StudyTable { headings: headings.collect(), rows, caption: caption(context.studied()) }
}

fn heading(spec: &PlotSpec) -> String {
    spec.column.as_ref().unwrap_or(&spec.name).trim_end_matches("_ns").replace('_', " ")
}

/// The statistic that [`cell`] shows.
fn statistic_name(spec: &PlotSpec) -> &'static str {
    match spec.statistic {
        _ if !spec.levels.is_empty() => "lowest level",
        PlotStatistic::Median => "median",
        PlotStatistic::Mean => "mean",
    }
}

/// Names the statistic of the first column, and the columns that show another one.
fn caption(specs: &[PlotSpec]) -> String {
    let first = specs.first().map_or("median", statistic_name);
    let mut text = format!("Each value is the {first} of the runs in its row");
    for spec in specs.iter().filter(|spec| statistic_name(spec) != first) {
        text += &format!("; \"{}\" is the {}", heading(spec), statistic_name(spec));
    }
    text + "."
}

fn cell(group: &Group, spec: &PlotSpec) -> Option<String> {
    let sample = group.sample(&Quantity::parse(&spec.name))?;
    if !spec.levels.is_empty() {
        return spec.levels.get(sample.at_rank(1)? as usize).cloned();
    }
    let value = match spec.statistic {
        PlotStatistic::Median => sample.quantile(500, group.spread.runs)?,
        PlotStatistic::Mean if sample.count() == 1 => sample.at_rank(1)?,
        PlotStatistic::Mean => sample.mean()?.0,
    };
    Some(format_value(&spec.name, value))
}

/// Rounds a value of the quantity `name`. A time gets a unit.
pub(super) fn format_value(name: &str, value: f64) -> String {
    // Milestones are times, but their names have no unit.
    if !name.ends_with("_ns") && !name.contains('.') {
        return rounded(value);
    }
    let units = [(1e9, "s"), (1e6, "ms"), (1e3, "us")];
    let (size, unit) = units.into_iter().find(|(size, _)| value >= *size).unwrap_or((1.0, "ns"));
    if value == 0.0 { "0".to_owned() } else { format!("{} {unit}", rounded(value / size)) }
}

/// Rounds to three significant digits.
fn rounded(value: f64) -> String {
    format!("{value:.2e}").parse::<f64>().unwrap_or(value).to_string()
}
