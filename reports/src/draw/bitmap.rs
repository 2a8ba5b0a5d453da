//! PNG output.
//!
//! Plotters draws one dot per unit. The file averages four dots into one, which smooths the edges.
//! It therefore has twice the nominal size, which suits high-density screens and print.

use ab_glyph::Font;
use plotters::backend::BitMapBackend;
use plotters::drawing::IntoDrawingArea;
use plotters::style::{FontDesc, FontStyle, TextStyle};
use plotters_backend::text_anchor::{HPos, Pos, VPos};
use plotters_backend::{
    BackendColor, BackendCoord, BackendStyle, BackendTextStyle, DrawingBackend, DrawingErrorKind,
};

use super::pen::{LINE_HEIGHT, UNITS_PER_PIXEL};
use super::surface::{Area, Dash, Surface};
use crate::font::{UNITS_PER_EM, face, text_width};

/// Bytes per dot: red, green and blue.
const CHANNELS: usize = 3;
/// 144 dots per inch, twice the nominal 72 of print.
const DOTS_PER_METRE: u32 = 5669;
/// The height of the font's lower-case letters, as a share of the font size.
const X_HEIGHT: f64 = 0.547;

type BitmapError = <BitMapBackend<'static> as DrawingBackend>::ErrorType;
type BitmapResult = Result<(), DrawingErrorKind<BitmapError>>;

pub(super) struct BitmapSurface {
    dots: Vec<u8>,
    /// The width, in units.
    width: u32,
    /// The height, in units.
    height: u32,
}

/// Plotters lacks this step in WebAssembly, where seedbed draws no plots.
#[cfg(not(target_family = "wasm"))]
fn register_fonts() {
    use std::sync::Once;

    use plotters::style::register_font;

    use super::pen::FONT_FAMILY;
    use crate::font::{BOLD_FILE, PLAIN_FILE};

    static FONTS: Once = Once::new();
    FONTS.call_once(|| {
        for (weight, file) in [(FontStyle::Normal, PLAIN_FILE), (FontStyle::Bold, BOLD_FILE)] {
            let registered = register_font(FONT_FAMILY, weight, file);
            assert!(registered.is_ok(), "the embedded font is valid");
        }
    });
}

impl Surface for BitmapSurface {
    type Error = BitmapError;
    type Backend<'a> = BitmapLayer<'a>;

    fn blank(width: u32, height: u32) -> BitmapSurface {
        #[cfg(not(target_family = "wasm"))]
        register_fonts();
        let (width, height) = (width * UNITS_PER_PIXEL, height * UNITS_PER_PIXEL);
        let dots = vec![0xff; width as usize * height as usize * CHANNELS];
        BitmapSurface { dots, width, height }
    }

    fn layer(&mut self, _tooltip: Option<&str>, dash: Dash) -> Area<BitmapLayer<'_>> {
        let bitmap = BitMapBackend::with_buffer(&mut self.dots, (self.width, self.height));
        BitmapLayer { bitmap, dash }.into_drawing_area()
    }
}

impl BitmapSurface {
    /// Returns the PNG file.
    pub(super) fn finish(self) -> Vec<u8> {
        self.encode().expect("the dots match the size, and writing into memory cannot fail")
    }

    fn encode(&self) -> Result<Vec<u8>, png::EncodingError> {
        let mut file = Vec::new();
        let mut encoder = png::Encoder::new(&mut file, self.width / 2, self.height / 2);
        encoder.set_color(png::ColorType::Rgb);
        encoder.set_compression(png::Compression::Fast);
        encoder.set_filter(png::Filter::Up);
        encoder.set_pixel_dims(Some(png::PixelDimensions {
            xppu: DOTS_PER_METRE,
            yppu: DOTS_PER_METRE,
            unit: png::Unit::Meter,
        }));
        let mut writer = encoder.write_header()?;
        writer.write_image_data(&self.halved())?;
        writer.finish()?;
        Ok(file)
    }

    /// Averages each square of four dots.
    fn halved(&self) -> Vec<u8> {
        let row = self.width as usize * CHANNELS;
        let mut small = Vec::with_capacity(self.dots.len() / 4);
        for rows in self.dots.chunks_exact(2 * row) {
            let (upper, lower) = rows.split_at(row);
            let [upper, lower] = [upper, lower].map(|row| row.as_chunks::<{ 2 * CHANNELS }>().0);
            for (above, below) in upper.iter().zip(lower) {
                for channel in 0..CHANNELS {
                    let sum = u16::from(above[channel])
                        + u16::from(above[channel + CHANNELS])
                        + u16::from(below[channel])
                        + u16::from(below[channel + CHANNELS]);
                    small.push(((sum + 2) / 4) as u8);
                }
            }
        }
        small
    }
}

/// Plotters' bitmap backend, changed to draw paths and texts as an SVG viewer does.
pub(super) struct BitmapLayer<'a> {
    bitmap: BitMapBackend<'a>,
    dash: Dash,
}

impl DrawingBackend for BitmapLayer<'_> {
    type ErrorType = BitmapError;

    fn get_size(&self) -> (u32, u32) {
        self.bitmap.get_size()
    }

    fn ensure_prepared(&mut self) -> BitmapResult {
        self.bitmap.ensure_prepared()
    }

    fn present(&mut self) -> BitmapResult {
        self.bitmap.present()
    }

    fn draw_pixel(&mut self, point: BackendCoord, colour: BackendColor) -> BitmapResult {
        self.bitmap.draw_pixel(point, colour)
    }

    fn draw_line<S: BackendStyle>(
        &mut self,
        from: BackendCoord,
        to: BackendCoord,
        style: &S,
    ) -> BitmapResult {
        self.bitmap.draw_line(from, to, style)
    }

    fn draw_rect<S: BackendStyle>(
        &mut self,
        upper_left: BackendCoord,
        lower_right: BackendCoord,
        style: &S,
        fill: bool,
    ) -> BitmapResult {
        self.bitmap.draw_rect(upper_left, lower_right, style, fill)
    }

    /// Draws segments and round joints. Plotters would fill one polygon, which has spikes and
    /// holes at sharp turns.
    fn draw_path<S: BackendStyle, I: IntoIterator<Item = BackendCoord>>(
        &mut self,
        path: I,
        style: &S,
    ) -> BitmapResult {
        let path: Vec<BackendCoord> = path.into_iter().collect();
        for mut piece in dashes(&path, self.dash) {
            piece.dedup();
            for (index, segment) in piece.windows(2).enumerate() {
                self.bitmap.draw_path(segment.iter().copied(), style)?;
                if index > 0 {
                    self.bitmap.draw_circle(segment[0], style.stroke_width() / 2, style, true)?;
                }
            }
        }
        Ok(())
    }

    /// Places each letter. Plotters 0.3.7 ignores the space to the left of a letter, so words are
    /// spaced unevenly. Its bitmap text is also larger and higher than its SVG text.
    fn draw_text<S: BackendTextStyle>(
        &mut self,
        text: &str,
        style: &S,
        (x, y): BackendCoord,
    ) -> BitmapResult {
        let size = style.size() / LINE_HEIGHT;
        let is_bold = matches!(style.style(), FontStyle::Bold);
        let (face, scale) = (face(is_bold), size / UNITS_PER_EM);
        let mut pen = match style.anchor().h_pos {
            HPos::Left => 0.0,
            HPos::Center => -text_width(text, size, is_bold) / 2.0,
            HPos::Right => -text_width(text, size, is_bold),
        };
        // These are the offsets that the SVG backend writes.
        let baseline = match style.anchor().v_pos {
            VPos::Top => 0.76 * size,
            VPos::Center => X_HEIGHT * size / 2.0,
            VPos::Bottom => -X_HEIGHT * size / 2.0,
        };
        // The bitmap backend puts the baseline half a font height below the position.
        let half_height = (f64::from(face.height_unscaled()) * scale / 2.0).round();
        let top = (baseline - half_height).round() as i32;
        let font = FontDesc::new(style.family(), 2.0 * half_height, style.style());
        let letter_style = TextStyle {
            font: font.transform(style.transform()),
            color: style.color(),
            pos: Pos::new(HPos::Left, VPos::Top),
        };
        for letter in text.chars() {
            let glyph = face.glyph_id(letter);
            let letter = letter.to_string();
            let left = pen + f64::from(face.h_side_bearing_unscaled(glyph)) * scale;
            let (across, down) = style.transform().transform(left.floor() as i32, top);
            self.bitmap.draw_text(&letter, &letter_style, (x + across, y + down))?;
            pen += text_width(&letter, size, is_bold);
        }
        Ok(())
    }
}

/// Cuts a path into its dashes.
fn dashes(path: &[BackendCoord], pattern: Dash) -> Vec<Vec<BackendCoord>> {
    if pattern.is_empty() || path.is_empty() {
        return vec![path.to_vec()];
    }
    let length_of = |index: usize| pattern[index % pattern.len()] * f64::from(UNITS_PER_PIXEL);
    // The pieces are dashes and gaps in turn.
    let mut pieces = Vec::new();
    let mut piece = vec![path[0]];
    // The distance from the start of the current segment to the end of the current piece.
    let mut cut = length_of(0);
    for segment in path.windows(2) {
        let (from, to) = (segment[0], segment[1]);
        let (across, down) = (f64::from(to.0 - from.0), f64::from(to.1 - from.1));
        let length = libm::hypot(across, down);
        while cut < length {
            let x = from.0 + (across * cut / length).round() as i32;
            let y = from.1 + (down * cut / length).round() as i32;
            piece.push((x, y));
            pieces.push(piece);
            piece = vec![(x, y)];
            cut += length_of(pieces.len());
        }
        piece.push(to);
        cut -= length;
    }
    pieces.push(piece);
    pieces.into_iter().step_by(2).collect()
}

#[cfg(test)]
mod tests {
    use plotters::element::PathElement;

    use super::super::pen::{INK, font, stroke};
    use super::*;

    #[test]
    fn a_line_is_cut_into_dashes() {
        let pieces = dashes(&[(0, 0), (20, 0), (20, 20)], &[4.0, 2.0]);
        assert_eq!(pieces, [[(0, 0), (16, 0)], [(20, 4), (20, 20)]]);
    }

    #[test]
    fn shapes_and_text_leave_ink() {
        let mut surface = BitmapSurface::blank(40, 20);
        let blank = surface.halved();
        let line = PathElement::new([(4, 4), (120, 4)], stroke(INK, 1.0));
        surface.plain_layer().draw(&line).unwrap();
        let lined = surface.halved();
        assert_ne!(blank, lined);
        surface.plain_layer().draw_text("\u{3bc}\u{2264}", &font(12.0), (8, 48)).unwrap();
        assert_ne!(lined, surface.halved());
    }
}
