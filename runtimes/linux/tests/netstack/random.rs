//! Random socket calls under random faults. A reader gets a prefix of the written bytes, an orderly
//! end loses nothing unless a process died, and no connection or message leaks.

use std::collections::BTreeMap;
use std::net::{Shutdown, SocketAddrV4};

use seedbed_extent::extent;
use seedbed_linux::netstack::{SocketError, SocketId, Sockets};
use seedbed_sim::control::{Capacity, DiskFault, FailureMode, HoldId, KernelFault, Rate, Shaping};
use seedbed_sim::rng::{Purpose, Streams};
use seedbed_sim::{CrashModel, Distribution, NodeId, Probability, Rng};

use crate::machines::Machines;
use crate::world::{N1, N2, config, ms};

/// One direction of a connection. Ephemeral ports do not repeat within a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Flow {
    from: SocketAddrV4,
    to: SocketAddrV4,
}

impl Flow {
    fn byte_at(self, offset: usize) -> u8 {
        (offset % 251) as u8 ^ self.from.port() as u8 ^ (self.to.port() as u8).rotate_left(4)
    }
}

#[derive(Default)]
struct Progress {
    written: usize,
    read: usize,
    /// A dead process loses the writes that waited for a sync, and still ends its stream in order.
    has_writer_died: bool,
}

struct OpenSocket {
    host: NodeId,
    id: SocketId,
    /// `None` if the connection had failed before the accept.
    outgoing: Option<Flow>,
    has_failed: bool,
}

#[derive(Debug, Default)]
struct Totals {
    bytes: usize,
    orderly_ends: usize,
    resets: usize,
    timeouts: usize,
    blocked_writes: usize,
}

struct Run<'a> {
    machines: Machines,
    rng: Rng,
    listeners: BTreeMap<NodeId, SocketId>,
    open: Vec<OpenSocket>,
    flows: BTreeMap<Flow, Progress>,
    holds: Vec<HoldId>,
    totals: &'a mut Totals,
}

impl Run<'_> {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.rng.below(choices.len() as u64) as usize]
    }

    fn open_socket(&mut self, host: NodeId) {
        let Some(&listener) = self.listeners.get(&host) else {
            self.listeners.insert(host, self.machines.listen(host, "0.0.0.0:80", 2));
            return;
        };
        let (id, to) = match self.machines.on(host, |sockets| sockets.accept(listener)) {
            Ok(id) => (id, self.machines.on(host, |sockets| sockets.peer_address(id).ok())),
            Err(_) if self.open.len() > 5 => return,
            Err(_) => {
                let to = self.pick(&["10.0.0.1:80", "10.0.0.2:80"]);
                (self.machines.connect(host, to), to.parse().ok())
            }
        };
        let from = self.machines.on(host, |sockets| sockets.local_address(id));
        let outgoing = to.map(|to| Flow { from, to });
        self.open.push(OpenSocket { host, id, outgoing, has_failed: false });
    }

    fn write(&mut self, index: usize) {
        let OpenSocket { host, id, outgoing: Some(flow), .. } = self.open[index] else { return };
        let length = self.pick(&[1, 100, 3_000, 3_000, 200_000]);
        let progress = self.flows.entry(flow).or_default();
        let bytes: Vec<u8> = (0..length).map(|at| flow.byte_at(progress.written + at)).collect();
        match self.machines.on(host, |sockets| sockets.write(id, &bytes)) {
            Ok(count) => {
                progress.written += count;
                self.totals.blocked_writes += usize::from(count < length);
            }
            Err(error) => self.note_error(index, error),
        }
    }

    fn read(&mut self, index: usize) {
        let OpenSocket { host, id, outgoing: Some(outgoing), has_failed } = self.open[index] else {
            return;
        };
        let flow = Flow { from: outgoing.to, to: outgoing.from };
        let mut buffer = vec![0; self.pick(&[10, 300_000])];
        let progress = self.flows.entry(flow).or_default();
        match self.machines.on(host, |sockets| sockets.read(id, &mut buffer)) {
            Ok(0) if has_failed || progress.has_writer_died => {}
            Ok(0) => {
                assert_eq!(progress.read, progress.written, "an orderly end has lost bytes");
                self.totals.orderly_ends += 1;
            }
            Ok(count) => {
                let expected = (0..count).map(|at| flow.byte_at(progress.read + at));
                assert!(expected.eq(buffer[..count].iter().copied()), "bytes are out of order");
                progress.read += count;
                assert!(progress.read <= progress.written);
                self.totals.bytes += count;
            }
            Err(error) => self.note_error(index, error),
        }
    }

    fn note_error(&mut self, index: usize, error: SocketError) {
        self.open[index].has_failed |= error != SocketError::WouldBlock;
        self.totals.resets += usize::from(error == SocketError::ConnectionReset);
        self.totals.timeouts += usize::from(error == SocketError::TimedOut);
    }

    fn use_socket(&mut self) {
        let index = self.rng.below(self.open.len() as u64) as usize;
        let OpenSocket { host, id, has_failed, .. } = self.open[index];
        let end: fn(&mut Sockets, SocketId) = match self.rng.below(24) {
            _ if has_failed => Sockets::close,
            0 => Sockets::close,
            1 => Sockets::abort,
            2 => {
                return self.machines.on(host, |sockets| {
                    sockets.configure(id, |settings| settings.has_keepalive = true)
                });
            }
            3 => {
                let _ = self.machines.on(host, |sockets| sockets.shutdown(id, Shutdown::Write));
                return;
            }
            4..14 => return self.write(index),
            _ => return self.read(index),
        };
        self.machines.on(host, |sockets| end(sockets, id));
        self.open.swap_remove(index);
    }

    fn inject(&mut self, host: NodeId) {
        let link = vec![if host == N1 { (N1, N2) } else { (N2, N1) }].into();
        let often = Probability::from_ratio(1, 3);
        let fault = match self.rng.below(7) {
            0 => KernelFault::Cut(link),
            1 => KernelFault::Clog(link),
            2 => {
                let (loss, duplicate, corrupt, reorder) = (often, often, often, often);
                KernelFault::Shape(
                    link,
                    Shaping { loss, duplicate, corrupt, reorder, ..Shaping::default() },
                )
            }
            3 => {
                let (bandwidth, queue) = (Some(4_000_000), Some(5_000));
                KernelFault::Throttle(link, Capacity { bandwidth, queue, ..Capacity::default() })
            }
            4 => {
                KernelFault::Disk(host, DiskFault::new(FailureMode::FailedSyncs(Rate::next(1)), 0))
            }
            5 => self.crash(host, CrashModel::Process),
            _ => self.crash(host, CrashModel::Strict),
        };
        self.holds.extend(self.machines.sim.inject(fault));
    }

    fn crash(&mut self, host: NodeId, model: CrashModel) -> KernelFault {
        self.listeners.remove(&host);
        self.open.retain(|socket| socket.host != host);
        for (flow, progress) in &mut self.flows {
            progress.has_writer_died |=
                *flow.from.ip() == seedbed_sim::runtime::net::address_of(host);
        }
        KernelFault::Crash(host, Some(model))
    }

    fn step(&mut self) {
        let host = self.pick(&[N1, N2]);
        match self.rng.below(40) {
            0 => self.inject(host),
            1 | 2 if !self.holds.is_empty() => self.machines.sim.release(self.holds.remove(0)),
            3..10 if self.machines.sim.is_up(host) => self.open_socket(host),
            _ if !self.open.is_empty() => self.use_socket(),
            _ => {}
        }
        let pause = self.pick(&[0, 0, 1, 5, 20, 150]);
        self.machines.wait(pause);
    }

    fn close_everything(mut self) {
        self.machines.sim.heal();
        let sockets = self.open.iter().map(|socket| (socket.host, socket.id));
        for (host, id) in sockets.chain(self.listeners) {
            self.machines.on(host, |sockets| sockets.close(id));
        }
        self.machines.wait(60_000);
        assert_eq!(self.machines.sim.network().connection_count(), 0);
        let counts = self.machines.sim.messages();
        assert_eq!(counts.sent, counts.delivered + counts.lost + counts.cut + counts.host_down);
    }
}

#[test]
fn bytes_arrive_as_a_prefix_and_nothing_leaks() {
    let mut totals = Totals::default();
    for seed in 0..extent(15, 150) {
        // The harness shows this line only if the test fails.
        println!("seed {seed}");
        let mut config = config();
        config.seed = seed;
        config.network.everywhere.latency = Distribution::Uniform { min: 100_000, max: 20_000_000 };
        config.network.everywhere.loss = Probability::from_ratio(1, 50);
        config.network.timeouts.dead_link = ms(700);
        config.network.timeouts.limits_sockets = true;
        config.network.timeouts.retransmit = ms(30);
        let mut run = Run {
            machines: Machines::with(config, true),
            rng: Streams::new(seed).open(Purpose::Script, 0),
            listeners: BTreeMap::new(),
            open: Vec::new(),
            flows: BTreeMap::new(),
            holds: Vec::new(),
            totals: &mut totals,
        };
        for _ in 0..500 {
            run.step();
        }
        run.close_everything();
    }
    println!("{totals:?}");
    let Totals { bytes, orderly_ends, resets, timeouts, blocked_writes } = totals;
    let rarest = orderly_ends.min(resets).min(timeouts).min(blocked_writes);
    assert!(
        bytes > extent(1_000_000, 10_000_000) && rarest > extent(2, 50),
        "the runs must reach every case: {totals:?}"
    );
}
