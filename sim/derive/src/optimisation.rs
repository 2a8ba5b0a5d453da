//! Finds out whether the test's own package is optimised.
//!
//! Cargo tells that only to build scripts. A macro runs inside the compiler, however, so it can
//! read the compiler's arguments.

use std::path::Path;
use std::{env, fs};

/// The name of cargo's profile, if the crate that is being compiled is optimised.
pub(crate) fn optimised_profile() -> Option<String> {
    let mut arguments = Vec::new();
    for argument in env::args_os() {
        let argument = argument.to_string_lossy();
        // A long command line has its arguments in a file, one on each line.
        match argument.strip_prefix('@').and_then(|file| fs::read_to_string(file).ok()) {
            Some(text) => arguments.extend(text.lines().map(str::to_owned)),
            None => arguments.push(argument.into_owned()),
        }
    }
    is_optimised(&arguments).then(|| profile_of(&arguments).unwrap_or("dev").to_owned())
}

/// The last level wins. Cargo passes none for the level 0.
fn is_optimised(arguments: &[String]) -> bool {
    for argument in arguments.iter().rev() {
        let option = argument.trim_start_matches("-C").trim_start_matches("--codegen=");
        if let Some(level) = option.strip_prefix("opt-level=") {
            return level != "0";
        }
        if argument == "-O" {
            return true;
        }
    }
    false
}

/// The output goes to `PROFILE/build/PACKAGE/HASH/out`, where the folder of `dev` is `debug`.
fn profile_of(arguments: &[String]) -> Option<&str> {
    let output = arguments.iter().skip_while(|argument| *argument != "--out-dir").nth(1)?;
    let build = Path::new(output).ancestors().nth(3).filter(|folder| folder.ends_with("build"))?;
    match build.parent()?.file_name()?.to_str()? {
        "debug" => Some("dev"),
        name => Some(name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn the_last_level_counts() {
        for line in ["-C opt-level=1", "-Copt-level=z", "--codegen=opt-level=3", "-O"] {
            assert!(is_optimised(&words(line)), "{line}");
            assert!(!is_optimised(&words(&format!("{line} -C opt-level=0"))), "{line}");
        }
        assert!(!is_optimised(&words("rustc -C debuginfo=2")));
    }

    #[test]
    fn the_folder_of_the_output_names_the_profile() {
        for (folder, profile) in [("debug", "dev"), ("release", "release"), ("fast", "fast")] {
            let line = format!("rustc --out-dir /a/target/{folder}/build/bank/1f/out -O");
            assert_eq!(profile_of(&words(&line)), Some(profile));
        }
        assert_eq!(profile_of(&words("rustc -O")), None);
    }
}
