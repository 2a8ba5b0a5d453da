//! Serves tickets on this machine: `tickets FOLDER HTTP_PORT GRPC_PORT`.

use std::net::Ipv4Addr;

use servers::Error;
use servers::tickets::{Counter, grpc, http};

#[tokio::main]
async fn main() -> Result<(), Error> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [folder, http_port, grpc_port] = &arguments[..] else {
        return Err("usage: tickets FOLDER HTTP_PORT GRPC_PORT".into());
    };
    let counter = Counter::new(folder.into(), true);
    tokio::try_join!(
        http::serve((Ipv4Addr::LOCALHOST, http_port.parse()?).into(), counter.clone()),
        grpc::serve((Ipv4Addr::LOCALHOST, grpc_port.parse()?).into(), counter),
    )?;
    Ok(())
}
