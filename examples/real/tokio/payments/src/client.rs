//! A client of the service. It repeats each request until that succeeds.

use std::time::Duration;

use reqwest::{Client, Method};
use tokio::time::sleep;

const TIMEOUT: Duration = Duration::from_millis(500);
const PAUSE: Duration = Duration::from_millis(300);

/// Pays `count` coins, one after the other.
pub async fn pay(server: &str, name: &str, count: u32) {
    for number in 0..count {
        request(Method::POST, &format!("http://{server}/charges/{name}-{number}")).await;
        sleep(PAUSE).await;
    }
}

/// The coins that are left.
pub async fn balance(server: &str) -> i32 {
    request(Method::GET, &format!("http://{server}/balance")).await.parse().expect("a number")
}

async fn request(method: Method, url: &str) -> String {
    loop {
        let attempt = Client::new().request(method.clone(), url).timeout(TIMEOUT);
        match async { attempt.send().await?.error_for_status()?.text().await }.await {
            Ok(text) => return text,
            Err(error) => eprintln!("retrying: {error}"),
        }
        sleep(PAUSE).await;
    }
}
