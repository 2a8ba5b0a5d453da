//! The checks of the options.

use std::collections::BTreeSet;

use seedbed_common::OptionsError;
use seedbed_common::words::list;
use seedbed_format::names::suggest;

use super::params::{ApplicationParams, Dependency, ServiceParams};
use super::test_commands::{PREFIXES, is_test_command};

const NO_PROGRAM: &str = "`command` must name a program";

pub(super) fn check(params: &ApplicationParams) -> Result<(), OptionsError> {
    for (name, service) in &params.services {
        check_service(params, service).map_err(|error| error.inside(name).inside("services"))?;
    }
    check_order(params)
}

fn check_service(params: &ApplicationParams, service: &ServiceParams) -> Result<(), OptionsError> {
    if service.command.is_empty() {
        return Err(OptionsError::new("command", NO_PROGRAM));
    }
    if service.healthcheck.as_ref().is_some_and(|check| check.command.is_empty()) {
        return Err(OptionsError::new("healthcheck", NO_PROGRAM));
    }
    if let Some(index) = service.test_commands.iter().position(|path| !is_test_command(path)) {
        let prefixes = list(PREFIXES.map(|(prefix, _)| prefix));
        let problem =
            format!("write `TEMPLATE/NAME`, where the name begins with one of {prefixes}");
        return Err(OptionsError::new(format!("test_commands[{index}]"), problem));
    }
    service.check_files()?;
    for (name, state) in &service.depends_on {
        let problem = match params.services.get(name) {
            None => {
                let help = suggest(name, params.services.keys().map(String::as_str));
                format!("unknown service `{name}`; {}", help.unwrap_or_default())
            }
            Some(other) if other.driver && !service.driver => {
                format!("`{name}` is a driver, and starts last; only a driver can depend on it")
            }
            Some(other) if *state == Dependency::Healthy && other.healthcheck.is_none() => {
                format!("`{name}` needs a `healthcheck` to become healthy")
            }
            Some(_) => continue,
        };
        return Err(OptionsError::new(format!("depends_on.{name}"), problem));
    }
    Ok(())
}

fn check_order(params: &ApplicationParams) -> Result<(), OptionsError> {
    let mut waiting = BTreeSet::from_iter(params.services.keys());
    while let Some(&first) = waiting.first() {
        let startable = waiting.iter().copied().find(|name| {
            params.services[*name].depends_on.keys().all(|other| !waiting.contains(other))
        });
        let Some(name) = startable else {
            let problem = format!("`depends_on` has a cycle, which blocks {}", list(&waiting));
            return Err(OptionsError::new(format!("services.{first}.depends_on"), problem));
        };
        waiting.remove(name);
    }
    Ok(())
}
