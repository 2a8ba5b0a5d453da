//! SVG output. Each layer is a group, and text stays selectable.

use std::io;

use maud::{Html, html};
use plotters::backend::SVGBackend;
use plotters::drawing::IntoDrawingArea;

use super::pen::{FONT_FAMILY, UNITS_PER_PIXEL, units};
use super::surface::{Area, Dash, Surface};
use crate::html::printable;

pub(super) struct SvgSurface {
    /// The width, in pixels.
    width: u32,
    /// The height, in pixels.
    height: u32,
    layers: Vec<SvgLayer>,
}

struct SvgLayer {
    tooltip: Option<String>,
    dash: Dash,
    /// The SVG document that plotters writes for this layer.
    document: String,
}

impl Surface for SvgSurface {
    type Error = io::Error;
    type Backend<'a> = SVGBackend<'a>;

    fn blank(width: u32, height: u32) -> SvgSurface {
        SvgSurface { width, height, layers: Vec::new() }
    }

    fn layer(&mut self, tooltip: Option<&str>, dash: Dash) -> Area<SVGBackend<'_>> {
        let size = (self.width * UNITS_PER_PIXEL, self.height * UNITS_PER_PIXEL);
        let tooltip = tooltip.map(str::to_owned);
        let index = self.layers.len();
        self.layers.push(SvgLayer { tooltip, dash, document: String::new() });
        SVGBackend::with_string(&mut self.layers[index].document, size).into_drawing_area()
    }
}

impl SvgSurface {
    /// Returns the SVG document. The title and the description are for screen readers.
    pub(super) fn finish(self, title: &str, description: &str) -> String {
        let view =
            format!("0 0 {} {}", self.width * UNITS_PER_PIXEL, self.height * UNITS_PER_PIXEL);
        printable(html! {
            svg xmlns="http://www.w3.org/2000/svg" width=(self.width) height=(self.height)
                viewBox=(view) role="img" font-family=(FONT_FAMILY) stroke-linejoin="round"
            {
                "\n" title { (title) }
                "\n" desc { (description) }
                "\n" rect width="100%" height="100%" fill="#FFFFFF" {}
                "\n" @for layer in &self.layers { (layer.to_group()) }
            }
            "\n"
        })
    }
}

impl SvgLayer {
    fn to_group(&self) -> Html {
        // The first and the last line of the document are the tags of its `svg` element.
        let (_, rest) = self.document.split_once('\n').unwrap_or_default();
        let shapes = rest.strip_suffix("</svg>\n").unwrap_or(rest);
        // The root element sets the font, and 1 is the default opacity. Pages have many plots.
        let family = format!(" font-family=\"{FONT_FAMILY}\"");
        let shapes = shapes.replace(&family, "").replace(" opacity=\"1\"", "");
        let lengths: Vec<String> =
            self.dash.iter().map(|length| units(*length).to_string()).collect();
        let dash = (!lengths.is_empty()).then(|| lengths.join(" "));
        html! {
            @if !shapes.is_empty() {
                g stroke-dasharray=[dash] {
                    @if let Some(tooltip) = &self.tooltip { title { (tooltip) } }
                    "\n" (Html::from_already_escaped(shapes))
                }
                "\n"
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::pen::font;
    use super::*;

    #[test]
    fn text_cannot_break_out() {
        let mut surface = SvgSurface::blank(10, 10);
        let area = surface.layer(Some("</title>"), &[1.0, 2.0]);
        area.draw_text("</text>\u{0}&", &font(10.0), (0, 0)).unwrap();
        drop(area);
        let file = surface.finish("a<b", "");
        assert!(file.contains("<title>a&lt;b</title>"), "{file}");
        assert!(file.contains("<g stroke-dasharray=\"4 8\"><title>&lt;/title&gt;<"), "{file}");
        assert!(file.contains(">\n&lt;/text&gt;?&amp;\n</text>"), "{file}");
        assert_eq!((file.matches("<svg").count(), file.matches("</svg>").count()), (1, 1));
    }
}
