//! `cache`: shows or clears the unpacked images and the disks of first boots.

use clap::Args;
use seedbed_commands::{CommandError, Console, Exit};
use seedbed_scenarios::format::Size;
use seedbed_server::images::Cache;
use serde_json::json;

/// The arguments of `cache`.
#[derive(Debug, Args)]
pub struct CacheArgs {
    /// Empties the cache, except for what a running test is using.
    #[arg(long)]
    clear: bool,
}

impl CacheArgs {
    /// Executes the command.
    pub fn execute(&self, console: &Console) -> Result<Exit, CommandError> {
        let cache = Cache::of_user().map_err(|error| CommandError::usage(error.to_string()))?;
        if self.clear {
            cache.shrink_to(Size(0)).map_err(CommandError::disk(&cache.folder))?;
        }
        let (folder, Size(bytes), limit) = (cache.folder.display(), cache.size(), cache.limit);
        let held = format!("{}MiB of at most {limit} (SEEDBED_CACHE_LIMIT)", bytes >> 20);
        console.print_result(
            || json!({ "folder": folder.to_string(), "bytes": bytes, "limit_bytes": limit.0 }),
            || format!("{folder} (SEEDBED_CACHE) holds {held}\n"),
        );
        Ok(Exit::Success)
    }
}
