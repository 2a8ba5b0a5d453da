//! Studies: a scenario swept over a parameter grid, with plots and published reference values.

use seedbed_sim::VecMap;
use serde_json::Value;

use super::json::{record, serde_by_json, words};
use super::units::Quantity;

record! {
    /// A study file. A sweep copies the study into its results, so plotting needs no other file.
    pub struct Study {
        /// The location of the JSON schema, for editors.
        schema as "$schema": Option<String>,
        /// The version of the format: 1.
        format_version: u32,
        /// Its name: `raft/election-time`.
        name: String,
        /// The question that the study answers, in one or two sentences.
        about: String,
        /// The scenario file, relative to the study file.
        scenario: String,
        /// Scenario fields to set at every point, by path, like `--set`.
        set: VecMap<String, Value> = VecMap::new() => omitted,
        /// Protocols or configurations to compare. They form a varied field named `variant`.
        variants: Vec<StudyVariant> = Vec::new() => omitted,
        /// The fields to vary, like `--vary`. Each combination is a point.
        vary: Vec<VariedField> = Vec::new() => omitted,
        /// The number of seeds per point. Defaults to the scenario's. `--seeds` overrides it.
        seeds: Option<u64>,
        /// The measures to plot, one plot each.
        measures: Vec<PlotSpec>,
        /// A file name. `sweep --out` and `report` draw all plots of `measures` as one picture of
        /// this name.
        picture: Option<String>,
        /// Whether `sweep --out` and `report --plots` print a table, with a row for each point and
        /// a column for each of `measures`.
        table: bool = false => omitted,
        /// A title. `report` then draws all of `measures`, which must be times, as the rows of one
        /// plot.
        timeline: Option<String>,
        /// Published reference values for these measures.
        published: Vec<Published> = Vec::new() => omitted,
    }
}

record! {
    /// One of the protocols or configurations that a study compares.
    pub struct StudyVariant {
        /// Its name in plots.
        label: String,
        /// Replaces the scenario's `protocol`.
        protocol: Option<String>,
        /// Replaces the scenario's `params`.
        params: Option<Value>,
        /// Other scenario fields to set, by path.
        set: VecMap<String, Value> = VecMap::new() => omitted,
    }
}

impl Study {
    /// The name of the varied field whose values are the labels of `variants`.
    pub const VARIANT: &str = "variant";

    /// The varied fields, starting with the variants.
    #[must_use]
    pub fn varied(&self) -> Vec<VariedField> {
        let labels: Vec<String> = self.variants.iter().map(|it| it.label.clone()).collect();
        let values = labels.iter().map(|label| Value::from(&**label)).collect();
        let variants = VariedField { path: Study::VARIANT.to_owned(), values, labels };
        let variants = Some(variants).filter(|_| !self.variants.is_empty());
        variants.into_iter().chain(self.vary.clone()).collect()
    }
}

/// The `--set` arguments for a point of a grid. A variant's own settings come first.
#[must_use]
pub fn settings_at(point: &VecMap<String, Value>, variants: &[StudyVariant]) -> Vec<String> {
    let label = point.get(Study::VARIANT).and_then(Value::as_str);
    let variant = variants.iter().find(|variant| Some(&*variant.label) == label);
    let mut settings = Vec::new();
    if let Some(StudyVariant { protocol, params, set, .. }) = variant {
        settings.extend(protocol.iter().map(|name| format!("protocol={}", Value::from(&**name))));
        settings.extend(params.iter().map(|params| format!("params={params}")));
        settings.extend(set.iter().map(|(path, value)| format!("{path}={value}")));
    }
    let others = point.iter().filter(|(path, _)| variant.is_none() || *path != Study::VARIANT);
    settings.extend(others.map(|(path, value)| format!("{path}={value}")));
    settings
}

record! {
    /// A field that is varied.
    pub struct VariedField {
        /// Its path in the scenario: `params.election_timeout`.
        path: String,
        /// Its values, in the order in which curves and legends show them.
        values: Vec<Value>,
        /// The legend label of each value. Defaults to the value itself.
        labels: Vec<String> = Vec::new() => omitted,
    }
}

record! {
    /// A plot of one measure.
    pub struct PlotSpec {
        /// A measure of the runs, or `milestones.NAME` or `milestones_after_heal.NAME` for the time
        /// of a milestone (in nanoseconds).
        name: String,
        /// The title of the plot.
        title: String,
        /// The varied field on the x axis. Each combination of the other fields gets a curve. By
        /// default the plot shows the cumulative distribution over seeds, with one curve per point.
        against: Option<String>,
        /// Forces a logarithmic axis for the measure. By default, means use a linear axis. Other
        /// plots use a logarithmic axis if the values span two orders of magnitude.
        log: bool = false,
        /// The heading in the table. Defaults to the measure's name.
        column: Option<String> = None => omitted,
        /// Shows the measure in the table, but does not plot it.
        table_only: bool = false => omitted,
        /// Names for the values 0, 1, 2, and so on, if the measure counts levels. A table shows the
        /// lowest level of all runs.
        levels: Vec<String> = Vec::new() => omitted,
        /// The statistic to plot when `against` is set.
        statistic: PlotStatistic = PlotStatistic::default(),
    }
}

words! {
    /// The statistic that summarizes the runs of a point.
    pub enum PlotStatistic default Median {
        /// The median, with a band that contains 80% of the runs.
        Median = "median",
        /// The mean, with a band of three standard errors on each side. Use it for probabilities
        /// and for measures that are 0 or 1.
        Mean = "mean",
    }
}

record! {
    /// Published reference values.
    pub struct Published {
        /// The measure, named as in `measures`.
        measure: String,
        /// The legend label.
        label: String,
        /// The publication.
        source: String,
        /// Values for individual points.
        points: Vec<PublishedPoint> = Vec::new() => omitted,
        /// Complete published curves.
        curves: Vec<PublishedCurve> = Vec::new() => omitted,
    }
}

record! {
    /// The published numbers of one point.
    pub struct PublishedPoint {
        /// The point, as values of varied fields. Omitted fields match any value.
        at: VecMap<String, Value>,
        /// Values by statistic: `mean`, `min`, `max`, or a percentile (`p50`). They use the unit of
        /// the measure. Times can be durations, such as `"287ms"`.
        numbers: VecMap<String, Quantity>,
    }
}

record! {
    /// A published curve. The plot draws it behind the measured curve with the same settings.
    pub struct PublishedCurve {
        /// The point, as values of varied fields. Omitted fields match any value.
        at: VecMap<String, Value> = VecMap::new() => omitted,
        /// The varied field on the x axis, as in `measures`. By default the curve is a cumulative
        /// distribution.
        against: Option<String>,
        /// The x coordinates. With `against`, these are values of that field. Otherwise they are
        /// values of the measure, and times can be durations.
        x: Vec<Value>,
        /// The y coordinates. With `against`, these are values of the measure. Otherwise they are
        /// shares of the runs, from 0 to 1.
        y: Vec<Quantity>,
    }
}

serde_by_json!(Study);
