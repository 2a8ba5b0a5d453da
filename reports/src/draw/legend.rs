//! The legend. It stands below the plot in columns; plotters' own legend would cover data.

use plotters::element::{PathElement, Rectangle};
use plotters::style::Color;

use super::layout::MARGIN;
use super::marker::Marker;
use super::pen::{TICK_SIZE, font, units_of};
use super::series::{CurveLine, FILL_OPACITY};
use super::surface::{Drawn, Surface};
use crate::figure::{Curve, Figure, Role, Shape, Style};
use crate::font::{shortened, text_width};

const ROW: f64 = 19.0;
const SWATCH: f64 = 34.0;
const SWATCH_GAP: f64 = 7.0;
const COLUMN_GAP: f64 = 18.0;

/// One line of the legend.
#[derive(PartialEq)]
struct Entry {
    name: String,
    style: Style,
    shape: Shape,
    role: Role,
}

/// One entry per curve. If a published curve has the style of a measured curve, it gets a note
/// instead of an entry.
fn entries(figure: &Figure) -> Vec<Entry> {
    let has_twin = |curve: &Curve| {
        let same = |other: &Curve| other.role == Role::Measured && other.style == curve.style;
        curve.role == Role::Published && figure.curves.iter().any(same)
    };
    let mut entries: Vec<Entry> = Vec::new();
    for curve in &figure.curves {
        let Curve { style, shape, role, .. } = *curve;
        let entry = Entry { name: curve.name.clone(), style, shape, role };
        let is_listed = !curve.points.is_empty() && role != Role::Quantiles && !has_twin(curve);
        if is_listed && !entries.contains(&entry) {
            entries.push(entry);
        }
    }
    if matches!(&entries[..], [only] if only.name.is_empty()) {
        entries.clear();
    }
    entries
}

pub(super) struct Legend {
    entries: Vec<Entry>,
    rows: usize,
    column_width: f64,
}

impl Legend {
    pub(super) fn new(figure: &Figure, width: f64) -> Legend {
        let entries = entries(figure);
        let widths = entries.iter().map(|entry| text_width(&entry.name, TICK_SIZE, false));
        let widest = widths.fold(0.0, f64::max);
        let column_width = (SWATCH + SWATCH_GAP + widest + COLUMN_GAP).min(width);
        let columns = ((width / column_width) as usize).max(1);
        Legend { rows: entries.len().div_ceil(columns), entries, column_width }
    }

    pub(super) fn height(&self) -> f64 {
        if self.rows > 0 { self.rows as f64 * ROW + 4.0 } else { 0.0 }
    }

    /// Draws the legend, column by column.
    pub(super) fn draw<S: Surface>(&self, surface: &mut S, top: f64) -> Drawn<S::Error> {
        for (index, entry) in self.entries.iter().enumerate() {
            let Entry { style, shape, role, .. } = *entry;
            let left = MARGIN + self.column_width * (index / self.rows) as f64;
            let y = top + ROW * ((index % self.rows) as f64 + 0.5) + 4.0;
            let is_filled = matches!(shape, Shape::Area | Shape::Bars);
            if is_filled {
                let corners = [units_of(left + 12.0, y - 6.0), units_of(left + SWATCH, y + 6.0)];
                let fill = style.colour().mix(FILL_OPACITY).filled();
                surface.plain_layer().draw(&Rectangle::new(corners, fill))?;
            } else if shape != Shape::Marks {
                let line = CurveLine::new(style, shape, role);
                let ends = [units_of(left, y), units_of(left + SWATCH, y)];
                surface.layer(None, line.dash).draw(&PathElement::new(ends, line.stroke))?;
            }
            let area = surface.plain_layer();
            let is_broad = shape == Shape::Line && role == Role::Published;
            if !is_broad && !is_filled {
                area.draw(&Marker { position: units_of(left + SWATCH / 2.0, y), style, role })?;
            }
            let name = shortened(&entry.name, TICK_SIZE, self.column_width - SWATCH - SWATCH_GAP);
            area.draw_text(&name, &font(TICK_SIZE), units_of(left + SWATCH + SWATCH_GAP, y + 1.0))?;
        }
        Ok(())
    }
}
