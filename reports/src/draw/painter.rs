//! Draws the axes, curves and fault lanes.

use crate::canvas::{Anchor, Canvas, Colour, Position, Stroke, TextStyle, text_width, wrapped};
use crate::figure::{Curve, Figure, Point, Role, Shape, Span, Style};

use super::layout::{
    LABEL_SIZE, LANE, Layout, MARGIN, NOTE_LINE, NOTE_SIZE, TICK_SIZE, TITLE_SIZE, shown,
};
use super::marks;

const CURVE_WIDTH: f64 = 2.0;
const PUBLISHED_WIDTH: f64 = 7.0;
const BAND_OPACITY: f64 = 0.15;
/// The approximate spacing of markers along a line.
const MARK_DISTANCE: f64 = 110.0;
/// The colour of faults. No curve uses it.
const FAULT: Colour = Colour(0x6b, 0x4c, 0x3b);
/// The opacity of the background shading when a fault is active in all runs.
const SHADE_OPACITY: f64 = 0.14;

pub(super) fn paint(figure: &Figure, layout: &Layout, canvas: &mut dyn Canvas) {
    for (index, line) in layout.title.iter().enumerate() {
        let text_style = TextStyle { bold: true, ..TextStyle::plain(TITLE_SIZE) };
        canvas.text((MARGIN, layout.title_line(index)), line, &text_style);
    }
    if figure.is_empty() {
        paint_empty_message(figure, layout, canvas);
    } else {
        paint_shade(figure, layout, canvas);
        paint_grid(layout, canvas);
        paint_lanes(figure, layout, canvas);
        paint_guides(figure, layout, canvas);
        paint_moments(figure, layout, canvas);
        paint_axes(figure, layout, canvas);
        paint_curves(figure, layout, canvas);
        layout.legend.paint(layout.legend_top, canvas);
    }
    for (index, note) in layout.notes.iter().enumerate() {
        let base = layout.notes_base + NOTE_LINE * index as f64;
        let text_style = TextStyle::plain(NOTE_SIZE).coloured(Colour::FAINT);
        canvas.text((MARGIN, base), note, &text_style);
    }
}

fn paint_empty_message(figure: &Figure, layout: &Layout, canvas: &mut dyn Canvas) {
    let width = layout.width - 6.0 * MARGIN;
    let lines = wrapped(&figure.if_empty, LABEL_SIZE, false, width);
    let middle = (layout.top + layout.bottom) / 2.0 - 9.0 * (lines.len().max(1) - 1) as f64;
    for (index, line) in lines.iter().enumerate() {
        let position = (layout.width / 2.0, middle + 18.0 * index as f64);
        canvas.text(position, line, &TextStyle::plain(LABEL_SIZE).anchored(Anchor::Middle));
    }
}

fn rectangle(from: Position, until: Position) -> [Position; 4] {
    [from, (until.0, from.1), until, (from.0, until.1)]
}

/// Shades the periods with active faults, in proportion to the share of runs affected.
fn paint_shade(figure: &Figure, layout: &Layout, canvas: &mut dyn Canvas) {
    let mut edges: Vec<f64> = Vec::new();
    for span in figure.lanes.iter().flat_map(|lane| &lane.spans) {
        edges.extend([span.from, span.until]);
    }
    edges.sort_by(f64::total_cmp);
    edges.dedup();
    let covers = |span: &&Span, from: f64, until: f64| span.from <= from && span.until >= until;
    let mut shades: Vec<(f64, f64, f64)> = Vec::new();
    for pair in edges.windows(2) {
        let spans = figure.lanes.iter().flat_map(|lane| &lane.spans);
        let covering = spans.filter(|span| covers(span, pair[0], pair[1]));
        let share = covering.map(|span| span.share).fold(0.0, f64::max);
        match shades.last_mut() {
            Some(last) if last.1 == pair[0] && last.2 == share => last.1 = pair[1],
            _ => shades.push((pair[0], pair[1], share)),
        }
    }
    for (from, until, share) in shades.into_iter().filter(|shade| shade.2 > 0.0) {
        let corners =
            rectangle((layout.x.pixel(from), layout.top), (layout.x.pixel(until), layout.bottom));
        canvas.fill(&corners, FAULT, SHADE_OPACITY * share);
    }
}

fn paint_lanes(figure: &Figure, layout: &Layout, canvas: &mut dyn Canvas) {
    for (index, lane) in figure.lanes.iter().enumerate() {
        let top = layout.lanes_top + LANE * index as f64;
        let (upper, lower) = (top + 2.0, top + LANE - 2.0);
        canvas.begin_group(&format!("fault: {}", lane.name));
        let text_style = TextStyle::plain(TICK_SIZE).anchored(Anchor::End);
        let base = top + LANE / 2.0 + TICK_SIZE * 0.36;
        canvas.text((layout.left - 9.0, base), &shown(&lane.name), &text_style);
        let floor = [(layout.left, lower), (layout.right, lower)];
        canvas.line(&floor, &Stroke::solid(Colour::GRID, 1.0));
        for span in &lane.spans {
            let from = layout.x.pixel(span.from);
            // A minimum width keeps instantaneous events visible.
            let until = layout.x.pixel(span.until).max(from + 1.5);
            let opacity = 0.2 + 0.75 * span.share;
            canvas.fill(&rectangle((from, upper), (until, lower)), FAULT, opacity);
        }
        canvas.end_group();
    }
}

fn paint_grid(layout: &Layout, canvas: &mut dyn Canvas) {
    let stroke = Stroke::solid(Colour::GRID, 1.0);
    for tick in layout.y.ticks().iter().filter(|tick| tick.label.is_some()) {
        canvas.line(&[(layout.left, tick.pixel), (layout.right, tick.pixel)], &stroke);
    }
    for tick in layout.x.ticks().iter().filter(|tick| tick.label.is_some()) {
        canvas.line(&[(tick.pixel, layout.top), (tick.pixel, layout.bottom)], &stroke);
    }
}

fn paint_guides(figure: &Figure, layout: &Layout, canvas: &mut dyn Canvas) {
    for guide in &figure.guides {
        let y = layout.y.pixel(guide.y);
        let stroke = Stroke { colour: Colour::FAINT, width: 1.0, dash: &[1.5, 3.0] };
        canvas.line(&[(layout.left, y), (layout.right, y)], &stroke);
        let position = (layout.right + 5.0, y + TICK_SIZE * 0.36);
        canvas.text(position, &guide.label, &TextStyle::plain(TICK_SIZE));
    }
}

/// Draws vertical lines. Each label goes to the right if it fits, and otherwise to the left.
fn paint_moments(figure: &Figure, layout: &Layout, canvas: &mut dyn Canvas) {
    for moment in &figure.moments {
        let x = layout.x.pixel(moment.x);
        let stroke = Stroke { colour: Colour::INK, width: 1.2, dash: &[5.0, 3.0] };
        canvas.line(&[(x, layout.top), (x, layout.bottom)], &stroke);
        let fits = x + 6.0 + text_width(&moment.label, TICK_SIZE, false) < layout.right;
        let (aside, anchor) = if fits { (5.0, Anchor::Start) } else { (-5.0, Anchor::End) };
        let position = (x + aside, layout.top + TICK_SIZE + 1.0);
        canvas.text(position, &moment.label, &TextStyle::plain(TICK_SIZE).anchored(anchor));
    }
}

fn paint_axes(figure: &Figure, layout: &Layout, canvas: &mut dyn Canvas) {
    let stroke = Stroke::solid(Colour::INK, 1.0);
    let corner = (layout.left, layout.bottom);
    canvas.line(&[(layout.left, layout.top), corner, (layout.right, layout.bottom)], &stroke);
    for tick in layout.y.ticks() {
        let length = if tick.label.is_some() { 5.0 } else { 3.0 };
        canvas.line(&[(layout.left - length, tick.pixel), (layout.left, tick.pixel)], &stroke);
        if let Some(label) = &tick.label {
            let position = (layout.left - 8.0, tick.pixel + TICK_SIZE * 0.36);
            let text_style = TextStyle::plain(TICK_SIZE).anchored(Anchor::End);
            canvas.text(position, &shown(label), &text_style);
        }
    }
    for tick in layout.x.ticks() {
        let length = if tick.label.is_some() { 5.0 } else { 3.0 };
        canvas.line(&[(tick.pixel, layout.bottom), (tick.pixel, layout.bottom + length)], &stroke);
        let Some(label) = &tick.label else { continue };
        if layout.upward_names {
            let position = (tick.pixel + TICK_SIZE * 0.36, layout.bottom + 9.0);
            let text_style = TextStyle::plain(TICK_SIZE).anchored(Anchor::End);
            canvas.text(position, &shown(label), &TextStyle { upwards: true, ..text_style });
        } else {
            let position = (tick.pixel, layout.bottom + 8.0 + TICK_SIZE);
            let text_style = TextStyle::plain(TICK_SIZE).anchored(Anchor::Middle);
            canvas.text(position, label, &text_style);
        }
    }
    paint_gaps(layout, canvas);
    let middle = (layout.left + layout.right) / 2.0;
    let text_style = TextStyle::plain(LABEL_SIZE).anchored(Anchor::Middle);
    canvas.text((middle, layout.x_label_base), &figure.x.label, &text_style);
    let position = (MARGIN + LABEL_SIZE - 2.0, (layout.top + layout.bottom) / 2.0);
    canvas.text(position, &figure.y.label, &TextStyle { upwards: true, ..text_style });
}

/// Draws the break between zero and the logarithmic part of an axis.
fn paint_gaps(layout: &Layout, canvas: &mut dyn Canvas) {
    let stroke = Stroke::solid(Colour::INK, 1.0);
    if let Some((zero, powers)) = layout.y.gap() {
        let y = (zero + powers) / 2.0;
        let (left, right) = (layout.left - 4.0, layout.left + 4.0);
        let gap = rectangle((left, y - 2.0), (right, y + 2.0));
        canvas.fill(&gap, Colour::PAPER, 1.0);
        for y in [y - 2.0, y + 2.0] {
            canvas.line(&[(left, y + 2.0), (right, y - 2.0)], &stroke);
        }
    }
    if let Some((zero, powers)) = layout.x.gap() {
        let x = (zero + powers) / 2.0;
        let (upper, lower) = (layout.bottom - 4.0, layout.bottom + 4.0);
        let gap = rectangle((x - 2.0, upper), (x + 2.0, lower));
        canvas.fill(&gap, Colour::PAPER, 1.0);
        for x in [x - 2.0, x + 2.0] {
            canvas.line(&[(x - 2.0, lower), (x + 2.0, upper)], &stroke);
        }
    }
}

fn paint_curves(figure: &Figure, layout: &Layout, canvas: &mut dyn Canvas) {
    let placed: Vec<(&Curve, CurveMapper<'_>)> = (0..)
        .zip(&figure.curves)
        .map(|(index, curve)| (curve, CurveMapper::new(figure, layout, index)))
        .collect();
    for (curve, mapper) in &placed {
        if !mapper.has_whiskers(curve) {
            paint_band(curve, mapper, canvas);
        }
    }
    for (curve, mapper) in &placed {
        let title = match curve.name.as_str() {
            "" => figure.title.as_str(),
            name => name,
        };
        canvas.begin_group(title);
        if mapper.has_whiskers(curve) {
            paint_whiskers(curve, mapper, canvas);
        }
        paint_line(curve, mapper, canvas);
        for position in mapper.marks(curve) {
            marks::paint(position, curve.style, curve.role, canvas);
        }
        canvas.end_group();
    }
}

/// Maps the points of one curve to pixels.
struct CurveMapper<'a> {
    figure: &'a Figure,
    layout: &'a Layout,
    index: usize,
    /// The offset within a category, so that curves do not cover each other.
    aside: Position,
}

impl<'a> CurveMapper<'a> {
    fn new(figure: &'a Figure, layout: &'a Layout, index: usize) -> CurveMapper<'a> {
        let count = figure.curves.len();
        let from_middle = index as f64 - (count as f64 - 1.0) / 2.0;
        let room = |ticks: usize, length: f64| {
            let slot = length / ticks.max(1) as f64;
            from_middle * (slot * 0.6 / count.max(1) as f64).min(11.0)
        };
        let across = if figure.x.has_names() {
            room(layout.x.ticks().len(), layout.right - layout.left)
        } else {
            0.0
        };
        let down = if figure.y.has_names() {
            room(layout.y.ticks().len(), layout.bottom - layout.top)
        } else {
            0.0
        };
        CurveMapper { figure, layout, index, aside: (across, down) }
    }

    fn position(&self, x: f64, y: f64) -> Position {
        (self.layout.x.pixel(x) + self.aside.0, self.layout.y.pixel(y) + self.aside.1)
    }

    /// Whether bands are drawn as error bars rather than areas.
    fn has_whiskers(&self, curve: &Curve) -> bool {
        curve.shape == Shape::Marks || self.figure.x.has_names() || self.figure.y.has_names()
    }

    /// The vertices of a line through the curve's points. `height` gives each point's y value.
    fn path(&self, curve: &Curve, height: impl Fn(&Point) -> f64) -> Vec<Position> {
        let mut positions: Vec<Position> = Vec::new();
        for point in &curve.points {
            let position = self.position(point.x, height(point));
            if curve.shape == Shape::Steps
                && let Some(last) = positions.last().copied()
            {
                positions.push((position.0, last.1));
            }
            positions.push(position);
        }
        positions
    }

    fn marks(&self, curve: &Curve) -> Vec<Position> {
        let positions = curve.points.iter().map(|point| self.position(point.x, point.y));
        match curve.shape {
            Shape::Marks | Shape::MarkedLine => positions.collect(),
            Shape::Line if curve.role == Role::Published => Vec::new(),
            Shape::Steps if !self.figure.guides.is_empty() => Vec::new(),
            Shape::Steps => {
                let climbed = positions.zip(&curve.points).filter(|(_, point)| point.y > 0.0);
                let mut chosen: Vec<Position> = Vec::new();
                for (position, _) in climbed {
                    let is_apart = |last: &Position| {
                        (position.0 - last.0).abs().max((position.1 - last.1).abs())
                            >= MARK_DISTANCE
                    };
                    if chosen.last().is_none_or(is_apart) {
                        chosen.push(position);
                    }
                }
                chosen
            }
            Shape::Line => {
                // Stagger the markers of different curves so that they do not collide.
                let curves = self.figure.curves.len().max(1) as f64;
                let first = MARK_DISTANCE * (0.3 + self.index as f64 / curves);
                let mut next = self.layout.left + first % MARK_DISTANCE;
                let mut chosen = Vec::new();
                for (position, point) in positions.zip(&curve.points) {
                    // Curves often coincide at zero, so draw no markers there.
                    if position.0 >= next && point.y != 0.0 {
                        chosen.push(position);
                        next = position.0 + MARK_DISTANCE;
                    }
                }
                chosen
            }
        }
    }
}

fn paint_band(curve: &Curve, mapper: &CurveMapper<'_>, canvas: &mut dyn Canvas) {
    if curve.points.iter().all(|point| point.band.is_none()) {
        return;
    }
    let band = |point: &Point| point.band.unwrap_or((point.y, point.y));
    let mut outline = mapper.path(curve, |point| band(point).0);
    let upper = mapper.path(curve, |point| band(point).1);
    outline.extend(upper.into_iter().rev());
    canvas.fill(&outline, curve.style.colour(), BAND_OPACITY);
}

fn paint_whiskers(curve: &Curve, mapper: &CurveMapper<'_>, canvas: &mut dyn Canvas) {
    let stroke = Stroke::solid(curve.style.colour(), 1.4);
    let is_closed = |(_, value): &(Position, f64)| value.is_finite();
    for point in &curve.points {
        let Some((low, high)) = point.band else { continue };
        if mapper.figure.y.has_names() {
            let (from, until) = (mapper.position(low, point.y), mapper.position(high, point.y));
            canvas.line(&[from, until], &stroke);
            for (end, _) in [(from, low), (until, high)].into_iter().filter(is_closed) {
                canvas.line(&[(end.0, end.1 - 3.0), (end.0, end.1 + 3.0)], &stroke);
            }
        } else {
            let (from, until) = (mapper.position(point.x, low), mapper.position(point.x, high));
            canvas.line(&[from, until], &stroke);
            for (end, _) in [(from, low), (until, high)].into_iter().filter(is_closed) {
                canvas.line(&[(end.0 - 3.0, end.1), (end.0 + 3.0, end.1)], &stroke);
            }
        }
    }
}

fn paint_line(curve: &Curve, mapper: &CurveMapper<'_>, canvas: &mut dyn Canvas) {
    if curve.shape == Shape::Marks || curve.points.is_empty() {
        return;
    }
    let mut positions = mapper.path(curve, |point| point.y);
    if curve.shape == Shape::Steps {
        // A cumulative distribution starts at zero.
        positions.insert(0, (positions[0].0, mapper.layout.bottom));
    }
    canvas.line(&positions, &stroke(curve.style, curve.shape, curve.role));
}

/// The stroke of a curve. A published curve is broad and pale, so that the measured curve shows on
/// top of it. A line between published points is thin.
pub(super) fn stroke(style: Style, shape: Shape, role: Role) -> Stroke {
    let (colour, dash) = (style.colour(), style.dash());
    match (role, shape) {
        (Role::Published, Shape::Line) => Stroke::solid(colour.pale(), PUBLISHED_WIDTH),
        (Role::Published, _) => Stroke { colour, width: 1.2, dash },
        (Role::Measured | Role::Quantiles, _) => Stroke { colour, width: CURVE_WIDTH, dash },
    }
}
