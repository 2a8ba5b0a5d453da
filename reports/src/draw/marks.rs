//! Point markers: filled for measured values, hollow for published ones.

use crate::canvas::{Canvas, Colour, Position, Stroke};
use crate::figure::{Mark, Role, Style};

const RADIUS: f64 = 4.0;
/// The radius of a hollow marker.
const RING: f64 = 6.0;

pub(super) fn paint(position: Position, style: Style, role: Role, canvas: &mut dyn Canvas) {
    let radius = if role == Role::Published { RING } else { RADIUS };
    let outline: Vec<Position> = shape(style.mark())
        .into_iter()
        .map(|(x, y)| (position.0 + x * radius, position.1 + y * radius))
        .collect();
    let mut closed = outline.clone();
    closed.extend(outline.iter().take(2));
    match role {
        Role::Measured | Role::Quantiles => {
            // A white outline separates overlapping markers.
            canvas.line(&closed, &Stroke::solid(Colour::PAPER, 1.6));
            canvas.fill(&outline, style.colour(), 1.0);
        }
        // Draw only the outline, so that a measured marker at the same position stays visible.
        Role::Published => canvas.line(&closed, &Stroke::solid(style.colour(), 1.6)),
    }
}

/// The outline of a marker, roughly within -1 to 1. All markers have a similar area.
fn shape(mark: Mark) -> Vec<Position> {
    match mark {
        Mark::Disc => DISC.to_vec(),
        Mark::Square => vec![(-0.9, -0.9), (0.9, -0.9), (0.9, 0.9), (-0.9, 0.9)],
        Mark::Triangle => vec![(0.0, -1.2), (1.1, 0.8), (-1.1, 0.8)],
        Mark::Diamond => vec![(0.0, -1.25), (1.25, 0.0), (0.0, 1.25), (-1.25, 0.0)],
        Mark::InvertedTriangle => vec![(0.0, 1.2), (-1.1, -0.8), (1.1, -0.8)],
        Mark::Cross => PLUS.map(|(x, y)| ((x - y) * HALF_ROOT, (x + y) * HALF_ROOT)).to_vec(),
        Mark::Plus => PLUS.to_vec(),
    }
}

/// The sine and cosine of 45 degrees.
const HALF_ROOT: f64 = std::f64::consts::FRAC_1_SQRT_2;

/// A 12-gon looks round at this size.
const DISC: [Position; 12] = [
    (1.0, 0.0),
    (0.866, 0.5),
    (0.5, 0.866),
    (0.0, 1.0),
    (-0.5, 0.866),
    (-0.866, 0.5),
    (-1.0, 0.0),
    (-0.866, -0.5),
    (-0.5, -0.866),
    (0.0, -1.0),
    (0.5, -0.866),
    (0.866, -0.5),
];

const PLUS: [Position; 12] = [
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
