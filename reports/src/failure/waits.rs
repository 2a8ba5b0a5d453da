//! The wait-for graph of a liveness failure.

use seedbed_scenarios::failure::explain::{EventGraph, Wait};

use super::scene::{HEAD, arrow_markup};
use super::sheet::{FONT, Sheet};
use crate::font::shortened;

const WIDTH: f64 = 400.0;
const HEIGHT: f64 = 110.0;
/// The maximum number of lanes to draw. Further lanes appear only in the text.
const LANES_MAX: usize = 9;

/// Draws the lanes in a row. Arcs above the row point right, and arcs below the row point left.
pub(super) fn wait_graph(graph: &EventGraph, waits: &[Wait]) -> String {
    let mut lanes = Vec::new();
    for lane in waits.iter().map(|wait| &wait.from).chain(waits.iter().flat_map(|wait| &wait.to)) {
        if lanes.len() < LANES_MAX && !lanes.contains(lane) {
            lanes.push(*lane);
        }
    }
    let pitch = WIDTH / lanes.len() as f64;
    let centre = |lane| Some((lanes.iter().position(|other| *other == lane)? as f64 + 0.5) * pitch);
    let (mut sheet, middle) = (Sheet::default(), HEIGHT / 2.0);
    for wait in waits {
        for (from, to) in wait.to.iter().filter_map(|to| centre(wait.from).zip(centre(*to))) {
            let (side, reach) = ((to - from).signum(), (to - from) / WIDTH);
            // The end point shifts with the length of the arc, which keeps the arrowheads apart.
            let (from, to) = (from + 10.0 * side, to - 16.0 * side + 28.0 * reach);
            let y = middle - 12.0 * side;
            let (bend_x, bend_y) = ((from + to) / 2.0, y - 14.0 * side - 75.0 * reach);
            sheet.shapes += &format!(
                "<path class=\"arc\" d=\"M{from:.1} {y}Q{bend_x:.1} {bend_y:.1} {to:.1} {y}\"/>"
            );
            let before = (to + (bend_x - to) / 50.0, y + (bend_y - y) / 50.0);
            sheet.shapes += &arrow_markup("", HEAD, before, (to, y));
        }
    }
    for lane in &lanes {
        let (x, half) = (centre(*lane).unwrap_or_default(), (pitch / 2.0 - 3.0).min(28.0));
        let is_waiting = waits.iter().any(|wait| wait.from == *lane);
        sheet.rect(
            if is_waiting { "band cited" } else { "band idle" },
            (x - half, x + half),
            middle,
            20.0,
        );
        sheet.text("centred", x, middle, &shortened(&graph.lanes[*lane].name, FONT, 2.0 * half));
    }
    sheet.finish(
        "Each arrow points from a waiting host or client to one that it asks",
        WIDTH,
        HEIGHT,
    )
}
