//! A protocol that is non-deterministic in one of five ways.
#![expect(
    clippy::disallowed_types,
    reason = "deliberately non-deterministic, to test the determinism check"
)]

use std::cell::Cell;
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::SystemTime;

use seedbed::contract::ClockTolerance;
use seedbed::prelude::*;

/// A source of non-determinism.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EntropySource {
    /// The iteration order of a hash map.
    #[default]
    HashOrder,
    /// A counter that outlives a run.
    StaticCounter,
    /// A memory address.
    Address,
    /// The system time.
    WallClock,
    /// A thread-local counter that outlives a run.
    ThreadLocal,
}

static RUNS: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static CALLS: Cell<u64> = const { Cell::new(0) };
}

impl EntropySource {
    fn sample(self) -> u64 {
        match self {
            EntropySource::HashOrder => {
                let map: HashMap<u64, ()> = (0..32).map(|key| (key, ())).collect();
                map.keys().fold(0, |folded: u64, key| folded.wrapping_mul(31).wrapping_add(*key))
            }
            EntropySource::StaticCounter => RUNS.fetch_add(1, Ordering::Relaxed),
            EntropySource::Address => std::ptr::from_ref(&RUNS).addr() as u64,
            EntropySource::WallClock => {
                let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
                since.map_or(0, |since| since.as_nanos() as u64)
            }
            EntropySource::ThreadLocal => CALLS.replace(CALLS.get() + 1),
        }
    }
}

/// A node whose third broadcast contains a non-deterministic value.
#[derive(Clone, Debug, Serialize)]
pub struct Cheat {
    said: u64,
    #[serde(skip)]
    looks_at: EntropySource,
}

/// The value that a node broadcasts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Message)]
pub struct Saw(u64);

/// The broadcast timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Speak;

/// The scenario's `params`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CheatParams {
    /// The source of non-determinism to use.
    looks_at: EntropySource,
}

impl Node for Cheat {
    type Service = ();
    type Message = Saw;
    type Timer = Speak;
    type Params = CheatParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &CheatParams) -> Self {
        ctx.set_timer(Speak, Duration::from_millis(10));
        Cheat { said: 0, looks_at: params.looks_at }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Saw) {}

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: Speak) {
        self.said += 1;
        ctx.broadcast(Saw(if self.said == 3 { self.looks_at.sample() } else { 0 }));
        if self.said < 5 {
            ctx.set_timer(Speak, Duration::from_millis(10));
        }
    }

    fn on_request(&mut self, _: &mut Context<'_, Self>, _: OpId, op: Never) {
        match op {}
    }
}

impl Protocol for Cheat {
    const INFO: ProtocolInfo =
        ProtocolInfo::new("cheat", "sends a value that does not depend on the seed");

    fn contract(_: &CheatParams, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance {
                crashes: hosts,
                amnesia: true,
                lost_copies: hosts,
                damaged_copies: hosts,
                clocks: ClockTolerance::ANY,
                ..Tolerance::default()
            },
            completion_time: Duration::from_millis(10),
            ..default_contract::<Self>(hosts)
        }
    }
}
