//! Whole files.

use std::io::{self, ErrorKind};
use std::path::Path;

use tokio::fs::{self, File};
use tokio::io::AsyncWriteExt;

pub async fn read_if_present(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match fs::read(path).await {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        bytes => bytes.map(Some),
    }
}

/// Replaces a file atomically and durably. Returns it, open for further writes.
///
/// Recovery writes each file again in this way. After a failed sync, Linux still shows the data,
/// but a later sync does not make it durable.
pub async fn replace_file(folder: &Path, name: &str, bytes: &[u8]) -> io::Result<File> {
    let temporary = folder.join(format!("{name}.new"));
    let mut file = File::create(&temporary).await?;
    file.write_all(bytes).await?;
    file.flush().await?;
    file.sync_all().await?;
    fs::rename(temporary, folder.join(name)).await?;
    File::open(folder).await?.sync_all().await?;
    Ok(file)
}
