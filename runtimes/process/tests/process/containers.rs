//! Roots, mounts and setup commands. The programs are shell scripts, like most entry points.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use seedbed_process::{Container, Mount, MountRights, MountSource, Root, TmpfsOptions};
use seedbed_sim::CrashModel;
use tempfile::TempDir;

use crate::host::{Cluster, HOST};

/// `say` prints a line for the test, and `fails` the error of a command.
const HELPERS: &str = r#"set -e
say() { echo "> $*"; }
fails() { if error=$("$@" 2>&1); then say "no error: $*"; else say "${error##*: }"; fi; }
"#;

fn shell(script: &str) -> Vec<String> {
    vec!["sh".to_owned(), "-c".to_owned(), format!("{HELPERS}{script}")]
}

pub fn service(container: &Container, script: &str) -> Cluster {
    let mut cluster = Cluster::new(shell(script));
    cluster.spec.container = Some(container.clone());
    cluster
}

pub fn on_host(mounts: Vec<Mount>) -> Container {
    Container { mounts, ..Container::default() }
}

fn writable(target: &str, source: MountSource) -> Mount {
    Mount { target: target.to_owned(), source, is_read_only: false }
}

pub fn volume(target: &str) -> Mount {
    writable(target, MountSource::Volume(target.to_owned()))
}

fn bind(target: &str, source: impl Into<PathBuf>) -> Mount {
    writable(target, MountSource::Bind(source.into()))
}

fn read_only(mount: Mount) -> Mount {
    Mount { is_read_only: true, ..mount }
}

/// Each file has the line `old`.
pub fn folder_with(files: &[&str]) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    for file in files {
        let path = folder.path().join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, "old\n").unwrap();
    }
    folder
}

/// Adds a few programs of this machine to a folder, with their libraries.
pub fn as_root(folder: &Path) -> Container {
    let programs = ["sh", "cat", "mv", "rm", "rmdir", "sync"].map(|name| format!("/bin/{name}"));
    let listing = String::from_utf8(Command::new("ldd").args(programs).output().unwrap().stdout);
    for file in listing.unwrap().split([' ', '\t', '\n', ':']).filter(|word| word.starts_with('/'))
    {
        let copy = folder.join(&file[1..]);
        if !copy.exists() {
            fs::create_dir_all(copy.parent().unwrap()).unwrap();
            fs::copy(file, copy).unwrap();
        }
    }
    Container { root: Root::Folder(folder.to_owned()), ..Container::default() }
}

pub fn lines_after_crash(cluster: &Cluster, model: CrashModel) -> Vec<String> {
    let mut run = cluster.start(1);
    run.until_ms(5_000);
    run.lines();
    run.crash_at_ms(5_001, model);
    run.until_ms(10_000);
    run.lines().to_vec()
}

pub fn obstacle_of(cluster: &Cluster) -> String {
    cluster.run(1).sim.programs().obstacle().expect("the run is unknown").message.clone()
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn this_machine_is_writable_and_never_changes() {
    let container = Container {
        working_dir: Some("/srv/seedbed-test/work".to_owned()),
        ..on_host(vec![volume("/var/lib/seedbed-test/data"), volume("/usr/share")])
    };
    let script = "say $PWD /usr/share/*; test -w /etc/group; echo added >>/etc/group
        say $(tail -n 1 /etc/group); touch /usr/seedbed-test /var/lib/seedbed-test/data/a";
    let run = service(&container, script).run(1);
    assert_eq!(run.lines(), ["/srv/seedbed-test/work /usr/share/*", "added"]);
    assert!(!fs::read_to_string("/etc/group").unwrap().ends_with("added\n"));
    for folder in ["/srv", "/usr", "/var/lib"] {
        assert!(!Path::new(folder).join("seedbed-test").exists());
    }
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn the_root_and_the_volumes_lose_only_unsynced_writes() {
    let container = on_host(vec![
        volume("/data"),
        writable("/memory", MountSource::Tmpfs(TmpfsOptions::default())),
    ]);
    let script = "say /data/* /tmp/*synced /memory/*
        for folder in /data /tmp /memory; do echo >$folder/synced; done; sync
        for folder in /data /tmp; do echo >$folder/unsynced; done";
    let cluster = service(&container, script);
    let all = "/data/synced /data/unsynced /tmp/synced /tmp/unsynced /memory/*";
    assert_eq!(lines_after_crash(&cluster, CrashModel::Process), [all]);
    let synced = "/data/synced /tmp/synced /memory/*";
    assert_eq!(lines_after_crash(&cluster, CrashModel::Strict), [synced]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn removed_and_renamed_files_of_a_root_stay_so() {
    let root = folder_with(&["a/removed", "a/kept", "a/deep/file", "a/changed", "full/file"]);
    let script = "if [ -d /a ]; then
            rm /a/removed; echo new >>/a/changed; mv /a /b; sync; rm /b/kept
        else
            say /b/* $(cat /b/deep/file /b/changed /b/kept); fails rmdir /full; rm -r /full /b
        fi";
    let lines = lines_after_crash(&service(&as_root(root.path()), script), CrashModel::Strict);
    assert_eq!(lines, ["/b/changed /b/deep /b/kept old old new old", "Directory not empty"]);
    assert_eq!(fs::read_to_string(root.path().join("a/changed")).unwrap(), "old\n");
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn no_link_leads_out_of_a_root() {
    let (root, outside) = (folder_with(&[]), folder_with(&["secret"]));
    let name = outside.path().file_name().unwrap();
    symlink(outside.path(), root.path().join("absolute")).unwrap();
    symlink(Path::new("..").join(name), root.path().join("relative")).unwrap();
    symlink("cycle", root.path().join("cycle")).unwrap();
    symlink("/usr/bin/env", root.path().join("program")).unwrap();
    let mut container = as_root(root.path());
    container.mounts = vec![volume("/absolute/one"), volume("/relative/two")];
    let mut cluster = service(&container, "say /absolute/* /relative/*; fails cat /cycle");
    let expected = ["/absolute/one /relative/two", "Too many levels of symbolic links"];
    assert_eq!(cluster.run(1).lines(), expected);
    assert_eq!(fs::read_dir(outside.path()).unwrap().count(), 1);
    assert_eq!(container.list_folder("/absolute"), []);

    for program in ["/program", "env"] {
        cluster.spec.command = vec![program.to_owned()];
        assert!(obstacle_of(&cluster).contains(&format!("`{program}` does not exist in")));
    }
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_volume_starts_with_the_files_of_the_image() {
    let (root, project) = (folder_with(&["app/modules/lib", "app/hidden"]), folder_with(&["main"]));
    let mut container = as_root(root.path());
    container.mounts = vec![volume("/app/modules"), bind("/app", project.path())];
    let run = service(&container, "say /app/* $(cat /app/modules/lib)").run(1);
    assert_eq!(run.lines(), ["/app/main /app/modules old"]);
    let names = Vec::from_iter(container.list_folder("/app").into_iter().map(|entry| entry.name));
    assert_eq!(names, ["main", "modules"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn mounts_give_the_errors_of_linux() {
    let project = folder_with(&["file"]);
    let mut container = on_host(vec![
        volume("/one/two"),
        volume("/one"),
        read_only(volume("/fixed")),
        read_only(bind("/app", project.path())),
        read_only(writable(
            "/run/secrets/key",
            MountSource::Text("text".to_owned(), MountRights::default()),
        )),
        bind("/file", project.path().join("file")),
    ]);
    container.is_read_only = true;
    let script = "cd /one; cat /app/file /run/secrets/key >a; fails ln a two/a; fails rmdir two
        mv a two; say $(cat two/a); echo >/file; mkdir -p /etc
        for file in /fixed/a /app/file /run/secrets/key /a /etc/group; do fails touch $file; done";
    let mut expected = vec!["Invalid cross-device link", "Device or resource busy", "old text"];
    expected.extend(["Read-only file system"; 5]);
    assert_eq!(service(&container, script).run(1).lines(), expected);

    container.mounts.push(volume("/app/missing"));
    assert!(obstacle_of(&service(&container, "")).contains("missing in a read-only mount"));
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_writable_bind_mount_is_a_durable_copy() {
    let project = folder_with(&["data/a", "data/b", "file"]);
    let mounts = ["data", "file", "missing"];
    let mounts = mounts.map(|name| bind(&format!("/{name}"), project.path().join(name)));
    let script = "say $(cat /data/a /data/b /file) /missing/*; echo lost >/data/b
        for file in /data/a /file; do echo new >$file; sync $file; done";
    let lines = lines_after_crash(&service(&on_host(mounts.into()), script), CrashModel::Strict);
    assert_eq!(lines, ["new old new /missing/*"]);
    assert_eq!(fs::read_to_string(project.path().join("file")).unwrap(), "old\n");
    assert!(!project.path().join("missing").exists());
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_file_of_the_root_keeps_its_device_and_its_inode() {
    let script = r#"before=$(stat -c '%d %i' /etc/group); touch /etc/group
        test "$before" = "$(stat -c %d /) $(stat -c %i /etc/group)"; say same"#;
    assert_eq!(service(&Container::default(), script).run(1).lines(), ["same"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_change_of_an_open_file_of_the_root_is_unknown() {
    let cluster = service(&Container::default(), "exec 3</etc/group; echo >>/etc/group");
    assert!(obstacle_of(&cluster).contains("to change an open file"));
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_run_repeats_with_another_copy_of_its_mounts() {
    let digests = [["a", "b", "c/d"], ["c/d", "b", "a"]].map(|files| {
        let project = folder_with(&files);
        let mounts = vec![bind("/copy", project.path()), read_only(bind("/app", project.path()))];
        let script = "ls -RUil --full-time /app /copy; echo >/copy/new";
        let run = service(&on_host(mounts), script).run(1);
        run.lines();
        let file = project.path().join("c/d").display().to_string();
        assert!(run.sim.programs().footprint().program_files.contains(&file));
        run.sim.digest()
    });
    assert_eq!(digests[0], digests[1]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn the_footprint_of_an_image_is_its_digest() {
    let folder = folder_with(&[]);
    let root = Root::Image { folder: folder.path().to_owned(), digest: "sha256:12".to_owned() };
    let footprint = service(&Container { root, ..as_root(folder.path()) }, "")
        .run(1)
        .sim
        .programs()
        .footprint();
    assert_eq!(footprint.settings["the image of n1"], "sha256:12");
    assert!(footprint.files.is_empty(), "{:?}", footprint.files);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_setup_runs_once_and_each_run_has_its_own_copy() {
    let project = folder_with(&["input"]);
    let mut container = on_host(vec![volume("/data"), read_only(bind("/app", project.path()))]);
    container.setup = shell("cat /app/input >/data/file; rm /etc/group");
    let cluster =
        service(&container, "say $(cat /data/file); test ! -e /etc/group; echo run >>/data/file");
    let first = cluster.run(1);
    fs::write(project.path().join("input"), "new").unwrap();
    assert_eq!(cluster.run(2).lines(), ["old"]);
    let mut again = cluster.run(1);
    assert_eq!(again.sim.digest(), first.sim.digest());
    assert!(again.sim.programs().footprint().files.keys().any(|name| name.ends_with("/input")));
    assert_eq!(lines_after_crash(&cluster, CrashModel::Strict), ["old"]);
    assert_eq!(lines_after_crash(&cluster, CrashModel::Process), ["old run"]);

    again.crash_at_ms(86_400_001, CrashModel::Process);
    assert!(again.sim.blank_disk(HOST));
    again.until_ms(86_500_000);
    assert_eq!(again.lines(), ["old"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_setup_that_fails_or_hangs_shows_its_output() {
    for (ending, problem) in [("exit 3", "code 3"), ("sleep 1000", "has not ended after 300s")] {
        let setup = shell(&format!("echo step $((1 + 1)); {ending}"));
        let message = obstacle_of(&service(&Container { setup, ..Container::default() }, ""));
        assert!(message.contains(problem) && message.ends_with("step 2"), "{message}");
    }
}

#[test]
fn foreign_files_and_replaced_programs_need_consent() {
    let mut container = on_host(vec![
        bind("/app", "./src"),
        bind("/usr/src/app", "./missing"),
        bind("/keys", "./src/../.."),
        bind("/etc/../bin/sh", "./build.rs"),
        bind("/usr", "./tests"),
    ]);
    assert_eq!(container.paths_needing_consent(), ["./src/../..", "./build.rs", "./tests"]);
    container.root = Root::Folder("/usr".into());
    assert_eq!(container.paths_needing_consent(), ["/usr", "./src/../.."]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_container_can_raise_its_limits() {
    let limits =
        Container { open_files: Some(9_000), has_unlimited_memlock: true, ..on_host(vec![]) };
    let script = "say $(ulimit -n); ulimit -n 65536; ulimit -c unlimited; ulimit -l unlimited
        say $(sh -c 'ulimit -n'); ulimit -n 65537 || say denied";
    assert_eq!(service(&limits, script).run(1).lines(), ["9000", "65536", "denied"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_run_that_needs_the_raised_limit_is_unknown() {
    for script in ["exec 5000<&0", "for _ in {1..5000}; do exec {copy}<&0; done"] {
        let cluster = service(&on_host(vec![]), &format!("ulimit -n 65536; bash -c '{script}'"));
        assert!(obstacle_of(&cluster).contains("descriptors in one process"));
    }
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn proc_lists_the_mounts() {
    let memory = read_only(writable("/data/memory", MountSource::Tmpfs(TmpfsOptions::default())));
    let script = "say $(grep /data /proc/mounts); say $(df --output=fstype,target /data/memory)";
    let run = service(&on_host(vec![volume("/data"), memory]), script).run(1);
    let mounts = "/dev/root /data ext4 rw 0 0 tmpfs /data/memory tmpfs ro 0 0";
    assert_eq!(run.lines(), [mounts, "Type Mounted on tmpfs /data/memory"]);
}
