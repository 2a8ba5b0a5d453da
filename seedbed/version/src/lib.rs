//! Facts about this build of seedbed.
//!
//! They change with every commit, so they have a package of their own, on which only the programs
//! and the library `seedbed` depend. Nothing else is then compiled again.

/// The first twelve digits of the commit, or `unknown`. Failure files record it.
pub const COMMIT: &str = env!("SEEDBED_SHORT_COMMIT");

/// Whether this is a development build without optimisation.
pub const IS_DEVELOPMENT_BUILD: bool = option_env!("SEEDBED_DEVELOPMENT_BUILD").is_some();
