//! The ticket server on axum or tonic. All hosts call it through reqwest or tonic's own client.

use seedbed::clients::Answer;
use seedbed::generate::{Declaration, between};
use seedbed::prelude::*;
use seedbed_tokio::{Host, Program, Result, hosted};
use servers::tickets::grpc::{TakeRequest, TicketsClient};
use servers::tickets::{Counter, grpc, http};
use tonic::transport::Endpoint;

const SERVER: &str = "server";
const CLIENT: &str = "client";
const TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Take;

service!(pub Tickets = "tickets": Take => u64);

impl TestableService for Tickets {
    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![WorkloadKind::from_fn("takes", "takes tickets", Target::Any, |_| Take)]
    }

    fn final_operations(_: &[NodeId]) -> Vec<(Take, Target)> {
        vec![(Take, Target::Any)]
    }

    fn checks() -> Vec<CheckKind<Self>> {
        vec![CheckKind::linearizable_from_fn(0, |count, Take| std::mem::replace(count, *count + 1))]
    }
}

bugs! {
    UnsyncedFolder = "unsynced-folder" breaks "linearizable" {
        about: "The server does not sync its folder after a rename.",
    }
}

options! {
    pub struct TicketParams {
        /// The hosts use gRPC with tonic, in place of HTTP with axum and reqwest.
        grpc: bool = false,
        /// A mistake to plant in the server.
        bug: Option<Bug> = None,
    }
}

/// The hosts publish nothing.
#[derive(Default, Serialize)]
pub struct TicketHost;

hosted!(TicketHost, service = Tickets, params = TicketParams);

impl Program for TicketHost {
    async fn main(host: Host<Self>) -> Result {
        // The server's own host also has a client.
        tokio::select! {
            result = run_server(host.params()), if host.role() == SERVER => result,
            result = run_http_client(&host), if !host.params().grpc => result,
            result = run_grpc_client(&host), if host.params().grpc => result,
        }
    }
}

async fn run_server(params: &TicketParams) -> Result {
    let counter = Counter::new("/data".into(), params.bug != Some(Bug::UnsyncedFolder));
    let address = "0.0.0.0:80".parse()?;
    if params.grpc {
        grpc::serve(address, counter).await
    } else {
        http::serve(address, counter).await
    }
}

/// After an error, the server may still have counted the ticket.
fn answer_of(result: Result<u64>) -> Answer<u64> {
    result.map_or(Answer::Unknown, Answer::Done)
}

async fn run_http_client(host: &Host<TicketHost>) -> Result {
    let client = reqwest::Client::builder().timeout(TIMEOUT).no_proxy().build()?;
    let take = async |request: reqwest::RequestBuilder| -> Result<u64> {
        Ok(request.send().await?.error_for_status()?.text().await?.parse()?)
    };
    host.serve(|_, Take| {
        let request = client.post("http://server/tickets");
        async move { answer_of(take(request).await) }
    })
    .await
}

async fn run_grpc_client(host: &Host<TicketHost>) -> Result {
    let endpoint = Endpoint::from_static("http://server").timeout(TIMEOUT).connect_timeout(TIMEOUT);
    let client = TicketsClient::new(endpoint.connect_lazy());
    host.serve(|_, Take| {
        let mut client = client.clone();
        async move {
            let response = client.take(TakeRequest {}).await;
            answer_of(response.map(|ticket| ticket.into_inner().number).map_err(Into::into))
        }
    })
    .await
}

impl Protocol for TicketHost {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: TicketParams::schema,
        bugs: BUGS,
        roles: &[(SERVER, "keeps the counter"), (CLIENT, "passes requests to the client library")],
        ..ProtocolInfo::new("tickets", "a durable counter behind axum or tonic, with real clients")
    };

    fn check_roles(
        _: &TicketParams,
        count: &dyn Fn(&str) -> u64,
    ) -> std::result::Result<(), String> {
        if count(SERVER) == 1 {
            return Ok(());
        }
        Err("use exactly one server".to_owned())
    }

    fn generated_fields(_: &TicketParams) -> Declaration {
        Declaration::new().nodes(json!({ SERVER: 1, CLIENT: between(1, 3) }))
    }
}
