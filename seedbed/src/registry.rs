//! The protocols of a binary.

use seedbed_common::{AnyProtocol, Protocol, entry};
use seedbed_scenarios::load::library::Library;

/// The protocols that scenarios can name in this binary.
///
/// Every registry has the built-in scenarios. Those whose protocols it has can run.
///
/// ```
/// # use seedbed::prelude::*;
/// // Call this from `main` to get the commands of seedbed for your protocol.
/// fn run<MyProtocol: Protocol>() -> std::process::ExitCode {
///     seedbed::main(Registry::new().with::<MyProtocol>())
/// }
/// ```
#[derive(Clone, Debug)]
pub struct Registry(pub(crate) seedbed_scenarios::Registry);

impl Default for Registry {
    fn default() -> Registry {
        Registry::new()
    }
}

impl Registry {
    /// A registry without any protocol.
    #[must_use]
    pub fn new() -> Registry {
        let library = Library::new(seedbed_library::files());
        let registry = seedbed_scenarios::Registry::new().with_library(library);
        #[cfg(feature = "search")]
        let registry = registry.with_search(seedbed_search::plan);
        Registry(registry)
    }

    /// All protocols that seedbed comes with. This needs the feature `standard`.
    #[cfg(feature = "standard")]
    #[must_use]
    pub fn standard() -> Registry {
        let families = Registry::new().with_family(seedbed_protocols_all::standard());
        families
            .with_family(seedbed_maelstrom::protocols())
            .with_family(seedbed_server::protocols())
            .with_family(seedbed_lab_programs::protocols())
    }

    /// Adds a protocol. It replaces any protocol with the same name.
    #[must_use]
    pub fn with<P: Protocol>(self) -> Registry {
        Registry(self.0.with(entry::<P>()))
    }

    /// Lets scenarios start this external program, as `--allow-run` does on the command line.
    #[must_use]
    pub fn allowing_program(self, program: impl Into<String>) -> Registry {
        Registry(self.0.allowing_program(program))
    }

    /// Lets scenarios have `imports`. The installed program calls this.
    #[doc(hidden)]
    #[must_use]
    pub fn with_imports(self, import: seedbed_scenarios::load::ImportFn) -> Registry {
        Registry(self.0.with_imports(import))
    }

    /// Adds the protocols of one built-in family, such as `seedbed_raft::protocols()`. A package
    /// that depends on `seedbed-raft` in place of the feature `standard` builds no other family.
    #[must_use]
    pub fn with_family(self, protocols: Vec<&'static dyn AnyProtocol>) -> Registry {
        Registry(protocols.into_iter().fold(self.0, seedbed_scenarios::Registry::with))
    }
}
