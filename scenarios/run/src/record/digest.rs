//! The digest of a run.

use std::fmt;
use std::str::FromStr;

use serde_with::{DeserializeFromStr, SerializeDisplay};

use crate::util::canonical::{hex, parse_hex};

/// A hash of all events of a run, up to some event. It is written as 16 hex digits.
#[derive(
    Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, SerializeDisplay, DeserializeFromStr,
)]
pub struct RunDigest(pub u64);

impl RunDigest {
    /// The value that files have for a run that panicked, never started or never returned.
    pub const ABORTED: RunDigest = RunDigest(0);
}

impl fmt::Display for RunDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&hex(self.0))
    }
}

impl fmt::Debug for RunDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for RunDigest {
    type Err = String;

    fn from_str(text: &str) -> Result<RunDigest, String> {
        let digest = parse_hex(text).map(RunDigest);
        digest.ok_or_else(|| format!("invalid digest `{text}`: expected 16 hex digits"))
    }
}
