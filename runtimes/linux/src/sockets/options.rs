//! The values of a socket's options.

use crate::netstack::SocketSettings;
use libc::{EINVAL, IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, SOL_SOCKET};
use seedbed_sim::VecMap;
use seedbed_sim::runtime::net::TcpTimers;

use super::option_names::describe_option;
use super::option_rules::{OptionRule, has_level, rule_of};
use super::{Domain, SocketType, fail, not_simulated};
use crate::errno::CallResult;
use crate::memory::{int_at, word_at};

/// `net.core.rmem_max` and `wmem_max`
const BUFFER_BYTES_MAX: u32 = 4 << 20;
const SECOND_US: u64 = 1_000_000;

#[derive(Clone, Debug)]
pub(super) struct Options {
    pub(super) socket_type: SocketType,
    /// The numbers that the program has set, by level and name.
    numbers: VecMap<[i32; 2], i32>,
    /// By name. A missing entry means no limit.
    timeouts_us: VecMap<i32, u64>,
    lingers: bool,
    linger_s: i32,
}

impl Options {
    pub(super) fn new(socket_type: SocketType) -> Options {
        let (numbers, timeouts_us) = (VecMap::new(), VecMap::new());
        Options { socket_type, numbers, timeouts_us, lingers: false, linger_s: 0 }
    }

    pub(super) fn set(&mut self, key: [i32; 2], value: &[u8]) -> CallResult {
        let [level, name] = key;
        if !has_level(self.socket_type, level) {
            let is_unix = self.socket_type.domain == Domain::Unix;
            return fail(if is_unix { libc::EOPNOTSUPP } else { libc::ENOPROTOOPT });
        }
        let other_value = || not_simulated(format!("this value of {}", describe_option(key)));
        let number = match int_at(value, 0) {
            // The options of IPv4 may also be one byte.
            Err(_) if level == IPPROTO_IP => Ok(value.first().copied().unwrap_or(0).into()),
            number => number,
        };
        let stored = match (rule_of(self.socket_type, key)?, number) {
            (OptionRule::FixedText(text), _) if text.starts_with(value) => return Ok(()),
            // A kernel need not have the module of another algorithm.
            (OptionRule::FixedText(_), _) if key == [IPPROTO_TCP, libc::TCP_CONGESTION] => {
                return fail(libc::ENOENT);
            }
            (OptionRule::FixedText(_), _) => return other_value(),
            (_, Err(error)) => return Err(error),
            (OptionRule::Timeout, _) => return self.set_timeout(name, value),
            (OptionRule::Linger, Ok(is_on)) => {
                return self.set_linger(is_on != 0, int_at(value, 4)?);
            }
            (OptionRule::ReadOnly(_), _) => return fail(libc::ENOPROTOOPT),
            (OptionRule::Privileged, _) => return fail(libc::EPERM),
            (OptionRule::Fixed(default), Ok(number)) if number == default => number,
            (OptionRule::Fixed(_), _) => return other_value(),
            (OptionRule::Flag { .. }, Ok(number)) => (number != 0).into(),
            (OptionRule::Masked(mask), Ok(number)) => number & mask,
            (OptionRule::Buffer { least, .. }, Ok(size)) => {
                least.max((size as u32).min(BUFFER_BYTES_MAX) as i32 * 2)
            }
            (OptionRule::Number { default, .. }, Ok(0))
                if key == [IPPROTO_TCP, libc::TCP_MAXSEG] =>
            {
                default
            }
            (OptionRule::Number { range, .. }, Ok(number)) if range.contains(&number) => number,
            (OptionRule::HeaderField { default, .. }, Ok(-1)) => default.into(),
            (OptionRule::HeaderField { least, .. }, Ok(number @ ..=255)) if number >= least => {
                number
            }
            (OptionRule::Number { .. } | OptionRule::HeaderField { .. }, _) => return fail(EINVAL),
        };
        self.numbers.insert(key, stored);
        Ok(())
    }

    fn set_timeout(&mut self, name: i32, value: &[u8]) -> CallResult {
        let (seconds, fraction_us) = (word_at(value, 0)?, word_at(value, 8)?);
        if fraction_us >= SECOND_US {
            return fail(libc::EDOM);
        }
        match seconds.saturating_mul(SECOND_US).saturating_add(fraction_us) {
            // A negative time ends each wait at once.
            _ if (seconds as i64) < 0 => self.timeouts_us.insert(name, 0),
            0 | u64::MAX => self.timeouts_us.remove(&name),
            time_us => self.timeouts_us.insert(name, time_us),
        };
        Ok(())
    }

    fn set_linger(&mut self, is_on: bool, seconds: i32) -> CallResult {
        self.lingers = is_on;
        if is_on {
            self.linger_s = seconds;
        }
        Ok(())
    }

    pub(super) fn get(&self, key: [i32; 2]) -> CallResult<Vec<u8>> {
        let [level, name] = key;
        if !has_level(self.socket_type, level) {
            return fail(match self.socket_type.domain {
                Domain::Unix | Domain::Ipv4 => libc::EOPNOTSUPP,
                Domain::Ipv6 | Domain::Netlink => libc::ENOPROTOOPT,
            });
        }
        Ok(match rule_of(self.socket_type, key)? {
            OptionRule::FixedText(text) => text.to_vec(),
            OptionRule::Linger => {
                [self.lingers.into(), self.linger_s].map(i32::to_ne_bytes).concat()
            }
            OptionRule::Timeout => {
                let time_us = self.timeouts_us.get(&name).copied().unwrap_or(0);
                [time_us / SECOND_US, time_us % SECOND_US].map(u64::to_ne_bytes).concat()
            }
            _ => self.number(level, name).to_ne_bytes().to_vec(),
        })
    }

    /// The value of a numeric option, or its default.
    pub(super) fn number(&self, level: i32, name: i32) -> i32 {
        if let Some(number) = self.numbers.get(&[level, name]) {
            return *number;
        }
        match rule_of(self.socket_type, [level, name]) {
            Ok(OptionRule::Flag { default }) => default.into(),
            Ok(OptionRule::HeaderField { default, .. }) => default.into(),
            Ok(
                OptionRule::Number { default, .. }
                | OptionRule::Buffer { default, .. }
                | OptionRule::Fixed(default)
                | OptionRule::ReadOnly(default),
            ) => default,
            _ => 0,
        }
    }

    pub(super) fn is_on(&self, level: i32, name: i32) -> bool {
        self.number(level, name) != 0
    }

    /// The time in `SO_RCVTIMEO` or `SO_SNDTIMEO`.
    #[inline]
    pub(super) fn timeout_ns(&self, name: i32) -> Option<u64> {
        self.timeouts_us.get(&name).map(|time_us| time_us.saturating_mul(1_000))
    }

    /// Copies the options that the simulator applies.
    pub(super) fn apply(&self, settings: &mut SocketSettings) {
        let chosen = |name| self.numbers.get(&[IPPROTO_TCP, name]).map(|number| *number as u32);
        settings.timers = TcpTimers {
            user_timeout_ms: chosen(libc::TCP_USER_TIMEOUT).filter(|time_ms| *time_ms > 0),
            connect_retries: chosen(libc::TCP_SYNCNT),
            keepalive_idle_s: chosen(libc::TCP_KEEPIDLE),
            keepalive_interval_s: chosen(libc::TCP_KEEPINTVL),
            keepalive_probes: chosen(libc::TCP_KEEPCNT),
        };
        settings.reuses_address = self.is_on(SOL_SOCKET, libc::SO_REUSEADDR);
        settings.shares_port = self.is_on(SOL_SOCKET, libc::SO_REUSEPORT);
        settings.has_keepalive = self.is_on(SOL_SOCKET, libc::SO_KEEPALIVE);
        settings.may_broadcast = self.is_on(SOL_SOCKET, libc::SO_BROADCAST);
        settings.resets_on_close = self.lingers && self.linger_s == 0;
        let buffer = |name| self.numbers.get(&[SOL_SOCKET, name]).map(|bytes| *bytes as usize);
        settings.receive_buffer = buffer(libc::SO_RCVBUF);
        settings.send_buffer = buffer(libc::SO_SNDBUF);
        settings.queues_errors = self.is_on(IPPROTO_IP, libc::IP_RECVERR)
            || self.is_on(IPPROTO_IPV6, libc::IPV6_RECVERR);
        settings.skips_own_host = !self.is_on(IPPROTO_IP, libc::IP_MULTICAST_LOOP);
        settings.wants_only_own_groups = !self.is_on(IPPROTO_IP, libc::IP_MULTICAST_ALL);
    }
}
