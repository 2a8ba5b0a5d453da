//! Paints a [`Timeline`] for a picture file.

use std::collections::BTreeSet;

use plotters::element::{Circle, Cross, Rectangle};
use plotters::style::text_anchor::HPos;
use plotters::style::{Color, RGBColor};
use plotters_backend::DrawingBackend;
use seedbed_scenarios::format::Nanos;

use super::bitmap::BitmapSurface;
use super::pen::{FAINT, INK, PAPER, aligned, font, stroke, title_font, units, units_of};
use super::surface::{Area, Drawn, Surface};
use super::svg::SvgSurface;
use crate::font::{shortened, text_width};
use crate::timeline::paint::{Form, Paint};
use crate::timeline::{Timeline, TimelineMark};

const WIDTH: f64 = 1000.0;
const MARGIN: f64 = 12.0;
/// The edges of the marks.
const LEFT: f64 = 96.0;
const RIGHT: f64 = WIDTH - 28.0;
const TOP: f64 = 42.0;
const TEXT_SIZE: f64 = 11.0;
const LINE: f64 = 18.0;
const LEGEND_COLUMNS: usize = 6;
const TICKS_MAX: u64 = 12;

pub(crate) fn to_svg(timeline: &Timeline, title: &str) -> String {
    let description =
        "Faults, hosts, operations and messages over time. The values are in timeline.csv.";
    paint_all::<SvgSurface>(timeline, title).finish(title, description)
}

pub(crate) fn to_png(timeline: &Timeline, title: &str) -> Vec<u8> {
    paint_all::<BitmapSurface>(timeline, title).finish()
}

fn paint_all<S: Surface>(timeline: &Timeline, title: &str) -> S {
    let bottom = TOP + f64::from(timeline.height);
    let lines = 2 + timeline.legend.len().div_ceil(LEGEND_COLUMNS) + timeline.notes.len();
    let mut surface = S::blank(WIDTH as u32, (bottom + LINE * lines as f64) as u32);
    let painted = Painter { area: surface.plain_layer(), timeline, bottom }.paint(title);
    painted.expect("drawing into memory cannot fail");
    surface
}

struct Painter<'a, B: DrawingBackend> {
    area: Area<B>,
    timeline: &'a Timeline,
    /// The place of the time axis.
    bottom: f64,
}

impl<B: DrawingBackend> Painter<'_, B> {
    fn paint(self, title: &str) -> Drawn<B::ErrorType> {
        // The title is bold, and so as wide as a larger plain text.
        let title = shortened(title, 20.0, WIDTH - 2.0 * MARGIN);
        self.area.draw_text(&title, &title_font(), units_of(MARGIN, TOP / 2.0))?;
        // A long run has many equal marks on one pixel. One of them keeps the file small.
        let mut painted = BTreeSet::new();
        for TimelineMark { paint, time_ns, y, .. } in &self.timeline.marks {
            let is_point = matches!(paint.form, Form::Dot | Form::Cross | Form::Ring);
            let end_ns = if is_point { time_ns.start } else { time_ns.end };
            let across = [self.x(time_ns.start), self.x(end_ns)];
            if painted.insert((across.map(|x| x as u32), y.start, paint.class)) {
                self.shape(*paint, across, [y.start, y.end].map(|y| TOP + f64::from(y)))?;
            }
        }
        for mark in &self.timeline.marks {
            self.label(mark)?;
        }
        let style = aligned(&font(TEXT_SIZE).color(&FAINT), HPos::Right);
        for name in &self.timeline.names {
            let text = shortened(&name.text, TEXT_SIZE, LEFT - MARGIN);
            self.area.draw_text(&text, &style, units_of(LEFT - 6.0, TOP + f64::from(name.y)))?;
        }
        self.time_axis()?;
        self.legend_and_notes()
    }

    fn x(&self, time_ns: u64) -> f64 {
        LEFT + self.timeline.axis.scale.position(time_ns) * (RIGHT - LEFT)
    }

    fn shape(
        &self,
        paint: Paint,
        [left, right]: [f64; 2],
        [top, bottom]: [f64; 2],
    ) -> Drawn<B::ErrorType> {
        let [_, red, green, blue] = paint.colour.to_be_bytes();
        let (colour, area) = (RGBColor(red, green, blue), &self.area);
        // A gap separates neighbours, and an instant gets a visible width.
        let corners = [units_of(left, top), units_of((right - 1.0).max(left + 1.5), bottom)];
        let centre = units_of(left.midpoint(right), top.midpoint(bottom));
        match paint.form {
            Form::Bar | Form::DarkBar if top == bottom => Ok(()),
            Form::Bar | Form::DarkBar => area.draw(&Rectangle::new(corners, colour.filled())),
            Form::Frame => {
                area.draw(&Rectangle::new(corners, colour.filled()))?;
                let [(left, top), (right, bottom)] = corners;
                let inner = [(left + 3, top + 3), (right - 3, bottom - 3)];
                area.draw(&Rectangle::new(inner, PAPER.filled()))
            }
            Form::Dot => area.draw(&Circle::new(centre, units(1.8), colour.filled())),
            Form::Ring => area.draw(&Circle::new(centre, units(2.8), stroke(colour, 1.0))),
            Form::Cross => area.draw(&Cross::new(centre, units(2.5), stroke(colour, 1.0))),
        }
    }

    fn label(&self, mark: &TimelineMark) -> Drawn<B::ErrorType> {
        let left = self.x(mark.time_ns.start) + 4.0;
        let room = self.x(mark.label_end_ns) - left - 2.0;
        let fits = |label: &&String| {
            mark.y.len() as f64 >= TEXT_SIZE && text_width(label, TEXT_SIZE, false) <= room
        };
        let Some(label) = mark.labels.iter().find(fits) else { return Ok(()) };
        let ink = if mark.paint.form == Form::DarkBar { &PAPER } else { &INK };
        let y = TOP + f64::from(mark.y.start + mark.y.end) / 2.0 + 1.0;
        self.area.draw_text(label, &font(TEXT_SIZE).color(ink), units_of(left, y))
    }

    fn time_axis(&self) -> Drawn<B::ErrorType> {
        let line = |left, right, depth| {
            let corners = [units_of(left, self.bottom), units_of(right, self.bottom + depth)];
            self.area.draw(&Rectangle::new(corners, FAINT.filled()))
        };
        line(LEFT, RIGHT, 1.0)?;
        let style = aligned(&font(TEXT_SIZE).color(&FAINT), HPos::Center);
        let mut taken: Vec<f64> = Vec::new();
        for time_ns in self.timeline.axis.ticks(TICKS_MAX) {
            let x = self.x(time_ns);
            if taken.iter().all(|other| (other - x).abs() > 50.0) {
                taken.push(x);
                line(x, x + 1.0, 5.0)?;
                self.area.draw_text(
                    &Nanos(time_ns).approximate(),
                    &style,
                    units_of(x, self.bottom + 14.0),
                )?;
            }
        }
        Ok(())
    }

    fn legend_and_notes(&self) -> Drawn<B::ErrorType> {
        let style = font(TEXT_SIZE).color(&FAINT);
        let pitch = (RIGHT - LEFT) / LEGEND_COLUMNS as f64;
        let mut y = self.bottom + 2.0 * LINE;
        for entries in self.timeline.legend.chunks(LEGEND_COLUMNS) {
            for (column, entry) in entries.iter().enumerate() {
                let x = LEFT + pitch * column as f64;
                self.shape(entry.paint, [x, x + 12.0], [y - 5.0, y + 5.0])?;
                let text = shortened(&entry.meaning, TEXT_SIZE, pitch - 20.0);
                self.area.draw_text(&text, &style, units_of(x + 16.0, y))?;
            }
            y += LINE;
        }
        for note in &self.timeline.notes {
            self.area.draw_text(note, &style, units_of(LEFT, y))?;
            y += LINE;
        }
        Ok(())
    }
}
