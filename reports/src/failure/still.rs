//! Draws the decisive stretch at a fixed width. `diagram.js` follows the same layout rules.

use seedbed_scenarios::util::text::count_of;

use super::sheet::{FONT, Sheet};
use crate::font::{shortened, text_width};
use crate::viewer::scene::{Band, Scene, Symbol};

pub(super) const WIDTH: f64 = 800.0;
pub(super) const MARGIN: f64 = 16.0;
const LEFT: f64 = 64.0;
pub(super) const RIGHT: f64 = WIDTH - MARGIN;
const BAND: f64 = 18.0;
const FAULT_ROW: f64 = 21.0;
/// With more arrows than this, the diagram omits some messages outside the explanation.
const ARROWS_MAX: usize = 240;

struct Still<'a> {
    scene: &'a Scene<'a>,
    sheet: &'a mut Sheet,
    /// The vertical centre of each lane that is shown.
    centres: Vec<Option<f64>>,
}

/// Draws the diagram and its legend below `top`, and returns their lower edge.
pub(super) fn draw(scene: &Scene<'_>, sheet: &mut Sheet, top: f64) -> f64 {
    let mut still = Still { scene, sheet, centres: vec![None; scene.graph.lanes.len()] };
    let mut bottom = top + scene.fault_rows as f64 * FAULT_ROW;
    let tall = (400.0 / scene.lanes.len() as f64).clamp(44.0, 72.0);
    for lane in &scene.lanes {
        let is_told = scene.explanation.lanes.contains(lane);
        let height = if is_told { tall } else { tall * 0.6 };
        let y = bottom + height / 2.0;
        let name = shortened(&scene.graph.lanes[*lane].name, FONT, LEFT - 14.0);
        still.sheet.text(if is_told { "name involved" } else { "name" }, LEFT - 6.0, y, &name);
        still.sheet.rect("rule", (LEFT, RIGHT), y, 1.0);
        still.centres[*lane] = Some(y);
        bottom += height;
    }
    still.faults(top);
    let omitted = still.arrows();
    still.badges(top, bottom);
    still.bands();
    still.arrow_labels();
    still.axis(bottom + 4.0);
    still.legend(bottom + 42.0, omitted)
}

/// Candidate positions for a label along a span.
fn along((left, right): (f64, f64), y: f64) -> Vec<(f64, f64)> {
    (0..=((right - left) / 4.0) as u32).map(|step| (left + 4.0 * f64::from(step), y)).collect()
}

fn between(from: (f64, f64), to: (f64, f64), share: f64) -> (f64, f64) {
    (from.0 + share * (to.0 - from.0), from.1 + share * (to.1 - from.1))
}

impl Still<'_> {
    fn x(&self, time_ns: u64) -> f64 {
        LEFT + self.scene.scale.position(time_ns) * (RIGHT - LEFT)
    }

    fn span(&self, band: &Band) -> Option<(f64, f64)> {
        let (left, right) = (self.x(band.from_ns).max(LEFT), self.x(band.until_ns).min(RIGHT));
        (left <= right).then_some((left, right))
    }

    fn faults(&mut self, top: f64) {
        for shade in &self.scene.shades {
            if let (Some(span), Some(y)) = (self.span(shade), self.centres[shade.lane]) {
                self.sheet.rect(&format!("shade {}", shade.class), span, y, BAND + 12.0);
            }
        }
        for fault in &self.scene.faults {
            let Some(span) = self.span(fault) else { continue };
            let y = top + fault.lane as f64 * FAULT_ROW + 7.0;
            self.sheet.rect(&format!("fault {}", fault.class), span, y + 10.0, 4.0);
            let spots = |width| [along(span, y), vec![(span.1 - width, y)]].concat();
            self.sheet.label(fault.class, &fault.labels, (LEFT, RIGHT), &spots);
        }
    }

    /// The ends of the visible part of an arrow.
    fn line(&self, index: usize) -> Option<[(f64, f64); 2]> {
        let (message, arrow) = (&self.scene.graph.messages[index], &self.scene.arrows[index]);
        let (from, to) = (self.centres[message.from]?, self.centres[message.to]?);
        let edge = (BAND / 2.0).copysign(to - from);
        let (x, y) = (self.x(arrow.from_ns), from + edge);
        let (dx, dy) = match arrow.is_stub {
            true => (14.0, edge * 1.3 + (to - from) / 30.0),
            false => ((self.x(arrow.until_ns) - x).max(0.01), to - edge - y),
        };
        let (start, end) = (((LEFT - x) / dx).max(0.0), ((RIGHT - x) / dx).min(1.0));
        (start < end).then(|| [start, end].map(|share| (x + share * dx, y + share * dy)))
    }

    /// Draws the arrows, and returns the number of omitted messages.
    fn arrows(&mut self) -> usize {
        let arrows = &self.scene.arrows;
        let lines: Vec<_> =
            (0..arrows.len()).filter_map(|index| Some((index, self.line(index)?))).collect();
        let gap = match lines.len() > ARROWS_MAX {
            true => WIDTH * self.scene.lanes.len() as f64 / ARROWS_MAX as f64 / 2.0,
            false => -1.0,
        };
        let (mut free, mut told, mut omitted) = (vec![0.0; self.centres.len()], String::new(), 0);
        for (index, [from, to]) in lines {
            let (arrow, sender) = (&arrows[index], self.scene.graph.messages[index].from);
            let tip = if self.x(arrow.until_ns) > RIGHT { "" } else { arrow.tip };
            if !arrow.labels.is_empty() {
                told += &arrow_markup(&arrow.class, tip, from, to);
            } else if from.0 >= free[sender] {
                free[sender] = from.0 + gap;
                self.sheet.shapes += &arrow_markup(&arrow.class, tip, from, to);
            } else {
                omitted += 1;
            }
        }
        self.sheet.shapes += &told;
        omitted
    }

    fn badges(&mut self, top: f64, bottom: f64) {
        let Scene { graph, explanation, .. } = self.scene;
        // If two steps on a lane are too close, move the earlier one to the left.
        let mut limits = vec![RIGHT; graph.lanes.len()];
        for (index, step) in explanation.steps.iter().enumerate().rev() {
            let earlier = explanation.steps[..index].iter().filter(|other| other.lane == step.lane);
            let least = LEFT + 10.0 + 21.0 * earlier.count() as f64;
            let x = self.x(step.time_ns).min(limits[step.lane]).max(least);
            let y = self.centres[step.lane].unwrap_or_default();
            limits[step.lane] = x - 21.0;
            self.sheet.badge(index, step.is_likely_cause, x, y);
            if step.is_violation {
                self.sheet.circle("violation", x, y, 14.0);
            }
        }
        let is_marked = explanation.steps.iter().any(|step| step.is_violation);
        if !is_marked && !explanation.is_outline {
            let x = self.x(explanation.time_ns);
            self.sheet.rect("deadline", (x, x), (top + bottom) / 2.0, bottom - top);
            self.sheet.circle("violation", x, bottom + 4.0, 5.0);
            let spots = |_| vec![(x + 9.0, bottom + 16.0)];
            self.sheet.label("needed", &["violation".to_owned()], (LEFT, RIGHT), &spots);
        }
    }

    fn bands(&mut self) {
        let (mut outside, mut free) = (Vec::new(), vec![0.0; self.centres.len()]);
        for band in &self.scene.bands {
            let (Some(span), Some(y)) = (self.span(band), self.centres[band.lane]) else {
                continue;
            };
            let is_cited = band.class == "cited";
            if !is_cited && span.1 - span.0 < 3.0 && span.1 < free[band.lane] {
                continue;
            }
            free[band.lane] = span.1 + 3.0;
            self.sheet.rect(&format!("band {}", band.class), span, y, BAND);
            let labels = if is_cited { &band.labels[..1] } else { &band.labels };
            let inside = (span.0 + 3.0, span.1 - 2.0);
            if !self.sheet.label(band.class, labels, inside, &|_| along(span, y)) && is_cited {
                outside.push((band, span.0, y));
            }
        }
        for y in self.centres.iter().flatten() {
            self.sheet.reserve(LEFT, *y, WIDTH, BAND);
        }
        for (band, x, y) in outside {
            let spots = |width: f64| {
                [17.0, -17.0, 22.0, -22.0].map(|dy| (x.min(RIGHT - width - 1.0), y + dy)).to_vec()
            };
            self.sheet.label("halo cited", &band.labels, (LEFT, RIGHT), &spots);
        }
    }

    fn arrow_labels(&mut self) {
        // Labels keep clear of the explanation's arrows.
        for index in &self.scene.explanation.messages {
            let Some([from, to]) = self.line(*index) else { continue };
            for share in (0..=24).map(|step| f64::from(step) / 24.0) {
                let (x, y) = between(from, to, share);
                self.sheet.reserve(x, y, 0.0, 0.0);
            }
        }
        let mut written = Vec::new();
        for index in self.scene.labelled() {
            let arrow = &self.scene.arrows[index];
            let key = (self.scene.graph.messages[index].from, &arrow.labels);
            let Some([from, to]) = self.line(index).filter(|_| !written.contains(&key)) else {
                continue;
            };
            let spots = |width: f64| {
                // If the arrow is mostly horizontal, shift the label vertically to clear it.
                let lift = if to.0 - from.0 > (to.1 - from.1).abs() {
                    9.0_f64.copysign(to.1 - from.1)
                } else {
                    0.0
                };
                let sides = [0.5, 0.4, 0.6, 0.3, 0.7, 0.2, 0.8, 0.1, 0.9].map(|share| {
                    let (x, y) = between(from, to, share);
                    [(x + 11.0, y - lift), (x - 11.0 - width, y + lift)]
                });
                sides.concat()
            };
            if self.sheet.label(
                &format!("halo {}", arrow.class),
                &arrow.labels,
                (LEFT, RIGHT),
                &spots,
            ) {
                written.push(key);
            }
        }
    }

    fn axis(&mut self, y: f64) {
        let end_ns = self.scene.graph.end_ns;
        self.sheet.rect("axis", (LEFT, self.x(end_ns).min(RIGHT)), y, 1.0);
        for slot in (0..8).map(f64::from) {
            let tick = self.scene.scale.tick((slot + 0.2) / 8.0, (slot + 0.8) / 8.0);
            let Some((time_ns, label)) = tick.filter(|mark| mark.0 <= end_ns) else { continue };
            let x = self.x(time_ns);
            let spots = |width: f64| vec![(x - width / 2.0, y + 13.0)];
            if self.sheet.label("note", &[label], (0.0, WIDTH), &spots) {
                self.sheet.rect("axis", (x - 1.0, x), y + 2.0, 5.0);
            }
        }
    }

    fn legend(&mut self, mut y: f64, omitted: usize) -> f64 {
        let mut x = MARGIN;
        for (Symbol { class, tip }, name) in self.scene.legend(true) {
            let sample = match tip {
                Some(tip) => arrow_markup(&class, tip, (0.0, 7.0), (30.0, 7.0)),
                None => format!(r#"<rect class="{class}" x="1" y="5" width="29" height="4"/>"#),
            };
            let width = 38.0 + text_width(name, FONT, false);
            if x + width > RIGHT {
                (x, y) = (MARGIN, y + 18.0);
            }
            self.sheet.shapes +=
                &format!("<g transform=\"translate({x:.0} {:.0})\">{sample}</g>", y - 7.0);
            self.sheet.text("note", x + 38.0, y, name);
            x += width + 14.0;
        }
        let mut note = "Time is stretched around the key events.".to_owned();
        let hidden = self.centres.len() - self.scene.lanes.len();
        for (count, noun) in [(hidden, "other lane"), (omitted, "other message")] {
            if count > 0 {
                note += &format!(" {} not shown.", count_of(count as u64, noun));
            }
        }
        self.sheet.text("note", MARGIN, y + 18.0, &note);
        y + 30.0
    }
}

/// The SVG of an arrow. A late message gets a ring near the receiver's lane.
fn arrow_markup(class: &str, tip: &str, from: (f64, f64), (x, y): (f64, f64)) -> String {
    let length = libm::hypot(x - from.0, y - from.1);
    let angle = libm::atan2(y - from.1, x - from.0).to_degrees();
    let ring = match class.ends_with("late") {
        true => format!(
            r#"<circle cx="-{:.0}" r="4.5"/>"#,
            length * (20.0 / (y - from.1).abs()).min(0.5)
        ),
        false => String::new(),
    };
    format!(
        "<g class=\"arrow {class}\" transform=\"translate({x:.1} {y:.1})rotate({angle:.2})\">\
         <line x2=\"-{length:.0}\"/><path d=\"{tip}\"/>{ring}</g>\n"
    )
}
