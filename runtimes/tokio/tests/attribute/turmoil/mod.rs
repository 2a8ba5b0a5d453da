//! Tests for the subjects of turmoil's integration tests. docs/reference/turmoil.md lists them.

#![cfg(has_runtime)]
#![expect(clippy::disallowed_methods, reason = "hosted code may start threads")]

mod addresses;
mod durability;
mod files;
mod hooks;
mod tcp;
mod udp;

use std::io::{self, ErrorKind};
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

/// Whether the future is still pending after two seconds.
async fn hangs(future: impl Future) -> bool {
    tokio::time::timeout(2 * SECOND, future).await.is_err()
}

#[track_caller]
fn error_of<T>(result: io::Result<T>) -> ErrorKind {
    result.map(drop).expect_err("the call must fail").kind()
}
