//! The services on madsim.

#![cfg(madsim)]

use bench::CLIENTS;
use madsim::runtime::{NodeHandle, Runtime};

/// The host with the address `10.0.0.{number}`.
fn add_host(runtime: &Runtime, number: u8) -> NodeHandle {
    runtime.create_node().ip([10, 0, 0, number].into()).build()
}

macro_rules! simulation {
    ($name:ident, $seeds:tt, $rounds:tt) => {
        #[test]
        fn $name() {
            for seed in 0..$seeds {
                let runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
                let server = start_servers(&runtime);
                let clients = Vec::from_iter((0..CLIENTS).map(|key| {
                    add_host(&runtime, 10 + key).spawn(client(key, server.to_owned(), $rounds))
                }));
                runtime.block_on(async {
                    for client in clients {
                        client.await.unwrap().unwrap();
                    }
                });
            }
        }
    };
}

mod store {
    use bench::store::{client, serve};

    use super::{CLIENTS, Runtime, add_host};

    bench::sizes!(simulation);

    fn start_servers(runtime: &Runtime) -> &'static str {
        add_host(runtime, 1).spawn(serve(vec![]));
        add_host(runtime, 2).spawn(serve(vec![]));
        let backups = vec!["10.0.0.1:7000".to_owned(), "10.0.0.2:7000".to_owned()];
        add_host(runtime, 3).spawn(serve(backups));
        "10.0.0.3:7000"
    }
}

mod http {
    use bench::http::{client, serve};

    use super::{CLIENTS, Runtime, add_host};

    bench::sizes!(simulation);

    fn start_servers(runtime: &Runtime) -> &'static str {
        add_host(runtime, 1).spawn(serve());
        "10.0.0.1:80"
    }
}
