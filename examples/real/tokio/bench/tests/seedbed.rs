//! The services under `#[seedbed::test]`. The latency is madsim's default.

use bench::CLIENTS;
use seedbed::tokio::Sim;

macro_rules! simulation {
    ($name:ident, $seeds:tt, $rounds:tt) => {
        #[seedbed::test(seeds = $seeds, latency = "1ms..10ms")]
        async fn $name(sim: Sim) {
            start(sim, $rounds).await;
        }
    };
}

mod store {
    use bench::store::{client, serve};

    use super::{CLIENTS, Sim};

    bench::sizes!(simulation);

    async fn start(sim: Sim, rounds: u32) {
        for name in ["b1", "b2"] {
            sim.host(name, || async { Ok(serve(vec![]).await?) }).await;
        }
        let backups = || vec!["b1:7000".to_owned(), "b2:7000".to_owned()];
        sim.host("primary", move || async move { Ok(serve(backups()).await?) }).await;
        for key in 0..CLIENTS {
            let work = client(key, "primary:7000".to_owned(), rounds);
            sim.client(format!("c{key}"), async { work.await.unwrap() });
        }
    }
}

mod http {
    use bench::http::{client, serve};

    use super::{CLIENTS, Sim};

    bench::sizes!(simulation);

    async fn start(sim: Sim, rounds: u32) {
        sim.host("server", || async { Ok(serve().await?) }).await;
        for id in 0..CLIENTS {
            let work = client(id, "server:80".to_owned(), rounds);
            sim.client(format!("c{id}"), async { work.await.unwrap() });
        }
    }
}

mod journal {
    use bench::journal::{client, serve};

    use super::{CLIENTS, Sim};

    bench::sizes!(simulation);

    async fn start(sim: Sim, rounds: u32) {
        sim.host("server", || async { Ok(serve().await?) }).await;
        sim.random_faults();
        for key in 0..CLIENTS {
            sim.client(format!("c{key}"), client(key, "server:7000".to_owned(), rounds));
        }
    }
}
