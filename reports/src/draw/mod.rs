//! Draws figures with plotters, as SVG or PNG.
//!
//! ```text
//! layout       the positions of the title, the chart, the legend and the notes
//! coordinate   the ranges and ticks of the axes
//! x_labels     the labels below the x axis
//! chart        the mesh, the fault lanes and the horizontal reference lines
//! moments      the vertical reference lines and their labels
//! series       curves, bands and error bars
//! marker       the markers of points
//! legend       the legend below the chart
//! timeline     the picture of one run
//! pen          units, colours and fonts
//! surface      layers; svg and bitmap implement them with plotters' two backends
//! ```

mod bitmap;
mod chart;
mod coordinate;
mod layout;
mod legend;
mod marker;
mod moments;
mod pen;
mod series;
mod surface;
mod svg;
pub(crate) mod timeline;
mod x_labels;

use std::slice;

use plotters::style::text_anchor::HPos;

use crate::figure::Figure;
use crate::font::wrapped;

use bitmap::BitmapSurface;
use layout::{FILE_WIDTH, Layout, MARGIN, NOTE_LINE, PAGE_WIDTH, TITLE_LINE};
use pen::{FAINT, LABEL_SIZE, NOTE_SIZE, aligned, font, title_font, units_of};
use surface::{Drawn, Surface};
use svg::SvgSurface;

/// Renders a figure as SVG.
#[must_use]
pub fn to_svg(figure: &Figure) -> String {
    panels_to_svg(&figure.title, slice::from_ref(figure))
}

/// Renders a figure as PNG, at twice its nominal size.
#[must_use]
pub fn to_png(figure: &Figure) -> Vec<u8> {
    panels_to_png(slice::from_ref(figure))
}

/// Renders a figure as SVG for an HTML page, which shows the title and the notes as its own text.
pub(crate) fn to_inline_svg(figure: &Figure) -> String {
    let mut bare = figure.clone();
    bare.curves.retain(|curve| !curve.points.is_empty());
    for text in [&mut bare.title, &mut bare.note, &mut bare.source] {
        text.clear();
    }
    let surface: SvgSurface = draw_panels(slice::from_ref(&bare), PAGE_WIDTH);
    surface.finish(&figure.title, &describe(figure, ""))
}

/// Renders figures below each other, as one SVG document.
pub(crate) fn panels_to_svg(title: &str, panels: &[Figure]) -> String {
    let descriptions: Vec<String> = panels
        .iter()
        .map(|figure| describe(figure, &format!("The values are in {}.csv. ", figure.name)))
        .collect();
    draw_panels::<SvgSurface>(panels, FILE_WIDTH).finish(title, &descriptions.join(" "))
}

/// Renders figures below each other, as one PNG file.
pub(crate) fn panels_to_png(panels: &[Figure]) -> Vec<u8> {
    draw_panels::<BitmapSurface>(panels, FILE_WIDTH).finish()
}

/// A description of the plot for screen readers.
fn describe(figure: &Figure, values: &str) -> String {
    if figure.is_empty() {
        return figure.if_empty.clone();
    }
    let axes = format!("{} against {}", figure.y.label, figure.x.label);
    format!("{axes}. {values}{}", figure.full_note())
}

fn draw_panels<S: Surface>(panels: &[Figure], width: f64) -> S {
    let panels: Vec<Figure> = panels.iter().map(Figure::stacked).collect();
    let mut layouts = Vec::new();
    let mut height = 0.0;
    for figure in &panels {
        let layout = Layout::new(figure, height, width);
        height = layout.end;
        layouts.push(layout);
    }
    let mut surface = S::blank(width as u32, (height as u32).max(1));
    for (figure, layout) in panels.iter().zip(&layouts) {
        draw_figure(&mut surface, figure, layout).expect("drawing into memory cannot fail");
    }
    surface
}

fn draw_figure<S: Surface>(surface: &mut S, figure: &Figure, layout: &Layout) -> Drawn<S::Error> {
    draw_texts(surface, figure, layout)?;
    if figure.is_empty() {
        return Ok(());
    }
    chart::draw(surface, figure, layout)?;
    series::draw(surface, figure, layout)?;
    moments::draw(&surface.layer(None, &[5.0, 3.0]), layout)?;
    layout.legend.draw(surface, layout.legend_top)
}

/// Draws the title and the notes, and the message of an empty figure.
fn draw_texts<S: Surface>(surface: &mut S, figure: &Figure, layout: &Layout) -> Drawn<S::Error> {
    let area = surface.plain_layer();
    for (index, line) in layout.title.iter().enumerate() {
        let y = layout.title_y + TITLE_LINE * index as f64;
        area.draw_text(line, &title_font(), units_of(MARGIN, y))?;
    }
    if figure.is_empty() {
        let lines = wrapped(&figure.if_empty, LABEL_SIZE, false, layout.width - 6.0 * MARGIN);
        let style = aligned(&font(LABEL_SIZE), HPos::Center);
        let mut y = (layout.top + layout.bottom) / 2.0 - 9.0 * lines.len() as f64 + 4.0;
        for line in lines {
            area.draw_text(&line, &style, units_of(layout.width / 2.0, y))?;
            y += 18.0;
        }
    }
    for (index, note) in layout.notes.iter().enumerate() {
        let y = layout.notes_y + NOTE_LINE * index as f64;
        area.draw_text(note, &font(NOTE_SIZE).color(&FAINT), units_of(MARGIN, y))?;
    }
    Ok(())
}
