//! Point markers: filled for measured values, hollow for published ones.

use std::f64::consts::FRAC_1_SQRT_2;
use std::iter::{Once, once};

use plotters::element::{Drawable, PointCollection};
use plotters::style::{Color, ShapeStyle};
use plotters_backend::{BackendCoord, DrawingBackend, DrawingErrorKind};

use super::pen::{PAPER, stroke, units};
use crate::figure::{Mark, Role, Style};

/// The radius of a filled marker, in pixels.
const FILLED_RADIUS: f64 = 4.0;
/// The radius of a hollow marker. A filled marker at the same position stays visible inside it.
const HOLLOW_RADIUS: f64 = 6.0;

/// A plotters element. Plotters' own markers have only three shapes.
pub(super) struct Marker {
    pub position: BackendCoord,
    pub style: Style,
    pub role: Role,
}

impl<'a> PointCollection<'a, BackendCoord> for &'a Marker {
    type Point = &'a BackendCoord;
    type IntoIter = Once<&'a BackendCoord>;

    fn point_iter(self) -> Self::IntoIter {
        once(&self.position)
    }
}

impl<B: DrawingBackend> Drawable<B> for Marker {
    fn draw<I: Iterator<Item = BackendCoord>>(
        &self,
        centres: I,
        backend: &mut B,
        _size: (u32, u32),
    ) -> Result<(), DrawingErrorKind<B::ErrorType>> {
        let (mark, colour) = (self.style.mark(), self.style.colour());
        for centre in centres {
            if self.role == Role::Published {
                draw_shape(backend, mark, centre, HOLLOW_RADIUS, stroke(colour, 1.5))?;
            } else {
                // A white rim separates overlapping markers.
                draw_shape(backend, mark, centre, FILLED_RADIUS + 1.0, PAPER.filled())?;
                draw_shape(backend, mark, centre, FILLED_RADIUS, colour.filled())?;
            }
        }
        Ok(())
    }
}

fn draw_shape<B: DrawingBackend>(
    backend: &mut B,
    mark: Mark,
    (x, y): BackendCoord,
    radius: f64,
    style: ShapeStyle,
) -> Result<(), DrawingErrorKind<B::ErrorType>> {
    let Some(corners) = corners(mark) else {
        return backend.draw_circle((x, y), units(radius).unsigned_abs(), &style, style.filled);
    };
    let place =
        |&(across, down): &(f64, f64)| (x + units(across * radius), y + units(down * radius));
    let outline = corners.iter().map(place);
    if style.filled {
        backend.fill_polygon(outline, &style)
    } else {
        // Repeat the first side, so that the first corner has a joint too.
        backend.draw_path(outline.cycle().take(corners.len() + 2), &style)
    }
}

/// The corners of a marker, roughly within -1 to 1. All markers have a similar area.
fn corners(mark: Mark) -> Option<Vec<(f64, f64)>> {
    let turn = |(x, y): (f64, f64)| ((x - y) * FRAC_1_SQRT_2, (x + y) * FRAC_1_SQRT_2);
    Some(match mark {
        Mark::Disc => return None,
        Mark::Square => vec![(-0.9, -0.9), (0.9, -0.9), (0.9, 0.9), (-0.9, 0.9)],
        Mark::Triangle => vec![(0.0, -1.2), (1.1, 0.8), (-1.1, 0.8)],
        Mark::Diamond => vec![(0.0, -1.25), (1.25, 0.0), (0.0, 1.25), (-1.25, 0.0)],
        Mark::InvertedTriangle => vec![(0.0, 1.2), (-1.1, -0.8), (1.1, -0.8)],
        Mark::Cross => PLUS.map(turn).to_vec(),
        Mark::Plus => PLUS.to_vec(),
    })
}

const PLUS: [(f64, f64); 12] = [
    (-0.4, -1.2),
    (0.4, -1.2),
    (0.4, -0.4),
    (1.2, -0.4),
    (1.2, 0.4),
    (0.4, 0.4),
    (0.4, 1.2),
    (-0.4, 1.2),
    (-0.4, 0.4),
    (-1.2, 0.4),
    (-1.2, -0.4),
    (-0.4, -0.4),
];
