"""Measures a program on Linux. Each trial has a new cluster, in a network namespace of its own."""

import base64
import http.client
import json
import pickle
import random
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from systems import BOOT_SECONDS, WINDOW_SECONDS, Line, Serf, delay_until, matching

# The servers mostly sleep, so this many can share two cores.
PROCESSES_MAX = 40
PATIENCE_SECONDS = 60
ETHERTYPE_IP = 0x0800


class Cluster:
    def __init__(self, system, hosts):
        self.addresses = [f"127.0.0.{host}" for host in range(1, hosts + 1)]
        self.lines = []
        self.processes = {}
        for host in range(1, hosts + 1):
            threading.Thread(target=self.run_host, args=(system, host), daemon=True).start()
        time.sleep(system.WARM_UP_SECONDS + random.random())

    def run_host(self, system, host):
        time.sleep(random.uniform(0, BOOT_SECONDS))
        command = system.command(host, self.addresses)
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.processes[host] = process
        for text in process.stdout:
            self.lines.append(Line(time.monotonic(), host, text.decode()))

    def wait_for(self, text, start):
        deadline = time.monotonic() + PATIENCE_SECONDS
        while (delay := delay_until(self.lines, text, start)) is None:
            if time.monotonic() > deadline:
                sys.exit(f"no host has logged `{text}`. The last lines: {self.lines[-5:]}")
            time.sleep(0.2)
        return delay

    def leader(self, system):
        self.wait_for(system.LEADS, 0)
        return matching(self.lines, system.LEADS)[-1].host

    def kill(self, host):
        self.processes[host].kill()
        return time.monotonic()

    def send_event(self, number):
        command = Serf.event_command(random.choice(self.addresses), number)
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


class PacketCounter:
    """Counts the packets with data on one port. Their bytes include the IP header."""

    def __init__(self, port):
        self.port = port
        self.sizes = []
        threading.Thread(target=self.listen, daemon=True).start()

    def listen(self):
        tap = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETHERTYPE_IP))
        while packet := tap.recv(1 << 16):
            protocol, segment = packet[9], packet[20:]
            if protocol == socket.IPPROTO_TCP:
                has_data = len(segment) > 4 * (segment[12] >> 4)
            else:
                has_data = protocol == socket.IPPROTO_UDP
            if has_data and self.port in struct.unpack_from("!HH", segment):
                self.sizes.append(len(packet))

    def count_window(self, operations, operate):
        """Spreads the operations over one window, and returns its messages and bytes."""
        self.sizes.clear()
        start = time.monotonic()
        for number in range(operations):
            operate(number)
            due = start + (number + 1) * WINDOW_SECONDS / operations
            time.sleep(max(0, due - time.monotonic()))
        return {"messages": len(self.sizes), "bytes": sum(self.sizes)}

    def count(self, operations, operate):
        idle = self.count_window(1, lambda _: None)
        return {"idle": idle, "busy": self.count_window(operations, operate)}


def failover(system, cluster):
    killed_at = cluster.kill(cluster.leader(system))
    return {"failover": [cluster.wait_for(system.LEADS, killed_at)]}


def spread_and_detection(system, cluster):
    for number in range(system.EVENTS_PER_TRIAL):
        cluster.send_event(number)
        time.sleep(1 + random.random())
    hosts = len(cluster.addresses)
    detection = cluster.wait_for(system.DECLARES_DEAD, cluster.kill(random.randint(1, hosts)))
    return {"spread": system.spread_times(cluster.lines, hosts), "detection": [detection]}


def write_traffic(system, cluster):
    leader = http.client.HTTPConnection(cluster.addresses[cluster.leader(system) - 1], 2379)

    def write(number):
        value = base64.b64encode(str(number).encode()).decode()
        leader.request("POST", "/v3/kv/put", json.dumps({"key": "eA==", "value": value}))
        response = leader.getresponse()
        body = response.read()
        assert response.status == 200, body

    return PacketCounter(system.PEER_PORT).count(system.WRITES, write)


def event_traffic(system, cluster):
    return PacketCounter(system.PEER_PORT).count(system.EVENTS, cluster.send_event)


def run_isolated(experiment, system, hosts):
    """The namespace for process ids ends all servers when their trial ends."""
    namespaces = ["unshare", "--map-root-user", "--net", "--pid", "--kill-child"]
    request = pickle.dumps((experiment, system, hosts))
    with tempfile.TemporaryDirectory() as folder:
        command = [*namespaces, sys.executable, "-B", __file__]
        return json.loads(subprocess.check_output(command, input=request, cwd=folder))


def measure(system, hosts, trials, timing, traffic=None):
    """Returns the times of all trials by their names, and the counts `idle` and `busy`."""
    result = {}
    with ThreadPoolExecutor(PROCESSES_MAX // hosts) as pool:
        counts = pool.submit(run_isolated, traffic, system, hosts) if traffic else None
        for trial in pool.map(lambda _: run_isolated(timing, system, hosts), range(trials)):
            for name, times in trial.items():
                result.setdefault(name, []).extend(times)
    return result | (counts.result() if counts else {})


def main():
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    experiment, system, hosts = pickle.load(sys.stdin.buffer)
    print(json.dumps(experiment(system, Cluster(system, hosts))))


if __name__ == "__main__":
    main()
