//! memberlist 0.8.5 with its own transport, on real sockets and in real time.

use std::borrow::Cow;
use std::net::SocketAddr;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::join_all;
use memberlist::Options;
use memberlist::delegate::{CompositeDelegate, EventDelegate, NodeDelegate, VoidDelegate};
use memberlist::net::NetTransportOptions;
use memberlist::proto::{MaybeResolvedAddress, NodeState};
use memberlist::tokio::{TokioSocketAddrResolver, TokioTcp, TokioTcpMemberlist};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::sleep;

type Member = Arc<NodeState<u32, SocketAddr>>;
type Void = VoidDelegate<u32, SocketAddr>;
type Delegate = CompositeDelegate<u32, SocketAddr, Void, Void, Recorder, Void, Recorder>;
type Transport = NetTransportOptions<u32, TokioSocketAddrResolver, TokioTcp>;
type Host = TokioTcpMemberlist<u32, TokioSocketAddrResolver, Delegate>;

#[derive(Clone, Default)]
struct Recorder {
    /// Whether the handler of leave events yields before it records the event.
    yields: bool,
    leaves: Arc<Mutex<Vec<u32>>>,
    messages: Arc<Mutex<Vec<Vec<u8>>>>,
}

impl EventDelegate for Recorder {
    type Id = u32;
    type Address = SocketAddr;

    async fn notify_leave(&self, member: Member) {
        if self.yields {
            tokio::task::yield_now().await;
        }
        self.leaves.lock().unwrap().push(*member.id());
    }

    async fn notify_join(&self, _: Member) {}

    async fn notify_update(&self, _: Member) {}
}

impl NodeDelegate for Recorder {
    async fn notify_message(&self, message: Cow<'_, [u8]>) {
        self.messages.lock().unwrap().push(message.to_vec());
    }
}

async fn start(id: u32, options: &Options, recorder: &Recorder) -> Host {
    let mut transport = Transport::new(id);
    transport.add_bind_address(([127, 0, 0, 1], 0).into());
    let delegate = CompositeDelegate::new()
        .with_event_delegate(recorder.clone())
        .with_node_delegate(recorder.clone());
    Host::with_delegate(delegate, transport, options.clone()).await.unwrap()
}

/// Starts the hosts 1 and 2. The recorder belongs to host 1.
async fn pair(options: &Options, recorder: &Recorder) -> (Host, Host) {
    let first = start(1, options, recorder).await;
    let second = start(2, options, &Recorder::default()).await;
    first.join(MaybeResolvedAddress::Resolved(*second.advertise_address())).await.unwrap();
    (first, second)
}

async fn wait_until_alone(host: &Host) {
    while host.num_online_members().await > 1 {
        sleep(Duration::from_millis(10)).await;
    }
}

fn fast_probes() -> Options {
    Options::lan()
        .with_probe_interval(Duration::from_millis(200))
        .with_probe_timeout(Duration::from_millis(100))
}

/// A child process of the next test. It sends the start of a message, and after a pause the rest.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "a part of another test"]
async fn receive_in_two_parts() {
    let Ok(parts) = std::env::var("PARTS") else { return };
    let (first, rest) = parts.split_once('|').unwrap();
    let host = start(1, &Options::lan(), &Recorder::default()).await;
    let mut stream = TcpStream::connect(host.advertise_address()).await.unwrap();
    stream.write_all(first.as_bytes()).await.unwrap();
    std::thread::sleep(Duration::from_millis(100));
    stream.write_all(rest.as_bytes()).await.unwrap();
    drop(stream);
    std::thread::sleep(Duration::from_millis(100));
}

/// A runtime can stop only if each of its workers returns from its task.
fn can_stop_after(parts: &str, workers: usize) -> bool {
    let mut child = Command::new(std::env::current_exe().unwrap())
        .args(["--ignored", "receive_in_two_parts"])
        .env("PARTS", parts)
        .env("TOKIO_WORKER_THREADS", workers.to_string())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    for _ in 0..50 {
        std::thread::sleep(Duration::from_millis(100));
        if let Some(status) = child.try_wait().unwrap() {
            assert!(status.success());
            return true;
        }
    }
    child.kill().unwrap();
    child.wait().unwrap();
    false
}

#[test]
fn a_split_header_blocks_a_worker_for_ever() {
    // A user message has the tag 9, a length and the data.
    assert!(can_stop_after("\x09\x01|x", 1));
    // The only worker spins, so the runtime never notices the rest.
    assert!(!can_stop_after("\x09|\x01x", 1));
    // If the connection closes after the tag, other workers do not help.
    assert!(can_stop_after("\x09\x01|", 4));
    assert!(!can_stop_after("\x09|", 4));
}

async fn leave_events_after_a_failure(yields: bool) -> Vec<u32> {
    let recorder = Recorder { yields, ..Recorder::default() };
    let (first, second) = pair(&fast_probes(), &recorder).await;
    second.shutdown().await.unwrap();
    wait_until_alone(&first).await;
    sleep(Duration::from_secs(1)).await;
    recorder.leaves.lock().unwrap().clone()
}

#[tokio::test]
async fn a_handler_that_yields_misses_the_leave_event() {
    assert_eq!(leave_events_after_a_failure(false).await, [2]);
    assert!(leave_events_after_a_failure(true).await.is_empty());
}

/// Host 2 fails, and host 1 forgets it after `retention`. Returns whether host 1 then panics.
async fn panics_after_a_failure(retention: Duration) -> bool {
    let options = fast_probes().with_gossip_to_the_dead_time(retention);
    let (first, second) = pair(&options, &Recorder::default()).await;
    second.shutdown().await.unwrap();
    wait_until_alone(&first).await;
    sleep(Duration::from_secs(1)).await;
    tokio::spawn(async move { first.local_state().await }).await.is_err()
}

/// The order of a list is random, so about half of the clusters have the dead host first.
async fn some_cluster_panics(retention: Duration) -> bool {
    join_all((0..24).map(|_| panics_after_a_failure(retention))).await.contains(&true)
}

#[tokio::test]
async fn the_removal_of_a_dead_host_leaves_a_stale_index() {
    assert!(!some_cluster_panics(Duration::from_secs(3_600)).await);
    assert!(some_cluster_panics(Duration::from_millis(100)).await);
}

async fn received_of(count: usize) -> usize {
    let recorder = Recorder::default();
    let (first, second) = pair(&Options::lan(), &recorder).await;
    let messages = std::iter::repeat_n("hello".into(), count);
    second.send_many_reliable(first.advertise_address(), messages).await.unwrap();
    sleep(Duration::from_secs(1)).await;
    recorder.messages.lock().unwrap().len()
}

#[tokio::test]
async fn send_many_reliable_loses_a_batch() {
    assert_eq!(received_of(1).await, 1);
    assert_eq!(received_of(2).await, 0);
}
