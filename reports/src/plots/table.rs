//! The table of a study: a row for each point, and a column for each measure.

use std::collections::BTreeSet;

use seedbed_scenarios::format::{PlotSpec, PlotStatistic, measure_name};
use seedbed_scenarios::run::Warning;
use seedbed_scenarios::sweep::in_words;
use seedbed_scenarios::util::histogram::ERROR_MAX;

use super::context::{Member, PlotContext, count_of, study_label};
use super::measures::Observations;
use super::measures::headline;
use super::unit::format_range;
use crate::results::{Group, Quantity};

/// The values of a study, formatted for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StudyTable {
    /// The name and the question of the scenario.
    pub title: String,
    /// The column headings. The varied fields come first.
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
    let mut specs = context.studied().to_vec();
    if specs.is_empty() {
        let spec = |quantity: &Quantity| PlotSpec { name: quantity.key(), ..PlotSpec::default() };
        specs = headline(context).iter().map(spec).collect();
    }

    let rows = vec![Vec::new(); members.len()];
    let caption = caption(&specs, &members);
    let mut table = StudyTable { title: title(context), headings: Vec::new(), rows, caption };
    let mut add_column = |heading: String, cell: &dyn Fn(&Member<'_>) -> String| {
        let cells: Vec<String> = members.iter().map(|member| cell(member)).collect();
        if cells.iter().any(|cell| !cell.is_empty()) {
            table.headings.push(heading);
            for (row, cell) in table.rows.iter_mut().zip(cells) {
                row.push(cell);
            }
        }
    };
    add_column(String::new(), &|member| member.origin());
    for path in &context.varied {
        add_column(
            context.field_title(path),
            &|member| match member.group.spread.point.get(path) {
                Some(value) => study_label(context.study, path, value).unwrap_or(in_words(value)),
                None => "as in the scenario".to_owned(),
            },
        );
    }
    for spec in &specs {
        add_column(heading(spec), &|member| cell(member.group, spec));
    }
    add_column("note".to_owned(), &|member| note(member.group));
    table
}

fn title(context: &PlotContext<'_>) -> String {
    let name = &context.members[0].group.spread.scenario;
    match context.question() {
        "" => name.clone(),
        question => format!("{name}: {question}"),
    }
}

fn heading(spec: &PlotSpec) -> String {
    spec.column.clone().unwrap_or_else(|| measure_name(&spec.name).to_owned())
}

/// The facts that qualify all values of a row.
fn note(group: &Group) -> String {
    let mut parts = Vec::new();
    if group.spread.runs_without_progress > 0 {
        let runs = count_of(group.spread.runs, "run");
        parts.push(format!("no progress in {} of {runs}", group.spread.runs_without_progress));
    }
    for (property, violation) in &group.spread.violations {
        parts.push(format!("{property} failed in {}", count_of(violation.events.count(), "run")));
    }
    for warning in [Warning::OverloadedClients, Warning::FewSuccesses, Warning::Timeouts] {
        if group.spread.warnings.get(&warning).is_some_and(|runs| *runs > group.spread.runs / 2) {
            parts.push(warning.to_string());
        }
    }
    parts.join("; ")
}

/// The statistic that [`cell`] shows.
fn statistic_name(spec: &PlotSpec) -> &'static str {
    match spec.statistic {
        _ if !spec.levels.is_empty() => "lowest level",
        PlotStatistic::Median => "median",
        PlotStatistic::Mean => "mean",
    }
}

/// Names the statistic of the first column, the columns that show another one, and those in which a
/// run can count several times.
fn caption(specs: &[PlotSpec], members: &[&Member<'_>]) -> String {
    let first = specs.first().map_or("median", statistic_name);
    let mut text = format!("Each value is the {first} of the runs in its row");
    for spec in specs.iter().filter(|spec| statistic_name(spec) != first) {
        text += &format!("; \"{}\" is the {}", heading(spec), statistic_name(spec));
    }
    text.push('.');
    for spec in specs {
        let key = Quantity::parse(&spec.name).key();
        if members.iter().any(|member| member.group.spread.repeats.contains_key(&key)) {
            let heading = heading(spec);
            text +=
                &format!(" For \"{heading}\", every occurrence counts, and some runs had several.");
        }
        let reasons = members.iter().filter_map(|member| member.group.spread.absence(&key));
        let reasons = Vec::from_iter(BTreeSet::from_iter(reasons));
        if !reasons.is_empty() {
            text +=
                &format!(" \"{}\" has no value where {}.", heading(spec), reasons.join(", or "));
        }
    }
    text
}

fn cell(group: &Group, spec: &PlotSpec) -> String {
    let observed = Observations::of(group, &Quantity::parse(&spec.name));
    let text = observed.sample.and_then(|sample| {
        if !spec.levels.is_empty() {
            return spec.levels.get(sample.at_rank(1)? as usize).cloned();
        }
        match spec.statistic {
            PlotStatistic::Median => observed.format_quantile(&spec.name, 500),
            PlotStatistic::Mean => {
                let mean = sample.mean().map(|(mean, _)| mean).or(sample.at_rank(1))?;
                let error = if sample.is_rounded() { mean * ERROR_MAX } else { 0.0 };
                Some(format_range(&spec.name, (mean - error, mean + error)))
            }
        }
    });
    match (text, observed.remark()) {
        (None, _) if !observed.has_happened() => observed.absence().to_owned(),
        (None, remark) => remark,
        (Some(text), remark) if remark.is_empty() => text,
        (Some(text), remark) => format!("{text} ({remark})"),
    }
}
