//! The service of `proto/tickets.proto`.

use tonic::transport::Server;
use tonic::{Request, Response, Status};

pub use self::generated::TakeRequest;
use self::generated::Ticket;
pub use self::generated::tickets_client::TicketsClient;
use self::generated::tickets_server::{Tickets, TicketsServer};
use super::Counter;
use crate::Error;

mod generated {
    tonic::include_proto!("tickets");
}

pub async fn serve(address: std::net::SocketAddr, counter: Counter) -> Result<(), Error> {
    Ok(Server::builder().add_service(TicketsServer::new(counter)).serve(address).await?)
}

#[tonic::async_trait]
impl Tickets for Counter {
    async fn take(&self, _: Request<TakeRequest>) -> Result<Response<Ticket>, Status> {
        Ok(Response::new(Ticket { number: Counter::take(self).await? }))
    }
}
