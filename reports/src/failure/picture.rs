//! The picture of a failure, for READMEs and issue trackers.

use seedbed_scenarios::failure::explain::ExplainedRun;
use seedbed_scenarios::util::text::seconds;

use super::sheet::{FONT, Sheet};
use super::still::{self, MARGIN, RIGHT, WIDTH};
use crate::font::{shortened, text_width, wrapped};
use crate::html::BASE_CSS;
use crate::viewer::DIAGRAM_CSS;
use crate::viewer::scene::Scene;

/// A class of `diagram.css`, its font size, and whether it is bold.
type Typeface = (&'static str, f64, bool);
const TITLE: Typeface = ("title", 17.0, true);
const PROSE: Typeface = ("prose", 13.0, false);
const STRONG: Typeface = ("prose strong", 13.0, true);
const NOTE: Typeface = ("note", FONT, false);

/// The key events as a self-contained SVG picture, 800 pixels wide.
#[must_use]
pub fn picture(explained: &ExplainedRun) -> String {
    let ExplainedRun { explanation, output, .. } = explained;
    let mut sheet = Sheet::default();
    sheet.shapes = format!(
        "<style><![CDATA[\n{BASE_CSS}{DIAGRAM_CSS}]]></style>\n\
         <rect class=\"paper\" width=\"100%\" height=\"100%\" rx=\"8\"/>\n"
    );
    let record = &output.record;
    let facts = if explanation.is_outline {
        format!("The run ends at {}", seconds(record.virtual_time_ns))
    } else if record.is_too_slow() {
        let time = seconds(explanation.time_ns);
        format!("{}, seed {}: no progress until {time}", record.scenario, record.seed)
    } else {
        format!(
            "{}, seed {}: {} violated at {}",
            record.scenario,
            record.seed,
            record.property.as_deref().unwrap_or_default(),
            seconds(explanation.time_ns)
        )
    };
    let mut y = 26.0;
    let paragraphs = [(TITLE, &explanation.title), (PROSE, &explanation.how), (NOTE, &facts)];
    for (typeface, text) in paragraphs.into_iter().filter(|(_, text)| !text.is_empty()) {
        y = paragraph(&mut sheet, typeface, MARGIN, y, text);
    }
    y = still::draw(&Scene::new(explained), &mut sheet, y) + 16.0;
    let indent = MARGIN + 36.0 + text_width(&seconds(explanation.time_ns), FONT, false);
    for (index, step) in explanation.steps.iter().enumerate() {
        sheet.badge(index, step.is_likely_cause, MARGIN + 9.0, y);
        sheet.text("note", MARGIN + 26.0, y, &seconds(step.time_ns));
        y = match step.label() {
            Some(label) => {
                paragraph(&mut sheet, STRONG, indent, y, &format!("{} ({label})", step.text))
            }
            None => paragraph(&mut sheet, PROSE, indent, y, &step.text),
        };
    }
    let faults = explanation.faults.join("; ").replace(":;", ":");
    y = paragraph(&mut sheet, NOTE, MARGIN, y + 4.0, &faults);
    sheet.finish(&explanation.title, WIDTH, y)
}

/// Writes wrapped text, and returns the position of the next paragraph.
fn paragraph(
    sheet: &mut Sheet,
    (class, size, is_bold): Typeface,
    x: f64,
    mut y: f64,
    text: &str,
) -> f64 {
    for mut line in wrapped(text, size, is_bold, RIGHT - x) {
        if text_width(&line, size, is_bold) > RIGHT - x {
            // A single word is wider than the line. Scale the size up, because `shortened` measures
            // the plain font and this text may be wider.
            line = shortened(&line, size * 1.25, RIGHT - x);
        }
        sheet.text(class, x, y, &line);
        y += size + 4.0;
    }
    y + 5.0
}
