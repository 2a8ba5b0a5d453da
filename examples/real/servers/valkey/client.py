#!/usr/bin/python3 -S
"""A client for `g-set` on a Valkey cluster. It follows redirects, and can migrate the set's slot.

usage: client.py MIGRATE_EVERY

An add counts only after `WAITAOF` has confirmed it. Each element that is a multiple of
MIGRATE_EVERY then starts a migration; 0 turns that off.
"""

import json
import socket
import sys

TIMEOUT = 1.5
KEY, SLOT = "numbers", 6983


class ServerError(Exception):
    pass


class Connection:
    def __init__(self, host, port=6379):
        self.socket = socket.create_connection((host, port), TIMEOUT)
        self.input = self.socket.makefile("rb")

    def call(self, *words):
        self.socket.sendall(" ".join(map(str, words)).encode() + b"\r\n")
        return self.receive()

    def receive(self):
        line = self.input.readline().decode()
        if not line:
            raise ConnectionResetError
        kind, text = line[0], line[1:-2]
        if kind == "-":
            raise ServerError(text)
        if kind == "*":
            return [self.receive() for _ in range(int(text))]
        if kind == "$":
            return self.input.read(int(text) + 2)[:-2].decode()
        return int(text) if kind == ":" else text


class Cluster:
    def __init__(self):
        self.owner = None

    def call(self, *words):
        self.owner = self.owner or Connection("127.0.0.1")
        for _ in range(3):
            try:
                return self.owner.call(*words)
            except ServerError as error:
                if not str(error).startswith("MOVED"):
                    raise
                self.owner = Connection(str(error).split()[2].split(":")[0])
        raise ServerError("too many redirects")

    def migrate(self, choice):
        nodes = [line.split() for line in self.owner.call("CLUSTER NODES").splitlines()]
        targets = sorted(node[0] for node in nodes if "myself" not in node[2])
        target = targets[choice % len(targets)]
        self.owner.call("CLUSTER MIGRATESLOTS SLOTSRANGE", SLOT, SLOT, "NODE", target)


def execute(cluster, request, migrate_every):
    if request["type"] == "read":
        return {"type": "read_ok", "value": [int(text) for text in cluster.call("SMEMBERS", KEY)]}
    element = request["element"]
    cluster.call("SADD", KEY, element)
    if cluster.owner.call("WAITAOF 1 0 1200") != [1, 0]:
        raise ServerError("WAITAOF timed out")
    if migrate_every and element % migrate_every == 0:
        cluster.migrate(element // migrate_every)
    return {"type": "add_ok"}


def main():
    cluster = Cluster()
    for line in sys.stdin:
        request = json.loads(line)
        try:
            reply = execute(cluster, request, int(sys.argv[1]))
        except (OSError, ServerError) as error:
            cluster = Cluster()
            # Code 13 says that the request may have taken effect.
            reply = {"type": "error", "code": 13, "text": repr(error)}
        print(json.dumps({**reply, "in_reply_to": request["msg_id"]}), flush=True)


if __name__ == "__main__":
    main()
