//! Compares plots with golden files. `cargo xtask bless` rewrites them; review them before you
//! commit.

use std::io::Cursor;
use std::path::{Path, PathBuf};

use seedbed_reports::draw::{to_png, to_svg};
use seedbed_reports::figure::{Curve, Figure, to_csv};
use seedbed_reports::{plots, results};

fn here(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").join(name)
}

fn figures(file: &str) -> Vec<Figure> {
    let results = results::read(&[here(file)]).unwrap();
    plots::figures(&results, &[]).0
}

fn agrees(name: &str, text: &str) {
    let path = here("golden").join(name);
    snapbox::assert_data_eq!(text, snapbox::Data::read_from(&path, None).raw());
}

#[test]
fn pictures_are_the_same_bytes() {
    let figures = figures("data/results.jsonl");
    let chosen = [
        "messages-over-time-hosts-3",
        "messages-by-kind",
        "time-to-leader-elected",
        "time-to-leader-elected-by-nodes",
        "hosts-reached-first-commit",
        "latency-over-time",
    ];
    for name in chosen {
        let figure = figures.iter().find(|figure| figure.name == name);
        let figure = figure.unwrap_or_else(|| panic!("there is no {name}"));
        agrees(&format!("{name}.svg"), &to_svg(figure));
        agrees(&format!("{name}.csv"), &to_csv(figure));
    }
}

#[test]
fn empty_plots_show_a_message() {
    for mut figure in figures("data/results.jsonl") {
        figure.curves.clear();
        let svg = to_svg(&figure);
        assert!(svg.contains("</text>") && figure.is_empty(), "{}", figure.name);
        let words: Vec<&str> = figure.if_empty.split_whitespace().collect();
        assert!(words.len() > 2 && svg.contains(words[1]), "{}: {svg}", figure.name);
    }
    let mut figure = figures("data/results.jsonl").remove(0);
    figure.curves.clear();
    figure.lanes.clear();
    agrees("nothing.svg", &to_svg(&figure));
}

#[test]
fn every_value_of_a_picture_is_in_its_table() {
    for file in ["data/results.jsonl", "data/summary.json"] {
        for figure in figures(file) {
            let points: usize = figure.curves.iter().map(|curve| curve.points.len()).sum();
            let spans: usize = figure.lanes.iter().map(|lane| lane.spans.len()).sum();
            let rows = to_csv(&figure).lines().count();
            let lines = figure.guides.len() + figure.moments.len();
            assert_eq!(rows, 1 + points + spans + lines, "{}", figure.name);
        }
    }
}

#[test]
fn a_png_shows_each_curve_and_is_the_same_twice() {
    let mut all = figures("data/results.jsonl").into_iter();
    let figure = all.find(|figure| figure.name == "messages-over-time").unwrap();
    let one = to_png(&figure);
    assert_eq!(one, to_png(&figure));
    let mut reader = png::Decoder::new(Cursor::new(one)).read_info().unwrap();
    let mut dots = vec![0; reader.output_buffer_size().unwrap()];
    assert_eq!(reader.next_frame(&mut dots).unwrap().width, 1600);
    let is_drawn = |curve: &Curve| {
        let colour = curve.style.colour();
        dots.chunks(3).any(|dot| dot == [colour.0, colour.1, colour.2])
    };
    assert!(!figure.is_empty() && figure.curves.iter().all(is_drawn));
}
