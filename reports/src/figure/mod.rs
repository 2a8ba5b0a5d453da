//! The data model of a plot. The image and the CSV file come from the same figure, so every plotted
//! value is in the CSV.

mod axis;
mod csv;
mod flat;
mod style;

pub use self::csv::to_csv;
pub use axis::{Axis, Scale, grouped};
pub(crate) use axis::{distinct, grows_by_factors};
pub use style::{Mark, Style, StyleMap};

/// The data and labels of a plot.
#[derive(Clone, Debug, PartialEq)]
pub struct Figure {
    /// The file name, without an extension.
    pub name: String,
    /// The title.
    pub title: String,
    /// The horizontal axis.
    pub x: Axis,
    /// The vertical axis.
    pub y: Axis,
    /// The data series. One without points stays in the list, so that the note can name it.
    pub curves: Vec<Curve>,
    /// The fault periods, shown above the plot area. Only used if x is time.
    pub lanes: Vec<Lane>,
    /// Horizontal reference lines.
    pub guides: Vec<Guide>,
    /// Vertical reference lines.
    pub moments: Vec<Moment>,
    /// One line that says how to read the plot.
    pub note: String,
    /// The origin of the values: the runs, and any publication.
    pub source: String,
    /// The message shown if there is no data.
    pub if_empty: String,
}

impl Figure {
    /// A figure without any values or notes.
    #[must_use]
    pub fn new(name: String, title: String, x: Axis, y: Axis) -> Figure {
        Figure {
            name,
            title,
            x,
            y,
            curves: Vec::new(),
            lanes: Vec::new(),
            guides: Vec::new(),
            moments: Vec::new(),
            note: String::new(),
            source: String::new(),
            if_empty: "No run has a value.".to_owned(),
        }
    }

    /// Gives each area the band that it fills, on top of the areas before it.
    pub(crate) fn stacked(&self) -> Figure {
        let mut figure = self.clone();
        let mut tops: Vec<f64> = Vec::new();
        for curve in figure.curves.iter_mut().filter(|curve| curve.shape == Shape::Area) {
            tops.resize(curve.points.len(), 0.0);
            for (point, top) in curve.points.iter_mut().zip(&mut tops) {
                point.band = Some((*top, *top + point.y));
                *top += point.y;
            }
        }
        figure
    }

    /// The note, followed by the names of the series that have no point to draw.
    #[must_use]
    pub fn full_note(&self) -> String {
        let parts = [self.note.clone(), self.describe_empty_curves()];
        parts.join(" ").trim().to_owned()
    }

    /// Empty if each series has points, or if none has.
    fn describe_empty_curves(&self) -> String {
        let is_left_out = |curve: &&Curve| curve.role == Role::Measured && curve.points.is_empty();
        let names = self.curves.iter().filter(is_left_out).map(|curve| curve.name.as_str());
        let names: Vec<&str> = names.collect();
        if names.is_empty() || self.is_empty() {
            return String::new();
        }
        format!("Not drawn for lack of values: {}.", names.join("; "))
    }

    /// Whether there is nothing to draw.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.curves.iter().all(|curve| curve.points.is_empty())
    }
}

/// A data series.
#[derive(Clone, Debug, PartialEq)]
pub struct Curve {
    /// The name in the legend.
    pub name: String,
    /// The colour, dash pattern and marker.
    pub style: Style,
    /// How its points are joined.
    pub shape: Shape,
    /// The origin of the values.
    pub role: Role,
    /// Its values, in the order in which they are joined.
    pub points: Vec<Point>,
}

/// How points are joined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// Straight lines with occasional markers.
    Line,
    /// Straight lines with a marker at every point.
    MarkedLine,
    /// A step function.
    Steps,
    /// Markers only.
    Marks,
    /// A filled area. The areas of a figure have the same x values, and are stacked.
    Area,
    /// The bars of a histogram. Each reaches from its x value to the next one.
    Bars,
}

/// The origin of a curve's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Measured in simulation runs.
    Measured,
    /// Marked quantiles of the measured curve with the same name.
    Quantiles,
    /// From a publication; drawn with hollow marks.
    Published,
}

impl Role {
    /// The value of the CSV column `kind`.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Role::Measured => "curve",
            Role::Quantiles => "quantile",
            Role::Published => "published",
        }
    }
}

/// A data point with an optional band.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Point {
    /// The x value.
    pub x: f64,
    /// The y value.
    pub y: f64,
    /// The lower and upper end of the band. It runs along y, or along x if y is categorical. An
    /// infinite end is unknown and extends to the edge of the plot.
    pub band: Option<(f64, f64)>,
}

impl Point {
    /// A value without a band.
    #[must_use]
    pub fn new(x: f64, y: f64) -> Point {
        Point { x, y, band: None }
    }
}

/// The periods in which one kind of fault was active.
#[derive(Clone, Debug, PartialEq)]
pub struct Lane {
    /// The kind of fault.
    pub name: String,
    /// Sorted, non-overlapping periods. Instantaneous events have length zero.
    pub spans: Vec<Span>,
}

/// A span of time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Span {
    /// The start time.
    pub from: f64,
    /// The end time.
    pub until: f64,
    /// The share of runs in which the fault was active, from 0 to 1.
    pub share: f64,
}

/// A vertical reference line.
#[derive(Clone, Debug, PartialEq)]
pub struct Moment {
    /// The x value.
    pub x: f64,
    /// The label above the line.
    pub label: String,
}

/// A horizontal reference line.
#[derive(Clone, Debug, PartialEq)]
pub struct Guide {
    /// The y value.
    pub y: f64,
    /// The label at the right end.
    pub label: String,
}
