//! The same service on real sockets.

#[tokio::main]
async fn main() -> payments::Result {
    let url = std::env::var("DATABASE_URL").map_err(|_| "set DATABASE_URL")?;
    payments::serve(&url, None).await
}
