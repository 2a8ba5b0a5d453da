//! The field `plots`, which turns a scenario into a study.

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_with::skip_serializing_none;

use super::notation::is_default;
use super::units::Quantity;
use super::vary::VariedField;

use crate::schema::derive::*;

/// What a sweep varies, and how it shows the results. The header of the results contains it, so
/// plotting needs no other file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Study {
    /// The varied fields of the file and of the command line.
    pub vary: Vec<VariedField>,
    /// The scenario's `plots`. Empty if it has none.
    pub plots: Plots,
}

/// The plots and the table of a sweep.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Plots {
    /// The measures to show. Each gets a plot, and a column in the table. The default is the
    /// scenario's own measures, followed by the main ones of its protocol.
    #[serde(default, skip_serializing_if = "is_default")]
    pub measures: Vec<PlotSpec>,
    /// A file name. `sweep --out` and `report` draw all plots of `measures` as one picture of
    /// this name.
    pub picture: Option<String>,
    /// A title. `report` then draws all of `measures`, which must be times, as the rows of one
    /// plot.
    pub timeline: Option<String>,
    /// Published values to draw beside the measured ones.
    #[serde(default, skip_serializing_if = "is_default")]
    pub published: Vec<Published>,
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
    /// plots use a logarithmic axis if the values call for it.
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
