//! Vertical reference lines. Their labels stand above the plot area, so that they cover no data.

use plotters::series::LineSeries;
use plotters::style::text_anchor::HPos;
use plotters_backend::DrawingBackend;

use super::coordinate::Coordinate;
use super::layout::{Layout, MARGIN};
use super::pen::{INK, TICK_SIZE, aligned, font, stroke, units_of};
use super::surface::{Area, Drawn};
use crate::figure::{Figure, distinct};
use crate::font::text_width;

/// The least space between two labels, in pixels.
const LABEL_GAP: f64 = 10.0;

/// One label for each line.
pub(super) struct MomentLabels {
    labels: Vec<Label>,
    /// If the texts do not fit side by side, the labels are numbers, and these notes explain them.
    pub notes: Vec<String>,
}

struct Label {
    /// The x value of its line.
    value: f64,
    text: String,
    /// The position of its middle, in pixels.
    middle: f64,
}

impl Label {
    fn half_width(&self) -> f64 {
        text_width(&self.text, TICK_SIZE, false) / 2.0
    }
}

impl MomentLabels {
    /// Places the labels above the axis `x`, which lies between `ends` in a picture of this width.
    pub(super) fn new(figure: &Figure, x: &Coordinate, ends: (f64, f64), width: f64) -> Self {
        let place = |value: f64, text: String| {
            let mut label = Label { value, text, middle: x.position(value, ends) };
            let half = label.half_width();
            label.middle = label.middle.min(width - MARGIN - half).max(MARGIN + half);
            label
        };
        let values: Vec<f64> = figure.moments.iter().map(|moment| moment.x).collect();
        let mut labels = Vec::new();
        for value in distinct(&values) {
            let here = figure.moments.iter().filter(|moment| moment.x == value);
            let texts: Vec<&str> = here.map(|moment| moment.label.as_str()).collect();
            labels.push(place(value, texts.join("; ")));
        }
        let is_inside = labels.iter().all(|label| label.half_width() <= width / 2.0 - MARGIN);
        let is_apart = labels.windows(2).all(|pair| {
            pair[1].middle - pair[0].middle
                >= pair[0].half_width() + pair[1].half_width() + LABEL_GAP
        });
        let mut notes = Vec::new();
        if !is_inside || !is_apart {
            let mut texts: Vec<String> = Vec::new();
            for label in &mut labels {
                let index =
                    texts.iter().position(|text| *text == label.text).unwrap_or(texts.len());
                if index == texts.len() {
                    notes.push(format!("[{}] {}", index + 1, label.text));
                    texts.push(label.text.clone());
                }
                *label = place(label.value, format!("[{}]", index + 1));
            }
        }
        MomentLabels { labels, notes }
    }
}

pub(super) fn draw<B: DrawingBackend>(area: &Area<B>, layout: &Layout) -> Drawn<B::ErrorType> {
    let mut chart = layout.chart(area)?;
    let style = aligned(&font(TICK_SIZE), HPos::Center);
    for label in &layout.moments.labels {
        let ends = [(label.value, f64::INFINITY), (label.value, f64::NEG_INFINITY)];
        chart.draw_series(LineSeries::new(ends, stroke(INK, 1.25)))?;
        area.draw_text(&label.text, &style, units_of(label.middle, layout.top - 13.0))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::layout::PAGE_WIDTH;
    use super::*;
    use crate::figure::{Axis, Moment, Scale};

    fn labels(moments: &[(f64, &str)]) -> (Vec<String>, Vec<String>) {
        let axis = || Axis::new("", Scale::Linear);
        let mut figure = Figure::new(String::new(), String::new(), axis(), axis());
        for (x, label) in moments {
            figure.moments.push(Moment { x: *x, label: (*label).to_owned() });
        }
        let MomentLabels { labels, notes } = Layout::new(&figure, 0.0, PAGE_WIDTH).moments;
        (labels.into_iter().map(|label| label.text).collect(), notes)
    }

    #[test]
    fn labels_that_would_collide_become_numbered_notes() {
        let (above, notes) = labels(&[(1.0, "a: never"), (1.0, "b: never"), (9.0, "heal")]);
        assert_eq!(above, ["a: never; b: never", "heal"]);
        assert!(notes.is_empty());
        let (above, notes) = labels(&[(7.0, "never finished"), (8.0, "late"), (9.0, "late")]);
        assert_eq!(above, ["[1]", "[2]", "[2]"]);
        assert_eq!(notes, ["[1] never finished", "[2] late"]);
    }
}
