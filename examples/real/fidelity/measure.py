#!/usr/bin/env python3
"""Measures etcd and Serf on Linux, under seedbed, and as models. `cargo xtask fidelity` runs it.

It saves each finished measurement in results.json, rewrites the tables of
docs/reference/fidelity.md, and fails if a model is outside its bounds.
"""

import argparse
import fcntl
import json
import re
import statistics
import sys
from dataclasses import dataclass, field
from pathlib import Path

import real
from simulated import Simulator
from systems import WINDOW_SECONDS, Etcd, Serf, ServedStore

RESULTS = Path(__file__).parent / "results.json"
PAGE = Path(__file__).parent / "../../../docs/reference/fidelity.md"
COLUMNS = ["real", "hosted", "model"]
# The tail of the failovers needs more trials than a median.
REAL_FAILOVERS, REAL_TRIALS, HOSTED_TRIALS = 300, 100, 30


@dataclass
class Setting:
    system: object
    sizes: list
    # The options that give the models the same timers.
    params: dict = field(default_factory=dict)


# `DefaultLocalConfig` in memberlist 0.2.2.
LOCAL_PROFILE = {
    "swim": {
        "ping_timeout": "200ms",
        "helpers": 1,
        "suspicion": {"log10": 3},
        "lifeguard": {"confirmations": 1},
        "retransmit": 1,
        "gossip": {"every": "100ms"},
        "compare": "15s",
    },
    "gossip": {"cycle": "100ms", "rumors": {"k": 2}, "anti_entropy": {"every": "15s"}},
}
FAST_TIMERS = {"raft": {"heartbeat": "40ms", "election_timeout": ["600ms", "1200ms"]}}
SETTINGS = {
    "etcd": Setting(Etcd(100, 1000), [3, 5]),
    "serf": Setting(Serf("lan"), [3, 5, 10]),
    # These two test the fitted constants. Never fit one to them.
    "etcd-fast": Setting(Etcd(40, 600), [3, 5], FAST_TIMERS),
    "serf-local": Setting(Serf("local"), [3, 5, 10], LOCAL_PROFILE),
    "serve": Setting(Etcd(100, 1000), [3]),
}
# The page explains each of these errors. They stay in bold, and fail the task if they grow.
KNOWN_MISSES = {("serf-local", 3, "bytes per event"): 0.27}


def measure(seedbed, name, hosts, column):
    system, params = SETTINGS[name].system, SETTINGS[name].params
    simulator = Simulator(seedbed, hosts)
    match system, column:
        case _, "real" if name == "serve":
            return real.measure(ServedStore(seedbed), hosts, REAL_FAILOVERS, real.failover)
        case _, "hosted" if name == "serve":
            return {}
        case Etcd(), "real":
            return real.measure(system, hosts, REAL_FAILOVERS, real.failover, real.write_traffic)
        case Etcd(), "hosted":
            return simulator.hosted_etcd(system, HOSTED_TRIALS)
        case Etcd(), "model":
            return simulator.model_etcd(system, params)
        case Serf(), "real":
            experiments = [real.spread_and_detection, real.event_traffic]
            return real.measure(system, hosts, REAL_TRIALS, *experiments)
        case Serf(), "hosted":
            return simulator.hosted_serf(system, HOSTED_TRIALS)
        case Serf(), "model":
            return simulator.model_serf(system, params)


def summarize(system, raw):
    """The rows of a table, by their titles."""
    rows = {}
    for name in ["failover", "detection", "spread"]:
        if name in raw:
            rows[f"{name}: median, ms"] = round(1000 * statistics.median(raw[name]))
    if "failover" in raw:
        slow = [time for time in raw["failover"] if 1000 * time > 2 * system.election_ms]
        rows["failovers above twice the timeout, %"] = 100 * len(slow) / len(raw["failover"])
    unit, count = ("write", Etcd.WRITES) if isinstance(system, Etcd) else ("event", Serf.EVENTS)
    for name, idle in raw.get("idle", {}).items():
        rows[f"idle {name} per second"] = idle / WINDOW_SECONDS
        rows[f"{name} per {unit}"] = (raw["busy"][name] - idle) / count
    return {title: round(value, 1) if value < 100 else round(value) for title, value in rows.items()}


def compare(title, real_value, model_value):
    """The model's error as text, and whether it is within its bound."""
    error = model_value - real_value
    if title.endswith("%"):
        return f"{error:+.1f} points", abs(error) <= 5
    bound = max(0.15 * real_value, 40) if title.endswith("ms") else 0.25 * real_value
    return f"{100 * error / real_value:+.0f} %", abs(error) <= bound


def table(sizes):
    lines = ["| hosts | quantity | real | hosted | model | error of the model |"]
    lines.append("|--:|---|--:|--:|--:|--:|")
    for hosts, columns in sorted(sizes.items(), key=lambda size: int(size[0])):
        for title, real_value in columns.get("real", {}).items():
            values = [columns.get(column, {}).get(title) for column in COLUMNS]
            error = ""
            if values[-1] is not None:
                error, is_close = compare(title, real_value, values[-1])
                if not is_close:
                    error = f"**{error}**"
            cells = ["" if value is None else f"{value:,}" for value in values]
            lines.append(f"| {hosts} | {title} | {' | '.join(cells)} | {error} |")
    return "\n".join(lines) + "\n"


def new_misses(name, hosts):
    """The titles of the saved rows that are outside their bounds."""
    columns = json.loads(RESULTS.read_text())[name][str(hosts)]
    for title, real_value in columns.get("real", {}).items():
        model_value = columns.get("model", {}).get(title)
        if model_value is None:
            continue
        _, is_close = compare(title, real_value, model_value)
        known_error = KNOWN_MISSES.get((name, hosts, title), 0) * real_value
        if not is_close and abs(model_value - real_value) > known_error:
            yield title


def save(name, hosts, column, rows):
    """Returns the new table of the setting. Several of these programs may run at once."""
    with open(__file__) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        results = json.loads(RESULTS.read_text())
        results.setdefault(name, {}).setdefault(str(hosts), {})[column] = rows
        RESULTS.write_text(json.dumps(results, indent=1) + "\n")
        text, mark = table(results[name]), f"<!-- measured: {name} -->\n\n"
        PAGE.write_text(re.sub(mark + r"(\|.*\n)*", mark + text, PAGE.read_text()))
    return text


def main():
    parser = argparse.ArgumentParser(prog="cargo xtask fidelity", description=__doc__)
    parser.add_argument("seedbed", help=argparse.SUPPRESS)
    parser.add_argument("--settings", nargs="+", choices=SETTINGS, default=SETTINGS)
    parser.add_argument("--columns", nargs="+", choices=COLUMNS, default=COLUMNS)
    arguments = parser.parse_args()
    missed = []
    for name in arguments.settings:
        for hosts in SETTINGS[name].sizes:
            for column in arguments.columns:
                print(f"measuring {name} with {hosts} hosts: {column}", flush=True)
                raw = measure(arguments.seedbed, name, hosts, column)
                text = save(name, hosts, column, summarize(SETTINGS[name].system, raw))
            missed += [f"{name} with {hosts} hosts: {title}" for title in new_misses(name, hosts)]
        print(text)
    if missed:
        sys.exit("these errors are outside their bounds:\n" + "\n".join(missed))


if __name__ == "__main__":
    main()
