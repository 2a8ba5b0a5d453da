//! Studies: a scenario swept over a parameter grid, with plots and published reference values.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_with::skip_serializing_none;

use super::notation::{is_default, one};
use super::units::Quantity;
use super::vary::{VariedField, VariedFields};

/// A study file. `--vary` and the `vary` of a scenario make a study too. A sweep copies the study
/// into its results, so plotting needs no other file.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Study {
    /// The location of the JSON schema, for editors.
    #[serde(rename = "$schema")]
    pub schema: Option<String>,
    /// The version of the format: 1.
    #[serde(default = "one::<u32>")]
    pub format_version: u32,
    /// Its name: `raft/election-time`. Defaults to the name of its file.
    #[serde(default, skip_serializing_if = "is_default")]
    pub name: String,
    /// The question that the study answers, in one or two sentences.
    #[serde(default, skip_serializing_if = "is_default")]
    pub about: String,
    /// The scenario file, relative to the study file.
    pub scenario: String,
    /// Scenario fields to set at every point, by path, like `--set`.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(with = "BTreeMap<String, Value>")]
    pub set: VecMap<String, Value>,
    /// Protocols or configurations to compare. They form a varied field named `variant`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub variants: Vec<StudyVariant>,
    /// The fields to vary, like `--vary`. Each combination is a point.
    #[serde(default, skip_serializing_if = "is_default")]
    pub vary: VariedFields,
    /// The number of seeds per point. Defaults to the scenario's. `--seeds` overrides it.
    pub seeds: Option<u64>,
    /// The measures to plot, one plot each. The default is the scenario's own measures, and then
    /// the main ones.
    #[serde(default, skip_serializing_if = "is_default")]
    pub measures: Vec<PlotSpec>,
    /// A file name. `sweep --out` and `report` draw all plots of `measures` as one picture of
    /// this name.
    pub picture: Option<String>,
    /// Whether `sweep` and `report` show a table, with a row for each point and a column for each
    /// of `measures`.
    #[serde(default = "default_table")]
    pub table: bool,
    /// A title. `report` then draws all of `measures`, which must be times, as the rows of one
    /// plot.
    pub timeline: Option<String>,
    /// Published reference values for these measures.
    #[serde(default, skip_serializing_if = "is_default")]
    pub published: Vec<Published>,
}

fn default_table() -> bool {
    true
}

/// One of the protocols or configurations that a study compares.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StudyVariant {
    /// Its name in plots.
    pub label: String,
    /// Replaces the scenario's `protocol`.
    pub protocol: Option<String>,
    /// Replaces the scenario's `params`.
    pub params: Option<Value>,
    /// Other scenario fields to set, by path.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(with = "BTreeMap<String, Value>")]
    pub set: VecMap<String, Value>,
}

impl Study {
    /// The name of the varied field whose values are the labels of `variants`.
    pub const VARIANT: &str = "variant";

    /// The varied fields, starting with the variants.
    #[must_use]
    pub fn varied(&self) -> Vec<VariedField> {
        let labels: Vec<String> =
            self.variants.iter().map(|variant| variant.label.clone()).collect();
        let values = labels.iter().map(|label| Value::from(&**label)).collect();
        let variants = VariedField { path: Study::VARIANT.to_owned(), values, labels, title: None };
        let variants = Some(variants).filter(|_| !self.variants.is_empty());
        variants.into_iter().chain(self.vary.0.clone()).collect()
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

/// A plot of one measure.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PlotSpec {
    /// A measure of the runs, or `milestones.NAME` or `milestones_after_heal.NAME` for the time
    /// of a milestone.
    pub name: String,
    /// The title of the plot. Defaults to the measure's name in words.
    pub title: Option<String>,
    /// The varied field on the x axis. Each combination of the other fields gets a curve. By
    /// default the plot shows the cumulative distribution over seeds, with one curve per point.
    pub against: Option<String>,
    /// Forces a logarithmic axis for the measure. By default, means use a linear axis. Other
    /// plots use a logarithmic axis if the values span two orders of magnitude.
    #[serde(default)]
    pub log: bool,
    /// The heading in the table. Defaults to the measure's name.
    pub column: Option<String>,
    /// Shows the measure in the table, but does not plot it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub table_only: bool,
    /// Names for the values 0, 1, 2, and so on, if the measure counts levels. A table shows the
    /// lowest level of all runs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub levels: Vec<String>,
    /// The statistic to plot when `against` is set.
    #[serde(default)]
    pub statistic: PlotStatistic,
}

/// The statistic that summarizes the runs of a point.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum PlotStatistic {
    /// The median, with a band that contains 80% of the runs.
    #[default]
    Median,
    /// The mean, with a band of three standard errors on each side. Use it for probabilities
    /// and for measures that are 0 or 1.
    Mean,
}

/// Published reference values.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Published {
    /// The measure, named as in `measures`.
    pub measure: String,
    /// The legend label.
    pub label: String,
    /// The publication.
    pub source: String,
    /// Values for individual points.
    #[serde(default, skip_serializing_if = "is_default")]
    pub points: Vec<PublishedPoint>,
    /// Complete published curves.
    #[serde(default, skip_serializing_if = "is_default")]
    pub curves: Vec<PublishedCurve>,
}

/// The published numbers of one point.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PublishedPoint {
    /// The point, as values of varied fields. Omitted fields match any value.
    #[schemars(with = "BTreeMap<String, Value>")]
    pub at: VecMap<String, Value>,
    /// Values by statistic: `mean`, `min`, `max`, or a percentile (`p50`). They use the unit of
    /// the measure. Times can be durations, such as `"287ms"`.
    #[schemars(with = "BTreeMap<String, Quantity>")]
    pub numbers: VecMap<String, Quantity>,
}

/// A published curve. The plot draws it behind the measured curve with the same settings.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PublishedCurve {
    /// The point, as values of varied fields. Omitted fields match any value.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(with = "BTreeMap<String, Value>")]
    pub at: VecMap<String, Value>,
    /// The varied field on the x axis, as in `measures`. By default the curve is a cumulative
    /// distribution.
    pub against: Option<String>,
    /// The x coordinates. With `against`, these are values of that field. Otherwise they are
    /// values of the measure, and times can be durations.
    pub x: Vec<Value>,
    /// The y coordinates. With `against`, these are values of the measure. Otherwise they are
    /// shares of the runs, from 0 to 1.
    pub y: Vec<Quantity>,
}
