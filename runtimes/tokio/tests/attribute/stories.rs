//! The timeline of a failed test, its smallest inputs, and the commands that look further.

use proptest::collection::vec;
use seedbed::models::{Register, RegisterOp, RegisterRet};
use seedbed::tokio::{Fault, Result, Sim, draw};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::messages::{PACKAGE, assert_in_order, field, output_of};
use crate::support::ms;

/// Appends each line to a file, ignores errors, and answers with the number of such lines in it.
async fn shop() -> Result {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let mut stream = BufReader::new(listener.accept().await?.0);
        let mut line = String::new();
        if stream.read_line(&mut line).await.is_ok() {
            let mut file =
                std::fs::File::options().create(true).append(true).open("/data/orders")?;
            let _ = std::io::Write::write_all(&mut file, line.as_bytes());
            println!("got {}", line.trim().trim_start_matches("buy "));
            let count = std::fs::read_to_string("/data/orders")?.matches(&line).count();
            let _ = stream.write_all(format!("{count} in stock\n").as_bytes()).await;
        }
    }
}

/// Tries until the shop answers, and returns its count.
async fn order(id: String) -> usize {
    let attempt = async || -> Result<usize> {
        let mut stream = BufReader::new(TcpStream::connect("shop:80").await?);
        stream.write_all(format!("buy {id}\n").as_bytes()).await?;
        let mut line = String::new();
        stream.read_line(&mut line).await?;
        Ok(line.split(' ').next().unwrap_or_default().parse()?)
    };
    loop {
        if let Ok(Ok(count)) = tokio::time::timeout(ms(100), attempt()).await {
            return count;
        }
    }
}

fn message_of(test: &str) -> String {
    output_of(&format!("cargo test -p {PACKAGE} -- --exact stories::{test}"))
}

fn key_events(message: &str) -> &str {
    message.split("key events").nth(1).and_then(|rest| rest.split("\n\n").next()).expect(message)
}

#[seedbed::test(seeds = 1, latency = "5ms")]
#[should_panic(expected = "order-17 is there 4 times")]
async fn repeated_order(sim: Sim) {
    sim.host("shop", shop).await;
    let mut counts = Vec::new();
    for number in 0..60 {
        if number == 17 {
            sim.inject(Fault::pause("shop").lasting(ms(350)));
        }
        counts.push(sim.client("alice", order(format!("order-{number}"))).await);
    }
    assert!(counts[17] == 1, "order-17 is there {} times", counts[17]);
}

#[test]
fn the_timeline_follows_a_value_and_folds_its_retries() {
    let message = message_of("repeated_order");
    let story = key_events(&message);
    let first = "alice -> shop: buy order-17";
    assert_in_order(story, &["pause shop", first, "no reply", first, "(attempt 4)", "4 in stock"]);
    assert_eq!(story.matches(first).count(), 2, "{story}");
    assert!(story.contains("got order-17 (4 times)") && !story.contains("buy order-30"), "{story}");
    assert!(story.lines().count() <= 24 && story.contains("\n  : "), "{story}");
    assert!(!story.contains(" thread "), "{story}");
    assert_eq!(field(&message, "faults"), "1 pause took effect");

    let whole = output_of(field(&message, "inspect"));
    assert_in_order(&whole, &["all events:", "buy order-30", "got order-30", "key events"]);
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "the order is lost")]
async fn full_disk(sim: Sim) {
    sim.host("shop", shop).await;
    sim.client("alice", order("rice".into())).await;
    sim.inject(Fault::disk_full("shop", 0));
    assert_eq!(sim.client("alice", order("tea".into())).await, 1, "the order is lost");
}

#[test]
fn a_refused_write_is_a_key_event() {
    let message = message_of("full_disk");
    assert_in_order(
        key_events(&message),
        &["buy rice", "0 in stock", "shop gets a disk error", "is full"],
    );
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "not linearizable")]
async fn wrong_history(sim: Sim) {
    sim.host("shop", shop).await;
    let history = sim.history(Register::new(1));
    let reader = async move {
        for id in ["a", "b", "c", "c", "d", "e", "f", "g"] {
            let read = async { Ok(RegisterRet::Value(order(id.into()).await)) };
            history.record(RegisterOp::Read, read).await.unwrap();
            sim.sleep(ms(10)).await;
        }
    };
    sim.client("alice", reader).await;
}

#[test]
fn the_timeline_has_the_requests_of_a_cited_operation() {
    let message = message_of("wrong_history");
    let story = key_events(&message);
    assert!(story.contains("buy c") && story.contains("2 in stock"), "{story}");
    assert!(!story.contains("buy g"), "{story}");
}

#[seedbed::test(seeds = 20)]
#[should_panic(expected = "a large order")]
async fn drawn_orders(sim: Sim) {
    let (name, amounts) = (draw("[a-z]{1,9}"), draw(vec(0..1000_u32, 0..20)));
    sim.host("shop", shop).await;
    sim.random_faults();
    for amount in amounts {
        sim.client("alice", order(format!("{name}-{amount}"))).await;
        assert!(amount < 900, "a large order of {name}");
    }
}

#[test]
fn inputs_shrink_with_the_faults_and_replay() {
    let smallest = ["inputs:", "\"a\" at ", "[900] at ", "stories.rs", "key events"];
    let message = message_of("drawn_orders");
    assert_in_order(&message, &smallest);
    assert_in_order(field(&message, "shrunk"), &["to 0, and the inputs"]);
    let replay = field(&message, "replay");
    assert_in_order(&output_of(replay), &["replayed exactly", "[900] at "]);
    assert_in_order(&output_of(&format!("SEEDBED_INSPECT=--shrink {replay}")), &smallest);
}
