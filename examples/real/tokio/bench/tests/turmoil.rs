//! The services on turmoil. The latency is madsim's default.

use std::time::Duration;

use bench::CLIENTS;
use turmoil::{Builder, Sim};

fn new_simulation(seed: u64) -> Sim<'static> {
    Builder::new()
        .rng_seed(seed)
        .simulation_duration(Duration::from_secs(600))
        .min_message_latency(Duration::from_millis(1))
        .max_message_latency(Duration::from_millis(10))
        .build()
}

macro_rules! simulation {
    ($name:ident, $seeds:tt, $rounds:tt) => {
        #[test]
        fn $name() {
            for seed in 0..$seeds {
                let mut sim = super::new_simulation(seed);
                start(&mut sim, $rounds);
                sim.run().unwrap();
            }
        }
    };
}

mod store {
    use bench::store::{client, serve};

    use super::{CLIENTS, Sim};

    bench::sizes!(simulation);

    fn start(sim: &mut Sim<'_>, rounds: u32) {
        for name in ["b1", "b2"] {
            sim.host(name, || async { Ok(serve(vec![]).await?) });
        }
        let backups = || vec!["b1:7000".to_owned(), "b2:7000".to_owned()];
        sim.host("primary", move || async move { Ok(serve(backups()).await?) });
        for key in 0..CLIENTS {
            let work = client(key, "primary:7000".to_owned(), rounds);
            sim.client(format!("c{key}"), async { Ok(work.await?) });
        }
    }
}

mod http {
    use bench::http::{client, serve};

    use super::{CLIENTS, Sim};

    bench::sizes!(simulation);

    fn start(sim: &mut Sim<'_>, rounds: u32) {
        sim.host("server", || async { Ok(serve().await?) });
        for id in 0..CLIENTS {
            let work = client(id, "server:80".to_owned(), rounds);
            sim.client(format!("c{id}"), async { work.await.map_err(|error| error as _) });
        }
    }
}
