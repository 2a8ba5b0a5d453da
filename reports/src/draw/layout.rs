//! Gives each part of a plot the room that its texts need. All sizes are in pixels.

use plotters::chart::{ChartBuilder, ChartContext};
use plotters::coord::cartesian::Cartesian2d;
use plotters_backend::DrawingBackend;

use super::coordinate::{AxisRoom, Coordinate};
use super::legend::Legend;
use super::moments::MomentLabels;
use super::pen::{LABEL_SIZE, NOTE_SIZE, TICK_SIZE, TITLE_SIZE, units, units_of};
use super::surface::{Area, Drawn};
use super::x_labels::XLabels;
use crate::figure::Figure;
use crate::font::{shortened, text_width, wrapped};

/// The width of a picture in a file.
pub(super) const FILE_WIDTH: f64 = 800.0;
/// The width of a plot on a page. Its texts stay readable when a phone shrinks it to fit.
pub(super) const PAGE_WIDTH: f64 = 440.0;
pub(super) const MARGIN: f64 = 14.0;
pub(super) const TITLE_LINE: f64 = 22.0;
pub(super) const NOTE_LINE: f64 = 16.0;
pub(super) const LABEL_LINE: f64 = 17.0;
pub(super) const NAME_LINE: f64 = 15.0;
pub(super) const LANE_HEIGHT: f64 = 15.0;
/// The length of a tick. Plotters puts the label at twice this distance from the axis.
pub(super) const TICK_LENGTH: f64 = 4.5;
/// The height of the plot area if the y axis is numeric.
const PLOT_HEIGHT: f64 = 280.0;
/// The minimum row height on a categorical axis. Rows grow by `CURVE_ROW` per curve.
const NAME_ROW: f64 = 24.0;
const CURVE_ROW: f64 = 9.0;
/// The share of the width beyond which the name of a row continues on another line.
const NAME_SHARE: f64 = 0.42;
/// The share of the width that the names of lanes may take beside them.
const LANE_NAME_SHARE: f64 = 0.22;
/// The room for the label of an axis, such as `time (s)`.
const AXIS_LABEL_ROOM: f64 = LABEL_SIZE + 8.0;

pub(super) type Chart<'a, B> = ChartContext<'a, B, Cartesian2d<Coordinate, Coordinate>>;

/// The positions of all parts of a plot, measured from the top left corner of the picture.
pub(super) struct Layout {
    pub width: f64,
    pub title: Vec<String>,
    /// The middle of the title's first line.
    pub title_y: f64,
    pub lanes_top: f64,
    /// Whether each lane has its name above it, because on its left that would take too much room.
    pub has_names_above_lanes: bool,
    /// The four edges of the plot area.
    pub left: f64,
    pub right: f64,
    pub top: f64,
    pub bottom: f64,
    pub x: Coordinate,
    pub y: Coordinate,
    /// The lines of the label below the x axis.
    pub x_title: Vec<String>,
    /// The lines of each name on a categorical y axis.
    pub y_names: Vec<Vec<String>>,
    pub moments: MomentLabels,
    pub x_labels: XLabels,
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
    pub(super) fn new(figure: &Figure, start: f64, width: f64) -> Layout {
        let inner = width - 2.0 * MARGIN;
        let title = wrapped(&figure.title, TITLE_SIZE, true, inner);
        let title_y = start + if title.is_empty() { 8.0 } else { MARGIN + 12.0 };
        let lanes_top = title_y + TITLE_LINE * title.len() as f64 - 3.0;
        let has_names_above_lanes = lane_names_width(figure) > width * LANE_NAME_SHARE;
        let top = lanes_top + strips_height(figure, has_names_above_lanes) + 8.0;
        let y_names = wrapped_names(figure, width * NAME_SHARE);
        let bottom = top + plot_height(figure, &y_names);

        let y = Coordinate::fit(&figure.y, &y_values(figure), AxisRoom::Vertical(bottom - top));
        let lanes_room = if has_names_above_lanes { 0.0 } else { lane_names_width(figure) };
        let labels_room = y_labels_width(figure, &y, &y_names).max(lanes_room);
        let left = MARGIN + (labels_room + 2.0 * TICK_LENGTH).max(24.0).ceil();
        let fit_x = |right: f64| {
            Coordinate::fit(&figure.x, &x_values(figure), AxisRoom::Horizontal(right - left))
        };
        let right = width - MARGIN - right_room(figure, &fit_x(width - MARGIN)).ceil();
        let x = fit_x(right);

        let x_labels = XLabels::new(&figure.x, &x, (left, right));
        let x_title = wrapped(&x.title(&figure.x), LABEL_SIZE, false, right - left + 40.0);
        let title_room = LABEL_LINE * x_title.len() as f64 + 4.0;
        let axis_room = if figure.is_empty() { 0.0 } else { x_labels.height() + title_room };
        let legend = Legend::new(figure, inner);
        let legend_top = bottom + axis_room;

        let moments = MomentLabels::new(figure, &x, (left, right), width);
        let mut notes = Vec::new();
        let keys = x_labels.notes.iter().filter(|_| !figure.is_empty());
        for note in keys.chain(&moments.notes).chain([&figure.full_note(), &figure.source]) {
            notes.extend(wrapped(note, NOTE_SIZE, false, inner));
        }
        let notes_y = legend_top + legend.height() + NOTE_LINE;
        let end = (notes_y + NOTE_LINE * notes.len() as f64 - 8.0).ceil();
        Layout {
            width,
            title,
            title_y,
            lanes_top,
            has_names_above_lanes,
            left,
            right,
            top,
            bottom,
            x,
            y,
            x_title,
            y_names,
            moments,
            x_labels,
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

fn wrapped_names(figure: &Figure, width: f64) -> Vec<Vec<String>> {
    let lines = |name: &String| {
        let lines = wrapped(name, TICK_SIZE, false, width);
        lines.iter().map(|line| shortened(line, TICK_SIZE, width)).collect()
    };
    figure.y.names().iter().map(lines).collect()
}

fn plot_height(figure: &Figure, y_names: &[Vec<String>]) -> f64 {
    if figure.is_empty() {
        return 90.0;
    }
    if !figure.y.has_names() {
        return PLOT_HEIGHT;
    }
    let lines = y_names.iter().map(Vec::len).max().unwrap_or(1);
    let content = (CURVE_ROW * figure.curves.len() as f64).max(NAME_LINE * lines as f64);
    let row = (content + 6.0).max(NAME_ROW);
    (row * figure.y.names().len() as f64).max(2.0 * NAME_ROW)
}

/// The room above the plot area for the lanes of faults, and for the labels of vertical lines.
fn strips_height(figure: &Figure, has_names_above_lanes: bool) -> f64 {
    let lane = if has_names_above_lanes { NAME_LINE + LANE_HEIGHT } else { LANE_HEIGHT };
    let labels = if figure.moments.is_empty() { 0.0 } else { NAME_LINE };
    lane * figure.lanes.len() as f64 + labels
}

fn lane_names_width(figure: &Figure) -> f64 {
    let widths = figure.lanes.iter().map(|lane| text_width(&lane.name, TICK_SIZE, false));
    widths.fold(0.0, f64::max)
}

/// The room for the label of the y axis and for those of its ticks.
fn y_labels_width(figure: &Figure, y: &Coordinate, y_names: &[Vec<String>]) -> f64 {
    let axis_label = if figure.y.label.is_empty() { 0.0 } else { AXIS_LABEL_ROOM };
    let names = y_names.iter().flatten().map(|line| text_width(line, TICK_SIZE, false));
    axis_label + names.reduce(f64::max).unwrap_or_else(|| y.label_width())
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
