//! Units, colours and fonts.
//!
//! The layout uses pixels of 1/96 inch. Plotters takes only whole numbers, so it draws in *units*
//! of a quarter pixel.

use plotters::style::text_anchor::{HPos, Pos, VPos};
use plotters::style::{Color, FontDesc, FontFamily, FontStyle, RGBColor, ShapeStyle, TextStyle};
use plotters_backend::BackendCoord;

pub(super) const UNITS_PER_PIXEL: u32 = 4;

// The dark theme in `sweep/page.css` replaces these colours.
/// Text and axes.
pub(super) const INK: RGBColor = RGBColor(0x22, 0x22, 0x22);
/// Notes.
pub(super) const FAINT: RGBColor = RGBColor(0x59, 0x59, 0x59);
/// Grid lines.
pub(super) const GRID: RGBColor = RGBColor(0xdd, 0xdd, 0xdd);
/// The background.
pub(super) const PAPER: RGBColor = RGBColor(0xff, 0xff, 0xff);
/// Faults. No curve uses this colour.
pub(super) const FAULT: RGBColor = RGBColor(0x6b, 0x4c, 0x3b);

pub(super) const TITLE_SIZE: f64 = 17.0;
pub(super) const LABEL_SIZE: f64 = 13.0;
pub(super) const TICK_SIZE: f64 = 12.0;
pub(super) const NOTE_SIZE: f64 = 11.5;

/// The name of the embedded font. In SVG it is also the list of fonts for the viewer.
pub(super) const FONT_FAMILY: &str = "DejaVu Sans,Verdana,sans-serif";
/// Plotters takes the size of a font as a line height, which is this multiple of the font size.
pub(super) const LINE_HEIGHT: f64 = 1.24;

/// Converts pixels to units.
pub(super) fn units(pixels: f64) -> i32 {
    (pixels * f64::from(UNITS_PER_PIXEL)).round() as i32
}

/// Converts a position in pixels to units.
pub(super) fn units_of(x: f64, y: f64) -> BackendCoord {
    (units(x), units(y))
}

/// Converts units to pixels.
pub(super) fn pixels(units: i32) -> f64 {
    f64::from(units) / f64::from(UNITS_PER_PIXEL)
}

/// A line of `width` pixels.
pub(super) fn stroke(colour: impl Color, width: f64) -> ShapeStyle {
    colour.stroke_width(units(width).unsigned_abs())
}

/// Plain text of `size` pixels. Its position is the middle of its left edge.
pub(super) fn font(size: f64) -> TextStyle<'static> {
    text_style(size, FontStyle::Normal)
}

pub(super) fn title_font() -> TextStyle<'static> {
    text_style(TITLE_SIZE, FontStyle::Bold)
}

fn text_style(size: f64, weight: FontStyle) -> TextStyle<'static> {
    let height = f64::from(units(size)) * LINE_HEIGHT;
    let font = FontDesc::new(FontFamily::Name(FONT_FAMILY), height, weight);
    aligned(&font.color(&INK), HPos::Left)
}

/// Changes the horizontal alignment of a text. The text stays centred vertically.
pub(super) fn aligned(style: &TextStyle<'static>, alignment: HPos) -> TextStyle<'static> {
    style.pos(Pos::new(alignment, VPos::Center))
}
