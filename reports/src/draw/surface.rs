//! A picture as a stack of layers.
//!
//! Plotters has no tooltips and no dash-dot lines, and writes each dash as an SVG element of its
//! own. A layer therefore gives a tooltip and a dash pattern to everything that is drawn on it.

use std::error::Error;

use plotters::coord::Shift;
use plotters::drawing::{DrawingArea, DrawingAreaErrorKind};
use plotters_backend::DrawingBackend;

/// The result of drawing on a backend with the error type `E`.
pub(super) type Drawn<E, T = ()> = Result<T, DrawingAreaErrorKind<E>>;

/// A whole picture, with coordinates in units.
pub(super) type Area<B> = DrawingArea<B, Shift>;

/// Alternating lengths of dashes and gaps, in pixels. Empty for a solid line.
pub(super) type Dash = &'static [f64];

pub(super) const SOLID: Dash = &[];

/// A picture in memory.
pub(super) trait Surface {
    type Error: Error + Send + Sync;
    type Backend<'a>: DrawingBackend<ErrorType = Self::Error>
    where
        Self: 'a;

    /// Creates a white picture. The sizes are in pixels.
    fn blank(width: u32, height: u32) -> Self;

    /// Starts a layer on top of all earlier ones.
    fn layer(&mut self, tooltip: Option<&str>, dash: Dash) -> Area<Self::Backend<'_>>;

    /// Starts a layer with solid lines and no tooltip.
    fn plain_layer(&mut self) -> Area<Self::Backend<'_>> {
        self.layer(None, SOLID)
    }
}
