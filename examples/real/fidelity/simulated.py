"""Repeats the experiments of real.py in seedbed: with the same binary, and with the model."""

import json
import random
import shlex
import subprocess
import tempfile
from pathlib import Path

from systems import BOOT_SECONDS, WINDOW_SECONDS, Line, delay_until

MODEL_SEEDS = 1000
LATENCY = "100us"
TCP_HEADERS, UDP_HEADERS = "52B", "28B"
ETCD_EXAMPLE = Path(__file__).parent / "../servers/etcd/cluster.json"


def wait(seconds):
    return {"wait": f"{round(seconds * 1000)}ms"}


def kill(selector, after, then):
    """A script that kills one process at a random instant of one second."""
    crash = {"crash": {"select": selector, "lose": "nothing"}}
    return [wait(after), {"wait": ["0s", "1s"]}, crash, wait(then)]


def load(count, selector, operation):
    """A script that spreads requests over one window. They bypass the network."""
    script = []
    for number in range(count):
        request = {"request": {"to": selector, "op": operation(number)}}
        script += [request, wait(WINDOW_SECONDS / count)]
    return script


class Simulator:
    def __init__(self, seedbed, hosts):
        self.seedbed = seedbed
        self.hosts = hosts
        self.addresses = [f"10.0.0.{host}" for host in range(1, hosts + 1)]

    def execute(self, scenario, command, output):
        """Runs a command of seedbed, and returns the JSON lines of one of its files."""
        common = {"nodes": self.hosts, "boot_spread": f"{BOOT_SECONDS}s", "checks": []}
        options = ["scenario.json", f"--set=network.latency={LATENCY}", "--trust"]
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "scenario.json").write_text(json.dumps(common | scenario))
            words = [self.seedbed, *command, *options]
            result = subprocess.run(words, cwd=folder, capture_output=True, text=True)
            assert result.returncode == 0, result.stdout + result.stderr
            return [json.loads(line) for line in Path(folder, output).read_text().splitlines()]

    def records(self, scenario, seeds):
        command = ["sweep", f"--seeds={seeds}", "--out=out"]
        return self.execute(scenario, command, "out/results.jsonl")[1:]

    def times(self, scenario, measure):
        records = self.records(scenario | {"measures": [measure]}, MODEL_SEEDS)
        return [record["measures"].get(measure, float("inf")) / 1e9 for record in records]

    def log(self, scenario, seed):
        """The log lines of a run, and the time of its crash."""
        trace = self.execute(scenario, ["run", f"--seed={seed}", "--trace=trace"], "trace")
        lines = []
        for entry in trace:
            if entry["what"] == "log" and "text" in entry:
                lines.append(Line(entry["time_ns"] / 1e9, int(entry["host"][1:]), entry["text"]))
        crash = next(entry for entry in trace if entry["what"] == "process-crash")
        return lines, crash["time_ns"] / 1e9

    def traffic(self, scenario, warm_up, script):
        """The traffic during `script`: two runs are equal until one of them ends."""
        before, after = [
            self.records(scenario | {"script": [wait(warm_up), *steps]}, 1)[0]["messages"]
            for steps in [[], script]
        ]
        return {"messages": after["sent"] - before["sent"], "bytes": after["bytes"] - before["bytes"]}

    def with_commands(self, scenario, commands):
        hosts = []
        for number, command in enumerate(commands, 1):
            hosts.append({"select": f"n{number}", "params": {"command": command}})
        params = scenario.get("params", {}) | {"command": commands[0]}
        return scenario | {"protocol": "server", "params": params, "hosts": hosts}

    def commands(self, system):
        return [system.command(host, self.addresses) for host in range(1, self.hosts + 1)]

    def write_traffic(self, scenario, etcd, write):
        writes = load(etcd.WRITES, "leader", write)
        return {
            "idle": self.traffic(scenario, etcd.WARM_UP_SECONDS, [wait(WINDOW_SECONDS)]),
            "busy": self.traffic(scenario, etcd.WARM_UP_SECONDS, writes),
        }

    def hosted_etcd(self, etcd, trials):
        params = json.loads(ETCD_EXAMPLE.read_text())["params"]
        params["client"]["http"] = "{{ address }}:2379"
        scenario = {"params": params, "network": {"overhead": TCP_HEADERS}}
        scenario = self.with_commands(scenario, self.commands(etcd))
        result = self.write_traffic(scenario, etcd, lambda n: {"write": {"key": 1, "value": n}})
        script = kill("leader", etcd.WARM_UP_SECONDS, 4 * etcd.election_ms / 1000)
        result["failover"] = []
        for seed in range(trials):
            lines, killed_at = self.log(scenario | {"script": script}, seed)
            result["failover"].append(delay_until(lines, etcd.LEADS, killed_at) or float("inf"))
        return result

    def model_etcd(self, etcd, params):
        scenario = {"protocol": "kv", "preset": "etcd", "params": params}
        result = self.write_traffic(scenario, etcd, lambda n: {"put": ["x", str(n)]})
        script = kill("leader", etcd.WARM_UP_SECONDS, 10)
        return result | {"failover": self.times(scenario | {"script": script}, "failover_time_ns")}

    def serf_scenario(self, serf, pauses):
        """n1 sends an event after each of the pauses, beside its agent."""
        commands, steps = self.commands(serf), ["true"]
        for number, pause in enumerate(pauses):
            steps += [f"sleep {pause:.3f}", shlex.join(serf.event_command(self.addresses[0], number))]
        commands[0] = ["sh", "-c", f"({'; '.join(steps)}) & exec {shlex.join(commands[0])}"]
        return self.with_commands({"network": {"overhead": UDP_HEADERS}}, commands)

    def hosted_serf(self, serf, trials):
        warm_up, window = serf.WARM_UP_SECONDS, [wait(WINDOW_SECONDS)]
        pauses = [warm_up] + [WINDOW_SECONDS / serf.EVENTS] * (serf.EVENTS - 1)
        result = {
            "idle": self.traffic(self.serf_scenario(serf, []), warm_up, window),
            "busy": self.traffic(self.serf_scenario(serf, pauses), warm_up, window),
            "spread": [],
            "detection": [],
        }
        for seed in range(trials):
            rng = random.Random(seed)
            pauses = [1 + rng.random() for _ in range(serf.EVENTS_PER_TRIAL)]
            pauses[0] += warm_up
            script = kill("random", sum(pauses) + 2, 10)
            lines, killed_at = self.log(self.serf_scenario(serf, pauses) | {"script": script}, seed)
            result["spread"] += serf.spread_times(lines, self.hosts)
            detection = delay_until(lines, serf.DECLARES_DEAD, killed_at)
            result["detection"].append(detection or float("inf"))
        return result

    def model_serf(self, serf, params):
        """Serf has two models: `swim` for its membership, and `gossip` for its events."""
        swim, gossip = [
            {"protocol": name, "preset": "serf", "params": params.get(name, {})}
            for name in ["swim", "gossip"]
        ]
        warm_up, window = serf.WARM_UP_SECONDS, [wait(WINDOW_SECONDS)]
        idle = self.traffic(swim, warm_up, window)
        without_events = self.traffic(gossip, warm_up, window)
        with_events = self.traffic(gossip, warm_up, load(serf.EVENTS, "random", lambda n: n))
        one_event = [wait(warm_up), {"request": {"to": "random", "op": 1}}, wait(5)]
        return {
            "idle": idle,
            "busy": {key: idle[key] + with_events[key] - without_events[key] for key in idle},
            "spread": self.times(gossip | {"script": one_event}, "spread_time_ns"),
            "detection": self.times(swim | {"script": kill("random", warm_up, 40)}, "first_detection_ns"),
        }
