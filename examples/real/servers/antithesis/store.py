"""Keeps a set in a file, for the workload `g-set`. It uses all five kinds of assertion.

usage: store.py synced|unsynced
"""

import json
import os
import sys

from antithesis.assertions import always, always_or_unreachable, reachable, sometimes, unreachable


def load():
    if not os.path.exists("set"):
        reachable("the store starts empty", {})
        return []
    with open("set") as file:
        text = file.read()
    always_or_unreachable(text.endswith("]"), "the saved set is complete", {"text": text})
    return json.loads(text)


def save(elements):
    with open("set.new", "w") as file:
        json.dump(elements, file)
        file.flush()
        if sys.argv[1] == "synced":
            os.fsync(file.fileno())
    os.rename("set.new", "set")
    os.fsync(folder)


folder = os.open(".", os.O_RDONLY)
elements = load()
sometimes(len(elements) > 0, "the store recovers elements", {})
for line in sys.stdin:
    request = json.loads(line)
    reply = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
    if request["type"] == "add":
        always(isinstance(request["element"], int), "each element is a number", request)
        elements.append(request["element"])
        save(elements)
    elif request["type"] == "read":
        reply["value"] = elements
    else:
        unreachable("a request has an unknown type", request)
    print(json.dumps(reply), flush=True)
