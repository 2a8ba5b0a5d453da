//! The embedded font, and the widths of texts in it.
//!
//! SVG viewers may substitute another font. DejaVu Sans is among the widest, so the text still
//! fits.

use std::sync::LazyLock;

use ab_glyph::{Font, FontRef, GlyphId};

pub(crate) const PLAIN_FILE: &[u8] = include_bytes!("../font/DejaVuSans.subset.ttf");
pub(crate) const BOLD_FILE: &[u8] = include_bytes!("../font/DejaVuSans-Bold.subset.ttf");

/// The font's design units per font size.
pub(crate) const UNITS_PER_EM: f64 = 2048.0;
/// The width of a letter that the font lacks, in thousandths of the font size.
const MISSING_WIDTH: f64 = 840.0;

/// The plain or the bold font.
pub(crate) fn face(bold: bool) -> &'static FontRef<'static> {
    // The boxes keep the statics small. The tokio runtime copies all statics at each step.
    fn parse(file: &'static [u8]) -> Box<FontRef<'static>> {
        Box::new(FontRef::try_from_slice(file).expect("the embedded font is valid"))
    }
    static PLAIN: LazyLock<Box<FontRef<'static>>> = LazyLock::new(|| parse(PLAIN_FILE));
    static BOLD: LazyLock<Box<FontRef<'static>>> = LazyLock::new(|| parse(BOLD_FILE));
    if bold { &BOLD } else { &PLAIN }
}

/// The width of a letter, in whole thousandths of the font size.
fn letter_width(letter: char, bold: bool) -> f64 {
    let face = face(bold);
    match face.glyph_id(letter) {
        GlyphId(0) => MISSING_WIDTH,
        glyph => (f64::from(face.h_advance_unscaled(glyph)) * 1000.0 / UNITS_PER_EM).round(),
    }
}

/// The width of a text, in pixels.
pub(crate) fn text_width(text: &str, size: f64, bold: bool) -> f64 {
    text.chars().map(|letter| letter_width(letter, bold)).sum::<f64>() * size / 1000.0
}

/// Replaces the middle of a text with an ellipsis if the text is wider than `width_max`.
pub(crate) fn shortened(text: &str, size: f64, width_max: f64) -> String {
    if text_width(text, size, false) <= width_max {
        return text.to_owned();
    }
    let letters: Vec<char> = text.chars().collect();
    for kept in (2..letters.len()).rev() {
        let (head, tail) = (kept.div_ceil(2), kept / 2);
        let start: String = letters[..head].iter().collect();
        let end: String = letters[letters.len() - tail..].iter().collect();
        let cut = format!("{start}\u{2026}{end}");
        if text_width(&cut, size, false) <= width_max {
            return cut;
        }
    }
    "\u{2026}".to_owned()
}

/// Wraps a text to `width_max` without splitting words.
pub(crate) fn wrapped(text: &str, size: f64, bold: bool, width_max: f64) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        if let Some(line) = lines.last_mut()
            && text_width(&format!("{line} {word}"), size, bold) <= width_max
        {
            line.push(' ');
            line.push_str(word);
        } else {
            lines.push(word.to_owned());
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_texts_are_cut_in_the_middle_or_wrapped() {
        assert_eq!(shortened("short", 12.0, 100.0), "short");
        let cut = shortened("a-very-long-name-of-a-scenario", 12.0, 100.0);
        assert!(cut.starts_with("a-very") && cut.ends_with("nario"), "{cut}");
        assert!(text_width(&cut, 12.0, false) <= 100.0);
        let lines = wrapped("one two three four five six", 12.0, false, 60.0);
        assert!(lines.len() > 2 && lines.iter().all(|line| text_width(line, 12.0, false) <= 60.0));
    }

    #[test]
    fn widths_come_from_the_font() {
        assert_eq!(face(false).units_per_em().map(f64::from), Some(UNITS_PER_EM));
        assert_eq!(text_width("i0", 1000.0, false), 278.0 + 636.0);
        assert_eq!(text_width("i0", 1000.0, true), 343.0 + 696.0);
        assert_eq!(text_width("\u{4e16}", 1000.0, false), MISSING_WIDTH);
    }
}
