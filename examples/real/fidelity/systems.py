"""The programs that are measured, and how a trial's times follow from their logs."""

from dataclasses import dataclass
from typing import NamedTuple

# Hosts start at random times within this period, so that their timers are not in phase.
BOOT_SECONDS = 1
# Traffic is counted for this long in an idle cluster, and then again under load.
WINDOW_SECONDS = 60


class Line(NamedTuple):
    """A line of a host's log. Hosts count from 1."""

    seconds: float
    host: int
    text: str


def matching(lines, text):
    return [line for line in lines if text in line.text]


def delay_until(lines, text, start):
    """The seconds from `start` to the next line with `text`, or None."""
    later = [line.seconds - start for line in matching(lines, text) if line.seconds > start]
    return min(later, default=None)


@dataclass
class Etcd:
    heartbeat_ms: int
    election_ms: int

    LEADS = "became leader"
    PEER_PORT = 2380
    WARM_UP_SECONDS = 6
    WRITES = 300

    def command(self, host, addresses):
        own = addresses[host - 1]
        peers = [f"n{number}=http://{peer}:2380" for number, peer in enumerate(addresses, 1)]
        return [
            "etcd",
            f"--name=n{host}",
            f"--heartbeat-interval={self.heartbeat_ms}",
            f"--election-timeout={self.election_ms}",
            f"--listen-client-urls=http://{own}:2379",
            f"--advertise-client-urls=http://{own}:2379",
            f"--listen-peer-urls=http://{own}:2380",
            f"--initial-advertise-peer-urls=http://{own}:2380",
            f"--initial-cluster={','.join(peers)}",
        ]


@dataclass
class Serf:
    profile: str

    DECLARES_DEAD = "EventMemberFailed"
    PEER_PORT = 7946
    WARM_UP_SECONDS = 8
    # With a divisor of the window, all events would meet the probes in the same phase.
    EVENTS = 29
    EVENTS_PER_TRIAL = 3

    def command(self, host, addresses):
        own = addresses[host - 1]
        return [
            "serf",
            "agent",
            f"-node=n{host}",
            f"-profile={self.profile}",
            f"-bind={own}",
            f"-rpc-addr={own}:7373",
            f"-retry-join={addresses[0]}",
            "-retry-interval=1s",
        ]

    @staticmethod
    def event_command(address, number):
        return ["serf", "event", f"-rpc-addr={address}:7373", "-coalesce=false", f"e{number:02}"]

    @staticmethod
    def spread_times(lines, hosts):
        """The seconds from each event's first host to its last. Infinite if it misses one."""
        spreads = []
        for number in range(Serf.EVENTS_PER_TRIAL):
            times = [line.seconds for line in matching(lines, f"user-event: e{number:02}")]
            spreads.append(max(times) - min(times) if len(times) == hosts else float("inf"))
        return spreads


@dataclass
class ServedStore:
    """The model itself, as a real process."""

    seedbed: str

    LEADS = "is leader"
    WARM_UP_SECONDS = 6

    def command(self, host, addresses):
        peers = ",".join(f"{address}:7001" for address in addresses)
        options = [f"--host=n{host}", f"--addresses={peers}", f"--data=n{host}", "--new"]
        return [self.seedbed, "serve", "kv", "--set=preset=etcd", *options]
