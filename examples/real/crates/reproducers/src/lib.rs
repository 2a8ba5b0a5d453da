//! The reproducers of docs/findings/index.md: each test shows a finding without seedbed.
//!
//! Every test passes as long as the crate has the bug. Each file is complete, so it can be sent to
//! the authors of its crate as it is.
