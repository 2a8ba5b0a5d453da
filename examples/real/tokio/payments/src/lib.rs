//! One prepaid account behind an HTTP API. This code knows nothing of seedbed.
//!
//! `POST /charges/KEY` takes one coin. A client repeats it with the same key until it gets an
//! answer, and must pay only once. `GET /balance` returns the coins that are left.

pub mod client;

use std::time::Duration;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use sqlx::postgres::PgPoolOptions;
use sqlx::{Connection, PgConnection, PgPool};
use tokio::net::TcpListener;
use tokio::time::timeout;

pub type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const DATABASE_TIMEOUT: Duration = Duration::from_secs(2);

/// A planted bug.
#[derive(Clone, Copy, PartialEq)]
pub enum Bug {
    /// A repeated key does not stop the charge, so a retry after a lost answer pays twice.
    DoubleCharge,
    /// A request reads the balance without a lock, so two requests can take the same coin.
    LostUpdate,
}

#[derive(Clone)]
struct Service {
    pool: PgPool,
    bug: Option<Bug>,
}

/// Serves port 8000. The database must have the tables of `schema.sql`.
pub async fn serve(database_url: &str, bug: Option<Bug>) -> Result {
    let pool = PgPoolOptions::new().acquire_timeout(DATABASE_TIMEOUT).connect_lazy(database_url)?;
    let routes = Router::new()
        .route("/charges/{key}", post(handle_charge))
        .route("/balance", get(handle_balance))
        .with_state(Service { pool, bug });
    Ok(axum::serve(TcpListener::bind("0.0.0.0:8000").await?, routes).await?)
}

async fn handle_charge(State(service): State<Service>, Path(key): Path<String>) -> StatusCode {
    // axum cancels a handler whose client is gone. A task of its own ends the transaction in order.
    match tokio::spawn(async move { service.charge(&key).await }).await.expect("no panic") {
        Ok(()) => StatusCode::OK,
        Err(error) => {
            eprintln!("a charge has failed: {error}");
            StatusCode::SERVICE_UNAVAILABLE
        }
    }
}

async fn handle_balance(State(service): State<Service>) -> (StatusCode, String) {
    match sqlx::query_scalar::<_, i32>("SELECT coins FROM account").fetch_one(&service.pool).await {
        Ok(coins) => (StatusCode::OK, coins.to_string()),
        Err(error) => (StatusCode::SERVICE_UNAVAILABLE, error.to_string()),
    }
}

impl Service {
    async fn charge(&self, key: &str) -> Result {
        let mut connection = self.pool.acquire().await?;
        let result = timeout(DATABASE_TIMEOUT, self.take_coin(&mut connection, key)).await;
        if result.is_err() {
            // After a power failure of the database, this connection would never answer.
            drop(connection.detach());
        }
        result?
    }

    async fn take_coin(&self, connection: &mut PgConnection, key: &str) -> Result {
        let mut transaction = connection.begin().await?;
        let insert = sqlx::query("INSERT INTO charges VALUES ($1) ON CONFLICT DO NOTHING");
        let is_new = insert.bind(key).execute(&mut *transaction).await?.rows_affected() == 1;
        if is_new || self.bug == Some(Bug::DoubleCharge) {
            let select = match self.bug {
                Some(Bug::LostUpdate) => "SELECT coins FROM account",
                _ => "SELECT coins FROM account FOR UPDATE",
            };
            let coins: i32 = sqlx::query_scalar(select).fetch_one(&mut *transaction).await?;
            let update = sqlx::query("UPDATE account SET coins = $1");
            update.bind(coins - 1).execute(&mut *transaction).await?;
        }
        Ok(transaction.commit().await?)
    }
}
