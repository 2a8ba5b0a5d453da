//! The protocols of a binary.

use seedbed_common::{Protocol, entry};

/// The protocols that scenarios can name in this binary.
///
/// ```
/// # use seedbed::prelude::*;
/// // Call this from `main` to get all commands of seedbed for your protocol.
/// fn run<MyProtocol: Protocol>() -> std::process::ExitCode {
///     seedbed::main(Registry::standard().with::<MyProtocol>())
/// }
/// ```
#[derive(Clone, Debug, Default)]
pub struct Registry(pub(crate) seedbed_scenarios::Registry);

impl Registry {
    /// A registry without any protocol.
    #[must_use]
    pub fn new() -> Registry {
        Registry::default()
    }

    /// The protocols that seedbed comes with.
    #[cfg(feature = "standard")]
    #[must_use]
    pub fn standard() -> Registry {
        Registry(seedbed_protocols::standard().into_iter().collect())
    }

    /// Adds a protocol. It replaces any protocol with the same name.
    #[must_use]
    pub fn with<P: Protocol>(self) -> Registry {
        Registry(self.0.with(entry::<P>()))
    }
}
