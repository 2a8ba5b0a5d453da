//! The options of the protocol.

use std::collections::BTreeMap;

use seedbed_common::units::Nanos;
use seedbed_common::{Schema, options};
use seedbed_images::ImageError;
use seedbed_process::{ProcessOptions, ProcessSpec};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::files::{MountParams, RootName};

options! {
    /// The options of `application`.
    pub(crate) struct ApplicationParams {
        /// The services by name. Each runs on the host with that name in `names`.
        #[nested(services_schema)]
        pub(crate) services: BTreeMap<String, ServiceParams> = BTreeMap::new(),
        /// The time that all services may need for their first start. The first `interval` and the
        /// `start_period` of each health check extend it.
        #[range("1ms..4h", usual = "1s..1h")]
        pub(crate) startup: Nanos = Nanos::from_secs(300),
        /// The longest wait for a program's report that setup is complete, once all services are
        /// up. The default is 30 s with test commands, and otherwise 0.
        #[range("0s..4h", usual = "0s..1h")]
        pub(crate) setup_wait: Option<Nanos> = None,
        /// The time that drivers and test commands may need while no fault is active.
        #[range("1ms..4h", usual = "1s..1h")]
        pub(crate) driver_timeout: Nanos = Nanos::from_secs(300),
        /// The time that services may need to be up again, after the faults and the drivers. The
        /// longest `start_period` of a health check extends it.
        #[range("1ms..4h", usual = "1s..1h")]
        pub(crate) recovery: Nanos = Nanos::from_secs(120),
        /// The simulated machine of each service.
        #[nested(ProcessOptions::schema)]
        pub(crate) process: ProcessOptions = ProcessOptions::default(),
    }
}

fn services_schema() -> Schema {
    json!({ "additionalProperties": ServiceParams::schema() })
}

options! {
    /// One service. Its texts are not templates.
    pub(crate) struct ServiceParams {
        /// The program and its arguments.
        pub(crate) command: Vec<String> = Vec::new(),
        /// The environment variables, by name.
        pub(crate) environment: BTreeMap<String, String> = BTreeMap::new(),
        /// The place of its programs: `host`, `./FOLDER`, `oci:FOLDER:TAG`, `oci-archive:FILE` or
        /// `docker-archive:FILE`.
        pub(crate) root: RootName = RootName::Host,
        /// Whether it can write only to its mounts.
        pub(crate) read_only: bool = false,
        /// Each has a `target`, and perhaps `read_only` and one of `volume`, `bind`, `tmpfs` and
        /// `content`.
        pub(crate) mounts: Vec<MountParams> = Vec::new(),
        /// The working directory; `/` by default.
        pub(crate) working_dir: Option<String> = None,
        /// `USER` or `USER:GROUP`, by name or number. The default is that of the image, or root.
        pub(crate) user: Option<String> = None,
        /// Raises the soft limit of open files that its programs read.
        #[range("0..1048576", usual = "4096..1048576")]
        pub(crate) nofile: Option<u64> = None,
        /// Whether its programs have no limit of locked memory, instead of 8 MiB.
        pub(crate) unlimited_memlock: bool = false,
        /// A command that prepares the disk, such as `initdb`. It runs once for all seeds.
        pub(crate) setup: Vec<String> = Vec::new(),
        /// A command that exits with 0 if the service works.
        #[nested(HealthCheck::schema)]
        pub(crate) healthcheck: Option<HealthCheck> = None,
        /// The first start waits until these services are `started`, `healthy` or `completed`.
        pub(crate) depends_on: BTreeMap<String, Dependency> = BTreeMap::new(),
        /// Whether the program starts again after an exit: `no`, `on-failure` or `always`.
        pub(crate) restart: RestartPolicy = RestartPolicy::No,
        /// The most restarts after exits.
        #[range("0..1000000", usual = "0..1000")]
        pub(crate) restarts_max: Option<u32> = None,
        /// The name that the program gets from `gethostname`. Defaults to that of the service.
        pub(crate) hostname: Option<String> = None,
        /// Whether the program is the test. It runs once, and must exit with 0.
        pub(crate) driver: bool = false,
        /// Whether the program prepares the application, and then exits with 0. By default, an
        /// early exit with 0 can show that.
        pub(crate) job: Option<bool> = None,
        /// The paths of its test commands, each as `FOLDER/TEMPLATE/NAME`.
        pub(crate) test_commands: Vec<String> = Vec::new(),
    }
}

options! {
    /// A health check. The defaults are those of Docker.
    pub(crate) struct HealthCheck {
        /// The program and its arguments.
        pub(crate) command: Vec<String> = Vec::new(),
        /// The time before the first check, and between two checks.
        #[range("1ms..24h", usual = "100ms..1h")]
        pub(crate) interval: Nanos = Nanos::from_secs(30),
        /// A check that takes longer is killed, and has failed.
        #[range("1ms..24h", usual = "100ms..1h")]
        pub(crate) timeout: Nanos = Nanos::from_secs(30),
        /// The service is unhealthy after this many failures in a row.
        #[range("1..1000000", usual = "1..10000")]
        pub(crate) retries: u32 = 3,
        /// Failures do not count for this long after a start.
        #[range("0s..24h", usual = "0s..1h")]
        pub(crate) start_period: Nanos = Nanos::ZERO,
        /// It replaces `interval` during `start_period`.
        #[range("1ms..24h", usual = "100ms..1h")]
        pub(crate) start_interval: Nanos = Nanos::from_secs(5),
    }
}

/// The state of another service for which a first start waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Dependency {
    Started,
    Healthy,
    /// It has exited with 0.
    Completed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum RestartPolicy {
    No,
    OnFailure,
    Always,
}

impl ApplicationParams {
    /// Whether another service waits for this state of the service `name`.
    pub(super) fn is_awaited(&self, name: &str, state: Dependency) -> bool {
        self.services.values().any(|other| other.depends_on.get(name) == Some(&state))
    }

    /// Whether the options say that a service, which is not a driver, ends by itself.
    pub(super) fn is_job(&self, name: &str) -> bool {
        let service = &self.services[name];
        !service.driver
            && (service.job == Some(true) || self.is_awaited(name, Dependency::Completed))
    }

    pub(super) fn has_driver(&self) -> bool {
        self.services.values().any(|service| service.driver)
    }

    pub(super) fn has_test_commands(&self) -> bool {
        self.services.values().any(|service| !service.test_commands.is_empty())
    }
}

impl ServiceParams {
    /// The programs that run before or beside the main one.
    pub(super) fn tools(&self) -> impl Iterator<Item = &String> {
        let check = self.healthcheck.iter().filter_map(|check| check.command.first());
        check.chain(&self.test_commands).chain(self.setup.first())
    }

    pub(super) fn process_spec(&self, options: &ProcessOptions) -> Result<ProcessSpec, ImageError> {
        let image = self.load_image()?;
        let user = self.user.clone().or_else(|| image.as_ref()?.config.user.clone());
        Ok(ProcessSpec {
            container: Some(self.container(image.as_deref())),
            user: Some(user.unwrap_or_else(|| "0".to_owned())),
            owners: image.map(|image| image.owners.clone()),
            command: self.command.clone(),
            environment: self.environment.clone(),
            options: options.clone(),
            has_disk: true,
            logs_stdout: true,
            host_name: self.hostname.clone(),
            reads_sdk_output: true,
            tools: self.tools().cloned().collect(),
            ..ProcessSpec::default()
        })
    }
}
