//! Abbreviates parameter paths to their shortest unique suffix.

use seedbed_scenarios::VecMap;

#[derive(Clone, Debug, Default)]
pub(super) struct Names {
    short: VecMap<String, String>,
}

impl Names {
    pub(super) fn new<'a>(paths: impl Iterator<Item = &'a str>) -> Names {
        let mut paths: Vec<&str> = paths.collect();
        paths.sort_unstable();
        paths.dedup();
        let short = |path: &&str| ((*path).to_owned(), shortest(path, &paths).to_owned());
        Names { short: paths.iter().map(short).collect() }
    }

    /// The short name of a path. An unknown path is shortened to its last component.
    pub(super) fn of<'a>(&'a self, path: &'a str) -> &'a str {
        self.short.get(path).map_or_else(|| ending(path, 1), String::as_str)
    }
}

/// The last `parts` components of a path.
fn ending(path: &str, parts: usize) -> &str {
    path.rmatch_indices('.').nth(parts - 1).map_or(path, |(dot, _)| &path[dot + 1..])
}

/// The shortest suffix of `path` that no other path shares.
fn shortest<'a>(path: &'a str, paths: &[&str]) -> &'a str {
    let all = path.split('.').count();
    let is_own = |parts: &usize| {
        let own = ending(path, *parts);
        paths.iter().all(|other| *other == path || ending(other, *parts) != own)
    };
    ending(path, (1..all).find(is_own).unwrap_or(all))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_as_long_as_it_takes_to_tell_paths_apart() {
        let paths = ["faults[0].crash.for", "faults[1].pause.for", "for", "params.batch"];
        let names = Names::new(paths.into_iter());
        let short = paths.map(|path| names.of(path));
        assert_eq!(short, ["crash.for", "pause.for", "for", "batch"]);
        let names = Names::new(["faults[0].crash.for", "faults[1].crash.for"].into_iter());
        assert_eq!(names.of("faults[1].crash.for"), "faults[1].crash.for");
        assert_eq!(names.of("params.other"), "other");
    }
}
