//! Writes a plot to `NAME.svg`, `NAME.png` and `NAME.csv`.

use std::io;
use std::path::PathBuf;

use seedbed_scenarios::OutputFolder;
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

/// Writes a figure into a folder. A flat line gets only its CSV file, and a figure
/// without values gets no file.
///
/// # Errors
/// If a file cannot be written. The error includes its path.
pub fn plot(folder: &OutputFolder, figure: &Figure) -> io::Result<PlotFiles> {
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

/// Writes figures as the panels of one picture, unless all are empty. [`plot`] writes their values.
///
/// # Errors
/// If a file cannot be written. The error includes its path.
pub fn plot_panels(folder: &OutputFolder, name: &str, panels: &[Figure]) -> io::Result<PlotFiles> {
    let mut written = plot_panels_as_svg(folder, name, panels)?;
    if !written.files.is_empty() {
        let png = draw::panels_to_png(panels);
        written.files.push(write(folder, name, "png", &png)?);
    }
    Ok(written)
}

/// Like [`plot_panels`], without the PNG file, which takes many times as long to draw.
///
/// # Errors
/// If a file cannot be written. The error includes its path.
pub fn plot_panels_as_svg(
    folder: &OutputFolder,
    name: &str,
    panels: &[Figure],
) -> io::Result<PlotFiles> {
    let title = "All plots of the study in one picture".to_owned();
    if panels.iter().all(Figure::is_empty) {
        remove_earlier(folder, name);
        let sentence = Some("The measures are constant or have no values.".to_owned());
        return Ok(PlotFiles { name: name.to_owned(), title, files: Vec::new(), sentence });
    }
    let files = vec![write(folder, name, "svg", draw::panels_to_svg(name, panels).as_bytes())?];
    Ok(PlotFiles { name: name.to_owned(), title, files, sentence: None })
}

/// Writes the timeline of one run into a folder.
///
/// # Errors
/// If a file cannot be written. The error includes its path.
pub fn plot_timeline(folder: &OutputFolder, run: &ExplainedRun) -> io::Result<PlotFiles> {
    let (timeline, name, title) = (Timeline::new(run), "timeline", run.explanation.title.clone());
    let files = vec![
        write(folder, name, "svg", draw::timeline::to_svg(&timeline, &title).as_bytes())?,
        write(folder, name, "png", &draw::timeline::to_png(&timeline, &title))?,
        write(folder, name, "csv", &timeline.to_csv()?)?,
    ];
    Ok(PlotFiles { name: name.to_owned(), title, files, sentence: None })
}

/// Removes the files that an earlier report wrote for this plot, because they show other results.
fn remove_earlier(folder: &OutputFolder, name: &str) {
    for ending in ["svg", "png", "csv"] {
        let _ = folder.file(format!("{name}.{ending}")).remove();
    }
}

fn write(folder: &OutputFolder, name: &str, ending: &str, bytes: &[u8]) -> io::Result<PathBuf> {
    let file = folder.file(format!("{name}.{ending}"));
    file.write(bytes)?;
    Ok(file.to_path_buf())
}
