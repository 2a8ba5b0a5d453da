//! A durable counter that hands out ticket numbers, over HTTP and over gRPC.

pub mod grpc;
pub mod http;

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

/// The number of tickets so far, in a file.
#[derive(Clone, Debug)]
pub struct Counter {
    /// The lock covers a whole update.
    folder: Arc<Mutex<PathBuf>>,
    syncs_folder: bool,
}

impl Counter {
    /// Without `syncs_folder`, a power failure can undo an update. That is a planted bug.
    pub fn new(folder: PathBuf, syncs_folder: bool) -> Counter {
        Counter { folder: Arc::new(Mutex::new(folder)), syncs_folder }
    }

    /// Returns the next number, from 0.
    pub async fn take(&self) -> io::Result<u64> {
        // A server drops the handler of a client that hangs up. A blocking task still completes.
        let counter = self.clone();
        tokio::task::spawn_blocking(move || counter.increment()).await?
    }

    fn increment(&self) -> io::Result<u64> {
        let folder = self.folder.lock().expect("no update panics");
        let (path, temporary) = (folder.join("count"), folder.join("count.new"));
        let number: u64 = match fs::read_to_string(&path) {
            Ok(text) => text.parse().map_err(io::Error::other)?,
            Err(error) if error.kind() == ErrorKind::NotFound => 0,
            Err(error) => return Err(error),
        };
        let mut file = File::create(&temporary)?;
        file.write_all((number + 1).to_string().as_bytes())?;
        file.sync_all()?;
        fs::rename(temporary, path)?;
        if self.syncs_folder {
            File::open(&*folder)?.sync_all()?;
        }
        tracing::info!(number, "hands out a ticket");
        Ok(number)
    }
}
