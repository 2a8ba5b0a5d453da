//! Renders a figure on any canvas.

mod layout;
mod legend;
mod marks;
mod painter;

use crate::canvas::SvgCanvas;
use crate::figure::Figure;

use layout::Layout;

/// Renders a figure as SVG.
#[must_use]
pub fn to_svg(figure: &Figure) -> String {
    svg(figure, &format!("The values are in {}.csv. ", figure.name))
}

/// Renders a figure as SVG for an HTML page. The description does not refer to a CSV file.
pub(crate) fn to_inline_svg(figure: &Figure) -> String {
    svg(figure, "")
}

fn svg(figure: &Figure, values: &str) -> String {
    let layout = Layout::new(figure);
    let mut canvas =
        SvgCanvas::new(layout.width, layout.height, &figure.title, &described(figure, values));
    painter::paint(figure, &layout, &mut canvas);
    canvas.finish()
}

/// Renders a figure as PNG.
#[cfg(feature = "png")]
#[must_use]
pub fn to_png(figure: &Figure) -> Vec<u8> {
    let layout = Layout::new(figure);
    let mut canvas = crate::canvas::PngCanvas::new(layout.width, layout.height);
    painter::paint(figure, &layout, &mut canvas);
    canvas.finish()
}

/// A description of the plot for screen readers.
fn described(figure: &Figure, values: &str) -> String {
    if figure.is_empty() {
        return figure.if_empty.clone();
    }
    let axes = format!("{} against {}", figure.y.label, figure.x.label);
    format!("{axes}. {values}{}", figure.notes.join(" "))
}
