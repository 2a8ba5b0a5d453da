//! Random faults find a stale leader, and hit the roles and moments that a test names.

use std::cell::Cell;
use std::rc::Rc;

use seedbed::tokio::{RandomFaults, RandomKind, Result, Sim, sometimes};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, timeout};

use crate::support::{counter, ms};

async fn ask(host: &str) -> Result<u32> {
    let request = async { TcpStream::connect((host, 80)).await?.read_u32().await };
    Ok(timeout(ms(200), request).await??)
}

/// `a` leads in term 1 for ever. `b` takes over in term 2 once it has missed `a` for 1.5 s, which
/// no short fault causes, and until then it refuses clients.
async fn replica(name: &str) -> Result {
    let term = Rc::new(Cell::new(u32::from(name == "a")));
    if name == "b" {
        let term = term.clone();
        tokio::task::spawn_local(async move {
            let mut heard = Instant::now();
            while heard.elapsed() < ms(1_500) {
                if ask("a").await.is_ok() {
                    heard = Instant::now();
                }
                tokio::time::sleep(ms(100)).await;
            }
            term.set(2);
        });
    }
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let _ = listener.accept().await?.0.write_u32(term.get()).await;
    }
}

#[seedbed::test]
#[should_panic(expected = "two leaders")]
async fn default_faults_leave_clients_on_both_sides_of_a_long_partition(sim: Sim) {
    sim.host("a", || replica("a")).await;
    sim.host("b", || replica("b")).await;
    sim.random_faults();
    // The latest time at which each client has reached only the old leader, or only the new one.
    let reached = Rc::new([Cell::new(None), Cell::new(None)]);
    for name in ["alice", "bob"] {
        let reached = reached.clone();
        sim.client(name, async move {
            while sim.elapsed() < ms(8_000) {
                match tokio::join!(ask("a"), ask("b")) {
                    (Ok(1), Err(_)) => reached[0].set(Some(sim.elapsed())),
                    (Err(_), Ok(2)) => reached[1].set(Some(sim.elapsed())),
                    _ => {}
                }
                if let (Some(old), Some(new)) = (reached[0].get(), reached[1].get()) {
                    assert!(old.abs_diff(new) > ms(100), "two leaders");
                }
                sim.sleep(ms(100)).await;
            }
        });
    }
}

#[seedbed::test(seeds = 3)]
async fn faults_prefer_the_holder_of_a_role(sim: Sim) {
    let boots = Rc::new(Cell::new([0; 8]));
    for index in 0..8 {
        let boots = boots.clone();
        sim.host(format!("s{index}"), move || {
            let mut counts = boots.get();
            counts[index] += 1;
            boots.set(counts);
            counter()
        })
        .await;
    }
    sim.role("leader", "s1");
    sim.role("leader", "s5");
    let crashes = RandomFaults::new().kinds([RandomKind::Crash]).at([]).during(ms(600_000));
    sim.inject(crashes.count(60..=60).lasting(ms(1)..=ms(1)));
    sim.sleep(ms(599_000)).await;
    let [_, former, .., leader, _, _] = boots.get();
    assert!(leader > 20 && former < 15, "{:?}", boots.get());
}

#[seedbed::test(seeds = 20)]
async fn a_fault_hits_the_host_at_its_moment(sim: Sim) {
    let (begun, ended) = (Rc::new(Cell::new(0)), Rc::new(Cell::new(0)));
    let counts = (begun.clone(), ended.clone());
    sim.host("server", move || {
        let (begun, ended) = counts.clone();
        async move {
            loop {
                sim.sleep(ms(100)).await;
                begun.update(|count| count + 1);
                sim.moment("between two writes");
                ended.update(|count| count + 1);
            }
        }
    })
    .await;
    // No time passes between the two counts, so only an aimed crash can part them.
    let crashes = sim.inject(RandomFaults::new().kinds([RandomKind::Crash]).at([]).count(1..=1));
    sim.sleep(ms(5_050)).await;
    crashes.end().await;
    let interrupted = begun.get() - ended.get();
    sometimes!(interrupted > 0, "a crash comes at the moment");
    sim.sleep(ms(3_000)).await;
    assert_eq!(begun.get() - ended.get(), interrupted, "a fault has struck after its end");
}
