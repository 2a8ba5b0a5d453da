//! The protocols of a binary.

use seedbed_common::{AnyProtocol, Protocol, entry};
#[cfg(feature = "serve")]
use seedbed_native::NativeProtocol;
#[cfg(feature = "library")]
use seedbed_scenarios::load::library::Library;

/// The protocols that scenarios can name in this binary.
///
/// With the feature `library`, which `cli` includes, a registry also has the built-in scenarios.
/// Those whose protocols it has can run.
///
/// ```
/// # use seedbed::prelude::*;
/// // Call this from `main` to get the commands of seedbed for your protocol.
/// fn run<MyProtocol: Protocol>() -> std::process::ExitCode {
///     seedbed::main(Registry::new().with::<MyProtocol>())
/// }
/// ```
#[derive(Clone, Debug)]
pub struct Registry {
    pub(crate) inner: seedbed_scenarios::Registry,
    /// The protocols that `serve` can run.
    #[cfg(feature = "serve")]
    pub(crate) native: Vec<NativeProtocol>,
}

impl Default for Registry {
    fn default() -> Registry {
        Registry::new()
    }
}

impl Registry {
    /// A registry without any protocol.
    #[must_use]
    pub fn new() -> Registry {
        let registry = seedbed_scenarios::Registry::new();
        #[cfg(feature = "library")]
        let registry = registry.with_library(Library::new(seedbed_library::files()));
        #[cfg(feature = "search")]
        let registry = registry.with_search(seedbed_search::plan);
        Registry {
            inner: registry,
            #[cfg(feature = "serve")]
            native: Vec::new(),
        }
    }

    /// Adds a protocol. It replaces any protocol with the same name.
    #[must_use]
    pub fn with<P: Protocol>(mut self) -> Registry {
        #[cfg(feature = "serve")]
        self.native.push(NativeProtocol::of::<P>());
        self.inner = self.inner.with(entry::<P>());
        self
    }

    /// Lets `serve` run a protocol of [`Registry::with_family`]. This needs the feature `serve`.
    #[cfg(feature = "serve")]
    #[must_use]
    pub fn serving<P: Protocol>(mut self) -> Registry {
        self.native.push(NativeProtocol::of::<P>());
        self
    }

    /// Lets scenarios start this external program, as `--allow-run` does on the command line.
    #[must_use]
    pub fn allowing_program(mut self, program: impl Into<String>) -> Registry {
        self.inner = self.inner.allowing_program(program);
        self
    }

    /// Adds the protocols of one built-in family, such as `seedbed_raft::protocols()`.
    /// `seedbed_course::all_protocols()` has all families.
    #[must_use]
    pub fn with_family(mut self, protocols: Vec<&'static dyn AnyProtocol>) -> Registry {
        self.inner = protocols.into_iter().fold(self.inner, seedbed_scenarios::Registry::with);
        self
    }
}

/// The programs of the labs pass their registry on to the grader.
#[doc(hidden)]
impl From<Registry> for seedbed_scenarios::Registry {
    fn from(registry: Registry) -> seedbed_scenarios::Registry {
        registry.inner
    }
}
