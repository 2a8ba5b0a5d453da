//! The API: services, published state, and what a trace shows.

use std::sync::Arc;

use seedbed::clients::Answer;
use seedbed::generate::Declaration;
use seedbed::prelude::*;
use seedbed::properties::NamedSelector;
use seedbed::tokio::Result;
use seedbed_extent::extent;
use seedbed_services::kv::{Keys, Kv};
use seedbed_tokio::{Host, Program, hosted};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use tokio::time::sleep;

use crate::probe::{Probe, Trial, cases, lines};

cases![talk, buggify];

/// A store on one host, which replaces its file after each write.
#[derive(Default, Serialize)]
struct FileStore {
    has_loaded: bool,
}

options! {
    pub struct StoreParams {
        /// A planted bug: the store does not sync its directory after a rename.
        skips_directory_sync: bool = false,
    }
}

hosted!(FileStore, service = Kv, params = StoreParams);

impl Program for FileStore {
    async fn main(host: Host<FileStore>) -> Result {
        let keys: Keys = match tokio::fs::read("/data/keys").await {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Keys::default(),
            saved => serde_json::from_slice(&saved?)?,
        };
        // After a crash of the process, the file may be only in the cache.
        save(&keys, host.params()).await?;
        host.publish(FileStore { has_loaded: true });
        let keys = Arc::new(Mutex::new(keys));
        host.serve(|_, op| {
            let (host, keys) = (host.clone(), keys.clone());
            async move {
                let mut keys = keys.lock().await;
                let ret = keys.apply(&op);
                if !op.is_read() && save(&keys, host.params()).await.is_err() {
                    std::process::exit(1);
                }
                Answer::Done(ret)
            }
        })
        .await
    }
}

async fn sync(path: &str) -> Result {
    Ok(tokio::fs::File::open(path).await?.sync_all().await?)
}

async fn save(keys: &Keys, params: &StoreParams) -> Result {
    tokio::fs::write("/data/keys.new", serde_json::to_vec(keys)?).await?;
    sync("/data/keys.new").await?;
    tokio::fs::rename("/data/keys.new", "/data/keys").await?;
    if params.skips_directory_sync { Ok(()) } else { sync("/data").await }
}

impl Protocol for FileStore {
    const INFO: ProtocolInfo =
        ProtocolInfo { options: StoreParams::schema, ..ProtocolInfo::new("file-store", "") };

    fn properties(_: &Self::Params) -> Properties<Self> {
        Properties {
            selectors: vec![NamedSelector::<FileStore>::new(
                "loaded",
                "hosts that have read their file",
                |world| {
                    world
                        .nodes()
                        .filter(|(_, node)| node.has_loaded)
                        .map(|(host, _)| host)
                        .collect()
                },
            )],
            ..Properties::default()
        }
    }

    fn generated_fields(_: &StoreParams) -> Declaration {
        Declaration::new().nodes(1).params(json!({ "skips_directory_sync": false }))
    }
}

#[test]
fn the_checker_of_a_service_finds_a_missing_sync() {
    let crash = json!({ "at": "500ms", "for": "50ms", "select": "loaded", "lose": "strict" });
    let scenario = json!({
        "nodes": 1,
        "workloads": [{ "kv": { "clients": 3, "rate": "30/s", "keys": 2 } }],
        "faults": [{ "crash": crash }],
        "end": { "heal_at": "1s", "settle": "5s" },
        "checks": ["linearizable"]
    });
    sweep::<FileStore>(scenario.clone()).seeds(30).assert_passes();
    let planted = sweep::<FileStore>(scenario).set("params.skips_directory_sync", true);
    planted.seeds(30).assert_violates("linearizable");
}

/// Clients repeat operations after crashes, and the store would apply an append twice.
#[test]
fn a_store_without_sessions_passes_generated_scenarios() {
    sweep_protocol::<FileStore>().seeds(extent(10, 100)).assert_passes();
}

async fn talk(host: Host<Probe>) -> Result<String> {
    if host.me().index() == 1 {
        let (stream, _) = TcpListener::bind("0.0.0.0:80").await?.accept().await?;
        let mut stream = BufReader::new(stream);
        stream.read_line(&mut String::new()).await?;
        stream.write_all(b"HTTP/1.1 200 OK\r\n\r\nhello").await?;
        return Ok(String::new());
    }
    tracing::info!(port = 80, "calls");
    tracing::debug!("is too detailed");
    log::warn!("uses log");
    println!("prints");
    host.note("is ready");
    sleep(Duration::from_secs(1)).await;
    let mut stream = TcpStream::connect("n2:80").await?;
    stream.write_all(b"GET /greeting HTTP/1.1\r\n\r\n").await?;
    Ok(stream.read_u8().await?.to_string())
}

#[test]
fn a_trace_shows_log_lines_and_requests_without_changing_the_run() {
    let trial = || Trial::of("talk").with("nodes", json!(2));
    let output = trial().traced().output();
    let logged = ["tokio::api: calls port=80", "tokio::api: uses log", "prints"];
    assert_eq!(lines(&output, "log"), logged);
    assert_eq!(lines(&output, "note"), ["is ready"]);
    let sent = lines(&output, "sent");
    assert!(sent.contains(&"GET /greeting") && sent.contains(&"200 OK, hello"), "{sent:?}");
    assert_eq!(output.record.digest, trial().output().record.digest);
}

async fn buggify(host: Host<Probe>) -> Result<String> {
    Ok(host.buggify("site").to_string())
}

#[test]
fn buggify_follows_the_scenario() {
    assert_eq!(Trial::of("buggify").result(), "false");
    let always = json!({ "on": "100%", "fires": "100%" });
    assert_eq!(Trial::of("buggify").with("buggify", always).result(), "true");
}
