//! See README.md in this folder.

use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, mpsc};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use std::{io, thread};

static COUNT: AtomicU64 = AtomicU64::new(0);

fn sleep_up_to(milliseconds: u64) {
    let random = RandomState::new().hash_one(());
    thread::sleep(Duration::from_micros(random % (1_000 * milliseconds)));
}

/// Finds a word or a number in a request, so that this file needs no other crate.
fn field<'a>(request: &'a str, name: &str) -> &'a str {
    let words = request.split(['"', ':', ',', '{', '}', ' ']).filter(|word| !word.is_empty());
    words.skip_while(|word| *word != name).nth(1).expect("the request has this field")
}

fn reply(request: &str, fields: &str) {
    let [src, dest, kind, id] = ["src", "dest", "type", "msg_id"].map(|name| field(request, name));
    let body = format!(r#"{{"type":"{kind}_ok","in_reply_to":{id}{fields}}}"#);
    println!(r#"{{"src":"{dest}","dest":"{src}","body":{body}}}"#);
}

fn work(worker: u32, requests: &Mutex<mpsc::Receiver<String>>) {
    loop {
        let Ok(request) = requests.lock().unwrap().recv() else { return };
        sleep_up_to(20);
        let (node, number) = (field(&request, "dest"), COUNT.fetch_add(1, Ordering::Relaxed));
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos();
        reply(&request, &format!(r#","id":"{node}-{number}-{worker}-{now}""#));
    }
}

fn main() {
    let start = Instant::now();
    thread::spawn(move || {
        loop {
            eprintln!("tick {COUNT:?} {:?}", start.elapsed());
            sleep_up_to(200);
        }
    });
    let (sender, requests) = mpsc::channel();
    let requests = &Mutex::new(requests);
    thread::scope(move |scope| {
        for worker in 0..3 {
            scope.spawn(move || work(worker, requests));
        }
        for request in io::stdin().lines().map_while(Result::ok) {
            if field(&request, "type") == "init" {
                reply(&request, "");
            } else {
                sender.send(request).unwrap();
            }
        }
    });
}
