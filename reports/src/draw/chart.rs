//! Draws everything but the curves: the mesh, the fault lanes and the guides.

use plotters::element::{PathElement, Rectangle};
use plotters::series::LineSeries;
use plotters::style::text_anchor::HPos;
use plotters::style::{Color, FontTransform};
use plotters_backend::DrawingBackend;

use super::coordinate::ZERO_SHARE;
use super::layout::{LABEL_LINE, LANE_HEIGHT, Layout, NAME_LINE, TICK_LENGTH};
use super::pen::{
    FAINT, FAULT, GRID, INK, LABEL_SIZE, PAPER, TICK_SIZE, aligned, font, pixels, stroke, units,
    units_of,
};
use super::surface::{Area, Drawn, SOLID, Surface};
use crate::figure::{Figure, Lane, Span};
use crate::font::shortened;

/// The opacity of the background shading when a fault is active in all runs.
const SHADE_OPACITY: f64 = 0.14;
/// These values map to the lower and the upper edge of the plot area.
const LOWEST: f64 = f64::NEG_INFINITY;
const HIGHEST: f64 = f64::INFINITY;

pub(super) fn draw<S: Surface>(
    surface: &mut S,
    figure: &Figure,
    layout: &Layout,
) -> Drawn<S::Error> {
    draw_mesh(&surface.plain_layer(), figure, layout)?;
    draw_labels(&surface.plain_layer(), layout)?;
    draw_axis_breaks(&surface.plain_layer(), layout)?;
    let mut top = layout.lanes_top;
    for lane in &figure.lanes {
        let area = surface.layer(Some(&format!("fault: {}", lane.name)), SOLID);
        if layout.has_names_above_lanes {
            let name = shortened(&lane.name, TICK_SIZE, layout.right - layout.left);
            area.draw_text(&name, &font(TICK_SIZE), units_of(layout.left, top + NAME_LINE / 2.0))?;
            top += NAME_LINE;
        } else {
            let end = units_of(layout.left - 2.0 * TICK_LENGTH, top + LANE_HEIGHT / 2.0);
            area.draw_text(&lane.name, &aligned(&font(TICK_SIZE), HPos::Right), end)?;
        }
        draw_lane(&area, lane, top, layout)?;
        top += LANE_HEIGHT;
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
    let first_line = |value: &f64| {
        let mut labels = layout.x.ticks.iter().zip(&layout.x_labels.lines);
        let lines = labels.find(|(tick, _)| tick.value == *value);
        lines.and_then(|(_, lines)| lines.first().cloned()).unwrap_or_default()
    };
    let mut mesh = chart.configure_mesh();
    mesh.bold_line_style(stroke(GRID, 1.0))
        .light_line_style(stroke(GRID.mix(0.35), 1.0))
        .axis_style(stroke(INK, 1.0))
        .set_all_tick_mark_size(units(TICK_LENGTH))
        .label_style(font(TICK_SIZE))
        .axis_desc_style(font(LABEL_SIZE))
        .y_desc(layout.y.title(&figure.y));
    if layout.x_labels.is_upward {
        mesh.x_label_formatter(&no_label);
    } else {
        mesh.x_label_formatter(&first_line);
    }
    if figure.y.has_names() {
        mesh.y_label_formatter(&no_label);
    }
    mesh.draw()
}

/// Draws the labels that plotters cannot: it wraps no text, and it centres a label on its tick, so
/// that a rotated one would cross the axis.
fn draw_labels<B: DrawingBackend>(area: &Area<B>, layout: &Layout) -> Drawn<B::ErrorType> {
    let Layout { left, right, top, bottom, .. } = *layout;
    let name_style = aligned(&font(TICK_SIZE), HPos::Right);
    let upward_style = name_style.transform(FontTransform::Rotate270);
    let line_style = aligned(&font(TICK_SIZE), HPos::Center);
    for (tick, lines) in layout.x.ticks.iter().zip(&layout.x_labels.lines) {
        let (x, y) = (layout.x.position(tick.value, (left, right)), bottom + 2.0 * TICK_LENGTH);
        for (index, line) in lines.iter().enumerate() {
            if layout.x_labels.is_upward {
                area.draw_text(line, &upward_style, units_of(x, y))?;
            } else if index > 0 {
                let middle = y + TICK_SIZE / 2.0 + NAME_LINE * index as f64;
                area.draw_text(line, &line_style, units_of(x, middle))?;
            }
        }
    }
    for (row, lines) in layout.y_names.iter().enumerate() {
        let middle = layout.y.position(row as f64, (bottom, top));
        for (index, line) in lines.iter().enumerate() {
            let y = middle + NAME_LINE * (index as f64 - (lines.len() - 1) as f64 / 2.0);
            area.draw_text(line, &name_style, units_of(left - 2.0 * TICK_LENGTH, y))?;
        }
    }
    let style = aligned(&font(LABEL_SIZE), HPos::Center);
    for (index, line) in layout.x_title.iter().rev().enumerate() {
        let y = layout.legend_top - LABEL_LINE * (index as f64 + 0.5);
        area.draw_text(line, &style, units_of((left + right) / 2.0, y))?;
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

/// Draws the periods of a fault, in a strip that starts at `top`.
fn draw_lane<B: DrawingBackend>(
    area: &Area<B>,
    lane: &Lane,
    top: f64,
    layout: &Layout,
) -> Drawn<B::ErrorType> {
    let chart = layout.chart(area)?;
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
