//! A JSON API on axum, and a client on hyper that connects anew every ten rounds.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::{Arc, Mutex};

use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{Method, Request, header};
use axum::routing::get;
use axum::{Json, Router};
use http_body_util::BodyExt;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::server::conn::http1::Builder;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use crate::lazy_flush::LazyFlush;
use crate::wire::{PAUSE, TIMEOUT, TcpListener, connect};

const ROUNDS_PER_CONNECTION: u32 = 10;

type Result<T = ()> = std::result::Result<T, Box<dyn Error + Send + Sync>>;
type Orders = Arc<Mutex<BTreeMap<u8, Order>>>;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Order {
    item: String,
    count: u32,
}

/// Serves `/orders/{id}` on port 80.
pub async fn serve() -> std::io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    let routes = Router::new().route("/orders/{id}", get(read).put(write));
    let routes = routes.with_state(Orders::default());
    loop {
        let (stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        let service = TowerToHyperService::new(routes.clone());
        let stream = TokioIo::new(LazyFlush::new(stream));
        tokio::spawn(Builder::new().serve_connection(stream, service));
    }
}

async fn read(State(orders): State<Orders>, Path(id): Path<u8>) -> Json<Option<Order>> {
    Json(orders.lock().expect("no handler panics").get(&id).cloned())
}

async fn write(orders: State<Orders>, id: Path<u8>, order: Json<Order>) -> Json<Option<Order>> {
    orders.lock().expect("no handler panics").insert(id.0, order.0);
    read(orders, id).await
}

/// Writes and reads its own order in each round.
pub async fn client(id: u8, server: String, rounds: u32) -> Result {
    let mut sender = open(&server).await?;
    for count in 1..=rounds {
        let order = Order { item: "seeds".to_owned(), count };
        for (method, body) in [(Method::PUT, serde_json::to_vec(&order)?), (Method::GET, vec![])] {
            let request = Request::builder()
                .method(method)
                .uri(format!("/orders/{id}"))
                .header(header::HOST, "server")
                .header(header::CONTENT_TYPE, "application/json")
                .body(Body::from(body))?;
            assert_eq!(timeout(TIMEOUT, ask(&mut sender, request)).await??, order);
        }
        sleep(PAUSE).await;
        if count.is_multiple_of(ROUNDS_PER_CONNECTION) {
            sender = open(&server).await?;
        }
    }
    Ok(())
}

async fn open(server: &str) -> Result<SendRequest<Body>> {
    let stream = TokioIo::new(LazyFlush::new(connect(server).await?));
    let (sender, connection) = handshake(stream).await?;
    tokio::spawn(connection);
    Ok(sender)
}

async fn ask(sender: &mut SendRequest<Body>, request: Request<Body>) -> Result<Order> {
    sender.ready().await?;
    let body = sender.send_request(request).await?.into_body().collect().await?;
    Ok(serde_json::from_slice(&body.to_bytes())?)
}
