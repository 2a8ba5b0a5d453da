//! Code that holds sockets and files, and has no context, as in a runtime for programs.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use seedbed_linux::netstack::{SocketId, Sockets};
use seedbed_sim::control::{Buggify, Config, Simulation};
use seedbed_sim::runtime::net::{ConnectionEvent, ConnectionId, Payload, SocketKind};
use seedbed_sim::{
    Context, FileSystem, Message, Never, Node, NodeId, Probability, SimTime, TransportNeeds,
};
use serde::{Deserialize, Serialize};

use crate::machines::address;
use crate::world::{N1, config};

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
struct Segment(Payload);

type Serve = fn(&mut Sockets, SocketId, &FileSystem);

struct Program {
    /// Handles a client of n1.
    serve: Serve,
    /// The time and the bytes of each read of n2.
    reads: RefCell<Vec<String>>,
}

/// n1 listens, and n2 connects and reads.
#[derive(Serialize)]
struct Runtime {
    #[serde(skip)]
    program: Rc<Program>,
    #[serde(skip)]
    sockets: Sockets,
    #[serde(skip)]
    socket: SocketId,
    files: FileSystem,
}

impl Node for Runtime {
    type Service = ();
    type Message = Segment;
    type Timer = Never;
    type Params = Rc<Program>;
    const TRANSPORT: TransportNeeds = Sockets::TRANSPORT;

    fn boot(ctx: &mut Context<'_, Self>, program: &Rc<Program>) -> Self {
        let mut sockets = Sockets::new(ctx);
        let socket = sockets.open(SocketKind::Tcp);
        if ctx.me() == N1 {
            sockets.bind(socket, address("0.0.0.0:80")).unwrap();
            sockets.listen(socket, 1).unwrap();
        } else {
            sockets.connect(socket, address("10.0.0.1:80")).unwrap();
        }
        sockets.flush(ctx, |_, payload| Segment(payload));
        Runtime { program: program.clone(), sockets, socket, files: ctx.file_system() }
    }

    fn on_connection(
        &mut self,
        ctx: &mut Context<'_, Self>,
        connection: ConnectionId,
        event: ConnectionEvent<Segment>,
    ) {
        self.sockets.on_connection(ctx, connection, event.map(|segment| segment.0));
        let mut buffer = [0; 16];
        if let Ok(client) = self.sockets.accept(self.socket) {
            (self.program.serve)(&mut self.sockets, client, &self.files);
        } else if let Ok(count) = self.sockets.read(self.socket, &mut buffer) {
            let text = String::from_utf8_lossy(&buffer[..count]);
            let read = format!("{}ms {text}", ctx.monotonic_clock().as_millis());
            self.program.reads.borrow_mut().push(read);
        }
        self.sockets.flush(ctx, |_, payload| Segment(payload));
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Segment) {}
}

fn reads(config: Config, serve: Serve) -> Vec<String> {
    let program = Rc::new(Program { serve, reads: RefCell::default() });
    let mut sim = Simulation::<Runtime>::new(config, program.clone());
    sim.run(SimTime::MAX);
    assert_eq!(sim.violations(), []);
    program.reads.take()
}

#[test]
fn a_write_before_a_blocking_sync_leaves_before_the_data_is_durable() {
    let serve: Serve = |sockets, client, files| {
        files.write("state", "new").unwrap();
        sockets.write(client, b"early").unwrap();
        files.sync_all().unwrap();
        sockets.write(client, b"late").unwrap();
    };
    assert_eq!(reads(config(), serve), ["4ms early", "14ms late"]);
}

#[test]
fn buggify_splits_and_merges_writes() {
    let serve: Serve = |sockets, client, _| {
        sockets.write(client, b"ab").unwrap();
        sockets.write(client, b"c").unwrap();
    };
    assert_eq!(reads(config(), serve), ["4ms ab", "4ms c"]);
    let buggify = Buggify { on: Probability::ALWAYS, fires: Probability::from_ratio(1, 2) };
    let runs = (0..50).map(|seed| reads(Config { seed, buggify, ..config() }, serve));
    let seen: BTreeSet<String> = runs.map(|reads| reads.join("|").replace("4ms ", "")).collect();
    assert_eq!(Vec::from_iter(seen), ["abc", "ab|c", "a|bc", "a|b|c"]);
}
