//! The timers of Linux's TCP, from tcp(7). They apply to the connections of sockets.

use std::time::Duration;

use crate::network::ConnectionTimeouts;
use crate::util::time::SimTime;

/// `TCP_RTO_MAX`: the backoff stops growing here.
const PAUSE_MAX: Duration = Duration::from_secs(120);
/// The first retransmission of a handshake follows after 1 s, and that of data after 200 ms.
const HANDSHAKE_FACTOR: u32 = 5;
/// The time that the 15 retransmissions of `tcp_retries2` take.
const DATA_LIMIT: Duration = Duration::from_millis(924_600);
/// `tcp_synack_retries`
const ACCEPT_RETRIES: u32 = 5;

/// The options of a socket that change its timers. `None` stands for the default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TcpTimers {
    /// `TCP_USER_TIMEOUT`
    pub user_timeout_ms: Option<u32>,
    /// `TCP_SYNCNT`
    pub connect_retries: Option<u32>,
    /// `TCP_KEEPIDLE`
    pub keepalive_idle_s: Option<u32>,
    /// `TCP_KEEPINTVL`
    pub keepalive_interval_s: Option<u32>,
    /// `TCP_KEEPCNT`
    pub keepalive_probes: Option<u32>,
}

impl TcpTimers {
    /// `tcp_syn_retries`, which take 127 s.
    pub const CONNECT_RETRIES: u32 = 6;
    /// `tcp_keepalive_time`
    pub const KEEPALIVE_IDLE_S: u32 = 7_200;
    /// `tcp_keepalive_intvl`
    pub const KEEPALIVE_INTERVAL_S: u32 = 75;
    /// `tcp_keepalive_probes`
    pub const KEEPALIVE_PROBES: u32 = 9;

    fn user_timeout(&self) -> Option<Duration> {
        self.user_timeout_ms.map(|time_ms| Duration::from_millis(time_ms.into()))
    }

    fn idle(&self) -> Duration {
        Duration::from_secs(self.keepalive_idle_s.unwrap_or(Self::KEEPALIVE_IDLE_S).max(1).into())
    }

    fn interval(&self) -> Duration {
        let seconds = self.keepalive_interval_s.unwrap_or(Self::KEEPALIVE_INTERVAL_S);
        Duration::from_secs(seconds.max(1).into())
    }

    /// The time from the first unanswered keepalive probe until the connection fails.
    fn probing_time(&self) -> Duration {
        let probes = match self.user_timeout() {
            // The timeout replaces the count. Linux looks at it when the next probe is due.
            Some(timeout) => {
                let rest_ms = timeout.saturating_sub(self.idle()).as_millis();
                rest_ms.div_ceil(self.interval().as_millis()).max(1) as u32
            }
            None => self.keepalive_probes.unwrap_or(Self::KEEPALIVE_PROBES),
        };
        self.interval() * probes
    }

    fn changes_keepalive(&self) -> bool {
        self.keepalive_idle_s.or(self.keepalive_interval_s).or(self.keepalive_probes).is_some()
    }
}

/// The answer for which an end waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::enum_variant_names, reason = "these are the names of TCP segments")]
pub(crate) enum Awaited {
    SynAck,
    HandshakeAck,
    DataAck,
    KeepaliveAck,
}

/// The timer of an end that belongs to a socket.
#[derive(Clone, Debug, Default)]
pub(crate) struct SocketTimer {
    pub(crate) options: TcpTimers,
    /// `None` while the peer answers.
    pub(crate) awaited: Option<Awaited>,
    /// The start of that wait.
    pub(crate) since: SimTime,
    /// The time of the peer's latest segment or acknowledgement. Invariant: not after `since`
    /// during a wait for a keepalive probe.
    pub(crate) last_heard: SimTime,
}

impl SocketTimer {
    /// The time at which the connection fails without the answer.
    pub(crate) fn deadline(&self, awaited: Awaited, timeouts: ConnectionTimeouts) -> SimTime {
        let dead_link = timeouts.limits_sockets.then_some(timeouts.dead_link);
        let options = &self.options;
        let limit = match awaited {
            Awaited::SynAck => {
                let chosen = options.connect_retries.map(handshake_time).or(dead_link);
                let limit = chosen.unwrap_or_else(|| handshake_time(TcpTimers::CONNECT_RETRIES));
                options.user_timeout().map_or(limit, |timeout| timeout.min(limit))
            }
            Awaited::HandshakeAck => dead_link.unwrap_or_else(|| handshake_time(ACCEPT_RETRIES)),
            Awaited::DataAck => match options.user_timeout() {
                // Linux counts from the first retransmission, which follows a tail loss probe.
                Some(timeout) => timeout.saturating_add(timeouts.retransmit.saturating_mul(2)),
                None => dead_link.unwrap_or(DATA_LIMIT),
            },
            Awaited::KeepaliveAck => match dead_link {
                Some(limit) if !options.changes_keepalive() => limit,
                _ => return self.first_probe().saturating_add(options.probing_time()),
            },
        };
        self.since.saturating_add(limit)
    }

    /// The first keepalive probe without an answer. The earlier ones need no events.
    fn first_probe(&self) -> SimTime {
        let idle_ns = self.options.idle().as_nanos() as u64;
        let quiet_ns = self.since.saturating_since(self.last_heard).as_nanos() as u64;
        self.since.saturating_add_nanos(idle_ns - quiet_ns % idle_ns)
    }

    /// The time of the next probe, or the deadline if that comes first.
    pub(crate) fn next_event(&self, now: SimTime, timeouts: ConnectionTimeouts) -> Option<SimTime> {
        let awaited = self.awaited?;
        let probe = match awaited {
            Awaited::SynAck | Awaited::HandshakeAck => SimTime::MAX,
            Awaited::DataAck => {
                let pause = now.saturating_since(self.since).saturating_add(timeouts.retransmit);
                now.saturating_add(pause.clamp(Duration::from_nanos(1), PAUSE_MAX))
            }
            Awaited::KeepaliveAck if now < self.first_probe() => self.first_probe(),
            Awaited::KeepaliveAck => now.saturating_add(self.options.interval()),
        };
        Some(probe.min(self.deadline(awaited, timeouts)).max(now))
    }

    /// Adapts the pause before a retransmission to Linux.
    pub(crate) fn pause(plain: Duration, is_handshake: bool) -> Duration {
        plain.saturating_mul(if is_handshake { HANDSHAKE_FACTOR } else { 1 }).min(PAUSE_MAX)
    }
}

fn handshake_time(retries: u32) -> Duration {
    let pause = |attempt| Duration::from_secs(2_u64.saturating_pow(attempt)).min(PAUSE_MAX);
    (0..=retries).map(pause).sum()
}
