//! A simulation whose nodes are only sockets, which the test calls directly.

use std::cell::RefCell;
use std::net::SocketAddrV4;
use std::rc::Rc;

use seedbed_linux::netstack::{SocketId, Sockets};
use seedbed_sim::control::{Config, Simulation};
use seedbed_sim::runtime::net::{ConnectionEvent, ConnectionId, Payload, SocketKind};
use seedbed_sim::{
    Context, DiskError, Message, Never, Node, NodeId, OpId, SimTime, TransportNeeds,
};
use serde::{Deserialize, Serialize};

use crate::world::{N1, N2, Poke, config, run_until};

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub struct Bytes(Payload);

#[derive(Serialize)]
pub struct Process {
    #[serde(skip)]
    sockets: Rc<RefCell<Sockets>>,
    /// Whether each flush follows a sync.
    syncs: bool,
}

impl Process {
    fn flush(&self, ctx: &mut Context<'_, Self>) {
        self.sockets.borrow_mut().flush(ctx, |_, payload| Bytes(payload));
    }
}

impl Node for Process {
    type Service = Poke;
    type Message = Bytes;
    type Timer = Never;
    type Params = bool;
    const TRANSPORT: TransportNeeds = Sockets::TRANSPORT;

    fn boot(ctx: &mut Context<'_, Self>, &syncs: &bool) -> Self {
        Process { sockets: Rc::new(RefCell::new(Sockets::new(ctx))), syncs }
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, _: OpId, (): ()) {
        if self.syncs && ctx.rng().below(3) == 0 {
            ctx.disk().append("log", b"x").unwrap();
            ctx.sync();
        }
        self.flush(ctx);
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, _: NodeId, message: Bytes) {
        self.sockets.borrow_mut().on_datagram(message.0);
        self.flush(ctx);
    }

    fn on_connection(
        &mut self,
        ctx: &mut Context<'_, Self>,
        id: ConnectionId,
        event: ConnectionEvent<Bytes>,
    ) {
        self.sockets.borrow_mut().on_connection(ctx, id, event.map(|message| message.0));
        self.flush(ctx);
    }

    fn on_disk_error(&mut self, _: &mut Context<'_, Self>, _: DiskError) {}
}

pub fn address(text: &str) -> SocketAddrV4 {
    text.parse().unwrap()
}

pub struct Machines {
    pub sim: Simulation<Process>,
}

impl Machines {
    pub fn new() -> Machines {
        Machines::with(config(), false)
    }

    pub fn with(config: Config, syncs: bool) -> Machines {
        let mut machines = Machines { sim: Simulation::new(config, syncs) };
        machines.wait(0);
        machines
    }

    pub fn wait(&mut self, millis: u64) {
        let now_ms = (self.sim.now() - SimTime::ZERO).as_millis() as u64;
        run_until(&mut self.sim, now_ms + millis);
    }

    /// Makes calls on the sockets of `host`, and flushes them.
    pub fn on<T>(&mut self, host: NodeId, calls: impl FnOnce(&mut Sockets) -> T) -> T {
        self.wait(0);
        let sockets = self.sim.view().node(host).expect("a host that is up").sockets.clone();
        let result = calls(&mut sockets.borrow_mut());
        self.sim.submit(host, ());
        self.wait(0);
        result
    }

    pub fn listen(&mut self, host: NodeId, local: &str, backlog: usize) -> SocketId {
        self.on(host, |sockets| {
            let listener = sockets.open(SocketKind::Tcp);
            sockets.configure(listener, |settings| settings.reuses_address = true);
            sockets.bind(listener, address(local)).unwrap();
            sockets.listen(listener, backlog).unwrap();
            listener
        })
    }

    pub fn connect(&mut self, host: NodeId, peer: &str) -> SocketId {
        self.on(host, |sockets| {
            let client = sockets.open(SocketKind::Tcp);
            sockets.connect(client, address(peer)).unwrap();
            client
        })
    }

    /// Returns a socket of n1 and its peer on n2.
    pub fn pair(&mut self) -> [SocketId; 2] {
        let listener = self.listen(N2, "0.0.0.0:80", 8);
        let client = self.connect(N1, "10.0.0.2:80");
        self.wait(3);
        [client, self.on(N2, |sockets| sockets.accept(listener)).unwrap()]
    }
}
