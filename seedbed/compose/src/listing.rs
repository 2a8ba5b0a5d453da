//! Lists all that an application would run and mount, for the user's consent.
//!
//! The list hides no text of the project, because any of it can run code. A value from the shell or
//! from a file of variables appears as its reference.

use seedbed_commands::text::{shell_path, shell_word};

use crate::secrets::describe_origin;
use crate::translate::{Application, HOST_ROOT, Host, MountSource};

pub(crate) fn describe(application: &Application) -> String {
    let mut text = String::new();
    for (hosts, version) in [(&application.old_hosts, " (old version)"), (&application.hosts, "")] {
        for host in hosts {
            text += &describe_host(host, version);
        }
    }
    text += "  and any test commands that their files have in /opt/antithesis/test/v1\n";
    if let Some(machine) = application.plan.params.get("process").filter(|set| !set.is_null()) {
        text += &format!("  each on the simulated machine {machine}\n");
    }
    if !application.imports.is_empty() {
        text += "  with these values of yours\n";
    }
    for (key, import) in &application.imports {
        text += &format!("    {key}, from {}\n", describe_origin(&import.from).escape_debug());
    }
    text
}

fn describe_host(host: &Host, version: &str) -> String {
    let service = &host.params;
    let root = if service.root == HOST_ROOT { "this machine" } else { &service.root };
    let mut text = format!("  {}{version}, with the files of {}\n", host.name, root.escape_debug());
    // A line break in a value must not look like the next entry.
    let mut add = |label: &str, value: String| {
        text += &format!("    {label:8}{}\n", value.replace('\n', "\\n"));
    };
    if !service.setup.is_empty() {
        add("setup", join(&service.setup));
    }
    add("runs", join(&service.command));
    if let Some(check) = &service.healthcheck {
        add("health", join(&check.command));
    }
    for command in &service.test_commands {
        add("test", shell_word(command));
    }

    for (label, value) in
        [("as", &service.user), ("in", &service.working_dir), ("named", &service.hostname)]
    {
        if let Some(value) = value {
            add(label, shell_word(value));
        }
    }
    if let Some(client) = &service.client {
        add("client", client.to_string());
    }
    for mount in &service.mounts {
        let source = match &mount.source {
            Some(MountSource::Bind(path)) if mount.is_read_only => shell_path(path),
            Some(MountSource::Bind(path)) => format!("a copy of {}", shell_path(path)),
            Some(MountSource::Content(text)) => format!("the text {}", shell_word(text)),
            Some(MountSource::Tmpfs(_)) => "a tmpfs".to_owned(),
            Some(MountSource::Volume(_)) | None => "a new volume".to_owned(),
        };
        add("mounts", format!("{source} at {}", mount.target));
    }
    for (name, value) in &service.environment {
        add("sets", format!("{name}={}", shell_word(value)));
    }
    text
}

fn join(command: &[String]) -> String {
    Vec::from_iter(command.iter().map(|word| shell_word(word))).join(" ")
}
