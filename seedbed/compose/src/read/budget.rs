//! The limits for a whole project. seedbed reads a stranger's files before it has any consent.

use std::cell::Cell;

/// Something that the files of a project consume, with all repetitions and expansions.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Resource {
    Bytes,
    Nodes,
    Files,
    Hosts,
    Mounts,
    Names,
}

impl Resource {
    const COUNT: usize = Resource::Names as usize + 1;

    /// The limit and its unit. The translation compares the last three in pairs.
    fn limit(self) -> (usize, &'static str) {
        match self {
            Resource::Bytes => (32_000_000, "bytes"),
            Resource::Nodes => (200_000, "values"),
            Resource::Files => (2_000, "reads of files"),
            Resource::Hosts => (300, "services and replicas"),
            Resource::Mounts => (1_500, "mounts"),
            Resource::Names => (3_000, "names in networks"),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Budget {
    spent: [Cell<usize>; Resource::COUNT],
}

impl Budget {
    pub fn left(&self, resource: Resource) -> usize {
        resource.limit().0.saturating_sub(self.spent[resource as usize].get())
    }

    pub fn spend(&self, resource: Resource, amount: usize) -> Result<(), String> {
        let spent = &self.spent[resource as usize];
        spent.set(spent.get().saturating_add(amount));
        let (limit, unit) = resource.limit();
        if spent.get() > limit {
            return Err(format!(
                "the project expands to more than {limit} {unit}: look for variables, anchors or \
                 files that multiply each other"
            ));
        }
        Ok(())
    }
}
