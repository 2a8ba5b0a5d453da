//! Compares the kernel with a hand-written event loop that does the same work.
//!
//! ```console
//! $ cargo bench -p seedbed-sim
//! $ cargo bench -p seedbed-sim -- gossip
//! ```
//!
//! Each workload has two rows, `HandWritten` and `Kernel`, with delivered messages per second. The
//! ratio of the two is the figure to compare between commits and machines. Times are wall-clock
//! times, so read the column `fastest` on a busy machine.

mod hand_written;
mod simulated;

use divan::Bencher;
use divan::counter::ItemsCount;

/// Both sides use the same allocator as `seedbed`.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const MILLISECOND: u64 = 1_000_000;

/// A run ends when about this many messages have been delivered.
const MESSAGES: u64 = 1_500_000;

#[derive(Clone, Copy, Debug)]
enum Engine {
    HandWritten,
    Kernel,
}

const ENGINES: [Engine; 2] = [Engine::HandWritten, Engine::Kernel];

#[derive(Clone, Copy)]
enum Work {
    /// Two hosts return each other's messages.
    PingPong { outstanding: u32 },
    /// Each host starts some tokens, and passes every token to a random host.
    Gossip { tokens: u32 },
    /// Each host sends to all others every 20 ms.
    Broadcast { rounds: u32 },
}

#[derive(Clone, Copy)]
enum Latency {
    /// 1 ms.
    Fixed,
    /// 1 to 10 ms.
    Uniform,
}

#[derive(Clone, Copy)]
struct Setup {
    work: Work,
    hosts: u32,
    latency: Latency,
    /// The number of runs, each with a new simulation.
    seeds: u64,
}

impl Setup {
    fn new(hosts: u32, work: Work) -> Setup {
        Setup { work, hosts, latency: Latency::Uniform, seeds: 1 }
    }
}

fn main() {
    divan::Divan::default().sample_count(9).config_with_args().main();
}

fn measure(bencher: Bencher<'_, '_>, engine: Engine, setup: Setup) {
    let run = match engine {
        Engine::HandWritten => hand_written::run,
        Engine::Kernel => simulated::run,
    };
    let run_all = || (1..=setup.seeds).map(|seed| run(seed, setup)).sum::<u64>();
    bencher.counter(ItemsCount::new(run_all())).bench_local(run_all);
}

#[divan::bench(args = ENGINES)]
fn ping_pong(bencher: Bencher<'_, '_>, engine: Engine) {
    measure(bencher, engine, Setup::new(2, Work::PingPong { outstanding: 1 }));
}

#[divan::bench(args = ENGINES)]
fn ping_pong_fixed_latency(bencher: Bencher<'_, '_>, engine: Engine) {
    let setup = Setup::new(2, Work::PingPong { outstanding: 1 });
    measure(bencher, engine, Setup { latency: Latency::Fixed, ..setup });
}

#[divan::bench(args = ENGINES)]
fn ping_pong_64_outstanding(bencher: Bencher<'_, '_>, engine: Engine) {
    measure(bencher, engine, Setup::new(2, Work::PingPong { outstanding: 64 }));
}

#[divan::bench(args = ENGINES)]
fn gossip_1000_in_flight(bencher: Bencher<'_, '_>, engine: Engine) {
    measure(bencher, engine, Setup::new(100, Work::Gossip { tokens: 10 }));
}

#[divan::bench(args = ENGINES)]
fn gossip_100000_in_flight(bencher: Bencher<'_, '_>, engine: Engine) {
    measure(bencher, engine, Setup::new(100, Work::Gossip { tokens: 1000 }));
}

#[divan::bench(args = ENGINES)]
fn broadcast(bencher: Bencher<'_, '_>, engine: Engine) {
    measure(bencher, engine, Setup::new(100, Work::Broadcast { rounds: 100 }));
}

/// Runs of 1,000 messages, in which the cost of a new simulation counts.
#[divan::bench(args = ENGINES)]
fn fresh_simulations(bencher: Bencher<'_, '_>, engine: Engine) {
    let setup = Setup::new(5, Work::Broadcast { rounds: 50 });
    measure(bencher, engine, Setup { seeds: 1000, ..setup });
}
