//! `POST /tickets` returns the next number.

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::post;
use tokio::net::TcpListener;

use super::Counter;
use crate::Error;

pub async fn serve(address: std::net::SocketAddr, counter: Counter) -> Result<(), Error> {
    let router = Router::new().route("/tickets", post(take)).with_state(counter);
    Ok(axum::serve(TcpListener::bind(address).await?, router).await?)
}

async fn take(State(counter): State<Counter>) -> Result<String, StatusCode> {
    let number = counter.take().await.map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;
    Ok(number.to_string())
}
