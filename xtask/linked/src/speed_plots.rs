//! Draws the plots of docs/speed.md. `cargo xtask speed plots` measures their values.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::Args;
use seedbed_reports::draw::to_svg;
use seedbed_reports::figure::{Axis, Curve, Figure, Point, Role, Scale, Shape, Style};
use serde::Deserialize;

#[derive(Args)]
pub struct SpeedPlotsArgs {
    /// The file with the measurements. The plots go into its folder.
    file: PathBuf,
}

/// Rates by workload, and then by contestant.
type Rates = BTreeMap<String, BTreeMap<String, f64>>;
/// Pairs of x and y, by the name of their curve.
type Curves = BTreeMap<String, Vec<(f64, f64)>>;

#[derive(Deserialize)]
struct SpeedMeasurements {
    kernel: Rates,
    tokio: Rates,
    hosts: Curves,
    jobs: Curves,
    cores: usize,
}

impl SpeedPlotsArgs {
    pub fn run(&self) -> Result<()> {
        let text = fs::read(&self.file).with_context(|| self.file.display().to_string())?;
        let SpeedMeasurements { kernel, tokio, hosts, jobs, cores } =
            serde_json::from_slice(&text)?;
        let messages = Axis::new("messages per second", Scale::Linear);
        let per_second = Axis::new("seeds per CPU second", Scale::Logarithmic);
        let by_hosts = [
            Axis::new("hosts", Scale::Logarithmic),
            Axis::new("CPU time per event (µs)", Scale::Linear),
        ];
        let by_jobs =
            [Axis::new("jobs", Scale::Span), Axis::new("seeds per second", Scale::Linear)];
        let figures = [
            of_rates("kernel", "The kernel and a hand-written loop", messages, &kernel),
            of_rates("tokio", "Three services in three simulators", per_second, &tokio),
            figure("hosts", "The cost of an event", by_hosts, Shape::MarkedLine, hosts),
            figure("jobs", "Sweeps of the storms", by_jobs, Shape::MarkedLine, jobs),
        ];
        for mut figure in figures {
            figure.source = format!("cargo xtask speed plots, on {cores} cores");
            let file = self.file.with_file_name(format!("{}.svg", figure.name));
            fs::write(&file, to_svg(&figure))?;
            println!("{}", file.display());
        }
        Ok(())
    }
}

/// One row for each workload, with a mark for each contestant.
fn of_rates(name: &str, title: &str, x: Axis, rates: &Rates) -> Figure {
    let mut curves = Curves::new();
    for (row, of_workload) in rates.values().enumerate() {
        for (contestant, rate) in of_workload {
            curves.entry(contestant.clone()).or_default().push((*rate, row as f64));
        }
    }
    let y = Axis::new("workload", Scale::Names(rates.keys().cloned().collect()));
    figure(name, title, [x, y], Shape::Marks, curves)
}

fn figure(name: &str, title: &str, [x, y]: [Axis; 2], shape: Shape, curves: Curves) -> Figure {
    let curves = curves.into_iter().enumerate().map(|(slot, (name, points))| Curve {
        name,
        style: Style::of_slot(slot),
        shape,
        role: Role::Measured,
        points: points.into_iter().map(|(x, y)| Point::new(x, y)).collect(),
    });
    Figure {
        name: name.to_owned(),
        title: title.to_owned(),
        x,
        y,
        curves: curves.collect(),
        lanes: Vec::new(),
        guides: Vec::new(),
        moments: Vec::new(),
        note: String::new(),
        source: String::new(),
        if_empty: "There are no measurements.".to_owned(),
    }
}
