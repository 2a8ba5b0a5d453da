//! Writes a plot to `NAME.svg`, `NAME.png` and `NAME.csv`.

use std::path::{Path, PathBuf};
use std::{fs, io};

use seedbed_scenarios::failure::explain::ExplainedRun;

use crate::draw;
use crate::figure::{Figure, to_csv};
use crate::timeline::Timeline;

/// The files written for one plot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlotFiles {
    /// The file name, without an extension.
    pub name: String,
    /// The title.
    pub title: String,
    /// The paths of the files.
    pub files: Vec<PathBuf>,
    /// The sentence that replaces the picture, if that would be empty or a flat line.
    pub sentence: Option<String>,
}

/// Writes a figure into an existing folder. A flat line gets only its CSV file, and a figure
/// without values gets no file.
///
/// # Errors
/// If a file cannot be written. The error includes its path.
pub fn plot(folder: &Path, figure: &Figure) -> io::Result<PlotFiles> {
    let (name, title) = (figure.name.clone(), figure.title.clone());
    let drawn = figure.without_flat_line();
    let mut files = Vec::new();
    if drawn.is_empty() {
        remove_earlier(folder, &name);
    } else {
        files.push(write(folder, &name, "svg", draw::to_svg(&drawn).as_bytes())?);
        files.push(write(folder, &name, "png", &draw::to_png(&drawn))?);
    }
    if !figure.is_empty() {
        files.push(write(folder, &name, "csv", to_csv(figure).as_bytes())?);
    }
    let sentence = drawn.is_empty().then_some(drawn.if_empty);
    Ok(PlotFiles { name, title, files, sentence })
}

/// Writes the figures that have values as the panels of one picture. [`plot`] writes their values.
///
/// # Errors
/// If a file cannot be written. The error includes its path.
pub fn plot_panels(folder: &Path, name: &str, panels: &[Figure]) -> io::Result<PlotFiles> {
    let title = "All plots of the study in one picture".to_owned();
    let panels: Vec<Figure> = panels.iter().filter(|panel| !panel.is_empty()).cloned().collect();
    if panels.is_empty() {
        remove_earlier(folder, name);
        let sentence = Some("No plot has any values.".to_owned());
        return Ok(PlotFiles { name: name.to_owned(), title, files: Vec::new(), sentence });
    }
    let files = vec![
        write(folder, name, "svg", draw::panels_to_svg(name, &panels).as_bytes())?,
        write(folder, name, "png", &draw::panels_to_png(&panels))?,
    ];
    Ok(PlotFiles { name: name.to_owned(), title, files, sentence: None })
}

/// Writes the timeline of one run into an existing folder.
///
/// # Errors
/// If a file cannot be written. The error includes its path.
pub fn plot_timeline(folder: &Path, run: &ExplainedRun) -> io::Result<PlotFiles> {
    let (timeline, name, title) = (Timeline::new(run), "timeline", run.explanation.title.clone());
    let files = vec![
        write(folder, name, "svg", draw::timeline::to_svg(&timeline, &title).as_bytes())?,
        write(folder, name, "png", &draw::timeline::to_png(&timeline, &title))?,
        write(folder, name, "csv", &timeline.to_csv()?)?,
    ];
    Ok(PlotFiles { name: name.to_owned(), title, files, sentence: None })
}

/// Removes the files that an earlier report wrote for this plot, because they show other results.
fn remove_earlier(folder: &Path, name: &str) {
    for ending in ["svg", "png", "csv"] {
        // Usually the file does not exist.
        let _ = fs::remove_file(folder.join(format!("{name}.{ending}")));
    }
}

fn write(folder: &Path, name: &str, ending: &str, bytes: &[u8]) -> io::Result<PathBuf> {
    let path = folder.join(format!("{name}.{ending}"));
    let named =
        |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
    fs::write(&path, bytes).map_err(named)?;
    Ok(path)
}
