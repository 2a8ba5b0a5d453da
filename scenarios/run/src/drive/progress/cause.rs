//! Guesses which setting keeps a system from making progress.
//!
//! No verdict depends on the guess. A report words it as one, and its evidence states only facts.

use std::cmp::Reverse;
use std::time::Duration;

use seedbed_format::{Bandwidth, Nanos, Size};
use seedbed_interface::Contract;
use seedbed_sim::control::{BusyPeriod, Config, Cpu, LinkConfig, Outstanding};
use seedbed_sim::{NodeId, Probability};

use super::{TIMER_HORIZON, approximate};
use crate::util::text::count_of;
use crate::world::World;

/// A link counts as saturated if it sends this many messages without a pause, and for this many
/// times its latency. Shorter bursts are normal.
const SATURATION: u64 = 10;
/// This rate of loss stops most protocols.
const HEAVY_LOSS: f64 = 0.5;
/// A lower rate of loss rarely stops a protocol that repeats its messages.
const LIGHT_LOSS: f64 = 0.1;
/// A delay is harmless if it fits into the protocol's estimate this many times.
const DELAYS_PER_ESTIMATE: u32 = 100;
/// A bandwidth is harmless if the delay of such a message is.
const LARGE_MESSAGE_BITS: f64 = 1e6;
/// A smaller drift hardly changes a timeout.
const DRIFT_PPM_MIN: u64 = 50_000;

/// A possible reason for the lack of progress.
pub(super) struct Cause {
    /// The setting, without numbers or hosts.
    pub(super) setting: &'static str,
    pub(super) evidence: String,
}

impl Cause {
    /// Examines the base settings, before the world becomes fast. The clearer signs come first.
    pub(super) fn of_settings(world: &World, contract: &Contract) -> Cause {
        let config = world.config();
        let harmless = contract.recovery_time() / DELAYS_PER_ESTIMATE;
        // A protocol can often avoid single links, so their settings come after the general ones.
        full_disk(world)
            .or_else(|| lossy_link([&config.network.everywhere], HEAVY_LOSS))
            .or_else(|| unsuitable_option(contract))
            .or_else(|| thin_link(world))
            .or_else(|| longest_delay(world, harmless))
            .or_else(|| lossy_link(link_settings(config), LIGHT_LOSS))
            .or_else(|| slow_link(config, harmless))
            .or_else(|| drifting_clock(config))
            .or_else(|| shared_port(config))
            .or_else(|| low_bandwidth(config, harmless))
            .or_else(|| long_timer(world, contract))
            .unwrap_or_else(|| Cause {
                setting: "the protocol's reaction to its timing",
                evidence: "no setting stands out; look for hosts that keep disturbing each other"
                    .to_owned(),
            })
    }

    /// For a system that stayed without progress for long even in the fast world. At the start of
    /// that world, a message or a boot was still `on_the_way` for this long.
    pub(super) fn of_long_wait(estimate: Duration, on_the_way: Duration) -> Cause {
        if on_the_way > estimate {
            let evidence = format!("it was due only {} after the stall", approximate(on_the_way));
            return Cause { setting: "a long delay of a message or a boot", evidence };
        }
        let evidence = format!(
            "the protocol expects to need {}, but needed far longer even with a faster network \
             and hosts: shorten its timeouts, or raise `end.settle`",
            approximate(estimate)
        );
        Cause { setting: "the protocol's own timing", evidence }
    }
}

/// Why heartbeats may have been late in a run without faults. A `harmless` delay is no reason.
pub(super) fn why_late(world: &World, contract: &Contract, harmless: Duration) -> Option<String> {
    let config = world.config();
    let work = Outstanding::of(world, Duration::ZERO).work - world.now();
    let delay = slowest_round_trip(world) + world.longest_sync().max(work);
    if delay > harmless {
        return Some(format!("a round trip and the longest queue took {}", approximate(delay)));
    }
    if hosts_of(config).any(|(_, host)| host.cpu != Cpu::PLAIN) {
        return Some("a processor may have been saturated".to_owned());
    }
    if link_settings(config).any(|link| link.capacity.is_limited()) {
        return Some("a link may have been saturated".to_owned());
    }
    let cause = unsuitable_option(contract).or_else(|| drifting_clock(config));
    cause.or_else(|| shared_port(config)).map(|cause| cause.evidence)
}

fn hosts_of(config: &Config) -> impl Iterator<Item = (NodeId, &seedbed_sim::control::HostConfig)> {
    (0..).map(NodeId::host).zip(&config.hosts).filter(|(_, host)| host.present)
}

fn full_disk(world: &World) -> Option<Cause> {
    hosts_of(world.config()).find_map(|(id, host)| {
        let capacity = host.disk.capacity?;
        let used: u64 = world.durable_files(id).iter().map(|(_, length)| length).sum();
        // A write that does not fit leaves no trace, so the disk need not be full to the last byte.
        (used >= capacity / 2).then(|| Cause {
            setting: "the `capacity` of a disk",
            evidence: format!("the disk of {id} has room for only {}", Size(capacity)),
        })
    })
}

fn link_settings(config: &Config) -> impl Iterator<Item = &LinkConfig> {
    let network = &config.network;
    let zones = network.zones.pairs.iter().map(|(_, _, link)| link);
    let links = network.links.iter().map(|(_, link)| link);
    [&network.everywhere].into_iter().chain(zones).chain(links)
}

fn lossy_link<'a>(links: impl IntoIterator<Item = &'a LinkConfig>, least: f64) -> Option<Cause> {
    let chances = links.into_iter().flat_map(|link| [link.loss, link.corrupt, link.misdirect]);
    let worst = chances.max_by_key(|chance| chance.cases())?;
    let evidence = match worst {
        Probability::ALWAYS => "a link loses all messages, also after the heal".to_owned(),
        _ => format!("a link loses {:.0} % of its messages", worst.ratio() * 100.0),
    };
    (worst.ratio() >= least).then_some(Cause { setting: "the network's `loss`", evidence })
}

fn slow_link(config: &Config, least: Duration) -> Option<Cause> {
    let latencies = link_settings(config).map(|link| link.latency.mean_ns());
    let latency = Duration::from_nanos(latencies.max()?);
    (latency >= least).then(|| Cause {
        setting: "the network's `latency`",
        evidence: format!("a link delays its messages by {}", approximate(latency)),
    })
}

/// A link that a fault has saturated earlier does not count.
fn thin_link(world: &World) -> Option<Cause> {
    let has_thin_links = link_settings(world.config()).any(|link| link.capacity.is_limited());
    let evidence = saturated_link(world).filter(|_| has_thin_links)?;
    Some(Cause { setting: "the network's `bandwidth`", evidence })
}

/// A stream keeps its queue at the sender, so its link never looks saturated.
fn low_bandwidth(config: &Config, least: Duration) -> Option<Cause> {
    let rate = link_settings(config).filter_map(|link| link.capacity.bandwidth).min()?;
    let evidence = format!("a link carries {}/s", Bandwidth(rate));
    let time = Duration::from_secs_f64(LARGE_MESSAGE_BITS / rate.max(1) as f64);
    (time >= least).then_some(Cause { setting: "the network's `bandwidth`", evidence })
}

fn shared_port(config: &Config) -> Option<Cause> {
    config.network.ports.is_limited().then(|| Cause {
        setting: "the network's `port` or `uplink`",
        evidence: "all messages of a host or a zone share that bandwidth".to_owned(),
    })
}

fn unsuitable_option(contract: &Contract) -> Option<Cause> {
    let problem = contract.suitable_options.as_ref().err()?;
    Some(Cause { setting: "an unsuitable option", evidence: format!("params.{problem}") })
}

fn long_timer(world: &World, contract: &Contract) -> Option<Cause> {
    let rest = Outstanding::of(world, TIMER_HORIZON).timers - world.now();
    (rest > contract.recovery_time()).then(|| Cause {
        setting: "a long timeout",
        evidence: format!("a timer of the protocol was due only {} later", approximate(rest)),
    })
}

fn drifting_clock(config: &Config) -> Option<Cause> {
    let drifts = hosts_of(config).map(|(id, host)| (id, host.clock_drift_ppm));
    let (id, ppm) = drifts.max_by_key(|(_, ppm)| ppm.unsigned_abs())?;
    (ppm.unsigned_abs() >= DRIFT_PPM_MIN).then(|| Cause {
        setting: "the `drift` of a clock",
        evidence: format!("the clocks of {id} drift by {ppm}ppm"),
    })
}

/// Blames whichever takes longest: a round trip, a sync, a transmission or a step. It must take
/// at least the time `least`.
fn longest_delay(world: &World, least: Duration) -> Option<Cause> {
    let round_trip = slowest_round_trip(world);
    let evidence = format!("a round trip takes {} or more", approximate(round_trip));
    let mut delays = vec![(round_trip, Cause { setting: "the network's `latency`", evidence })];

    if let Some((id, time)) = slowest_sync(world) {
        let sync = approximate(time);
        let evidence = format!("a sync takes {sync} on {id}, and later syncs queue behind it");
        delays.push((time, Cause { setting: "the speed of a `disk`", evidence }));
    }
    for (id, host) in hosts_of(world.config()) {
        if let Some(rate) = host.disk.throughput {
            let stored: u64 = world.durable_files(id).iter().map(|(_, length)| length).sum();
            let time = Duration::from_secs(stored) / u32::try_from(rate.max(1)).unwrap_or(u32::MAX);
            let evidence = format!("the disk of {id} transfers {} in a second", Size(rate));
            delays.push((time, Cause { setting: "the speed of a `disk`", evidence }));
        }
        if host.cpu != Cpu::PLAIN {
            let time = host.cpu.takes(Duration::from_millis(1));
            let evidence =
                format!("a handler with 1ms of work takes {} on {id}", approximate(time));
            delays.push((time, Cause { setting: "the speed of a processor", evidence }));
        }
    }
    for ((from, to), busy) in
        world.network().busy_periods().filter(|(_, busy)| busy.end > world.now())
    {
        let time = busy.length() / u32::try_from(busy.messages).unwrap_or(u32::MAX);
        let evidence = format!("{from} -> {to} needs {} for one message", approximate(time));
        delays.push((time, Cause { setting: "the network's `bandwidth`", evidence }));
    }
    let (time, cause) = delays.into_iter().min_by_key(|(time, _)| Reverse(*time))?;
    (time >= least).then_some(cause)
}

/// The longest mean round trip from the first host or the first client. Comparing all pairs would
/// take quadratic time.
pub(super) fn slowest_round_trip(world: &World) -> Duration {
    let round_trip = |one: NodeId, other: NodeId| {
        world
            .network()
            .mean_latency_ns(one, other)
            .saturating_add(world.network().mean_latency_ns(other, one))
    };
    let clients: Vec<NodeId> =
        (0..).map(NodeId::client).take(world.clients().configs().count()).collect();
    let hosts = world.members();
    let mut slowest = 0;
    for &from in hosts.first().into_iter().chain(clients.first()) {
        let others = hosts.iter().chain(if from.is_client() { &[][..] } else { &clients });
        for &to in others.filter(|to| **to != from) {
            slowest = slowest.max(round_trip(from, to));
        }
    }
    Duration::from_nanos(slowest)
}

/// The host with the slowest disk, and the mean time of its syncs.
pub(super) fn slowest_sync(world: &World) -> Option<(NodeId, Duration)> {
    let syncs = hosts_of(world.config()).map(|(id, host)| (id, host.disk.sync.mean_ns()));
    let (id, mean_ns) = syncs.min_by_key(|(_, mean_ns)| Reverse(*mean_ns))?;
    Some((id, Duration::from_nanos(mean_ns)))
}

/// Describes the link that was saturated for the longest time, if any was.
pub(crate) fn saturated_link(world: &World) -> Option<String> {
    let length_of =
        |busy: &BusyPeriod| Nanos(busy.end.min(world.now()).nanos() - busy.start.nanos());
    let saturated = world.network().busy_periods().filter(|((from, to), busy)| {
        let latency = world.network().mean_latency_ns(*from, *to).max(1);
        busy.messages >= SATURATION && length_of(busy).0 / SATURATION >= latency
    });
    let ((from, to), busy) = saturated.max_by_key(|(_, busy)| length_of(busy))?;
    let cost = Nanos(busy.capacity.cost.as_nanos() as u64);
    let overhead = u128::from(cost.0) * u128::from(busy.messages);
    let percent = (overhead * 100 / busy.length().as_nanos()).min(100);
    let limit = match busy.capacity.bandwidth {
        Some(rate) if percent < 50 => format!("its bandwidth of {}/s", Bandwidth(rate)),
        _ => {
            format!("the overhead of {} per message ({percent} % of its time)", cost.approximate())
        }
    };
    Some(format!(
        "saturated link: {from} -> {to} is limited by {limit}\n  it sent {} of {}B on average \
         without a pause, for {} from {}",
        count_of(busy.messages, "message"),
        busy.bytes / busy.messages,
        length_of(&busy).approximate(),
        busy.start,
    ))
}
