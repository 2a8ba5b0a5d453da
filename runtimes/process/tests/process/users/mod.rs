//! Simulated users, and the owners of files.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;

use seedbed_linux::owners::{FileOwners, Ownership};
use seedbed_process::{Container, Mount, MountRights, MountSource, Root, TmpfsOptions};
use seedbed_sim::CrashModel;
use seedbed_sim::disk::FileOwner;

use crate::containers::{as_root, folder_with, lines_after_crash, obstacle_of};
use crate::containers::{on_host, service, volume};
use crate::host::Cluster;

fn service_as(user: &str, container: &Container, script: &str) -> Cluster {
    let mut cluster = service(container, script);
    cluster.spec.user = Some(user.to_owned());
    cluster
}

#[test]
#[ignore = "needs user namespaces and Python"]
fn random_calls_have_the_results_of_linux() {
    let expected = Vec::from_iter(include_str!("calls.txt").lines().map(|line| &line[2..]));
    for folder in ["/data", "/dev/shm"] {
        let mut cluster = service_as("0", &on_host(vec![volume("/data")]), "");
        let rounds = expected.len().to_string();
        let command = ["/usr/bin/python3", "-c", include_str!("calls.py"), folder, &rounds];
        cluster.spec.command = command.map(str::to_owned).into();
        assert_eq!(cluster.run(1).lines(), expected, "{folder}");
    }
}

#[test]
#[ignore = "needs user namespaces and util-linux"]
fn the_usual_tools_drop_privileges() {
    let script = "PATH=$PATH:/usr/sbin:/sbin
        say $(id -u) $(setpriv -d | grep -c 'bounding set:.*setuid')
        say $(setpriv --reuid 5 --regid 6 --groups 7 --nnp --bounding-set=-all id -G)
        say $(chroot --userspec 8:9 / id -u) $(runuser -u daemon -- id -un)
        say $(su -s /bin/sh -c 'id -un' daemon) $(cut -d : -f 2 /etc/shadow | uniq | wc -l)
        chown 5 /dev/stdout; fails setpriv --reuid 5 setpriv --reuid 0 true";
    let run = service_as("0", &Container::default(), script).run(1);
    assert_eq!(run.lines(), ["0 1", "6 7", "8 daemon", "daemon 1", "Operation not permitted"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn an_owner_is_durable_after_a_sync() {
    let script = "cd /data; if [ -e synced ]; then say $(stat -c %u:%g synced late); exit; fi
        touch synced late; chown 5:6 synced; sync; sleep 4; chown 7 late; sleep 100";
    let cluster = service_as("0", &on_host(vec![volume("/data")]), script);
    assert_eq!(lines_after_crash(&cluster, CrashModel::Process), ["5:6 7:0"]);
    assert_eq!(lines_after_crash(&cluster, CrashModel::Strict), ["5:6 0:0"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn an_image_decides_what_its_user_may_do() {
    let folder = folder_with(&["etc/secret", "data/file"]);
    as_root(folder.path());
    fs::write(folder.path().join("etc/passwd"), "app:x:70:71::/home/app:/bin/sh\n").unwrap();
    fs::write(folder.path().join("etc/group"), "staff:x:50:other,app\n").unwrap();
    fs::set_permissions(folder.path(), Permissions::from_mode(0o755)).unwrap();
    fs::copy("/bin/cat", folder.path().join("bin/root-cat")).unwrap();
    let mut owners = FileOwners::default();
    for (path, group, mode) in
        [("/data", 50, 0o40770), ("/etc/secret", 0, 0o100600), ("/bin/root-cat", 0, 0o104755)]
    {
        owners.insert(Path::new(path), 0, Ownership { owner: FileOwner { user: 0, group }, mode });
    }
    let root = Root::Image { folder: folder.path().to_owned(), digest: "test".to_owned() };
    let container = Container { root, ..on_host(vec![volume("/data"), volume("/new")]) };
    let script = "say $HOME $(root-cat /etc/secret); fails cat /etc/secret
        fails sh -c ': >/new/file'; fails rm -f /data/file";
    let as_user = |user| {
        let mut cluster = service_as(user, &container, script);
        cluster.spec.owners = Some(Arc::new(owners.clone()));
        cluster
    };
    let (denied, removed) = ("Permission denied", "no error: rm -f /data/file");
    assert_eq!(as_user("app").run(1).lines(), ["/home/app old", denied, denied, removed]);
    assert_eq!(as_user("70:71").run(1).lines(), ["/home/app old", denied, denied, denied]);
    assert_eq!(as_user("9:staff").run(1).lines(), ["/ old", denied, denied, removed]);
    assert!(obstacle_of(&as_user("ap")).contains("/etc/passwd lacks `ap`"));
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_tmpfs_with_an_owner_takes_its_mode_from_the_image() {
    let folder = folder_with(&["closed/file", "plain/file"]);
    as_root(folder.path());
    fs::set_permissions(folder.path(), Permissions::from_mode(0o755)).unwrap();
    let mut owners = FileOwners::default();
    owners.insert(Path::new("/closed"), 0, Ownership { owner: FileOwner::ROOT, mode: 0o40751 });
    let tmpfs = |target: &str, owner: Option<&str>| {
        let rights = MountRights { mode: None, owner: owner.map(str::to_owned) };
        let source = MountSource::Tmpfs(TmpfsOptions { rights, ..TmpfsOptions::default() });
        Mount { target: target.to_owned(), source, is_read_only: false }
    };
    let root = Root::Image { folder: folder.path().to_owned(), digest: "test".to_owned() };
    let mounts = vec![tmpfs("/closed", Some("0")), tmpfs("/new", Some("0")), tmpfs("/plain", None)];
    let script = ": >/new/a; : >/plain/a; fails sh -c ': >/closed/a'";
    let mut cluster = service_as("7", &Container { root, ..on_host(mounts) }, script);
    cluster.spec.owners = Some(Arc::new(owners));
    assert_eq!(cluster.run(1).lines(), ["Permission denied"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_privilege_that_is_not_simulated_makes_the_run_unknown() {
    let as_user = |user| service_as(user, &Container::default(), "fails mknod /tmp/null c 1 3");
    assert!(obstacle_of(&as_user("0")).contains("a new device file"));
    assert_eq!(as_user("5").run(1).lines(), ["Operation not permitted"]);
}
