//! Names the paths of varied fields: briefly for files, and in words for people.

use seedbed_scenarios::VecMap;
use seedbed_scenarios::format::migrate;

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

    /// A path in words, unless another path has the same words.
    pub(super) fn in_words(&self, path: &str) -> String {
        let own = words_of(path);
        let is_shared = self.short.keys().any(|other| other != path && words_of(other) == own);
        if is_shared { path.to_owned() } else { own }
    }
}

/// `faults[0].partition.for` becomes `partition duration`.
fn words_of(path: &str) -> String {
    let path = migrate::current_path(path);
    let keys: Vec<&str> = path.split('.').map(|key| key.split('[').next().unwrap_or(key)).collect();
    let words = match keys[..] {
        ["nodes"] => "hosts".to_owned(),
        ["nodes", role] => format!("{role} hosts"),
        ["faults", "slow", "speed"] => "relative speed of the slow hosts".to_owned(),
        ["faults", "slow", "select"] => "slow hosts".to_owned(),
        ["faults", kind, "at"] => format!("time of the {kind}"),
        ["faults", kind, "for"] => format!("{kind} duration"),
        ["faults", kind, "by"] => format!("amount of the {kind}"),
        ["faults", kind, "from"] => format!("source of the {kind}"),
        ["faults", kind, "select" | "isolate" | "to"] => format!("target of the {kind}"),
        [.., owner, "every"] => format!("{owner} interval"),
        ["workloads", _, "rate"] => "rate of operations".to_owned(),
        ["inputs", _, key] => format!("input {key}"),
        ["workloads", _, _, ..] => keys[2..].join(" "),
        ["params" | "faults" | "hosts" | "end", _, ..] => keys[1..].join(" "),
        _ => keys.join(" "),
    };
    words.replace('_', " ")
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
    fn a_title_has_words_unless_those_are_ambiguous() {
        let paths = ["faults[0].crash.for", "faults[1].crash.for", "faults[2].pause.for"];
        let names = Names::new(paths.into_iter());
        assert_eq!(paths.map(|path| names.in_words(path)), [paths[0], paths[1], "pause duration"]);
        assert_eq!(names.in_words("params.election_timeout"), "election timeout");
    }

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
