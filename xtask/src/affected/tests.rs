use std::fs;
use std::sync::LazyLock;

use walkdir::WalkDir;

use super::inputs::Input;
use super::*;

static GRAPH: LazyLock<Graph> = LazyLock::new(|| Graph::load().unwrap());

fn select_for(files: &[&str]) -> Vec<SelectedStep<'static>> {
    select(&GRAPH, Some(&files.iter().map(PathBuf::from).collect())).unwrap()
}

fn assert_selection(file: &str, included: &[&str], excluded: &[&str]) {
    let selected = select_for(&[file]);
    let commands = Vec::from_iter(selected.iter().map(|step| step.row.command.as_str()));
    for command in included {
        assert!(commands.contains(command), "{file} must select `{command}`");
    }
    for command in excluded {
        assert!(!commands.contains(command), "{file} must not select `{command}`");
    }
}

#[test]
fn no_base_selects_all_steps_and_no_change_selects_none() {
    assert_eq!(select(&GRAPH, None).unwrap().len(), table::rows().unwrap().len());
    assert!(select_for(&[]).is_empty());
}

#[test]
fn a_protocol_selects_the_families_that_use_it() {
    let users = ["sweep raft", "determinism kv", "sweep sharded-kv", "sweep incidents", "adapters"];
    assert_selection("protocols/raft/src/deleted.rs", &users, &["sweep gossip", "servers seeds"]);
}

#[test]
fn a_scenario_selects_the_families_that_extend_it() {
    let users = ["sweep swim", "sweep heartbeat", "library"];
    assert_selection("scenarios/library/swim/leaving.json", &users, &["sweep raft", "tokio"]);
}

#[test]
fn the_kernel_and_the_lock_file_select_all_simulations() {
    for file in ["sim/src/lib.rs", "Cargo.lock"] {
        assert_selection(file, &["sweep gossip", "tokio", "servers seeds"], &["workflows"]);
    }
}

#[test]
fn a_test_does_not_select_the_users_of_its_package() {
    let file = "checkers/tests/random/log.rs";
    assert_selection(file, &["histories", "minimum-rust"], &["sweep raft", "library"]);
}

#[test]
fn the_recorded_digests_select_no_sweep() {
    assert_selection(inputs::DIGESTS, &["release-digests", "aarch64"], &["sweep raft"]);
}

#[test]
fn each_pattern_matches_a_file() {
    let walk = WalkDir::new(crate::root()).into_iter();
    let files: Vec<PathBuf> = walk
        .filter_entry(|entry| entry.file_name() != "target" && entry.file_name() != ".git")
        .map(|entry| entry.unwrap().path().strip_prefix(crate::root()).unwrap().to_owned())
        .collect();
    // An input of another kind fails to resolve if it matches nothing.
    let mut patterns = BTreeSet::new();
    for input in table::rows().unwrap().into_iter().flat_map(|row| row.inputs) {
        if let Input::Files(pattern) = input {
            patterns.insert(pattern);
        }
    }
    for pattern in patterns {
        let set = GRAPH.resolve(&[Input::Files(pattern)]).unwrap();
        assert!(files.iter().any(|file| set.contains(file)), "no file matches {pattern}");
    }
}

#[test]
fn a_step_runs_until_it_passes_and_again_after_its_input_changes() {
    let scratch = tempfile::tempdir().unwrap();
    let folder = scratch.path();
    let history = History { folder: folder.to_owned() };
    let selected = select_for(&["deny.toml", ".github/workflows/ci.yml"]);
    // Here, the input of a step is the file with its name.
    let fingerprint =
        |step: &SelectedStep<'_>| Ok(Fingerprint::of(folder, &[&PathBuf::from(&step.row.command)]));
    let resume = |failing: Option<&str>| {
        let mut started = Vec::new();
        let result = run_pending(&selected, &history, fingerprint, |row| {
            started.push(row.command.clone());
            ensure!(Some(row.command.as_str()) != failing);
            Ok(())
        });
        assert_eq!(result.is_err(), failing.is_some());
        started
    };

    fs::write(folder.join("licences"), "old").unwrap();
    assert_eq!(resume(Some("workflows")), ["workflows", "licences"]);
    assert!(!history.duration_of(&selected[0].row).is_measured);
    assert_eq!(resume(None), ["workflows"]);
    assert!(history.duration_of(&selected[0].row).is_measured);

    fs::write(folder.join("licences"), "old").unwrap();
    assert!(resume(None).is_empty());
    fs::write(folder.join("licences"), "new").unwrap();
    assert_eq!(resume(None), ["licences"]);

    // A failure of `cargo xtask step` cancels the pass.
    history.record("licences", None, || anyhow::bail!("failed")).unwrap_err();
    assert_eq!(resume(None), ["licences"]);
}
