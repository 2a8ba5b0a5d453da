//! Arranges the labels of the ticks of the x axis, so that they are short and do not overlap.

use super::coordinate::{Coordinate, Tick};
use super::layout::NAME_LINE;
use super::pen::TICK_SIZE;
use crate::figure::{Axis, Scale};
use crate::font::{text_width, wrapped};

/// The least space between two labels, in pixels.
const LABEL_GAP: f64 = 7.0;
/// The most lines of a name.
const LINES_MAX: usize = 3;
/// The longest name that may run upwards, in pixels.
const UPWARD_MAX: f64 = 100.0;
/// The room for one line of labels, with the ticks.
const FIRST_LINE: f64 = 20.0;

/// The labels below the x axis.
#[derive(Debug, Default)]
pub(super) struct XLabels {
    /// The lines of each tick's label. A number in the second row has an empty first line.
    pub lines: Vec<Vec<String>>,
    /// Whether the labels are rotated. Each then has a single line.
    pub is_upward: bool,
    /// If names are too long for the axis, their labels are numbers, and these notes explain them.
    pub notes: Vec<String>,
}

impl XLabels {
    /// Arranges the labels of `x`, which lies between `ends`.
    pub(super) fn new(axis: &Axis, x: &Coordinate, ends: (f64, f64)) -> XLabels {
        let lines = match &axis.scale {
            Scale::Names(names) => return XLabels::of_names(names, ends.1 - ends.0),
            Scale::Marked(_) => {
                let lines = in_rows(x, ends, 2);
                // Two rows with gaps would be harder to read than one.
                if lines.iter().any(Vec::is_empty) { in_rows(x, ends, 1) } else { lines }
            }
            Scale::Linear | Scale::Auto | Scale::Span | Scale::Logarithmic | Scale::Share => {
                x.ticks.iter().map(|tick| vec![tick.label.clone()]).collect()
            }
        };
        XLabels { lines, ..XLabels::default() }
    }

    /// Wraps the names if they then fit side by side, and else rotates them if they are short.
    fn of_names(names: &[String], length: f64) -> XLabels {
        let room = length / names.len().max(1) as f64 - LABEL_GAP;
        let lines = Vec::from_iter(names.iter().map(|name| wrapped(name, TICK_SIZE, false, room)));
        let are_few = lines.iter().all(|lines| lines.len() <= LINES_MAX);
        if are_few && widest(lines.iter().flatten()) <= room {
            return XLabels { lines, ..XLabels::default() };
        }
        if widest(names) <= UPWARD_MAX {
            let lines = names.iter().map(|name| vec![name.clone()]).collect();
            return XLabels { lines, is_upward: true, notes: Vec::new() };
        }
        let keys = Vec::from_iter((1..=names.len()).map(|number| format!("#{number}")));
        let notes = keys.iter().zip(names).map(|(key, name)| format!("{key}: {name}")).collect();
        XLabels { notes, ..XLabels::of_names(&keys, length) }
    }

    /// The room that the ticks and their labels need below the axis, in pixels.
    pub(super) fn height(&self) -> f64 {
        if self.is_upward {
            return widest(self.lines.iter().flatten()).ceil() + 14.0;
        }
        let further_lines = self.lines.iter().map(|lines| lines.len().saturating_sub(1));
        FIRST_LINE + NAME_LINE * further_lines.max().unwrap_or(0) as f64
    }
}

fn widest<'a>(texts: impl IntoIterator<Item = &'a String>) -> f64 {
    texts.into_iter().map(|text| text_width(text, TICK_SIZE, false)).fold(0.0, f64::max)
}

/// Puts each label into the first row that has room for it. If none has, its tick gets no label.
fn in_rows(x: &Coordinate, ends: (f64, f64), rows: usize) -> Vec<Vec<String>> {
    let mut free_from = vec![f64::NEG_INFINITY; rows];
    let place = |tick: &Tick| {
        let middle = x.position(tick.value, ends);
        let half = text_width(&tick.label, TICK_SIZE, false) / 2.0;
        let Some(row) = free_from.iter().position(|free| *free <= middle - half) else {
            return Vec::new();
        };
        free_from[row] = middle + half + LABEL_GAP;
        let mut lines = vec![String::new(); row];
        lines.push(tick.label.clone());
        lines
    };
    x.ticks.iter().map(place).collect()
}

#[cfg(test)]
mod tests {
    use super::super::coordinate::AxisRoom;
    use super::*;

    fn arranged(scale: Scale) -> XLabels {
        let axis = Axis::new("", scale);
        XLabels::new(&axis, &Coordinate::fit(&axis, &[], AxisRoom::Horizontal(360.0)), (0.0, 360.0))
    }

    fn of_names(name: &str, count: usize) -> XLabels {
        arranged(Scale::Names(vec![name.to_owned(); count]))
    }

    #[test]
    fn a_number_without_room_moves_to_a_second_row() {
        let labels = arranged(Scale::Marked(vec![1.0, 2.0, 4.0, 8.0, 9.0, 16.0, 32.0]));
        assert_eq!(labels.lines[3..6], [vec!["8"], vec!["", "9"], vec!["16"]]);
    }

    #[test]
    fn a_dense_grid_labels_only_some_of_its_values() {
        let labels = arranged(Scale::Marked((101..=200).map(f64::from).collect()));
        assert!(labels.lines.iter().all(|lines| lines.len() <= 1));
        assert!((8..=13).contains(&labels.lines.iter().flatten().count()), "{labels:?}");
    }

    #[test]
    fn names_are_wrapped_or_rotated_or_else_explained_in_notes() {
        assert_eq!(of_names("without any backups", 3).lines[0], ["without any", "backups"]);
        assert!(of_names("multi-paxos", 8).is_upward);
        let long = "crash (at 1s, for 2s, select leader), pause (at 4s, for 2s, select leader)";
        let labels = of_names(long, 4);
        assert!(!labels.is_upward && labels.lines[1] == ["#2"], "{labels:?}");
        assert_eq!(labels.notes[1], format!("#2: {long}"));
    }
}
