//! Draws the curves, with their bands, error bars and markers.

use plotters::element::{EmptyElement, PathElement, Polygon, Rectangle};
use plotters::series::LineSeries;
use plotters::style::{Color, RGBColor, ShapeStyle};
use plotters_backend::{BackendCoord, DrawingBackend};

use super::layout::{Chart, Layout};
use super::marker::Marker;
use super::pen::{stroke, units};
use super::surface::{Area, Dash, Drawn, SOLID, Surface};
use crate::figure::{Curve, Figure, Point, Role, Shape, Style};

const BAND_OPACITY: f64 = 0.15;
/// The opacity of areas and bars.
pub(super) const FILL_OPACITY: f64 = 0.85;
/// The approximate spacing of markers along a line, in pixels.
const MARKER_DISTANCE: f64 = 110.0;

/// The width, colour and dash pattern of a curve.
pub(super) struct CurveLine {
    pub stroke: ShapeStyle,
    pub dash: Dash,
}

impl CurveLine {
    /// A published curve is broad and pale, so that the measured curve shows on top of it. A line
    /// between published points is thin.
    pub(super) fn new(style: Style, shape: Shape, role: Role) -> CurveLine {
        let (colour, dash) = (style.colour(), style.dash());
        match (role, shape) {
            (Role::Published, Shape::Line) => {
                CurveLine { stroke: stroke(pale(colour), 7.0), dash: SOLID }
            }
            (Role::Published, _) => CurveLine { stroke: stroke(colour, 1.25), dash },
            (Role::Measured | Role::Quantiles, _) => {
                CurveLine { stroke: stroke(colour, 2.0), dash }
            }
        }
    }
}

/// Mixes a colour with two parts of white.
fn pale(RGBColor(red, green, blue): RGBColor) -> RGBColor {
    let mix = |part: u8| 255 - (255 - part) / 3;
    RGBColor(mix(red), mix(green), mix(blue))
}

pub(super) fn draw<S: Surface>(
    surface: &mut S,
    figure: &Figure,
    layout: &Layout,
) -> Drawn<S::Error> {
    let mut plotted = Vec::new();
    for (index, curve) in figure.curves.iter().enumerate() {
        plotted.push(PlottedCurve { figure, layout, curve, index });
    }
    // Bands go first, so that they cover no line.
    for one in plotted.iter().filter(|one| !one.has_error_bars() && one.curve.shape != Shape::Area)
    {
        one.draw_band(&surface.plain_layer(), BAND_OPACITY)?;
    }
    for one in &plotted {
        let curve = one.curve;
        let tooltip = if curve.name.is_empty() { &figure.title } else { &curve.name };
        if one.has_error_bars() {
            one.draw_error_bars(&surface.layer(Some(tooltip), SOLID))?;
        }
        match curve.shape {
            Shape::Marks => {}
            Shape::Area => one.draw_band(&surface.layer(Some(tooltip), SOLID), FILL_OPACITY)?,
            Shape::Bars => one.draw_bars(&surface.layer(Some(tooltip), SOLID))?,
            Shape::Line | Shape::MarkedLine | Shape::Steps => {
                let line = CurveLine::new(curve.style, curve.shape, curve.role);
                one.draw_line(&surface.layer(Some(tooltip), line.dash), line.stroke)?;
            }
        }
        one.draw_markers(&surface.layer(Some(tooltip), SOLID))?;
    }
    Ok(())
}

/// One curve in its figure.
struct PlottedCurve<'a> {
    figure: &'a Figure,
    layout: &'a Layout,
    curve: &'a Curve,
    /// The curve's position among the figure's curves.
    index: usize,
}

impl PlottedCurve<'_> {
    /// Whether bands are drawn as error bars rather than as an area.
    fn has_error_bars(&self) -> bool {
        self.curve.shape == Shape::Marks || self.figure.x.has_names() || self.figure.y.has_names()
    }

    /// The chart coordinates of a value. Within a category, the curves stand side by side.
    fn at(&self, x: f64, y: f64) -> (f64, f64) {
        let curves = self.figure.curves.len() as f64;
        let from_middle = self.index as f64 - (curves - 1.0) / 2.0;
        let aside = |names: &[String], length: f64| {
            // Curves are at most 11 pixels apart. A numeric axis has no names, and so no offset.
            from_middle * (0.6 / curves).min(11.0 * names.len() as f64 / length)
        };
        let Layout { left, right, top, bottom, .. } = self.layout;
        let across = aside(self.figure.x.names(), right - left);
        let down = aside(self.figure.y.names(), bottom - top);
        (x + across, y + down)
    }

    /// The vertices of a line through the curve's points. `height` gives each point's y value.
    fn path(&self, height: impl Fn(&Point) -> f64) -> Vec<(f64, f64)> {
        let mut path: Vec<(f64, f64)> = Vec::new();
        for point in &self.curve.points {
            let (x, y) = self.at(point.x, height(point));
            if self.curve.shape == Shape::Steps
                && let Some(&(_, last_y)) = path.last()
            {
                path.push((x, last_y));
            }
            path.push((x, y));
        }
        path
    }

    fn draw_bars<B: DrawingBackend>(&self, area: &Area<B>) -> Drawn<B::ErrorType> {
        let fill = self.curve.style.colour().mix(FILL_OPACITY).filled();
        let bins = self.curve.points.windows(2).filter(|pair| pair[0].y > 0.0);
        self.layout.chart(area)?.draw_series(bins.map(|pair| {
            let mut bar = Rectangle::new([(pair[0].x, pair[0].y), (pair[1].x, 0.0)], fill);
            bar.set_margin(0, 0, 0, units(1.0).unsigned_abs());
            bar
        }))?;
        Ok(())
    }

    fn draw_band<B: DrawingBackend>(&self, area: &Area<B>, opacity: f64) -> Drawn<B::ErrorType> {
        if self.curve.points.iter().all(|point| point.band.is_none()) {
            return Ok(());
        }
        let mut outline = self.path(|point| point.band.map_or(point.y, |(low, _)| low));
        let upper = self.path(|point| point.band.map_or(point.y, |(_, high)| high));
        outline.extend(upper.into_iter().rev());
        let colour = self.curve.style.colour().mix(opacity);
        self.layout.chart(area)?.draw_series([Polygon::new(outline, colour)])?;
        Ok(())
    }

    /// An unknown end has no cap. Plotters' `ErrorBar` always draws both.
    fn draw_error_bars<B: DrawingBackend>(&self, area: &Area<B>) -> Drawn<B::ErrorType> {
        let mut chart = self.layout.chart(area)?;
        let style = stroke(self.curve.style.colour(), 1.5);
        let is_horizontal = self.figure.y.has_names();
        let half = units(3.0);
        let cap = if is_horizontal { [(0, -half), (0, half)] } else { [(-half, 0), (half, 0)] };
        for point in &self.curve.points {
            let Some((low, high)) = point.band else { continue };
            let end_at = |value: f64| {
                if is_horizontal { self.at(value, point.y) } else { self.at(point.x, value) }
            };
            chart.draw_series(LineSeries::new([end_at(low), end_at(high)], style))?;
            for value in [low, high].into_iter().filter(|value| value.is_finite()) {
                let end = EmptyElement::at(end_at(value)) + PathElement::new(cap, style);
                chart.draw_series([end])?;
            }
        }
        Ok(())
    }

    fn draw_line<B: DrawingBackend>(
        &self,
        area: &Area<B>,
        style: ShapeStyle,
    ) -> Drawn<B::ErrorType> {
        let mut path = self.path(|point| point.y);
        let Some(&(first_x, _)) = path.first() else { return Ok(()) };
        if self.curve.shape == Shape::Steps {
            // A cumulative distribution starts at the x axis.
            path.insert(0, (first_x, f64::NEG_INFINITY));
        }
        self.layout.chart(area)?.draw_series(LineSeries::new(path, style))?;
        Ok(())
    }

    fn draw_markers<B: DrawingBackend>(&self, area: &Area<B>) -> Drawn<B::ErrorType> {
        let Curve { style, role, .. } = *self.curve;
        for position in self.marker_positions(&self.layout.chart(area)?) {
            area.draw(&Marker { position, style, role })?;
        }
        Ok(())
    }

    fn marker_positions<B: DrawingBackend>(&self, chart: &Chart<'_, B>) -> Vec<BackendCoord> {
        let position_of = |point: &Point| chart.backend_coord(&self.at(point.x, point.y));
        let points = self.curve.points.iter();
        // Curves often coincide at zero, so occasional markers avoid it.
        let candidates = points.clone().filter(|point| point.y != 0.0).map(position_of);
        let distance = units(MARKER_DISTANCE);
        let mut chosen: Vec<BackendCoord> = Vec::new();
        match self.curve.shape {
            Shape::Marks | Shape::MarkedLine => chosen.extend(points.map(position_of)),
            Shape::Area | Shape::Bars => {}
            Shape::Line if self.curve.role == Role::Published => {}
            Shape::Steps if !self.figure.guides.is_empty() => {}
            Shape::Steps => {
                for (x, y) in candidates {
                    let is_apart = |&(last_x, last_y): &BackendCoord| {
                        (x - last_x).abs().max((y - last_y).abs()) >= distance
                    };
                    if chosen.last().is_none_or(is_apart) {
                        chosen.push((x, y));
                    }
                }
            }
            Shape::Line => {
                // Stagger the markers of different curves, so that they do not collide.
                let phase = 0.3 + self.index as f64 / self.figure.curves.len() as f64;
                let mut next_x = units(self.layout.left + MARKER_DISTANCE * phase.fract());
                for (x, y) in candidates {
                    if x >= next_x {
                        chosen.push((x, y));
                        next_x = x + distance;
                    }
                }
            }
        }
        chosen
    }
}
