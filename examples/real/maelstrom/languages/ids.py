#!/usr/bin/env python3
"""See README.md in this folder."""

import json
import queue
import random
import sys
import threading
import time

requests = queue.Queue()
lock = threading.Lock()
count = 0


def reply(request, **fields):
    body = {"type": request["body"]["type"] + "_ok", "in_reply_to": request["body"]["msg_id"]}
    message = {"src": request["dest"], "dest": request["src"], "body": {**body, **fields}}
    with lock:
        print(json.dumps(message), flush=True)


def work(worker):
    global count
    while True:
        request = requests.get()
        time.sleep(random.uniform(0, 0.02))
        with lock:
            count += 1
            parts = [request["dest"], count, worker, time.time_ns(), hash("text")]
        reply(request, id="-".join(map(str, parts)))


def tick():
    print("tick", count, time.monotonic(), file=sys.stderr)
    threading.Timer(random.uniform(0, 0.2), tick).start()


for number in range(3):
    threading.Thread(target=work, args=[number]).start()
tick()
for line in sys.stdin:
    request = json.loads(line)
    if request["body"]["type"] == "init":
        reply(request)
    else:
        requests.put(request)
