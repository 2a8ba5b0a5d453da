#!/usr/bin/env python3
"""Compares real etcd on loopback with simulated etcd, and with seedbed's Raft at etcd's settings.

usage: compare.py SEEDBED [TRIALS]

Each system has three hosts, and three clients that write 20 times a second in all. A trial kills
the leader, and checks that no acknowledged write is lost. The script needs `etcd` and `ss`.
"""

import base64
import itertools
import json
import random
import re
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from dataclasses import dataclass
from pathlib import Path

HOSTS = range(3)
WRITES_PER_SECOND = 20
# The length of the periods with and without writes in which messages are counted.
WINDOW_SECONDS = 10
CLIENT_PORT, PEER_PORT = 23790, 23800


@dataclass
class Result:
    election_seconds: list
    messages_per_write: float
    passed: int


class RealCluster:
    """Three etcd processes on loopback, and the history of their clients."""

    def __init__(self, folder):
        self.folder = folder
        self.leaders = []
        self.history = []
        self.numbers = itertools.count()
        self.processes = [self.start(host) for host in HOSTS]

    def start(self, host):
        client = f"http://127.0.0.1:{CLIENT_PORT + host}"
        peers = [f"http://127.0.0.1:{PEER_PORT + peer}" for peer in HOSTS]
        options = {
            "name": f"n{host}",
            "data-dir": f"{self.folder}/n{host}",
            "listen-client-urls": client,
            "advertise-client-urls": client,
            "listen-peer-urls": peers[host],
            "initial-advertise-peer-urls": peers[host],
            "initial-cluster": ",".join(f"n{peer}={peers[peer]}" for peer in HOSTS),
        }
        command = ["etcd"] + [f"--{name}={value}" for name, value in options.items()]
        process = subprocess.Popen(command, stderr=subprocess.PIPE, text=True)
        threading.Thread(target=self.watch, args=(host, process), daemon=True).start()
        return process

    def watch(self, host, process):
        for line in process.stderr:
            if "became leader" in line:
                self.leaders.append((host, time.monotonic()))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.kill()
            process.wait()

    def post(self, host, path, **fields):
        body = {name: base64.b64encode(value.encode()).decode() for name, value in fields.items()}
        url = f"http://127.0.0.1:{CLIENT_PORT + host}/v3/kv/{path}"
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        return json.load(opener.open(url, json.dumps(body).encode(), timeout=1))

    def record(self, process, kind, function, value):
        self.history.append(f"{{:process {process} :type :{kind} :f :{function} :value {value}}}")

    def write_until(self, host, deadline):
        while time.monotonic() < deadline:
            time.sleep(random.expovariate(WRITES_PER_SECOND / len(HOSTS)))
            # Each write has a process of its own, because one that times out stays open.
            number = next(self.numbers)
            self.record(number, "invoke", "add", number)
            try:
                self.post(host, "put", key=str(number))
                self.record(number, "ok", "add", number)
            except OSError:
                self.record(number, "info", "add", number)

    def write_for(self, seconds):
        deadline = time.monotonic() + seconds
        threads = [threading.Thread(target=self.write_until, args=(host, deadline)) for host in HOSTS]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()

    def passes(self, seedbed, host):
        process = next(self.numbers)
        self.record(process, "invoke", "read", "nil")
        keys = self.post(host, "range", key="0", range_end=":")["kvs"]
        numbers = " ".join(base64.b64decode(entry["key"]).decode() for entry in keys)
        self.record(process, "ok", "read", f"#{{{numbers}}}")
        path = Path(self.folder, "history.edn")
        path.write_text("\n".join(self.history))
        command = [seedbed, "check-history", path, "--model", "set", "--level", "rules"]
        return subprocess.run(command, capture_output=True).returncode == 0


def count_real_messages():
    """The TCP segments with data that the peers have sent on their open connections."""
    ports = " or ".join(f"{end} = {PEER_PORT + host}" for host in HOSTS for end in ["sport", "dport"])
    listing = subprocess.check_output(["ss", "-tin", ports], text=True)
    return sum(int(count) for count in re.findall(r"data_segs_out:(\d+)", listing))


def measure_real(seedbed, trials):
    with tempfile.TemporaryDirectory() as folder, RealCluster(folder) as cluster:
        time.sleep(4)
        start = count_real_messages()
        time.sleep(WINDOW_SECONDS)
        middle = count_real_messages()
        cluster.write_for(WINDOW_SECONDS)
        extra = (count_real_messages() - middle) - (middle - start)
        result = Result([], extra / next(cluster.numbers), 0)

    for _ in range(trials):
        with tempfile.TemporaryDirectory() as folder, RealCluster(folder) as cluster:
            time.sleep(3)
            cluster.write_for(1)
            leader, _ = cluster.leaders[-1]
            cluster.processes[leader].kill()
            killed_at = time.monotonic()
            cluster.write_for(4)
            successor, elected_at = cluster.leaders[-1]
            result.election_seconds.append(elected_at - killed_at)
            if cluster.passes(seedbed, successor):
                result.passed += 1
    return result


def etcd_scenario():
    """The cluster of `cluster.json`, with the client of `single.json`."""
    here = Path(__file__).parent
    params = json.loads((here / "cluster.json").read_text())["params"]
    params["client"] = json.loads((here / "single.json").read_text())["params"]["client"]
    params["workload"] = "g-set"
    # Half of the requests are reads. These must not cause messages.
    params["client"]["requests"]["read"]["body"]["serializable"] = True
    load = {"clients": 3, "rate": f"{2 * WRITES_PER_SECOND}/s", "timeout": "1s"}
    return {"protocol": "server", "params": params, "workloads": [{"g-set": load}]}


def raft_scenario():
    params = {"heartbeat": "100ms", "election_timeout": ["1s", "2s"], "pre_vote": False}
    load = {"clients": 3, "rate": f"{WRITES_PER_SECOND}/s"}
    return {"protocol": "raft", "params": params, "workloads": [{"log": load}]}


def simulate(seedbed, scenario, seed):
    """Returns the record of a run, and the number of its acknowledged writes."""
    common = {
        "format_version": 1,
        "name": "compare",
        "nodes": 3,
        "network": {"latency": "100us"},
        "hosts": [{"select": "all", "disk": {"file_system": "ext4"}}],
        "measures": [{"name": "leaderless_time_ns"}] if "faults" in scenario else [],
    }
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "scenario.json").write_text(json.dumps(common | scenario))
        command = [seedbed, "run", "scenario.json", "--seed", str(seed), "--allow-run", "etcd"]
        command += ["--format", "json", "--history", "history.jsonl"]
        output = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, text=True).stdout
        history = Path(folder, "history.jsonl").read_text()
    return json.loads(output), len(re.findall(r'"kind":"ok","op":."(add-element|append)"', history))


def count_peer_messages(record):
    counts = record["messages"]["by_kind"].items()
    return sum(count for kind, count in counts if kind != "local" and not kind.startswith("client"))


def measure_simulated(seedbed, scenario, trials):
    calm = scenario | {"end": {"heal_at": f"{3 + WINDOW_SECONDS}s", "settle": "25s"}}
    idle, _ = simulate(seedbed, calm | {"workloads": []}, 0)
    busy, writes = simulate(seedbed, calm, 0)
    result = Result([], (count_peer_messages(busy) - count_peer_messages(idle)) / writes, 0)

    kill = {"crash": {"at": "4s", "select": "leader", "lose": "nothing"}}
    trial = {"faults": [kill], "end": {"heal_at": "8s", "settle": "25s"}, "checks": ["promised"]}
    for seed in range(trials):
        record, _ = simulate(seedbed, scenario | trial, seed)
        result.election_seconds.append(record["measures"]["leaderless_time_ns"] / 1e9)
        if record["verdict"] == "pass":
            result.passed += 1
    return result


def main():
    seedbed = str(Path(sys.argv[1]).resolve())
    trials = int(sys.argv[2]) if len(sys.argv) > 2 else 20
    results = {
        "real etcd": measure_real(seedbed, trials),
        "simulated etcd": measure_simulated(seedbed, etcd_scenario(), trials),
        "seedbed's Raft": measure_simulated(seedbed, raft_scenario(), trials),
    }
    print("| system | election: least, median, most | messages per write | trials that pass |")
    print("|---|---|---|---|")
    for name, result in results.items():
        times = [pick(result.election_seconds) for pick in [min, statistics.median, max]]
        election = ", ".join(f"{seconds:.2f} s" for seconds in times)
        print(f"| {name} | {election} | {result.messages_per_write:.1f} | {result.passed} of {trials} |")


main()
