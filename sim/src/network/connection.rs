//! The state of connections. `kernel/connections/` handles their events.
//!
//! A connection has two *ends*, and each end has its own state, as in TCP. An end learns about its
//! peer through segments and timeouts, so one end can stay open after the other is gone.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::{Index, IndexMut};

use serde::{Deserialize, Serialize};
use slab::Slab;

use crate::disk::SyncId;
use crate::network::links::LinkId;
use crate::network::{CLIENT_REPLY_KIND, PacketPorts, SocketTimer};
use crate::util::id::NodeId;
use crate::util::rng::mix;
use crate::util::time::SimTime;

/// The bytes that a sender may have in flight or unread on one connection.
pub const CONNECTION_WINDOW: u64 = 256 << 10;

/// The kind of segments without a message. No fault can name it.
const CONTROL_KIND: u16 = CLIENT_REPLY_KIND - 1;

/// Names a connection on one host, like a file descriptor. The two ends have unrelated ids, and a
/// host never reuses an id. See [`ConnectionCalls`](crate::runtime::net::ConnectionCalls) for an
/// example.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ConnectionId(pub(crate) u32);

/// The reason why a connection failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ConnectionError {
    /// The peer's machine is running, but no process listens on the port.
    Refused,
    /// The peer has aborted the connection, or no longer knows it.
    Reset,
    /// The peer did not answer within `dead_link`, or within the timeout of its socket.
    TimedOut,
    /// An output of this connection waited for a sync that failed.
    Aborted,
    /// No machine answers for the address of the peer. Only a socket gets this error.
    Unreachable,
}

impl fmt::Display for ConnectionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ConnectionError::Refused => "refused",
            ConnectionError::Reset => "reset",
            ConnectionError::TimedOut => "timed out",
            ConnectionError::Unreachable => "host unreachable",
            ConnectionError::Aborted => "aborted after a failed sync",
        })
    }
}

/// The content of a segment. The names are those of TCP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Content {
    Syn,
    SynAck,
    /// The last segment of the handshake. Other acknowledgements are not simulated as segments.
    Ack,
    /// A message slot.
    Message(u32),
    Fin,
    Reset,
}

/// The unit that a connection transmits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Segment {
    pub(crate) content: Content,
    pub(crate) kind: u16,
    pub(crate) word: u64,
    pub(crate) size: u64,
    /// The number of failed transmissions. It never resets, so each attempt gets a new random word.
    pub(crate) attempts: u32,
}

/// An entry of a receive queue, which waits for the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Inbound {
    Accepted,
    Connected,
    /// A message slot.
    Message(u32),
    EndOfStream,
    Failed(ConnectionError),
}

/// The state of an end on the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// The end has neither sent nor received a segment.
    Idle,
    /// The end waits for [`Content::SynAck`].
    Connecting,
    /// The end waits for [`Content::Ack`].
    Accepting,
    Open,
    /// The end accepts no segment. Those that it has transmitted still arrive.
    Closed,
}

/// The progress of an end's own [`Content::Fin`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum FinState {
    #[default]
    NotSent,
    Sent,
    Arrived,
}

/// Consecutive losses of one segment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LossStreak {
    pub(crate) since: SimTime,
    pub(crate) count: u32,
}

/// The sending half of an end.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sender {
    /// The segments that have not arrived, in order.
    pub(crate) segments: VecDeque<Segment>,
    /// The first `in_flight` segments have been transmitted.
    pub(crate) in_flight: usize,
    /// The latest arrival time so far. Later segments cannot arrive earlier.
    pub(crate) last_arrival: SimTime,
    /// Incremented when the segments in flight are void, to detect stale arrival events.
    pub(crate) arrival_turn: u32,
    /// Like `arrival_turn`, for retransmission events.
    pub(crate) retransmit_turn: u32,
    /// Whether the next transmission waits for a retransmission event.
    pub(crate) is_backing_off: bool,
    /// Whether the end waits in [`Connections::waiting_for_link`].
    pub(crate) waits_for_link: bool,
    pub(crate) losses: Option<LossStreak>,
    /// The number of consecutive arrivals that the peer's machine ignored.
    pub(crate) ignored: u32,
    /// Whether a segment has arrived, but its acknowledgement cannot come back.
    pub(crate) lacks_ack: bool,
    /// The arrival time of the first segment whose acknowledgement the reverse path drops or
    /// delays.
    pub(crate) missed_ack_at: Option<SimTime>,
    /// Whether the next segment waits for that acknowledgement.
    pub(crate) awaits_ack: bool,
    /// The transmitted bytes that the peer has not reported as read. Always 0 for a stream.
    pub(crate) window_used: u64,
    pub(crate) fin: FinState,
    /// The number of control segments so far, from which each derives its random word.
    controls: u32,
}

/// The receiving half of an end.
#[derive(Clone, Debug, Default)]
pub(crate) struct Receiver {
    pub(crate) queue: VecDeque<Inbound>,
    /// The number of `Readable` events that are queued or in the host's inbox.
    pub(crate) wake_ups: u32,
    pub(crate) is_paused: bool,
    pub(crate) has_fin: bool,
    /// The bytes that the node has read since the last window update.
    pub(crate) unreported: u64,
    /// The bytes that the peer has reported as read, and that the node has not been told about.
    pub(crate) credit: u64,
}

/// The outputs of an end that wait for a sync.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GatedOutputs {
    pub(crate) count: u32,
    /// The sync for which the last of them waits.
    pub(crate) gate: SyncId,
}

/// One end of a connection.
#[derive(Clone, Debug)]
pub(crate) struct End {
    pub(crate) host: NodeId,
    pub(crate) peer: NodeId,
    pub(crate) address: SocketAddrV4,
    pub(crate) phase: Phase,
    /// Whether `ctx.send` opened the connection. Such a stream has no handshake and no window.
    pub(crate) is_stream: bool,
    /// Whether the running process owns the end, or is about to accept it. An open end without a
    /// process only delivers its remaining segments.
    pub(crate) is_attached: bool,
    /// The node's name for the end. `None` for a stream, and until the node has accepted it.
    pub(crate) handle: Option<ConnectionId>,
    /// Whether the node has called `close` or `abort`. The call may still wait for a sync.
    pub(crate) is_released: bool,
    /// Whether the closed end discards incoming messages instead of answering with a reset.
    pub(crate) lingers: bool,
    pub(crate) has_keepalive: bool,
    /// The limit of [`Sender::window_used`]. Only a socket changes it.
    pub(crate) window: u64,
    /// Whether the `dead_link` timeout is running.
    pub(crate) is_timing_out: bool,
    /// Incremented when that timeout starts, to detect stale events.
    pub(crate) timeout_turn: u32,
    /// `Some` if the connection belongs to sockets.
    pub(crate) socket_timer: Option<Box<SocketTimer>>,
    pub(crate) gated: Option<GatedOutputs>,
    pub(crate) sender: Sender,
    pub(crate) receiver: Receiver,
}

impl End {
    fn new(host: NodeId, peer: NodeId, is_stream: bool) -> End {
        End {
            host,
            peer,
            address: SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0),
            phase: Phase::Idle,
            is_stream,
            is_attached: false,
            handle: None,
            is_released: false,
            lingers: false,
            has_keepalive: is_stream,
            window: CONNECTION_WINDOW,
            is_timing_out: false,
            timeout_turn: 0,
            socket_timer: None,
            gated: None,
            sender: Sender::default(),
            receiver: Receiver::default(),
        }
    }

    /// Whether both directions have ended in order, so that the end no longer needs its peer.
    pub(crate) fn is_finished(&self) -> bool {
        self.sender.fin == FinState::Arrived && self.receiver.has_fin
    }

    pub(crate) fn is_window_full(&self) -> bool {
        self.sender.window_used >= self.window
    }

    /// Whether TCP would retransmit or send probes now, and so notice an unreachable peer.
    pub(crate) fn expects_answer(&self) -> bool {
        (self.has_unacknowledged() || self.has_keepalive) && !self.is_finished()
    }

    pub(crate) fn is_socket(&self) -> bool {
        self.socket_timer.is_some()
    }

    pub(crate) fn has_unacknowledged(&self) -> bool {
        let last = self.sender.segments.back();
        let has_data = last.is_some_and(|segment| segment.content != Content::Ack);
        has_data || self.sender.lacks_ack || self.is_window_full()
    }

    fn is_unused(&self) -> bool {
        let is_active = !matches!(self.phase, Phase::Idle | Phase::Closed);
        !is_active && !self.is_attached && self.sender.segments.is_empty()
    }
}

/// Identifies an end in the kernel. Older connections sort first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct EndId {
    /// Tells the connection from earlier ones in the same slot.
    serial: u32,
    /// Twice the connection's slot, plus 1 for the accepting end.
    index: u32,
}

impl EndId {
    /// The other end of the same connection.
    pub(crate) fn peer(self) -> EndId {
        EndId { index: self.index ^ 1, ..self }
    }

    fn slot(self) -> usize {
        self.index as usize / 2
    }

    fn side(self) -> usize {
        self.index as usize % 2
    }
}

#[derive(Debug)]
struct Connection {
    serial: u32,
    /// The random word from which control segments derive theirs.
    word: u64,
    ends: [End; 2],
}

/// A set of ends, sorted by host, peer and age.
#[derive(Debug, Default)]
pub(crate) struct EndIndex(BTreeSet<(LinkId, EndId)>);

impl EndIndex {
    fn starting_at(&self, link: LinkId) -> impl Iterator<Item = &(LinkId, EndId)> {
        self.0.range((link, EndId { serial: 0, index: 0 })..)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = EndId> {
        self.0.iter().map(|(_, id)| *id)
    }

    /// The ends that send on `link`.
    pub(crate) fn on_link(&self, link: LinkId) -> impl Iterator<Item = EndId> {
        self.starting_at(link).take_while(move |(other, _)| *other == link).map(|(_, id)| *id)
    }

    pub(crate) fn on_host(&self, host: NodeId) -> impl Iterator<Item = EndId> {
        let ends = self.starting_at((host, NodeId::host(0)));
        ends.take_while(move |((from, _), _)| *from == host).map(|(_, id)| *id)
    }

    pub(crate) fn remove(&mut self, link: LinkId, id: EndId) -> bool {
        self.0.remove(&(link, id))
    }
}

/// All connections of a run.
#[derive(Debug, Default)]
pub(crate) struct Connections {
    slab: Slab<Connection>,
    opened: u32,
    /// The greatest number of connections so far.
    pub(crate) peak: usize,
    pub(crate) ends: EndIndex,
    /// The ends of streams whose disconnect has not been handled. A host reads and writes only the
    /// oldest one on each link.
    pub(crate) streams: EndIndex,
    /// The attached ends by host and handle.
    pub(crate) handles: BTreeMap<(NodeId, ConnectionId), EndId>,
    /// The ends that wait for room in a link's queue, in order. Invariant: no entry is empty.
    pub(crate) waiting_for_link: BTreeMap<LinkId, VecDeque<EndId>>,
}

impl Connections {
    pub(crate) fn count(&self) -> usize {
        self.slab.len()
    }

    /// Creates a connection with two idle ends, and returns the end on `from`.
    pub(crate) fn insert(&mut self, (from, to): LinkId, word: u64, is_stream: bool) -> EndId {
        self.opened += 1;
        let ends = [End::new(from, to, is_stream), End::new(to, from, is_stream)];
        let slot = self.slab.insert(Connection { serial: self.opened, word, ends });
        self.peak = self.peak.max(self.slab.len());
        let id = EndId { serial: self.opened, index: slot as u32 * 2 };
        let entries = [((from, to), id), ((to, from), id.peer())];
        self.ends.0.extend(entries);
        if is_stream {
            self.streams.0.extend(entries);
        }
        id
    }

    /// Whether the connection still exists. Queued events can outlive it.
    pub(crate) fn contains(&self, id: EndId) -> bool {
        self.slab.get(id.slot()).is_some_and(|connection| connection.serial == id.serial)
    }

    /// The link on which an end sends.
    pub(crate) fn link(&self, id: EndId) -> LinkId {
        (self[id].host, self[id].peer)
    }

    /// The port to which the connection was opened.
    pub(crate) fn listener_port(&self, id: EndId) -> u16 {
        let [_, accepting] = &self.slab[id.slot()].ends;
        accepting.address.port()
    }

    /// Whether neither end can cause another event.
    pub(crate) fn is_unused(&self, id: EndId) -> bool {
        self[id].is_unused() && self[id.peer()].is_unused()
    }

    pub(crate) fn remove(&mut self, id: EndId) {
        for end in [id, id.peer()] {
            self.ends.remove(self.link(end), end);
        }
        self.slab.remove(id.slot());
    }

    /// Whether the network reports a peer without power. On a plain link, ARP fails. Many routers
    /// and clouds stay silent instead, so the connection's random word chooses.
    pub(crate) fn reports_absent_peer(&self, id: EndId) -> bool {
        mix(self.slab[id.slot()].word, u64::from(CONTROL_KIND)) & 1 == 1
    }

    /// Creates a segment without a message.
    pub(crate) fn control_segment(&mut self, id: EndId, content: Content) -> Segment {
        let sender = &mut self[id].sender;
        sender.controls += 1;
        let lane = u64::from(sender.controls) * 2 + id.side() as u64;
        // Mix twice, because a stream shares its word with its first message.
        let word = mix(mix(self.slab[id.slot()].word, u64::from(CONTROL_KIND)), lane);
        Segment { content, kind: CONTROL_KIND, word, size: 0, attempts: 0 }
    }

    /// Whether the connection exists, and a process owns this end.
    #[inline]
    pub(crate) fn is_attached(&self, id: EndId) -> bool {
        self.contains(id) && self[id].is_attached
    }

    #[inline]
    pub(crate) fn push_inbound(&mut self, id: EndId, inbound: Inbound) {
        let end = &mut self[id];
        if end.is_attached {
            end.receiver.queue.push_back(inbound);
        }
    }

    /// Whether the end has an event that its node wants now.
    #[inline]
    pub(crate) fn is_readable(&self, id: EndId) -> bool {
        let end = &self[id];
        if !end.is_attached || end.is_released {
            return false;
        }
        let has_event = match end.receiver.queue.front() {
            // A failure ends the pause. Otherwise a node that only writes would never learn of it.
            Some(Inbound::Message(_)) => !end.receiver.is_paused || end.phase == Phase::Closed,
            Some(_) => true,
            None => false,
        };
        if end.is_stream {
            return has_event && self.current_stream(end.host, end.peer) == Some(id);
        }
        has_event || end.receiver.credit > 0
    }

    /// The ends that send on a link. Faults do not affect the connections of a host to itself.
    #[inline]
    pub(crate) fn ends_on_link(&self, from: NodeId, to: NodeId) -> Vec<EndId> {
        if from == to {
            return Vec::new();
        }
        self.ends.on_link((from, to)).collect()
    }

    #[inline]
    pub(crate) fn ports_of(&self, id: EndId) -> PacketPorts {
        PacketPorts::Connection { listener: self.listener_port(id) }
    }

    /// Whether a process on either end would notice a reset.
    #[inline]
    pub(crate) fn is_established(&self, id: EndId) -> bool {
        [id, id.peer()].into_iter().any(|id| {
            let end = &self[id];
            end.phase == Phase::Open && end.is_attached && !end.is_finished()
        })
    }

    /// The ports of an end and of its peer, if they are sockets.
    #[inline]
    pub(crate) fn socket_ports(&self, id: EndId) -> Option<[u16; 2]> {
        let port = |end: EndId| self[end].address.port();
        self[id].is_socket().then(|| [port(id), port(id.peer())])
    }

    /// The first segment that is not in flight, unless the end must keep it back.
    #[inline]
    pub(crate) fn next_segment(&self, id: EndId) -> Option<Segment> {
        let end = &self[id];
        let segment = *end.sender.segments.get(end.sender.in_flight)?;
        let awaits_handshake = end.phase == Phase::Connecting && segment.content != Content::Syn;
        let awaits_window = matches!(segment.content, Content::Message(_)) && end.is_window_full();
        let must_wait = end.sender.is_backing_off || awaits_handshake || awaits_window;
        (!must_wait).then_some(segment)
    }

    /// Removes the next segment, which must not be a message.
    #[inline]
    pub(crate) fn skip_segment(&mut self, id: EndId) {
        let sender = &mut self[id].sender;
        sender.segments.remove(sender.in_flight);
        sender.losses = None;
    }

    #[inline]
    pub(crate) fn wait_for_link(&mut self, id: EndId) {
        if !std::mem::replace(&mut self[id].sender.waits_for_link, true) {
            let link = self.link(id);
            self.waiting_for_link.entry(link).or_default().push_back(id);
        }
    }

    /// Whether a segment that left in this turn is still in flight.
    #[inline]
    pub(crate) fn is_current_turn(&self, id: EndId, turn: u32) -> bool {
        self.contains(id) && self[id].sender.arrival_turn == turn
    }

    /// The end that `host` reads and writes for `peer`.
    #[inline]
    pub(crate) fn current_stream(&self, host: NodeId, peer: NodeId) -> Option<EndId> {
        self.streams.on_link((host, peer)).next()
    }
}

impl Index<EndId> for Connections {
    type Output = End;

    fn index(&self, id: EndId) -> &End {
        &self.slab[id.slot()].ends[id.side()]
    }
}

impl IndexMut<EndId> for Connections {
    fn index_mut(&mut self, id: EndId) -> &mut End {
        &mut self.slab[id.slot()].ends[id.side()]
    }
}
