//! PNG output. Shapes use plotters' bitmap backend, and text uses the embedded font.
//!
//! For anti-aliasing, the plot is rendered at four times its nominal size and then downsampled by
//! two. The file therefore has twice the nominal size, which suits high-density screens and print.

use ab_glyph_rasterizer::{Point, Rasterizer, point};
use miniz_oxide::deflate::compress_to_vec_zlib;
use plotters::backend::{BitMapBackend, DrawingBackend};
use plotters::style::RGBAColor;
use ttf_parser::{Face, GlyphId, OutlineBuilder};

use super::{Anchor, Canvas, Colour, Position, Stroke, TextStyle};

pub(super) const PLAIN: &[u8] = include_bytes!("../../font/DejaVuSans.subset.ttf");
pub(super) const BOLD: &[u8] = include_bytes!("../../font/DejaVuSans-Bold.subset.ttf");

/// The scale factor for rendering.
const RENDER_SCALE: u32 = 4;
/// The downsampling factor.
const DOWNSAMPLING: u32 = 2;
/// Bytes per pixel.
const CHANNELS: u32 = 3;

/// A canvas that renders to a bitmap.
#[derive(Debug)]
pub struct PngCanvas {
    pixels: Vec<u8>,
    width: u32,
    height: u32,
}

impl PngCanvas {
    /// Creates a blank canvas.
    #[must_use]
    pub fn new(width: f64, height: f64) -> PngCanvas {
        let drawn = |length: f64| (length.ceil() as u32) * RENDER_SCALE;
        let (width, height) = (drawn(width), drawn(height));
        let count = width as usize * height as usize * CHANNELS as usize;
        PngCanvas { pixels: vec![0xff; count], width, height }
    }

    /// Returns the encoded PNG file.
    #[must_use]
    pub fn finish(self) -> Vec<u8> {
        encode(self.width / DOWNSAMPLING, self.height / DOWNSAMPLING, &self.downsample())
    }

    fn downsample(&self) -> Vec<u8> {
        let (width, height) = (self.width / DOWNSAMPLING, self.height / DOWNSAMPLING);
        let row = (self.width * CHANNELS) as usize;
        let mut small = Vec::with_capacity((width * height * CHANNELS) as usize);
        for y in 0..height as usize {
            let upper = &self.pixels[y * 2 * row..][..row];
            let lower = &self.pixels[(y * 2 + 1) * row..][..row];
            for (above, below) in upper.chunks_exact(6).zip(lower.chunks_exact(6)) {
                for channel in 0..3 {
                    let sum = u16::from(above[channel])
                        + u16::from(above[channel + 3])
                        + u16::from(below[channel])
                        + u16::from(below[channel + 3]);
                    small.push(((sum + 2) / 4) as u8);
                }
            }
        }
        small
    }

    /// Draws with plotters. In-memory drawing cannot fail, and plotters clips to the bitmap.
    fn draw(&mut self, paint: impl FnOnce(&mut BitMapBackend<'_>)) {
        let size = (self.width, self.height);
        paint(&mut BitMapBackend::with_buffer(&mut self.pixels, size));
    }

    fn blend(&mut self, x: i64, y: i64, colour: Colour, coverage: f32) {
        if x < 0 || y < 0 || x >= i64::from(self.width) || y >= i64::from(self.height) {
            return;
        }
        let start = (y as usize * self.width as usize + x as usize) * CHANNELS as usize;
        let coverage = coverage.clamp(0.0, 1.0);
        let mix = |old: u8, new: u8| {
            (f32::from(old) + (f32::from(new) - f32::from(old)) * coverage).round() as u8
        };
        let pixel = &mut self.pixels[start..start + CHANNELS as usize];
        for (old, new) in pixel.iter_mut().zip([colour.0, colour.1, colour.2]) {
            *old = mix(*old, new);
        }
    }
}

fn drawn(position: Position) -> (i32, i32) {
    let scale = f64::from(RENDER_SCALE);
    ((position.0 * scale).round() as i32, (position.1 * scale).round() as i32)
}

fn rgba(colour: Colour, opacity: f64) -> RGBAColor {
    RGBAColor(colour.0, colour.1, colour.2, opacity)
}

impl Canvas for PngCanvas {
    fn line(&mut self, positions: &[Position], stroke: &Stroke) {
        let colour = rgba(stroke.colour, 1.0);
        let width = ((stroke.width * f64::from(RENDER_SCALE)).round() as u32).max(1);
        let style =
            plotters::style::ShapeStyle { color: colour, filled: true, stroke_width: width };
        for piece in dashes(positions, stroke.dash) {
            let mut places: Vec<(i32, i32)> = piece.into_iter().map(drawn).collect();
            places.dedup();
            self.draw(|bitmap| {
                // Draw segments and joints separately: a single polygon would have spikes at turns.
                for pair in places.windows(2) {
                    let _ = bitmap.draw_path(pair.iter().copied(), &style);
                }
                let ends = places.len().saturating_sub(1);
                for joint in places.get(1..ends).unwrap_or_default() {
                    let _ = bitmap.draw_circle(*joint, width / 2, &style, true);
                }
            });
        }
    }

    fn fill(&mut self, positions: &[Position], colour: Colour, opacity: f64) {
        if let Some((from, until)) = upright_rectangle(positions) {
            // The ranges exclude their ends. Otherwise adjacent rectangles would blend their shared
            // pixels twice.
            for y in from.1..until.1 {
                for x in from.0..until.0 {
                    self.blend(i64::from(x), i64::from(y), colour, opacity as f32);
                }
            }
            return;
        }
        let mut places: Vec<(i32, i32)> = positions.iter().copied().map(drawn).collect();
        places.dedup();
        let colour = rgba(colour, opacity);
        self.draw(|bitmap| {
            let _ = bitmap.fill_polygon(places, &colour);
        });
    }

    fn text(&mut self, position: Position, text: &str, text_style: &TextStyle) {
        let bytes = if text_style.bold { BOLD } else { PLAIN };
        let Ok(face) = Face::parse(bytes, 0) else { return };
        let scale =
            (text_style.size * f64::from(RENDER_SCALE)) as f32 / f32::from(face.units_per_em());
        let glyph = |letter: char| {
            let id = face.glyph_index(letter).unwrap_or(GlyphId(0));
            (id, f32::from(face.glyph_hor_advance(id).unwrap_or(0)) * scale)
        };
        let glyphs: Vec<(GlyphId, f32)> = text.chars().map(glyph).collect();
        let width: f32 = glyphs.iter().map(|(_, advance)| advance).sum();
        // A glyph may exceed its advance width, but not the font's bounding box.
        let bounds = face.global_bounding_box();
        let margin = (f32::from(bounds.width()) * scale).ceil();
        let above = (f32::from(bounds.y_max) * scale).ceil();
        let below = (f32::from(-bounds.y_min) * scale).ceil();
        let mut pen = Pen {
            raster: Rasterizer::new((width + 2.0 * margin) as usize, (above + below) as usize),
            scale,
            origin: point(margin, above),
            start: point(0.0, 0.0),
            last: point(0.0, 0.0),
        };
        for (id, advance) in glyphs {
            face.outline_glyph(id, &mut pen);
            pen.origin.x += advance;
        }
        let shift = match text_style.anchor {
            Anchor::Start => 0.0,
            Anchor::Middle => -width / 2.0,
            Anchor::End => -width,
        };
        let (left, base) = drawn(position);
        let (first, top) = ((shift - margin).round() as i64, -above as i64);
        pen.raster.for_each_pixel_2d(|x, y, coverage| {
            let (along, down) = (i64::from(x) + first, i64::from(y) + top);
            let (x, y) = if text_style.upwards { (down, -along) } else { (along, down) };
            if coverage > 0.0 {
                self.blend(i64::from(left) + x, i64::from(base) + y, text_style.colour, coverage);
            }
        });
    }

    fn begin_group(&mut self, _title: &str) {}

    fn end_group(&mut self) {}
}

/// The top-left and bottom-right corners, if the polygon is an axis-aligned rectangle.
fn upright_rectangle(positions: &[Position]) -> Option<((i32, i32), (i32, i32))> {
    let [one, two, three, four] = positions else { return None };
    let upright = one.1 == two.1 && two.0 == three.0 && three.1 == four.1 && four.0 == one.0;
    let (from, until) = (drawn(*one), drawn(*three));
    let corner = |pick: fn(i32, i32) -> i32| (pick(from.0, until.0), pick(from.1, until.1));
    upright.then(|| (corner(i32::min), corner(i32::max)))
}

/// Rasterizes glyph outlines. It flips y, which points up in fonts and down in the raster.
struct Pen {
    raster: Rasterizer,
    /// Pixels per font unit.
    scale: f32,
    /// Where the baseline of the glyph begins.
    origin: Point,
    start: Point,
    last: Point,
}

impl Pen {
    /// Moves to a point of the outline. Returns the old and new positions in pixels.
    fn advance(&mut self, x: f32, y: f32) -> (Point, Point) {
        let next = self.pixel(x, y);
        (std::mem::replace(&mut self.last, next), next)
    }

    fn pixel(&self, x: f32, y: f32) -> Point {
        point(self.origin.x + x * self.scale, self.origin.y - y * self.scale)
    }
}

impl OutlineBuilder for Pen {
    fn move_to(&mut self, x: f32, y: f32) {
        (_, self.start) = self.advance(x, y);
    }

    fn line_to(&mut self, x: f32, y: f32) {
        let (last, next) = self.advance(x, y);
        self.raster.draw_line(last, next);
    }

    fn quad_to(&mut self, x1: f32, y1: f32, x: f32, y: f32) {
        let (last, next) = self.advance(x, y);
        self.raster.draw_quad(last, self.pixel(x1, y1), next);
    }

    fn curve_to(&mut self, x1: f32, y1: f32, x2: f32, y2: f32, x: f32, y: f32) {
        let (last, next) = self.advance(x, y);
        self.raster.draw_cubic(last, self.pixel(x1, y1), self.pixel(x2, y2), next);
    }

    fn close(&mut self) {
        self.raster.draw_line(self.last, self.start);
    }
}

/// Encodes 8-bit RGB pixels as PNG (<https://www.w3.org/TR/png-3/>).
fn encode(width: u32, height: u32, pixels: &[u8]) -> Vec<u8> {
    // The `up` filter stores each byte as its difference from the byte above. Plots compress well
    // that way.
    const UP: u8 = 2;
    let row = (width * CHANNELS) as usize;
    let mut filtered = Vec::with_capacity(pixels.len() + height as usize);
    let mut above = vec![0; row];
    for below in pixels.chunks_exact(row) {
        filtered.push(UP);
        filtered.extend(below.iter().zip(&above).map(|(new, old)| new.wrapping_sub(*old)));
        above.copy_from_slice(below);
    }
    let mut header = [width.to_be_bytes(), height.to_be_bytes()].concat();
    header.extend([8, 2, 0, 0, 0]);
    // 5669 pixels per metre is 144 dpi, twice the nominal 72 dpi of print.
    let mut density = [5669_u32.to_be_bytes(); 2].concat();
    density.push(1);
    let mut file = b"\x89PNG\r\n\x1a\n".to_vec();
    push_chunk(&mut file, b"IHDR", &header);
    push_chunk(&mut file, b"pHYs", &density);
    push_chunk(&mut file, b"IDAT", &compress_to_vec_zlib(&filtered, 6));
    push_chunk(&mut file, b"IEND", &[]);
    file
}

fn push_chunk(file: &mut Vec<u8>, kind: &[u8; 4], data: &[u8]) {
    file.extend((data.len() as u32).to_be_bytes());
    let start = file.len();
    file.extend(kind);
    file.extend(data);
    let checksum = crc32(&file[start..]);
    file.extend(checksum.to_be_bytes());
}

/// CRC-32 (ISO 3309). The files are small, so it needs no lookup table.
fn crc32(bytes: &[u8]) -> u32 {
    let mut crc = u32::MAX;
    for byte in bytes {
        crc ^= u32::from(*byte);
        for _ in 0..8 {
            crc = (crc >> 1) ^ if crc & 1 == 1 { 0xEDB8_8320 } else { 0 };
        }
    }
    !crc
}

/// Cuts a line into its dashes.
fn dashes(positions: &[Position], pattern: &[f64]) -> Vec<Vec<Position>> {
    if pattern.is_empty() || positions.is_empty() {
        return vec![positions.to_vec()];
    }
    let mut pieces = Vec::new();
    let mut piece = vec![positions[0]];
    let (mut index, mut left) = (0, pattern[0]);
    for pair in positions.windows(2) {
        let (mut from, until) = (pair[0], pair[1]);
        loop {
            let (across, down) = (until.0 - from.0, until.1 - from.1);
            let length = libm::hypot(across, down);
            if length <= left {
                left -= length;
                piece.push(until);
                break;
            }
            from = (from.0 + across * left / length, from.1 + down * left / length);
            piece.push(from);
            // Even indices of the pattern are dashes, and odd ones are gaps.
            if index % 2 == 0 {
                pieces.push(std::mem::take(&mut piece));
            }
            piece = vec![from];
            index = (index + 1) % pattern.len();
            left = pattern[index];
        }
    }
    if index % 2 == 0 {
        pieces.push(piece);
    }
    pieces
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_cut_into_dashes() {
        let pieces = dashes(&[(0.0, 0.0), (5.0, 0.0), (5.0, 5.0)], &[4.0, 2.0]);
        assert_eq!(pieces.len(), 2);
        assert_eq!(pieces[0], [(0.0, 0.0), (4.0, 0.0)]);
        assert_eq!(pieces[1], [(5.0, 1.0), (5.0, 5.0)]);
    }

    #[test]
    fn shapes_and_text_leave_ink() {
        let mut canvas = PngCanvas::new(40.0, 20.0);
        let blank = canvas.downsample();
        canvas.line(&[(1.0, 1.0), (30.0, 1.0)], &Stroke::solid(Colour::INK, 1.0));
        let lined = canvas.downsample();
        assert_ne!(blank, lined);
        canvas.text((2.0, 16.0), "\u{3bc}\u{2264}", &TextStyle::plain(12.0));
        assert_ne!(lined, canvas.downsample());
        let file = canvas.finish();
        assert_eq!(&file[1..4], b"PNG");
        // The CRC of the `IEND` chunk.
        assert_eq!(file[file.len() - 4..], [0xae, 0x42, 0x60, 0x82]);
    }
}
