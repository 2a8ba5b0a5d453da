//! The built-in families of protocols that `new --with` can add to a package.

/// Protocols that share their code, and are registered together.
pub(super) struct Family {
    /// The value of `--with`, such as `multi-paxos`.
    pub(super) name: String,
    /// Its package without `seedbed-`, which is also its folder in `protocols`.
    pub(super) package: &'static str,
    /// The Rust path of the module that contains its function `protocols`.
    pub(super) module: String,
}

impl Family {
    /// All families, in the order of their names.
    pub(super) fn all() -> Vec<Family> {
        let mut families = vec![Family::module_of("mapreduce", "directory")];
        for package in ["gossip", "kv", "mapreduce", "raft"] {
            let module = format!("seedbed_{package}");
            families.push(Family { name: package.to_owned(), package, module });
        }
        for family in seedbed_course::FAMILIES {
            families.push(Family::module_of("course", family.module));
        }
        families.sort_by(|first, second| first.name.cmp(&second.name));
        families
    }

    fn module_of(package: &'static str, module: &str) -> Family {
        let name = module.replace('_', "-");
        Family { name, package, module: format!("seedbed_{package}::{module}") }
    }

    /// Whether the library of scenarios includes searches over schedules for this family.
    pub(super) fn needs_search(&self) -> bool {
        ["commit", "flp", "multi-paxos", "paxos"].contains(&self.name.as_str())
    }
}
