//! Writes a plot to `NAME.svg`, `NAME.png` and `NAME.csv`.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crate::draw;
use crate::figure::{Figure, to_csv};

/// The files written for one plot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlotFiles {
    /// The file name, without an extension.
    pub name: String,
    /// The title.
    pub title: String,
    /// The paths of the files.
    pub files: Vec<PathBuf>,
    /// Whether there was nothing to draw.
    pub is_empty: bool,
}

/// Writes a figure into an existing folder.
///
/// # Errors
/// If a file cannot be written. The error includes its path.
pub fn plot(folder: &Path, figure: &Figure) -> io::Result<PlotFiles> {
    let drawn = figure.without_flat_line();
    let files = vec![
        write(folder, &figure.name, "svg", draw::to_svg(&drawn).as_bytes())?,
        write(folder, &figure.name, "png", &draw::to_png(&drawn))?,
        write(folder, &figure.name, "csv", to_csv(figure).as_bytes())?,
    ];
    let (name, title) = (figure.name.clone(), figure.title.clone());
    Ok(PlotFiles { name, title, files, is_empty: drawn.is_empty() })
}

/// Writes figures as the panels of one picture. [`plot`] writes their values.
///
/// # Errors
/// If a file cannot be written. The error includes its path.
pub fn plot_panels(folder: &Path, name: &str, panels: &[Figure]) -> io::Result<PlotFiles> {
    let title = "All plots of the study in one picture".to_owned();
    let files = vec![
        write(folder, name, "svg", draw::panels_to_svg(name, panels).as_bytes())?,
        write(folder, name, "png", &draw::panels_to_png(panels))?,
    ];
    Ok(PlotFiles {
        name: name.to_owned(),
        title,
        files,
        is_empty: panels.iter().all(Figure::is_empty),
    })
}

fn write(folder: &Path, name: &str, ending: &str, bytes: &[u8]) -> io::Result<PathBuf> {
    let path = folder.join(format!("{name}.{ending}"));
    let named =
        |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
    fs::write(&path, bytes).map_err(named)?;
    Ok(path)
}
