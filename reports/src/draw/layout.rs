//! Gives each part of a plot the room that its texts need. All sizes are in pixels.

use plotters::chart::{ChartBuilder, ChartContext};
use plotters::coord::cartesian::Cartesian2d;
use plotters_backend::DrawingBackend;

use super::coordinate::{AxisRoom, Coordinate, shown};
use super::legend::Legend;
use super::pen::{LABEL_SIZE, NOTE_SIZE, TICK_SIZE, TITLE_SIZE, units, units_of};
use super::surface::{Area, Drawn};
use crate::figure::Figure;
use crate::font::{text_width, wrapped};

pub(super) const WIDTH: f64 = 800.0;
pub(super) const MARGIN: f64 = 14.0;
pub(super) const TITLE_LINE: f64 = 22.0;
pub(super) const NOTE_LINE: f64 = 16.0;
pub(super) const LANE_HEIGHT: f64 = 15.0;
/// The length of a tick. Plotters puts the label at twice this distance from the axis.
pub(super) const TICK_LENGTH: f64 = 4.5;
/// The height of the plot area if the y axis is numeric.
const PLOT_HEIGHT: f64 = 280.0;
/// The minimum row height on a categorical axis. Rows grow by `CURVE_ROW` per curve.
const NAME_ROW: f64 = 24.0;
const CURVE_ROW: f64 = 9.0;
/// The room for the label of an axis, such as `time (s)`.
const AXIS_LABEL_ROOM: f64 = LABEL_SIZE + 8.0;

pub(super) type Chart<'a, B> = ChartContext<'a, B, Cartesian2d<Coordinate, Coordinate>>;

/// The positions of all parts of a plot, measured from the top left corner of the picture.
pub(super) struct Layout {
    pub title: Vec<String>,
    /// The middle of the title's first line.
    pub title_y: f64,
    pub lanes_top: f64,
    /// The four edges of the plot area.
    pub left: f64,
    pub right: f64,
    pub top: f64,
    pub bottom: f64,
    pub x: Coordinate,
    pub y: Coordinate,
    /// Whether the x categories are rotated to avoid overlaps.
    pub has_upward_names: bool,
    pub legend: Legend,
    pub legend_top: f64,
    pub notes: Vec<String>,
    /// The middle of the first note.
    pub notes_y: f64,
    /// The lower edge of the whole plot.
    pub end: f64,
}

impl Layout {
    /// Lays out a figure whose upper edge is at `start`.
    pub(super) fn new(figure: &Figure, start: f64) -> Layout {
        let inner = WIDTH - 2.0 * MARGIN;
        let title = wrapped(&figure.title, TITLE_SIZE, true, inner);
        let title_y = start + MARGIN + 12.0;
        let lanes_top = title_y + TITLE_LINE * title.len().max(1) as f64 - 3.0;
        let top = lanes_top + LANE_HEIGHT * figure.lanes.len() as f64 + 8.0;
        let bottom = top + plot_height(figure);

        let y = Coordinate::fit(&figure.y, &y_values(figure), AxisRoom::Vertical(bottom - top));
        let left = MARGIN + left_room(figure, &y).ceil();
        let fit_x = |right: f64| {
            Coordinate::fit(&figure.x, &x_values(figure), AxisRoom::Horizontal(right - left))
        };
        let right = WIDTH - MARGIN - right_room(figure, &fit_x(WIDTH - MARGIN)).ceil();
        let x = fit_x(right);

        let slot = (right - left) / x.ticks.len().max(1) as f64;
        let has_upward_names = figure.x.has_names() && x.label_width() + 10.0 > slot;
        let tick_room = if has_upward_names { x.label_width().ceil() + 14.0 } else { 20.0 };
        let axis_room = if figure.is_empty() { 0.0 } else { tick_room + AXIS_LABEL_ROOM };
        let legend = Legend::new(figure, inner);
        let legend_top = bottom + axis_room;

        let mut notes = Vec::new();
        for note in [&figure.note, &figure.source].into_iter().filter(|note| !note.is_empty()) {
            notes.extend(wrapped(note, NOTE_SIZE, false, inner));
        }
        let notes_y = legend_top + legend.height() + NOTE_LINE;
        let end = (notes_y + NOTE_LINE * notes.len().max(1) as f64 + 1.0).ceil();
        Layout {
            title,
            title_y,
            lanes_top,
            left,
            right,
            top,
            bottom,
            x,
            y,
            has_upward_names,
            legend,
            legend_top,
            notes,
            notes_y,
            end,
        }
    }

    /// Builds the chart on a layer.
    pub(super) fn chart<'a, B: DrawingBackend + 'a>(
        &self,
        area: &Area<B>,
    ) -> Drawn<B::ErrorType, Chart<'a, B>> {
        let size = units_of(self.right - MARGIN, self.legend_top - self.top);
        let area = area.clone().shrink(units_of(MARGIN, self.top), size);
        ChartBuilder::on(&area)
            .y_label_area_size(units(self.left - MARGIN))
            .x_label_area_size(units(self.legend_top - self.bottom))
            .build_cartesian_2d(self.x.clone(), self.y.clone())
    }
}

fn plot_height(figure: &Figure) -> f64 {
    if figure.is_empty() {
        return 90.0;
    }
    if !figure.y.has_names() {
        return PLOT_HEIGHT;
    }
    let row = (CURVE_ROW * figure.curves.len() as f64 + 6.0).max(NAME_ROW);
    (row * figure.y.names().len() as f64).max(2.0 * NAME_ROW)
}

/// The room for the labels of the y axis, and for the names of lanes.
fn left_room(figure: &Figure, y: &Coordinate) -> f64 {
    let axis_label = if figure.y.label.is_empty() { 0.0 } else { AXIS_LABEL_ROOM };
    let lanes = figure.lanes.iter().map(|lane| text_width(&shown(&lane.name), TICK_SIZE, false));
    let widest = lanes.fold(axis_label + y.label_width(), f64::max);
    (widest + 2.0 * TICK_LENGTH).max(24.0)
}

/// The room for the labels of guides, and for half of the last number on the x axis.
fn right_room(figure: &Figure, x: &Coordinate) -> f64 {
    let overhang = if figure.x.has_names() { 0.0 } else { x.label_width() / 2.0 };
    let guides = figure.guides.iter().map(|guide| text_width(&guide.label, TICK_SIZE, false) + 8.0);
    guides.fold(overhang.max(24.0), f64::max)
}

fn x_values(figure: &Figure) -> Vec<f64> {
    let mut values: Vec<f64> = figure.moments.iter().map(|moment| moment.x).collect();
    for span in figure.lanes.iter().flat_map(|lane| &lane.spans) {
        values.extend([span.from, span.until]);
    }
    for point in figure.curves.iter().flat_map(|curve| &curve.points) {
        values.push(point.x);
        if let Some((low, high)) = point.band
            && figure.y.has_names()
        {
            values.extend([low, high]);
        }
    }
    values
}

fn y_values(figure: &Figure) -> Vec<f64> {
    let mut values = Vec::new();
    for point in figure.curves.iter().flat_map(|curve| &curve.points) {
        values.push(point.y);
        if let Some((low, high)) = point.band {
            values.extend([low, high]);
        }
    }
    values
}
