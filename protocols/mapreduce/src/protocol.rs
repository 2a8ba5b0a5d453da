//! MapReduce as the simulator sees it: its checks, roles, fault tolerance, inputs and outputs. Most
//! of these come from the embedded file system.

use seedbed_common::filter::FILTER_PREFIX;
use seedbed_common::generate::{Declaration, between, json, one_of};
use seedbed_common::parts::heartbeat::check_interval;
use seedbed_common::parts::heartbeat::check_margin;
use seedbed_common::{
    Backlog, CLIENTS_FINISHED, Circumstance, Contract, Exemption, FileRange, Flow, Guarantee,
    HostInfo, InitialFile, InputFile, OptionsError, Picture, Properties, Protocol, ProtocolInfo,
    RoleKind, Status, Waiver, default_contract,
};
use seedbed_services::files::{self, FileSystem};
use seedbed_services::jobs::{JOBS_ENDED, JOBS_OVER};
use seedbed_sim::{Milestone, NodeId, Rng, View};

use crate::bugs::BUGS;
use crate::defaults::scenario_defaults;
use crate::jobs::JobSet;
use crate::message::FILES;
use crate::node::{COORDINATOR, MapReduce, WORKER};
use crate::params::MapReduceParams;
use crate::worker::BytesTransferred;
use crate::{generated, invariants, measures};

/// The options in which the hosts of one cluster may differ.
const MIXABLE_OPTIONS: [&str; 12] = [
    "map_slots",
    "reduce_slots",
    "heartbeat",
    "worker_timeout",
    "backup_after",
    "reduce_after",
    "fetches",
    "fetch_batch",
    "fetch_timeout",
    "map_rate",
    "reduce_rate",
    "piece",
];

impl<F: FileSystem, J: JobSet> Protocol for MapReduce<F, J> {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: || {
            let mut schema = MapReduceParams::<()>::schema();
            schema["properties"]["files"]["properties"] = (F::INFO.options)()["properties"].take();
            schema
        },
        bugs: BUGS,
        roles: &[
            (COORDINATOR, "assigns tasks; exactly one host"),
            (WORKER, "runs tasks and stores map output"),
        ],
        takes_inputs: true,
        main_measures: Some(&["job_time_ns", "map_runs"]),
        defaults: scenario_defaults,
        ..ProtocolInfo::new(F::MAPREDUCE.0, F::MAPREDUCE.1)
    };

    fn properties(params: &Self::Params) -> Properties<Self> {
        let file_params = F::embedded_params(&params.files, COORDINATOR);
        let files = F::properties(&file_params).lift(FILES, MapReduce::files);
        let mut invariants = invariants::all(params.max_attempts.is_some());
        invariants.extend(files.invariants);
        let mut milestones = vec![
            Milestone::reported("attempt-lost", "a worker has failed while it ran a task"),
            Milestone::reported(
                "attempt-timed-out",
                "an attempt has made no progress for too long",
            ),
            Milestone::reported("job-failed", "a task has used up its attempts"),
            Milestone::reported("backup-started", "a slow task has got a backup attempt"),
            Milestone::reported("job-resumed", "a restarted coordinator has resumed a job"),
            invariants::output_compared(),
        ];
        milestones.extend(files.milestones);
        let flows = vec![
            Flow { name: "input", moved: |host: &Self| host.transferred().input },
            Flow { name: "shuffle", moved: |host: &Self| host.transferred().shuffle },
            Flow { name: "output", moved: |host: &Self| host.transferred().output },
        ];
        Properties {
            invariants,
            milestones,
            measures: measures::all(),
            flows,
            ..Properties::default()
        }
    }

    fn contract(params: &Self::Params, hosts: usize) -> Contract {
        let files = F::contract(&params.files, hosts);
        let margin =
            check_margin("heartbeat", params.heartbeat, "`worker_timeout`", params.worker_timeout);
        let detection = 2 * params.worker_timeout.duration();
        let mut waivers = Vec::new();
        if params.backup_after.is_none() {
            let reason = "without backup tasks, a worker with a hung disk keeps its task for ever";
            waivers.push(Waiver::new(CLIENTS_FINISHED, reason).when(Circumstance::CoreOnly));
        }
        let mut guarantees = Guarantee::all([JOBS_OVER]);
        // Any attempt can time out or crash, if only because its host is slow. The invariant
        // `failures-justified` checks that enough of them have.
        if params.max_attempts.is_some() {
            guarantees.push(Guarantee::new(JOBS_ENDED));
            waivers.push(Waiver::new(JOBS_OVER, "with `max_attempts`, a job may fail"));
        }
        // A hung attempt times out, and its task may then avoid the only free worker for as long.
        let retry_after = 2 * params.task_timeout.unwrap_or_default().duration();
        let backup_after = params.backup_after.unwrap_or_default().duration();
        Contract {
            tolerance: files.tolerance,
            guarantees,
            waivers,
            beyond_tolerance: files.beyond_tolerance,
            suitable_options: margin
                .and(check_slots(params.map_slots, "map_slots"))
                .and(check_slots(params.reduce_slots, "reduce_slots"))
                .and(check_attempts_limited(params))
                .and(files.suitable_options.map_err(|error| error.inside("files"))),
            // The time to detect failed or hung workers. The tasks report their own progress.
            completion_time: (files.completion_time + detection).max(backup_after).max(retry_after),
            ..default_contract::<Self>(hosts)
        }
    }

    fn exemptions() -> Vec<Exemption> {
        F::embedded_exemptions(FILES)
    }

    fn status(&self) -> Status {
        let (name, kind) = match self.worker() {
            None => ("coordinator", RoleKind::Leader),
            Some(worker) if worker.attempts.is_empty() => ("idle", RoleKind::Follower),
            Some(_) => ("busy", RoleKind::Candidate),
        };
        Status { name: name.into(), epoch: None, kind }
    }

    fn view(&self, picture: &mut Picture) {
        if let Some(coordinator) = self.coordinator() {
            coordinator.draw(picture);
        }
        if let Some(worker) = self.worker() {
            worker.draw(picture);
        }
    }

    fn place_inputs(
        params: &Self::Params,
        inputs: &[InputFile],
        hosts: &[HostInfo<'_>],
    ) -> Vec<InitialFile> {
        let file_params = F::embedded_params(&params.files, COORDINATOR);
        let placed = F::place_inputs(&file_params, inputs, hosts).into_iter();
        placed.map(|(host, path, bytes)| (host, format!("{FILES}/{path}"), bytes)).collect()
    }

    fn outputs(world: &View<'_, Self>) -> Vec<(String, Vec<u8>)> {
        world.project(FILES, MapReduce::files, |inner| files::outputs(inner))
    }

    fn check_params(params: &Self::Params) -> Result<(), OptionsError> {
        check_interval("heartbeat", params.heartbeat, "`worker_timeout`", params.worker_timeout)?;
        if params.map.is_some() != params.reduce.is_some() {
            let given = if params.map.is_some() { "map" } else { "reduce" };
            return Err(OptionsError::new(
                given,
                "set both `map` and `reduce`; `cat` does nothing",
            ));
        }
        F::check_params(&params.files).map_err(|error| error.inside("files"))
    }

    fn programs(params: &Self::Params) -> Vec<String> {
        let commands = params.map.iter().chain(&params.reduce);
        commands.map(|command| format!("{FILTER_PREFIX}{command}")).collect()
    }

    /// Allows bit rot only where the file system does. The coordinator's journal has no other copy.
    fn checked_ranges(world: &View<'_, Self>, host: NodeId) -> Option<Vec<FileRange>> {
        let ranges = world.project(FILES, MapReduce::files, |inner| F::checked_ranges(inner, host));
        Some(ranges?.into_iter().map(|(path, range)| (format!("{FILES}/{path}"), range)).collect())
    }

    /// A core of the file system, the coordinator, and at least one worker.
    fn liveness_core(
        params: &Self::Params,
        hosts: &[(NodeId, &str)],
        rng: &mut Rng,
    ) -> Option<Vec<NodeId>> {
        let file_params = F::embedded_params(&params.files, COORDINATOR);
        let mut core = F::liveness_core(&file_params, hosts, rng)?;
        for needed in [COORDINATOR, WORKER] {
            let candidates = Vec::from_iter(hosts.iter().filter(|(_, role)| *role == needed));
            core.extend(rng.pick(&candidates).map(|(host, _)| *host));
        }
        core.sort_unstable();
        core.dedup();
        Some(core)
    }

    fn backlogs(world: &View<'_, Self>) -> Vec<Backlog> {
        let mut backlogs = Vec::new();
        for (_, node) in world.nodes() {
            if let Some(coordinator) = node.coordinator() {
                backlogs.extend(coordinator.backlogs(node.params.max_attempts));
            }
            if let Some(worker) = node.worker() {
                backlogs.extend(worker.backlogs());
            }
        }
        backlogs
    }

    fn generated_fields(_: &Self::Params) -> Declaration {
        // These rates spread a small job over the time of the faults.
        let rate = between("1kB/s", "20kB/s");
        // A backup task hides an attempt that hangs. Early reduce tasks fetch for longer.
        let scheduling = one_of([
            json!({}),
            json!({ "backup_after": null }),
            json!({ "backup_after": null, "reduce_after": between("0%", "50%") }),
            // Each output gets its own fetch, so a late reply can meet the next one.
            json!({ "backup_after": null, "reduce_after": "0%", "fetch_batch": 1 }),
        ]);
        // A failed job has less output to check, so most seeds never give up.
        let mut limits = vec![json!({ "task_timeout": null, "max_attempts": null }); 6];
        limits.push(json!({ "task_timeout": between("1s", "20s"), "max_attempts": between(1, 4) }));
        let cluster = Declaration::new()
            .params(json!({ "map_rate": rate, "reduce_rate": rate }))
            .params(scheduling)
            .params(one_of(limits))
            .mixable_options(MIXABLE_OPTIONS)
            // With few workers, no other slot hides one that is blocked.
            .nodes(json!({ COORDINATOR: 1, WORKER: one_of([1, 2, 3, 3, 4, 5]) }))
            .checks(["promised"]);
        generated::with_jobs(&cluster)
    }
}

impl<F: FileSystem, J: JobSet> MapReduce<F, J> {
    fn transferred(&self) -> BytesTransferred {
        self.worker().map(|worker| worker.transferred).unwrap_or_default()
    }
}

/// Single workers may lack slots of one kind, but a job needs a worker for each kind.
fn check_slots(slots: u32, option: &str) -> Result<(), OptionsError> {
    if slots == 0 {
        return Err(OptionsError::new(option, "no job ends unless some worker has such a slot"));
    }
    Ok(())
}

fn check_attempts_limited<F>(params: &MapReduceParams<F>) -> Result<(), OptionsError> {
    if params.task_timeout.is_some() && params.max_attempts.is_none() {
        let problem = "a task that always times out would run for ever: set `max_attempts` too";
        return Err(OptionsError::new("task_timeout", problem));
    }
    Ok(())
}
