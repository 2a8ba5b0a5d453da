//! The commands of seedbed, with this package's programs: `cargo run -- sweep scenarios`.

mod tickets;

use seedbed::prelude::*;
use seedbed_tokio::{Host, Result, programs};
use tokio::time::sleep;

// Each role is also a host name. `Careless` has a planted bug.
programs!(Tickets { server => server, client => client });
programs!(Careless { server => server, client => careless_client });

async fn server<P: seedbed_tokio::Program>(_: Host<P>) -> Result {
    Ok(tickets::serve("0.0.0.0:7000", "/data".as_ref()).await?)
}

async fn client(_: Host<Tickets>) -> Result {
    take_in_order(|ticket, _| format!("ticket {ticket}")).await
}

/// A new id for each attempt can use up a number whose answer was lost.
async fn careless_client(_: Host<Careless>) -> Result {
    take_in_order(|ticket, attempt| format!("ticket {ticket}, attempt {attempt}")).await
}

/// The only client must get the numbers 0, 1, 2 and so on, whatever fails.
async fn take_in_order(id_of: fn(usize, usize) -> String) -> Result {
    for ticket in 0..20 {
        for attempt in 1.. {
            sleep(Duration::from_millis(200)).await;
            match tickets::take("server:7000", &id_of(ticket, attempt)).await {
                Ok(number) if number == ticket => break,
                Ok(number) => return Err(format!("ticket {ticket} has the number {number}").into()),
                Err(error) => println!("attempt {attempt} has failed: {error}"),
            }
        }
    }
    Ok(())
}

fn main() -> std::process::ExitCode {
    seedbed::main(Registry::new().with::<Tickets>().with::<Careless>())
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn survives_faults() {
        sweep::<Tickets>("scenarios/faults.json").assert_passes();
    }

    /// A test that cannot fail proves nothing.
    #[test]
    fn the_careless_client_is_found() {
        let careless = sweep::<Careless>("scenarios/faults.json").set("protocol", "Careless");
        careless.assert_violates("node-panicked");
    }
}
