//! Executes a run and builds its record.

use std::borrow::Cow;
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::rc::Rc;
use std::time::Duration;

use seedbed_interface::{AnyParams, AnyProtocol, CLIENTS_FINISHED, Verdict as Judged};
use seedbed_sim::{
    CLIENT_REPLY, CLIENT_REQUEST, Kernel, MessageCounts, NODE_PANICKED, NodeId, SimTime, VecMap,
    VecSet, Violation, panic_message,
};
use serde_json::Value;

use super::driver::{Driver, RunEnd};
use super::faults::FaultInjector;
use super::measure::latency::Demand;
use super::measure::meter::Meter;
use super::measure::received::received_in;
use super::record::{Messages, Operations, RECORD_VERSION, RunRecord, Verdict, Warning};
use super::script::Script;
use super::script::ledger::{Ledger, attach_ledger};
use super::search::{Findings, SEARCH, SEARCH_DELIVERIES, SEARCH_STATES, Search};
use super::setup::build::{RunSetup, build};
use super::trace::recording::TraceLevel;
use super::trace::tracer::{Recorder, SharedRecorder};
use super::verdict::checks::{
    CLIENTS_FINISHED_TIME, CheckResult, OPERATIONS_COMMITTED, check_history, measures,
    open_operations,
};
use super::verdict::conditions::FailedRun;
use super::verdict::limits;
use super::world::World;
use super::{
    INVALID_SCENARIO, RUN_PANICKED, RunOptions, RunOutput, ViolationPoint, isolated, panics,
};
use crate::format::{Contract, Expect, Scenario};
use crate::run::programs::{AllowedPrograms, NOT_ALLOWED};

/// A milestone's name, when it was first reached, and when it was first reached after the heal.
type Reached = (&'static str, Option<SimTime>, Option<SimTime>);

/// The property and the message that explain a verdict.
type VerdictReason = Option<(String, String)>;

struct FinishedRun<'a> {
    scenario: &'a Scenario,
    seed: u64,
    options: &'a RunOptions,
    world: World,
    injector: FaultInjector,
    over: RunEnd,
    /// The number of committed operations, if there was a script.
    committed: Option<u64>,
    /// Violations found outside the kernel.
    violations: Vec<Violation>,
    findings: Findings,
    ending: FinalResults,
    warnings: VecMap<Warning, String>,
    /// Why the run was extended, if it was.
    suspicion: Option<String>,
}

/// What the driver learns at the end of a complete run.
#[derive(Default)]
struct FinalResults {
    /// The results of `checks`. `None` if the history is not checked yet.
    checked: Option<Vec<CheckResult>>,
    /// The time from the heal until the clients had finished for the first time.
    clients_finished: Option<Duration>,
}

/// Runs a validated scenario for one of its protocols. If the scenario leaves fields to the seed,
/// generates them first. A panic becomes the verdict of the run.
pub(crate) fn run(
    protocol: &'static dyn AnyProtocol,
    scenario: &Scenario,
    seed: u64,
    options: &RunOptions,
    allowed: &AllowedPrograms,
) -> RunOutput {
    let run_generated = |generated: &Scenario| match protocol.isolation() {
        Some(isolation) => isolated::run(isolation, protocol, generated, seed, options),
        None => simulate(protocol, generated, seed, options, allowed),
    };
    let run = || match scenario.template.as_ref().map(|all| all.generate(seed)) {
        None => run_generated(scenario),
        Some(Ok(generated)) => run_generated(&generated.scenario),
        Some(Err(errors)) => {
            let message = errors.list()[0].to_string();
            let record = RunRecord::aborted(
                &scenario.name,
                protocol.name(),
                seed,
                INVALID_SCENARIO,
                message,
            );
            RunOutput { record, ..RunOutput::default() }
        }
    };
    catching_panics(protocol, scenario, seed, run)
}

/// Calls `run`. A panic becomes the verdict of the run.
pub(super) fn catching_panics(
    protocol: &dyn AnyProtocol,
    scenario: &Scenario,
    seed: u64,
    run: impl FnOnce() -> RunOutput,
) -> RunOutput {
    panics::observed(|| catch_unwind(AssertUnwindSafe(run))).unwrap_or_else(|payload| {
        let message = format!("the run panicked outside a handler: {}", panic_message(&*payload));
        let message = panics::with_location(&message);
        let record =
            RunRecord::aborted(&scenario.name, protocol.name(), seed, RUN_PANICKED, message);
        RunOutput { record: RunRecord { verdict: Verdict::Fail, ..record }, ..RunOutput::default() }
    })
}

/// Runs the search, the script, and then the rest of the run. Fails if the run ends early.
fn drive(
    driver: &mut Driver<'_>,
    search: Option<&mut Search>,
    ledger: &Rc<RefCell<Ledger>>,
    ending: &mut FinalResults,
) -> Result<(), RunEnd> {
    if let Some(search) = search {
        search.follow(driver)?;
    }
    driver.start();
    if driver.in_script {
        let script = Script::new(driver, ledger);
        match script.run() {
            Err(RunEnd::End) => return Err(RunEnd::InScript(script.at())),
            Err(over) => return Err(over),
            Ok(()) => driver.in_script = false,
        }
    }
    driver.finish()?;
    driver.warn_of_slow_recovery();
    ending.clients_finished = driver.clients_finished_after();
    ending.checked = Some(driver.check_until_converged()?);
    driver.watch_traffic()?;
    driver.look_at_leader()
}

pub(super) fn simulate(
    protocol: &'static dyn AnyProtocol,
    scenario: &Scenario,
    seed: u64,
    options: &RunOptions,
    allowed: &AllowedPrograms,
) -> RunOutput {
    let built = match build(protocol, scenario, seed) {
        Ok(built) => built,
        Err(error) => panic!("{error}: scenarios are validated before they run"),
    };
    // Every run passes this place, and a seed may have generated the program.
    if let Err(message) = allowed.check(&built.programs) {
        let record =
            RunRecord::aborted(&scenario.name, protocol.name(), seed, NOT_ALLOWED, message);
        return RunOutput { record, ..RunOutput::default() };
    }
    let programs = built.programs.iter().cloned().collect();
    RunOutput { programs, ..simulate_setup(protocol, scenario, seed, options, built) }
}

fn simulate_setup(
    protocol: &'static dyn AnyProtocol,
    scenario: &Scenario,
    seed: u64,
    options: &RunOptions,
    built: RunSetup,
) -> RunOutput {
    let params = built.params.clone();
    let is_judged =
        |property: &str| !scenario.is_without(property) && judges(scenario, &*params, property);
    let factory =
        |checks| built.simulation(protocol, &|name| checks && is_judged(name), &|_| false);
    let interrupt = options.interrupt.as_ref();
    let mut search =
        Search::plan(scenario, seed, &built.topology, protocol.service(), &factory, interrupt);
    let mut run = built.simulation(protocol, &is_judged, &|name| scenario.wants_measure(name));
    let ledger = attach_ledger(run.kernel_mut(), scenario, protocol.service());
    apply_options(run.kernel_mut(), options);
    let recorder = (options.trace != TraceLevel::Off).then(|| {
        let recorder = Rc::new(RefCell::new(Recorder::new(protocol, options)));
        run.kernel_mut().set_tracer(Box::new(SharedRecorder(recorder.clone())));
        recorder
    });
    let meter = options.series.map(|series| {
        run.keep_host_times();
        Box::new(Meter::new(scenario, series, &*run))
    });
    let injector = FaultInjector::new(scenario, seed, &built);
    let hosts = built.topology.members.len();
    let mut world = World::new(protocol, run, built, scenario.protocol.is_list());
    world.meter = meter;
    world.fault_hosts = (options.trace == TraceLevel::Full).then(Vec::new);
    let bound = world.convergence + params.liveness_bound(hosts);
    let checks_liveness = judges(scenario, &*params, CLIENTS_FINISHED);
    let mut driver = Driver::new(&mut world, injector, scenario, options, bound, checks_liveness);
    // The fault injector and the script call the kernel between events. Those calls can also reach
    // a kernel limit.
    let mut ending = FinalResults::default();
    let driven = AssertUnwindSafe(|| drive(&mut driver, search.as_mut(), &ledger, &mut ending));
    let over = match catch_unwind(driven) {
        Ok(result) => result.err().unwrap_or(RunEnd::End),
        Err(payload) => match payload.downcast_ref() {
            Some(limit) => RunEnd::Limit(*limit),
            None => resume_unwind(payload),
        },
    };
    let Driver { injector, violations, warnings, suspicion, .. } = driver;
    let committed = (!scenario.script.is_empty()).then(|| ledger.borrow().operations());
    let findings = search.map(|search| search.findings).unwrap_or_default();
    let run = FinishedRun {
        scenario,
        seed,
        options,
        world,
        injector,
        over,
        committed,
        violations,
        findings,
        ending,
        warnings,
        suspicion,
    };
    run.into_output(protocol.name(), recorder)
}

fn apply_options(kernel: &mut Kernel, options: &RunOptions) {
    if options.keep_going {
        kernel.keep_going();
    }
    if options.calls {
        kernel.trace_calls();
    }
    if let Some(interrupt) = options.interrupt.clone() {
        kernel.set_interrupt(Box::new(move || (interrupt.0)()));
    }
}

/// Whether a property is checked. Beyond the contract, it is checked only if the protocol still
/// guarantees it, or if the scenario names it in `checks` or `expect`.
fn judges(scenario: &Scenario, params: &dyn AnyParams, property: &str) -> bool {
    let is_expected = match &scenario.expect {
        Expect::Violation(expected) => expected.property == property,
        Expect::Pass => false,
    };
    let is_promised = match scenario.contract {
        Contract::Within => true,
        Contract::Beyond => scenario
            .fault_classes()
            .into_iter()
            .all(|fault_class| params.holds_beyond_tolerance(fault_class, property)),
    };
    is_expected || is_promised || scenario.has_check(property)
}

impl FinishedRun<'_> {
    fn into_output(mut self, protocol: &str, recorder: Option<Rc<RefCell<Recorder>>>) -> RunOutput {
        self.injector.count_open(&self.world);
        let demand = Demand::of(&self.world);
        let (mut record, violation) = self.judge(protocol, &demand);
        let (world, options) = (&mut self.world, self.options);
        let meter = world.meter.take();
        let run = &*world.run;
        record.series = meter.map(|meter| meter.finish(run, &self.injector.spans));
        let faults_active = self.injector.describe_active(world);
        let is_about_history = run.kernel().violations().is_empty() && self.violations.is_empty();
        let had_faults = record.faults.values().any(|times| *times > 0);
        let failed = violation.as_ref().map(|first| FailedRun {
            world,
            topology: &self.injector.topology,
            scenario: self.scenario,
            property: &first.property,
            has_faults: !faults_active.is_empty() || (is_about_history && had_faults),
        });
        let mut conditions = failed.map(|run| run.conditions()).unwrap_or_default();
        if violation.is_some() && !record.refused_calls.is_empty() {
            conditions.push(format!("system calls refused: {}", record.refused_calls.join(", ")));
        }
        let is_invariant = violation.as_ref().is_some_and(|first| {
            let mut of_kernel = run.kernel().violations().iter();
            of_kernel.any(|found| (found.event, &found.property) == (first.event, &first.property))
        });
        let point = violation.map(|first| ViolationPoint {
            is_invariant,
            event: first.event,
            time_ns: first.time.nanos(),
            host: recorder
                .as_ref()
                .and_then(|recorder| recorder.borrow().host_of(first.event))
                .filter(|_| is_invariant),
            subject: first.subject,
        });
        let mut recording = recorder.map(|recorder| recorder.borrow_mut().finish());
        if let Some(recording) = &mut recording {
            self.injector.annotate(&mut recording.lines, world);
        }
        RunOutput {
            record,
            violation: point,
            recording,
            history: options.history.then(|| world.service.history_text(world.records())),
            faults_active,
            conditions,
            backlog: demand.describe_backlog(),
            shown: options.show.iter().map(|name| (name.clone(), show(world, name))).collect(),
            files: if options.files { run.outputs() } else { Vec::new() },
            drawn: self.injector.drawn,
            searched: self.findings.lines,
            decisions: self.injector.decisions,
            crash_points: run.kernel().passed_points().to_vec(),
            programs: Vec::new(),
            footprint: run.kernel().footprint(),
        }
    }

    /// Builds the record, which has no series yet. Also returns the first violation.
    fn judge(&self, protocol: &str, demand: &Demand) -> (RunRecord, Option<Violation>) {
        let (sim, injector) = (self.world.run.kernel(), &self.injector);
        let messages = messages_of(sim.kinds(), sim.messages());
        let ended = sim.operations();
        // The outcome of operations in flight at the end of the run is unknown.
        let info = ended.info + open_operations(sim.records());
        let operations = Operations { ok: ended.ok, fail: ended.fail, info };
        let measures = self.measures(&messages, &operations, demand);
        let (violations, unknown) = self.violations(&measures);
        let (verdict, found) = match violations.first() {
            Some(first) => (Verdict::Fail, Some((first.property.clone(), first.message.clone()))),
            None if unknown.is_some() => (Verdict::Unknown, unknown),
            None => match injector.vacuous() {
                Some(found) => (Verdict::Vacuous, Some(found)),
                None => (Verdict::Pass, None),
            },
        };
        let (property, message) = found.unzip();
        let mut warnings = self.warnings.clone();
        if let (Verdict::Pass, Some(message)) = (verdict, demand.describe_few_successes()) {
            warnings.insert(Warning::FewSuccesses, message);
        }
        let first = |(name, first, _): Reached| Some((name.to_owned(), first?.nanos()));
        let heal_at = injector.heal_at.filter(|at| *at <= sim.now());
        let after_heal =
            |(name, _, after): Reached| Some((name.to_owned(), after?.nanos() - heal_at?.nanos()));
        let effects = injector.effects.iter().map(|(kind, times)| ((*kind).to_owned(), *times));
        // Buggify points that fired count as faults.
        let buggified = sim.buggified().into_iter().filter(|(_, times)| *times > 0);
        let buggified = buggified.map(|(place, times)| (format!("buggify:{place}"), times));
        let record = RunRecord {
            format_version: RECORD_VERSION,
            scenario: self.scenario.name.clone(),
            protocol: protocol.to_owned(),
            seed: self.seed,
            verdict,
            property,
            message,
            also: further_properties(&violations),
            warnings,
            digest: format!("{:016x}", sim.digest()),
            events: sim.events(),
            virtual_time_ns: sim.now().nanos(),
            milestones: sim.milestones().filter_map(first).collect(),
            milestones_after_heal: sim.milestones().filter_map(after_heal).collect(),
            measures,
            messages,
            received: received_in(sim),
            operations,
            faults: effects.chain(buggified).collect(),
            swarm_off: injector.swarm_off.iter().map(|kind| (*kind).to_owned()).collect(),
            refused_calls: sim.footprint().refused_calls.into_iter().collect(),
            reseeds: self.scenario.reseeds.clone(),
            series: None,
        };
        (record, violations.into_iter().next())
    }

    fn measures(
        &self,
        messages: &Messages,
        operations: &Operations,
        demand: &Demand,
    ) -> VecMap<String, f64> {
        let mut measures = measures(&self.world, self.scenario, messages, operations, demand);
        let mut set = |name: &str, number: f64| measures.insert(name.to_owned(), number);
        if let Some(count) = self.committed {
            set(OPERATIONS_COMMITTED, count as f64);
        }
        let Findings { states, deliveries, .. } = self.findings;
        for (name, count) in [(SEARCH_STATES, states), (SEARCH_DELIVERIES, deliveries)] {
            if count > 0 {
                set(name, count as f64);
            }
        }
        if let Some(time) = self.ending.clients_finished
            && self.scenario.wants_measure(CLIENTS_FINISHED_TIME)
        {
            set(CLIENTS_FINISHED_TIME, time.as_nanos() as f64);
        }
        for (name, number) in self.world.run.measures() {
            set(name, number);
        }
        measures
    }

    /// The violations in order, and the reason for an unknown verdict, if any.
    fn violations(&self, measures: &VecMap<String, f64>) -> (Vec<Violation>, VerdictReason) {
        let sim = self.world.run.kernel();
        let (time, event) = (sim.now(), sim.events());
        let mut violations = [sim.violations(), &self.violations].concat();
        // The sort is stable, so within an event the kernel's violations come first.
        violations.sort_by_key(|violation| violation.event);
        for panic in violations.iter_mut().filter(|found| found.property == NODE_PANICKED) {
            panic.message = panics::with_location(&panic.message);
        }
        let found = |what: &str, message| Some((what.to_owned(), message));
        let mut unknown = match &self.over {
            // In these cases the history is incomplete, so checkers and bounds could report false
            // violations.
            RunEnd::Limit(limit) => {
                let mut message = limits::describe(*limit, &self.scenario.limits, sim);
                if let Some(suspicion) = &self.suspicion {
                    message += &format!("\nthe run went on because {suspicion}");
                }
                return (violations, found(limits::property_of(*limit, sim), message));
            }
            RunEnd::ScriptLimit(limit) => {
                let message = format!("the run reached a limit at {time}: {limit}");
                return (violations, found(limits::LIMITS, message));
            }
            RunEnd::Early => {
                return (violations, found("until", format!("the run was stopped at {time}")));
            }
            RunEnd::InScript(at) => {
                found("script", format!("the run ended at {time}, when the script was at {at}"))
            }
            RunEnd::InSearch(why) => found(SEARCH, why.clone()),
            RunEnd::End | RunEnd::Violation => None,
        };
        if violations.is_empty() || self.options.keep_going {
            let unchecked = self.ending.checked.is_none();
            let late = unchecked.then(|| check_history(&self.world, self.scenario));
            let heal_at = self.injector.heal_at.filter(|_| self.injector.healed);
            let unfinished_for = heal_at.filter(|_| !sim.clients_finished()).map(|at| time - at);
            for result in self.ending.checked.iter().chain(&late).flatten() {
                let (property, verdict) = result.conclude(measures, unfinished_for);
                match verdict {
                    Judged::Pass => {}
                    Judged::Fail(message, subject) => {
                        violations.push(Violation { property, message, subject, time, event });
                    }
                    Judged::Unknown(message) => unknown = unknown.or(Some((property, message))),
                }
            }
        }
        (violations, unknown)
    }
}

/// The distinct violated properties other than the first.
fn further_properties(violations: &[Violation]) -> Vec<String> {
    let mut seen = VecSet::new();
    let names = violations.iter().map(|violation| &violation.property);
    names.filter(|name| seen.insert(*name)).skip(1).cloned().collect()
}

fn messages_of(kinds: &[Cow<'static, str>], counts: MessageCounts) -> Messages {
    let kinds = kinds.iter().map(|kind| kind.to_string());
    let mut by_kind: VecMap<String, u64> = kinds.zip(counts.by_kind).collect();
    by_kind.insert(CLIENT_REQUEST.to_owned(), counts.client_requests);
    by_kind.insert(CLIENT_REPLY.to_owned(), counts.client_replies);
    by_kind.retain(|_, count| *count > 0);
    Messages {
        sent: counts.sent,
        duplicated: counts.duplicated,
        delivered: counts.delivered,
        lost: counts.lost,
        cut: counts.cut,
        queue_dropped: counts.queue_dropped,
        undecodable: counts.undecodable,
        corrupted: counts.corrupted,
        misdirected: counts.misdirected,
        host_down: counts.host_down,
        in_flight_at_end: counts.in_flight_at_end,
        bytes: counts.bytes,
        by_kind,
    }
}

/// The node on a host, as JSON; `null` while the host is down.
fn show(world: &World, name: &str) -> Value {
    let number = name.strip_prefix('n').and_then(|number| number.parse::<u32>().ok());
    let index = number.and_then(|number| number.checked_sub(1));
    let node = index.and_then(|index| world.any_node(NodeId::host(index)));
    node.map_or(Value::Null, |node| world.protocol.state(node, usize::MAX))
}
