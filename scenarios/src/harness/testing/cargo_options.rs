//! The options with which cargo has built this test. A replay needs the same executable, and both
//! the features and the selected packages change it.

use std::path::PathBuf;
use std::{env, fs};

const SWITCHES: [&str; 4] = ["--workspace", "--all", "--all-features", "--no-default-features"];
const WITH_VALUE: [&str; 8] =
    ["-p", "--package", "--exclude", "-F", "--features", "--target", "--config", "--manifest-path"];
const SELECTING: [&str; 5] = ["-p", "--package", "--workspace", "--all", "--manifest-path"];

/// The options that must follow `-p` with this package. Cargo does not pass them to a test, so they
/// come from the command line of the parent process. Only Linux shows that.
pub(super) fn of_parent(package: &str) -> Option<Vec<String>> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let id = status.lines().find_map(|line| line.strip_prefix("PPid:"))?;
    let parent = PathBuf::from("/proc").join(id.trim());
    let line = fs::read_to_string(parent.join("cmdline")).ok()?;
    // A test runs in the folder of its package.
    let is_in_package = parent.join("cwd").read_link().ok()?.starts_with(env::current_dir().ok()?);
    build_options(&line.split('\0').collect::<Vec<_>>(), package, is_in_package)
}

fn build_options(line: &[&str], package: &str, is_in_package: bool) -> Option<Vec<String>> {
    let mut words = line.iter().copied().take_while(|word| *word != "--");
    words.next().filter(|program| program.trim_end_matches("-nextest").ends_with("cargo"))?;
    let mut has_selection = is_in_package;
    let mut options = Vec::new();
    while let Some(word) = words.next() {
        let (name, value) = split_option(word);
        has_selection |= SELECTING.contains(&name);
        if SWITCHES.contains(&name) {
            options.push(name);
        } else if WITH_VALUE.contains(&name) {
            let value = value.or_else(|| words.next())?;
            let is_own_package = SELECTING.contains(&name) && value == package;
            if !is_own_package {
                options.extend([name, value]);
            }
        }
    }
    if !has_selection {
        options.push("--workspace");
    }
    Some(options.into_iter().map(str::to_owned).collect())
}

/// Separates the value in `--features=tls` and `-Ftls`.
fn split_option(word: &str) -> (&str, Option<&str>) {
    let short = word.split_at_checked(2).filter(|(name, rest)| *name != "--" && !rest.is_empty());
    word.split_once('=').or(short).map_or((word, None), |(name, value)| (name, Some(value)))
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_options_of_the_build_remain() {
        for (line, is_in_package, expected) in [
            ("/bin/cargo test -j1 name --features a,b -- -F x", true, "--features a,b"),
            ("cargo test -p own --package=other -Ftls", false, "--package other -F tls"),
            ("cargo-nextest nextest run --profile ci --all-features", true, "--all-features"),
            ("cargo test --test simulation", false, "--workspace"),
            ("gdb -p 7", false, ""),
        ] {
            let words: Vec<&str> = line.split(' ').collect();
            let options = super::build_options(&words, "own", is_in_package).unwrap_or_default();
            assert_eq!(options.join(" "), expected, "{line}");
        }
    }
}
