//! Each Compose key on which a result can depend is either simulated or rejected.

use super::*;
use crate::programs::compose::{TEST, folder_with};

/// `as ID COMMAND` runs a command as another user, and `fails TEXT COMMAND` expects that error.
const HELPERS: &str = r#"
as() { setpriv --reuid "$1" --regid "$1" --clear-groups "${@:2}"; }
fails() { ! "${@:2}" 2>/dev/shm/error && grep "$1" /dev/shm/error; }
"#;

/// Runs a script in a driver with these keys. `top` has further sections of the file.
fn run_script(keys: &str, top: &str, script: &str) -> CommandOutput {
    let folder = folder_with(&format!(
        "x-seedbed: {{faults: {{kinds: []}}}}
services:
  a: {{command: bash -ex /a.sh, volumes: [./a.sh:/a.sh:ro], x-seedbed: {{driver: true}}, {keys}}}
{top}"
    ));
    folder.write("a.sh", format!("{HELPERS}{script}"));
    folder.run(&format!("{TEST} --trust"))
}

/// Translates a file whose service `a` has these keys.
fn dry_run(keys: &str, top: &str, flags: &str) -> CommandOutput {
    let folder = TestDir::new();
    folder.write("compose.yaml", format!("services: {{a: {{command: a, {keys}}}}}\n{top}"));
    folder.write(".env", "OWNER=47110815");
    folder.run(&format!("test --root host --dry-run {flags}"))
}

fn scenario_of(keys: &str, top: &str) -> Value {
    let output = dry_run(keys, top, "");
    assert_says(&output, 0, &[]);
    serde_json::from_str(&output.stdout).unwrap()
}

#[test]
fn a_key_that_can_matter_is_rejected_until_it_is_ignored() {
    let network = |settings: &str| format!("networks: {{default: {{{settings}}}}}");
    let none = String::new;
    for (name, keys, top) in [
        ("tty", "tty: true", none()),
        ("platform", "platform: linux/arm64", none()),
        ("runtime", "runtime: runsc", none()),
        ("cgroup", "cgroup: host", none()),
        ("cgroup_parent", "cgroup_parent: small", none()),
        ("userns_mode", "userns_mode: keep-id", none()),
        ("logging", "logging: {driver: fluentd}", none()),
        ("extra_hosts", "extra_hosts: {machine: host-gateway}", none()),
        ("security_opt", "security_opt: [seccomp=disable-sync.json]", none()),
        ("security_opt", "security_opt: [systempaths=unconfined]", none()),
        ("ulimits", "ulimits: {fsize: 1000000}", none()),
        ("ulimits", "ulimits: {stack: -1}", none()),
        ("ulimits", "ulimits: {memlock: 65536}", none()),
        ("tmpfs-options", "tmpfs: '/a:nr_inodes=5'", none()),
        ("tmpfs-options", "tmpfs: '/a:size=1%'", none()),
        (
            "recursive",
            "volumes: [{type: bind, source: ., target: /a, bind: {recursive: writable}}]",
            none(),
        ),
        ("driver_opts", "networks: {default: {driver_opts: {a: b}}}", none()),
        ("use_service_name_alias", "networks: {default: {use_service_name_alias: false}}", none()),
        ("driver", "volumes: ['v:/v']", "volumes: {v: {driver: nfs}}".to_owned()),
        ("driver", "", network("driver: macvlan")),
        ("name", "", network("external: true, name: host")),
        ("enable_ipv4", "", network("enable_ipv4: false")),
        ("driver_opts", "", network("driver_opts: {com.docker.network.bridge.enable_icc: 0}")),
        ("jobs", "", "jobs: {j: {triggers: {schedule: ['* * * * *']}}}".to_owned()),
        ("tomorrow", "tomorrow: 1", none()),
        ("tomorrow", "", "tomorrow: 1".to_owned()),
        ("tomorrow", "depends_on: {b: {required: false, tomorrow: 1}}", none()),
        ("tomorrow", "env_file: [{path: .env, tomorrow: 1}]", none()),
    ] {
        let flag = format!("--ignore {name}");
        assert_says(&dry_run(keys, &top, ""), 3, &[&flag]);
        assert_says(&dry_run(keys, &top, &flag), 0, &[]);
    }
}

#[test]
fn a_key_that_cannot_matter_gets_a_note() {
    let keys = "platform: linux/amd64, runtime: runc, userns_mode: host, cpu_shares: 5, \
        logging: {driver: local}, security_opt: ['seccomp:unconfined', no-new-privileges], \
        ulimits: {nproc: 65535, core: 0, fsize: -1}, configs: [{source: c, mode: 0400}]";
    let top = "configs: {c: {file: .env}}\nnetworks: {default: {driver: bridge}}";
    let output = dry_run(keys, top, "");
    let noted = ["platform", "cpu_shares", "logging", "security_opt", "ulimits", "mode", "driver"];
    assert_says(&output, 0, &["\"no_new_privileges\": true"]);
    for key in noted {
        assert!(output.stderr.contains(&format!("`{key}`")), "{key}: {}", output.stderr);
    }
}

#[test]
fn modes_and_owners_have_the_notations_of_compose() {
    let rights_with = |user: &str, fields: &str| {
        let keys = format!("user: '{user}', configs: [{{source: c, {fields}}}]");
        let scenario = scenario_of(&keys, "configs: {c: {content: text}}");
        let mount = &scenario["params"]["services"]["a"]["mounts"][0];
        [&mount["mode"], &mount["owner"]].map(|text| text.as_str().unwrap().to_owned())
    };
    assert_eq!(rights_with("7", ""), ["0444", "0:0"]);
    assert_eq!(rights_with("", "mode: 0440, gid: '5'"), ["0440", "0:5"]);
    assert_eq!(rights_with("", "mode: '440', uid: $OWNER"), ["0440", "${env.OWNER}:0"]);
    assert_eq!(rights_with("7", "mode: '0o440', uid: '5'"), ["0440", "7"]);
    assert_eq!(rights_with("", "mode: 440"), ["0670", "0:0"]);
    assert_eq!(scenario_of("umask: '77'", "")["params"]["services"]["a"]["umask"], "0115");
    assert_says(&dry_run("umask: '089'", "", ""), 3, &["expected an octal number"]);
}

#[test]
fn the_lowest_limit_on_cpu_decides_the_cores() {
    for (keys, cores) in [
        ("cpus: 0.5", 1),
        ("cpus: 8, cpuset: '0-1,5'", 3),
        ("cpu_quota: 250000", 3),
        ("cpu_quota: 200000, cpu_period: 50000", 4),
        ("cpus: 0, deploy: {resources: {limits: {cpus: '1.5'}}}", 2),
    ] {
        let scenario = scenario_of(keys, "");
        assert_eq!(scenario["hosts"][1]["params"], json!({"process": {"cpus": cores}}), "{keys}");
    }
}

#[test]
fn a_missing_source_is_an_error_if_docker_may_not_create_it() {
    let keys = "volumes: [{type: bind, source: ./b, target: /b, bind: {create_host_path: false}}]";
    assert_says(&dry_run(keys, "", ""), 3, &["no such file or folder"]);
    assert_says(&dry_run(&keys.replace("./b", "."), "", ""), 0, &[]);
}

#[test]
#[ignore = "needs python3"]
fn no_new_privileges_keeps_the_user_of_a_set_user_id_program() {
    for (value, user) in [("true", 4711), ("false", 0)] {
        let keys = format!("security_opt: ['no-new-privileges:{value}']");
        let script = format!("cp /usr/bin/id /id; chmod 4755 /id; [ $(as 4711 /id -u) = {user} ]");
        assert_says(&run_script(&keys, "", &script), 0, &[]);
    }
}

#[test]
#[ignore = "needs python3"]
fn a_tmpfs_has_the_options_of_docker() {
    let keys = "shm_size: 1m, tmpfs: [/plain, '/code:exec', '/any:noexec,exec,suid', \
        '/own:uid=7,gid=8,mode=750']";
    let script = r#"
        for folder in plain code any; do install -m 4755 /usr/bin/id /$folder; done
        fails 'Permission denied' /plain/id
        fails 'failed to map' /lib64/ld-linux-x86-64.so.2 /plain/id
        [ $(as 7 /code/id -u) = 7 ]; [ $(as 7 /any/id -u) = 0 ]
        grep '/plain tmpfs rw,nosuid,noexec ' /proc/mounts
        [ "$(stat -c %a:%u:%g /plain /own | xargs)" = '1777:0:0 750:7:8' ]
        as 7 touch /own/a; fails 'Permission denied' as 8 touch /own/b
        head -c 900K /dev/zero >/dev/shm/fits
        ! head -c 200K /dev/zero >/dev/shm/large || exit 1"#;
    assert_says(&run_script(keys, "", script), 0, &[]);
}

#[test]
#[ignore = "needs python3"]
fn an_inline_config_has_its_mode_and_its_owner() {
    let top = "configs: {c: {content: \"#!/bin/sh\\nexit 0\\n\"}}";
    let keys = "configs: [c, {source: c, target: /run.sh, mode: '0755'}, \
        {source: c, target: /key, mode: 0600, uid: '7', gid: '8'}]";
    let script = r#"
        [ "$(stat -c %a:%u:%g /c /key | xargs)" = '444:0:0 600:7:8' ]
        as 9 /run.sh; fails 'Permission denied' /c
        as 9 cat /c; fails 'Permission denied' as 9 cp /run.sh /c
        as 7 cp /c /key; fails 'Permission denied' as 8 cat /key
        chown 8 /key; as 8 cat /key"#;
    assert_says(&run_script(keys, top, script), 0, &[]);
    let unmarked = run_script("configs: [c], entrypoint: /c", top, "");
    assert_says(&unmarked, 5, &["/c is not an executable file", "mode: \"0755\""]);
}

#[test]
#[ignore = "needs python3"]
fn a_service_sees_its_umask_and_its_cores() {
    let script = ": >/new; [ $(stat -c %a /new) = 600 ]; [ $(nproc) = 3 ]";
    assert_says(&run_script("umask: '0077', cpus: 2.5", "", script), 0, &[]);
}

/// `web` needs the file that `extra` writes last, so it fails if it starts too early.
fn test_dependency(extra: &str, condition: &str, is_required: bool) -> CommandOutput {
    let folder = folder_with(&format!(
        "x-seedbed: {{faults: {{kinds: [crash], times: [2, 2], during: 2s}}}}
volumes: {{v: }}
services:
  extra: {{volumes: ['v:/v'], {extra}}}
  web:
    command: sh -ec 'test -e /v/tried; sync; exec sleep infinity'
    volumes: ['v:/v']
    healthcheck: {{test: 'true', interval: 1s}}
    depends_on: {{extra: {{condition: {condition}, required: {is_required}}}}}"
    ));
    folder.run(&format!("{TEST} --trust"))
}

#[test]
#[ignore = "needs python3"]
fn a_service_starts_after_an_optional_dependency_has_failed() {
    let service = |end: &str, check: &str| {
        format!(
            "command: sh -c 'sleep 3; touch /v/tried; {end}', \
             healthcheck: {{test: '{check}', interval: 2s}}"
        )
    };
    let (healthy, completed) = ("service_healthy", "service_completed_successfully");
    let remark = "`required: false` failed to start";
    for (extra, condition, code) in [
        (service("sleep infinity", "false"), healthy, 5),
        (service("exit 1", "false"), healthy, 100),
        (service("exit 1", "false") + ", restart: always", healthy, 100),
        ("command: sh -c 'sleep 3; touch /v/tried; exit 1'".to_owned(), completed, 100),
    ] {
        assert_says(&test_dependency(&extra, condition, false), 0, &[remark]);
        assert_says(&test_dependency(&extra, condition, true), code, &[]);
    }

    let working = test_dependency(&service("sleep infinity", "test -e /v/tried"), healthy, false);
    assert_says(&working, 0, &[]);
    assert!(!working.stdout.contains(remark), "{}", working.stdout);
    // Once it has been healthy, it is tested like any other service.
    let short_lived = service("sleep 2; exit 1", "test -e /v/tried");
    assert_says(&test_dependency(&short_lived, healthy, false), 100, &["keeps-running"]);
}
