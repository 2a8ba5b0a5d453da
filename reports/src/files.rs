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

/// Writes a figure into an existing folder. The PNG file requires the `png` feature.
///
/// # Errors
/// If a file cannot be written. The error includes its path.
pub fn plot(folder: &Path, figure: &Figure) -> io::Result<PlotFiles> {
    let mut files = Vec::new();
    let mut write = |ending: &str, bytes: &[u8]| {
        let path = folder.join(format!("{}.{ending}", figure.name));
        let named =
            |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
        fs::write(&path, bytes).map_err(named)?;
        files.push(path);
        io::Result::Ok(())
    };
    let drawn = figure.without_flat_line();
    write("svg", draw::to_svg(&drawn).as_bytes())?;
    #[cfg(feature = "png")]
    write("png", &draw::to_png(&drawn))?;
    write("csv", to_csv(figure).as_bytes())?;
    let (name, title) = (figure.name.clone(), figure.title.clone());
    Ok(PlotFiles { name, title, files, is_empty: drawn.is_empty() })
}
