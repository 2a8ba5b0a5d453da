//! Draws everything but the curves: the mesh, the fault lanes and the reference lines.

use plotters::element::{PathElement, Rectangle};
use plotters::series::LineSeries;
use plotters::style::text_anchor::HPos;
use plotters::style::{Color, FontTransform};
use plotters_backend::DrawingBackend;

use super::coordinate::{ZERO_SHARE, shown};
use super::layout::{LANE_HEIGHT, Layout, TICK_LENGTH};
use super::pen::{
    FAINT, FAULT, GRID, INK, LABEL_SIZE, PAPER, TICK_SIZE, aligned, font, pixels, stroke, units,
    units_of,
};
use super::surface::{Area, Drawn, SOLID, Surface};
use crate::figure::{Figure, Lane, Span};
use crate::font::text_width;

/// The opacity of the background shading when a fault is active in all runs.
const SHADE_OPACITY: f64 = 0.14;
/// The labels of vertical lines take turns on this many rows, so that they do not collide.
const LABEL_ROWS: usize = 12;
/// These values map to the lower and the upper edge of the plot area.
const LOWEST: f64 = f64::NEG_INFINITY;
const HIGHEST: f64 = f64::INFINITY;

pub(super) fn draw<S: Surface>(
    surface: &mut S,
    figure: &Figure,
    layout: &Layout,
) -> Drawn<S::Error> {
    draw_mesh(&surface.plain_layer(), figure, layout)?;
    draw_axis_breaks(&surface.plain_layer(), layout)?;
    for (index, lane) in figure.lanes.iter().enumerate() {
        let area = surface.layer(Some(&format!("fault: {}", lane.name)), SOLID);
        draw_lane(&area, lane, layout.lanes_top + LANE_HEIGHT * index as f64, layout)?;
    }
    draw_guides(&surface.layer(None, &[1.5, 3.0]), figure, layout)
}

/// Draws the shading of faults, the grid and the axes.
fn draw_mesh<B: DrawingBackend>(
    area: &Area<B>,
    figure: &Figure,
    layout: &Layout,
) -> Drawn<B::ErrorType> {
    let mut chart = layout.chart(area)?;
    chart.draw_series(shades(&figure.lanes).iter().map(|shade| {
        let colour = FAULT.mix(thousandths(SHADE_OPACITY * shade.share));
        Rectangle::new([(shade.from, HIGHEST), (shade.until, LOWEST)], colour.filled())
    }))?;

    let no_label = |_: &f64| String::new();
    let mut mesh = chart.configure_mesh();
    mesh.bold_line_style(stroke(GRID, 1.0))
        .light_line_style(stroke(GRID.mix(0.35), 1.0))
        .axis_style(stroke(INK, 1.0))
        .set_all_tick_mark_size(units(TICK_LENGTH))
        .label_style(font(TICK_SIZE))
        .axis_desc_style(font(LABEL_SIZE))
        .x_desc(layout.x.title(&figure.x))
        .y_desc(layout.y.title(&figure.y));
    if !layout.has_upward_names {
        return mesh.draw();
    }

    // Plotters centres each label on its tick, so a rotated label would cross the axis.
    mesh.x_label_formatter(&no_label).draw()?;
    let style = aligned(&font(TICK_SIZE), HPos::Right).transform(FontTransform::Rotate270);
    for tick in &layout.x.ticks {
        let (x, _) = chart.backend_coord(&(tick.value, LOWEST));
        area.draw_text(&tick.label, &style, (x, units(layout.bottom + 2.0 * TICK_LENGTH)))?;
    }
    Ok(())
}

/// Rounds an opacity, because the SVG backend writes all of its digits.
fn thousandths(opacity: f64) -> f64 {
    (opacity * 1000.0).round() / 1000.0
}

/// The periods with an active fault. Each has the highest share of runs among its faults.
fn shades(lanes: &[Lane]) -> Vec<Span> {
    let spans: Vec<&Span> = lanes.iter().flat_map(|lane| &lane.spans).collect();
    let mut edges: Vec<f64> = spans.iter().flat_map(|span| [span.from, span.until]).collect();
    edges.sort_by(f64::total_cmp);
    edges.dedup();
    let mut shades: Vec<Span> = Vec::new();
    for pair in edges.windows(2) {
        let (from, until) = (pair[0], pair[1]);
        let covering = spans.iter().filter(|span| span.from <= from && span.until >= until);
        let share = covering.map(|span| span.share).fold(0.0, f64::max);
        match shades.last_mut() {
            Some(last) if last.share == share => last.until = until,
            _ => shades.push(Span { from, until, share }),
        }
    }
    shades.retain(|shade| shade.share > 0.0);
    shades
}

/// Draws the break between 0 and the logarithmic part of each axis that has one.
fn draw_axis_breaks<B: DrawingBackend>(area: &Area<B>, layout: &Layout) -> Drawn<B::ErrorType> {
    let middle = |(start, end): (i32, i32)| pixels(start) + pixels(end - start) * ZERO_SHARE / 2.0;
    let (paper, ink) = (PAPER.filled(), stroke(INK, 1.0));
    if layout.y.has_break {
        let x = layout.left;
        let y = middle(layout.y.padded(units_of(layout.bottom, layout.top)));
        area.draw(&Rectangle::new(
            [units_of(x - 4.0, y - 2.0), units_of(x + 4.0, y + 2.0)],
            paper,
        ))?;
        for y in [y - 2.0, y + 2.0] {
            let slash = [units_of(x - 4.0, y + 2.0), units_of(x + 4.0, y - 2.0)];
            area.draw(&PathElement::new(slash, ink))?;
        }
    }
    if layout.x.has_break {
        let x = middle(layout.x.padded(units_of(layout.left, layout.right)));
        let y = layout.bottom;
        area.draw(&Rectangle::new(
            [units_of(x - 2.0, y - 4.0), units_of(x + 2.0, y + 4.0)],
            paper,
        ))?;
        for x in [x - 2.0, x + 2.0] {
            let slash = [units_of(x - 2.0, y + 4.0), units_of(x + 2.0, y - 4.0)];
            area.draw(&PathElement::new(slash, ink))?;
        }
    }
    Ok(())
}

/// Draws the name and the periods of a fault, in a strip that starts at `top`.
fn draw_lane<B: DrawingBackend>(
    area: &Area<B>,
    lane: &Lane,
    top: f64,
    layout: &Layout,
) -> Drawn<B::ErrorType> {
    let chart = layout.chart(area)?;
    let name_end = units_of(layout.left - 2.0 * TICK_LENGTH, top + LANE_HEIGHT / 2.0);
    area.draw_text(&shown(&lane.name), &aligned(&font(TICK_SIZE), HPos::Right), name_end)?;
    let (upper, lower) = (units(top + 2.0), units(top + LANE_HEIGHT - 2.0));
    let floor = [(units(layout.left), lower), (units(layout.right), lower)];
    area.draw(&PathElement::new(floor, stroke(GRID, 1.0)))?;
    for span in &lane.spans {
        let (from, _) = chart.backend_coord(&(span.from, LOWEST));
        let (until, _) = chart.backend_coord(&(span.until, LOWEST));
        // A minimum width keeps instantaneous events visible.
        let until = until.max(from + units(1.5));
        let colour = FAULT.mix(thousandths(0.2 + 0.75 * span.share));
        area.draw(&Rectangle::new([(from, upper), (until, lower)], colour.filled()))?;
    }
    Ok(())
}

/// Draws horizontal lines, each with a label to the right of the plot area.
fn draw_guides<B: DrawingBackend>(
    area: &Area<B>,
    figure: &Figure,
    layout: &Layout,
) -> Drawn<B::ErrorType> {
    let mut chart = layout.chart(area)?;
    for guide in &figure.guides {
        let ends = [(LOWEST, guide.y), (HIGHEST, guide.y)];
        chart.draw_series(LineSeries::new(ends, stroke(FAINT, 1.0)))?;
        let (_, y) = chart.backend_coord(&ends[1]);
        area.draw_text(&guide.label, &font(TICK_SIZE), (units(layout.right + 5.0), y))?;
    }
    Ok(())
}

/// Draws vertical lines. Each label goes to the right if it fits, and otherwise to the left.
pub(super) fn draw_moments<B: DrawingBackend>(
    area: &Area<B>,
    figure: &Figure,
    layout: &Layout,
) -> Drawn<B::ErrorType> {
    let mut chart = layout.chart(area)?;
    for (index, moment) in figure.moments.iter().enumerate() {
        let ends = [(moment.x, HIGHEST), (moment.x, LOWEST)];
        chart.draw_series(LineSeries::new(ends, stroke(INK, 1.25)))?;
        let x = pixels(chart.backend_coord(&ends[0]).0);
        let fits = x + 6.0 + text_width(&moment.label, TICK_SIZE, false) < layout.right;
        let (x, alignment) = if fits { (x + 5.0, HPos::Left) } else { (x - 5.0, HPos::Right) };
        let style = aligned(&font(TICK_SIZE), alignment);
        let y = layout.top + 10.0 + LANE_HEIGHT * (index % LABEL_ROWS) as f64;
        area.draw_text(&moment.label, &style, units_of(x, y))?;
    }
    Ok(())
}
