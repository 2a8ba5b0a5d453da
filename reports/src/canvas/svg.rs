//! SVG output. Coordinates are rounded to a tenth of a pixel, and text stays selectable. Each curve
//! has a `<title>`, which browsers show as a tooltip.

use std::fmt::Write as _;

use super::{Anchor, Canvas, Colour, Position, Stroke, TextStyle};

/// A canvas that writes SVG.
#[derive(Debug)]
pub struct SvgCanvas {
    text: String,
    groups: usize,
}

impl SvgCanvas {
    /// Creates a blank canvas. The title and description are for screen readers.
    #[must_use]
    pub fn new(width: f64, height: f64, title: &str, description: &str) -> SvgCanvas {
        let mut text = String::new();
        let (wide, high) = (short(width), short(height));
        // Writing to a String cannot fail.
        let _ = writeln!(
            text,
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{wide}\" height=\"{high}\" \
             viewBox=\"0 0 {wide} {high}\" role=\"img\" \
             font-family=\"'DejaVu Sans',Verdana,sans-serif\">"
        );
        let _ = writeln!(text, "<title>{}</title>", escape_xml(title));
        let _ = writeln!(text, "<desc>{}</desc>", escape_xml(description));
        let _ = writeln!(text, "<rect width=\"{wide}\" height=\"{high}\" fill=\"#fff\"/>");
        SvgCanvas { text, groups: 0 }
    }

    /// Returns the SVG document.
    #[must_use]
    pub fn finish(mut self) -> String {
        for _ in 0..self.groups {
            self.text.push_str("</g>\n");
        }
        self.text.push_str("</svg>\n");
        self.text
    }
}

impl Canvas for SvgCanvas {
    fn line(&mut self, positions: &[Position], stroke: &Stroke) {
        let width = short(stroke.width);
        let colour = hex(stroke.colour);
        let _ =
            write!(self.text, "<path fill=\"none\" stroke=\"{colour}\" stroke-width=\"{width}\" ");
        if !stroke.dash.is_empty() {
            let lengths: Vec<String> = stroke.dash.iter().map(|length| short(*length)).collect();
            let _ = write!(self.text, "stroke-dasharray=\"{}\" ", lengths.join(" "));
        }
        if positions.len() > 2 {
            self.text.push_str("stroke-linejoin=\"round\" ");
        }
        let _ = writeln!(self.text, "d=\"{}\"/>", path(positions));
    }

    fn fill(&mut self, positions: &[Position], colour: Colour, opacity: f64) {
        let _ = write!(self.text, "<path fill=\"{}\" ", hex(colour));
        if opacity < 1.0 {
            let _ = write!(self.text, "fill-opacity=\"{}\" ", hundredths(opacity));
        }
        let _ = writeln!(self.text, "d=\"{}z\"/>", path(positions));
    }

    fn text(&mut self, position: Position, text: &str, text_style: &TextStyle) {
        let (x, y) = (short(position.0), short(position.1));
        let _ = if text_style.upwards {
            write!(self.text, "<text transform=\"translate({x} {y}) rotate(-90)\"")
        } else {
            write!(self.text, "<text x=\"{x}\" y=\"{y}\"")
        };
        let _ = write!(self.text, " font-size=\"{}\"", short(text_style.size));
        if text_style.bold {
            self.text.push_str(" font-weight=\"bold\"");
        }
        match text_style.anchor {
            Anchor::Start => {}
            Anchor::Middle => self.text.push_str(" text-anchor=\"middle\""),
            Anchor::End => self.text.push_str(" text-anchor=\"end\""),
        }
        let _ =
            writeln!(self.text, " fill=\"{}\">{}</text>", hex(text_style.colour), escape_xml(text));
    }

    fn begin_group(&mut self, title: &str) {
        self.groups += 1;
        let _ = writeln!(self.text, "<g><title>{}</title>", escape_xml(title));
    }

    fn end_group(&mut self) {
        if self.groups > 0 {
            self.groups -= 1;
            self.text.push_str("</g>\n");
        }
    }
}

/// Formats path data with relative steps, which are shorter for dense points. Positions are rounded
/// before they are subtracted, so rounding errors do not accumulate.
fn path(positions: &[Position]) -> String {
    let tenths = |number: f64| (number * 10.0).round() as i64;
    let mut data = String::new();
    let mut last: Option<(i64, i64)> = None;
    for position in positions {
        let place = (tenths(position.0), tenths(position.1));
        match last {
            None => {
                let _ = write!(data, "M{} {}", decimal(place.0), decimal(place.1));
            }
            Some(last) => {
                let step = (place.0 - last.0, place.1 - last.1);
                let _ = match step {
                    (0, 0) => Ok(()),
                    (across, 0) => write!(data, "h{}", decimal(across)),
                    (0, down) => write!(data, "v{}", decimal(down)),
                    (across, down) => write!(data, "l{} {}", decimal(across), decimal(down)),
                };
            }
        }
        last = Some(place);
    }
    data
}

/// A number of tenths, as a decimal number.
fn decimal(tenths: i64) -> String {
    let sign = if tenths < 0 { "-" } else { "" };
    let (whole, rest) = (tenths.abs() / 10, tenths.abs() % 10);
    if rest == 0 { format!("{sign}{whole}") } else { format!("{sign}{whole}.{rest}") }
}

fn short(number: f64) -> String {
    decimal((number * 10.0).round() as i64)
}

fn hundredths(share: f64) -> String {
    format!("{:.2}", share.clamp(0.0, 1.0))
}

fn hex(colour: Colour) -> String {
    format!("#{:02x}{:02x}{:02x}", colour.0, colour.1, colour.2)
}

/// Escapes a text for XML. Control characters, which XML 1.0 forbids, become question marks.
#[must_use]
pub fn escape_xml(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '&' => safe.push_str("&amp;"),
            '<' => safe.push_str("&lt;"),
            '>' => safe.push_str("&gt;"),
            '"' => safe.push_str("&quot;"),
            letter if letter.is_control() && letter != '\n' => safe.push('?'),
            letter => safe.push(letter),
        }
    }
    safe
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_relative_and_exact() {
        let positions = [(1.0, 2.0), (1.04, 2.0), (3.25, 2.0), (3.25, 1.5), (0.0, 0.0)];
        assert_eq!(path(&positions), "M1 2h2.3v-0.5l-3.3 -1.5");
    }

    #[test]
    fn text_cannot_break_out() {
        let mut canvas = SvgCanvas::new(10.0, 10.0, "a<b", "");
        canvas.text((0.0, 0.0), "</text>\u{0}&", &TextStyle::plain(10.0));
        let file = canvas.finish();
        assert!(file.contains("<title>a&lt;b</title>"), "{file}");
        assert!(file.contains(">&lt;/text&gt;?&amp;</text>"), "{file}");
    }
}
