//! Collects SVG shapes, and places labels where they overlap no other label.

use crate::font::text_width;
use crate::html::escape_xml;

/// The font size of labels in `diagram.css`.
pub(super) const FONT: f64 = 11.5;

/// An SVG drawing in which texts are drawn on top of all shapes. `x` is a left edge, and `y` is a
/// vertical centre.
#[derive(Default)]
pub(super) struct Sheet {
    pub shapes: String,
    texts: String,
    /// The areas that labels avoid: `x`, `y`, width and height.
    taken: Vec<[f64; 4]>,
}

impl Sheet {
    pub fn rect(&mut self, class: &str, (x, right): (f64, f64), y: f64, height: f64) {
        let (top, width) = (y - height / 2.0, (right - x).max(2.0));
        self.shapes += &format!(
            "<rect class=\"{class}\" x=\"{x:.1}\" y=\"{top:.1}\" width=\"{width:.1}\" \
             height=\"{height:.0}\" rx=\"2\"/>\n"
        );
    }

    pub fn text(&mut self, class: &str, x: f64, y: f64, text: &str) {
        let (y, text) = (y + 4.0, escape_xml(text));
        self.texts += &format!("<text class=\"{class}\" x=\"{x:.1}\" y=\"{y:.1}\">{text}</text>\n");
    }

    pub fn circle(&mut self, class: &str, x: f64, y: f64, radius: f64) {
        self.texts += &format!(r#"<circle class="{class}" cx="{x:.1}" cy="{y:.1}" r="{radius}"/>"#);
        self.reserve(x - radius, y, 2.0 * radius, 2.0 * radius);
    }

    /// Draws a step's number in a circle. `index` counts from 0.
    pub fn badge(&mut self, index: usize, is_cause: bool, x: f64, y: f64) {
        self.circle(if is_cause { "badge cause" } else { "badge" }, x, y, 9.5);
        self.text("number", x, y, &(index + 1).to_string());
    }

    pub fn reserve(&mut self, x: f64, y: f64, width: f64, height: f64) {
        self.taken.push([x, y, width, height]);
    }

    /// Writes the first label that fits between `left` and `right`. `spots` lists the positions
    /// to try for a label of a given width. Returns whether a label was written.
    pub fn label(
        &mut self,
        class: &str,
        labels: &[String],
        (left, right): (f64, f64),
        spots: &dyn Fn(f64) -> Vec<(f64, f64)>,
    ) -> bool {
        for label in labels.iter().filter(|label| !label.is_empty()) {
            let width = text_width(label, FONT, false);
            let is_free = |&(x, y): &(f64, f64)| {
                let is_apart = |&[other_x, other_y, other_width, height]: &[f64; 4]| {
                    x >= other_x + other_width + 3.0
                        || other_x >= x + width + 3.0
                        || (y - other_y).abs() >= height / 2.0 + 7.0
                };
                x >= left && x + width <= right && self.taken.iter().all(is_apart)
            };
            if let Some((x, y)) = spots(width).into_iter().find(is_free) {
                self.text(class, x, y, label);
                self.reserve(x, y, width, 14.0);
                return true;
            }
        }
        false
    }

    /// An `svg` element. `name` is for screen readers.
    pub fn finish(self, name: &str, width: f64, height: f64) -> String {
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" class=\"diagram\" role=\"img\" \
             aria-label=\"{}\" width=\"{width:.0}\" height=\"{height:.0}\" \
             viewBox=\"0 0 {width:.0} {height:.0}\">\n{}{}</svg>\n",
            escape_xml(name),
            self.shapes,
            self.texts
        )
    }
}
