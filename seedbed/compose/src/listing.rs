//! Lists all that an application would run and mount, for the user's consent.

use seedbed_commands::text::{shell_path, shell_word};

use crate::translate::{Application, HOST_ROOT, Host, MountSource};

/// The list hides the value of a variable whose name has one of these parts.
const SECRET_NAMES: [&str; 5] = ["PASS", "SECRET", "TOKEN", "KEY", "CREDENTIAL"];

pub(crate) fn describe(application: &Application) -> String {
    application.hosts.iter().map(describe_host).collect()
}

fn describe_host(host: &Host) -> String {
    let service = &host.params;
    let root = if service.root == HOST_ROOT { "this machine" } else { &service.root };
    let mut text = format!("  {}, with the files of {}\n", host.name, root.escape_debug());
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
    for mount in &service.mounts {
        let source = match &mount.source {
            Some(MountSource::Bind(path)) if mount.is_read_only => shell_path(path),
            Some(MountSource::Bind(path)) => format!("a copy of {}", shell_path(path)),
            Some(MountSource::Content(_)) => "a secret or config".to_owned(),
            Some(MountSource::Tmpfs(_)) => "a tmpfs".to_owned(),
            Some(MountSource::Volume(_)) | None => "a new volume".to_owned(),
        };
        add("mounts", format!("{source} at {}", mount.target));
    }
    for (name, value) in &service.environment {
        let is_secret = SECRET_NAMES.iter().any(|part| name.to_uppercase().contains(part));
        let is_url_with_login = value.split_once("://").is_some_and(|(_, rest)| rest.contains('@'));
        let value =
            if is_secret || is_url_with_login { "(hidden)".to_owned() } else { shell_word(value) };
        add("sets", format!("{name}={value}"));
    }
    text
}

fn join(command: &[String]) -> String {
    Vec::from_iter(command.iter().map(|word| shell_word(word))).join(" ")
}
